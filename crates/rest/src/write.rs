//! Writes of version 2, and the checks that all writes share.

use std::{sync::Arc, time::Duration};

use axum::{
    body::Body,
    extract::{Path, State},
    http::{HeaderMap, StatusCode},
    response::{IntoResponse, Response},
};
use chronik_admin::{
    extent,
    records::{placement::KeyHash, write::Target},
    schemas::Part,
};
use chronik_client::{PartitionName, Record, Topic, Topics};
use chronik_types::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::{
    Proxy, TopicLimits, body,
    error::{ApiError, Result, code},
    format::{Format, Header},
    memory::Reservation,
    metadata::find_partition,
    producers::Outcome,
    schemas::{Choice, Converted, SchemaText, Writer},
    sessions::Session,
};

const RECORDS_MAX: usize = 50_000;
/// The memory of a record, its outcome and its part of the response, and that of a header, beside their bytes.
const RECORD_BYTES: usize = 400;
const HEADER_BYTES: usize = 128;
/// The least that a batch adds to the contents of its only record.
const BATCH_OVERHEAD_BYTES: usize = 68;
/// The time for the automatic creation of a topic.
const CREATION_TIMEOUT: Duration = Duration::from_secs(2);
const CREATION_PAUSE: Duration = Duration::from_millis(20);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Request<'b> {
    #[serde(borrow)]
    records: Vec<&'b RawValue>,
    key_schema: Option<SchemaText>,
    key_schema_id: Option<i32>,
    value_schema: Option<SchemaText>,
    value_schema_id: Option<i32>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewRecord<'b> {
    #[serde(borrow)]
    key: Option<&'b RawValue>,
    value: Option<&'b RawValue>,
    partition: Option<i32>,
    timestamp: Option<i64>,
    headers: Option<Vec<Header>>,
}

/// A record, and the partition that its sender has chosen.
pub(crate) struct Decoded {
    pub record: Record,
    pub partition: Option<i32>,
}

#[derive(Serialize)]
struct Written {
    #[serde(flatten)]
    failure: Option<ApiError>,
    offsets: Vec<Position>,
    #[serde(flatten)]
    schemas: SchemaIds,
}

#[derive(Default, Serialize)]
struct SchemaIds {
    key_schema_id: Option<i32>,
    value_schema_id: Option<i32>,
}

#[derive(Serialize)]
struct Position {
    partition: Option<i32>,
    offset: Option<i64>,
    error_code: Option<u32>,
    error: Option<String>,
}

pub(crate) async fn to_topic(
    State(proxy): State<Arc<Proxy>>,
    session: Session,
    Path(topic): Path<String>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response> {
    write(&proxy, &session, (&topic, None), &headers, body).await
}

pub(crate) async fn to_partition(
    State(proxy): State<Arc<Proxy>>,
    session: Session,
    Path((topic, partition)): Path<(String, i32)>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response> {
    write(&proxy, &session, (&topic, Some(partition)), &headers, body).await
}

async fn write(
    proxy: &Proxy,
    session: &Session,
    (topic, partition): (&str, Option<i32>),
    headers: &HeaderMap,
    body: Body,
) -> Result<Response> {
    let mut reservation = proxy.memory.reservation();
    let bytes = body::read(body, &mut reservation).await?;
    body::refuse_compression(headers)?;
    let format = Format::of_content(headers)?;
    let request: Request<'_> = body::parse(&bytes)?;
    let mut decoded = decode_all(&request, format, proxy.env.clock.wall(), &mut reservation)?;

    let mut converted: Vec<Converted> = Vec::new();
    for part in [Part::Key, Part::Value] {
        if let Some(choice) = request.schema_of(part, format, &decoded)? {
            let writer =
                Writer::find(session, part, part.subject(topic), choice, format.language()).await?;
            converted.push(writer.convert(proxy, &decoded, &mut reservation).await?);
        }
    }

    // A request for a topic that its caller cannot use registers no schema.
    let mut destination = Destination::open(proxy, session, topic).await?;
    let mut schemas = SchemaIds::default();
    for one in converted {
        let id = match one.part() {
            Part::Key => &mut schemas.key_schema_id,
            Part::Value => &mut schemas.value_schema_id,
        };
        *id = Some(one.apply(session, &mut decoded).await?.id);
    }

    if proxy.allows_partial_writes {
        destination.limits = None;
    }
    let mut placed = Vec::with_capacity(decoded.len());
    for (index, one) in decoded.into_iter().enumerate() {
        if partition.zip(one.partition).is_some_and(|(of_path, own)| of_path != own) {
            return Err(
                ApiError::bad_request("The partition differs from that in the address").at(index)
            );
        }
        let chosen = Decoded { partition: partition.or(one.partition), ..one };
        placed.push(destination.place(chosen).map_err(|error| error.at(index))?);
    }

    let outcomes = session.producers.write(&placed).await?;
    proxy
        .metrics
        .records_written
        .inc_by(outcomes.iter().filter(|outcome| outcome.is_ok()).count() as u64);
    Ok(respond(&placed, &outcomes, schemas, proxy.allows_partial_writes))
}

impl Request<'_> {
    /// `None` if this part of the records has no schema.
    fn schema_of(&self, part: Part, format: Format, records: &[Decoded]) -> Result<Option<Choice>> {
        let (text, id, missing_code) = match part {
            Part::Key => (&self.key_schema, self.key_schema_id, code::NO_KEY_SCHEMA),
            Part::Value => (&self.value_schema, self.value_schema_id, code::NO_VALUE_SCHEMA),
        };
        let is_used = records.iter().any(|decoded| part.of(&decoded.record).is_some());
        let name = part.name();

        match (format.language(), id, text) {
            (None, None, None) => Ok(None),
            (None, ..) => Err(ApiError::new(
                code::UNPROCESSABLE,
                format!(
                    "The formats json and binary have no schema; set a Content-Type such as {}.",
                    Format::Avro.media_type()
                ),
            )),
            (Some(_), ..) if !is_used => Ok(None),
            (Some(_), Some(id), _) => Ok(Some(Choice::Id(id))),
            (Some(language), None, Some(text)) => Ok(Some(Choice::Text(language, text.0.clone()))),
            (Some(_), None, None) => Err(ApiError::new(
                missing_code,
                format!(
                    "A record has a {name}, so the request needs {name}_schema or {name}_schema_id."
                ),
            )),
        }
    }
}

fn decode_all(
    request: &Request<'_>,
    format: Format,
    now: Timestamp,
    reservation: &mut Reservation,
) -> Result<Vec<Decoded>> {
    if request.records.is_empty() {
        return Err(ApiError::new(code::UNPROCESSABLE, "The request has no records."));
    }
    if request.records.len() > RECORDS_MAX {
        return Err(ApiError::new(
            code::TOO_LARGE,
            format!("A request has at most {RECORDS_MAX} records."),
        ));
    }

    let mut decoded = Vec::with_capacity(request.records.len());
    for (index, text) in request.records.iter().enumerate() {
        let one = decode(text, format, now).map_err(|error| error.at(index))?;
        reservation.grow(RECORD_BYTES + one.record.headers.len() * HEADER_BYTES)?;
        decoded.push(one);
    }
    Ok(decoded)
}

fn decode(text: &RawValue, format: Format, now: Timestamp) -> Result<Decoded> {
    let NewRecord { key, value, partition, timestamp, headers } =
        body::parse(text.get().as_bytes())?;
    let encode = |name: &str, part: Option<&RawValue>| {
        let encoded = part.map(|json| format.encode(json)).transpose();
        encoded.map_err(|cause| ApiError::bad_request(format!("Invalid {name}: {cause}")))
    };

    let record = Record {
        timestamp: timestamp.map_or(now, Timestamp),
        key: encode("key", key)?,
        value: encode("value", value)?,
        headers: decode_headers(headers)?,
    };
    Ok(Decoded { record, partition })
}

pub(crate) fn decode_headers(
    headers: Option<Vec<Header>>,
) -> Result<Vec<chronik_client::RecordHeader>> {
    let decoded: Result<_, String> = headers.into_iter().flatten().map(Header::decode).collect();
    decoded.map_err(ApiError::bad_request)
}

/// A topic that gets records.
pub(crate) struct Destination {
    topic: Topic,
    target: Target,
    /// `None` if only the broker checks them.
    limits: Option<TopicLimits>,
    now: Timestamp,
}

impl Destination {
    /// Creates a missing topic, if the cluster does that for a producer.
    pub async fn open(proxy: &Proxy, session: &Session, name: &str) -> Result<Self> {
        let clock = &proxy.env.clock;
        let deadline = clock.monotonic().after(CREATION_TIMEOUT);
        let topic = loop {
            match session.look_up(name, Topics::Created(name)).await {
                Err(error)
                    if clock.monotonic() < deadline
                        && (error.is_temporary() || error.error_code == code::UNKNOWN_TOPIC) =>
                {
                    tokio::time::sleep(CREATION_PAUSE).await;
                }
                result => break result?,
            }
        };

        let target = Target::new(&proxy.env, extent::partitions(&topic), KeyHash::Murmur2);
        Ok(Self { topic, target, limits: proxy.cluster.limits(name).await, now: clock.wall() })
    }

    /// Refuses what the broker would refuse, before any other record of the request is stored.
    pub fn place(
        &mut self,
        Decoded { record, partition }: Decoded,
    ) -> Result<(PartitionName, Record)> {
        if let Some(index) = partition {
            find_partition(&self.topic, index)?;
        }
        if record.timestamp.0 < 0 {
            return Err(ApiError::bad_request("The timestamp is before 1970"));
        }
        if let Some(limits) = self.limits {
            check_timestamp(record.timestamp, self.now, limits)?;
            check_limits(&record, limits)?;
        }

        let name = self
            .target
            .partition(&record, partition)
            .map_err(|cause| ApiError::new(code::UNKNOWN_PARTITION, cause))?;
        Ok((name.clone(), record))
    }
}

fn check_timestamp(timestamp: Timestamp, now: Timestamp, limits: TopicLimits) -> Result<()> {
    let ahead_ms = timestamp.0.saturating_sub(now.0);
    let text = if ahead_ms > limits.after_max_ms {
        "The timestamp is further in the future than message.timestamp.after.max.ms allows; its unit is the millisecond"
    } else if ahead_ms.saturating_neg() > limits.before_max_ms {
        "The timestamp is older than message.timestamp.before.max.ms allows; its unit is the millisecond"
    } else {
        return Ok(());
    };
    Err(ApiError::bad_request(text))
}

fn check_limits(record: &Record, limits: TopicLimits) -> Result<()> {
    if limits.needs_keys && record.key.is_none() {
        return Err(ApiError::bad_request("The topic is compacted, so the record needs a key"));
    }

    let headers =
        record.headers.iter().flat_map(|header| [Some(&header.key), header.value.as_ref()]);
    let contents =
        [record.key.as_ref(), record.value.as_ref()].into_iter().chain(headers).flatten();
    let bytes = BATCH_OVERHEAD_BYTES + contents.map(bytes::Bytes::len).sum::<usize>();
    if bytes > limits.batch_bytes_max {
        let text = format!(
            "The record needs {bytes} bytes, but max.message.bytes of the topic is {}",
            limits.batch_bytes_max
        );
        return Err(ApiError::new(code::TOO_LARGE, text));
    }
    Ok(())
}

fn respond(
    placed: &[(PartitionName, Record)],
    outcomes: &[Outcome],
    schemas: SchemaIds,
    allows_partial_writes: bool,
) -> Response {
    let position = |((partition, _), outcome): (&(PartitionName, Record), &Outcome)| match outcome {
        Ok(appended) => Position {
            partition: Some(partition.partition),
            offset: appended.offset,
            error_code: None,
            error: None,
        },
        Err(rejection) => {
            let is_retriable = rejection.code.is_retriable();
            let error_code =
                Some(if is_retriable { code::RECORD_RETRIABLE } else { code::RECORD_REFUSED });
            Position {
                partition: None,
                offset: None,
                error_code,
                error: Some(rejection.to_string()),
            }
        }
    };
    let offsets = placed.iter().zip(outcomes).map(position).collect();

    // Confluent's proxy reports only missing rights by its status.
    let failure = failure_of(placed, outcomes)
        .filter(|error| !allows_partial_writes || error.error_code == code::DENIED);
    let status = failure.as_ref().map_or(StatusCode::OK, ApiError::status);
    (status, body::v2(&Written { failure, offsets, schemas })).into_response()
}

/// A status of 4xx promises that no record is stored.
fn failure_of(placed: &[(PartitionName, Record)], outcomes: &[Outcome]) -> Option<ApiError> {
    let all = placed.iter().zip(outcomes);
    let failed: Vec<_> = all
        .filter_map(|((partition, _), outcome)| Some((partition, outcome.as_ref().err()?)))
        .collect();
    let (partition, first) = failed.first()?;
    let error = ApiError::from((*first).clone().about(partition.to_string()));

    let is_refused = failed.len() == placed.len()
        && failed.iter().all(|(_, rejection)| !rejection.code.is_retriable());
    if is_refused {
        return Some(error);
    }
    let text = format!(
        "{} of {} records have failed; `offsets` names them. {}",
        failed.len(),
        placed.len(),
        error.message
    );
    Some(ApiError::new(code::UNAVAILABLE, text))
}

#[cfg(test)]
mod tests {
    use chronik_client::Appended;
    use chronik_types::ErrorCode;

    use super::*;

    #[test]
    fn only_a_request_without_any_effect_is_a_fault_of_the_client() {
        let placed = vec![(PartitionName::new("t", 0), Record::default()); 2];
        let status = |outcomes: [Outcome; 2], is_partial| {
            respond(&placed, &outcomes, SchemaIds::default(), is_partial).status().as_u16()
        };
        let [invalid, denied, late] = [
            ErrorCode::InvalidRecord,
            ErrorCode::TopicAuthorizationFailed,
            ErrorCode::RequestTimedOut,
        ]
        .map(|cause| move || Err(cause.into()));
        let stored = |offset| Ok(Appended { offset, append_time: None });

        assert_eq!(status([stored(Some(1)), stored(None)], false), 200);
        assert_eq!(status([invalid(), invalid()], false), 400);
        assert_eq!(status([stored(Some(1)), invalid()], false), 503);
        assert_eq!(status([invalid(), late()], false), 503);
        assert_eq!(status([stored(Some(1)), late()], true), 200);
        assert_eq!(status([denied(), denied()], true), 403);
    }
}
