//! Offsets of partitions: start, end, and by time.

use std::collections::BTreeMap;

use chronik_protocol::messages::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use chronik_types::Timestamp;
use futures_util::future::BoxFuture;

use crate::{
    client::Client,
    connection::Connection,
    error::{Error, Rejection},
    metadata::PartitionName,
    routing::Results,
};

/// The replica ID of clients.
const NO_REPLICA: i32 = -1;
/// The first version of ListOffsets with transactions.
const WITH_ISOLATION: i16 = 2;

/// Which records a reader receives.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Isolation {
    /// All replicated records.
    #[default]
    ReadUncommitted,
    /// No records of open or aborted transactions.
    ReadCommitted,
}

impl Isolation {
    pub(crate) fn level(self) -> i8 {
        match self {
            Self::ReadUncommitted => 0,
            Self::ReadCommitted => 1,
        }
    }
}

/// A position in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Position {
    /// The first record.
    Start,
    /// The offset of the next record.
    End,
    /// The first record with this timestamp or a later one.
    Time(Timestamp),
    /// The record with the latest timestamp. Kafka supports it since version 3.0.
    MaxTimestamp,
}

impl Position {
    /// The value in a ListOffsets request.
    fn timestamp(self) -> i64 {
        match self {
            Self::Start => -2,
            Self::End => -1,
            Self::MaxTimestamp => -3,
            Self::Time(time) => time.0.max(0),
        }
    }
}

/// An offset, with the timestamp of its record if the request was for a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FoundOffset {
    /// The offset.
    pub offset: i64,
    /// The timestamp of the record; `None` for [`Position::Start`] and [`Position::End`].
    pub timestamp: Option<Timestamp>,
}

impl Client {
    /// Finds an offset in each partition; `None` if no record has such a timestamp.
    ///
    /// # Errors
    /// See [`Error`]. The results can contain further errors.
    pub fn list_offsets(
        &self,
        partitions: Vec<(PartitionName, Position)>,
        isolation: Isolation,
    ) -> BoxFuture<'_, Result<Results<PartitionName, Option<FoundOffset>>, Error>> {
        Box::pin(async move {
            self.call_leaders(partitions, |leader, part| request(leader, part, isolation)).await
        })
    }
}

async fn request(
    leader: Connection,
    part: Vec<(PartitionName, Position)>,
    isolation: Isolation,
) -> Result<Results<PartitionName, Option<FoundOffset>>, Error> {
    let mut topics: BTreeMap<&str, Vec<ListOffsetsPartition>> = BTreeMap::new();
    for (name, position) in &part {
        topics.entry(&name.topic).or_default().push(ListOffsetsPartition {
            partition_index: name.partition,
            timestamp: position.timestamp(),
            ..Default::default()
        });
    }
    let topics = topics.into_iter();
    let has_transactions =
        leader.version::<ListOffsetsRequest<'_>>(i16::MAX) >= Some(WITH_ISOLATION);
    let isolation = if has_transactions { isolation } else { Isolation::ReadUncommitted };
    let request = ListOffsetsRequest {
        replica_id: NO_REPLICA,
        isolation_level: isolation.level(),
        topics: topics
            .map(|(name, partitions)| ListOffsetsTopic { name: name.into(), partitions })
            .collect(),
        ..Default::default()
    };
    let reply = leader.call(&request).await?;
    let response = reply.decode()?;
    let mut found = Vec::with_capacity(part.len());
    for topic in &response.topics {
        let name: std::sync::Arc<str> = (*topic.name).into();
        for partition in &topic.partitions {
            let result = Rejection::check(partition.error_code, None).map(|()| {
                (partition.offset >= 0).then_some(FoundOffset {
                    offset: partition.offset,
                    timestamp: Some(Timestamp(partition.timestamp)).filter(|time| time.0 >= 0),
                })
            });
            found.push((PartitionName::new(name.clone(), partition.partition_index), result));
        }
    }
    Ok(found)
}
