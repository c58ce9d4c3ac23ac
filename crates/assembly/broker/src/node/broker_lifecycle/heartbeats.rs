//! Regular heartbeats of a registered broker, with what it knows about its own faults.
//!
//! **Invariants**
//! - A broker that reaches the controller, but is not reached by it, requests to be fenced: its image cannot follow.
//! - A fenced broker returns only when its image has what the controller had committed at an earlier heartbeat, with
//!   no gap of a session timeout since.

use std::sync::Arc;

use chronik_controller::BrokerHeartbeat;
use chronik_raft::Leadership;
use chronik_types::Offset;

use crate::node::broker_lifecycle::{HeartbeatError, Lifecycle};
use crate::{Broker, mutations};

impl Lifecycle {
    /// Sends heartbeats, and registers the broker again if necessary, until the controlled shutdown.
    pub async fn maintain_registration(self: Arc<Self>, broker: Arc<Broker>) {
        let mut retiring = self.retiring.subscribe();
        tokio::select! {
            biased;
            _ = retiring.wait_for(|retiring| *retiring) => {}
            () = self.send_heartbeats(&broker) => {}
        }
    }

    async fn send_heartbeats(&self, broker: &Broker) {
        let cluster = &self.options.cluster;
        let election = &self.options.election;
        let mut fenced = false;
        let mut leadership = self.metadata.leadership();
        // The offset that the image must reach; `None` while it is unknown.
        let mut required: Option<Offset> = None;
        let mut answered_at = self.env.clock.monotonic();
        // Consecutive answered heartbeats without a request from the leader of the quorum. Unlike a time, this does
        // not grow while the process is paused.
        let mut unreached: u32 = 0;
        loop {
            leadership = self.next_heartbeat(leadership).await;

            let disks = broker.disk_health();
            // A waiting disk delays those requests, and is reported as such.
            if self.metadata.has_leader_contact() || disks.waited > election.election_timeout_max {
                unreached = 0;
            }
            let is_unreached = cluster.heartbeat_interval * unreached
                + election.election_timeout_max
                >= cluster.session_timeout;
            let wants_fence =
                unreached > 1 && is_unreached && !mutations::lead_with_outdated_image();

            if self.env.clock.monotonic().since(answered_at) >= cluster.session_timeout {
                required = None;
            }
            let is_caught_up = required.is_some_and(|end| broker.committed.borrow().end() >= end);

            let sync = broker.sync_times.slowest();
            let sent = self.heartbeat(|plain| BrokerHeartbeat {
                is_caught_up,
                wants_fence,
                disk_stalled: disks.is_stalled(),
                disk_was_stalled: disks.was_stalled,
                sync_micros: sync.as_ref().and_then(|sync| sync.time.as_micros().try_into().ok()),
                disk_slow: sync.as_ref().is_some_and(|sync| sync.is_slow),
                ..plain
            });
            match sent.await {
                Ok((reply, end)) => {
                    answered_at = self.env.clock.monotonic();
                    broker.outdated_image.heartbeat_answered(answered_at, end);
                    // An offset stays required until the image has reached it.
                    if is_caught_up || required.is_none() {
                        required = Some(end);
                    }
                    unreached = unreached.saturating_add(1);

                    if reply.is_fenced != fenced {
                        fenced = reply.is_fenced;
                        tracing::info!(fenced, "broker state changed");
                        if wants_fence {
                            tracing::warn!(
                                "the controller does not reach this broker; check the \
                                 firewall for its incoming connections"
                            );
                        }
                    }
                }
                Err(HeartbeatError::Stale) => {
                    tracing::warn!("stale broker epoch; registering again");
                    if let Err(error) = self.join().await {
                        tracing::error!(%error, "failed to register again; restart this broker");
                    }
                }
                Err(error) => tracing::warn!(%error, "heartbeat failed"),
            }
        }
    }

    /// Waits until the next heartbeat is due: after the interval, or immediately for a new controller.
    /// Returns the quorum leadership at that time.
    async fn next_heartbeat(&self, last: Leadership) -> Leadership {
        let new_controller = async {
            let mut seen = last;
            loop {
                let now = self.metadata.leadership_changed(seen).await;
                if now == seen {
                    // The quorum on this node has stopped.
                    return std::future::pending().await;
                }
                if now.leader.is_some() {
                    return now;
                }
                seen = now;
            }
        };

        let every = self.options.cluster.heartbeat_interval;
        let elected = tokio::time::timeout(every, new_controller).await;
        elected.unwrap_or_else(|_| self.metadata.leadership())
    }
}
