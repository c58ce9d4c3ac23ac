//! The memory of all bodies, records and responses. A request does not wait for it, because it can hold some already.

use std::sync::Arc;

use bytes::Bytes;
use chronik_client::ConsumedRecord;
use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;
use tokio::sync::Notify;

use crate::{
    body,
    error::{ApiError, Result, code},
};

/// The bytes of each request that are not counted, so that large requests do not exclude usual ones.
const UNRESERVED_BYTES: usize = 16 << 10;

/// The size from which the error of [`body::COPIES`] for one record matters.
const LARGE_RECORD_BYTES: usize = 1 << 20;
/// A record, its value in JSON and the response are in memory at the same time, and Base64 is a third longer.
const LARGE_RECORD_COPIES: usize = 4;

/// The memory that a record of this size needs on its way into a response.
pub(crate) fn for_record(bytes: usize) -> usize {
    bytes * if bytes > LARGE_RECORD_BYTES { LARGE_RECORD_COPIES } else { body::COPIES }
}

/// `memory.http.bytes`.
#[derive(Clone)]
pub(crate) struct Memory {
    used: Arc<Mutex<Used>>,
    capacity: usize,
    gauge: Gauge,
    lack: Arc<Notify>,
    is_for_streams: bool,
}

#[derive(Default)]
struct Used {
    total: usize,
    by_streams: usize,
}

/// The memory of one request. It is free again when this is dropped.
pub(crate) struct Reservation {
    memory: Memory,
    /// What the request has asked for.
    bytes: usize,
    /// The part of that which is counted.
    held: usize,
}

impl Memory {
    pub fn new(capacity: usize, gauge: Gauge) -> Self {
        Self { used: Arc::default(), capacity, gauge, lack: Arc::default(), is_for_streams: false }
    }

    /// The half that all streams share. They keep their memory for as long as their clients are slow.
    pub fn for_streams(&self) -> Self {
        Self { is_for_streams: true, ..self.clone() }
    }

    pub fn reservation(&self) -> Reservation {
        Reservation { memory: self.clone(), bytes: 0, held: 0 }
    }

    /// Completes when a request is next refused because all memory is in use.
    pub async fn next_lack(&self) {
        self.lack.notified().await;
    }

    fn limit(&self) -> usize {
        if self.is_for_streams { self.capacity / 2 } else { self.capacity }
    }

    fn acquire(&self, bytes: usize) -> Result<()> {
        let mut used = self.used.lock();
        if used.total + bytes > self.capacity {
            self.lack.notify_waiters();
            let text = "Other requests use all of memory.http.bytes; try again.";
            return Err(ApiError::new(code::BUSY, text));
        }
        if self.is_for_streams {
            if used.by_streams + bytes > self.limit() {
                let text = "Other streams use their half of memory.http.bytes; try again.";
                return Err(ApiError::new(code::BUSY, text));
            }
            used.by_streams += bytes;
        }

        used.total += bytes;
        self.gauge.set(used.total as i64);
        Ok(())
    }

    fn release(&self, bytes: usize) {
        let mut used = self.used.lock();
        if self.is_for_streams {
            used.by_streams -= bytes;
        }
        used.total -= bytes;
        self.gauge.set(used.total as i64);
    }
}

impl Reservation {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// A request that needs more than all memory gets all of it, so that each record can be read.
    pub fn grow(&mut self, bytes: usize) -> Result<()> {
        let total = self.bytes.saturating_add(bytes);
        let wanted = total.saturating_sub(UNRESERVED_BYTES).min(self.memory.limit());
        if bytes > 0 && wanted > self.held {
            self.memory.acquire(wanted - self.held)?;
            self.held = wanted;
        }
        self.bytes = total;
        Ok(())
    }

    /// As [`Self::grow`], up to a total.
    pub fn grow_to(&mut self, total: usize) -> Result<()> {
        self.grow(total.saturating_sub(self.bytes))
    }

    /// For the JSON of a record whose copies are reserved. With the names of its schema, it can be far larger than those.
    pub fn grow_for_text(&mut self, consumed: &ConsumedRecord, text_bytes: usize) -> Result<()> {
        self.grow(text_bytes.saturating_sub(for_record(consumed.memory_bytes())))
    }

    /// Both must be from the same [`Memory`].
    pub fn absorb(&mut self, mut other: Self) {
        debug_assert_eq!(self.memory.is_for_streams, other.memory.is_for_streams);
        self.bytes = self.bytes.saturating_add(other.bytes);
        self.held += std::mem::take(&mut other.held);
    }

    /// The bytes of a response, which keep their part of the reservation until they are sent.
    pub fn attach(mut self, bytes: Vec<u8>) -> Bytes {
        let surplus = self.held.saturating_sub(bytes.capacity());
        self.memory.release(surplus);
        self.held -= surplus;
        Bytes::from_owner(Reserved { bytes, _reservation: self })
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.memory.release(self.held);
    }
}

struct Reserved {
    bytes: Vec<u8>,
    _reservation: Reservation,
}

impl AsRef<[u8]> for Reserved {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_holds_its_memory_and_small_requests_need_none() {
        let used = Gauge::default();
        let memory = Memory::new(1 << 20, used.clone());
        let mut large = memory.reservation();
        large.grow(5 << 20).unwrap();
        let response = large.attach(vec![0; 2 << 20]);
        assert_eq!(used.get(), 1 << 20);

        let mut other = memory.reservation();
        other.grow(UNRESERVED_BYTES).unwrap();
        assert_eq!(other.grow(1).unwrap_err().error_code, code::BUSY);

        drop(response);
        assert_eq!(used.get(), 0);
        other.grow(1).unwrap();
    }

    #[test]
    fn streams_leave_half_of_the_memory_to_other_requests() {
        let memory = Memory::new(1 << 20, Gauge::default());
        let mut stream = memory.for_streams().reservation();
        stream.grow(5 << 20).unwrap();

        let mut second_stream = memory.for_streams().reservation();
        assert!(second_stream.grow(UNRESERVED_BYTES + 1).is_err());
        memory.reservation().grow(512 << 10).unwrap();

        drop(stream);
        second_stream.grow(512 << 10).unwrap();
    }
}
