//! ShareAcknowledge API (key 79): acknowledges records that a member of a share group has acquired.

use std::borrow::Cow;

use chronik_types::Uuid;

use super::{AcknowledgementBatch, ShareLeaderIdAndEpoch, ShareNodeEndpoint};
use crate::codec::messages;

messages! {
    api ShareAcknowledge: ShareAcknowledgeRequest<'a> => ShareAcknowledgeResponse<'r>;

    /// The acknowledgements for each partition.
    struct ShareAcknowledgeRequest<'a> {
        group_id: Option<Cow<'a, str>>;
        member_id: Option<Cow<'a, str>>, default Some("".into());
        share_session_epoch: i32;
        is_renew_ack: bool, 2+;
        topics: Vec<AcknowledgeTopic>;
    }

    struct AcknowledgeTopic {
        topic_id: Uuid;
        partitions: Vec<AcknowledgePartition>;
    }

    struct AcknowledgePartition {
        partition_index: i32;
        acknowledgement_batches: Vec<AcknowledgementBatch>;
    }

    /// The result for each partition.
    struct ShareAcknowledgeResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        acquisition_lock_timeout_ms: i32, 2+ ignorable;
        responses: Vec<ShareAcknowledgeTopicResponse<'a>>;
        node_endpoints: Vec<ShareNodeEndpoint<'a>>;
    }

    struct ShareAcknowledgeTopicResponse<'a> {
        topic_id: Uuid;
        partitions: Vec<ShareAcknowledgePartitionData<'a>>;
    }

    struct ShareAcknowledgePartitionData<'a> {
        partition_index: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        current_leader: ShareLeaderIdAndEpoch;
    }
}
