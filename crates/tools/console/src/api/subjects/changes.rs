//! Changes of subjects: new versions and their check, deletion, and the compatibility level.

use axum::{
    Extension, Json,
    extract::{Path, Query},
    http::StatusCode,
};
use chronik_registry::api::{self, Config, Level, SchemaBody};
use chronik_registry_client::Registry;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{Incompatibility, SchemaReference};
use crate::{
    api::{Caller, Change, Done},
    failure::{ApiError, Result},
};

/// The result of a check. `version` is the version of the subject that already has the schema.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct SchemaCheck {
    is_compatible: bool,
    version: Option<i32>,
    reasons: Vec<Incompatibility>,
}

/// The ID of a registered schema.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct RegisteredSchema {
    /// -1 in a dry run.
    id: i32,
    #[serde(flatten)]
    done: Done,
}

#[derive(Debug, Deserialize, ToSchema)]
struct NewSchema {
    /// `AVRO`, `PROTOBUF` or `JSON`.
    format: String,
    text: String,
    #[serde(default)]
    references: Vec<SchemaReference>,
}

impl From<NewSchema> for SchemaBody {
    fn from(new: NewSchema) -> Self {
        let reference =
            |SchemaReference { name, subject, version }| api::Reference { name, subject, version };
        Self {
            schema_type: Some(new.format),
            schema: new.text,
            references: new.references.into_iter().map(reference).collect(),
            ..Self::default()
        }
    }
}

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(check))
        .routes(routes!(register, delete))
        .routes(routes!(set_level))
}

/// Whether a `POST` to this path only checks a schema.
pub(crate) fn is_check(path: &str) -> bool {
    let rest = path.strip_prefix("/subjects/").and_then(|rest| rest.split_once('/'));
    rest.is_some_and(|(_, operation)| operation == "check")
}

/// Checks whether a schema could be the next version. It changes nothing, and works in a read-only console.
#[utoipa::path(
    post, path = "/subjects/{subject}/check", responses((status = OK, body = SchemaCheck))
)]
async fn check(
    Extension(view): Caller,
    Path(subject): Path<String>,
    Json(new): Json<NewSchema>,
) -> Result<Json<SchemaCheck>> {
    let registry = &view.schemas().await?.registry;
    Ok(Json(examine(registry, &subject, &new.into()).await?))
}

async fn examine(registry: &Registry, subject: &str, schema: &SchemaBody) -> Result<SchemaCheck> {
    let result = registry.check(subject, schema, false).await?;
    let version = match registry.find(subject, schema, false).await {
        Err(error) if error.is_unsupported() => None,
        found => found?,
    };
    let version = version.and_then(|found| found.version);
    let is_compatible = result.is_compatible || version.is_some();
    let message = result.messages.unwrap_or_default().join(", ");
    let reasons = if is_compatible { Vec::new() } else { reasons(&message) };
    Ok(SchemaCheck { is_compatible, version, reasons })
}

/// The reasons in a message of a registry, or the message itself.
fn reasons(message: &str) -> Vec<Incompatibility> {
    let found = api::Incompatibility::find_all(message);
    if found.is_empty() {
        let (path, error_type) = Default::default();
        return vec![Incompatibility { path, reason: message.to_owned(), error_type }];
    }
    let convert = |found: api::Incompatibility| Incompatibility {
        path: found.path,
        reason: found.reason,
        error_type: found.kind,
    };
    found.into_iter().map(convert).collect()
}

/// Adds a version, unless the subject has the schema.
#[utoipa::path(
    post, path = "/subjects/{subject}/versions", request_body = NewSchema,
    responses((status = OK, body = RegisteredSchema))
)]
async fn register(
    Extension(view): Caller,
    Path(subject): Path<String>,
    Change(intent, new): Change<NewSchema>,
) -> Result<Json<RegisteredSchema>> {
    let schemas = view.schemas().await?;
    if intent.is_dry_run {
        let checked = examine(&schemas.registry, &subject, &new.into()).await?;
        if let Some(first) = checked.reasons.first() {
            let error = format!("the schema is incompatible with {subject}: {}", first.reason);
            return Err(ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, error));
        }
        return Ok(Json(RegisteredSchema { id: -1, done: intent.done() }));
    }

    let id = schemas.registry.register(&subject, &new.into(), false).await?;
    schemas.changed().await;
    Ok(Json(RegisteredSchema { id, done: intent.done() }))
}

#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
struct Deletion {
    /// By default all versions.
    version: Option<i32>,
    /// Removes soft-deleted versions, whose records can then no longer be decoded.
    permanent: Option<bool>,
}

/// Deletes versions of a subject.
#[utoipa::path(
    delete, path = "/subjects/{subject}/versions", params(Deletion),
    responses((status = OK, body = Done))
)]
async fn delete(
    Extension(view): Caller,
    Path(subject): Path<String>,
    Query(deletion): Query<Deletion>,
    Change(mut intent, _): Change,
) -> Result<Json<Done>> {
    intent.accept_parameters(&["version", "permanent"]);
    if deletion.version.is_none() {
        intent.refuse_unknown(&["version"], "all versions would be deleted; write `?version=`")?;
    }

    let schemas = view.schemas().await?;
    let is_permanent = deletion.permanent == Some(true);
    if intent.is_dry_run {
        let effect = plan_deletion(&schemas.registry, &subject, &deletion).await?;
        return Ok(Json(intent.planned(effect)));
    }

    schemas.registry.delete(&subject, deletion.version, is_permanent).await?;
    schemas.changed().await;
    Ok(Json(intent.done()))
}

async fn plan_deletion(registry: &Registry, subject: &str, deletion: &Deletion) -> Result<String> {
    let is_permanent = deletion.permanent == Some(true);
    let mut versions = registry.versions(subject, is_permanent).await?;
    versions.retain(|one| deletion.version.is_none_or(|version| *one == version));
    if versions.is_empty() {
        return Err(ApiError::new(
            StatusCode::NOT_FOUND,
            format!("subject {subject} has no such version"),
        ));
    }
    if is_permanent && !registry.versions(subject, false).await?.is_disjoint(&versions) {
        let error = "only soft-deleted versions can be deleted permanently";
        return Err(ApiError::new(StatusCode::NOT_FOUND, error));
    }

    let numbers: Vec<String> = versions.iter().map(i32::to_string).collect();
    let verb = if is_permanent { "permanently delete" } else { "soft-delete" };
    Ok(format!("Would {verb} these versions of {subject}: {}.", numbers.join(", ")))
}

#[derive(Debug, Deserialize, ToSchema)]
struct NewLevel {
    /// Such as `BACKWARD`; null for the level of the registry.
    level: Option<String>,
}

/// Sets the compatibility level of a subject.
#[utoipa::path(
    patch, path = "/subjects/{subject}/level", request_body = NewLevel,
    responses((status = OK, body = Done))
)]
async fn set_level(
    Extension(view): Caller,
    Path(subject): Path<String>,
    Change(intent, new): Change<NewLevel>,
) -> Result<Json<Done>> {
    intent.refuse_unknown_without("level", "the level of the subject would be removed")?;

    let registry = &view.schemas().await?.registry;
    if let Some(level) = new.level {
        let level: Level = level
            .parse()
            .map_err(|error: chronik_registry::Error| ApiError::invalid(error.message))?;
        let config = Config { compatibility_level: Some(level), ..Config::default() };
        if !intent.is_dry_run {
            registry.set_config(&subject, &config).await?;
        }
        return Ok(Json(intent.done()));
    }
    let own = registry.own_config(&subject).await?.unwrap_or_default();
    if (Config { compatibility_level: None, ..own }) != Config::default() {
        let error = "the registry can remove the level only together with the other settings of the subject";
        return Err(ApiError::invalid(error).hint("Select a level instead."));
    }
    if !intent.is_dry_run {
        registry.unset_config(&subject).await?;
    }
    Ok(Json(intent.done()))
}
