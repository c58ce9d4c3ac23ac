//! Web console for any Kafka cluster: API, history in memory, delivery of the pages.
//!
//! ```text
//!  browser ─► session ─► View of one user ─► Sampler ─► Snapshot ─► lists, filtered and paged
//!                             │                            └► History
//!                             ├► chronik-client ─► records, details, changes
//!                             └► Schemas ─► subjects, decoded records
//! ```
//!
//! The console speaks Kafka's protocol, so it serves the cluster of its node and other clusters in the same way. In a
//! node, its connections carry the user and the address of the browser (`OwnNode::access`).
//!
//! **Invariants**
//! - A console that no browser uses sends no requests.
//! - Lists come from the last snapshot. No request visits all partitions, except those of mirrors.
//! - Contents of records are strings or Base64, never numbers or HTML.
//!
//! **Not here:** the HTTP listener with its checks of `Host` and `Origin` (`server`).

mod api;
mod assets;
mod catch_up;
mod connect;
mod event_log;
mod events;
mod failure;
mod history;
mod manual;
mod mirrors;
mod own_node;
mod prefix;
mod problems;
mod provider;
mod provider_login;
mod rights;
mod sampler;
mod schemas;
mod search;
mod session;
mod snapshot;
mod summaries;
mod table;
mod traffic;
mod view;

use std::{net::IpAddr, sync::Arc};

use axum::{Router, http::HeaderMap};
use chronik_admin::settings::{self, Target};
use chronik_env::Env;
use chronik_registry_client::Registry;
use chronik_security::sasl::Mechanism;

pub use api::metadata::MetadataEntry;
pub use chronik_admin::{
    groups::{QueueCounts, QueuePartition},
    measurements,
};
pub use connect::ConnectClusters;
pub use failure::ApiError;
pub use own_node::{Access, NodeResponse, OwnNode};
pub use provider::IdentityProvider;
pub use search::run_filter_process;
pub use session::store::{PutOutcome, Scope, SessionStore, StoredSession};
pub use traffic::NodeTraffic;

/// Settings of a console.
#[derive(Clone, Debug)]
pub struct Options {
    /// The cluster. The console of a node takes only the address from it, which users see.
    pub client: chronik_client::Options,
    /// The mechanisms of the login, which can be none; `None` if the console needs no login.
    pub login: Option<Vec<Mechanism>>,
    /// The identity provider at which users can log in, too.
    pub provider: Option<IdentityProvider>,
    /// Whether changes are rejected.
    pub is_read_only: bool,
    /// Findings about the configuration, which the overview shows.
    pub warnings: Vec<String>,
    /// The node that serves the console; `None` for the console of another cluster.
    pub own_node: Option<Arc<dyn OwnNode>>,
    /// The place of the sessions, which a console with a login needs.
    pub sessions: Option<Arc<dyn SessionStore>>,
    /// The schema registry of another cluster.
    pub registry: Option<Registry>,
    /// The Kafka Connect clusters.
    pub connect: ConnectClusters,
}

/// A console. Clones share their state.
#[derive(Clone)]
pub struct Console {
    sessions: Arc<session::Sessions>,
}

impl Console {
    /// A console, which connects when it is used.
    #[must_use]
    pub fn new(env: Env, options: Options) -> Self {
        Self { sessions: Arc::new(session::Sessions::new(env, options)) }
    }

    /// Checks that the user who sends a request may change settings of the cluster. Returns the name of the user.
    ///
    /// # Errors
    /// The user is not logged in or not authorized.
    pub async fn check_administrator(
        &self,
        headers: &HeaderMap,
        address: IpAddr,
    ) -> Result<Option<String>, ApiError> {
        let view = self.sessions.view(headers, address).await?;
        let change = [("log.level".to_owned(), None)];
        settings::alter(view.client().await?, &Target::Cluster, &change, true).await?;
        Ok(view.user().map(str::to_owned))
    }

    /// The routes of the API, the pages and the manual.
    pub fn router(&self) -> Router {
        api::router(Arc::clone(&self.sessions)).merge(manual::router()).fallback(assets::serve)
    }
}
