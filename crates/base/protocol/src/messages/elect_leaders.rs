//! ElectLeaders API (key 43): triggers leader elections.

use std::borrow::Cow;

use crate::codec::messages;

/// An election type of Chronik: unclean, with `leader_id` as the only candidate. Other brokers refuse the type, whereas
/// they would ignore the field and elect another replica.
pub const NAMED_LEADER_ELECTION: i8 = 100;
/// An election type of Chronik that keeps the leaders, and accepts that the partitions may have lost acknowledged records.
pub const ACCEPT_LOSS: i8 = 101;
/// The dry run of [`ACCEPT_LOSS`]. The response has only the partitions whose loss is not accepted yet.
pub const LIST_LOSSES: i8 = 102;

messages! {
    api ElectLeaders: ElectLeadersRequest<'a> => ElectLeadersResponse<'r>;

    /// The election type and the partitions; null for all.
    struct ElectLeadersRequest<'a> {
        election_type: i8, 1+;
        topic_partitions: Option<Vec<ElectLeadersTopicPartitions<'a>>>, default Some(Vec::new());
        timeout_ms: i32, default 60000;
        leader_id: i32, 2+ ignorable, tag 10000, default -1;
    }

    struct ElectLeadersTopicPartitions<'a> {
        topic: Cow<'a, str>;
        partitions: Vec<i32>;
    }

    /// The error code of each partition.
    struct ElectLeadersResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16, 1+;
        replica_election_results: Vec<ReplicaElectionResult<'a>>;
    }

    struct ReplicaElectionResult<'a> {
        topic: Cow<'a, str>;
        partition_result: Vec<ElectLeadersPartitionResult<'a>>;
    }

    struct ElectLeadersPartitionResult<'a> {
        partition_id: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>, default Some("".into());
    }
}
