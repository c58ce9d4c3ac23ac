//! The task that owns the socket of a connection: it writes requests, and passes on their responses.
//!
//! **Invariant:** no other request is written during a login. The task repeats the login itself, so that a caller
//! that stops waiting cannot leave one unfinished.

use std::{io, pin::pin, sync::Arc, time::Duration};

use bytes::{Bytes, BytesMut};
use chronik_security::sasl::ClientCredentials;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader},
    sync::{Notify, mpsc, oneshot},
    time::sleep,
};

use crate::{
    Security,
    error::ConnectFailure,
    handshake::{Handshake, SESSION_VERSION, Transport},
};

/// Size limit of a response.
const RESPONSE_BYTES_MAX: usize = 512 << 20;
/// Memory that is allocated before the bytes of a response have arrived. It holds a full fetch response, which would
/// otherwise be copied whenever the buffer grows.
const RESPONSE_BYTES_AHEAD: usize = 20 << 20;
/// Requests without a response.
pub(crate) const IN_FLIGHT_MAX: usize = 64;
/// The first bytes of a TLS alert, with which a TLS listener responds to a request without TLS.
const TLS_ALERT: [u8; 2] = [21, 3];

/// A request that waits for the socket.
pub(crate) struct Outgoing {
    pub frame: Bytes,
    /// `None` if the broker does not respond.
    pub respond: Option<oneshot::Sender<Bytes>>,
}

/// A login whose session ends.
pub(crate) struct Session {
    pub client_id: String,
    pub credentials: ClientCredentials,
    pub security: Security,
    /// The time after which the next request needs a new login.
    pub renew: Duration,
}

/// A socket before its task is started.
pub(crate) struct NewSocket<S>(pub S);

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Transport for NewSocket<S> {
    async fn round_trip(&mut self, frame: Bytes) -> io::Result<Bytes> {
        // A broker that has closed the connection can have sent the reason, so the read reports the error.
        let _ = write_frame(&mut self.0, &frame).await;
        read_frame(&mut self.0).await
    }
}

/// Transfers requests and responses until the connection is closed. Callers that still wait then find
/// their sender dropped.
pub(crate) async fn drive(
    stream: impl AsyncRead + AsyncWrite + Send,
    outgoing: mpsc::Receiver<Outgoing>,
    session: Option<Session>,
    close: Arc<Notify>,
) {
    let (read, stream) = tokio::io::split(stream);
    let (sent, awaited) = mpsc::channel(IN_FLIGHT_MAX);
    tokio::select! {
        result = write_requests(Writer { stream, sent }, outgoing, session) => {
            if let Err(error) = result {
                tracing::debug!(%error, "the connection ends");
            }
        }
        _ = read_responses(read, awaited) => {}
        () = close.notified() => {}
    }
}

struct Writer<W> {
    stream: W,
    /// The receivers of the responses, in order.
    sent: mpsc::Sender<oneshot::Sender<Bytes>>,
}

impl<W: AsyncWrite + Unpin> Writer<W> {
    async fn write(&mut self, Outgoing { frame, respond }: Outgoing) -> io::Result<()> {
        if let Some(respond) = respond {
            self.sent.send(respond).await.map_err(io::Error::other)?;
        }
        write_frame(&mut self.stream, &frame).await
    }
}

impl<W: AsyncWrite + Unpin + Send> Transport for Writer<W> {
    async fn round_trip(&mut self, frame: Bytes) -> io::Result<Bytes> {
        let (respond, response) = oneshot::channel();
        self.write(Outgoing { frame, respond: Some(respond) }).await?;
        response.await.map_err(io::Error::other)
    }
}

async fn write_requests(
    mut writer: Writer<impl AsyncWrite + Unpin + Send>,
    mut outgoing: mpsc::Receiver<Outgoing>,
    mut session: Option<Session>,
) -> Result<(), ConnectFailure> {
    while let Some(current) = session {
        let mut renewal = pin!(sleep(current.renew));
        loop {
            let request = tokio::select! {
                biased;
                () = &mut renewal => break,
                request = outgoing.recv() => request,
            };
            let Some(request) = request else { return Ok(()) };
            writer.write(request).await?;
        }

        // An idle connection needs no session.
        let Some(request) = outgoing.recv().await else { return Ok(()) };
        let mut handshake = Handshake { transport: &mut writer, client_id: &current.client_id };
        let renew =
            handshake.log_in(&current.credentials, &current.security, SESSION_VERSION).await?;
        session = renew.map(|renew| Session { renew, ..current });
        writer.write(request).await?;
    }

    // There is no login, or its session does not end.
    while let Some(request) = outgoing.recv().await {
        writer.write(request).await?;
    }
    Ok(())
}

async fn read_responses(
    stream: impl AsyncRead + Unpin,
    mut awaited: mpsc::Receiver<oneshot::Sender<Bytes>>,
) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    loop {
        let frame = read_frame(&mut stream).await?;
        // Requests are registered before they are written.
        let Some(respond) = awaited.recv().await else { return Ok(()) };
        // The caller can have stopped waiting.
        let _ = respond.send(frame);
    }
}

async fn write_frame(stream: &mut (impl AsyncWrite + Unpin), frame: &[u8]) -> io::Result<()> {
    stream.write_all(frame).await?;
    stream.flush().await
}

/// The reason for a failed read, if the bytes are those of TLS.
#[derive(Debug, thiserror::Error)]
#[error("the listener uses TLS; set security.protocol to SSL or SASL_SSL")]
pub(crate) struct UnexpectedTls;

async fn read_frame(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Bytes> {
    let prefix = stream.read_u32().await?;
    let length = usize::try_from(prefix).map_err(io::Error::other)?;
    if length > RESPONSE_BYTES_MAX {
        let reason = format!("it announces {length} bytes");
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, reason));
    }

    let mut frame = BytesMut::with_capacity(length.min(RESPONSE_BYTES_AHEAD));
    let mut body = stream.take(length as u64);
    while frame.len() < length {
        match body.read_buf(&mut frame).await {
            Ok(1..) => {}
            _ if prefix.to_be_bytes().starts_with(&TLS_ALERT) => {
                return Err(io::Error::other(UnexpectedTls));
            }
            Ok(_) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Err(error) => return Err(error),
        }
    }
    Ok(frame.freeze())
}
