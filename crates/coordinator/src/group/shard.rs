//! Group shard: all groups whose records are in one partition of `__consumer_offsets`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use chronik_metadata::MetadataImage;
use chronik_types::internal_topics::CONSUMER_OFFSETS;
use chronik_types::{ErrorCode, Monotonic, Offset, ProducerId, TopicPartition};

use super::call::Call;
use super::classic_group::{Group, GroupState};
use super::deadline::{self, Timer};
use super::record::{self, DecodedRecord};
use super::undo::{self, Undo};
use super::{Effects, GroupCoordinatorConfig, GroupId};
use crate::timers::Timers;
use crate::{AppendFailure, CallContext, Phase, ReplayError, Shard};

/// The groups of a shard.
pub(super) type Groups = BTreeMap<GroupId, Group>;

/// All groups whose records are in one partition of `__consumer_offsets`.
///
/// **Invariants** (asserted by [`GroupShard::check`])
/// - Only an active shard has timers and waiting requests.
/// - An active shard has exactly the timers in `expected_timers`.
#[derive(Debug)]
pub struct GroupShard {
    pub(super) config: GroupCoordinatorConfig,
    phase: Phase,
    pub(super) groups: Groups,
    /// The groups with an offset commit in the open transaction of each producer. Can contain groups whose
    /// commits were removed since.
    pub(super) transactions: BTreeMap<ProducerId, BTreeSet<GroupId>>,
    timers: Timers<Timer>,
    /// The changes to revert if the append of the last call fails.
    undo: Vec<Undo>,
}

impl Shard for GroupShard {
    type Config = GroupCoordinatorConfig;
    type Action = super::GroupAction;

    const TOPIC: &'static str = CONSUMER_OFFSETS;
    const LIMIT_KEY: &'static str = "group.max.count";

    fn new(config: GroupCoordinatorConfig) -> Self {
        Self {
            config,
            phase: Phase::Loading,
            groups: BTreeMap::new(),
            transactions: BTreeMap::new(),
            timers: Timers::default(),
            undo: Vec::new(),
        }
    }

    fn phase(&self) -> Phase {
        self.phase
    }

    fn replay(
        &mut self,
        offset: Offset,
        producer: Option<ProducerId>,
        key: &[u8],
        value: Option<&Bytes>,
    ) -> Result<(), ReplayError> {
        assert_eq!(self.phase, Phase::Loading, "an active shard applies its own records");
        let record = record::decode(offset, key, value)?;
        let id = GroupId::clone(record.group());
        if let Some(producer) = producer {
            if matches!(record, DecodedRecord::Group { .. }) {
                let error = format!("group {id} was written in a transaction");
                return Err(ReplayError::Inconsistent(error));
            }
            self.transactions.entry(producer).or_default().insert(GroupId::clone(&id));
        }
        self.loading_group(&id).replay(producer, record);
        self.drop_if_deleted(&id);
        Ok(())
    }

    fn end_transaction(&mut self, producer: ProducerId, is_committed: bool) {
        for id in self.transactions.remove(&producer).unwrap_or_default() {
            if let Some(group) = self.groups.get_mut(&id) {
                group.offsets.end_transaction(producer, is_committed);
            }
            // In an active shard the expiry timer removes the group.
            if self.phase == Phase::Loading {
                self.drop_if_deleted(&id);
            }
        }
    }

    fn activate(&mut self, ctx: CallContext<'_>) -> Effects {
        assert_eq!(self.phase, Phase::Loading, "a shard is loaded once");
        self.phase = Phase::Active;
        self.call(ctx, |call, groups| {
            for group in groups.values_mut() {
                call.activate(group);
            }
        })
    }

    fn next_deadline(&self) -> Option<Monotonic> {
        self.timers.next_deadline()
    }

    fn on_deadline(&mut self, ctx: CallContext<'_>) -> Effects {
        let Some(timer) = self.timers.pop_due(ctx.now.monotonic) else { return Effects::default() };
        self.call(ctx, |call, groups| deadline::on_timer(call, groups, timer))
    }

    fn append_failed(
        &mut self,
        ctx: CallContext<'_>,
        effects: Effects,
        failure: AppendFailure,
    ) -> Effects {
        let undo = std::mem::take(&mut self.undo);
        self.call(ctx, |call, groups| undo::append_failed(call, groups, undo, effects, failure))
    }

    fn resign(&mut self) -> Effects {
        let mut effects = Effects::default();
        for member in self.groups.values().flat_map(Group::members) {
            member.reject_waiting(&mut effects, ErrorCode::NotCoordinator);
        }
        self.phase = Phase::Resigned;
        self.groups.clear();
        self.transactions.clear();
        self.timers.clear();
        self.undo.clear();
        effects
    }

    fn check(&self) {
        self.timers.check();
        if self.phase != Phase::Active {
            assert_eq!(self.timers.next_deadline(), None, "only an active shard has timers");
            return;
        }
        let mut expected = 0;
        for (id, group) in &self.groups {
            assert_eq!(*id, group.id);
            group.check();
            for producer in group.offsets.producers() {
                let groups = self.transactions.get(&producer);
                assert!(groups.is_some_and(|groups| groups.contains(id)), "{producer} is known");
            }
            for timer in expected_timers(group) {
                assert!(self.timers.get(&timer).is_some(), "{timer:?} is not set");
                expected += 1;
            }
        }
        assert_eq!(self.timers.len(), expected, "no other timer is set");
    }
}

/// The offset at which a group continues to read a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupPosition {
    /// The group.
    pub group: Arc<str>,
    /// The name of the topic.
    pub topic: Arc<str>,
    /// The partition.
    pub tp: TopicPartition,
    /// The committed offset.
    pub offset: Offset,
}

impl GroupShard {
    /// The committed offsets in the topics of `image`, by group, topic and partition. None during the load.
    pub fn positions(&self, image: &MetadataImage) -> Vec<GroupPosition> {
        let mut positions = Vec::new();
        for group in self.groups.values().filter(|_| self.phase == Phase::Active) {
            for (topic, offsets) in group.offsets.topics() {
                let Some(topic_id) = image.topic_named(topic).map(|topic| topic.id) else {
                    continue;
                };
                let valid = offsets
                    .iter()
                    .filter(|(_, one)| one.offset >= 0 && one.is_valid(Some(topic_id)));
                positions.extend(valid.map(|(partition, committed)| GroupPosition {
                    group: Arc::clone(&group.id),
                    topic: Arc::clone(topic),
                    tp: TopicPartition { topic_id, partition: *partition },
                    offset: Offset(committed.offset),
                }));
            }
        }
        positions
    }

    /// Runs `decide` on the groups. Returns the effects of the call.
    pub(super) fn call(
        &mut self,
        ctx: CallContext<'_>,
        decide: impl FnOnce(&mut Call<'_>, &mut Groups),
    ) -> Effects {
        self.undo.clear();
        self.timers.commit();
        let mut call = Call {
            now: ctx.now,
            image: ctx.image,
            log_end: ctx.log_end,
            config: &self.config,
            timers: &mut self.timers,
            undo: &mut self.undo,
            effects: Effects::default(),
        };
        decide(&mut call, &mut self.groups);
        call.effects
    }

    fn loading_group(&mut self, id: &GroupId) -> &mut Group {
        self.groups.entry(GroupId::clone(id)).or_insert_with_key(|id| Group::new(id.clone(), None))
    }

    fn drop_if_deleted(&mut self, id: &str) {
        let is_deleted = |group: &Group| group.stored.is_none() && group.offsets.is_empty();
        if self.groups.get(id).is_some_and(is_deleted) {
            self.groups.remove(id);
        }
    }
}

/// The timers of a group: its expiry, the current phase of a rebalance, and the sessions of members
/// and of pending member IDs.
fn expected_timers(group: &Group) -> Vec<Timer> {
    let session = |member: &super::MemberId| Timer::Session(group.id.clone(), member.clone());
    let members = group.members().filter(|member| member.needs_session_timer());
    let mut timers: Vec<_> = members.map(|member| session(&member.id)).collect();
    timers.extend(group.pending_members.iter().map(session));
    if matches!(group.state(), GroupState::PreparingRebalance(_)) {
        timers.push(Timer::Join(group.id.clone()));
    }
    if !group.unsynced.is_empty() {
        timers.push(Timer::Sync(group.id.clone()));
    }
    timers.push(Timer::Expiry(group.id.clone()));
    timers
}
