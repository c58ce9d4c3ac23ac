//! Consumer groups (KIP-848): modern groups in which each partition has at most one owner.
//!
//! **Invariants**
//! - A member gets a partition only if no other member has it assigned or still has to revoke it.
//! - A member keeps its epoch until it has revoked all partitions that are not in its target.
//!
//! Members of the classic protocol can take part (`classic_members`), so that a running group can change its
//! type in both directions (`conversion`).

pub(super) mod classic_members;
mod conversion;
mod describe;
mod heartbeat;
mod ownership;
mod patterns;
mod reconciliation;
mod record;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_metadata::Topic;
use chronik_protocol::records::RecordKey;
use chronik_types::{PartitionId, TopicPartition};
pub(super) use conversion::remove_members;
pub use describe::DescribeConsumerGroup;
pub use heartbeat::{ConsumerGroupHeartbeat, HeartbeatOutcome};
use ownership::{OwnedPartitions, Ownership};
use patterns::Patterns;
pub use patterns::{PatternMatches, PatternQuery};

use super::GroupType;
use super::assignor::{Assignment, Assignor};
use super::call::Call;
use super::modern::{
    self, Current, Decoded, MemberMetadata, ModernGroup, Protocol, RecordKinds, SubscribedTopics,
    TopicNames,
};
use crate::ReplayError;
use crate::persistent_map::PersistentMap;

pub(super) type ConsumerGroup = ModernGroup<Consumer>;
type Member = modern::Member<Consumer>;

/// The state of a consumer group beside its epochs and members. Only the topics of patterns have records; the
/// rest is derived from the members.
#[derive(Clone, Debug, Default)]
pub(super) struct Consumer {
    /// The topics that members name, and those that match their patterns.
    topics: SubscribedTopics,
    patterns: Patterns,
    owned: OwnedPartitions,
    /// The number of members that request each assignor.
    votes: PersistentMap<Assignor, usize>,
    /// The number of members that use the classic protocol.
    classic_members: usize,
    /// The number of those that support each client-side assignor.
    classic_protocols: PersistentMap<Arc<str>, usize>,
}

/// The topics and the assignor that a member requests.
#[derive(Clone, Debug, Default)]
pub(super) struct Subscription {
    topics: TopicNames,
    /// A regular expression for further topics; never the empty string.
    pattern: Option<Arc<str>>,
    assignor: Option<Assignor>,
    classic: Option<Arc<ClassicParameters>>,
}

/// The parameters of a member that uses the classic protocol.
#[derive(Debug, PartialEq)]
struct ClassicParameters {
    session_timeout: Duration,
    /// Protocol names and the member's metadata for each, in order of preference.
    protocols: Vec<(Arc<str>, Bytes)>,
}

impl Protocol for Consumer {
    const TYPE: GroupType = GroupType::Consumer;
    const KINDS: RecordKinds = RecordKinds {
        member: RecordKey::CONSUMER_GROUP_MEMBER_METADATA,
        target_epoch: RecordKey::CONSUMER_GROUP_TARGET_ASSIGNMENT_METADATA,
        target: RecordKey::CONSUMER_GROUP_TARGET_ASSIGNMENT_MEMBER,
        current: RecordKey::CONSUMER_GROUP_CURRENT_MEMBER_ASSIGNMENT,
    };

    type Subscription = Subscription;
    type Target = Assignment;
    type Assignment = Ownership;

    fn encode_group(&self, epoch: i32, metadata_hash: i64) -> Bytes {
        record::encode_group(epoch, metadata_hash)
    }

    fn encode_member(metadata: &MemberMetadata<Subscription>) -> Bytes {
        record::encode_member(metadata)
    }

    fn encode_target(target: &Assignment) -> Bytes {
        record::encode_target(target)
    }

    fn encode_current(current: &Current<Ownership>) -> Bytes {
        record::encode_current(current)
    }

    fn decode(
        &mut self,
        kind: i16,
        name: &str,
        value: &Bytes,
    ) -> Result<Decoded<Self>, ReplayError> {
        record::decode(self, kind, name, value)
    }

    fn own_keys(&self) -> Vec<(i16, Option<Arc<str>>)> {
        let key = |pattern: &Arc<str>| (patterns::KIND, Some(Arc::clone(pattern)));
        self.patterns.texts().map(key).collect()
    }

    fn intern(&self, subscription: &mut Subscription) {
        self.topics.intern(&mut subscription.topics);
    }

    fn on_member_changed(&mut self, before: Option<&Member>, after: Option<&Member>) {
        let [old, new] = [before, after].map(|member| Some(&member?.current.assignment));
        self.owned.replace(old, new);

        let [old, new] = [before, after].map(|member| Some(&member?.metadata.subscription));
        if old.zip(new).is_some_and(|(old, new)| std::ptr::eq(old, new)) {
            return;
        }

        self.topics.replace(old.map(|old| &old.topics), new.map(|new| &new.topics));
        let [old_pattern, new_pattern] =
            [old, new].map(|subscription| subscription?.pattern.as_ref());
        self.patterns.replace_member(old_pattern, new_pattern);

        if let Some(old) = old {
            if let Some(assignor) = &old.assignor {
                self.votes.decrement(assignor);
            }
            for name in old.classic_protocols() {
                self.classic_protocols.decrement(name);
            }
            self.classic_members -= usize::from(old.classic.is_some());
        }
        if let Some(new) = new {
            if let Some(assignor) = &new.assignor {
                self.votes.increment(assignor);
            }
            for name in new.classic_protocols() {
                self.classic_protocols.increment(name);
            }
            self.classic_members += usize::from(new.classic.is_some());
        }
    }

    fn refresh(group: &mut ConsumerGroup, call: &mut Call<'_>) -> i64 {
        patterns::remove_unused(group, call);
        group.own.topics.hash(call)
    }

    fn is_subscribed_to(&self, topic: &str) -> bool {
        self.topics.contains(topic)
    }

    fn assignment_epoch(
        &self,
        member: &Member,
        topic: &Topic,
        partition: PartitionId,
    ) -> Option<i32> {
        member.current.assignment.epoch_of(TopicPartition { topic_id: topic.id, partition })
    }

    fn kept_while_away(ownership: &Ownership) -> Ownership {
        ownership.for_successor()
    }

    fn classic_session_timeout(subscription: &Subscription) -> Option<Duration> {
        subscription.classic.as_ref().map(|classic| classic.session_timeout)
    }

    #[cfg(test)]
    fn stored_text(&self) -> String {
        format!("{:?}", self.patterns.all_topics().collect::<Vec<_>>())
    }

    fn check(group: &ConsumerGroup) {
        let mut derived = Self::default();
        group.members().for_each(|member| derived.on_member_changed(None, Some(member)));

        let own = &group.own;
        assert_eq!((&own.owned, &own.votes), (&derived.owned, &derived.votes));
        assert_eq!(own.classic_members, derived.classic_members);
        assert_eq!(own.classic_protocols, derived.classic_protocols);

        own.patterns.check(&derived.patterns);
        own.patterns.all_topics().for_each(|topics| derived.topics.replace(None, Some(topics)));
        assert!(own.topics.names().eq(derived.topics.names()), "{own:?}");

        let owned = group.members().map(|member| member.current.assignment.iter().count());
        assert_eq!(owned.sum::<usize>(), own.owned.len(), "a partition has one owner");
    }
}

impl Consumer {
    /// The assignor that most members request, of the `permitted` ones. The earlier one wins a tie.
    fn preferred_assignor(&self, permitted: &[&str]) -> Assignor {
        let assignors = permitted.iter().rev().filter_map(|name| Assignor::from_name(name));
        assignors.max_by_key(|assignor| self.votes.get(assignor)).unwrap_or(Assignor::Uniform)
    }

    /// The lists of topics to which a member subscribes: by name, and by pattern.
    fn lists_of<'s>(&'s self, member: &'s Member) -> [Option<&'s TopicNames>; 2] {
        let Subscription { topics, pattern, .. } = &member.metadata.subscription;
        [Some(topics), pattern.as_ref().and_then(|pattern| self.patterns.topics(pattern))]
    }
}

impl Subscription {
    /// The names of the client-side assignors of a member that uses the classic protocol.
    fn classic_protocols(&self) -> impl Iterator<Item = &Arc<str>> {
        self.classic.iter().flat_map(|classic| &classic.protocols).map(|(name, _)| name)
    }

    fn has_same_topics(&self, other: &Self) -> bool {
        // A heartbeat without topics has the same list, however long it is.
        (Arc::ptr_eq(&self.topics, &other.topics) || self.topics == other.topics)
            && self.pattern == other.pattern
    }
}

impl PartialEq for Subscription {
    fn eq(&self, other: &Self) -> bool {
        self.has_same_topics(other)
            && self.assignor == other.assignor
            && self.classic == other.classic
    }
}
