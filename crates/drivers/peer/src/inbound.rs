//! Inbound connections: handshake, and dispatch to the call server or the stream driver.

use std::{future::Future, sync::Arc};

use bytes::Bytes;
use futures_util::future::join;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    time::timeout,
};

use crate::{
    ConnectionPurpose, Hello, Identity, Options, PeerService, PeerStream, VersionRange,
    call_server,
    connection::{ConnectionError, FramedConnection},
    frame::FrameType,
    handshake::{self, HandshakeError, HandshakePeer},
    secure_channel::BoxedSocket,
    stream_driver,
    stream_queues::StreamQueues,
};

/// Waits for the hello and responds to it.
pub(crate) async fn handshake(
    socket: BoxedSocket,
    already_read: Bytes,
    local: &Identity,
    options: &Options,
    service: &dyn PeerService,
    versions: VersionRange,
) -> Result<HandshakePeer<Hello>, HandshakeError> {
    let limit = options.connect_timeout;
    let peer = handshake::accept(socket, already_read, local, options, service, versions);
    timeout(limit, peer).await.unwrap_or(Err(HandshakeError::TimedOut(limit)))
}

/// Serves an accepted connection until it ends.
pub(crate) async fn serve(
    peer: HandshakePeer<Hello>,
    service: &dyn PeerService,
    options: &Options,
    draining: impl Future<Output = ()>,
) -> Result<(), ConnectionError> {
    let HandshakePeer { hello, version, socket, already_read } = peer;
    let connection =
        FramedConnection::new(socket, already_read, version, hello.keepalive_timeout, options);
    match hello.purpose {
        ConnectionPurpose::Calls => {
            call_server::run(connection, &hello.identity, hello.channel, service, options, draining)
                .await
        }
        ConnectionPurpose::Stream => tokio::select! {
            biased;
            () = draining => Ok(()),
            ended = stream(connection, hello, service, options) => ended,
        },
    }
}

/// Serves a stream in the task of its connection, so that data passes from the socket to the
/// service without a task switch.
async fn stream<Io: AsyncRead + AsyncWrite + Unpin>(
    mut connection: FramedConnection<Io, ()>,
    hello: Hello,
    service: &dyn PeerService,
    options: &Options,
) -> Result<(), ConnectionError> {
    let first = std::future::poll_fn(|cx| connection.poll_frame(cx));
    let first = match timeout(options.keepalive_timeout, first).await {
        Ok(frame) => frame?,
        Err(_) => return Err(ConnectionError::TimedOut(options.keepalive_timeout)),
    };
    if first.frame_type != FrameType::StreamMessage {
        return Err(ConnectionError::Unexpected(first.frame_type));
    }
    let queues = Arc::new(StreamQueues::new(options));
    let stream = PeerStream::new(hello.identity, &queues);
    let service = service.stream(hello.channel, first.message, stream);
    let (ended, ()) = join(stream_driver::run(connection, &queues), service).await;
    ended
}
