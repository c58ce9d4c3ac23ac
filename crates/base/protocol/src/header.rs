//! Request and response headers.
//!
//! **Invariant**: the fixed part of a request header is decoded before anything that depends on the API
//! or version, so that errors for unsupported requests have the correlation id.

use std::borrow::Cow;

use bytes::BytesMut;

use crate::api::{self, ApiKey};
use crate::codec::{
    Chunks, Decode, DecodeError, Encode, EncodeError, Reader, Request, Writer, decode_exact,
};

/// The part of the request header that all versions have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestPrefix {
    /// The API key, which can be unsupported.
    pub api_key: i16,
    /// The version of the request and of its response.
    pub api_version: i16,
    /// Identifies the response to this request.
    pub correlation_id: i32,
}

impl RequestPrefix {
    /// The length in bytes.
    pub const BYTES: usize = 8;

    /// Decodes the start of a frame (without the length prefix).
    ///
    /// # Errors
    /// The frame is shorter than [`RequestPrefix::BYTES`].
    pub fn parse(frame: &[u8]) -> Result<Self, DecodeError> {
        Self::read(&mut Reader::new(frame))
    }

    fn read(r: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self { api_key: r.i16()?, api_version: r.i16()?, correlation_id: r.i32()? })
    }
}

/// The header of a supported request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestHeader<'a> {
    /// The fixed part.
    pub prefix: RequestPrefix,
    /// The API of `prefix.api_key`.
    pub key: ApiKey,
    /// The client id.
    pub client_id: Option<Cow<'a, str>>,
}

/// A request header is invalid or unsupported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HeaderError {
    /// The frame is shorter than [`RequestPrefix::BYTES`].
    #[error("frame too short for a request header")]
    TooShort,
    /// The API is not supported.
    #[error("unsupported API key {}", .0.api_key)]
    UnknownApi(RequestPrefix),
    /// The version is not supported. For ApiVersions, the broker responds with version 0 (KIP-511);
    /// for other APIs, it closes the connection.
    #[error("{} does not support version {}", .0.name(), .1.api_version)]
    UnsupportedVersion(ApiKey, RequestPrefix),
    /// The rest of the header is malformed.
    #[error("malformed request header: {1}")]
    Malformed(RequestPrefix, #[source] DecodeError),
}

/// Decodes the header of a request frame (without the length prefix). Also returns the position of
/// the request body.
///
/// # Errors
/// See [`HeaderError`].
pub fn parse_request_header(frame: &[u8]) -> Result<(RequestHeader<'_>, usize), HeaderError> {
    let mut r = Reader::new(frame);
    let prefix = RequestPrefix::read(&mut r).map_err(|_| HeaderError::TooShort)?;
    let key = ApiKey::from_i16(prefix.api_key).ok_or(HeaderError::UnknownApi(prefix))?;
    if !key.api().supports(prefix.api_version) {
        return Err(HeaderError::UnsupportedVersion(key, prefix));
    }
    let client_id = read_client_id(&mut r, api::request_header_version(key, prefix.api_version))
        .map_err(|error| HeaderError::Malformed(prefix, error))?;
    Ok((RequestHeader { prefix, key, client_id }, frame.len() - r.remaining()))
}

/// The client id has a two-byte length in all versions (KIP-511). Header version 2 adds tagged fields
/// after it.
fn read_client_id<'a>(
    r: &mut Reader<'a>,
    header_version: i16,
) -> Result<Option<Cow<'a, str>>, DecodeError> {
    let client_id = match r.string_length(false)? {
        None => None,
        Some(length) => Some(r.text(length)?),
    };
    if header_version >= 2 {
        r.tagged_fields(&mut |_, _| Ok(false))?;
    }
    Ok(client_id)
}

/// Writes the response header for a request of this API and version.
pub fn write_response_header(w: &mut Writer, key: ApiKey, version: i16, correlation_id: i32) {
    w.put(&correlation_id.to_be_bytes());
    if api::response_header_version(key, version) >= 1 {
        w.unsigned_varint(0);
    }
}

/// Encodes a response with its header, without the length prefix.
///
/// # Errors
/// As [`Encode::encode`].
pub fn encode_response<M: Encode>(
    key: ApiKey,
    version: i16,
    correlation_id: i32,
    response: &M,
) -> Result<Chunks, EncodeError> {
    encode_response_with_errors(key, version, correlation_id, response).map(|(chunks, _)| chunks)
}

/// As [`encode_response`]. Also returns the different error codes in the response, except 0.
///
/// # Errors
/// As [`Encode::encode`].
pub fn encode_response_with_errors<M: Encode>(
    key: ApiKey,
    version: i16,
    correlation_id: i32,
    response: &M,
) -> Result<(Chunks, Vec<i16>), EncodeError> {
    let mut w = Writer::with_capacity(256);
    write_response_header(&mut w, key, version, correlation_id);
    response.encode(&mut w, version)?;
    let error_codes = w.take_error_codes();
    Ok((w.finish(), error_codes))
}

/// Decodes a request body.
///
/// # Errors
/// The bytes are not such a request, or bytes follow it.
pub fn decode_request<'a, M: Request<'a>>(body: &'a [u8], version: i16) -> Result<M, DecodeError> {
    decode_exact(body, version)
}

/// For clients: encodes a request with length prefix and header.
///
/// # Errors
/// As [`Encode::encode`], and if the client id or the request is too long.
pub fn encode_request<'a, M: Request<'a>>(
    correlation_id: i32,
    client_id: Option<&str>,
    version: i16,
    request: &M,
) -> Result<BytesMut, EncodeError> {
    let mut w = Writer::with_capacity(256);
    w.put(&[0; 4]);
    w.put(&M::KEY.code().to_be_bytes());
    w.put(&version.to_be_bytes());
    w.put(&correlation_id.to_be_bytes());
    w.string_length(client_id.map(str::len), false)?;
    w.put(client_id.unwrap_or_default().as_bytes());
    if api::request_header_version(M::KEY, version) >= 2 {
        w.unsigned_varint(0);
    }
    request.encode(&mut w, version)?;
    let mut frame = w.finish().concat();
    let length = frame.len() - 4;
    let length = i32::try_from(length).map_err(|_| EncodeError::TooLong(length))?;
    if let Some(prefix) = frame.first_chunk_mut() {
        *prefix = length.to_be_bytes();
    }
    Ok(frame)
}

/// For clients: decodes a response frame (without the length prefix) for a request of type `M`. Also
/// returns the correlation id.
///
/// # Errors
/// The bytes are not such a response, or bytes follow it.
pub fn decode_response<'f, 'm, M: Request<'m>>(
    frame: &'f [u8],
    version: i16,
) -> Result<(i32, M::Response<'f>), DecodeError> {
    let mut r = Reader::new(frame);
    let correlation_id = r.i32()?;
    if api::response_header_version(M::KEY, version) >= 1 {
        r.tagged_fields(&mut |_, _| Ok(false))?;
    }
    let response = M::Response::decode(&mut r, version)?;
    match r.remaining() {
        0 => Ok((correlation_id, response)),
        left => Err(DecodeError::TrailingBytes(left)),
    }
}

#[cfg(test)]
mod tests;
