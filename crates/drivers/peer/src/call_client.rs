//! Call client: the task that connects to one node on one channel when there are calls, sends them
//! and returns the responses.
//!
//! **Invariant:** whenever the task is suspended, every completely unwritten frame is back in the
//! queue. So a call outside the queue was sent at least in part.

use std::{
    sync::Arc,
    task::{Context, Poll},
};

use tokio::io::{AsyncRead, AsyncWrite};

use crate::{
    CallError, ConnectionPurpose,
    call_queue::{CallQueue, QueueStatus, QueuedCall},
    connection::{ConnectionError, FramedConnection},
    dialer::Dialer,
    frame::FrameType,
    suspects::Symptom,
};

/// Limit of the bytes taken from the queue for one write.
const WRITE_BYTES: usize = 256 * 1024;

/// Sends the calls of `queue` until it is closed.
pub(crate) async fn run(queue: Arc<CallQueue>, dialer: Arc<Dialer>) {
    while status(&queue).await == QueueStatus::HasCalls {
        let connected = match dialer.connect(ConnectionPurpose::Calls).await {
            Ok(connected) => connected,
            Err(error) => {
                queue.connection_failed(error.into());
                continue;
            }
        };
        queue.connected(connected.peer.version);
        let connection = FramedConnection::new(
            connected.peer.socket,
            connected.peer.already_read,
            connected.peer.version,
            connected.peer.hello.keepalive_timeout,
            &dialer.local.options,
        );
        let identity_changed = dialer.local.identity.wait_for_change(&connected.local);
        let reason = run_connection(&queue, connection, identity_changed).await;
        let (node, channel) = (dialer.node, dialer.channel);
        dialer.local.suspects.add(node, Symptom::Disconnected);
        tracing::info!(%node, ?channel, reason, "disconnected from node");
    }
    queue.connection_failed(CallError::NotSent("the connection is not needed any more".to_owned()));
}

/// Sends calls on one connection until it ends or the identity of this node changes. Returns why it
/// ended.
pub(crate) async fn run_connection<Io: AsyncRead + AsyncWrite + Unpin>(
    queue: &CallQueue,
    connection: FramedConnection<Io, u64>,
    identity_changed: impl Future<Output = ()>,
) -> String {
    let mut client = CallClient { queue, connection, peer_going_away: false };
    let reason = tokio::select! {
        biased;
        () = identity_changed => "reconnecting with the cluster id".to_owned(),
        reason = std::future::poll_fn(|cx| client.poll(cx)) => reason,
    };
    client.end(&reason);
    reason
}

async fn status(queue: &CallQueue) -> QueueStatus {
    std::future::poll_fn(|cx| match queue.status(cx) {
        QueueStatus::Empty => Poll::Pending,
        status => Poll::Ready(status),
    })
    .await
}

/// The client on one connection.
struct CallClient<'l, Io> {
    queue: &'l CallQueue,
    connection: FramedConnection<Io, u64>,
    /// The peer accepts no more calls.
    peer_going_away: bool,
}

impl<Io: AsyncRead + AsyncWrite + Unpin> CallClient<'_, Io> {
    /// Completes when the connection ends, with the reason.
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<String> {
        self.connection.begin_turn();
        let reason = loop {
            let status = match self.write(cx) {
                Ok(QueueStatus::Closed) => {
                    break "the connection is not needed any more".to_owned();
                }
                Ok(status) => status,
                Err(error) => break error.to_string(),
            };
            if let Err(error) = self.read(cx) {
                break error.to_string();
            }
            if status == QueueStatus::HasCalls {
                continue;
            }
            match self.connection.poll_keepalive(cx, true) {
                Poll::Ready(error) => break error.to_string(),
                Poll::Pending => return Poll::Pending,
            }
        };
        Poll::Ready(reason)
    }

    fn read(&mut self, cx: &mut Context<'_>) -> Result<(), ConnectionError> {
        while let Poll::Ready(frame) = self.connection.poll_frame(cx) {
            let frame = frame?;
            match frame.frame_type {
                FrameType::Response => self.queue.complete(frame.id, frame.message),
                FrameType::GoAway => {
                    self.peer_going_away = true;
                    self.queue.reject_above(frame.id);
                }
                other => return Err(ConnectionError::Unexpected(other)),
            }
        }
        Ok(())
    }

    /// Writes queued calls. Returns `HasCalls` if more can be written at once.
    fn write(&mut self, cx: &mut Context<'_>) -> Result<QueueStatus, ConnectionError> {
        let mut status = if self.peer_going_away {
            self.queue.status(cx)
        } else {
            let connection = &mut self.connection;
            self.queue.take(cx, WRITE_BYTES, |call| connection.push(call.id, call.frame))
        };
        let flushed = self.connection.poll_flush(cx)?;
        if flushed.is_pending() {
            self.put_back();
        }
        if status == QueueStatus::HasCalls && (flushed.is_pending() || self.peer_going_away) {
            status = QueueStatus::Empty;
        }
        Ok(status)
    }

    fn put_back(&mut self) {
        while let Some((id, frame)) = self.connection.take_back() {
            self.queue.put_back(QueuedCall { id, frame });
        }
    }

    fn end(mut self, reason: &str) {
        self.put_back();
        self.queue.connection_lost(self.connection.partially_written().copied(), reason);
    }
}
