//! The options of a node in a test cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use chronik_config::{Cluster as ClusterOptions, NodeAuthentication, Quorum, Roles};
use chronik_coordinator::group::GroupCoordinatorConfig;
use chronik_coordinator::transaction::TransactionCoordinatorConfig;
use chronik_core::node::options::Options;
use chronik_net::Limits;
use chronik_types::BrokerId;

pub(super) fn of_node(id: i32, replica_lag_time_max: Duration, cached_bytes_max: usize) -> Options {
    Options {
        node_id: BrokerId(id),
        rack: Some(format!("rack-{id}")),
        cluster: ClusterOptions {
            roles: Roles { broker: true, controller: true },
            quorum: Quorum::default(),
            new_id: None,
            election_timeout: Duration::from_secs(1),
            leader_ack_max_lag: Duration::from_secs(1),
            snapshot_every: 20_000,
            heartbeat_interval: Duration::from_secs(3_600),
            session_timeout: Duration::from_secs(3_600),
            replica_lag_time_max,
            high_watermark_interval: Duration::from_secs(5),
            controlled_shutdown: false,
            rack_aware_fetch: true,
        },
        endpoints: vec![],
        internal: None,
        internal_socket: None,
        sasl: BTreeMap::new(),
        authorizer: None,
        exposures: BTreeSet::new(),
        certificates: chronik_net::Certificates::default(),
        failed_login_delay: Duration::ZERO,
        bootstrap_users: vec![],
        node_authentication: NodeAuthentication::None,
        node_client: None,
        connection_limits: Limits::new(&chronik_net::Options::default()),
        callers: chronik_net::Callers::default(),
        controller_listeners: BTreeSet::new(),
        node_listeners: BTreeSet::new(),
        log_dirs: vec![PathBuf::from("/data")],
        journal_dir: None,
        journal_max_bytes: 256 << 20,
        journal_file_bytes: 16 << 20,
        journal_group_max_bytes: 4 << 20,
        journal_recycle: true,
        journal_direct_io: true,
        decompressed_batch_max_bytes: 64 << 20,
        decompression: chronik_env::DecompressionBudget::new(128 << 20),
        producers_per_partition_max: 100_000,
        key_map_bytes_max: 1 << 20,
        fetch_bytes_max: 128 << 20,
        concurrency: chronik_config::Concurrency::of_cores(2),
        open_files_max: 100,
        unflushed_bytes_max: 64 << 20,
        unflushed_bytes_min: usize::MAX,
        cached_bytes_max,
        free_bytes_floor: 0,
        election: chronik_raft::ElectionTimeouts::default(),
        // Compactions start soon.
        static_configs: Arc::new([("log.cleaner.backoff.ms".into(), "10".into())].into()),
        partition_metrics: true,
        metric_series_max: 3,
        audit: false,
        auto_create_topics: false,
        fetch_max_bytes: 50 << 20,
        fetch_session_slots: 10,
        producer_id_expiration_ms: 86_400_000,
        compaction: true,
        retention_check: Duration::from_secs(3_600),
        timer_divisor: std::num::NonZeroU32::MIN,
        journal_erase_interval: Duration::from_secs(3_600),
        journal_flush_interval: Duration::from_secs(3_600),
        groups: GroupCoordinatorConfig::default(),
        transactions: TransactionCoordinatorConfig::default(),
    }
}
