//! Diagnosis: the list of problems that follows from the reports of the nodes and the image. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chronik_core::problem::{Problem, Severity, by_count, name_nodes};
use chronik_metadata::{DefaultMinIsr, MetadataImage};
use chronik_types::internal_topics::TRANSACTION_STATE;
use chronik_types::{BrokerId, Timestamp};

use super::kinds::{
    DIRECTORY_OFFLINE, DISK_FULL, DISK_SLOW, DISK_STALLED, HANGING_TRANSACTION, MIXED_VERSIONS,
    NETWORK_PARTITION, NO_QUORUM, NODE_DOWN, NODE_INACTIVE,
};
use super::partitions;
use super::report::NodeReport;
use crate::mutations;

/// A node that has responded for this long must also have responded to the last check of every other node.
const SETTLED: Duration = Duration::from_secs(5);
/// The maximum number of failing connections that a sentence names.
const LINKS_MAX: usize = 5;

/// The result of a request for the report of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    Report(NodeReport),
    Silent,
}

/// What is known of a node.
#[derive(Clone, Debug)]
pub struct Contact {
    pub response: Response,
    /// For how long the node has been responding, or silent.
    pub unchanged_for: Duration,
}

/// The input of the diagnosis.
pub struct Evidence<'e> {
    pub now: Timestamp,
    /// The node that collected the evidence.
    pub observer: BrokerId,
    /// All voters and registered brokers, and the observer.
    pub contacts: &'e BTreeMap<BrokerId, Contact>,
    pub voters: &'e BTreeSet<BrokerId>,
    pub image: &'e MetadataImage,
    /// [`partitions::are_in_sync`] of `image`, which the caller keeps while the image does not change.
    pub is_in_sync: bool,
    /// The problem of an uneven `image`, which the caller keeps likewise.
    pub uneven: Option<&'e Problem>,
    /// [`super::durability::problems`] of `image`, likewise.
    pub durability: &'e [Problem],
    pub min_isr: DefaultMinIsr,
}

/// The problems: the most urgent causes first, each followed by its consequences.
pub fn diagnose(evidence: &Evidence<'_>) -> Vec<Problem> {
    let is_down = |node: &BrokerId| evidence.is_silent(*node) && evidence.witness(*node).is_none();
    let down: BTreeSet<_> = evidence.contacts.keys().copied().filter(is_down).collect();
    let mut problems = Vec::from_iter(nodes_down(&down));
    problems.extend(network_partition(evidence, &down));

    let mut reported = BTreeSet::new();
    let faults = evidence.reports().flat_map(|(_, report)| &report.faults);
    problems.extend(faults.filter(|fault| reported.insert(&fault.id)).cloned());

    let has_quorum = has_quorum(evidence);
    if !has_quorum {
        add_no_quorum(&mut problems, evidence.voters);
    }
    let inactive = inactive_nodes(evidence, &down, &problems);
    problems.extend(inactive);
    for (problem, missing) in partitions::problems(evidence, &down, has_quorum) {
        problems.push(Problem { cause: cause_among(&problems, &missing), ..problem });
    }
    blame_coordinators(&mut problems);
    // These block no coordinator, so they must not hide the remedy for a transaction.
    problems.extend_from_slice(evidence.durability);

    if down.is_empty()
        && let Some(uneven) = evidence.uneven
    {
        problems.push(uneven.clone());
    }
    problems.extend(mixed_versions(evidence));

    // All nodes show the earliest start that any of them knows.
    for problem in &mut problems {
        let starts = evidence.reports().flat_map(|(_, report)| &report.starts);
        let starts = starts.filter(|start| start.id == problem.id).map(|start| start.since_ms);
        problem.since_ms = starts.chain(problem.since_ms).chain([evidence.now.0]).min();
    }
    ordered(problems)
}

impl Evidence<'_> {
    fn reports(&self) -> impl Iterator<Item = (BrokerId, &NodeReport)> {
        self.contacts.iter().filter_map(|(node, contact)| match &contact.response {
            Response::Report(report) => Some((*node, report)),
            Response::Silent => None,
        })
    }

    fn is_silent(&self, node: BrokerId) -> bool {
        self.contacts.get(&node).is_none_or(|contact| contact.response == Response::Silent)
    }

    /// The report of a node that has reached `silent` since the observer cannot.
    fn witness(&self, silent: BrokerId) -> Option<&NodeReport> {
        let silent_for = self.contacts.get(&silent)?.unchanged_for;
        self.reports().map(|(_, report)| report).find(|report| {
            report.reached.contains(&silent.0)
                && Duration::from_millis(report.check_age_ms) < silent_for
        })
    }
}

fn add_no_quorum(problems: &mut Vec<Problem>, voters: &BTreeSet<BrokerId>) {
    // A node cannot be replaced without a quorum.
    for problem in problems.iter_mut().filter(|problem| problem.is(&NODE_DOWN)) {
        problem.remedy = format!("Start the missing nodes. {}", NO_QUORUM.remedy);
    }

    let text =
        "The metadata quorum has no leader, so topics, leaders and in-sync replicas cannot change.";
    let cause = cause_among(problems, voters);
    problems.push(Problem { cause, ..Problem::new(&NO_QUORUM, text.to_owned()) });
}

fn nodes_down(down: &BTreeSet<BrokerId>) -> Option<Problem> {
    if down.is_empty() {
        return None;
    }
    let text = format!("{} {} not respond.", subject(down), by_count(down.len(), "does", "do"));
    Some(Problem::new(&NODE_DOWN, text).nodes(down.iter().copied()))
}

/// The nodes at the start of a sentence.
fn subject(nodes: &BTreeSet<BrokerId>) -> String {
    name_nodes(nodes).replacen('n', "N", 1)
}

/// Pairs of running nodes of which one does not reach the other. The sentence has no direction, because a connection
/// needs both.
fn network_partition(evidence: &Evidence<'_>, down: &BTreeSet<BrokerId>) -> Option<Problem> {
    let has_been_running = |node: &BrokerId| {
        evidence.contacts.get(node).is_some_and(|contact| match contact.response {
            Response::Silent => !down.contains(node),
            _ => contact.unchanged_for >= SETTLED,
        })
    };
    let mut links = BTreeSet::new();
    for (from, report) in evidence.reports() {
        // The last check of a node that was paused is old.
        if from == evidence.observer || has_been_running(&from) {
            let silent = report.silent.iter().copied().map(BrokerId).filter(has_been_running);
            links.extend(silent.map(|to| (from.min(to), from.max(to))));
        }
    }
    if links.is_empty() {
        return None;
    }

    let named = links.iter().take(LINKS_MAX).map(|(a, b)| format!("between nodes {a} and {b}"));
    let named = named.collect::<Vec<_>>().join(", ");
    let others = if links.len() > LINKS_MAX { ", and between others" } else { "" };
    let text = format!("The network fails {named}{others}, although the nodes run.");
    let nodes: BTreeSet<_> = links.iter().flat_map(|(a, b)| [*a, *b]).collect();
    Some(Problem::new(&NETWORK_PARTITION, text).nodes(nodes))
}

fn has_quorum(evidence: &Evidence<'_>) -> bool {
    evidence.contacts.iter().any(|(node, contact)| match &contact.response {
        Response::Report(report) if mutations::healthy_without_lease() => {
            report.leader == Some(node.0)
        }
        Response::Report(report) => report.has_lease,
        Response::Silent => {
            evidence.witness(*node).is_some_and(|report| report.lease_holder == Some(node.0))
        }
    })
}

/// Brokers that run, but are fenced or shutting down.
fn inactive_nodes(
    evidence: &Evidence<'_>,
    down: &BTreeSet<BrokerId>,
    problems: &[Problem],
) -> Option<Problem> {
    let inactive = evidence.image.brokers().filter(|broker| !broker.is_active());
    let nodes: BTreeSet<_> =
        inactive.map(|broker| broker.id).filter(|node| !down.contains(node)).collect();
    if nodes.is_empty() {
        return None;
    }

    let verbs = by_count(nodes.len(), "runs, but is", "run, but are");
    let text = format!("{} {verbs} not active in the cluster.", subject(&nodes));
    let cause = cause_among(problems, &nodes);
    let problem = Problem { cause, ..Problem::new(&NODE_INACTIVE, text) };
    Some(problem.nodes(nodes))
}

/// Transactions wait while their coordinators cannot write. They must not be aborted then, because they can be committed.
fn blame_coordinators(problems: &mut [Problem]) {
    let topic = format!("topic/{TRANSACTION_STATE}");
    let is_blocking = |problem: &&Problem| {
        problem.severity() == Severity::Bad && problem.objects.contains(&topic)
    };
    let cause = problems.iter().find(is_blocking).map(Problem::root);
    for problem in problems.iter_mut().filter(|problem| problem.is(&HANGING_TRANSACTION)) {
        problem.cause.clone_from(&cause);
    }
}

fn mixed_versions(evidence: &Evidence<'_>) -> Option<Problem> {
    let mut versions: BTreeMap<&str, BTreeSet<BrokerId>> = BTreeMap::new();
    for (node, report) in evidence.reports() {
        versions.entry(&report.version).or_default().insert(node);
    }
    if versions.len() < 2 {
        return None;
    }

    let parts =
        versions.iter().map(|(version, nodes)| format!("{version} on {}", name_nodes(nodes)));
    let text =
        format!("The nodes run different versions: {}.", parts.collect::<Vec<_>>().join("; "));

    let numbers = |version: &str| -> Vec<u32> {
        version.split('.').map(|part| part.parse().unwrap_or(0)).collect()
    };
    let newest = versions.keys().copied().max_by_key(|version| numbers(version))?;
    versions.remove(newest);
    let outdated: BTreeSet<_> = versions.into_values().flatten().collect();
    Some(Problem::new(&MIXED_VERSIONS, text).nodes(outdated))
}

/// The ID of the problem that explains why one of `nodes` does not do its work.
fn cause_among(problems: &[Problem], nodes: &BTreeSet<BrokerId>) -> Option<String> {
    let causes = [
        NODE_DOWN,
        DIRECTORY_OFFLINE,
        DISK_STALLED,
        DISK_FULL,
        NETWORK_PARTITION,
        NODE_INACTIVE,
        DISK_SLOW,
    ];
    let cause = causes.iter().find_map(|kind| {
        let mut of_kind = problems.iter().filter(|problem| problem.is(kind));
        of_kind.find(|problem| problem.affected_nodes().any(|node| nodes.contains(&node)))
    })?;
    Some(cause.root())
}

/// Puts each cause before its consequences, and sorts these groups by their most severe problem.
fn ordered(problems: Vec<Problem>) -> Vec<Problem> {
    let ids: BTreeSet<_> = problems.iter().map(|problem| problem.id.clone()).collect();
    let has_cause = |problem: &Problem| problem.cause.as_ref().is_some_and(|id| ids.contains(id));
    let (consequences, causes): (Vec<_>, Vec<_>) = problems.into_iter().partition(has_cause);

    let mut groups: Vec<Vec<Problem>> = Vec::new();
    for cause in causes {
        let id = Some(cause.id.clone());
        let mut group = vec![cause];
        group.extend(consequences.iter().filter(|problem| problem.cause == id).cloned());
        groups.push(group);
    }
    groups.sort_by_key(|group| group.iter().map(|problem| problem.severity().rank()).min());
    groups.concat()
}
