//! Mirrors and their topics in the metadata image.

use std::sync::Arc;

use chronik_security::acl::{Acl, RoleEntry};
use chronik_security::quota::{Quota, QuotaEntity};
use chronik_types::{PartitionId, TopicId};
use imbl::{OrdMap, OrdSet};

use super::{MetadataImage, Topic};
use crate::record::{self, FinalOffset, Halt, MirrorState};

/// A mirror. Cloning is O(1).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Mirror {
    /// The definition.
    pub definition: Arc<record::Mirror>,
    /// The topics whose [`Topic::mirror`] names this mirror.
    pub(crate) topics: OrdSet<TopicId>,
    /// The entries that it has created.
    pub acls: OrdSet<Acl>,
    /// The roles and members that it has created.
    pub roles: OrdSet<RoleEntry>,
    /// The quotas that it has set.
    pub quotas: OrdSet<(QuotaEntity, Quota)>,
    /// The topics that were deleted after their cutover.
    pub deleted_topics: OrdSet<String>,
    /// The users, groups of users and roles that have moved, each with its type. None of their rights is a copy.
    pub moved_principals: OrdSet<String>,
    /// The groups that have moved.
    pub moved_groups: OrdSet<String>,
    /// The entries that an earlier release has kept or left out.
    pub exempt_acls: OrdSet<Acl>,
    /// The members that an earlier release has kept.
    pub exempt_members: OrdSet<RoleEntry>,
    /// Whether those two are complete.
    pub has_all_exemptions: bool,
}

impl Mirror {
    /// The number of its topics.
    #[must_use]
    pub fn topic_count(&self) -> usize {
        self.topics.len()
    }
}

/// The part of a topic that belongs to its mirror.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicMirror {
    /// The mirror and the state.
    pub record: record::MirroredTopic,
    /// The partitions whose leaders have reported something.
    pub partitions: OrdMap<PartitionId, record::MirroredPartition>,
}

impl TopicMirror {
    /// The final offset of a partition, when the cutover has fixed it.
    #[must_use]
    pub fn final_offset(&self, partition: PartitionId) -> Option<FinalOffset> {
        self.partitions.get(&partition)?.final_offset
    }

    /// The reason why the copy of a partition has stopped for good.
    #[must_use]
    pub fn halt(&self, partition: PartitionId) -> Option<&Halt> {
        self.partitions.get(&partition)?.halt.as_ref()
    }
}

impl Topic {
    /// The state, if the topic belongs to a mirror.
    #[must_use]
    pub fn mirror_state(&self) -> Option<MirrorState> {
        self.mirror.as_ref().map(|mirror| mirror.record.state())
    }

    /// The name of the mirror, while only the mirror writes the topic.
    #[must_use]
    pub fn written_by(&self) -> Option<&str> {
        let record = &self.mirror.as_ref()?.record;
        (record.state() != MirrorState::Promoted).then_some(&record.mirror)
    }

    /// Whether the topic is stopping, and each partition has its final offset.
    #[must_use]
    pub fn awaits_groups(&self) -> bool {
        self.mirror.as_ref().is_some_and(|mirror| {
            mirror.record.state() == MirrorState::Stopping
                && self.partitions.iter().all(|(index, _)| mirror.final_offset(index).is_some())
        })
    }
}

impl MetadataImage {
    /// The mirror with this name.
    #[must_use]
    pub fn mirror(&self, name: &str) -> Option<&Mirror> {
        self.mirrors.get(name)
    }

    /// All mirrors, ordered by name.
    pub fn mirrors(&self) -> impl Iterator<Item = &Mirror> {
        self.mirrors.values()
    }

    /// The topics of a mirror, ordered by id.
    pub fn mirrored_topics<'i>(
        &'i self,
        mirror: &str,
    ) -> impl Iterator<Item = (&'i Arc<Topic>, &'i TopicMirror)> + use<'i> {
        let ids = self.mirror(mirror).into_iter().flat_map(|mirror| &mirror.topics);
        ids.filter_map(|id| {
            self.topic(*id).and_then(|topic| Some((topic, topic.mirror.as_deref()?)))
        })
    }
}
