//! Fetch session with a broker of the source (KIP-227): a request has only the partitions that have changed.

use std::collections::BTreeMap;
use std::sync::Arc;

use chronik_protocol::messages::{FetchPartition, FetchRequest, FetchTopic, ForgottenTopic};
use chronik_types::{LeaderEpoch, Offset, Uuid};

/// The name and the ID of a topic in the source, and a partition.
pub(super) type Key = (Arc<str>, Uuid, i32);
/// The fetch offset and the leader epoch of each partition.
pub(super) type Positions = BTreeMap<Key, (Offset, LeaderEpoch)>;

/// See the module.
#[derive(Default)]
pub(super) struct FetchSession {
    /// 0 while there is no session.
    id: i32,
    /// 0 requests a new session, and closes the one with `id`.
    epoch: i32,
    /// The positions that the broker knows.
    sent: Positions,
    /// Rotates the partitions of full requests, because a full response lacks the last ones.
    full_requests: usize,
}

impl FetchSession {
    /// The request for these positions, without its limits.
    pub fn request(
        &mut self,
        positions: &Positions,
        partition_max_bytes: i32,
    ) -> FetchRequest<'static> {
        let mut changed: Vec<_> =
            positions.iter().filter(|(key, new)| self.sent.get(*key) != Some(new)).collect();
        if self.epoch == 0 {
            let shift = self.full_requests % changed.len().max(1);
            changed.rotate_left(shift);
            self.full_requests += 1;
        }
        let topics = changed.chunk_by(|(a, _), (b, _)| (&a.0, a.1) == (&b.0, b.1)).filter_map(
            |partitions| {
                let ((name, topic_id, _), _) = partitions.first()?;
                let partitions =
                    partitions.iter().map(|((_, _, partition), (offset, epoch))| FetchPartition {
                        partition: *partition,
                        current_leader_epoch: epoch.0,
                        fetch_offset: offset.0,
                        partition_max_bytes,
                        ..Default::default()
                    });
                Some(FetchTopic {
                    topic: name.to_string().into(),
                    topic_id: *topic_id,
                    partitions: partitions.collect(),
                })
            },
        );
        let forgotten = self.sent.keys().filter(|key| !positions.contains_key(*key));
        let forgotten = forgotten.map(|(name, topic_id, partition)| ForgottenTopic {
            topic: name.to_string().into(),
            topic_id: *topic_id,
            partitions: vec![*partition],
        });
        FetchRequest {
            session_id: self.id,
            session_epoch: self.epoch,
            topics: topics.collect(),
            forgotten_topics_data: forgotten.collect(),
            ..Default::default()
        }
    }

    /// Handles a response without an error. Returns whether its missing partitions are unchanged.
    pub fn on_response(&mut self, id: i32, positions: Positions) -> bool {
        let is_incremental = self.epoch > 0;
        self.id = id;
        match id {
            0 => self.reset(),
            _ => (self.epoch, self.sent) = (self.epoch.checked_add(1).unwrap_or(1), positions),
        }
        is_incremental && id != 0
    }

    /// Makes the next request a full one.
    pub fn reset(&mut self) {
        self.epoch = 0;
        self.sent.clear();
    }
}
