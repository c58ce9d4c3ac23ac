//! The views of the sessions that have used this node. A missing one is created again from its session.

use std::{
    collections::HashMap,
    sync::{Arc, atomic::AtomicUsize},
    time::Duration,
};

use chronik_client::Error;
use chronik_env::Env;
use chronik_security::sasl::ClientCredentials;
use chronik_types::Monotonic;
use parking_lot::Mutex;

use super::state::{IDLE_TIMEOUT, SessionState};
use crate::{Options, view::View};

/// From this number of views, only those in use stay. Removing one in use would only start another sampler.
const CACHED_VIEWS_MAX: usize = 100;
/// A view is in use for this long after a request.
const IN_USE: Duration = Duration::from_secs(60);
/// As many as a cluster has sessions. The one that was not used for the longest time makes room.
const VIEWS_MAX: usize = 1_000;

pub(super) struct Views {
    env: Env,
    by_id: Mutex<HashMap<String, CachedView>>,
    /// The number of series in all views.
    series: Arc<AtomicUsize>,
}

struct CachedView {
    view: Arc<View>,
    /// The login of its clients.
    login: Option<ClientCredentials>,
    /// The version of the session from which that login is.
    version: u64,
    last_use: Monotonic,
}

impl Views {
    pub fn new(env: Env) -> Self {
        Self { env, by_id: Mutex::default(), series: Arc::default() }
    }

    /// The view of a session. `options` contain its present login.
    pub async fn of(&self, session: &SessionState, options: Options) -> Result<Arc<View>, Error> {
        let login = options.client.connection.security.login.clone();
        if let Some(view) = self.find(session, login.as_ref()) {
            return Ok(view);
        }

        let client = options.connect(&self.env).await?;
        let user = session.user.clone();
        let view = Arc::new(View::new(&self.env, options, Some((user, client)), &self.series));
        let last_use = self.env.clock.monotonic();
        let cached = CachedView { view, login, version: session.version(), last_use };
        Ok(self.insert(session.content.view_id.clone(), cached))
    }

    /// Makes the next request of its sessions log in at the cluster again.
    pub fn forget(&self, view: &Arc<View>) {
        self.by_id.lock().retain(|_, cached| !Arc::ptr_eq(&cached.view, view));
    }

    fn find(&self, session: &SessionState, login: Option<&ClientCredentials>) -> Option<Arc<View>> {
        let now = self.env.clock.monotonic();
        let mut views = self.by_id.lock();
        let timeout = if views.len() < CACHED_VIEWS_MAX { IDLE_TIMEOUT } else { IN_USE };
        views.retain(|_, cached| now.since(cached.last_use) < timeout);
        let cached = views.get_mut(&session.content.view_id)?;
        cached.last_use = now;

        // Any node can have renewed the token. A slow request must not bring back an earlier one, with its groups.
        if let Some((new, old)) = login.zip(cached.login.as_mut())
            && session.version() > cached.version
            && new.password.expose() != old.password.expose()
        {
            cached.view.replace_login(new);
            cached.version = session.version();
            old.clone_from(new);
        }
        Some(Arc::clone(&cached.view))
    }

    /// Returns the view that a concurrent request has inserted, if there is one.
    fn insert(&self, id: String, cached: CachedView) -> Arc<View> {
        let mut views = self.by_id.lock();
        if views.len() >= VIEWS_MAX {
            let oldest = views.iter().min_by_key(|(_, other)| other.last_use);
            if let Some(oldest) = oldest.map(|(id, _)| id.clone()) {
                views.remove(&oldest);
            }
        }
        Arc::clone(&views.entry(id).or_insert(cached).view)
    }
}
