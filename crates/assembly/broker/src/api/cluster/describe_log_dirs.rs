//! DescribeLogDirs: the size of every partition in every data directory.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chronik_features::repair;
use chronik_metadata::Topic;
use chronik_protocol::messages::{
    DescribeLogDirsPartition, DescribeLogDirsRequest, DescribeLogDirsResponse,
    DescribeLogDirsResult, DescribeLogDirsTopic,
};
use chronik_types::{ErrorCode, TopicPartition};

use crate::Broker;
use crate::node::{dir_names, planned_dirs};
use crate::request::context::RequestContext;

/// The requested partitions, by topic.
type Named = BTreeMap<String, BTreeSet<i32>>;

/// Handles DescribeLogDirs.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: DescribeLogDirsRequest<'_>,
) -> DescribeLogDirsResponse<'static> {
    let broker = &ctx.broker;
    if request.damage_action != 0 {
        return repair::api::handle(&ctx.broker.features.repairs, &request);
    }
    let named = request.topics.map(|topics| {
        let mut named = Named::new();
        for requested in topics {
            named.entry(requested.topic.into_owned()).or_default().extend(requested.partitions);
        }
        named
    });
    let own = Arc::clone(broker);
    let sizes = chronik_env::blocking(move || sizes(&own, named)).await;
    let mut results = Vec::with_capacity(broker.options.log_dirs.len());
    for (dir, topics) in broker.options.log_dirs.iter().zip(sizes) {
        let (code, (total_bytes, usable_bytes)) = match broker.storage.is_dir_offline(dir) {
            true => (ErrorCode::KafkaStorageError, (-1, -1)),
            false => (ErrorCode::None, space(broker, dir).await),
        };
        results.push(DescribeLogDirsResult {
            error_code: code.code(),
            log_dir: dir_names::listed(dir).display().to_string().into(),
            topics,
            total_bytes,
            usable_bytes,
            is_cordoned: broker.storage.is_cordoned(dir),
        });
    }
    DescribeLogDirsResponse { results, ..Default::default() }
}

/// The requested partitions of this broker in each directory, ordered by name. Reads directories.
fn sizes(broker: &Broker, named: Option<Named>) -> Vec<Vec<DescribeLogDirsTopic<'static>>> {
    let image = broker.image();
    planned_dirs::update(broker, &image);

    let mut by_dir = vec![Vec::new(); broker.options.log_dirs.len()];
    match named {
        None => {
            for topic in image.topics_by_name() {
                add(broker, &mut by_dir, topic, topic.partitions.iter().map(|(index, _)| index));
            }
        }
        Some(named) => {
            for (name, indexes) in named {
                let Some(topic) = image.topic_named(&name) else { continue };
                add(broker, &mut by_dir, topic, indexes.into_iter());
            }
        }
    }
    by_dir
}

/// Adds the partitions that have a replica on this broker, unless it is offline. A partition without a log is listed
/// in its planned directory, with size 0. A replica that moves is also listed in its target.
fn add(
    broker: &Broker,
    by_dir: &mut [Vec<DescribeLogDirsTopic<'static>>],
    topic: &Topic,
    indexes: impl Iterator<Item = i32>,
) {
    let (node_id, dirs) = (broker.options.node_id, &broker.options.log_dirs);
    let is_replica = |index: &i32| {
        topic.partitions.get(*index).is_some_and(|state| state.replicas.contains(&node_id))
    };
    let default_dir = dirs
        .iter()
        .position(|dir| !broker.storage.is_cordoned(dir) && !broker.storage.is_dir_offline(dir));
    for index in indexes.filter(is_replica) {
        let tp = TopicPartition { topic_id: topic.id, partition: index };
        if broker.storage.is_offline(tp) {
            continue;
        }
        let size = broker.storage.log_size(tp, &topic.name);
        let current = (size.log_dir, size.bytes, 0, false);
        let future =
            size.future.map(|copy| (Some(copy.log_dir), copy.bytes, copy.offset_lag, true));
        for (log_dir, bytes, offset_lag, is_future_key) in [current].into_iter().chain(future) {
            let dir = log_dir.and_then(|found| dirs.iter().position(|dir| *dir == found));
            let Some(topics) = by_dir.get_mut(dir.or(default_dir).unwrap_or(0)) else { continue };
            let partition = DescribeLogDirsPartition {
                partition_index: index,
                partition_size: i64::try_from(bytes).unwrap_or(i64::MAX),
                offset_lag,
                is_future_key,
            };
            match topics.last_mut().filter(|last| *last.name == *topic.name) {
                Some(last) => last.partitions.push(partition),
                None => topics.push(DescribeLogDirsTopic {
                    name: topic.name.to_string().into(),
                    partitions: vec![partition],
                }),
            }
        }
    }
}

/// Total and usable bytes of the volume of `dir`; -1 if unknown.
async fn space(broker: &Arc<Broker>, dir: &std::path::Path) -> (i64, i64) {
    let (disk, dir) = (Arc::clone(&broker.env.disk), dir.to_owned());
    let (total, free) =
        chronik_env::blocking(move || (disk.total_bytes(&dir), disk.free_bytes(&dir))).await;
    let or_unknown = |bytes: std::io::Result<u64>| {
        bytes.ok().and_then(|bytes| i64::try_from(bytes).ok()).unwrap_or(-1)
    };
    (or_unknown(total), or_unknown(free))
}
