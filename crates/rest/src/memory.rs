//! The memory of all bodies, records and responses. A request does not wait for it, because it can hold some already.

use std::sync::Arc;

use bytes::Bytes;
use chronik_client::ConsumedRecord;
use prometheus_client::metrics::gauge::Gauge;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::{
    body,
    error::{ApiError, Result, code},
};

/// The bytes of each request that are not counted, so that large requests do not exclude usual ones.
const UNRESERVED_BYTES: usize = 16 << 10;

/// `memory.http.bytes`.
#[derive(Clone)]
pub(crate) struct Memory {
    free: Arc<Semaphore>,
    capacity: usize,
    used: Gauge,
}

/// The memory of one request. It is free again when this is dropped.
pub(crate) struct Reservation {
    memory: Memory,
    bytes: usize,
    permit: Option<OwnedSemaphorePermit>,
}

impl Memory {
    pub fn new(capacity: usize, used: Gauge) -> Self {
        let capacity = capacity.min(u32::MAX as usize);
        Self { free: Arc::new(Semaphore::new(capacity)), capacity, used }
    }

    pub fn reservation(&self) -> Reservation {
        Reservation { memory: self.clone(), bytes: 0, permit: None }
    }
}

impl Reservation {
    /// A request that needs more than all memory gets all of it, so that each record can be read.
    pub fn grow(&mut self, bytes: usize) -> Result<()> {
        if bytes == 0 {
            return Ok(());
        }
        self.bytes = self.bytes.saturating_add(bytes);
        let wanted = self.bytes.saturating_sub(UNRESERVED_BYTES).min(self.memory.capacity);
        let missing = wanted.saturating_sub(self.held());
        if missing == 0 {
            return Ok(());
        }

        let acquired = Arc::clone(&self.memory.free).try_acquire_many_owned(missing as u32);
        let permit = acquired.map_err(|_| {
            ApiError::new(code::BUSY, "Other requests use all of memory.http.bytes; try again.")
        })?;
        self.memory.used.inc_by(missing as i64);
        self.hold(permit);
        Ok(())
    }

    /// For the JSON of a record whose copies are reserved. With the names of its schema, it can be far larger than those.
    pub fn grow_for_text(&mut self, consumed: &ConsumedRecord, text_bytes: usize) -> Result<()> {
        self.grow(text_bytes.saturating_sub(consumed.memory_bytes() * body::COPIES))
    }

    pub fn absorb(&mut self, mut other: Self) {
        self.bytes = self.bytes.saturating_add(other.bytes);
        if let Some(permit) = other.permit.take() {
            self.hold(permit);
        }
    }

    /// The bytes of a response, which keep their part of the reservation until they are sent.
    pub fn attach(mut self, bytes: Vec<u8>) -> Bytes {
        let surplus = self.held().saturating_sub(bytes.capacity());
        if let Some(freed) = self.permit.as_mut().and_then(|permit| permit.split(surplus)) {
            self.memory.used.dec_by(freed.num_permits() as i64);
        }
        Bytes::from_owner(Reserved { bytes, _reservation: self })
    }

    fn hold(&mut self, permit: OwnedSemaphorePermit) {
        match &mut self.permit {
            Some(held) => held.merge(permit),
            None => self.permit = Some(permit),
        }
    }

    fn held(&self) -> usize {
        self.permit.as_ref().map_or(0, OwnedSemaphorePermit::num_permits)
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.memory.used.dec_by(self.held() as i64);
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
}
