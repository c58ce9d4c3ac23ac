//! Reasons why partitions of a topic have no leader, lack in-sync replicas or reject records.

use std::collections::BTreeMap;

use chronik_client::Partition;

use super::{Finding, enumerate};
use crate::{
    min_isr::BelowMinIsr,
    replicas::Replica,
    units::{bytes, duration, plural},
};

/// What [`findings_of_partitions`] checks.
pub const PARTITION_CHECKS: &[&str] =
    &["leader", "in-sync replicas", "min.insync.replicas", "nodes and disks of the replicas"];

/// The reasons why partitions of a topic are impaired, the most urgent ones first.
///
/// `is_active` states whether a node is active. `replicas` can
/// contain the reports of nodes about their replicas of these partitions.
pub fn findings_of_partitions(
    topic: &str,
    partitions: &[Partition],
    below_min_isr: &BelowMinIsr,
    is_active: impl Fn(i32) -> bool,
    replicas: &BTreeMap<i32, Replica>,
) -> Vec<Finding> {
    let topic = Affected { topic };
    let reports = replicas;
    // Partitions without a leader, by the stopped nodes that could lead them.
    let mut offline: BTreeMap<Vec<i32>, Vec<i32>> = BTreeMap::new();
    // Partitions by the node that lacks records of them.
    let mut lacking: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
    for partition in partitions {
        let Partition { index, replicas, in_sync, leader, .. } = partition;
        if leader.is_none() {
            let eligible = if in_sync.is_empty() { replicas } else { in_sync };
            let stopped = eligible.iter().copied().filter(|node| !is_active(*node)).collect();
            offline.entry(stopped).or_default().push(*index);
            continue;
        }
        for node in replicas.iter().filter(|node| !in_sync.contains(node)) {
            lacking.entry(*node).or_default().push(*index);
        }
    }
    let mut findings: Vec<Finding> =
        offline.iter().map(|(stopped, partitions)| topic.offline(stopped, partitions)).collect();
    if !below_min_isr.partitions.is_empty() {
        findings.push(topic.rejecting(below_min_isr));
    }
    let lacking = lacking.iter();
    findings.extend(lacking.map(|(node, found)| match reports.get(node) {
        Some(report) if is_active(*node) => topic.reported(*node, found, report),
        _ => topic.lacking(*node, is_active(*node), found),
    }));
    findings
}

/// Sentences about partitions of a topic.
struct Affected<'t> {
    topic: &'t str,
}

impl Affected<'_> {
    /// One partition by its name, several by their number.
    fn name(&self, partitions: &[i32]) -> String {
        match partitions {
            [one] => format!("{}-{one}", self.topic),
            _ => plural(partitions.len(), "partition"),
        }
    }

    /// The names of several partitions.
    fn names(&self, partitions: &[i32]) -> Option<String> {
        let names = partitions.iter().map(|partition| format!("{}-{partition}", self.topic));
        (partitions.len() > 1).then(|| format!("These are {}.", enumerate(names)))
    }

    fn offline(&self, stopped: &[i32], partitions: &[i32]) -> Finding {
        let verb = if partitions.len() == 1 { "has" } else { "have" };
        let nodes = stopped.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        let reason = match stopped {
            [] => "although the nodes are active".to_owned(),
            [_] => format!("because node {nodes} is not active"),
            _ => format!("because nodes {nodes} are not active"),
        };
        let text = format!("{} {verb} no leader, {reason}.", self.name(partitions));
        let finding = Finding { evidence: self.names(partitions), ..Finding::new(text) };
        finding.command(&["cluster", if stopped.is_empty() { "health" } else { "status" }])
    }

    fn rejecting(&self, below: &BelowMinIsr) -> Finding {
        let BelowMinIsr { minimum, partitions } = below;
        let text = format!("Producers with acks=all cannot write to {}.", self.name(partitions));
        let limit = format!(
            "The effective min.insync.replicas is {minimum}, and fewer replicas are in sync."
        );
        Finding::new(text).evidence(limit)
    }

    fn lacking(&self, node: i32, is_active: bool, partitions: &[i32]) -> Finding {
        let name = self.name(partitions);
        let (replicas, are, lack) = match partitions {
            [_] => ("replica", "is", "lacks"),
            _ => ("replicas", "are", "lack"),
        };
        let text = match is_active {
            true => {
                format!("Node {node} is active, but its {replicas} of {name} still {lack} records.")
            }
            false => {
                format!("Node {node} is not active, so its {replicas} of {name} {are} not in sync.")
            }
        };
        let finding = Finding { evidence: self.names(partitions), ..Finding::new(text) };
        match partitions.first().filter(|_| is_active) {
            Some(first) => {
                finding.command(&["why", "partition", &format!("{}-{first}", self.topic)])
            }
            None => finding.command(&["cluster", "status"]),
        }
    }

    /// The replicas of an active node, by the report of the node.
    fn reported(&self, node: i32, partitions: &[i32], report: &Replica) -> Finding {
        let name = self.name(partitions);
        let replicas = if partitions.len() == 1 { "a replica" } else { "replicas" };
        match *report {
            Replica::Unreachable(ref reason) => {
                let text = format!("Node {node} is registered as active, but does not respond.");
                Finding::new(text).evidence(reason.clone()).command(&["doctor"])
            }
            Replica::Failed(ref directory) => {
                let text = format!("A disk of node {node} with {replicas} of {name} has failed.");
                Finding::new(text).evidence(format!("The log directory {directory} is offline."))
            }
            Replica::Stored { missing: ..=0, .. } => {
                let text = format!("Node {node} has received all records of {name}.");
                let evidence = "The logs have the same size. A node stays out of sync until its disk has written them, and while it is excluded for a slow disk.";
                Finding::new(text).evidence(evidence.to_owned())
            }
            Replica::Stored { missing, growth: Some(growth) } if growth <= -1.0 => {
                let time = duration((missing as f64 * 1000.0 / -growth) as i64);
                let missing = bytes(missing);
                let text =
                    format!("Node {node} lacks {missing} of {name} and needs {time} for them.");
                let rate = bytes(-growth as i64);
                Finding::new(text).evidence(format!("The difference shrinks by {rate}/s."))
            }
            Replica::Stored { missing, growth: None } => {
                Finding::new(format!("Node {node} lacks {} of {name}.", bytes(missing)))
            }
            Replica::Stored { missing, .. } => {
                let missing = bytes(missing);
                let text = format!("Node {node} lacks {missing} of {name} and does not catch up.");
                let reason = "The node responds, and no directory of it has failed. Check the speed of its disk, its network and log, and replication quotas.";
                Finding::new(text).evidence(reason.to_owned())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(partitions: &[(Option<i32>, &[i32])], min_in_sync: usize) -> Vec<String> {
        let partition = |(index, (leader, in_sync)): (i32, &(Option<i32>, &[i32]))| Partition {
            index,
            leader: *leader,
            replicas: vec![1, 2, 3],
            in_sync: in_sync.to_vec(),
            offline: Vec::new(),
        };
        let partitions: Vec<_> = (0..).zip(partitions).map(partition).collect();
        let found = findings_of_partitions(
            "t",
            &partitions,
            &BelowMinIsr::new(&partitions, |partition| min_in_sync.min(partition.replicas.len())),
            |node| node != 3,
            &BTreeMap::new(),
        );
        found.into_iter().map(|finding| finding.text).collect()
    }

    #[test]
    fn partitions_with_all_replicas_have_no_findings() {
        assert!(texts(&[(Some(1), &[1, 2, 3]), (Some(3), &[3, 2, 1])], 5).is_empty());
    }

    #[test]
    fn missing_replicas_are_found_by_node() {
        let expected = [
            "Producers with acks=all cannot write to t-1.",
            "Node 2 is active, but its replica of t-1 still lacks records.",
            "Node 3 is not active, so its replicas of 2 partitions are not in sync.",
        ];
        assert_eq!(texts(&[(Some(1), &[1, 2]), (Some(1), &[1])], 2), expected);
    }

    #[test]
    fn partitions_without_a_leader_are_first() {
        let expected = [
            "t-1 has no leader, although the nodes are active.",
            "2 partitions have no leader, because node 3 is not active.",
            "Node 3 is not active, so its replica of t-0 is not in sync.",
        ];
        let partitions: [(Option<i32>, &[i32]); 4] =
            [(Some(1), &[1, 2]), (None, &[1]), (None, &[3]), (None, &[])];
        assert_eq!(texts(&partitions, 1), expected);
    }

    #[test]
    fn a_single_replica_is_described_by_its_node() {
        let partition = Partition {
            index: 0,
            leader: Some(1),
            replicas: vec![1, 2],
            in_sync: vec![1],
            offline: Vec::new(),
        };
        let text = |report: Replica| {
            let reports = BTreeMap::from([(2, report)]);
            let partitions = std::slice::from_ref(&partition);
            findings_of_partitions("t", partitions, &BelowMinIsr::default(), |_| true, &reports)
                .remove(0)
                .text
        };
        let stored = |missing, growth| text(Replica::Stored { missing, growth });
        for (found, expected) in [
            (stored(2_000_000, Some(-1e6)), "Node 2 lacks 2.0 MB of t-0 and needs 2 s for them."),
            (stored(2_000_000, Some(1e6)), "Node 2 lacks 2.0 MB of t-0 and does not catch up."),
            (stored(2_000_000, None), "Node 2 lacks 2.0 MB of t-0."),
            (stored(0, None), "Node 2 has received all records of t-0."),
            (
                text(Replica::Failed("/a".into())),
                "A disk of node 2 with a replica of t-0 has failed.",
            ),
            (
                text(Replica::Unreachable(String::new())),
                "Node 2 is registered as active, but does not respond.",
            ),
        ] {
            assert_eq!(found, expected);
        }
    }
}
