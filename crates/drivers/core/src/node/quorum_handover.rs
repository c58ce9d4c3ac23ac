//! Handover of the metadata quorum by a leader that runs, but has a fault: a full, stalled or slow disk, or
//! connections that other nodes cannot open.
//!
//! **Not here:** the partitions of the node, which the controller moves after a heartbeat (`disk_faults` in
//! `chronik-controller`).

use std::sync::Arc;
use std::time::Duration;

use chronik_metadata::DiskSpeed;
use chronik_raft::{MetadataNode, TransferError};
use chronik_types::Monotonic;

use crate::Core;
use crate::node::disk_watch::STALL_TIME;

/// Interval between checks of the disks, on the leader only.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Wait after a transfer. The image does not show the disks of nodes that are only controllers, so the
/// leadership can return.
const TRANSFER_BACKOFF: Duration = Duration::from_secs(60);
/// The heartbeat intervals in which a leader with a stalled disk hands over its partitions. It does that first: it
/// cannot store its next vote, so it can send no heartbeats after the transfer.
const HEARTBEATS_FIRST: u32 = 3;

/// Runs for as long as the quorum on this node. With a full disk, the journal still has room for the metadata that
/// a transfer takes.
pub async fn after_disk_faults(core: Arc<Core>) {
    let metadata = &core.metadata;
    let options = &core.options;
    let stall_time = STALL_TIME + options.cluster.heartbeat_interval * HEARTBEATS_FIRST;
    loop {
        let leadership = metadata.leadership();
        if !metadata.leads(leadership) {
            if metadata.leadership_changed(leadership).await == leadership {
                return;
            }
            continue;
        }

        tokio::time::sleep(CHECK_INTERVAL).await;
        let fault = if core.storage.is_full() {
            "disk is full"
        } else if core.disk_health().waited >= stall_time {
            "disk does not complete writes"
        } else if core.disk_speed() == DiskSpeed::Excluded {
            "disk is slow"
        } else {
            continue;
        };

        let deadline = core.after(options.election.election_timeout_max);
        if transfer(metadata, fault, deadline).await {
            tokio::time::sleep(TRANSFER_BACKOFF).await;
        }
    }
}

/// Transfers the leadership to a voter without a known fault. Returns whether this node no longer leads.
pub(crate) async fn transfer(metadata: &MetadataNode, fault: &str, deadline: Monotonic) -> bool {
    let can_lead = |id| metadata.image().broker(id).is_none_or(|other| other.accepts_records());
    let transferred = metadata.transfer_leadership(can_lead, deadline).await;
    match &transferred {
        Ok(()) => tracing::info!("{fault}; transferred the leadership of the metadata quorum"),
        Err(TransferError::NoEligibleVoter) => {}
        Err(error) => {
            tracing::debug!(%error, "{fault}, but this node still leads the metadata quorum");
        }
    }
    transferred.is_ok()
}
