//! Broker: assembles the core, the coordinators, the features and monitoring for the request handlers.

use std::collections::BTreeMap;
use std::sync::Arc;

use chronik_coordinator_runtime::Coordinators;
use chronik_core::Core;
use chronik_core::node::options::Options;
use chronik_core::state::CoreParts;
use chronik_env::{Clock, Env};
use chronik_features::FeatureOptions;
use chronik_features::Features;
use chronik_monitoring::Monitoring;
use chronik_monitoring::event_log::EventLog;
use chronik_security::quota::Quota;
use chronik_types::{BrokerId, TopicPartition, Uuid};
use tokio::sync::Semaphore;

use crate::authentication::scram_sessions::ScramSessions;
use crate::authentication::token_keys::ProviderKeys;
use crate::fetch_sessions::FetchSessions;
use crate::first_batches::RejectedFirstBatches;
use crate::late_requests::ProducerConnections;
use crate::librdkafka::{CoordinatorSearches, LostBrokers};
use crate::node::reserved_topics::ReservedTopics;
use crate::producer_ids::ProducerIds;
use crate::refused_sequences::RefusedSequences;
use crate::request::context::RequestContext;
use crate::request::current_metadata::MetadataCatchUp;
use crate::request::quotas::ClientQuotas;

/// The number of subscription patterns that are matched at the same time.
const PATTERN_THREADS_MAX: usize = 4;

/// The parts of a node that serve clients. It dereferences to the core, which all of them share.
pub(crate) struct Broker {
    pub core: Arc<Core>,
    pub coordinators: Arc<Coordinators>,
    pub features: Features,
    pub monitoring: Arc<Monitoring>,
    /// Limits the threads that match subscription patterns.
    pub pattern_slots: Arc<Semaphore>,
    pub fetch_sessions: FetchSessions,
    pub producer_ids: ProducerIds,
    pub producer_connections: ProducerConnections,
    pub refused_sequences: RefusedSequences,
    pub rejected_first_batches: RejectedFirstBatches,
    pub reserved_topics: ReservedTopics,
    pub lost_brokers: LostBrokers,
    pub coordinator_searches: CoordinatorSearches,
    pub metadata_catch_up: MetadataCatchUp,
    pub scram_sessions: ScramSessions,
    /// Leads to the HTTP proxy of this node, if it has one.
    pub proxy_callers: parking_lot::Mutex<Option<tokio::sync::mpsc::Sender<crate::ProxyCaller>>>,
    pub quotas: ClientQuotas,
    /// The keys of identity providers, by the name of the listener.
    pub token_keys: BTreeMap<String, Arc<ProviderKeys>>,
}

impl std::ops::Deref for Broker {
    type Target = Core;

    fn deref(&self) -> &Core {
        &self.core
    }
}

/// The address of a node for the clients of one listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NodeEndpoint {
    pub id: BrokerId,
    pub host: String,
    pub port: u16,
    pub rack: Option<String>,
}

impl Broker {
    pub fn new(
        env: Env,
        (options, features): (Options, FeatureOptions),
        cluster_id: Uuid,
        parts: CoreParts,
        registry: &mut prometheus_client::registry::Registry,
    ) -> Self {
        let events = Arc::<EventLog>::default();
        let core = Arc::new(Core::new(env, options, cluster_id, parts, Arc::clone(&events) as _));
        let (env, options) = (&core.env, &core.options);
        let coordinators = Arc::new(Coordinators::new(&core));
        let token_keys = options.sasl.iter().filter_map(|(listener, sasl)| {
            let provider = sasl.identity_provider.clone()?;
            let keys =
                ProviderKeys::new(env.clone(), listener, provider, options.log_dirs.first()?);
            Some((listener.clone(), Arc::new(keys)))
        });
        let has_records =
            core.storage.written_logs().iter().any(|tp| *tp != TopicPartition::METADATA);
        Self {
            features: Features::new(&core, &coordinators, features),
            monitoring: Monitoring::new(&coordinators, events, registry),
            pattern_slots: Arc::new(Semaphore::new(PATTERN_THREADS_MAX)),
            fetch_sessions: FetchSessions::new(options.fetch_session_slots),
            producer_ids: ProducerIds::default(),
            producer_connections: ProducerConnections::default(),
            refused_sequences: RefusedSequences::default(),
            rejected_first_batches: RejectedFirstBatches::default(),
            reserved_topics: ReservedTopics::default(),
            lost_brokers: LostBrokers::new(options.node_id, core.now()),
            coordinator_searches: CoordinatorSearches::new(has_records.then(|| core.now())),
            metadata_catch_up: MetadataCatchUp::default(),
            scram_sessions: ScramSessions::default(),
            proxy_callers: parking_lot::Mutex::default(),
            quotas: ClientQuotas::new(options.controller().quota_windows("quota.window.")),
            token_keys: token_keys.collect(),
            coordinators,
            core,
        }
    }

    /// The clock for the processing time of requests; `None` if no client has a quota for it.
    pub fn request_clock(&self) -> Option<&dyn Clock> {
        self.quotas.has(Quota::RequestPercentage).then_some(&*self.env.clock)
    }

    /// The address of `node` on the listener on which the request of `ctx` arrived.
    pub fn endpoint_of(&self, node: BrokerId, ctx: &RequestContext) -> Option<NodeEndpoint> {
        let committed = self.committed.borrow();
        let registration = committed.image.broker(node)?;
        let name = &ctx.connection.listener.name;
        let listener = registration.listeners.iter().find(|listener| listener.name == *name)?;
        Some(NodeEndpoint {
            id: node,
            host: listener.host.clone(),
            port: listener.port,
            rack: registration.rack.clone(),
        })
    }

    /// Whether the listener with this name serves controller requests only.
    pub fn is_controller_listener(&self, name: &str) -> bool {
        self.options.controller_listeners.contains(name)
    }
}
