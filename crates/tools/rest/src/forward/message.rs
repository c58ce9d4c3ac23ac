//! A request or a response between two proxies: a head in JSON and a body, each after its length.

use std::io;

use bytes::Bytes;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};

use crate::{body, memory::Reservation};

/// The byte that confirms a response with [`ResponseHead::awaits_delivery`].
pub(super) const DELIVERED: u8 = 1;
/// It is above the limit of the listener for the head of a request.
const HEAD_BYTES_MAX: usize = 1 << 20;

#[derive(Serialize, Deserialize)]
pub(super) struct RequestHead {
    pub method: String,
    /// The path with its query.
    pub target: String,
    pub accept: Option<String>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct ResponseHead {
    pub status: u16,
    pub content_type: Option<String>,
    pub retry_after: Option<String>,
    pub awaits_delivery: bool,
}

pub(super) async fn write(
    io: &mut DuplexStream,
    head: &impl Serialize,
    body: &[u8],
) -> io::Result<()> {
    for part in [&body::to_json(head), body] {
        io.write_u32(u32::try_from(part.len()).map_err(io::Error::other)?).await?;
        io.write_all(part).await?;
    }
    Ok(())
}

/// The body keeps the reservation.
pub(super) async fn read<H: DeserializeOwned>(
    io: &mut DuplexStream,
    mut reservation: Reservation,
) -> io::Result<(H, Bytes)> {
    let head_bytes = io.read_u32().await? as usize;
    if head_bytes > HEAD_BYTES_MAX {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let head = serde_json::from_slice(&read_part(io, head_bytes).await?)?;

    let body_bytes = io.read_u32().await? as usize;
    reservation.grow(body_bytes).map_err(io::Error::other)?;
    Ok((head, reservation.attach(read_part(io, body_bytes).await?)))
}

/// The memory grows with the bytes that arrive, and not with the declared length.
async fn read_part(io: &mut DuplexStream, length: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(length.min(body::BYTES_MAX));
    if io.take(length as u64).read_to_end(&mut bytes).await? < length {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::memory::Memory;

    #[tokio::test]
    async fn the_messages_keep_their_layout() {
        let (mut sender, mut receiver) = tokio::io::duplex(1024);
        let request =
            RequestHead { method: "GET".into(), target: "/a?b".into(), accept: Some("c".into()) };
        let response = ResponseHead {
            status: 200,
            content_type: None,
            retry_after: None,
            awaits_delivery: true,
        };
        write(&mut sender, &request, b"xy").await.unwrap();
        write(&mut sender, &response, b"").await.unwrap();
        drop(sender);

        let mut bytes = String::new();
        receiver.read_to_string(&mut bytes).await.unwrap();
        let expected = concat!(
            "\0\0\0\x2d",
            r#"{"method":"GET","target":"/a?b","accept":"c"}"#,
            "\0\0\0\x02xy\0\0\0\x4c",
            r#"{"status":200,"content_type":null,"retry_after":null,"awaits_delivery":true}"#,
            "\0\0\0\0"
        );
        assert_eq!(bytes, expected);
    }

    #[tokio::test]
    async fn a_part_of_a_body_is_an_error() {
        let (mut sender, mut receiver) = tokio::io::duplex(1024);
        sender.write_all(b"\0\0\0\x011\0\0\0\x02x").await.unwrap();
        drop(sender);

        let reservation = Memory::new(1024, Default::default()).reservation();
        let error = read::<u8>(&mut receiver, reservation).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
    }
}
