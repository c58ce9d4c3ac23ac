//! Redpanda's read of one partition, for which the client keeps its own position.

use std::{sync::Arc, time::Duration};

use axum::{
    extract::{Path, Query, State},
    http::{HeaderMap, header::CONTENT_TYPE},
    response::{IntoResponse, Response},
};
use chronik_admin::extent;
use chronik_client::{
    ConsumedRecord, Fetched, Isolation, PartitionName, Range, ReadOptions, Reader,
};
use serde::Deserialize;
use tokio::time::timeout;

use crate::{
    Proxy, body,
    error::{ApiError, Result, code},
    format::Format,
    memory::Reservation,
    metadata::find_partition,
    sessions::Session,
    shown::View,
};

const WAIT: Duration = Duration::from_secs(1);
/// Balancers close a request that is silent for a minute.
const WAIT_MAX: Duration = Duration::from_secs(30);
const RESPONSE_BYTES: usize = 1 << 20;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Parameters {
    offset: i64,
    /// The time to wait for a record, in milliseconds.
    timeout: Option<u64>,
    max_bytes: Option<usize>,
    #[serde(default)]
    details: bool,
}

pub(crate) async fn records(
    State(proxy): State<Arc<Proxy>>,
    session: Session,
    Path((topic, index)): Path<(String, i32)>,
    Query(parameters): Query<Parameters>,
    headers: HeaderMap,
) -> Result<Response> {
    let format = Format::accepted(&headers)?;
    find_partition(&session.topic(&topic).await?, index)?;
    let _place = proxy.sessions.add_reader(&session)?;

    let bytes_max = parameters.max_bytes.unwrap_or(RESPONSE_BYTES).min(body::BYTES_MAX);
    let options = ReadOptions {
        isolation: Isolation::ReadCommitted,
        partition_bytes: bytes_max.max(1) as i32,
    };
    let range =
        Range { partition: PartitionName::new(topic, index), from: parameters.offset, end: None };
    let wait = parameters.timeout.map_or(WAIT, Duration::from_millis).min(WAIT_MAX);
    let found = tokio::select! {
        found = first_records(&session, range, options, wait) => found?,
        () = proxy.stopping() => return Err(ApiError::new(code::UNAVAILABLE, "The node is stopping.")),
    };

    let mut reservation = proxy.memory.reservation();
    let view = View::new(&proxy, &session, format, parameters.details);
    let list = list_of(&found, &view, bytes_max, &mut reservation).await?;
    proxy.metrics.records_read.inc_by(list.records as u64);
    Ok(([(CONTENT_TYPE, format.media_type())], reservation.attach(list.bytes)).into_response())
}

/// Returns as soon as it has records. An empty result means that the partition had none, and not that a broker was slow.
async fn first_records(
    session: &Session,
    mut range: Range,
    options: ReadOptions,
    wait: Duration,
) -> Result<Vec<ConsumedRecord>> {
    let client = &session.client;
    let partition = range.partition.clone();
    let extents = extent::read(client, std::slice::from_ref(&partition), options.isolation).await?;
    let end = extents.get(&partition).and_then(|extent| extent.end);
    let end =
        end.ok_or_else(|| ApiError::new(code::UNAVAILABLE, format!("{partition} has no leader.")))?;

    if range.from < end {
        let existing =
            Reader::new(client, vec![Range { end: Some(end), ..range.clone() }], options);
        let late = |_| {
            ApiError::new(
                code::UNAVAILABLE,
                format!("{partition} did not return its records in time."),
            )
        };
        let records = timeout(client.timeout(), next_records(existing)).await.map_err(late)??;
        if !records.is_empty() {
            return Ok(records);
        }
        range.from = end;
    }

    let later = Reader::new(client, vec![range], options);
    timeout(wait, next_records(later)).await.unwrap_or(Ok(Vec::new()))
}

/// None at the end of the range, which can have only markers and aborted records.
async fn next_records(mut reader: Reader) -> Result<Vec<ConsumedRecord>> {
    loop {
        match reader.next().await? {
            Some(Fetched::Records { records, .. }) if records.is_empty() => {}
            Some(Fetched::Records { records, .. }) => return Ok(records),
            Some(Fetched::Reset { partition, from, to }) => {
                return Err(ApiError::bad_request(format!(
                    "{partition} has no offset {from}; the nearest is {to}."
                )));
            }
            None => return Ok(Vec::new()),
        }
    }
}

/// A JSON array.
struct List {
    bytes: Vec<u8>,
    records: usize,
}

/// It has at least one record whatever its size, and ends before a value that does not have the format.
async fn list_of(
    found: &[ConsumedRecord],
    view: &View,
    bytes_max: usize,
    reservation: &mut Reservation,
) -> Result<List> {
    let mut list = List { bytes: vec![b'['], records: 0 };
    for consumed in found {
        let text = match view.show(consumed).await {
            Ok(shown) => body::to_json(&shown),
            Err(_) if list.records > 0 => break,
            Err(error) => return Err(error),
        };
        if list.records > 0 && list.bytes.len() + text.len() + b",]".len() > bytes_max {
            break;
        }

        reservation.grow(text.len())?;
        list.bytes.extend((list.records > 0).then_some(b','));
        list.bytes.extend(text);
        list.records += 1;
    }
    list.bytes.push(b']');
    Ok(list)
}
