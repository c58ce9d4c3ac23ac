//! Group coordinator settings.

use std::time::Duration;

use super::GroupSettings;

/// Settings of the group coordinator. The defaults are those of Kafka.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupCoordinatorConfig {
    /// `group.min.session.timeout.ms`: the shortest session timeout of a member.
    pub session_timeout_min: Duration,
    /// `group.max.session.timeout.ms`: the longest session timeout of a member.
    pub session_timeout_max: Duration,
    /// `group.initial.rebalance.delay.ms`: the time for which the first rebalance of an
    /// empty group waits for more members.
    pub initial_rebalance_delay: Duration,
    /// `group.max.size`: the maximum number of members.
    pub group_members_max: usize,
    /// `group.max.count`: the maximum number of groups in all shards. Kafka has no such limit.
    pub groups_max: usize,
    /// The time after which a new member is removed if it still waits for its first response. In Kafka,
    /// this is a constant.
    pub new_member_join_timeout: Duration,
    /// `offset.metadata.max.bytes`: the longest metadata string of a committed offset, in UTF-16 units
    /// as in Kafka.
    pub offset_metadata_max: usize,
    /// `offsets.retention.minutes`: the retention time of offsets in an unused group.
    pub offsets_retention: Duration,
    /// `offsets.retention.check.interval.ms`: the shortest time between two expiry checks of a group,
    /// and the time after which an empty group without offsets is removed.
    pub offsets_retention_check_interval: Duration,
    /// The maximum number of tombstones in one batch of an expiry check or topic deletion.
    pub tombstones_max: usize,
    /// The settings of consumer, share and streams groups.
    pub settings: GroupSettings,
}

impl Default for GroupCoordinatorConfig {
    fn default() -> Self {
        Self {
            session_timeout_min: Duration::from_secs(6),
            session_timeout_max: Duration::from_secs(1800),
            initial_rebalance_delay: Duration::from_secs(3),
            group_members_max: i32::MAX as usize,
            groups_max: 1_000_000,
            new_member_join_timeout: Duration::from_secs(300),
            offset_metadata_max: 4096,
            offsets_retention: Duration::from_secs(7 * 24 * 3600),
            offsets_retention_check_interval: Duration::from_secs(600),
            tombstones_max: 1000,
            settings: GroupSettings::default(),
        }
    }
}
