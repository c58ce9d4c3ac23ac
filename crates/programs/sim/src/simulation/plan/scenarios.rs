//! Plan of a run with half failures: its scenarios, and the default time limits.

use std::time::Duration;

use chronik_env::Rng;

use super::{Part, Plan, TIME_LIMITS, between, min_isr};
use crate::simulation::args::Args;
use crate::simulation::node::SECOND_DIR;

/// A fault that remains, or a sequence of actions of an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scenario {
    OneWayLink,
    NewConnections,
    ControllerFirewall,
    LeaderLink,
    FollowerLink,
    FarNode,
    HungDisk,
    FailedDirectory,
    MissingDirectory,
    DirectoryMoves,
    ReplacedDisk,
    EarlierCopy,
    JournalSkip,
    NewAddresses,
    ReorderedDirectories,
    DamagedMetadata,
    Outage,
    FullVolume,
    SlowDisk,
    SlowDiskCrash,
    SlowDiskRestarts,
    TwoSlowDisks,
    EvenlySlowDisks,
}

impl Scenario {
    /// All scenarios, with their names on the command line.
    pub const ALL: [(&str, Self); 23] = [
        ("one-way-link", Self::OneWayLink),
        ("new-connections", Self::NewConnections),
        ("controller-firewall", Self::ControllerFirewall),
        ("leader-link", Self::LeaderLink),
        ("follower-link", Self::FollowerLink),
        ("far-node", Self::FarNode),
        ("hung-disk", Self::HungDisk),
        ("failed-directory", Self::FailedDirectory),
        ("missing-directory", Self::MissingDirectory),
        ("directory-moves", Self::DirectoryMoves),
        ("replaced-disk", Self::ReplacedDisk),
        ("earlier-copy", Self::EarlierCopy),
        ("journal-skip", Self::JournalSkip),
        ("new-addresses", Self::NewAddresses),
        ("reordered-directories", Self::ReorderedDirectories),
        ("damaged-metadata", Self::DamagedMetadata),
        ("outage", Self::Outage),
        ("full-volume", Self::FullVolume),
        ("slow-disk", Self::SlowDisk),
        ("slow-disk-crash", Self::SlowDiskCrash),
        ("slow-disk-restarts", Self::SlowDiskRestarts),
        ("two-slow-disks", Self::TwoSlowDisks),
        ("evenly-slow-disks", Self::EvenlySlowDisks),
    ];

    /// These need larger buffers than the others, so a run has only one of the two kinds.
    const SLOW_DISKS: [Self; 5] = [
        Self::SlowDisk,
        Self::SlowDiskCrash,
        Self::SlowDiskRestarts,
        Self::TwoSlowDisks,
        Self::EvenlySlowDisks,
    ];
}

impl Plan {
    /// Gives each node two directories, and draws one to three scenarios.
    pub(super) fn add_scenarios(&mut self, rng: &Rng, args: &Args) {
        let mut possible = Scenario::ALL.map(|(_, scenario)| scenario).to_vec();
        possible.retain(|one| *one != Scenario::NewAddresses || !args.mix.has(Part::Mirror));
        possible.retain(|one| Scenario::SLOW_DISKS.contains(one) == args.mix.has(Part::SlowDisks));
        let any = |_| possible[rng.below(possible.len() as u64) as usize];
        self.scenarios = match args.scenario {
            Some(scenario) => vec![scenario; 1 + usize::from(rng.chance(0.25))],
            None => (0..between(rng, 1, 3)).map(any).collect(),
        };
        // The time for faults of the store and for a cutover.
        self.chaos *= 2;
        self.voter_changes = false;
        self.layout.log_dirs.push(SECOND_DIR);
        // With one in-sync replica, a record that a node writes by itself can be lost with its disk.
        let writes_by_itself = args.mix.has_own_clients() || !self.groups.kinds.is_empty();
        self.min_isr = if writes_by_itself { 2 } else { between(rng, 1, 2) };
        self.transactional.truncate(self.min_isr as usize - 1);
        self.transactional.iter_mut().for_each(|one| one.pause += Duration::from_millis(100));
        // Each node leads a partition.
        self.topics[0].partitions = 3;
        for topic in &mut self.topics {
            topic.configs.splice(..1, min_isr(self.min_isr));
        }
        self.sizes.unflushed_bytes =
            self.sizes.unflushed_bytes.min(between(rng, 100_000, 200_000) as usize);
        if self.scenarios.contains(&Scenario::DamagedMetadata) {
            // A new node gets its entries from the segment.
            self.sizes.cached_bytes = 0;
            self.sizes.snapshot_every *= if rng.chance(0.6) { 1_000 } else { 1 };
            self.settings += &format!("\nlog.scrub.interval.ms={}", between(rng, 2_000, 60_000));
        }
        if self.scenarios.contains(&Scenario::FullVolume) {
            self.settings = self.settings.replace("floor=0", "floor=1");
        }
        if self.scenarios.iter().any(|one| Scenario::SLOW_DISKS.contains(one)) {
            // A simulated flush makes its syncs one after the other, which can take a slow disk a minute. The node keeps
            // up only if its buffers have room for the records of that time.
            self.sizes.unflushed_bytes = 16 << 20;
            self.sizes.journal_max_bytes = 32 << 20;
            // The size of a file limits that of a group, and so the bytes for each sync.
            self.sizes.journal_file_bytes = 1 << 20;
        }
        if self.scenarios.contains(&Scenario::SlowDiskRestarts) {
            // A node that stops waits only 15 s for the slow one. With these small files, direct writes have a few
            // kilobytes for several syncs, which is too slow to catch up in that time.
            self.sizes.has_direct_writes = false;
        }
        self.keep_defaults(&TIME_LIMITS);
    }
}
