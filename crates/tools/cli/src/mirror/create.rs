//! `chronik mirror create`.

use chronik_admin::acls;
use chronik_admin::mirrors::{
    self, Action, Mirror, Selection,
    check::{Connected, Level, Plan, listed, run as run_check, selected},
};
use chronik_client::{Client, Options, Rejection, Topics};
use chronik_types::ErrorCode;
use clap::Args;
use futures_util::future::try_join_all;

use super::{
    check,
    source::{self, CopyArgs},
    warn,
};
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::write_error,
    table,
    topic::delete_topics,
    units::plural,
};

/// Arguments of `mirror create`.
#[derive(Args, Debug)]
pub struct CreateArgs {
    /// A name for the mirror: letters, digits, '.', '_' and '-'
    name: String,
    #[command(flatten)]
    copy: CopyArgs,
    /// Delete the local topics that have the names of copied ones
    #[arg(long)]
    replace: bool,
    /// Create the mirror without `mirror check`; topics with an error are then not copied
    #[arg(long)]
    no_check: bool,
    /// Only show what would be created and deleted
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(super) async fn run(context: &Context, args: &CreateArgs) -> Result<()> {
    let CreateArgs { name, copy, .. } = args;
    let selection = copy.selection()?;
    let options = source::options_for_brokers(context, &copy.from)?;

    let client = context.client().await?;
    let existing = mirrors::list(&client).await?;
    if existing.iter().any(|mirror| mirror.mirror == *name) {
        return Err(Rejection::from(ErrorCode::DuplicateResource)
            .about(format!("mirror {name}"))
            .into());
    }

    if args.no_check && !copy.no_acls {
        refuse_open_copies(context, &client, &options).await?;
    }

    let mut conflicts = Vec::new();
    let mut tables = String::new();
    if !args.no_check || args.replace {
        let source = source::connect(context, &options).await?;
        if !args.no_check {
            let plan = Plan {
                source: Connected { client: &source, options: &options },
                local: Some(Connected { client: &client, options: context.options() }),
                selection: &selection,
                copies_acls: !copy.no_acls,
                max_bytes_per_second: copy.max_rate,
                replaces: args.replace,
            };
            check_first(context, plan).await?;
        }
        if args.replace {
            conflicts = find_conflicts(&source, &client, &selection, &existing).await?;
            tables = table::ending_with(&client, &conflicts).await?;
        }
    }

    let action = Action::Create(copy.definition(&options));
    validate_everywhere(&client, name, action).await?;
    let replaced: Vec<&str> = conflicts.iter().map(String::as_str).collect();
    chronik_admin::undo::check_unprotected(&client, &replaced).await?;

    let effect = if conflicts.is_empty() {
        format!("Create mirror {name}, which copies {}.", copy.from)
    } else {
        let count = plural(conflicts.len(), "local topic");
        let names = listed(&conflicts);
        format!(
            "{tables}Delete {count} with all records, also those that the source lacks: {names}."
        )
    };
    if args.dry_run {
        return context.show_dry_run(&effect);
    }
    match conflicts.is_empty() {
        true => context.confirm_change(&effect, args.yes)?,
        false => context.confirm_loss(&effect, name, args.yes)?,
    }

    // The mirror is created first, so that nothing is deleted if the cluster refuses it.
    warn(context, &mirrors::alter(&client, name, action).await?.warnings);
    if !conflicts.is_empty() {
        // The user has confirmed the loss of these topics, and no other mirror writes them.
        replace(&client, name, &conflicts).await.map_err(|failure| {
            let help = "The mirror exists, and copies these topics when they are deleted.";
            failure.after_changes(true).help(help)
        })?;
    }
    context.output.message(&format!(
        "Created mirror {name}. `chronik mirror status {name}` shows its progress.\n{tables}"
    ))
}

async fn replace(client: &Client, name: &str, conflicts: &[String]) -> Result<()> {
    let results = delete_topics(client, conflicts).await?.into_iter();
    let failures = results.filter_map(|(_, result)| result.err().map(Failure::from));
    Failure::summary(failures.collect(), conflicts.len())?;
    // After any change, the mirror looks for new topics at once.
    mirrors::alter(client, name, Action::Alter(mirrors::Definition::default())).await?;
    Ok(())
}

async fn check_first(context: &Context, plan: Plan<'_>) -> Result<()> {
    let findings = run_check(plan).await?;
    let is_shown =
        |level| level == Level::Error || (level == Level::Warning && !context.output.is_quiet);
    let shown = findings.iter().filter(|finding| is_shown(finding.result));
    write_error(&shown.map(check::text).collect::<String>());

    check::verdict(&findings).map_err(|failure| {
        failure.help("Nothing was changed. With --no-check, the mirror copies what it can.")
    })
}

/// The local topics with selected names. Another mirror would create its topics again, so they stay.
async fn find_conflicts(
    source: &Client,
    local: &Client,
    selection: &Selection,
    mirrors: &[Mirror],
) -> Result<Vec<String>> {
    let theirs = source.metadata(Topics::All).await?;
    let own = local.metadata(Topics::All).await?;
    let names = selected(&theirs, selection).map(|topic| topic.name.to_string());
    Ok(names
        .filter(|name| {
            own.topic(name).is_some() && !mirrors.iter().any(|mirror| mirror.writes(name))
        })
        .collect())
}

/// Each broker copies its own partitions, so each must reach the source.
pub(super) async fn validate_everywhere(
    client: &Client,
    name: &str,
    action: Action<'_>,
) -> Result<()> {
    let brokers = client.metadata(Topics::None).await?.brokers;
    let validate = async |id| mirrors::validate(&client.broker(id).await?, name, action).await;
    try_join_all(brokers.iter().map(|broker| validate(broker.id))).await?;
    Ok(())
}

/// `--no-check` accepts a copy that is incomplete, but not one that opens protected topics to all clients.
async fn refuse_open_copies(context: &Context, local: &Client, source: &Options) -> Result<()> {
    let is_disabled =
        |error: &chronik_admin::Error| error.code() == Some(ErrorCode::SecurityDisabled);
    if !acls::read(local).await.is_err_and(|error| is_disabled(&error)) {
        return Ok(());
    }

    let source = source::connect(context, source).await?;
    let is_protected = match acls::read(&source).await {
        Ok(entries) => !entries.is_empty(),
        Err(chronik_admin::Error::Unsupported { .. }) => false,
        Err(error) if is_disabled(&error) => false,
        Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => true,
        Err(error) => return Err(error.into()),
    };
    if !is_protected {
        return Ok(());
    }
    Err(Failure::new(
        Exit::ConditionNotMet,
        "the source has ACLs, but this cluster has no authorizer",
    )
    .help("Set authorizer.class.name on all nodes. If the copies may be open, pass --no-acls."))
}
