//! `chronik schema import`.

use chronik_registry_client::{
    Registry,
    import::{Plan, Snapshot, Summary},
};
use clap::Args;
use clap_complete::ArgValueCandidates;

use super::plain;
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    options::Global,
    profile::{self, Profiles},
    registry,
    units::plural,
};

/// The number of conflicts or errors that a message lists.
const LINES_MAX: usize = 20;

/// Arguments of `schema import`.
#[derive(Args, Debug)]
pub(super) struct ImportArgs {
    /// The registry to copy, which is only read; it can contain USER:PASSWORD@
    #[arg(required_unless_present = "from_profile")]
    url: Option<String>,
    /// Copy the registry of this profile, with its credentials and certificates
    #[arg(long, value_name = "NAME", add = ArgValueCandidates::new(profile::candidates))]
    from_profile: Option<String>,
    /// Accept no schemas of clients afterwards, because the source still assigns IDs
    #[arg(long)]
    keep_import_mode: bool,
    /// Only show what would be copied
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(super) async fn run(context: &Context, target: &Registry, args: &ImportArgs) -> Result<()> {
    let source = source(context, args)?;
    if source.name().split(',').any(|url| target.name().split(',').any(|other| url == other)) {
        return Err(Failure::usage(format!("{} is both the source and the target", source.name()))
            .help("`--registry URL` or the profile selects the target."));
    }

    // A wrong target is reported before the source is read.
    target.config("").await?;
    let theirs = Snapshot::read(&source, None).await.map_err(|error| {
        let help = "The source gets its login from the URL, or with its certificates from \
                    `--from-profile NAME`.";
        let failure = Failure::from(error.about("source"));
        if failure.help.is_some() { failure.help(help) } else { failure }
    })?;
    let own = Snapshot::read(target, Some(&theirs)).await?;
    let plan = Plan::new(&theirs, &own, args.keep_import_mode);

    let conflicts = plan.conflicts();
    if !conflicts.is_empty() {
        let what =
            format!("{} would change the meaning of records", plural(conflicts.len(), "version"));
        return Err(Failure::new(Exit::ConditionNotMet, listed(&what, conflicts)).help(
            "Nothing was changed. Import into an empty registry, or remove the schemas here with \
             `chronik schema delete SUBJECT --permanent`.",
        ));
    }

    let summary = plan.summary();
    let content = format!(
        "{} has {} with {}.",
        source.name(),
        plural(summary.subjects, "subject"),
        plural(summary.versions, "version")
    );
    if !summary.has_changes() {
        return context.output.object(&summary, || format!("{content} Nothing is left to copy.\n"));
    }

    let effect = format!("{content} To copy to {}: {}.", target.name(), changes(&summary));
    if args.dry_run {
        return context.output.object(&summary, || format!("{effect}\nNothing was changed.\n"));
    }

    context.confirm_change(&effect, args.yes)?;
    apply(&plan, target).await?;
    if args.keep_import_mode {
        context.output.note("The mode stays IMPORT until an import without --keep-import-mode.");
    } else if !plan.frozen_contexts().is_empty() {
        context.output.note("The source is read-only. That mode is copied only for subjects.");
    }
    context.output.object(&summary, || format!("{content} Copied {}.\n", changes(&summary)))
}

/// The source gets no setting of the target.
fn source(context: &Context, args: &ImportArgs) -> Result<Registry> {
    if let (None, Some(name)) = (&args.url, &args.from_profile)
        && !Profiles::read(&context.env)?.get(name)?.properties.contains_key(registry::URL)
    {
        return Err(Failure::new(Exit::Configuration, format!("profile {name} has no registry"))
            .help(format!("Add it with `chronik profile set {name} --registry URL`.")));
    }
    if let Some(url) = &args.url {
        registry::parse_urls(url).map_err(|failure| Failure { exit: Exit::Usage, ..failure })?;
    }

    let global = Global {
        // With addresses, the current profile does not apply.
        bootstrap: context.bootstrap().first().map(ToString::to_string),
        profile: args.from_profile.clone(),
        registry: args.url.clone(),
        timeout: Some(context.connection_options().timeout),
        ..Global::default()
    };
    Context::new(&global)?.registry()
}

async fn apply(plan: &Plan<'_>, target: &Registry) -> Result<()> {
    let help = "The import is incomplete, and the mode can still be IMPORT, in which clients \
                cannot register schemas.\n\
                Repeat the command to continue. `chronik schema mode --set READWRITE` gives up.";
    let applied = tokio::select! {
        applied = plan.apply(target) => applied,
        () = crate::signals::interrupted() => return Err(Failure::new(Exit::Partial, "interrupted").help(help)),
    };
    match applied {
        Ok(errors) if errors.is_empty() => Ok(()),
        Ok(errors) => {
            let what = format!("{} failed", plural(errors.len(), "change"));
            let lines = errors.into_iter().map(|error| error.message).collect();
            Err(Failure::new(Exit::Partial, listed(&what, lines)).help(help))
        }
        // The registry has refused the mode.
        Err(error) if error.status.is_some_and(|status| status < 429) => Err(error.into()),
        Err(error) => Err(Failure::from(error).after_changes(true).help(help)),
    }
}

fn changes(summary: &Summary) -> String {
    let counts = [
        (summary.copied_versions, "version"),
        (summary.deleted_versions, "soft deletion"),
        (summary.configurations, "configuration"),
        (summary.modes, "mode"),
    ];
    let counts = counts.into_iter().filter(|(count, _)| *count > 0);
    counts.map(|(count, noun)| plural(count, noun)).collect::<Vec<_>>().join(", ")
}

fn listed(title: &str, mut lines: Vec<String>) -> String {
    if lines.len() > LINES_MAX {
        lines.splice(LINES_MAX.., ["…".to_owned()]);
    }
    plain(&format!("{title}\n  {}", lines.join("\n  ")))
}
