//! `chronik schema list` and `chronik schema versions`.

use chronik_admin::explanation::Cause;
use chronik_registry::api::SchemaBody;
use chronik_registry_client::{self as registry_client, CONCURRENCY, Registry, Version};
use clap::Args;
use clap_complete::ArgValueCandidates;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use regex::Regex;
use serde::Serialize;

use super::{missing, parse_subject};
use crate::{
    columns::{Align, Cell, Column},
    completion,
    context::Context,
    failure::Result,
    records::highlight::printable,
    style,
};

/// Arguments of `schema list`.
#[derive(Args, Debug)]
pub(super) struct ListArgs {
    /// Only subjects whose name contains this text or matches this regular expression
    pattern: Option<Regex>,
    /// Include soft-deleted subjects
    #[arg(long)]
    deleted: bool,
}

/// Arguments of `schema versions`.
#[derive(Args, Debug)]
pub(super) struct VersionsArgs {
    /// The subject, such as orders-value
    #[arg(value_parser = parse_subject, add = ArgValueCandidates::new(completion::subjects))]
    subject: String,
    /// Include soft-deleted versions
    #[arg(long)]
    deleted: bool,
}

/// A version in a list. A subject whose versions are all deleted has only its name.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Listed {
    subject: String,
    version: Option<i32>,
    id: Option<i32>,
    format: Option<String>,
    deleted: bool,
}

impl Listed {
    fn new(subject: &str, body: &SchemaBody, deleted: bool) -> Self {
        let format = Some(format_name(body).to_owned());
        Self { subject: subject.to_owned(), version: body.version, id: body.id, format, deleted }
    }
}

pub(crate) const COLUMNS: [Column<Listed>; 4] = [
    Column {
        title: "SUBJECT",
        align: Align::Left,
        cell: |row| printable(row.subject.as_bytes()).into(),
    },
    Column { title: "VERSION", align: Align::Right, cell: |row| Cell::known(row.version) },
    Column { title: "ID", align: Align::Right, cell: |row| Cell::known(row.id) },
    Column {
        title: "FORMAT",
        align: Align::Left,
        cell: |row| match (row.format.as_ref().map(|name| printable(name.as_bytes())), row.deleted)
        {
            (format, false) => Cell::known(format),
            (Some(format), true) => Cell::new(format!("{format} (deleted)"), style::QUIET),
            (None, true) => Cell::new("(deleted)", style::QUIET),
        },
    },
];

pub(super) fn format_name(body: &SchemaBody) -> &str {
    body.schema_type.as_deref().unwrap_or(chronik_schema::Format::Avro.name())
}

/// The latest version; `None` if the subject has none that is not deleted.
pub(crate) async fn latest(
    registry: &Registry,
    subject: &str,
) -> registry_client::Result<Option<Listed>> {
    match registry.version(subject, Version::Latest).await {
        Err(error) if error.cause == Cause::NotFound => Ok(None),
        body => Ok(Some(Listed::new(subject, &body?, false))),
    }
}

pub(super) async fn subjects(
    context: &Context,
    registry: &Registry,
    args: &ListArgs,
) -> Result<()> {
    let mut subjects = registry.subjects(args.deleted).await?;
    subjects.retain(|name| args.pattern.as_ref().is_none_or(|pattern| pattern.is_match(name)));

    let output = &context.output;
    let has_details =
        output.is_for_people() || output.needs(&["version", "id", "format", "deleted"]);
    let rows = stream::iter(subjects).map(|subject| async move {
        let listed = if has_details { latest(registry, &subject).await? } else { None };
        registry_client::Result::<_>::Ok(listed.unwrap_or(Listed {
            subject,
            deleted: true,
            ..Listed::default()
        }))
    });
    let rows: Vec<Listed> = rows.buffered(CONCURRENCY).try_collect().await?;

    if rows.is_empty() {
        let what = if args.pattern.is_some() { "matches the pattern" } else { "exists" };
        output.note(&format!(
            "No subject {what}. `chronik schema register SUBJECT FILE` creates one."
        ));
    }
    output.rows(&COLUMNS, &rows)
}

pub(super) async fn versions(
    context: &Context,
    registry: &Registry,
    args: &VersionsArgs,
) -> Result<()> {
    let subject = args.subject.as_str();
    let live = &registry.versions(subject, false).await?;
    let listed = if args.deleted { registry.versions(subject, true).await? } else { live.clone() };
    if listed.is_empty() {
        return Err(missing(registry, subject, Version::Latest).await);
    }

    let rows = stream::iter(listed).map(|number| async move {
        let body = registry.version(subject, Version::Number(number)).await;
        body.map(|body| Listed::new(subject, &body, !live.contains(&number)))
    });
    let rows: Vec<Listed> = rows.buffered(CONCURRENCY).try_collect().await?;
    context.output.rows(&COLUMNS, &rows)
}
