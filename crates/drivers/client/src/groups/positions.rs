//! Positions of groups: the committed offsets, or the start offsets of a share group.

use std::{collections::BTreeMap, sync::Arc};

use chronik_protocol::messages::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
};
use chronik_types::ErrorCode;

use super::{GroupOffsets, GroupType, fetch_offsets};
use crate::{
    client::Client,
    connection::Connection,
    error::{Error, Rejection},
    metadata::PartitionName,
    routing::Results,
};

/// The position of a group in one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupPosition {
    /// The group is done with all records before this offset.
    pub offset: i64,
    /// The number of later offsets that a share group is not done with; `None` for other groups, and before Kafka 4.2.
    pub lag: Option<i64>,
}

/// The positions of a group, ordered by partition. Partitions that it has never read are left out.
pub type GroupPositions = BTreeMap<PartitionName, GroupPosition>;

impl Client {
    /// Requests the positions of groups.
    ///
    /// # Errors
    /// See [`Error`]. The results can contain further errors.
    pub async fn group_positions(
        &self,
        groups: Vec<(String, GroupType)>,
    ) -> Result<Results<String, GroupPositions>, Error> {
        self.call_coordinators(groups, request_positions).await
    }
}

async fn request_positions(
    coordinator: Connection,
    groups: Vec<(String, GroupType)>,
) -> Result<Results<String, GroupPositions>, Error> {
    let (share, others): (Vec<_>, Vec<_>) =
        groups.into_iter().partition(|(_, kind)| *kind == GroupType::Share);

    let mut results = Vec::new();
    if !share.is_empty() {
        results = start_offsets(&coordinator, &share).await?;
    }
    if !others.is_empty() {
        let others = others.into_iter().map(|(group, _)| (group, ())).collect();
        let committed = fetch_offsets(coordinator, others).await?;
        for (group, offsets) in committed {
            results.push((group, offsets.map(positions)));
        }
    }
    Ok(results)
}

fn positions(offsets: GroupOffsets) -> GroupPositions {
    offsets
        .into_iter()
        .map(|(name, committed)| (name, GroupPosition { offset: committed.offset, lag: None }))
        .collect()
}

async fn start_offsets(
    coordinator: &Connection,
    groups: &[(String, GroupType)],
) -> Result<Results<String, GroupPositions>, Error> {
    let group = |(group, _): &(String, GroupType)| DescribeShareGroupOffsetsRequestGroup {
        group_id: group.clone().into(),
        topics: None,
    };
    let request = DescribeShareGroupOffsetsRequest { groups: groups.iter().map(group).collect() };

    let reply = match coordinator.call(&request).await {
        // Kafka 4.0 lists share groups without this request, which must not hide the other groups.
        Err(Error::Unsupported { .. }) => {
            let unsupported = || Err(ErrorCode::UnsupportedVersion.into());
            return Ok(groups.iter().map(|(group, _)| (group.clone(), unsupported())).collect());
        }
        reply => reply?,
    };

    let results = reply.decode()?.groups.into_iter().map(|group| {
        let mut positions = GroupPositions::new();
        let mut check = Rejection::check(group.error_code, group.error_message.as_deref());
        for topic in &group.topics {
            let name: Arc<str> = (*topic.topic_name).into();
            for partition in &topic.partitions {
                match Rejection::check(partition.error_code, partition.error_message.as_deref()) {
                    Ok(()) if partition.start_offset >= 0 => {
                        let lag = (partition.lag >= 0).then_some(partition.lag);
                        let position = GroupPosition { offset: partition.start_offset, lag };
                        let key = PartitionName::new(name.clone(), partition.partition_index);
                        positions.insert(key, position);
                    }
                    // A position that is unknown for now must not look like that of a new partition.
                    Err(rejection) if is_share_coordinator_unavailable(rejection.code) => {
                        check = check.and(Err(rejection));
                    }
                    _ => {}
                }
            }
        }

        (group.group_id.to_string(), check.map(|()| positions))
    });
    Ok(results.collect())
}

/// Whether the coordinator of the state of a share partition is not available.
fn is_share_coordinator_unavailable(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::NotCoordinator
    )
}
