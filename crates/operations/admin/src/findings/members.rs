//! Reasons why the members of a consumer or streams group do not have their target assignment.

use std::collections::BTreeSet;

use super::{Finding, by_count, enumerate};
use crate::groups::{Description, MemberLag, TopicPartitions};

/// The epoch of a static member that has left for a restart.
const AWAY_EPOCH: i32 = -2;

pub(super) fn findings_of_members(group: &Description) -> Vec<Finding> {
    [not_revoked(group), away(group), old_topology(group)].into_iter().flatten().collect()
}

fn names(members: &[&MemberLag]) -> String {
    enumerate(members.iter().map(|member| format!("{} ({})", member.client_id, member.host)))
}

/// The active tasks of a member, or else its partitions: the current ones and those of the target.
fn work(member: &MemberLag) -> [BTreeSet<String>; 2] {
    let partitions = |topics: &[TopicPartitions]| {
        let mut names = BTreeSet::new();
        for TopicPartitions { topic, partitions } in topics {
            names.extend(partitions.iter().map(|index| format!("{topic}-{index}")));
        }
        names
    };
    match (&member.tasks, &member.target) {
        (Some(tasks), _) => {
            [&tasks.current, &tasks.target].map(|side| side.active.iter().cloned().collect())
        }
        (None, Some(target)) => [partitions(&member.assignment), partitions(target)],
        (None, None) => Default::default(),
    }
}

/// A member keeps its epoch until it has revoked everything that its target does not contain.
fn not_revoked(group: &Description) -> Option<Finding> {
    let target_epoch = group.target_epoch?;
    let has_epoch = |member: &&MemberLag| member.epoch == Some(target_epoch);
    let mut awaited = BTreeSet::new();
    for [current, target] in group.members.iter().filter(has_epoch).map(work) {
        awaited.extend(target.difference(&current).cloned());
    }

    let is_late =
        |member: &&MemberLag| member.epoch.is_some_and(|own| (0..target_epoch).contains(&own));
    let late: Vec<_> = group.members.iter().filter(is_late).collect();
    if late.is_empty() || awaited.is_empty() {
        return None;
    }

    let things = if group.topology.is_some() { "tasks" } else { "partitions" };
    let verb = by_count(late.len(), "has", "have");
    let text = format!("{} {verb} not revoked {things} that other members wait for.", names(&late));
    let evidence = format!(
        "They wait for {}. A member that does not reach epoch {target_epoch} within its \
         max.poll.interval.ms is removed.",
        enumerate(awaited.into_iter())
    );
    Some(Finding::new(text).evidence(evidence).command(&["group", "describe", &group.group]))
}

fn away(group: &Description) -> Option<Finding> {
    let is_away = |member: &&MemberLag| member.epoch == Some(AWAY_EPOCH);
    let away: Vec<_> = group.members.iter().filter(is_away).collect();
    if away.is_empty() {
        return None;
    }

    let ids = away.iter().map(|member| member.instance_id.clone().unwrap_or_default());
    let members = by_count(away.len(), "member", "members");
    let verb = by_count(away.len(), "has", "have");
    let text = format!("The static {members} {} {verb} left.", enumerate(ids));
    let evidence =
        "The partitions of a static member are not read until it returns or its session expires.";
    Some(Finding::new(text).evidence(evidence.to_owned()))
}

fn old_topology(group: &Description) -> Option<Finding> {
    let epoch = group.topology.as_ref()?.epoch;
    let is_old =
        |member: &&MemberLag| member.tasks.as_ref().is_some_and(|own| own.topology_epoch < epoch);
    let old: Vec<_> = group.members.iter().filter(is_old).collect();
    (!old.is_empty()).then(|| {
        let verb = by_count(old.len(), "runs", "run");
        Finding::new(format!("{} {verb} an older topology than the group.", names(&old)))
            .evidence(format!("The topology of the group has epoch {epoch}."))
    })
}

#[cfg(test)]
mod tests {
    use chronik_client::{Group, GroupMember, PartitionName, StreamsMember, Task, Tasks, Topology};

    use super::*;

    fn member(name: &str, epoch: i32, current: &[i32], target: &[i32]) -> GroupMember {
        let names = |all: &[i32]| all.iter().map(|index| PartitionName::new("t", *index)).collect();
        GroupMember {
            client_id: name.to_owned(),
            host: "h".to_owned(),
            instance_id: Some(name.to_owned()),
            epoch: Some(epoch),
            partitions: names(current),
            target: Some(names(target)),
            ..GroupMember::default()
        }
    }

    fn find(members: Vec<GroupMember>, topology: Option<Topology>) -> Vec<Finding> {
        let group = Group { target_epoch: Some(3), members, topology, ..Group::default() };
        findings_of_members(&Description::new("g", group, Vec::new()))
    }

    #[test]
    fn a_member_is_named_only_while_others_wait_for_it() {
        let late = || member("a", 2, &[0], &[0]);
        let found = find(vec![late(), member("b", 3, &[], &[1])], None);
        assert_eq!(found[0].text, "a (h) has not revoked partitions that other members wait for.");
        assert!(found[0].evidence.as_ref().unwrap().starts_with("They wait for t-1. "));
        assert_eq!(find(vec![late(), member("b", 3, &[1], &[1])], None), []);
        let found = find(vec![member("a", -2, &[0], &[0])], None);
        assert_eq!(found[0].text, "The static member a has left.");
    }

    #[test]
    fn tasks_and_topologies_are_compared() {
        let streams = |name, epoch, topology_epoch, target: &[i32]| {
            let task = |index: &i32| Task { subtopology: "0".to_owned(), partition: *index };
            let target = Tasks { active: target.iter().map(task).collect(), ..Tasks::default() };
            let streams = Some(StreamsMember { topology_epoch, target, ..Default::default() });
            GroupMember { streams, ..member(name, epoch, &[], &[]) }
        };
        let topology = Some(Topology { epoch: 1, ..Topology::default() });
        let found = find(vec![streams("a", 2, 0, &[]), streams("b", 3, 1, &[4])], topology);
        assert_eq!(found[0].text, "a (h) has not revoked tasks that other members wait for.");
        assert!(found[0].evidence.as_ref().unwrap().starts_with("They wait for 0_4. "));
        assert_eq!(found[1].text, "a (h) runs an older topology than the group.");
    }
}
