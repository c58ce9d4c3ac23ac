//! Downloads for a store stream. They run ahead of the link, and at the same time.
//!
//! **Invariants**
//! - The link gets the messages in the order of the stream.
//! - The credit of the stream limits the downloaded bytes, because the link grants it again only after their append.

use std::sync::Arc;

use chronik_peer::StreamReceiver;
use chronik_replication::store::ObjectRange;
use chronik_replication::{DataHeader, ToFollower};
use chronik_types::BrokerId;
use tokio::sync::{mpsc, oneshot};

use crate::Core;
use crate::replication::follower::leader_stream::Incoming;
use crate::replication::store_route::ReplicationObjects;

/// The messages that can wait for the link. A leader sends about four in a second.
const MESSAGES_AHEAD_MAX: usize = 64;

/// The messages of a store stream, with their payloads.
pub(crate) struct Downloads {
    messages: mpsc::Receiver<oneshot::Receiver<Incoming>>,
    /// The oldest message, while the link waits for its download.
    first: Option<oneshot::Receiver<Incoming>>,
}

impl Downloads {
    /// Reads the stream in a task, until the result is dropped.
    pub fn start(
        core: &Arc<Core>,
        objects: Arc<dyn ReplicationObjects>,
        leader: BrokerId,
        mut receiver: StreamReceiver,
    ) -> Self {
        let (sender, messages) = mpsc::channel(MESSAGES_AHEAD_MAX);
        let source = Source { core: Arc::clone(core), objects, leader };
        core.spawn(async move {
            loop {
                let message = tokio::select! {
                    biased;
                    () = sender.closed() => return,
                    message = receiver.next() => message,
                };
                let Some(message) = message else { return };
                if sender.send(source.resolve(Incoming::of(&message))).await.is_err() {
                    return;
                }
            }
        });
        Self { messages, first: None }
    }

    /// Cancel-safe.
    pub async fn next(&mut self) -> Incoming {
        if self.first.is_none() {
            self.first = self.messages.recv().await;
        }
        let Some(first) = &mut self.first else { return Incoming::Closed };
        let mut incoming = first.await.unwrap_or(Incoming::Closed);
        self.first = None;

        // The layout of an object can put later records of a partition first.
        if let Incoming::Records(records) = &mut incoming {
            records.parts.make_contiguous().sort_by_key(|(part, _)| (part.tp, part.base_offset));
        }
        incoming
    }
}

/// The objects of one leader.
#[derive(Clone)]
struct Source {
    core: Arc<Core>,
    objects: Arc<dyn ReplicationObjects>,
    leader: BrokerId,
}

impl Source {
    /// Starts the download that a message needs. Other messages are complete at once.
    fn resolve(&self, incoming: Incoming) -> oneshot::Receiver<Incoming> {
        // A send fails only when the session has ended.
        let (sender, resolved) = oneshot::channel();
        match incoming {
            Incoming::Control(ToFollower::StoredData(data, range)) => {
                let source = self.clone();
                self.core.spawn(async move {
                    let _ = sender.send(source.download(data, range).await);
                });
            }
            complete => _ = sender.send(complete),
        }
        resolved
    }

    async fn download(&self, data: DataHeader, range: ObjectRange) -> Incoming {
        match self.objects.download(self.leader, range).await {
            Some(payload) => Incoming::records(data, payload),
            None => Incoming::Unavailable(data),
        }
    }
}
