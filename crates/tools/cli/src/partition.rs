//! `chronik partition`: replicas and leaders of partitions.

mod accept_loss;
mod dirs;
mod elect;
mod list;
mod r#move;
mod repair;

use std::str::FromStr;

use chronik_client::{Client, Partition, PartitionName, Topic, Topics};
use clap::Subcommand;

use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    topic::require,
    units::plural,
};

/// A command for partitions.
#[derive(Debug, Subcommand)]
pub enum PartitionCommand {
    /// List partitions with leader and replicas
    #[command(visible_alias = "ls")]
    List(list::ListArgs),
    /// Move replicas to other brokers
    Move(r#move::MoveArgs),
    /// List the data directory of each replica, with moves in progress
    Dirs(dirs::DirsArgs),
    /// Move replicas to another data directory of their node
    MoveDir(dirs::MoveDirArgs),
    /// Move all replicas out of a data directory, and keep new ones out of it
    DrainDir(dirs::drain::DrainDirArgs),
    /// Make the first replica of each partition its leader
    Elect(elect::ElectArgs),
    /// Read all records of all replicas, and repair damaged ones
    Verify(repair::VerifyArgs),
    /// Repair known damage now, or give up records that no replica has
    Repair(repair::RepairArgs),
    /// Accept that partitions may have lost acknowledged records, which ends the problem data_loss
    AcceptLoss(accept_loss::AcceptLossArgs),
}

pub(crate) async fn run(context: &Context, command: &PartitionCommand) -> Result<()> {
    match command {
        PartitionCommand::List(args) => list::run(context, args).await,
        PartitionCommand::Move(args) => r#move::run(context, args).await,
        PartitionCommand::Dirs(args) => dirs::list(context, args).await,
        PartitionCommand::MoveDir(args) => dirs::r#move(context, args).await,
        PartitionCommand::DrainDir(args) => dirs::drain::run(context, args).await,
        PartitionCommand::Elect(args) => elect::run(context, args).await,
        PartitionCommand::Verify(args) => repair::verify(context, args).await,
        PartitionCommand::Repair(args) => repair::repair(context, args).await,
        PartitionCommand::AcceptLoss(args) => accept_loss::run(context, args).await,
    }
}

/// A topic, or one partition of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TopicPart {
    pub topic: String,
    pub partition: Option<i32>,
}

impl FromStr for TopicPart {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.rsplit_once(':') {
            Some((topic, partition)) => {
                let partition =
                    partition.parse().map_err(|_| "expected TOPIC or TOPIC:PARTITION")?;
                Ok(Self { topic: topic.to_owned(), partition: Some(partition) })
            }
            None => Ok(Self { topic: text.to_owned(), partition: None }),
        }
    }
}

impl TopicPart {
    /// Whether the partition is selected.
    pub fn contains(&self, topic: &str, partition: i32) -> bool {
        self.topic == topic && self.partition.is_none_or(|one| one == partition)
    }
}

/// The selected partitions with their state; without selection, all.
pub(crate) async fn find(
    client: &Client,
    parts: &[TopicPart],
) -> Result<Vec<(PartitionName, Partition)>> {
    let names: Vec<&str> = parts.iter().map(|part| part.topic.as_str()).collect();
    let metadata = match names.is_empty() {
        true => client.metadata(Topics::All).await?,
        false => require(client, &names).await?,
    };
    let mut found = Vec::new();
    for topic in &metadata.topics {
        for partition in &topic.partitions {
            let is_selected = |part: &TopicPart| part.contains(&topic.name, partition.index);
            if parts.is_empty() || parts.iter().any(is_selected) {
                let name = PartitionName::new(topic.name.clone(), partition.index);
                found.push((name, partition.clone()));
            }
        }
    }
    for part in parts {
        if let (Some(index), Some(topic)) = (part.partition, metadata.topic(&part.topic)) {
            require_partition(topic, index)?;
        }
    }
    Ok(found)
}

/// Fails if the topic has no partition with this index.
pub(crate) fn require_partition(topic: &Topic, index: i32) -> Result<()> {
    if topic.partitions.iter().any(|partition| partition.index == index) {
        return Ok(());
    }
    let count = plural(topic.partitions.len(), "partition");
    let text = format!("partition {index} does not exist; {} has {count}", topic.name);
    Err(Failure::new(Exit::NotFound, text))
}
