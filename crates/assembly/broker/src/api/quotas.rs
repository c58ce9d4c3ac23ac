//! DescribeClientQuotas and AlterClientQuotas: the quotas of users, client IDs and addresses.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use chronik_controller::{AlterClientQuotas, ApiError, QuotaChanges, Request, Response};
use chronik_core::controller::code_of;
use chronik_protocol::messages::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, AlterQuotaResult,
    DescribeClientQuotasRequest, DescribeClientQuotasResponse, DescribedQuotaEntity,
    QuotaEntityPart, QuotaFilterComponent, QuotaValue,
};
use chronik_security::quota::{EntityPart, QuotaEntity};
use chronik_types::ErrorCode;

use crate::request::context::RequestContext;

/// Time limit, because the requests have no timeout field: the default `request.timeout.ms` of Kafka's clients.
const TIMEOUT: Duration = Duration::from_secs(30);

/// How a part of an entity is selected.
enum Match<'a> {
    Name(Cow<'a, str>),
    Default,
    Any,
}

/// Handles DescribeClientQuotas.
pub(crate) async fn describe(
    ctx: &RequestContext,
    request: DescribeClientQuotasRequest<'_>,
) -> DescribeClientQuotasResponse<'static> {
    let filter = match filter(&request.components) {
        Ok(filter) => filter,
        Err(error) => {
            return DescribeClientQuotasResponse {
                error_code: error.code.code(),
                error_message: error.message.map(Into::into),
                entries: None,
                ..Default::default()
            };
        }
    };
    let image = ctx.broker.image();
    let mut entities: BTreeMap<QuotaEntity, Vec<QuotaValue<'static>>> = BTreeMap::new();
    for (entity, quota, value) in image.quotas().iter() {
        entities.entry(entity).or_default().push(QuotaValue { key: quota.key().into(), value });
    }
    let entries = entities.into_iter().filter_map(|(entity, values)| {
        let entity = entity.to_parts();
        let has_other_parts = entity.len() != filter.len();
        let is_selected = filter.iter().all(|(part, selected)| selects(&entity, part, selected));
        if !is_selected || (request.strict && has_other_parts) {
            return None;
        }
        Some(DescribedQuotaEntity { entity: entity.into_iter().map(part).collect(), values })
    });
    DescribeClientQuotasResponse { entries: Some(entries.collect()), ..Default::default() }
}

fn selects(entity: &[EntityPart], of: &str, selected: &Match<'_>) -> bool {
    entity.iter().any(|(part, name)| {
        part == of
            && match selected {
                Match::Name(selected) => name.as_deref() == Some(&**selected),
                Match::Default => name.is_none(),
                Match::Any => true,
            }
    })
}

fn filter<'a>(
    components: &'a [QuotaFilterComponent<'a>],
) -> Result<BTreeMap<&'a str, Match<'a>>, ApiError> {
    let reject = |message: String| Err(ApiError::new(ErrorCode::InvalidRequest, message));
    let mut filter = BTreeMap::new();
    for QuotaFilterComponent { entity_type, match_type, r#match } in components {
        if entity_type.is_empty() {
            return reject("Invalid empty entity type.".to_owned());
        }
        if !QuotaEntity::TYPES.contains(&&**entity_type) {
            let message = format!("Unsupported entity type {entity_type}");
            return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
        }
        let selected = match (match_type, r#match) {
            // Addresses have one form in the index.
            (0, Some(name)) => match name.parse::<IpAddr>() {
                Ok(address) if entity_type == "ip" => {
                    Match::Name(address.to_canonical().to_string().into())
                }
                _ => Match::Name(Cow::Borrowed(name)),
            },
            (1, None) => Match::Default,
            (2, None) => Match::Any,
            (0..=2, _) => {
                return reject(format!(
                    "A match string is required for match type 0 and not allowed for other types, \
                     but entity type {entity_type} has match type {match_type}."
                ));
            }
            _ => return reject(format!("Unknown match type {match_type}")),
        };
        if filter.insert(&**entity_type, selected).is_some() {
            return reject(format!(
                "Entity type {entity_type} cannot appear more than once in the filter."
            ));
        }
    }
    if filter.contains_key("ip") && filter.len() > 1 {
        let message = "Invalid entity filter component combination: an address cannot be combined with a user or client ID.";
        return reject(message.to_owned());
    }
    Ok(filter)
}

/// Handles AlterClientQuotas.
pub(crate) async fn alter(
    ctx: &RequestContext,
    request: AlterClientQuotasRequest<'_>,
) -> AlterClientQuotasResponse<'static> {
    let broker = &ctx.broker;
    let owned = |part: QuotaEntityPart<'_>| {
        (part.entity_type.into_owned(), part.entity_name.map(Cow::into_owned))
    };
    let changes = request.entries.into_iter().map(|changed| QuotaChanges {
        // As in Kafka, the last name of a type is used.
        entity: changed
            .entity
            .into_iter()
            .map(owned)
            .collect::<BTreeMap<_, _>>()
            .into_iter()
            .collect(),
        quotas: changed
            .ops
            .into_iter()
            .map(|op| (op.key.into_owned(), (!op.remove).then_some(op.value)))
            .collect(),
    });
    let entities: Vec<QuotaChanges> = changes.collect();
    let names: Vec<_> = entities.iter().map(|changes| changes.entity.clone()).collect();
    let request = AlterClientQuotas { entities, validate_only: request.validate_only };
    let deadline = broker.after(TIMEOUT);
    let response = ctx.send_change(Request::AlterClientQuotas(request), deadline).await;
    let results = match response {
        Ok(Response::AlterClientQuotas(results)) => results,
        other => vec![Err(ApiError::bare(code_of(&other))); names.len()],
    };
    // One result for each entity: for a repeated one, that it is repeated.
    let results: BTreeMap<Vec<EntityPart>, _> = names.into_iter().zip(results).collect();
    let entries = results.into_iter().map(|(entity, result)| {
        let (code, message) = match result {
            Ok(()) => (ErrorCode::None, None),
            Err(error) => (error.code, error.message),
        };
        AlterQuotaResult {
            error_code: code.code(),
            error_message: message.map(Into::into),
            entity: entity.into_iter().map(part).collect(),
        }
    });
    AlterClientQuotasResponse { entries: entries.collect(), ..Default::default() }
}

fn part((entity_type, name): EntityPart) -> QuotaEntityPart<'static> {
    QuotaEntityPart { entity_type: entity_type.into(), entity_name: name.map(Into::into) }
}
