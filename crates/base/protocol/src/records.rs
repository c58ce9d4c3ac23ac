//! Records of `__consumer_offsets`, `__share_group_state` and `__transaction_state`, and the consumer protocol of
//! classic groups.
//!
//! **Invariants**: keys and values start with a two-byte version. The version of a key determines the
//! record type. Keys have no flexible versions. The encoding is that of Kafka, so that its tools can
//! read the topics.
//!
//! **Not here**: writing and replaying the records (the coordinator).

mod consumer_group;
mod consumer_protocol;
mod group;
mod key;
mod share_group;
mod share_state;
mod streams_group;
#[cfg(test)]
mod tests;
mod transaction;

use bytes::Bytes;

use crate::codec::{Decode, DecodeError, Encode, EncodeError, Reader, Versioned, Writer};
pub use consumer_group::*;
pub use consumer_protocol::*;
pub use group::*;
pub use key::*;
pub use share_group::*;
pub use share_state::*;
pub use streams_group::*;
pub use transaction::*;

/// Encodes a message with its version as prefix.
///
/// # Errors
/// As [`Encode::encode`].
pub fn encode_versioned<M: Encode>(message: &M, version: i16) -> Result<Bytes, EncodeError> {
    let mut w = Writer::with_capacity(128);
    w.put(&version.to_be_bytes());
    message.encode(&mut w, version)?;
    Ok(w.finish().concat().freeze())
}

/// Decodes a message with its version as prefix.
///
/// # Errors
/// The version is unknown, or the bytes are not such a message, or bytes follow it.
pub fn decode_versioned<'a, M: Decode<'a>>(bytes: &'a [u8]) -> Result<M, DecodeError> {
    let mut r = Reader::new(bytes);
    let version = r.i16()?;
    let message = M::decode(&mut r, version)?;
    match r.remaining() {
        0 => Ok(message),
        left => Err(DecodeError::TrailingBytes(left)),
    }
}

/// Decodes a subscription or assignment with its version as prefix. New versions of the consumer
/// protocol only append fields, so an unknown version is decoded as the latest known one, and the
/// remaining bytes are ignored.
///
/// # Errors
/// The version is negative, or the bytes are not such a message.
pub fn decode_consumer_protocol<'a, M>(bytes: &'a [u8]) -> Result<M, DecodeError>
where
    M: Decode<'a> + Versioned,
{
    let mut r = Reader::new(bytes);
    let version = r.i16()?;
    M::decode(&mut r, version.min(M::MAX))
}
