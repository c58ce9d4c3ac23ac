//! `chronik schema diff`.

use std::{fmt::Write as _, path::Path};

use chronik_registry_client::{
    Registry, Version,
    file::SchemaFile,
    registration::{Named, Reason, policy, reasons},
    text::{self, Line},
};
use chronik_schema::{Policy, Schema};
use clap::Args;
use clap_complete::ArgValueCandidates;
use serde::Serialize;

use super::{file_options::FileOptions, parse_subject, plain, require};
use crate::{
    completion,
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    style,
};

/// The unchanged lines before and after a change.
const CONTEXT_LINES: usize = 3;

/// Arguments of `schema diff`.
#[derive(Args, Debug)]
pub(super) struct DiffArgs {
    /// The subject, such as orders-value
    #[arg(value_parser = parse_subject, add = ArgValueCandidates::new(completion::subjects))]
    subject: String,
    /// The old and the new version or file. One version is compared with the latest, and the latest with one file
    /// [default: the last two versions]
    #[arg(value_name = "VERSION|FILE", num_args = 0..=2, value_hint = clap::ValueHint::FilePath)]
    sides: Vec<String>,
    #[command(flatten)]
    options: FileOptions,
}

#[derive(Debug, Serialize)]
struct Compared {
    subject: String,
    old: String,
    new: String,
    lines: Vec<Line>,
    /// The reasons why the new schema cannot read records of the old one.
    backward: Vec<Reason>,
    /// The same for the other direction.
    forward: Vec<Reason>,
}

pub(super) async fn run(context: &Context, registry: &Registry, args: &DiffArgs) -> Result<()> {
    let latest = Version::Latest.to_string();
    let (old, new) = match args.sides.as_slice() {
        [] => (previous(registry, &args.subject).await?.to_string(), latest),
        [only] if only.parse::<Version>().is_ok() => (only.clone(), latest),
        [only] => (latest, only.clone()),
        [old, new, ..] => (old.clone(), new.clone()),
    };

    let (old_name, old) = side(context, registry, args, &old).await?;
    let (new_name, new) = side(context, registry, args, &new).await?;
    // The text can be compared without the right to read the configuration.
    let config = registry.config(&args.subject).await;
    let policy = config.as_ref().map_or(Policy::Strict, policy);

    let old = Named { schema: &old, name: &old_name };
    let new = Named { schema: &new, name: &new_name };
    let old_text = text::readable(&old.schema.canonical());
    let new_text = text::readable(&new.schema.canonical());
    let compared = Compared {
        subject: args.subject.clone(),
        lines: text::diff(&old_text, &new_text),
        backward: reasons(new, old, policy)?,
        forward: reasons(old, new, policy)?,
        old: old_name,
        new: new_name,
    };
    context.output.object(&compared, || changes(&compared) + &plain(&verdicts(&compared)))
}

/// The version before the latest.
async fn previous(registry: &Registry, subject: &str) -> Result<i32> {
    if let Some(number) = registry.versions(subject, false).await?.into_iter().nth_back(1) {
        return Ok(number);
    }
    require(registry, subject, Version::Latest).await?;
    Err(Failure::new(Exit::NotFound, plain(&format!("subject {subject} has only one version")))
        .help("Name a file to compare it with."))
}

/// The name and the schema of a version or file.
async fn side(
    context: &Context,
    registry: &Registry,
    args: &DiffArgs,
    side: &str,
) -> Result<(String, Schema)> {
    if let Ok(version) = side.parse() {
        let body = require(registry, &args.subject, version).await?;
        let name = format!("version {}", body.version.unwrap_or_default());
        return Ok((name, registry.load(&body).await?));
    }
    let env = &context.env;
    let path = Path::new(side);
    let file = SchemaFile::read(env, Some(registry), path, &args.subject, &args.options).await?;
    Ok((side.to_owned(), file.main.schema))
}

/// The changed lines with their neighbours.
fn changes(compared: &Compared) -> String {
    let is_changed = |line: &Line| line.old.is_none() || line.new.is_none();
    let Compared { old, new, lines, .. } = compared;
    if !lines.iter().any(is_changed) {
        return plain(&format!("The texts of {old} and {new} are equal.\n"));
    }

    let mut text = plain(&format!("--- {old}\n+++ {new}\n"));
    let mut is_skipping = false;
    for (index, line) in lines.iter().enumerate() {
        let first = index.saturating_sub(CONTEXT_LINES);
        let near = lines.get(first..lines.len().min(index + CONTEXT_LINES + 1));
        let is_shown = near.unwrap_or_default().iter().any(is_changed);
        let (mark, style, content) = match (line.old, line.new) {
            _ if !is_shown => (' ', style::QUIET, "…"),
            (Some(_), Some(_)) => (' ', anstyle::Style::new(), line.text.as_str()),
            (Some(_), None) => ('-', style::BAD, line.text.as_str()),
            (None, _) => ('+', style::GOOD, line.text.as_str()),
        };
        if is_shown || !is_skipping {
            let _ = writeln!(text, "{style}{mark} {}{style:#}", plain(content));
        }
        is_skipping = !is_shown;
    }
    text
}

fn verdicts(Compared { old, new, backward, forward, .. }: &Compared) -> String {
    let mut text = "\n".to_owned();
    for (name, reader, writer, reasons) in
        [("Backward", new, old, backward), ("Forward", old, new, forward)]
    {
        let (verb, end) = if reasons.is_empty() { ("reads", '.') } else { ("cannot read", ':') };
        let _ = writeln!(text, "{name}: {reader} {verb} the records of {writer}{end}");
        for reason in reasons {
            let _ = writeln!(text, "  {reason}");
        }
    }
    text
}
