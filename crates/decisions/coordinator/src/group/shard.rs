//! Group shard: all groups whose records are in one partition of `__consumer_offsets`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use chronik_metadata::MetadataImage;
use chronik_types::internal_topics::CONSUMER_OFFSETS;
use chronik_types::{ErrorCode, Monotonic, Offset, ProducerId, TopicPartition};

use super::call::Call;
use super::classic::{self, ClassicGroup};
use super::deadline::{self, Timer};
use super::late_offsets::AbortedProducers;
use super::load::LoadedRecords;
use super::record::{self, DecodedRecord};
use super::state::{Group, Groups};
use super::topic_history::TopicHistory;
use super::{Effects, GroupAction, GroupCoordinatorConfig, GroupError, GroupId};
use crate::timers::Timers;
use crate::{
    AppendFailure, CallContext, Phase, Release, ReplayError, RequestId, Response, Shard,
    TopicChanges, mutations,
};

/// All groups whose records are in one partition of `__consumer_offsets`.
///
/// **Invariants** (asserted by [`Shard::check`])
/// - Only an active shard has timers and waiting requests.
/// - Each group has an expiry timer. All other timers belong to the type of a group.
#[derive(Debug)]
pub struct GroupShard {
    pub(super) config: GroupCoordinatorConfig,
    phase: Phase,
    /// During the load, only the groups with offsets, and without their types.
    pub(super) groups: Groups,
    loaded: LoadedRecords,
    /// The groups with an offset commit in the open transaction of each producer. Can contain groups whose
    /// commits were removed since.
    pub(super) transactions: BTreeMap<ProducerId, BTreeSet<GroupId>>,
    pub(super) aborted_producers: AbortedProducers,
    topics: TopicHistory,
    timers: Timers<Timer>,
}

impl Shard for GroupShard {
    type Config = GroupCoordinatorConfig;
    type Action = GroupAction;

    const TOPIC: &'static str = CONSUMER_OFFSETS;
    const LIMIT_KEY: &'static str = "group.max.count";

    fn new(config: GroupCoordinatorConfig) -> Self {
        Self {
            config,
            phase: Phase::Loading,
            groups: Groups::default(),
            loaded: LoadedRecords::default(),
            transactions: BTreeMap::new(),
            aborted_producers: AbortedProducers::default(),
            topics: TopicHistory::default(),
            timers: Timers::default(),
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
        match record::decode(offset, key, value)? {
            DecodedRecord::Group { group, .. } if producer.is_some() => Err(
                ReplayError::Inconsistent(format!("group {group} was written in a transaction")),
            ),
            DecodedRecord::Group { group, kind } => {
                self.loaded.replay(offset, group, kind, key, value);
                Ok(())
            }
            DecodedRecord::Offset { group: id, topic, partition, value } => {
                if let Some(producer) = producer {
                    self.transactions.entry(producer).or_default().insert(GroupId::clone(&id));
                }
                let groups = self.groups.committed_mut();
                let group = groups.entry(id).or_insert_with_key(|id| Group::simple(id.clone()));
                group.offsets.replay(topic, partition, producer, value);
                if group.offsets.is_empty() {
                    let id = GroupId::clone(&group.id);
                    groups.remove(&id);
                }
                Ok(())
            }
        }
    }

    fn end_transaction(&mut self, producer: ProducerId, is_committed: bool) {
        self.aborted_producers.end_transaction(producer, is_committed);
        let groups = self.groups.committed_mut();
        for id in self.transactions.remove(&producer).unwrap_or_default() {
            let Some(group) = groups.get_mut(&id) else { continue };
            group.offsets.end_transaction(producer, is_committed);
            // In an active shard the expiry timer removes the group.
            if self.phase == Phase::Loading && group.offsets.is_empty() {
                groups.remove(&id);
            }
        }
    }

    fn end_replay(&mut self) -> Result<(), (Offset, ReplayError)> {
        std::mem::take(&mut self.loaded).build(self.groups.committed_mut())
    }

    fn activate(&mut self, ctx: CallContext<'_>) -> Effects {
        assert_eq!(self.phase, Phase::Loading, "a shard is loaded once");
        assert!(self.loaded.is_empty(), "the replay has ended");
        self.phase = Phase::Active;
        self.topics = TopicHistory::starting_at(ctx.image.last_batch());
        self.call(ctx, |call, groups| {
            for group in groups.committed_mut().values_mut() {
                group.membership.activate(call);
                match group.leftovers {
                    Some(_) => call.timers.set(Timer::Expiry(group.id.clone()), call.now.monotonic),
                    None => call.schedule_expiry_check(&group.id),
                }
                call.timers.commit();
            }
            assert!(call.effects.records.is_empty(), "an activation cannot be reverted");
        })
    }

    fn on_topics_changed(&mut self, _: CallContext<'_>, changes: &TopicChanges) -> Effects {
        self.topics.add(changes);
        Effects::default()
    }

    fn next_deadline(&self) -> Option<Monotonic> {
        self.timers.next_deadline()
    }

    fn on_deadline(&mut self, ctx: CallContext<'_>) -> Effects {
        self.call(ctx, |call, groups| {
            if let Some(timer) = call.timers.pop_due(ctx.now.monotonic) {
                deadline::on_timer(call, groups, &timer);
            }
        })
    }

    fn append_failed(
        &mut self,
        ctx: CallContext<'_>,
        effects: Effects,
        failure: AppendFailure,
    ) -> Effects {
        self.continue_call(ctx, |call, groups| {
            call.effects = effects.into_failed(failure);
            for (id, discarded) in call.rollback(groups) {
                let restored = groups.get_mut_untracked(&id).and_then(Group::get_mut);
                classic::after_undo(
                    call,
                    restored,
                    discarded.as_ref().and_then(Group::get),
                    failure,
                );
            }
        })
    }

    fn resign(&mut self) -> Effects {
        let mut effects = Effects::default();
        let classic = self.groups.values().filter_map(Group::get::<ClassicGroup>);
        for member in classic.flat_map(ClassicGroup::members) {
            member.reject_waiting(&mut effects, ErrorCode::NotCoordinator);
        }
        *self = Self { phase: Phase::Resigned, ..Self::new(self.config.clone()) };
        effects
    }

    fn check(&self) {
        self.timers.check();
        if self.phase != Phase::Active {
            assert_eq!(self.timers.next_deadline(), None, "only an active shard has timers");
            return;
        }
        let mut expected = 0;
        for (id, group) in self.groups.iter() {
            assert_eq!(*id, group.id);
            group.offsets.check();
            for producer in group.offsets.producers() {
                let groups = self.transactions.get(&producer);
                assert!(groups.is_some_and(|groups| groups.contains(id)), "{producer} is known");
            }
            assert!(self.timers.get(&Timer::Expiry(id.clone())).is_some(), "{id} can expire");
            expected += 1 + group.membership.check(&self.timers);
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
    /// The type and the state of each group, as in ListGroups. None during the load.
    pub fn states(&self) -> impl Iterator<Item = (super::GroupType, &'static str)> {
        let groups = self.groups.values().filter(|_| self.phase == Phase::Active);
        groups.map(|group| (group.membership.group_type(), group.membership.state_name()))
    }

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
        self.groups.commit();
        self.timers.commit();
        self.continue_call(ctx, decide)
    }

    /// Responds to a request with the result of `decide`, when the state that it shows is replicated. An error
    /// reverts all changes, so `decide` can fail at any step.
    pub(super) fn try_call<R: Response>(
        &mut self,
        ctx: CallContext<'_>,
        id: RequestId<R>,
        decide: impl FnOnce(&mut Call<'_>, &mut Groups) -> Result<R, GroupError>,
        error_response: impl FnOnce(GroupError) -> R,
    ) -> Effects {
        self.call(ctx, |call, groups| match decide(call, groups) {
            Ok(response) if call.shown_end.is_some_and(|end| end <= ctx.high_watermark) => {
                call.respond_immediately(id, response);
            }
            Ok(response) => {
                call.respond(id, response);
                if call.shown_end.is_some() && mutations::show_epoch_before_replicated() {
                    call.effects.release = Release::Immediately;
                }
            }
            Err(error) => {
                call.rollback(groups);
                call.effects = Effects { is_full: call.effects.is_full, ..Effects::default() };
                call.respond(id, error_response(error));
            }
        })
    }

    fn continue_call(
        &mut self,
        ctx: CallContext<'_>,
        decide: impl FnOnce(&mut Call<'_>, &mut Groups),
    ) -> Effects {
        let mut call = Call {
            now: ctx.now,
            image: ctx.image,
            log_end: ctx.log_end,
            config: &self.config,
            topics: &self.topics,
            timers: &mut self.timers,
            effects: Effects::default(),
            shown_end: None,
        };
        decide(&mut call, &mut self.groups);
        call.effects
    }
}
