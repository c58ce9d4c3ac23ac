//! Node options, which the server derives from the configuration.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use chronik_config::{Authorizer, BootstrapUser, Cluster, Concurrency, NodeAuthentication, Sasl};
use chronik_config_keys::ConfigMap;
use chronik_coordinator::group::GroupCoordinatorConfig;
use chronik_coordinator::transaction::TransactionCoordinatorConfig;
use chronik_env::DecompressionBudget;
use chronik_net::{Callers, Certificates, Limits};
use chronik_peer::TlsClient;
use chronik_raft::ElectionTimeouts;
use chronik_types::BrokerId;

/// An advertised listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// The listener's name, such as `PLAINTEXT`.
    pub listener: String,
    /// The advertised host.
    pub host: String,
    /// The advertised port.
    pub port: u16,
    /// Kafka's number of the security protocol.
    pub security_protocol: i16,
}

/// Node options. Fields that are named after a Kafka key have the meaning of that key.
#[derive(Clone)]
pub struct Options {
    /// `node.id`.
    pub node_id: BrokerId,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// Roles, quorum and timeouts.
    pub cluster: Cluster,
    /// The advertised listeners for clients; empty on a node that is not a broker.
    pub endpoints: Vec<Endpoint>,
    /// The endpoint for other nodes: the controller listener if there is one, or the inter-broker
    /// listener. `None` if there is neither.
    pub internal: Option<Endpoint>,
    /// The socket of that listener.
    pub internal_socket: Option<SocketAddr>,
    /// The listeners that require a login, by name.
    pub sasl: BTreeMap<String, Arc<Sasl>>,
    /// The authorizer; `None` if every client may do everything.
    pub authorizer: Option<Authorizer>,
    /// The kinds of access that other hosts have without protection.
    pub exposures: BTreeSet<&'static str>,
    /// `connection.failed.authentication.delay.ms`.
    pub failed_login_delay: Duration,
    /// `bootstrap.scram.credentials`.
    pub bootstrap_users: Vec<BootstrapUser>,
    /// How the nodes of the cluster authenticate each other.
    pub node_authentication: NodeAuthentication,
    /// The TLS configuration for connections to other nodes, if they authenticate with certificates.
    pub node_client: Option<TlsClient>,
    /// The certificates of the listeners.
    pub certificates: Certificates,
    /// The limits of client connections. The broker changes them with the dynamic configuration.
    pub connection_limits: Arc<Limits>,
    /// Opens connections to this node in memory.
    pub callers: Callers,
    /// The names of the listeners that serve controller requests only.
    pub controller_listeners: BTreeSet<String>,
    /// The names of the listeners on which clients can only request the addresses of the controllers.
    pub node_listeners: BTreeSet<String>,
    /// `log.dirs`; the first one also contains the metadata log.
    /// The start moves the primary directory to the front.
    pub log_dirs: Vec<PathBuf>,
    /// `journal.dir`; `None` for the default, which is in the primary directory.
    pub journal_dir: Option<PathBuf>,
    /// `journal.max.bytes`: at this size, appends wait until logs are flushed.
    pub journal_max_bytes: u64,
    /// `journal.file.bytes`.
    pub journal_file_bytes: u32,
    /// `journal.group.max.bytes`.
    pub journal_group_max_bytes: u32,
    /// `journal.recycle`: reuse journal files instead of deleting them.
    pub journal_recycle: bool,
    /// `journal.direct.io`: write the journal with direct I/O.
    pub journal_direct_io: bool,
    /// Maximum size of the decompressed records of a batch.
    pub decompressed_batch_max_bytes: usize,
    /// `memory.decompressed.bytes`. The console of the node uses the same budget.
    pub decompression: Arc<DecompressionBudget>,
    /// Limit for `log.cleaner.dedupe.buffer.size`, which depends on the memory of the machine.
    pub key_map_bytes_max: usize,
    /// Memory for the records of Fetch responses that are read from segments.
    pub fetch_bytes_max: usize,
    /// The numbers of threads that read and write segments.
    pub concurrency: Concurrency,
    /// Maximum number of open segment and index files.
    pub open_files_max: usize,
    /// Maximum size of batches in memory that are not flushed to segments yet.
    pub unflushed_bytes_max: usize,
    /// The same on a slow disk, if it is lower.
    pub unflushed_bytes_min: usize,
    /// Maximum size of flushed batches that stay in memory for consumers near the log end.
    pub cached_bytes_max: usize,
    /// Free disk space below which the broker rejects records of clients.
    pub free_bytes_floor: u64,
    /// Election and heartbeat timeouts of the metadata quorum.
    pub election: ElectionTimeouts,
    /// All keys that are set in the configuration file, the environment or on the command line.
    pub static_configs: Arc<ConfigMap>,
    /// `admin.metrics.partitions.enable`.
    pub partition_metrics: bool,
    /// `admin.metrics.series.max`.
    pub metric_series_max: usize,
    /// `audit.enable`.
    pub audit: bool,
    /// `auto.create.topics.enable`.
    pub auto_create_topics: bool,
    /// `fetch.max.bytes`.
    pub fetch_max_bytes: usize,
    /// `max.incremental.fetch.session.cache.slots`.
    pub fetch_session_slots: usize,
    /// `producer.id.expiration.ms`.
    pub producer_id_expiration_ms: i64,
    /// `producer.id.max.count.per.partition`.
    pub producers_per_partition_max: usize,
    /// `log.cleaner.enable`.
    pub compaction: bool,
    /// `log.retention.check.interval.ms`.
    pub retention_check: Duration,
    /// `journal.flush.interval.ms`.
    pub journal_flush_interval: Duration,
    /// `journal.erase.interval.ms`.
    pub journal_erase_interval: Duration,
    /// Consumer groups: timeouts, sizes and offset retention.
    pub groups: GroupCoordinatorConfig,
    /// Transactions: timeouts and the expiration of transactional IDs.
    pub transactions: TransactionCoordinatorConfig,
    /// The divisor of [`Self::scaled`]. Only tests of the program have another one than 1.
    pub timer_divisor: NonZeroU32,
}

impl Options {
    /// Whether `journal.dir` is set, and is not known to be on the file system of a data directory.
    pub fn has_journal_volume(&self, disk: &dyn chronik_env::Disk) -> bool {
        let Some(journal) = &self.journal_dir else { return false };
        let Some(device) = disk.device(journal) else { return true };
        self.log_dirs.iter().all(|dir| disk.device(dir) != Some(device))
    }

    /// The length of a long timer that has no key, and that tests can shorten.
    pub fn scaled(&self, timer: Duration) -> Duration {
        timer / self.timer_divisor.get()
    }

    /// Whether the node would ignore the ACLs of `image` by an oversight. An empty `authorizer.class.name` states that
    /// it shall.
    pub fn lacks_authorizer(&self, image: &chronik_metadata::MetadataImage) -> bool {
        self.authorizer.is_none()
            && !self.static_configs.contains_key("authorizer.class.name")
            && image.acls().iter().next().is_some()
    }

    /// The options of the controller.
    pub fn controller(&self) -> chronik_controller::Options {
        let options =
            chronik_controller::Options::new(self.node_id, Arc::clone(&self.static_configs));
        chronik_controller::Options { brokers_wait: self.scaled(options.brokers_wait), ..options }
    }
}
