//! `chronik group delete` and `chronik group forget`.

use chronik_admin::{groups, losses};
use chronik_client::GroupType;
use clap::Args;

use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::warn,
    topic::find_one,
};

/// Arguments of `group delete`.
#[derive(Args, Debug)]
pub struct DeleteArgs {
    /// Groups without members
    #[arg(required = true, value_name = "GROUP", add = clap_complete::ArgValueCandidates::new(crate::completion::groups))]
    groups: Vec<String>,
    /// Only show what would be deleted
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

/// Arguments of `group forget`.
#[derive(Args, Debug)]
pub struct ForgetArgs {
    /// The group, which must not read the topic; a share group must have no members
    #[arg(value_name = "GROUP", add = clap_complete::ArgValueCandidates::new(crate::completion::groups))]
    group: String,
    /// The topic
    #[arg(long)]
    topic: String,
    /// Only show what would be deleted
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(super) async fn delete(context: &Context, args: &DeleteArgs) -> Result<()> {
    let client = context.client().await?;
    let mut effects = Vec::new();
    let mut refusals = Vec::new();
    // The deletion itself reports each refusal, and continues with the other groups.
    for group in args.groups.iter().filter(|_| args.dry_run || !args.yes) {
        match losses::of_group(&client, group).await.map_err(Failure::from) {
            Ok(effect) => effects.push(effect),
            Err(failure) if args.dry_run => refusals.push(failure),
            Err(failure) => effects.push(format!("{}.", failure.message)),
        }
    }
    if args.dry_run {
        effects.push("Nothing was deleted.\n".to_owned());
        context.output.message(&effects.join("\n"))?;
        let total = refusals.len();
        return Failure::summary(refusals, total);
    }

    let effects = effects.join("\n");
    let word = match args.groups.as_slice() {
        [group] => group.clone(),
        groups => groups.len().to_string(),
    };
    context.confirm_loss(&format!("{effects}\nDeletion cannot be undone."), &word, args.yes)?;
    let mut deleted = String::new();
    let mut failures = Vec::new();
    for (group, result) in groups::delete(&client, &args.groups).await? {
        match result {
            Ok(()) => deleted.push_str(&format!("Deleted group {group}.\n")),
            Err(rejection) => {
                failures.push(Failure::from(rejection.about(format!("group {group}"))));
            }
        }
    }
    context.output.message(&deleted)?;
    Failure::summary(failures, args.groups.len())
}

pub(super) async fn forget(context: &Context, args: &ForgetArgs) -> Result<()> {
    let client = context.client().await?;
    let topic = find_one(&client, &args.topic).await?;
    let ForgetArgs { group, topic: name, .. } = args;
    let (kind, positions) = groups::find(&client, group, GroupType::Classic).await?;
    let offsets = groups::offsets_name(kind);
    if !positions.keys().any(|partition| *partition.topic == **name) {
        let text = format!("group {group} has no {offsets} for {name}");
        return Err(
            Failure::new(Exit::NotFound, text).help("`chronik group list` shows all groups.")
        );
    }
    let effect = format!("The {offsets} of group {group} for topic {name} will be deleted.");
    if args.dry_run {
        warn(groups::warning_of_members(&client, group, Some(name)).await?.as_slice());
        return context.output.message(&format!("{effect}\nNothing was deleted.\n"));
    }
    context.confirm_loss(&effect, "yes", args.yes)?;
    groups::forget(&client, group, kind, &topic).await?;
    context.output.message(&format!("Deleted the {offsets} of group {group} for {name}.\n"))
}
