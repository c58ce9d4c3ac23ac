//! Unread records: the leader's part of a measurement of lag.

use std::sync::Arc;
use std::time::Duration;

use chronik_core::Core;
use chronik_core::control::{self, kind};
use chronik_core::reader::Source;
use chronik_log::{Log, ReadLimit, Visibility};
use chronik_peer::Message;
use chronik_protocol::batch::batches;
use chronik_types::{Offset, TopicId, TopicPartition};

/// Limits of the reads from segments for one request, which compete with clients.
const SEGMENT_READS_MAX: usize = 200;
const READ_TIME_MAX: Duration = Duration::from_millis(500);
/// A read returns at least one batch, and several markers.
const READ_BYTES: usize = 1 << 10;
/// Limit of the reads for one position, if they return only markers.
const READS_MAX: usize = 4;

/// An offset that a group has committed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadPosition {
    pub topic_id: TopicId,
    pub partition: i32,
    pub offset: Offset,
    pub needs_time: bool,
}

/// The records after a position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unread {
    /// The high watermark.
    pub end: Offset,
    /// The highest timestamp of the first batch; `None` if it was not read.
    pub time_ms: Option<i64>,
    /// Only transaction markers follow, or the records have been deleted.
    pub has_no_records: bool,
    /// The log start offset; 0 from nodes that do not report it.
    pub start: Offset,
}

/// The offsets of a partition that this broker leads.
struct LeaderOffsets {
    /// The log start offset.
    start: Offset,
    /// The high watermark.
    end: Offset,
    /// `None` for a partition without records.
    log: Option<Arc<Log>>,
}

/// Handles [`kind::DESCRIBE_UNREAD`]; `None` if the message is malformed.
pub(crate) async fn handle(core: &Core, message: &Message) -> Option<Message> {
    let positions: Vec<_> = control::decode_request(kind::DESCRIBE_UNREAD, message).ok()?;
    Some(control::encode(kind::UNREAD, &describe(core, &positions).await, message.version))
}

/// The records after each position; `None` if this broker does not know the end of the partition.
pub(super) async fn describe(core: &Core, positions: &[ReadPosition]) -> Vec<Option<Unread>> {
    let clock = &core.env.clock;
    let deadline = clock.monotonic().after(READ_TIME_MAX);
    let mut segment_reads = 0;
    let mut results = Vec::with_capacity(positions.len());

    // Each request begins elsewhere, so that the limits do not always affect the same positions.
    let first =
        (clock.monotonic().0.as_micros() as usize).checked_rem(positions.len()).unwrap_or(0);
    for position in positions.iter().cycle().skip(first).take(positions.len()) {
        tokio::task::consume_budget().await;
        let tp = TopicPartition { topic_id: position.topic_id, partition: position.partition };
        let Some(LeaderOffsets { start, end, log }) = offsets_of(core, tp) else {
            results.push(None);
            continue;
        };

        let mut unread = Unread { end, time_ms: None, has_no_records: false, start };
        // The first unread record changes while retention deletes unread ones.
        let needs_time = position.needs_time || position.offset < start;
        if let Some(log) = log
            && needs_time
            && position.offset < end
            && segment_reads < SEGMENT_READS_MAX
            && clock.monotonic() < deadline
        {
            segment_reads += read_time(core, &log, position.offset, &mut unread).await;
            // The tier is not read for this, so the time is that of the first local record.
            unread.has_no_records &= position.offset.max(start) >= log.start();
        }
        results.push(Some(unread));
    }

    results.rotate_right(first);
    results
}

/// The log start offset and the high watermark of a partition that this broker leads. A partition without records is not
/// opened.
fn offsets_of(core: &Core, tp: TopicPartition) -> Option<LeaderOffsets> {
    if !core.storage.has_log(tp) && !core.partitions.has_older(&core.image(), tp) {
        let image = &core.committed.borrow().image;
        let leads = image.partition(tp)?.leader == core.options.node_id;
        return leads.then_some(LeaderOffsets {
            start: Offset::ZERO,
            end: Offset::ZERO,
            log: None,
        });
    }

    let partition = core.partitions.by_id(tp).ok()?;
    if !partition.is_high_watermark_current() {
        return None;
    }
    let log = Arc::clone(&partition.log);
    Some(LeaderOffsets { start: partition.log_start(), end: log.high_watermark(), log: Some(log) })
}

/// Finds the first batch of an application from an offset on. Returns the number of reads from segments.
async fn read_time(core: &Core, log: &Arc<Log>, from: Offset, unread: &mut Unread) -> usize {
    let limit = ReadLimit { max_bytes: READ_BYTES, end: unread.end, at_least_one: true };
    let mut from = from.max(log.start());
    let mut segment_reads = 0;
    for _ in 0..READS_MAX {
        unread.has_no_records = from >= unread.end;
        if unread.has_no_records {
            break;
        }

        let Ok((fetched, source)) =
            core.reader.read(log, Visibility::Replicated, from, limit).await
        else {
            return segment_reads + 1;
        };
        segment_reads += usize::from(source == Source::Segment);

        let all = fetched.chunks.iter().flat_map(|chunk| batches(chunk)).flatten();
        let mut headers = all.map(|(header, _)| header);
        let first =
            headers.find(|header| header.record_count > 0 && !header.attributes.is_control());
        unread.time_ms = first.map(|header| header.max_timestamp);
        if unread.time_ms.is_some() {
            break;
        }
        from = fetched.next_offset;
    }
    segment_reads
}
