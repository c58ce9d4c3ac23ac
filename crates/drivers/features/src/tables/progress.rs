//! The progress of a table: its distance from the logs, and the wait until it has their records.

use std::collections::BTreeMap;
use std::time::Duration;

use chronik_config_keys::TableMode;
use chronik_metadata::{MetadataImage, Topic};
use chronik_types::{BrokerId, ErrorCode, TopicId};
use futures_util::future::join_all;

use super::Tables;
use super::error::WriteError;
use super::messages::{self, AskWriter, PartitionRead, PartitionRequest, ReadForTable};

/// The partitions of one request.
pub(super) const PARTITIONS_MAX: usize = 2_000;
/// The interval at which a waiting client asks for a round.
const WAKE_INTERVAL: Duration = Duration::from_secs(1);

/// One partition of a table.
pub(super) struct Source {
    pub leader: BrokerId,
    /// The request to the leader, with the committed position.
    pub wanted: PartitionRequest,
    pub read: Result<PartitionRead, ErrorCode>,
}

/// The offsets of all partitions.
pub(super) struct ReadPositions(pub Vec<Source>);

/// How the wait for a table has ended.
pub(super) enum CatchUp {
    /// The table has all records that were awaited.
    Current,
    /// The table is not enabled, or its topic is deleted.
    NotRunning,
}

impl ReadPositions {
    pub async fn measure(tables: &Tables, image: &MetadataImage, topic: &Topic) -> Self {
        let table = image.table_of(topic);
        let is_keyed = table
            .and_then(|table| TableMode::named(&table.pointer.mode))
            .is_some_and(TableMode::is_keyed);

        let mut by_leader: BTreeMap<BrokerId, Vec<PartitionRequest>> = BTreeMap::new();
        for (partition, state) in topic.partitions.iter() {
            let position = table.and_then(|table| table.position(partition));
            by_leader.entry(state.leader).or_default().push(PartitionRequest {
                partition,
                leader_epoch: state.leader_epoch,
                position,
                end: 0,
            });
        }

        let mut calls = Vec::new();
        for (leader, partitions) in by_leader {
            for chunk in partitions.chunks(PARTITIONS_MAX) {
                let request = ReadForTable {
                    topic_id: topic.id,
                    is_keyed,
                    max_bytes: 0,
                    partitions: chunk.to_vec(),
                };
                calls.push(ask(tables, leader, request));
            }
        }
        Self(join_all(calls).await.into_iter().flatten().collect())
    }

    /// The offsets that the table lacks, unless a leader has not responded.
    pub fn lag(&self) -> Option<i64> {
        self.0.iter().map(|source| source.read.ok().map(|read| read.lag())).sum()
    }

    /// The size of their records, as far as it is known.
    pub fn waiting_bytes(&self) -> u64 {
        self.0.iter().filter_map(|source| source.read.ok()).map(|read| read.waiting_bytes).sum()
    }

    /// The offsets that are deleted, but that no commit has counted yet.
    pub fn lost_offsets(&self) -> i64 {
        self.0.iter().filter_map(|source| source.read.ok()).map(|read| read.lost).sum()
    }

    /// The first partition that cannot be read.
    pub fn failure(&self) -> Option<WriteError> {
        self.0.iter().find_map(|source| {
            source.read.err().map(|code| WriteError::Unreadable(source.wanted.partition, code))
        })
    }
}

async fn ask(tables: &Tables, leader: BrokerId, request: ReadForTable) -> Vec<Source> {
    let result = messages::read(tables, leader, &request).await;

    let mut sources = Vec::with_capacity(request.partitions.len());
    for (index, wanted) in request.partitions.into_iter().enumerate() {
        let read = match &result {
            // A leader that has run out of time responds without results.
            Ok((reads, _)) => reads.get(index).copied().unwrap_or(Err(ErrorCode::RequestTimedOut)),
            Err(code) => Err(*code),
        };
        sources.push(Source { leader, wanted, read });
    }
    sources
}

/// Starts rounds until the table exists and has all records below the present last stable offsets, or is not running.
/// Meanwhile, `obstacle` has the reason for a delay. The caller has the time limit.
pub(super) async fn catch_up(
    tables: &Tables,
    topic_id: TopicId,
    obstacle: &mut Option<String>,
) -> CatchUp {
    let mut committed = tables.core.committed.clone();
    // The first known last stable offset of each partition. Later records are not awaited.
    let mut ends = BTreeMap::new();
    loop {
        let image = tables.core.image();
        let Some(topic) =
            image.topic(topic_id).filter(|topic| chronik_controller::has_running_table(topic))
        else {
            return CatchUp::NotRunning;
        };

        let progress = ReadPositions::measure(tables, &image, topic).await;
        let generation = committed_generation(&image, topic);
        let mut is_current = generation > 0;
        for Source { wanted, read, .. } in &progress.0 {
            let Ok(read) = read else {
                is_current = false;
                continue;
            };
            let end = *ends.entry(wanted.partition).or_insert(read.stable_end);
            is_current &= read.next.offset >= read.stable_end.min(end) && !read.has_event();
        }
        if is_current {
            return CatchUp::Current;
        }

        let request = AskWriter { topic_id, starts_round: true, checks_files: false };
        *obstacle = messages::ask_writer(tables, tables.writer_of(&image, topic), request)
            .await
            .or(progress.failure().map(|error| error.to_string()));

        let next_commit = async {
            drop(
                committed
                    .wait_for(|now| committed_generation(&now.image, topic) != generation)
                    .await,
            )
        };
        let _ = tokio::time::timeout(WAKE_INTERVAL, next_commit).await;
    }
}

/// The generation of the table of a topic; 0 before its first commit, and without a table.
fn committed_generation(image: &MetadataImage, topic: &Topic) -> u64 {
    image.table_of(topic).map_or(0, |table| table.pointer.generation)
}
