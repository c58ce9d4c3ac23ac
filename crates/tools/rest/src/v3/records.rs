//! Writes of version 3: a body has any number of records, and each gets a line as soon as it is stored.

use std::{convert::Infallible, slice, sync::Arc, time::Duration};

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
use chronik_registry_client::Part;
use chronik_security::acl::Operation;
use chronik_types::Timestamp;
use futures_util::stream::{self, StreamExt as _};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};
use utoipa::ToSchema;

use super::{
    check_cluster, in_v3,
    objects::Objects,
    parts::{NewPart, Prepared, StoredPart},
    require_json,
};
use crate::{
    Proxy,
    body::{self, Bounded},
    error::{ApiError, Result},
    format::{Header, HeaderV3},
    memory::Reservation,
    sessions::Session,
    write::{Decoded, Destination, decode_headers},
};

/// A body that pauses for this time is a stream, whose client waits for the response.
const STREAM_PAUSE: Duration = Duration::from_millis(500);
const THROTTLE_PAUSE: Duration = Duration::from_secs(1);

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewRecordV3)]
struct NewRecord<'b> {
    partition_id: Option<i32>,
    /// RFC 3339.
    timestamp: Option<String>,
    #[schema(value_type = Option<Vec<HeaderV3>>)]
    headers: Option<Bounded<HeaderV3>>,
    #[serde(borrow)]
    key: Option<NewPart<'b>>,
    value: Option<NewPart<'b>>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = StoredRecordV3)]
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

/// The text of a record, with its memory.
struct Received {
    text: Vec<u8>,
    reservation: Reservation,
}

/// The records of one request.
struct Upload {
    proxy: Arc<Proxy>,
    session: Session,
    cluster_id: String,
    topic: String,
    objects: Objects,
    has_ended: bool,
}

/// Writes one record, or a stream of records.
///
/// A body can have several objects in a row. Each then gets one line of the response, with the stored record or an Error,
/// and the status is always 200.
#[utoipa::path(
    post, path = "/v3/clusters/{cluster}/topics/{topic}/records", operation_id = "writeRecordV3",
    request_body = NewRecord,
    responses((status = OK, body = Stored))
)]
pub(crate) async fn write(
    State(proxy): State<Arc<Proxy>>,
    session: Session,
    Path((cluster_id, topic)): Path<(String, String)>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response> {
    require_json(&headers)?;
    check_cluster(&session, &cluster_id).await?;
    session.require_on_topic(Operation::Write, &topic).await?;
    let body = if headers.contains_key(CONTENT_LENGTH) { whole(&proxy, body).await? } else { body };
    let objects = Objects::new(body);
    let mut upload = Upload { proxy, session, cluster_id, topic, objects, has_ended: false };

    // A client that sends one record usually checks only the status.
    let mut first_line = None;
    if let Ok(has_record) = timeout(STREAM_PAUSE, upload.objects.has_more()).await {
        has_record?;
        let no_record = || ApiError::bad_request("The request has no record.");
        let first = upload.receive().await?.ok_or_else(no_record)?;
        let mut result = upload.store(&first).await;
        if let Ok(Ok(false)) = timeout(STREAM_PAUSE, upload.objects.has_more()).await {
            return Ok(Json(result?).into_response());
        }
        if result.as_ref().is_err_and(ApiError::is_throttle) {
            result = upload.store_in_stream(first).await;
        }
        first_line = Some(line(result));
    }

    let later_lines =
        stream::unfold(upload, async |mut upload| Some((upload.next_line().await?, upload)));
    let lines = stream::iter(first_line).chain(later_lines).map(Ok::<_, Infallible>);
    Ok(([(CONTENT_TYPE, "application/json")], Body::from_stream(lines)).into_response())
}

/// Reads a body before the response begins. nginx sends no more of it after that.
async fn whole(proxy: &Proxy, body: Body) -> Result<Body> {
    let mut reservation = proxy.memory.reservation();
    let bytes = body::read(body, body::BYTES_MAX, &mut reservation).await?;
    Ok(reservation.attach(bytes).into())
}

fn line(result: Result<Stored>) -> Bytes {
    let text = result.map_or_else(|error| body::to_json(&error), |stored| body::to_json(&stored));
    [&text[..], b"\r\n"].concat().into()
}

impl Upload {
    /// `None` after the last record.
    async fn next_line(&mut self) -> Option<Bytes> {
        if self.has_ended {
            return None;
        }

        // A record that is refused does not end the stream, but a text that is no object does.
        let result = match self.receive().await {
            Ok(received) => self.store_in_stream(received?).await,
            Err(error) => {
                self.has_ended = true;
                Err(error)
            }
        };
        Some(line(result))
    }

    async fn receive(&mut self) -> Result<Option<Received>> {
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
        Ok(Some(Received { text, reservation }))
    }

    /// Waits for the end of a throttle. The status of a stream is 200, so its client may not notice a refused record.
    async fn store_in_stream(&mut self, received: Received) -> Result<Stored> {
        loop {
            match self.store(&received).await {
                Err(error) if error.is_throttle() => tokio::select! {
                    () = sleep(THROTTLE_PAUSE) => {}
                    () = self.proxy.stopping() => return Err(ApiError::stopping()),
                },
                result => return result,
            }
        }
    }

    async fn store(&mut self, Received { text, reservation }: &Received) -> Result<Stored> {
        let new: NewRecord<'_> = body::parse(text)?;
        let timestamp = match &new.timestamp {
            Some(text) => parse_time(text)?,
            None => self.proxy.env.clock.wall(),
        };
        let headers = new.headers.into_iter().flat_map(|list| list.0).map(Header::from);
        let record =
            Record { timestamp, key: None, value: None, headers: decode_headers(headers)? };
        let mut decoded = Decoded { record, partition: new.partition_id, has_exact_key: false };

        let Self { proxy, session, topic, .. } = &*self;
        let mut converting = proxy.memory.reservation();
        let mut prepared = Vec::new();
        for (part, new) in [(Part::Key, new.key), (Part::Value, new.value)] {
            let Some(new) = new else { continue };
            prepared.push(
                new.prepare(proxy, session, (topic, part), &mut decoded, &mut converting).await?,
            );
        }

        // A record that is refused here registers no schema.
        let mut destination = Destination::open(proxy, session, topic).await.map_err(in_v3)?;
        let converted = Vec::from_iter(prepared.iter().filter_map(Prepared::converted));
        converted.iter().for_each(|one| one.frame(slice::from_mut(&mut decoded)));
        destination.check(&decoded)?;
        if let [key, value] = converted[..] {
            key.check_pair(value, session).await?;
        }

        let mut stored_key = None;
        let mut stored_value = None;
        for one in prepared {
            let stored = if one.part == Part::Key { &mut stored_key } else { &mut stored_value };
            *stored = Some(one.finish(session, &mut decoded).await?);
        }

        let placed = destination.place(decoded)?;
        let outcome =
            session.producers.write(proxy, slice::from_ref(&placed), reservation).await?.pop();
        let (partition, _) = placed;

        let outcome = outcome
            .ok_or_else(|| ApiError::new(crate::code::UNAVAILABLE, "The record was not sent."))?;
        let appended =
            outcome.map_err(|rejection| in_v3(rejection.about(partition.to_string())))?;
        let stored_time = appended.append_time.unwrap_or(timestamp);
        self.proxy.metrics.records_written.inc();
        Ok(Stored {
            error_code: 200,
            cluster_id: self.cluster_id.clone(),
            topic_name: self.topic.clone(),
            partition_id: partition.partition,
            offset: appended.offset,
            timestamp: jiff::Timestamp::from_millisecond(stored_time.0)
                .ok()
                .map(|time| time.to_string()),
            key: stored_key,
            value: stored_value,
        })
    }
}

pub(crate) fn parse_time(text: &str) -> Result<Timestamp> {
    let invalid = |_| ApiError::bad_request("The timestamp must be like 2026-01-31T08:00:00Z.");
    Ok(Timestamp(text.parse::<jiff::Timestamp>().map_err(invalid)?.as_millisecond()))
}
