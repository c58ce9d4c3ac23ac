//! Connections of callers: the requests of a user of an HTTP listener reach the router of any broker with the principal,
//! the groups and the address of that user.
//!
//! ```text
//!  console ─► client ─► memory ─────────────────────────────────► connection task ─► router     own node
//!                    └► memory ─► stream between nodes ─► memory ─► connection task ─► router   other broker
//! ```
//!
//! The HTTP proxy uses the same kind of stream to reach the proxy of the node that has a consumer instance.
//!
//! **Invariants**
//! - Only this process and admitted nodes of the cluster can name a caller. An HTTP client has no part in the first message of
//!   a stream.
//! - A connection ends with its credential, as that of any client: when its token expires, or its user is deleted.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_core::control::{self, kind};
use chronik_metadata::ScramUser;
use chronik_net::{CallerConnection, CallerLogin, CallerRefusal};
use chronik_peer::{Channel, Message, OpenError, PeerStream, VERSIONS};
use chronik_security::sasl::ScramMechanism;
use chronik_security::{Caller, Credential, Groups, Principal};
use chronik_types::{BrokerId, Timestamp};
use futures_util::future::BoxFuture;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
use tokio::sync::mpsc;

use crate::{Broker, Node};

/// Time limit for the connection to another broker, and for its response.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);
/// The size of a message of a stream, and of the buffer before it.
const CHUNK_BYTES: usize = 64 << 10;
/// The streams that wait for the HTTP proxy.
const PROXY_BACKLOG: usize = 128;

/// A stream from the HTTP proxy of another node, with the caller of its requests.
pub type ProxyCaller = (Caller, DuplexStream);

/// The reason why a caller gets no connection.
#[derive(Debug, thiserror::Error)]
pub enum CallerError {
    /// This node refuses it.
    #[error(transparent)]
    Refused(#[from] CallerRefusal),
    /// Its token has expired.
    #[error("the token has expired")]
    Expired,
    /// Its user was deleted.
    #[error("the user was deleted")]
    UserDeleted,
    /// This node has no HTTP proxy, or has stopped it.
    #[error("the node has no HTTP proxy")]
    NoProxy,
    /// The other broker refuses it, for one of the reasons above.
    #[error("{0}")]
    RefusedByOther(String),
    /// There is no connection to the other broker.
    #[error(transparent)]
    Unreachable(#[from] OpenError),
    /// The other broker has not confirmed the stream.
    #[error("the node does not respond")]
    NoResponse,
}

/// A [`Caller`] in the first message of a stream.
#[derive(Clone, Debug)]
pub(crate) struct RemoteCaller {
    pub listener: String,
    /// The IP address.
    pub address: String,
    /// `None` for an anonymous caller.
    pub user: Option<String>,
    /// The groups of the user, without their type.
    pub groups: Vec<String>,
    /// Kafka's number of the mechanism, after a login with a SCRAM password.
    pub scram_mechanism: Option<i32>,
    /// The end of the token, after a login with one.
    pub expiry_ms: Option<i64>,
}

impl Node {
    /// Opens a connection with Kafka's protocol for a caller: to the broker `to`, or else to this node. Responses have
    /// the addresses of `listener`.
    pub fn connect_caller(
        &self,
        caller: Caller,
        listener: String,
        to: Option<BrokerId>,
    ) -> BoxFuture<'static, Result<DuplexStream, CallerError>> {
        let broker = Arc::clone(&self.broker);
        Box::pin(async move {
            match to.filter(|to| *to != broker.options.node_id) {
                Some(to) => {
                    let caller = RemoteCaller::new(&caller, listener);
                    connect_remote(&broker, kind::OPEN_CALLER, caller, to).await
                }
                None => connect_local(&broker, caller, listener).await,
            }
        })
    }

    /// Opens a stream to the HTTP proxy of another broker. One without a proxy refuses it.
    pub fn connect_proxy(
        &self,
        caller: &Caller,
        to: BrokerId,
    ) -> BoxFuture<'static, Result<DuplexStream, CallerError>> {
        let broker = Arc::clone(&self.broker);
        let caller = RemoteCaller::new(caller, String::new());
        Box::pin(async move { connect_remote(&broker, kind::OPEN_PROXY_CALLER, caller, to).await })
    }

    /// Completes when the cluster fences this broker after it was active. The other nodes have then taken it for gone.
    pub fn next_fencing(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut committed = self.broker.committed.clone();
        let id = self.id();
        async move {
            for is_fenced in [false, true] {
                let reached = committed.wait_for(|state| {
                    state.image.broker(id).is_none_or(|own| own.fenced) == is_fenced
                });
                if reached.await.is_err() {
                    std::future::pending::<()>().await;
                }
            }
        }
    }

    /// The streams that other nodes open with [`Self::connect_proxy`], until the result is dropped.
    #[must_use]
    pub fn accept_proxy_callers(&self) -> mpsc::Receiver<ProxyCaller> {
        let (sender, receiver) = mpsc::channel(PROXY_BACKLOG);
        *self.broker.proxy_callers.lock() = Some(sender);
        receiver
    }
}

async fn connect_local(
    broker: &Broker,
    caller: Caller,
    listener: String,
) -> Result<DuplexStream, CallerError> {
    let Caller { principal, address, credential } = caller;
    let lifetime = match credential {
        Credential::Token { expiry } => {
            let left_ms = u64::try_from(expiry.millis_since(broker.env.clock.wall()));
            Some(Duration::from_millis(left_ms.map_err(|_| CallerError::Expired)?))
        }
        Credential::Static | Credential::Scram(_) => None,
    };

    let authenticated = Some(principal.clone()).filter(|principal| !principal.is_anonymous());
    let login = CallerLogin { listener, address, principal: authenticated, lifetime };
    let CallerConnection { io, connection } = broker.options.callers.connect(login).await?;

    if let Credential::Scram(mechanism) = credential {
        let user = ScramUser::new(principal.name(), mechanism);
        broker.scram_sessions.add(user.clone(), &connection);
        // A deletion before `add` has not closed this connection.
        if broker.committed.borrow().image.scram_credential(&user).is_none() {
            return Err(CallerError::UserDeleted);
        }
    }
    Ok(io)
}

async fn connect_own_proxy(broker: &Broker, caller: Caller) -> Result<DuplexStream, CallerError> {
    let proxy = broker.proxy_callers.lock().clone().ok_or(CallerError::NoProxy)?;
    let (io, proxy_end) = tokio::io::duplex(CHUNK_BYTES);
    proxy.send((caller, proxy_end)).await.map_err(|_| CallerError::NoProxy)?;
    Ok(io)
}

async fn connect_remote(
    broker: &Broker,
    purpose: u16,
    caller: RemoteCaller,
    to: BrokerId,
) -> Result<DuplexStream, CallerError> {
    let first = control::encode(purpose, &caller, VERSIONS.max);
    let deadline = broker.after(OPEN_TIMEOUT);
    let mut stream = broker.controller.peers().open(to, Channel::Callers, first, deadline).await?;

    let response = tokio::time::timeout(deadline.since(broker.now()), stream.receiver.next()).await;
    let response = response.ok().flatten().ok_or(CallerError::NoResponse)?;
    let refusal: Option<String> = control::decode_response(kind::CALLER_OPENED, &response)
        .map_err(|_| CallerError::NoResponse)?;
    if let Some(reason) = refusal {
        return Err(CallerError::RefusedByOther(reason));
    }

    let (io, own_end) = tokio::io::duplex(CHUNK_BYTES);
    broker.spawn(copy_both_ways(own_end, stream));
    Ok(io)
}

/// Serves a stream that another node of this cluster has opened for a caller.
pub(crate) async fn serve(broker: &Broker, first: &Message, mut stream: PeerStream) {
    let is_for_proxy = first.kind == kind::OPEN_PROXY_CALLER;
    let purpose = if is_for_proxy { kind::OPEN_PROXY_CALLER } else { kind::OPEN_CALLER };
    let request = control::decode_request::<RemoteCaller>(purpose, first).ok();
    let Some((caller, listener)) = request.and_then(RemoteCaller::into_caller) else { return };

    let connected = if is_for_proxy {
        connect_own_proxy(broker, caller).await
    } else {
        connect_local(broker, caller, listener).await
    };
    let refusal = connected.as_ref().err().map(ToString::to_string);
    let response = control::encode(kind::CALLER_OPENED, &refusal, first.version);
    if stream.sender.send(response).await.is_ok()
        && let Ok(io) = connected
    {
        copy_both_ways(io, stream).await;
    }
}

/// Passes bytes between a connection and a stream, until one of them ends.
async fn copy_both_ways(io: DuplexStream, stream: PeerStream) {
    let PeerStream { mut sender, mut receiver, .. } = stream;
    let (mut reader, mut writer) = tokio::io::split(io);

    let sending = async {
        let mut chunk = Vec::with_capacity(CHUNK_BYTES);
        while let Ok(1..) = reader.read_buf(&mut chunk).await {
            let payload = vec![Bytes::copy_from_slice(&chunk)];
            chunk.clear();
            let message = Message::new(kind::CALLER_BYTES, Bytes::new()).with_payload(payload);
            if sender.send(message).await.is_err() {
                break;
            }
        }
    };
    let receiving = async {
        while let Some(message) = receiver.next().await {
            if writer.write_all(&message.body()).await.is_err() {
                break;
            }
        }
    };
    tokio::select! {
        biased;
        () = sending => {}
        () = receiving => {}
    }
}

impl RemoteCaller {
    fn new(caller: &Caller, listener: String) -> Self {
        let Caller { principal, address, credential } = caller;
        let (scram_mechanism, expiry_ms) = match credential {
            Credential::Static => (None, None),
            Credential::Scram(mechanism) => (Some(mechanism.code().into()), None),
            Credential::Token { expiry } => (None, Some(expiry.0)),
        };
        Self {
            listener,
            address: address.to_string(),
            user: (!principal.is_anonymous()).then(|| principal.name().to_owned()),
            groups: principal.groups().names().map(str::to_owned).collect(),
            scram_mechanism,
            expiry_ms,
        }
    }

    /// The caller and the listener; `None` if a field is malformed.
    fn into_caller(self) -> Option<(Caller, String)> {
        let user = match &self.user {
            Some(name) => Principal::authenticated(name).ok()?,
            None => Principal::anonymous(),
        };
        let credential = match (self.scram_mechanism, self.expiry_ms) {
            (None, None) => Credential::Static,
            (Some(code), None) => {
                Credential::Scram(ScramMechanism::from_code(code.try_into().ok()?)?)
            }
            (None, Some(expiry_ms)) => Credential::Token { expiry: Timestamp(expiry_ms) },
            (Some(_), Some(_)) => return None,
        };

        let principal = user.with_groups(Groups::new(self.groups).ok()?);
        Some((Caller { principal, address: self.address.parse().ok()?, credential }, self.listener))
    }
}

chronik_core::messages! {
    struct RemoteCaller { 1 = listener, 2 = address, 3 = user, 4 = groups, 5 = scram_mechanism, 6 = expiry_ms }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_node_receives_the_whole_caller() {
        let ann = Principal::authenticated("ann").unwrap();
        let in_group = ann.clone().with_groups(Groups::new(["devs"]).unwrap());
        for (principal, address, credential) in [
            (Principal::anonymous(), "10.0.0.1", Credential::Static),
            (ann, "2001:db8::1", Credential::Scram(ScramMechanism::Sha512)),
            (in_group, "10.0.0.2", Credential::Token { expiry: Timestamp(7) }),
        ] {
            let caller = Caller { principal, address: address.parse().unwrap(), credential };
            let sent = RemoteCaller::new(&caller, "L".to_owned());
            let message = control::encode(kind::OPEN_CALLER, &sent, VERSIONS.max);
            let received: RemoteCaller =
                control::decode_request(kind::OPEN_CALLER, &message).unwrap();
            assert_eq!(received.into_caller(), Some((caller, "L".to_owned())));
        }
    }
}
