//! Names of the topics that hold the cluster's own state.

/// Consumer groups and their committed offsets.
pub const CONSUMER_OFFSETS: &str = "__consumer_offsets";
/// Transactions.
pub const TRANSACTION_STATE: &str = "__transaction_state";
/// Share groups.
pub const SHARE_GROUP_STATE: &str = "__share_group_state";
/// The metadata log. The metadata image does not list this topic.
pub const METADATA_TOPIC: &str = "__chronik_metadata";
/// Kafka's name for the metadata log: clients use it in DescribeQuorum and cannot create a topic
/// with it.
pub const KAFKA_METADATA_TOPIC: &str = "__cluster_metadata";
/// The audit log.
pub const AUDIT: &str = "__chronik_audit";
/// The event log.
pub const HISTORY: &str = "__chronik_history";
/// The schema registry. Clients do not see it as internal, because another registry or a mirror can write it.
pub const SCHEMAS: &str = "_schemas";

/// Whether the cluster writes about itself in this topic. Such a log has no state, so it does not use the resources
/// that are reserved for coordinators.
#[must_use]
pub fn is_internal_log(name: &str) -> bool {
    matches!(name, AUDIT | HISTORY)
}
