//! The commit markers that a damaged segment lacks. Without one, a transaction would stay open, or share the abort of the next one.
//!
//! **Invariant:** a transaction counts as committed only if it is known to have ended without an intact marker, and the indexes lack it.

use std::collections::BTreeMap;
use std::ops::Range;

use chronik_protocol::batch::{BatchHeader, TransactionResult};
use chronik_types::{Offset, ProducerEpoch, ProducerId};

use crate::append::parse_marker;
use crate::damage::known_transactions::KnownTransactions;
use crate::damage::scan::{DamageScan, FlushedLog, Part};
use crate::error::DiskError;
use crate::log::Log;

/// A commit marker that a skip must write again.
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
    let mut search = CommitSearch::new(offsets, known);
    let mut uncommitted = uncommitted_transactions(known).into_iter().peekable();
    let mut is_known_end_ahead = known.end > offsets.start;

    for extent in &known.extents {
        let mut scan = DamageScan::open(log, flushed, extent)?;
        while let Some(part) = scan.next()? {
            let part_end = match &part {
                Part::Intact(header, _) => header.next_offset(),
                Part::Damaged { offsets, .. } => offsets.end,
            };
            while let Some(begun) = uncommitted.next_if(|next| next.first_offset < part_end) {
                search.begin_uncommitted(&begun);
            }
            if let Part::Intact(header, batch) = part
                && header.attributes.is_transactional()
            {
                search.add_batch(&header, &batch);
            }
            if is_known_end_ahead && known.end <= part_end {
                is_known_end_ahead = false;
                search.end_all_before(known.end);
            }
        }

        // Later segments matter only for transactions whose marker can be in the damaged segment.
        if search.unmarked.values().all(|commit| commit.offsets.is_empty()) {
            break;
        }
    }

    search.lost.sort_by_key(|commit| commit.offsets.end);
    Ok(search.lost)
}

/// A transaction that needs no commit marker, because it is aborted or still open.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Uncommitted {
    first_offset: Offset,
    /// The abort marker, or the offset at which the transaction is known to be open.
    last_offset: Offset,
    producer_id: ProducerId,
}

/// The aborted and the open transactions, in the order of their first offsets.
fn uncommitted_transactions(known: &KnownTransactions) -> Vec<Uncommitted> {
    let aborted = known.aborted.iter().map(|aborted| Uncommitted {
        first_offset: aborted.first_offset,
        last_offset: aborted.last_offset,
        producer_id: aborted.producer_id,
    });
    let open = known.at_end.iter().map(|(&producer_id, open)| Uncommitted {
        first_offset: open.first_offset,
        last_offset: known.end,
        producer_id,
    });

    let mut transactions: Vec<_> = aborted.chain(open).collect();
    transactions.sort_unstable();
    transactions
}

/// The state of a scan for transactions that have ended without an intact marker.
struct CommitSearch {
    segment_end: Offset,
    /// The transactions whose marker the scan has not met yet, each with the commit that it would need.
    unmarked: BTreeMap<ProducerId, LostCommit>,
    /// The last offset of the latest uncommitted transaction of each producer.
    uncommitted_until: BTreeMap<ProducerId, Offset>,
    lost: Vec<LostCommit>,
}

impl CommitSearch {
    fn new(segment: &Range<Offset>, known: &KnownTransactions) -> Self {
        let mut search = Self {
            segment_end: segment.end,
            unmarked: BTreeMap::new(),
            uncommitted_until: BTreeMap::new(),
            lost: Vec::new(),
        };
        for (&producer_id, open) in &known.at_start {
            search.expect_marker(producer_id, open.epoch, segment.start);
        }
        search
    }

    /// A producer has one transaction at a time, so its earlier transaction has ended before this one.
    fn begin_uncommitted(&mut self, transaction: &Uncommitted) {
        self.uncommitted_until.insert(transaction.producer_id, transaction.last_offset);
        if let Some(earlier) = self.unmarked.remove(&transaction.producer_id)
            && earlier.offsets.start < transaction.first_offset
        {
            self.add_lost(earlier, transaction.first_offset);
        }
    }

    /// Applies an intact transactional batch: records or a marker.
    fn add_batch(&mut self, header: &BatchHeader, batch: &[u8]) {
        let producer_id = header.producer_id;
        if header.attributes.is_control() {
            // An abort without an index entry is that of a later transaction without records.
            let result = parse_marker(header, batch).map(|marker| marker.result);
            if let Some(earlier) = self.unmarked.remove(&producer_id)
                && result == Some(TransactionResult::Abort)
            {
                self.add_lost(earlier, header.base_offset);
            }
            return;
        }

        let uncommitted_until = self.uncommitted_until.get(&producer_id);
        if uncommitted_until.is_none_or(|last| *last < header.base_offset) {
            self.expect_marker(producer_id, header.producer_epoch, header.next_offset());
        }
    }

    /// The unmarked transactions are neither aborted nor open at `known_end`, so they were committed before it.
    fn end_all_before(&mut self, known_end: Offset) {
        for commit in std::mem::take(&mut self.unmarked).into_values() {
            self.add_lost(commit, known_end);
        }
    }

    fn expect_marker(&mut self, producer_id: ProducerId, epoch: ProducerEpoch, from: Offset) {
        let offsets = from..self.segment_end;
        self.unmarked.insert(producer_id, LostCommit { producer_id, epoch, offsets });
    }

    fn add_lost(&mut self, mut commit: LostCommit, before: Offset) {
        commit.offsets.end = before;
        self.lost.push(commit);
    }
}
