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
        self.call_coordinators(groups, request).await
    }
}

async fn request(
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
        results.extend(committed.into_iter().map(|(group, found)| (group, found.map(positions))));
    }
    Ok(results)
}

fn positions(offsets: GroupOffsets) -> GroupPositions {
    let offsets = offsets.into_iter();
    offsets.map(|(name, one)| (name, GroupPosition { offset: one.offset, lag: None })).collect()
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
            for one in &topic.partitions {
                match Rejection::check(one.error_code, one.error_message.as_deref()) {
                    Ok(()) if one.start_offset >= 0 => {
                        let lag = Some(one.lag).filter(|lag| *lag >= 0);
                        let partition = PartitionName::new(name.clone(), one.partition_index);
                        positions
                            .insert(partition, GroupPosition { offset: one.start_offset, lag });
                    }
                    // A position that is unknown for now must not look like that of a new partition.
                    Err(rejection) if is_about_state(rejection.code) => {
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
fn is_about_state(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::NotCoordinator
    )
}
