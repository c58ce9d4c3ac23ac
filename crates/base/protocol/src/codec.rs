//! Encoding and decoding of messages: the primitive types of Kafka's protocol, and the schema macro
//! that defines messages.
//!
//! **Invariants**
//! - Decoding never panics. Memory for array elements is limited by the number of remaining bytes and
//!   by [`Reader::MEMORY_PER_BYTE`].
//! - Decoded strings, bytes and records borrow from the frame.
//! - Encoding never drops a value silently: if a version lacks a field that is not ignorable, a value
//!   other than the default is an error.
//!
//! **Not here**: the meaning of the fields (the request handlers), and the supported versions
//! ([`crate::api`]).

use crate::api::ApiKey;

mod error;
mod field;
mod reader;
mod records;
mod schema;
mod writer;

#[cfg(test)]
pub(crate) mod allocations;
#[cfg(test)]
pub(crate) mod arbitrary;
#[cfg(test)]
mod tests;

pub use error::{DecodeError, EncodeError};
pub(crate) use field::{ReadField, WriteField, differs};
pub use reader::Reader;
pub use records::Records;
pub(crate) use schema::{default, error_code, field, messages, structs, throttle_time, versions};
pub use writer::{Chunks, Writer};

/// A message that can be decoded.
pub trait Decode<'a>: Sized {
    /// Decodes a message of `version` from `r`. Bytes after the message stay in `r`.
    ///
    /// # Errors
    /// The schema does not have the version, or the bytes are not such a message.
    fn decode(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError>;
}

/// A message that can be encoded.
pub trait Encode {
    /// Encodes the message in `version`.
    ///
    /// # Errors
    /// The schema does not have the version, or the version cannot represent a value. The caller must
    /// then discard `w`, which contains a part of the message.
    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError>;

    /// The field `throttle_time_ms` of a response, if its schema has one.
    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        None
    }
}

/// A request message.
pub trait Request<'a>: Decode<'a> + Encode {
    /// The API of the request.
    const KEY: ApiKey;
    /// The response message, which has the same version.
    type Response<'r>: Decode<'r> + Encode;
}

/// The versions of a message schema.
pub trait Versioned {
    /// The lowest version.
    const MIN: i16;
    /// The highest version.
    const MAX: i16;
    /// The first flexible version (KIP-482); `None` if no version is flexible.
    const FLEXIBLE: Option<i16>;
}

/// The version of the message being decoded or encoded.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Version {
    /// The version of the message, which also applies to nested structs.
    pub number: i16,
    /// Whether the version has compact lengths and tagged fields (KIP-482).
    pub flexible: bool,
}

impl Version {
    /// The version `number` of message `M`, if it exists.
    pub fn of<M: Versioned>(number: i16) -> Option<Self> {
        let flexible = M::FLEXIBLE.is_some_and(|from| number >= from);
        (M::MIN <= number && number <= M::MAX).then_some(Self { number, flexible })
    }
}

/// Decodes a message that must use all of `bytes`.
///
/// # Errors
/// As [`Decode::decode`], and if bytes follow the message.
pub fn decode_exact<'a, M: Decode<'a>>(bytes: &'a [u8], version: i16) -> Result<M, DecodeError> {
    let mut r = Reader::new(bytes);
    let message = M::decode(&mut r, version)?;
    match r.remaining() {
        0 => Ok(message),
        left => Err(DecodeError::TrailingBytes(left)),
    }
}
