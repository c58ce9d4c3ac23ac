//! Consumer instances: members of consumer groups that a client steers by requests.
//!
//! ```text
//!  request ─► owner: finds the node ─► Turn: one request at a time ─► subscription, positions, poll, commits
//!                                        membership: joins in the background ┘
//! ```
//!
//! **Invariants**
//! - An instance lives on the node that has created it, and only its user can see it.
//! - It keeps no records between two polls. A position passes a record only after its response is completely written.
//! - An automatic commit happens only at a later request of the client, and so never at expiry or at a stop.

mod commits;
mod creation;
mod instance;
mod membership;
mod owner;
mod partitions;
mod poll;
mod positions;
mod seeks;
mod settings;
mod subscription;

use std::{
    collections::{HashMap, hash_map::Entry},
    sync::Arc,
    time::Duration,
};

use axum::middleware;
use chronik_types::Monotonic;
use parking_lot::Mutex;
use percent_encoding::utf8_percent_encode;
use prometheus_client::metrics::gauge::Gauge;
use utoipa_axum::{router::OpenApiRouter, routes};

use self::instance::Instance;
use crate::{
    PATH_SEGMENT, Proxy,
    delivery::Work,
    error::{ApiError, Result, code},
    sessions::Session,
};

/// An instance ends after this time without a request, so that its partitions move to other members.
const IDLE_MAX: Duration = Duration::from_secs(300);

/// The instances of this node.
pub(crate) struct Instances {
    open: Mutex<HashMap<InstanceName, Arc<Instance>>>,
    count: Gauge,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct InstanceName {
    /// Without its groups, which the next token can change.
    user: String,
    group: String,
    name: String,
}

pub(crate) fn routes(proxy: &Arc<Proxy>) -> OpenApiRouter<Arc<Proxy>> {
    OpenApiRouter::default()
        .routes(routes!(creation::describe, creation::delete))
        .routes(routes!(subscription::topics, subscription::subscribe, subscription::unsubscribe))
        .routes(routes!(subscription::partitions, subscription::assign))
        .routes(routes!(seeks::to_offsets))
        .routes(routes!(seeks::to_beginning))
        .routes(routes!(seeks::to_end))
        .routes(routes!(poll::records))
        .routes(routes!(commits::stored, commits::commit))
        .route_layer(middleware::from_fn_with_state(Arc::clone(proxy), owner::route))
        .routes(routes!(creation::create))
}

impl Instances {
    pub fn new(count: Gauge) -> Self {
        Self { open: Mutex::default(), count }
    }

    fn get(&self, name: &InstanceName) -> Option<Arc<Instance>> {
        self.open.lock().get(name).cloned()
    }

    fn add(&self, name: InstanceName, instance: Instance) -> Result<()> {
        match self.open.lock().entry(name) {
            Entry::Occupied(taken) => return Err(taken.key().taken()),
            Entry::Vacant(free) => free.insert(Arc::new(instance)),
        };
        self.count.inc();
        Ok(())
    }

    fn remove(&self, name: &InstanceName) {
        if self.open.lock().remove(name).is_some() {
            self.count.dec();
        }
    }

    /// Removes the expired instances, and returns the work that makes them leave their groups.
    pub fn expire(&self, now: Monotonic) -> Vec<Work> {
        self.close_if(|instance| {
            instance.idle_since().is_some_and(|since| now.since(since) >= IDLE_MAX)
        })
    }

    /// The same for all instances.
    pub fn close_all(&self) -> Vec<Work> {
        self.close_if(|_| true)
    }

    fn close_if(&self, is_due: impl Fn(&Instance) -> bool) -> Vec<Work> {
        let mut open = self.open.lock();
        let closing = Vec::from_iter(
            open.extract_if(|_, instance| is_due(instance)).map(|(_, instance)| instance.close()),
        );
        self.count.dec_by(closing.len() as i64);
        closing
    }
}

impl InstanceName {
    fn new(session: &Session, group: String, name: String) -> Self {
        Self { user: session.caller.principal.as_str().to_owned(), group, name }
    }

    fn path(&self) -> String {
        let group = utf8_percent_encode(&self.group, PATH_SEGMENT);
        let name = utf8_percent_encode(&self.name, PATH_SEGMENT);
        format!("/consumers/{group}/instances/{name}")
    }

    fn taken(&self) -> ApiError {
        let text = format!("The instance exists already; use or delete {}.", self.path());
        ApiError::new(code::NAME_TAKEN, text)
    }
}

fn unknown_instance() -> ApiError {
    let text = format!(
        "Consumer instance not found. An instance ends with its node, and after {} minutes without a request; create it again.",
        IDLE_MAX.as_secs() / 60
    );
    ApiError::new(code::UNKNOWN_INSTANCE, text)
}
