//! Cluster metadata: records, the image that results from them, and its snapshots.
//!
//! The Raft state machine uses the crate as follows:
//!
//! ```text
//! entry of __chronik_metadata ─► decode_batch ─► MetadataImage::apply_batch ─► publish image.clone()
//!                                                                        └► delta(old, new) ─► subscribers
//! snapshot: write(&image) ─► chunks ─► (disk, another node) ─► SnapshotReader::push, finish ─► image
//! ```
//!
//! **Invariants**
//! - An image changes only by replaying records. Replay is deterministic: its result depends only on
//!   the image and the record.
//! - [`MetadataImage::clone`] is O(1), and changes of the original do not affect a clone.
//! - An unknown record or field is an error and never skipped, so that all nodes either have the same
//!   image or stop.
//! - Iteration is in key order, so that equal images have equal snapshots and hashes.
//!
//! **Not here:** validation of requests (`chronik-controller`); proposals and commit
//! (`chronik-raft`).

mod batch;
mod delta;
mod image;
mod min_isr;
mod mutations;
pub mod record;
mod replay;
mod slow_replicas;
pub mod snapshot;

pub use batch::{DecodeBatchError, decode_batch, encode_batch};
pub use delta::{MetadataDelta, TopicDelta};
pub use image::{
    BatchId, BrokerList, BrokerRegistration, ConfigMap, ConfigResource, ConsoleSessions,
    DeletedTopic, DiskSpeed, FeatureRange, GroupFeature, InternalEndpoint, Listener, MetadataImage,
    Mirror, Partition, PartitionExtra, Partitions, ProducerIdBlock, ScramUser, StorageHealth,
    Table, Topic, TopicMirror,
};
pub use min_isr::{DefaultMinIsr, ELR_FEATURE, MinIsrRule};
pub use record::{MetadataBatch, MetadataRecord};
pub use replay::{BatchOutcome, ReplayError};
pub use slow_replicas::SlowReplicas;

/// The version of the records in the metadata log and of the other stored formats. `metadata.version`
/// cannot express it, because its levels are defined by Kafka.
pub const RECORD_VERSION: &str = "chronik.metadata.version";
/// The level of [`RECORD_VERSION`] from which replicas that are being added do not raise the minimum of in-sync
/// replicas, the controller knows the volumes that ignore case, and topics can be protected and restored.
pub const MAINTENANCE_LEVEL: i16 = 12;
/// The level of [`RECORD_VERSION`] from which nodes write the formats that are new in release 0.14.0.
pub const RELEASE_14_LEVEL: i16 = 13;
/// The level of [`RECORD_VERSION`] from which nodes use the formats, messages and rules that are new in release 0.15.0.
pub const RELEASE_15_LEVEL: i16 = 14;
