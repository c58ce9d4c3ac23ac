//! Changes of topics while one of three nodes is stopped in order, as in a rolling restart.

use chronik_types::ErrorCode;

use super::Past;
use crate::simulation::history::NodeId;
use crate::simulation::plan::past::OLD_TOPIC;
use crate::simulation::plan::{TopicPlan, min_isr};
use crate::simulation::workload::deadline::Deadline;
use crate::simulation::workload::operator::{NAME, probes};
use crate::simulation::workload::{admin, assignments};

const NEW_TOPIC: &str = "created-in-restart";

impl Past {
    pub(super) async fn change_topics_during_restart(&mut self) {
        let stopped = self.any_member();
        self.operator.stop(stopped).await;

        if self.operator.rng.chance(0.5) {
            self.write_during_copy_to(stopped).await;
        }
        self.create_topic().await;
        self.add_partition().await;

        self.operator.start(&[stopped]).await;
        self.move_replicas_to(&self.members.clone()).await;
    }

    /// Creates a topic that needs a replica on the stopped node, and writes to it.
    async fn create_topic(&mut self) {
        let stage = &self.operator.stage;
        let cluster = &mut self.operator.cluster;
        let name = NEW_TOPIC.to_owned();
        let topic = TopicPlan { name, partitions: 1, replication: 3, configs: min_isr(2) };

        let deadline = Deadline::new("a topic with three replicas is not created");
        let mut response = None;
        let tp = loop {
            response = admin::send_creation(cluster, NAME, &topic).await.or(response);
            cluster.refresh_from_all().await;
            match cluster.partition_of(NEW_TOPIC) {
                Some(tp) => break tp,
                None => deadline.wait(format!("{response:?}")).await,
            }
        };

        admin::note_created(stage, tp.topic_id.0, &topic);
        probes::write_succeeds(stage, cluster, tp).await;
    }

    async fn add_partition(&mut self) {
        let deadline = Deadline::new("a partition with three replicas is not added");
        loop {
            match admin::add_second_partition(&mut self.operator.cluster, NAME, NEW_TOPIC).await {
                // The second code follows an attempt that has succeeded without a response.
                Some(ErrorCode::None | ErrorCode::InvalidPartitions) => return,
                other => deadline.wait(format!("{other:?}")).await,
            }
        }
    }

    /// A partition with one replica and `min.insync.replicas=2` accepts writes while it waits for its second replica.
    async fn write_during_copy_to(&mut self, stopped: NodeId) {
        let leader = self.members_without(stopped)[0];
        self.reassign_first_partition(&[leader]).await;
        self.reassign_first_partition(&[leader, stopped]).await;

        let cluster = &mut self.operator.cluster;
        cluster.refresh_from_all().await;
        let tp = cluster.partition_of(OLD_TOPIC).expect("the old topic is known");
        probes::write_succeeds(&self.operator.stage, cluster, tp).await;
    }

    /// Returns when the first of the new replicas knows them.
    async fn reassign_first_partition(&mut self, target: &[NodeId]) {
        let cluster = &mut self.operator.cluster;
        let deadline = Deadline::new(format_args!("the replicas do not become {target:?}"));
        loop {
            let listed = assignments::list(cluster, target[0]).await.unwrap_or_default();
            let first = listed.iter().find(|it| it.topic == OLD_TOPIC && it.partition == 0);
            if let Some(current) = first {
                if current.replicas == target {
                    return;
                }
                assignments::reassign(cluster, target[0], current, Some(target)).await;
            }
            deadline.wait(format!("{first:?}")).await;
        }
    }
}
