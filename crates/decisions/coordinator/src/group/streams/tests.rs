//! Properties of the task assignor.

use std::collections::{BTreeMap, BTreeSet};

use proptest::collection::{btree_set, vec};
use proptest::prelude::*;

use crate::group::streams::sticky::{Candidate, assign};
use crate::group::streams::tasks::{Role, TaskId, TaskOffsets, Tasks};

/// The name of a member is its zone, its process in the zone, and its thread: `a10`.
type Target = BTreeMap<String, Tasks>;

fn id(subtopology: &str, partition: i32) -> TaskId {
    TaskId { subtopology: subtopology.into(), partition }
}

struct Application {
    tasks: Vec<(TaskId, bool)>,
    standbys: usize,
    has_zones: bool,
    offsets: BTreeMap<&'static str, TaskOffsets>,
}

impl Application {
    /// Subtopology 0 is stateful, 1 is not.
    fn new(stateful: i32, stateless: i32, standbys: usize) -> Self {
        let stateful = (0..stateful).map(|partition| (id("0", partition), true));
        let tasks = stateful.chain((0..stateless).map(|partition| (id("1", partition), false)));
        Self { tasks: tasks.collect(), standbys, has_zones: false, offsets: BTreeMap::new() }
    }

    fn assign(&self, members: &[impl AsRef<str>], previous: &Target) -> Target {
        let none = Tasks::default();
        let no_offsets = TaskOffsets::new();
        let names = members.iter().map(AsRef::as_ref);
        let candidates: Vec<_> = (names.clone())
            .map(|name| Candidate {
                process_id: process(name),
                tags: if self.has_zones { vec![name.get(..1)] } else { Vec::new() },
                assigned: previous.get(name).unwrap_or(&none),
                target: previous.get(name).unwrap_or(&none),
                offsets: self.offsets.get(name).unwrap_or(&no_offsets),
            })
            .collect();
        names.map(str::to_owned).zip(assign(&candidates, &self.tasks, self.standbys)).collect()
    }
}

fn process(member: &str) -> &str {
    member.split_at(member.len() - 1).0
}

fn holders<'t>(target: &'t Target, id: &TaskId, role: Role) -> Vec<&'t str> {
    let holders = target.iter().filter(|(_, tasks)| tasks.get(id, role).is_some());
    holders.map(|(name, _)| name.as_str()).collect()
}

fn active(tasks: &Tasks) -> BTreeSet<TaskId> {
    tasks.iter().filter(|task| task.role == Role::Active).map(|task| task.id.clone()).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn targets_are_complete_balanced_and_sticky(
        (stateful, stateless, standbys, has_zones) in (0..12, 0..6, 0..3_usize, any::<bool>()),
        history in vec(btree_set((0..3_u8, 0..2, 0..3), 1..10), 1..5),
    ) {
        let application = Application { has_zones, ..Application::new(stateful, stateless, standbys) };
        let mut previous = Target::new();
        for members in history {
            let name = |(zone, process, thread)| format!("{}{process}{thread}", char::from(b'a' + zone));
            let members: Vec<_> = members.into_iter().map(name).collect();
            let target = application.assign(&members, &previous);
            prop_assert_eq!(&target, &application.assign(&members, &previous));

            let processes: BTreeSet<_> = members.iter().map(|name| process(name)).collect();
            let zones: BTreeSet<_> = members.iter().map(|name| name.get(..1)).collect();
            for (id, is_stateful) in &application.tasks {
                let mut all = holders(&target, id, Role::Active);
                prop_assert_eq!(all.len(), 1);
                all.extend(holders(&target, id, Role::Standby));
                let copies = if *is_stateful { processes.len().min(1 + standbys) } else { 1 };
                prop_assert_eq!(all.len(), copies);
                prop_assert_eq!(all.iter().map(|name| process(name)).collect::<BTreeSet<_>>().len(), copies);
                let used: BTreeSet<_> = all.iter().map(|name| name.get(..1)).collect();
                prop_assert!(!has_zones || used.len() == copies.min(zones.len()));
            }

            let quota = application.tasks.len() / members.len();
            let extras = application.tasks.len() % members.len();
            prop_assert!(target.values().all(|tasks| (quota..=quota + 1).contains(&active(tasks).len())));
            let before = |name: &String| previous.get(name).map(active).unwrap_or_default();
            let kept: usize = target.iter().map(|(name, tasks)| (&active(tasks) & &before(name)).len()).sum();
            let above = members.iter().filter(|name| before(name).len() > quota).count();
            let most: usize = members.iter().map(|name| before(name).len().min(quota)).sum();
            prop_assert_eq!(kept, most + above.min(extras));
            previous = target;
        }
    }
}

#[test]
fn a_standby_takes_over_the_task_of_a_lost_process() {
    let application = Application::new(3, 0, 1);
    let before = application.assign(&["a00", "b00", "c00"], &Target::new());
    assert_eq!(application.assign(&["a00", "b00", "c00"], &before), before);
    let lost = active(&before["a00"]).pop_first().unwrap();
    let after = application.assign(&["b00", "c00"], &before);
    assert_eq!(holders(&after, &lost, Role::Active), holders(&before, &lost, Role::Standby));
}

#[test]
fn a_task_goes_to_the_member_with_the_newest_state_on_disk() {
    let offsets = [("a00", 5), ("b00", 7), ("c00", 6)];
    let offsets = offsets.map(|(name, offset)| (name, [(id("0", 0), offset)].into())).into();
    let application = Application { offsets, ..Application::new(1, 0, 1) };
    let target = application.assign(&["a00", "b00", "c00"], &Target::new());
    assert_eq!(holders(&target, &id("0", 0), Role::Active), ["b00"]);
    assert_eq!(holders(&target, &id("0", 0), Role::Standby), ["c00"]);
}

#[test]
fn few_tasks_are_spread_over_the_processes() {
    let target = Application::new(2, 0, 0).assign(&["a00", "a01", "b00", "b01"], &Target::new());
    assert!(!target["a00"].is_empty() && !target["b00"].is_empty());
}

#[test]
fn a_member_that_loses_tasks_keeps_some_of_each_subtopology() {
    let application = Application::new(2, 2, 0);
    let target = application.assign(&["a00", "b00"], &application.assign(&["a00"], &Target::new()));
    assert_eq!(active(&target["a00"]), [id("0", 0), id("1", 0)].into());
}
