//! Validation of the fields of StreamsGroupHeartbeat.

use chronik_protocol::messages::{StreamsGroupHeartbeatRequest, TaskIds, TaskOffset};

use super::Streams;
use super::layout::TASKS_MAX;
use super::tasks::{Role, TaskId, TaskOffsets, Tasks, listed};
use super::topology::ID_BYTES_MAX;
use crate::group::GroupError;
use crate::group::modern::wire::require_text;
use crate::group::modern::{JOIN_EPOCH, STATIC_LEAVE_EPOCH};

const CLIENT_TAGS_MAX: usize = 100;

/// Checks what does not depend on the group.
pub(super) fn check_fields(request: &StreamsGroupHeartbeatRequest<'_>) -> Result<(), GroupError> {
    let mut subtopologies = request.topology.iter().flat_map(|topology| &topology.subtopologies);
    if subtopologies.any(|subtopology| !subtopology.source_topic_regex.is_empty()) {
        return Err(GroupError::invalid(
            "Streams groups do not support patterns as source topics. Name the topics, or use \
             group.protocol=classic.",
        ));
    }

    require_text("MemberId", Some(&request.member_id))?;
    require_text("GroupId", Some(&request.group_id))?;
    require_text("InstanceId", request.instance_id.as_deref())?;
    require_text("RackId", request.rack_id.as_deref())?;

    let lists = [&request.active_tasks, &request.standby_tasks, &request.warmup_tasks];
    let flaw = match request.member_epoch {
        JOIN_EPOCH if request.rebalance_timeout_ms == -1 => {
            "A joining member must send RebalanceTimeoutMs."
        }
        JOIN_EPOCH if !lists.iter().all(|list| list.as_ref().is_some_and(Vec::is_empty)) => {
            "A joining member must send empty lists of ActiveTasks, StandbyTasks and WarmupTasks."
        }
        JOIN_EPOCH if request.topology.is_none() => "A joining member must send its Topology.",
        STATIC_LEAVE_EPOCH if request.instance_id.is_none() => {
            "Only a member with an InstanceId can leave temporarily."
        }
        ..STATIC_LEAVE_EPOCH => "MemberEpoch must be at least -2.",
        _ if lists.iter().any(|list| list.is_some() != request.active_tasks.is_some()) => {
            "ActiveTasks, StandbyTasks and WarmupTasks must be sent together."
        }
        epoch if epoch != JOIN_EPOCH && request.topology.is_some() => {
            "Only a joining member can send a Topology."
        }
        _ => return check_sizes(request),
    };
    Err(GroupError::invalid(flaw))
}

fn check_sizes(request: &StreamsGroupHeartbeatRequest<'_>) -> Result<(), GroupError> {
    let offsets = [&request.task_offsets, &request.task_end_offsets].map(Option::as_deref);
    let offsets = offsets.map(Option::unwrap_or_default);
    let tasks = all_tasks(request).map(|entry| entry.partitions.len().max(1)).sum();
    let longest = offsets.iter().map(|list| list.len()).fold(tasks, usize::max);
    let mut ids = (all_tasks(request).map(|entry| &entry.subtopology_id))
        .chain(offsets.into_iter().flatten().map(|entry| &entry.subtopology_id));

    let flaw = if longest as i64 > TASKS_MAX {
        format!("The request lists {longest} tasks, but a group has at most {TASKS_MAX}.")
    } else if ids.any(|id| id.len() > ID_BYTES_MAX) {
        format!("The ID of a subtopology is longer than {ID_BYTES_MAX} bytes.")
    } else if request.client_tags.as_ref().is_some_and(|tags| tags.len() > CLIENT_TAGS_MAX) {
        format!("A member can have at most {CLIENT_TAGS_MAX} client tags.")
    } else {
        return Ok(());
    };
    Err(GroupError::invalid(flaw))
}

fn all_tasks<'r>(
    request: &'r StreamsGroupHeartbeatRequest<'_>,
) -> impl Iterator<Item = &'r TaskIds<'r>> {
    let lists = [&request.active_tasks, &request.standby_tasks, &request.warmup_tasks];
    lists.into_iter().flatten().flatten()
}

/// Checks that the tasks of the request exist, if the tasks of the group are known.
pub(super) fn check_tasks(
    request: &StreamsGroupHeartbeatRequest<'_>,
    group: &Streams,
) -> Result<(), GroupError> {
    let Some((topology, layout)) = group.ready_layout() else { return Ok(()) };
    for TaskIds { subtopology_id: id, partitions } in all_tasks(request) {
        let unknown = || GroupError::invalid(format!("The topology has no subtopology {id}."));
        let count = layout.task_count(topology, id).ok_or_else(unknown)?;
        if let Some(task) = partitions.iter().find(|task| !(0..count).contains(*task)) {
            let message = format!("Subtopology {id} has {count} tasks, and no task {task}.");
            return Err(GroupError::invalid(message));
        }
    }
    Ok(())
}

/// The active and standby tasks that the member owns, if the request lists them.
pub(super) fn owned_tasks(request: &StreamsGroupHeartbeatRequest<'_>) -> Option<Tasks> {
    let lists = [
        (request.active_tasks.as_ref()?, Role::Active),
        (request.standby_tasks.as_ref()?, Role::Standby),
    ];
    let tasks = lists.into_iter().flat_map(|(list, role)| {
        list.iter().flat_map(move |entry| listed(&entry.subtopology_id, &entry.partitions, role))
    });
    Some(tasks.collect())
}

pub(super) fn task_offsets(list: &[TaskOffset<'_>]) -> Result<TaskOffsets, GroupError> {
    let mut offsets = TaskOffsets::new();
    for TaskOffset { subtopology_id, partition, offset } in list {
        let id = TaskId { subtopology: (**subtopology_id).into(), partition: *partition };
        if offsets.insert(id, *offset).is_some() {
            let message = format!("Task {subtopology_id}_{partition} has several offsets.");
            return Err(GroupError::invalid(message));
        }
    }
    Ok(offsets)
}
