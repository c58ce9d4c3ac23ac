//! The modern group as a group type: its rules for offsets, its timers and its deletion.

use chronik_types::{ErrorCode, Timestamp};

use super::{Member, MemberState, ModernGroup, Protocol};
use crate::group::call::Call;
use crate::group::deadline::Timer;
use crate::group::group_type::{Commit, Membership};
use crate::group::rebalance_report::RebalanceCause;
use crate::group::record::encode_key;
use crate::group::{GroupId, GroupType, MemberId};
use crate::timers::Timers;
use crate::{Record, mutations};

/// From this version on, OffsetCommit has member epochs.
const MEMBER_EPOCH_FROM: i16 = 9;
/// From this version on, the clients of TxnOffsetCommit know STALE_MEMBER_EPOCH.
const STALE_EPOCH_IN_TRANSACTIONS_FROM: i16 = 6;

impl<P: Protocol> Membership for ModernGroup<P> {
    fn group_type(&self) -> GroupType {
        P::TYPE
    }

    fn protocol_type(&self) -> &str {
        P::TYPE.name()
    }

    fn state_name(&self) -> &'static str {
        if self.is_empty() {
            return "Empty";
        }
        match P::state_name(self) {
            Some(name) => name,
            None if self.target_epoch < self.epoch => "Assigning",
            None if self.unreconciled() == 0 => "Stable",
            None => "Reconciling",
        }
    }

    fn epoch(&self) -> i32 {
        self.epoch
    }

    fn is_empty(&self) -> bool {
        self.member_count() == 0
    }

    /// The position of a share group is not among its offsets, so only a request deletes it.
    fn can_expire(&self) -> bool {
        self.is_empty() && P::TYPE != GroupType::Share
    }

    fn is_subscribed_to(&self, topic: &str) -> bool {
        !self.is_empty() && self.own.is_subscribed_to(topic)
    }

    /// Kafka counts from the commit even in an empty group, so that a short stop of all members can remove the
    /// offsets of idle partitions.
    fn retention_start(&self, committed_at: Timestamp) -> Option<Timestamp> {
        Some(self.empty_since.map_or(committed_at, |since| since.max(committed_at)))
    }

    fn validate_commit(&self, call: &mut Call<'_>, commit: Commit<'_>) -> Result<(), ErrorCode> {
        // This rejects share groups, which have no offsets.
        self.validate_offset_delete()?;

        let Commit { request, is_transactional, version } = commit;
        let epoch = request.generation_id_or_member_epoch;
        if epoch < 0 && self.is_empty() {
            return Ok(());
        }
        // Old transactional producers do not send a member ID.
        let is_anonymous = request.member_id.is_empty() && request.group_instance_id.is_none();
        if epoch == -1 && is_anonymous && is_transactional {
            return Ok(());
        }

        let member = self.member(&request.member_id).ok_or(ErrorCode::UnknownMemberId)?;
        if !is_transactional && version < MEMBER_EPOCH_FROM && !member.uses_classic_protocol() {
            return Err(ErrorCode::UnsupportedVersion);
        }

        // A commit can cross a change of the epoch, which does not affect the partitions that stay (KIP-1251).
        let is_accepted = epoch == member.current.epoch
            || (epoch < member.current.epoch && self.has_owned_all(call, member, commit));
        if is_accepted {
            Ok(())
        } else if is_transactional && version < STALE_EPOCH_IN_TRANSACTIONS_FROM {
            Err(ErrorCode::IllegalGeneration)
        } else {
            Err(stale_epoch(member))
        }
    }

    fn validate_fetch(&self, member: Option<&str>, epoch: i32) -> Result<(), ErrorCode> {
        if (member.is_none() && epoch < 0) || P::TYPE == GroupType::Share {
            return Ok(());
        }
        let member = member.and_then(|id| self.member(id)).ok_or(ErrorCode::UnknownMemberId)?;
        if epoch == member.current.epoch { Ok(()) } else { Err(stale_epoch(member)) }
    }

    fn validate_offset_delete(&self) -> Result<(), ErrorCode> {
        if P::TYPE == GroupType::Share { Err(ErrorCode::GroupIdNotFound) } else { Ok(()) }
    }

    fn validate_delete(&self) -> Result<(), ErrorCode> {
        if self.is_empty() { self.own.validate_delete() } else { Err(ErrorCode::NonEmptyGroup) }
    }

    fn activate(&mut self, call: &mut Call<'_>) {
        // The previous leader can have left records that are not replicated yet.
        self.log_end = call.log_end;
        self.start_timers(call);
        P::activate(self, call);
    }

    fn on_timer(&mut self, call: &mut Call<'_>, timer: &Timer) {
        if let Some((member, cause)) = self.expired(timer) {
            self.remove_members(call, &[member], cause);
        } else if matches!(timer, Timer::Protocol(_)) {
            P::on_timer(self, call);
        }
    }

    fn remove_all_members(&mut self, call: &mut Call<'_>, cause: RebalanceCause) {
        let members: Vec<_> = self.members().map(|member| member.id.clone()).collect();
        self.remove_members(call, &members, cause);
    }

    fn delete(&self, call: &mut Call<'_>) {
        let of_members = |kind| self.members().map(move |member| (kind, Some(member.id.clone())));
        let keys = of_members(P::KINDS.current)
            .chain(of_members(P::KINDS.target))
            .chain([(P::KINDS.target_epoch, None)])
            .chain(of_members(P::KINDS.member))
            .chain(self.own.own_keys())
            .chain([(P::TYPE.group_record(), None)]);
        for (kind, name) in keys {
            call.append(Record { key: encode_key(kind, &self.id, name.as_deref()), value: None });
        }

        for member in self.members() {
            call.end_session(&self.id, &member.id);
            call.timers.cancel(self.rebalance_timer(&member.id));
        }
        call.timers.cancel(self.protocol_timer());
    }

    fn check(&self, timers: &Timers<Timer>) -> usize {
        assert!(self.is_stored, "a group of this type has a record");
        assert!(self.target_epoch <= self.epoch, "the target is not ahead of the group");

        let is_set = |timer: Timer| timers.get(&timer).is_some();
        let mut reconciled = 0;
        let mut static_members = 0;
        let mut count = usize::from(is_set(self.protocol_timer()));
        for member in self.members() {
            assert!(member.current.epoch <= self.target_epoch, "{member:?} is ahead of the target");
            assert!(is_set(Timer::Session(self.id.clone(), member.id.clone())), "{member:?}");
            let has_deadline = is_set(self.rebalance_timer(&member.id));
            let must_revoke = member.current.state == MemberState::Unrevoked;
            assert!(has_deadline == must_revoke || member.uses_classic_protocol(), "{member:?}");
            count += 1 + usize::from(has_deadline);
            reconciled += usize::from(member.is_reconciled_to(self.target_epoch));
            if let Some(instance) = &member.metadata.instance {
                assert_eq!(self.static_members.get(instance), Some(&member.id));
                static_members += 1;
            }
        }

        assert_eq!((self.reconciled, self.static_members.len()), (reconciled, static_members));
        P::check(self);
        count
    }

    #[cfg(test)]
    fn stored_text(&self) -> String {
        let group = self.own.encode_group(self.epoch, self.metadata_hash);
        let members: Vec<_> = self.members().collect();
        let keys = self.own.own_keys();
        let subscribed = self.own.stored_text();
        format!(
            "{} {:?} {group:?} {} {members:?} {keys:?} {subscribed}",
            self.id,
            P::TYPE,
            self.target_epoch
        )
    }

    fn clone_box(&self) -> Box<dyn Membership> {
        Box::new(self.clone())
    }
}

impl<P: Protocol> ModernGroup<P> {
    /// The timer for [`Protocol::on_timer`].
    pub fn protocol_timer(&self) -> Timer {
        Timer::Protocol(GroupId::clone(&self.id))
    }

    /// The member that a timer removes, and the reason.
    pub fn expired(&self, timer: &Timer) -> Option<(MemberId, RebalanceCause)> {
        let (id, cause): (_, fn(String) -> RebalanceCause) = match timer {
            Timer::Session(_, id) => (id, RebalanceCause::SessionExpired),
            Timer::Rebalance(_, id) => (id, RebalanceCause::RebalanceTimeout),
            _ => return None,
        };
        Some((MemberId::clone(id), cause(self.member(id)?.name())))
    }

    /// Whether the member has owned each partition of a commit since the epoch in that commit.
    /// Topics that do not exist are ignored.
    fn has_owned_all(&self, call: &Call<'_>, member: &Member<P>, commit: Commit<'_>) -> bool {
        let epoch = commit.request.generation_id_or_member_epoch;
        commit.request.topics.iter().all(|offsets| {
            let Some(topic) = call.image.topic_named(&offsets.name) else { return true };
            offsets.partitions.iter().all(|offset| {
                let since = self.own.assignment_epoch(member, topic, offset.partition_index);
                since.is_some_and(|since| since <= epoch)
                    || mutations::accept_commit_for_moved_partition()
            })
        })
    }
}

fn stale_epoch<P: Protocol>(member: &Member<P>) -> ErrorCode {
    match member.uses_classic_protocol() {
        true => ErrorCode::IllegalGeneration,
        false => ErrorCode::StaleMemberEpoch,
    }
}
