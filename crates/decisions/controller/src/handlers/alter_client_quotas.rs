//! AlterClientQuotas: sets and removes the quotas of users, client IDs and addresses.

use std::collections::BTreeSet;

use chronik_metadata::record::{Change, ClientQuota};
use chronik_security::quota::{EntityPart, InvalidEntity, InvalidQuota, Quota, QuotaEntity};
use chronik_types::ErrorCode;

use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;
use crate::mirrors;

/// Sets and removes quotas.
#[derive(Clone, Debug, Default)]
pub struct AlterClientQuotas {
    /// The changes of each entity. An entity that occurs twice is rejected the second time.
    pub entities: Vec<QuotaChanges>,
    /// Only validate the request.
    pub validate_only: bool,
}

/// The changes of one entity.
#[derive(Clone, Debug, Default)]
pub struct QuotaChanges {
    /// The parts of the entity, each type once and in order.
    pub entity: Vec<EntityPart>,
    /// Configuration keys and values; `None` removes the quota.
    pub quotas: Vec<(String, Option<f64>)>,
}

/// Handles AlterClientQuotas. Returns the result for each entity, in order.
pub(super) fn handle(
    update: &mut MetadataUpdate,
    request: &AlterClientQuotas,
) -> Vec<Result<(), ApiError>> {
    let mut seen = BTreeSet::new();
    let mut results = Vec::with_capacity(request.entities.len());
    for changes in &request.entities {
        results.push(if seen.insert(&changes.entity) {
            check(changes).map(|(entity, quotas)| {
                for (quota, value) in quotas {
                    mirrors::release_quota(update, &entity, quota);
                    set(update, &entity, quota, value);
                }
            })
        } else {
            let message = "The request contains this entity twice; only the first is used.";
            Err(ApiError::new(ErrorCode::InvalidRequest, message))
        });
    }
    results
}

/// Sets or removes a quota. A value that is set already needs no record.
pub(super) fn set(
    update: &mut MetadataUpdate,
    entity: &QuotaEntity,
    quota: Quota,
    value: Option<f64>,
) {
    if update.image().quotas().get(entity, quota) != value {
        update.push(Change::ClientQuota(ClientQuota::new(entity, quota, value)));
    }
}

/// New values; `None` removes the quota.
type Values = Vec<(Quota, Option<f64>)>;

/// The entity and the values of valid changes.
pub(super) fn check(changes: &QuotaChanges) -> Result<(QuotaEntity, Values), ApiError> {
    let parts = changes.entity.iter().map(|(part, name)| (part.as_str(), name.as_deref()));
    let entity = QuotaEntity::from_parts(parts)?;
    let mut keys = BTreeSet::new();
    let mut values = Vec::new();
    for (key, value) in &changes.quotas {
        if !keys.insert(key) {
            let message = format!("Duplicate quota key {key}");
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }
        let quota = match (Quota::of_entity(&entity, key), value) {
            (Ok(quota), _) => quota,
            // A quota that cannot exist is removed already.
            (Err(_), None) => continue,
            (Err(error), Some(_)) => return Err(error.into()),
        };
        if let Some(value) = value {
            quota.check(*value)?;
        }
        values.push((quota, *value));
    }
    Ok((entity, values))
}

impl From<InvalidEntity> for ApiError {
    fn from(error: InvalidEntity) -> Self {
        Self::new(ErrorCode::InvalidRequest, error.to_string())
    }
}

impl From<InvalidQuota> for ApiError {
    fn from(error: InvalidQuota) -> Self {
        Self::new(ErrorCode::InvalidRequest, error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::{Request, Response};
    use crate::testing::{Cluster, error_of};

    fn changes(entity: &[(&str, Option<&str>)], quotas: &[(&str, Option<f64>)]) -> QuotaChanges {
        let name = |name: Option<&str>| name.map(str::to_owned);
        QuotaChanges {
            entity: entity.iter().map(|(part, of)| ((*part).to_owned(), name(*of))).collect(),
            quotas: quotas.iter().map(|(key, value)| ((*key).to_owned(), *value)).collect(),
        }
    }

    fn alter(
        cluster: &mut Cluster,
        entities: Vec<QuotaChanges>,
        validate_only: bool,
    ) -> Vec<String> {
        let request = AlterClientQuotas { entities, validate_only };
        match cluster.commit_request(Request::AlterClientQuotas(request)) {
            Response::AlterClientQuotas(results) => results
                .into_iter()
                .map(|result| if result.is_ok() { "ok".to_owned() } else { error_of(result).1 })
                .collect(),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn quotas_can_be_set_replaced_and_removed() {
        let mut cluster = Cluster::new_cluster(&[]);
        let alice = [("user", Some("alice"))];
        for rate in [1000.0, 2000.0, 2000.0] {
            let change = changes(&alice, &[("producer_byte_rate", Some(rate))]);
            assert_eq!(alter(&mut cluster, vec![change.clone()], true), ["ok"]);
            assert_eq!(alter(&mut cluster, vec![change], false), ["ok"]);
            let limit = cluster.committed.quotas().limit(Quota::ProducerByteRate, "alice", "");
            assert_eq!(limit.unwrap().rate, rate);
        }
        let removal = changes(&alice, &[("producer_byte_rate", None), ("unknown", None)]);
        assert_eq!(alter(&mut cluster, vec![removal], false), ["ok"]);
        assert_eq!(cluster.committed.quotas().iter().count(), 0);
    }

    #[test]
    fn invalid_changes_are_rejected_one_by_one() {
        let mut cluster = Cluster::new_cluster(&[]);
        let rate = ("producer_byte_rate", Some(1.0));
        let entities = vec![
            changes(&[], &[rate]),
            changes(&[("user", Some("a"))], &[rate, ("request_percentage", Some(-1.0))]),
            changes(&[("user", None)], &[("connection_creation_rate", Some(1.0))]),
            changes(&[("client-id", Some("a"))], &[rate, rate]),
            changes(&[("client-id", Some("b"))], &[rate]),
            changes(&[("client-id", Some("b"))], &[rate]),
        ];
        assert_eq!(
            alter(&mut cluster, entities, false),
            [
                "Invalid empty client quota entity",
                "Quota request_percentage must be greater than 0",
                "Invalid configuration key connection_creation_rate",
                "Duplicate quota key producer_byte_rate",
                "ok",
                "The request contains this entity twice; only the first is used.",
            ]
        );
        assert_eq!(cluster.committed.quotas().iter().count(), 1);
    }
}
