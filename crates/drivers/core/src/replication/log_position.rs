//! Log position: the offsets and the last leader epoch that replicas compare.

use chronik_log::Log;
use chronik_replication::LogPosition;

pub(crate) fn log_position(log: &Log) -> LogPosition {
    let chronik_log::LogPosition { start, end, durable, last_epoch, purged, compacted_end } =
        log.position();
    LogPosition { start, end, durable, last_epoch, purged, compacted_end }
}

/// Whether a follower that ends at `end` lacks so many replicated records that they would delay the live stream.
pub(crate) fn is_far_behind(log: &Log, end: chronik_types::Offset) -> bool {
    const LIVE_BACKLOG_BYTES_MAX: u64 = 256 << 10;
    log.bytes_between(end, log.high_watermark()) > LIVE_BACKLOG_BYTES_MAX
}
