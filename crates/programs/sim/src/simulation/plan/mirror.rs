//! Plan of a mirror: further topics and clients in the first cluster, which is the source, and a target that copies them.

use std::fmt::Write as _;
use std::time::Duration;

use chronik_env::Rng;
use chronik_types::Acks;

use super::{Configs, Part, Plan, ProducerPlan, TopicPlan, between, compacted, min_isr};
use crate::simulation::args::Args;
use crate::simulation::faults::{self, Fault};

/// A topic that keeps all records. Groups commit offsets for it.
pub const FIXED: &str = "mirrored-fixed-0";
pub const COMPACTED: &str = "mirrored-compacted";
/// A topic with DeleteRecords and new partitions.
pub const TRIMMED: &str = "mirrored-trimmed";
/// A topic whose records are all older than its retention time.
pub const EXPIRING: &str = "mirrored-expiring";
/// A topic that is deleted and created again.
pub const RECREATED: &str = "mirrored-recreated";
/// A topic with two replicas and unclean elections.
pub const UNCLEAN: &str = "mirrored-unclean";

/// The topics that the mirror includes.
pub const PATTERN: &str = "mirrored-.*";

const HOUR_MS: u64 = 3_600_000;

/// Whether a topic matches [`PATTERN`].
pub fn is_mirrored(topic: &str) -> bool {
    topic.starts_with("mirrored-")
}

/// The kind of the cutover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cutover {
    /// The clients of the source stop, and the mirror is promoted.
    Promotion,
    /// The source loses power, and stays down until the failover is complete.
    Disaster,
    /// A failover while the source and its clients continue.
    Failover,
}

/// Times count from the first fault.
pub struct MirrorPlan {
    pub created_at: Duration,
    pub cutover_at: Duration,
    pub cutover: Cutover,
    /// 0 for no limit.
    pub max_bytes_per_second: i64,
    /// Whether the source removes tombstones and markers during the run.
    pub purges: bool,
    /// Whether the source applies the retention time during the run.
    pub expires: bool,
    pub recreates: bool,
    /// Whether a node of the target crashes while topics are stopping.
    pub crashes_in_cutover: bool,
    /// The time from which the source refuses to list its ACLs for a while.
    pub denial_at: Option<Duration>,
}

impl MirrorPlan {
    /// Adds the settings of a source and the faults of both clusters to `usual`. Returns the plans of the clients of the
    /// source, of the target and of the mirror.
    pub fn drawn(args: &Args, usual: &mut Plan) -> (Plan, Plan, Self) {
        let rng = Rng::from_seed(args.seed).fork("plan of mirror");
        let millis = |from, to| Duration::from_millis(between(&rng, from, to));
        let chaos = usual.chaos;
        let has_faults = args.mix.has(Part::Faults);
        let has_scenarios = !usual.scenarios.is_empty();
        let checks_retention = usual.tier.is_some() || usual.has_damage;
        // A scenario needs a healthy majority.
        let worst = if has_scenarios { Cutover::Failover } else { Cutover::Disaster };
        let cutovers = [Cutover::Promotion, Cutover::Promotion, Cutover::Failover, worst];
        let mirror = Self {
            created_at: millis(0, 4_000),
            cutover_at: millis(5_000, chaos.as_millis() as u64),
            cutover: cutovers[rng.below(4) as usize],
            max_bytes_per_second: if rng.chance(0.2) {
                between(&rng, 20_000, 60_000) as i64
            } else {
                0
            },
            purges: rng.chance(0.5),
            expires: rng.chance(0.5) || checks_retention,
            recreates: rng.chance(0.5),
            crashes_in_cutover: rng.chance(0.5) && has_faults,
            denial_at: rng.chance(0.4).then(|| millis(4_000, 10_000)),
        };
        let nodes = args.nodes.unwrap_or(if rng.chance(0.3) { 1 } else { 3 });
        let ids = usual.node_ids().end..usual.node_ids().end + nodes;
        let mut target = Plan::drawn(&rng.fork("target"), ids, Some(Vec::new()));
        target.disk = usual.disk;
        if has_faults {
            target.add_faults(faults::script(&rng.fork("faults"), target.node_ids(), 1, chaos));
            usual.add_faults(target.script.clone());
            let ids = [usual.node_ids(), target.node_ids()];
            usual.add_faults(faults::between_clusters(&rng.fork("links"), ids, chaos));
            if usual.nodes > 1 && rng.chance(0.5) {
                usual.add_faults(faults::unclean_election(&rng, usual.nodes, chaos));
            }
        }
        // The protection against lost tombstones compares times of both clusters.
        usual
            .script
            .retain(|(_, fault)| !(mirror.purges && matches!(fault, Fault::ClockJump { .. })));
        if usual.tier.is_some() && rng.chance(0.5) {
            target.add_store(&rng.fork("store"));
        }
        if !checks_retention {
            let check_ms = if mirror.expires { between(&rng, 1_000, 8_000) } else { HOUR_MS };
            let _ = write!(usual.settings, "\nlog.retention.check.interval.ms={check_ms}");
        }
        add_settings(usual, "log.retention.ms=-1\nallow.everyone.if.no.acl.found=true");
        // With this default, the target would delete all records of the workload.
        let retention = format!("log.retention.ms={HOUR_MS}\nlog.retention.check.interval.ms=500");
        add_settings(&mut target, &(retention + "\nsuper.users=User:ANONYMOUS"));
        let mut topics = mirror.topics(&rng, usual.replication() as u64);
        // A scenario begins when no partition has a problem.
        topics.retain(|topic| !(has_scenarios && topic.name == UNCLEAN));
        let source = with_clients(usual, &rng.fork("clients of the source"), topics);
        let mut target = with_clients(&target, &rng.fork("clients of the target"), Vec::new());
        target.transactional[0].consumes = false;
        (source, target, mirror)
    }

    fn topics(&self, rng: &Rng, replication: u64) -> Vec<TopicPlan> {
        let topic = |name: &str, partitions, configs: Configs| TopicPlan {
            name: name.to_owned(),
            partitions,
            replication: replication as i16,
            configs,
        };
        let mut compaction = compacted(rng);
        compaction.retain(|(key, _)| *key != "delete.retention.ms");
        if self.purges {
            compaction.push(("delete.retention.ms", between(rng, 1_000, 6_000).to_string()));
        }
        let retention =
            vec![("retention.ms", HOUR_MS.to_string()), ("segment.ms", "1000".to_owned())];
        let mut topics = vec![
            topic(FIXED, 2, Configs::new()),
            topic(COMPACTED, 1, compaction),
            topic(TRIMMED, 1, Configs::new()),
            topic(EXPIRING, 1, retention),
            topic(RECREATED, 1, Configs::new()),
        ];
        if replication > 1 {
            let unclean = vec![("unclean.leader.election.enable", "true".to_owned())];
            topics.push(TopicPlan {
                replication: 2,
                ..topic(UNCLEAN, 3, [min_isr(1), unclean].concat())
            });
        }
        topics
    }
}

/// The clients of the mirrored topics of a cluster.
fn with_clients(cluster: &Plan, rng: &Rng, topics: Vec<TopicPlan>) -> Plan {
    let producer = |(acks, idempotent)| ProducerPlan {
        acks,
        idempotent,
        pause: Duration::from_millis(between(rng, 20, 80)),
        records_max: between(rng, 1, 8),
        value_bytes_max: between(rng, 0, 300),
    };
    let producers =
        [(Acks::All, true), (Acks::All, true), (Acks::Leader, false)].map(producer).into();
    Plan { producers, ..cluster.beside(rng, is_mirrored, topics) }
}

/// Adds these lines, and those that both clusters have.
fn add_settings(plan: &mut Plan, lines: &str) {
    let _ = write!(
        plan.settings,
        "\n{lines}\ndefault.replication.factor={}\nmin.insync.replicas={}\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        plan.nodes.min(3),
        plan.nodes.min(2)
    );
}
