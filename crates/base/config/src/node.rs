//! Typed configuration of a node.

mod admin_listener;
mod allowed_hosts;
mod cluster;
mod connect;
mod console;
mod endpoint;
mod exposures;
mod http_address;
mod http_proxy;
pub(crate) mod identity_provider;
mod java_extensions;
mod listener_security;
mod listeners;
mod node_authentication;
mod quorum;
mod registry_listener;
mod resources;
mod sasl;
mod setup;
mod tables;
mod tier;
mod tls;
mod values;
mod without_effect;
mod zookeeper;

use std::{collections::BTreeMap, num::NonZeroUsize, path::PathBuf, sync::Arc, time::Duration};

use chronik_config_keys::{ConfigMap, group_default_notices};
use chronik_env::net::ListenOptions;
use chronik_security::{jaas, quota::Windows};
use chronik_types::{BrokerId, Secret, Uuid};

pub use self::admin_listener::{AdminListener, AdminUsers, MetricsLogin};
pub use self::allowed_hosts::AllowedHosts;
pub use self::cluster::{Cluster, Quorum, Roles, Voter};
pub use self::console::{ConsoleMode, OidcClient};
pub use self::exposures::Exposure;
pub use self::http_address::HttpAddress;
pub use self::http_proxy::HttpProxy;
pub use self::identity_provider::IdentityProvider;
pub use self::listener_security::Authorizer;
pub use self::node_authentication::NodeAuthentication;
pub use self::registry_listener::RegistryListener;
pub use self::resources::{Concurrency, Journal, Memory};
pub use self::sasl::Sasl;
pub use self::setup::SetupFile;
pub use self::tables::Tables;
pub use self::tier::Tier;
pub use self::tls::{ClientAuth, Store, Tls, TlsVersions};
pub use self::without_effect::warning_of_unused_keys;
pub use self::zookeeper::ZooKeeper;
pub use chronik_types::HostPort;

use self::{cluster::SESSION_TIMEOUT, values::Values};
use crate::bitnami::ClientUsers;
use crate::settings::{Setting, Settings};
use crate::{BootstrapUser, ConfigError, Origin, Sources, bootstrap_users, image};

/// A valid node configuration. Fields are named after Kafka's keys.
#[derive(Clone)]
pub struct NodeConfig {
    /// `node.id`, or `broker.id`.
    pub node_id: BrokerId,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// Roles of the node, and settings of the cluster.
    pub cluster: Cluster,
    /// `zookeeper.connect`, if no quorum is configured.
    pub zookeeper: Option<ZooKeeper>,
    /// `listeners` with `advertised.listeners`.
    pub listeners: Vec<Listener>,
    /// How the nodes of the cluster authenticate each other.
    pub node_authentication: NodeAuthentication,
    /// `admin.listener`; `None` if it is disabled.
    pub admin_listener: Option<AdminListener>,
    /// `schema.registry.listener`; `None` if it is disabled.
    pub registry_listener: Option<RegistryListener>,
    /// `http.proxy.listener`; `None` if it is disabled.
    pub http_proxy: Option<HttpProxy>,
    /// `connect.cluster.*`, by the whole key.
    pub connect: BTreeMap<String, Secret>,
    /// `console.mode`.
    pub console: ConsoleMode,
    /// `console.oidc.*`; `None` if users log in only with passwords.
    pub oidc_client: Option<OidcClient>,
    /// `http.allowed.hosts`, with the own names of the node.
    pub allowed_hosts: AllowedHosts,
    /// `http.trusted.proxies`.
    pub trusted_proxies: Vec<chronik_security::acl::Host>,
    /// `log.dirs`, or `log.dir`; at least one.
    pub log_dirs: Vec<PathBuf>,
    /// Connections.
    pub network: Network,
    /// The authorizer; `None` if every client may do everything.
    pub authorizer: Option<Authorizer>,
    /// `bootstrap.scram.credentials`.
    pub bootstrap_users: Vec<BootstrapUser>,
    /// `access.recovery.enable`.
    pub recovers_access: bool,
    /// `setup.file`.
    pub setup_file: Option<SetupFile>,
    /// Memory limits.
    pub memory: Memory,
    /// The journal.
    pub journal: Journal,
    /// Tiered storage and backup.
    pub tier: Tier,
    /// Settings of tables.
    pub tables: Tables,
    /// `admin.metrics.partitions.enable`.
    pub partition_metrics: bool,
    /// `admin.metrics.series.max`.
    pub metric_series_max: usize,
    /// `audit.enable`.
    pub audit: bool,
    /// `auto.create.topics.enable`.
    pub auto_create_topics: bool,
    /// Consumer groups.
    pub groups: Groups,
    /// Transactions.
    pub transactions: Transactions,
    /// `fetch.max.bytes`.
    pub fetch_max_bytes: usize,
    /// `max.incremental.fetch.session.cache.slots`.
    pub fetch_session_slots: usize,
    /// `producer.id.expiration.ms`.
    pub producer_id_expiration: Duration,
    /// `producer.id.max.count.per.partition`.
    pub producers_per_partition_max: usize,
    /// `log.cleaner.enable`.
    pub compaction: bool,
    /// `log.retention.check.interval.ms`.
    pub retention_check_interval: Duration,
    /// `journal.flush.interval.ms`.
    pub journal_flush_interval: Duration,
    /// `journal.erase.interval.ms`.
    pub journal_erase_interval: Duration,
    /// `log.open.files.max`.
    pub open_files_max: usize,
    /// `worker.threads`; `None` means one for each core.
    pub worker_threads: Option<NonZeroUsize>,
    /// The numbers of other threads, which follow those of the workers.
    pub concurrency: Concurrency,
    /// `log.format`.
    pub log_format: LogFormat,
    /// `log.level`: a level, or a filter by module.
    pub log_level: String,
    /// Whether the node runs in the container image.
    pub in_image: bool,
    /// All keys that are set, as text: the static layer of DescribeConfigs.
    pub static_configs: ConfigMap,
    /// Settings that give other hosts access.
    pub exposures: Vec<Exposure>,
    /// Warnings for the operator, such as settings without effect.
    pub notices: Vec<String>,
    /// Values derived from several keys, as text; for printing.
    pub(crate) derived: BTreeMap<&'static str, String>,
    /// The origin of each key; for printing.
    pub(crate) settings: BTreeMap<String, Setting>,
}

/// One listener.
#[derive(Clone)]
pub struct Listener {
    /// Its name, in upper case.
    pub name: String,
    /// The host to bind; empty for all addresses of the machine.
    pub host: String,
    /// The port to bind; 0 for any free port.
    pub port: u16,
    /// The advertised host.
    pub advertised_host: String,
    /// The advertised port; 0 for the bound port.
    pub advertised_port: u16,
    /// Whether it is one of `controller.listener.names`: for the nodes of the cluster and for tools that
    /// connect to controllers. Clients do not see it in the metadata.
    pub controller: bool,
    /// Whether other nodes of the cluster connect to it.
    pub internal: bool,
    /// Whether clients must not use it, because they could bypass the authentication of another listener.
    pub nodes_only: bool,
    /// TLS settings; `None` for unencrypted connections.
    pub tls: Option<Arc<Tls>>,
    /// SASL settings; `None` for a listener without login.
    pub sasl: Option<Arc<Sasl>>,
}

impl Listener {
    /// Whether clients can use the listener.
    #[must_use]
    pub fn is_for_clients(&self) -> bool {
        !self.controller && !self.nodes_only
    }
}

impl Listener {
    /// Kafka's number of the security protocol: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL.
    #[must_use]
    pub fn security_protocol(&self) -> i16 {
        i16::from(self.tls.is_some()) + 2 * i16::from(self.sasl.is_some())
    }

    /// The advertised address.
    #[must_use]
    pub fn advertised(&self) -> HostPort {
        HostPort { host: self.advertised_host.clone(), port: self.advertised_port }
    }
}

/// Settings of connections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Network {
    /// `socket.listen.backlog.size`, `socket.receive.buffer.bytes` and `socket.send.buffer.bytes`.
    pub sockets: ListenOptions,
    /// `socket.request.max.bytes`.
    pub request_max_bytes: usize,
    /// `quota.window.num` and `quota.window.size.seconds`.
    pub quota_windows: Windows,
    /// `connections.max.idle.ms`; `None` means unlimited.
    pub connections_max_idle: Option<Duration>,
    /// `sasl.server.max.receive.size`.
    pub login_message_max_bytes: usize,
    /// `connection.failed.authentication.delay.ms`.
    pub failed_login_delay: Duration,
}

/// Settings of consumer groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Groups {
    /// `group.min.session.timeout.ms`.
    pub session_timeout_min: Duration,
    /// `group.max.session.timeout.ms`.
    pub session_timeout_max: Duration,
    /// `group.initial.rebalance.delay.ms`.
    pub initial_rebalance_delay: Duration,
    /// `group.max.size`.
    pub members_max: usize,
    /// `group.max.count`.
    pub groups_max: usize,
    /// `offset.metadata.max.bytes`.
    pub offset_metadata_max: usize,
    /// `offsets.retention.minutes`.
    pub offsets_retention: Duration,
    /// `offsets.retention.check.interval.ms`.
    pub offsets_retention_check_interval: Duration,
}

/// Settings of transactions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transactions {
    /// `transaction.max.timeout.ms`.
    pub timeout_max: Duration,
    /// `transactional.id.expiration.ms`.
    pub id_expiration: Duration,
    /// `transactional.id.max.count`.
    pub ids_max: usize,
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`.
    pub id_expiration_check_interval: Duration,
}

/// `log.format`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogFormat {
    /// Text lines.
    Text,
    /// A JSON object for each line.
    Json,
}

/// Parses the configuration of a node from all sources.
///
/// # Errors
/// All errors, in the order of the sources.
pub fn parse(sources: &Sources) -> Result<NodeConfig, Vec<ConfigError>> {
    let Settings { values: settings, mut errors, notices, client_users, zookeeper_connect, .. } =
        Settings::read(sources);
    let mut values = Values::new(&settings);
    values.notices = notices;
    without_effect::reject_dangerous(&mut values);
    let node_id = quorum::node_id(&mut values);
    let roles = quorum::roles(&mut values);
    if !roles.controller {
        without_effect::report_keys_of_controllers(&mut values);
    }
    let quorum = quorum::parse(&mut values);
    let zookeeper = zookeeper::resolve(&values, zookeeper_connect, node_id, &quorum);
    let own_voter = quorum.voters.iter().find(|voter| voter.id == node_id);
    let own_voter = own_voter.map(|voter| voter.address.clone());
    let jaas = jaas_sections(sources, &client_users);
    let sections = jaas.as_deref().unwrap_or_default();
    let mut listeners =
        listeners::resolve(&mut values, roles, own_voter.as_ref(), &sources.machine, sections);
    match jaas {
        Ok(_) => {}
        Err(error) if listeners.all.iter().any(|one| one.sasl.is_some()) => errors.push(error),
        Err(error) => {
            values.notices.push(format!("ignored, because no listener uses SASL: {error}"))
        }
    }
    let quorum = quorum::resolve(&mut values, node_id, roles, quorum, &listeners);
    quorum::report_unsupported_features(&mut values);
    let only_voter = quorum.voters.iter().all(|voter| voter.id == node_id);
    let only_voter = only_voter && !quorum.voters.is_empty();
    listener_security::check_super_users(&mut values);
    node_authentication::restrict_listeners(&values, &mut listeners.all);
    let node_authentication = node_authentication::resolve(&mut values, &listeners.all, only_voter);
    let authorizer = listener_security::authorizer(&mut values);
    let oidc_client = console::oidc_client(&mut values, &listeners.all);
    let trusted_proxies = http_address::trusted_proxies(&mut values);
    let admin_listener = admin_listener::resolve(&mut values, &listeners.all);
    let in_image = image::is_image(&sources.environment);
    let registry_listener = registry_listener::resolve(&mut values, &listeners.all, in_image);
    let http_proxy = http_proxy::resolve(&mut values, &listeners.all, sources.machine.memory_bytes);
    let http_addresses = [
        admin_listener.as_ref().map(|admin| &admin.address),
        registry_listener.as_ref().map(|registry| &registry.address),
        http_proxy.as_ref().map(|proxy| &proxy.address),
    ];
    listener_security::check_client_certificates(&mut values, &listeners.all, http_addresses);
    let allowed_hosts =
        allowed_hosts::resolve(&mut values, &listeners.all, http_addresses.into_iter().flatten());
    let is_secured = authorizer.is_some()
        || http_proxy.as_ref().is_some_and(|proxy| proxy.address.tls.is_some())
        || listeners.all.iter().any(|listener| listener.security_protocol() != 0)
        || admin_listener.as_ref().is_some_and(|admin| admin.address.tls.is_some())
        || registry_listener.as_ref().is_some_and(|registry| registry.address.tls.is_some());
    java_extensions::reject(&mut values, is_secured);
    listener_security::check_groups_claims(&mut values, &listeners.all);
    listener_security::check_prefixes(&mut values);
    values.notices.extend(warning_of_unused_keys(values.set_keys()));
    let exposures = exposures::find(
        &listeners.all,
        authorizer.as_ref(),
        &node_authentication,
        oidc_client.as_ref(),
        admin_listener.as_ref(),
        registry_listener.as_ref(),
        http_proxy.as_ref(),
    );
    let log_dirs = log_dirs(&mut values);
    let environment = &sources.environment;
    let primary_dir = sources.primary_dir.as_ref().or(log_dirs.first());
    let memory_bytes = sources.machine.memory_bytes;
    let worker_threads = NonZeroUsize::new(values.size("worker.threads"));
    let cores = worker_threads.map_or(sources.machine.cores, NonZeroUsize::get);
    let host = tier::Host {
        roles,
        is_alone: only_voter,
        log_dirs: &log_dirs,
        primary_dir,
        environment,
        memory_bytes,
    };
    let tier = tier::resolve(&mut values, &host);
    let tables = tables::resolve(&mut values, &host, &tier);
    let bootstrap_users = bootstrap_users(&mut values);
    let setup_file = setup::resolve(&mut values, &listeners.all, authorizer.as_ref());
    let config = NodeConfig {
        node_id,
        rack: values.set_text("broker.rack"),
        cluster: cluster::resolve(&mut values, roles, quorum),
        zookeeper,
        listeners: listeners.all,
        node_authentication,
        admin_listener,
        registry_listener,
        http_proxy,
        connect: connect::resolve(&mut values),
        console: console::mode(&values),
        oidc_client,
        allowed_hosts,
        trusted_proxies,
        log_dirs,
        network: network(&mut values, memory_bytes),
        authorizer,
        exposures,
        bootstrap_users,
        recovers_access: values.flag("access.recovery.enable"),
        setup_file,
        memory: resources::memory(&mut values, memory_bytes, cores),
        journal: resources::journal(&mut values, sources.machine.disk_bytes),
        tier,
        tables,
        partition_metrics: values.flag("admin.metrics.partitions.enable"),
        metric_series_max: values.size("admin.metrics.series.max"),
        audit: values.flag("audit.enable"),
        auto_create_topics: values.flag("auto.create.topics.enable"),
        groups: groups(&mut values),
        transactions: transactions(&mut values),
        fetch_max_bytes: values.size("fetch.max.bytes"),
        fetch_session_slots: values.size("max.incremental.fetch.session.cache.slots"),
        producer_id_expiration: values.millis("producer.id.expiration.ms"),
        producers_per_partition_max: values.size("producer.id.max.count.per.partition"),
        compaction: values.flag("log.cleaner.enable"),
        retention_check_interval: values.millis("log.retention.check.interval.ms"),
        journal_flush_interval: values.millis("journal.flush.interval.ms"),
        journal_erase_interval: values.millis("journal.erase.interval.ms"),
        open_files_max: values.size("log.open.files.max"),
        worker_threads,
        concurrency: Concurrency::of_cores(cores),
        log_format: match values.text("log.format").as_str() {
            "json" => LogFormat::Json,
            _ => LogFormat::Text,
        },
        log_level: values.text("log.level"),
        in_image,
        static_configs: static_configs(&settings, &values),
        notices: std::mem::take(&mut values.notices),
        derived: std::mem::take(&mut values.derived),
        settings: BTreeMap::new(),
    };
    errors.extend(values.into_errors());
    if errors.is_empty() { Ok(NodeConfig { settings, ..config }) } else { Err(errors) }
}

/// The keys that are set, and the derived values that the controller and the tools read from this layer.
fn static_configs(settings: &BTreeMap<String, Setting>, values: &Values<'_>) -> ConfigMap {
    let set = settings.iter().map(|(key, setting)| (key.as_str(), &setting.value));
    let derived = [SESSION_TIMEOUT, tier::URL, tier::ENABLE]
        .into_iter()
        .filter_map(|key| Some((key, values.derived.get(key)?)));
    let inherited_tls = [admin_listener::KEY, registry_listener::KEY, http_proxy::KEY]
        .into_iter()
        .filter(|key| values.is_set(key))
        .filter_map(|key| Some((key, values.derived.get(key)?)));
    set.chain(derived)
        .chain(inherited_tls)
        .map(|(key, value)| (key.to_owned(), value.clone()))
        .collect()
}

/// The sections of the JAAS file.
fn jaas_sections(
    sources: &Sources,
    users: &ClientUsers,
) -> Result<Vec<jaas::Section>, ConfigError> {
    let file = match &sources.jaas_file {
        None if users.is_empty() => return Ok(Vec::new()),
        None => return Ok(users.jaas_sections()),
        Some(file) => file.as_ref().map_err(Clone::clone)?,
    };
    jaas::parse_file(&file.text).map_err(|error| {
        let origin = Origin::File { path: file.path.clone(), line: 1 };
        ConfigError::Syntax { origin, reason: error.to_string() }
    })
}

fn bootstrap_users(values: &mut Values<'_>) -> Vec<BootstrapUser> {
    const KEY: &str = "bootstrap.scram.credentials";
    let text = values.secret(KEY);
    let users = bootstrap_users::parse(text.as_ref().map_or("", Secret::expose));
    users.unwrap_or_else(|reason| {
        values.reject(KEY, reason.to_owned());
        Vec::new()
    })
}

fn log_dirs(values: &mut Values<'_>) -> Vec<PathBuf> {
    let (key, text) = match values.set_text("log.dirs") {
        Some(text) => ("log.dirs", text),
        None => ("log.dir", values.text("log.dir")),
    };
    let dirs: Vec<&str> = text.split(',').map(str::trim).collect();
    let mut distinct = dirs.clone();
    distinct.sort_unstable();
    distinct.dedup();
    if dirs.iter().any(|dir| dir.is_empty()) {
        values.reject(key, "a directory name is empty".to_owned());
    } else if distinct.len() < dirs.len() {
        values.reject(key, "a directory is listed twice".to_owned());
    }
    let lost = values.set_text("log.dirs.lost").unwrap_or_default();
    if lost.split_terminator(',').any(|id| id.trim().parse::<Uuid>().is_err()) {
        let reason = "write the IDs that the failed start has printed, separated by commas";
        values.reject("log.dirs.lost", reason.to_owned());
    }
    values.derived.insert("log.dirs", text.clone());
    dirs.into_iter().map(PathBuf::from).collect()
}

fn network(values: &mut Values<'_>, memory_bytes: u64) -> Network {
    let request_max_bytes =
        resources::memory_at_most(values, "socket.request.max.bytes", memory_bytes / 4);
    let idle = values.number("connections.max.idle.ms");
    let buffer = |key| NonZeroUsize::new(values.size(key));
    Network {
        sockets: ListenOptions {
            backlog: values.int("socket.listen.backlog.size"),
            receive_buffer_bytes: buffer("socket.receive.buffer.bytes"),
            send_buffer_bytes: buffer("socket.send.buffer.bytes"),
        },
        request_max_bytes,
        quota_windows: Windows {
            count: u32::try_from(values.count("quota.window.num")).unwrap_or(u32::MAX),
            length: Duration::from_secs(values.count("quota.window.size.seconds")),
        },
        connections_max_idle: u64::try_from(idle)
            .ok()
            .filter(|ms| *ms > 0)
            .map(Duration::from_millis),
        login_message_max_bytes: values.size("sasl.server.max.receive.size"),
        failed_login_delay: values.millis("connection.failed.authentication.delay.ms"),
    }
}

fn groups(values: &mut Values<'_>) -> Groups {
    let minutes = values.count("offsets.retention.minutes");
    let groups = Groups {
        session_timeout_min: values.millis("group.min.session.timeout.ms"),
        session_timeout_max: values.millis("group.max.session.timeout.ms"),
        initial_rebalance_delay: values.millis("group.initial.rebalance.delay.ms"),
        members_max: values.size("group.max.size"),
        groups_max: values.size("group.max.count"),
        offset_metadata_max: values.size("offset.metadata.max.bytes"),
        offsets_retention: Duration::from_secs(minutes * 60),
        offsets_retention_check_interval: values.millis("offsets.retention.check.interval.ms"),
    };
    if groups.session_timeout_min > groups.session_timeout_max {
        let reason = "it is greater than group.max.session.timeout.ms".to_owned();
        values.reject("group.min.session.timeout.ms", reason);
    }
    let set = values.set_values().map(|(key, value)| (key.to_owned(), value.to_owned()));
    values.notices.extend(group_default_notices(&set.collect()));
    groups
}

fn transactions(values: &mut Values<'_>) -> Transactions {
    let check_interval = "transaction.remove.expired.transaction.cleanup.interval.ms";
    Transactions {
        timeout_max: values.millis("transaction.max.timeout.ms"),
        id_expiration: values.millis("transactional.id.expiration.ms"),
        ids_max: values.size("transactional.id.max.count"),
        id_expiration_check_interval: values.millis(check_interval),
    }
}

#[cfg(test)]
mod tests;
