//! Controlled shutdown: transfers the partition leaderships of this broker, then the quorum leadership.
//!
//! **Invariants**
//! - The shutdown has a time limit, because acknowledged data is on disk.
//! - A broker waits for the controller only while the running voters can elect one. Without an active
//!   controller, it waits only while another broker is active. When the whole cluster stops, the last brokers
//!   do not wait.
//! - The quorum leadership is transferred to a node that is not stopping.

use std::time::Duration;

use chronik_controller::BrokerHeartbeat;
use chronik_metadata::MetadataImage;
use chronik_raft::{DepartedVoters, TransferError};
use chronik_types::{BrokerId, LeaderEpoch, Monotonic};

use crate::node::broker_lifecycle::Lifecycle;
use crate::node::incarnations;
use crate::node::start::primary_dir;

/// The longest wait for the note of a stop.
const NOTE_TIMEOUT: Duration = Duration::from_secs(1);
/// Interval between heartbeats that request the shutdown.
const SHUTDOWN_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Interval between checks whether a controller can still respond.
const CONTROLLER_CHECK_INTERVAL: Duration = Duration::from_millis(50);

impl Lifecycle {
    /// Transfers the leaderships of this broker to other nodes. Stops at `deadline`.
    pub async fn retire(&self, deadline: Monotonic) {
        self.retiring.send_replace(true);
        if self.has_controller(&DepartedVoters::default()) {
            let left = deadline.since(self.env.clock.monotonic());
            tokio::select! {
                biased;
                () = self.shutdown_permitted() => {}
                reason = self.controller_lost() => {
                    tracing::info!(reason, "shutting down without the controller");
                }
                () = tokio::time::sleep(left) => {
                    tracing::warn!("timed out waiting for the controller to transfer partition leaderships");
                }
            }
        }
        self.transfer_quorum_leadership(deadline).await;
    }

    /// Completes when the controller permits the shutdown, or the request fails.
    async fn shutdown_permitted(&self) {
        self.note_stop().await;
        loop {
            match self.heartbeat(|plain| BrokerHeartbeat { wants_shutdown: true, ..plain }).await {
                Ok((reply, _)) if reply.should_shut_down => return,
                Ok(_) => tokio::time::sleep(SHUTDOWN_POLL_INTERVAL).await,
                Err(error) => {
                    tracing::warn!(%error, "controlled shutdown failed");
                    return;
                }
            }
        }
    }

    /// A full or hanging disk must not keep the leaderships here. Without the note, only a stop that also ends
    /// uncleanly is taken for a loss.
    async fn note_stop(&self) {
        let env = self.env.clone();
        let dir = primary_dir(&self.options).to_owned();
        let note = chronik_env::blocking(move || incarnations::note_stop(&env, &dir));
        let noted = tokio::time::timeout(NOTE_TIMEOUT, note).await;
        if let Err(error) = noted.unwrap_or_else(|elapsed| Err(elapsed.into())) {
            tracing::warn!(%error, "cannot note the stop in the data directory");
        }
    }

    /// Completes when no controller can respond any more. Returns the reason.
    async fn controller_lost(&self) -> &'static str {
        let mut departed = DepartedVoters::default();
        loop {
            tokio::time::sleep(CONTROLLER_CHECK_INTERVAL).await;
            self.metadata.detect_departed_voters(&mut departed).await;
            if !self.metadata.has_quorum_without(&departed) {
                return "too few voters are running to elect a controller";
            }
            let me = self.options.node_id;
            if !self.has_controller(&departed)
                && !has_other_active_broker(&self.metadata.image(), me)
            {
                return "no controller, and no other active broker";
            }
        }
    }

    /// Whether there is an active controller that can respond.
    fn has_controller(&self, departed: &DepartedVoters) -> bool {
        let leadership = self.metadata.leadership();
        let registered = self.controller.broker_epoch().borrow().is_some();
        let leads = self.metadata.leads(leadership);
        let lease = *self.metadata.lease().borrow();
        registered
            && leadership.leader.is_some_and(|leader| !departed.contains(leader))
            && (!leads || lease.held)
    }

    async fn transfer_quorum_leadership(&self, deadline: Monotonic) {
        let leadership = self.metadata.leadership();
        let leads = self.metadata.leads(leadership);
        let me = self.options.node_id;
        let members = self.metadata.members();
        let others_vote = members.iter().any(|member| member.voter && member.node_id != me);
        if !leads || !others_vote {
            return;
        }
        // After this time the other voters elect a leader without the transfer.
        let election = self.env.clock.monotonic().after(self.options.election.election_timeout_max);
        let can_lead = |id| can_lead(&self.metadata.image(), id);
        match self.metadata.transfer_leadership(can_lead, deadline.min(election)).await {
            Ok(()) => {}
            Err(TransferError::NoEligibleVoter) => {
                tracing::info!("no other voter can lead the metadata quorum");
                return;
            }
            Err(error) => {
                tracing::warn!(%error, "failed to transfer the leadership of the metadata quorum");
            }
        }

        // Slow disks elect a successor after the time limit of the transfer.
        self.follow_successor(leadership.epoch, deadline).await;
    }

    /// While requests of clients are in flight, waits for the first entry of a leader after `own_epoch`. They need the
    /// entries of that leader, which cannot connect to this node after its listeners have closed.
    async fn follow_successor(&self, own_epoch: LeaderEpoch, deadline: Monotonic) {
        let left = deadline.since(self.env.clock.monotonic());
        let mut committed = self.metadata.committed();
        tokio::select! {
            biased;
            () = self.controller.client_requests_ended() => {}
            _ = committed.wait_for(|committed| committed.activated > Some(own_epoch)) => {}
            _ = self.controller_lost() => {}
            () = tokio::time::sleep(left) => {}
        }
    }
}

/// Whether the image lists the voter as active. It does not contain voters that are not brokers.
fn can_lead(image: &MetadataImage, voter: BrokerId) -> bool {
    image.broker(voter).is_none_or(|broker| broker.is_active())
}

/// Whether a broker other than `me` is active.
fn has_other_active_broker(image: &MetadataImage, me: BrokerId) -> bool {
    image.brokers().any(|broker| broker.id != me && broker.is_active())
}
