//! Writes of version 3: a body has any number of records, and each gets a line as soon as it is stored.

use std::{convert::Infallible, sync::Arc};

use axum::{
    Json,
    body::Body,
    extract::{Path, State},
    http::{
        HeaderMap,
        header::{CONTENT_LENGTH, CONTENT_TYPE},
    },
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use chronik_client::Record;
use chronik_types::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::{check_cluster, in_v3, objects::Objects, require_json};
use crate::{
    Proxy, body,
    error::{ApiError, Result},
    format::{Format, Header, text_of},
    memory::Reservation,
    sessions::Session,
    write::{Decoded, Destination, decode_headers},
};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewRecord<'b> {
    partition_id: Option<i32>,
    /// RFC 3339.
    timestamp: Option<String>,
    headers: Option<Vec<Header>>,
    #[serde(borrow)]
    key: Option<NewPart<'b>>,
    value: Option<NewPart<'b>>,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(deny_unknown_fields)]
struct NewPart<'b> {
    #[serde(rename = "type")]
    kind: Kind,
    #[serde(borrow)]
    data: Option<&'b RawValue>,
}

#[derive(Clone, Copy, Deserialize, Serialize)]
#[serde(rename_all = "UPPERCASE")]
enum Kind {
    Binary,
    Json,
    String,
}

#[derive(Serialize)]
struct Stored {
    error_code: u16,
    cluster_id: String,
    topic_name: String,
    partition_id: i32,
    offset: Option<i64>,
    timestamp: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<StoredPart>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<StoredPart>,
}

#[derive(Serialize)]
struct StoredPart {
    #[serde(rename = "type")]
    kind: Kind,
    size: usize,
}

/// The text of a record, with its memory.
struct Received {
    text: Vec<u8>,
    _reservation: Reservation,
}

/// The records of one request.
struct Upload {
    proxy: Arc<Proxy>,
    session: Session,
    cluster_id: String,
    topic: String,
    objects: Objects,
    /// The record that was read to find out whether it is the only one.
    first: Option<Received>,
    has_ended: bool,
}

pub(crate) async fn write(
    State(proxy): State<Arc<Proxy>>,
    session: Session,
    Path((cluster_id, topic)): Path<(String, String)>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response> {
    require_json(&headers)?;
    check_cluster(&session, &cluster_id).await?;
    let objects = Objects::new(body);
    let mut upload =
        Upload { proxy, session, cluster_id, topic, objects, first: None, has_ended: false };

    // A client that sends one record usually checks only the status.
    if headers.contains_key(CONTENT_LENGTH) {
        let first = upload
            .receive()
            .await?
            .ok_or_else(|| ApiError::bad_request("The request has no record."))?;
        if !upload.objects.has_more().await? {
            return Ok(Json(upload.store(&first.text).await?).into_response());
        }
        upload.first = Some(first);
    }

    let lines = futures_util::stream::unfold(upload, async |mut upload| {
        Some((Ok::<_, Infallible>(upload.next_line().await?), upload))
    });
    Ok(([(CONTENT_TYPE, "application/json")], Body::from_stream(lines)).into_response())
}

impl Upload {
    /// `None` after the last record.
    async fn next_line(&mut self) -> Option<Bytes> {
        if self.has_ended {
            return None;
        }

        // A record that is refused does not end the stream, but a text that is no object does.
        let result = match self.receive().await {
            Ok(received) => self.store(&received?.text).await,
            Err(error) => {
                self.has_ended = true;
                Err(error)
            }
        };
        let line =
            result.map_or_else(|error| body::to_json(&error), |stored| body::to_json(&stored));
        Some([&line[..], b"\r\n"].concat().into())
    }

    async fn receive(&mut self) -> Result<Option<Received>> {
        if let Some(first) = self.first.take() {
            return Ok(Some(first));
        }
        let has_more = tokio::select! {
            biased;
            () = self.proxy.stopping() => {
                return Err(ApiError::new(crate::code::UNAVAILABLE, "The node is stopping; no later record is stored."));
            }
            has_more = self.objects.has_more() => has_more?,
        };
        if !has_more {
            return Ok(None);
        }

        let mut reservation = self.proxy.memory.reservation();
        let text = self.objects.take(&mut reservation).await?;
        Ok(Some(Received { text, _reservation: reservation }))
    }

    async fn store(&mut self, text: &[u8]) -> Result<Stored> {
        let new: NewRecord<'_> = body::parse(text)?;
        let timestamp = match &new.timestamp {
            Some(text) => parse_time(text)?,
            None => self.proxy.env.clock.wall(),
        };
        let key = encode("key", new.key)?;
        let value = encode("value", new.value)?;
        let describe = |part: Option<NewPart<'_>>, bytes: &Option<Bytes>| {
            part.map(|part| StoredPart {
                kind: part.kind,
                size: bytes.as_ref().map_or(0, Bytes::len),
            })
        };
        let stored_key = describe(new.key, &key);
        let stored_value = describe(new.value, &value);

        let record = Record { timestamp, key, value, headers: decode_headers(new.headers)? };
        let mut destination =
            Destination::open(&self.proxy, &self.session, &self.topic).await.map_err(in_v3)?;
        let placed = destination.place(Decoded { record, partition: new.partition_id })?;
        let outcome = self.session.producers.write(std::slice::from_ref(&placed)).await?.pop();
        let (partition, _) = placed;

        let outcome = outcome
            .ok_or_else(|| ApiError::new(crate::code::UNAVAILABLE, "The record was not sent."))?;
        let offset = outcome.map_err(|rejection| in_v3(rejection.about(partition.to_string())))?;
        self.proxy.metrics.records_written.inc();
        Ok(Stored {
            error_code: 200,
            cluster_id: self.cluster_id.clone(),
            topic_name: self.topic.clone(),
            partition_id: partition.partition,
            offset,
            timestamp: jiff::Timestamp::from_millisecond(timestamp.0)
                .ok()
                .map(|time| time.to_string()),
            key: stored_key,
            value: stored_value,
        })
    }
}

fn parse_time(text: &str) -> Result<Timestamp> {
    let invalid = |_| ApiError::bad_request("The timestamp must be like 2026-01-31T08:00:00Z.");
    Ok(Timestamp(text.parse::<jiff::Timestamp>().map_err(invalid)?.as_millisecond()))
}

fn encode(name: &str, part: Option<NewPart<'_>>) -> Result<Option<Bytes>> {
    let Some(NewPart { kind, data: Some(data) }) = part else { return Ok(None) };
    let encoded = match kind {
        Kind::Binary => Format::Binary.encode(data),
        Kind::Json => Format::Json.encode(data),
        Kind::String => text_of(data).map(Bytes::from),
    };
    encoded.map(Some).map_err(|cause| ApiError::bad_request(format!("Invalid {name}: {cause}")))
}
