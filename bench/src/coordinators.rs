//! Failover of a coordinator with many groups or transactional IDs, which the new coordinator must load.

use std::net::SocketAddr;
use std::time::Duration;

use chronik_client::{Client, Connection};
use chronik_protocol::messages::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};

use crate::cluster::{self, Leader};
use crate::consumer_group::Member;
use crate::failed::{Failed, Retries, check_code};
use crate::failover::{self, Target};
use crate::transactional_producer::init_producer_id;

const OFFSET_COMMIT_VERSION: i16 = 9;
const CLIENTS: usize = 64;

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub enum Kind {
    Groups,
    Transactions,
}

impl Kind {
    fn key_type(self) -> i8 {
        match self {
            Self::Groups => cluster::GROUP,
            Self::Transactions => cluster::TRANSACTION,
        }
    }
}

/// A group or a transactional ID. Writing to it is a request that its coordinator stores.
struct Key {
    kind: Kind,
    name: String,
    topic: String,
}

impl Target for Key {
    async fn write(&self, connection: &Connection) -> Result<(), Failed> {
        match self.kind {
            Kind::Groups => commit_offset(connection, &self.name, &self.topic, None).await,
            Kind::Transactions => init_producer_id(connection, &self.name).await.map(|_| ()),
        }
    }

    async fn leader(&self, client: &Client) -> Result<Leader, Failed> {
        cluster::find_coordinator(client, self.kind.key_type(), &self.name).await
    }
}

/// Writes to `count` keys, and then to one of them until its coordinator has changed.
pub async fn run(
    bootstrap: SocketAddr,
    kind: Kind,
    count: usize,
    measured: Duration,
) -> Result<(), Failed> {
    let topic = format!("bench-coordinators-{}", std::process::id());
    cluster::create_topic(bootstrap, &topic, 1, 1).await?;
    let key = |number: usize| Key { kind, name: format!("{topic}-{number}"), topic: topic.clone() };
    let mut tasks = Vec::new();
    for first in 0..CLIENTS {
        let keys: Vec<_> = (first..count).step_by(CLIENTS).map(key).collect();
        tasks.push(tokio::spawn(write_all(bootstrap, keys)));
    }
    for task in tasks {
        task.await??;
    }
    failover::measure(bootstrap, &key(0), measured).await
}

/// Writes to each key once. All have the same coordinator.
async fn write_all(bootstrap: SocketAddr, keys: Vec<Key>) -> Result<(), Failed> {
    let Some(first) = keys.first() else { return Ok(()) };
    let key_type = first.kind.key_type();
    let coordinator = cluster::coordinator(bootstrap, key_type, &first.name).await?;
    let connection = cluster::connect(&coordinator.address).await?;
    for key in &keys {
        let retries = Retries::new();
        while let Err(error) = key.write(&connection).await {
            retries.after(error).await?;
        }
    }
    Ok(())
}

/// Commits an offset of the first partition, as a member or for a group without members.
pub async fn commit_offset(
    connection: &Connection,
    group: &str,
    topic: &str,
    member: Option<&Member>,
) -> Result<(), Failed> {
    let partition = OffsetCommitRequestPartition { committed_offset: 1, ..Default::default() };
    let partitions = vec![partition];
    let topics =
        vec![OffsetCommitRequestTopic { name: topic.into(), partitions, ..Default::default() }];
    let request = OffsetCommitRequest {
        group_id: group.into(),
        member_id: member.map_or("", |member| &member.id).into(),
        generation_id_or_member_epoch: member.map_or(-1, |member| member.epoch),
        topics,
        ..Default::default()
    };
    let reply = connection.call_up_to(OFFSET_COMMIT_VERSION, &request, Duration::ZERO).await?;
    let response = reply.decode()?;
    let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.try_for_each(|partition| check_code("OffsetCommit", partition.error_code))
}
