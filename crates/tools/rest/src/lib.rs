//! Records over HTTP: the API of Confluent's REST Proxy, Redpanda's read without a consumer, queues, and server-sent events.
//!
//! ```text
//!  request with its caller ─► route ─► the caller's session ─► Kafka's protocol, to any broker
//!                               └► the node of its consumer instance (`forward`)
//! ```
//!
//! **Invariants**
//! - Each request to a broker is one of the caller, so rights, quotas and schema validation apply as for Kafka's clients.
//! - The status 200 of a write means that each of its records is stored, unless `allows_partial_writes` is set.
//! - Any node answers any request. Only instances are state of one node, and they end with it.
//! - Bodies, records and responses reserve their memory.
//!
//! **Not here:** the listener, logins and web pages of other origins (`server`).

mod arrivals;
mod body;
mod delivery;
mod error;
mod events;
mod follower;
mod format;
mod forward;
mod instances;
mod keys;
mod lasting_client;
mod list;
mod memory;
mod metadata;
mod metrics;
mod openapi;
mod producers;
mod queues;
mod read;
mod schemas;
mod sessions;
mod shown;
mod text;
mod v3;
mod write;

use std::{sync::Arc, time::Duration};

use axum::{Router, extract::Request, http::StatusCode, middleware};
use chronik_env::Env;
use chronik_security::{Caller, acl::Action};
use chronik_types::Monotonic;
use futures_util::future::BoxFuture;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC};
use prometheus_client::registry::Registry;
use tokio::{
    io::DuplexStream,
    sync::{mpsc, watch},
    task::JoinSet,
    time::interval,
};
use utoipa_axum::{router::OpenApiRouter, routes};

pub use self::error::{ApiError, code};
use self::{
    arrivals::Arrivals,
    instances::Instances,
    memory::Memory,
    metrics::Metrics,
    producers::{SlowWrites, Throttles},
    queues::Queues,
    sessions::Sessions,
};

/// The time between two searches for idle instances.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(1);
/// The characters that a name in a path escapes.
const PATH_SEGMENT: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The node whose brokers the proxy uses.
pub trait Cluster: Send + Sync {
    /// The options of a client whose requests are those of the caller.
    fn client_options(&self, caller: &Caller) -> chronik_client::Options;

    /// Whether the caller has a right. A denial goes to the audit log.
    ///
    /// # Errors
    /// The node does not run.
    fn authorize<'c>(
        &'c self,
        caller: &'c Caller,
        action: Action<'c>,
    ) -> BoxFuture<'c, Result<bool, ApiError>>;

    /// A stream to [`Proxy::run`] on another node; `None` if no proxy runs there.
    ///
    /// # Errors
    /// The node does not answer.
    fn connect_proxy<'c>(
        &'c self,
        caller: &'c Caller,
        node: i32,
    ) -> BoxFuture<'c, Result<Option<DuplexStream>, ApiError>>;

    /// Completes when the cluster next stops listing this node, which a pause or a lost link can cause.
    fn next_fencing(&self) -> BoxFuture<'_, ()>;

    /// The `producer_byte_rate` of the user with this name.
    fn write_quota<'c>(&'c self, user: &'c str) -> BoxFuture<'c, Option<f64>>;

    /// The schema registry with the rights of the caller.
    fn registry(&self, caller: &Caller) -> chronik_registry_client::Registry;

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
    /// `node.id`.
    pub node_id: i32,
    /// The address of the listener, for clients that do not say how they have reached it.
    pub url: String,
    /// `memory.http.bytes`.
    pub memory_bytes: usize,
    /// `http.proxy.partial.writes`.
    pub allows_partial_writes: bool,
}

/// The state of all routes.
pub struct Proxy {
    env: Env,
    cluster: Arc<dyn Cluster>,
    node_id: i32,
    url: String,
    allows_partial_writes: bool,
    memory: Memory,
    sessions: Sessions,
    slow_writes: SlowWrites,
    throttles: Throttles,
    arrivals: Arrivals,
    instances: Instances,
    queues: Queues,
    metrics: Metrics,
    is_stopping: watch::Sender<bool>,
}

impl Proxy {
    /// Adds its metrics to the registry.
    #[must_use]
    pub fn new(
        env: Env,
        cluster: Arc<dyn Cluster>,
        options: &Options,
        registry: &mut Registry,
    ) -> Arc<Self> {
        let metrics = Metrics::register(registry);
        Arc::new(Self {
            env,
            cluster,
            node_id: options.node_id,
            url: options.url.clone(),
            arrivals: Arrivals::default(),
            instances: Instances::new(metrics.instances.clone()),
            queues: Queues::default(),
            allows_partial_writes: options.allows_partial_writes,
            memory: Memory::new(options.memory_bytes, metrics.memory_used.clone()),
            sessions: Sessions::new(metrics.readers.clone()),
            slow_writes: SlowWrites::new(options.memory_bytes),
            throttles: Throttles::default(),
            metrics,
            is_stopping: watch::Sender::new(false),
        })
    }

    /// Each request must have the extension [`Caller`].
    pub fn router(self: &Arc<Self>) -> Router {
        let routes = self
            .routes()
            .layer(middleware::from_fn(body::discard_refused))
            .layer(middleware::from_fn(delivery::track))
            .layer(middleware::from_fn_with_state(Arc::clone(self), metrics::count));
        // The layers of a router run after it has chosen the route.
        Router::new()
            .fallback_service(routes)
            .layer(middleware::map_request(without_trailing_slash))
    }

    /// The routes for clients and for other nodes.
    fn routes(self: &Arc<Self>) -> Router {
        let unknown = async || {
            ApiError::new(404, "This address does not exist; docs/http.md lists the routes.")
        };
        let wrong_method = async || {
            ApiError::of_status(StatusCode::METHOD_NOT_ALLOWED, "This address has other methods.")
        };

        let metadata = OpenApiRouter::default()
            .routes(routes!(metadata::root))
            .routes(routes!(openapi::describe))
            .routes(routes!(metadata::brokers))
            .routes(routes!(metadata::topics))
            .routes(routes!(metadata::topic))
            .routes(routes!(metadata::partitions))
            .routes(routes!(metadata::partition))
            .routes(routes!(metadata::offsets));
        let records = OpenApiRouter::default()
            .routes(routes!(write::to_topic))
            .routes(routes!(write::to_partition))
            .routes(routes!(read::records))
            .routes(routes!(events::open));

        let groups = [
            ("records", records),
            ("queues", queues::routes()),
            ("consumers", instances::routes(self)),
            ("metadata", metadata),
            ("v3", v3::routes()),
        ];
        openapi::with_description(groups)
            .fallback(unknown)
            .method_not_allowed_fallback(wrong_method)
            .layer(middleware::from_fn(error::as_json))
            .with_state(Arc::clone(self))
    }

    /// Serves the streams of other nodes, and ends idle instances. After [`Self::begin_stop`], it returns when all
    /// of them have left their groups, and unsent jobs are back at their leaders.
    pub async fn run(self: Arc<Self>, mut other_nodes: mpsc::Receiver<(Caller, DuplexStream)>) {
        let routes = self.routes();
        let mut expiries = interval(EXPIRY_INTERVAL);
        let mut fencing = self.cluster.next_fencing();
        let mut tasks = JoinSet::new();
        loop {
            tokio::select! {
                () = self.stopping() => break,
                Some((caller, io)) = other_nodes.recv() => {
                    let serving = forward::serve::run(Arc::clone(&self), routes.clone(), caller, io);
                    tasks.spawn(async move { drop(serving.await) });
                }
                _ = expiries.tick() => {
                    for leaving in self.instances.expire(self.now()) {
                        tasks.spawn(leaving);
                    }
                }
                // Other nodes have notified the clients that these instances have ended, and can have new ones of their names.
                () = &mut fencing => {
                    for leaving in self.instances.close_all() {
                        tasks.spawn(leaving);
                    }
                    fencing = self.cluster.next_fencing();
                }
                Some(_) = tasks.join_next() => {}
            }
        }

        // From now on, other nodes take this one for a node without instances.
        drop(other_nodes);
        self.queues.no_unsent_jobs().await;
        for leaving in self.instances.close_all() {
            tasks.spawn(leaving);
        }
        while tasks.join_next().await.is_some() {}
    }

    /// Ends the streams and the waiting reads, so that their clients move to another node.
    pub fn begin_stop(&self) {
        self.is_stopping.send_replace(true);
    }

    fn now(&self) -> Monotonic {
        self.env.clock.monotonic()
    }

    async fn stopping(&self) {
        drop(self.is_stopping.subscribe().wait_for(|is_stopping| *is_stopping).await);
    }
}

/// Confluent's proxy accepts one after each address.
async fn without_trailing_slash(mut request: Request) -> Request {
    let uri = request.uri();
    if let Some(path) = uri.path().strip_suffix('/').filter(|path| !path.is_empty()) {
        let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
        if let Ok(shorter) = format!("{path}{query}").parse() {
            *request.uri_mut() = shorter;
        }
    }
    request
}
