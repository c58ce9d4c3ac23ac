//! Sessions of the web console: shared ones in the metadata, and local ones for times when that cannot be written.
//!
//! **Invariants**
//! - While the controller responds, a lookup sees each login, logout and deletion of a user that has completed on any
//!   node.
//! - A logout that the controller has not confirmed applies on this node, and is repeated until the node stops.
//!
//! **Not here:** cookies, and the content of sessions (`chronik-console`).

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{AlterConsoleSession, Request, Response, SessionVersion};
use chronik_core::Core;
use chronik_core::feature::Feature;
use chronik_core::metrics::series::{Label, gauges};
use chronik_core::problem::Kind;
use chronik_metadata::record::ConsoleSession;
use chronik_metadata::{ConsoleSessions, ScramUser};
use chronik_security::sasl::ScramCredential;
use chronik_types::{Backoff, ErrorCode, Monotonic, Uuid};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use prometheus_client::encoding::DescriptorEncoder;
use tokio::sync::Notify;

/// Time limit of a change. `chronik why` waits 5 seconds for its whole login.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(3);
/// Time limit of the wait for the committed metadata before a lookup.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);
/// After such a timeout, known sessions do not wait for the controller for this long. Operators need the console most
/// during an outage.
const OUTAGE_PAUSE: Duration = Duration::from_secs(5);
const LOGOUT_BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(1));

/// The sessions that this node knows.
pub struct Sessions {
    core: Arc<Core>,
    local: Mutex<ConsoleSessions>,
    /// The IDs of shared sessions whose logout is not committed yet.
    pending_logouts: Mutex<BTreeSet<String>>,
    logout_failed: Notify,
    /// The end of the current [`OUTAGE_PAUSE`].
    outage_end: Mutex<Monotonic>,
}

/// The reason why a change of a session is not confirmed.
#[derive(Debug, thiserror::Error)]
pub enum SessionError {
    #[error("the session has changed or ended")]
    Outdated,
    #[error("the metadata quorum does not respond")]
    NoQuorum,
    #[error("the controller has rejected the session with {0:?}")]
    Rejected(ErrorCode),
}

impl Sessions {
    pub(crate) fn new(core: &Arc<Core>) -> Self {
        Self {
            core: Arc::clone(core),
            local: Mutex::default(),
            pending_logouts: Mutex::default(),
            logout_failed: Notify::new(),
            outage_end: Mutex::default(),
        }
    }

    pub fn cluster_id(&self) -> Uuid {
        self.core.cluster_id
    }

    /// The present credential of a user. A session is valid only while that stays the same.
    pub fn scram_credential(&self, user: &ScramUser) -> Option<Arc<ScramCredential>> {
        self.core.image().scram_credential(user).cloned()
    }

    /// The shared session with this ID, which can have expired.
    pub async fn find_shared(&self, id: &str) -> Option<ConsoleSession> {
        // Another node can just have created a session that is unknown here.
        if !self.is_in_outage() || self.committed(id).is_none() {
            self.catch_up().await;
        }

        if self.pending_logouts.lock().contains(id) {
            return None;
        }
        self.committed(id)
    }

    /// Commits a new session, or the next version of one.
    pub async fn put_shared(&self, session: ConsoleSession) -> Result<(), SessionError> {
        // A login always tries, because its failure would restrict the session to this node.
        if session.version > 0 && self.is_in_outage() {
            return Err(SessionError::NoQuorum);
        }

        let now_ms = self.core.env.clock.wall().0;
        self.send(AlterConsoleSession::Put(SessionVersion { session, now_ms })).await
    }

    /// Commits a logout.
    pub async fn remove_shared(&self, id: String) -> Result<(), SessionError> {
        let result = self.commit_logout(&id).await;
        // Invented IDs must not fill the memory.
        if result.is_err() && self.committed(&id).is_some() {
            self.pending_logouts.lock().insert(id);
            self.logout_failed.notify_one();
        }
        result
    }

    /// The local session with this ID, which can have expired.
    pub fn find_local(&self, id: &str) -> Option<ConsoleSession> {
        self.local.lock().get(id).cloned()
    }

    /// Keeps a new session, or the next version of one, in the memory of this node.
    pub fn put_local(&self, session: ConsoleSession) -> Result<(), SessionError> {
        let mut local = self.local.lock();
        if !local.is_next(&session) {
            return Err(SessionError::Outdated);
        }

        for id in local.displaced_by(&session, self.core.env.clock.wall().0) {
            local.remove(&id);
        }
        local.insert(session);
        Ok(())
    }

    pub fn remove_local(&self, id: &str) {
        self.local.lock().remove(id);
    }

    fn committed(&self, id: &str) -> Option<ConsoleSession> {
        self.core.image().console_sessions().get(id).cloned()
    }

    fn is_in_outage(&self) -> bool {
        self.core.now() < *self.outage_end.lock()
    }

    /// Waits briefly until this node has all metadata that is committed now.
    async fn catch_up(&self) {
        let response = self.core.controller.catch_up(self.core.after(CATCH_UP_TIMEOUT)).await;

        let pause = if response.is_ok() { Duration::ZERO } else { OUTAGE_PAUSE };
        *self.outage_end.lock() = self.core.after(pause);
    }

    async fn commit_logout(&self, id: &str) -> Result<(), SessionError> {
        self.send(AlterConsoleSession::Remove(id.to_owned())).await
    }

    async fn send(&self, change: AlterConsoleSession) -> Result<(), SessionError> {
        let request = Request::AlterConsoleSession(change);
        let response = self.core.controller.send(request, self.core.after(CHANGE_TIMEOUT)).await;
        let Ok(Response::AlterConsoleSession(result)) = response else {
            return Err(SessionError::NoQuorum);
        };
        result.map_err(|error| match error.code {
            ErrorCode::InvalidUpdateVersion => SessionError::Outdated,
            code => SessionError::Rejected(code),
        })
    }

    async fn repeat_logouts(&self) {
        let mut retry = self.core.retry("end a session of the console", LOGOUT_BACKOFF);
        loop {
            let next = self.pending_logouts.lock().first().cloned();
            let Some(id) = next else {
                self.logout_failed.notified().await;
                continue;
            };

            let result = self.commit_logout(&id).await;
            if result.is_ok() {
                self.pending_logouts.lock().remove(&id);
            }
            retry.wait(result, Duration::ZERO).await;
        }
    }
}

impl Feature for Sessions {
    fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move { self.repeat_logouts().await })
    }

    fn problem_kinds(&self) -> &'static [Kind] {
        &[]
    }

    fn encode_metrics(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let now_ms = self.core.env.clock.wall().0;
        let count = |sessions: &ConsoleSessions| {
            let valid = sessions.iter().filter(|session| now_ms < session.expiry_ms);
            i64::try_from(valid.count()).unwrap_or(i64::MAX)
        };
        let shared = count(self.core.image().console_sessions());
        let local = count(&self.local.lock());

        let help =
            "Sessions of the web console that are stored for the cluster, or only on this node";
        let series = [
            ([("scope", Label::Text("cluster"))], shared),
            ([("scope", Label::Text("node"))], local),
        ];
        gauges(encoder, ("console_sessions", help), series.into_iter())
    }
}
