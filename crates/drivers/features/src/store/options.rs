//! Options and limits of the object store.

use std::sync::Arc;
use std::time::Duration;

use chronik_env::store::ObjectStore;
use chronik_replication::store::TrafficLimits;
use chronik_tier::Sizes;

/// Options of the object store.
#[derive(Clone, Default)]
pub struct StoreOptions {
    /// `None` without `remote.log.storage.url`.
    pub backend: Option<Arc<dyn ObjectStore>>,
    /// Whether the store is a folder of a node without that key, which only the first table opens.
    pub awaits_table: bool,
    /// `remote.log.storage.url`, for messages.
    pub url: String,
    /// `remote.log.check.interval.ms`.
    pub check_interval: Duration,
    /// `cross.rack.replication.hedging.enable`.
    pub hedges_replication: bool,
    /// The sizes of objects, and time limits.
    pub limits: StoreLimits,
}

const REPLICATION_UPLOAD: Duration = Duration::from_secs(1);
const REPLICATION_DOWNLOAD: Duration = Duration::from_millis(500);

/// Limits without a configuration key. Tests and simulations need smaller ones.
#[derive(Clone, Copy)]
pub struct StoreLimits {
    /// The sizes of objects and their parts.
    pub sizes: Sizes,
    /// The time limit for a request with a whole object.
    pub object_timeout: Duration,
    /// The maximum wait of a tier for memory, so that a store that hangs does not delay its
    /// retention for long.
    pub memory_timeout: Duration,
    /// When a leader replicates through the store.
    pub replication: TrafficLimits,
    /// The time limit for the upload of a replication object. A round of 250 ms, this limit and the next one together
    /// keep the longest wait of a record below 2 s.
    pub replication_upload: Duration,
    /// The time limit for its download.
    pub replication_download: Duration,
    /// The time between two listings of the replication objects.
    pub collection_interval: Duration,
}

impl Default for StoreLimits {
    fn default() -> Self {
        Self {
            sizes: Sizes { object_bytes: 16 << 20, block_bytes: 1 << 20, list_len: 256 },
            object_timeout: Duration::from_secs(120),
            memory_timeout: Duration::from_secs(30),
            replication: TrafficLimits::default(),
            replication_upload: REPLICATION_UPLOAD,
            replication_download: REPLICATION_DOWNLOAD,
            collection_interval: Duration::from_secs(30),
        }
    }
}

impl StoreLimits {
    /// Limits for tests, with which few records give many objects and lists.
    pub const SMALL: Self = Self {
        sizes: Sizes { object_bytes: 4 << 10, block_bytes: 512, list_len: 3 },
        object_timeout: Duration::from_secs(10),
        memory_timeout: Duration::from_secs(30),
        replication: TrafficLimits {
            start_bytes_per_second: 200,
            interval: Duration::from_millis(500),
            stop_after: Duration::from_secs(2),
        },
        replication_upload: REPLICATION_UPLOAD,
        replication_download: REPLICATION_DOWNLOAD,
        collection_interval: Duration::from_secs(2),
    };
}
