//! A session with ZooKeeper, with only the requests that an ephemeral znode needs.

use std::{io, net::SocketAddr, time::Duration};

use bytes::{Buf, BufMut, Bytes};
use chronik_env::net::TcpStream;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::timeout,
};

/// The shortest session that ZooKeeper allows by default. A broker that was killed waits for its end.
const SESSION_TIMEOUT_MS: i32 = 4_000;
/// Time limit for a connection, and for each response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
const RESPONSE_BYTES_MAX: usize = 4096;
const PASSWORD_BYTES: usize = 16;

/// Types of requests.
const CREATE: i32 = 1;
const GET_DATA: i32 = 4;
const PING: i32 = 11;
const CLOSE: i32 = -11;

/// Error codes.
const OK: i32 = 0;
const NO_NODE: i32 = -101;
const NODE_EXISTS: i32 = -110;

const ALL_PERMISSIONS: i32 = 31;
const EPHEMERAL: i32 = 1;

/// A session that ends with its connection, after [`Self::timeout`].
pub(super) struct Session {
    stream: TcpStream,
    last_request: i32,
    /// The session timeout that the server has granted.
    pub timeout: Duration,
}

struct Response {
    code: i32,
    body: Bytes,
}

impl Session {
    pub async fn connect(address: SocketAddr) -> io::Result<TcpStream> {
        timeout(REQUEST_TIMEOUT, TcpStream::connect(address)).await?
    }

    pub async fn open(mut stream: TcpStream) -> io::Result<Self> {
        let mut request = Vec::new();
        request.put_i32(0); // The version of the protocol.
        request.put_i64(0); // The last transaction that this client has seen.
        request.put_i32(SESSION_TIMEOUT_MS);
        request.put_i64(0); // A new session.
        put_bytes(&mut request, &[0; PASSWORD_BYTES]);
        request.put_u8(0); // No read-only server.

        let mut response = exchange(&mut stream, &request).await?;
        let _version = response.try_get_i32()?;
        let granted_ms = u64::try_from(response.try_get_i32()?).ok().filter(|ms| *ms > 0);
        let granted_ms = granted_ms.ok_or_else(|| io::Error::other("the session was refused"))?;
        Ok(Self { stream, last_request: 0, timeout: Duration::from_millis(granted_ms) })
    }

    /// Creates a znode that ends with this session. Returns `false` if the path exists.
    pub async fn create_ephemeral(&mut self, path: &str, data: &str) -> io::Result<bool> {
        let mut body = Vec::new();
        put_bytes(&mut body, path.as_bytes());
        put_bytes(&mut body, data.as_bytes());
        body.put_i32(1); // The number of entries in the ACL.
        body.put_i32(ALL_PERMISSIONS);
        put_bytes(&mut body, b"world");
        put_bytes(&mut body, b"anyone");
        body.put_i32(EPHEMERAL);

        match self.call(CREATE, &body).await?.code {
            OK => Ok(true),
            NODE_EXISTS => Ok(false),
            code => Err(refused(code)),
        }
    }

    /// The data of a znode; `None` if the path does not exist.
    pub async fn read(&mut self, path: &str) -> io::Result<Option<String>> {
        let mut body = Vec::new();
        put_bytes(&mut body, path.as_bytes());
        body.put_u8(0); // No watch.

        let mut response = self.call(GET_DATA, &body).await?;
        match response.code {
            OK => {
                let length = usize::try_from(response.body.try_get_i32()?).unwrap_or(0);
                response.body.truncate(length);
                Ok(Some(String::from_utf8_lossy(&response.body).into_owned()))
            }
            NO_NODE => Ok(None),
            code => Err(refused(code)),
        }
    }

    /// Keeps the session alive until its connection fails.
    pub async fn keep_alive(&mut self) -> io::Error {
        loop {
            tokio::time::sleep(self.timeout / 4).await;
            if let Err(error) = self.call(PING, &[]).await {
                return error;
            }
        }
    }

    /// Ends the session at once. After a failure, it ends by its timeout.
    pub async fn close(mut self) {
        let _ = self.call(CLOSE, &[]).await;
    }

    /// One request is in flight, and there are no watches, so the next frame is its response.
    async fn call(&mut self, kind: i32, body: &[u8]) -> io::Result<Response> {
        self.last_request = self.last_request.checked_add(1).unwrap_or(1);
        let mut request = Vec::new();
        request.put_i32(self.last_request);
        request.put_i32(kind);
        request.put_slice(body);

        let mut response = exchange(&mut self.stream, &request).await?;
        let _request = response.try_get_i32()?;
        let _transaction = response.try_get_i64()?;
        Ok(Response { code: response.try_get_i32()?, body: response })
    }
}

async fn exchange(stream: &mut TcpStream, request: &[u8]) -> io::Result<Bytes> {
    let mut frame = Vec::new();
    put_bytes(&mut frame, request);

    let exchange = async {
        stream.write_all(&frame).await?;
        let length = stream.read_u32().await? as usize;
        if length > RESPONSE_BYTES_MAX {
            return Err(io::Error::other("the response is not one of ZooKeeper"));
        }
        let mut response = vec![0; length];
        stream.read_exact(&mut response).await?;
        Ok(response.into())
    };
    timeout(REQUEST_TIMEOUT, exchange).await?
}

fn put_bytes(buffer: &mut Vec<u8>, bytes: &[u8]) {
    buffer.put_u32(bytes.len() as u32);
    buffer.put_slice(bytes);
}

fn refused(code: i32) -> io::Error {
    io::Error::other(format!("the request was refused with the error code {code}"))
}
