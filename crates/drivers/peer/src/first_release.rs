//! Detection of nodes of the first release, which cannot be in one cluster with later ones.
//!
//! The first two releases both announce protocol version 1, but encode their requests to the
//! controller differently. Only the second one understands a TLS request, so that is the probe.

use std::collections::BTreeMap;

use bytes::BytesMut;
use chronik_env::net;
use chronik_types::{BrokerId, Uuid};
use parking_lot::Mutex;
use tokio::io::AsyncWriteExt;

use crate::{
    Address, HandshakeRejection, Identity, RejectionCode,
    handshake::{HandshakeError, read_envelope},
    hello_codec::{HelloResponse, decode_hello_response, encode_tls_request},
    secure_channel::BoxedSocket,
};

/// The results of the probes. Each process is probed once, because it logs the probe as a rejected
/// connection.
#[derive(Debug, Default)]
pub(crate) struct FirstReleaseDetector {
    /// The last probed incarnation of each node, and whether it is of the first release.
    probed: Mutex<BTreeMap<BrokerId, (Uuid, bool)>>,
}

impl FirstReleaseDetector {
    /// Rejects `peer`, which supports only protocol version 1, if it is of the first release.
    pub(crate) async fn check(
        &self,
        peer: &Identity,
        address: &Address,
    ) -> Result<(), HandshakeError> {
        let probed = self.probed.lock().get(&peer.node_id).copied();
        let is_first = match probed {
            Some((incarnation, is_first)) if incarnation == peer.incarnation => is_first,
            _ => probe(address).await?,
        };
        self.probed.lock().insert(peer.node_id, (peer.incarnation, is_first));
        if is_first { Err(rejection().into()) } else { Ok(()) }
    }
}

async fn probe(address: &Address) -> Result<bool, HandshakeError> {
    let mut socket: BoxedSocket = Box::new(net::connect(&address.host, address.port).await?);
    socket.write_all(&encode_tls_request()).await?;
    socket.flush().await?;
    let response = read_envelope(&mut socket, &mut BytesMut::new()).await?;
    Ok(is_of_first_release(&decode_hello_response(response)?))
}

/// Whether this response to a TLS request comes from the first release.
pub(crate) fn is_of_first_release(response: &HelloResponse) -> bool {
    matches!(response, HelloResponse::Rejected(rejection) if rejection.code == RejectionCode::InvalidHello)
}

pub(crate) fn rejection() -> HandshakeRejection {
    let text = "a node of release 71ec16a cannot be in one cluster with later releases; stop all \
                nodes, install the new version on each, then start them; see docs/upgrading.md";
    HandshakeRejection::new(RejectionCode::UnsupportedVersion, text)
}
