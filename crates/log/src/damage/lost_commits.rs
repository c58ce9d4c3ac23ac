//! The commit markers that a damaged segment lacks. Without one, a transaction would stay open, or share the abort of the next one.
//!
//! **Invariant:** a transaction counts as committed only if it is known to have ended without an intact marker, and the indexes lack it.

use std::collections::BTreeMap;
use std::ops::Range;

use chronik_protocol::batch::TransactionResult;
use chronik_types::{Offset, ProducerEpoch, ProducerId};

use crate::append::parse_marker;
use crate::damage::known_transactions::KnownTransactions;
use crate::damage::scan::{DamageScan, FlushedLog, Part};
use crate::error::DiskError;
use crate::log::Log;

/// See the module.
pub(super) struct LostCommit {
    pub(super) producer_id: ProducerId,
    pub(super) epoch: ProducerEpoch,
    /// A marker at any of these offsets has the effect of the lost one.
    pub(super) offsets: Range<Offset>,
}

/// Reads the segment with these offsets, and later ones while one of its transactions has no marker. The result is in the order of
/// the ends of its offsets.
pub(super) fn find(
    log: &Log,
    flushed: &FlushedLog,
    offsets: &Range<Offset>,
    known: &KnownTransactions,
) -> Result<Vec<LostCommit>, DiskError> {
    let Range { start, end } = *offsets;
    // The first and the last offset of each aborted transaction, and of each open one as far as it is known.
    let mut others: Vec<_> = known
        .aborted
        .iter()
        .map(|one| (one.first_offset, one.last_offset, one.producer_id))
        .collect();
    others.extend(known.at_end.iter().map(|(id, (first, _))| (*first, known.end, *id)));
    others.sort_unstable();
    let mut others = others.into_iter().peekable();
    let mut other_ends = BTreeMap::new();
    let after = |producer_id, epoch, from| {
        (producer_id, LostCommit { producer_id, epoch, offsets: from..end })
    };
    let until = |it: LostCommit, end| LostCommit { offsets: it.offsets.start..end, ..it };
    let mut unmarked: BTreeMap<_, _> =
        known.at_start.iter().map(|(id, (_, epoch))| after(*id, *epoch, start)).collect();
    let mut lost = Vec::new();
    let mut known_end = Some(known.end).filter(|end| *end > start);
    for extent in &known.extents {
        let mut scan = DamageScan::open(log, flushed, extent)?;
        while let Some(part) = scan.next()? {
            let next = match &part {
                Part::Intact(header, _) => header.next_offset(),
                Part::Damaged { offsets, .. } => offsets.end,
            };
            while let Some((first, last, id)) = others.next_if(|(first, ..)| *first < next) {
                other_ends.insert(id, last);
                let earlier = unmarked.remove(&id).filter(|earlier| earlier.offsets.start < first);
                lost.extend(earlier.map(|it| until(it, first)));
            }
            if let Part::Intact(header, batch) = part
                && header.attributes.is_transactional()
            {
                let id = header.producer_id;
                if header.attributes.is_control() {
                    // An abort without an index entry is that of a later transaction without records.
                    let result = parse_marker(&header, &batch).map(|marker| marker.result);
                    let earlier =
                        unmarked.remove(&id).filter(|_| result == Some(TransactionResult::Abort));
                    lost.extend(earlier.map(|it| until(it, header.base_offset)));
                } else if other_ends.get(&id).is_none_or(|last| *last < header.base_offset) {
                    unmarked.extend([after(id, header.producer_epoch, next)]);
                }
            }
            if let Some(at) = known_end.take_if(|at| *at <= next) {
                lost.extend(std::mem::take(&mut unmarked).into_values().map(|it| until(it, at)));
            }
        }
        if unmarked.values().all(|it| it.offsets.is_empty()) {
            break;
        }
    }
    lost.sort_by_key(|it| it.offsets.end);
    Ok(lost)
}
