//! The bodies of requests, with limits of size and time, and those of responses.

use std::{future::poll_fn, pin::Pin, time::Duration};

use axum::{
    body::{Body, HttpBody},
    http::{
        HeaderMap,
        header::{CONTENT_ENCODING, CONTENT_TYPE},
    },
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::time::timeout;

use crate::{
    Proxy,
    error::{ApiError, Result, code},
    memory::Reservation,
};

/// Limit of a body, of one object in a stream, and of a response with several records.
pub(crate) const BYTES_MAX: usize = 8 << 20;
/// The time for a whole body, and for the next part of a stream.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);
/// The time for which the rest of a refused body is discarded. Most clients read no response before they have sent all.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(2);
/// A body, its records and their batch are in memory at the same time.
pub(crate) const COPIES: usize = 3;

/// Reads a whole body. Its memory is reserved as it arrives, so that a declared length costs nothing.
pub(crate) async fn read(mut body: Body, reservation: &mut Reservation) -> Result<Vec<u8>> {
    let receive = async {
        let mut bytes = Vec::new();
        while let Some(part) = next_part(&mut body).await? {
            check_length(bytes.len() + part.len())?;
            reservation.grow(part.len() * COPIES)?;
            bytes.extend_from_slice(&part);
        }
        Ok(bytes)
    };

    let result = timeout(TIMEOUT, receive).await.map_err(|_| timed_out())?;
    if result.is_err() {
        let _ = timeout(DISCARD_TIMEOUT, async {
            while let Ok(Some(_)) = next_part(&mut body).await {}
        })
        .await;
    }
    result
}

/// Reads a JSON object without records, whatever its media type is. An empty body counts as `{}`.
pub(crate) async fn read_object<T: DeserializeOwned>(proxy: &Proxy, body: Body) -> Result<T> {
    let bytes = read(body, &mut proxy.memory.reservation()).await?;
    parse(if bytes.trim_ascii().is_empty() { b"{}" } else { &bytes })
}

/// `None` at the end of the body.
pub(crate) async fn next_part(body: &mut Body) -> Result<Option<Bytes>> {
    let Some(frame) = poll_fn(|context| Pin::new(&mut *body).poll_frame(context)).await else {
        return Ok(None);
    };
    let frame =
        frame.map_err(|error| ApiError::bad_request(format!("Incomplete body: {error}")))?;
    Ok(Some(frame.into_data().unwrap_or_default()))
}

pub(crate) fn refuse_compression(headers: &HeaderMap) -> Result<()> {
    if headers.get(CONTENT_ENCODING).is_some_and(|encoding| encoding != "identity") {
        return Err(ApiError::new(
            code::MEDIA_TYPE,
            "Content-Encoding is not supported; send the body uncompressed.",
        ));
    }
    Ok(())
}

pub(crate) fn check_length(length: usize) -> Result<()> {
    if length > BYTES_MAX {
        let text = format!(
            "The body is larger than {} MiB; send fewer records at a time.",
            BYTES_MAX >> 20
        );
        return Err(ApiError::new(code::TOO_LARGE, text));
    }
    Ok(())
}

pub(crate) fn timed_out() -> ApiError {
    ApiError::new(
        code::BODY_TIMEOUT,
        format!("The body has not arrived within {} s.", TIMEOUT.as_secs()),
    )
}

/// Parses a JSON object. The library would also accept an array with the values of its fields.
pub(crate) fn parse<'b, T: Deserialize<'b>>(bytes: &'b [u8]) -> Result<T> {
    if !bytes.trim_ascii_start().starts_with(b"{") {
        return Err(ApiError::bad_request("Invalid body: expected a JSON object"));
    }
    serde_json::from_slice(bytes).map_err(|error| ApiError::of_json(&error))
}

/// The text of a response. The types of this crate have a form in JSON.
pub(crate) fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).unwrap_or_default()
}

/// A response of version 2 without records.
pub(crate) fn v2(value: &impl Serialize) -> Response {
    ([(CONTENT_TYPE, "application/vnd.kafka.v2+json")], to_json(value)).into_response()
}
