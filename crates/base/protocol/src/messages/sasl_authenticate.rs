//! SaslAuthenticate API (key 36): carries the messages of a SASL mechanism.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api SaslAuthenticate: SaslAuthenticateRequest<'a> => SaslAuthenticateResponse<'r>;

    /// A message of the client.
    struct SaslAuthenticateRequest<'a> {
        auth_bytes: Cow<'a, [u8]>;
    }

    /// A message of the server, or the error of a failed login.
    struct SaslAuthenticateResponse<'a> {
        error_code: i16;
        error_message: Option<Cow<'a, str>>, default Some("".into());
        auth_bytes: Cow<'a, [u8]>;
        session_lifetime_ms: i64, 1+ ignorable;
    }
}
