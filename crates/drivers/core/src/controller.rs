//! Controller runtime: one task that handles requests, proposes records and sends responses.
//!
//! ```text
//! send ─┬─► queue ─► handle (speculative image) ─► batch ─► propose ─┬─► synced here ─► response
//!       │     ▲                                                      └─► applied ─────► response
//!       └─────┼──► queue of another node (`forwarding`)
//!             └─── requests that other nodes forward
//! ```
//!
//! **Invariants**
//! - Only this task proposes metadata records. It does so only while this node leads and after the first
//!   entry of its term is applied; the speculative image starts there.
//! - While the active controller has no leader lease, it handles no requests. They wait in the queue, in
//!   order, until it has the lease again or they time out.
//! - A response is sent when the changes it depends on are committed and applied on this node. With
//!   `metadata.acks=leader`, the response to a topic change is sent after the sync on this node, if the
//!   leader gate is open; the metadata that clients read from this node then already includes the change.
//! - A rejected proposal invalidates all later ones. The controller is activated again when the outcome
//!   of all proposals is known.
//! - The number of entries in flight is limited; further requests wait in the queue or time out.
//!
//! **Not here:** decisions (`chronik-controller`) and the replication of entries (`chronik-raft`).

pub(crate) mod active;
pub mod auto_create;
pub mod client;
pub mod forwarding;
pub(crate) mod pending_responses;
pub mod quorum_relay;
pub(crate) mod request_batcher;
pub mod unclean_recovery;

use std::time::Duration;

use chronik_config::BootstrapUser;
use chronik_controller::{
    Bootstrap, Context, Controller, MigrationRefusal, Request, ScramChange, initial_features,
};
use chronik_env::Env;
use chronik_log::Volume;
use chronik_metadata::MetadataImage;
use chronik_peer::{Peers, Suspicions};
use chronik_raft::{Leadership, MetadataNode};
use chronik_security::sasl::{ScramCredential, base_36, salt_password};
use chronik_types::{LeaderEpoch, Uuid};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;

use crate::controller::active::{ActiveController, Deactivation};
use crate::controller::forwarding::{AuthorizedRequest, ForwardOutcome};
use crate::metrics::cluster::ClusterMetrics;
use crate::mutations;
use crate::node::options::Options;

pub use client::{ControllerError, ControllerHandle, RETRY_BACKOFF, code_of};

/// The maximum number of requests in the queue.
const QUEUE_MAX: usize = 4_096;

/// A request in the queue of the controller. If `outcome` is dropped, it is unknown whether the request
/// was carried out.
struct QueuedRequest {
    request: AuthorizedRequest,
    outcome: oneshot::Sender<ForwardOutcome>,
}

/// Starts the task of the controller.
pub fn start(
    env: Env,
    metadata: MetadataNode,
    peers: Peers,
    storage: Volume,
    cluster_id: Uuid,
    options: &Options,
    metrics: ClusterMetrics,
) -> (ControllerHandle, JoinHandle<()>) {
    let (sender, queue) = mpsc::channel(QUEUE_MAX);
    let (acknowledged, acknowledged_receiver) = watch::channel(None);
    let handle =
        ControllerHandle::new(env.clone(), metadata.clone(), peers, sender, acknowledged_receiver);
    let lease = options.election.election_timeout_max;
    let runtime = ControllerRuntime {
        controller: Controller::new(options.controller(), metadata.image()),
        suspicions: metadata.suspicions(),
        env,
        metadata,
        storage,
        cluster_id,
        bootstrap_users: options.bootstrap_users.clone(),
        queue,
        acknowledged,
        lease_time: lease,
        backlog_age_max: options.cluster.leader_ack_max_lag.min(lease),
        metrics,
        logged_epoch: None,
    };
    (handle, tokio::spawn(runtime.run()))
}

/// A controller handle for tests: `handle` returns the outcome, or `None` if it is unknown.
#[doc(hidden)]
pub fn handled_by(
    env: Env,
    metadata: MetadataNode,
    peers: Peers,
    handle: impl Fn(AuthorizedRequest) -> Option<ForwardOutcome> + Send + 'static,
) -> ControllerHandle {
    let (sender, mut queue) = mpsc::channel::<QueuedRequest>(QUEUE_MAX);
    tokio::spawn(async move {
        while let Some(queued) = queue.recv().await {
            if let Some(outcome) = handle(queued.request) {
                let _ = queued.outcome.send(outcome);
            }
        }
    });
    ControllerHandle::new(env, metadata, peers, sender, watch::channel(None).1)
}

/// The state of the controller task, which is kept from one activation to the next.
struct ControllerRuntime {
    env: Env,
    metadata: MetadataNode,
    controller: Controller,
    /// The volume of the metadata log. Its failure ends the node.
    storage: Volume,
    cluster_id: Uuid,
    /// Created together with the cluster.
    bootstrap_users: Vec<BootstrapUser>,
    queue: mpsc::Receiver<QueuedRequest>,
    /// The image with acknowledged topic changes that are not committed yet, for clients of this node.
    acknowledged: watch::Sender<Option<MetadataImage>>,
    /// The duration of the leader lease.
    lease_time: Duration,
    /// The maximum age of the oldest unreplicated entry; above it, the leader gate is closed.
    backlog_age_max: Duration,
    metrics: ClusterMetrics,
    /// Each change is seen once: an activation finds the crash of the previous leader, but does not
    /// repeat the fencing whose rejection has caused it.
    suspicions: Suspicions,
    /// The last epoch for which "became leader" was logged.
    logged_epoch: Option<LeaderEpoch>,
}

impl ControllerRuntime {
    async fn run(mut self) {
        loop {
            let Some(leadership) = self.wait_for_activation().await else { return };
            if let Err(refusal) = self.activate(leadership) {
                self.storage.fail(refusal.to_string());
                return;
            }

            let active = ActiveController::new(leadership, self.metadata.lease());
            let reason = active.run(&mut self).await;
            self.controller.deactivate();
            self.publish_acknowledged();
            match reason {
                Deactivation::ProposalLost => {}
                Deactivation::LeadershipLost => {
                    let now = self.metadata.leadership();
                    tracing::info!(leader = ?now.leader, epoch = now.epoch.0, "no longer leader");
                }
                Deactivation::Stopped => return,
            }
        }
    }

    /// Waits until this node leads and the first entry of its term is applied, and rejects requests
    /// while another node leads. `None` if the node is stopping.
    async fn wait_for_activation(&mut self) -> Option<Leadership> {
        let mut committed = self.metadata.committed();
        let mut seen = self.metadata.leadership();
        loop {
            let leads = self.metadata.leads(seen);
            let activated = committed.borrow_and_update().activated;
            if leads && (activated == Some(seen.epoch) || mutations::activate_early()) {
                return Some(seen);
            }
            tokio::select! {
                biased;
                now = self.metadata.leadership_changed(seen) => {
                    if now == seen {
                        // The quorum has stopped on this node.
                        return None;
                    }
                    seen = now;
                }
                _ = committed.changed() => {}
                queued = self.queue.recv(), if !leads => {
                    let _ = queued?.outcome.send(ForwardOutcome::NotController);
                }
            }
        }
    }

    /// Activates the controller with the committed image. It migrates an old cluster, and sets the ID of a new one and the
    /// first users.
    fn activate(&mut self, leadership: Leadership) -> Result<(), MigrationRefusal> {
        if self.logged_epoch != Some(leadership.epoch) {
            self.logged_epoch = Some(leadership.epoch);
            tracing::info!(epoch = leadership.epoch.0, "became leader");
        }
        let image = self.metadata.image();
        let is_new_cluster = image.cluster_id().is_none();
        let needs_users = !self.bootstrap_users.is_empty() && !image.has_had_scram_users();
        if !needs_users
            && !self.bootstrap_users.is_empty()
            && image.scram_credentials().next().is_none()
        {
            tracing::warn!(
                "bootstrap.scram.credentials does not apply, because the users of this cluster were deleted; \
                 access.recovery.enable=true applies it"
            );
        }

        self.controller.activate(self.env.clock.monotonic(), term(leadership.epoch), image);
        self.controller.migrate(self.metadata.members().len())?;
        if let Some(previous) = self.metadata.take_previous_leader(leadership.epoch) {
            self.controller.set_previous_leader(previous.leader, previous.last_contact);
        }
        if is_new_cluster || needs_users {
            let bootstrap = Bootstrap {
                cluster_id: self.cluster_id,
                features: initial_features(),
                users: scram_changes(&self.env, &self.bootstrap_users),
                unknown_user_key: self.env.rng.bytes::<32>().to_vec(),
            };
            // The responses to later requests depend on this batch, so its own response is not needed.
            let _ = self.controller.handle(&self.context(), Request::Bootstrap(bootstrap));
        }
        Ok(())
    }

    fn context(&self) -> Context {
        Context { now: self.env.clock.monotonic(), seed: self.env.rng.u64() }
    }

    /// Publishes the acknowledged topic changes to clients of this node.
    fn publish_acknowledged(&self) {
        let image = self.controller.acknowledged_ahead();
        self.acknowledged.send_if_modified(|published| {
            let has_changed = published.is_some() || image.is_some();
            *published = image.cloned();
            has_changed
        });
    }
}

/// The credentials of configured users, with random salts.
#[must_use]
pub fn scram_changes(env: &Env, users: &[BootstrapUser]) -> Vec<ScramChange> {
    let change = |BootstrapUser { name, mechanism, password, iterations }: &BootstrapUser| {
        let salt = base_36(&env.rng.bytes::<32>());
        let salted_password = salt_password(*mechanism, password, &salt, *iterations);
        let iterations = i32::try_from(iterations.get()).unwrap_or(i32::MAX);
        let credential = ScramCredential::new(*mechanism, salt, iterations, &salted_password);
        ScramChange {
            user: name.clone(),
            mechanism: mechanism.code(),
            credential: Some(credential),
        }
    };
    users.iter().map(change).collect()
}

fn term(epoch: LeaderEpoch) -> u64 {
    u64::try_from(epoch.0).unwrap_or(0)
}
