//! Call queue to one node on one channel, shared by the callers and the task of the connection.
//!
//! ```text
//!  call ─► queued ──taken──► being written ──► written ─► response
//!            │ └◄─nothing written─┘ │            │
//!        connection           partially       connection
//!        failed: NotSent      written:        lost: Unknown
//!                             NotSent
//! ```
//!
//! **Invariants**
//! - Ids are ascending in the queue and on the connection. So a pending call with an id below the
//!   first queued one was taken by the connection's task.
//! - A frame is outside the queue only during a write, or after some of its bytes were written. A
//!   peer processes only complete frames, so it has not processed a call that is queued, or that
//!   was partially written to a lost connection.
//! - All queued calls are encoded for the protocol version of the queue.
//!
//! **Not here:** the connection (`call_client`); connecting (`dialer`).

use std::{
    collections::{BTreeMap, VecDeque},
    task::{Context, Waker},
};

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::{
    CallError, Message, Options, VERSIONS,
    frame::{EncodedFrame, FrameType, MessageTooLarge},
};

type CallResult = Result<Message, CallError>;

/// Queue and pending responses of the calls to one node on one channel.
#[derive(Debug)]
pub(crate) struct CallQueue {
    state: Mutex<CallQueueState>,
    /// Notified when the queue has capacity again.
    capacity_freed: Notify,
    queue_bytes_max: usize,
    frame_bytes_max: usize,
}

#[derive(Debug, Default)]
struct CallQueueState {
    queue: VecDeque<QueuedCall>,
    queue_bytes: usize,
    /// All calls without a response, queued or not.
    pending: BTreeMap<u64, oneshot::Sender<CallResult>>,
    last_id: u64,
    /// The protocol version of the last connection; the newest one before the first connection.
    version: u32,
    /// Why the last connection attempt failed; `None` after a success.
    failure: Option<CallError>,
    /// Wakes the connection's task when it is idle.
    task: Option<Waker>,
    task_started: bool,
    closed: bool,
}

/// A call whose frame is not written.
#[derive(Debug)]
pub(crate) struct QueuedCall {
    pub id: u64,
    pub frame: EncodedFrame,
}

/// Why a call cannot be queued.
#[derive(Debug)]
pub(crate) enum EnqueueError {
    /// The queue is full; contains the message.
    Full(Message),
    MessageTooLarge(MessageTooLarge),
    OtherVersion,
    Closed,
}

/// Status of the queue for the connection's task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QueueStatus {
    HasCalls,
    Empty,
    Closed,
}

impl CallQueue {
    pub(crate) fn new(options: &Options) -> Self {
        Self {
            state: Mutex::new(CallQueueState { version: VERSIONS.max, ..Default::default() }),
            capacity_freed: Notify::new(),
            queue_bytes_max: options.send_queue_bytes_max,
            frame_bytes_max: options.frame_bytes_max,
        }
    }

    /// Returns true on the first call; the caller must then start the connection's task.
    pub(crate) fn start_task(&self) -> bool {
        !std::mem::replace(&mut self.state.lock().task_started, true)
    }

    /// The protocol version for which calls must be encoded.
    pub(crate) fn version(&self) -> u32 {
        self.state.lock().version
    }

    /// Queues a call, once there is capacity.
    pub(crate) async fn enqueue(&self, request: Message) -> Result<PendingCall<'_>, CallError> {
        let mut request = request;
        loop {
            let capacity_freed = self.capacity_freed.notified();
            match self.try_enqueue(request) {
                Ok(call) => return Ok(call),
                Err(EnqueueError::Full(returned)) => request = returned,
                Err(EnqueueError::MessageTooLarge(error)) => {
                    return Err(CallError::NotSent(error.to_string()));
                }
                Err(EnqueueError::OtherVersion) => return Err(other_version()),
                Err(EnqueueError::Closed) => return Err(node_removed()),
            }
            capacity_freed.await;
        }
    }

    fn try_enqueue(&self, request: Message) -> Result<PendingCall<'_>, EnqueueError> {
        let mut state = self.state.lock();
        if state.closed {
            return Err(EnqueueError::Closed);
        }
        if request.version != state.version {
            return Err(EnqueueError::OtherVersion);
        }
        let bytes = request.bytes();
        if !state.queue.is_empty() && state.queue_bytes.saturating_add(bytes) > self.queue_bytes_max
        {
            return Err(EnqueueError::Full(request));
        }
        let id = state.last_id + 1;
        let frame = EncodedFrame::new(FrameType::Request, id, &request, self.frame_bytes_max)
            .map_err(EnqueueError::MessageTooLarge)?;
        state.last_id = id;
        state.queue_bytes += frame.bytes();
        state.queue.push_back(QueuedCall { id, frame });
        let (sender, response) = oneshot::channel();
        state.pending.insert(id, sender);
        let task = state.task.take();
        drop(state);
        if let Some(task) = task {
            task.wake();
        }
        Ok(PendingCall { queue: self, id, response, done: false })
    }

    /// Passes queued calls to `write` until their size reaches `bytes`. `cx` is woken when the
    /// status changes.
    pub(crate) fn take(
        &self,
        cx: &Context<'_>,
        bytes: usize,
        write: impl FnMut(QueuedCall),
    ) -> QueueStatus {
        let mut write = write;
        let mut state = self.state.lock();
        register_task(&mut state.task, cx);
        let mut taken = 0;
        while taken < bytes
            && let Some(queued) = state.queue.pop_front()
        {
            taken += queued.frame.bytes();
            write(queued);
        }
        state.queue_bytes -= taken;
        let status = state.status();
        drop(state);
        if taken > 0 {
            self.capacity_freed.notify_waiters();
        }
        status
    }

    /// Puts an unwritten call back at the front of the queue. Calls are put back in reverse order.
    pub(crate) fn put_back(&self, queued: QueuedCall) {
        let mut state = self.state.lock();
        // The caller may have cancelled the call meanwhile.
        if state.pending.contains_key(&queued.id) {
            state.queue_bytes += queued.frame.bytes();
            state.queue.push_front(queued);
        }
    }

    /// The current status; `cx` is woken when it changes.
    pub(crate) fn status(&self, cx: &Context<'_>) -> QueueStatus {
        let mut state = self.state.lock();
        register_task(&mut state.task, cx);
        state.status()
    }

    /// Passes a response to the caller, unless it has cancelled the call.
    pub(crate) fn complete(&self, id: u64, response: Message) {
        let sender = self.state.lock().pending.remove(&id);
        if let Some(sender) = sender {
            let _ = sender.send(Ok(response));
        }
    }

    /// Fails the calls above `last_taken`, which the peer will not process.
    pub(crate) fn reject_above(&self, last_taken: u64) {
        let error = CallError::NotSent("the peer is shutting down".to_owned());
        self.fail(|id, first_queued| id > last_taken && id < first_queued, &error);
    }

    /// Fails the calls that were on a lost connection; `partially_written` was written only in
    /// part.
    pub(crate) fn connection_lost(&self, partially_written: Option<u64>, reason: &str) {
        let text = format!("disconnected: {reason}");
        let not_sent = CallError::NotSent(text.clone());
        self.fail(|id, _| Some(id) == partially_written, &not_sent);
        self.fail(|id, first_queued| id < first_queued, &CallError::Unknown(text));
    }

    /// Fails all calls after a failed connection attempt.
    pub(crate) fn connection_failed(&self, error: CallError) {
        self.fail(|_, _| true, &error);
        self.state.lock().failure = Some(error);
    }

    /// Records a successful connection attempt. Fails the calls that are encoded for another version.
    pub(crate) fn connected(&self, version: u32) {
        let mut state = self.state.lock();
        state.failure = None;
        if std::mem::replace(&mut state.version, version) != version {
            let last_id = state.last_id;
            drop(state);
            self.fail(|id, _| id <= last_id, &other_version());
        }
    }

    /// Number of queued calls.
    #[cfg(test)]
    pub(crate) fn queued(&self) -> usize {
        self.state.lock().queue.len()
    }

    /// Rejects further calls and ends the connection's task.
    pub(crate) fn close(&self) {
        let mut state = self.state.lock();
        state.closed = true;
        let task = state.task.take();
        drop(state);
        if let Some(task) = task {
            task.wake();
        }
        self.capacity_freed.notify_waiters();
        self.fail(|id, first_queued| id >= first_queued, &node_removed());
    }

    /// Fails the calls for which `matches` holds, given their id and the first queued id.
    fn fail(&self, matches: impl Fn(u64, u64) -> bool, error: &CallError) {
        let mut state = self.state.lock();
        let first_queued = state.queue.front().map_or(u64::MAX, |queued| queued.id);
        let failed: Vec<_> =
            state.pending.extract_if(.., |id, _| matches(*id, first_queued)).collect();
        let CallQueueState { queue, queue_bytes, pending, .. } = &mut *state;
        queue.retain(|queued| pending.contains_key(&queued.id));
        *queue_bytes = queue.iter().map(|queued| queued.frame.bytes()).sum();
        drop(state);
        self.capacity_freed.notify_waiters();
        for (_, sender) in failed {
            let _ = sender.send(Err(error.clone()));
        }
    }

    /// Cancels a call. Returns true only if it was not sent.
    fn cancel(&self, id: u64) -> bool {
        let mut state = self.state.lock();
        state.pending.remove(&id);
        let Ok(index) = state.queue.binary_search_by_key(&id, |queued| queued.id) else {
            return false;
        };
        if let Some(queued) = state.queue.remove(index) {
            state.queue_bytes -= queued.frame.bytes();
        }
        drop(state);
        self.capacity_freed.notify_waiters();
        true
    }
}

impl CallQueueState {
    fn status(&self) -> QueueStatus {
        match (self.closed, self.queue.is_empty()) {
            (true, _) => QueueStatus::Closed,
            (false, true) => QueueStatus::Empty,
            (false, false) => QueueStatus::HasCalls,
        }
    }
}

fn register_task(task: &mut Option<Waker>, cx: &Context<'_>) {
    match task {
        Some(task) => task.clone_from(cx.waker()),
        None => *task = Some(cx.waker().clone()),
    }
}

fn other_version() -> CallError {
    CallError::NotSent("the node has another protocol version".to_owned())
}

fn node_removed() -> CallError {
    CallError::NotSent(
        "the node was removed from the cluster or this node is shutting down".to_owned(),
    )
}

/// A call that waits for its response; dropping it cancels the call.
#[derive(Debug)]
pub(crate) struct PendingCall<'l> {
    queue: &'l CallQueue,
    id: u64,
    response: oneshot::Receiver<CallResult>,
    /// The queue has no more state for this call.
    done: bool,
}

impl PendingCall<'_> {
    /// Waits for the response.
    pub(crate) async fn response(&mut self) -> CallResult {
        let response = (&mut self.response).await;
        self.done = true;
        match response {
            Ok(response) => response,
            Err(_) => Err(CallError::Unknown("this node is shutting down".to_owned())),
        }
    }

    /// Cancels the call at its deadline and returns its outcome.
    pub(crate) fn timed_out(mut self) -> CallError {
        self.done = true;
        if !self.queue.cancel(self.id) {
            return CallError::Unknown("timed out waiting for the response".to_owned());
        }
        match &self.queue.state.lock().failure {
            Some(failure) => {
                CallError::NotSent(format!("timed out; last connection attempt: {failure}"))
            }
            None => CallError::NotSent("timed out before the request could be sent".to_owned()),
        }
    }
}

impl Drop for PendingCall<'_> {
    fn drop(&mut self) {
        if !self.done {
            self.queue.cancel(self.id);
        }
    }
}
