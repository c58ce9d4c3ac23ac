//! Groups with members in the history.

use std::cell::RefMut;
use std::collections::BTreeMap;

use chronik_types::{Offset, TopicId, TopicPartition};

use super::{History, MARKER};
use crate::checkers::commits::Commits;
use crate::checkers::epochs::Epochs;
use crate::checkers::ownership::Ownership;
use crate::checkers::queue::Queue;
use crate::simulation::plan::GroupKind;

/// A task of a streams group: subtopology and partition.
pub type Task = (u8, i32);

/// Something that only one member may own at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Resource {
    Partition(TopicPartition),
    /// A partition of a share group, with the number of its member.
    Shared(u64, TopicPartition),
    ActiveTask(Task),
    /// The state of an active or standby task in the process with this number.
    StateDirectory(u64, Task),
}

/// The protocol of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protocol {
    Classic,
    Consumer,
    Share,
    Streams,
}

/// The topics of a member.
#[derive(Clone, Debug)]
pub enum Subscription {
    Names(Vec<String>),
    /// [`Self::PATTERN`].
    Pattern,
}

impl Subscription {
    /// Also matches the topics that are created and deleted during the run.
    pub const PATTERN: &str = "(fixed|admin)-.*";

    pub fn names(&self) -> &[String] {
        match self {
            Self::Names(names) => names,
            Self::Pattern => &[],
        }
    }

    pub fn contains(&self, topic: &str) -> bool {
        match self {
            Self::Names(names) => names.iter().any(|name| name == topic),
            Self::Pattern => topic.starts_with("fixed-") || topic.starts_with("admin-"),
        }
    }
}

/// The observations of the members of one group.
#[derive(Default)]
pub struct GroupHistory {
    /// The current process of each member.
    pub members: BTreeMap<String, (Protocol, Subscription)>,
    pub epochs: Epochs,
    pub owners: Ownership<Resource>,
    pub commits: Commits<TopicPartition>,
    pub queue: Queue<TopicPartition>,
    /// The start offset of each share partition at the end of the run.
    pub start_offsets: BTreeMap<TopicPartition, i64>,
}

/// The headers of a dead letter.
pub struct DeadLetter {
    pub topic: String,
    pub partition: i32,
    pub offset: i64,
    pub delivery_count: i16,
}

impl History {
    pub fn group(&self, kind: GroupKind) -> RefMut<'_, GroupHistory> {
        RefMut::map(self.groups_with_members.borrow_mut(), |all| all.entry(kind).or_default())
    }

    /// The ID of a permanent topic.
    pub fn topic_id(&self, name: &str) -> TopicId {
        let topics = self.topics.borrow();
        let found = topics.iter().find(|(_, topic)| topic.name == name);
        TopicId(*found.unwrap_or_else(|| panic!("there is no permanent topic {name}")).0)
    }

    /// Registers a dead letter that a consumer has read at this offset.
    pub fn see_dead_letter(&self, who: &str, tp: TopicPartition, at: Offset, letter: &DeadLetter) {
        self.occupy(who, tp, at, MARKER);
        let topic_id = self.topic_id(&letter.topic);
        let record = (TopicPartition { topic_id, partition: letter.partition }, letter.offset);
        self.group(GroupKind::Share).queue.add_dead_letter(record, letter.delivery_count);
    }
}
