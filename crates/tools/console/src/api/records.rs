//! Records of a topic: search, whole records, and new ones.

pub(crate) mod coding;
mod delete;
pub(crate) mod load;
pub(crate) mod produce;
mod range;
pub(crate) mod replay;

use std::time::Duration;

use axum::{
    Extension, Json,
    extract::{Path, Query},
    http::{
        StatusCode,
        header::{CONTENT_DISPOSITION, CONTENT_TYPE},
    },
    response::{IntoResponse, Response},
};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use chronik_admin::{
    extent,
    transactions::outcomes::{Outcomes, TransactionOutcome},
};
use chronik_client::{
    Client, ConsumedRecord, Fetched, Isolation, PartitionName, Range, ReadOptions, Reader,
};
use chronik_records::{keys::KeyQuery, select::FilterTally};
use chronik_registry_client as registry_client;
use chronik_schema::msgpack;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use self::coding::{Decoding, Formatted};
use super::{Caller, topics};
use crate::{
    failure::{ApiError, Result},
    search::{self, Cursor, FilterProcess, Match, Reading, Selector, Text},
    view::View,
};

/// The number of records in a response.
const ROWS: usize = 50;
const ROWS_MAX: usize = 500;
/// Longer contents are shortened in lists.
const CONTENT_BYTES_MAX: usize = search::CONTENT_BYTES_MAX;
/// Longer contents are shortened in the description of one record. They can be downloaded.
const WHOLE_BYTES_MAX: usize = 1 << 20;
/// Limit of the headers of a record.
const HEADERS_MAX: usize = 100;
/// The time limit of the lookup of aborted transactions.
const OUTCOMES_TIMEOUT: Duration = Duration::from_secs(5);

/// The result of a search.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Records {
    rows: Vec<RecordRow>,
    /// The number of offsets that are searched.
    scanned: i64,
    /// The number of offsets in the range.
    total: i64,
    /// Continues the search; `null` if it is complete.
    cursor: Option<String>,
    /// In the first part of a search: the partitions that are left out, because they did not respond.
    unknown_partitions: usize,
    /// If the filter has failed for records of this part: their number, the first cause, and the remedy.
    filter_failures: Option<String>,
}

/// A record.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct RecordRow {
    partition: i32,
    offset: i64,
    timestamp: i64,
    key: Option<Content>,
    value: Option<Content>,
    /// At most 100, unless the whole record is requested.
    headers: Vec<Header>,
    /// The bytes of key, value and headers.
    size: usize,
    /// `null` for a record without a transaction.
    transaction: Option<TransactionOutcome>,
}

/// A header of a record.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Header {
    key: Content,
    value: Option<Content>,
}

/// Bytes of a record: text if they are UTF-8, otherwise Base64.
#[derive(Debug, Serialize, PartialEq, ToSchema)]
pub(crate) struct Content {
    text: Option<String>,
    base64: Option<String>,
    /// JSON text, if the content is a whole map or array in MsgPack.
    msgpack: Option<String>,
    schema: Option<Decoding>,
    /// With `key_format` or `value_format`, which replace the schema.
    formatted: Option<Formatted>,
    /// JSON text, if the content is an envelope of Kafka Connect. It can be shortened if the content is.
    payload: Option<String>,
    /// The size of the whole content.
    size: usize,
    shortened: bool,
}

impl Content {
    fn new(bytes: &[u8], max: usize) -> Self {
        let shortened = bytes.len() > max;
        let part = bytes.get(..max).unwrap_or(bytes);
        let text = match std::str::from_utf8(part) {
            Ok(text) => Some(text),
            // The limit can be inside a character.
            Err(error) if shortened && error.error_len().is_none() => {
                part.get(..error.valid_up_to()).and_then(|valid| std::str::from_utf8(valid).ok())
            }
            Err(_) => None,
        };
        let base64 = text.is_none().then(|| STANDARD.encode(part));
        let msgpack =
            if bytes.len() > max.min(WHOLE_BYTES_MAX) { None } else { msgpack::detect(bytes) };
        let text = text.map(str::to_owned);
        let payload = search::payload_of(bytes, max);
        Self {
            text,
            base64,
            msgpack,
            schema: None,
            formatted: None,
            payload,
            size: bytes.len(),
            shortened,
        }
    }
}

fn row(
    consumed: &ConsumedRecord,
    outcomes: &Outcomes,
    max: usize,
    headers_max: usize,
) -> RecordRow {
    let record = &consumed.record;
    let content = |bytes: &Option<Bytes>| bytes.as_ref().map(|bytes| Content::new(bytes, max));
    let headers = record.headers.iter().take(headers_max);
    RecordRow {
        partition: consumed.partition.partition,
        offset: consumed.offset,
        timestamp: record.timestamp.0,
        key: content(&record.key),
        value: content(&record.value),
        headers: headers
            .map(|header| Header {
                key: Content::new(&header.key, max),
                value: content(&header.value),
            })
            .collect(),
        size: search::content_bytes(record),
        transaction: outcomes.of(consumed),
    }
}

impl RecordRow {
    /// Adds the text of a key and a value with a format or a schema.
    async fn decode(&mut self, reading: Reading<'_>, consumed: &ConsumedRecord, max: usize) {
        let contents = [
            (registry_client::Part::Key, &mut self.key),
            (registry_client::Part::Value, &mut self.value),
        ];
        for (part, content) in contents {
            let (Some(content), Some(bytes)) = (content, part.of(&consumed.record)) else {
                continue;
            };
            match (reading.formats.of(part), reading.decoder) {
                (Some(format), _) => content.formatted = Some(Formatted::new(format, bytes, max)),
                (None, Some(decoder)) => {
                    content.schema = coding::decode(decoder, consumed, part, max).await
                }
                (None, None) => {}
            }
        }
    }
}

/// Records whose lookup fails or takes too long have the outcome `unknown`, and are still shown.
async fn outcomes_of(reader: &Client, records: &[&ConsumedRecord]) -> Outcomes {
    let mut outcomes = Outcomes::default();
    let _ = tokio::time::timeout(OUTCOMES_TIMEOUT, outcomes.look_up(reader, records)).await;
    outcomes
}

fn listed_row(found: &Match, outcomes: &Outcomes) -> RecordRow {
    let mut row = row(&found.consumed, outcomes, CONTENT_BYTES_MAX, HEADERS_MAX);
    let contents = [&mut row.key, &mut row.value];
    for ((content, removed), payload) in
        contents.into_iter().zip(found.removed_bytes).zip(&found.payloads)
    {
        let Some(content) = content else { continue };
        content.size += removed;
        content.payload.clone_from(payload);
        row.size += removed;
    }
    row
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(list))
        .routes(routes!(describe))
        .merge(produce::routes())
        .merge(load::routes())
        .merge(replay::routes())
}

#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, ToSchema)]
#[serde(rename_all = "snake_case")]
enum Order {
    #[default]
    Newest,
    Oldest,
}

#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
struct Search {
    partition: Option<i32>,
    /// `start`, `end`, an offset or `@TIME`.
    from: Option<String>,
    /// The time before which the range ends. With it, `from` is the start of the range in both orders.
    to_ms: Option<i64>,
    #[serde(default)]
    #[param(inline)]
    order: Order,
    key: Option<String>,
    /// Plain text that the key, the value or a header contains, in upper or lower case.
    text: Option<String>,
    /// A jq filter.
    filter: Option<String>,
    /// Reads the keys, and `key`, in a format of Kafka's serializers: `string`, `short`, `int`, `long`, `float`, `double`, `boolean`, `uuid` or `hex`.
    key_format: Option<String>,
    /// The same for the values.
    value_format: Option<String>,
    /// 50 by default, at most 500.
    limit: Option<usize>,
    cursor: Option<String>,
}

/// Searches the records of a topic.
#[utoipa::path(
    get, path = "/topics/{topic}/records", params(Search),
    responses((status = OK, body = Records))
)]
async fn list(
    Extension(view): Caller,
    Path(topic): Path<String>,
    Query(query): Query<Search>,
) -> Result<Json<Records>> {
    let client = view.client().await?;
    let known = topics::find(client, &topic).await?;
    let (cursor, unknown_partitions) = match query.cursor.as_deref().filter(|text| !text.is_empty())
    {
        Some(text) => (Cursor::parse(text).ok_or_else(|| ApiError::invalid("invalid cursor"))?, 0),
        None => {
            let mut partitions = extent::partitions(&known);
            partitions.retain(|name| query.partition.is_none_or(|one| name.partition == one));
            range::begin(client, &topic, partitions, &query).await?
        }
    };
    let _permit = view.searches.acquire().await;
    let filter = match query.filter.as_deref().map(str::trim).filter(|text| !text.is_empty()) {
        Some(text) => Some(FilterProcess::start(text).await?),
        None => None,
    };
    let formats =
        coding::formats_named(query.key_format.as_deref(), query.value_format.as_deref())?;
    let reading = Reading { decoder: view.decoder(), formats };
    let key = query.key.clone().filter(|key| !key.is_empty());
    let key = key.map(|text| KeyQuery::new(text.into(), formats.key)).transpose();
    let key = key.map_err(|reason| ApiError::invalid(format!("invalid key: {reason}")))?;
    let text = query.text.as_deref().filter(|text| !text.is_empty()).map(Text::new).transpose()?;
    let selector = Selector { key, text, filter, reading };
    let limit = query.limit.unwrap_or(ROWS).clamp(1, ROWS_MAX);
    let bytes = view.size_bytes(&topic);
    let partitions = known.partitions.len();
    let reader = view.reading_client().await?;
    let found = search::search(reader, &topic, cursor, selector, limit, bytes, partitions).await?;
    let left = found.rest.left();
    let consumed: Vec<_> = found.records.iter().map(|found| &found.consumed).collect();
    let outcomes = outcomes_of(reader, &consumed).await;
    let mut rows: Vec<_> = found.records.iter().map(|found| listed_row(found, &outcomes)).collect();
    let decoding = async {
        for (row, found) in rows.iter_mut().zip(&found.records) {
            row.decode(reading, &found.consumed, CONTENT_BYTES_MAX).await;
            tokio::task::yield_now().await;
        }
    };
    let _ = tokio::time::timeout(coding::LIST_TIMEOUT, decoding).await;
    Ok(Json(Records {
        rows,
        scanned: found.rest.total - left,
        total: found.rest.total,
        cursor: (left > 0).then(|| found.rest.to_string()),
        unknown_partitions,
        filter_failures: found
            .filter_failures
            .map(|failures| format!("{failures}. {}", FilterTally::HELP)),
    }))
}

#[derive(Clone, Copy, Debug, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum Field {
    Key,
    Value,
}

#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
struct Download {
    /// Returns only the bytes of this part.
    #[param(inline)]
    download: Option<Field>,
    /// Returns all headers and does not shorten contents.
    whole: Option<bool>,
    /// As in a search.
    key_format: Option<String>,
    value_format: Option<String>,
}

/// Reads one record.
#[utoipa::path(
    get, path = "/topics/{topic}/records/{partition}/{offset}", params(Download),
    responses((status = OK, content((RecordRow = "application/json"), ("application/octet-stream"))))
)]
async fn describe(
    Extension(view): Caller,
    Path((topic, partition, offset)): Path<(String, i32, i64)>,
    Query(query): Query<Download>,
) -> Result<Response> {
    let formats =
        coding::formats_named(query.key_format.as_deref(), query.value_format.as_deref())?;
    let partition = PartitionName::new(topic, partition);
    let found = read_one(&view, &partition, offset).await?;
    if query.download.is_some() || query.whole == Some(true) {
        check_copy_size(&found)?;
    }
    let outcomes = outcomes_of(view.reading_client().await?, &[&found]).await;
    let (name, bytes) = match query.download {
        None if query.whole == Some(true) => {
            return Ok(Json(row(&found, &outcomes, usize::MAX, usize::MAX)).into_response());
        }
        None => {
            let mut row = row(&found, &outcomes, WHOLE_BYTES_MAX, HEADERS_MAX);
            row.decode(Reading { decoder: view.decoder(), formats }, &found, WHOLE_BYTES_MAX).await;
            return Ok(Json(row).into_response());
        }
        Some(Field::Key) => ("key", found.record.key),
        Some(Field::Value) => ("value", found.record.value),
    };
    // Names of topics contain only letters, digits, dots, underscores and hyphens.
    let file = format!("attachment; filename=\"{partition}-{offset}-{name}\"");
    let headers = [(CONTENT_TYPE, "application/octet-stream"), (CONTENT_DISPOSITION, &file)];
    Ok((headers, bytes.unwrap_or_default()).into_response())
}

/// A download or copy stays in memory until it is received, and JSON can be six times as long as the record.
fn check_copy_size(found: &ConsumedRecord) -> Result<()> {
    const MEBIBYTES_MAX: usize = 8;
    if found.memory_bytes() <= MEBIBYTES_MAX << 20 {
        return Ok(());
    }
    let ConsumedRecord { partition, offset, .. } = found;
    let text = format!("the record at {partition} offset {offset} exceeds {MEBIBYTES_MAX} MiB");
    Err(ApiError::invalid(text).hint("Use `chronik consume`, which has no such limit."))
}

/// Fetches also return nothing while a broker downloads an existing record from its object store.
async fn require_absent(client: &Client, partition: &PartitionName, offset: i64) -> Result<()> {
    let names = std::slice::from_ref(partition);
    let extents = extent::read(client, names, Isolation::ReadUncommitted).await?;
    if extents.get(partition).and_then(|extent| extent.end) <= Some(offset) {
        return Ok(());
    }
    let text = format!("{partition} did not return offset {offset} in time");
    Err(ApiError::new(StatusCode::GATEWAY_TIMEOUT, text)
        .hint("`chronik cluster health` shows whether brokers or the object store fail."))
}

async fn read_one(view: &View, partition: &PartitionName, offset: i64) -> Result<ConsumedRecord> {
    let client = view.client().await?;
    let _permit = view.searches.acquire().await;
    let range =
        Range { partition: partition.clone(), from: offset, end: Some(offset.saturating_add(1)) };
    let mut reader = Reader::new(client, vec![range], ReadOptions::default());
    let next = async {
        loop {
            match reader.next().await {
                Ok(Some(Fetched::Records { records, .. })) => {
                    if let Some(found) = records.into_iter().find(|record| record.offset == offset)
                    {
                        return Ok(Some(found));
                    }
                }
                // The offset does not exist.
                Ok(Some(Fetched::Reset { .. }) | None)
                | Err(chronik_client::Error::EndedEarly { .. }) => return Ok(None),
                Err(error) => return Err(error.into()),
            }
        }
    };
    let found: Result<Option<ConsumedRecord>> =
        match tokio::time::timeout(client.timeout(), next).await {
            Ok(found) => found,
            Err(_) => require_absent(client, partition, offset).await.map(|()| None),
        };
    found?.ok_or_else(|| {
        let text = format!("{partition} has no record with offset {offset}");
        ApiError::new(StatusCode::NOT_FOUND, text)
            .hint("It was deleted by retention or compaction, or does not exist yet.")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn contents_are_exact_strings_or_base64() {
        let text = |text: &str, size, shortened| Content {
            text: Some(text.to_owned()),
            base64: None,
            msgpack: None,
            schema: None,
            formatted: None,
            payload: None,
            size,
            shortened,
        };
        let json = br#"{"id": 9007199254740993, "html": "<script>"}"#;
        assert_eq!(
            Content::new(json, 99),
            text(std::str::from_utf8(json).unwrap(), json.len(), false)
        );
        assert_eq!(Content::new("aé".as_bytes(), 2), text("a", 3, true));
        assert_eq!(Content::new(b"", 2), text("", 0, false));
        let binary = |base64: &str, size, shortened| Content {
            text: None,
            base64: Some(base64.to_owned()),
            msgpack: None,
            schema: None,
            formatted: None,
            payload: None,
            size,
            shortened,
        };
        assert_eq!(Content::new(b"\xff\x00", 99), binary("/wA=", 2, false));
        // An incomplete character at the end of whole bytes is not text.
        assert_eq!(Content::new(b"a\xc3", 99), binary("YcM=", 2, false));
        assert_eq!(Content::new(b"\xffabc", 1), binary("/w==", 4, true));
        assert_eq!(Content::new(b"\x91\x01", 2).msgpack.as_deref(), Some("[1]"));
        assert_eq!(Content::new(b"\x91\x01", 1), binary("kQ==", 2, true));
    }
}
