//! Request of any API.

use super::*;
use crate::api::ApiKey;
use crate::codec::{DecodeError, decode_exact};

macro_rules! any_request {
    ($($api:ident: $request:ident $(<$q:lifetime>)?, $response:ident $(<$s:lifetime>)?;)+) => {
        /// A decoded request. Variants have the names of the APIs.
        #[derive(Clone, Debug, PartialEq)]
        #[allow(missing_docs, reason = "see the messages")]
        pub enum AnyRequest<'a> {
            $($api($request $(<$q>)?),)+
        }

        impl<'a> AnyRequest<'a> {
            /// Decodes a request body.
            ///
            /// # Errors
            /// The bytes are not a request of this API, or bytes follow it.
            pub fn decode(
                key: ApiKey,
                version: i16,
                body: &'a [u8],
            ) -> Result<Self, DecodeError> {
                match key {
                    $(ApiKey::$api => decode_exact(body, version).map(Self::$api),)+
                }
            }

            /// The API key of the request.
            #[must_use]
            pub fn key(&self) -> ApiKey {
                match self {
                    $(Self::$api(_) => ApiKey::$api,)+
                }
            }
        }
    };
}

each_api!(any_request);
