//! The reads of one round of uploads: the new records for the store stream of each follower.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chronik_log::{ReadLimit, Visibility};
use chronik_replication::StreamKind;
use chronik_types::{Monotonic, Offset, TopicPartition};

use crate::Core;
use crate::replication::leader::follower_session::FollowerSession;
use crate::replication::leader::push::{self, DataBuilder, MESSAGE_BYTES};
use crate::replication::leader::route::Route;
use crate::replication::leader::throttles::Allowance;

/// The maximum number of reads for one follower.
const READS_MAX: usize = 16_384;
/// The time for all reads from segments. At a high throughput, records leave the memory before their round, but they are
/// still in the page cache. Records that take longer go on the catch-up stream, so that they do not delay the others.
const SEGMENT_READ_TIME: Duration = Duration::from_millis(150);

/// The reads of one round.
pub(super) struct RoundReads<'c> {
    core: &'c Core,
    /// The log end offset of each partition at its first read. All followers stop there, so that their records are the
    /// same, and the object needs only one copy.
    ends: BTreeMap<TopicPartition, Offset>,
    segment_deadline: Monotonic,
}

impl<'c> RoundReads<'c> {
    pub fn new(core: &'c Core) -> Self {
        Self { core, ends: BTreeMap::new(), segment_deadline: core.after(SEGMENT_READ_TIME) }
    }

    /// Reads the records for one follower. It stops when it has `bytes_max`.
    pub async fn read(&mut self, session: &Arc<FollowerSession>, bytes_max: u64) -> DataBuilder {
        let core = self.core;
        let to_follower = Route::to_follower(core, session);
        // The follower appends the parts of the message in several steps, but cannot divide a part.
        let part_bytes = MESSAGE_BYTES.min(session.live_window);
        let mut message = DataBuilder::default();
        let mut for_next_round = Vec::new();

        while message.bytes < bytes_max && message.records.len() + for_next_round.len() < READS_MAX
        {
            let Some((pending, credit)) = session.next_send(StreamKind::Store) else { break };
            let Some(partition) = push::as_leader(core, &pending) else { continue };
            if to_follower.of_partition(session, &partition) != Route::Store {
                push::switch_stream(session, &pending, &partition, StreamKind::Live);
                continue;
            }

            let log = &partition.log;
            let end = *self.ends.entry(pending.tp).or_insert_with(|| log.end());
            if pending.from >= end {
                for_next_round.extend((pending.from < log.end()).then_some(pending));
                continue;
            }

            let Some(allowance) = Allowance::of(core, session, &pending, &partition) else {
                continue;
            };
            let limit = ReadLimit { end, ..push::limit(&partition, credit.min(part_bytes), true) };
            let read = core.reader.read(log, Visibility::Appended, pending.from, limit);
            match tokio::time::timeout(self.segment_deadline.since(core.now()), read).await {
                Ok(Ok((fetched, _))) if fetched.chunks.is_empty() => for_next_round.push(pending),
                Ok(Ok((fetched, _))) => {
                    allowance.spend(core, session, fetched.bytes as u64);
                    push::add_records(
                        session,
                        StreamKind::Store,
                        &pending,
                        &partition,
                        fetched,
                        &mut message,
                    );
                }
                Ok(Err(error)) => push::end_unreadable(session, &pending, &partition, &error),
                Err(_) => push::switch_stream(session, &pending, &partition, StreamKind::CatchUp),
            }
        }

        for pending in &for_next_round {
            session.requeue(pending);
        }
        core.replication.store.count_eligible(message.bytes);
        message
    }
}
