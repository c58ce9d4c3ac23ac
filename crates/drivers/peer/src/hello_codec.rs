//! Encoding of hellos and their responses: one frame with the header of a Kafka request, a magic
//! and a checksum. A listener recognizes it by its API key. Format: `docs/formats/internal.md`.

use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use chronik_protocol::api::INTERNAL_API_KEY;
use chronik_types::crc32c;
use chronik_types::{BrokerId, DirectoryId, Uuid};
use prost::Message as _;

use crate::{
    Channel, ConnectionPurpose, HandshakeRejection, Hello, Identity, RejectionCode, Release,
    VersionRange,
};

/// Limit of the size of a hello or response, without its length field.
const ENVELOPE_BYTES_MAX: usize = 4096;
/// API key, API version, correlation id, magic, checksum.
const ENVELOPE_BYTES_MIN: usize = 2 + 2 + 4 + MAGIC.len() + 4;
const MAGIC: &[u8; 8] = b"CHRONIKP";
/// Stored in the API version field of the request header. The envelope never changes; new protobuf
/// fields extend its content.
const ENVELOPE_VERSION: i16 = 1;
/// The text of a rejection is truncated after this many bytes.
const TEXT_BYTES_MAX: usize = 1024;

/// Why a hello could not be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum HelloError {
    #[error(
        "not the protocol between nodes; check that the address belongs to an internal listener"
    )]
    UnknownProtocol,
    #[error("hello checksum mismatch")]
    Checksum,
    #[error("hello without {0}")]
    Missing(&'static str),
    #[error("invalid hello: {0}")]
    Decode(#[from] prost::DecodeError),
}

/// The response to a hello.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum HelloResponse {
    Accepted(ServerHello),
    Rejected(HandshakeRejection),
    /// The response to a TLS request: the client starts the TLS handshake.
    TlsAccepted,
}

/// Sent by the node that accepts a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ServerHello {
    pub identity: Identity,
    /// The protocol version of this connection.
    pub version: u32,
    /// Time without data after which the sender closes the connection.
    pub keepalive_timeout: Duration,
    pub release: Release,
}

#[derive(Clone, PartialEq, prost::Message)]
struct IdentityFields {
    #[prost(bytes = "bytes", optional, tag = "1")]
    cluster_id: Option<Bytes>,
    #[prost(int32, tag = "2")]
    node_id: i32,
    #[prost(bytes = "bytes", tag = "3")]
    directory_id: Bytes,
    #[prost(bytes = "bytes", tag = "4")]
    incarnation: Bytes,
}

#[derive(Clone, PartialEq, prost::Message)]
struct HelloFields {
    #[prost(message, optional, tag = "1")]
    identity: Option<IdentityFields>,
    #[prost(uint32, tag = "2")]
    version_min: u32,
    #[prost(uint32, tag = "3")]
    version_max: u32,
    #[prost(uint32, tag = "4")]
    channel: u32,
    #[prost(uint32, tag = "5")]
    purpose: u32,
    #[prost(int32, optional, tag = "6")]
    expected_node: Option<i32>,
    #[prost(bytes = "bytes", optional, tag = "7")]
    expected_directory: Option<Bytes>,
    #[prost(uint32, tag = "8")]
    keepalive_timeout_ms: u32,
    /// Requests TLS; the other fields are absent, and the hello follows inside TLS.
    #[prost(bool, tag = "9")]
    requests_tls: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ProofFields {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    proofs: Vec<Bytes>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct HelloResponseFields {
    #[prost(oneof = "HelloResponseField", tags = "1, 2, 3")]
    response: Option<HelloResponseField>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum HelloResponseField {
    #[prost(message, tag = "1")]
    Accepted(ServerHelloFields),
    #[prost(message, tag = "2")]
    Rejected(RejectionFields),
    #[prost(message, tag = "3")]
    TlsAccepted(()),
}

#[derive(Clone, PartialEq, prost::Message)]
struct ServerHelloFields {
    #[prost(message, optional, tag = "1")]
    identity: Option<IdentityFields>,
    #[prost(uint32, tag = "2")]
    version: u32,
    #[prost(uint32, tag = "3")]
    keepalive_timeout_ms: u32,
    #[prost(message, optional, tag = "4")]
    release: Option<Release>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct RejectionFields {
    #[prost(uint32, tag = "1")]
    code: u32,
    #[prost(string, tag = "2")]
    text: String,
}

pub(crate) fn encode_hello(hello: &Hello) -> Bytes {
    envelope(&HelloFields {
        identity: Some(identity_fields(&hello.identity)),
        version_min: hello.versions.min,
        version_max: hello.versions.max,
        channel: hello.channel.code(),
        purpose: hello.purpose.code(),
        expected_node: hello.expected_node.map(|node| node.0),
        expected_directory: hello.expected_directory.map(|id| uuid_field(id.0)),
        keepalive_timeout_ms: millis(hello.keepalive_timeout),
        requests_tls: false,
    })
}

/// The request to start TLS, which a client sends instead of its hello.
pub(crate) fn encode_tls_request() -> Bytes {
    envelope(&HelloFields { requests_tls: true, ..HelloFields::default() })
}

/// Whether the first message of a client requests TLS.
pub(crate) fn is_tls_request(contents: &Bytes) -> bool {
    HelloFields::decode(contents.clone()).is_ok_and(|fields| fields.requests_tls)
}

/// The proofs that follow a hello or response inside TLS.
pub(crate) fn encode_proofs(proofs: Vec<Bytes>) -> Bytes {
    envelope(&ProofFields { proofs })
}

pub(crate) fn decode_proofs(contents: Bytes) -> Result<Vec<Bytes>, HelloError> {
    Ok(ProofFields::decode(contents)?.proofs)
}

pub(crate) fn decode_hello(contents: Bytes) -> Result<Hello, HelloError> {
    let fields = HelloFields::decode(contents)?;
    let channel = Channel::from_code(fields.channel);
    let purpose = ConnectionPurpose::from_code(fields.purpose);
    Ok(Hello {
        identity: identity(fields.identity)?,
        versions: VersionRange { min: fields.version_min, max: fields.version_max },
        channel: channel.ok_or(HelloError::Missing("a known channel"))?,
        purpose: purpose.ok_or(HelloError::Missing("a known purpose"))?,
        expected_node: fields.expected_node.map(BrokerId),
        expected_directory: optional_uuid(fields.expected_directory)?.map(DirectoryId),
        keepalive_timeout: Duration::from_millis(fields.keepalive_timeout_ms.into()),
    })
}

pub(crate) fn encode_hello_response(response: &HelloResponse) -> Bytes {
    let field = match response {
        HelloResponse::Accepted(hello) => HelloResponseField::Accepted(ServerHelloFields {
            identity: Some(identity_fields(&hello.identity)),
            version: hello.version,
            keepalive_timeout_ms: millis(hello.keepalive_timeout),
            release: Some(hello.release.clone()),
        }),
        HelloResponse::Rejected(rejection) => {
            let end = rejection.text.floor_char_boundary(TEXT_BYTES_MAX);
            let text = rejection.text.get(..end).unwrap_or_default().to_owned();
            HelloResponseField::Rejected(RejectionFields { code: rejection.code.code(), text })
        }
        HelloResponse::TlsAccepted => HelloResponseField::TlsAccepted(()),
    };
    envelope(&HelloResponseFields { response: Some(field) })
}

pub(crate) fn decode_hello_response(contents: Bytes) -> Result<HelloResponse, HelloError> {
    match HelloResponseFields::decode(contents)?.response {
        Some(HelloResponseField::Accepted(hello)) => Ok(HelloResponse::Accepted(ServerHello {
            identity: identity(hello.identity)?,
            version: hello.version,
            keepalive_timeout: Duration::from_millis(hello.keepalive_timeout_ms.into()),
            release: hello.release.unwrap_or_default(),
        })),
        Some(HelloResponseField::Rejected(RejectionFields { code, text })) => {
            Ok(HelloResponse::Rejected(HandshakeRejection {
                code: RejectionCode::from_code(code),
                text,
            }))
        }
        Some(HelloResponseField::TlsAccepted(())) => Ok(HelloResponse::TlsAccepted),
        None => Err(HelloError::Missing("a result")),
    }
}

fn envelope(fields: &impl prost::Message) -> Bytes {
    let contents = fields.encode_to_vec();
    let length = ENVELOPE_BYTES_MIN + contents.len();
    assert!(length <= ENVELOPE_BYTES_MAX, "a hello has no long fields");
    let mut bytes = BytesMut::with_capacity(4 + length);
    bytes.put_u32(u32::try_from(length).unwrap_or(u32::MAX));
    bytes.put_i16(INTERNAL_API_KEY);
    bytes.put_i16(ENVELOPE_VERSION);
    bytes.put_u32(0);
    bytes.put_slice(MAGIC);
    bytes.put_u32(crc32c(&contents));
    bytes.put_slice(&contents);
    bytes.freeze()
}

/// The content of an encoded envelope.
pub(crate) fn contents(envelope: &Bytes) -> &[u8] {
    envelope.get(4 + ENVELOPE_BYTES_MIN..).unwrap_or_default()
}

/// Removes one envelope from the front of `read` and returns its content; `None` if it is
/// incomplete. Fails as soon as the first bytes do not match.
pub(crate) fn take_envelope(read: &mut BytesMut) -> Result<Option<Bytes>, HelloError> {
    let mut bytes = read.as_ref();
    let Ok(length) = bytes.try_get_u32() else { return Ok(None) };
    let length = usize::try_from(length)
        .ok()
        .filter(|length| (ENVELOPE_BYTES_MIN..=ENVELOPE_BYTES_MAX).contains(length))
        .ok_or(HelloError::UnknownProtocol)?;
    let Some(mut bytes) = bytes.get(..length) else { return Ok(None) };
    let key = bytes.try_get_i16().unwrap_or_default();
    let version = bytes.try_get_i16().unwrap_or_default();
    let _correlation_id = bytes.try_get_u32();
    let magic = bytes.split_off(..MAGIC.len()).unwrap_or_default();
    if (key, version, magic) != (INTERNAL_API_KEY, ENVELOPE_VERSION, MAGIC) {
        return Err(HelloError::UnknownProtocol);
    }
    let crc = bytes.try_get_u32().unwrap_or_default();
    if crc != crc32c(bytes) {
        return Err(HelloError::Checksum);
    }
    let contents = Bytes::copy_from_slice(bytes);
    read.advance(4 + length);
    Ok(Some(contents))
}

fn identity_fields(identity: &Identity) -> IdentityFields {
    IdentityFields {
        cluster_id: identity.cluster_id.map(uuid_field),
        node_id: identity.node_id.0,
        directory_id: uuid_field(identity.directory_id.0),
        incarnation: uuid_field(identity.incarnation),
    }
}

fn identity(fields: Option<IdentityFields>) -> Result<Identity, HelloError> {
    let fields = fields.ok_or(HelloError::Missing("an identity"))?;
    Ok(Identity {
        cluster_id: optional_uuid(fields.cluster_id)?,
        node_id: BrokerId(fields.node_id),
        directory_id: DirectoryId(uuid(&fields.directory_id)?),
        incarnation: uuid(&fields.incarnation)?,
    })
}

fn uuid_field(uuid: Uuid) -> Bytes {
    Bytes::copy_from_slice(&uuid.0)
}

fn uuid(field: &Bytes) -> Result<Uuid, HelloError> {
    field.as_ref().try_into().map(Uuid).map_err(|_| HelloError::Missing("a valid id"))
}

fn optional_uuid(field: Option<Bytes>) -> Result<Option<Uuid>, HelloError> {
    field.map(|bytes| uuid(&bytes)).transpose()
}

fn millis(duration: Duration) -> u32 {
    u32::try_from(duration.as_millis()).unwrap_or(u32::MAX)
}
