//! Subjects of the schema registry: the list, their versions, and the differences between them.

pub(crate) mod changes;

use axum::{
    Extension, Json,
    extract::{Path, Query},
};
use chronik_admin::{explanation::Cause, lookup::Unchecked};
use chronik_registry::api::{self, SchemaBody};
use chronik_registry_client::{
    self as registry_client, CONCURRENCY, Part, Registry, Version, text,
};
use chronik_schema::{Difference, Format, Policy, Schema};
use futures_util::{StreamExt as _, stream};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    Caller,
    list::{ListQuery, Order, Page},
};
use crate::failure::{ApiError, Result};

/// A subject with its latest version. The other fields are null if all versions are soft-deleted.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct SubjectRow {
    subject: String,
    version: Option<i32>,
    id: Option<i32>,
    format: Option<String>,
}

/// A subject with one of its versions.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct SubjectDetail {
    subject: String,
    versions: Vec<i32>,
    deleted_versions: Vec<i32>,
    level: Option<String>,
    has_own_level: bool,
    unchecked: Unchecked,
    mode: Option<String>,
    version: i32,
    id: Option<i32>,
    guid: Option<String>,
    format: String,
    text: String,
    references: Vec<SchemaReference>,
}

/// A version of another subject that a schema imports under a name.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub(crate) struct SchemaReference {
    name: String,
    subject: String,
    version: i32,
}

/// Two versions. `backward` has the reasons why the new one cannot read the old one, `forward` the opposite.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct SchemaComparison {
    lines: Vec<SchemaLine>,
    backward: Vec<Incompatibility>,
    forward: Vec<Incompatibility>,
    incomplete: Option<String>,
}

/// A line of a comparison, with its numbers in the versions that have it.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct SchemaLine {
    old: Option<usize>,
    new: Option<usize>,
    text: String,
}

/// A reason why one schema cannot read the records of another. The path is empty for the whole schema.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Incompatibility {
    path: String,
    reason: String,
    error_type: String,
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(list))
        .routes(routes!(of_topic))
        .routes(routes!(describe))
        .routes(routes!(compare))
        .merge(changes::routes())
}

#[derive(Debug, Default, Deserialize, PartialEq, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = SubjectSort)]
enum Sort {
    #[default]
    Subject,
}

#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
struct WithDeleted {
    /// Includes soft-deleted subjects.
    deleted: Option<bool>,
}

/// Lists the subjects.
#[utoipa::path(
    get, path = "/subjects", params(ListQuery<Sort>, WithDeleted),
    responses((status = OK, body = Page<SubjectRow>))
)]
async fn list(
    Extension(view): Caller,
    Query(query): Query<ListQuery<Sort>>,
    Query(with): Query<WithDeleted>,
) -> Result<Json<Page<SubjectRow>>> {
    let schemas = view.schemas().await?;
    let names = schemas.names(with.deleted == Some(true)).await?;
    let Page { total, matched, rows, .. } = query.page(
        (names.iter(), names.len()),
        None,
        |name| query.finds(name),
        |name| Order::Text(name),
        String::clone,
    );
    let (rows, incomplete) = latest(&schemas.registry, rows).await;
    Ok(Json(Page { total, matched, rows, incomplete, unchecked: Unchecked::default() }))
}

/// Lists the subjects that serializers use by default for the keys and values of a topic.
#[utoipa::path(
    get, path = "/topics/{topic}/subjects", responses((status = OK, body = Page<SubjectRow>))
)]
async fn of_topic(Extension(view): Caller, Path(topic): Path<String>) -> Json<Page<SubjectRow>> {
    let names = [Part::Key, Part::Value].map(|part| part.subject(&topic));
    // A topic is usable without a registry.
    let (mut rows, incomplete) = match view.schemas().await {
        Ok(schemas) => latest(&schemas.registry, names.into()).await,
        Err(error) => (Vec::new(), Some(error.text().to_owned())),
    };
    rows.retain(|row| row.version.is_some());
    Json(Page {
        total: rows.len(),
        matched: rows.len(),
        rows,
        incomplete,
        unchecked: Unchecked::default(),
    })
}

/// The latest versions of subjects, and the reason if some are unknown.
async fn latest(registry: &Registry, names: Vec<String>) -> (Vec<SubjectRow>, Option<String>) {
    let requests = names.clone().into_iter().map(|subject: String| {
        let registry = registry.clone();
        async move { registry.version(&subject, Version::Latest).await }
    });
    let mut responses = stream::iter(requests).buffered(CONCURRENCY);
    let mut rows = Vec::new();
    let mut failure = None::<registry_client::Error>;
    for subject in names {
        let is_down = failure.as_ref().is_some_and(registry_client::Error::is_outage);
        let response = if is_down { None } else { responses.next().await };
        let body = response.transpose().unwrap_or_else(|error| {
            failure = Some(error).filter(|error| error.cause != Cause::NotFound).or(failure.take());
            None
        });
        let (version, id) = body.as_ref().map_or((None, None), |body| (body.version, body.id));
        rows.push(SubjectRow { subject, version, id, format: body.as_ref().map(format_name) });
    }
    (rows, failure.map(|error| error.message))
}

fn format_name(body: &SchemaBody) -> String {
    body.schema_type.as_deref().unwrap_or(Format::Avro.name()).to_owned()
}

#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
struct Selection {
    /// By default the latest one.
    version: Option<i32>,
}

/// Describes a subject and one of its versions.
#[utoipa::path(
    get, path = "/subjects/{subject}", params(Selection),
    responses((status = OK, body = SubjectDetail))
)]
async fn describe(
    Extension(view): Caller,
    Path(subject): Path<String>,
    Query(selection): Query<Selection>,
) -> Result<Json<SubjectDetail>> {
    let registry = &view.schemas().await?.registry;
    let (versions, all, config, own, mode) = tokio::join!(
        registry.versions(&subject, false),
        registry.versions(&subject, true),
        registry.config(&subject),
        registry.own_config(&subject),
        registry.mode(&subject),
    );
    let versions = versions?;
    let all = all?;
    let version = selection.version.or(versions.last().or(all.last()).copied());
    let body = registry.version(&subject, version.map_or(Version::Latest, Version::Number)).await?;
    let reference = |api::Reference { name, subject: other, version }| {
        let context =
            if other.starts_with(":.") { "" } else { registry_client::context_of(&subject) };
        SchemaReference { name, subject: format!("{context}{other}"), version }
    };
    let mut unchecked = Unchecked::default();
    let config =
        registry_client::optional_setting(config).or_note("the compatibility", &mut unchecked);
    let own = registry_client::optional_setting(own).or_note("the compatibility", &mut unchecked);
    let mode = registry_client::optional_setting(mode).or_note("the mode", &mut unchecked);

    Ok(Json(SubjectDetail {
        unchecked,
        deleted_versions: all.difference(&versions).copied().collect(),
        versions: versions.into_iter().collect(),
        level: config.flatten().and_then(|config| Some(config.compatibility_level?.to_string())),
        has_own_level: own.flatten().flatten().is_some_and(|own| own.compatibility_level.is_some()),
        mode: mode.flatten().map(|mode| mode.to_string()),
        version: body.version.unwrap_or_default(),
        id: body.id,
        format: format_name(&body),
        text: text::readable(&body.schema),
        guid: body.guid,
        references: body.references.into_iter().map(reference).collect(),
        subject,
    }))
}

#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
struct Versions {
    old: i32,
    new: i32,
}

/// Compares two versions of a subject.
#[utoipa::path(
    get, path = "/subjects/{subject}/differences", params(Versions),
    responses((status = OK, body = SchemaComparison))
)]
async fn compare(
    Extension(view): Caller,
    Path(subject): Path<String>,
    Query(versions): Query<Versions>,
) -> Result<Json<SchemaComparison>> {
    let registry = &view.schemas().await?.registry;
    let old = registry.version(&subject, Version::Number(versions.old)).await?;
    let new = registry.version(&subject, Version::Number(versions.new)).await?;
    let config = match registry.config(&subject).await {
        Err(error) if error.is_unsupported() => Ok(None),
        config => config.map(Some),
    };
    let policy = config.as_ref().ok().and_then(|config| config.as_ref()?.compatibility_policy);
    let policy =
        if policy == Some(api::Policy::Lenient) { Policy::Lenient } else { Policy::Strict };
    let _permit = view.searches.acquire().await;
    // The compatibility depends on the policy.
    let parsed = config.and(tokio::try_join!(registry.load(&old), registry.load(&new)));
    let compare = move || {
        let lines = text::diff(&with_references(&old), &with_references(&new)).into_iter();
        let lines = lines.map(|text::Line { old, new, text }| SchemaLine { old, new, text });
        let reasons = parsed.map_err(ApiError::from).and_then(|(old, new)| {
            let old = (&old, versions.old);
            let new = (&new, versions.new);
            Ok((reasons(new, old, policy)?, reasons(old, new, policy)?))
        });
        let incomplete = reasons.as_ref().err().map(|error| error.text().to_owned());
        let (backward, forward) = reasons.unwrap_or_default();
        SchemaComparison { lines: lines.collect(), backward, forward, incomplete }
    };
    Ok(Json(chronik_env::blocking(compare).await))
}

/// The readable text and a line for each reference, because versions can differ in these only.
fn with_references(body: &SchemaBody) -> String {
    let lines = body.references.iter().map(|api::Reference { name, subject, version }| {
        format!("// reference {name}: version {version} of {subject}\n")
    });
    lines.fold(text::readable(&body.schema), |text, line| text + &line)
}

fn reasons(
    reader: (&Schema, i32),
    writer: (&Schema, i32),
    policy: Policy,
) -> Result<Vec<Incompatibility>> {
    let differences = reader.0.differences(writer.0, policy);
    let differences = differences.map_err(|error| ApiError::invalid(error.to_string()))?;
    let [reader, writer] = [reader, writer].map(|(_, version)| format!("version {version}"));
    let named = differences.iter().map(|difference| difference.with_names(&reader, &writer));
    let convert = |Difference { error_type, path, reason }| Incompatibility {
        path,
        reason,
        error_type: error_type.to_owned(),
    };
    Ok(named.map(convert).collect())
}
