//! Connection task: reads requests, calls the service and writes the responses in order.
//!
//! ```text
//!  Serving ──first frame is from another node──► handed over
//!  Serving ──peer closed──► Draining ──all responses written──► closed
//!     │  └──CloseConnection, invalid length, shutdown──► ▲
//!     └──read or write failed──► Disconnected ──received requests handled──► closed
//! ```
//!
//! **Invariants**
//! - A call starts only after the previous call has returned.
//! - Complete requests that were received before the peer closed the connection are handled, so an
//!   `acks=0` producer can close right after its last request without losing it.
//! - The task returns `Pending` only with a registered wake-up: from the socket, a call, a response,
//!   request memory, [`Connection::close`], the timer or the end of a throttled time.

use std::{
    future::Future,
    mem,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::Bytes;
use chronik_protocol::{api::INTERNAL_API_KEY, codec::Chunks};
use tokio::time::{Sleep, sleep};

use crate::{
    CloseReason, Connection, Metrics, Options, RequestFrame, RequestMemory, Service,
    ServiceResponse,
    connection::CloseRequest,
    frame_reader::{FrameReader, ReadError},
    metrics::add,
    quick_acks::{QuickAcks, Socket},
    response_queue::ResponseQueue,
    response_writer::ResponseWriter,
    timeouts::{ConnectionActivity, ConnectionTimeouts},
};

/// Requests handled before the task yields to other tasks of the thread.
const REQUESTS_PER_POLL: usize = 64;

type Call<'c> = Pin<Box<dyn Future<Output = ServiceResponse> + Send + 'c>>;

/// The result of [`run`].
#[derive(Debug)]
pub(crate) enum ConnectionOutcome<Io> {
    /// The connection is closed.
    Closed(CloseReason),
    /// The client has logged in; its other requests are to be handled.
    LoggedIn {
        /// The open connection.
        io: Io,
        /// The bytes after the last request of the login.
        already_read: Bytes,
    },
    /// The peer is another node; the service takes over the connection.
    HandedOver {
        /// The open connection, without written bytes.
        io: Io,
        /// All bytes received so far.
        already_read: Bytes,
    },
}

/// The part of a connection that [`run`] handles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The login of a client, on a listener that requires one.
    Login,
    /// All other requests.
    Requests,
}

/// The length of the fixed part of a request header: API key, version, correlation id.
const REQUEST_BYTES_MIN: usize = 8;
/// The first bytes of an HTTP request, read as the length of a frame.
const HTTP_GET: i32 = i32::from_be_bytes(*b"GET ");

/// Runs a connection until it is closed or handed over, or until its login is complete.
pub(crate) async fn run<S: Service + ?Sized, Io: Socket>(
    stage: Stage,
    (io, already_read): (Io, Bytes),
    service: &S,
    connection: &Arc<Connection>,
    options: &Options,
    memory: Arc<RequestMemory>,
    metrics: &Metrics,
) -> ConnectionOutcome<Io> {
    let frame_bytes = match stage {
        // Messages of a login can have no request header.
        Stage::Login => 0..=options.login_message_max_bytes,
        Stage::Requests => REQUEST_BYTES_MIN..=options.socket_request_max_bytes,
    };
    let reader = FrameReader::new(frame_bytes, Arc::clone(&memory), already_read);
    let mut driver = Driver::new(stage, io, reader, service, connection, options, memory, metrics);
    let exit = std::future::poll_fn(|cx| driver.poll(cx)).await;
    driver.report_bytes();
    match exit {
        DriverExit::Closed(reason) => ConnectionOutcome::Closed(reason),
        DriverExit::LoggedIn => ConnectionOutcome::LoggedIn {
            io: driver.io,
            already_read: driver.reader.into_backlog(),
        },
        DriverExit::HandOver(hello) => ConnectionOutcome::HandedOver {
            already_read: driver.reader.into_received(&hello),
            io: driver.io,
        },
    }
}

/// The result of [`Driver::poll`].
enum DriverExit {
    Closed(CloseReason),
    LoggedIn,
    HandOver(RequestFrame),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ConnectionPhase {
    /// Requests are read and handled.
    Serving,
    /// No more requests are read; the responses in flight are sent.
    Draining(CloseReason),
    /// The connection has failed; no more responses are sent.
    Disconnected(CloseReason),
}

/// The reason why [`Driver::call_service`] returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReadStatus {
    /// A wake-up is registered.
    Pending,
    /// Too many responses are in flight; no wake-up is registered for reading.
    LimitReached,
}

struct Driver<'c, S: ?Sized, Io> {
    stage: Stage,
    io: Io,
    service: &'c S,
    connection: &'c Arc<Connection>,
    metrics: &'c Metrics,
    memory: Arc<RequestMemory>,
    in_flight_max: usize,
    send_queue_bytes_max: usize,
    http_response: &'c Bytes,
    phase: ConnectionPhase,
    /// Whether requests received before a connection failure are still to be handled. After an orderly
    /// close there are none, because the close is read after the last complete frame.
    handles_backlog: bool,
    call: Option<Call<'c>>,
    /// The next request, while it waits for the earlier responses.
    held: Option<RequestFrame>,
    /// The first frame, if another node sent it.
    hello: Option<RequestFrame>,
    reader: FrameReader,
    responses: ResponseQueue,
    writer: ResponseWriter,
    read_status: ReadStatus,
    /// The end of the time in which no requests are read, because the client has exceeded a quota.
    throttled: Option<Pin<Box<Sleep>>>,
    /// The end of the time of [`Connection::set_idle_timeout`], while the connection is idle.
    idle_end: Option<Pin<Box<Sleep>>>,
    /// Received and sent bytes that the metrics already include.
    reported_bytes: (u64, u64),
    quick_acks: QuickAcks,
    timeouts: ConnectionTimeouts,
    timer: Pin<Box<Sleep>>,
    tick_interval: Duration,
}

impl<'c, S: Service + ?Sized, Io: Socket> Driver<'c, S, Io> {
    #[expect(clippy::too_many_arguments, reason = "called once")]
    fn new(
        stage: Stage,
        io: Io,
        reader: FrameReader,
        service: &'c S,
        connection: &'c Arc<Connection>,
        options: &'c Options,
        memory: Arc<RequestMemory>,
        metrics: &'c Metrics,
    ) -> Self {
        let timeouts = ConnectionTimeouts::new(options);
        let tick_interval = timeouts.tick_interval(&ConnectionActivity::default());
        Self {
            stage,
            io,
            service,
            connection,
            metrics,
            reader,
            memory,
            in_flight_max: options.in_flight_max.max(1),
            send_queue_bytes_max: options.send_queue_bytes_max.max(1),
            http_response: &options.http_response,
            phase: ConnectionPhase::Serving,
            handles_backlog: false,
            call: None,
            held: None,
            hello: None,
            responses: ResponseQueue::default(),
            writer: ResponseWriter::default(),
            read_status: ReadStatus::Pending,
            throttled: None,
            idle_end: None,
            reported_bytes: (0, 0),
            quick_acks: QuickAcks::default(),
            timeouts,
            timer: Box::pin(sleep(tick_interval)),
            tick_interval,
        }
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<DriverExit> {
        match self.connection.poll_close_request(cx.waker()) {
            CloseRequest::None => {}
            CloseRequest::Drain => self.drain(self.connection.close_reason()),
            CloseRequest::Close => {
                return Poll::Ready(DriverExit::Closed(self.connection.close_reason()));
            }
        }
        if self.connection.disconnects_client() {
            self.drain(CloseReason::Service);
            self.disconnect();
            // The client must not wait for the call in progress. An error ends the connection, too.
            let _ = Pin::new(&mut self.io).poll_shutdown(cx);
        }
        let mut budget = REQUESTS_PER_POLL;
        loop {
            self.read_status = self.call_service(cx, &mut budget);
            if let Some(hello) = self.hello.take() {
                return Poll::Ready(DriverExit::HandOver(hello));
            }
            self.queue_ready_responses(cx);
            if self.is_idle_for_too_long(cx) {
                self.drain(CloseReason::Idle);
            }
            if let Poll::Ready(Err(error)) = self.writer.poll_flush(cx, &mut self.io) {
                tracing::debug!(connection = ?self.connection, %error, "write failed");
                self.disconnect();
                continue;
            }
            if self.is_logged_in() && self.responses.is_empty() && self.writer.is_empty() {
                return Poll::Ready(DriverExit::LoggedIn);
            }
            if let Some(reason) = self.finished_reason() {
                // Best effort: the connection is dropped in any case.
                let _ = Pin::new(&mut self.io).poll_shutdown(cx);
                return Poll::Ready(DriverExit::Closed(reason));
            }
            if self.read_status == ReadStatus::Pending || self.limit_reached() {
                break;
            }
        }
        let (received, sent) = self.reported_bytes;
        if self.quick_acks.are_due(self.reader.received() > received, self.writer.sent() > sent) {
            self.io.acknowledge();
        }
        self.report_bytes();
        self.poll_timer(cx).map(DriverExit::Closed)
    }

    /// Calls the service for all received requests, up to the limits.
    fn call_service(&mut self, cx: &mut Context<'_>, budget: &mut usize) -> ReadStatus {
        loop {
            if let Some(call) = &mut self.call {
                let Poll::Ready(response) = call.as_mut().poll(cx) else {
                    return ReadStatus::Pending;
                };
                self.call = None;
                self.handle_response(response);
            }
            if self.limit_reached() {
                return ReadStatus::LimitReached;
            }
            if self.is_logged_in() {
                // The response of the login wakes the task.
                return ReadStatus::Pending;
            }
            if *budget == 0 {
                cx.waker().wake_by_ref();
                return ReadStatus::Pending;
            }
            if self.is_throttled(cx) {
                return ReadStatus::Pending;
            }
            let next = self.held.take().map_or_else(|| self.poll_request(cx), Poll::Ready);
            let Poll::Ready(frame) = next else {
                return ReadStatus::Pending;
            };
            if !self.responses.is_empty() && self.service.waits_for_earlier_responses(&frame) {
                self.held = Some(frame);
                return ReadStatus::LimitReached;
            }
            *budget -= 1;
            if self.is_hello(&frame) {
                self.hello = Some(frame);
                return ReadStatus::Pending;
            }
            add(&self.metrics.requests, 1);
            self.idle_end = None;
            self.call = Some(self.service.call(self.connection, frame));
        }
    }

    /// Whether no requests are read for some time. Requests that were received before the connection failed are still
    /// handled.
    fn is_throttled(&mut self, cx: &mut Context<'_>) -> bool {
        if let Some(time) = self.connection.take_throttle() {
            let end = sleep(time);
            if self.throttled.as_ref().is_none_or(|other| other.deadline() < end.deadline()) {
                self.throttled = Some(Box::pin(end));
            }
        }
        let Some(end) = &mut self.throttled else { return false };
        if self.phase != ConnectionPhase::Serving || end.as_mut().poll(cx).is_ready() {
            self.throttled = None;
        }
        self.throttled.is_some()
    }

    /// Whether the time of [`Connection::set_idle_timeout`] has passed since the last response.
    fn is_idle_for_too_long(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(time) = self.connection.idle_timeout() else { return false };
        let activity = self.activity();
        if activity.in_flight || activity.paused || activity.mid_frame {
            self.idle_end = None;
            return false;
        }
        self.idle_end.get_or_insert_with(|| Box::pin(sleep(time))).as_mut().poll(cx).is_ready()
    }

    /// Whether the login is complete, which ends its stage.
    fn is_logged_in(&self) -> bool {
        self.stage == Stage::Login && self.connection.principal().is_some()
    }

    /// Whether `frame` is the first frame of a connection of another node.
    fn is_hello(&self, frame: &RequestFrame) -> bool {
        let is_first_stage = self.stage == Stage::Login || !self.connection.listener.sasl;
        self.connection.listener.internal
            && is_first_stage
            && self.phase == ConnectionPhase::Serving
            && self.reader.frames() == 1
            && frame.bytes.starts_with(&INTERNAL_API_KEY.to_be_bytes())
    }

    /// Reads the next request. Stays pending if no further request will be handled.
    fn poll_request(&mut self, cx: &mut Context<'_>) -> Poll<RequestFrame> {
        loop {
            let serving = self.phase == ConnectionPhase::Serving;
            let next = if serving {
                ready!(self.reader.poll_frame(cx, &mut self.io))
            } else if self.handles_backlog {
                ready!(self.reader.poll_received(cx))
            } else {
                return Poll::Pending;
            };
            match next {
                Ok(Some(frame)) => return Poll::Ready(frame),
                Ok(None) if serving => self.drain(CloseReason::PeerClosed),
                Ok(None) => self.handles_backlog = false,
                Err(ReadError::InvalidLength(length)) => {
                    tracing::debug!(connection = ?self.connection, length, "invalid request length");
                    if length == HTTP_GET && self.reader.frames() == 0 {
                        self.writer.push_plain(self.http_response.clone());
                    }
                    self.drain(CloseReason::FrameLength);
                }
                Err(ReadError::Io(error)) => {
                    tracing::debug!(connection = ?self.connection, %error, "read failed");
                    self.disconnect();
                }
            }
        }
    }

    fn handle_response(&mut self, response: ServiceResponse) {
        let disconnected = matches!(self.phase, ConnectionPhase::Disconnected(_));
        match response {
            ServiceResponse::Ready(response) if !disconnected && self.responses.is_empty() => {
                self.queue_response(response)
            }
            ServiceResponse::Ready(response) if !disconnected => {
                self.responses.push_ready(response)
            }
            ServiceResponse::Deferred(response) if !disconnected => {
                self.responses.push_deferred(response)
            }
            ServiceResponse::Ready(_)
            | ServiceResponse::Deferred(_)
            | ServiceResponse::NoResponse => {}
            ServiceResponse::CloseConnection => self.drain(CloseReason::Service),
        }
    }

    /// Moves available responses, in request order, to the response writer.
    fn queue_ready_responses(&mut self, cx: &mut Context<'_>) {
        self.responses.poll_deferred(cx);
        while let Some(response) = self.responses.pop() {
            self.queue_response(response);
        }
    }

    fn queue_response(&mut self, response: Chunks) {
        if let Err(error) = self.writer.push(response) {
            tracing::error!(connection = ?self.connection, %error, "closing connection");
            self.responses.clear();
            self.drain(CloseReason::ResponseTooLong);
        }
    }

    /// Stops reading requests; the responses in flight are still sent.
    fn drain(&mut self, reason: CloseReason) {
        self.handles_backlog = false;
        if self.phase == ConnectionPhase::Serving {
            self.phase = ConnectionPhase::Draining(reason);
        }
    }

    /// Stops sending after a connection failure. Requests already received are still handled.
    fn disconnect(&mut self) {
        let reason = match self.phase {
            ConnectionPhase::Serving => {
                self.handles_backlog = true;
                CloseReason::PeerReset
            }
            ConnectionPhase::Draining(reason) | ConnectionPhase::Disconnected(reason) => reason,
        };
        self.phase = ConnectionPhase::Disconnected(reason);
        self.responses.clear();
        self.writer.clear();
    }

    /// The close reason, when the connection has no work left.
    fn finished_reason(&self) -> Option<CloseReason> {
        if self.call.is_some() || self.held.is_some() || self.handles_backlog {
            return None;
        }
        match self.phase {
            ConnectionPhase::Serving => None,
            ConnectionPhase::Draining(reason) => {
                (self.responses.is_empty() && self.writer.is_empty()).then_some(reason)
            }
            ConnectionPhase::Disconnected(reason) => Some(reason),
        }
    }

    fn limit_reached(&self) -> bool {
        self.responses.len() >= self.in_flight_max
            || self.writer.bytes() >= self.send_queue_bytes_max
            || (self.held.is_some() && !self.responses.is_empty())
    }

    fn poll_timer(&mut self, cx: &mut Context<'_>) -> Poll<CloseReason> {
        let tick_interval = self.timeouts.tick_interval(&self.activity());
        if tick_interval < self.tick_interval {
            self.start_timer(tick_interval);
        }
        while self.timer.as_mut().poll(cx).is_ready() {
            let activity = self.activity();
            if let Some(exceeded) = self.timeouts.tick(self.tick_interval, activity) {
                return Poll::Ready(match (exceeded, self.phase) {
                    (
                        CloseReason::Shutdown,
                        ConnectionPhase::Draining(reason) | ConnectionPhase::Disconnected(reason),
                    ) => reason,
                    _ => exceeded,
                });
            }
            self.start_timer(self.timeouts.tick_interval(&activity));
        }
        Poll::Pending
    }

    fn start_timer(&mut self, tick_interval: Duration) {
        self.tick_interval = tick_interval;
        self.timer.as_mut().set(sleep(tick_interval));
    }

    fn activity(&self) -> ConnectionActivity {
        let serving = self.phase == ConnectionPhase::Serving;
        ConnectionActivity {
            received: self.reader.received(),
            frames: self.reader.frames(),
            sent: self.writer.sent(),
            mid_frame: self.reader.is_mid_frame(),
            waits_for_memory: self.reader.waits_for_memory(),
            paused: !serving
                || self.call.is_some()
                || self.throttled.is_some()
                || self.read_status == ReadStatus::LimitReached,
            unsent: !self.writer.is_empty(),
            in_flight: self.call.is_some() || !self.responses.is_empty(),
            draining: !serving,
            contended: self.memory.has_waiters() && self.reader.holds_memory(),
        }
    }

    fn report_bytes(&mut self) {
        let now = (self.reader.received(), self.writer.sent());
        let before = mem::replace(&mut self.reported_bytes, now);
        if now != before {
            add(&self.metrics.bytes_in, now.0 - before.0);
            add(&self.metrics.bytes_out, now.1 - before.1);
        }
    }
}
