//! Slow disks: one broker whose syncs take much longer than those of the others leaves the in-sync sets, because each
//! acknowledgement would wait for it. Its replicas keep copying.
//!
//! ```text
//!        much slower      no other one is           fast again, or another broker wants to stop
//! Normal ◄─────────► Slow ───────────────► Excluded ◄─────────────────────────────────────────► Returning
//!    ▲                                                                                              │
//!    └──────────────────────────────── fast again, and in sync ─────────────────────────────────────┘
//! ```
//!
//! **Invariants**
//! - At most one active broker is excluded. If all disks are slow, none is much slower.
//! - Each heartbeat decides again, also under a new controller. A restart of the broker makes it `Normal`.
//! - With `slow.disk.exclusion.enable=false`, a broker is only `Normal` or `Slow`.
//!
//! **Not here:** the changes of partitions (`exclusion`), the measurement (`chronik-core`).

pub(crate) mod exclusion;

use std::collections::BTreeMap;
use std::time::Duration;

use chronik_metadata::record::{BrokerDisk, Change};
use chronik_metadata::{BatchId, BrokerRegistration, DiskSpeed, MetadataImage};
use chronik_types::{BrokerId, Monotonic};

use crate::features::{MAINTENANCE_LEVEL, RECORD_VERSION};
use crate::handlers::BrokerHeartbeat;
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;
use crate::sessions::Sessions;
use crate::{mutations, outage};

/// A disk is slow if a small write and its sync take this long.
pub const SLOW_SYNC_TIME: Duration = Duration::from_millis(50);
/// The longest time for which the shutdown of a broker waits for the return of a slow one.
pub const RETURN_WAIT_MAX: Duration = Duration::from_secs(15);

const EXCLUSION_KEY: &str = "slow.disk.exclusion.enable";
/// A slow disk is much slower if it takes this multiple of the median of the others.
const SLOWER_FACTOR: u32 = 10;
/// The time from the record that a disk is slow until the exclusion. Idle brokers write that record, and so learn
/// whether their own disks have become slow too.
const EXCLUSION_DELAY: Duration = Duration::from_secs(2);
/// The time for which a disk must be fast again. It doubles with each repetition.
const RECOVERY_TIME_MIN: Duration = Duration::from_secs(10);
const RECOVERY_TIME_MAX: Duration = Duration::from_secs(320);
/// A disk that becomes slow after this time is no repetition.
const REPETITION_TIME: Duration = Duration::from_secs(600);
/// A replica that has not returned after this time has another problem.
const RETURN_TIME_MAX: Duration = Duration::from_secs(300);
/// A broker that has not repeated its request to stop for this long has stopped.
const STOP_SILENCE: Duration = Duration::from_secs(2);

/// What the active controller has observed.
#[derive(Debug, Default)]
pub(crate) struct SlowDisks {
    sync_times: BTreeMap<BrokerId, Duration>,
    episodes: BTreeMap<BrokerId, Episode>,
    waiting_stops: BTreeMap<BrokerId, WaitingStop>,
}

/// The current or last time in which a disk was slow.
#[derive(Clone, Copy, Debug)]
struct Episode {
    last_slow_at: Monotonic,
    /// The last change of the [`DiskSpeed`].
    changed_at: Monotonic,
    recovery_time: Duration,
    /// The committed image at the last visit of all partitions.
    visited: Option<BatchId>,
}

#[derive(Clone, Copy, Debug)]
struct WaitingStop {
    since: Monotonic,
    repeated_at: Monotonic,
}

/// Applies the sync time from a heartbeat.
pub(crate) fn apply(
    options: &Options,
    sessions: &mut Sessions,
    update: &mut MetadataUpdate,
    now: Monotonic,
    heartbeat: &BrokerHeartbeat,
) {
    let id = heartbeat.broker_id;
    let image = update.image();
    if image.feature(RECORD_VERSION) < Some(MAINTENANCE_LEVEL) || mutations::ignore_slow_disks() {
        return;
    }
    let Some(micros) = heartbeat.sync_micros else { return };
    let Some(broker) = image.broker(id).filter(|broker| broker.is_active()) else { return };

    let disks = &mut sessions.slow_disks;
    disks.sync_times.insert(id, Duration::from_micros(micros));
    if broker.disk_speed == DiskSpeed::Normal && !heartbeat.disk_slow {
        return;
    }
    let speed = disks.next_speed(options, image, now, broker, heartbeat.disk_slow);
    disks.set_speed(update, now, id, speed);

    if speed != DiskSpeed::Excluded || !outage::can_hand_over(update.image(), sessions, now, id) {
        return;
    }

    // Each commit can have added a partition, or a replica that can take over.
    let committed = Some(sessions.disk_checks.committed);
    let episode = sessions.slow_disks.episode(now, id);
    if episode.visited != committed {
        episode.visited = committed;
        exclusion::hand_over_partitions(options, update, id);
    }
}

impl SlowDisks {
    /// Calls a slow broker back if partitions need it in place of `stopping`. Returns whether the shutdown must wait.
    pub(crate) fn recall_for_stop(
        &mut self,
        options: &Options,
        update: &mut MetadataUpdate,
        now: Monotonic,
        stopping: BrokerId,
    ) -> bool {
        let Some(slow) = exclusion::missing_successor(options, update.image(), stopping) else {
            return false;
        };
        if exclusion::is_excluded(update.image(), slow) {
            self.set_speed(update, now, slow, DiskSpeed::Returning);
        }

        self.forget_ended_stops(now);
        let new = WaitingStop { since: now, repeated_at: now };
        let stop = self.waiting_stops.entry(stopping).or_insert(new);
        stop.repeated_at = now;
        now.since(stop.since) < RETURN_WAIT_MAX
    }

    fn forget_ended_stops(&mut self, now: Monotonic) {
        self.waiting_stops.retain(|_, stop| now.since(stop.repeated_at) < STOP_SILENCE);
    }

    fn next_speed(
        &mut self,
        options: &Options,
        image: &MetadataImage,
        now: Monotonic,
        broker: &BrokerRegistration,
        is_slow: bool,
    ) -> DiskSpeed {
        let id = broker.id;
        let others = || image.brokers().filter(|other| other.id != id && other.is_active());
        let own_time = self.sync_times.get(&id).copied().unwrap_or_default();
        let limit = self.median_sync_time(others().map(|other| other.id));
        let limit = limit.map(|usual| usual.saturating_mul(SLOWER_FACTOR));
        let is_much_slower = is_slow && limit.is_some_and(|limit| own_time >= limit);
        if broker.disk_speed == DiskSpeed::Normal {
            if !is_much_slower {
                return DiskSpeed::Normal;
            }
            self.begin_episode(now, id);
            return DiskSpeed::Slow;
        }

        // Half of the limits applies to the way back, so that a disk near them does not come and go. But
        // that must not keep a disk out in place of a slower one.
        let is_only_slow_one = others().all(|other| other.disk_speed == DiskSpeed::Normal);
        let slow_time = SLOW_SYNC_TIME.max(limit.unwrap_or_default());
        let fast_time = if is_only_slow_one { slow_time / 2 } else { slow_time };
        let episode = self.episode(now, id);
        if own_time >= fast_time {
            episode.last_slow_at = now;
        }
        let has_recovered = now.since(episode.last_slow_at) >= episode.recovery_time;
        let unchanged_for = now.since(episode.changed_at);
        // A value for one broker applies to that broker, and not to the controller.
        let of_broker = Options { node_id: id, ..options.clone() };
        if !of_broker.dynamic_flag(image, EXCLUSION_KEY) {
            return if has_recovered { DiskSpeed::Normal } else { DiskSpeed::Slow };
        }

        self.forget_ended_stops(now);

        // One lucky measurement of another broker must not exclude one of three equally slow ones.
        let far_faster = others()
            .filter_map(|other| self.sync_times.get(&other.id))
            .filter(|time| time.saturating_mul(SLOWER_FACTOR) <= own_time);
        let may_exclude = is_much_slower
            && far_faster.count() > others().count() / 2
            && unchanged_for >= EXCLUSION_DELAY
            && self.waiting_stops.is_empty()
            && is_only_slow_one;
        // Another broker can have been excluded while this one was fenced.
        let is_second = others().any(|other| other.disk_speed == DiskSpeed::Excluded);
        let has_returned = || unchanged_for >= RETURN_TIME_MAX || exclusion::is_in_sync(image, id);
        match broker.disk_speed {
            DiskSpeed::Slow | DiskSpeed::Returning if may_exclude => DiskSpeed::Excluded,
            DiskSpeed::Slow if has_recovered => DiskSpeed::Normal,
            DiskSpeed::Excluded if has_recovered || is_second => DiskSpeed::Returning,
            DiskSpeed::Returning if has_recovered && has_returned() => DiskSpeed::Normal,
            unchanged => unchanged,
        }
    }

    /// The lower one if two are in the middle, so that two slow disks of three are both reported.
    fn median_sync_time(&self, brokers: impl Iterator<Item = BrokerId>) -> Option<Duration> {
        let mut times: Vec<_> =
            brokers.filter_map(|id| self.sync_times.get(&id).copied()).collect();
        times.sort_unstable();
        times.get(times.len().checked_sub(1)? / 2).copied()
    }

    fn begin_episode(&mut self, now: Monotonic, id: BrokerId) {
        let last = self.episodes.remove(&id);
        let episode = self.episode(now, id);
        if let Some(last) = last.filter(|last| now.since(last.last_slow_at) < REPETITION_TIME) {
            episode.recovery_time = RECOVERY_TIME_MAX.min(last.recovery_time * 2);
        }
    }

    /// For a new controller, a running episode begins when it first sees it.
    fn episode(&mut self, now: Monotonic, id: BrokerId) -> &mut Episode {
        self.episodes.entry(id).or_insert(Episode {
            last_slow_at: now,
            changed_at: now,
            recovery_time: RECOVERY_TIME_MIN,
            visited: None,
        })
    }

    fn set_speed(
        &mut self,
        update: &mut MetadataUpdate,
        now: Monotonic,
        id: BrokerId,
        speed: DiskSpeed,
    ) {
        let changed = update.image().broker(id).filter(|broker| broker.disk_speed != speed);
        let Some(record) = changed.map(|broker| broker.disk_record()) else { return };
        update.push(Change::BrokerDisk(BrokerDisk { speed: speed.into(), ..record }));
        self.episode(now, id).changed_at = now;
    }
}

#[cfg(test)]
pub(crate) mod tests;
