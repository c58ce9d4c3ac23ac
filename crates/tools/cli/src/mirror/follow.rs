//! `chronik mirror follow`.

use chronik_admin::{
    acls::parse_principal,
    mirrors::{self, Action},
};
use clap::Args;
use clap_complete::ArgValueCandidates;

use super::{Target, line};
use crate::{completion, context::Context, failure::Result};

/// Arguments of `mirror follow`.
#[derive(Args, Debug)]
pub struct FollowArgs {
    #[command(flatten)]
    target: Target,
    /// The group; it must have no members in this cluster
    #[arg(required_unless_present = "users", add = ArgValueCandidates::new(completion::groups))]
    group: Option<String>,
    /// A moved user, Group:NAME or Role:NAME, which gets the permissions that it has in the source; can be repeated
    #[arg(long = "user", value_name = "USER", value_parser = parse_principal, conflicts_with = "group")]
    users: Vec<String>,
    /// Only show what would change
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn run(context: &Context, args: &FollowArgs) -> Result<()> {
    match &args.group {
        Some(group) => follow_offsets(context, args, group).await,
        None => follow_rights(context, args).await,
    }
}

async fn follow_rights(context: &Context, args: &FollowArgs) -> Result<()> {
    let Target { name, yes } = &args.target;
    let action = Action::FollowRights(&args.users);
    let client = context.client().await?;
    let planned = mirrors::validate(&client.any().await?, name, action).await?.warnings;

    let users = line(&args.users.join(", "));
    let effect = format!(
        "{}Replace all ACLs, roles and quotas of {users} by those of the source. Rights that only this cluster has are removed.",
        lines(&planned)
    );
    if args.dry_run {
        return context.show_dry_run(&effect);
    }
    context.confirm_loss(&effect, name, *yes)?;

    let changes = lines(&mirrors::alter(&client, name, action).await?.warnings);
    let text = format!("{changes}The rights of {users} follow the source again within 10 s.\n");
    context.output.message(&text)
}

fn lines(changes: &[String]) -> String {
    changes.iter().map(|change| line(change) + "\n").collect()
}

async fn follow_offsets(context: &Context, args: &FollowArgs, group: &String) -> Result<()> {
    let FollowArgs { target: Target { name, yes }, dry_run, .. } = args;
    let action = Action::Follow(group);
    let client = context.client().await?;

    // A misspelled name must not pass for a group that follows already.
    for (_, described) in client.describe_groups(std::slice::from_ref(group)).await? {
        described.map_err(|rejection| rejection.about(format!("group {group}")))?;
    }
    let planned =
        mirrors::validate(&client.coordinator(group).await?, name, action).await?.warnings;
    if planned.is_empty() {
        return context.output.message(&format!(
            "Group {group} has no own offsets in the topics that mirror {name} copies. Nothing \
             was changed.\n"
        ));
    }

    let effect = format!(
        "{}Replace the offsets that group {group} has committed here by those of the source.",
        lines(&planned)
    );
    if *dry_run {
        return context.show_dry_run(&effect);
    }
    context.confirm_loss(&effect, group, *yes)?;

    let changed = mirrors::alter(&client, name, action).await?.warnings;
    context.output.message(&format!("{}Group {group} follows the source again.\n", lines(&changed)))
}
