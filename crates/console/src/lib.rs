//! Web console for any Kafka cluster: API, history in memory, delivery of the pages.
//!
//! ```text
//!  browser ─► session ─► View of one user ─► Sampler ─► Snapshot ─► lists, filtered and paged
//!                             │                            └► History
//!                             ├► chronik-client ─► records, details, changes
//!                             └► Schemas ─► subjects, decoded records
//! ```
//!
//! The console is a Kafka client, so it serves the node on which it runs, the whole cluster and other clusters
//! in the same way, and every request runs with the rights of its user.
//!
//! **Invariants**
//! - A console that no browser uses sends no requests.
//! - Lists come from the last snapshot. No request visits all partitions, except those of mirrors.
//! - Contents of records are strings or Base64, never numbers or HTML.
//!
//! **Not here:** the HTTP listener with its checks of `Host` and `Origin` (`server`).

mod api;
mod assets;
mod bundle;
mod catch_up;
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
mod sampler;
mod schemas;
mod search;
mod session;
mod snapshot;
mod summaries;
mod table;
mod traffic;
#[cfg(test)]
mod typescript;
mod view;

use std::sync::Arc;

use axum::{Router, http::HeaderMap};
use chronik_admin::{
    schemas::Registry,
    settings::{self, Target},
};
use chronik_client::{AddressMap, Client, Error};
use chronik_env::Env;
use chronik_security::sasl::Mechanism;

pub use api::metadata::MetadataEntry;
pub use chronik_admin::{
    groups::{QueueCounts, QueuePartition},
    measurements,
};
pub use failure::ApiError;
pub use own_node::{NodeResponse, OwnNode};
pub use provider::IdentityProvider;
pub use search::run_filter_process;
pub use session::store::{PutOutcome, Scope, SessionStore, StoredSession};
pub use traffic::NodeTraffic;

/// Settings of a console.
#[derive(Clone, Debug)]
pub struct Options {
    /// The cluster.
    pub client: chronik_client::Options,
    /// The addresses at which this machine reaches the brokers.
    pub addresses: Option<AddressMap>,
    /// The mechanisms of the login, which can be none; `None` if the console needs no login.
    pub login: Option<Vec<Mechanism>>,
    /// The claim that names the user, if the password can be a token.
    pub subject_claim: Option<String>,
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
}

impl Options {
    async fn connect(&self, env: &Env) -> Result<Client, Error> {
        let client = Client::connect(env, self.client.clone()).await?;
        if let Some(addresses) = self.addresses.clone() {
            client.map_addresses(addresses);
        }
        Ok(client)
    }
}

/// A console. Clones share their state.
#[derive(Clone)]
pub struct Console {
    sessions: Arc<session::Sessions>,
}

impl Console {
    /// A console, which connects when it is used.
    #[must_use]
    pub fn new(env: Env, mut options: Options) -> Self {
        options.login.iter_mut().for_each(|mechanisms| session::order(mechanisms));
        Self { sessions: Arc::new(session::Sessions::new(env, options)) }
    }

    /// Checks that the user who sends a request may change settings of the cluster. Returns the name of the user.
    ///
    /// # Errors
    /// The user is not logged in or not authorized.
    pub async fn check_administrator(
        &self,
        headers: &HeaderMap,
    ) -> Result<Option<String>, ApiError> {
        let view = self.sessions.view(headers).await?;
        let change = [("log.level".to_owned(), None)];
        settings::alter(view.client().await?, &Target::Cluster, &change, true).await?;
        Ok(view.user().map(str::to_owned))
    }

    /// The routes of the API, the pages and the manual.
    pub fn router(&self) -> Router {
        api::router(Arc::clone(&self.sessions)).merge(manual::router()).fallback(assets::serve)
    }
}
