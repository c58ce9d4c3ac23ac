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
use chronik_journal::WriteClass;
use chronik_log::{AdmitError, AppendPermit, Storage};
use chronik_peer::StreamReceiver;
use chronik_replication::{CreditWindow, DataHeader, DecodeError, ToFollower};
use chronik_types::Monotonic;

use crate::replication::codec::from_leader;

/// See the module.
pub(crate) struct LeaderStream {
    receiver: StreamReceiver,
    pub window: CreditWindow,
    waiting: Option<WaitingData>,
}

type Admission = Pin<Box<dyn Future<Output = Result<AppendPermit, AdmitError>> + Send>>;

/// A data message that waits for append capacity.
struct WaitingData {
    data: DataHeader,
    body: Bytes,
    admission: Admission,
}

/// A received message, or the end of the stream.
pub(crate) enum Received {
    /// Records, with the permit to append them or the reason for its refusal.
    Data {
        data: DataHeader,
        body: Bytes,
        permit: Result<AppendPermit, AdmitError>,
    },
    /// Any other message.
    Control(ToFollower),
    Closed,
    Malformed(DecodeError),
}

/// No deadline: a follower that waits too long is removed from the in-sync set.
const NEVER: Monotonic = Monotonic(Duration::from_secs(u32::MAX as u64));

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
            if let Some(permit) = storage.try_admit(WriteClass::Replica, body.len()) {
                return Received::Data { data, body, permit: Ok(permit) };
            }
            let (storage, bytes) = (storage.clone(), body.len());
            let admission =
                Box::pin(async move { storage.admit(WriteClass::Replica, bytes, NEVER).await });
            self.waiting = Some(WaitingData { data, body, admission });
        }
        let Some(waiting) = &mut self.waiting else { return Received::Closed };
        let permit = waiting.admission.as_mut().await;
        match self.waiting.take() {
            Some(WaitingData { data, body, .. }) => Received::Data { data, body, permit },
            None => Received::Closed,
        }
    }
}
