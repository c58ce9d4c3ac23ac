//! Access control entries.

use std::net::IpAddr;

use axum::{
    Extension, Json,
    extract::Query,
    http::{StatusCode, Uri},
};
use chronik_admin::{
    acls::{
        self, Decision, Entry, Grant, Question, Resource, block, parse_host, parse_operation,
        parse_principal, warnings,
    },
    rights::Right,
};
use chronik_client::{Client, Results};
use chronik_security::acl::{Acl, Permission, WILDCARD};
use chronik_types::ErrorCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    Caller, Change, Done, Intent,
    list::{ListQuery, Order, Page},
};
use crate::{
    failure::{ApiError, Result, check},
    rights::client_with,
};

/// The entries of the cluster.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Acls {
    /// Whether the cluster checks rights.
    enabled: bool,
    #[serde(flatten)]
    page: Page<Entry>,
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(list, add, remove)).routes(routes!(decide))
}

async fn read(client: &Client) -> Result<Option<Vec<Acl>>> {
    match acls::read(client).await {
        Ok(acls) => Ok(Some(acls)),
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Lists the access control entries.
#[utoipa::path(
    get,
    path = "/acls",
    params(
        ("search" = Option<String>, Query),
        ("skip" = Option<usize>, Query),
        ("limit" = Option<usize>, Query),
    ),
    responses((status = OK, body = Acls))
)]
async fn list(Extension(view): Caller, Query(query): Query<ListQuery<()>>) -> Result<Json<Acls>> {
    let acls = read(client_with(&view, Right::DESCRIBE_CLUSTER).await?).await?;
    let entries: Vec<Entry> = acls.iter().flatten().map(Entry::from).collect();
    let matches = |entry: &Entry| query.finds(&entry.text());
    let page = query.page(
        (entries.iter(), entries.len()),
        None,
        matches,
        |_| Order::Unknown,
        Entry::clone,
    );
    Ok(Json(Acls { enabled: acls.is_some(), page }))
}

/// New entries in the words of the command line.
#[derive(Debug, Deserialize, ToSchema)]
#[schema(as = NewAcls)]
struct Addition {
    /// A user, `Group:NAME` or `Role:NAME`.
    user: String,
    operations: Vec<String>,
    resource: String,
    host: Option<String>,
    #[serde(default)]
    deny: bool,
}

/// Adds access control entries.
#[utoipa::path(
    post, path = "/acls", request_body = Addition,
    responses((status = OK, body = Done))
)]
async fn add(
    Extension(view): Caller,
    Change(mut intent, new): Change<Addition>,
) -> Result<Json<Done>> {
    intent.refuse_unknown(
        &["deny", "denied", "allow", "allowed", "permission", "effect", "host", "ip", "pattern"],
        "the entry could allow too much",
    )?;
    let operations = new.operations.iter().map(|name| parse_operation(name));
    let grant = Grant {
        principal: parse_principal(&new.user).map_err(ApiError::invalid)?,
        operations: operations.collect::<Result<_, _>>().map_err(ApiError::invalid)?,
        resource: new.resource.parse().map_err(ApiError::invalid)?,
        host: parse_host(new.host.as_deref().unwrap_or(WILDCARD)).map_err(ApiError::invalid)?,
        permission: if new.deny { Permission::Deny } else { Permission::Allow },
    };

    let client = view.client().await?;
    let added = grant.entries();
    intent.warnings = warnings::of_grant(client, &added).await;
    if intent.is_dry_run {
        return Ok(Json(intent.done()));
    }

    finish(intent, acls::add(client, added).await?)
}

/// Removes an entry that the list shows.
#[utoipa::path(
    delete, path = "/acls", request_body = Entry,
    responses((status = OK, body = Done))
)]
async fn remove(
    Extension(view): Caller,
    Change(mut intent, entry): Change<Entry>,
) -> Result<Json<Done>> {
    let client = view.client().await?;
    let existing = acls::read(client).await?;
    let (acls, remaining): (Vec<_>, Vec<_>) =
        existing.iter().cloned().partition(|acl| Entry::from(acl) == entry);
    if acls.is_empty() {
        return Err(ApiError::new(StatusCode::NOT_FOUND, "this entry does not exist any more"));
    }

    if let Some(obstacle) = block::obstacle_to_removal(&acls, &existing) {
        return Err(ApiError::new(StatusCode::CONFLICT, obstacle.cause).hint(obstacle.help));
    }

    intent.warnings.extend(warnings::of_removal(client, &acls, &remaining).await);
    if intent.is_dry_run {
        let effect = format!("Would remove: {}", entry.text());
        return Ok(Json(intent.planned(effect)));
    }

    finish(intent, acls::remove(client, acls).await?)
}

fn finish(intent: Intent, results: Results<Acl, ()>) -> Result<Json<Done>> {
    let named = results.into_iter().map(|(acl, result)| (Entry::from(&acl).text(), result));
    check(named.collect())?;
    Ok(Json(intent.done()))
}

/// A question about the rights of a user.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
struct Access {
    user: String,
    operation: String,
    resource: String,
    #[param(value_type = Option<String>)]
    host: Option<IpAddr>,
}

/// Explains whether a user has a right.
#[utoipa::path(
    get,
    path = "/acls/decision",
    params(
        Access,
        ("group" = Option<Vec<String>>, Query, description = "A group in the token of the user; can be repeated."),
    ),
    responses((status = OK, body = Decision))
)]
async fn decide(
    Extension(view): Caller,
    Query(access): Query<Access>,
    uri: Uri,
) -> Result<Json<Decision>> {
    let user = parse_principal(&access.user).map_err(ApiError::invalid)?;
    let operation = parse_operation(&access.operation).map_err(ApiError::invalid)?;
    let resource: Resource = access.resource.parse().map_err(ApiError::invalid)?;
    let question = Question::new(&user, operation, resource, access.host);
    let question = question.map_err(ApiError::invalid)?;
    let question = question.with_groups(&groups_in(&uri)?).map_err(ApiError::invalid)?;
    Ok(Json(acls::explain(view.client().await?, &question).await?))
}

/// A struct cannot take a repeated parameter, and names of groups can contain any separator.
fn groups_in(uri: &Uri) -> Result<Vec<String>> {
    let Query(parameters) = Query::<Vec<(String, String)>>::try_from_uri(uri)
        .map_err(|rejection| ApiError::invalid(rejection.body_text()))?;
    Ok(parameters.into_iter().filter(|(name, _)| name == "group").map(|(_, group)| group).collect())
}
