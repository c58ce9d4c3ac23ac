//! Producer IDs, from blocks that the controller allocates.
//!
//! **Invariants**
//! - An ID is assigned only once: the controller commits the allocation of a block before the broker uses
//!   it, and a restarted broker requests a new block.
//! - Once the cluster counts in a range of its own, the rest of an earlier block is discarded.

use std::ops::Range;
use std::time::Duration;

use chronik_types::{ErrorCode, ProducerId};
use tokio::sync::Mutex;

use crate::Broker;

/// Time limit for the allocation of a block.
const BLOCK_TIMEOUT: Duration = Duration::from_secs(10);

/// The remaining IDs of the block that the controller allocated to this broker.
#[derive(Default)]
pub(crate) struct ProducerIds {
    block: Mutex<Range<i64>>,
}

impl ProducerIds {
    pub async fn next(&self, broker: &Broker) -> Result<ProducerId, ErrorCode> {
        let mut block = self.block.lock().await;
        if block.is_empty() {
            let deadline = broker.after(BLOCK_TIMEOUT);
            *block = broker.controller.allocate_producer_ids(&broker.options, deadline).await?;
        }
        block.next().map(ProducerId).ok_or(ErrorCode::CoordinatorNotAvailable)
    }
}
