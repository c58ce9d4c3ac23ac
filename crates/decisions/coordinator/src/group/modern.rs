//! Modern groups: what consumer, share and streams groups have in common. The coordinator computes a target
//! assignment, and each member reaches its part of it through its own heartbeats.
//!
//! ```text
//!  members, subscriptions, topics ─► group epoch ─► target assignment ─► current assignment of each member
//!                                                   (target epoch)       (member epoch)
//! ```
//!
//! A type implements [`Protocol`]. Its heartbeat takes these steps, which append their own records:
//! [`open`], [`ModernGroup::admit`], [`ModernGroup::set_metadata`], [`ModernGroup::advance_epoch`],
//! [`ModernGroup::set_targets`] if [`ModernGroup::is_target_due`], [`ModernGroup::set_current`] and
//! [`ModernGroup::finish_heartbeat`].
//!
//! **Invariants**
//! - member epoch ≤ target epoch ≤ group epoch. The last two never decrease.
//! - The work for one member does not depend on the number of members, except in `set_targets`.

mod admission;
pub(super) mod describe;
mod group;
mod member;
mod membership;
mod record;
mod subscribed_topics;
pub(super) mod wire;

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

pub(super) use admission::{
    Identity, JOIN_EPOCH, LEAVE_EPOCH, STATIC_LEAVE_EPOCH, find, find_mut, open,
};
use bytes::Bytes;
use chronik_metadata::Topic;
use chronik_types::{ErrorCode, PartitionId};
pub(super) use group::ModernGroup;
pub(super) use member::{Current, Member, MemberMetadata, MemberState};
pub(super) use record::{Decoded, RecordKinds, load};
pub(super) use subscribed_topics::{
    SubscribedTopics, Subscriptions, TopicNames, contains_topic, topic_names,
};

use super::GroupType;
use super::call::Call;
use crate::ReplayError;

/// A type of modern group. The value is the state that such a group has beside its epochs and members; its
/// clone must take O(1).
pub(super) trait Protocol: Clone + Debug + Default + Send + Sync + 'static {
    const TYPE: GroupType;
    const KINDS: RecordKinds;

    /// What a member reports, beyond the fields of [`MemberMetadata`].
    type Subscription: Clone + Debug + Default + PartialEq + Send + Sync;
    /// The part of the target assignment for one member.
    type Target: Clone + Debug + Default + PartialEq + Send + Sync;
    /// What a member owns, including what it must revoke.
    type Assignment: Clone + Debug + Default + PartialEq + Send + Sync;

    /// The value of the group record.
    fn encode_group(&self, epoch: i32, metadata_hash: i64) -> Bytes;

    fn encode_member(metadata: &MemberMetadata<Self::Subscription>) -> Bytes;

    fn encode_target(target: &Self::Target) -> Bytes;

    fn encode_current(current: &Current<Self::Assignment>) -> Bytes;

    /// Decodes a record of this type, except that of the target epoch, and applies the parts that belong to
    /// `self`. `name` is the second string of the key, if any. Members are added after all records.
    fn decode(
        &mut self,
        kind: i16,
        name: &str,
        value: &Bytes,
    ) -> Result<Decoded<Self>, ReplayError>;

    /// The keys of the records beyond [`Self::KINDS`], as kind and name, for their tombstones.
    fn own_keys(&self) -> Vec<(i16, Option<Arc<str>>)>;

    /// Lets a subscription share memory with equal ones of the group.
    fn intern(&self, _: &mut Self::Subscription) {}

    /// Updates the state that is derived from members, after one was added, changed or removed. Unchanged
    /// metadata has the same address.
    fn on_member_changed(&mut self, before: Option<&Member<Self>>, after: Option<&Member<Self>>);

    /// Brings the state up to date with the members and the topics, and returns the hash of the subscribed
    /// topics. Each heartbeat and each removal calls it, so it must be fast if nothing has changed.
    fn refresh(group: &mut ModernGroup<Self>, call: &mut Call<'_>) -> i64;

    /// Whether the offsets of the topic are in use while the group has members.
    fn is_subscribed_to(&self, topic: &str) -> bool;

    /// The member epoch at which the member got a partition that it still owns.
    fn assignment_epoch(&self, _: &Member<Self>, _: &Topic, _: PartitionId) -> Option<i32> {
        None
    }

    /// What remains assigned to a static member that has left temporarily.
    fn kept_while_away(assignment: &Self::Assignment) -> Self::Assignment {
        assignment.clone()
    }

    /// The session timeout of a member that uses the classic protocol; `None` for all others.
    fn classic_session_timeout(_: &Self::Subscription) -> Option<Duration> {
        None
    }

    /// The state of a group with members, if it is none of Assigning, Reconciling and Stable.
    fn state_name(_: &ModernGroup<Self>) -> Option<&'static str> {
        None
    }

    /// Whether a group without members can be deleted.
    fn validate_delete(&self) -> Result<(), ErrorCode> {
        Ok(())
    }

    /// Resumes work after a load. It appends no records.
    fn activate(_: &mut ModernGroup<Self>, _: &mut Call<'_>) {}

    /// Handles [`Timer::Protocol`](super::deadline::Timer::Protocol).
    fn on_timer(_: &mut ModernGroup<Self>, _: &mut Call<'_>) {}

    /// The state in the records of [`Self::own_keys`], as text.
    #[cfg(test)]
    fn stored_text(&self) -> String;

    /// Asserts the invariants of the derived state.
    fn check(group: &ModernGroup<Self>);
}
