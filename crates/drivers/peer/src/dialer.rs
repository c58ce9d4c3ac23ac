//! Dialer: opens connections to one node on one channel, one attempt at a time, with backoff.

use std::sync::{
    Arc,
    atomic::{AtomicU32, Ordering},
};

use chronik_env::{Clock, Rng, net};
use chronik_types::BrokerId;
use futures_util::future::BoxFuture;
use tokio::{sync::watch, time::timeout};

use crate::{
    Address, Authentication, CallError, Channel, ConnectionPurpose, HandshakeRejection, Hello,
    Identity, IdentityCell, OpenError, Options, RejectionCode, VERSIONS, VersionRange,
    handshake::{self, HandshakeError, HandshakePeer},
    hello_codec::ServerHello,
    mutations,
    reconnect_backoff::ReconnectBackoff,
    suspects::{Suspects, Symptom},
};

/// Why a connection could not be opened.
#[derive(Clone, Debug)]
pub(crate) enum DialError {
    Unreachable(String),
    Rejected(HandshakeRejection),
}

impl DialError {
    pub(crate) fn new(target: &str, error: HandshakeError) -> Self {
        match error {
            HandshakeError::Rejected(rejection) => Self::Rejected(rejection),
            error => Self::Unreachable(format!("{target}: {error}")),
        }
    }
}

impl From<DialError> for CallError {
    fn from(error: DialError) -> Self {
        match error {
            DialError::Unreachable(text) => Self::NotSent(text),
            DialError::Rejected(rejection) => Self::Rejected(rejection),
        }
    }
}

impl From<DialError> for OpenError {
    fn from(error: DialError) -> Self {
        match error {
            DialError::Unreachable(text) => Self::Unreachable(text),
            DialError::Rejected(rejection) => Self::Rejected(rejection),
        }
    }
}

/// A connection after the handshake.
#[derive(Debug)]
pub(crate) struct OutboundConnection {
    /// The identity that this node has sent.
    pub local: Identity,
    pub peer: HandshakePeer<ServerHello>,
}

/// Identity, options and observations of this node, shared by all dialers.
#[derive(Debug)]
pub(crate) struct LocalNode {
    pub identity: Arc<IdentityCell>,
    pub options: Options,
    pub suspects: Suspects,
    /// The lowest protocol version of new connections. It only increases.
    pub version_min: AtomicU32,
    /// The text of a rejection with [`RejectionCode::DeclaredLost`].
    pub declared_lost: watch::Sender<Option<String>>,
}

impl LocalNode {
    /// The protocol versions of new connections.
    pub(crate) fn versions(&self) -> VersionRange {
        VersionRange { min: self.version_min.load(Ordering::Relaxed), ..VERSIONS }
    }

    /// Makes one attempt to connect to `target`. Fails if `expected_node` is set and another node
    /// responds.
    pub(crate) fn connect<'a>(
        &'a self,
        target: &'a Address,
        expected_node: Option<BrokerId>,
        channel: Channel,
        purpose: ConnectionPurpose,
    ) -> BoxFuture<'a, Result<OutboundConnection, HandshakeError>> {
        Box::pin(async move {
            let local = self.identity.get();
            let hello = Hello {
                identity: local.clone(),
                versions: self.versions(),
                channel,
                purpose,
                expected_node,
                expected_directory: target.directory_id,
                keepalive_timeout: self.options.keepalive_timeout,
            };
            let limit = self.options.connect_timeout;
            let connect = async |authentication| -> Result<_, HandshakeError> {
                let stream = net::connect(&target.host, target.port).await?;
                stream.set_nodelay(true)?;
                handshake::connect(Box::new(stream), &hello, authentication).await
            };
            let attempt = async {
                let authentication = &self.options.authentication;
                let mut result = connect(authentication).await;
                if let Err(HandshakeError::Rejected(rejection)) = &result
                    && rejection.code == RejectionCode::NoClusterSecret
                    && (authentication.is_optional() || mutations::client_always_falls_back())
                {
                    result = connect(&Authentication::None).await;
                }
                if let Err(HandshakeError::Rejected(rejection)) = &result
                    && rejection.code == RejectionCode::DeclaredLost
                {
                    self.declared_lost.send_replace(Some(rejection.text.clone()));
                }
                Ok(OutboundConnection { local, peer: result? })
            };
            timeout(limit, attempt).await.unwrap_or(Err(HandshakeError::TimedOut(limit)))
        })
    }
}

/// Opens connections to one node on one channel.
pub(crate) struct Dialer {
    pub node: BrokerId,
    pub channel: Channel,
    pub address: watch::Receiver<Address>,
    pub local: Arc<LocalNode>,
    pub clock: Arc<dyn Clock>,
    pub rng: Rng,
    pub backoff: ReconnectBackoff,
}

impl Dialer {
    /// Waits for the backoff and makes one attempt. Starts again if the address changes meanwhile.
    pub(crate) async fn connect(
        &self,
        purpose: ConnectionPurpose,
    ) -> Result<OutboundConnection, DialError> {
        let mut address = self.address.clone();
        loop {
            self.backoff.wait(&*self.clock).await;
            let target = address.borrow_and_update().clone();
            tokio::select! {
                biased;
                Ok(()) = address.changed() => {}
                result = self.local.connect(&target, Some(self.node), self.channel, purpose) => {
                    return self.handle_result(&target, result);
                }
            }
        }
    }

    fn handle_result(
        &self,
        target: &Address,
        result: Result<OutboundConnection, HandshakeError>,
    ) -> Result<OutboundConnection, DialError> {
        let Address { host, port, .. } = target;
        let (node, channel) = (self.node, self.channel);
        let error = match result {
            Ok(connected) => {
                self.backoff.reset();
                tracing::debug!(%node, ?channel, %host, port, "connected to node");
                return Ok(connected);
            }
            Err(error) => error,
        };
        if error.is_connection_refused() {
            self.local.suspects.add(node, Symptom::Refused);
        }
        let Options { backoff_min, backoff_max, .. } = self.local.options;
        let now = self.clock.monotonic();
        if self.backoff.on_failure(now, backoff_min, backoff_max, &self.rng) {
            tracing::warn!(%node, ?channel, %host, port, %error, "cannot connect to node; retrying");
        }
        Err(DialError::new(&format!("node {node} at {host}:{port}"), error))
    }
}
