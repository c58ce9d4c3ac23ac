//! RemoveRaftVoter API (key 81): removes a voter from the metadata quorum.

use std::borrow::Cow;

use chronik_types::Uuid;

use crate::codec::messages;

messages! {
    api RemoveRaftVoter: RemoveRaftVoterRequest<'a> => RemoveRaftVoterResponse<'r>;

    /// The voter to remove.
    struct RemoveRaftVoterRequest<'a> {
        cluster_id: Option<Cow<'a, str>>, default Some("".into());
        voter_id: i32;
        voter_directory_id: Uuid;
    }

    /// The error code of the change.
    struct RemoveRaftVoterResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>, default Some("".into());
    }
}
