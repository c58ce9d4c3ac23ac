//! Waiting for new records. The readers of one user who wait for the same partitions share one long poll.
//!
//! A watcher passes on only end offsets. Each reader then fetches with its own rights, on connections that never wait.

use std::{collections::HashMap, sync::Arc, time::Duration};

use chronik_client::{Client, FetchPlan, Found, Isolation, PartitionName, Position, ReadOptions};
use chronik_security::Principal;
use chronik_types::Uuid;
use parking_lot::Mutex;
use tokio::{
    sync::{Notify, watch},
    time::{sleep, timeout},
};

use crate::sessions::Session;

/// The length of a long poll. A revoked right wakes the readers within this time.
const POLL_WAIT: Duration = Duration::from_secs(2);
/// The time for which a watcher without readers keeps its connection.
const IDLE_MAX: Duration = Duration::from_secs(10);
/// The time between a failure and the end of a watcher, after which its readers start another one.
const FAILURE_PAUSE: Duration = Duration::from_millis(200);

/// The end offset of each watched partition, in their order.
pub(crate) type Ends = Vec<i64>;

/// Some partitions of one leader.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Watched {
    pub leader: i32,
    /// With the IDs of their topics.
    pub partitions: Arc<[(PartitionName, Uuid)]>,
}

/// The long poll counts for the quota of its user, so users do not share it.
type Key = (Principal, Watched);

#[derive(Clone, Default)]
pub(crate) struct Arrivals(Arc<Mutex<HashMap<Key, Arc<Watcher>>>>);

#[derive(Default)]
struct Watcher {
    /// Empty until they are known. Each waiting reader has a receiver, and all receivers end with the watcher.
    ends: watch::Sender<Ends>,
    has_new_reader: Notify,
}

impl Arrivals {
    /// Waits until a partition ends after its offset in `seen`, or any end is known if that is empty.
    /// `None` after a failure, whose cause the reader learns from its own fetch.
    pub async fn wait(&self, session: &Session, watched: Watched, seen: &[i64]) -> Option<Ends> {
        let mut ends = self.subscribe(session, watched);
        let is_later = |ends: &Ends| {
            ends.len() > seen.len() || ends.iter().zip(seen).any(|(end, seen)| end > seen)
        };
        ends.wait_for(is_later).await.ok().map(|ends| ends.clone())
    }

    fn subscribe(&self, session: &Session, watched: Watched) -> watch::Receiver<Ends> {
        let key = (session.caller.principal.clone(), watched);
        let mut watchers = self.0.lock();
        let watcher = watchers.entry(key).or_insert_with_key(|key| {
            let watcher = Arc::default();
            let client = session.client.clone();
            tokio::spawn(self.clone().run(key.clone(), Arc::clone(&watcher), client));
            watcher
        });

        let ends = watcher.ends.subscribe();
        watcher.has_new_reader.notify_one();
        ends
    }

    async fn run(self, key: Key, watcher: Arc<Watcher>, client: Client) {
        let (_, watched) = &key;
        if watcher.follow(&client, watched).await.is_none() {
            sleep(FAILURE_PAUSE).await;
        }
        self.0.lock().remove(&key);
    }
}

impl Watcher {
    /// Publishes the ends until no reader waits. `None` after a failure.
    async fn follow(&self, shared: &Client, watched: &Watched) -> Option<()> {
        let own = shared.with_own_connections();
        let mut ends = watched.current_ends(shared).await?;
        loop {
            self.ends.send_if_modified(|known| std::mem::replace(known, ends.clone()) != ends);

            // Readers of a busy topic rarely wait, and each poll would transfer a batch for nothing.
            while self.ends.receiver_count() == 0 {
                if timeout(IDLE_MAX, self.has_new_reader.notified()).await.is_err() {
                    return Some(());
                }
            }
            ends = watched.later_ends(&own, &ends).await?;
        }
    }
}

impl Watched {
    pub fn names(&self) -> impl Iterator<Item = &PartitionName> {
        self.partitions.iter().map(|(name, _)| name)
    }

    /// A fetch of committed records from these offsets.
    pub fn plan(
        &self,
        offsets: Vec<(PartitionName, i64)>,
        bytes: i32,
        wait: Duration,
    ) -> FetchPlan {
        let topic_ids = self.partitions.iter().map(|(name, id)| (Arc::clone(&name.topic), *id));
        FetchPlan {
            offsets,
            topic_ids: topic_ids.collect(),
            options: ReadOptions { isolation: Isolation::ReadCommitted, partition_bytes: bytes },
            response_bytes: bytes,
            // Compressed batches of this size can have a hundred times as many bytes of records.
            extracted_bytes: usize::try_from(bytes).unwrap_or(0),
            wait,
        }
    }

    /// `None` unless each partition has one.
    pub fn in_order(&self, ends: &HashMap<PartitionName, i64>) -> Option<Ends> {
        self.names().map(|name| ends.get(name).copied()).collect()
    }

    async fn current_ends(&self, client: &Client) -> Option<Ends> {
        let request = self.names().map(|name| (name.clone(), Position::End)).collect();
        let found = client.list_offsets(request, Isolation::ReadCommitted).await.ok()?;
        let ends = found.into_iter().filter_map(|(name, end)| Some((name, end.ok()??.offset)));
        self.in_order(&ends.collect())
    }

    /// The same ends if no record has arrived in time. With a limit of one byte, the response has only one batch,
    /// which is not decompressed.
    async fn later_ends(&self, client: &Client, ends: &[i64]) -> Option<Ends> {
        let offsets = self.names().cloned().zip(ends.iter().copied()).collect();
        let plan = FetchPlan { extracted_bytes: 0, ..self.plan(offsets, 1, POLL_WAIT) };
        let fetched = client.fetch(self.leader, plan).await.ok()?;
        let ends = fetched.into_iter().filter_map(|one| match one.found {
            Found::Records { end_offset, .. } => Some((one.partition, end_offset)),
            Found::Reset { .. } | Found::Failed(_) => None,
        });
        self.in_order(&ends.collect())
    }
}
