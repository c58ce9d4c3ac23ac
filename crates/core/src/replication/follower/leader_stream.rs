//! Receiving end of one stream from a leader. It reserves append capacity for each data message.
//!
//! **Invariants**
//! - While a data message waits for append capacity, no other message is read from its stream. So the
//!   window limits the memory of waiting messages. The other stream and acknowledgements continue.
//! - [`LeaderStream::next`] is cancel-safe: the stream keeps a message that waits for capacity.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use chronik_log::ReplicaPermits;
use chronik_peer::StreamReceiver;
use chronik_replication::{CreditWindow, DataHeader, DecodeError, ToFollower};
use chronik_types::Monotonic;

use crate::Core;
use crate::replication::codec::from_leader;

/// A wait for append capacity of this length is a sign that the broker does not keep up.
const LONG_WAIT: Duration = Duration::from_secs(1);

/// Reads the messages of one stream from a leader, and reserves append capacity for their data.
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
    since: Monotonic,
}

impl WaitingData {
    /// Waits for the capacity. No records arrive meanwhile, so only this wait can show that the broker is behind.
    async fn admitted(&mut self, core: &Core) -> ReplicaPermits {
        loop {
            let now = core.now();
            if now.since(self.since) >= LONG_WAIT {
                core.replication.links.note_behind(now);
            }
            if let Ok(permits) = tokio::time::timeout(LONG_WAIT, self.admission.as_mut()).await {
                return permits;
            }
        }
    }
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

    pub async fn next(&mut self, core: &Core) -> Received {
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
            let admission = Box::pin(core.storage.admit_replicas(parts.into_iter(), body.len()));
            self.waiting = Some(WaitingData { data, body, admission, since: core.now() });
        }
        let Some(waiting) = &mut self.waiting else { return Received::Closed };
        let permits = waiting.admitted(core).await;
        match self.waiting.take() {
            Some(WaitingData { data, body, .. }) => Received::Data { data, body, permits },
            None => Received::Closed,
        }
    }
}
