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
mod levels;
pub mod min_isr;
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
pub use levels::{CURRENT_LEVEL, PREVIOUS_LEVEL, RECORD_VERSION};
pub use min_isr::{DefaultMinIsr, ELR_FEATURE};
pub use record::{MetadataBatch, MetadataRecord};
pub use replay::{BatchOutcome, ReplayError};
pub use slow_replicas::SlowReplicas;
