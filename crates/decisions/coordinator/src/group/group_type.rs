//! Group types, and the interface through which the shard uses them.

use std::any::Any;
use std::fmt;

use chronik_protocol::messages::OffsetCommitRequest;
use chronik_protocol::records::RecordKey;
use chronik_types::{ErrorCode, Timestamp};

use super::GroupError;
use super::call::Call;
use super::deadline::Timer;
use super::rebalance_report::RebalanceCause;
use crate::timers::Timers;

/// The protocol by which the members of a group get their assignments.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum GroupType {
    /// JoinGroup and SyncGroup; also a group that only commits offsets.
    Classic,
    /// ConsumerGroupHeartbeat (KIP-848).
    Consumer,
    /// ShareGroupHeartbeat (KIP-932).
    Share,
    /// StreamsGroupHeartbeat (KIP-1071).
    Streams,
}

impl GroupType {
    /// All types.
    pub const ALL: [Self; 4] = [Self::Classic, Self::Consumer, Self::Share, Self::Streams];

    /// The name in ListGroups.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Classic => "classic",
            Self::Consumer => "consumer",
            Self::Share => "share",
            Self::Streams => "streams",
        }
    }

    /// The group type to which records of this kind belong. The kind is the version of the key.
    pub(super) fn of_record(kind: i16) -> Option<Self> {
        match kind {
            2 => Some(Self::Classic),
            3..=8 | 16 => Some(Self::Consumer),
            10..=15 => Some(Self::Share),
            17 | 19..=23 => Some(Self::Streams),
            _ => None,
        }
    }

    /// The kind of the record that gives a group this type.
    pub(super) fn group_record(self) -> i16 {
        match self {
            Self::Classic => RecordKey::GROUP_METADATA,
            Self::Consumer => RecordKey::CONSUMER_GROUP_METADATA,
            Self::Share => RecordKey::SHARE_GROUP_METADATA,
            Self::Streams => RecordKey::STREAMS_GROUP_METADATA,
        }
    }

    /// The error of a request for this type that names a group of another one.
    pub(super) fn mismatch(self, group: &str) -> GroupError {
        let message = format!("Group {group} is not a {} group.", self.name());
        GroupError::new(ErrorCode::GroupIdNotFound, message)
    }
}

/// An offset commit, for its validation.
#[derive(Clone, Copy, Debug)]
pub(super) struct Commit<'r> {
    pub(super) request: &'r OffsetCommitRequest<'r>,
    pub(super) is_transactional: bool,
    /// The version of OffsetCommit or TxnOffsetCommit.
    pub(super) version: i16,
}

/// The part of a group that depends on its type: everything except the offsets.
pub(super) trait Membership: Any + fmt::Debug + Send {
    fn group_type(&self) -> GroupType;

    /// The protocol type in ListGroups.
    fn protocol_type(&self) -> &str;

    /// The state in ListGroups and in descriptions.
    fn state_name(&self) -> &'static str;

    /// The group epoch or generation. The next type of the group continues with it.
    fn epoch(&self) -> i32;

    /// Whether the group has no members.
    fn is_empty(&self) -> bool;

    /// Whether the group is removed when it has no offsets.
    fn can_expire(&self) -> bool;

    /// Whether a member can be reading the topic, so that its offsets must stay.
    fn is_subscribed_to(&self, topic: &str) -> bool;

    /// The start of the retention of an offset without a subscription; `None` if it does not expire now.
    fn retention_start(&self, committed_at: Timestamp) -> Option<Timestamp>;

    /// Whether the client may commit all offsets of the request.
    fn validate_commit(&self, call: &mut Call<'_>, commit: Commit<'_>) -> Result<(), ErrorCode>;

    /// Whether the client may fetch offsets.
    fn validate_fetch(&self, member: Option<&str>, epoch: i32) -> Result<(), ErrorCode>;

    /// Whether offsets without a subscription can be deleted.
    fn validate_offset_delete(&self) -> Result<(), ErrorCode>;

    /// Whether the group can be deleted.
    fn validate_delete(&self) -> Result<(), ErrorCode>;

    /// Starts the timers after a load. It appends no records.
    fn activate(&mut self, call: &mut Call<'_>);

    /// Handles a timer other than [`Timer::Expiry`].
    fn on_timer(&mut self, call: &mut Call<'_>, timer: &Timer);

    /// Removes all members, as if they had left.
    fn remove_all_members(&mut self, call: &mut Call<'_>, cause: RebalanceCause);

    /// Ends this type: appends tombstones for its records, cancels its timers and rejects waiting requests.
    fn delete(&self, call: &mut Call<'_>);

    /// Asserts the invariants, and that the required timers are set. Returns the number of its timers.
    fn check(&self, timers: &Timers<Timer>) -> usize;

    /// The state that a load must restore at any time, as text.
    #[cfg(test)]
    fn stored_text(&self) -> String {
        String::new()
    }

    /// A copy for the undo. Its cost must not depend on the size of the group.
    fn clone_box(&self) -> Box<dyn Membership>;
}

impl Clone for Box<dyn Membership> {
    fn clone(&self) -> Self {
        self.clone_box()
    }
}
