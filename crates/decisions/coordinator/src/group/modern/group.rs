//! State of a modern group, and the changes of it. Each change appends its records and adjusts the timers.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_config_keys::{GroupConfig, MembershipConfig};
use chronik_types::{Offset, Timestamp};

use super::record::encode_target_epoch;
use super::{Current, Member, MemberMetadata, MemberState, Protocol};
use crate::group::call::Call;
use crate::group::deadline::Timer;
use crate::group::rebalance_report::{RebalanceCause, StartedRebalance};
use crate::group::record::{duration, encode_key};
use crate::group::{GroupAction, GroupId, GroupType, InstanceId, MemberId};
use crate::persistent_map::PersistentMap;
use crate::{Record, mutations};

/// The group epoch and the target epoch of a new group.
pub(super) const FIRST_EPOCH: i32 = 1;

/// A consumer, share or streams group. Cloning is O(1).
#[derive(Clone, Debug)]
pub(in crate::group) struct ModernGroup<P: Protocol> {
    pub id: GroupId,
    /// The state of the group type.
    pub own: P,
    pub(super) epoch: i32,
    /// The hash of the subscribed topics at `epoch`.
    pub(super) metadata_hash: i64,
    pub(super) target_epoch: i32,
    /// The time when the target was computed; `None` if the next one need not wait.
    pub(super) target_time: Option<Timestamp>,
    /// The time when the last member left. It is stored as the time of the empty target.
    pub(super) empty_since: Option<Timestamp>,
    members: PersistentMap<MemberId, Arc<Member<P>>>,
    /// Derived from `members`.
    pub(super) static_members: PersistentMap<InstanceId, MemberId>,
    /// The number of members that have reached the target.
    pub(super) reconciled: usize,
    /// The rebalance since the group was last stable, for its report.
    rebalance: Option<Arc<StartedRebalance>>,
    /// Whether the log has the group record.
    pub(super) is_stored: bool,
    /// The offset after the last record of the group, except committed offsets.
    pub(super) log_end: Offset,
}

impl<P: Protocol> ModernGroup<P> {
    /// An empty group that continues with the epoch of its previous type. It has no records yet.
    pub fn new(id: GroupId, epoch: i32) -> Self {
        let epoch = epoch.max(FIRST_EPOCH);
        Self {
            id,
            own: P::default(),
            epoch,
            metadata_hash: 0,
            target_epoch: epoch,
            target_time: None,
            empty_since: None,
            members: PersistentMap::default(),
            static_members: PersistentMap::default(),
            reconciled: 0,
            rebalance: None,
            is_stored: false,
            log_end: Offset::ZERO,
        }
    }

    /// The settings of this group type.
    pub fn settings(config: &GroupConfig) -> MembershipConfig {
        match P::TYPE {
            GroupType::Classic | GroupType::Consumer => config.consumer(),
            GroupType::Share => config.share(),
            GroupType::Streams => config.streams(),
        }
    }

    pub fn group_epoch(&self) -> i32 {
        self.epoch
    }

    pub fn target_epoch(&self) -> i32 {
        self.target_epoch
    }

    pub fn metadata_hash(&self) -> i64 {
        self.metadata_hash
    }

    /// The members, ordered by ID.
    pub fn members(&self) -> impl Iterator<Item = &Arc<Member<P>>> {
        self.members.values()
    }

    pub fn member_count(&self) -> usize {
        self.members.len()
    }

    pub fn member(&self, id: &str) -> Option<&Arc<Member<P>>> {
        self.members.get(id)
    }

    pub fn static_member(&self, instance: &str) -> Option<&Arc<Member<P>>> {
        self.member(self.static_members.get(instance)?)
    }

    /// The number of members that have not reached the target.
    pub fn unreconciled(&self) -> usize {
        self.members.len() - self.reconciled
    }

    /// Stores what a member has reported, if it has changed, and adds the member if it is new. Returns the member.
    pub fn set_metadata(
        &mut self,
        call: &mut Call<'_>,
        member: &Member<P>,
        mut metadata: MemberMetadata<P::Subscription>,
    ) -> Arc<Member<P>> {
        let stored = self.member(&member.id);
        if let Some(stored) = stored.filter(|stored| *stored.metadata == metadata) {
            return Arc::clone(stored);
        }

        self.own.intern(&mut metadata.subscription);
        let stored = stored.map_or(member, |stored| &**stored);
        let was_classic = stored.uses_classic_protocol();
        let member = Member { metadata: Arc::new(metadata), ..stored.clone() };

        self.store_metadata(call, &member);
        if was_classic {
            self.update_rebalance_timer(call, &member);
        }
        self.insert(member)
    }

    /// Increments the group epoch if there is a `cause`, or if the subscribed topics have changed.
    pub fn advance_epoch(&mut self, call: &mut Call<'_>, cause: Option<RebalanceCause>) {
        let hash = P::refresh(self, call);
        let cause = match cause {
            Some(cause) => cause,
            None if hash != self.metadata_hash => RebalanceCause::TopicsChanged,
            None => {
                // A new group needs its record even without a new epoch.
                if !self.is_stored {
                    self.store_group(call);
                }
                return;
            }
        };

        self.epoch = self.epoch.saturating_add(1);
        self.metadata_hash = hash;
        if let Some(started) = &mut self.rebalance {
            Arc::make_mut(started).add_cause(cause);
        } else {
            self.rebalance = Some(Arc::new(StartedRebalance::new(call.now.monotonic, cause)));
        }
        self.store_group(call);
    }

    /// Appends the group record, for example after a change of what [`Protocol::encode_group`] adds to it.
    pub fn store_group(&mut self, call: &mut Call<'_>) {
        let value = self.own.encode_group(self.epoch, self.metadata_hash);
        self.append(call, P::TYPE.group_record(), None, Some(value));

        // Without a record of the target epoch, a load assumes the first epoch.
        let is_new = !std::mem::replace(&mut self.is_stored, true);
        if is_new && self.target_epoch != FIRST_EPOCH {
            self.store_target_epoch(call);
        }
    }

    /// Whether the target is outdated, and old enough for a new one. One computation then serves all changes
    /// of the interval.
    pub fn is_target_due(&self, call: &Call<'_>, interval: Duration) -> bool {
        let is_recent = |time| {
            // A time in the future comes from another clock.
            let age = u128::try_from(call.now.wall.millis_since(time));
            age.is_ok_and(|age| age < interval.as_millis()) || mutations::skip_delayed_assignment()
        };
        self.target_epoch < self.epoch && !self.target_time.is_some_and(is_recent)
    }

    /// Sets the target of the group epoch: one value for each of [`Self::members`].
    pub fn set_targets(&mut self, call: &mut Call<'_>, targets: Vec<P::Target>) {
        assert_eq!(targets.len(), self.members.len(), "each member has a target");

        let pairs = self.members().zip(targets).filter(|(member, target)| member.target != *target);
        let changed = pairs.map(|(member, target)| Member { target, ..Member::clone(member) });
        for member in changed.collect::<Vec<_>>() {
            self.store_target(call, &member);
            self.insert(member);
        }

        if self.target_epoch < self.epoch {
            self.target_epoch = self.epoch;
            self.reconciled = 0;
        }
        self.target_time = (!self.members.is_empty()).then_some(call.now.wall);
        self.store_target_epoch(call);
        self.report_if_stable(call);
    }

    /// Stores the epoch and the assignment of a member, if they have changed. A member that must revoke
    /// something is removed after its rebalance timeout.
    pub fn set_current(&mut self, call: &mut Call<'_>, id: &str, current: Current<P::Assignment>) {
        let Some(stored) = self.member(id).filter(|stored| stored.current != current) else {
            return;
        };

        let member = Member { current, ..Member::clone(stored) };
        self.store_current(call, &member);
        if !member.uses_classic_protocol() {
            self.update_rebalance_timer(call, &member);
        }
        self.insert(member);
        self.report_if_stable(call);
    }

    /// Restarts the session of the member. The response waits only for the records of this group.
    pub fn finish_heartbeat(&self, call: &mut Call<'_>, id: &MemberId, session_timeout: Duration) {
        call.start_session(&self.id, id, session_timeout);
        call.shown_end = Some(self.log_end);
    }

    /// Removes members and increments the group epoch.
    pub fn remove_members(&mut self, call: &mut Call<'_>, ids: &[MemberId], cause: RebalanceCause) {
        for id in ids {
            self.remove_member(call, id);
        }

        // The report of an empty group names its last member, not the cause of an unfinished rebalance.
        if self.members.is_empty() {
            self.rebalance = None;
        }
        self.advance_epoch(call, Some(cause));

        if self.members.is_empty() {
            self.empty_since = Some(call.now.wall);
            self.set_targets(call, Vec::new());
            call.schedule_expiry_check(&self.id);
        }
    }

    /// Adds members with their assignments, and appends all records. `is_current` is whether their targets fit
    /// their subscriptions; otherwise the next heartbeat starts a rebalance.
    pub fn adopt(&mut self, call: &mut Call<'_>, members: Vec<Member<P>>, is_current: bool) {
        for member in &members {
            self.store_metadata(call, member);
            self.insert_interned(member.clone());
        }

        self.metadata_hash = if is_current { P::refresh(self, call) } else { 0 };
        self.is_stored = true;
        self.store_group(call);

        for member in &members {
            self.store_target(call, member);
        }
        self.store_target_epoch(call);

        for member in &members {
            self.store_current(call, member);
        }
        self.start_timers(call);
    }

    /// Appends a record of the group, or a tombstone. `name` is the second string of the key.
    pub fn append(
        &mut self,
        call: &mut Call<'_>,
        kind: i16,
        name: Option<&str>,
        value: Option<Bytes>,
    ) {
        call.append(Record { key: encode_key(kind, &self.id, name), value });
        self.log_end = call.next_offset();
    }

    /// The timer after which the member is removed if it has not taken its next step.
    pub fn rebalance_timer(&self, member: &MemberId) -> Timer {
        Timer::Rebalance(GroupId::clone(&self.id), MemberId::clone(member))
    }

    /// Starts the rebalance timeout of the member, or restarts it.
    pub fn start_rebalance_timer(&self, call: &mut Call<'_>, member: &Member<P>) {
        let at = call.now.monotonic.after(duration(member.metadata.rebalance_timeout_ms));
        call.timers.set(self.rebalance_timer(&member.id), at);
    }

    pub(super) fn update_rebalance_timer(&self, call: &mut Call<'_>, member: &Member<P>) {
        match member.current.state {
            MemberState::Unrevoked => self.start_rebalance_timer(call, member),
            _ => call.timers.cancel(self.rebalance_timer(&member.id)),
        }
    }

    /// Starts the sessions and rebalance timeouts of all members.
    pub(super) fn start_timers(&self, call: &mut Call<'_>) {
        if self.members.is_empty() {
            return;
        }

        let default = Self::settings(&call.group_config(&self.id)).session_timeout;
        for member in self.members() {
            let timeout = P::classic_session_timeout(&member.metadata.subscription);
            call.start_session(&self.id, &member.id, timeout.unwrap_or(default));
            self.update_rebalance_timer(call, member);
        }
    }

    /// Appends the record of what a member has reported.
    pub(super) fn store_metadata(&mut self, call: &mut Call<'_>, member: &Member<P>) {
        let value = P::encode_member(&member.metadata);
        self.append(call, P::KINDS.member, Some(&member.id), Some(value));
    }

    /// Appends the record of what a member is to own.
    pub(super) fn store_target(&mut self, call: &mut Call<'_>, member: &Member<P>) {
        let value = P::encode_target(&member.target);
        self.append(call, P::KINDS.target, Some(&member.id), Some(value));
    }

    /// Appends the record of a member's epoch and of what it owns.
    pub(super) fn store_current(&mut self, call: &mut Call<'_>, member: &Member<P>) {
        let value = P::encode_current(&member.current);
        self.append(call, P::KINDS.current, Some(&member.id), Some(value));
    }

    pub(super) fn store_target_epoch(&mut self, call: &mut Call<'_>) {
        let value = encode_target_epoch(self.target_epoch, self.target_time.or(self.empty_since));
        self.append(call, P::KINDS.target_epoch, None, Some(value));
    }

    /// Removes a member without a new epoch.
    pub(super) fn remove_member(&mut self, call: &mut Call<'_>, id: &MemberId) {
        let Some(member) = self.members.remove(id) else { return };
        self.update_derived(Some(&member), None);
        for kind in [P::KINDS.current, P::KINDS.target, P::KINDS.member] {
            self.append(call, kind, Some(id), None);
        }
        call.end_session(&self.id, id);
        call.timers.cancel(self.rebalance_timer(id));
    }

    pub(super) fn insert_interned(&mut self, mut member: Member<P>) {
        self.own.intern(&mut Arc::make_mut(&mut member.metadata).subscription);
        self.insert(member);
    }

    /// Adds or replaces a member in memory.
    pub(super) fn insert(&mut self, member: Member<P>) -> Arc<Member<P>> {
        let member = Arc::new(member);
        let before = self.members.insert(MemberId::clone(&member.id), Arc::clone(&member));
        self.update_derived(before.as_deref(), Some(&member));
        self.empty_since = None;
        member
    }

    fn update_derived(&mut self, before: Option<&Member<P>>, after: Option<&Member<P>>) {
        let count = |member: Option<&Member<P>>| {
            usize::from(member.is_some_and(|member| member.is_reconciled_to(self.target_epoch)))
        };
        self.reconciled = self.reconciled + count(after) - count(before);

        let instance = |member: Option<&Member<P>>| member?.metadata.instance.clone();
        let old = instance(before);
        let new = instance(after);
        if old != new {
            if let Some(old) = old {
                self.static_members.remove(&old);
            }
            if let Some((new, member)) = new.zip(after) {
                self.static_members.insert(new, MemberId::clone(&member.id));
            }
        }

        self.own.on_member_changed(before, after);
    }

    fn report_if_stable(&mut self, call: &mut Call<'_>) {
        if self.target_epoch == self.epoch
            && self.unreconciled() == 0
            && let Some(started) = self.rebalance.take()
        {
            let report =
                started.complete(&self.id, P::TYPE, self.members.len(), call.now.monotonic);
            call.effects.act(GroupAction::Report(report));
        }
    }
}
