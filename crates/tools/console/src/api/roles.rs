//! Roles and their members.

use axum::{
    Extension, Json,
    extract::{Path, Query},
};
use chronik_admin::{
    rights::Right,
    roles::{self, Memberships, Role, Support, parse_member, parse_name},
};
use chronik_client::Client;
use chronik_types::ErrorCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    Caller, Change, Done, Intent,
    list::{ListQuery, Order, Page},
};
use crate::{
    failure::{ApiError, Result},
    rights::client_with,
};

/// The words of unknown fields that are probably meant to name members.
const MEMBER_WORDS: [&str; 4] = ["member", "user", "group", "principal"];

/// The roles of the cluster.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Roles {
    /// Whether the cluster checks rights, and its version has roles.
    enabled: bool,
    #[serde(flatten)]
    page: Page<Role>,
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(list, create)).routes(routes!(update, delete))
}

/// Lists the roles. The search also finds members.
#[utoipa::path(
    get,
    path = "/roles",
    params(
        ("search" = Option<String>, Query),
        ("skip" = Option<usize>, Query),
        ("limit" = Option<usize>, Query),
    ),
    responses((status = OK, body = Roles))
)]
async fn list(Extension(view): Caller, Query(query): Query<ListQuery<()>>) -> Result<Json<Roles>> {
    let memberships = match roles::read(client_with(&view, Right::DESCRIBE_CLUSTER).await?).await {
        Ok(memberships) => (memberships.support == Support::Enabled).then_some(memberships),
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => None,
        Err(error) => return Err(error.into()),
    };

    let rows = memberships.as_ref().map(Memberships::list).unwrap_or_default();
    let matches = |role: &Role| {
        query.finds(&role.name) || role.members.iter().any(|member| query.finds(member))
    };
    let page =
        query.page((rows.iter(), rows.len()), None, matches, |_| Order::Unknown, Role::clone);
    Ok(Json(Roles { enabled: memberships.is_some(), page }))
}

#[derive(Deserialize, ToSchema)]
#[schema(as = NewRole)]
struct Creation {
    name: String,
    /// Users and groups, such as `User:ann` and `Group:devs`.
    #[serde(default)]
    members: Vec<String>,
}

/// Creates a role.
#[utoipa::path(
    post, path = "/roles", request_body = Creation,
    responses((status = OK, body = Done))
)]
async fn create(
    Extension(view): Caller,
    Change(intent, new): Change<Creation>,
) -> Result<Json<Done>> {
    intent.refuse_unknown(&MEMBER_WORDS, "the role would lack members")?;

    let name = parse_name(&new.name).map_err(ApiError::invalid)?;
    let change = roles::Change::create(&name, parse_members(&new.members)?);
    execute(view.client().await?, intent, &change).await
}

#[derive(Deserialize, ToSchema)]
struct MemberChanges {
    #[serde(default)]
    add: Vec<String>,
    #[serde(default)]
    remove: Vec<String>,
}

/// Adds and removes members in one step.
#[utoipa::path(
    patch, path = "/roles/{role}", request_body = MemberChanges,
    responses((status = OK, body = Done))
)]
async fn update(
    Extension(view): Caller,
    Path(role): Path<String>,
    Change(intent, members): Change<MemberChanges>,
) -> Result<Json<Done>> {
    let danger = "a member could keep its permissions";
    intent.refuse_unknown(&MEMBER_WORDS, danger)?;
    intent.refuse_unknown(&["delete", "remove", "removed"], danger)?;

    let name = parse_name(&role).map_err(ApiError::invalid)?;
    let added = parse_members(&members.add)?;
    let removed = parse_members(&members.remove)?;
    if added.is_empty() && removed.is_empty() {
        return Err(ApiError::invalid("name a member in `add` or `remove`"));
    }
    if let Some(member) = added.iter().find(|member| removed.contains(member)) {
        return Err(ApiError::invalid(format!("{member} is both added and removed")));
    }

    let change = roles::Change::update(&name, added, removed);
    execute(view.client().await?, intent, &change).await
}

/// Deletes a role. Its access control entries remain.
#[utoipa::path(delete, path = "/roles/{role}", responses((status = OK, body = Done)))]
async fn delete(
    Extension(view): Caller,
    Path(role): Path<String>,
    Change(intent, _): Change,
) -> Result<Json<Done>> {
    let danger = "the whole role would be deleted";
    intent.refuse_unknown(&MEMBER_WORDS, danger)?;
    intent.refuse_unknown(&["remove"], danger)?;

    let name = parse_name(&role).map_err(ApiError::invalid)?;
    execute(view.client().await?, intent, &roles::Change::delete(&name)).await
}

fn parse_members(texts: &[String]) -> Result<Vec<String>> {
    texts.iter().map(|text| parse_member(text).map_err(ApiError::invalid)).collect()
}

async fn execute(
    client: &Client,
    mut intent: Intent,
    change: &roles::Change,
) -> Result<Json<Done>> {
    let preview = change.preview(client).await?;
    intent.warnings = preview.warnings;
    if intent.is_dry_run {
        return Ok(Json(intent.planned(preview.effect)));
    }

    change.apply(client).await?;
    Ok(Json(intent.done()))
}
