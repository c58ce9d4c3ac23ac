//! Encoding and strict decoding of metadata batches.

use bytes::Bytes;
use chronik_types::{NewerFormat, newer_content};
use prost::Message as _;

use crate::record::MetadataBatch;

/// The first byte of an encoded batch: the version of the encoding, not of the records.
const FORMAT: u8 = 1;
/// The name of a batch in errors.
const NAME: &str = "the metadata log entry";

/// An entry of the metadata log cannot be decoded. The node must stop, because its image would
/// differ from those of other nodes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeBatchError {
    /// The entry has no bytes.
    #[error("empty metadata log entry")]
    Empty,
    /// No version writes this encoding.
    #[error("invalid format {0} of a metadata log entry")]
    Format(u8),
    /// The entry has the encoding of a later version.
    #[error(transparent)]
    Newer(#[from] NewerFormat),
    /// The entry is not a Protocol Buffers message.
    #[error("malformed metadata log entry: {0}")]
    Malformed(#[from] prost::DecodeError),
    /// The record with this index has an unknown type.
    #[error("{}", newer_content(NAME, format_args!("type of record {}", .0)))]
    UnknownRecord(usize),
    /// A record or the batch has an unknown field.
    #[error("{}", newer_content(NAME, "fields"))]
    UnknownField,
}

/// Encodes a batch as an entry of the metadata log.
#[must_use]
pub fn encode_batch(batch: &MetadataBatch) -> Bytes {
    let mut bytes = Vec::with_capacity(1 + batch.encoded_len());
    bytes.push(FORMAT);
    batch.encode_raw(&mut bytes);
    bytes.into()
}

/// Decodes an entry of the metadata log.
///
/// # Errors
/// [`DecodeBatchError`] for all bytes that [`encode_batch`] of this version does not produce,
/// including records and fields of later versions.
pub fn decode_batch(bytes: &[u8]) -> Result<MetadataBatch, DecodeBatchError> {
    let (format, body) = bytes.split_first().ok_or(DecodeBatchError::Empty)?;
    NewerFormat::check(NAME, (*format).into(), FORMAT.into())?;
    if *format != FORMAT {
        return Err(DecodeBatchError::Format(*format));
    }
    let batch = MetadataBatch::decode(body)?;
    if let Some(at) = batch.records.iter().position(|record| record.change.is_none()) {
        return Err(DecodeBatchError::UnknownRecord(at));
    }
    // The encoding of known fields is unique, so another length means an unknown field.
    if batch.encoded_len() != body.len() {
        return Err(DecodeBatchError::UnknownField);
    }
    Ok(batch)
}

#[cfg(test)]
pub(crate) mod tests;
