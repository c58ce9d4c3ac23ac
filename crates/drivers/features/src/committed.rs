//! The batches of a read that a `read_committed` consumer keeps.

use bytes::Bytes;
use chronik_log::{AbortedTransaction, FetchedBatches};
use chronik_protocol::batch::{BatchHeader, batches};
use chronik_types::ErrorCode;

/// The batches of a read, except markers and the batches of aborted transactions.
pub(crate) fn committed(fetched: &FetchedBatches) -> Result<Vec<Bytes>, ErrorCode> {
    let mut kept = Vec::new();
    for chunk in &fetched.chunks {
        for batch in batches(chunk) {
            let (header, bytes) = batch.map_err(|_| ErrorCode::CorruptMessage)?;
            if !header.attributes.is_control() && !is_aborted(&header, &fetched.aborted) {
                kept.push(chunk.slice_ref(bytes));
            }
        }
    }
    Ok(kept)
}

fn is_aborted(header: &BatchHeader, aborted: &[AbortedTransaction]) -> bool {
    let contains = |transaction: &AbortedTransaction| {
        transaction.producer_id == header.producer_id
            && (transaction.first_offset..transaction.last_offset).contains(&header.base_offset)
    };
    header.attributes.is_transactional() && aborted.iter().any(contains)
}
