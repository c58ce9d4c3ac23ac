//! The signs of slow disks that clients can see: the problem `disk_slow`, the leaders and the in-sync sets.

use std::time::Duration;

use chronik_protocol::messages::{
    DescribeClusterRequest, MetadataRequest, MetadataResponsePartition,
};

use crate::simulation::cluster::Cluster;
use crate::simulation::history::NodeId;

const METADATA_VERSION: i16 = 13;
const DESCRIBE_CLUSTER_VERSION: i16 = 2;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// The words with which `disk_slow` reports an exclusion. The scenarios wait for them, so a change is noticed.
const EXCLUDED_TEXT: &str = "is excluded from";

/// What an active broker reports about its own disks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskReport {
    Normal,
    Slow,
    Excluded,
}

/// `None` if the broker does not respond or is not active.
pub async fn disk_report(cluster: &mut Cluster, node: NodeId) -> Option<DiskReport> {
    let request = DescribeClusterRequest { include_problems: true, ..Default::default() };
    let own_disk = format!("disk of node {node} ");
    let report =
        cluster.ask(node, (DESCRIBE_CLUSTER_VERSION, REQUEST_TIMEOUT), &request, |response| {
            let mut slow_disks = response.problems.iter().filter(|one| one.kind == "disk_slow");
            let report = match slow_disks.find(|one| one.text.contains(&own_disk)) {
                Some(problem) if problem.text.contains(EXCLUDED_TEXT) => DiskReport::Excluded,
                Some(_) => DiskReport::Slow,
                None => DiskReport::Normal,
            };
            let is_active = response.brokers.iter().any(|broker| broker.broker_id == node as i32);
            (is_active && response.has_problem_list).then_some(report)
        });
    report.await.flatten()
}

/// Whether a node reports that the metadata quorum has no leader.
pub async fn reports_no_quorum(cluster: &mut Cluster, node: NodeId) -> bool {
    let request = DescribeClusterRequest { include_problems: true, ..Default::default() };
    let reported =
        cluster.ask(node, (DESCRIBE_CLUSTER_VERSION, REQUEST_TIMEOUT), &request, |response| {
            response.problems.iter().any(|problem| problem.kind == "no_quorum")
        });
    reported.await == Some(true)
}

/// Whether each partition with three replicas is as expected in the metadata of `observer`. Internal topics count too.
pub async fn check_partitions(
    cluster: &mut Cluster,
    observer: NodeId,
    is_expected: impl Fn(&MetadataResponsePartition) -> bool,
) -> Result<(), String> {
    let request = MetadataRequest { topics: None, ..Default::default() };
    let checked =
        cluster.ask(observer, (METADATA_VERSION, REQUEST_TIMEOUT), &request, |response| {
            for topic in &response.topics {
                let mut replicated =
                    topic.partitions.iter().filter(|one| one.replica_nodes.len() == 3);
                if let Some(partition) = replicated.find(|one| !is_expected(one)) {
                    return Err(format!(
                        "{}-{} has the leader {} and the in-sync set {:?}",
                        topic.name.as_deref().unwrap_or_default(),
                        partition.partition_index,
                        partition.leader_id,
                        partition.isr_nodes
                    ));
                }
            }
            Ok(())
        });
    checked.await.unwrap_or_else(|| Err(format!("node {observer} does not respond")))
}

pub fn is_in_sync(partition: &MetadataResponsePartition, node: NodeId) -> bool {
    partition.isr_nodes.contains(&(node as i32))
}
