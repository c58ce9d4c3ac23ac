//! ShareFetch API (key 78): acquires records for a member of a share group, and acknowledges earlier ones.

use std::borrow::Cow;

use chronik_types::Uuid;

use crate::codec::{Records, messages};

messages! {
    api ShareFetch: ShareFetchRequest<'a> => ShareFetchResponse<'r>;

    /// The changes of a share session, acknowledgements, and the limits of the response.
    struct ShareFetchRequest<'a> {
        group_id: Option<Cow<'a, str>>;
        member_id: Option<Cow<'a, str>>, default Some("".into());
        share_session_epoch: i32;
        max_wait_ms: i32;
        min_bytes: i32;
        max_bytes: i32, default i32::MAX;
        max_records: i32;
        batch_size: i32;
        share_acquire_mode: i8, 2+ ignorable;
        is_renew_ack: bool, 2+;
        topics: Vec<ShareFetchTopic>;
        forgotten_topics_data: Vec<ShareForgottenTopic>;
    }

    struct ShareFetchTopic {
        topic_id: Uuid;
        partitions: Vec<ShareFetchPartition>;
    }

    struct ShareFetchPartition {
        partition_index: i32;
        acknowledgement_batches: Vec<AcknowledgementBatch>;
    }

    struct AcknowledgementBatch {
        first_offset: i64;
        last_offset: i64;
        acknowledge_types: Vec<i8>;
    }

    struct ShareForgottenTopic {
        topic_id: Uuid;
        partitions: Vec<i32>;
    }

    /// The record batches of each partition, and the offsets in them that the member has acquired.
    struct ShareFetchResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        acquisition_lock_timeout_ms: i32;
        responses: Vec<ShareFetchableTopicResponse<'a>>;
        node_endpoints: Vec<ShareNodeEndpoint<'a>>;
    }

    struct ShareFetchableTopicResponse<'a> {
        topic_id: Uuid;
        partitions: Vec<ShareFetchPartitionData<'a>>;
    }

    struct ShareFetchPartitionData<'a> {
        partition_index: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        acknowledge_error_code: i16;
        acknowledge_error_message: Option<Cow<'a, str>>;
        current_leader: ShareLeaderIdAndEpoch;
        records: Records<'a>, null 0-0, default Records::EMPTY;
        acquired_records: Vec<AcquiredRecords>;
    }

    struct ShareLeaderIdAndEpoch {
        leader_id: i32;
        leader_epoch: i32;
    }

    struct AcquiredRecords {
        first_offset: i64;
        last_offset: i64;
        delivery_count: i16;
    }

    struct ShareNodeEndpoint<'a> {
        node_id: i32;
        host: Cow<'a, str>;
        port: i32;
        rack: Option<Cow<'a, str>>;
    }
}
