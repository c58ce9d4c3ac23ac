//! Search in the records of a topic, in steps with limits of time and bytes.
//!
//! Each partition has a range of offsets that are not searched yet. A step reads a part of every range, from its
//! end or from its start, and merges the matches by time. The ranges that remain are the cursor of the next step.

mod cursor;
mod filter_process;
mod matches;
mod text;

use std::{collections::HashMap, sync::Arc, time::Duration};

use bytes::Bytes;
use chronik_client::{
    Client, ConsumedRecord, Fetched, PartitionName, Range, ReadOptions, Reader, Record,
    partition_of_key,
};
use chronik_env::Clock;
use chronik_records::{formats::Formats, keys::KeyQuery};
use chronik_registry_client::{self as registry_client, Decoder};
use chronik_types::Monotonic;
use tokio::time::timeout;

pub(crate) use self::cursor::{Cursor, Part};
pub(crate) use self::filter_process::FilterProcess;
pub use self::filter_process::run_filter_process;
use self::matches::Matches;
pub(crate) use self::matches::{Match, payload_of};
pub(crate) use self::text::Text;
use crate::failure::{ApiError, Result};

/// The time after which a step ends.
const STEP_TIMEOUT: Duration = Duration::from_secs(5);
/// The time after which a step ends even if it has not completed any partition.
const STEP_TIMEOUT_MAX: Duration = Duration::from_secs(15);
/// The bytes after which a step ends.
const STEP_BYTES: usize = 64 << 20;
/// Limit of the matches in the parts that are read together.
const MATCHES_BYTES_MAX: usize = 256 << 20;
/// The bytes that the first part of a search should have.
const FIRST_BYTES: i64 = 8 << 20;
/// Growth of the parts within a step.
const GROWTH: i64 = 4;
/// Matches are returned until their contents have this size.
const RESPONSE_BYTES: usize = 48 << 10;
/// Longer contents are shortened in the result.
pub(crate) const CONTENT_BYTES_MAX: usize = 4 << 10;
/// The average size of records, if it is unknown, and the largest one that is assumed.
const RECORD_BYTES: (i64, i64) = (1_000, 1 << 20);

/// The records that a search returns.
#[derive(Default)]
pub(crate) struct Selector<'v> {
    pub key: Option<KeyQuery>,
    pub text: Option<Text>,
    pub filter: Option<FilterProcess>,
    pub reading: Reading<'v>,
}

/// The way in which keys and values become text.
#[derive(Clone, Copy, Default)]
pub(crate) struct Reading<'v> {
    pub decoder: Option<&'v Decoder>,
    pub formats: Formats,
}

impl Reading<'_> {
    /// The text of a key or value with a format, or else the JSON of one with a schema.
    async fn text(self, consumed: &ConsumedRecord, part: registry_client::Part) -> Option<String> {
        if let Some(format) = self.formats.of(part) {
            return format.decode(part.of(&consumed.record)?).ok();
        }

        let decoded = self.decoder?.decode(consumed, part).await?;
        // Lets the time limit of the search take effect.
        tokio::task::consume_budget().await;
        Some(decoded.ok()?.json)
    }
}

/// The result of a step.
pub(crate) struct Found {
    pub records: Vec<Match>,
    /// The part that is not searched yet.
    pub rest: Cursor,
    /// The records of this step for which the filter has failed.
    pub filter_failures: Option<String>,
}

/// Searches until `limit` records match, or until a limit of the step is reached. The connections of the client must
/// not have other uses. `topic_bytes` is the size of the topic.
pub(crate) async fn search(
    client: &Client,
    topic: &str,
    mut cursor: Cursor,
    mut selector: Selector<'_>,
    limit: usize,
    topic_bytes: Option<i64>,
    partitions: usize,
) -> Result<Found> {
    let clock = &*client.env().clock;
    let mut budget =
        Budget { clock, deadline: clock.monotonic().after(STEP_TIMEOUT), bytes: STEP_BYTES };
    let mut matches = Matches::new(cursor.is_newest_first, limit);
    let preferred = selector
        .key
        .as_ref()
        .map(|key| partition_of_key(key.bytes(), u32::try_from(partitions).unwrap_or(u32::MAX)));
    let active = i64::try_from(cursor.parts.len().max(1)).unwrap_or(i64::MAX);
    let record_bytes = topic_bytes.map_or(RECORD_BYTES.0, |bytes| bytes / cursor.total.max(1));
    let affordable = FIRST_BYTES / active / record_bytes.clamp(1, RECORD_BYTES.1);
    let mut step = i64::try_from(limit).unwrap_or(i64::MAX).min(affordable).max(1);
    while matches.len() < limit && !budget.is_used() {
        let parts = cursor.take(step, preferred);
        if parts.is_empty() {
            break;
        }
        let complete =
            read(client, topic, &parts, &mut selector, &mut budget, &mut matches).await?;
        for part in parts.iter().filter(|part| !complete.contains(&part.partition)) {
            cursor.give_back(part);
        }
        // Larger parts must be complete before `STEP_TIMEOUT_MAX`.
        if budget.left() > STEP_TIMEOUT / 2 {
            step = step.saturating_mul(GROWTH);
        }
    }
    let (records, left) = matches.merge(RESPONSE_BYTES);
    for (partition, offset) in left {
        cursor.return_to(partition, offset);
    }
    let filter_failures = selector.filter.and_then(|filter| filter.tally.failures());
    Ok(Found { records, rest: cursor, filter_failures })
}

/// What a step may still use.
struct Budget<'c> {
    clock: &'c dyn Clock,
    deadline: Monotonic,
    bytes: usize,
}

impl Budget<'_> {
    fn is_used(&self) -> bool {
        self.bytes == 0 || self.left().is_zero()
    }

    fn left(&self) -> Duration {
        self.deadline.since(self.clock.monotonic())
    }
}

/// Reads parts of partitions. Returns those that were read completely; the matches of others are dropped. At least
/// one is completed, so that every step makes progress.
async fn read(
    client: &Client,
    topic: &str,
    parts: &[Part],
    selector: &mut Selector<'_>,
    budget: &mut Budget<'_>,
    matches: &mut Matches,
) -> Result<Vec<i32>> {
    let name: Arc<str> = topic.into();
    let range = |part: &Part| Range {
        partition: PartitionName::new(name.clone(), part.partition),
        from: part.from,
        end: Some(part.end),
    };
    let mut reader = Reader::with_connections_of(
        client.clone(),
        parts.iter().map(range).collect(),
        ReadOptions::default(),
    );
    let mut found: HashMap<i32, Vec<Match>> = HashMap::new();
    let mut complete = Vec::new();
    let mut bytes_left = MATCHES_BYTES_MAX;
    loop {
        let extra =
            if complete.is_empty() { STEP_TIMEOUT_MAX - STEP_TIMEOUT } else { Duration::ZERO };
        let fetched = match timeout(budget.left() + extra, reader.next()).await {
            Ok(fetched) => fetched?,
            Err(_) if complete.is_empty() => {
                let seconds = STEP_TIMEOUT_MAX.as_secs();
                return Err(ApiError::new(
                    axum::http::StatusCode::GATEWAY_TIMEOUT,
                    format!(
                        "no partition of topic {topic} returned its records within {seconds} s"
                    ),
                )
                .hint("`chronik cluster health` shows whether brokers or the object store fail."));
            }
            Err(_) => break,
        };
        let partition = match fetched {
            Some(Fetched::Records { partition, records, .. }) => {
                budget.bytes = budget.bytes.saturating_sub(memory_bytes(&records));
                let selected = select(records, selector, budget).await?;
                let kept = selected.iter().map(Match::memory_bytes);
                let left = bytes_left.checked_sub(kept.sum());
                bytes_left = left.ok_or_else(|| exceeded("the matching records are too large"))?;
                found.entry(partition.partition).or_default().extend(selected);
                partition
            }
            Some(Fetched::Reset { partition, .. }) => partition,
            None => break,
        };
        if !reader.is_reading(&partition) {
            complete.push(partition.partition);
            matches
                .add(partition.partition, found.remove(&partition.partition).unwrap_or_default());
        }
        if budget.is_used() && !complete.is_empty() {
            break;
        }
    }
    Ok(complete)
}

/// The selected records.
async fn select(
    mut records: Vec<ConsumedRecord>,
    selector: &mut Selector<'_>,
    budget: &Budget<'_>,
) -> Result<Vec<Match>> {
    let deadline = budget.deadline.after(STEP_TIMEOUT_MAX - STEP_TIMEOUT);
    let left = || deadline.since(budget.clock.monotonic());
    if let Some(key) = &selector.key {
        let retained = timeout(left(), retain_key(&mut records, key, selector.reading));
        retained.await.map_err(|_| exceeded("decoding the keys takes too long"))?;
    }
    if let Some(text) = &selector.text {
        let retained = timeout(left(), text.retain(&mut records, selector.reading));
        retained.await.map_err(|_| exceeded("decoding the records takes too long"))?;
    }
    if let Some(filter) = &mut selector.filter {
        let retained = timeout(left(), filter.retain(&mut records, selector.reading));
        retained.await.map_err(|_| exceeded("the filter takes too long"))??;
    }
    Ok(records.into_iter().map(Match::from).collect())
}

/// Keeps the records with this key.
async fn retain_key(records: &mut Vec<ConsumedRecord>, key: &KeyQuery, reading: Reading<'_>) {
    for consumed in std::mem::take(records) {
        let json = reading.text(&consumed, registry_client::Part::Key).await;
        if key.matches(consumed.record.key.as_deref(), json.as_ref().map(String::as_bytes)) {
            records.push(consumed);
        }
    }
}

fn exceeded(text: &str) -> ApiError {
    ApiError::invalid(text)
        .hint("Select other records, or use `chronik consume`, which has no such limit.")
}

fn memory_bytes(records: &[ConsumedRecord]) -> usize {
    records.iter().map(ConsumedRecord::memory_bytes).sum()
}

/// The bytes of key, value and headers.
pub(crate) fn content_bytes(record: &Record) -> usize {
    let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
    let headers = record.headers.iter().map(|header| header.key.len() + length(&header.value));
    length(&record.key) + length(&record.value) + headers.sum::<usize>()
}
