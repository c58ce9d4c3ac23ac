//! Checker of assignments: each partition or task has at most one owner.
//!
//! A member that the coordinator has removed keeps its partitions until it learns of this. Two
//! owners are therefore a violation only if the earlier one was still a member: the node that has
//! made the later assignment accepts one of its heartbeats afterwards.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use super::Checked;

/// The origin of an assignment.
#[derive(Clone, Copy, Debug)]
pub struct Grant {
    pub epoch: i32,
    pub node: u64,
}

/// The resources that the members of one group own, in their own view.
pub struct Ownership<R> {
    members: BTreeMap<String, Member<R>>,
    /// The owner of each resource in each epoch.
    owners: BTreeMap<(R, i32), String>,
}

struct Member<R> {
    epoch: i32,
    owned: BTreeMap<R, Grant>,
    /// The first conflict that each node can prove: its time and its description.
    conflicts: BTreeMap<u64, (u64, String)>,
}

impl<R> Default for Ownership<R> {
    fn default() -> Self {
        Self { members: BTreeMap::new(), owners: BTreeMap::new() }
    }
}

impl<R: Copy + Debug + Ord> Ownership<R> {
    /// Registers a response with the epoch of a member and the resources that it names.
    pub fn assign(
        &mut self,
        member: &str,
        grant: Grant,
        resources: &BTreeSet<R>,
        now: u64,
    ) -> Checked {
        let new = Member { epoch: 0, owned: BTreeMap::new(), conflicts: BTreeMap::new() };
        let mut own = self.members.remove(member).unwrap_or(new);
        own.epoch = grant.epoch;
        for resource in resources {
            let epoch = grant.epoch;
            let owner = self.owners.entry((*resource, epoch)).or_insert_with(|| member.to_owned());
            if owner != member {
                return Err(format!("{owner} and {member} both own {resource:?} in epoch {epoch}"));
            }
            own.owned.insert(*resource, grant);
            for (name, other) in &mut self.members {
                let Some(held) = other.owned.get(resource).copied() else { continue };
                let what = format!(
                    "{name} (epoch {}) and {member} (epoch {epoch}) both owned {resource:?} at {now}",
                    held.epoch
                );
                let (earlier, later) =
                    if held.epoch < epoch { (other, grant) } else { (&mut own, held) };
                earlier.conflicts.entry(later.node).or_insert((now, what));
            }
        }
        self.members.insert(member.to_owned(), own);
        Ok(())
    }

    /// Registers that a node has accepted a heartbeat, other than a join, that was sent at `sent`.
    pub fn confirm(&self, member: &str, node: u64, sent: u64) -> Checked {
        match self.members.get(member).and_then(|member| member.conflicts.get(&node)) {
            Some((at, what)) if *at < sent => Err(format!("{what}, while {member} was a member")),
            _ => Ok(()),
        }
    }

    /// Registers that a member has revoked all resources but these.
    pub fn retain(&mut self, member: &str, resources: &BTreeSet<R>) {
        if let Some(member) = self.members.get_mut(member) {
            member.owned.retain(|resource, _| resources.contains(resource));
        }
    }

    /// Registers that a member has dropped everything: it ends, or joins again.
    pub fn remove(&mut self, member: &str) {
        self.members.remove(member);
    }

    /// The resources of a member.
    pub fn owned(&self, member: &str) -> Vec<R> {
        let member = self.members.get(member);
        member.map(|member| member.owned.keys().copied().collect()).unwrap_or_default()
    }

    /// Whether `epoch` no longer entitles a member to a resource: the member has a later epoch, and
    /// another member has owned the resource in a later one.
    pub fn has_moved(&self, member: &str, resource: R, epoch: i32) -> bool {
        let mut later = self.owners.range((resource, epoch + 1)..=(resource, i32::MAX));
        self.members.get(member).is_some_and(|member| member.epoch > epoch)
            && later.any(|(_, owner)| owner != member)
    }

    /// All owned resources, if the group has `count` members in one epoch and no two of them own
    /// the same resource.
    pub fn stable_assignment(&self, count: usize) -> Result<BTreeSet<R>, String> {
        let epochs: Vec<_> = self.members.values().map(|member| member.epoch).collect();
        if epochs.len() != count || epochs.iter().any(|epoch| *epoch != epochs[0]) {
            return Err(format!("{count} members have the epochs {epochs:?}"));
        }
        let mut all = BTreeSet::new();
        let mut owned = self.members.values().flat_map(|member| member.owned.keys());
        match owned.find(|resource| !all.insert(**resource)) {
            Some(resource) => Err(format!("{resource:?} has two owners")),
            None => Ok(all),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::{Grant, Ownership};
    use crate::checkers::{Checked, assert_violation};

    fn assign(group: &mut Ownership<char>, member: &str, epoch: i32, node: u64) -> Checked {
        group.assign(member, Grant { epoch, node }, &BTreeSet::from(['p']), 10)
    }

    #[test]
    fn a_partition_has_one_owner_in_each_epoch() {
        let mut group = Ownership::default();
        assign(&mut group, "a", 2, 1).unwrap();
        group.remove("a");
        assert_violation(assign(&mut group, "b", 2, 2), "a and b both own 'p' in epoch 2");
    }

    #[test]
    fn a_partition_is_not_assigned_while_a_member_revokes_it() {
        let mut group = Ownership::default();
        assign(&mut group, "a", 2, 1).unwrap();
        assign(&mut group, "b", 3, 1).unwrap();
        group.retain("a", &BTreeSet::new());
        assert_violation(group.confirm("a", 1, 11), "while a was a member");
    }

    #[test]
    fn a_revoked_partition_can_move() {
        let mut group = Ownership::default();
        assign(&mut group, "a", 2, 1).unwrap();
        group.retain("a", &BTreeSet::new());
        assign(&mut group, "b", 3, 1).unwrap();
        group.confirm("a", 1, 11).unwrap();
        assert_eq!((group.owned("a"), group.owned("b")), (vec![], vec!['p']));
    }

    #[test]
    fn late_responses_and_former_coordinators_prove_no_conflict() {
        let mut group = Ownership::default();
        assign(&mut group, "b", 3, 2).unwrap();
        assign(&mut group, "a", 2, 1).unwrap();
        for (member, node, sent) in [("b", 1, 11), ("b", 2, 11), ("a", 1, 11), ("a", 2, 10)] {
            group.confirm(member, node, sent).unwrap();
        }
        assert_violation(group.confirm("a", 2, 11), "both owned 'p'");
    }

    #[test]
    fn a_partition_has_moved_when_both_members_have_later_epochs() {
        let mut group = Ownership::default();
        assign(&mut group, "a", 2, 1).unwrap();
        assign(&mut group, "a", 3, 1).unwrap();
        assert!(!group.has_moved("a", 'p', 2));
        assign(&mut group, "b", 4, 1).unwrap();
        assert!(group.has_moved("a", 'p', 2));
        assert!(!group.has_moved("a", 'p', 3));
    }

    #[test]
    fn a_stable_group_has_all_members_in_one_epoch() {
        let mut group = Ownership::default();
        assign(&mut group, "a", 2, 1).unwrap();
        assert_violation(group.stable_assignment(2), "the epochs [2]");
        assign(&mut group, "b", 3, 1).unwrap();
        assert_violation(group.stable_assignment(2), "the epochs [2, 3]");
        group.assign("a", Grant { epoch: 3, node: 1 }, &BTreeSet::new(), 20).unwrap();
        assert_violation(group.stable_assignment(2), "two owners");
        group.retain("a", &BTreeSet::new());
        assert_eq!(group.stable_assignment(2), Ok(BTreeSet::from(['p'])));
    }
}
