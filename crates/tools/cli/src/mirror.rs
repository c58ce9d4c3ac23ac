//! `chronik mirror`: copies of another cluster (the *source*), for a migration or for disaster recovery.
//!
//! **Invariant:** every text that can come from the source is printed without its control characters.

mod application;
mod attempts;
mod change;
mod check;
mod create;
mod cutover;
mod follow;
mod plan;
mod scope;
mod source;
mod status;
mod verify;

use chronik_admin::mirrors::Mirror;
use clap::{Args, Subcommand};
use clap_complete::ArgValueCandidates;

use crate::{
    completion,
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::plain,
    records::highlight::printable,
};

/// A command for mirrors.
#[derive(Debug, Subcommand)]
pub enum MirrorCommand {
    /// Show what would not work in a copy of another cluster; only reads, and needs no Chronik cluster
    Check(check::CheckArgs),
    /// Check another cluster, and copy its topics, groups, ACLs and quotas continuously
    Create(create::CreateArgs),
    /// List mirrors
    #[command(visible_alias = "ls")]
    List,
    /// Show the progress of a mirror, and the cause of each stop
    #[command(alias = "describe")]
    Status(status::StatusArgs),
    /// Compare records, settings, group offsets, ACLs and quotas of both clusters
    Verify(verify::VerifyArgs),
    /// Show the users, groups and topics that have not moved, and suggest an order for them
    Plan(plan::PlanArgs),
    /// Move one application: take the last offsets of its groups, promote its topics, and make the permissions of its users local
    Move(application::MoveArgs),
    /// Make the topics writable when nothing can be lost; waits for the producers and consumers of the source to stop
    Promote(cutover::PromoteArgs),
    /// Make the topics writable without the source, and report what is lost
    Failover {
        #[command(flatten)]
        args: cutover::FailoverArgs,
        /// Only show what would be lost
        #[arg(long)]
        dry_run: bool,
    },
    /// Let a group or a user follow the source again after a rehearsal or a wrong move; replaces its offsets or permissions
    Follow(follow::FollowArgs),
    /// Change the source, the selected topics or the throughput limit
    Alter(change::AlterArgs),
    /// Stop all requests to the source
    Pause(Target),
    /// Continue after a pause
    Resume(Target),
    /// Delete the copies of topics, and copy them again
    Resync(change::ResyncArgs),
    /// Delete a mirror; its promoted topics stay
    #[command(visible_alias = "rm")]
    Delete(change::DeleteArgs),
}

/// The mirror that a command changes.
#[derive(Args, Debug)]
pub struct Target {
    /// The mirror
    #[arg(add = ArgValueCandidates::new(completion::mirrors))]
    name: String,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(crate) async fn run(context: &Context, command: &MirrorCommand) -> Result<()> {
    let result = match command {
        MirrorCommand::Check(args) => check::run(context, args).await,
        MirrorCommand::Create(args) => create::run(context, args).await,
        MirrorCommand::List => status::list(context).await,
        MirrorCommand::Status(args) => status::run(context, args).await,
        MirrorCommand::Verify(args) => verify::run(context, args).await,
        MirrorCommand::Plan(args) => plan::run(context, args).await,
        MirrorCommand::Move(args) => application::run(context, args).await,
        MirrorCommand::Promote(args) => cutover::promote(context, args).await,
        MirrorCommand::Failover { args, dry_run } => {
            cutover::failover(context, args, *dry_run).await
        }
        MirrorCommand::Follow(args) => follow::run(context, args).await,
        MirrorCommand::Alter(args) => change::alter(context, args).await,
        MirrorCommand::Pause(target) => change::pause(context, target).await,
        MirrorCommand::Resume(target) => change::resume(context, target).await,
        MirrorCommand::Resync(args) => change::resync(context, args).await,
        MirrorCommand::Delete(args) => change::delete(context, args).await,
    };
    result.map_err(|Failure { exit, message, help }| Failure {
        exit,
        message: plain(&message),
        help: help.as_deref().map(plain),
    })
}

/// One line without control characters.
fn line(text: &str) -> String {
    printable(text.as_bytes())
}

fn warn(context: &Context, warnings: &[String]) {
    warnings.iter().for_each(|warning| context.output.note(&format!("Warning: {}", line(warning))));
}

/// Fails unless the mirror has all these topics.
fn require_topics(mirror: &Mirror, topics: &[String]) -> Result<()> {
    let name = &mirror.mirror;
    match topics.iter().find(|topic| mirror.topic(topic).is_none()) {
        Some(topic) => {
            Err(Failure::new(Exit::NotFound, format!("mirror {name} has no topic {topic}"))
                .help(format!("`chronik mirror status {name} -f wide` shows its topics.")))
        }
        None => Ok(()),
    }
}
