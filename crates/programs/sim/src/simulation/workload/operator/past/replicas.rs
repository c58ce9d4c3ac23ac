//! Moves of all replicas, with the requests of `chronik cluster drain` and `chronik topic alter -r`.

use super::Past;
use crate::checkers::Checked;
use crate::simulation::history::NodeId;
use crate::simulation::workload::assignments::{self, Assignment};
use crate::simulation::workload::deadline::Deadline;

impl Past {
    /// Gives each partition its full replication on these running nodes, or all of them if they are too few.
    pub(super) async fn move_replicas_to(&mut self, nodes: &[NodeId]) {
        let nodes = self.operator.shuffled(nodes.to_vec());
        if self.request_moves(&nodes).await.is_err() {
            self.interrupt(&nodes).await;
        }

        let deadline = Deadline::new(format_args!("the replicas do not move to {nodes:?}"));
        while let Err(reason) = self.request_moves(&nodes).await {
            deadline.wait(reason).await;
        }
    }

    /// Succeeds if no partition needs a move, and all replicas are in sync.
    async fn request_moves(&mut self, nodes: &[NodeId]) -> Checked {
        let replication = self.plan.cluster.replication().min(nodes.len());
        let is_placed = |current: &Assignment| {
            current.replicas.len() == replication
                && current.replicas.iter().all(|node| nodes.contains(node))
        };

        let cluster = &mut self.operator.cluster;
        let listed = assignments::list(cluster, nodes[0]).await?;
        for current in listed.iter().filter(|current| !is_placed(current)) {
            // Existing replicas come first, so a repeated request has the same nodes.
            let mut target = nodes.to_vec();
            target.rotate_left(current.partition as usize % nodes.len());
            target.sort_by_key(|node| !current.replicas.contains(node));
            assignments::reassign(cluster, nodes[0], current, Some(&target[..replication])).await;
        }

        self.check_partitions(nodes, |current| is_placed(current) && current.is_in_sync()).await
    }

    pub(super) async fn wait_until_in_sync(&mut self) {
        let members = self.members.clone();
        let deadline = Deadline::new("the replicas are not in sync");
        while let Err(reason) = self.check_partitions(&members, Assignment::is_in_sync).await {
            deadline.wait(reason).await;
        }
    }

    /// Whether all partitions are as expected in the metadata of each of these nodes.
    async fn check_partitions(
        &mut self,
        nodes: &[NodeId],
        is_expected: impl Fn(&Assignment) -> bool,
    ) -> Checked {
        for node in nodes {
            let listed = assignments::list(&mut self.operator.cluster, *node).await?;
            if let Some(current) = listed.iter().find(|current| !is_expected(current)) {
                return Err(format!("node {node} reports {current:?}"));
            }
        }
        Ok(())
    }
}
