//! Append stream to one follower: pipelined requests with ordered responses.
//!
//! openraft opens a session for each run of entries, and for every heartbeat. The stream outlives
//! the sessions: requests are numbered, and responses to requests of an earlier session are
//! skipped.
//!
//! Within a session, a request without entries only announces the commit index, and the response to
//! the next entries covers it. It is sent with `suppress_success`: the follower responds only to
//! report an error.
//!
//! **Invariants**
//! - Requests are sent in openraft's order, and results are returned in that order.
//! - The first request of a session always gets a response: openraft treats a session without one
//!   as failed.
//! - The unacknowledged requests are bounded, so sending never blocks for long while responses
//!   arrive.
//! - A stream without a response for [`RESPONSE_TIMEOUT`] is replaced.

use std::collections::VecDeque;
use std::time::Duration;

use chronik_peer::{Channel, Message, OpenError, PeerStream};
use chronik_types::Monotonic;
use futures_util::{Stream, StreamExt, stream};
use openraft::base::BoxStream;
use openraft::errors::RPCError;
use openraft::raft::{AppendEntriesRequest, AppendResult};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::log_reader::is_unreadable;
use crate::mutations;
use crate::network::messages::{AppendResponseHead, decode_head, encode_append, kind};
use crate::network::{TargetMember, disconnected, response_error, unreachable};
use crate::type_config::{TypeConfig, broker_of};

/// Limit of the unacknowledged requests.
const REQUESTS_MAX: usize = 128;
/// Limit of their bytes; a single request can be larger.
const BYTES_MAX: usize = 2 << 20;
/// Longer than the timeout of a heartbeat: the next heartbeat continues the connection attempt.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Limit of the wait for a response, after which the stream is replaced.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

type Response = Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>;

/// A request that the follower has not acknowledged.
struct OutstandingRequest {
    number: u64,
    bytes: usize,
    sent: Monotonic,
}

/// Request numbers of a stream, and its unacknowledged requests.
#[derive(Default)]
struct RequestWindow {
    next_number: u64,
    /// All requests below this number are acknowledged.
    acknowledged_end: u64,
    /// Ordered by number.
    outstanding: VecDeque<OutstandingRequest>,
}

impl RequestWindow {
    /// Records a sent request. With `suppress_success` a response is optional.
    fn send(&mut self, bytes: usize, sent: Monotonic, suppress_success: bool) {
        if !suppress_success {
            self.outstanding.push_back(OutstandingRequest {
                number: self.next_number,
                bytes,
                sent,
            });
        }
        self.next_number += 1;
    }

    /// Records a response. Returns false if it is out of order.
    fn acknowledge(&mut self, number: u64) -> bool {
        let oldest = self.outstanding.front().map_or(u64::MAX, |next| next.number);
        if !(self.acknowledged_end..self.next_number).contains(&number) || number > oldest {
            return false;
        }
        self.acknowledged_end = number + 1;
        self.outstanding.pop_front_if(|next| next.number == number);
        true
    }
}

struct OpenStream {
    stream: PeerStream,
    window: RequestWindow,
    /// The first request with entries.
    first_entries: Option<u64>,
    /// Whether the follower has accepted entries on this stream.
    entries_accepted: bool,
}

/// Connection to one follower, used by one client.
pub(super) struct AppendConnection {
    target: TargetMember,
    open: Option<OpenStream>,
    /// A separate task, so that a heartbeat that times out does not abort the connection attempt.
    opening: Option<JoinHandle<Result<PeerStream, OpenError>>>,
}

/// A series of requests and their results.
struct Session<'s, S> {
    connection: &'s mut AppendConnection,
    /// `None` once it has ended.
    input: Option<S>,
    /// The number of the first request of this session.
    first: u64,
    /// The term of its requests.
    term: u64,
    /// Whether it has sent entries, whose transfer can take any time.
    has_entries: bool,
}

impl AppendConnection {
    pub fn new(target: TargetMember) -> Self {
        Self { target, open: None, opening: None }
    }

    /// Sends the requests of `input` and returns the results.
    pub async fn run<'s, S>(
        &'s mut self,
        mut input: S,
    ) -> Result<BoxStream<'s, Response>, RPCError<TypeConfig>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
    {
        // Must come first: after a failure, only the input stream applies openraft's backoff.
        let next = input.next().await;
        self.drop_if_unresponsive();
        self.connect().await?;
        let first = self.open.as_ref().map_or(0, |open| open.window.next_number);
        let mut session =
            Session { connection: self, input: Some(input), first, term: 0, has_entries: false };
        match next {
            Some(request) => {
                if let Err(error) = session.send(&request).await {
                    session.connection.open = None;
                    return Err(error);
                }
            }
            None => session.input = None,
        }
        Ok(Box::pin(stream::unfold(Some(session), |session| async {
            let mut session = session?;
            match session.next().await {
                Some(Ok(response)) => {
                    // A conflict or a higher vote ends the session, as openraft expects.
                    let continues = response.is_ok();
                    Some((Ok(response), continues.then_some(session)))
                }
                Some(Err(error)) => {
                    session.connection.open = None;
                    Some((Err(error), None))
                }
                None => None,
            }
        })))
    }

    fn drop_if_unresponsive(&mut self) {
        let now = self.target.env.clock.monotonic();
        let oldest = self.open.as_ref().and_then(|open| open.window.outstanding.front());
        if oldest.is_some_and(|oldest| now.since(oldest.sent) > RESPONSE_TIMEOUT) {
            self.open = None;
        }
    }

    async fn connect(&mut self) -> Result<(), RPCError<TypeConfig>> {
        if self.open.is_some() {
            return Ok(());
        }
        let target = self.target.clone();
        let opened = self.opening.get_or_insert_with(|| tokio::spawn(open(target))).await;
        self.opening = None;
        let stream = opened.map_err(|error| unreachable(&error))?;
        let stream = stream.map_err(|error| unreachable(&error))?;
        if stream.peer.directory_id != self.target.member.directory {
            let error = response_error(&super::MessageError(
                "the data directory of the node differs from its membership entry".to_owned(),
            ));
            return Err(error);
        }
        let window = RequestWindow::default();
        self.open =
            Some(OpenStream { stream, window, first_entries: None, entries_accepted: false });
        Ok(())
    }
}

async fn open(target: TargetMember) -> Result<PeerStream, OpenError> {
    let first = target.open_message(kind::APPEND_STREAM);
    let deadline = target.deadline_in(CONNECT_TIMEOUT);
    target.peers.open(broker_of(target.node), Channel::Raft, first, deadline).await
}

enum Event {
    Request(AppendEntriesRequest<TypeConfig>),
    InputEnded,
    Response(Option<Message>),
}

impl<S> Session<'_, S>
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin,
{
    /// The next result; `None` when all requests are acknowledged and the input has ended.
    async fn next(&mut self) -> Option<Response> {
        loop {
            let Some(open) = &mut self.connection.open else {
                return Some(Err(
                    disconnected("the append stream was closed after an error").into()
                ));
            };
            let has_outstanding =
                open.window.outstanding.back().is_some_and(|last| last.number >= self.first);
            if self.input.is_none() && !has_outstanding {
                return None;
            }
            // openraft sends no other heartbeat until the session ends. The next session replaces the stream.
            let limit = match self.input {
                None if mutations::give_up_slow_responses() => RESPONSE_TIMEOUT / 10,
                None if !self.has_entries => RESPONSE_TIMEOUT,
                _ => Duration::MAX,
            };
            let event = timeout(limit, event(open, &mut self.input)).await.ok()?;
            match event {
                Event::InputEnded => self.input = None,
                Event::Request(request) => {
                    if let Err(error) = self.send(&request).await {
                        return Some(Err(error));
                    }
                }
                Event::Response(None) => {
                    return Some(Err(disconnected("the append stream was disconnected").into()));
                }
                Event::Response(Some(message)) => match self.on_response(&message) {
                    Ok(None) => {}
                    Ok(Some(response)) => return Some(Ok(response)),
                    Err(error) => return Some(Err(error)),
                },
            }
        }
    }

    async fn send(
        &mut self,
        request: &AppendEntriesRequest<TypeConfig>,
    ) -> Result<(), RPCError<TypeConfig>> {
        if request.entries.iter().any(is_unreadable) {
            let error = super::MessageError("the next entries cannot be read".to_owned());
            return Err(response_error(&error));
        }
        self.term = request.vote.leader_id.term;
        let sent = self.connection.target.env.clock.monotonic();
        let open = self
            .connection
            .open
            .as_mut()
            .ok_or_else(|| disconnected("the append stream was closed after an error"))?;
        let number = open.window.next_number;
        let suppress_success = request.entries.is_empty() && number != self.first;
        if !request.entries.is_empty() {
            open.first_entries.get_or_insert(number);
            self.has_entries = true;
        }
        let message = encode_append(number, request, suppress_success);
        open.window.send(message.bytes(), sent, suppress_success);
        let queued = open.stream.sender.send(message).await;
        queued.map_err(|_| disconnected("the append stream was disconnected").into())
    }

    /// The result in a response to a request of this session; `None` for a request of an earlier
    /// one.
    fn on_response(
        &mut self,
        message: &Message,
    ) -> Result<Option<AppendResult<TypeConfig>>, RPCError<TypeConfig>> {
        let response: AppendResponseHead =
            decode_head(message, kind::APPEND_RESPONSE).map_err(|error| response_error(&error))?;
        let open = self
            .connection
            .open
            .as_mut()
            .ok_or_else(|| disconnected("the append stream was closed after an error"))?;
        if !open.window.acknowledge(response.number) {
            return Err(disconnected("a response is out of order").into());
        }
        let target = &self.connection.target;
        target.processes.record_contact(&open.stream.peer, target.env.clock.monotonic());

        if response.number < self.first {
            return Ok(None);
        }
        let covers_entries = open.first_entries.is_some_and(|first| response.number >= first);
        let outcome = response.outcome().map_err(|error| response_error(&error))?;
        if let Ok(Some(entry)) = &outcome {
            let mut acknowledged = self.connection.target.acknowledged.lock();
            *acknowledged = (*acknowledged).max(Some((self.term, *entry)));
        }
        if !open.entries_accepted && covers_entries && outcome.is_ok() {
            open.entries_accepted = true;
            let follower = broker_of(self.connection.target.node).0;
            tracing::info!(follower, "Metadata WAL replication configured");
        }
        Ok(Some(outcome))
    }
}

async fn event<S>(open: &mut OpenStream, input: &mut Option<S>) -> Event
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin,
{
    let outstanding = &open.window.outstanding;
    let bytes: usize = outstanding.iter().map(|request| request.bytes).sum();
    let count = outstanding.len();
    let has_capacity = count == 0 || (count < REQUESTS_MAX && bytes < BYTES_MAX);
    let request = async {
        match input {
            Some(input) if has_capacity => input.next().await,
            _ => std::future::pending().await,
        }
    };
    tokio::select! {
        biased;
        response = open.stream.receiver.next() => Event::Response(response),
        request = request => request.map_or(Event::InputEnded, Event::Request),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn responses_are_ordered_and_a_suppressed_success_is_skipped() {
        let mut window = RequestWindow::default();
        let now = Monotonic::default();
        for suppress_success in [false, true, false, true, true] {
            window.send(1, now, suppress_success);
        }
        assert_eq!(window.outstanding.len(), 2);
        assert!(!window.acknowledge(1) && !window.acknowledge(2), "0 is not acknowledged yet");
        assert!(window.acknowledge(0));
        assert!(!window.acknowledge(0), "0 is acknowledged already");
        // Request 1 succeeded, so there was no response.
        assert!(window.acknowledge(2));
        assert!(!window.acknowledge(1), "a later request is acknowledged");
        // Request 3 failed.
        assert!(window.acknowledge(3));
        assert!(!window.acknowledge(5), "5 was never sent");
    }
}
