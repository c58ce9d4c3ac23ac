//! Records over HTTP: the API of Confluent's REST Proxy, Redpanda's read without a consumer, and server-sent events.
//!
//! ```text
//!  request with its caller ─► route ─► the caller's session ─► Kafka's protocol, to any broker
//! ```
//!
//! **Invariants**
//! - Each request to a broker is one of the caller, so rights, quotas and schema validation apply as for Kafka's clients.
//! - The status 200 of a write means that each of its records is stored, unless `allows_partial_writes` is set.
//! - No route needs state of an earlier request, so any node can answer it.
//! - Bodies, records and responses reserve their memory.
//!
//! **Not here:** the listener, logins and web pages of other origins (`server`).

mod body;
mod error;
mod events;
mod format;
mod memory;
mod metadata;
mod metrics;
mod producers;
mod read;
mod schemas;
mod sessions;
mod shown;
mod v3;
mod write;

use std::sync::Arc;

use axum::{
    Router,
    http::StatusCode,
    middleware,
    routing::{get, post},
};
use chronik_env::Env;
use chronik_security::Caller;
use futures_util::future::BoxFuture;
use prometheus_client::registry::Registry;
use tokio::sync::watch;

pub use self::error::{ApiError, code};
use self::{memory::Memory, metrics::Metrics, sessions::Sessions};

/// The node whose brokers the proxy uses.
pub trait Cluster: Send + Sync {
    /// The options of a client whose requests are those of the caller.
    ///
    /// # Errors
    /// The brokers do not accept callers now.
    fn client_options<'c>(
        &'c self,
        caller: &'c Caller,
    ) -> BoxFuture<'c, Result<chronik_client::Options, ApiError>>;

    /// The schema registry with the rights of the caller.
    fn registry(&self, caller: &Caller) -> chronik_admin::schemas::Registry;

    /// `None` for an unknown topic. A caller needs no right for these, because a producer also learns them from its errors.
    fn limits<'c>(&'c self, topic: &'c str) -> BoxFuture<'c, Option<TopicLimits>>;
}

/// What a topic demands of each record.
#[derive(Clone, Copy, Debug)]
pub struct TopicLimits {
    /// `max.message.bytes`.
    pub batch_bytes_max: usize,
    /// Whether it is compacted.
    pub needs_keys: bool,
    /// `message.timestamp.before.max.ms`; the largest number if the broker sets the timestamps.
    pub before_max_ms: i64,
    /// `message.timestamp.after.max.ms`, likewise.
    pub after_max_ms: i64,
}

/// The settings of a proxy.
pub struct Options {
    /// `memory.http.bytes`.
    pub memory_bytes: usize,
    /// `http.proxy.partial.writes`.
    pub allows_partial_writes: bool,
}

/// The state of all routes.
pub struct Proxy {
    env: Env,
    cluster: Box<dyn Cluster>,
    allows_partial_writes: bool,
    memory: Memory,
    sessions: Sessions,
    metrics: Metrics,
    is_stopping: watch::Sender<bool>,
}

impl Proxy {
    /// Adds its metrics to the registry.
    #[must_use]
    pub fn new(
        env: Env,
        cluster: Box<dyn Cluster>,
        options: &Options,
        registry: &mut Registry,
    ) -> Arc<Self> {
        let metrics = Metrics::register(registry);
        Arc::new(Self {
            env,
            cluster,
            allows_partial_writes: options.allows_partial_writes,
            memory: Memory::new(options.memory_bytes, metrics.memory_used.clone()),
            sessions: Sessions::new(metrics.readers.clone()),
            metrics,
            is_stopping: watch::Sender::new(false),
        })
    }

    /// Each request must have the extension [`Caller`].
    pub fn router(self: &Arc<Self>) -> Router {
        let unknown = async || {
            ApiError::new(404, "This address does not exist; docs/http.md lists the routes.")
        };
        let wrong_method = async || {
            ApiError::of_status(StatusCode::METHOD_NOT_ALLOWED, "This address has other methods.")
        };

        Router::new()
            .route("/", get(metadata::root))
            .route("/brokers", get(metadata::brokers))
            .route("/topics", get(metadata::topics))
            .route("/topics/{topic}", get(metadata::topic).post(write::to_topic))
            .route("/topics/{topic}/events", get(events::open))
            .route("/topics/{topic}/partitions", get(metadata::partitions))
            .route(
                "/topics/{topic}/partitions/{partition}",
                get(metadata::partition).post(write::to_partition),
            )
            .route("/topics/{topic}/partitions/{partition}/offsets", get(metadata::offsets))
            .route("/topics/{topic}/partitions/{partition}/records", get(read::records))
            .route("/v3/clusters", get(v3::topics::clusters))
            .route("/v3/clusters/{cluster}/topics", post(v3::topics::create))
            .route(
                "/v3/clusters/{cluster}/topics/{topic}",
                get(v3::topics::describe).delete(v3::topics::delete),
            )
            .route("/v3/clusters/{cluster}/topics/{topic}/configs:alter", post(v3::topics::alter))
            .route("/v3/clusters/{cluster}/topics/{topic}/records", post(v3::records::write))
            .fallback(unknown)
            .method_not_allowed_fallback(wrong_method)
            .layer(middleware::from_fn(error::as_json))
            .layer(middleware::from_fn_with_state(Arc::clone(self), metrics::count))
            .with_state(Arc::clone(self))
    }

    /// Ends the streams and the waiting reads, so that their clients move to another node.
    pub fn begin_stop(&self) {
        self.is_stopping.send_replace(true);
    }

    async fn stopping(&self) {
        drop(self.is_stopping.subscribe().wait_for(|is_stopping| *is_stopping).await);
    }
}
