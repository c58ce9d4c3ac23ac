//! Plan of a run with an object store: the usual cluster with a backup, topics that lose records, and a restore.

use std::fmt::Write as _;
use std::time::Duration;

use chronik_env::Rng;

use super::{Configs, Plan, TopicPlan, between, compacted, min_isr, transactional};
use crate::simulation::args::Args;
use crate::simulation::faults::{self, Fault};

/// A topic with DeleteRecords. Transactions begin in it.
pub const TRIMMED: &str = "fixed-trimmed";
/// A topic with a total retention.
pub const EXPIRING: &str = "expiring";
/// A topic with two replicas and unclean elections.
pub const UNCLEAN: &str = "unclean";
/// A topic with one replica and `write.caching`.
pub const CACHED: &str = "cached";
/// `retention.bytes` of [`EXPIRING`], unless it has a retention time.
pub const RETENTION_BYTES: i64 = 10_000;
/// The age of a new record; see `trace::wall`.
const DAY_MS: u64 = 86_400_000;

/// Whether a topic can lose acknowledged records that are not uploaded.
pub fn is_lossy(topic: &str) -> bool {
    [UNCLEAN, CACHED].contains(&topic)
}

/// Whether the usual clients must not see a topic, because their checks expect all records.
fn loses_records(topic: &str) -> bool {
    [TRIMMED, EXPIRING].contains(&topic) || is_lossy(topic)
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

/// See the module.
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
        let restores = [Restore::Disaster(at), Restore::Complete, Restore::TakeOver];
        Self {
            restore: restores[rng.below(3) as usize],
            expires_by_time: rng.chance(0.5),
            has_store_faults: rng.chance(0.8) && !args.calm,
            crashes_in_restore: rng.chance(0.5) && !args.calm,
        }
    }

    /// The first cluster with its usual clients, and all faults of its nodes.
    pub fn cluster(args: &Args) -> Plan {
        let rng = Rng::from_seed(args.seed).fork("plan of tier");
        let groups = Some(args.groups.clone().unwrap_or_default());
        let mut plan = Plan::drawn(&Args { groups, ..args.clone() }).with_store(&rng);
        plan.uses_topic = |name| !loses_records(name);
        // A dead letter has no token.
        plan.groups.queue.has_dead_letters = false;
        plan.committers = 1;
        plan.admins.retain(|admin| !admin.is_fast);
        plan.admins.iter_mut().for_each(|admin| admin.topics_max = 3);
        plan.topics.retain(|topic| topic.name == "fixed-0");
        plan.topics[0].partitions = 2;
        plan.topics.push(TopicPlan {
            name: "compacted".to_owned(),
            partitions: 1,
            configs: [plan.topics[0].configs.clone(), compacted(&rng)].concat(),
            ..plan.topics[0].clone()
        });
        if plan.nodes > 1 && !args.calm {
            if rng.chance(0.6) {
                plan.script.extend(faults::unclean_election(&rng, plan.nodes, plan.chaos));
            }
            if !plan.wipes() && rng.chance(0.3) {
                let at = Duration::from_millis(rng.below(plan.chaos.as_millis() as u64));
                plan.script.push((at, Fault::Wipe { node: between(&rng, 1, plan.nodes) }));
                plan.voter_changes = false;
            }
            plan.script.sort_by_key(|(at, _)| *at);
        }
        plan
    }

    /// The topics of the first cluster that lose records, and their writers.
    pub fn losing(&self, args: &Args) -> Plan {
        let mut plan = Plan { uses_topic: loses_records, ..Self::cluster(args) };
        let fixed = plan.topics[0].clone();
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
        plan.topics = vec![
            topic(TRIMMED, 1, 3, with(fixed.configs.clone(), "remote.storage.enable", &true)),
            topic(EXPIRING, 1, 3, expiring),
            topic(UNCLEAN, 3, 2, unclean.clone()),
            topic(CACHED, 2, 1, with(unclean, "write.caching", &true)),
        ];
        plan.producers.truncate(1);
        plan.transactional.truncate(1);
        plan.transactional[0].consumes = false;
        plan.groups.kinds.clear();
        plan
    }

    /// The cluster into which the first one is restored.
    pub fn restored(args: &Args, first: &Plan) -> Plan {
        let rng = Rng::from_seed(args.seed).fork("plan of restored cluster");
        let nodes = Some(if rng.chance(0.5) { 1 } else { 3 });
        let args = Args {
            seed: rng.u64(),
            nodes,
            groups: Some(Vec::new()),
            calm: true,
            ..Args::default()
        };
        Plan { first_node: first.node_ids().end, ..Plan::drawn(&args).with_store(&rng) }
    }
}

impl Plan {
    /// Adapts the plan, so that records soon leave the disks. Objects are small in simulations, so few records suffice.
    fn with_store(mut self, rng: &Rng) -> Self {
        let millis = |from, to| Duration::from_millis(between(rng, from, to));
        self.tier = Some(TierTimes {
            upload_interval: millis(300, 3_000),
            local_delete_delay: millis(0, 2_000),
            delete_delay: millis(3_000, 6_000),
            catalog_interval: millis(500, 1_500),
        });
        self.producers.truncate(3);
        for producer in &mut self.producers {
            producer.pause = millis(30, 100);
            producer.records_max = between(rng, 1, 8);
            producer.value_bytes_max = between(rng, 50, 300);
        }
        while self.transactional.is_empty() {
            self.transactional.extend(transactional(rng).pop());
        }
        for client in &mut self.transactional {
            client.pause += Duration::from_millis(50);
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
        self
    }
}
