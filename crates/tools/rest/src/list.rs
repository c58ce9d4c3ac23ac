//! The records of a read or a poll, as a JSON array of limited size.

use std::time::Duration;

use axum::{
    http::header::CONTENT_TYPE,
    response::{IntoResponse as _, Response},
};
use chronik_client::ConsumedRecord;

use crate::{Proxy, body, error::Result, memory::Reservation, shown::View};

/// The time to wait for a record.
pub(crate) const WAIT: Duration = Duration::from_secs(1);
/// Balancers close a request that is silent for a minute.
const WAIT_MAX: Duration = Duration::from_secs(30);
const RESPONSE_BYTES: usize = 1 << 20;

/// The time that a request names in milliseconds, within its limit. Confluent's clients send -1 for the default.
pub(crate) fn wait_of(timeout_ms: Option<i64>, default: Duration) -> Duration {
    let timeout_ms = timeout_ms.and_then(|ms| u64::try_from(ms).ok());
    timeout_ms.map_or(default, Duration::from_millis).min(WAIT_MAX)
}

/// It has at least one record whatever its size, and ends before a value that does not have the format.
pub(crate) struct List {
    view: View,
    text: Vec<u8>,
    records: usize,
    /// The size of its keys and values.
    payload_bytes: usize,
    bytes_max: usize,
    has_ended: bool,
    reservation: Reservation,
}

impl List {
    /// A negative limit means the default.
    pub fn new(proxy: &Proxy, view: View, bytes_max: Option<i64>) -> Self {
        let bytes_max = bytes_max.and_then(|bytes| usize::try_from(bytes).ok());
        Self {
            view,
            text: vec![b'['],
            records: 0,
            payload_bytes: 0,
            bytes_max: bytes_max.unwrap_or(RESPONSE_BYTES).min(body::BYTES_MAX),
            has_ended: false,
            reservation: proxy.memory.reservation(),
        }
    }

    pub fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    pub fn is_empty(&self) -> bool {
        self.records == 0
    }

    /// Whether it has a record, and this many bytes of keys and values unless it takes no more.
    pub fn has_enough(&self, payload_bytes: usize) -> bool {
        self.has_ended || (!self.is_empty() && self.payload_bytes >= payload_bytes)
    }

    /// Takes over the memory of a fetch, before its records are added.
    pub fn absorb(&mut self, reservation: Reservation) {
        self.reservation.absorb(reservation);
    }

    /// Returns the offset of the first record that it does not take.
    pub async fn extend(&mut self, records: &[ConsumedRecord]) -> Result<Option<i64>> {
        for consumed in records {
            let is_taken = !self.has_ended
                && match self.push(consumed).await {
                    Ok(is_taken) => is_taken,
                    Err(error) if self.is_empty() => return Err(error),
                    Err(_) => false,
                };
            if !is_taken {
                self.has_ended = true;
                return Ok(Some(consumed.offset));
            }
        }
        Ok(None)
    }

    async fn push(&mut self, consumed: &ConsumedRecord) -> Result<bool> {
        let shown = self.view.show(consumed).await?;
        let length = body::json_length(&shown);
        if !self.is_empty() && self.text.len() + length + b",]".len() > self.bytes_max {
            return Ok(false);
        }
        self.reservation.grow_for_text(consumed, length)?;

        self.text.extend((!self.is_empty()).then_some(b','));
        body::append_json(&mut self.text, &shown, length);
        self.records += 1;
        let contents = [&consumed.record.key, &consumed.record.value].into_iter().flatten();
        self.payload_bytes += contents.map(bytes::Bytes::len).sum::<usize>();
        Ok(true)
    }

    pub fn into_response(mut self, proxy: &Proxy) -> Response {
        proxy.metrics.records_read.inc_by(self.records as u64);
        self.text.push(b']');
        ([(CONTENT_TYPE, self.view.format.media_type())], self.reservation.attach(self.text))
            .into_response()
    }
}
