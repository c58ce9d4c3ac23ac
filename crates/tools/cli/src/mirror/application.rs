//! `chronik mirror move`.

use std::{collections::BTreeSet, time::Duration};

use chronik_admin::{
    acls::parse_principal,
    lookup::Unchecked,
    mirrors::{self, Action, Application, KeptRights, Mirror, State, check::listed, plan},
};
use chronik_client::Client;
use clap::{ArgGroup, Args};
use clap_complete::ArgValueCandidates;

use super::{
    Target,
    attempts::complete,
    line,
    scope::{Cutover, Scope, rights_text, show_dry_run},
};
use crate::{completion, context::Context, failure::Result, output::warn, units::parse_duration};

/// Arguments of `mirror move`.
#[derive(Args, Debug)]
#[command(group(ArgGroup::new("application").required(true).multiple(true)))]
pub struct MoveArgs {
    #[command(flatten)]
    target: Target,
    /// A user whose ACLs, roles and quotas become local, or Group:NAME or Role:NAME; can be repeated
    #[arg(long = "user", group = "application", value_name = "USER", value_parser = parse_principal)]
    users: Vec<String>,
    /// A consumer group or share group, which gets its last offsets from the source; can be repeated
    #[arg(long = "group", group = "application", value_name = "GROUP", add = ArgValueCandidates::new(completion::groups))]
    groups: Vec<String>,
    /// A topic that the application writes, which is promoted; can be repeated
    #[arg(long = "topic", group = "application", value_name = "TOPIC", add = ArgValueCandidates::new(completion::topics))]
    topics: Vec<String>,
    /// Only show the permissions that would become local, and what the move would wait for
    #[arg(long, conflicts_with = "wait")]
    dry_run: bool,
    /// Keep the offsets that groups have committed here, although the source has others
    #[arg(long)]
    keep_offsets: bool,
    /// The time to wait for the conditions
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, default_value = "2m")]
    wait: Duration,
}

pub(super) async fn run(context: &Context, args: &MoveArgs) -> Result<()> {
    let Target { name, yes } = &args.target;
    let application =
        Application { principals: &args.users, groups: &args.groups, topics: &args.topics };
    let scope = Scope { name, named: application };
    let action = Action::Move { application, keeps_offsets: args.keep_offsets };
    let names = names(application);

    let client = context.client().await?;
    let mirror = scope.describe(&client).await?;
    if scope.state(&mirror) == State::Promoted && !args.dry_run {
        let done = Cutover { mirror, rights: KeptRights::default() };
        return context.output.object(&done, || format!("Moved already: {names}.\n"));
    }

    let checked = mirrors::validate(&client.any().await?, name, action).await?;
    scope.show_notices(&scope.describe(&client).await?, &checked.obstacles);
    warn(&checked.warnings);
    warn(&remaining_readers(&client, &mirror, application).await);
    if args.dry_run {
        let text = "No obstacle now. The move also requires 10 s without writes and commits in the source.\n";
        return show_dry_run(context, &checked, text);
    }

    let mut effect = format!("{}Move {names}.", rights_text(&checked.rights));
    if scope.open(&mirror).next().is_some() {
        effect += " The promotion of a topic cannot be undone.";
    }
    context.confirm_loss(&effect, name, *yes)?;
    context.output.note(
        "Checking that the copy is complete, and that the application is idle in the source.",
    );

    let done = complete(context, &client, &scope, action, args.wait).await?;
    context.output.object(&done, || {
        let rights = rights_text(&done.rights);
        format!("{rights}Moved {names}. Start the application with the address of this cluster.\n")
    })
}

/// Such as `User:billing, group billing, topic invoices`.
fn names(application: Application<'_>) -> String {
    let groups = application.groups.iter().map(|group| format!("group {group}"));
    let topics = application.topics.iter().map(|topic| format!("topic {topic}"));
    let all: Vec<_> = application.principals.iter().cloned().chain(groups).chain(topics).collect();
    line(&all.join(", "))
}

/// A warning of the groups that read the topics, and stay in the source.
async fn remaining_readers(
    client: &Client,
    mirror: &Mirror,
    application: Application<'_>,
) -> Vec<String> {
    if application.topics.is_empty() {
        return Vec::new();
    }
    let mut unchecked = Unchecked::default();
    let groups = plan::remaining_groups(client, mirror, &mut unchecked).await;

    let reads =
        |topics: &BTreeSet<String>| application.topics.iter().any(|topic| topics.contains(topic));
    let readers = groups
        .iter()
        .filter(|(group, topics)| reads(topics) && !application.groups.contains(group));
    let readers: Vec<_> = readers.map(|(group, _)| group).collect();

    let mut warnings = unchecked.warnings();
    if !readers.is_empty() {
        warnings.push(format!(
            "these groups read the topics and have not moved, so the source has no new records for them: {}.",
            line(&listed(readers))
        ));
    }
    warnings
}
