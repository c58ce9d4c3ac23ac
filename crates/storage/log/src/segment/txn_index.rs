//! Transaction index (`.txnindex`): aborted transactions whose marker is in the segment.
//!
//! Entries of 34 bytes, big-endian: version 0 (i16), producer ID, first offset, last offset, last
//! stable offset (i64 each). Ordered by last offset.

use std::ops::Range;

use chronik_types::{Offset, ProducerId};
use siphasher::sip::SipHasher13;

use crate::producers::transactions::AbortedTransaction;

/// Bytes of an entry.
pub(crate) const ENTRY_BYTES: usize = 34;

const VERSION: i16 = 0;

pub(crate) fn encode(transaction: &AbortedTransaction) -> [u8; ENTRY_BYTES] {
    let mut bytes = [0; ENTRY_BYTES];
    let (version, fields) = bytes.split_at_mut(2);
    version.copy_from_slice(&VERSION.to_be_bytes());
    let values = [
        transaction.producer_id.0,
        transaction.first_offset.0,
        transaction.last_offset.0,
        transaction.last_stable_offset.0,
    ];
    for (field, value) in fields.as_chunks_mut::<8>().0.iter_mut().zip(values) {
        *field = value.to_be_bytes();
    }
    bytes
}

pub(crate) fn encode_all(transactions: &[AbortedTransaction]) -> Vec<u8> {
    transactions.iter().flat_map(encode).collect()
}

/// The checksum of the entries of one segment with a marker at or above `from`. It is a sum, so that
/// entries can be added at both ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AbortedChecksum {
    pub(crate) from: Offset,
    sum: u64,
}

impl AbortedChecksum {
    pub(crate) fn of(from: Offset, transactions: &[AbortedTransaction]) -> Self {
        let mut checksum = Self { from, sum: 0 };
        checksum.add(transactions, from..Offset(i64::MAX));
        checksum
    }

    /// Adds those of `transactions`, which are in order, that end in `markers`.
    pub(crate) fn add(&mut self, transactions: &[AbortedTransaction], markers: Range<Offset>) {
        let first = transactions.partition_point(|entry| entry.last_offset < markers.start);
        let entries = transactions.iter().skip(first);
        for entry in entries.take_while(|entry| entry.last_offset < markers.end) {
            self.sum = self.sum.wrapping_add(SipHasher13::new().hash(&encode(entry)));
        }
        self.from = self.from.min(markers.start);
    }
}

/// The entries whose marker is in `[base, end)`, up to the first invalid one. Later entries come from
/// an aborted flush.
pub(crate) fn decode(bytes: &[u8], base: Offset, end: Offset) -> Vec<AbortedTransaction> {
    let mut transactions: Vec<AbortedTransaction> = Vec::new();
    for chunk in bytes.as_chunks::<ENTRY_BYTES>().0 {
        let Some((version, fields)) = chunk.split_first_chunk::<2>() else { break };
        let mut values = fields.as_chunks::<8>().0.iter().map(|field| i64::from_be_bytes(*field));
        let mut next = || values.next().unwrap_or(-1);
        let transaction = AbortedTransaction {
            producer_id: ProducerId(next()),
            first_offset: Offset(next()),
            last_offset: Offset(next()),
            last_stable_offset: Offset(next()),
        };
        let last = transaction.last_offset;
        let ascends = transactions.last().is_none_or(|before| last > before.last_offset);
        // A transaction has a record before its marker. Zeros from a lost write do not fulfil this.
        let begins_before = transaction.first_offset < last;
        let is_within = (base..end).contains(&last);
        if i16::from_be_bytes(*version) != VERSION || !ascends || !begins_before || !is_within {
            break;
        }
        transactions.push(transaction);
    }
    transactions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zeros_are_not_decoded_as_a_transaction() {
        assert_eq!(decode(&[0; 3 * ENTRY_BYTES], Offset(0), Offset(9)), []);
    }
}
