//! Disk watch: whether the disks of this node complete writes.
//!
//! The journal shows that for its own disk. Other directories get a small write each second, because a failure of theirs
//! would show only when the memory is full of records that cannot be flushed.
//!
//! **Invariants**
//! - Time in which this process did not run does not count as a wait.
//! - After a stall, the node stays out of in-sync sets for a time that doubles with each repetition.
//! - A full disk is no stall.
//! - A stall of the primary volume is one of the node. Another volume stalls alone, unless both wait.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use chronik_env::{Disk, OpenMode};
use chronik_log::{Volume, VolumeHealth};
use chronik_types::Monotonic;
use futures_util::future::{join, join_all};
use parking_lot::Mutex;

use crate::Core;

/// A disk is stalled if a write has waited, or writes have failed, for this long.
pub(crate) const STALL_TIME: Duration = Duration::from_secs(5);
/// The same for a needed flush, which takes seconds on a slow disk.
const FLUSH_STALL_TIME: Duration = Duration::from_secs(30);
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// A longer time between two checks means that this process was paused.
const PAUSE: Duration = Duration::from_secs(2);
/// The time for which a node stays out of in-sync sets after its first stall.
const HOLD_MIN: Duration = Duration::from_secs(5);
/// The limit of that time after repeated stalls.
const HOLD_MAX: Duration = Duration::from_secs(320);
/// A stall after this time without one is no repetition.
const REPETITION_TIME: Duration = Duration::from_secs(600);
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
const PROBE_FILE: &str = ".write-check";

/// The observations from which this node tells whether its disks are stalled.
#[derive(Default)]
pub struct DiskWatch {
    detector: Mutex<StallDetector>,
    /// The directories whose last probe has not succeeded yet.
    probes: Mutex<BTreeMap<PathBuf, PendingProbe>>,
}

#[derive(Clone)]
struct PendingProbe {
    since: Monotonic,
    error: Option<String>,
}

/// The state of the disks at one time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskHealth {
    /// The time for which the oldest write has waited.
    pub waited: Duration,
    /// Whether a stall has ended only recently.
    pub was_stalled: bool,
}

impl DiskHealth {
    pub fn is_stalled(self) -> bool {
        self.waited >= STALL_TIME
    }
}

impl DiskWatch {
    /// The directory of a volume whose probe has not succeeded for longest, if that is a stall, and the last error
    /// there.
    pub fn stalled_directory(
        &self,
        volume: &Volume,
        now: Monotonic,
    ) -> Option<(PathBuf, Option<String>)> {
        self.oldest_probe(volume)
            .filter(|(_, probe)| now.since(probe.since) >= STALL_TIME)
            .map(|(directory, probe)| (directory, probe.error))
    }

    fn oldest_probe(&self, volume: &Volume) -> Option<(PathBuf, PendingProbe)> {
        let directories = volume.dirs();
        let probes = self.probes.lock();
        let pending =
            directories.into_iter().filter_map(|dir| Some((probes.get(&dir)?.clone(), dir)));
        pending.min_by_key(|(probe, _)| probe.since).map(|(probe, dir)| (dir, probe))
    }
}

impl Core {
    /// The current state of the disks of the primary volume. Waits for no write.
    pub fn disk_health(&self) -> DiskHealth {
        self.observe(self.storage.primary(), &self.disk_watch.detector)
    }

    fn observe(&self, volume: &Volume, detector: &Mutex<StallDetector>) -> DiskHealth {
        let flush = volume.flush_stalled_for();
        let is_flush_stalled = flush >= FLUSH_STALL_TIME && volume.full_disk().is_none();
        let journal = volume.stats().journal.writing_since;
        let probe = self.disk_watch.oldest_probe(volume).map(|(_, probe)| probe.since);

        let mut detector = detector.lock();
        let now = self.env.clock.monotonic();
        let flush = is_flush_stalled.then(|| Monotonic(now.0.saturating_sub(flush)));
        detector.observe(now, [journal, probe, flush].into_iter().flatten().min())
    }
}

/// Probes the directories and logs stalls, until the node stops.
pub async fn run(core: Arc<Core>) {
    let options = &core.options;
    let has_other_disks = options.log_dirs.len() > 1 || options.journal_dir.is_some();
    let directories: &[PathBuf] = if has_other_disks { &options.log_dirs } else { &[] };
    let probes = join_all(directories.iter().map(|directory| probe_regularly(&core, directory)));
    join(probes, watch_volumes(&core)).await;
}

async fn watch_volumes(core: &Core) {
    let mut was_stalled = false;
    let mut detectors: BTreeMap<usize, Mutex<StallDetector>> = BTreeMap::new();
    loop {
        let node = core.disk_health();
        for (index, volume) in core.storage.volumes().iter().enumerate().skip(1) {
            // A fault of the whole node must not count as one of this volume. The primary volume gets a margin,
            // because its waiting write can have begun later.
            if node.waited < STALL_TIME / 2 && volume.failure().is_none() {
                set_health(volume, core.observe(volume, detectors.entry(index).or_default()));
            }
        }

        let is_stalled = node.is_stalled();
        match (was_stalled, is_stalled) {
            (false, true) => tracing::error!("a disk does not complete writes; handing over"),
            (true, false) => tracing::info!("the disks complete writes again"),
            _ => {}
        }
        was_stalled = is_stalled;
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

fn set_health(volume: &Volume, disk: DiskHealth) {
    let health = match (disk.is_stalled(), disk.was_stalled) {
        (true, _) => VolumeHealth::Stalled,
        (false, true) => VolumeHealth::Recovered,
        (false, false) => VolumeHealth::Working,
    };
    let was_stalled = volume.set_health(health) == VolumeHealth::Stalled;
    match (was_stalled, disk.is_stalled()) {
        (false, true) => {
            tracing::error!(dir = ?volume.dirs(), "a data directory does not complete writes; handing over its replicas")
        }
        (true, false) => {
            tracing::info!(dir = ?volume.dirs(), "the data directory completes writes again")
        }
        _ => {}
    }
}

async fn probe_regularly(core: &Core, directory: &Path) {
    let probes = &core.disk_watch.probes;
    while core.storage.failed_dirs().iter().all(|(failed, _)| failed != directory) {
        let pending = PendingProbe { since: core.now(), error: None };
        probes.lock().entry(directory.to_owned()).or_insert(pending);

        let disk = Arc::clone(&core.env.disk);
        let file = directory.join(PROBE_FILE);
        let volume = core
            .storage
            .volumes()
            .into_iter()
            .find(|volume| volume.dirs().iter().any(|own| own == directory));
        let check = move || {
            volume.iter().try_for_each(Volume::check_mounted).map_err(io::Error::other)?;
            probe(&*disk, &file)
        };

        match chronik_env::blocking(check).await {
            Err(error)
                if !matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) =>
            {
                let set = |probe: &mut PendingProbe| probe.error = Some(error.to_string());
                probes.lock().entry(directory.to_owned()).and_modify(set);
            }
            _ => _ = probes.lock().remove(directory),
        }
        tokio::time::sleep(PROBE_INTERVAL).await;
    }
}

/// The file has no content that a failed sync could lose.
fn probe(disk: &dyn Disk, file: &Path) -> io::Result<()> {
    let file = disk.open(file, OpenMode::CREATE)?;
    file.write_all_at(&[IoSlice::new(b"\n")], 0)?;
    file.sync_data()
}

/// Derives the state of the disks from regular observations. Pure.
#[derive(Debug, Default)]
struct StallDetector {
    observed: Monotonic,
    /// The end of the last pause of this process.
    running_since: Monotonic,
    is_stalled: bool,
    last_stall: Option<Stall>,
}

#[derive(Clone, Copy, Debug)]
struct Stall {
    /// The last time at which the disk was stalled.
    seen_at: Monotonic,
    /// The time for which the node stays out of in-sync sets after that.
    hold: Duration,
}

impl StallDetector {
    /// `oldest` is the start of the oldest write that is not complete.
    fn observe(&mut self, now: Monotonic, oldest: Option<Monotonic>) -> DiskHealth {
        if now.since(self.observed) > PAUSE && !self.is_stalled {
            self.running_since = now;
        }
        self.observed = now;

        let waited = oldest.map_or(Duration::ZERO, |at| now.since(at.max(self.running_since)));
        let is_stalled = waited >= STALL_TIME;
        if is_stalled {
            let hold = match self.last_stall {
                Some(ongoing) if self.is_stalled => ongoing.hold,
                Some(last) if now.since(last.seen_at) < REPETITION_TIME => {
                    (last.hold * 2).min(HOLD_MAX)
                }
                _ => HOLD_MIN,
            };
            self.last_stall = Some(Stall { seen_at: now, hold });
        }
        self.is_stalled = is_stalled;

        let is_held = self.last_stall.is_some_and(|last| now.since(last.seen_at) < last.hold);
        DiskHealth { waited, was_stalled: is_held && !is_stalled }
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;

    fn at(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    /// The seconds in which the disk is stalled, and those in which it was. `writes` wait in their ranges.
    fn run(seconds: impl Iterator<Item = u64>, writes: &[Range<u64>]) -> (Vec<u64>, Vec<u64>) {
        let mut detector = StallDetector::default();
        let mut stalled = vec![];
        let mut held = vec![];
        for second in seconds {
            let write = writes.iter().find(|write| write.contains(&second));
            let health = detector.observe(at(second), write.map(|write| at(write.start)));
            stalled.extend(health.is_stalled().then_some(second));
            held.extend(health.was_stalled.then_some(second));
        }
        (stalled, held)
    }

    #[test]
    fn each_repeated_stall_doubles_the_wait_after_it() {
        let (stalled, held) = run(0..800, &[0..5, 10..17, 30..36, 700..706]);
        assert_eq!(stalled, [15, 16, 35, 705]);
        assert_eq!(held, (17..21).chain(36..45).chain(706..710).collect::<Vec<_>>());
    }

    #[test]
    fn a_pause_of_the_process_neither_begins_nor_ends_a_stall() {
        let seconds = (0..3).chain(20..37).chain(50..52);
        let (stalled, _) = run(seconds, &[1..22, 30..60]);
        assert_eq!(stalled, [35, 36, 50, 51]);
    }
}
