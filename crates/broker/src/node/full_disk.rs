//! A node with a full disk hands over the leadership of the metadata quorum, while its journal still has room
//! for the metadata that this takes.
//!
//! **Not here:** the partitions of the node, which the controller moves after a heartbeat (`full_disk` in
//! `chronik-controller`).

use std::sync::Arc;
use std::time::Duration;

use chronik_raft::TransferError;

use crate::Broker;

/// Interval between checks of the disk, on the leader only.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Wait after a transfer. The image does not show the disks of nodes that are only controllers, so the
/// leadership can return.
const TRANSFER_BACKOFF: Duration = Duration::from_secs(60);

/// Runs for as long as the quorum on this node.
pub(super) async fn leave_quorum_leadership(broker: Arc<Broker>) {
    let metadata = &broker.metadata;
    loop {
        let leadership = metadata.leadership();
        if !metadata.leads(leadership) {
            if metadata.leadership_changed(leadership).await == leadership {
                return;
            }
            continue;
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
        if broker.storage.full_disk().is_none() {
            continue;
        }
        let has_space =
            |id| metadata.image().broker(id).is_none_or(|other| other.accepts_records());
        let timeout = broker.options.election.election_timeout_max;
        match metadata
            .transfer_leadership(has_space, broker.env.clock.monotonic().after(timeout))
            .await
        {
            Ok(()) => {
                tracing::info!("disk is full; transferred the leadership of the metadata quorum");
                tokio::time::sleep(TRANSFER_BACKOFF).await;
            }
            Err(TransferError::NoEligibleVoter) => {}
            Err(error) => {
                tracing::debug!(%error, "disk is full, but this node still leads the metadata quorum")
            }
        }
    }
}
