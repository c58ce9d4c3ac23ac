//! The end of a leader epoch in the older records. A log forgets an epoch when its records leave the disk.

use std::ops::Range;

use chronik_log::{ReadLimit, Visibility};
use chronik_protocol::batch;
use chronik_types::{ErrorCode, LeaderEpoch, Offset};

use crate::Core;
use crate::partition::Partition;
use crate::reader::remote;

/// Searches offsets below the local start for the first one with a later epoch than `epoch`. Returns the epoch of the
/// offset before it, or else `epoch`, and that offset, or else the end of `offsets`. It waits for the store.
pub async fn end_of_older_epoch(
    core: &Core,
    partition: &Partition,
    epoch: LeaderEpoch,
    mut offsets: Range<i64>,
) -> Result<(LeaderEpoch, Offset), ErrorCode> {
    let mut closest_epoch = epoch;
    // The binary search begins at the last offset. If the epoch includes it, that one read decides.
    let mut probe = offsets.end - 1;
    while !offsets.is_empty() {
        let limit = ReadLimit { max_bytes: 1, end: partition.log.start(), at_least_one: true };
        let read = remote::read_and_wait(core, partition, Visibility::Stable, Offset(probe), limit);
        let bytes = read.await?.chunks.concat();
        let mut headers = batch::batches(&bytes).map_while(Result::ok).map(|(header, _)| header);
        let header = headers.find(|header| header.next_offset().0 > probe);
        let found_epoch = header.ok_or(ErrorCode::OffsetNotAvailable)?.leader_epoch;

        if found_epoch > epoch {
            offsets.end = probe;
        } else {
            offsets.start = probe + 1;
            closest_epoch = found_epoch;
        }
        probe = offsets.start + (offsets.end - offsets.start) / 2;
    }
    Ok((closest_epoch, Offset(offsets.end)))
}
