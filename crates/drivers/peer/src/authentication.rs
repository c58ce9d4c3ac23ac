//! Authentication of nodes: the settings, and the part of a handshake that depends on them.
//!
//! ```text
//!  client                                        server
//!     │ ── TLS request ──────────────────────────► │  with a cluster secret only
//!     │ ◄─────────────────────────── TLS accepted ─│
//!     │ ◄═══════════════ TLS 1.3 ═══════════════► │
//!     │ ── hello, proof ─────────────────────────► │  verified before the hello is decoded
//!     │ ◄────────────────────── response, proof ── │  likewise
//! ```
//!
//! **Invariant:** with a cluster secret that is not optional, no hello and no response to one is decoded before its
//! proof is verified. An unencrypted hello is only checked for the TLS request.

use std::{fmt, io, sync::Arc};

use bytes::{Bytes, BytesMut};
use rustls::{ClientConfig, pki_types::ServerName};
use tokio::io::AsyncWriteExt;
use tokio_rustls::TlsConnector;

use crate::{
    ClusterSecret, HandshakeRejection, RejectionCode,
    cluster_secret::{ExporterValue, Role},
    handshake::{HandshakeError, read_envelope},
    hello_codec::{
        HelloError, HelloResponse, contents, decode_hello_response, decode_proofs,
        encode_hello_response, encode_proofs, encode_tls_request, is_tls_request,
    },
    mutations,
    secure_channel::{self, BoxedSocket},
};

/// Returns the active TLS configuration for connections to other nodes.
pub type TlsClient = Arc<dyn Fn() -> Arc<ClientConfig> + Send + Sync>;

/// How nodes authenticate each other.
#[derive(Clone, Default)]
pub enum Authentication {
    /// They do not.
    #[default]
    None,
    /// Each node proves that it knows the cluster secret.
    Secret(ClusterSecret),
    /// By certificates. The configuration verifies the certificate of the server; the listener has verified that of
    /// the client.
    Certificates(TlsClient),
}

impl Authentication {
    /// Whether peers without a cluster secret are accepted, while the cluster introduces one.
    pub(crate) fn is_optional(&self) -> bool {
        matches!(self, Self::Secret(secret) if secret.optional)
    }
}

impl fmt::Debug for Authentication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::None => "None",
            Self::Secret(_) => "Secret",
            Self::Certificates(_) => "Certificates",
        })
    }
}

/// A connection during the handshake.
#[derive(Debug)]
pub(crate) struct Handshaking {
    pub socket: BoxedSocket,
    /// Received data that is not decoded yet.
    pub read: BytesMut,
    /// The secret and the exporter value of the TLS session, if messages need proofs.
    proofs: Option<(ClusterSecret, ExporterValue)>,
}

impl Handshaking {
    /// Client side: encrypts the connection, if the settings require it.
    pub(crate) async fn connect(
        mut socket: BoxedSocket,
        authentication: &Authentication,
    ) -> Result<Self, HandshakeError> {
        let mut read = BytesMut::new();
        let mut proofs = None;
        match authentication {
            Authentication::None => {}
            Authentication::Secret(secret) => {
                socket.write_all(&encode_tls_request()).await?;
                socket.flush().await?;
                match decode_hello_response(read_envelope(&mut socket, &mut read).await?)? {
                    HelloResponse::TlsAccepted if read.is_empty() => {}
                    HelloResponse::Rejected(rejection) => return Err(rejection.into()),
                    _ => return Err(HelloError::UnknownProtocol.into()),
                }
                let (encrypted, exporter) = secure_channel::connect(socket).await?;
                socket = encrypted;
                proofs = Some((secret.clone(), exporter));
            }
            Authentication::Certificates(config) => {
                // Not sent; the configuration verifies the name in the certificate.
                let name = ServerName::try_from("node").map_err(io::Error::other)?;
                socket = Box::new(TlsConnector::from(config()).connect(name, socket).await?);
            }
        }
        Ok(Self { socket, read, proofs })
    }

    /// Server side: encrypts the connection, if the client requests it, and returns the content of the client's
    /// hello.
    pub(crate) async fn accept(
        mut socket: BoxedSocket,
        already_read: Bytes,
        authentication: &Authentication,
    ) -> Result<(Self, Result<Bytes, HandshakeRejection>), HandshakeError> {
        let mut read = BytesMut::from(already_read);
        let first = read_envelope(&mut socket, &mut read).await?;
        let secret = match authentication {
            Authentication::Secret(secret) => Some(secret),
            Authentication::None | Authentication::Certificates(_) => None,
        };
        let plain = |socket, read| Self { socket, read, proofs: None };
        let secret = match (secret, is_tls_request(&first)) {
            (Some(secret), true) => secret,
            (Some(_), false)
                if !authentication.is_optional() && !mutations::secret_always_optional() =>
            {
                let text = "this node requires cluster.secret; set the same one on both nodes";
                let rejection = HandshakeRejection::new(RejectionCode::NotAuthenticated, text);
                return Ok((plain(socket, read), Err(rejection)));
            }
            (_, false) => return Ok((plain(socket, read), Ok(first))),
            (None, true) => {
                let text = "this node has no cluster.secret; set the same one on both nodes";
                let rejection = HandshakeRejection::new(RejectionCode::NoClusterSecret, text);
                return Ok((plain(socket, read), Err(rejection)));
            }
        };
        if !read.is_empty() && !mutations::unencrypted_data_kept() {
            // Unencrypted data must not be taken for a part of the encrypted stream.
            return Err(HelloError::UnknownProtocol.into());
        }
        socket.write_all(&encode_hello_response(&HelloResponse::TlsAccepted)).await?;
        socket.flush().await?;
        let (socket, exporter) = secure_channel::accept(socket).await?;
        let mut connection = Self { socket, read, proofs: Some((secret.clone(), exporter)) };
        let hello = match connection.receive(Role::Client).await {
            Err(HandshakeError::Rejected(rejection)) => {
                // A proof of this node would help the peer to guess the secret.
                connection.proofs = Some((ClusterSecret::new(&[], false), exporter));
                Err(rejection)
            }
            received => Ok(received?),
        };
        Ok((connection, hello))
    }

    /// Sends a hello or response with its proofs. `role` is the role of this node.
    pub(crate) async fn send(&mut self, role: Role, envelope: &Bytes) -> io::Result<()> {
        self.socket.write_all(envelope).await?;
        if let Some((secret, exporter)) = &self.proofs {
            let proofs = secret.prove(role, exporter, contents(envelope));
            self.socket.write_all(&encode_proofs(proofs)).await?;
        }
        self.socket.flush().await
    }

    /// Receives the content of a hello or response, and verifies its proofs. `role` is the role of the peer.
    pub(crate) async fn receive(&mut self, role: Role) -> Result<Bytes, HandshakeError> {
        let received = read_envelope(&mut self.socket, &mut self.read).await?;
        if let Some((secret, exporter)) = &self.proofs {
            let proofs = decode_proofs(read_envelope(&mut self.socket, &mut self.read).await?)?;
            let skipped = match role {
                Role::Client => mutations::server_skips_proof(),
                Role::Server => mutations::client_skips_proof(),
            };
            if !secret.verify(role, exporter, &received, &proofs) && !skipped {
                let text = "the nodes have different cluster.secret values; set the same one on both nodes";
                return Err(HandshakeRejection::new(RejectionCode::NotAuthenticated, text).into());
            }
        }
        Ok(received)
    }
}
