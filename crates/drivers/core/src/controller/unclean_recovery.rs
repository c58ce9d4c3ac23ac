//! Unclean recovery: the leader of the metadata quorum compares the logs of partitions without a complete replica, and
//! has the best one elected.
//!
//! **Not here:** which partitions need it, and which log is the best (`unclean_recovery` in `chronik-controller`).

pub mod logs;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use chronik_controller::unclean_recovery::{LogExtent, Required};
use chronik_controller::{
    BestReplica, ElectLeaders, ElectionType, Request, Response, unclean_recovery as rules,
};
use chronik_metadata::MetadataImage;
use chronik_types::{BrokerEpoch, BrokerId, Monotonic, TopicId, TopicPartition};
use futures_util::future::join_all;
use parking_lot::Mutex;

use self::logs::LeaderlessPartitions;
use crate::Core;

/// The pause between two rounds.
const ROUND_INTERVAL: Duration = Duration::from_millis(250);
/// The time limit for the logs of a request, which can have to be opened, and for an election.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of partitions in a request.
const PARTITIONS_MAX: usize = 1_000;
/// The wait for further replicas if not all are required. Nodes that are started together do not become active at the
/// same time.
const GRACE_TIME: Duration = Duration::from_secs(2);

/// The state of unclean recovery that the list of problems shows.
#[derive(Default)]
pub struct UncleanRecovery {
    waiting: Mutex<Waiting>,
}

/// The partitions that have got no leader in the last round.
#[derive(Clone, Debug, Default)]
pub struct Waiting {
    /// With the nodes whose logs are missing.
    pub for_logs: WaitingPartitions,
    /// With the nodes whose committed records the best log lacks.
    pub for_operator: WaitingPartitions,
}

/// Partitions that wait for the same reason.
#[derive(Clone, Debug, Default)]
pub struct WaitingPartitions {
    pub partitions: usize,
    pub topics: BTreeSet<TopicId>,
    pub nodes: BTreeSet<BrokerId>,
}

impl WaitingPartitions {
    fn add(&mut self, tp: TopicPartition, nodes: &[BrokerId]) {
        self.partitions += 1;
        self.topics.insert(tp.topic_id);
        self.nodes.extend(nodes);
    }
}

impl UncleanRecovery {
    /// The waiting partitions. There are none unless this node leads the metadata quorum.
    pub fn waiting(&self) -> Waiting {
        self.waiting.lock().clone()
    }
}

/// The logs of one partition.
struct Comparison {
    logs: Vec<(BrokerId, LogExtent)>,
    /// The replicas that could be better.
    missing: Vec<BrokerId>,
    /// The replicas with committed records that `best` lacks.
    diverged: Vec<BrokerId>,
    best: Option<BestReplica>,
}

/// Runs for as long as the quorum on this node.
pub async fn run(core: Arc<Core>) {
    let metadata = &core.metadata;
    loop {
        let leadership = metadata.leadership();
        let next = tokio::select! {
            biased;
            next = metadata.leadership_changed(leadership) => next,
            () = recover_all(&core), if metadata.leads(leadership) => return,
        };
        *core.unclean_recovery.waiting.lock() = Waiting::default();
        if next == leadership {
            // The quorum has stopped on this node.
            return;
        }
    }
}

async fn recover_all(core: &Arc<Core>) {
    let mut committed = core.committed.clone();
    // For each partition that needs only some replicas: the time at which the first one responded.
    let mut responding = BTreeMap::new();
    loop {
        let image = committed.borrow_and_update().image.clone();
        let options = core.options.controller();
        let scanned = image.clone();
        let pending = chronik_env::blocking(move || rules::pending(&options, &scanned)).await;
        responding = round(core, &image, &pending, &responding).await;

        tokio::time::sleep(ROUND_INTERVAL).await;
        if pending.is_empty() && committed.changed().await.is_err() {
            return;
        }
    }
}

/// Elects the leaders that can be elected now. Returns the new value of `responding`.
async fn round(
    core: &Arc<Core>,
    image: &MetadataImage,
    pending: &[(TopicPartition, Required)],
    responding: &BTreeMap<TopicPartition, Monotonic>,
) -> BTreeMap<TopicPartition, Monotonic> {
    let mut waiting = Waiting::default();
    let mut still_responding = BTreeMap::new();
    for pending in pending.chunks(PARTITIONS_MAX) {
        let partitions: Vec<_> = pending.iter().map(|(tp, _)| *tp).collect();
        let comparisons = compare(core, image, &partitions).await;

        let now = core.now();
        let mut decided = Vec::new();
        for (&(tp, required), comparison) in pending.iter().zip(comparisons) {
            if required == Required::Responding && comparison.best.is_some() {
                still_responding.insert(tp, responding.get(&tp).copied().unwrap_or(now));
            }
            let has_waited =
                still_responding.get(&tp).is_some_and(|at| now.since(*at) >= GRACE_TIME);
            let Comparison { missing, diverged, .. } = &comparison;
            match required {
                Required::All if !diverged.is_empty() => waiting.for_operator.add(tp, diverged),
                Required::All if !missing.is_empty() => waiting.for_logs.add(tp, missing),
                // The grace time runs only where a replica has a claim, or the topic allows the loss of records.
                Required::Responding if !missing.is_empty() && !has_waited => {}
                Required::All | Required::Responding => decided.push(comparison),
            }
        }
        elect(core, image, &decided).await;
    }

    *core.unclean_recovery.waiting.lock() = waiting;
    still_responding
}

async fn elect(core: &Core, image: &MetadataImage, decided: &[Comparison]) {
    let named = decided.iter().filter_map(|comparison| {
        let best = comparison.best?;
        Some((image.topic(best.tp.topic_id)?.name.to_string(), best, comparison))
    });
    let named: Vec<_> = named.collect();
    if named.is_empty() {
        return;
    }

    let partitions = named.iter().map(|(topic, best, _)| (topic.clone(), vec![best.tp.partition]));
    let request = Request::ElectLeaders(ElectLeaders {
        election: ElectionType::Recovery,
        partitions: Some(partitions.collect()),
        best: named.iter().map(|(_, best, _)| *best).collect(),
    });

    // The controller elects a replica only if its broker epoch and the leader epoch are still those of the compared
    // log. The next round repeats an election that has failed.
    match core.controller.send(request, core.after(TIMEOUT)).await {
        Ok(Response::ElectLeaders(results)) => {
            for ((topic, best, comparison), election) in named.iter().zip(results) {
                if election.result.is_ok() {
                    log_election(image, topic, best, comparison);
                }
            }
        }
        other => {
            tracing::warn!(response = ?other, "failed to elect the replicas with the best logs")
        }
    }
}

/// Warns of an elected replica that had no claim in `image`.
fn log_election(image: &MetadataImage, topic: &str, best: &BestReplica, comparison: &Comparison) {
    let Comparison { logs, missing, .. } = comparison;
    let partition = best.tp.partition;
    let leader = best.broker_id;
    let has_claim = image
        .partition(best.tp)
        .is_some_and(|state| state.isr.contains(&leader) || state.elr().contains(&leader));

    if !best.is_complete {
        tracing::warn!(
            topic, partition, %leader, ?logs, ?missing,
            "no replica was known to be complete; elected the one with the best log"
        );
    } else if !has_claim {
        tracing::warn!(
            topic, partition, %leader, ?logs, ?missing,
            "elected a replica with more records than the last in-sync one has after its crash"
        );
    }
}

/// For an unclean election by an operator: the best replicas that respond, of the named partitions or of all.
pub async fn best_replicas(
    core: &Arc<Core>,
    named: Option<&[(String, Vec<i32>)]>,
) -> Vec<BestReplica> {
    let image = core.image();

    let mut partitions = requested(&image, named);
    partitions.retain(|tp| image.partition(*tp).is_some_and(|state| !state.has_leader()));

    let mut best = Vec::new();
    for partitions in partitions.chunks(PARTITIONS_MAX) {
        let comparisons = compare(core, &image, partitions).await;
        best.extend(comparisons.into_iter().filter_map(|comparison| comparison.best));
    }
    best
}

/// For an unclean election by an operator who names the leader: makes `node` the only candidate of each partition.
pub fn replicas_on(
    image: &MetadataImage,
    named: Option<&[(String, Vec<i32>)]>,
    node: BrokerId,
) -> Vec<BestReplica> {
    let broker_epoch = image.broker(node).map_or(BrokerEpoch::NONE, |broker| broker.epoch);
    let candidate = |tp| {
        let leader_epoch = image.partition(tp)?.leader_epoch;
        Some(BestReplica { tp, leader_epoch, broker_id: node, broker_epoch, is_complete: false })
    };
    requested(image, named).into_iter().filter_map(candidate).collect()
}

/// The named partitions, or all.
fn requested(image: &MetadataImage, named: Option<&[(String, Vec<i32>)]>) -> Vec<TopicPartition> {
    let mut partitions = Vec::new();
    if let Some(named) = named {
        for (name, numbers) in named {
            let Some(topic) = image.topic_named(name) else { continue };
            for &partition in numbers {
                partitions.push(TopicPartition { topic_id: topic.id, partition });
            }
        }
    } else {
        for (topic, partition, _) in image.partitions() {
            partitions.push(TopicPartition { topic_id: topic.id, partition });
        }
    }
    partitions
}

/// Requests the logs of these partitions from their active replicas. Returns a comparison for each.
async fn compare(
    core: &Arc<Core>,
    image: &MetadataImage,
    partitions: &[TopicPartition],
) -> Vec<Comparison> {
    let mut requests: BTreeMap<BrokerId, LeaderlessPartitions> = BTreeMap::new();
    for (tp, state) in partitions.iter().filter_map(|tp| Some((*tp, image.partition(*tp)?))) {
        for replica in state.replicas.iter().filter(|replica| image.is_active(**replica)) {
            requests.entry(*replica).or_default().push((tp, state.leader_epoch));
        }
    }

    let deadline = core.after(TIMEOUT);
    let calls =
        requests.iter().map(|(node, asked)| logs::request(core, *node, asked.clone(), deadline));
    let responses = join_all(calls).await;

    let mut reported = BTreeMap::new();
    for ((node, asked), response) in requests.iter().zip(responses) {
        let Some(response) = response else { continue };
        // Another incarnation of the broker can have other logs.
        let epoch = image.broker(*node).map(|registration| registration.epoch);
        if Some(response.broker_epoch) != epoch {
            continue;
        }
        for ((tp, _), log) in asked.iter().zip(response.logs) {
            if let Some(log) = log {
                reported.insert((*tp, *node), log);
            }
        }
    }
    partitions.iter().map(|tp| comparison(image, *tp, &reported)).collect()
}

fn comparison(
    image: &MetadataImage,
    tp: TopicPartition,
    reported: &BTreeMap<(TopicPartition, BrokerId), LogExtent>,
) -> Comparison {
    let mut logs = Vec::new();
    let mut missing = Vec::new();
    let state = image.partition(tp);
    for replica in state.into_iter().flat_map(|state| rules::possible_holders(image, state)) {
        match reported.get(&(tp, replica)) {
            Some(log) => logs.push((replica, log.clone())),
            None => missing.push(replica),
        }
    }

    let best = rules::choose(image, tp, &logs);
    let diverged = best.map_or_else(Vec::new, |best| rules::diverged_from(image, &best, &logs));
    Comparison { logs, missing, diverged, best }
}
