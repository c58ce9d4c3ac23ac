//! Statuses: conditions of a streams group that a heartbeat reports without an error.

use chronik_protocol::messages::StreamsStatus;

/// The longest detail. Details contain strings of clients, and must fit into a response.
const DETAIL_BYTES_MAX: usize = 4000;

/// A status, with Kafka's code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    StaleTopology = 0,
    MissingSourceTopics = 1,
    IncorrectlyPartitionedTopics = 2,
    MissingInternalTopics = 3,
    ShutdownApplication = 4,
    AssignmentDelayed = 5,
    /// Clients of version 0 fail on this status.
    MissingClientTags = 6,
}

impl Status {
    pub(super) fn with(self, detail: impl Into<String>) -> StreamsStatus<'static> {
        let mut detail = detail.into();
        detail.truncate(detail.floor_char_boundary(DETAIL_BYTES_MAX));
        StreamsStatus { status_code: self as i8, status_detail: detail.into() }
    }
}
