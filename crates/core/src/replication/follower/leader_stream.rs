//! Receiving end of one stream from a leader. It reserves append capacity for each data message.
//!
//! **Invariants**
//! - While a data message waits for append capacity, no other message is read from its stream. So the
//!   window limits the memory of waiting messages. The other stream and acknowledgements continue.
//! - [`LeaderStream::next`] is cancel-safe: the stream keeps a message that waits for capacity.

use std::future::Future;
use std::pin::Pin;

use bytes::Bytes;
use chronik_log::{ReplicaPermits, Storage};
use chronik_peer::StreamReceiver;
use chronik_replication::{CreditWindow, DataHeader, DecodeError, ToFollower};

use crate::replication::codec::from_leader;

/// See the module.
pub(crate) struct LeaderStream {
    receiver: StreamReceiver,
    pub window: CreditWindow,
    waiting: Option<WaitingData>,
}

type Admission = Pin<Box<dyn Future<Output = ReplicaPermits> + Send>>;

/// A data message that waits for append capacity.
struct WaitingData {
    data: DataHeader,
    body: Bytes,
    admission: Admission,
}

/// A received message, or the end of the stream.
pub(crate) enum Received {
    /// Records, with the permits to append them.
    Data {
        data: DataHeader,
        body: Bytes,
        permits: ReplicaPermits,
    },
    /// Any other message.
    Control(ToFollower),
    Closed,
    Malformed(DecodeError),
}

impl LeaderStream {
    /// A stream that may have `window` bytes in flight.
    pub fn new(receiver: StreamReceiver, window: u64) -> Self {
        Self { receiver, window: CreditWindow::new(window), waiting: None }
    }

    pub async fn next(&mut self, storage: &Storage) -> Received {
        if self.waiting.is_none() {
            let Some(message) = self.receiver.next().await else { return Received::Closed };
            let data = match from_leader(&message) {
                Ok(ToFollower::Data(data)) => data,
                Ok(control) => return Received::Control(control),
                Err(error) => return Received::Malformed(error),
            };
            let body = message.body();
            let parts: Vec<_> =
                data.parts.iter().map(|part| (part.tp, part.bytes as usize)).collect();
            let admission = Box::pin(storage.admit_replicas(parts.into_iter(), body.len()));
            self.waiting = Some(WaitingData { data, body, admission });
        }
        let Some(waiting) = &mut self.waiting else { return Received::Closed };
        let permits = waiting.admission.as_mut().await;
        match self.waiting.take() {
            Some(WaitingData { data, body, .. }) => Received::Data { data, body, permits },
            None => Received::Closed,
        }
    }
}
