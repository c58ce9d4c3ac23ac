//! Plan of a run with an object store: the usual cluster with a backup, topics that lose records, and a restore.

use std::fmt::Write as _;
use std::time::Duration;

use chronik_env::Rng;
use chronik_types::internal_topics::SCHEMAS;

use super::{Configs, DEAD_LETTER_TOPIC, Mix, Part, Plan, TopicPlan, between, min_isr, mirror};
use crate::simulation::args::Args;
use crate::simulation::faults::{self, Fault};
use crate::simulation::history::NodeId;

/// A topic with DeleteRecords. Transactions begin in it.
pub const TRIMMED: &str = "losing-fixed-trimmed";
/// A topic with a total retention.
pub const EXPIRING: &str = "losing-expiring";
/// A topic with two replicas and unclean elections.
pub const UNCLEAN: &str = "losing-unclean";
/// A topic with one replica and `write.caching`.
pub const CACHED: &str = "losing-cached";
/// `retention.bytes` of [`EXPIRING`], unless it has a retention time.
pub const RETENTION_BYTES: i64 = 10_000;
/// The age of a new record; see `trace::wall`.
const DAY_MS: u64 = 86_400_000;

/// Whether a topic can lose acknowledged records that are not uploaded.
pub fn is_lossy(topic: &str) -> bool {
    [UNCLEAN, CACHED].contains(&topic)
}

/// Whether the usual clients must not see a topic, because their checks expect all records.
pub fn is_losing(topic: &str) -> bool {
    topic.starts_with("losing-")
}

/// Whether a topic is deleted and restored. Only its own client sees it.
pub fn is_undone(topic: &str) -> bool {
    topic.starts_with("undone-")
}

/// Whether the records of a topic are compared with the store. Dead letters and schemas have no tokens, and a mirror and
/// a restored topic have checks of their own.
pub fn is_compared(topic: &str) -> bool {
    ![DEAD_LETTER_TOPIC, SCHEMAS].contains(&topic)
        && !mirror::is_mirrored(topic)
        && !is_undone(topic)
}

/// Shorter times than the configuration allows.
#[derive(Clone, Copy, Debug)]
pub struct TierTimes {
    pub upload_interval: Duration,
    pub local_delete_delay: Duration,
    pub delete_delay: Duration,
    pub catalog_interval: Duration,
}

/// The state of the store that is restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restore {
    /// A copy from this time after the first fault.
    Disaster(Duration),
    /// A copy from the time when everything is uploaded.
    Complete,
    /// The store itself at that time. The old cluster continues, and deletes records.
    TakeOver,
}

/// The part of a plan that uses an object store: the backup, and the restore from it.
pub struct TierPlan {
    pub restore: Restore,
    /// Whether [`EXPIRING`] has a retention time, instead of a size.
    pub expires_by_time: bool,
    pub has_store_faults: bool,
    /// Whether a node of the new cluster crashes during the restore.
    pub crashes_in_restore: bool,
}

impl TierPlan {
    pub fn drawn(args: &Args, chaos: Duration) -> Self {
        let rng = Rng::from_seed(args.seed).fork("plan of restore");
        let at = Duration::from_millis(between(&rng, 4_000, chaos.as_millis() as u64));
        let has_faults = args.mix.has(Part::Faults) || args.mix.has(Part::HalfFailures);
        let restores = [Restore::Disaster(at), Restore::Complete, Restore::TakeOver];
        Self {
            restore: restores[rng.below(3) as usize],
            expires_by_time: rng.chance(0.5),
            has_store_faults: rng.chance(0.8) && has_faults,
            crashes_in_restore: rng.chance(0.5) && has_faults,
        }
    }

    /// The topics of the first cluster that lose records, and their writers.
    pub fn losing(&self, args: &Args, usual: &Plan) -> Plan {
        let fixed = &usual.topics[0];
        let topic = |name: &str, partitions, replication: i16, configs: Configs| TopicPlan {
            name: name.to_owned(),
            partitions,
            replication: replication.min(fixed.replication),
            configs,
        };
        let with = |mut configs: Configs, key, value: &dyn ToString| {
            configs.push((key, value.to_string()));
            configs
        };
        let expiring = match self.expires_by_time {
            true => with(fixed.configs.clone(), "retention.ms", &(DAY_MS + 6_000)),
            false => with(fixed.configs.clone(), "retention.bytes", &RETENTION_BYTES),
        };
        let unclean = with(min_isr(1), "unclean.leader.election.enable", &true);
        let mut topics = vec![
            topic(TRIMMED, 1, 3, with(fixed.configs.clone(), "remote.storage.enable", &true)),
            topic(EXPIRING, 1, 3, expiring),
            topic(UNCLEAN, 3, 2, unclean.clone()),
            topic(CACHED, 2, 1, with(unclean, "write.caching", &true)),
        ];
        // A scenario begins when no partition has a problem.
        topics.retain(|topic| usual.scenarios.is_empty() || !is_lossy(&topic.name));
        let mut plan = usual.beside(&Rng::from_seed(args.seed).fork("losing"), is_losing, topics);
        plan.producers.truncate(1);
        plan.transactional[0].consumes = false;
        plan
    }

    /// The same cluster for the client that deletes and restores topics.
    pub fn undone(rng: &Rng, usual: &Plan) -> Plan {
        usual.beside(rng, is_undone, Vec::new())
    }

    /// The cluster into which the first one is restored.
    pub fn restored(rng: &Rng, first_node: NodeId) -> Plan {
        let nodes = if rng.chance(0.5) { 1 } else { 3 };
        let mut plan = Plan::drawn(rng, first_node..first_node + nodes, Some(Vec::new()));
        plan.add_store(rng);
        // The backup of a mirror's source has ACLs, and the checks read without a login.
        plan.settings += "\nauthorizer.class.name=";
        Plan { uses_topic: is_compared, ..plan }
    }
}

impl Plan {
    /// Adds a store, and more faults that lose local records.
    pub(super) fn add_tier(&mut self, rng: &Rng, mix: &Mix) {
        self.add_store(rng);
        self.committers = 1;
        if self.nodes > 1 && mix.has(Part::Faults) {
            if rng.chance(0.6) {
                self.add_faults(faults::unclean_election(rng, self.nodes, self.chaos));
            }
            if !self.wipes() && rng.chance(0.3) {
                let at = Duration::from_millis(rng.below(self.chaos.as_millis() as u64));
                self.add_faults(vec![(at, Fault::Wipe { node: between(rng, 1, self.nodes) })]);
            }
        }
    }

    /// Adapts the plan, so that records soon leave the disks. Objects are small in simulations, so few records suffice.
    pub(super) fn add_store(&mut self, rng: &Rng) {
        let millis = |from, to| Duration::from_millis(between(rng, from, to));
        self.tier = Some(TierTimes {
            upload_interval: millis(300, 3_000),
            local_delete_delay: millis(0, 2_000),
            delete_delay: millis(3_000, 6_000),
            catalog_interval: millis(500, 1_500),
        });
        for producer in &mut self.producers {
            producer.value_bytes_max = between(rng, 50, 300);
        }
        for client in &mut self.transactional {
            // The last markers are written before the logs are read.
            client.timeout = client.timeout.min(Duration::from_secs(3));
        }
        self.sizes.unflushed_bytes = between(rng, 30_000, 100_000) as usize;
        let local_retention = match rng.chance(0.5) {
            true => format!("ms={}", rng.below(1_500)),
            false => format!("bytes={}", rng.below(4_000)),
        };
        let _ = write!(
            self.settings,
            "\nremote.log.storage.url=s3://sim\n\
             remote.log.storage.access.key=sim\n\
             remote.log.storage.secret.key=sim\n\
             remote.log.storage.system.enable=true\n\
             remote.log.backup.enable=true\n\
             log.local.retention.{local_retention}\n\
             log.retention.check.interval.ms=300\n\
             log.roll.ms={}",
            between(rng, 500, 3_000)
        );
    }
}
