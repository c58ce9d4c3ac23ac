//! Plan of a run with half failures: its scenarios, a light workload, and the default time limits.

use std::time::Duration;

use chronik_env::Rng;

use super::{Plan, between, min_isr};
use crate::simulation::args::Args;

/// Keys that keep their defaults. Short time limits would hide outages that last until a timeout.
const TIME_LIMITS: [&str; 4] = [
    "broker.heartbeat.interval.ms=",
    "broker.session.timeout.ms=",
    "replica.lag.time.max.ms=",
    "controller.quorum.election.timeout.ms=",
];

/// A fault that remains, or a sequence of actions of an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scenario {
    OneWayLink,
    NewConnections,
    ControllerFirewall,
    LeaderLink,
    FollowerLink,
    HungDisk,
    FailedDirectory,
    ReplacedDisk,
    EarlierCopy,
    JournalSkip,
    NewAddresses,
    ReorderedDirectories,
    DamagedMetadata,
}

impl Scenario {
    /// All scenarios, with their names on the command line.
    pub const ALL: [(&str, Self); 13] = [
        ("one-way-link", Self::OneWayLink),
        ("new-connections", Self::NewConnections),
        ("controller-firewall", Self::ControllerFirewall),
        ("leader-link", Self::LeaderLink),
        ("follower-link", Self::FollowerLink),
        ("hung-disk", Self::HungDisk),
        ("failed-directory", Self::FailedDirectory),
        ("replaced-disk", Self::ReplacedDisk),
        ("earlier-copy", Self::EarlierCopy),
        ("journal-skip", Self::JournalSkip),
        ("new-addresses", Self::NewAddresses),
        ("reordered-directories", Self::ReorderedDirectories),
        ("damaged-metadata", Self::DamagedMetadata),
    ];
}

impl Plan {
    /// Three nodes with two directories each, and one to three scenarios instead of the usual faults.
    pub(super) fn with_scenarios(args: &Args) -> Self {
        let groups = Some(args.groups.clone().unwrap_or_default());
        let mut plan = Self::drawn(&Args { nodes: Some(3), calm: true, groups, ..args.clone() });
        let rng = Rng::from_seed(args.seed).fork("plan with scenarios");
        let any = |_| Scenario::ALL[rng.below(Scenario::ALL.len() as u64) as usize].1;
        plan.scenarios = match args.scenario {
            Some(scenario) => vec![scenario; 1 + usize::from(rng.chance(0.25))],
            None => (0..between(&rng, 1, 3)).map(any).collect(),
        };
        // The operator ends the faults.
        plan.chaos = Duration::MAX;
        plan.voter_changes = false;
        plan.layout.log_dirs.push("/second");
        plan.min_isr = between(&rng, 1, 2);
        plan.topics.retain(|topic| topic.name == "fixed-0" || !topic.name.starts_with("fixed"));
        // Each node leads a partition.
        plan.topics[0].partitions = 3;
        for topic in &mut plan.topics {
            topic.configs.splice(..1, min_isr(plan.min_isr));
        }
        plan.producers.truncate(2);
        plan.producers.iter_mut().for_each(|one| one.pause += Duration::from_millis(60));
        // With one in-sync replica, the marker of an expired transaction can be lost with a disk.
        plan.transactional.truncate(plan.min_isr as usize - 1);
        plan.transactional.iter_mut().for_each(|one| one.pause += Duration::from_millis(200));
        plan.admins.retain(|admin| !admin.is_fast);
        plan.admins.iter_mut().for_each(|admin| admin.topics_max = 3);
        (plan.consumers, plan.committers) = (1, plan.committers.min(1));
        plan.sizes.unflushed_bytes = between(&rng, 100_000, 200_000) as usize;
        if plan.scenarios.contains(&Scenario::DamagedMetadata) {
            // A new node gets its entries from the segment.
            plan.sizes.cached_bytes = 0;
            plan.sizes.snapshot_every *= if rng.chance(0.6) { 1_000 } else { 1 };
            plan.settings += &format!("\nlog.scrub.interval.ms={}", between(&rng, 2_000, 60_000));
        }
        let is_kept = |line: &&str| !TIME_LIMITS.iter().any(|key| line.starts_with(key));
        plan.settings = plan.settings.lines().filter(is_kept).collect::<Vec<_>>().join("\n");
        plan
    }
}
