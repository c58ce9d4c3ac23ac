//! `chronik mirror alter`, `pause`, `resume`, `resync` and `delete`.

use std::collections::BTreeMap;

use chronik_admin::mirrors::{
    self, Action, Definition, State, check::listed, own_offsets::OwnOffsets,
};
use chronik_client::GroupOffsets;
use clap::{ArgGroup, Args};
use clap_complete::ArgValueCandidates;

use super::{Target, create::validate_everywhere, line, require_topics, source, warn};
use crate::{
    completion,
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    profile, table,
    units::plural,
};

/// Arguments of `mirror alter`.
#[derive(Args, Debug)]
#[command(group(ArgGroup::new("change").required(true).multiple(true)))]
pub struct AlterArgs {
    #[command(flatten)]
    target: Target,
    /// New addresses or a profile of the same source; also replaces certificates and credentials
    #[arg(long, group = "change", value_name = "HOST:PORT,…|PROFILE", add = ArgValueCandidates::new(profile::candidates))]
    from: Option<String>,
    /// Replace the regular expressions for new topics to copy; '' selects all. Copied topics continue
    #[arg(long = "match", group = "change", value_name = "REGEX")]
    include: Option<Vec<String>>,
    /// Replace the regular expressions for new topics to leave out; '' leaves none out
    #[arg(long, group = "change", value_name = "REGEX")]
    exclude: Option<Vec<String>>,
    /// Limit of the copy in bytes per second; 0 removes it
    #[arg(long, group = "change", value_name = "SIZE", value_parser = source::parse_rate)]
    max_rate: Option<i64>,
    /// Copy ACLs and quotas
    #[arg(long, group = "change", conflicts_with = "no_acls")]
    acls: bool,
    /// Stop copying ACLs and quotas
    #[arg(long, group = "change")]
    no_acls: bool,
}

/// Arguments of `mirror resync`.
#[derive(Args, Debug)]
pub struct ResyncArgs {
    #[command(flatten)]
    target: Target,
    /// The topics
    #[arg(required = true, value_name = "TOPIC", add = ArgValueCandidates::new(completion::topics))]
    topics: Vec<String>,
    /// Only show what would be deleted
    #[arg(long)]
    dry_run: bool,
}

/// Arguments of `mirror delete`.
#[derive(Args, Debug)]
pub struct DeleteArgs {
    #[command(flatten)]
    target: Target,
    /// Also delete its topics that are not promoted, with all their records
    #[arg(long)]
    delete_topics: bool,
    /// Only show what would be deleted
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn alter(context: &Context, args: &AlterArgs) -> Result<()> {
    let Target { name, yes } = &args.target;
    let [include, exclude] = [&args.include, &args.exclude].map(|patterns| {
        patterns.as_ref().map(|all| {
            all.iter().filter(|pattern| !pattern.is_empty()).cloned().collect::<Vec<_>>()
        })
    });
    let include = include.as_deref();
    let exclude = exclude.as_deref();
    source::selection(include.unwrap_or_default(), exclude.unwrap_or_default())?;

    let options =
        args.from.as_ref().map(|from| source::options_for_brokers(context, from)).transpose()?;
    let action = Action::Alter(Definition {
        source: options.as_ref(),
        include,
        exclude,
        max_bytes_per_second: args.max_rate,
        copies_acls: (args.acls || args.no_acls).then_some(args.acls),
    });

    context.confirm_change(&format!("Change mirror {name}."), *yes)?;
    let client = context.client().await?;
    if options.is_some() {
        validate_everywhere(&client, name, action).await?;
    }
    warn(context, &mirrors::alter(&client, name, action).await?.warnings);
    context.output.message(&format!("Changed mirror {name}.\n"))
}

pub(super) async fn pause(context: &Context, Target { name, yes }: &Target) -> Result<()> {
    context.confirm_change(&format!("Pause mirror {name}."), *yes)?;
    mirrors::alter(&context.client().await?, name, Action::Pause).await?;
    context
        .output
        .note("The retention and the compaction of the source continue during the pause.");
    context.output.message(&format!("Paused mirror {name}.\n"))
}

pub(super) async fn resume(context: &Context, Target { name, yes }: &Target) -> Result<()> {
    context.confirm_change(&format!("Resume mirror {name}."), *yes)?;
    mirrors::alter(&context.client().await?, name, Action::Resume).await?;
    context.output.message(&format!("Resumed mirror {name}.\n"))
}

pub(super) async fn resync(context: &Context, args: &ResyncArgs) -> Result<()> {
    let Target { name, yes } = &args.target;
    let action = Action::Resync(&args.topics);
    let client = context.client().await?;
    let mirror = mirrors::describe(&client, name).await?;
    require_topics(&mirror, &args.topics)?;
    if mirror.causes.iter().any(|cause| cause.kind == "source_unreachable") {
        let message = "the source does not respond, so these topics can be the only copy";
        let help = "Repeat the command when it is back. If it is lost, use `mirror failover`.";
        return Err(Failure::new(Exit::ConditionNotMet, message).help(help));
    }
    let committing = mirrors::validate(&client.any().await?, name, action).await?.groups;
    let offsets = OwnOffsets::read(&client, &mirror, &args.topics, &committing).await?;

    let topics = listed(&args.topics);
    let tables = table::ending_with(&client, &args.topics).await?;
    let mut effect = format!(
        "{tables}Delete the local records of {topics}. Those that the source no longer has are lost."
    );
    if !offsets.kept.is_empty() {
        effect +=
            &format!("\nThese groups keep their offsets: {}.", line(&listed(offsets.kept.keys())));
    }
    let dropped = (!offsets.dropped.is_empty()).then(|| {
        format!(
            "These groups lose their offsets, because the source has other records now: {}. Set new ones with \
             `chronik group seek`.",
            line(&listed(&offsets.dropped))
        )
    });
    effect.extend(dropped.iter().map(|dropped| format!("\n{dropped}")));
    if args.dry_run {
        return context.show_dry_run(&effect);
    }

    // A running group has committed since the question.
    context.confirm_loss(&effect, name, *yes)?;
    let offsets = OwnOffsets::read(&client, &mirror, &args.topics, &committing).await?;
    mirrors::alter(&client, name, action).await?;
    warn(context, dropped.as_slice());

    let uncommitted = tokio::select! {
        uncommitted = offsets.commit(&client) => uncommitted,
        () = crate::signals::interrupted() => offsets.kept.clone(),
    };
    if !uncommitted.is_empty() {
        return Err(lost_offsets(&topics, &uncommitted));
    }
    context.output.message(&format!("Deleted {topics}. The copy starts again.\n{tables}"))
}

/// The failure of a resync whose groups have not got their offsets back.
fn lost_offsets(topics: &str, offsets: &BTreeMap<String, GroupOffsets>) -> Failure {
    let mut help = "Running consumers keep their positions, and commit them again. Set those of the others with \
                    `chronik group seek` when the topics exist:"
        .to_owned();
    for (group, offsets) in offsets {
        let positions: Vec<_> =
            offsets.iter().map(|(name, at)| format!("{name} {}", at.offset)).collect();
        help += &format!("\n  {}: {}", line(group), positions.join(", "));
    }
    let message = format!("the copy of {topics} starts again, but groups have lost their offsets");
    Failure::new(Exit::Partial, message).help(help)
}

pub(super) async fn delete(context: &Context, args: &DeleteArgs) -> Result<()> {
    let Target { name, yes } = &args.target;
    let client = context.client().await?;
    let mirror = mirrors::describe(&client, name).await?;

    let unpromoted = mirror.topics.iter().filter(|topic| topic.state != State::Promoted);
    let unpromoted: Vec<_> = unpromoted.map(|topic| &topic.topic).collect();
    let count = plural(unpromoted.len(), "topic");
    let names = listed(&unpromoted);
    let effect = match (unpromoted.is_empty(), args.delete_topics) {
        (true, false) => format!("Delete mirror {name}. Its topics stay."),
        (true, true) => format!("Delete mirror {name}. Its promoted topics stay."),
        (false, true) => format!("Delete mirror {name}, and {count} with all records: {names}."),
        (false, false) => {
            let message = format!("mirror {name} has not promoted {count}: {names}");
            let help = "Keep them with `mirror promote` or `mirror failover`, or delete them with \
                        --delete-topics.";
            return Err(Failure::new(Exit::ConditionNotMet, message).help(help));
        }
    };
    if args.dry_run {
        return context.show_dry_run(&effect);
    }

    match args.delete_topics {
        true => context.confirm_loss(&effect, name, *yes)?,
        false => context.confirm_change(&effect, *yes)?,
    }
    let action = Action::Delete { with_topics: args.delete_topics };
    let deleted = mirrors::alter(&client, name, action).await?.topics;

    let topics = if deleted.is_empty() {
        String::new()
    } else {
        format!(" and {}", plural(deleted.len(), "topic"))
    };
    context.output.message(&format!("Deleted mirror {name}{topics}.\n"))
}
