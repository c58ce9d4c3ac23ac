//! Replay of the records of mirrors.

use std::sync::Arc;

use chronik_types::TopicId;
use imbl::{OrdMap, OrdSet};

use super::{ReplayError, acl, quota};
use crate::image::{MetadataImage, Mirror, TopicMirror};
use crate::record::{self, Marked, MirrorState};

impl MetadataImage {
    pub(super) fn replay_mirror(&mut self, record: &record::Mirror) {
        self.mirrors.entry(record.name.clone()).or_default().definition = Arc::new(record.clone());
    }

    pub(super) fn replay_remove_mirror(&mut self, name: &str) -> Result<(), ReplayError> {
        let mirror = self.mirrors.remove(name);
        for id in mirror.ok_or_else(|| ReplayError::NoSuchMirror(name.to_owned()))?.topics {
            self.existing_topic(id)?.mirror = None;
        }
        Ok(())
    }

    fn existing_mirror(&mut self, name: &str) -> Result<&mut Mirror, ReplayError> {
        self.mirrors.get_mut(name).ok_or_else(|| ReplayError::NoSuchMirror(name.to_owned()))
    }

    pub(super) fn replay_mirrored_topic(
        &mut self,
        record: &record::MirroredTopic,
    ) -> Result<(), ReplayError> {
        let id = TopicId::from(record.topic_id);
        MirrorState::try_from(record.state)
            .map_err(|_| ReplayError::UnknownValue(format!("mirror state {}", record.state)))?;
        let partitions = match &self.topic(id).ok_or(ReplayError::NoSuchTopic(id))?.mirror {
            Some(old) if old.record.mirror == record.mirror => old.partitions.clone(),
            Some(_) => return Err(ReplayError::NotMirrored(id)),
            None => OrdMap::new(),
        };

        self.existing_mirror(&record.mirror)?.topics.insert(id);
        let mirror = TopicMirror { record: record.clone(), partitions };
        self.existing_topic(id)?.mirror = Some(Arc::new(mirror));
        Ok(())
    }

    pub(super) fn replay_mirrored_partition(
        &mut self,
        record: &record::MirroredPartition,
    ) -> Result<(), ReplayError> {
        let id = record.topic_id.into();
        let partition = record.partition;
        let topic = self.existing_topic(id)?;
        topic.partitions.get(partition).ok_or(ReplayError::NoSuchPartition { id, partition })?;
        let mirror = topic.mirror.as_mut().ok_or(ReplayError::NotMirrored(id))?;
        Arc::make_mut(mirror).partitions.insert(partition, record.clone());
        Ok(())
    }

    pub(super) fn replay_mirror_mark(
        &mut self,
        record: &record::MirrorMark,
    ) -> Result<(), ReplayError> {
        fn set<T: Ord + Clone>(marks: &mut OrdSet<T>, object: T, is_set: bool) {
            if is_set {
                marks.insert(object);
            } else {
                marks.remove(&object);
            }
        }

        let mirror = self.existing_mirror(&record.mirror)?;
        match record.marked.as_ref().ok_or(ReplayError::UnknownRecord)? {
            Marked::Acl(entry) => set(&mut mirror.acls, acl(entry)?, record.is_set),
            Marked::Role(entry) => set(&mut mirror.roles, entry.into(), record.is_set),
            Marked::Quota(entry) => set(&mut mirror.quotas, quota(entry)?, record.is_set),
            Marked::MovedPrincipal(name) => {
                set(&mut mirror.moved_principals, name.clone(), record.is_set)
            }
            Marked::MovedGroup(name) => set(&mut mirror.moved_groups, name.clone(), record.is_set),
            Marked::ExemptAcl(entry) => set(&mut mirror.exempt_acls, acl(entry)?, record.is_set),
            Marked::ExemptMember(entry) => {
                set(&mut mirror.exempt_members, entry.into(), record.is_set)
            }
            Marked::AllExemptions(_) => mirror.has_all_exemptions = record.is_set,
            Marked::DeletedTopic(name) => {
                set(&mut mirror.deleted_topics, name.clone(), record.is_set)
            }
        }
        Ok(())
    }
}
