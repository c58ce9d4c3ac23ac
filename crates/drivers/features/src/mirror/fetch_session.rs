//! Fetch session with a broker of the source (KIP-227): a request has only the partitions that have changed.

use std::collections::BTreeMap;
use std::sync::Arc;

use chronik_protocol::messages::{FetchPartition, FetchRequest, FetchTopic, ForgottenTopic};
use chronik_types::{LeaderEpoch, Offset, Uuid};

/// A partition of the source. The order keeps the partitions of a topic together.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SourcePartition {
    pub topic: Arc<str>,
    pub topic_id: Uuid,
    pub index: i32,
}

/// The offset from which a partition is fetched, the epoch of its leader in the source, and its limit in a response.
#[derive(PartialEq, Eq)]
pub(super) struct Position {
    pub offset: Offset,
    pub epoch: LeaderEpoch,
    pub max_bytes: i32,
}

pub(super) type Positions = BTreeMap<SourcePartition, Position>;

/// What a broker of the source remembers from the earlier fetches of one fetcher.
#[derive(Default)]
pub(super) struct FetchSession {
    /// 0 while there is no session.
    id: i32,
    /// 0 requests a new session, and closes the one with `id`.
    epoch: i32,
    /// The positions that the broker knows.
    sent: Positions,
    /// Rotates the partitions of full requests, because a response at its size limit lacks the last ones.
    full_requests: usize,
}

impl FetchSession {
    /// The request for these positions, without its limits.
    pub fn request(&mut self, positions: &Positions) -> FetchRequest<'static> {
        let mut changed: Vec<_> =
            positions.iter().filter(|(key, new)| self.sent.get(*key) != Some(new)).collect();
        if self.epoch == 0 {
            debug_assert!(self.sent.is_empty(), "a full request names all partitions");
            let shift = self.full_requests % changed.len().max(1);
            changed.rotate_left(shift);
            self.full_requests += 1;
        }

        let mut topics = Vec::new();
        for of_topic in
            changed.chunk_by(|(a, _), (b, _)| a.topic == b.topic && a.topic_id == b.topic_id)
        {
            let Some((first, _)) = of_topic.first() else { continue };
            let partitions = of_topic.iter().map(|(partition, position)| FetchPartition {
                partition: partition.index,
                current_leader_epoch: position.epoch.0,
                fetch_offset: position.offset.0,
                partition_max_bytes: position.max_bytes,
                ..Default::default()
            });
            topics.push(FetchTopic {
                topic: first.topic.to_string().into(),
                topic_id: first.topic_id,
                partitions: partitions.collect(),
            });
        }

        let forgotten = self.sent.keys().filter(|key| !positions.contains_key(*key));
        let forgotten = forgotten.map(|partition| ForgottenTopic {
            topic: partition.topic.to_string().into(),
            topic_id: partition.topic_id,
            partitions: vec![partition.index],
        });
        FetchRequest {
            session_id: self.id,
            session_epoch: self.epoch,
            topics,
            forgotten_topics_data: forgotten.collect(),
            ..Default::default()
        }
    }

    /// Handles a response without an error. Returns whether its missing partitions are unchanged.
    pub fn on_response(&mut self, id: i32, positions: Positions) -> bool {
        self.id = id;
        if id == 0 {
            self.reset();
            return false;
        }

        let is_incremental = self.epoch > 0;
        self.epoch = self.epoch.checked_add(1).unwrap_or(1);
        self.sent = positions;
        is_incremental
    }

    /// Makes the next request a full one.
    pub fn reset(&mut self) {
        self.epoch = 0;
        self.sent.clear();
    }
}
