//! Schema registry: every node replays the topic `_schemas`, serves requests from its image, and appends to the topic.
//!
//! ```text
//! leader of _schemas ─► reader ─► image ─┬─► requests ─► decision ─► write ─► leader of _schemas
//!                                        └─► validation of produced records
//! ```
//!
//! **Invariants**
//! - The image is the replay of all committed records below its position, without aborted ones.
//! - A batch is appended only directly after the records from which it was decided, so no ID is assigned twice.
//! - A client learns that something is missing only from an image that has all records that were committed when its
//!   request arrived (`catch_up`).
//! - Until the topic exists, the registry has no timers and sends no messages.
//!
//! **Not here:** records and decisions (`chronik-registry`), formats (`chronik-schema`), HTTP and logins
//! (`chronik-server`), the protection of the topic's configuration (`chronik-controller`).

pub(crate) mod adoption;
mod catch_up;
mod leader;
pub mod messages;
pub mod metrics;
pub(crate) mod problems;
pub(crate) mod reader;
mod requests;
pub mod validation;
mod write;

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use chronik_controller::is_managed;
use chronik_core::Core;
use chronik_core::control::kind;
use chronik_core::feature::Feature;
use chronik_core::problem::{Kind, Problem};
use chronik_peer::Message;
use chronik_registry::{Request, Response, SchemaCache};
use chronik_security::Principal;
use chronik_types::internal_topics::SCHEMAS;
use chronik_types::{ErrorCode, Monotonic, TopicId};
use futures_util::future::BoxFuture;
use prometheus_client::encoding::DescriptorEncoder;
use tokio::sync::{Mutex, Semaphore, watch};

use self::catch_up::Questions;
use self::reader::Replayed;
use self::requests::Client;
use crate::registry::metrics::SchemaMetrics;

pub use self::catch_up::catch_up;

/// The HTTP status of a request that has succeeded.
const STATUS_OK: u16 = 200;
/// The number of requests that parse or compare schemas at the same time.
const DECISION_THREADS_MAX: usize = 2;

/// The schema registry of a node, for its HTTP listener and its console.
#[derive(Clone)]
pub struct SchemaRegistry(pub Arc<Registry>);

impl SchemaRegistry {
    /// Serves a request of an authenticated client. Checks its rights, and writes denials and changes to the audit
    /// log. A change can take effect although the future is dropped.
    pub async fn call(&self, principal: &Principal, address: IpAddr, request: Request) -> Response {
        let client =
            Client { registry: Arc::clone(&self.0), principal: principal.clone(), address };
        let operation = request.name();
        let response = client.serve(request).await.unwrap_or_else(Response::from);
        self.0.metrics.count_request(operation, response.status);
        response
    }

    /// Whether the topic exists, but another registry or a mirror writes it.
    #[must_use]
    pub fn has_foreign_topic(&self) -> bool {
        let committed = self.0.core.committed.borrow();
        committed.image.topic_named(SCHEMAS).is_some_and(|topic| !is_managed(topic))
    }
}

/// The state of the registry on this node.
pub struct Registry {
    core: Arc<Core>,
    pub metrics: SchemaMetrics,
    /// Written only by the reader.
    replayed: watch::Sender<Arc<Replayed>>,
    /// Since when and why the reader fails.
    failure: parking_lot::Mutex<Option<(Monotonic, ErrorCode)>>,
    cache: Arc<SchemaCache>,
    questions: Questions,
    decision_slots: Arc<Semaphore>,
    /// Locked from the last decision of a write to its response, so that the writes of one node do not conflict.
    write_turn: Arc<Mutex<()>>,
    /// Whether this leader has refused the batch of another node since its own last write.
    is_contended: AtomicBool,
}

impl Registry {
    pub fn new(core: &Arc<Core>) -> Self {
        Self {
            core: Arc::clone(core),
            metrics: SchemaMetrics::default(),
            replayed: watch::Sender::new(Arc::new(Replayed::new(TopicId::default()))),
            failure: parking_lot::Mutex::default(),
            cache: Arc::default(),
            questions: Questions::default(),
            decision_slots: Arc::new(Semaphore::new(DECISION_THREADS_MAX)),
            write_turn: Arc::default(),
            is_contended: AtomicBool::new(false),
        }
    }

    /// The newest image of this node.
    pub fn replayed(&self) -> Arc<Replayed> {
        Arc::clone(&self.replayed.borrow())
    }

    /// Since when and why the topic cannot be read from its leader.
    pub fn failure(&self) -> Option<(Monotonic, ErrorCode)> {
        *self.failure.lock()
    }

    /// Waits for an image that satisfies `is_reached`.
    async fn wait_for(&self, is_reached: impl Fn(&Replayed) -> bool) -> Arc<Replayed> {
        let mut replayed = self.replayed.subscribe();
        let reached = replayed.wait_for(|now| is_reached(now)).await.map(|now| Arc::clone(&now));
        // Cannot fail, because `self` has the sender.
        reached.unwrap_or_else(|_| self.replayed())
    }
}

/// The limit for the size of all schemas together.
pub(crate) fn bytes_max(registry: &Registry) -> u64 {
    let image = registry.core.image();
    let bytes =
        registry.core.options.controller().dynamic_number(&image, "schema.registry.max.bytes");
    bytes.and_then(|bytes| u64::try_from(bytes).ok()).unwrap_or(u64::MAX)
}

impl Feature for Registry {
    fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(reader::run(self))
    }

    fn message_kinds(&self) -> &'static [u16] {
        &[kind::READ_SCHEMAS, kind::APPEND_SCHEMAS]
    }

    fn handle<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Option<Message>> {
        Box::pin(messages::handle(self, message))
    }

    fn problem_kinds(&self) -> &'static [Kind] {
        problems::KINDS
    }

    fn measured_problems(&self) -> Vec<Problem> {
        problems::of(self)
    }

    fn encode_metrics(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        metrics::encode(self, encoder)
    }
}
