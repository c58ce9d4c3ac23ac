//! Handshake of a connection: each node sends a hello and checks the hello of the other.
//!
//! Both sides make the same checks and do not rely on those of the peer.

use std::{io, time::Duration};

use bytes::{Bytes, BytesMut};
use chronik_types::{BrokerId, DirectoryId};
use tokio::io::AsyncReadExt;

use crate::{
    Authentication, HandshakeRejection, Hello, Identity, Options, PeerService, RejectionCode,
    VersionRange,
    authentication::Handshaking,
    cluster_secret::Role,
    hello_codec::{
        HelloError, HelloResponse, ServerHello, decode_hello, decode_hello_response, encode_hello,
        encode_hello_response, take_envelope,
    },
    secure_channel::BoxedSocket,
};

/// Limit of one read during the handshake.
const READ_BYTES: usize = 1024;

/// Why the handshake failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HandshakeError {
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("timed out after {0:?} during the handshake")]
    TimedOut(Duration),
    #[error(
        "disconnected during the handshake; check that the address belongs to an internal listener"
    )]
    Disconnected,
    #[error(transparent)]
    Hello(#[from] HelloError),
    #[error(transparent)]
    Rejected(#[from] HandshakeRejection),
}

impl HandshakeError {
    /// Whether the machine responded that no process listens on the port.
    pub(crate) fn is_connection_refused(&self) -> bool {
        matches!(self, Self::Io(error) if error.kind() == io::ErrorKind::ConnectionRefused)
    }
}

/// A connection after the handshake.
#[derive(Debug)]
pub(crate) struct HandshakePeer<T> {
    /// The hello of the other side.
    pub hello: T,
    /// The negotiated protocol version.
    pub version: u32,
    pub socket: BoxedSocket,
    /// Data that arrived after the handshake.
    pub already_read: BytesMut,
}

/// Client side: sends `hello` and waits for the response.
pub(crate) async fn connect(
    socket: BoxedSocket,
    hello: &Hello,
    authentication: &Authentication,
) -> Result<HandshakePeer<ServerHello>, HandshakeError> {
    let mut connection = Handshaking::connect(socket, authentication).await?;
    connection.send(Role::Client, &encode_hello(hello)).await?;
    let server_hello = match decode_hello_response(connection.receive(Role::Server).await?)? {
        HelloResponse::Accepted(server_hello) => server_hello,
        HelloResponse::Rejected(rejection) => return Err(rejection.into()),
        HelloResponse::TlsAccepted => return Err(HelloError::Missing("a result").into()),
    };
    let expected = ExpectedPeer { node: hello.expected_node, directory: hello.expected_directory };
    check_pair(&hello.identity, &server_hello.identity)?;
    expected.check(&server_hello.identity)?;
    let versions = VersionRange { min: server_hello.version, max: server_hello.version };
    let version = common_version(hello.versions, versions)?;
    let Handshaking { socket, read, .. } = connection;
    Ok(HandshakePeer { hello: server_hello, version, socket, already_read: read })
}

/// Server side: waits for a hello after `already_read`, and responds to it.
pub(crate) async fn accept(
    socket: BoxedSocket,
    already_read: Bytes,
    local: &Identity,
    options: &Options,
    service: &dyn PeerService,
    versions: VersionRange,
) -> Result<HandshakePeer<Hello>, HandshakeError> {
    let (mut connection, received) =
        Handshaking::accept(socket, already_read, &options.authentication).await?;
    let result = received
        .and_then(|contents| {
            decode_hello(contents).map_err(|error| {
                HandshakeRejection::new(RejectionCode::InvalidHello, error.to_string())
            })
        })
        .and_then(|hello| {
            check_hello(&hello, local, service, versions).map(|version| (hello, version))
        });
    let response = match &result {
        Ok((_, version)) => HelloResponse::Accepted(ServerHello {
            identity: local.clone(),
            version: *version,
            keepalive_timeout: options.keepalive_timeout,
            release: options.release.clone(),
        }),
        Err(rejection) => HelloResponse::Rejected(rejection.clone()),
    };
    connection.send(Role::Server, &encode_hello_response(&response)).await?;
    let (hello, version) = result?;
    let Handshaking { socket, read, .. } = connection;
    Ok(HandshakePeer { hello, version, socket, already_read: read })
}

/// Checks a hello. Returns the protocol version of the connection.
fn check_hello(
    hello: &Hello,
    local: &Identity,
    service: &dyn PeerService,
    versions: VersionRange,
) -> Result<u32, HandshakeRejection> {
    let version = common_version(versions, hello.versions)?;
    check_pair(local, &hello.identity)?;
    ExpectedPeer { node: hello.expected_node, directory: hello.expected_directory }.check(local)?;
    service.admit(hello)?;
    Ok(version)
}

/// The node that is expected at an address.
struct ExpectedPeer {
    node: Option<BrokerId>,
    directory: Option<DirectoryId>,
}

impl ExpectedPeer {
    fn check(&self, found: &Identity) -> Result<(), HandshakeRejection> {
        if let Some(node) = self.node
            && node != found.node_id
        {
            let text = format!("expected node {node}, found node {}", found.node_id);
            return Err(HandshakeRejection::new(RejectionCode::NodeMismatch, text));
        }
        match self.directory {
            Some(expected) if expected != found.directory_id => Err(HandshakeRejection::new(
                RejectionCode::DirectoryMismatch,
                format!(
                    "expected directory {}, but node {} has {}",
                    expected.0, found.node_id, found.directory_id.0
                ),
            )),
            _ => Ok(()),
        }
    }
}

/// Checks that two nodes have different node ids and the same cluster id.
fn check_pair(local: &Identity, peer: &Identity) -> Result<(), HandshakeRejection> {
    if local.node_id == peer.node_id {
        let text = format!("both nodes have node.id={}; node ids must be unique", local.node_id);
        return Err(HandshakeRejection::new(RejectionCode::DuplicateNodeId, text));
    }
    match (local.cluster_id, peer.cluster_id) {
        (Some(mine), Some(theirs)) if mine != theirs => {
            let (local, peer) = (local.node_id, peer.node_id);
            let text = format!("node {local} belongs to cluster {mine}, node {peer} to {theirs}");
            Err(HandshakeRejection::new(RejectionCode::ClusterMismatch, text))
        }
        _ => Ok(()),
    }
}

fn common_version(mine: VersionRange, theirs: VersionRange) -> Result<u32, HandshakeRejection> {
    mine.common(theirs).ok_or_else(|| {
        let text = format!(
            "one node supports protocol versions {} to {}, the other {} to {}; upgrade the older \
             node, see docs/upgrading.md",
            mine.min, mine.max, theirs.min, theirs.max
        );
        HandshakeRejection::new(RejectionCode::UnsupportedVersion, text)
    })
}

/// Reads the first envelope; data after it stays in `read`.
pub(crate) async fn read_envelope(
    socket: &mut BoxedSocket,
    read: &mut BytesMut,
) -> Result<Bytes, HandshakeError> {
    loop {
        if let Some(contents) = take_envelope(read)? {
            return Ok(contents);
        }
        read.reserve(READ_BYTES);
        if socket.read_buf(read).await? == 0 {
            return Err(HandshakeError::Disconnected);
        }
    }
}
