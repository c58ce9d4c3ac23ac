//! Tasks: the units of work of a streams group, and sets of them.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use chronik_protocol::messages::TaskIds;
use chronik_types::PartitionId;

use crate::group::owned;

/// The work of one subtopology on the partitions with one number.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TaskId {
    pub(super) subtopology: Arc<str>,
    pub(super) partition: PartitionId,
}

/// The part that a member has in a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    /// The member processes the input.
    Active,
    /// The member keeps a copy of the state.
    Standby,
}

/// One copy of a task.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Task {
    pub(super) id: TaskId,
    pub(super) role: Role,
    /// The member epoch in which an active task was assigned; otherwise 0.
    pub(super) epoch: i32,
}

impl Task {
    pub(super) fn new(id: TaskId, role: Role) -> Self {
        Self { id, role, epoch: 0 }
    }

    fn key(&self) -> (Role, &TaskId) {
        (self.role, &self.id)
    }
}

/// For each task, the sum of the offsets in its changelogs.
pub(super) type TaskOffsets = BTreeMap<TaskId, i64>;

/// A set of copies of tasks, ordered by role and ID. Cloning is O(1).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::group) struct Tasks(Arc<[Task]>);

impl Tasks {
    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Task> {
        self.0.iter()
    }

    pub(super) fn get(&self, id: &TaskId, role: Role) -> Option<&Task> {
        self.0.get(self.0.binary_search_by(|task| task.key().cmp(&(role, id))).ok()?)
    }

    /// Whether the set has this task in this role, with any epoch.
    pub(super) fn contains(&self, task: &Task) -> bool {
        self.get(&task.id, task.role).is_some()
    }

    /// Whether both sets have the same tasks in the same roles.
    pub(super) fn has_same_tasks(&self, other: &Self) -> bool {
        self.iter().map(Task::key).eq(other.iter().map(Task::key))
    }

    /// The tasks of one role, by subtopology.
    pub(super) fn by_subtopology(&self, role: Role) -> impl Iterator<Item = (&str, &[Task])> {
        let chunks =
            self.0.chunk_by(|a, b| a.role == b.role && a.id.subtopology == b.id.subtopology);
        chunks.filter_map(move |tasks| {
            let first = tasks.first().filter(|first| first.role == role)?;
            Some((&*first.id.subtopology, tasks))
        })
    }

    /// The tasks of one role, for a response.
    pub(super) fn to_wire(&self, role: Role) -> Vec<TaskIds<'static>> {
        let convert =
            |(id, tasks)| TaskIds { subtopology_id: owned(id), partitions: partitions(tasks) };
        self.by_subtopology(role).map(convert).collect()
    }
}

pub(super) fn partitions(tasks: &[Task]) -> Vec<PartitionId> {
    tasks.iter().map(|task| task.id.partition).collect()
}

/// The tasks in one entry of a request or record.
pub(super) fn listed(
    subtopology: &str,
    partitions: &[PartitionId],
    role: Role,
) -> impl Iterator<Item = Task> {
    let subtopology = Arc::<str>::from(subtopology);
    partitions.iter().map(move |&partition| {
        Task::new(TaskId { subtopology: Arc::clone(&subtopology), partition }, role)
    })
}

impl FromIterator<Task> for Tasks {
    fn from_iter<I: IntoIterator<Item = Task>>(tasks: I) -> Self {
        let mut tasks: Vec<_> = tasks.into_iter().collect();
        tasks.sort_by(|a, b| a.key().cmp(&b.key()));
        tasks.dedup_by(|a, b| a.key() == b.key());
        Self(tasks.into())
    }
}

/// The form in the logs of Kafka Streams.
impl fmt::Debug for TaskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}", self.subtopology, self.partition)
    }
}
