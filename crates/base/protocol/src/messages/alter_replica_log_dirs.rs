//! AlterReplicaLogDirs API (key 34): moves replicas between the log directories of a broker.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api AlterReplicaLogDirs: AlterReplicaLogDirsRequest<'a> => AlterReplicaLogDirsResponse<'r>;

    /// The target directories, each with the partitions that move to it.
    struct AlterReplicaLogDirsRequest<'a> {
        dirs: Vec<AlterReplicaLogDir<'a>>;
    }

    struct AlterReplicaLogDir<'a> {
        path: Cow<'a, str>;
        topics: Vec<AlterReplicaLogDirTopic<'a>>;
    }

    struct AlterReplicaLogDirTopic<'a> {
        name: Cow<'a, str>;
        partitions: Vec<i32>;
    }

    /// Whether each move has been accepted.
    struct AlterReplicaLogDirsResponse<'a> {
        throttle_time_ms: i32;
        results: Vec<AlterReplicaLogDirTopicResult<'a>>;
    }

    struct AlterReplicaLogDirTopicResult<'a> {
        topic_name: Cow<'a, str>;
        partitions: Vec<AlterReplicaLogDirPartitionResult>;
    }

    struct AlterReplicaLogDirPartitionResult {
        partition_index: i32;
        error_code: i16;
    }
}
