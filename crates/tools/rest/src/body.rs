//! The bodies of requests, with limits of size and time, and those of responses.

use std::{fmt, future::poll_fn, io, pin::Pin, sync::Arc, time::Duration};

use axum::{
    body::{Body, BodyDataStream, HttpBody},
    extract::Request,
    http::{
        HeaderMap,
        header::{CONTENT_ENCODING, CONTENT_TYPE},
    },
    middleware::Next,
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use futures_util::stream::{self, StreamExt as _};
use parking_lot::Mutex;
use serde::{
    Deserialize, Deserializer, Serialize,
    de::{DeserializeOwned, IgnoredAny, SeqAccess, Visitor},
};
use tokio::time::timeout;

use crate::{
    Proxy,
    error::{ApiError, Result, code},
    memory::Reservation,
};

/// The media type of version 2 without records.
pub(crate) const V2: &str = "application/vnd.kafka.v2+json";
/// Limit of a body, of one object in a stream, and of a response with several records.
pub(crate) const BYTES_MAX: usize = 8 << 20;
/// Limit of a body with a list of receipts, topics or partitions.
pub(crate) const LIST_BYTES_MAX: usize = 512 << 10;
/// Limit of a body with the settings of an instance or a topic.
pub(crate) const SETTINGS_BYTES_MAX: usize = 128 << 10;
/// Limit of the records of a request, and of the headers of a record.
pub(crate) const ELEMENTS_MAX: usize = 50_000;
/// The time for a whole body, and for the next part of a stream.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);
/// The time for which the rest of a refused body is discarded.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(2);
/// A body, its records and their batch are in memory at the same time.
pub(crate) const COPIES: usize = 3;

/// Reads a whole body. Its memory is reserved as it arrives, so that a declared length costs nothing.
pub(crate) async fn read(
    mut body: Body,
    bytes_max: usize,
    reservation: &mut Reservation,
) -> Result<Vec<u8>> {
    let receive = async {
        let mut bytes = Vec::new();
        while let Some(part) = next_part(&mut body).await? {
            check_length(bytes.len() + part.len(), bytes_max)?;
            reservation.grow(part.len() * COPIES)?;
            bytes.extend_from_slice(&part);
        }
        Ok(bytes)
    };
    timeout(TIMEOUT, receive).await.map_err(|_| timed_out())?
}

/// Reads a JSON object without records, whatever its media type is. An empty body counts as `{}`.
pub(crate) async fn read_object<T: DeserializeOwned>(
    proxy: &Proxy,
    body: Body,
    bytes_max: usize,
) -> Result<T> {
    let bytes = read(body, bytes_max, &mut proxy.memory.reservation()).await?;
    parse(if bytes.trim_ascii().is_empty() { b"{}" } else { &bytes })
}

/// Discards the rest of the body of a refused request. Most clients read no response before they have sent all.
pub(crate) async fn discard_refused(request: Request, next: Next) -> Response {
    if request.body().is_end_stream() {
        return next.run(request).await;
    }

    // The route reads through a second handle, so that the rest is still here when it has failed.
    let (head, body) = request.into_parts();
    let body = Arc::new(Mutex::new(body.into_data_stream()));
    let parts = |body: Arc<Mutex<BodyDataStream>>| {
        stream::poll_fn(move |context| body.lock().poll_next_unpin(context))
    };
    let request = Request::from_parts(head, Body::from_stream(parts(Arc::clone(&body))));

    let response = next.run(request).await;
    if !response.status().is_success() {
        let mut rest = parts(body);
        let _ =
            timeout(DISCARD_TIMEOUT, async { while let Some(Ok(_)) = rest.next().await {} }).await;
    }
    response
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

pub(crate) fn check_length(length: usize, bytes_max: usize) -> Result<()> {
    if length <= bytes_max {
        return Ok(());
    }
    let text = match bytes_max {
        BYTES_MAX => format!(
            "The body is larger than {} MiB; send fewer records at a time.",
            BYTES_MAX >> 20
        ),
        _ => format!("The body is larger than the {} KiB that this route takes.", bytes_max >> 10),
    };
    Err(ApiError::new(code::TOO_LARGE, text))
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

/// A list that ignores its elements after one more than [`ELEMENTS_MAX`], so its user must refuse that length. Short elements
/// need many times the memory of their text.
pub(crate) struct Bounded<T>(pub Vec<T>);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Bounded<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(Self(Vec::new()))
    }
}

impl<'de, T: Deserialize<'de>> Visitor<'de> for Bounded<T> {
    type Value = Self;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an array")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut elements: A) -> Result<Self, A::Error> {
        while self.0.len() <= ELEMENTS_MAX {
            let Some(element) = elements.next_element()? else { return Ok(self) };
            self.0.push(element);
        }
        while elements.next_element::<IgnoredAny>()?.is_some() {}
        Ok(self)
    }
}

/// The text of a response. The types of this crate have a form in JSON.
pub(crate) fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).unwrap_or_default()
}

/// The length of the JSON of a value, for which memory can then be reserved.
pub(crate) fn json_length(value: &impl Serialize) -> usize {
    let mut counter = ByteCounter(0);
    serde_json::to_writer(&mut counter, value).map_or(0, |()| counter.0)
}

/// Appends JSON of this [`json_length`], with room for two bytes after it. A buffer that grew with the text would double,
/// and copy a large record, for the last bytes.
pub(crate) fn append_json(text: &mut Vec<u8>, value: &impl Serialize, length: usize) {
    text.reserve(length + 2);
    // As for `to_json`, the types of this crate cannot fail.
    let _ = serde_json::to_writer(text, value);
}

struct ByteCounter(usize);

impl io::Write for ByteCounter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0 += bytes.len();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A response of version 2 without records.
pub(crate) fn v2(value: &impl Serialize) -> Response {
    ([(CONTENT_TYPE, V2)], to_json(value)).into_response()
}
