//! Slow disks: one broker whose syncs take much longer than those of the others leaves the in-sync sets, because each
//! acknowledgement would wait for it. Its replicas keep copying.
//!
//! ```text
//!        much slower      no other one is          no longer slower, or another broker wants to stop
//! Normal ◄─────────► Slow ───────────────► Excluded ◄─────────────────────────────────────────► Returning
//!    ▲                 ▲                                                                            │
//!    └─────────────────┴────────────── no longer slower, and in sync ───────────────────────────────┘
//! ```
//!
//! **Invariants**
//! - At most one active broker is excluded. If all disks are slow, none is much slower.
//! - A state ends when the condition that began it has been absent for some time. No speed that would not begin a
//!   state keeps it, so a disk returns at its earlier speed, which no controller needs to know.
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
/// A slow disk that still takes this multiple of most others is near the limit.
const NEAR_FACTOR: u32 = 5;
/// Such a disk returns after this many recovery times. The others can be slower only because it does not hold back
/// their producers.
const NEAR_RECOVERY_TIMES: u32 = 6;
/// A disk that becomes slow this long after its recovery is no repetition.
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
    /// The last time at which the disk was much slower than the median of the others.
    last_slow_at: Monotonic,
    /// The same for most of the others, which is the reason for an exclusion.
    last_excludable_at: Monotonic,
    /// The same with [`NEAR_FACTOR`].
    last_near_at: Monotonic,
    /// The last change of the [`DiskSpeed`].
    changed_at: Monotonic,
    /// The last change to a better state, unless the disk has become slow again since.
    recovered_at: Option<Monotonic>,
    recovery_time: Duration,
    /// The committed image at the last visit of all partitions.
    visited: Option<BatchId>,
}

impl Episode {
    fn new(now: Monotonic) -> Self {
        Self {
            last_slow_at: now,
            last_excludable_at: now,
            last_near_at: now,
            changed_at: now,
            recovered_at: None,
            recovery_time: RECOVERY_TIME_MIN,
            visited: None,
        }
    }

    fn is_still_slow(&self, now: Monotonic) -> bool {
        now.since(self.last_slow_at) < self.recovery_time
    }

    fn is_still_excludable(&self, now: Monotonic) -> bool {
        let is_near = now.since(self.last_near_at) < self.recovery_time;
        let times = if is_near { NEAR_RECOVERY_TIMES } else { 1 };
        now.since(self.last_excludable_at) < self.recovery_time * times
    }

    /// Handles a change to a worse state. Soon after a recovery, it doubles the time until the next one.
    fn on_worse(&mut self, now: Monotonic) {
        let recovery_time = match self.recovered_at {
            Some(at) if now.since(at) < REPETITION_TIME => self.recovery_time * 2,
            Some(_) => RECOVERY_TIME_MIN,
            None => self.recovery_time,
        };
        *self = Self { recovery_time: recovery_time.min(RECOVERY_TIME_MAX), ..Self::new(now) };
    }
}

/// The sync time of a broker, compared with those of the other active brokers.
#[derive(Clone, Copy)]
struct Comparison {
    /// Slow, and much slower than their median. `None` for a slow disk if no other time is known.
    is_much_slower: Option<bool>,
    /// Slow, and much slower than most of them. One lucky measurement of another broker must not exclude one of three
    /// equally slow ones.
    is_excludable: bool,
    /// The same with [`NEAR_FACTOR`].
    is_near: bool,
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
    if mutations::ignore_slow_disks() {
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
        let comparison = self.compare(image, id, is_slow);
        if broker.disk_speed == DiskSpeed::Normal {
            if comparison.is_much_slower != Some(true) {
                return DiskSpeed::Normal;
            }
            self.episode(now, id).on_worse(now);
            return DiskSpeed::Slow;
        }

        self.forget_ended_stops(now);
        let has_waiting_stops = !self.waiting_stops.is_empty();
        let is_only_slow_one = others(image, id).all(|other| other.disk_speed == DiskSpeed::Normal);
        let episode = self.episode(now, id);
        if comparison.is_much_slower != Some(false) {
            episode.last_slow_at = now;
        }
        if comparison.is_excludable {
            episode.last_excludable_at = now;
        }
        // A disk near the limit must not stay out in place of a slower one.
        if comparison.is_near && is_only_slow_one {
            episode.last_near_at = now;
        }

        // A value for one broker applies to that broker, and not to the controller.
        let of_broker = Options { node_id: id, ..options.clone() };
        let is_enabled = of_broker.dynamic_flag(image, EXCLUSION_KEY);
        let unchanged_for = now.since(episode.changed_at);
        let may_exclude = comparison.is_excludable
            && unchanged_for >= EXCLUSION_DELAY
            && !has_waiting_stops
            && is_only_slow_one;
        // Another broker can have been excluded while this one was fenced.
        let is_second = others(image, id).any(|other| other.disk_speed == DiskSpeed::Excluded);
        let has_returned = || unchanged_for >= RETURN_TIME_MAX || exclusion::is_in_sync(image, id);
        let may_return = !episode.is_still_excludable(now);
        let included = if episode.is_still_slow(now) { DiskSpeed::Slow } else { DiskSpeed::Normal };

        let speed = match broker.disk_speed {
            _ if !is_enabled => included,
            DiskSpeed::Slow | DiskSpeed::Returning if may_exclude => {
                episode.on_worse(now);
                DiskSpeed::Excluded
            }
            DiskSpeed::Slow => included,
            DiskSpeed::Excluded if may_return || is_second => DiskSpeed::Returning,
            DiskSpeed::Returning if may_return && has_returned() => included,
            unchanged => unchanged,
        };

        // A return for the stop of another broker is no recovery.
        let has_ended_exclusion = broker.disk_speed == DiskSpeed::Excluded && may_return;
        if speed == DiskSpeed::Normal || has_ended_exclusion {
            episode.recovered_at = Some(now);
        }
        speed
    }

    fn compare(&self, image: &MetadataImage, id: BrokerId, is_slow: bool) -> Comparison {
        let own_time = self.sync_times.get(&id).copied().unwrap_or_default();
        let known = others(image, id).filter_map(|other| self.sync_times.get(&other.id));
        let mut times: Vec<Duration> = known.copied().collect();
        times.sort_unstable();

        let is_slower = |time: &Duration, factor| time.saturating_mul(factor) <= own_time;
        let is_slower_than_most = |factor| {
            let faster = times.iter().filter(|time| is_slower(time, factor));
            is_slow && faster.count() > others(image, id).count() / 2
        };
        // The lower one if two are in the middle, so that two slow disks of three are both reported.
        let median = times.get(times.len().saturating_sub(1) / 2);
        Comparison {
            is_much_slower: match is_slow {
                true => median.map(|median| is_slower(median, SLOWER_FACTOR)),
                false => Some(false),
            },
            is_excludable: is_slower_than_most(SLOWER_FACTOR),
            is_near: is_slower_than_most(NEAR_FACTOR),
        }
    }

    /// For a new controller, a running episode begins when it first sees it.
    fn episode(&mut self, now: Monotonic, id: BrokerId) -> &mut Episode {
        self.episodes.entry(id).or_insert(Episode::new(now))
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

/// The active brokers except `id`.
fn others(image: &MetadataImage, id: BrokerId) -> impl Iterator<Item = &BrokerRegistration> {
    image.brokers().map(|other| &**other).filter(move |other| other.id != id && other.is_active())
}

#[cfg(test)]
pub(crate) mod tests;
