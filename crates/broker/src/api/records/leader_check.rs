//! Leader check before a response that makes a consumer give up its position.
//!
//! A leader that is cut off from the other nodes does not learn that it was replaced. An offset or an epoch beyond its log
//! can then be valid at the new leader, and OFFSET_OUT_OF_RANGE would make the consumer skip or repeat records.

use std::time::Duration;

use chronik_core::Core;
use chronik_core::partition::Partition;
use tokio::sync::OnceCell;

/// The other partitions of the request wait this long while the controller does not respond.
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

        let catch_up = async || core.controller.catch_up(core.after(TIMEOUT)).await.is_ok();
        let has_caught_up = *self.has_caught_up.get_or_init(catch_up).await;

        let image = core.image();
        let is_unchanged = image.partition(partition.tp).is_some_and(|state| {
            state.leader == core.options.node_id && state.leader_epoch == partition.leader_epoch()
        });
        has_caught_up && is_unchanged
    }
}
