//! Connection of a simulated Kafka client.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use chronik_env::net::TcpStream;
use chronik_protocol::codec::Request;
use chronik_protocol::header;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::timeout;

/// Time limit of a connection attempt.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Size limit of a response. A larger one is an error of the broker.
const FRAME_BYTES_MAX: usize = 64 << 20;

/// Error of a request without a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lost {
    /// The broker has not received it.
    NotSent,
    /// The broker can have received it.
    Unknown,
}

/// An open connection. It must not be used after a lost request.
pub struct Connection {
    stream: TcpStream,
    next: i32,
}

impl Connection {
    pub async fn open(host: &str, port: u16) -> Result<Self, Lost> {
        match timeout(CONNECT_TIMEOUT, TcpStream::connect((host, port))).await {
            Ok(Ok(stream)) => Ok(Self { stream, next: 0 }),
            Ok(Err(_)) | Err(_) => Err(Lost::NotSent),
        }
    }

    /// Sends a request that has no response.
    pub async fn send<'m, M: Request<'m>>(
        &mut self,
        version: i16,
        request: &M,
    ) -> Result<(), Lost> {
        self.next += 1;
        let frame = header::encode_request(self.next, Some("sim"), version, request)
            .expect("requests of the simulator are valid");
        self.stream.write_all(&frame).await.map_err(|_| Lost::Unknown)
    }

    /// Sends a request and returns the response frame.
    pub async fn call<'m, M: Request<'m>>(
        &mut self,
        version: i16,
        request: &M,
        time_limit: Duration,
    ) -> Result<Bytes, Lost> {
        let exchange = async {
            self.send(version, request).await?;
            let length = self.stream.read_i32().await.map_err(|_| Lost::Unknown)?;
            let length = usize::try_from(length).ok().filter(|length| *length < FRAME_BYTES_MAX);
            let mut frame = BytesMut::zeroed(length.expect("the response has a valid length"));
            self.stream.read_exact(&mut frame).await.map_err(|_| Lost::Unknown)?;
            Ok(frame.freeze())
        };
        timeout(time_limit, exchange).await.unwrap_or(Err(Lost::Unknown))
    }
}
