//! AddRaftVoter API (key 80): adds a voter to the metadata quorum.

use std::borrow::Cow;

use chronik_types::Uuid;

use crate::codec::messages;

messages! {
    api AddRaftVoter: AddRaftVoterRequest<'a> => AddRaftVoterResponse<'r>;

    /// The voter to add.
    struct AddRaftVoterRequest<'a> {
        cluster_id: Option<Cow<'a, str>>, default Some("".into());
        timeout_ms: i32;
        voter_id: i32;
        voter_directory_id: Uuid;
        listeners: Vec<AddRaftVoterListener<'a>>;
        ack_when_committed: bool, 1+, default true;
    }

    struct AddRaftVoterListener<'a> {
        name: Cow<'a, str>;
        host: Cow<'a, str>;
        port: u16;
    }

    /// The error code of the change.
    struct AddRaftVoterResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>, default Some("".into());
    }
}
