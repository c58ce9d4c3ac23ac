//! Task assignor `sticky`: balanced, and tasks stay where their state is.
//!
//! **Invariants**
//! - Every task has one active copy. The numbers of active tasks of the members differ by at most one.
//! - A process has at most one copy of a task, because its members share one state directory.
//! - A stateful task has the configured number of standby copies, as far as there are processes.
//!
//! Each copy goes to a member with state of the task, unless that member has its share already. The other
//! copies go to the least loaded members.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::tasks::{Role, Task, TaskId, TaskOffsets, Tasks};

/// The name in responses and configurations.
pub(super) const NAME: &str = "sticky";

/// The number of comparisons of client tags, after which the remaining standby tasks are placed by load only.
const TAG_STEPS_MAX: usize = 10_000_000;
/// The number of reported offsets that are considered, in equal parts for all members.
const OFFSETS_MAX: usize = 1_000_000;

/// A member of a streams group, as the assignor sees it.
pub(super) struct Candidate<'a> {
    pub(super) process_id: &'a str,
    /// Its values of the client tags in which the copies of a task should differ.
    pub(super) tags: Vec<Option<&'a str>>,
    pub(super) assigned: &'a Tasks,
    pub(super) target: &'a Tasks,
    /// The progress of the state that it has on disk.
    pub(super) offsets: &'a TaskOffsets,
}

/// The target of each member. `tasks` are sorted, each with whether it is stateful.
pub(super) fn assign(
    members: &[Candidate<'_>],
    tasks: &[(TaskId, bool)],
    standby_count: usize,
) -> Vec<Tasks> {
    let mut loads = Loads::new(members);
    let mut placements = placements(members, tasks);
    place_active(&mut placements, &mut loads);

    let copies = 1 + standby_count.min(loads.processes.len().saturating_sub(1));
    let mut stateful: Vec<_> =
        placements.iter_mut().filter(|placement| placement.is_stateful).collect();
    let total = tasks.len() + (copies - 1) * stateful.len();
    place_standby(&mut stateful, copies, total, &mut loads);

    let mut targets = vec![Vec::new(); members.len()];
    for placement in placements {
        for (copy, member) in placement.members.into_iter().enumerate() {
            let role = if copy == 0 { Role::Active } else { Role::Standby };
            if let Some(target) = targets.get_mut(member) {
                target.push(Task::new(placement.id.clone(), role));
            }
        }
    }
    targets.into_iter().map(Tasks::from_iter).collect()
}

/// The reason to give a task to a member. The best is the least.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Claim {
    Active,
    /// The member is about to get the active task.
    ActiveTarget,
    Standby,
    StandbyTarget,
    /// The member has state of the task on disk, up to this sum of offsets.
    State(Reverse<i64>),
}

/// A task, and the members that get its copies.
struct Placement<'a> {
    id: &'a TaskId,
    is_stateful: bool,
    /// The claims with the numbers of their members, the best first.
    claims: Vec<(Claim, usize)>,
    /// The member with the active copy, then those with standby copies.
    members: Vec<usize>,
}

fn placements<'a>(members: &[Candidate<'_>], tasks: &'a [(TaskId, bool)]) -> Vec<Placement<'a>> {
    let mut placements: Vec<_> = (tasks.iter())
        .map(|(id, is_stateful)| Placement {
            id,
            is_stateful: *is_stateful,
            claims: Vec::new(),
            members: Vec::new(),
        })
        .collect();

    for (number, member) in members.iter().enumerate() {
        let claim = |task: &Task, active, standby| match task.role {
            Role::Active => active,
            Role::Standby => standby,
        };
        let assigned = (member.assigned.iter())
            .map(|task| (&task.id, claim(task, Claim::Active, Claim::Standby)));
        let target = (member.target.iter())
            .map(|task| (&task.id, claim(task, Claim::ActiveTarget, Claim::StandbyTarget)));
        let offsets = member.offsets.iter().take(OFFSETS_MAX / members.len());
        let state = offsets.map(|(id, offset)| (id, Claim::State(Reverse(*offset))));

        for (id, claim) in assigned.chain(target).chain(state) {
            let position = tasks.binary_search_by(|(task, _)| task.cmp(id));
            if let Some(placement) = position.ok().and_then(|index| placements.get_mut(index)) {
                placement.claims.push((claim, number));
            }
        }
    }

    placements.iter_mut().for_each(|placement| placement.claims.sort_unstable());
    placements
}

fn place_active(placements: &mut [Placement<'_>], loads: &mut Loads<'_>) {
    let mut quota = Quota::new(placements.len(), loads);
    // In this order, a member that loses tasks keeps some of each subtopology.
    let mut by_partition: Vec<_> = placements.iter_mut().collect();
    by_partition.sort_by_key(|placement| placement.id.partition);
    // Each round admits weaker claims, so that these cannot use up a quota that a stronger claim
    // needs.
    for weakest in [Claim::Active, Claim::ActiveTarget, Claim::State(Reverse(i64::MIN))] {
        for placement in by_partition.iter_mut().filter(|placement| placement.members.is_empty()) {
            let claims = placement.claims.iter().take_while(|(claim, _)| *claim <= weakest);
            let member =
                claims.map(|(_, member)| *member).find(|member| quota.take(*member, loads));
            loads.place(placement, member);
        }
    }

    for placement in placements.iter_mut().filter(|placement| placement.members.is_empty()) {
        let member = loads.least_loaded(&[]).map(|(_, member)| member);
        loads.place(placement, member);
    }
}

fn place_standby(
    placements: &mut [&mut Placement<'_>],
    copies: usize,
    total: usize,
    loads: &mut Loads<'_>,
) {
    let mut quota = Quota::new(total, loads);
    for placement in placements.iter_mut() {
        for (_, member) in std::mem::take(&mut placement.claims) {
            let others = &placement.members;
            if others.len() < copies
                && loads.is_suitable(member, others)
                && quota.take(member, loads)
            {
                loads.place(placement, Some(member));
            }
        }
    }

    for placement in placements {
        for _ in placement.members.len()..copies {
            let member = loads.least_loaded(&placement.members).map(|(_, member)| member);
            loads.place(placement, member);
        }
    }
}

/// The share of each member: `each` tasks, and for `extras` members one more.
struct Quota {
    each: usize,
    extras: usize,
}

impl Quota {
    fn new(total: usize, loads: &Loads<'_>) -> Self {
        let members = loads.of_member.len().max(1);
        let each = total / members;
        let taken = loads.of_member.iter().filter(|member| member.load > each).count();
        Self { each, extras: (total % members).saturating_sub(taken) }
    }

    /// Whether the member may get another task. If so, it must get one.
    fn take(&mut self, member: usize, loads: &Loads<'_>) -> bool {
        let Some(&MemberLoad { load, .. }) = loads.of_member.get(member) else { return false };
        let is_extra = load == self.each && self.extras > 0;
        self.extras -= usize::from(is_extra);
        load < self.each || is_extra
    }
}

/// The numbers of tasks of the members and processes.
struct Loads<'a> {
    members: &'a [Candidate<'a>],
    of_member: Vec<MemberLoad>,
    processes: Vec<Process>,
    /// The [`Process::rank`] of each process.
    ranking: BTreeSet<Rank>,
    /// The comparisons of client tags so far, which [`TAG_STEPS_MAX`] limits.
    tag_steps: usize,
}

struct MemberLoad {
    /// The position of the member's process in [`Loads::processes`].
    process: usize,
    /// The number of the member's tasks.
    load: usize,
}

/// The order in which processes get the next task: the least first, compared field by field.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// The load of `member`.
    least_load: usize,
    /// The mean load of all members of the process, as a fixed-point number.
    mean_load: u64,
    /// The least loaded member of the process.
    member: usize,
}

#[derive(Default)]
struct Process {
    /// The load and the number of each member.
    members: BTreeSet<(usize, usize)>,
    load: u64,
}

impl Process {
    fn rank(&self) -> Option<Rank> {
        const FRACTION_BITS: u32 = 20;
        let &(least_load, member) = self.members.first()?;
        let mean_load = (self.load << FRACTION_BITS) / self.members.len() as u64;
        Some(Rank { least_load, mean_load, member })
    }
}

impl<'a> Loads<'a> {
    fn new(members: &'a [Candidate<'a>]) -> Self {
        let mut by_id: BTreeMap<&str, Process> = BTreeMap::new();
        for (number, member) in members.iter().enumerate() {
            by_id.entry(member.process_id).or_default().members.insert((0, number));
        }

        let ids: Vec<_> = by_id.keys().copied().collect();
        let process = |member: &Candidate<'_>| ids.partition_point(|id| *id < member.process_id);
        Self {
            members,
            of_member: members
                .iter()
                .map(|member| MemberLoad { process: process(member), load: 0 })
                .collect(),
            ranking: by_id.values().filter_map(Process::rank).collect(),
            processes: by_id.into_values().collect(),
            tag_steps: 0,
        }
    }

    /// Gives the next copy of a task to `member`, if there is one, and updates the ranking.
    fn place(&mut self, placement: &mut Placement<'_>, member: Option<usize>) -> Option<()> {
        let member = member?;
        debug_assert!(
            self.conflicts(member, &placement.members).is_some(),
            "a process has at most one copy of a task"
        );
        placement.members.push(member);

        let MemberLoad { process, load } = self.of_member.get_mut(member)?;
        let process = self.processes.get_mut(*process)?;
        self.ranking.remove(&process.rank()?);
        process.members.remove(&(*load, member));
        *load += 1;
        process.members.insert((*load, member));
        process.load += 1;
        self.ranking.insert(process.rank()?);
        Some(())
    }

    /// The number of tags in which a member equals one of the `others`; `None` if it shares a process with one.
    fn conflicts(&self, member: usize, others: &[usize]) -> Option<usize> {
        let process = |member: &usize| self.of_member.get(*member).map(|member| member.process);
        if others.iter().any(|other| process(other) == process(&member)) {
            return None;
        }
        if self.tag_steps > TAG_STEPS_MAX {
            return Some(0);
        }

        let others = others.iter().filter_map(|other| self.members.get(*other));
        let tags = self.members.get(member)?.tags.iter().enumerate();
        // A member without a tag can be anywhere.
        let is_conflict = |(index, value): &(usize, &Option<&str>)| {
            others.clone().any(|other| value.is_none() || other.tags.get(*index) == Some(*value))
        };
        Some(tags.filter(is_conflict).count())
    }

    /// The fewest conflicts that any member has with `others`, and the least loaded member with so
    /// few.
    fn least_loaded(&mut self, others: &[usize]) -> Option<(usize, usize)> {
        let steps_each = self.members.first()?.tags.len() * others.len();
        let mut best: Option<(usize, usize)> = None;
        for &Rank { member, .. } in &self.ranking {
            let Some(conflicts) = self.conflicts(member, others) else { continue };
            self.tag_steps += steps_each;
            if best.is_none_or(|(fewest, _)| conflicts < fewest) {
                best = Some((conflicts, member));
            }
            if conflicts == 0 {
                break;
            }
        }
        best
    }

    /// Whether a member is as good a place for another copy as any, apart from its load.
    fn is_suitable(&mut self, member: usize, others: &[usize]) -> bool {
        self.conflicts(member, others).is_some_and(|conflicts| {
            conflicts == 0
                || self.least_loaded(others).is_none_or(|(fewest, _)| conflicts <= fewest)
        })
    }
}
