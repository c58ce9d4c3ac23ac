//! Requests to a shard and their responses.

use std::any::Any;
use std::fmt;
use std::marker::PhantomData;
use std::net::IpAddr;

use chronik_types::ErrorCode;

use crate::{AppendFailure, CallContext, Effects, Shard};

/// A request that shards of type `S` handle. The driver has decoded and authorized it.
pub trait Request<S: Shard>: Sync {
    /// The type of the response.
    type Response: Response;

    /// Handles the request. The response is in the effects of this call or of a later one.
    fn handle(
        &self,
        shard: &mut S,
        ctx: CallContext<'_>,
        id: RequestId<Self::Response>,
        client: &ClientInfo<'_>,
    ) -> Effects<S::Action>;

    /// Builds a response with this error code, for example if the shard is not active.
    fn error_response(&self, code: ErrorCode, api_version: i16) -> Self::Response;
}

/// A response of a shard.
pub trait Response: Any + fmt::Debug + Send {
    /// Replaces success by an error, because the records of the request were not appended.
    /// The default does nothing; it is correct for requests that write no records.
    fn append_failed(&mut self, _failure: AppendFailure) {}
}

/// The client that sent a request.
#[derive(Clone, Copy, Debug)]
pub struct ClientInfo<'a> {
    /// `client_id` in the request header; empty if there is none.
    pub client_id: &'a str,
    /// The address of the client.
    pub host: IpAddr,
    /// The version of the request.
    pub api_version: i16,
    /// The connection on which the request arrived.
    pub connection: ClientConnection,
}

/// What distinguishes a request from a late copy, which its client has given up together with the connection.
#[derive(Clone, Copy, Debug, Default)]
pub struct ClientConnection {
    /// A newer connection has a higher number.
    pub number: u64,
    /// Whether the client can have sent the request before this shard was loaded, to an earlier term of this broker.
    pub spans_terms: bool,
    /// Whether the client can abort a transaction while its offsets on another connection have no response.
    pub abandons_offsets: bool,
}

/// The requests to a shard that have no response yet.
pub trait PendingRequests: fmt::Debug {
    /// Whether the client of a request still waits for the response. It does not after its connection was
    /// closed.
    fn is_awaited(&self, request: u64) -> bool;
}

/// The requests of clients that never disconnect.
impl PendingRequests for () {
    fn is_awaited(&self, _: u64) -> bool {
        true
    }
}

/// Identifies a request whose response has type `R`. The driver never reuses an ID.
pub struct RequestId<R> {
    pub(crate) number: u64,
    response: PhantomData<fn() -> R>,
}

impl<R> RequestId<R> {
    /// The ID with this number.
    #[must_use]
    pub fn new(number: u64) -> Self {
        Self { number, response: PhantomData }
    }
}

// Derived implementations would require the same traits of `R`.
impl<R> Clone for RequestId<R> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<R> Copy for RequestId<R> {}

impl<R> PartialEq for RequestId<R> {
    fn eq(&self, other: &Self) -> bool {
        self.number == other.number
    }
}

impl<R> Eq for RequestId<R> {}

impl<R> fmt::Debug for RequestId<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RequestId({})", self.number)
    }
}
