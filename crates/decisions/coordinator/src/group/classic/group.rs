//! Classic group: its members and the state of its rebalance.
//!
//! ```text
//!            first join              delay or all joined
//!   Empty ---------------> Preparing ------------------> Completing
//!     ^                    ^   |  ^                          | leader's SyncGroup
//!     |   no member joined |   |  | join, leave, expiry      v
//!     +--------------------|---+  +----------------------- Stable
//!                          +--- (also from Completing)
//! ```
//!
//! **Invariants** (asserted by `check_members`)
//! - Empty has no members. Completing and Stable have members, a group leader and a protocol that all
//!   members support.
//! - A JoinGroup waits only in Preparing, a SyncGroup only in Completing.
//! - `joining`, `supported_protocols` and `static_members` are derived from `members`.
//!
//! **Not here:** timers and responses (`call.rs`).

mod check;
mod subscriptions;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_types::{ErrorCode, Timestamp};

use super::member::{JoinParameters, Member};
use super::record::StoredGroup;
use crate::group::modern::TopicNames;
use crate::group::rebalance_report::StartedRebalance;
use crate::group::{GroupId, InstanceId, MemberId};
use crate::persistent_map::PersistentMap;

/// The protocol type of consumers. The coordinator can decode only the metadata of this type.
pub(in crate::group) const CONSUMER_PROTOCOL_TYPE: &str = "consumer";

/// The state of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::group) enum GroupState {
    /// No members. The group can have offsets and pending member IDs.
    Empty,
    /// The join phase: members join or rejoin.
    PreparingRebalance(JoinPhase),
    /// The sync phase: the group leader computes the assignment.
    CompletingRebalance,
    /// All members have an assignment and can request it.
    Stable,
}

/// The condition that completes a join phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::group) enum JoinPhase {
    /// The initial rebalance delay of an empty group. New members extend it.
    InitialDelay {
        /// The length of the current part of the delay.
        delay: Duration,
        /// The part of the rebalance timeout that remains for extensions.
        remaining: Duration,
        /// Whether a member has joined during the current part.
        has_new_members: bool,
    },
    /// All members have joined, or the rebalance timeout has passed.
    AllMembers,
}

impl GroupState {
    /// The name of the state in DescribeGroups and ListGroups.
    pub(in crate::group) fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::PreparingRebalance(_) => "PreparingRebalance",
            Self::CompletingRebalance => "CompletingRebalance",
            Self::Stable => "Stable",
        }
    }
}

/// A classic group. Cloning is O(1).
#[derive(Clone, Debug)]
pub(in crate::group) struct ClassicGroup {
    pub(in crate::group) id: GroupId,
    /// Whether the log has a record of the group.
    pub(in crate::group) is_stored: bool,
    state: GroupState,
    /// The time when the group entered `state`; `None` if the log does not contain it.
    state_since: Option<Timestamp>,
    /// `None` for a simple group, which only commits offsets.
    pub(in crate::group) protocol_type: Option<Arc<str>>,
    /// The number of completed join phases. It never decreases.
    pub(in crate::group) generation: i32,
    /// The protocol of this generation; `None` in a group without members.
    pub(in crate::group) protocol: Option<Arc<str>>,
    pub(in crate::group) leader: Option<MemberId>,
    members: PersistentMap<MemberId, Arc<Member>>,
    static_members: PersistentMap<InstanceId, MemberId>,
    /// The number of members that support each protocol.
    supported_protocols: PersistentMap<Arc<str>, usize>,
    /// The number of members with a waiting JoinGroup.
    joining: usize,
    /// Member IDs that no JoinGroup has used yet (KIP-394).
    pub(in crate::group) pending_members: PersistentMap<MemberId, ()>,
    /// Members of this generation that have not sent SyncGroup.
    pub(in crate::group) unsynced: PersistentMap<MemberId, ()>,
    /// The rebalance since the last assignment, for its report.
    pub(in crate::group) rebalance: Option<Arc<StartedRebalance>>,
    /// The topics to which members subscribe; `None` if they are unknown.
    subscribed: Option<TopicNames>,
}

impl ClassicGroup {
    /// An empty group.
    pub(in crate::group) fn new(id: GroupId, now: Option<Timestamp>) -> Self {
        Self {
            id,
            is_stored: false,
            state: GroupState::Empty,
            state_since: now,
            protocol_type: None,
            generation: 0,
            protocol: None,
            leader: None,
            members: PersistentMap::default(),
            static_members: PersistentMap::default(),
            supported_protocols: PersistentMap::default(),
            joining: 0,
            pending_members: PersistentMap::default(),
            unsynced: PersistentMap::default(),
            rebalance: None,
            subscribed: None,
        }
    }

    pub(in crate::group) fn state(&self) -> GroupState {
        self.state
    }

    pub(in crate::group) fn state_since(&self) -> Option<Timestamp> {
        self.state_since
    }

    pub(in crate::group) fn transition_to(&mut self, state: GroupState, now: Timestamp) {
        self.state = state;
        self.state_since = Some(now);
    }

    /// Updates the current join phase.
    pub(in crate::group) fn set_join_phase(&mut self, phase: JoinPhase) {
        assert!(matches!(self.state, GroupState::PreparingRebalance(_)), "a join phase is running");
        self.state = GroupState::PreparingRebalance(phase);
    }

    pub(in crate::group) fn is_preparing(&self) -> bool {
        matches!(self.state, GroupState::PreparingRebalance(_))
    }

    pub(in crate::group) fn members(&self) -> impl Iterator<Item = &Member> {
        self.members.values().map(|member| &**member)
    }

    pub(in crate::group) fn member_count(&self) -> usize {
        self.members.len()
    }

    /// Whether the two groups are known to have the same members, because one is a clone of the other.
    pub(in crate::group) fn shares_members(&self, other: &Self) -> bool {
        self.members.is_shared_with(&other.members)
    }

    pub(in crate::group) fn member(&self, id: &str) -> Option<&Member> {
        self.members.get(id).map(|member| &**member)
    }

    pub(in crate::group) fn is_leader(&self, id: &str) -> bool {
        self.leader.as_deref() == Some(id)
    }

    pub(in crate::group) fn static_member(&self, instance: &str) -> Option<&MemberId> {
        self.static_members.get(instance)
    }

    pub(in crate::group) fn joining(&self) -> usize {
        self.joining
    }

    pub(in crate::group) fn has_all_joined(&self) -> bool {
        self.joining == self.members.len() && self.pending_members.is_empty()
    }

    /// The longest rebalance timeout of the members; zero without members.
    pub(in crate::group) fn rebalance_timeout(&self) -> Duration {
        self.members.values().map(|member| member.rebalance_timeout).max().unwrap_or_default()
    }

    /// The member with this ID, and with this instance ID if it is static.
    ///
    /// # Errors
    /// `FENCED_INSTANCE_ID` if another member has the instance ID, otherwise `UNKNOWN_MEMBER_ID`.
    pub(in crate::group) fn validate_member(
        &self,
        member_id: &str,
        instance: Option<&str>,
    ) -> Result<&Member, ErrorCode> {
        if let Some(instance) = instance {
            match self.static_members.get(instance) {
                None => return Err(ErrorCode::UnknownMemberId),
                Some(owner) if &**owner != member_id => return Err(ErrorCode::FencedInstanceId),
                Some(_) => {}
            }
        }
        self.member(member_id).ok_or(ErrorCode::UnknownMemberId)
    }

    /// Whether a member with these parameters supports a protocol of all other members.
    pub(in crate::group) fn supports(&self, parameters: &JoinParameters) -> bool {
        if self.members.is_empty() {
            return !parameters.protocol_type.is_empty() && !parameters.protocols.is_empty();
        }
        self.protocol_type.as_ref() == Some(&parameters.protocol_type)
            && parameters.protocols.iter().any(|(name, _)| self.is_candidate(name))
    }

    fn is_candidate(&self, protocol: &str) -> bool {
        self.supported_protocols.get(protocol) == Some(&self.members.len())
    }

    /// The protocol with the most votes, of the protocols that all members support. The lexicographically
    /// smallest protocol wins a tie.
    pub(in crate::group) fn elect_protocol(&self) -> Option<Arc<str>> {
        let mut votes: BTreeMap<&Arc<str>, usize> = BTreeMap::new();
        for member in self.members.values() {
            if let Some(protocol) = member.vote(|name| self.is_candidate(name)) {
                *votes.entry(protocol).or_default() += 1;
            }
        }
        let most = votes.values().copied().max()?;
        votes.into_iter().find(|(_, count)| *count == most).map(|(name, _)| Arc::clone(name))
    }

    /// Adds a new member. The first member becomes the group leader.
    pub(in crate::group) fn add(&mut self, member: Member, protocol_type: &Arc<str>) {
        assert!(!self.members.contains_key(&member.id), "the member is new");
        if self.members.is_empty() {
            self.protocol_type = Some(Arc::clone(protocol_type));
        }
        self.pending_members.remove(&member.id);
        if self.leader.is_none() {
            self.leader = Some(Arc::clone(&member.id));
        }
        self.insert(member);
    }

    /// Removes a member. The caller responds to its waiting request.
    pub(in crate::group) fn remove(&mut self, id: &str) -> Option<Arc<Member>> {
        let member = self.members.remove(id)?;
        self.remove_derived(&member);
        self.unsynced.remove(id);
        if self.is_leader(id) {
            self.leader = self.members.keys().next().cloned();
        }
        Some(member)
    }

    /// Changes a member and the state that is derived from it.
    pub(in crate::group) fn update(&mut self, id: &str, change: impl FnOnce(&mut Member)) {
        let Some(mut member) = self.member(id).cloned() else { return };
        self.remove_derived(&member);
        change(&mut member);
        self.insert(member);
    }

    /// Changes the member ID of the static member `old`. Returns the previous state of the member. The caller
    /// responds to its waiting request.
    pub(in crate::group) fn rename_member(
        &mut self,
        old: &str,
        new: &MemberId,
    ) -> Option<Arc<Member>> {
        let was_leader = self.is_leader(old);
        let was_unsynced = self.unsynced.contains_key(old);
        let before = self.remove(old)?;
        let after = Member { id: Arc::clone(new), waiting: None, ..Member::clone(&before) };
        self.insert(after);
        if was_leader || self.leader.is_none() {
            self.leader = Some(Arc::clone(new));
        }
        if was_unsynced {
            self.unsynced.insert(Arc::clone(new), ());
        }
        Some(before)
    }

    fn insert(&mut self, member: Member) {
        self.joining += usize::from(member.is_joining());
        if let Some(instance) = &member.instance {
            self.static_members.insert(Arc::clone(instance), Arc::clone(&member.id));
        }
        for (protocol, _) in &member.protocols {
            self.supported_protocols.increment(protocol);
        }
        self.members.insert(Arc::clone(&member.id), Arc::new(member));
    }

    fn remove_derived(&mut self, member: &Member) {
        self.joining -= usize::from(member.is_joining());
        if let Some(instance) = &member.instance {
            self.static_members.remove(instance);
        }
        for (protocol, _) in &member.protocols {
            self.supported_protocols.decrement(protocol);
        }
    }

    /// Replaces the group leader if it has not joined. Returns `false` if no member has joined.
    pub(in crate::group) fn elect_joined_leader(&mut self) -> bool {
        let has_joined = |id: &MemberId| self.member(id).is_some_and(Member::is_joining);
        if self.leader.as_ref().is_some_and(has_joined) {
            return true;
        }
        let joined = self.members.values().find(|member| member.is_joining());
        match joined.map(|member| Arc::clone(&member.id)) {
            Some(id) => {
                self.leader = Some(id);
                true
            }
            None => false,
        }
    }

    /// Completes the join phase with a new generation, or with an empty group.
    pub(in crate::group) fn start_generation(&mut self, now: Timestamp) {
        self.generation = self.generation.checked_add(1).unwrap_or(1);
        self.unsynced = PersistentMap::default();
        if self.members.is_empty() {
            self.protocol = None;
            self.transition_to(GroupState::Empty, now);
        } else {
            self.protocol = self.elect_protocol();
            assert!(self.protocol.is_some(), "all members support a common protocol");
            self.unsynced = self.members.keys().map(|id| (Arc::clone(id), ())).collect();
            self.transition_to(GroupState::CompletingRebalance, now);
        }
        // Keep the previous assignments until the next SyncGroup of the leader, for DescribeGroups.
        self.update_subscriptions();
    }

    /// Sets the assignment of a member.
    pub(in crate::group) fn set_assignment(&mut self, member: &str, assignment: Bytes) {
        if let Some(member) = self.members.get_mut(member) {
            Arc::make_mut(member).assignment = assignment;
        }
    }

    /// Removes the assignments of all members.
    pub(in crate::group) fn clear_assignments(&mut self) {
        for id in self.members.clone().keys() {
            self.set_assignment(id, Bytes::new());
        }
    }

    /// Gives a new group the members and the generation of a record.
    pub(in crate::group) fn restore(&mut self, stored: StoredGroup) {
        self.generation = stored.generation;
        self.protocol_type = stored.protocol_type;
        self.protocol = stored.protocol;
        self.state_since = stored.state_since;
        self.leader = stored.leader;
        stored.members.into_iter().for_each(|member| self.insert(member));
        self.state = if self.members.is_empty() { GroupState::Empty } else { GroupState::Stable };
        self.update_subscriptions();
    }

    /// Makes the first member the group leader, unless another member is.
    pub(in crate::group) fn ensure_leader(&mut self) {
        let leader = self.leader.take().filter(|leader| self.members.contains_key(leader));
        self.leader = leader.or_else(|| self.members.keys().next().cloned());
    }
}
