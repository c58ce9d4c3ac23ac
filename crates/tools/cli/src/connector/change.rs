//! The commands that change the configuration or the state of a connector.

use std::{collections::BTreeMap, path::Path};

use chronik_admin::command_line::command;
use chronik_connect::{
    self as api, Action, ConnectorDifference, ConnectorFile, ConnectorHealth, ConnectorSummary,
    Plan,
};

use super::{Named, show::line};
use crate::{
    config::ChangeArgs,
    connect,
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    settings::parse_assignment,
};

pub(super) async fn create(
    context: &Context,
    path: &Path,
    name: Option<&str>,
    options: &ChangeArgs,
) -> Result<()> {
    let mut file = ConnectorFile::read(&context.env, path)?;
    if let Some(name) = name {
        file.set_name(name);
    }

    let plan = connect::only(context).await?.plan_creation(file).await?;
    let effect = format!("Create connector {}.", line(plan.name()));
    if options.dry_run {
        return context
            .show_dry_run(&format!("{}The configuration is valid.", lines(&plan.differences())));
    }
    context.confirm_change(&effect, options.yes)?;
    apply(context, &plan, "Created").await
}

pub(super) async fn alter(
    context: &Context,
    name: &str,
    assignments: &[String],
    unset: &[String],
    options: &ChangeArgs,
) -> Result<()> {
    // The parser of arguments would repeat a wrong one, which can be a password.
    let mut changes = BTreeMap::new();
    for (number, assignment) in (1..).zip(assignments) {
        let (key, value) = parse_assignment(assignment).map_err(|reason| {
            Failure::usage(format!("argument {number} after the connector: {reason}"))
        })?;
        changes.insert(key, Some(value));
    }
    for key in unset {
        if changes.insert(key.clone(), None).flatten().is_some() {
            return Err(Failure::usage(format!("{key} is both set and removed")));
        }
    }

    let plan = connect::of_connector(context, name).await?.plan_change(name, changes).await?;
    let differences = lines(&plan.differences());
    if differences.is_empty() {
        return context.output.message("No differences.\n");
    }
    if options.dry_run {
        return context.show_dry_run(&format!("{differences}The configuration is valid."));
    }
    context.confirm_change(differences.trim_end(), options.yes)?;
    context.output.note(differences.trim_end());
    apply(context, &plan, "Changed").await
}

async fn apply(context: &Context, plan: &Plan, verb: &str) -> Result<()> {
    plan.apply().await?;
    report(context, &format!("{verb} connector {}.", plan.name()), plan.outcome().await, None)
}

fn lines(differences: &[ConnectorDifference]) -> String {
    let shown = |ConnectorDifference { key, old, new }: &ConnectorDifference| match (old, new) {
        (Some(old), Some(new)) => format!("~ {key} {old} -> {new}"),
        (None, Some(new)) => format!("+ {key}={new}"),
        (_, None) => format!("- {key}"),
    };
    differences.iter().map(|difference| line(&shown(difference)) + "\n").collect()
}

pub(super) async fn delete(context: &Context, Named { name, options }: &Named) -> Result<()> {
    let cluster = connect::of_connector(context, name).await?;
    let effect = line(&cluster.summary(name).await?.effect_of_deletion());
    if options.dry_run {
        return context.show_dry_run(&effect);
    }

    context.confirm_loss(&effect, name, options.yes)?;
    cluster.delete(name).await?;
    context.output.message(&format!("Deleted connector {}. Its offsets remain.\n", line(name)))
}

pub(super) async fn act(
    context: &Context,
    Named { name, options }: &Named,
    action: Action,
) -> Result<()> {
    let cluster = connect::of_connector(context, name).await?;
    let before = cluster.summary(name).await?;
    if action == Action::RestartFailed && before.health != ConnectorHealth::Bad {
        context.output.note("`--all` also restarts what has not failed.");
        return context.output.message(
            &(line(&format!("Nothing has failed in connector {name}: {}.", before.state_text()))
                + "\n"),
        );
    }

    let effect = line(&format!(
        "This will {} connector {name}, whose state is {}.",
        action.verb(),
        before.state_text()
    ));
    if options.dry_run {
        return context.show_dry_run(&effect);
    }
    context.confirm_change(&effect, options.yes)?;
    let wanted = cluster.act(name, action).await?;

    let done = match action {
        Action::Pause => "Paused",
        Action::Resume => "Resumed",
        Action::Stop => "Stopped",
        Action::RestartFailed | Action::RestartAll => "Restarted",
    };
    report(
        context,
        &format!("{done} connector {name}."),
        cluster.settled(name, wanted).await,
        Some(wanted),
    )
}

/// Says what was done, with the state after it. A script learns from the exit code whether the connector has that state.
pub(super) fn report(
    context: &Context,
    done: &str,
    outcome: api::Result<ConnectorSummary>,
    wanted: Option<&str>,
) -> Result<()> {
    let connector = outcome.map_err(|error| {
        Failure::new(Exit::Partial, line(&format!("{done} Its state is unknown: {error}")))
    })?;
    let sentences = line(&format!("{done} Its state is {}.", connector.state_text()));
    context.output.object(&connector, || format!("{sentences}\n"))?;

    if connector.health >= ConnectorHealth::Warn
        || wanted.is_some_and(|wanted| connector.state != wanted)
    {
        let why = line(&command(&["why", "connector", &connector.name]));
        let text = line(&format!("connector {} does not have the expected state", connector.name));
        return Err(
            Failure::new(Exit::ConditionNotMet, text).help(format!("`{why}` shows the cause."))
        );
    }
    Ok(())
}
