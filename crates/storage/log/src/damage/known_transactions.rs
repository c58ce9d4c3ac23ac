//! The transactions of a damaged segment, as far as the producer snapshots and transaction indexes around it show them.

use std::collections::BTreeMap;
use std::ops::Range;

use chronik_protocol::batch::BatchHeader;
use chronik_types::{Offset, ProducerEpoch, ProducerId};

use crate::damage::scan::{DamageScan, Extent, FlushedLog, Part};
use crate::error::{DiskError, RepairError};
use crate::log::Log;
use crate::producers::transactions::AbortedTransaction;
use crate::segment::active::read_index;
use crate::segment::{parse_file_name, path_of, txn_index};

/// Without a snapshot, earlier segments of at least this size are searched for open transactions.
const SEARCH_BYTES: u64 = 256 << 20;

/// The open transaction of each producer that has one.
pub(super) type OpenByProducer = BTreeMap<ProducerId, OpenTransaction>;

/// A transaction that has records and no marker yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct OpenTransaction {
    pub(super) first_offset: Offset,
    pub(super) epoch: ProducerEpoch,
}

/// The transactions that are open before and after a damaged segment, and those that are aborted in between.
pub(super) struct KnownTransactions {
    /// The transactions that are open at the start of the segment.
    pub(super) at_start: OpenByProducer,
    /// An offset at which the open transactions are known: if possible the first one at or after the end of the
    /// segment, otherwise the last one within the segment. It is the start of the segment if there is none.
    pub(super) end: Offset,
    /// The transactions that are open at `end`.
    pub(super) at_end: OpenByProducer,
    /// The segment, and the later ones that can show the end of its transactions.
    pub(super) extents: Vec<Extent>,
    /// The entries of their indexes.
    pub(super) aborted: Vec<AbortedTransaction>,
}

impl KnownTransactions {
    /// Collects the transactions around the segment `extent`. This can read other segments.
    pub(super) fn load(
        log: &Log,
        flushed: &FlushedLog,
        extent: &Extent,
    ) -> Result<Self, RepairError> {
        let offsets = &extent.offsets;
        let snapshots =
            log.lock().written.as_ref().map(|written| written.segments.snapshots.to_vec());
        let snapshots = snapshots.ok_or(RepairError::Changed)?;

        let has_snapshot = snapshots.first().is_some_and(|first| *first <= offsets.start);
        // A snapshot still has the transactions that compaction has removed.
        let is_current = has_snapshot && log.position().purged.end <= offsets.start;
        let from_snapshot = if is_current { open_at(log, offsets.start)? } else { None };
        let at_start = match from_snapshot {
            Some(open) => open,
            None => search(log, flushed, offsets.start)?,
        };
        let (end, at_end) = state_after(log, flushed, &snapshots, offsets)?;

        // Without a known state after the segment, any later segment can have the marker of a transaction.
        let needs_all_later = end < offsets.end;
        let later = flushed
            .extents
            .iter()
            .filter(|other| other.offsets.start >= offsets.end && *other != extent)
            .take_while(|later| needs_all_later || later.offsets.start < end);
        let mut extents = vec![extent.clone()];
        extents.extend(later.cloned());

        let extents_end = extents.last().unwrap_or(extent).offsets.end;
        let aborted = read_aborted(log, flushed, &(offsets.start..extents_end))?;
        Ok(Self { at_start, end, at_end, extents, aborted })
    }
}

/// Applies the next batch: a marker ends the transaction of its producer, and the first records begin one.
pub(super) fn follow(open: &mut OpenByProducer, header: &BatchHeader) {
    if header.attributes.is_control() {
        open.remove(&header.producer_id);
    } else if header.attributes.is_transactional() && header.record_count > 0 {
        open.entry(header.producer_id).or_insert(OpenTransaction {
            first_offset: header.base_offset,
            epoch: header.producer_epoch,
        });
    }
}

/// The transactions without an intact marker in the last [`SEARCH_BYTES`] before `start`.
fn search(log: &Log, flushed: &FlushedLog, start: Offset) -> Result<OpenByProducer, DiskError> {
    let mut earlier = Vec::new();
    let mut bytes = 0;
    for extent in flushed.extents.iter().rev().filter(|extent| extent.offsets.start < start) {
        earlier.push(extent);
        bytes += extent.bytes.unwrap_or(0);
        if bytes >= SEARCH_BYTES {
            break;
        }
    }

    let mut open = OpenByProducer::new();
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

/// Chooses [`KnownTransactions::end`] for the segment with these `offsets`, and returns it with the transactions
/// that are open there.
fn state_after(
    log: &Log,
    flushed: &FlushedLog,
    snapshots: &[Offset],
    offsets: &Range<Offset>,
) -> Result<(Offset, OpenByProducer), RepairError> {
    let log_end = flushed.extents.last().map_or(offsets.end, |last| last.offsets.end);
    // Without a snapshot, all producers have expired. A producer with an open transaction never expires.
    if snapshots.is_empty() {
        return Ok((log_end, OpenByProducer::new()));
    }

    let later = snapshots.iter().filter(|at| (offsets.end..=log_end).contains(at));
    let within = snapshots.iter().rev().filter(|at| offsets.start < **at && **at < offsets.end);
    for &at in later.chain(within) {
        if let Some(open) = open_at(log, at)? {
            return Ok((at, open));
        }
    }
    Ok((offsets.start, OpenByProducer::new()))
}

/// The transactions that are open at an offset. `None` if damage is between the offset and the snapshot before it.
fn open_at(log: &Log, at: Offset) -> Result<Option<OpenByProducer>, RepairError> {
    let loader = log
        .lock()
        .written
        .as_ref()
        .map(|written| written.segments.transaction_loader(&log.shared, at, at));
    let producers = match loader.ok_or(RepairError::Changed)?.verifying(true).load() {
        Err(error) if error.damaged_segment().is_some() => return Ok(None),
        loaded => loaded?.producers,
    };

    let open = producers.iter().filter_map(|(id, producer)| {
        let first_offset = producer.transaction_start?;
        Some((ProducerId(id), OpenTransaction { first_offset, epoch: producer.epoch }))
    });
    Ok(Some(open.collect()))
}

/// The index entries with a marker in `offsets`, in order. Reads the indexes of missing segments too, because
/// offsets after the end of a file can belong to that segment or to a missing one.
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
        let end =
            flushed.from(base).first().map_or(base, |extent| extent.offsets.end).min(offsets.end);
        if suffix == "txnindex" && base.max(offsets.start) < end {
            let path = path_of(dir, base, suffix);
            // The handle of an unreadable file is closed, so that an operator can replace the file.
            let index = read_index(files, &path).inspect_err(|_| files.forget(&path));
            let entries =
                txn_index::decode(&index.map_err(RepairError::UnreadableIndex)?, base, end);
            aborted.extend(entries.into_iter().map(|entry| (entry.last_offset, entry)));
        }
    }
    Ok(aborted.split_off(&offsets.start).into_values().collect())
}
