//! The Kafka Connect clusters of a console, with the last list of each. All users share the lists, which have no secrets.
//!
//! **Invariant:** a list is read in its own task. A page waits for it only briefly, and then shows the last one with its age.

use std::{collections::BTreeMap, fmt, sync::Arc, time::Duration};

use axum::http::StatusCode;
use chronik_connect::{CONCURRENCY, Cluster, ConnectorSummary, Error};
use chronik_env::Env;
use chronik_types::{Monotonic, Timestamp};
use futures_util::{
    future::join_all,
    stream::{self, StreamExt as _},
};
use tokio::{
    sync::{Mutex, watch},
    time::timeout,
};

use crate::failure::{ApiError, Result};

/// The age at which a list is read again.
const LIST_AGE_MAX: Duration = Duration::from_secs(2);
/// The time for which a page about connectors waits for a new list.
pub(crate) const LIST_WAIT: Duration = Duration::from_secs(1);
/// The topics of sources need a request for each, so they are kept for longer.
const SOURCES_AGE_MAX: Duration = Duration::from_secs(30);
const SOURCES_TIMEOUT: Duration = Duration::from_secs(5);

/// The Kafka Connect clusters of a console. Clones share their lists.
#[derive(Clone, Default)]
pub struct ConnectClusters(Vec<Arc<WatchedCluster>>);

pub(crate) struct WatchedCluster {
    env: Env,
    pub cluster: Cluster,
    listing: watch::Sender<Listing>,
    source_topics: Mutex<SourceTopics>,
}

#[derive(Clone, Default)]
pub(crate) struct Listing {
    /// Those of the last response.
    pub connectors: Arc<[ConnectorSummary]>,
    /// The time of that response.
    pub read_at: Option<Timestamp>,
    /// Why the last request has failed.
    pub error: Option<Error>,
    /// The end of the last request; `None` after a change.
    asked_at: Option<Monotonic>,
    is_reading: bool,
}

/// The topics that each source has written, with the time of that answer.
type SourceTopics = BTreeMap<String, (Vec<String>, Monotonic)>;

impl ConnectClusters {
    /// They get requests only while a page needs them.
    #[must_use]
    pub fn new(env: &Env, clusters: Vec<Cluster>) -> Self {
        let watched = |cluster| {
            Arc::new(WatchedCluster {
                env: env.clone(),
                cluster,
                listing: watch::Sender::default(),
                source_topics: Mutex::default(),
            })
        };
        Self(clusters.into_iter().map(watched).collect())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn named(&self, name: &str) -> Result<&Arc<WatchedCluster>> {
        self.0.iter().find(|watched| watched.cluster.name() == name).ok_or_else(|| {
            ApiError::new(
                StatusCode::NOT_FOUND,
                format!("this console has no Connect cluster {name}"),
            )
            .hint("Set connect.cluster.NAME.urls in the configuration of each node.")
        })
    }

    /// The list of each cluster, after at most `wait`.
    pub(crate) async fn listings(&self, wait: Duration) -> Vec<(&Arc<WatchedCluster>, Listing)> {
        let listings =
            join_all(Vec::from_iter(self.0.iter().map(|watched| watched.listing(wait)))).await;
        self.0.iter().zip(listings).collect()
    }
}

impl WatchedCluster {
    async fn listing(self: &Arc<Self>, wait: Duration) -> Listing {
        let now = self.env.clock.monotonic();
        let starts = self.listing.send_if_modified(|listing| {
            let is_due = !listing.is_reading
                && listing.asked_at.is_none_or(|time| now.since(time) >= LIST_AGE_MAX);
            listing.is_reading |= is_due;
            is_due
        });
        if starts {
            tokio::spawn(Arc::clone(self).read());
        }

        let mut listings = self.listing.subscribe();
        let _ = timeout(wait, listings.wait_for(|listing| !listing.is_reading)).await;
        self.listing.borrow().clone()
    }

    async fn read(self: Arc<Self>) {
        let listed = self.cluster.list().await;
        self.listing.send_modify(|listing| {
            listing.is_reading = false;
            listing.asked_at = Some(self.env.clock.monotonic());
            listing.error = listed.as_ref().err().cloned();
            if let Ok(connectors) = listed {
                listing.connectors = connectors.into();
                listing.read_at = Some(self.env.clock.wall());
            }
        });
    }

    /// Lets the next page read the list again.
    pub fn changed(&self) {
        self.listing.send_modify(|listing| listing.asked_at = None);
    }

    /// The names of the sources in a list that have written a topic, and whether all of them have answered.
    pub async fn writers_of(&self, topic: &str, listing: &Listing) -> (Vec<String>, bool) {
        let sources = Vec::from_iter(
            listing
                .connectors
                .iter()
                .filter(|connector| connector.group.is_none())
                .map(|source| source.name.clone()),
        );
        let mut known = self.source_topics.lock().await;
        let now = self.env.clock.monotonic();
        known.retain(|_, (_, time)| now.since(*time) < SOURCES_AGE_MAX);

        let missing = Vec::from_iter(
            sources
                .iter()
                .filter(|name| !known.contains_key(*name) && listing.error.is_none())
                .cloned(),
        );
        let ask = |name: String| async move {
            Some((self.cluster.active_topics(&name).await.ok()?, name))
        };
        let mut answers = stream::iter(missing).map(ask).buffer_unordered(CONCURRENCY);
        let collect = async {
            while let Some(answer) = answers.next().await {
                known.extend(answer.map(|(topics, name)| (name, (topics, now))));
            }
        };
        let _ = timeout(SOURCES_TIMEOUT, collect).await;

        let is_complete = sources.iter().all(|name| known.contains_key(name));
        let writes = |name: &String| {
            known.get(name).is_some_and(|(topics, _)| topics.iter().any(|written| written == topic))
        };
        (sources.into_iter().filter(writes).collect(), is_complete)
    }
}

impl fmt::Debug for ConnectClusters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.iter().map(|watched| &watched.cluster)).finish()
    }
}
