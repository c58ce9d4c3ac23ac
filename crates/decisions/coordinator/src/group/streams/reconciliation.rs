//! Reconciliation: the steps of a member towards its target, and the index of the members that hold each task.

use std::sync::Arc;

use super::tasks::{Role, Task, TaskId, Tasks};
use super::{Member, StreamsGroup};
use crate::group::MemberId;
use crate::group::call::Call;
use crate::group::modern::{Current, MemberState};
use crate::persistent_map::PersistentMap;

/// The tasks that a member holds. A task that changes from active to standby is in both sets.
#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::group) struct Ownership {
    pub(super) assigned: Tasks,
    pub(super) revoking: Tasks,
}

impl Ownership {
    fn iter(&self) -> impl Iterator<Item = &Task> {
        self.assigned.iter().chain(self.revoking.iter())
    }
}

/// The members that hold each task, sorted.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Holders(PersistentMap<TaskId, Arc<[(MemberId, Role)]>>);

impl Holders {
    pub(super) fn replace(&mut self, before: Option<&Member>, after: Option<&Member>) {
        if before.zip(after).is_some_and(|(a, b)| a.current.assignment == b.current.assignment) {
            return;
        }

        if let Some(Member { id, current, .. }) = before {
            for task in current.assignment.iter() {
                self.change(&task.id, |holders| holders.retain(|(holder, _)| holder != id));
            }
        }
        if let Some(Member { id, current, .. }) = after {
            for task in current.assignment.iter() {
                self.change(&task.id, |holders| holders.push((MemberId::clone(id), task.role)));
            }
        }
    }

    fn of(&self, task: &TaskId) -> &[(MemberId, Role)] {
        self.0.get(task).map_or(&[], |holders| holders)
    }

    fn change(&mut self, task: &TaskId, change: impl FnOnce(&mut Vec<(MemberId, Role)>)) {
        let mut holders = self.of(task).to_vec();
        change(&mut holders);
        holders.sort_unstable();
        match holders.is_empty() {
            true => self.0.remove(task),
            false => self.0.insert(task.clone(), holders.into()),
        };
    }

    /// Asserts that the index is that of the members, and that an active task has one holder.
    pub(super) fn check(&self, group: &StreamsGroup) {
        let mut derived = Self::default();
        group.members().for_each(|member| derived.replace(None, Some(member)));
        assert_eq!(*self, derived);
        for (task, holders) in self.0.iter() {
            let active = holders.iter().filter(|(_, role)| *role == Role::Active);
            assert!(active.count() <= 1, "{task:?} has the holders {holders:?}");
        }
    }
}

/// Takes the next step of a member. `owned` is what its heartbeat reports, if anything. `has_moved` is whether
/// it has a new process, in which other members can have its tasks.
pub(super) fn reconcile(
    call: &mut Call<'_>,
    group: &mut StreamsGroup,
    id: &str,
    owned: Option<&Tasks>,
    has_moved: bool,
) {
    let Some(member) = group.member(id) else { return };
    let is_held =
        |tasks: &Tasks| tasks.iter().any(|task| owned.is_none_or(|all| all.contains(task)));

    let Current { epoch, state, assignment, .. } = &member.current;
    let target_epoch = group.target_epoch();
    let epoch_while_revoking = match state {
        MemberState::Stable if *epoch == target_epoch && !has_moved => return,
        MemberState::Unrevoked if is_held(&assignment.revoking) => return,
        // The new epoch confirms the previous revocation.
        MemberState::Unrevoked => epoch.saturating_add(1).min(target_epoch),
        MemberState::Stable | MemberState::Unreleased => *epoch,
    };

    let Plan { kept, revoked, granted, is_complete } = Plan::new(group, member);
    let next = if is_held(&revoked) {
        let assignment = Ownership { assigned: kept.into_iter().collect(), revoking: revoked };
        member.current.next(epoch_while_revoking, MemberState::Unrevoked, assignment)
    } else {
        // An active task replaces its standby copy, whose state it takes over.
        let kept = kept.into_iter().filter(|task| granted.get(&task.id, Role::Active).is_none());
        let assigned = kept.chain(granted.iter().cloned()).collect();
        let state = if is_complete { MemberState::Stable } else { MemberState::Unreleased };
        member.current.next(target_epoch, state, Ownership { assigned, revoking: Tasks::default() })
    };
    group.set_current(call, id, next);
}

/// The difference between the assigned tasks of a member and its target.
struct Plan {
    /// What the member has while it revokes.
    kept: Vec<Task>,
    revoked: Tasks,
    /// What it gets afterwards.
    granted: Tasks,
    /// Whether it then has its whole target.
    is_complete: bool,
}

impl Plan {
    fn new(group: &StreamsGroup, member: &Member) -> Self {
        let assigned = &member.current.assignment.assigned;
        let target = &member.target;
        let mut kept = Vec::new();
        let mut revoked = Vec::new();
        for task in assigned.iter() {
            // A standby task also stays if it is to become active, because the active task takes
            // over its state.
            let roles = [task.role, Role::Active];
            let stays = roles.iter().any(|role| target.get(&task.id, *role).is_some());
            match stays && is_free(group, member, task) {
                true => kept.push(task.clone()),
                false => revoked.push(task.clone()),
            }
        }

        let (free, unreleased): (Vec<_>, Vec<_>) =
            target.iter().partition(|task| is_free(group, member, task));
        let mut granted = Vec::new();
        for task in free.into_iter().filter(|task| !assigned.contains(task)) {
            if task.role == Role::Active {
                granted.push(Task { epoch: group.target_epoch(), ..task.clone() });
            } else if assigned.get(&task.id, Role::Active).is_some() {
                // The member turns the active task into a standby task, and keeps its state open.
                kept.push(task.clone());
            } else {
                granted.push(task.clone());
            }
        }

        Self {
            kept,
            revoked: Tasks::from_iter(revoked),
            granted: Tasks::from_iter(granted),
            is_complete: unreleased.is_empty(),
        }
    }
}

/// Whether the other holders of a task permit the member to have it in this role.
fn is_free(group: &StreamsGroup, member: &Member, task: &Task) -> bool {
    let process = &member.metadata.subscription.process_id;
    let mut others = group.own.holders.of(&task.id).iter().filter(|(id, _)| *id != member.id);
    others.all(|(id, role)| {
        if *role == Role::Active && task.role == Role::Active {
            return false;
        }
        // The members of a process share one state directory for each task.
        group.member(id).is_none_or(|other| other.metadata.subscription.process_id != *process)
    })
}
