//! The options of a node, and the tasks that keep its disks and its place in the cluster in order.

pub mod bulk_pacing;
pub mod cleanup_pause;
pub mod compaction;
pub mod dir_moves;
pub mod directory_contents;
pub mod disk_watch;
pub mod flush_watch;
pub mod high_watermarks;
pub mod journal_erasure;
pub mod lost_quorum;
pub mod offline_replicas;
pub mod options;
pub mod outdated_image;
pub mod quorum_handover;
pub mod releases;
pub mod retention;
pub mod segment_erasure;
pub mod sync_times;
pub mod timed_flush;
pub mod versioned_text;
pub mod volume_generations;
pub mod volume_list;
