//! Members of a share group on one node, which accept all records without decoding them.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use chronik_client::Connection;
use chronik_protocol::messages::{
    AcknowledgementBatch, HeartbeatTopicPartitions, ShareFetchPartition, ShareFetchRequest,
    ShareFetchTopic, ShareGroupHeartbeatRequest,
};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::cluster;
use crate::failed::{Failed, check_code};

const ACCEPT: i8 = 1;
/// The defaults of Kafka's client and of both brokers.
const MAX_WAIT_MS: i32 = 500;
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
const JOIN_BACKOFF: Duration = Duration::from_millis(20);
/// Time limit for the first assignment, which waits for a new internal topic, and for the next response to any member.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Acquired records of one partition.
#[derive(Clone, Copy)]
pub struct Range {
    pub partition: i32,
    pub first: i64,
    pub last: i64,
}

/// The response to a fetch, which also acknowledges the records of the previous one.
pub struct Fetched {
    pub at: Instant,
    /// Records whose acknowledgement the broker has confirmed.
    pub accepted: i64,
    pub acquired: Vec<Range>,
}

/// A new group whose members consume until it is dropped.
pub struct ShareGroup {
    tasks: JoinSet<Result<(), Failed>>,
    responses: mpsc::UnboundedReceiver<Fetched>,
}

#[derive(Clone)]
struct Member {
    group: String,
    id: String,
    epoch: i32,
    assigned: Vec<HeartbeatTopicPartitions>,
}

impl ShareGroup {
    /// Returns when all members have partitions. They start at the first record of the topic.
    pub async fn start(
        bootstrap: SocketAddr,
        topic: &str,
        consumers: usize,
        max_records: i32,
    ) -> Result<Self, Failed> {
        let group = cluster::unique_name("queue")?;
        let settings =
            [("share.auto.offset.reset", "earliest"), ("share.assignment.interval.ms", "0")];
        for (key, value) in settings {
            cluster::set_group_config(bootstrap, &group, key, value).await?;
        }
        let node = cluster::coordinator(bootstrap, cluster::GROUP, &group).await?.address;
        let coordinator = cluster::connect(&node).await?;
        let member = |number| Member {
            group: group.clone(),
            id: cluster::member_id(number),
            epoch: 0,
            assigned: Vec::new(),
        };
        let mut members: Vec<_> = (0..consumers).map(member).collect();
        let begin = Instant::now();
        while let Err(error) = heartbeats(&coordinator, &mut members, topic).await {
            if begin.elapsed() > TIMEOUT {
                return Err(error);
            }
            tokio::time::sleep(JOIN_BACKOFF).await;
        }
        let mut connections = Vec::new();
        for _ in &members {
            connections.push(cluster::connect(&node).await?);
        }
        let (sender, responses) = mpsc::unbounded_channel();
        let mut tasks = JoinSet::new();
        for (member, connection) in members.iter().zip(connections) {
            tasks.spawn(consume(connection, member.clone(), max_records, sender.clone()));
        }
        tasks.spawn(stay(coordinator, members, topic.to_owned()));
        Ok(Self { tasks, responses })
    }

    /// Waits for the next response to any member.
    pub async fn next(&mut self) -> Result<Fetched, Failed> {
        tokio::select! {
            Some(fetched) = self.responses.recv() => Ok(fetched),
            Some(ended) = self.tasks.join_next() => {
                ended??;
                Err(Failed("a member has ended".into()))
            }
            () = tokio::time::sleep(TIMEOUT) => Err(Failed("no member has a response".into())),
        }
    }
}

/// Sends a heartbeat of each member. Fails unless all have partitions and the same epoch.
async fn heartbeats(
    coordinator: &Connection,
    members: &mut [Member],
    topic: &str,
) -> Result<(), Failed> {
    for member in &mut *members {
        let request = ShareGroupHeartbeatRequest {
            group_id: member.group.as_str().into(),
            member_id: member.id.as_str().into(),
            member_epoch: member.epoch,
            subscribed_topic_names: (member.epoch == 0).then(|| vec![topic.into()]),
            ..Default::default()
        };
        let reply = coordinator.call(&request).await?;
        let response = reply.decode()?;
        check_code("ShareGroupHeartbeat", response.error_code)?;
        let (epoch, assignment) = (response.member_epoch, response.assignment);
        member.epoch = epoch;
        if let Some(assignment) = assignment {
            member.assigned = assignment.topic_partitions;
        }
    }
    let epoch = members.first().map(|member| member.epoch);
    if members.iter().all(|member| Some(member.epoch) == epoch && !member.assigned.is_empty()) {
        return Ok(());
    }
    Err(Failed("not all members have their partitions".into()))
}

async fn stay(
    coordinator: Connection,
    mut members: Vec<Member>,
    topic: String,
) -> Result<(), Failed> {
    loop {
        tokio::time::sleep(HEARTBEAT_INTERVAL).await;
        heartbeats(&coordinator, &mut members, &topic).await?;
    }
}

/// Fetches as Kafka's client does with implicit acknowledgements.
async fn consume(
    connection: Connection,
    member: Member,
    max_records: i32,
    responses: mpsc::UnboundedSender<Fetched>,
) -> Result<(), Failed> {
    let mut held: Vec<Range> = Vec::new();
    for share_session_epoch in 0..i32::MAX {
        let request = ShareFetchRequest {
            group_id: Some(member.group.as_str().into()),
            member_id: Some(member.id.as_str().into()),
            share_session_epoch,
            max_wait_ms: MAX_WAIT_MS,
            min_bytes: 1,
            max_bytes: 50 << 20,
            max_records,
            batch_size: max_records,
            topics: member.assigned.iter().map(|topic| accepting(topic, &held)).collect(),
            ..Default::default()
        };
        let reply = connection.call(&request).await?;
        let at = Instant::now();
        let response = reply.decode()?;
        check_code("ShareFetch", response.error_code)?;
        let accepted = held.drain(..).map(|range| range.last - range.first + 1).sum();
        for data in response.responses.iter().flat_map(|topic| &topic.partitions) {
            check_code("ShareFetch of a partition", data.error_code)?;
            check_code("an acknowledgement", data.acknowledge_error_code)?;
            for records in &data.acquired_records {
                let (first, last) = (records.first_offset, records.last_offset);
                if records.delivery_count != 1 {
                    return Err(Failed(format!("offset {first} was delivered again")));
                }
                held.push(Range { partition: data.partition_index, first, last });
            }
        }
        if responses.send(Fetched { at, accepted, acquired: held.clone() }).is_err() {
            break;
        }
    }
    Ok(())
}

/// The assigned partitions, with acknowledgements for the records in `held`.
fn accepting(topic: &HeartbeatTopicPartitions, held: &[Range]) -> ShareFetchTopic {
    let accept = |range: &Range| AcknowledgementBatch {
        first_offset: range.first,
        last_offset: range.last,
        acknowledge_types: vec![ACCEPT],
    };
    let partition = |&partition_index: &i32| {
        let ranges = held.iter().filter(|range| range.partition == partition_index);
        ShareFetchPartition {
            partition_index,
            acknowledgement_batches: ranges.map(accept).collect(),
        }
    };
    ShareFetchTopic {
        topic_id: topic.topic_id,
        partitions: topic.partitions.iter().map(partition).collect(),
    }
}
