//! Comparison of the batches of a partition, byte for byte.

use std::{ops::Range, time::Duration};

use bytes::Bytes;
use chronik_client::{Error, PartitionName};
use chronik_protocol::batch::{BatchHeader, batches, records};
use chronik_types::{ErrorCode, Offset, Timestamp};
use futures_util::future::try_join;

use super::{Pair, STALL, Side};
use crate::{
    Result,
    mirrors::batches::{MAGIC_AT, fetch},
};

const FETCH_BYTES: i32 = 4 << 20;
const DECOMPRESSED_BYTES_MAX: usize = 256 << 20;
/// The pause after a response without records.
const PAUSE: Duration = Duration::from_millis(200);

type Batch = (BatchHeader, Bytes);

/// The first difference in these offsets.
pub(super) async fn compare(pair: &Pair<'_>, range: Range<i64>) -> Result<Option<String>> {
    let mut from = range.start;
    loop {
        let cursor =
            |side| Cursor { side, name: &pair.name, range: from..range.end, fetched: Bytes::new() };
        let mut theirs = cursor(pair.source);
        let mut own = cursor(pair.local);
        let error = loop {
            match try_join(theirs.next(), own.next()).await {
                Ok((None, None)) => return Ok(None),
                Ok((theirs, own)) => {
                    if let Some(text) = difference(theirs.as_ref(), own.as_ref(), from) {
                        return Ok(Some(text));
                    }
                }
                Err(error) => break error,
            }
        };

        if error.code() != Some(ErrorCode::OffsetOutOfRange) {
            return Err(error);
        }
        // The retention has deleted the next batch, unless the log is truncated.
        match pair.start().await? {
            start if start > from => from = start,
            _ => return Err(error),
        }
    }
}

/// The leader epoch is not compared: the copy raises one that is below that of the preceding batch.
fn difference(theirs: Option<&Batch>, own: Option<&Batch>, start: i64) -> Option<String> {
    let offset = |batch: Option<&Batch>| batch.map_or(i64::MAX, |(header, _)| header.base_offset.0);
    let [their_content, own_content] =
        [theirs, own].map(|batch| batch.and_then(|(_, bytes)| bytes.get(MAGIC_AT..)));
    match (offset(theirs), offset(own)) {
        (theirs, own) if theirs < own => {
            Some(format!("only the source has the batch at offset {theirs}"))
        }
        (theirs, own) if theirs > own => {
            Some(format!("only this cluster has the batch at offset {own}"))
        }
        (both, _) => {
            // Either cluster can have erased the trimmed records of a batch that begins below the start.
            let has_same_rest = || {
                let [theirs, own] = [theirs, own].map(|batch| records_from(&batch?.1, start));
                both < start && theirs.is_some() && theirs == own
            };
            let is_same = their_content == own_content || has_same_rest();
            (!is_same).then(|| format!("the batches at offset {both} differ"))
        }
    }
}

/// All that a consumer gets of a record.
#[derive(PartialEq, Eq)]
struct Record {
    offset: Offset,
    timestamp: Timestamp,
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

/// The records of a batch from the offset `start` on; `None` if they cannot be read.
fn records_from(batch: &[u8], start: i64) -> Option<Vec<Record>> {
    let mut rest = Vec::new();
    for record in records(batch, DECOMPRESSED_BYTES_MAX).ok()?.iter() {
        let record = record.ok()?;
        if record.offset.0 < start {
            continue;
        }
        let headers = record.headers.map(|header| (header.key.into(), header.value.map(Vec::from)));
        rest.push(Record {
            offset: record.offset,
            timestamp: record.timestamp,
            key: record.key.map(Vec::from),
            value: record.value.map(Vec::from),
            headers: headers.collect(),
        });
    }
    Some(rest)
}

struct Cursor<'c> {
    side: Side<'c>,
    name: &'c PartitionName,
    /// The offsets that are not read yet.
    range: Range<i64>,
    fetched: Bytes,
}

impl Cursor<'_> {
    /// The next batch with records. Brokers differ in the empty ones that they return.
    async fn next(&mut self) -> Result<Option<Batch>> {
        let clock = &self.side.client.env().clock;
        let mut advanced_at = clock.monotonic();
        let mut is_retry = false;
        while !self.range.is_empty() {
            let Some(parsed) = batches(&self.fetched).next() else {
                if is_retry {
                    if clock.monotonic().since(advanced_at) > STALL {
                        return Err(self.side.stalled());
                    }
                    tokio::time::sleep(PAUSE).await;
                }
                let fetched =
                    fetch(self.side.client, self.name, self.range.start, FETCH_BYTES).await;
                self.fetched = fetched.map_err(|error| self.side.locate(error))?;
                is_retry = true;
                continue;
            };

            let (header, length) =
                parsed.map(|(header, bytes)| (header, bytes.len())).map_err(|error| {
                    let reason = format!("{error}, in {}", self.side.name);
                    Error::Corrupt {
                        partition: self.name.clone(),
                        offset: self.range.start,
                        reason,
                    }
                })?;
            let bytes = self.fetched.split_to(length);

            let next = header.base_offset.0.saturating_add(i64::from(header.last_offset_delta) + 1);
            if next > self.range.start {
                self.range.start = next;
                advanced_at = clock.monotonic();
                is_retry = false;
                if header.record_count > 0 && header.base_offset.0 < self.range.end {
                    return Ok(Some((header, bytes)));
                }
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use chronik_protocol::batch::{BatchBuilder, without_records_before};
    use chronik_types::LeaderEpoch;

    use super::*;

    fn batch(offset: i64, epoch: i32, value: &[u8]) -> Option<Batch> {
        let mut builder =
            BatchBuilder::new().base_offset(Offset(offset)).leader_epoch(LeaderEpoch(epoch));
        builder.append(Timestamp(1), None, Some(value), &[]).unwrap();
        let bytes = builder.build().unwrap().freeze();
        Some((BatchHeader::of(&bytes).unwrap(), bytes))
    }

    #[test]
    fn all_of_a_batch_counts_except_its_leader_epoch() {
        let with = |own: Option<Batch>| difference(batch(5, 1, b"a").as_ref(), own.as_ref(), 0);
        assert_eq!(with(batch(5, 2, b"a")), None);
        assert_eq!(with(batch(5, 1, b"b")).unwrap(), "the batches at offset 5 differ");
        assert_eq!(with(batch(4, 1, b"a")).unwrap(), "only this cluster has the batch at offset 4");
        assert_eq!(with(None).unwrap(), "only the source has the batch at offset 5");
    }

    #[test]
    fn only_the_records_from_the_start_on_count_in_the_first_batch() {
        let erased_before = |start, last: &[u8]| {
            let mut builder = BatchBuilder::new();
            for value in [b"trimmed".as_slice(), b"kept", last] {
                builder.append(Timestamp(1), None, Some(value), &[]).unwrap();
            }
            let whole = builder.build().unwrap();
            let erased = without_records_before(&whole, Offset(start), 1_000).unwrap();
            let bytes = erased.unwrap_or(whole).freeze();
            (BatchHeader::of(&bytes).unwrap(), bytes)
        };
        let differs = |own| difference(Some(&erased_before(0, b"a")), Some(&own), 1).is_some();

        assert!(!differs(erased_before(1, b"a")));
        assert!(differs(erased_before(1, b"b")));
        assert!(differs(erased_before(2, b"a")));
    }
}
