//! One instance, and the turn of a request at it.

use std::{sync::Arc, time::Duration};

use axum::{
    extract::{FromRequestParts, Path},
    http::request::Parts,
};
use chronik_types::Monotonic;
use tokio::{
    sync::{Mutex, OwnedMutexGuard, watch},
    time::timeout,
};

use super::{
    InstanceName,
    membership::{Assignment, Membership},
    positions::Positions,
    settings::Settings,
    unknown_instance,
};
use crate::{
    Proxy,
    delivery::Work,
    error::{ApiError, Result, code},
    sessions::{ReaderPlace, Session},
};

/// The time for the requests before this one. A client that does not read its response can keep the turn.
const TURN_TIMEOUT: Duration = Duration::from_secs(15);

pub(super) struct Instance {
    pub group: String,
    pub settings: Settings,
    state: Arc<Mutex<State>>,
    /// The number of requests that wait for their turn.
    waiting: watch::Sender<usize>,
    _place: ReaderPlace,
}

pub(super) struct State {
    pub source: Source,
    pub positions: Positions,
    last_used: Monotonic,
    is_closed: bool,
}

/// What decides the partitions of an instance.
pub(super) enum Source {
    None,
    /// The client has assigned them.
    Assigned(Assignment),
    Subscribed(Membership),
}

/// A request that has its instance for itself.
pub(super) struct Turn {
    pub proxy: Arc<Proxy>,
    pub session: Session,
    pub name: InstanceName,
    pub instance: Arc<Instance>,
    pub state: OwnedMutexGuard<State>,
}

/// Counts a request while it waits.
struct Waiting<'i>(&'i watch::Sender<usize>);

impl Instance {
    pub fn new(group: &str, settings: Settings, now: Monotonic, place: ReaderPlace) -> Self {
        let state = State {
            source: Source::None,
            positions: Positions::default(),
            last_used: now,
            is_closed: false,
        };
        Self {
            group: group.to_owned(),
            settings,
            state: Arc::new(Mutex::new(state)),
            waiting: watch::Sender::new(0),
            _place: place,
        }
    }

    /// `None` during a request.
    pub fn idle_since(&self) -> Option<Monotonic> {
        self.state.try_lock().ok().map(|state| state.last_used)
    }

    /// Leaves the group without a commit.
    pub fn close(self: Arc<Self>) -> Work {
        Box::pin(async move { self.lock().await.close().await })
    }

    /// Completes when another request waits for its turn.
    pub async fn is_wanted(&self) {
        drop(self.waiting.subscribe().wait_for(|count| *count > 0).await);
    }

    async fn lock(&self) -> OwnedMutexGuard<State> {
        self.waiting.send_modify(|count| *count += 1);
        let _waiting = Waiting(&self.waiting);
        Arc::clone(&self.state).lock_owned().await
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.send_modify(|count| *count -= 1);
    }
}

impl State {
    /// Leaves the group, and forgets the partitions with their positions.
    pub async fn clear(&mut self) {
        self.positions = Positions::default();
        self.leave().await;
    }

    /// Leaves the group, in order to join it with other topics.
    pub async fn leave(&mut self) {
        self.positions.forget_cursors();
        if let Source::Subscribed(membership) = std::mem::replace(&mut self.source, Source::None) {
            membership.leave().await;
        }
    }

    pub async fn close(&mut self) {
        self.is_closed = true;
        self.clear().await;
    }

    /// The latest assignment. The group can be rebalancing.
    pub fn assignment(&self) -> Assignment {
        match &self.source {
            Source::None => Assignment::default(),
            Source::Assigned(assignment) => assignment.clone(),
            Source::Subscribed(membership) => membership.latest(),
        }
    }

    /// The same, after a short wait for the end of a rebalance.
    pub async fn stable_assignment(&mut self) -> Result<Assignment> {
        match &mut self.source {
            Source::Subscribed(membership) => membership.stable().await,
            _ => Ok(self.assignment()),
        }
    }
}

impl FromRequestParts<Arc<Proxy>> for Turn {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, proxy: &Arc<Proxy>) -> Result<Self> {
        let session = Session::from_request_parts(parts, proxy).await?;
        let path = Path::from_request_parts(parts, proxy).await;
        let Path((group, name)) = path.map_err(|error| ApiError::bad_request(error.body_text()))?;
        let name = InstanceName::new(&session, group, name);
        let instance = proxy.instances.get(&name).ok_or_else(unknown_instance)?;

        let busy =
            |_| ApiError::new(code::BUSY, "An earlier request of this instance is not complete.");
        let mut state = timeout(TURN_TIMEOUT, instance.lock()).await.map_err(busy)?;
        if state.is_closed {
            return Err(unknown_instance());
        }

        state.last_used = proxy.now();
        if let Source::Subscribed(membership) = &mut state.source {
            membership.client.renew(proxy, &session.caller).await?;
        }
        Ok(Self { proxy: Arc::clone(proxy), session, name, instance, state })
    }
}
