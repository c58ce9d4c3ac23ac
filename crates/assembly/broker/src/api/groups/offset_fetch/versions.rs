//! Versions of OffsetFetch: up to version 7 a request has one group, later versions have several.

use chronik_protocol::messages::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics, OffsetFetchResponse,
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponseTopic,
};

/// From this version on, a request has several groups.
const GROUPS_FROM: i16 = 8;
/// From this version on, a response has a group error code.
const GROUP_ERROR_FROM: i16 = 2;

/// The groups in a request of this version.
pub(super) fn requested_groups<'a>(
    request: OffsetFetchRequest<'a>,
    version: i16,
) -> Vec<OffsetFetchRequestGroup<'a>> {
    if version >= GROUPS_FROM {
        return request.groups;
    }
    let topics = request.topics.map(|topics| {
        let topics = topics.into_iter().map(|topic| OffsetFetchRequestTopics {
            name: topic.name,
            partition_indexes: topic.partition_indexes,
            ..Default::default()
        });
        topics.collect()
    });
    vec![OffsetFetchRequestGroup { group_id: request.group_id, topics, ..Default::default() }]
}

/// The response of this version for the fetched groups. Version 1 has no group error code, so each requested
/// partition has the error.
pub(super) fn response_for_version<'a>(
    mut groups: Vec<OffsetFetchResponseGroup<'a>>,
    requested: &[OffsetFetchRequestGroup<'a>],
    version: i16,
) -> OffsetFetchResponse<'a> {
    if version >= GROUPS_FROM {
        return OffsetFetchResponse { groups, ..Default::default() };
    }
    let Some(group) = groups.pop() else { return OffsetFetchResponse::default() };
    if group.error_code != 0 && version < GROUP_ERROR_FROM {
        let topics = requested.iter().filter_map(|group| group.topics.as_ref()).flatten();
        let topics = topics.map(|topic| OffsetFetchResponseTopic {
            name: topic.name.clone(),
            partitions: topic
                .partition_indexes
                .iter()
                .map(|index| OffsetFetchResponsePartition {
                    partition_index: *index,
                    committed_offset: -1,
                    error_code: group.error_code,
                    ..Default::default()
                })
                .collect(),
        });
        return OffsetFetchResponse { topics: topics.collect(), ..Default::default() };
    }
    let topics = group.topics.into_iter().map(|topic| OffsetFetchResponseTopic {
        name: topic.name,
        partitions: topic
            .partitions
            .into_iter()
            .map(|partition| OffsetFetchResponsePartition {
                partition_index: partition.partition_index,
                committed_offset: partition.committed_offset,
                committed_leader_epoch: partition.committed_leader_epoch,
                metadata: partition.metadata,
                error_code: partition.error_code,
            })
            .collect(),
    });
    let topics = topics.collect();
    OffsetFetchResponse { topics, error_code: group.error_code, ..Default::default() }
}

#[cfg(test)]
mod tests {
    use chronik_protocol::messages::{
        OffsetFetchRequestTopic, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
    };

    use super::*;

    #[test]
    fn old_versions_have_one_group() {
        let topic = OffsetFetchRequestTopic { name: "t".into(), partition_indexes: vec![3] };
        let request = OffsetFetchRequest {
            group_id: "g".into(),
            topics: Some(vec![topic]),
            ..Default::default()
        };
        let groups = requested_groups(request, 5);
        assert_eq!(groups[0].group_id, "g");
        assert_eq!(groups[0].topics.as_ref().unwrap()[0].partition_indexes, [3]);
        let all = OffsetFetchRequest { topics: None, ..Default::default() };
        assert_eq!(requested_groups(all, 2)[0].topics, None);

        let partition = OffsetFetchResponsePartitions {
            partition_index: 3,
            committed_offset: 9,
            committed_leader_epoch: 2,
            ..Default::default()
        };
        let fetched = OffsetFetchResponseGroup {
            group_id: "g".into(),
            topics: vec![OffsetFetchResponseTopics {
                name: "t".into(),
                partitions: vec![partition],
                ..Default::default()
            }],
            error_code: 0,
        };
        let response = response_for_version(vec![fetched.clone()], &groups, 5);
        assert_eq!(response.topics[0].partitions[0].committed_leader_epoch, 2);
        assert_eq!(response_for_version(vec![fetched.clone()], &groups, 8).groups, [fetched]);
    }

    #[test]
    fn version_1_reports_a_group_error_for_each_partition() {
        let requested = OffsetFetchRequestGroup {
            topics: Some(vec![OffsetFetchRequestTopics {
                name: "t".into(),
                partition_indexes: vec![3],
                ..Default::default()
            }]),
            ..Default::default()
        };
        let failed = OffsetFetchResponseGroup { error_code: 16, ..Default::default() };
        let requested = [requested];
        let response = response_for_version(vec![failed.clone()], &requested, 1);
        assert_eq!((response.error_code, response.topics[0].partitions[0].error_code), (0, 16));
        assert_eq!(response_for_version(vec![failed], &requested, 2).error_code, 16);
    }
}
