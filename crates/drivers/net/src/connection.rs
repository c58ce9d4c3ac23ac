//! Handle of a client connection: address, listener, client software, and close requests.

use std::{
    any::Any,
    fmt,
    future::poll_fn,
    net::SocketAddr,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering},
    },
    task::{Poll, Waker},
    time::Duration,
};

use chronik_security::{Groups, Principal, acl::ClientRights, sasl::Login};
use chronik_types::{Monotonic, Timestamp};
use futures_util::task::AtomicWaker;
use parking_lot::Mutex;

/// A bound listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListenerInfo {
    /// The listener name, such as `PLAINTEXT`.
    pub name: String,
    /// The advertised host.
    pub advertised_host: String,
    /// The advertised port.
    pub advertised_port: u16,
    /// The bound address.
    pub address: SocketAddr,
    /// Whether the listener accepts connections of other nodes.
    pub internal: bool,
    /// Whether the listener is for controllers only.
    pub controller: bool,
    /// Whether clients must log in.
    pub sasl: bool,
}

/// Client software, from ApiVersions requests of version 3 and later.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientSoftware {
    /// `client_software_name`.
    pub name: String,
    /// `client_software_version`.
    pub version: String,
}

/// A client connection.
pub struct Connection {
    /// The id, unique among all connections of this process.
    pub id: u64,
    /// The address of the peer.
    pub peer: SocketAddr,
    /// The listener that accepted the connection.
    pub listener: Arc<ListenerInfo>,
    /// When the connection was accepted.
    pub accepted_at: Timestamp,
    /// The same moment by the monotonic clock; `None` for a connection without a socket.
    pub open_since: Option<Monotonic>,
    /// The login, on a listener that requires one.
    pub login: Mutex<Login>,
    /// The user with the groups of its last login. Only [`Self::set_principal`] replaces the value.
    pub rights: Mutex<ClientRights>,
    /// A value that the service keeps for as long as the connection exists.
    pub attachment: OnceLock<Box<dyn Any + Send + Sync>>,
    /// Set for a connection in memory, which only a node can open.
    pub(crate) of_caller: OnceLock<()>,
    software: OnceLock<ClientSoftware>,
    principal: OnceLock<Principal>,
    /// The time in milliseconds for which the connection task must not read; 0 if it has started to wait.
    throttle_ms: AtomicU64,
    /// The time of [`Self::set_idle_timeout`] in milliseconds; 0 for none.
    idle_timeout_ms: AtomicU64,
    close_request: AtomicU8,
    /// See [`Self::disconnect_client`].
    disconnects_client: AtomicBool,
    /// The reason of the first close request.
    close_reason: OnceLock<CloseReason>,
    /// Waker of the connection task.
    waker: AtomicWaker,
    /// Waker of the service, if it took over the connection.
    service_waker: AtomicWaker,
}

/// A request to close the connection, from outside of its task. Never goes back to a lower value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum CloseRequest {
    None,
    Drain,
    Close,
}

impl Connection {
    pub(crate) fn new(
        id: u64,
        peer: SocketAddr,
        listener: Arc<ListenerInfo>,
        accepted_at: Timestamp,
        open_since: Option<Monotonic>,
    ) -> Self {
        Self {
            id,
            peer,
            listener,
            accepted_at,
            open_since,
            login: Mutex::default(),
            rights: Mutex::new(ClientRights::new(Principal::anonymous(), peer.ip())),
            attachment: OnceLock::new(),
            of_caller: OnceLock::new(),
            software: OnceLock::new(),
            principal: OnceLock::new(),
            throttle_ms: AtomicU64::new(0),
            idle_timeout_ms: AtomicU64::new(0),
            close_request: AtomicU8::new(CloseRequest::None as u8),
            disconnects_client: AtomicBool::new(false),
            close_reason: OnceLock::new(),
            waker: AtomicWaker::new(),
            service_waker: AtomicWaker::new(),
        }
    }

    /// A connection without a socket, for requests that reach a [`Service`](crate::Service) in another way.
    #[must_use]
    pub fn detached(peer: SocketAddr, listener: ListenerInfo) -> Arc<Self> {
        Arc::new(Self::new(0, peer, Arc::new(listener), Timestamp::NONE, None))
    }

    /// Whether a node has opened it for the user of an HTTP listener.
    pub fn is_of_caller(&self) -> bool {
        self.of_caller.get().is_some()
    }

    /// The client software; `None` before the client has sent it.
    pub fn software(&self) -> Option<&ClientSoftware> {
        self.software.get()
    }

    /// Sets the client software. Only the first call has an effect.
    pub fn set_software(&self, software: ClientSoftware) {
        let _ = self.software.set(software);
    }

    /// The authenticated user without its groups, which are in [`Self::rights`]; `None` for an anonymous client.
    pub fn principal(&self) -> Option<&Principal> {
        self.principal.get()
    }

    /// Sets the authenticated user. Later calls can only replace the groups of the same user.
    pub fn set_principal(&self, principal: Principal) {
        let mut rights = self.rights.lock();
        let user = self.principal.get_or_init(|| principal.clone().with_groups(Groups::default()));
        if user.as_str() == principal.as_str() {
            *rights = ClientRights::new(principal, self.peer.ip());
        }
    }

    /// Stops reading requests for some time, because the client has exceeded a quota. The service calls it while it
    /// handles a request or completes a response.
    pub fn throttle(&self, time: Duration) {
        let time = u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        self.throttle_ms.fetch_max(time, Ordering::Relaxed);
    }

    /// The time of the last call of [`Self::throttle`], once.
    pub(crate) fn take_throttle(&self) -> Option<Duration> {
        if self.throttle_ms.load(Ordering::Relaxed) == 0 {
            return None;
        }
        Some(Duration::from_millis(self.throttle_ms.swap(0, Ordering::Relaxed)))
    }

    /// Sets or removes a shorter timeout than `connections.max.idle.ms`. The service calls it while it handles a request
    /// or completes a response.
    pub fn set_idle_timeout(&self, time: Option<Duration>) {
        let time = u64::try_from(time.unwrap_or_default().as_millis()).unwrap_or(u64::MAX);
        self.idle_timeout_ms.store(time, Ordering::Relaxed);
    }

    pub(crate) fn idle_timeout(&self) -> Option<Duration> {
        let time = self.idle_timeout_ms.load(Ordering::Relaxed);
        (time != 0).then(|| Duration::from_millis(time))
    }

    /// Stops reading requests, and closes the connection after the responses in flight are sent.
    pub fn drain(&self) {
        self.drain_with(CloseReason::Shutdown);
    }

    /// The same for another reason than a shutdown.
    pub fn drain_with(&self, reason: CloseReason) {
        self.request_close(CloseRequest::Drain, reason);
    }

    /// Closes the connection immediately. Responses in flight are lost.
    pub fn close(&self) {
        self.close_with(CloseReason::Shutdown);
    }

    /// The same for another reason than a shutdown.
    pub(crate) fn close_with(&self, reason: CloseReason) {
        self.request_close(CloseRequest::Close, reason);
    }

    /// Ends the connection of a client at once, without its responses. Unlike with [`Self::close`], a call in progress
    /// is completed, and the connection of another node continues.
    pub(crate) fn disconnect_client(&self) {
        self.disconnects_client.store(true, Ordering::Release);
        self.waker.wake();
    }

    /// Whether [`Self::disconnect_client`] was called.
    pub(crate) fn disconnects_client(&self) -> bool {
        self.disconnects_client.load(Ordering::Acquire)
    }

    /// Whether the connection was requested to close.
    pub fn is_closing(&self) -> bool {
        self.close_reason.get().is_some()
    }

    /// The reason for which the connection was requested to close.
    pub fn close_reason(&self) -> CloseReason {
        self.close_reason.get().copied().unwrap_or(CloseReason::Shutdown)
    }

    fn request_close(&self, request: CloseRequest, reason: CloseReason) {
        let _ = self.close_reason.set(reason);
        self.close_request.fetch_max(request as u8, Ordering::AcqRel);
        self.waker.wake();
        self.service_waker.wake();
    }

    /// Waits for [`Connection::drain`] or [`Connection::close`]. For the service that took over the
    /// connection; supports one waiter at a time.
    pub async fn draining(&self) {
        poll_fn(|cx| {
            self.service_waker.register(cx.waker());
            if self.close_request() >= CloseRequest::Drain {
                Poll::Ready(())
            } else {
                Poll::Pending
            }
        })
        .await;
    }

    /// Waits for [`Connection::close`].
    pub(crate) async fn closing(&self) {
        poll_fn(|cx| {
            if self.poll_close_request(cx.waker()) >= CloseRequest::Close {
                Poll::Ready(())
            } else {
                Poll::Pending
            }
        })
        .await;
    }

    /// The current close request. Registers `waker` for the next one.
    pub(crate) fn poll_close_request(&self, waker: &Waker) -> CloseRequest {
        self.waker.register(waker);
        self.close_request()
    }

    fn close_request(&self) -> CloseRequest {
        match self.close_request.load(Ordering::Acquire) {
            0 => CloseRequest::None,
            1 => CloseRequest::Drain,
            _ => CloseRequest::Close,
        }
    }
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection")
            .field("id", &self.id)
            .field("peer", &self.peer)
            .field("listener", &self.listener.name)
            .field("user", &self.principal().map(Principal::name))
            .finish_non_exhaustive()
    }
}

macro_rules! close_reasons {
    ($($(#[$doc:meta])* $name:ident = $label:literal,)+) => {
        /// Why a connection was closed.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum CloseReason {
            $($(#[$doc])* $name,)+
        }

        impl CloseReason {
            /// All reasons, in the order of the metrics.
            pub const ALL: &[Self] = &[$(Self::$name,)+];

            /// The label value in metrics.
            #[must_use]
            pub fn label(self) -> &'static str {
                match self {
                    $(Self::$name => $label,)+
                }
            }
        }
    };
}

close_reasons! {
    /// The peer closed the connection.
    PeerClosed = "peer_closed",
    /// A read or write failed.
    PeerReset = "peer_reset",
    /// No traffic for `connections.max.idle.ms`, or for the time that the service has set.
    Idle = "idle",
    /// A request frame had an invalid length.
    FrameLength = "frame_length",
    /// A request frame arrived too slowly.
    SlowFrame = "slow_frame",
    /// A request frame timed out waiting for request memory.
    MemoryTimeout = "memory_timeout",
    /// The peer did not read its responses.
    SendStalled = "send_stalled",
    /// The service closed the connection.
    Service = "service",
    /// A response exceeded the maximum frame length.
    ResponseTooLong = "response_too_long",
    /// The service closed a connection of another node.
    Internal = "internal",
    /// The TLS handshake failed, or the client has no valid name.
    Handshake = "handshake",
    /// The login failed.
    Login = "login",
    /// The user was deleted.
    UserDeleted = "user_deleted",
    /// Handshake and login were not complete in time.
    HandshakeTimeout = "handshake_timeout",
    /// Too many connections had not completed handshake and login.
    HandshakeLimit = "handshake_limit",
    /// A certificate authority of the clients is no longer trusted.
    Untrusted = "untrusted",
    /// The node is shutting down.
    Shutdown = "shutdown",
}
