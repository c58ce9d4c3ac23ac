//! Assertions of the invariants of a group.

use super::{ClassicGroup, GroupState};
use crate::group::classic::member::WaitingRequest;

impl ClassicGroup {
    /// Asserts the invariants in the documentation of the parent module.
    pub(crate) fn check_members(&self) {
        let joining = self.members.values().filter(|member| member.is_joining()).count();
        assert_eq!(self.joining, joining, "joining is the number of waiting JoinGroups");
        let static_members =
            self.members.values().filter(|member| member.instance.is_some()).count();
        assert_eq!(self.static_members.len(), static_members, "an instance ID has one member");
        for (instance, id) in self.static_members.iter() {
            let owner = self.members.get(id).and_then(|member| member.instance.as_ref());
            assert_eq!(owner, Some(instance), "static_members contains members");
        }
        for (protocol, count) in self.supported_protocols.iter() {
            let supporting = self.members.values().filter(|m| m.metadata(protocol).is_some());
            assert_eq!(*count, supporting.count(), "supported_protocols counts members");
        }
        assert_eq!(
            self.leader.is_some(),
            !self.members.is_empty(),
            "a group with members has a leader"
        );
        assert!(self.leader.as_ref().is_none_or(|id| self.members.contains_key(id)));
        assert!(self.pending_members.keys().all(|id| !self.members.contains_key(id)));
        assert!(self.unsynced.keys().all(|id| self.members.contains_key(id)));
        for member in self.members.values() {
            match member.waiting {
                Some(WaitingRequest::Join(..)) => {
                    assert!(self.is_preparing(), "a JoinGroup waits in Preparing")
                }
                Some(WaitingRequest::Sync(_)) => {
                    assert_eq!(self.state, GroupState::CompletingRebalance)
                }
                None => assert!(!member.is_new, "a new member waits for its first response"),
            }
        }
        match self.state {
            GroupState::Empty => assert!(self.members.is_empty(), "Empty has no members"),
            GroupState::PreparingRebalance(_) => assert!(self.unsynced.is_empty()),
            GroupState::CompletingRebalance | GroupState::Stable => {
                let protocol = self.protocol.as_deref().unwrap_or_default();
                assert!(!self.members.is_empty(), "a generation has members");
                assert!(self.is_candidate(protocol), "all members support the protocol");
            }
        }
    }
}
