//! State of a group: its committed offsets and one group type.

use std::any::Any;
use std::sync::Arc;

use bytes::Bytes;

use super::GroupId;
use super::call::Call;
use super::classic::ClassicGroup;
use super::group_type::Membership;
use super::offsets::Offsets;
use crate::Record;
use crate::undo::UndoMap;

/// The groups of a shard.
pub(super) type Groups = UndoMap<GroupId, Group>;

/// A group. Cloning is O(1).
#[derive(Clone, Debug)]
pub(super) struct Group {
    pub(super) id: GroupId,
    /// The offsets in the log. They survive a change of the type.
    pub(super) offsets: Offsets,
    pub(super) membership: Box<dyn Membership>,
    /// The keys of records that the load has found but not used, such as those of an earlier type. They get
    /// tombstones before another type can write the same keys.
    pub(super) leftovers: Option<Arc<[Bytes]>>,
}

impl Group {
    pub(super) fn new(id: GroupId, membership: Box<dyn Membership>) -> Self {
        Self { id, offsets: Offsets::default(), membership, leftovers: None }
    }

    /// A group without a record of its own, whose consumers only commit offsets.
    pub(super) fn simple(id: GroupId) -> Self {
        Self::new(GroupId::clone(&id), Box::new(ClassicGroup::new(id, None)))
    }

    /// The membership, if the group has this type.
    pub(super) fn get<M: Membership>(&self) -> Option<&M> {
        let membership: &dyn Any = &*self.membership;
        membership.downcast_ref()
    }

    /// The membership, if the group has this type.
    pub(super) fn get_mut<M: Membership>(&mut self) -> Option<&mut M> {
        let membership: &mut dyn Any = &mut *self.membership;
        membership.downcast_mut()
    }

    /// Deletes the records of the type, and replaces it. The caller appends the records of the new one.
    pub(super) fn change_type(&mut self, call: &mut Call<'_>, membership: impl Membership) {
        self.remove_leftovers(call);
        self.membership.delete(call);
        self.membership = Box::new(membership);
    }

    pub(super) fn remove_leftovers(&mut self, call: &mut Call<'_>) {
        for key in self.leftovers.take().as_deref().unwrap_or_default() {
            call.append(Record { key: key.clone(), value: None });
        }
    }
}
