//! AlterReplicaLogDirs: requests moves of replicas between the data directories of this broker.

use std::collections::BTreeMap;
use std::path::Path;

use chronik_core::audit::{Change, Outcome};
use chronik_env::NAME_BYTES_MAX;
use chronik_log::DirMoveError;
use chronik_metadata::{MetadataImage, Topic};
use chronik_protocol::messages::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsRequest,
    AlterReplicaLogDirsResponse,
};
use chronik_types::{BrokerId, ErrorCode, TopicPartition};

use crate::node::dir_names;
use crate::request::context::RequestContext;

/// Handles AlterReplicaLogDirs. The response does not wait for the moves; DescribeLogDirs shows them.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: AlterReplicaLogDirsRequest<'_>,
) -> AlterReplicaLogDirsResponse<'static> {
    // As in Kafka, the last directory counts for a partition that is named twice.
    let mut targets: BTreeMap<&str, BTreeMap<i32, &str>> = BTreeMap::new();
    for dir in &request.dirs {
        for topic in dir.topics.iter().filter(|topic| !topic.partitions.is_empty()) {
            let partitions = topic.partitions.iter().map(|partition| (*partition, &*dir.path));
            targets.entry(&topic.name).or_default().extend(partitions);
        }
    }

    let mut results = Vec::with_capacity(targets.len());
    for (topic, targets) in targets {
        let mut partitions = Vec::with_capacity(targets.len());
        for (partition_index, target) in targets {
            let error = request_move(ctx, topic, partition_index, Path::new(target)).await.err();
            let error_code = error.unwrap_or(ErrorCode::None).code();
            partitions.push(AlterReplicaLogDirPartitionResult { partition_index, error_code });
        }
        results.push(AlterReplicaLogDirTopicResult {
            topic_name: topic.to_owned().into(),
            partitions,
        });
    }
    AlterReplicaLogDirsResponse { throttle_time_ms: 0, results }
}

async fn request_move(
    ctx: &RequestContext,
    name: &str,
    partition: i32,
    target: &Path,
) -> Result<(), ErrorCode> {
    let broker = &ctx.broker;
    let configured = broker.options.log_dirs.iter().find(|dir| dir_names::is_name_of(target, dir));
    let target = configured.ok_or(ErrorCode::LogDirNotFound)?;
    let image = broker.image();
    let topic =
        topic_of_replica(&image, name, partition, broker.options.node_id).inspect_err(|_| {
            // As in Kafka, a reassignment can name the directory first, and then needs no second copy.
            if name.len() <= NAME_BYTES_MAX {
                broker.storage.prefer_dir(name, partition, target);
            }
        })?;

    let replica = format!("{name}-{partition} to {}", target.display());
    let tp = TopicPartition { topic_id: topic.id, partition };
    let storage = broker.storage.clone();
    let topic = topic.name.clone();
    let target = target.clone();
    let requested = chronik_env::blocking(move || storage.request_dir_move(tp, &topic, &target));
    let requested = requested.await;

    let change = Change::new("move replica", [replica]).about("node", broker.options.node_id);
    ctx.record_change(&change, if requested.is_ok() { Outcome::Done } else { Outcome::Unchanged });
    requested.map_err(|error| match error {
        DirMoveError::UnknownDir(_) => ErrorCode::LogDirNotFound,
        DirMoveError::Cordoned(_) => ErrorCode::InvalidReplicaAssignment,
        DirMoveError::NoSpace(_) | DirMoveError::Disk(_) | DirMoveError::Stopped(_) => {
            tracing::warn!(
                topic = name, partition, %error,
                "move to another data directory refused"
            );
            ErrorCode::KafkaStorageError
        }
    })
}

/// The topic of a partition of which `node` has a replica.
fn topic_of_replica<'i>(
    image: &'i MetadataImage,
    name: &str,
    partition: i32,
    node: BrokerId,
) -> Result<&'i Topic, ErrorCode> {
    let topic = image.topic_named(name).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let state = topic.partitions.get(partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    if !state.replicas.contains(&node) {
        return Err(ErrorCode::ReplicaNotAvailable);
    }
    Ok(topic)
}
