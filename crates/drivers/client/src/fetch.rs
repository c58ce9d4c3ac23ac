//! Fetch request to one leader.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use chronik_env::DecompressionBudget;
use chronik_protocol::batch::{BatchError, batches};
use chronik_protocol::messages::{FetchPartition, FetchPartitionData, FetchRequest, FetchTopic};
use chronik_types::{ErrorCode, Uuid};
use futures_util::future::BoxFuture;

use crate::{
    client::Client,
    error::{Error, Rejection},
    metadata::PartitionName,
    offsets::{Isolation, Position},
    reader::ReadOptions,
    record::{ConsumedRecord, DECOMPRESSED_BYTES_MAX, extract},
};

/// The last version of Fetch that identifies topics by name.
const BY_NAME: i16 = 12;
/// Limit of the decompressed records of a response, except for the last one. The rest is fetched again.
const EXTRACTED_BYTES_MAX: usize = 128 << 20;
/// The same in a process that has other work.
const SHARED_EXTRACTED_BYTES_MAX: usize = 64 << 20;
/// The smallest share of one partition, so that many partitions are not read in tiny parts.
const PARTITION_BYTES_MIN: i32 = 16 << 10;

/// One request to a leader.
pub struct FetchPlan {
    /// The first offset of each partition, in the order of precedence.
    pub offsets: Vec<(PartitionName, i64)>,
    /// The IDs of all those topics, so that no record comes from a later topic of the same name. Empty to fetch by name.
    pub topic_ids: BTreeMap<Arc<str>, Uuid>,
    /// The isolation, and the limit of each partition.
    pub options: ReadOptions,
    /// Size limit of the response, except for a single larger batch.
    pub response_bytes: i32,
    /// The memory of records after which no further batch is decompressed.
    pub extracted_bytes: usize,
    /// How long the leader waits for records. This delays the later requests on its connection.
    pub wait: Duration,
}

/// What a fetch found in one partition.
pub struct FetchedPartition {
    /// The partition.
    pub partition: PartitionName,
    /// The offset of the request.
    pub from: i64,
    /// The result.
    pub found: Found,
}

/// The result of a fetch from one offset.
pub enum Found {
    /// The offset exists, or is the end.
    Records {
        /// In order; can be empty.
        records: Vec<ConsumedRecord>,
        /// The offset of the next fetch. It is also after markers and aborted records.
        next_offset: i64,
        /// The end of the readable records.
        end_offset: i64,
    },
    /// The fetch offset does not exist any more.
    Reset {
        /// The nearest one.
        offset: i64,
    },
    /// The leader rejects the partition.
    Failed(Rejection),
}

impl Client {
    /// Sends one fetch, without further attempts. A [`Reader`](crate::Reader) also finds the leaders.
    ///
    /// # Errors
    /// See [`Error`]. The results can contain further errors.
    pub fn fetch(
        &self,
        leader: i32,
        plan: FetchPlan,
    ) -> BoxFuture<'_, Result<Vec<FetchedPartition>, Error>> {
        Box::pin(fetch(self, leader, plan))
    }
}

async fn fetch(
    client: &Client,
    leader: i32,
    plan: FetchPlan,
) -> Result<Vec<FetchedPartition>, Error> {
    let FetchPlan { offsets, topic_ids, options, wait, .. } = &plan;
    let connection = client.broker(leader).await?;
    let version_max = if topic_ids.is_empty() { BY_NAME } else { i16::MAX };
    let reply = connection.call_up_to(version_max, &request(&plan), *wait).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, None)
        .map_err(|rejection| rejection.about(format!("broker {leader}")))?;
    let offsets: BTreeMap<&PartitionName, i64> =
        offsets.iter().map(|(partition, offset)| (partition, *offset)).collect();
    let budget = client.decompression();
    let mut bytes_left =
        if budget.is_some() { SHARED_EXTRACTED_BYTES_MAX } else { EXTRACTED_BYTES_MAX };
    let bytes_spared = bytes_left.saturating_sub(plan.extracted_bytes);
    let mut fetched = Vec::new();
    for topic in &response.responses {
        let with_id = topic_ids.iter().find(|(_, id)| **id == topic.topic_id);
        let name: Arc<str> =
            with_id.map_or_else(|| (*topic.topic).into(), |(name, _)| Arc::clone(name));
        for data in &topic.partitions {
            let partition = PartitionName::new(Arc::clone(&name), data.partition_index);
            let Some(from) = offsets.get(&partition).copied() else { continue };
            let found = match Rejection::check(data.error_code, None) {
                Ok(()) => {
                    read(
                        &partition,
                        from,
                        data,
                        options.isolation,
                        &mut bytes_left,
                        bytes_spared,
                        budget.as_deref(),
                    )
                    .await?
                }
                Err(rejection) if rejection.code == ErrorCode::OffsetOutOfRange => {
                    nearest(client, &partition, from).await?
                }
                Err(rejection) => Found::Failed(rejection),
            };
            fetched.push(FetchedPartition { partition, from, found });
        }
    }
    Ok(fetched)
}

fn request(plan: &FetchPlan) -> FetchRequest<'_> {
    let FetchPlan { offsets, topic_ids, options, response_bytes, wait, .. } = plan;
    let share = response_bytes / i32::try_from(offsets.len()).unwrap_or(i32::MAX).max(1);
    let mut topics: Vec<FetchTopic<'_>> = Vec::new();
    for (name, offset) in offsets {
        let partition = FetchPartition {
            partition: name.partition,
            fetch_offset: *offset,
            partition_max_bytes: share.max(PARTITION_BYTES_MIN).min(options.partition_bytes),
            ..Default::default()
        };
        match topics.last_mut().filter(|topic| *topic.topic == *name.topic) {
            Some(topic) => topic.partitions.push(partition),
            None => topics.push(FetchTopic {
                topic: (&*name.topic).into(),
                topic_id: topic_ids.get(&name.topic).copied().unwrap_or_default(),
                partitions: vec![partition],
            }),
        }
    }
    FetchRequest {
        max_wait_ms: i32::try_from(wait.as_millis()).unwrap_or(i32::MAX),
        min_bytes: 1,
        max_bytes: *response_bytes,
        isolation_level: options.isolation.level(),
        topics,
        ..Default::default()
    }
}

async fn read(
    partition: &PartitionName,
    from: i64,
    data: &FetchPartitionData<'_>,
    isolation: Isolation,
    bytes_left: &mut usize,
    bytes_spared: usize,
    budget: Option<&DecompressionBudget>,
) -> Result<Found, Error> {
    let aborted = data.aborted_transactions.as_deref().unwrap_or_default();
    let chronik_protocol::codec::Records::Borrowed(bytes) = data.records else {
        return Ok(Found::Records {
            records: Vec::new(),
            next_offset: from,
            end_offset: data.high_watermark,
        });
    };
    let is_compressed = || batches(bytes).flatten().any(|(header, _)| header.is_compressed());
    let extracted = match budget.filter(|_| *bytes_left > bytes_spared && is_compressed()) {
        None => extract(
            partition,
            from,
            bytes,
            aborted,
            bytes_left,
            bytes_spared,
            DECOMPRESSED_BYTES_MAX,
        ),
        Some(budget) => {
            let (name, copy, aborted, left) =
                (partition.clone(), bytes.to_vec(), aborted.to_vec(), *bytes_left);
            let work = move |limit| {
                let mut left = left;
                Ok((extract(&name, from, &copy, &aborted, &mut left, bytes_spared, limit)?, left))
            };
            let is_over_limit =
                |result: &Result<_, _>| result.as_ref().is_err_and(BatchError::is_over_limit);
            let result = budget.run(bytes.len(), DECOMPRESSED_BYTES_MAX, work, is_over_limit).await;
            result.map(|(extracted, left)| {
                *bytes_left = left;
                extracted
            })
        }
    };
    let extracted = extracted.map_err(|error| Error::Corrupt {
        partition: partition.clone(),
        offset: from,
        reason: error.to_string(),
    })?;
    let end_offset = match isolation {
        Isolation::ReadCommitted if data.last_stable_offset >= 0 => data.last_stable_offset,
        _ => data.high_watermark,
    };
    Ok(Found::Records {
        records: extracted.records,
        next_offset: extracted.next_offset,
        end_offset,
    })
}

/// The start of the partition if `offset` is before it, otherwise its end.
async fn nearest(client: &Client, partition: &PartitionName, offset: i64) -> Result<Found, Error> {
    let mut nearest = offset;
    for position in [Position::End, Position::Start] {
        let request = vec![(partition.clone(), position)];
        let results = client.list_offsets(request, Isolation::ReadUncommitted).await?;
        for (_, result) in results {
            match (result, position) {
                (Ok(Some(end)), Position::End) => nearest = nearest.min(end.offset),
                (Ok(Some(start)), _) => nearest = nearest.max(start.offset),
                (Ok(None), _) => {}
                (Err(rejection), _) => return Ok(Found::Failed(rejection)),
            }
        }
    }
    Ok(Found::Reset { offset: nearest })
}
