//! Sender of the share state: joins the operations for one broker into messages.
//!
//! **Invariants**
//! - An operation waits for no timer. It shares its message with those that arrive before the message is sent.
//! - A queue that is not empty has a task that sends it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use chronik_coordinator::share_state::{Operation, Outcome, StateRequest};
use chronik_core::control::kind;
use chronik_types::{BrokerId, ErrorCode};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::Coordinators;

/// The messages that a broker gets at a time. With only one, each write would also wait for the sync of the previous.
const MESSAGES_MAX: usize = 16;
/// A message is complete at either limit.
const OPERATIONS_MAX: usize = 500;
const BYTES_MAX: usize = 1 << 20;
/// The largest encoding of a range or of a leader epoch.
const ENTRY_BYTES: usize = 32;

type Response = Result<Outcome, ErrorCode>;

/// The operations that wait to be sent, in one queue for each broker.
#[derive(Default)]
pub(crate) struct StateSender {
    queues: Mutex<BTreeMap<BrokerId, Queue>>,
    /// Locked while this broker asks the controller for `__share_group_state`.
    pub(super) topic_creation: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct Queue {
    waiting: VecDeque<(StateRequest, oneshot::Sender<Response>)>,
    /// The number of running [`deliver`] tasks.
    tasks: usize,
    /// Whether a task has been started that will take the waiting operations at once.
    is_starting: bool,
}

impl StateSender {
    /// Sends an operation to `node`, which can be this broker. The receiver fails if there is no response.
    pub(super) fn send(
        runtime: &Arc<Coordinators>,
        node: BrokerId,
        request: StateRequest,
    ) -> oneshot::Receiver<Response> {
        let (sender, receiver) = oneshot::channel();
        let mut queues = runtime.share_state_sender.queues.lock();
        let queue = queues.entry(node).or_default();
        queue.waiting.push_back((request, sender));

        if !queue.is_starting && queue.tasks < MESSAGES_MAX {
            queue.is_starting = true;
            queue.tasks += 1;
            drop(queues);
            tokio::spawn(deliver(Arc::clone(runtime), node));
        }
        receiver
    }

    /// The operations of the next message. Without any, the calling task must end.
    fn take(&self, node: BrokerId) -> Option<(Vec<StateRequest>, Vec<oneshot::Sender<Response>>)> {
        let mut queues = self.queues.lock();
        let queue = queues.get_mut(&node)?;
        queue.is_starting = false;

        let mut requests = Vec::new();
        let mut senders = Vec::new();
        let mut bytes = 0;
        while requests.len() < OPERATIONS_MAX
            && bytes < BYTES_MAX
            && let Some((request, sender)) = queue.waiting.pop_front()
        {
            if !sender.is_closed() {
                bytes += variable_bytes(&request);
                requests.push(request);
                senders.push(sender);
            }
        }

        if requests.is_empty() {
            debug_assert!(queue.waiting.is_empty(), "a task ends only when its queue is empty");
            queue.tasks -= 1;
            return None;
        }
        Some((requests, senders))
    }
}

fn variable_bytes(request: &StateRequest) -> usize {
    let entries = match &request.operation {
        Operation::Open(open) => open.epoch_starts.len(),
        Operation::Write(write) => write.change.ranges.len(),
        Operation::Describe | Operation::Replace(_) => 0,
    };
    request.key.group.len() + entries * ENTRY_BYTES
}

/// Sends messages to `node` until its queue is empty.
async fn deliver(runtime: Arc<Coordinators>, node: BrokerId) {
    while let Some((requests, senders)) = runtime.share_state_sender.take(node) {
        let responses = match node == runtime.core.options.node_id {
            true => runtime.share_state.execute(&runtime, &requests).await,
            false => {
                let request = (kind::SHARE_STATE, &requests);
                let deadline = runtime.core.after(super::TIMEOUT);
                runtime
                    .core
                    .ask(node, request, kind::SHARE_STATE_RESULTS, deadline)
                    .await
                    .unwrap_or_default()
            }
        };

        for (sender, response) in senders.into_iter().zip(responses) {
            // Fails if the operation has timed out.
            let _ = sender.send(response);
        }
    }
}
