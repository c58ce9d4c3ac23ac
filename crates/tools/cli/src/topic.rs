//! `chronik topic`: topics of the cluster.

mod alter;
mod copy;
mod create;
mod delete;
mod deleted;
mod describe;
mod list;
mod restore;
mod select;
mod trim;

use clap::Subcommand;

pub(crate) use chronik_admin::topics::{
    NewTopic, create_topic, delete_temporary_topic, delete_topics,
};
pub(crate) use select::{existing, find_one, require};

use crate::{context::Context, failure::Result};

/// A command for topics.
#[derive(Debug, Subcommand)]
pub enum TopicCommand {
    /// List topics; `-f wide` adds size, cleanup policy, groups and lag
    #[command(visible_alias = "ls")]
    List(list::ListArgs),
    /// Create topics
    Create(create::CreateArgs),
    /// Show a topic with its changed settings and consumer groups
    Describe(describe::DescribeArgs),
    /// Add partitions, or change the number of replicas or settings
    Alter(alter::AlterArgs),
    /// Delete topics with all their records
    #[command(visible_alias = "rm")]
    Delete(delete::DeleteArgs),
    /// Copy the committed records of a topic, or some of them, to another topic
    Copy(Box<copy::CopyArgs>),
    /// Delete the oldest records of a topic
    Trim(trim::TrimArgs),
    /// Bring back a deleted topic, or an earlier state of a topic, from the backup
    Restore(restore::RestoreArgs),
}

pub(crate) async fn run(context: &Context, command: &TopicCommand) -> Result<()> {
    match command {
        TopicCommand::List(args) => list::run(context, args).await,
        TopicCommand::Create(args) => create::run(context, args).await,
        TopicCommand::Describe(args) => describe::run(context, args).await,
        TopicCommand::Alter(args) => alter::run(context, args).await,
        TopicCommand::Delete(args) => delete::run(context, args).await,
        TopicCommand::Restore(args) => restore::run(context, args).await,
        TopicCommand::Copy(args) => copy::run(context, args).await,
        TopicCommand::Trim(args) => trim::run(context, args).await,
    }
}
