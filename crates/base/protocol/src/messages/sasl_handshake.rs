//! SaslHandshake API (key 17): selects the SASL mechanism.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api SaslHandshake: SaslHandshakeRequest<'a> => SaslHandshakeResponse<'r>;

    /// The mechanism that the client selects.
    struct SaslHandshakeRequest<'a> {
        mechanism: Cow<'a, str>;
    }

    /// The mechanisms that the listener supports.
    struct SaslHandshakeResponse<'a> {
        error_code: i16;
        mechanisms: Vec<Cow<'a, str>>;
    }
}
