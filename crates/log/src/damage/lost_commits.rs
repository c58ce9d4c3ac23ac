//! The commit markers that a damaged segment lacks. Without one, a transaction would stay open, or share the abort of the next one.
//!
//! **Invariant:** a transaction counts as committed only if it is known to have ended in the segment, and the index lacks it.

use std::collections::BTreeMap;
use std::ops::Range;

use chronik_types::{Offset, ProducerEpoch, ProducerId};

use crate::damage::scan::{DamageScan, Extent, FlushedLog, Part};
use crate::error::RepairError;
use crate::log::Log;
use crate::transactions::AbortedTransaction;

/// See the module.
pub(super) struct LostCommit {
    pub(super) producer_id: ProducerId,
    pub(super) epoch: ProducerEpoch,
    /// A marker at any of these offsets has the effect of the lost one.
    pub(super) offsets: Range<Offset>,
}

/// The first offset and the epoch of the transaction of each producer.
type Open = BTreeMap<ProducerId, (Offset, ProducerEpoch)>;

/// The open transactions that producer snapshots show for a segment.
pub(super) struct KnownTransactions {
    /// `None` if they are unknown.
    pub(super) at_start: Option<Open>,
    /// The offset of the last usable snapshot, or else the start.
    pub(super) end: Offset,
    pub(super) at_end: Open,
}

impl KnownTransactions {
    pub(super) fn load(
        log: &Log,
        offsets: &Range<Offset>,
        aborted: &[AbortedTransaction],
    ) -> Result<Self, RepairError> {
        let (end, at_end) = last_known(log, offsets.clone())?;
        // Without snapshots, the state at the start needs all earlier segments. That is useless if no transaction is known to end.
        let is_useful = end > offsets.start || !aborted.is_empty();
        let at_start = if is_useful { open_at(log, offsets.start)? } else { None };
        Ok(Self { at_start, end, at_end })
    }
}

/// Reads the segment, whose index has `aborted`. The result is in the order of the ends of its offsets.
pub(super) fn find(
    log: &Log,
    flushed: &FlushedLog,
    extent: &Extent,
    aborted: &[AbortedTransaction],
    known: &KnownTransactions,
) -> Result<Vec<LostCommit>, RepairError> {
    let Range { start, end } = extent.offsets;
    let (known_end, still_open) = (known.end, &known.at_end);
    // The first and the last offset of each aborted transaction, and the first of each open one.
    let mut others: Vec<_> =
        aborted.iter().map(|one| (one.first_offset, one.last_offset, one.producer_id)).collect();
    others.extend(still_open.iter().map(|(id, (first, _))| (*first, Offset::UNKNOWN, *id)));
    others.sort_unstable();
    let (mut others, mut other_ends) = (others.into_iter().peekable(), BTreeMap::new());
    let after = |producer_id, epoch, from| {
        (producer_id, LostCommit { producer_id, epoch, offsets: from..end })
    };
    let at_start = known.at_start.iter().flatten();
    let mut unmarked: BTreeMap<_, _> =
        at_start.map(|(id, (_, epoch))| after(*id, *epoch, start)).collect();
    let (mut scan, mut lost) = (DamageScan::open(log, flushed, extent)?, Vec::new());
    while let Some(part) = scan.next()? {
        let (header, next) = match part {
            Part::Intact(header, _) => (Some(header), header.next_offset()),
            Part::Damaged { offsets, .. } => (None, offsets.end),
        };
        while let Some((first, last, id)) = others.next_if(|(first, ..)| *first < next) {
            other_ends.insert(id, last);
            let earlier = unmarked.remove(&id).filter(|earlier| earlier.offsets.start < first);
            lost.extend(earlier.map(|it| LostCommit { offsets: it.offsets.start..first, ..it }));
        }
        let Some(header) = header.filter(|header| header.attributes.is_transactional()) else {
            continue;
        };
        let id = header.producer_id;
        if header.attributes.is_control() {
            unmarked.remove(&id);
        } else if other_ends.get(&id).is_none_or(|last| *last < header.base_offset) {
            unmarked.extend([after(id, header.producer_epoch, next)]);
        }
    }
    let ended = unmarked.into_values().filter(|it| !still_open.contains_key(&it.producer_id));
    lost.extend(ended.map(|it| LostCommit { offsets: it.offsets.start..known_end, ..it }));
    lost.sort_by_key(|it| it.offsets.end);
    Ok(lost)
}

/// The open transactions at the last usable snapshot of a segment, with its offset. After all producers have expired, there is none.
fn last_known(log: &Log, offsets: Range<Offset>) -> Result<(Offset, Open), RepairError> {
    let snapshots = log.lock().written.as_ref().map(|it| it.segments.snapshots.clone());
    let within =
        snapshots.into_iter().flatten().filter(|at| offsets.start < *at && *at <= offsets.end);
    for at in within.rev() {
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
