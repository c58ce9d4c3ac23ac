//! Additions to the test driver for group shards.

use chronik_protocol::messages::*;

use crate::group::classic::{ClassicGroup, GroupState, Member};
use crate::group::offsets::Offsets;
use crate::group::{GroupAction, GroupCoordinatorConfig, GroupShard};
use crate::tests::harness;
pub(super) use crate::tests::harness::{
    HOST, Logged, at, last_response, replay, replay_at, with_offsets,
};
use crate::{Phase, Shard as _};

pub(super) type Harness = harness::Harness<GroupShard>;
pub(super) type Event = harness::Event<GroupAction>;

impl Harness {
    pub(super) fn new() -> Self {
        Self::with_config(config())
    }

    /// The classic group with this ID.
    pub(super) fn classic(&self, id: &str) -> &ClassicGroup {
        self.shard.groups[id].get().unwrap()
    }

    /// Asserts that a load of the log restores the state.
    pub(super) fn check_log(&self) {
        if self.shard.phase() != Phase::Resigned {
            self.check_loaded(&self.loaded(with_offsets(&self.log)));
        }
    }

    /// Asserts that another shard has the stored state of this one.
    pub(super) fn check_loaded(&self, loaded: &GroupShard) {
        assert_eq!(offsets(&self.shard), offsets(loaded), "the log contains the offsets");
        assert_eq!(types(&self.shard), types(loaded), "the log contains the groups");
        for (id, group) in self.shard.groups.iter() {
            if let Some(group) = group.get::<ClassicGroup>()
                && group.state() == GroupState::Stable
            {
                let restored = loaded.groups[id].get().unwrap();
                assert_eq!(generation(group), generation(restored), "a stable group");
            }
        }
    }
}

/// The offsets of all groups that have some.
pub(super) fn offsets(shard: &GroupShard) -> Vec<(&str, &Offsets)> {
    let groups = shard.groups.values().filter(|group| !group.offsets.is_empty());
    groups.map(|group| (&*group.id, &group.offsets)).collect()
}

/// The groups that have a record, each with its type and what a load restores in every state.
fn types(shard: &GroupShard) -> Vec<String> {
    let groups = shard.groups.values().filter_map(|group| match group.get::<ClassicGroup>() {
        Some(classic) => classic.is_stored.then(|| format!("{} classic", group.id)),
        None => Some(group.membership.stored_text()),
    });
    groups.collect()
}

type Generation<'g> = (i32, Option<&'g str>, Option<&'g str>, Option<&'g str>, Vec<Member>);

/// The state of a generation that a load restores.
fn generation(group: &ClassicGroup) -> Generation<'_> {
    let protocol = group.protocol.as_deref();
    let members = group.members().map(|member| Member {
        protocols: member
            .protocols
            .iter()
            .filter(|(name, _)| Some(&**name) == protocol)
            .cloned()
            .collect(),
        ..member.clone()
    });
    let (protocol_type, leader) = (group.protocol_type.as_deref(), group.leader.as_deref());
    (group.generation, protocol_type, protocol, leader, members.collect())
}

/// The default settings with a small limit of members.
pub(super) fn config() -> GroupCoordinatorConfig {
    GroupCoordinatorConfig { group_members_max: 6, ..GroupCoordinatorConfig::default() }
}

/// The metadata of a consumer with a subscription to the topics.
fn subscription(topics: &[&str]) -> Vec<u8> {
    let subscription = chronik_protocol::records::ConsumerProtocolSubscription {
        topics: topics.iter().map(|topic| (*topic).into()).collect(),
        ..Default::default()
    };
    chronik_protocol::records::encode_versioned(&subscription, 0).unwrap().to_vec()
}

/// A JoinGroup request of a consumer.
pub(super) fn join_request<'a>(
    group: &'a str,
    member: &'a str,
    protocols: &[(&'a str, &[&str])],
) -> JoinGroupRequest<'a> {
    JoinGroupRequest {
        group_id: group.into(),
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 60_000,
        member_id: member.into(),
        protocol_type: "consumer".into(),
        protocols: protocols
            .iter()
            .map(|(name, topics)| JoinGroupRequestProtocol {
                name: (*name).into(),
                metadata: subscription(topics).into(),
            })
            .collect(),
        ..Default::default()
    }
}

/// An OffsetCommit request of a simple consumer.
pub(super) fn commit_request<'a>(
    group: &'a str,
    topic: &'a str,
    partitions: Vec<OffsetCommitRequestPartition<'a>>,
) -> OffsetCommitRequest<'a> {
    OffsetCommitRequest {
        group_id: group.into(),
        topics: vec![OffsetCommitRequestTopic {
            name: topic.into(),
            partitions,
            ..Default::default()
        }],
        ..Default::default()
    }
}
