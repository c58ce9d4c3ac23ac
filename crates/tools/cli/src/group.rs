//! `chronik group`: groups of all types.

mod change;
mod describe;
mod list;
mod members;
pub(crate) mod seek;

use clap::Subcommand;

pub(crate) use describe::summary;

use crate::{context::Context, failure::Result};

/// A command for groups.
#[derive(Debug, Subcommand)]
pub enum GroupCommand {
    /// List groups with members, lag and type
    #[command(visible_alias = "ls")]
    List(list::ListArgs),
    /// Show a group with its members and the lag of each topic
    Describe(describe::DescribeArgs),
    /// Move the offsets of a group without members
    Seek(seek::SeekArgs),
    /// Delete groups with their offsets
    #[command(visible_alias = "rm")]
    Delete(change::DeleteArgs),
    /// Delete the offsets of one topic
    Forget(change::ForgetArgs),
}

pub(crate) async fn run(context: &Context, command: &GroupCommand) -> Result<()> {
    match command {
        GroupCommand::List(args) => list::run(context, args).await,
        GroupCommand::Describe(args) => describe::run(context, args).await,
        GroupCommand::Seek(args) => seek::run(context, args).await,
        GroupCommand::Delete(args) => change::delete(context, args).await,
        GroupCommand::Forget(args) => change::forget(context, args).await,
    }
}
