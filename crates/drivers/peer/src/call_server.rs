//! Call server: runs the calls that arrive on one connection, concurrently and in the connection's
//! own task.
//!
//! **Invariant:** every call up to `last_taken` was passed to the service, and none above it.

use std::{
    future::Future,
    pin::Pin,
    task::{Context, Poll},
};

use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::io::{AsyncRead, AsyncWrite};

use crate::{
    Channel, Identity, Message, Options, PeerService,
    connection::{ConnectionError, FramedConnection},
    frame::{EncodedFrame, FrameType},
    service::BoxFuture,
};

/// Serves calls until the connection ends or, once `draining` completes, until all accepted calls
/// are answered.
pub(crate) async fn run<Io: AsyncRead + AsyncWrite + Unpin>(
    connection: FramedConnection<Io, ()>,
    from: &Identity,
    channel: Channel,
    service: &dyn PeerService,
    options: &Options,
    draining: impl Future<Output = ()>,
) -> Result<(), ConnectionError> {
    let mut draining = std::pin::pin!(draining);
    let calls = FuturesUnordered::new();
    let mut server = CallServer {
        connection,
        from,
        channel,
        service,
        options,
        calls,
        last_taken: 0,
        is_draining: false,
    };
    std::future::poll_fn(|cx| {
        if !server.is_draining && draining.as_mut().poll(cx).is_ready() {
            server.send_go_away();
        }
        server.poll(cx)
    })
    .await
}

struct CallServer<'s, Io> {
    connection: FramedConnection<Io, ()>,
    from: &'s Identity,
    channel: Channel,
    service: &'s dyn PeerService,
    options: &'s Options,
    calls: FuturesUnordered<PendingResponse<'s>>,
    last_taken: u64,
    is_draining: bool,
}

struct PendingResponse<'s> {
    id: u64,
    response: BoxFuture<'s, Message>,
}

impl Future for PendingResponse<'_> {
    type Output = (u64, Message);

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let id = self.id;
        self.response.as_mut().poll(cx).map(|response| (id, response))
    }
}

impl<Io: AsyncRead + AsyncWrite + Unpin> CallServer<'_, Io> {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), ConnectionError>> {
        self.connection.begin_turn();
        let _ = self.connection.poll_flush(cx)?;
        loop {
            let was_full = !self.has_capacity();
            let taken = self.take_calls(cx)?;
            self.queue_responses(cx)?;
            let flushed = self.connection.poll_flush(cx)?;
            if self.is_draining && self.calls.is_empty() && flushed.is_ready() {
                self.connection.end(cx);
                return Poll::Ready(Ok(()));
            }
            // Poll again if more can be read now: nothing else would wake this task.
            let poll_again = taken || (was_full && self.has_capacity());
            if !poll_again {
                break;
            }
        }
        let reading = self.has_capacity();
        self.connection.poll_keepalive(cx, reading).map(Err)
    }

    fn has_capacity(&self) -> bool {
        !self.is_draining
            && self.calls.len() < self.options.calls_in_flight_max
            && self.connection.unwritten() < self.options.send_queue_bytes_max
    }

    /// Passes the received calls to the service. Returns whether there were any.
    fn take_calls(&mut self, cx: &mut Context<'_>) -> Result<bool, ConnectionError> {
        let mut any = false;
        while self.has_capacity()
            && let Poll::Ready(frame) = self.connection.poll_frame(cx)
        {
            let frame = frame?;
            if frame.frame_type != FrameType::Request {
                return Err(ConnectionError::Unexpected(frame.frame_type));
            }
            self.last_taken = frame.id;
            let response = self.service.call(self.from, self.channel, frame.message);
            self.calls.push(PendingResponse { id: frame.id, response });
            any = true;
        }
        Ok(any)
    }

    /// Queues the responses of completed calls.
    fn queue_responses(&mut self, cx: &mut Context<'_>) -> Result<(), ConnectionError> {
        while let Poll::Ready(Some((id, response))) = self.calls.poll_next_unpin(cx) {
            let frame = EncodedFrame::new(
                FrameType::Response,
                id,
                &response,
                self.options.frame_bytes_max,
            )?;
            self.connection.push((), frame);
        }
        Ok(())
    }

    fn send_go_away(&mut self) {
        self.is_draining = true;
        self.connection.push((), EncodedFrame::without_message(FrameType::GoAway, self.last_taken));
    }
}
