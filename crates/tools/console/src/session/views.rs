//! The views of the users of this node. A missing one is created again from its session.

use std::{
    collections::HashMap,
    net::IpAddr,
    sync::{Arc, atomic::AtomicUsize},
    time::Duration,
};

use chronik_env::Env;
use chronik_security::Credential;
use chronik_types::Monotonic;
use parking_lot::Mutex;

use super::state::{IDLE_TIMEOUT, SessionState};
use crate::{Options, own_node::Access, view::View};

/// From this number of views, only those in use stay. Removing one in use would only start another sampler.
const CACHED_VIEWS_MAX: usize = 100;
/// A view is in use for this long after a request.
const IN_USE: Duration = Duration::from_secs(60);
/// As many as a cluster has sessions. The one that was not used for the longest time makes room.
const VIEWS_MAX: usize = 1_000;

pub(super) struct Views {
    env: Env,
    by_key: Mutex<HashMap<ViewKey, CachedView>>,
    /// The number of series in all views.
    series: Arc<AtomicUsize>,
}

/// Requests share a view only if the brokers see them as the same client.
#[derive(Clone, PartialEq, Eq, Hash)]
struct ViewKey {
    /// `None` without a login.
    view_id: Option<String>,
    /// Rights can depend on the address, so a session has a view for each address from which it is used.
    address: IpAddr,
}

struct CachedView {
    view: Arc<View>,
    /// The version of the session from which its access is.
    version: u64,
    last_use: Monotonic,
}

impl Views {
    pub fn new(env: Env) -> Self {
        Self { env, by_key: Mutex::default(), series: Arc::default() }
    }

    /// The view of a session, or of a user without a login. `access` has the present token.
    pub fn of(
        &self,
        session: Option<&SessionState>,
        access: Access,
        options: &Options,
    ) -> Arc<View> {
        let key = ViewKey {
            view_id: session.map(|session| session.content.view_id.clone()),
            address: access.caller.address,
        };
        let version = session.map_or(0, SessionState::version);
        let now = self.env.clock.monotonic();
        let mut views = self.by_key.lock();
        remove_unused(&mut views, now);

        if let Some(cached) = views.get_mut(&key) {
            cached.last_use = now;
            // Any node can have renewed the token. A slow request must not bring back an earlier one, with its groups.
            let has_token = matches!(access.caller.credential, Credential::Token { .. });
            if has_token && version > cached.version {
                cached.view.replace_access(access);
                cached.version = version;
            }
            return Arc::clone(&cached.view);
        }

        if views.len() >= VIEWS_MAX {
            let oldest = views.iter().min_by_key(|(_, other)| other.last_use);
            if let Some(oldest) = oldest.map(|(key, _)| key.clone()) {
                views.remove(&oldest);
            }
        }
        let view = Arc::new(View::new(&self.env, options.clone(), access, &self.series));
        views.insert(key, CachedView { view: Arc::clone(&view), version, last_use: now });
        view
    }

    /// Closes the connections of a session that has ended.
    pub fn forget_session(&self, session: &SessionState) {
        self.by_key.lock().retain(|key, _| key.view_id.as_ref() != Some(&session.content.view_id));
    }

    /// Makes the next request of its sessions connect to the cluster again.
    pub fn forget(&self, view: &Arc<View>) {
        self.by_key.lock().retain(|_, cached| !Arc::ptr_eq(&cached.view, view));
    }
}

/// Without a login, a view keeps its charts for as long as there is room, because no session ends.
fn remove_unused(views: &mut HashMap<ViewKey, CachedView>, now: Monotonic) {
    let is_crowded = views.len() >= CACHED_VIEWS_MAX;
    views.retain(|key, cached| match now.since(cached.last_use) {
        unused if is_crowded => unused < IN_USE,
        unused => unused < IDLE_TIMEOUT || key.view_id.is_none(),
    });
}
