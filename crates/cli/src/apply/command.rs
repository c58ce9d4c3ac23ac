//! The steps of the commands: show the differences and their cost, ask, and apply them.

use chronik_admin::losses::{self, LOOKUPS_AT_ONCE};
use chronik_client::Client;
use futures_util::future::join_all;

use super::{ApplyArgs, Change, Mode, Plan, Setup, change::Keys};
use crate::{
    connect,
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::warn,
    settings::Target,
    units::plural,
};

/// `topic apply`.
pub(crate) async fn run_for_topics(context: &Context, args: &ApplyArgs) -> Result<()> {
    let setup = Setup::read(&context.env, &args.file)?;
    if !setup.file.has_only_topics() {
        let message = format!("{} has more than topics", args.file.display());
        return Err(Failure::new(Exit::Configuration, message).help("Use `chronik apply`."));
    }
    // Scripts rely on it that this command resets settings without a confirmation.
    run_with(context, args, &setup, Change::is_deletion).await
}

pub(crate) async fn run(context: &Context, args: &ApplyArgs) -> Result<()> {
    run_with(context, args, &Setup::read(&context.env, &args.file)?, Change::is_removal).await
}

/// `is_loss` selects the changes that need a confirmation.
async fn run_with(
    context: &Context,
    args: &ApplyArgs,
    setup: &Setup,
    is_loss: fn(&Change) -> bool,
) -> Result<()> {
    let client = context.client().await?;
    let registry = setup.file.schemas.as_ref().map(|_| context.registry()).transpose()?;
    let connect = if setup.file.connectors.is_some() {
        connect::required(context).await?
    } else {
        Vec::new()
    };
    let mode = if args.prune { Mode::Prune } else { Mode::Add };
    let compare =
        || setup.plan(&client, context.connection_options(), registry.as_ref(), &connect, mode);

    let plan = compare().await?;
    show(context, &client, &plan).await?;
    let risks = risks_of_settings(&client, &plan).await;
    if args.dry_run {
        warn(&risks);
        return setup.validate(context, &client, plan).await;
    }

    let has_changes = !plan.changes.is_empty();
    if !has_changes && plan.passwords.is_empty() {
        return Ok(());
    }

    // Resets are skipped after a failure. A topic could then have its new policy with its old retention, which deletes records
    // that both the old and the wanted settings keep. So a slip in the file must end the command before the first change.
    if plan.changes.iter().any(|change| change.is_removal() && !change.is_deletion()) {
        setup.validate(context, &client, compare().await?).await?;
    }

    match plan.changes.iter().filter(|change| is_loss(change)).count() {
        0 => context.confirm_risks("Apply these changes.", &risks, args.yes)?,
        losses => {
            warn(&risks);
            context.confirm_loss(&summary(setup, &plan, losses), &losses.to_string(), args.yes)?;
        }
    }

    setup.execute(Some(context), &client, plan).await?;
    if has_changes {
        context.output.note("Applied.");
    }
    Ok(())
}

async fn show(context: &Context, client: &Client, plan: &Plan) -> Result<()> {
    let output = &context.output;
    if plan.changes.is_empty() {
        output.note("No differences.");
    }
    output.object(&plan.changes, || {
        plan.changes.iter().map(|change| format!("{change}\n")).collect()
    })?;

    if !plan.passwords.is_empty() {
        let count = plural(plan.passwords.len(), "password");
        output.note(&format!(
            "{count} cannot be compared without a login with SCRAM, and will be set again."
        ));
    }
    warn(&plan.warnings);
    if !plan.deleted_topics.is_empty() {
        output.note(&losses::of_topics(client, &plan.deleted_topics).await);
    }
    Ok(())
}

/// The new values and the resets of a topic are judged together, because a policy and its retention depend on each other.
async fn risks_of_settings(client: &Client, plan: &Plan) -> Vec<String> {
    let mut by_target: Vec<(Target, Keys)> = Vec::new();
    for (target, keys) in plan.changes.iter().filter_map(Change::settings) {
        match by_target.iter_mut().rfind(|(known, _)| *known == target) {
            Some((_, earlier)) => earlier.extend(keys),
            None => by_target.push((target, keys)),
        }
    }

    let mut risks = Vec::new();
    for part in by_target.chunks(LOOKUPS_AT_ONCE) {
        let lookups = part.iter().map(|(target, keys)| losses::of_settings(client, target, keys));
        risks.extend(join_all(lookups).await.concat());
    }
    risks
}

/// The question before `losses` deletions and resets.
fn summary(setup: &Setup, plan: &Plan, losses: usize) -> String {
    let deleted = plan.changes.iter().filter(|change| change.is_deletion()).count();

    let mut effects = Vec::new();
    if deleted > 0 && setup.file.has_only_topics() {
        effects.push(format!("{deleted} topics will be deleted with all records."));
    } else if deleted > 0 {
        effects.push(format!(
            "{} will be deleted, topics with all records.",
            plural(deleted, "object")
        ));
    }
    if losses > deleted {
        effects.push(format!("{} will be reset.", plural(losses - deleted, "setting")));
    }
    effects.join(" ")
}
