//! Writes of version 2, and the checks that all writes share.

use std::{sync::Arc, time::Duration};

use axum::{
    body::Body,
    extract::{Path, State},
    http::HeaderMap,
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use chronik_admin::extent;
use chronik_client::{Record, Topic, Topics};
use chronik_records::{placement::KeyHash, write::Target};
use chronik_registry_client::Part;
use chronik_security::acl::Operation;
use chronik_types::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::{
    Proxy, TopicLimits,
    body::{self, Bounded, ELEMENTS_MAX, V2},
    error::{ApiError, Result, code},
    format::{Format, Header},
    keys::{KeyEncoding, NewKey},
    memory::Reservation,
    metadata::find_partition,
    openapi::RECORDS,
    producers::{Outcome, Placed},
    schemas::{Choice, Converted, SchemaText, Writer},
    sessions::Session,
};

/// The memory of a record, its outcome and its part of the response, and that of a header, beside their bytes.
const RECORD_BYTES: usize = 400;
const HEADER_BYTES: usize = 128;
const BATCH_HEADER_BYTES: usize = 61;
/// The attributes, the timestamp and the offset of the first record in a batch.
const RECORD_FIELDS_BYTES: usize = 3;
/// The time for the automatic creation of a topic.
const CREATION_TIMEOUT: Duration = Duration::from_secs(2);
const CREATION_PAUSE: Duration = Duration::from_millis(20);

/// The formats avro, protobuf and jsonschema need the text or the ID of each schema.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = Write)]
struct Request<'b> {
    #[serde(borrow)]
    #[schema(value_type = Vec<NewRecord>, min_items = 1, max_items = 50_000)]
    records: Bounded<&'b RawValue>,
    #[schema(value_type = Option<String>)]
    key_schema: Option<SchemaText>,
    key_schema_id: Option<i32>,
    #[schema(value_type = Option<String>)]
    value_schema: Option<SchemaText>,
    value_schema_id: Option<i32>,
}

/// Keys and values are strings with Base64 in the format binary, and any JSON value in the others.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewRecord<'b> {
    #[serde(borrow)]
    #[schema(value_type = Option<Value>)]
    key: Option<&'b RawValue>,
    /// With it, `key` is a string, and neither the format nor the key schema applies.
    key_encoding: Option<KeyEncoding>,
    /// The exact text of the key. If `key` is set too, both must be the same JSON value.
    #[schema(value_type = Option<String>)]
    key_text: Option<&'b RawValue>,
    /// The exact bytes of the key. With them, `key` is ignored.
    #[schema(value_type = Option<String>)]
    key_base64: Option<&'b RawValue>,
    /// Null is a tombstone.
    #[schema(value_type = Option<Value>)]
    value: Option<&'b RawValue>,
    partition: Option<i32>,
    /// Milliseconds since 1970.
    timestamp: Option<i64>,
    #[schema(value_type = Option<Vec<Header>>)]
    headers: Option<Bounded<Header>>,
}

/// A record, and the partition that its sender has chosen.
pub(crate) struct Decoded {
    pub record: Record,
    pub partition: Option<i32>,
    /// Whether the key has its final bytes, whatever schema the other keys have.
    pub has_exact_key: bool,
}

impl Decoded {
    /// The key or value, if a schema must convert it.
    pub fn text_for_schema(&self, part: Part) -> Option<&Bytes> {
        part.of(&self.record).filter(|_| part == Part::Value || !self.has_exact_key)
    }
}

#[derive(Default, Serialize, ToSchema)]
struct Written {
    /// In the order of the records.
    offsets: Vec<Position>,
    #[schema(required)]
    key_schema_id: Option<i32>,
    #[schema(required)]
    value_schema_id: Option<i32>,
}

/// After a status of 4xx, no record is stored. After 503, some can be stored.
#[derive(Serialize, ToSchema)]
struct FailedWrite {
    #[serde(flatten)]
    error: ApiError,
    #[serde(flatten)]
    written: Written,
}

#[derive(Serialize, ToSchema)]
#[schema(as = Outcome)]
struct Position {
    #[schema(required)]
    partition: Option<i32>,
    #[schema(required)]
    offset: Option<i64>,
    /// 50002 marks a refused record, and 50003 an unknown outcome.
    #[schema(required)]
    error_code: Option<u32>,
    #[schema(required)]
    error: Option<String>,
}

/// Writes records.
///
/// A missing topic is created, as for a producer. The media type selects the format.
#[utoipa::path(
    post, path = "/topics/{topic}", operation_id = "writeToTopic",
    request_body(content = Request, content_type = RECORDS),
    responses(
        (status = OK, body = Written, content_type = V2),
        (status = "default", content((ApiError = "application/json"), (FailedWrite = V2))),
    )
)]
pub(crate) async fn to_topic(
    State(proxy): State<Arc<Proxy>>,
    session: Session,
    Path(topic): Path<String>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response> {
    write(&proxy, &session, (&topic, None), &headers, body).await
}

/// Writes records to one partition.
///
/// A missing topic is created, as for a producer. The media type selects the format.
#[utoipa::path(
    post, path = "/topics/{topic}/partitions/{partition}", operation_id = "writeToPartition",
    request_body(content = Request, content_type = RECORDS),
    responses(
        (status = OK, body = Written, content_type = V2),
        (status = "default", content((ApiError = "application/json"), (FailedWrite = V2))),
    )
)]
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
    session.require_on_topic(Operation::Write, topic).await?;
    let mut reservation = proxy.memory.reservation();
    let bytes = body::read(body, body::BYTES_MAX, &mut reservation).await?;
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

    // A request that is refused here registers no schema.
    let mut destination = Destination::open(proxy, session, topic).await?;
    if proxy.allows_partial_writes {
        destination.limits = None;
    }
    converted.iter().for_each(|one| one.frame(&mut decoded));
    for (index, one) in decoded.iter_mut().enumerate() {
        if partition.zip(one.partition).is_some_and(|(of_path, own)| of_path != own) {
            return Err(
                ApiError::bad_request("The partition differs from that in the address").at(index)
            );
        }
        one.partition = partition.or(one.partition);
        destination.check(one).map_err(|error| error.at(index))?;
    }
    if let [key, value] = &converted[..] {
        key.check_pair(value, session).await?;
    }

    let mut written = Written::default();
    for one in converted {
        let id = match one.part() {
            Part::Key => &mut written.key_schema_id,
            Part::Value => &mut written.value_schema_id,
        };
        *id = Some(one.apply(session, &mut decoded).await?.id);
    }
    let placed = decoded.into_iter().map(|one| destination.place(one));
    let placed = placed.collect::<Result<Vec<_>>>()?;

    let outcomes = session.producers.write(proxy, &placed, &reservation).await?;
    proxy
        .metrics
        .records_written
        .inc_by(outcomes.iter().filter(|outcome| outcome.is_ok()).count() as u64);
    Ok(respond(&placed, &outcomes, written, proxy.allows_partial_writes))
}

impl Request<'_> {
    /// `None` if this part of the records has no schema.
    fn schema_of(&self, part: Part, format: Format, records: &[Decoded]) -> Result<Option<Choice>> {
        let (text, id, missing_code) = match part {
            Part::Key => (&self.key_schema, self.key_schema_id, code::NO_KEY_SCHEMA),
            Part::Value => (&self.value_schema, self.value_schema_id, code::NO_VALUE_SCHEMA),
        };
        let is_used = records.iter().any(|decoded| decoded.text_for_schema(part).is_some());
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
    if request.records.0.is_empty() {
        return Err(ApiError::new(code::UNPROCESSABLE, "The request has no records."));
    }
    if request.records.0.len() > ELEMENTS_MAX {
        return Err(ApiError::new(
            code::TOO_LARGE,
            format!("A request has at most {ELEMENTS_MAX} records."),
        ));
    }

    let mut decoded = Vec::with_capacity(request.records.0.len());
    for (index, text) in request.records.0.iter().enumerate() {
        let one = decode(text, format, now).map_err(|error| error.at(index))?;
        reservation.grow(RECORD_BYTES + one.record.headers.len() * HEADER_BYTES)?;
        decoded.push(one);
    }
    Ok(decoded)
}

fn decode(text: &RawValue, format: Format, now: Timestamp) -> Result<Decoded> {
    let new: NewRecord<'_> = body::parse(text.get().as_bytes())?;
    let invalid = |name: &str, cause| ApiError::bad_request(format!("Invalid {name}: {cause}"));
    let key = NewKey {
        key: new.key,
        encoding: new.key_encoding,
        text: new.key_text,
        base64: new.key_base64,
    };
    let value = new.value.map(|json| format.encode(json)).transpose();

    let record = Record {
        timestamp: new.timestamp.map_or(now, Timestamp),
        key: key.encode(format).map_err(|cause| invalid("key", cause))?,
        value: value.map_err(|cause| invalid("value", cause))?,
        headers: decode_headers(new.headers.into_iter().flat_map(|list| list.0))?,
    };
    Ok(Decoded { record, partition: new.partition, has_exact_key: key.is_exact() })
}

pub(crate) fn decode_headers(
    headers: impl Iterator<Item = Header>,
) -> Result<Vec<chronik_client::RecordHeader>> {
    let decoded: Result<Vec<_>, String> = headers.map(Header::decode).collect();
    let decoded = decoded.map_err(ApiError::bad_request)?;
    if decoded.len() > ELEMENTS_MAX {
        let text = format!("A record has at most {ELEMENTS_MAX} headers.");
        return Err(ApiError::new(code::TOO_LARGE, text));
    }
    Ok(decoded)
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
    pub fn check(&self, Decoded { record, partition, .. }: &Decoded) -> Result<()> {
        if let Some(index) = partition {
            find_partition(&self.topic, *index)?;
        }
        if record.timestamp.0 < 0 {
            return Err(ApiError::bad_request("The timestamp is before 1970"));
        }
        if let Some(limits) = self.limits {
            check_timestamp(record.timestamp, self.now, limits)?;
            check_limits(record, limits)?;
        }
        Ok(())
    }

    /// Chooses the partition of a record whose key has its final bytes.
    pub fn place(&mut self, Decoded { record, partition, .. }: Decoded) -> Result<Placed> {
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

    let bytes = batch_bytes(record);
    if bytes > limits.batch_bytes_max {
        let text = format!(
            "The record needs {bytes} bytes, but max.message.bytes of the topic is {}",
            limits.batch_bytes_max
        );
        return Err(ApiError::new(code::TOO_LARGE, text));
    }
    Ok(())
}

/// The size of a batch with only this record.
fn batch_bytes(record: &Record) -> usize {
    // A varint has seven bits in each byte, and one more bit for its sign.
    let varint_bytes = |number: usize| (usize::BITS - number.leading_zeros()) as usize / 7 + 1;
    let with_length = |length: usize| varint_bytes(length) + length;

    let headers =
        record.headers.iter().flat_map(|header| [Some(&header.key), header.value.as_ref()]);
    let contents = [record.key.as_ref(), record.value.as_ref()].into_iter().chain(headers);
    let content_bytes: usize = contents.map(|part| with_length(part.map_or(0, Bytes::len))).sum();
    let record_bytes = RECORD_FIELDS_BYTES + varint_bytes(record.headers.len()) + content_bytes;
    BATCH_HEADER_BYTES + with_length(record_bytes)
}

fn respond(
    placed: &[Placed],
    outcomes: &[Outcome],
    mut written: Written,
    allows_partial_writes: bool,
) -> Response {
    let position = |((partition, _), outcome): (&Placed, &Outcome)| match outcome {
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
    written.offsets = placed.iter().zip(outcomes).map(position).collect();

    // Confluent's proxy reports only missing rights by its status.
    let failure = failure_of(placed, outcomes)
        .filter(|error| !allows_partial_writes || error.error_code == code::DENIED);
    match failure {
        Some(error) => (error.status(), body::v2(&FailedWrite { error, written })).into_response(),
        None => body::v2(&written),
    }
}

/// A status of 4xx promises that no record is stored.
fn failure_of(placed: &[Placed], outcomes: &[Outcome]) -> Option<ApiError> {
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
    use chronik_client::{Appended, PartitionName};
    use chronik_types::ErrorCode;

    use super::*;

    #[test]
    fn only_a_request_without_any_effect_is_a_fault_of_the_client() {
        let placed = vec![(PartitionName::new("t", 0), Record::default()); 2];
        let status = |outcomes: [Outcome; 2], is_partial| {
            respond(&placed, &outcomes, Written::default(), is_partial).status().as_u16()
        };
        let [invalid, denied, late] = [
            ErrorCode::InvalidRecord,
            ErrorCode::TopicAuthorizationFailed,
            ErrorCode::RequestTimedOut,
        ]
        .map(|cause| move || Err(cause.into()));
        let stored = |offset| Ok(Appended { offset, ..Appended::default() });

        assert_eq!(status([stored(Some(1)), stored(None)], false), 200);
        assert_eq!(status([invalid(), invalid()], false), 400);
        assert_eq!(status([stored(Some(1)), invalid()], false), 503);
        assert_eq!(status([invalid(), late()], false), 503);
        assert_eq!(status([stored(Some(1)), late()], true), 200);
        assert_eq!(status([denied(), denied()], true), 403);
    }
}
