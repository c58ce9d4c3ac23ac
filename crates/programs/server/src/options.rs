//! Options of each crate, derived from the [`NodeConfig`].

use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_broker::features::FeatureOptions;
use chronik_broker::features::store::{StoreLimits, StoreOptions};
use chronik_broker::features::tier::TierOptions;
use chronik_client::{ClientTls, TlsSettings};
use chronik_config::{ConsoleMode, HostPort, HttpAddress, NodeAuthentication, NodeConfig};
use chronik_coordinator::group::{GroupCoordinatorConfig, GroupSettings};
use chronik_coordinator::transaction::TransactionCoordinatorConfig;
use chronik_env::Env;
use chronik_env::store::{ObjectStore, StoreError, StoreErrorKind};
use chronik_net::{ListenerInfo, Server};
use chronik_raft::ElectionTimeouts;
use chronik_security::key_store::{STORE_BYTES_MAX, parse_store};
use rustls::ClientConfig;

use crate::listener::advertised_host;

/// Time limit for requests in flight when the node stops. Longer than produce requests take, and than the
/// default wait time of a fetch.
pub(crate) const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Open files that are neither connections nor segments: journal, listeners, async runtime.
const FILES_RESERVED: usize = 128;
/// Flushes keep at most as many files open as readers, and have no use for more than these.
const FLUSH_FILES_MAX: usize = 1_024;

/// Network options. The number of connections is limited so that the storage always has file descriptors.
pub(crate) fn net(config: &NodeConfig, open_files: usize) -> chronik_net::Options {
    let network = &config.network;
    let for_readers = segment_files(config, open_files);
    let for_flushes = for_readers.min(FLUSH_FILES_MAX);
    let reserved = for_readers + for_flushes + FILES_RESERVED;
    let for_connections = open_files.saturating_sub(reserved).max(1);
    chronik_net::Options {
        listeners: config
            .listeners
            .iter()
            .map(|of| listener(of, &config.node_authentication))
            .collect(),
        sockets: network.sockets,
        socket_request_max_bytes: network.request_max_bytes,
        limits: config.connection_limits(),
        connections_possible: for_connections,
        quota_windows: network.quota_windows,
        connections_max_idle: network.connections_max_idle,
        request_memory_bytes: config.memory.request_bytes,
        drain_timeout: DRAIN_TIMEOUT,
        login_message_max_bytes: network.login_message_max_bytes,
        handshake_threads: config.concurrency.handshakes,
        cluster_secret: matches!(config.node_authentication, NodeAuthentication::Secret { .. }),
        http_response: http_response(config),
        ..chronik_net::Options::default()
    }
}

/// The URL of the console, if the node has one. `port` replaces the configured port, which can be 0.
pub(crate) fn console_url(config: &NodeConfig, port: Option<u16>) -> Option<String> {
    let has_console = cfg!(feature = "console") && config.console != ConsoleMode::Off;
    let admin = config.admin_listener.as_ref().filter(|_| has_console)?;
    Some(url(config, &admin.address, port.unwrap_or(admin.address.port)) + "/")
}

/// The URL of an HTTP listener that is bound to `port`.
pub(crate) fn url(config: &NodeConfig, address: &HttpAddress, port: u16) -> String {
    let host = advertised_host(config, address).to_owned();
    let scheme = if address.tls.is_some() { "https" } else { "http" };
    format!("{scheme}://{}", HostPort { host, port })
}

/// The limit of connections of each HTTP listener.
pub(crate) fn http_connections(open_files: usize) -> usize {
    (open_files / 16).clamp(64, 10_000)
}

/// A page for people who open the port of Kafka clients in a browser.
fn http_response(config: &NodeConfig) -> Bytes {
    let address = console_url(config, None);
    let link = address.map_or_else(String::new, |address| {
        format!(" The web console is at <a href=\"{address}\">{address}</a>.")
    });
    let body = format!(
        "<!doctype html><title>Chronik</title><p>This port is for Kafka clients.{link}</p>\n"
    );
    let length = body.len();
    Bytes::from(format!(
        "HTTP/1.1 400 Bad Request\r\nContent-Type: text/html; charset=utf-8\r\n\
         Content-Security-Policy: default-src 'none'\r\nX-Content-Type-Options: nosniff\r\n\
         Content-Length: {length}\r\nConnection: close\r\n\r\n{body}"
    ))
}

/// Limit of open segment files: the configured value, but at most an eighth of the process limit.
fn segment_files(config: &NodeConfig, open_files: usize) -> usize {
    config.open_files_max.min(open_files / 8)
}

fn listener(
    listener: &chronik_config::Listener,
    nodes: &NodeAuthentication,
) -> chronik_net::ListenerOptions {
    let nodes = match nodes {
        NodeAuthentication::Certificates(nodes) if listener.internal => Some(Arc::clone(nodes)),
        _ => None,
    };
    chronik_net::ListenerOptions {
        name: listener.name.clone(),
        host: listener.host.clone(),
        port: listener.port,
        advertised_host: listener.advertised_host.clone(),
        advertised_port: listener.advertised_port,
        internal: listener.internal,
        controller: listener.controller,
        tls: listener.tls.clone(),
        nodes,
        sasl: listener.sasl.is_some(),
    }
}

/// Broker options.
pub(crate) fn broker(
    config: &NodeConfig,
    server: &Server,
    certificates: chronik_net::Certificates,
    open_files: usize,
    decompression: Arc<chronik_env::DecompressionBudget>,
) -> chronik_broker::Options {
    let bound = server.listeners();
    let listeners = || config.listeners.iter().zip(&bound);
    let clients = listeners().filter(|(listener, _)| !listener.controller);
    let controllers = listeners().filter(|(listener, _)| listener.controller);
    let internal = listeners().find(|(listener, _)| listener.internal);
    chronik_broker::Options {
        node_id: config.node_id,
        rack: config.rack.clone(),
        cluster: config.cluster.clone(),
        endpoints: clients.map(endpoint).collect(),
        internal: internal.map(endpoint),
        internal_socket: internal.map(|(_, info)| info.address),
        sasl: listeners()
            .filter_map(|(listener, _)| Some((listener.name.clone(), listener.sasl.clone()?)))
            .collect(),
        authorizer: config.authorizer.clone(),
        exposures: config.exposures.iter().map(|exposure| exposure.kind).collect(),
        failed_login_delay: config.network.failed_login_delay,
        bootstrap_users: config.bootstrap_users.clone(),
        node_authentication: config.node_authentication.clone(),
        node_client: server.node_client(),
        certificates,
        connection_limits: server.limits(),
        callers: server.callers(),
        controller_listeners: controllers.map(|(listener, _)| listener.name.clone()).collect(),
        node_listeners: listeners()
            .filter(|(listener, _)| listener.nodes_only)
            .map(|(listener, _)| listener.name.clone())
            .collect(),
        log_dirs: config.log_dirs.clone(),
        journal_dir: config.journal.dir.clone(),
        journal_max_bytes: config.journal.max_bytes,
        journal_file_bytes: config.journal.file_bytes,
        journal_group_max_bytes: config.journal.group_max_bytes,
        journal_recycle: config.journal.recycle,
        journal_direct_io: config.journal.direct_io,
        decompressed_batch_max_bytes: config.memory.decompressed_batch_max_bytes,
        decompression,
        key_map_bytes_max: config.memory.key_map_bytes_max,
        fetch_bytes_max: config.memory.fetch_bytes,
        concurrency: config.concurrency,
        open_files_max: segment_files(config, open_files),
        unflushed_bytes_max: config.memory.unflushed_bytes,
        unflushed_bytes_min: config.memory.slow_disk_unflushed_bytes,
        cached_bytes_max: config.memory.cached_bytes,
        free_bytes_floor: config.journal.free_bytes_floor,
        election: ElectionTimeouts {
            election_timeout_min: config.cluster.election_timeout / 2,
            election_timeout_max: config.cluster.election_timeout,
            heartbeat_interval: config.cluster.election_timeout / 10,
        },
        static_configs: Arc::new(config.static_configs.clone()),
        partition_metrics: config.partition_metrics,
        metric_series_max: config.metric_series_max,
        audit: config.audit,
        auto_create_topics: config.auto_create_topics,
        fetch_max_bytes: config.fetch_max_bytes,
        fetch_session_slots: config.fetch_session_slots,
        producer_id_expiration_ms: i64::try_from(config.producer_id_expiration.as_millis())
            .unwrap_or(i64::MAX),
        producers_per_partition_max: config.producers_per_partition_max,
        compaction: config.compaction,
        retention_check: config.retention_check_interval,
        journal_flush_interval: config.journal_flush_interval,
        journal_erase_interval: config.journal_erase_interval,
        groups: groups(config),
        transactions: transactions(config),
        timer_divisor: timer_divisor(),
    }
}

/// Tests of the program shorten long timers with a variable. A release ignores it, because some timers protect records.
pub(crate) fn timer_divisor() -> NonZeroU32 {
    let variable = chronik_env::env_var("CHRONIK_TEST_TIMER_DIVISOR");
    let divisor = variable.filter(|_| cfg!(debug_assertions)).and_then(|text| text.parse().ok());
    divisor.unwrap_or(NonZeroU32::MIN)
}

/// The TLS settings for a bucket: the configured certificates, or else those of the system or of `SSL_CERT_FILE`.
pub(crate) fn store_tls(
    env: &Env,
    tier: &chronik_config::Tier,
) -> Result<Option<Arc<ClientConfig>>, StoreError> {
    if !matches!(tier.location, Some(chronik_env::store::StoreLocation::Bucket(_))) {
        return Ok(None);
    }
    let Some(path) = &tier.ca_file else {
        // A machine without certificates can still use HTTP.
        return Ok(ClientTls::new(TlsSettings::default()).ok().map(|tls| tls.config()));
    };

    let read = || -> Result<_, Box<dyn std::error::Error>> {
        let trusted = parse_store(&env.disk.read(path, STORE_BYTES_MAX)?, None, None)?;
        Ok(ClientTls::new(TlsSettings { trusted: Some(trusted), ..TlsSettings::default() })?
            .config())
    };
    read().map(Some).map_err(|error| StoreError {
        kind: StoreErrorKind::Other,
        message: format!(
            "{} of remote.log.storage.ca.location or AWS_CA_BUNDLE: {error}",
            path.display()
        ),
    })
}

/// `admin_port` is the bound port of the admin listener.
pub(crate) fn features(
    env: &Env,
    config: &NodeConfig,
    store: Option<Arc<dyn ObjectStore>>,
    admin_port: Option<u16>,
) -> FeatureOptions {
    let (tier, tables, admin) = (&config.tier, &config.tables, config.admin_listener.as_ref());
    let own = tables.directory.as_ref().filter(|_| store.is_none());
    let open = |directory: &std::path::PathBuf| {
        chronik_env::store::open(
            &chronik_env::store::StoreLocation::Directory(directory.clone()),
            None,
        )
        .ok()
    };
    let store = store.or_else(|| own.and_then(open));
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let tables = chronik_broker::TableOptions {
        memory_bytes: tables.memory_bytes,
        threads: tables.threads.map_or(cores / 4, usize::from),
        root: tables.root.clone(),
        is_local: own.is_some() || tables.directory.is_some() && !tier.url.is_empty(),
        is_direct: tables.is_direct,
        catalog_url: admin
            .zip(admin_port)
            .map(|(admin, port)| url(config, &admin.address, port) + "/iceberg")
            .unwrap_or_default(),
        needs_login: admin.is_some_and(|admin| admin.users == chronik_config::AdminUsers::LoggedIn),
    };
    let store = StoreOptions {
        backend: store,
        // The files of dropped tables must still be deleted.
        awaits_table: own.is_some_and(|directory| !env.disk.exists(&directory.join("tables"))),
        url: own.map_or(tier.url.clone(), |directory| format!("file://{}", directory.display())),
        check_interval: tier.check_interval,
        hedges_replication: tier.hedges_replication,
        // Simulations need many objects and lists.
        limits: if cfg!(chronik_sim) { StoreLimits::SMALL } else { StoreLimits::default() },
    };
    let tier = TierOptions {
        upload_interval: tier.upload_interval,
        local_delete_delay: tier.local_delete_delay,
        delete_delay: tier.delete_delay,
        catalog_interval: tier.catalog_interval,
        upload_bytes: tier.upload_bytes,
        cache_bytes: tier.cache_bytes,
    };
    FeatureOptions { store, tier, tables }
}

fn endpoint(
    (listener, info): (&chronik_config::Listener, &Arc<ListenerInfo>),
) -> chronik_broker::Endpoint {
    chronik_broker::Endpoint {
        listener: info.name.clone(),
        host: info.advertised_host.clone(),
        port: info.advertised_port,
        security_protocol: listener.security_protocol(),
    }
}

fn groups(config: &NodeConfig) -> GroupCoordinatorConfig {
    let groups = &config.groups;
    GroupCoordinatorConfig {
        session_timeout_min: groups.session_timeout_min,
        session_timeout_max: groups.session_timeout_max,
        initial_rebalance_delay: groups.initial_rebalance_delay,
        group_members_max: groups.members_max,
        groups_max: groups.groups_max,
        offset_metadata_max: groups.offset_metadata_max,
        offsets_retention: groups.offsets_retention,
        offsets_retention_check_interval: groups.offsets_retention_check_interval,
        settings: GroupSettings {
            node_id: config.node_id,
            static_configs: config.static_configs.clone().into(),
        },
        ..GroupCoordinatorConfig::default()
    }
}

fn transactions(config: &NodeConfig) -> TransactionCoordinatorConfig {
    let transactions = &config.transactions;
    TransactionCoordinatorConfig {
        timeout_max: transactions.timeout_max,
        id_expiration: transactions.id_expiration,
        ids_max: transactions.ids_max,
        id_expiration_check_interval: transactions.id_expiration_check_interval,
        ..TransactionCoordinatorConfig::default()
    }
}
