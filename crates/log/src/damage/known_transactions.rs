//! The transactions of a damaged segment, as far as the producer snapshots and transaction indexes around it show them.

use std::collections::BTreeMap;
use std::ops::Range;

use chronik_protocol::batch::BatchHeader;
use chronik_types::{Offset, ProducerEpoch, ProducerId};

use crate::damage::scan::{DamageScan, Extent, FlushedLog, Part};
use crate::error::{DiskError, RepairError};
use crate::log::Log;
use crate::segment::active::read_index;
use crate::segment::{parse_file_name, path_of, txn_index};
use crate::transactions::AbortedTransaction;

/// Without a snapshot, earlier segments of at least this size are searched for open transactions.
const SEARCH_BYTES: u64 = 256 << 20;

/// The first offset and the epoch of the transaction of each producer.
pub(super) type Open = BTreeMap<ProducerId, (Offset, ProducerEpoch)>;

/// See the module.
pub(super) struct KnownTransactions {
    pub(super) at_start: Open,
    /// The first offset from the end of the segment on whose state is known; else the last such one in it, or its start.
    pub(super) end: Offset,
    pub(super) at_end: Open,
    /// The segment, and the later ones that can show the end of its transactions.
    pub(super) extents: Vec<Extent>,
    /// The entries of their indexes.
    pub(super) aborted: Vec<AbortedTransaction>,
}

impl KnownTransactions {
    /// Can read other segments.
    pub(super) fn load(
        log: &Log,
        flushed: &FlushedLog,
        extent: &Extent,
    ) -> Result<Self, RepairError> {
        let offsets = &extent.offsets;
        let snapshots = log.lock().written.as_ref().map(|it| it.segments.snapshots.to_vec());
        let snapshots = snapshots.ok_or(RepairError::Changed)?;
        let has_snapshot = snapshots.first().is_some_and(|first| *first <= offsets.start);
        // A snapshot still has the transactions that compaction has removed.
        let is_current = has_snapshot && log.position().purged.end <= offsets.start;
        let at_start = if is_current { open_at(log, offsets.start)? } else { None };
        let at_start = at_start.map_or_else(|| search(log, flushed, offsets.start), Ok)?;
        let (end, at_end) = state_after(log, flushed, &snapshots, offsets)?;
        let later =
            flushed.extents.iter().filter(|it| it.offsets.start >= offsets.end && *it != extent);
        let later = later.take_while(|it| end < offsets.end || it.offsets.start < end);
        let extents: Vec<Extent> = [extent].into_iter().chain(later).cloned().collect();
        let aborted = read_aborted(
            log,
            flushed,
            &(offsets.start..extents.last().unwrap_or(extent).offsets.end),
        )?;
        Ok(Self { at_start, end, at_end, extents, aborted })
    }
}

/// Applies the next batch.
pub(super) fn follow(open: &mut Open, header: &BatchHeader) {
    if header.attributes.is_control() {
        open.remove(&header.producer_id);
    } else if header.attributes.is_transactional() && header.record_count > 0 {
        open.entry(header.producer_id).or_insert((header.base_offset, header.producer_epoch));
    }
}

/// The transactions without an intact marker in the last [`SEARCH_BYTES`] before `start`.
fn search(log: &Log, flushed: &FlushedLog, start: Offset) -> Result<Open, DiskError> {
    let mut earlier = Vec::new();
    let mut bytes = 0;
    let mut open = Open::new();
    for extent in flushed.extents.iter().rev().filter(|extent| extent.offsets.start < start) {
        earlier.push(extent);
        bytes += extent.bytes.unwrap_or(0);
        if bytes >= SEARCH_BYTES {
            break;
        }
    }
    for extent in earlier.into_iter().rev() {
        let mut scan = DamageScan::open(log, flushed, extent)?;
        while let Some(part) = scan.next()? {
            if let Part::Intact(header, _) = part {
                follow(&mut open, &header);
            }
        }
    }
    Ok(open)
}

/// See [`KnownTransactions::end`].
fn state_after(
    log: &Log,
    flushed: &FlushedLog,
    snapshots: &[Offset],
    offsets: &Range<Offset>,
) -> Result<(Offset, Open), RepairError> {
    let log_end = flushed.extents.last().map_or(offsets.end, |last| last.offsets.end);
    // All producers have expired, which one with an open transaction does not.
    if snapshots.is_empty() {
        return Ok((log_end, Open::new()));
    }
    let later = snapshots.iter().filter(|at| (offsets.end..=log_end).contains(at));
    let within = snapshots.iter().rev().filter(|at| offsets.start < **at && **at < offsets.end);
    for &at in later.chain(within) {
        if let Some(open) = open_at(log, at)? {
            return Ok((at, open));
        }
    }
    Ok((offsets.start, Open::new()))
}

/// `None` if damage is between the offset and the snapshot before it.
fn open_at(log: &Log, at: Offset) -> Result<Option<Open>, RepairError> {
    let loader =
        log.lock().written.as_ref().map(|it| it.segments.transaction_loader(&log.shared, at, at));
    let producers = match loader.ok_or(RepairError::Changed)?.verifying(true).load() {
        Err(error) if error.damaged_segment().is_some() => return Ok(None),
        loaded => loaded?.producers,
    };
    let open = producers
        .iter()
        .filter_map(|(id, it)| Some((ProducerId(id), (it.transaction_start?, it.epoch))));
    Ok(Some(open.collect()))
}

/// The index entries with a marker in `offsets`, in order. Offsets after the end of a file can belong to that segment or to missing ones.
pub(super) fn read_aborted(
    log: &Log,
    flushed: &FlushedLog,
    offsets: &Range<Offset>,
) -> Result<Vec<AbortedTransaction>, RepairError> {
    let files = &log.shared.files;
    let dir = &flushed.dir;
    let names = match log.shared.env.disk.read_dir(dir).map_err(DiskError::io(dir)) {
        Err(error) if error.is_not_found() => Vec::new(),
        names => names?,
    };
    let mut aborted = BTreeMap::new();
    for (base, suffix) in names.iter().filter_map(|entry| parse_file_name(&entry.name)) {
        let end = flushed.from(base).first().map_or(base, |it| it.offsets.end).min(offsets.end);
        if suffix == "txnindex" && base.max(offsets.start) < end {
            let path = path_of(dir, base, suffix);
            // An operator can replace the file.
            let index = read_index(files, &path).inspect_err(|_| files.forget(&path));
            let entries =
                txn_index::decode(&index.map_err(RepairError::UnreadableIndex)?, base, end);
            aborted.extend(entries.into_iter().map(|it| (it.last_offset, it)));
        }
    }
    Ok(aborted.split_off(&offsets.start).into_values().collect())
}
