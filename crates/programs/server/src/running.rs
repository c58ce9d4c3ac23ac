//! A node with its listeners: start, serving, orderly stop.
//!
//! **Not here:** signals, exit codes, standard output (`start`).

use std::sync::{Arc, OnceLock};

use chronik_broker::{Node, SchemaRegistry, Starting};
use chronik_config::{MetricsLogin, NodeConfig};
use chronik_env::store::{self, ObjectStore, StoreError};
use chronik_env::{DecompressionBudget, Env};
use chronik_net::{ListenerInfo, Server};
use tokio::{
    sync::{RwLock, oneshot},
    task::JoinHandle,
};

use crate::{
    access::AdminAccess,
    console,
    http::{self, Admin},
    iceberg,
    listener::{HttpListener, HttpListenerError, Serving},
    logging::LogLevel,
    net_metrics::NetMetrics,
    options,
    process_metrics::ProcessMetrics,
    quorum_discovery,
    readiness::Readiness,
    registry::{Prepared, RunningRegistry},
};
#[cfg(feature = "cli")]
use crate::{
    connect,
    node_client::NodeHandle,
    proxy::{self, RunningProxy},
};

/// Error of a node start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A listener cannot be bound.
    #[error(transparent)]
    Bind(#[from] chronik_net::BindError),
    /// An HTTP listener cannot be started.
    #[error(transparent)]
    Http(#[from] HttpListenerError),
    /// The client of the object store cannot be prepared.
    #[error("cannot use remote.log.storage.url: {0}")]
    Store(StoreError),
    /// The client of a Connect cluster cannot be prepared.
    #[error("{0}")]
    Connect(String),
    /// The node itself cannot be started.
    #[error(transparent)]
    Node(#[from] chronik_broker::StartError),
}

/// A running node.
pub struct Running {
    pub(crate) node: Arc<RwLock<Option<Node>>>,
    listeners: Vec<Arc<ListenerInfo>>,
    console_url: Option<String>,
    pub(crate) readiness: Readiness,
    /// Stops with this value, so that health checks get responses while the node stops.
    _admin: Option<Serving>,
    registry: Option<RunningRegistry>,
    #[cfg(feature = "cli")]
    proxy: Option<RunningProxy>,
    stop_serving: oneshot::Sender<()>,
    serving: JoinHandle<()>,
}

impl Running {
    /// Starts a node. `open_files` is the limit of open files for connections and segments together. The admin
    /// listener changes `level`; without a level there is no admin listener, and the schema registry listens only at a
    /// configured address. The node does not create `reserved_topics` automatically, because a setup will create them.
    ///
    /// # Errors
    /// See [`StartError`].
    pub async fn start(
        env: Env,
        config: &NodeConfig,
        open_files: usize,
        level: Option<LogLevel>,
        reserved_topics: Vec<String>,
    ) -> Result<Self, StartError> {
        let open = |location| store::open(location, options::store_tls(&env, &config.tier)?);
        let store = config.tier.location.as_ref().map(open).transpose();
        let store = store.map_err(StartError::Store)?;
        Self::start_with_store(env, config, open_files, level, reserved_topics, store).await
    }

    /// Like [`Self::start`], with `store` instead of the object store that the configuration names.
    ///
    /// # Errors
    /// See [`StartError`].
    pub async fn start_with_store(
        env: Env,
        config: &NodeConfig,
        open_files: usize,
        level: Option<LogLevel>,
        reserved_topics: Vec<String>,
        store: Option<Arc<dyn ObjectStore>>,
    ) -> Result<Self, StartError> {
        #[cfg(feature = "cli")]
        let connect = connect::clusters(&env, config).map_err(StartError::Connect)?;
        let server = Server::bind(options::net(config, open_files), &env).await?;
        let node = Arc::new(RwLock::new(None));
        let readiness = Readiness::new(&node, config.setup_file.is_some());
        let metrics_logins = Arc::new(OnceLock::new());
        let mut certificates = server.certificates();
        let decompression = DecompressionBudget::new(config.memory.decompressed_bytes);
        let (mut console_url, mut _admin, mut admin_port) = (None, None, None);
        let catalog = Arc::new(OnceLock::new());
        let connections_max = options::http_connections(open_files);
        if let (Some(admin), Some(level)) = (&config.admin_listener, level.clone()) {
            let listener = HttpListener::bind(&env, &admin.address, Some(config)).await?;
            listener.add_to(&mut certificates);
            let console = console::of_node(
                &env,
                config,
                &server.listeners(),
                &node,
                &decompression,
                #[cfg(feature = "console")]
                &connect,
            );
            console_url = console.as_ref().and(options::console_url(config, Some(listener.port)));
            let state = Admin {
                node: Arc::clone(&node),
                readiness: readiness.clone(),
                level,
                serves_metrics: admin.serves_metrics,
                metrics_login: admin.metrics_login,
                metrics_logins: Arc::clone(&metrics_logins),
            };
            admin_port = Some(listener.port);
            let routes = http::routes(state, admin.users, console).merge(iceberg::routes(&catalog));
            let access = AdminAccess { users: admin.users, hosts: config.allowed_hosts.clone() };
            _admin = Some(listener.start("admin", http::service(routes, access, connections_max)));
        }
        let registry = match &config.registry_listener {
            Some(settings) if level.is_some() || !settings.is_default => {
                Some(Prepared::new(&env, config, settings).await?)
            }
            _ => None,
        };
        let listeners = server.listeners();
        #[cfg(feature = "cli")]
        let proxy =
            proxy::Prepared::new(&env, config, &listeners, NodeHandle::new(&node), &decompression)
                .await?;
        if let Some(listener) = registry.as_ref().and_then(Prepared::listener) {
            listener.add_to(&mut certificates);
        }
        #[cfg(feature = "cli")]
        if let Some(proxy) = &proxy {
            proxy.listener().add_to(&mut certificates);
        }
        let options = options::broker(config, &server, certificates, open_files, decompression);
        let discovery =
            quorum_discovery::voters(env.clone(), config.cluster.quorum.bootstrap_servers.clone());
        let process = ProcessMetrics::new(&env);
        let mut starting = Starting::prepare(
            env.clone(),
            options,
            options::features(&env, config, store, admin_port),
        )
        .await?;
        starting.reserve_topics(reserved_topics);
        let counters = NetMetrics { metrics: server.metrics(), memory: server.memory() };
        let (stop_serving, stop_requested) = oneshot::channel();
        // Starting requires communication with the other nodes. Requests of clients wait meanwhile.
        let serving = tokio::spawn(server.serve(starting.service(), async {
            // A dropped sender requests a stop, too.
            let _ = stop_requested.await;
        }));
        let started = starting.start(Box::pin(discovery)).await?;
        started.register_metrics(Box::new(counters));
        started.registry().lock().register_collector(Box::new(process));
        if let Some(level) = level {
            let configured = config.log_level.clone();
            tokio::spawn(started.watch_dynamic_config(move |old, new| {
                let changed = new.keys().filter(|key| old.get(*key) != new.get(*key));
                if let Some(warning) =
                    chronik_config::warning_of_unused_keys(changed.map(String::as_str))
                {
                    tracing::warn!("dynamic configuration: {warning}");
                }
                let dynamic = new.get("log.level");
                if dynamic != old.get("log.level")
                    && let Err(error) = level.set(dynamic.unwrap_or(&configured))
                {
                    tracing::warn!(%error, "log.level is invalid; the previous level stays active");
                }
            }));
        }
        let registry = match registry {
            Some(prepared) => prepared.start(&env, &started, connections_max).await,
            None => None,
        };
        tokio::spawn(started.recover_access(config.recovers_access));
        if let Some(admin) = config.admin_listener.as_ref().filter(|_| admin_port.is_some()) {
            if admin.metrics_login != MetricsLogin::None {
                metrics_logins.get_or_init(|| {
                    started.http_logins(&admin.logins, config.concurrency.handshakes)
                });
            }
            catalog.get_or_init(|| {
                iceberg::Catalog::new(&started, admin, config.concurrency.handshakes)
            });
        }
        // The first requests of the proxy wait for this lock, and so find the node.
        let mut slot = node.write().await;
        #[cfg(feature = "cli")]
        let proxy = proxy.map(|prepared| prepared.start(&env, &started, connections_max));
        *slot = Some(started);
        drop(slot);
        #[cfg(feature = "cli")]
        for cluster in connect {
            tokio::spawn(connect::watch(NodeHandle::new(&node), cluster));
        }
        Ok(Self {
            node,
            listeners,
            console_url,
            readiness,
            _admin,
            registry,
            #[cfg(feature = "cli")]
            proxy,
            stop_serving,
            serving,
        })
    }

    /// The bound listeners, in the order of the configuration.
    #[must_use]
    pub fn listeners(&self) -> &[Arc<ListenerInfo>] {
        &self.listeners
    }

    /// The URL of the web console, if the node serves it.
    #[must_use]
    pub fn console_url(&self) -> Option<&str> {
        self.console_url.as_deref()
    }

    /// The URL of the schema registry, if it has a listener.
    #[must_use]
    pub fn registry_url(&self) -> Option<&str> {
        self.registry.as_ref().map(|registry| registry.url.as_str())
    }

    /// The URL of the HTTP proxy, if it has a listener.
    #[cfg(feature = "cli")]
    #[must_use]
    pub fn proxy_url(&self) -> Option<&str> {
        self.proxy.as_ref().map(|proxy| proxy.url.as_str())
    }

    /// The schema registry, for requests without HTTP.
    pub async fn schema_registry(&self) -> Option<SchemaRegistry> {
        self.node.read().await.as_ref().map(Node::schema_registry)
    }

    /// Completes with the reason when the storage or the metadata quorum stops. Nothing can be acknowledged after that.
    pub async fn failed(&self) -> String {
        match &*self.node.read().await {
            Some(node) => node.stopped().await,
            None => std::future::pending().await,
        }
    }

    /// Transfers leaderships to other nodes, completes requests in flight, then stops the node.
    pub async fn stop(self) {
        // Their requests need the connections to other nodes.
        #[cfg(feature = "cli")]
        if let Some(proxy) = self.proxy {
            proxy.stop().await;
        }
        if let Some(registry) = self.registry {
            registry.serving.stop(options::DRAIN_TIMEOUT).await;
        }
        if let Some(node) = &*self.node.read().await {
            node.retire().await;
        }
        let _ = self.stop_serving.send(());
        if let Err(error) = self.serving.await {
            tracing::error!(%error, "connection handling failed");
        }
        if let Some(node) = self.node.write().await.take() {
            node.shutdown().await;
        }
    }
}
