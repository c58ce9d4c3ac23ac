//! Share groups (KIP-932): modern groups whose members can read the same partitions.
//!
//! **Invariants**
//! - A partition is assigned only after its state has been initialized (`partitions`).
//! - A member revokes nothing: it has its target with its next heartbeat.
//!
//! **Not here:** the state of share partitions (`share_state`), the delivery of records (`chronik-share`).

mod describe;
mod heartbeat;
mod partitions;
mod record;

use std::sync::Arc;

use bytes::Bytes;
use chronik_protocol::records::RecordKey;
use chronik_types::ErrorCode;
pub use describe::DescribeShareGroup;
use partitions::Lists;
pub use partitions::{ChangeSharePartitions, ShareChange, SharePartitions};

use super::GroupType;
use super::assignor::Assignment;
use super::call::Call;
use super::modern::{
    self, Current, Decoded, MemberMetadata, ModernGroup, Protocol, RecordKinds, SubscribedTopics,
    TopicNames,
};
use crate::ReplayError;

type ShareGroup = ModernGroup<Share>;
type Member = modern::Member<Share>;

/// The state of a share group beside its epochs and members. Only `lists` has a record.
#[derive(Clone, Debug, Default)]
pub(super) struct Share {
    topics: SubscribedTopics,
    lists: Lists,
    /// The hash of the subscribed topics when all their partitions were last found in `lists`.
    listed_hash: Option<i64>,
    /// Whether the target is known to contain all initialized partitions of the subscribed topics.
    is_target_complete: bool,
}

impl Protocol for Share {
    const TYPE: GroupType = GroupType::Share;
    const KINDS: RecordKinds = RecordKinds {
        member: RecordKey::SHARE_GROUP_MEMBER_METADATA,
        target_epoch: RecordKey::SHARE_GROUP_TARGET_ASSIGNMENT_METADATA,
        target: RecordKey::SHARE_GROUP_TARGET_ASSIGNMENT_MEMBER,
        current: RecordKey::SHARE_GROUP_CURRENT_MEMBER_ASSIGNMENT,
    };

    type Subscription = TopicNames;
    type Target = Assignment;
    type Assignment = Assignment;

    fn encode_group(&self, epoch: i32, metadata_hash: i64) -> Bytes {
        record::encode_group(epoch, metadata_hash)
    }

    fn encode_member(metadata: &MemberMetadata<TopicNames>) -> Bytes {
        record::encode_member(metadata)
    }

    fn encode_target(target: &Assignment) -> Bytes {
        record::encode_target(target)
    }

    fn encode_current(current: &Current<Assignment>) -> Bytes {
        record::encode_current(current)
    }

    fn decode(&mut self, kind: i16, _: &str, value: &Bytes) -> Result<Decoded<Self>, ReplayError> {
        record::decode(self, kind, value)
    }

    fn own_keys(&self) -> Vec<(i16, Option<Arc<str>>)> {
        vec![(partitions::KIND, None)]
    }

    fn intern(&self, subscription: &mut TopicNames) {
        self.topics.intern(subscription);
    }

    fn on_member_changed(&mut self, before: Option<&Member>, after: Option<&Member>) {
        let [old, new] = [before, after].map(|member| Some(&member?.metadata.subscription));
        self.topics.replace(old, new);
    }

    fn refresh(group: &mut ShareGroup, call: &mut Call<'_>) -> i64 {
        group.own.topics.hash(call)
    }

    fn is_subscribed_to(&self, topic: &str) -> bool {
        self.topics.contains(topic)
    }

    fn state_name(_: &ShareGroup) -> Option<&'static str> {
        Some("Stable")
    }

    /// The state of all share partitions must be deleted before the group, or a new group with this
    /// ID would inherit it. If partitions are listed again, the error makes the client repeat its
    /// request.
    fn validate_delete(&self) -> Result<(), ErrorCode> {
        if self.lists == Lists::default() {
            Ok(())
        } else {
            Err(ErrorCode::CoordinatorNotAvailable)
        }
    }

    fn activate(group: &mut ShareGroup, call: &mut Call<'_>) {
        partitions::request_work(group, call);
    }

    #[cfg(test)]
    fn stored_text(&self) -> String {
        format!("{:?}", self.lists)
    }

    fn check(group: &ShareGroup) {
        let mut derived = Self::default();
        group.members().for_each(|member| derived.on_member_changed(None, Some(member)));
        assert!(group.own.topics.names().eq(derived.topics.names()), "{group:?}");
        let Lists { initializing, initialized, deleting } = &group.own.lists;
        for tp in initialized.iter() {
            assert!(!initializing.contains(tp) && !deleting.contains(&tp.topic_id), "{group:?}");
        }
    }
}
