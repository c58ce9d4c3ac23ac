//! Leader check before a response that makes a consumer give up its position.
//!
//! A leader that is cut off from the other nodes does not learn that it was replaced. An offset or an epoch beyond its log
//! can then be valid at the new leader, and OFFSET_OUT_OF_RANGE would make the consumer skip or repeat records. So would
//! its outdated end offset, with which clients such as sarama check a position before their first fetch.

use std::time::Duration;

use chronik_core::Core;
use chronik_core::partition::Partition;
use chronik_types::{LeaderEpoch, TopicPartition};
use tokio::sync::OnceCell;

/// The other partitions of the request wait this long while the controller or a replica does not respond.
const TIMEOUT: Duration = Duration::from_secs(1);

/// The check for one request, which asks the controller at most once.
#[derive(Default)]
pub(super) struct LeaderCheck {
    has_caught_up: OnceCell<bool>,
}

impl LeaderCheck {
    /// Whether this broker certainly was the leader of `partition` at some time after the request arrived.
    pub async fn confirms(&self, core: &Core, partition: &Partition) -> bool {
        if !partition.is_leader() {
            return false;
        }
        // No other broker can have the records of an only replica.
        if core.image().partition(partition.tp).is_some_and(|state| state.replicas.len() == 1) {
            return true;
        }

        // Only the controller knows of an unclean election. But it can be this node, or be cut off together with it, and its
        // lease does not exclude a successor.
        self.controller_confirms(core, partition.tp, partition.leader_epoch()).await
            && core.confirm_leadership(partition, TIMEOUT).await
    }

    /// Whether no successor can have records after the end of this broker's log. Many requests ask for that end, so recent
    /// contacts are enough here.
    pub async fn confirms_end(&self, core: &Core, topic: &str, index: i32) -> bool {
        if core.has_recent_heartbeat() {
            return true;
        }

        let image = core.image();
        let Some(topic) = image.topic_named(topic) else { return false };
        let tp = TopicPartition { topic_id: topic.id, partition: index };
        let Some(state) = image.partition(tp) else { return false };

        // The loss of the quorum alone does not replace a leader. An unclean election can choose any replica.
        if state.replicas.iter().all(|id| *id == core.options.node_id || core.is_confirmed_by(*id))
        {
            return true;
        }
        self.controller_confirms(core, tp, state.leader_epoch).await
    }

    /// Whether this broker leads in `epoch` according to the metadata that is committed now.
    async fn controller_confirms(
        &self,
        core: &Core,
        tp: TopicPartition,
        epoch: LeaderEpoch,
    ) -> bool {
        let catch_up = async || core.controller.catch_up(core.after(TIMEOUT)).await.is_ok();
        let has_caught_up = *self.has_caught_up.get_or_init(catch_up).await;

        let image = core.image();
        let is_unchanged = image.partition(tp).is_some_and(|state| {
            state.leader == core.options.node_id && state.leader_epoch == epoch
        });
        has_caught_up && is_unchanged
    }
}
