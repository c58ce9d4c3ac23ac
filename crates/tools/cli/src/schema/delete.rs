//! `chronik schema delete`.

use chronik_registry_client::{Registry, Version};
use clap::Args;
use clap_complete::ArgValueCandidates;

use super::{missing, parse_subject, plain};
use crate::{
    completion,
    context::Context,
    failure::{Failure, Result},
    units::plural,
};

/// Arguments of `schema delete`.
#[derive(Args, Debug)]
pub(super) struct DeleteArgs {
    /// The subject
    #[arg(value_parser = parse_subject, add = ArgValueCandidates::new(completion::subjects))]
    subject: String,
    /// Only this version: a number or latest
    #[arg(long, value_name = "N")]
    version: Option<Version>,
    /// Remove the schemas, so that their records cannot be decoded any more
    #[arg(long)]
    permanent: bool,
    /// Only show what would be deleted
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(super) async fn run(context: &Context, registry: &Registry, args: &DeleteArgs) -> Result<()> {
    let subject = args.subject.as_str();
    let mut live = registry.versions(subject, false).await?;
    let mut all = registry.versions(subject, true).await?;
    let number = args.version.map(|version| match version {
        Version::Latest => live.last().copied().unwrap_or_default(),
        Version::Number(number) => number,
    });
    if let Some(number) = number {
        live.retain(|version| *version == number);
        all.retain(|version| *version == number);
    }
    if all.is_empty() {
        return Err(missing(registry, subject, args.version.unwrap_or(Version::Latest)).await);
    }

    let count = if args.permanent { all.len() } else { live.len() };
    let what = plain(&match number {
        Some(number) => format!("{subject} version {number}"),
        None if count == 0 => subject.to_owned(),
        None => format!("{subject} with {}", plural(count, "version")),
    });
    if count == 0 {
        let text = format!("{what} is soft-deleted already. `--permanent` removes it.\n");
        return context.output.message(&text);
    }

    let effect = match args.permanent {
        true => format!(
            "Delete {what} permanently. Records that need its schemas cannot be decoded any more, \
             unless another subject has them. This cannot be undone."
        ),
        false => format!(
            "Soft-delete {what}. Its records can still be decoded, but producers no longer find \
             its schemas."
        ),
    };

    if args.dry_run {
        return context.output.message(&format!("{effect}\nNothing was deleted.\n"));
    }

    context.confirm_loss(&effect, &plain(subject), args.yes)?;
    // A registry accepts a permanent deletion only after a soft one.
    if !live.is_empty() {
        registry.delete(subject, number, false).await?;
    }
    if !args.permanent {
        return context.output.message(&format!("Soft-deleted {what}.\n"));
    }

    registry.delete(subject, number, true).await.map_err(|error| {
        let error = if live.is_empty() {
            error
        } else {
            error.about(format!("{what} is only soft-deleted"))
        };
        Failure::from(error).after_changes(!live.is_empty())
    })?;
    context.output.message(&format!("Deleted {what} permanently.\n"))
}
