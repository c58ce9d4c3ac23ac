//! Tests of the core, the coordinators, the features and monitoring in a cluster of whole brokers (`testing`).

mod bulk_pacing;
mod compaction;
mod control;
mod coordinator;
mod event_log;
mod forwarding;
mod journal_reclaim;
mod lag;
mod mutations;
mod orphaned_logs;
mod partitions;
mod problems;
mod queues;
mod registry;
mod repair;
mod replication;
mod share_groups;
mod share_state;
mod tables;
mod tier;
mod transactions;
