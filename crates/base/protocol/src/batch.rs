//! Record batches: the unit in which records are produced, stored, replicated and fetched.
//!
//! A batch (magic 2) has a header of 61 bytes, followed by its records, which can be compressed. The
//! broker works on the encoded bytes: it reads the header, sets base offset and leader epoch in place,
//! and iterates over the records. It rebuilds a batch only if the records must change.
//!
//! | position | length | field | notes |
//! |---|---|---|---|
//! | 0 | 8 | base offset | not covered by the CRC |
//! | 8 | 4 | length of the rest | |
//! | 12 | 4 | partition leader epoch | not covered by the CRC |
//! | 16 | 1 | magic | 2 |
//! | 17 | 4 | CRC-32C of all bytes from position 21 | |
//! | 21 | 2 | attributes | [`Attributes`] |
//! | 23 | 4 | last offset delta | |
//! | 27 | 8 | base timestamp | the delete horizon, if the attribute is set |
//! | 35 | 8 | max timestamp | |
//! | 43 | 8 | producer id | |
//! | 51 | 2 | producer epoch | |
//! | 53 | 4 | base sequence | |
//! | 57 | 4 | record count | can be 0 after compaction |
//!
//! **Invariants**: no function of this module panics on malformed bytes, reads beyond the batch, or
//! allocates memory out of proportion to its length. Decompression always has a limit.
//!
//! **Not here**: validation of produced batches (`validate`), and the assignment of offsets (the log).

mod builder;
mod compacted;
mod control;
mod header;
mod lookup;
mod record;
mod records;
mod scan;

pub use builder::{BatchBuilder, BuildError};
pub use compacted::{
    RebuildError, placeholder, with_records, without_records, without_records_before,
};
pub use control::{
    ControlRecordType, EndTransactionMarker, TransactionResult, end_transaction_marker,
    leader_change,
};
pub use header::{
    Attributes, BatchError, BatchHeader, Batches, HEADER_BYTES, TimestampType, assign_base_offset,
    batches, verify_crc,
};
pub use lookup::{find_max_timestamp, find_timestamp};
pub use record::{Header, HeadersIter, RecordError, RecordRef};
pub use records::{BatchRecords, RecordsIter, records};

pub(crate) use record::read_record;
pub(crate) use scan::{RecordSource, ScannedRecord, SliceSource, StreamSource, scan_record};

#[cfg(test)]
pub(crate) mod tests;
