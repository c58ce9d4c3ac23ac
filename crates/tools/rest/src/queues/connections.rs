//! The connections of one caller for its queues, and the wait for jobs.
//!
//! Responses have the order of their requests. So each group has connections of its own, and a request that waits for the
//! state store or for jobs delays neither other groups nor other kinds of requests.

use std::{collections::HashMap, sync::Arc, time::Duration};

use chronik_client::{
    Client,
    jobs::{Demand, LedPartitions},
};
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use parking_lot::Mutex;
use tokio::{sync::OwnedMutexGuard, task::JoinSet, time::sleep};

/// The number of groups, and of watches of a group, from which on the unused ones are closed.
const KEPT_MAX: usize = 64;
/// The length of a long poll.
const POLL_WAIT: Duration = Duration::from_secs(2);
/// The time between a failed poll and the request that learns its cause.
const FAILURE_PAUSE: Duration = Duration::from_millis(200);

/// By group.
#[derive(Default)]
pub(crate) struct QueueConnections(Mutex<HashMap<Arc<str>, Arc<GroupConnections>>>);

pub(super) struct GroupConnections {
    group: Arc<str>,
    pub receiving: Client,
    pub settling: Client,
    watches: Mutex<HashMap<LedPartitions, Arc<tokio::sync::Mutex<Watch>>>>,
}

/// The long poll at one leader. Waiting requests take turns at it, so a new job wakes one of them.
struct Watch {
    client: Client,
    /// The next request takes over a poll in flight.
    poll: JoinSet<()>,
}

/// The turn of a request that a leader has woken. The next request waits until this one has taken its jobs.
pub(super) struct Turn {
    pub leader: i32,
    _watch: OwnedMutexGuard<Watch>,
}

impl QueueConnections {
    pub(super) fn of_group(&self, client: &Client, group: &Arc<str>) -> Arc<GroupConnections> {
        let mut groups = self.0.lock();
        if groups.len() >= KEPT_MAX && !groups.contains_key(group) {
            groups.retain(|_, connections| Arc::strong_count(connections) > 1);
        }
        let new = || {
            Arc::new(GroupConnections {
                group: Arc::clone(group),
                receiving: client.with_own_connections(),
                settling: client.with_own_connections(),
                watches: Mutex::default(),
            })
        };
        Arc::clone(groups.entry(Arc::clone(group)).or_insert_with(new))
    }
}

impl GroupConnections {
    /// Completes when one of the leaders can have jobs for this request. It locks none.
    pub async fn wait_for_jobs(&self, leaders: &[LedPartitions]) -> Turn {
        let mut waits = FuturesUnordered::new();
        for led in leaders {
            waits.push(self.wait_at(led));
        }
        match waits.next().await {
            Some(turn) => turn,
            None => std::future::pending().await,
        }
    }

    async fn wait_at(&self, led: &LedPartitions) -> Turn {
        let mut watch = self.watch_of(led).lock_owned().await;
        // The result of a poll that has ended without a waiting request is outdated.
        watch.poll.try_join_next();
        if watch.poll.is_empty() {
            let polling = poll(watch.client.clone(), Arc::clone(&self.group), led.clone());
            watch.poll.spawn(polling);
        }
        watch.poll.join_next().await;
        Turn { leader: led.leader, _watch: watch }
    }

    fn watch_of(&self, led: &LedPartitions) -> Arc<tokio::sync::Mutex<Watch>> {
        let mut watches = self.watches.lock();
        if watches.len() >= KEPT_MAX && !watches.contains_key(led) {
            watches.retain(|_, watch| Arc::strong_count(watch) > 1);
        }
        let new = || {
            let watch =
                Watch { client: self.receiving.with_own_connections(), poll: JoinSet::new() };
            Arc::new(tokio::sync::Mutex::new(watch))
        };
        Arc::clone(watches.entry(led.clone()).or_insert_with(new))
    }
}

async fn poll(client: Client, group: Arc<str>, led: LedPartitions) {
    let demand = Demand {
        max_records: 0,
        max_bytes: 0,
        first_max_bytes: 0,
        follows_other_records: false,
        wait: POLL_WAIT,
    };
    let polled = client.receive_jobs(&group, &led, demand).await;
    if !polled.is_ok_and(|received| received.error.is_none()) {
        sleep(FAILURE_PAUSE).await;
    }
}
