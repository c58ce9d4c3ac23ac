//! Plan of a run with two clusters: a source, and a target with a mirror of it.

use std::fmt::Write as _;
use std::time::Duration;

use chronik_env::Rng;
use chronik_types::Acks;

use super::{Configs, Plan, ProducerPlan, TopicPlan, between, compacted, min_isr, transactional};
use crate::simulation::args::Args;
use crate::simulation::faults::{self, Fault};

/// A topic that keeps all records. Groups commit offsets for it.
pub const FIXED: &str = "fixed-0";
pub const COMPACTED: &str = "compacted";
/// A topic with DeleteRecords and new partitions.
pub const TRIMMED: &str = "trimmed";
/// A topic whose records are all older than its retention time.
pub const EXPIRING: &str = "expiring";
/// A topic that is deleted and created again.
pub const RECREATED: &str = "recreated";
/// A topic with two replicas and unclean elections.
pub const UNCLEAN: &str = "unclean";

const HOUR_MS: u64 = 3_600_000;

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
    /// The plans of the source, the target and the mirror. That of the source has all faults.
    pub fn drawn(args: &Args) -> (Plan, Plan, Self) {
        let rng = Rng::from_seed(args.seed).fork("plan of mirror");
        let millis = |from, to| Duration::from_millis(between(&rng, from, to));
        let chaos = millis(12_000, 25_000);
        let cutovers =
            [Cutover::Promotion, Cutover::Promotion, Cutover::Disaster, Cutover::Failover];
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
            expires: rng.chance(0.5),
            recreates: rng.chance(0.5),
            crashes_in_cutover: rng.chance(0.5) && !args.calm,
            denial_at: rng.chance(0.4).then(|| millis(4_000, 10_000)),
        };
        let mut source = cluster(args, &rng.fork("source"), 1, chaos);
        let mut target = cluster(args, &rng.fork("target"), 1 + source.nodes, chaos);
        source.topics = mirror.topics(&rng, source.replication() as u64);
        let check_ms = if mirror.expires { between(&rng, 1_000, 8_000) } else { HOUR_MS };
        let _ = write!(
            source.settings,
            "\nlog.retention.ms=-1\nlog.retention.check.interval.ms={check_ms}\n\
             allow.everyone.if.no.acl.found=true"
        );
        // With this default, the target would delete all records of the workload.
        let _ = write!(
            target.settings,
            "\nlog.retention.ms={HOUR_MS}\nlog.retention.check.interval.ms=500\n\
             super.users=User:ANONYMOUS"
        );
        target.disk = source.disk;
        target.transactional.iter_mut().for_each(|client| client.consumes = false);
        if !args.calm {
            let ids = [source.node_ids(), target.node_ids()];
            source.script.extend(faults::between_clusters(&rng.fork("links"), ids, chaos));
            if source.nodes > 1 && rng.chance(0.5) {
                source.script.extend(faults::unclean_election(&rng, source.nodes, chaos));
            }
        }
        source.script.extend(target.script.iter().cloned());
        // The protection against lost tombstones compares times of both clusters.
        source
            .script
            .retain(|(_, fault)| !(mirror.purges && matches!(fault, Fault::ClockJump { .. })));
        source.script.sort_by_key(|(at, _)| *at);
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

/// A cluster without topics, with producers, a transactional client and its own faults.
fn cluster(args: &Args, rng: &Rng, first_node: u64, chaos: Duration) -> Plan {
    let nodes = args.nodes.unwrap_or(if rng.chance(0.3) { 1 } else { 3 });
    let groups = Some(Vec::new());
    let drawn = Args { seed: rng.u64(), nodes: Some(nodes), groups, calm: true, ..args.clone() };
    let mut plan =
        Plan { first_node, chaos, client_hosts: 1, topics: Vec::new(), ..Plan::drawn(&drawn) };
    if !args.calm {
        plan.script = faults::script(&rng.fork("faults"), plan.node_ids(), 1, chaos);
    }
    let producer = |(acks, idempotent)| ProducerPlan {
        acks,
        idempotent,
        pause: Duration::from_millis(between(rng, 20, 80)),
        records_max: between(rng, 1, 8),
        value_bytes_max: between(rng, 0, 300),
    };
    plan.producers =
        [(Acks::All, true), (Acks::All, true), (Acks::Leader, false)].map(producer).into();
    plan.transactional.truncate(1);
    while plan.transactional.is_empty() {
        plan.transactional.extend(transactional(rng).pop());
    }
    plan.transactional[0].pause += Duration::from_millis(30);
    let _ = write!(
        plan.settings,
        "\ndefault.replication.factor={}\nmin.insync.replicas={}\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        nodes.min(3),
        nodes.min(2)
    );
    plan
}
