//! Authors of events. Images have none, so they are read from the entries of the metadata log between two images.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use chronik_metadata::record::Change;
use chronik_metadata::{BatchId, ConfigResource, MetadataBatch};
use chronik_raft::{EntryContent, MetadataNode};
use chronik_types::{BrokerId, Offset, TopicId};

/// The maximum number of entries in memory.
const ENTRIES_MAX: i64 = 16;
/// The maximum number of authors that an event names.
const NAMES_MAX: usize = 5;

/// A change that an event reports.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Created(TopicId),
    Extended(TopicId),
    Deleted(TopicId),
    Configured(ConfigResource),
    Removed(BrokerId),
    Mirror(String),
    Stopped(TopicId),
}

impl Subject {
    fn of(change: &Change) -> Option<Self> {
        match change {
            Change::Topic(one) => Some(Self::Created(one.topic_id.into())),
            Change::AddPartitions(one) => Some(Self::Extended(one.topic_id.into())),
            Change::Partition(one) => Some(Self::Extended(one.topic_id.into())),
            Change::RemoveTopic(one) => Some(Self::Deleted(one.topic_id.into())),
            Change::Config(one) => ConfigResource::from_wire(one.resource_type, &one.resource_name)
                .map(Self::Configured),
            Change::UnregisterBroker(one) => Some(Self::Removed(BrokerId(one.broker_id))),
            Change::Mirror(one) => Some(Self::Mirror(one.name.clone())),
            Change::RemoveMirror(one) => Some(Self::Mirror(one.name.clone())),
            Change::MirroredTopic(one) => Some(Self::Stopped(one.topic_id.into())),
            _ => None,
        }
    }
}

/// The authors of selected changes.
pub struct Authors {
    /// `None` stands for records without an author.
    principals: BTreeMap<Subject, BTreeSet<Option<String>>>,
    /// The last batch that took effect.
    last: BatchId,
}

impl Authors {
    /// Prepares the search for `subjects` in the batches after `last`.
    pub fn new(subjects: Vec<Subject>, last: BatchId) -> Self {
        Self { principals: subjects.into_iter().map(|one| (one, BTreeSet::new())).collect(), last }
    }

    /// Searches these entries. `None` if one is not available, because the others could suggest a wrong author.
    pub async fn read(mut self, log: &MetadataNode, offsets: Range<Offset>) -> Option<Self> {
        let mut from = offsets.start;
        while from < offsets.end && !self.principals.is_empty() {
            let end = Offset(from.0 + ENTRIES_MAX).min(offsets.end);
            let entries = log.committed_entries(end, end.0 - from.0).await.ok()?;
            if entries.first()?.offset != from {
                return None;
            }
            for entry in entries {
                if let EntryContent::Changes(batch) = entry.content {
                    self.add(&batch);
                }
            }
            from = end;
        }
        Some(self)
    }

    fn add(&mut self, batch: &MetadataBatch) {
        if !batch.follows(self.last) {
            return;
        }
        self.last = BatchId { term: batch.term, sequence: batch.sequence };
        for (change, principal) in batch.changes() {
            if let Some(subject) = Subject::of(change)
                && let Some(principals) = self.principals.get_mut(&subject)
                && principals.len() <= NAMES_MAX
            {
                principals.insert(principal.map(str::to_owned));
            }
        }
    }

    /// The authors of these changes as text; `None` if none is known.
    pub fn names(&self, subjects: &[Subject]) -> Option<String> {
        let all = subjects.iter().filter_map(|subject| self.principals.get(subject));
        let all: BTreeSet<_> = all.flatten().map(|principal| principal.as_deref()).collect();
        let names: Vec<&str> = all.iter().flatten().copied().take(NAMES_MAX).collect();
        let others = if names.len() < all.len() { " and others" } else { "" };
        (!names.is_empty()).then(|| format!("{}{others}", names.join(" and ")))
    }
}

#[cfg(test)]
mod tests {
    use chronik_metadata::record::{Author, Config};

    use super::*;

    fn configure(sequence: u64, topic: &str, principal: Option<&str>) -> MetadataBatch {
        let config =
            Config { resource_type: 2, resource_name: topic.to_owned(), ..Config::default() };
        let author =
            |name: &str| Author { principal: name.to_owned(), end: 1, ..Author::default() };
        MetadataBatch {
            term: 1,
            sequence,
            previous_sequence: sequence - 1,
            records: vec![Change::Config(config).into()],
            authors: principal.map(author).into_iter().collect(),
        }
    }

    #[test]
    fn only_authors_of_applied_changes_of_the_subject_are_named() {
        let subjects = [Subject::Configured(ConfigResource::Topic("a".into()))];
        let mut authors = Authors::new(subjects.to_vec(), BatchId { term: 1, sequence: 1 });
        authors.add(&configure(2, "b", Some("eve")));
        authors.add(&configure(9, "a", Some("eve")));
        assert_eq!(authors.names(&subjects), None);
        authors.add(&configure(3, "a", Some("ben")));
        authors.add(&configure(4, "a", Some("ann")));
        assert_eq!(authors.names(&subjects).unwrap(), "ann and ben");
        authors.add(&configure(5, "a", None));
        assert_eq!(authors.names(&subjects).unwrap(), "ann and ben and others");
    }
}
