//! The transactions whose marker can be among skipped offsets. An index entry proves an abort, but nothing proves a commit: a segment
//! without aborts has no index, just like one that has lost it.
//!
//! **Invariant:** a skip changes the result only of transactions that it reports, if they are found within [`SEARCH_BYTES`].

use std::collections::BTreeMap;
use std::ops::Range;

use chronik_protocol::batch::BatchHeader;
use chronik_types::{Offset, ProducerId};

use crate::damage::lost_commits::KnownTransactions;
use crate::damage::scan::{DamageScan, FlushedLog, Part};
use crate::error::DiskError;
use crate::log::Log;
use crate::transactions::AbortedTransaction;

/// Without the producer state, whole segments of at least this size are searched for open transactions.
const SEARCH_BYTES: u64 = 256 << 20;

/// A transaction that can have the wrong result after a skip.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnprovenTransaction {
    /// Its producer.
    pub producer_id: ProducerId,
    /// From its first record to the skipped offsets.
    pub offsets: Range<Offset>,
}

/// Follows the batches of a new segment.
pub(super) struct OpenTransactions {
    first_offsets: BTreeMap<ProducerId, Offset>,
    known: KnownTransactions,
}

impl OpenTransactions {
    /// Those at the start of a segment. Can read earlier ones.
    pub(super) fn at(
        log: &Log,
        flushed: &FlushedLog,
        start: Offset,
        known: KnownTransactions,
    ) -> Result<Self, DiskError> {
        let at_start = known.at_start.iter().flatten().map(|(id, (first, _))| (*id, *first));
        let mut open = Self { first_offsets: at_start.collect(), known };
        if open.known.at_start.is_some() {
            return Ok(open);
        }
        let (mut earlier, mut bytes) = (Vec::new(), 0);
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
                    open.add(&header);
                }
            }
        }
        Ok(open)
    }

    pub(super) fn add(&mut self, header: &BatchHeader) {
        if header.attributes.is_control() {
            self.first_offsets.remove(&header.producer_id);
        } else if header.attributes.is_transactional() && header.record_count > 0 {
            self.first_offsets.entry(header.producer_id).or_insert(header.base_offset);
        }
    }

    /// Removes those that are neither `aborted` nor known to be open after the `lost` offsets.
    pub(super) fn take_unproven(
        &mut self,
        lost: &Range<Offset>,
        aborted: &[AbortedTransaction],
    ) -> Vec<UnprovenTransaction> {
        let KnownTransactions { end, at_end, .. } = &self.known;
        let unproven = self.first_offsets.extract_if(.., |id, first| {
            let is_aborted = aborted.iter().any(|it| {
                it.producer_id == *id && (it.first_offset..it.last_offset).contains(first)
            });
            let stays_open = lost.end <= *end && at_end.get(id).is_some_and(|it| it.0 <= *first);
            !is_aborted && !stays_open
        });
        let named =
            |(producer_id, first)| UnprovenTransaction { producer_id, offsets: first..lost.start };
        unproven.map(named).collect()
    }
}
