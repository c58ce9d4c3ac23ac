//! Receiving end of one stream from a leader. It reserves append capacity for each data message.
//!
//! **Invariants**
//! - While a data message waits for append capacity, no other message is read from its stream. So the
//!   window limits the memory of waiting messages. The other streams and acknowledgements continue.
//! - [`LeaderStream::next`] is cancel-safe: the stream keeps a message that waits for capacity.

use std::collections::VecDeque;
use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use chronik_log::ReplicaPermits;
use chronik_peer::{Message, StreamReceiver};
use chronik_replication::{CreditWindow, DataHeader, DecodeError, PartitionData, ToFollower};
use chronik_types::Monotonic;

use crate::Core;
use crate::replication::codec::from_leader;
use crate::replication::follower::downloads::Downloads;
use crate::replication::follower::link_inbox::take_front;

/// A wait for append capacity of this length is a sign that the broker does not keep up.
const LONG_WAIT: Duration = Duration::from_secs(1);
/// A larger message is appended in steps of this size, between which the link serves its other streams.
const APPEND_BYTES_MAX: u64 = 1 << 20;

/// Reads the messages of one stream from a leader, and reserves append capacity for their data.
pub(crate) struct LeaderStream {
    source: MessageSource,
    pub window: CreditWindow,
    /// The most bytes in one append, unless its first part is larger.
    append_bytes_max: u64,
    /// The rest of the current data message.
    rest: MessageRecords,
    waiting: Option<WaitingData>,
}

/// Where the messages of a stream come from.
pub(crate) enum MessageSource {
    Connection(StreamReceiver),
    Store(Downloads),
}

/// The next message of a stream, or its end.
pub(crate) enum Incoming {
    Records(MessageRecords),
    /// Records that could not be downloaded.
    Unavailable(DataHeader),
    /// Any other message.
    Control(ToFollower),
    Closed,
    Malformed(DecodeError),
}

/// The parts of a data message, each with its batches.
#[derive(Default)]
pub(crate) struct MessageRecords {
    pub parts: VecDeque<(PartitionData, Bytes)>,
    /// The size of the buffer that all batches share.
    buffer_bytes: usize,
}

impl Incoming {
    pub fn of(message: &Message) -> Self {
        match from_leader(message) {
            Ok(ToFollower::Data(data)) => Self::records(data, message.body()),
            Ok(control) => Self::Control(control),
            Err(error) => Self::Malformed(error),
        }
    }

    pub fn records(data: DataHeader, payload: Bytes) -> Self {
        let buffer_bytes = payload.len();
        match data.split(payload) {
            Ok(parts) => Self::Records(MessageRecords { parts: parts.into(), buffer_bytes }),
            Err(error) => Self::Malformed(error),
        }
    }
}

impl MessageRecords {
    /// Removes the first part, and further ones up to `bytes_max` in all.
    fn take(&mut self, bytes_max: u64) -> Vec<(PartitionData, Bytes)> {
        let sums = self.parts.iter().scan(0, |sum: &mut u64, (part, _)| {
            *sum += u64::from(part.bytes);
            Some(*sum)
        });
        let count = sums.take_while(|sum| *sum <= bytes_max).count();
        take_front(&mut self.parts, count.max(1)).into()
    }
}

type Admission = Pin<Box<dyn Future<Output = ReplicaPermits> + Send>>;

/// Records that wait for append capacity.
struct WaitingData {
    parts: Vec<(PartitionData, Bytes)>,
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

/// What the link processes next.
pub(crate) enum Received {
    /// Records, with the permits to append them.
    Data {
        parts: Vec<(PartitionData, Bytes)>,
        permits: ReplicaPermits,
    },
    /// Records that could not be downloaded.
    Unavailable(DataHeader),
    /// Any other message.
    Control(ToFollower),
    Closed,
    Malformed(DecodeError),
}

impl LeaderStream {
    /// A stream that may have `window` bytes in flight. The journal accepts `journal_bytes_max` in one append.
    pub fn new(source: MessageSource, window: u64, journal_bytes_max: u64) -> Self {
        Self {
            source,
            window: CreditWindow::new(window),
            append_bytes_max: journal_bytes_max.min(APPEND_BYTES_MAX),
            rest: MessageRecords::default(),
            waiting: None,
        }
    }

    pub async fn next(&mut self, core: &Core) -> Received {
        if self.waiting.is_none() {
            if self.rest.parts.is_empty() {
                self.rest = match self.next_message().await {
                    Incoming::Records(records) => records,
                    Incoming::Unavailable(data) => return Received::Unavailable(data),
                    Incoming::Control(control) => return Received::Control(control),
                    Incoming::Closed => return Received::Closed,
                    Incoming::Malformed(error) => return Received::Malformed(error),
                };
            }

            let parts = self.rest.take(self.append_bytes_max);
            let sizes: Vec<_> =
                parts.iter().map(|(part, batches)| (part.tp, batches.len())).collect();
            let admission = core.storage.admit_replicas(sizes.into_iter(), self.rest.buffer_bytes);
            self.waiting =
                Some(WaitingData { parts, admission: Box::pin(admission), since: core.now() });
        }

        let Some(waiting) = &mut self.waiting else { return Received::Closed };
        let permits = waiting.admitted(core).await;
        match self.waiting.take() {
            Some(WaitingData { parts, .. }) => Received::Data { parts, permits },
            None => Received::Closed,
        }
    }

    async fn next_message(&mut self) -> Incoming {
        match &mut self.source {
            MessageSource::Connection(receiver) => {
                receiver.next().await.map_or(Incoming::Closed, |message| Incoming::of(&message))
            }
            MessageSource::Store(downloads) => downloads.next().await,
        }
    }
}
