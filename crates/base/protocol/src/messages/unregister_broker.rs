//! UnregisterBroker API (key 64): removes the registration of a broker.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api UnregisterBroker: UnregisterBrokerRequest => UnregisterBrokerResponse<'r>;

    /// The broker to remove.
    struct UnregisterBrokerRequest {
        broker_id: i32;
    }

    /// The error code of the change.
    struct UnregisterBrokerResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>, default Some("".into());
    }
}
