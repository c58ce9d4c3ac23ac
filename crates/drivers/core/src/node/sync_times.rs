//! Sync times: how long a small write takes on each volume. The controller compares them between the brokers.
//!
//! The groups of the journal show that at no cost, but they are also slow behind this node's own bulk writes. So a
//! volume that has looked slow for seconds is tested: bulk writes stop, and a few groups are timed without them.
//!
//! A volume that is slow only in bursts would pass that test. `bursts` finds it from the times between them.
//!
//! **Invariant:** no time counts as slow that the bulk writes of this node can explain.
//!
//! **Not here:** writes that do not complete (`disk_watch`), the comparison (`slow_disks` in `chronik-controller`).

mod bursts;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use chronik_controller::SLOW_SYNC_TIME;
use chronik_journal::{Journal, JournalStats};
use chronik_log::Volume;
use chronik_metadata::DiskSpeed;
use chronik_types::Monotonic;
use parking_lot::Mutex;

use self::bursts::{Bursts, Sample};
use crate::Core;
use crate::node::disk_watch::STALL_TIME;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A volume is tested when it has looked slow for this long after the first such check.
const SUSPICION_TIME: Duration = Duration::from_secs(4);
/// The shortest time between two tests.
const TEST_INTERVAL: Duration = Duration::from_secs(5);
/// The time between two tests is at least this many sync times, so that bulk writes stop for a few percent of it.
const SYNCS_BETWEEN_TESTS: u32 = 100;
/// The timed groups of a test.
const PROBES: usize = 3;
/// Some bulk writes cannot be stopped. With more bytes of them, a test proves nothing.
const UNSTOPPED_BYTES_MAX: u64 = 2 << 20;
const PROBE_POLL_INTERVAL: Duration = Duration::from_millis(1);

/// The result for one volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncTime {
    /// The data directory, or `journal.dir`.
    pub directory: PathBuf,
    /// The recent time of a write with its sync.
    pub time: Duration,
    /// Whether it is slow also without bulk writes.
    pub is_slow: bool,
}

/// The result for the slowest volume of this node.
#[derive(Default)]
pub struct SyncTimes(Mutex<Option<SyncTime>>);

impl SyncTimes {
    /// `None` before the first check, and on the only broker of a cluster.
    pub fn slowest(&self) -> Option<SyncTime> {
        self.0.lock().clone()
    }
}

/// Runs until the node stops.
pub async fn run(core: Arc<Core>) {
    let mut watches: BTreeMap<usize, VolumeWatch> = BTreeMap::new();
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        if core.committed.borrow().image.brokers().nth(1).is_none() {
            continue;
        }

        let mut results = Vec::new();
        for (index, volume) in core.storage.volumes().iter().enumerate() {
            if volume.is_offline() {
                continue;
            }
            let watch = watches.entry(index).or_default();
            watch.check(&core, volume).await;

            let journal_dir = core.options.journal_dir.clone().filter(|_| index == 0);
            let directory = journal_dir.or_else(|| volume.dirs().into_iter().next());
            let is_slow = watch.estimate.is_slow || watch.bursts.is_slow();

            // Bursts beside bulk writes prove neither a slow disk nor a fast one. If all disks have equal bursts, a
            // node with few writes must not look slower than the busy ones.
            let is_suspected = is_slow || core.disk_speed() != DiskSpeed::Normal;
            let burst_time = if is_suspected {
                watch.bursts.unexplained_time()
            } else {
                watch.bursts.mean_time()
            };
            let time = watch.estimate.time.max(burst_time);
            results.push(SyncTime { directory: directory.unwrap_or_default(), time, is_slow });
        }
        let slowest = results.into_iter().max_by_key(|result| (result.is_slow, result.time));
        *core.sync_times.0.lock() = slowest;
    }
}

#[derive(Default)]
struct VolumeWatch {
    checked: JournalStats,
    estimate: Estimate,
    bursts: Bursts,
}

impl VolumeWatch {
    async fn check(&mut self, core: &Core, volume: &Volume) {
        let journal = volume.journal();
        let before = std::mem::replace(&mut self.checked, journal.stats());
        let total = |stats: &JournalStats| stats.write_times.micros + stats.sync_times.micros;
        let micros = total(&self.checked) - total(&before);
        let mean =
            micros.checked_div(self.checked.groups - before.groups).map(Duration::from_micros);

        // In a burst, no group completes, or hundreds of fast ones hide the one that has waited.
        let waited = self.checked.writing_since.map(|since| core.now().since(since));
        let time = mean.max(waited.filter(|waited| *waited >= SLOW_SYNC_TIME));
        let budget = journal.bulk_budget();
        self.bursts.add(Sample {
            time,
            bulk_written: budget.written(),
            is_shared: budget.is_shared(),
        });

        match mean {
            Some(mean) => self.estimate.observe(core.now(), mean),
            // Without any write, the controller would never learn that the disk has recovered. A full journal refuses
            // the probe, and then has other writes.
            None if core.disk_speed() != DiskSpeed::Normal => _ = journal.probe(),
            None => {}
        }

        if self.estimate.needs_test(core.now()) {
            let result = test(core, journal).await;
            self.estimate.on_tested(core.now(), result);
        }

        // Not for bursts: large pieces would make the pauses slow too, and so hide the end of the bursts.
        let is_out = matches!(core.disk_speed(), DiskSpeed::Excluded | DiskSpeed::Returning);
        budget.set_excluded(is_out && self.estimate.is_slow);
    }
}

/// The median time of groups without bulk writes; `None` if that cannot be measured now.
async fn test(core: &Core, journal: &Journal) -> Option<Duration> {
    let budget = journal.bulk_budget();
    let _hold = budget.hold();
    // This one waits for the bulk bytes that the disk already has.
    probe(core, journal).await?;

    let written_before = budget.written();
    let mut times = Vec::new();
    for _ in 0..PROBES {
        times.push(probe(core, journal).await?);
    }
    if budget.written() - written_before > UNSTOPPED_BYTES_MAX {
        return None;
    }

    times.sort_unstable();
    times.get(PROBES / 2).copied()
}

/// The time of a group that begins after this call.
async fn probe(core: &Core, journal: &Journal) -> Option<Duration> {
    let begin = core.now();
    journal.probe().ok()?;
    while core.now().since(begin) < STALL_TIME {
        tokio::time::sleep(PROBE_POLL_INTERVAL).await;
        let stats = journal.stats();
        if stats.last_group_began >= begin {
            return Some(stats.last_group_time);
        }
    }
    None
}

/// The sync time of a volume, from observations and tests. Pure.
#[derive(Clone, Copy, Debug, Default)]
struct Estimate {
    time: Duration,
    is_slow: bool,
    /// The result of the last test, if the volume has looked slow ever since.
    tested: Option<Duration>,
    /// Set while the volume looks slow.
    next_test: Option<Monotonic>,
}

impl Estimate {
    fn observe(&mut self, now: Monotonic, time: Duration) {
        if time < SLOW_SYNC_TIME {
            *self = Self { time, ..Self::default() };
        } else {
            self.time = self.tested.unwrap_or(time);
            self.next_test.get_or_insert(now.after(SUSPICION_TIME));
        }
    }

    fn needs_test(&self, now: Monotonic) -> bool {
        self.next_test.is_some_and(|at| now >= at)
    }

    fn on_tested(&mut self, now: Monotonic, result: Option<Duration>) {
        if let Some(time) = result {
            self.time = time;
            self.is_slow = time >= SLOW_SYNC_TIME;
            self.tested = result;
        }
        let pause = TEST_INTERVAL.max(result.unwrap_or_default() * SYNCS_BETWEEN_TESTS);
        self.next_test = Some(now.after(pause));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds in which the volume is slow, from the milliseconds of its groups and of a test in each second.
    fn slow_seconds(observed: impl Fn(u64) -> u64, tested: impl Fn(u64) -> u64) -> Vec<u64> {
        let mut estimate = Estimate::default();
        let mut slow = Vec::new();
        for second in 0..20 {
            let now = Monotonic(Duration::from_secs(second));
            estimate.observe(now, Duration::from_millis(observed(second)));
            if estimate.needs_test(now) {
                estimate.on_tested(now, Some(Duration::from_millis(tested(second))));
            }
            slow.extend(estimate.is_slow.then_some(second));
        }
        slow
    }

    #[test]
    fn a_volume_is_slow_from_its_test_until_it_is_fast() {
        let time = |second| if (3..10).contains(&second) { 300 } else { 2 };
        assert_eq!(slow_seconds(time, time), [7, 8, 9]);
    }

    #[test]
    fn a_volume_is_not_slow_at_its_earlier_speed() {
        let time = |second| if (3..11).contains(&second) { 300 } else { 30 };
        assert_eq!(slow_seconds(time, time), [7, 8, 9, 10]);
    }

    #[test]
    fn short_delays_and_those_behind_bulk_writes_do_not_count() {
        let now_and_then = |second| if second % 5 == 0 { 2 } else { 300 };
        assert!(slow_seconds(now_and_then, now_and_then).is_empty());

        let without_bulk = |second| if second < 16 { 2 } else { 300 };
        assert_eq!(slow_seconds(|_| 900, without_bulk), [19]);
    }
}
