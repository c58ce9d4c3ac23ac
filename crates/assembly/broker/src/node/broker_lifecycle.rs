//! Broker lifecycle: registration at the controller, heartbeats and controlled shutdown.
//!
//! ```text
//! register ─► caught up ─► unfenced ─► heartbeats ─► controlled shutdown
//!    ▲                                     │
//!    └───────── stale broker epoch ────────┘
//! ```
//!
//! **Invariants**
//! - A broker reports that it has caught up only when its metadata image contains its registration and all
//!   entries that were known to be committed before the start.
//! - At the start, the broker waits for a quorum without a time limit.
//! - A new controller gets a heartbeat immediately, because it has no sessions yet.
//!
//! **Not here:** regular heartbeats (`heartbeats`), controlled shutdown (`retirement`), the decisions of the controller (`broker_lifecycle` in
//! `chronik-controller`).

mod heartbeats;
mod retirement;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{
    ApiError, BrokerHeartbeat, BrokerHeartbeatReply, FileSettings, RegisterBroker, Request,
    Response, supported_features,
};
use chronik_core::controller::{ControllerError, ControllerHandle};
use chronik_core::node::options::Options;
use chronik_env::Env;
use chronik_log::{RecoveryReport, Storage};
use chronik_metadata::{InternalEndpoint, Listener, StorageHealth};
use chronik_raft::MetadataNode;
use chronik_types::{BrokerEpoch, ErrorCode, Monotonic, Offset, TopicId};
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::mutations;
use crate::node::identity::Identity;
use crate::node::incarnations::Incarnations;

/// Interval between log lines during a long wait.
const LOG_INTERVAL: Duration = Duration::from_secs(10);
/// Wait before a rejected request is retried.
const RETRY_BACKOFF: Duration = Duration::from_millis(500);

/// The error of a registration that cannot be retried.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RegistrationError {
    /// The controller rejected the registration for this reason.
    #[error("the controller rejected the registration of this broker: {0}")]
    Rejected(String),
    /// This release does not support a level of the cluster.
    #[error(
        "the controller rejected the registration of this broker: {0} If the level is lower, run `chronik cluster \
         finish-upgrade` with the release of the other nodes. If it is higher, install their release on this node. See \
         docs/upgrading.md"
    )]
    UnsupportedLevel(String),
    /// This node is stopping.
    #[error("this node is stopping")]
    Stopped,
    /// The incarnation could not be written.
    #[error("failed to update the file `incarnations` in the primary directory: {0}")]
    Incarnations(String),
}

/// Registers this broker at the controller, sends its heartbeats, and runs its controlled shutdown.
pub(crate) struct Lifecycle {
    env: Env,
    options: Options,
    identity: Identity,
    metadata: MetadataNode,
    controller: ControllerHandle,
    incarnations: Arc<Mutex<Incarnations>>,
    storage: Storage,
    /// The result of the storage recovery, which is part of the registration.
    recovery: RecoveryReport,
    /// The topics that had `write.caching` in the last run.
    cached_topics: Vec<TopicId>,
    /// Whether the registration reports a missing note of a stop. The image has no levels yet at that time.
    has_stop_notes: bool,
    /// Whether the controlled shutdown has started. It ends the regular heartbeats.
    retiring: watch::Sender<bool>,
}

impl Lifecycle {
    pub fn new(
        env: Env,
        options: Options,
        identity: &Identity,
        metadata: MetadataNode,
        controller: ControllerHandle,
        incarnations: Incarnations,
        (storage, recovery, cached_topics): (Storage, RecoveryReport, Vec<TopicId>),
    ) -> Self {
        Self {
            env,
            options,
            identity: identity.clone(),
            metadata,
            controller,
            incarnations: Arc::new(Mutex::new(incarnations)),
            storage,
            recovery,
            cached_topics,
            has_stop_notes: false,
            retiring: watch::Sender::new(false),
        }
    }

    /// Sets whether the controllers know the note of an orderly stop.
    pub fn with_stop_notes(self, has_stop_notes: bool) -> Self {
        Self { has_stop_notes, ..self }
    }

    /// Registers this incarnation and waits, without a time limit, until the broker is unfenced.
    ///
    /// # Errors
    /// When the controller rejects the registration permanently, or the node stops.
    pub async fn join(&self) -> Result<(), RegistrationError> {
        self.join_when(async { Ok(()) }).await
    }

    /// The same, and the broker stays fenced until `prepared` is complete. That begins after the registration.
    pub async fn join_when<E: From<RegistrationError>>(
        &self,
        prepared: impl Future<Output = Result<(), E>>,
    ) -> Result<(), E> {
        let mut progress = WaitLog::new(&self.env, "waiting for the registration of this broker");
        let has_crashed = !self.registration().clean_shutdown;
        let mut epoch = self.register(&mut progress).await?;
        self.caught_up(&mut progress).await?;
        prepared.await?;
        loop {
            match self.heartbeat(|plain| BrokerHeartbeat { has_crashed, ..plain }).await {
                Ok((reply, _)) if !reply.is_fenced => {
                    // Without heartbeats, the broker can be fenced again before its image shows it as unfenced.
                    let interval = self.options.cluster.heartbeat_interval;
                    match tokio::time::timeout(interval, self.unfenced(epoch)).await {
                        Ok(result) => return Ok(result?),
                        Err(_) => progress.log("the metadata image has not caught up yet"),
                    }
                    continue;
                }
                Ok(_) => progress.log("this broker is still fenced"),
                Err(HeartbeatError::Stale) => epoch = self.register(&mut progress).await?,
                Err(error) => progress.log(&error.to_string()),
            }
            tokio::time::sleep(RETRY_BACKOFF).await;
        }
    }

    /// Waits until the metadata image shows this registration as unfenced or replaced.
    async fn unfenced(&self, epoch: BrokerEpoch) -> Result<(), RegistrationError> {
        let mut committed = self.metadata.committed();
        let id = self.options.node_id;
        let unfenced = committed.wait_for(|committed| {
            let broker = committed.image.broker(id);
            broker.is_none_or(|broker| broker.epoch != epoch || !broker.fenced)
        });
        unfenced.await.map(|_| ()).map_err(|_| RegistrationError::Stopped)
    }

    async fn register(&self, progress: &mut WaitLog<'_>) -> Result<BrokerEpoch, RegistrationError> {
        loop {
            let request = Request::RegisterBroker(self.registration());
            let deadline = self.env.clock.monotonic().after(LOG_INTERVAL);
            match self.controller.send(request, deadline).await {
                Ok(Response::RegisterBroker(Ok(epoch))) => {
                    self.controller.set_broker_epoch(Some(epoch));
                    let (incarnations, env) = (Arc::clone(&self.incarnations), self.env.clone());
                    let write = move || incarnations.lock().forget_earlier(&env);
                    let written = chronik_env::blocking(write).await;
                    written.map_err(|e| RegistrationError::Incarnations(e.to_string()))?;
                    return Ok(epoch);
                }
                Ok(Response::RegisterBroker(Err(error))) if is_retriable(&error) => {
                    progress.log(&error.to_string());
                    tokio::time::sleep(RETRY_BACKOFF).await;
                }
                Ok(Response::RegisterBroker(Err(error)))
                    if error.code == ErrorCode::UnsupportedVersion =>
                {
                    return Err(RegistrationError::UnsupportedLevel(error.to_string()));
                }
                Ok(Response::RegisterBroker(Err(error))) => {
                    return Err(RegistrationError::Rejected(error.to_string()));
                }
                Ok(_) => {
                    return Err(RegistrationError::Rejected("unexpected response".to_owned()));
                }
                Err(ControllerError::Stopped) => return Err(RegistrationError::Stopped),
                Err(ControllerError::Rejected(reason)) => {
                    return Err(RegistrationError::Rejected(reason));
                }
                // The node needs no rights.
                Err(ControllerError::TimedOut | ControllerError::RightsChanged) => {
                    progress.log(&self.controller_status());
                }
            }
        }
    }

    fn registration(&self) -> RegisterBroker {
        let options = &self.options;
        let incarnations = self.incarnations.lock();
        let clean_shutdown = self.recovery.clean && !incarnations.has_unregistered_runs();
        let listener = |endpoint: &chronik_core::node::options::Endpoint| Listener {
            name: endpoint.listener.clone(),
            host: endpoint.host.clone(),
            port: endpoint.port,
            security_protocol: endpoint.security_protocol,
        };
        RegisterBroker {
            broker_id: options.node_id,
            cluster_id: self.identity.cluster_id.to_string(),
            incarnation: incarnations.current(),
            listeners: options.endpoints.iter().map(listener).collect(),
            internal: options.internal.as_ref().map(|internal| InternalEndpoint {
                host: internal.host.clone(),
                port: internal.port,
            }),
            rack: options.rack.clone(),
            directories: self.identity.directories.clone(),
            features: supported_features(),
            earlier_incarnations: incarnations.earlier().to_vec(),
            storage: if self.recovery.lossy { StorageHealth::Lossy } else { StorageHealth::Intact },
            clean_shutdown,
            was_running: self.has_stop_notes && !clean_shutdown && !incarnations.has_begun_stop(),
            cached_topics: if clean_shutdown { Vec::new() } else { self.cached_topics.clone() },
        }
    }

    /// The reason why the controller does not respond.
    fn controller_status(&self) -> String {
        if let Some(reason) = self.metadata.unreachable_reason() {
            return reason;
        }

        let leadership = self.metadata.leadership();
        match leadership.leader {
            None => format!(
                "the metadata quorum has no leader (epoch {}); check that a majority of the voters runs",
                leadership.epoch.0
            ),
            Some(leader) => format!("no response from the active controller (node {leader})"),
        }
    }

    /// Waits until the metadata image contains all entries that were known to be committed before the start.
    async fn caught_up(&self, progress: &mut WaitLog<'_>) -> Result<(), RegistrationError> {
        let end = self.metadata.recovered_end();
        let mut committed = self.metadata.committed();
        loop {
            let reached = committed.wait_for(|committed| committed.end() >= end);
            match tokio::time::timeout(LOG_INTERVAL, reached).await {
                Ok(Ok(_)) => return Ok(()),
                Ok(Err(_)) => return Err(RegistrationError::Stopped),
                Err(_) => progress.log("the metadata image has not caught up yet"),
            }
        }
    }

    /// Sends a heartbeat with the changes of `edit`. Returns the response, and the end of the controller's image.
    async fn heartbeat(
        &self,
        edit: impl FnOnce(BrokerHeartbeat) -> BrokerHeartbeat,
    ) -> Result<(BrokerHeartbeatReply, Offset), HeartbeatError> {
        let epoch = (*self.controller.broker_epoch().borrow()).ok_or(HeartbeatError::Stale)?;
        let is_full = self.storage.is_full()
            || (mutations::fill_node_with_one_volume() && !self.storage.full_disks().is_empty());
        // A controller of the previous release rejects a request with the settings of a file.
        let knows_files = self.metadata.image().has_current_level();
        let request = Request::BrokerHeartbeat(edit(BrokerHeartbeat {
            disk_full: is_full,
            cordoned: self.storage.is_all_cordoned(),
            ignores_case: self.storage.ignores_case(),
            file: knows_files.then(|| FileSettings::of(&self.options.controller())),
            ..BrokerHeartbeat::new(self.options.node_id, epoch)
        }));
        // After this time, the session of the broker has expired.
        let deadline = self.env.clock.monotonic().after(self.options.cluster.session_timeout);
        let (response, end) = self.controller.send_for_offset(request, deadline).await?;
        match response {
            Response::BrokerHeartbeat(Ok(reply)) => Ok((reply, end)),
            Response::BrokerHeartbeat(Err(error)) if is_stale(&error) => Err(HeartbeatError::Stale),
            Response::BrokerHeartbeat(Err(error)) => Err(HeartbeatError::Rejected(error)),
            _ => Err(HeartbeatError::Controller(ControllerError::TimedOut)),
        }
    }
}

/// The error of a heartbeat.
#[derive(Debug, thiserror::Error)]
enum HeartbeatError {
    #[error("the epoch of this broker is stale")]
    Stale,
    #[error(transparent)]
    Rejected(ApiError),
    #[error(transparent)]
    Controller(#[from] ControllerError),
}

fn is_stale(error: &ApiError) -> bool {
    matches!(error.code, ErrorCode::StaleBrokerEpoch | ErrorCode::BrokerIdNotRegistered)
}

/// Whether a later registration can succeed.
fn is_retriable(error: &ApiError) -> bool {
    matches!(error.code, ErrorCode::DuplicateBrokerRegistration | ErrorCode::RequestTimedOut)
}

/// Logs the reason for a long wait once per [`LOG_INTERVAL`].
struct WaitLog<'a> {
    env: &'a Env,
    operation: &'static str,
    logged: Monotonic,
}

impl<'a> WaitLog<'a> {
    fn new(env: &'a Env, operation: &'static str) -> Self {
        Self { env, operation, logged: env.clock.monotonic() }
    }

    fn log(&mut self, reason: &str) {
        let now = self.env.clock.monotonic();
        if now.since(self.logged) >= LOG_INTERVAL {
            self.logged = now;
            tracing::info!(reason, "{}", self.operation);
        }
    }
}
