//! Values of the records of streams groups, in Kafka's schemas. Their lists of warm-up tasks are empty.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use chronik_protocol::messages::StreamsEndpoint;
use chronik_protocol::records::{
    AssignedTaskIds, MemberEndpoint, RecordKey, RecordKeyValue,
    StreamsGroupCurrentMemberAssignmentValue, StreamsGroupMemberMetadataValue,
    StreamsGroupMetadataValue, StreamsGroupTargetAssignmentMemberValue, TargetTaskIds,
};

use super::reconciliation::Ownership;
use super::target::AssignorSettings;
use super::tasks::{Role, Task, Tasks, listed, partitions};
use super::topology::Topology;
use super::{Instance, Streams};
use crate::ReplayError;
use crate::group::modern::{Current, Decoded, MemberMetadata, MemberState};
use crate::group::owned;
use crate::group::record::encode;
use crate::shard::decode_record_value;

/// The version of all values.
const VERSION: i16 = 0;
/// The states of a member, with their numbers in records.
const STATES: [(i8, MemberState); 3] =
    [(1, MemberState::Stable), (2, MemberState::Unrevoked), (3, MemberState::Unreleased)];
const STANDBY_COUNT_KEY: &str = "num.standby.replicas";
const TAGS_KEY: &str = "rack.aware.assignment.tags";

pub(super) fn encode_group(group: &Streams, epoch: i32, metadata_hash: i64) -> Bytes {
    let AssignorSettings { standby_count, tags } = &*group.settings;
    let settings = [(STANDBY_COUNT_KEY, standby_count.to_string()), (TAGS_KEY, tags.join(","))];
    let settings = (settings.into_iter().filter(|(_, value)| !value.is_empty()))
        .map(|(key, value)| RecordKeyValue { key: key.into(), value: value.into() });

    let value = StreamsGroupMetadataValue {
        epoch,
        metadata_hash,
        validated_topology_epoch: group.validated_epoch.unwrap_or(-1),
        last_assignment_configs: Some(settings.collect()),
        ..Default::default()
    };
    encode(&value, VERSION)
}

pub(super) fn encode_topology(topology: &Topology) -> Bytes {
    encode(topology.to_record(), VERSION)
}

pub(super) fn encode_member(metadata: &MemberMetadata<Instance>) -> Bytes {
    let Instance { topology_epoch, process_id, endpoint, tags } = &metadata.subscription;
    let tags =
        tags.iter().map(|(key, value)| RecordKeyValue { key: key.into(), value: value.into() });
    let value = StreamsGroupMemberMetadataValue {
        instance_id: metadata.instance.as_deref().map(Cow::Borrowed),
        rack_id: metadata.rack.as_deref().map(Cow::Borrowed),
        client_id: Cow::Borrowed(&metadata.client_id),
        client_host: Cow::Borrowed(&metadata.client_host),
        rebalance_timeout_ms: metadata.rebalance_timeout_ms,
        topology_epoch: *topology_epoch,
        process_id: Cow::Borrowed(process_id),
        user_endpoint: (endpoint.as_ref())
            .map(|endpoint| MemberEndpoint { host: endpoint.host.clone(), port: endpoint.port }),
        client_tags: tags.collect(),
    };
    encode(&value, VERSION)
}

pub(super) fn encode_target(target: &Tasks) -> Bytes {
    let [active_tasks, standby_tasks] = [Role::Active, Role::Standby].map(|role| {
        let entries = target.by_subtopology(role).map(|(id, tasks)| TargetTaskIds {
            subtopology_id: id.into(),
            partitions: partitions(tasks),
        });
        entries.collect()
    });
    let warmup_tasks = Vec::new();
    encode(
        &StreamsGroupTargetAssignmentMemberValue { active_tasks, standby_tasks, warmup_tasks },
        VERSION,
    )
}

pub(super) fn encode_current(current: &Current<Ownership>) -> Bytes {
    let Ownership { assigned, revoking } = &current.assignment;
    let state = STATES.iter().find(|(_, state)| *state == current.state);
    let value = StreamsGroupCurrentMemberAssignmentValue {
        member_epoch: current.epoch,
        previous_member_epoch: current.previous_epoch,
        state: state.map_or(0, |(number, _)| *number),
        active_tasks: stored_tasks(assigned, Role::Active),
        standby_tasks: stored_tasks(assigned, Role::Standby),
        active_tasks_pending_revocation: stored_tasks(revoking, Role::Active),
        standby_tasks_pending_revocation: stored_tasks(revoking, Role::Standby),
        ..Default::default()
    };
    encode(&value, VERSION)
}

fn stored_tasks(tasks: &Tasks, role: Role) -> Vec<AssignedTaskIds<'_>> {
    let entries = tasks.by_subtopology(role).map(|(id, tasks)| {
        let epochs = match role {
            Role::Active => tasks.iter().map(|task| task.epoch).collect(),
            Role::Standby => Vec::new(),
        };
        AssignedTaskIds {
            subtopology_id: id.into(),
            partitions: partitions(tasks),
            assignment_epochs: Some(epochs),
        }
    });
    entries.collect()
}

pub(super) fn decode(
    group: &mut Streams,
    kind: i16,
    value: &Bytes,
) -> Result<Decoded<Streams>, ReplayError> {
    Ok(match kind {
        RecordKey::STREAMS_GROUP_METADATA => {
            let value: StreamsGroupMetadataValue<'_> =
                decode_record_value("the streams group", value)?;
            group.validated_epoch =
                Some(value.validated_topology_epoch).filter(|epoch| *epoch >= 0);
            group.settings = Arc::new(decode_settings(&value));
            Decoded::Group { epoch: value.epoch, metadata_hash: value.metadata_hash }
        }
        RecordKey::STREAMS_GROUP_TOPOLOGY => {
            let value = decode_record_value("the topology", value)?;
            group.topology = Some(Arc::new(Topology::from_record(&value)));
            Decoded::Own
        }
        RecordKey::STREAMS_GROUP_MEMBER_METADATA => {
            Decoded::Member(decode_member(&decode_record_value("the streams member", value)?))
        }
        RecordKey::STREAMS_GROUP_TARGET_ASSIGNMENT_MEMBER => {
            let value: StreamsGroupTargetAssignmentMemberValue<'_> =
                decode_record_value("the target tasks", value)?;
            let lists =
                [(&value.active_tasks, Role::Active), (&value.standby_tasks, Role::Standby)];
            let tasks = lists.into_iter().flat_map(|(list, role)| {
                list.iter()
                    .flat_map(move |entry| listed(&entry.subtopology_id, &entry.partitions, role))
            });
            Decoded::Target(tasks.collect())
        }
        RecordKey::STREAMS_GROUP_CURRENT_MEMBER_ASSIGNMENT => {
            Decoded::Current(decode_current(&decode_record_value("the assigned tasks", value)?)?)
        }
        _ => return Err(ReplayError::UnknownType(kind)),
    })
}

/// A missing or malformed setting gets its default. If that differs from the configuration, the
/// group only rebalances once more.
fn decode_settings(value: &StreamsGroupMetadataValue<'_>) -> AssignorSettings {
    let setting = |key: &str| {
        let mut settings = value.last_assignment_configs.iter().flatten();
        settings.find(|setting| setting.key == key).map_or("", |setting| &setting.value)
    };
    AssignorSettings {
        standby_count: setting(STANDBY_COUNT_KEY).parse().unwrap_or_default(),
        tags: setting(TAGS_KEY).split_terminator(',').map(str::to_owned).collect(),
    }
}

fn decode_member(value: &StreamsGroupMemberMetadataValue<'_>) -> MemberMetadata<Instance> {
    let tags = value.client_tags.iter().map(|tag| (tag.key.to_string(), tag.value.to_string()));
    MemberMetadata {
        instance: value.instance_id.as_deref().map(Into::into),
        rack: value.rack_id.as_deref().map(Into::into),
        client_id: (*value.client_id).into(),
        client_host: (*value.client_host).into(),
        rebalance_timeout_ms: value.rebalance_timeout_ms,
        subscription: Instance {
            topology_epoch: value.topology_epoch,
            process_id: (*value.process_id).into(),
            endpoint: (value.user_endpoint.as_ref()).map(|endpoint| StreamsEndpoint {
                host: owned(&endpoint.host),
                port: endpoint.port,
            }),
            tags: Arc::new(tags.collect()),
        },
    }
}

fn decode_current(
    value: &StreamsGroupCurrentMemberAssignmentValue<'_>,
) -> Result<Current<Ownership>, ReplayError> {
    let state = STATES.iter().find(|(number, _)| *number == value.state);
    let unknown = || ReplayError::Inconsistent(format!("unknown member state {}", value.state));
    let tasks = |active: &[AssignedTaskIds<'_>], standby: &[AssignedTaskIds<'_>]| {
        let active = active.iter().flat_map(|entry| {
            // Kafka 4.1 has written no epochs.
            let epochs = entry.assignment_epochs.iter().flatten().copied();
            let epochs = epochs.chain(std::iter::repeat(value.member_epoch));
            let tasks = listed(&entry.subtopology_id, &entry.partitions, Role::Active);
            tasks.zip(epochs).map(|(task, epoch)| Task { epoch, ..task })
        });
        let standby = (standby.iter())
            .flat_map(|entry| listed(&entry.subtopology_id, &entry.partitions, Role::Standby));
        active.chain(standby).collect()
    };

    Ok(Current {
        epoch: value.member_epoch,
        previous_epoch: value.previous_member_epoch,
        state: state.ok_or_else(unknown)?.1,
        assignment: Ownership {
            assigned: tasks(&value.active_tasks, &value.standby_tasks),
            revoking: tasks(
                &value.active_tasks_pending_revocation,
                &value.standby_tasks_pending_revocation,
            ),
        },
    })
}
