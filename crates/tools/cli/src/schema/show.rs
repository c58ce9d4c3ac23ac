//! `chronik schema show`.

use chronik_registry::api::{Metadata, Reference, RuleSet};
use chronik_registry_client::{Registry, Version, text::readable};
use chronik_schema::framing::{Guid, SchemaId};
use clap::Args;
use clap_complete::ArgValueCandidates;
use serde::Serialize;

use super::{list::format_name, parse_subject, plain, require};
use crate::{completion, context::Context, failure::Result, records::highlight::highlight};

/// Arguments of `schema show`.
#[derive(Args, Debug)]
pub(super) struct ShowArgs {
    /// The subject, such as orders-value; with `--id`, it selects the context
    #[arg(required_unless_present = "id", value_parser = parse_subject)]
    #[arg(add = ArgValueCandidates::new(completion::subjects))]
    subject: Option<String>,
    /// The version [default: latest]
    #[arg(long, value_name = "N", conflicts_with = "id")]
    version: Option<Version>,
    /// The ID or GUID in a record
    #[arg(long, value_parser = parse_id)]
    id: Option<SchemaId>,
}

fn parse_id(text: &str) -> Result<SchemaId, &'static str> {
    let guid = Guid::parse(text).map(SchemaId::Guid);
    let id = text.parse().ok().filter(|id| *id >= 0).map(SchemaId::Id);
    guid.or(id).ok_or("expected a number or a GUID")
}

#[derive(Debug, Serialize)]
struct Shown {
    subject: Option<String>,
    version: Option<i32>,
    id: Option<i32>,
    guid: Option<String>,
    format: String,
    references: Vec<Reference>,
    metadata: Option<Metadata>,
    rule_set: Option<RuleSet>,
    /// The stored text.
    schema: String,
}

pub(super) async fn run(context: &Context, registry: &Registry, args: &ShowArgs) -> Result<()> {
    let subject = args.subject.as_deref();
    let body = match args.id {
        Some(id) => registry.schema(id, subject).await?,
        None => {
            let version = args.version.unwrap_or(Version::Latest);
            require(registry, subject.unwrap_or_default(), version).await?
        }
    };

    let shown = Shown {
        format: format_name(&body).to_owned(),
        subject: body.subject,
        version: body.version,
        id: if let Some(SchemaId::Id(id)) = args.id { Some(id) } else { body.id },
        guid: body.guid,
        references: body.references,
        metadata: body.metadata,
        rule_set: body.rule_set,
        schema: body.schema,
    };

    // Standard output has only the schema, so that it can be saved as a file.
    if context.output.is_for_people() {
        context.output.note(&plain(&heading(&shown)));
    }
    context.output.object(&shown, || highlight(&plain(&readable(&shown.schema))))
}

fn heading(shown: &Shown) -> String {
    let version = shown.subject.as_ref().zip(shown.version);
    let version = version.map(|(subject, number)| format!("{subject} version {number}"));
    let parts = [version, shown.id.map(|id| format!("ID {id}")), Some(shown.format.clone())];
    let first = parts.into_iter().flatten().collect::<Vec<_>>().join(", ");
    let references = shown.references.iter().map(|Reference { name, subject, version }| {
        format!("{name} is {subject} version {version}")
    });
    std::iter::once(first).chain(references).collect::<Vec<_>>().join("\n")
}
