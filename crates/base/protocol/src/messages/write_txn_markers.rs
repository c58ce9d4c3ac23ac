//! WriteTxnMarkers API (key 27): writes transaction markers to partitions.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api WriteTxnMarkers: WriteTxnMarkersRequest<'a> => WriteTxnMarkersResponse<'r>;

    /// The markers, each for several partitions.
    struct WriteTxnMarkersRequest<'a> {
        markers: Vec<WritableTxnMarker<'a>>;
    }

    struct WritableTxnMarker<'a> {
        producer_id: i64;
        producer_epoch: i16;
        transaction_result: bool;
        topics: Vec<WritableTxnMarkerTopic<'a>>;
        coordinator_epoch: i32;
        transaction_version: i8, 2+ ignorable;
    }

    struct WritableTxnMarkerTopic<'a> {
        name: Cow<'a, str>;
        partition_indexes: Vec<i32>;
    }

    /// The result for each partition.
    struct WriteTxnMarkersResponse<'a> {
        markers: Vec<WritableTxnMarkerResult<'a>>;
    }

    struct WritableTxnMarkerResult<'a> {
        producer_id: i64;
        topics: Vec<WritableTxnMarkerTopicResult<'a>>;
    }

    struct WritableTxnMarkerTopicResult<'a> {
        name: Cow<'a, str>;
        partitions: Vec<WritableTxnMarkerPartitionResult>;
    }

    struct WritableTxnMarkerPartitionResult {
        partition_index: i32;
        error_code: i16;
    }
}
