//! Requests that read and change the replicas of partitions, also those of internal topics.

use std::time::Duration;

use chronik_protocol::messages::{
    AlterPartitionReassignmentsRequest, MetadataRequest, MetadataResponse, ReassignablePartition,
    ReassignableTopic,
};
use chronik_types::ErrorCode;

use super::note;
use crate::simulation::cluster::Cluster;
use crate::simulation::history::NodeId;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// The replicas of a partition, with those that a reassignment adds or removes.
#[derive(Clone, Debug)]
pub struct Assignment {
    pub topic: String,
    pub partition: i32,
    pub replicas: Vec<NodeId>,
    pub isr: Vec<NodeId>,
}

impl Assignment {
    pub fn is_in_sync(&self) -> bool {
        self.isr.len() == self.replicas.len()
    }
}

/// All partitions that a node knows.
pub async fn list(cluster: &mut Cluster, node: NodeId) -> Result<Vec<Assignment>, String> {
    const VERSION: i16 = 13;
    let request = MetadataRequest { topics: None, ..MetadataRequest::default() };
    let listed = cluster.ask(node, (VERSION, REQUEST_TIMEOUT), &request, |it| assignments_in(&it));
    listed.await.ok_or_else(|| format!("node {node} does not respond"))
}

fn assignments_in(response: &MetadataResponse<'_>) -> Vec<Assignment> {
    let mut assignments = Vec::new();
    for topic in &response.topics {
        assignments.extend(topic.partitions.iter().map(|partition| Assignment {
            topic: topic.name.as_deref().unwrap_or_default().to_owned(),
            partition: partition.partition_index,
            replicas: partition.replica_nodes.iter().map(|node| *node as NodeId).collect(),
            isr: partition.isr_nodes.iter().map(|node| *node as NodeId).collect(),
        }));
    }
    assignments
}

/// Requests new replicas at `node`, or without a target the cancellation. Returns whether this has succeeded.
pub async fn reassign(
    cluster: &mut Cluster,
    node: NodeId,
    current: &Assignment,
    target: Option<&[NodeId]>,
) -> bool {
    const VERSION: i16 = 1;
    let request = AlterPartitionReassignmentsRequest {
        timeout_ms: REQUEST_TIMEOUT.as_millis() as i32 - 500,
        allow_replication_factor_change: true,
        topics: vec![ReassignableTopic {
            name: current.topic.as_str().into(),
            partitions: vec![ReassignablePartition {
                partition_index: current.partition,
                replicas: target.map(|nodes| nodes.iter().map(|node| *node as i32).collect()),
            }],
        }],
    };

    let code = cluster.ask(node, (VERSION, REQUEST_TIMEOUT), &request, |it| {
        it.responses.first().map_or(it.error_code, |topic| topic.partitions[0].error_code)
    });
    let code = code.await.and_then(ErrorCode::from_code);
    note("reassign", format_args!("{current:?} to {target:?} at {node}: {code:?}"));
    code == Some(ErrorCode::None)
}
