//! Admission control: reserves journal space and memory for appends, in order of arrival, before
//! offsets are assigned.
//!
//! **Invariants**
//! - A permit keeps its reservation until it is used or dropped, and returns the unused part. An
//!   append with a permit can only succeed or stop the broker.
//! - Requests of one class are served in order of arrival. Each class has a queue and a reserve:
//!   operations that free space must not wait for client data, and neither must replicated data,
//!   because in-sync sets would shrink.
//! - While a log blocks the journal, the metadata log has no limit. Each remedy needs a registered node or a
//!   change of the metadata.
//! - Memory is counted by allocation: a small batch in a large buffer counts as the buffer.
//!
//! **Not here:** the calls of [`Admission::grant_waiting`], in `completions` and `flush`.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use chronik_journal::{Journal, Reservation, ReserveError, WriteClass};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::error::{AdmitError, AppendError, StorageStopped};

/// Append capacity for the batches of one request. The unused part is returned on drop.
pub struct AppendPermit {
    reservation: Reservation,
    memory: MemoryReservation,
    /// Requested bytes: the minimum size of the buffer that contains the batches.
    requested_bytes: usize,
    left: usize,
    is_for_backlog: bool,
}

impl AppendPermit {
    /// The remaining bytes.
    #[must_use]
    pub fn bytes_left(&self) -> usize {
        self.left
    }

    /// States whether the next batches are old records, which a follower copies to catch up.
    pub fn set_for_backlog(&mut self, is_for_backlog: bool) {
        self.is_for_backlog = is_for_backlog;
    }

    pub(crate) fn is_for_backlog(&self) -> bool {
        self.is_for_backlog
    }

    /// The bytes for which the permit was granted.
    pub(crate) fn requested_bytes(&self) -> usize {
        self.requested_bytes
    }

    /// States that the batches are a part of a buffer of this size. The log then copies a small part, and counts the
    /// whole buffer for a large one.
    #[must_use]
    pub fn in_buffer(self, bytes: usize) -> Self {
        Self { requested_bytes: bytes.max(self.requested_bytes), ..self }
    }
}

/// A reservation of memory for unflushed batches. Returned on drop.
pub(crate) struct MemoryReservation {
    bytes: usize,
    admission: Arc<Admission>,
}

impl MemoryReservation {
    /// Changes the reservation to `bytes`.
    pub(crate) fn resize(&mut self, bytes: usize) {
        let mut state = self.admission.state.lock();
        state.used = state.used.saturating_sub(self.bytes).saturating_add(bytes);
        self.bytes = bytes;
    }

    /// Moves up to `bytes` into a separate reservation.
    fn split(&mut self, bytes: usize) -> Self {
        let part = bytes.min(self.bytes);
        self.bytes -= part;
        Self { bytes: part, admission: Arc::clone(&self.admission) }
    }

    /// Adds the reservation `other` to this one.
    pub(crate) fn merge(&mut self, mut other: Self) {
        self.bytes = self.bytes.saturating_add(std::mem::take(&mut other.bytes));
    }

    /// Returns up to `bytes`.
    pub(crate) fn release(&mut self, bytes: usize) {
        drop(self.split(bytes));
    }
}

impl Drop for MemoryReservation {
    fn drop(&mut self) {
        if self.bytes > 0 {
            let mut state = self.admission.state.lock();
            state.used = state.used.saturating_sub(self.bytes);
            drop(state);
        }
    }
}

struct QueuedRequest {
    class: WriteClass,
    bytes: usize,
    grant: oneshot::Sender<Result<AppendPermit, AdmitError>>,
}

#[derive(Default)]
struct AdmissionState {
    used: usize,
    stopped: bool,
    metadata: VecDeque<QueuedRequest>,
    internal: VecDeque<QueuedRequest>,
    replicas: VecDeque<QueuedRequest>,
    clients: VecDeque<QueuedRequest>,
    bulk: VecDeque<QueuedRequest>,
}

/// The queues in order of priority.
const QUEUES: [WriteClass; 5] = [
    WriteClass::Metadata,
    WriteClass::Internal,
    WriteClass::Replica,
    WriteClass::Client,
    WriteClass::Bulk,
];

impl AdmissionState {
    fn queue(&mut self, class: WriteClass) -> &mut VecDeque<QueuedRequest> {
        match class {
            WriteClass::Bulk => &mut self.bulk,
            WriteClass::Client => &mut self.clients,
            WriteClass::Replica => &mut self.replicas,
            WriteClass::Internal => &mut self.internal,
            WriteClass::Metadata => &mut self.metadata,
        }
    }
}

/// Admission control of a volume.
pub(crate) struct Admission {
    journal: Journal,
    bytes_max: AtomicUsize,
    /// Whether the last flush round has left a log that keeps the journal from reusing its files.
    is_journal_blocked: AtomicBool,
    state: Mutex<AdmissionState>,
}

/// The immediate result of a request for append capacity.
pub(crate) enum AdmissionOutcome {
    /// Granted at once.
    Granted(AppendPermit),
    /// Queued; the receiver gets the result.
    Queued(oneshot::Receiver<Result<AppendPermit, AdmitError>>),
}

impl Admission {
    pub(crate) fn new(journal: Journal, bytes_max: usize) -> Arc<Self> {
        Arc::new(Self {
            journal,
            bytes_max: bytes_max.into(),
            is_journal_blocked: AtomicBool::new(false),
            state: Mutex::default(),
        })
    }

    /// The limit of [`Admission::used`] for clients.
    pub(crate) fn bytes_max(&self) -> usize {
        self.bytes_max.load(Ordering::Relaxed)
    }

    pub(crate) fn set_bytes_max(&self, bytes: usize) {
        self.bytes_max.store(bytes, Ordering::Relaxed);
    }

    pub(crate) fn is_journal_blocked(&self) -> bool {
        self.is_journal_blocked.load(Ordering::Relaxed)
    }

    pub(crate) fn set_journal_blocked(&self, is_blocked: bool) {
        self.is_journal_blocked.store(is_blocked, Ordering::Relaxed);
    }

    /// Takes capacity for `bytes` from a permit. That of another volume is exchanged without a limit: the log has
    /// moved or was created after the permit was granted.
    pub(crate) fn take(
        self: &Arc<Self>,
        permit: &mut AppendPermit,
        bytes: usize,
    ) -> Result<(Reservation, MemoryReservation), AppendError> {
        let left = permit.left;
        permit.left =
            left.checked_sub(bytes).ok_or(AppendError::PermitTooSmall { left, needed: bytes })?;
        let (reservation, memory) = (permit.reservation.split(bytes), permit.memory.split(bytes));
        if Arc::ptr_eq(&memory.admission, self) {
            return Ok((reservation, memory));
        }
        let reservation = self.journal.reserve_for_reclaim(bytes).map_err(|_| StorageStopped)?;
        Ok((reservation, self.charge_recovered(bytes)))
    }

    /// Charges memory without a limit, for batches that recovery has loaded.
    pub(crate) fn charge_recovered(self: &Arc<Self>, bytes: usize) -> MemoryReservation {
        let mut memory = MemoryReservation { bytes: 0, admission: Arc::clone(self) };
        memory.resize(bytes);
        memory
    }

    /// Memory of unflushed batches and unused permits.
    pub(crate) fn used(&self) -> usize {
        self.state.lock().used
    }

    /// Whether requests are waiting.
    pub(crate) fn is_contended(&self) -> bool {
        let mut state = self.state.lock();
        QUEUES.iter().any(|class| !state.queue(*class).is_empty())
    }

    /// Whether requests are waiting that have not given way to others (`append::backpressure`).
    pub(crate) fn is_exhausted(&self) -> bool {
        let mut state = self.state.lock();
        QUEUES.iter().any(|class| *class != WriteClass::Bulk && !state.queue(*class).is_empty())
    }

    /// Grants a permit or queues the request.
    pub(crate) fn request(
        self: &Arc<Self>,
        class: WriteClass,
        bytes: usize,
    ) -> Result<AdmissionOutcome, AdmitError> {
        self.journal.check_free_space(class);
        let mut state = self.state.lock();
        if let Some(permit) = self.grant_if_first(&mut state, class, bytes)? {
            return Ok(AdmissionOutcome::Granted(permit));
        }
        let (grant, granted) = oneshot::channel();
        state.queue(class).push_back(QueuedRequest { class, bytes, grant });
        Ok(AdmissionOutcome::Queued(granted))
    }

    /// Grants a permit if there is capacity and no request is waiting.
    pub(crate) fn request_now(
        self: &Arc<Self>,
        class: WriteClass,
        bytes: usize,
    ) -> Option<AppendPermit> {
        self.journal.check_free_space(class);
        self.grant_if_first(&mut self.state.lock(), class, bytes).ok().flatten()
    }

    fn grant_if_first(
        self: &Arc<Self>,
        state: &mut AdmissionState,
        class: WriteClass,
        bytes: usize,
    ) -> Result<Option<AppendPermit>, AdmitError> {
        if state.stopped {
            return Err(StorageStopped.into());
        }
        let queue = state.queue(class);
        // Requests that timed out must not delay others.
        while queue.front().is_some_and(|waiter| waiter.grant.is_closed()) {
            queue.pop_front();
        }
        if queue.is_empty() { self.grant(state, class, bytes) } else { Ok(None) }
    }

    /// Admits waiting requests that fit. Called when journal space or memory has been freed.
    pub(crate) fn grant_waiting(self: &Arc<Self>) {
        let mut results = Vec::new();
        {
            let mut state = self.state.lock();
            for queue in QUEUES {
                while let Some((grant, result)) = self.next_result(&mut state, queue) {
                    results.push((grant, result));
                }
            }
        }
        // Sent without the lock: if the receiver was dropped, the permit is dropped here, which
        // takes the lock.
        for (grant, result) in results {
            drop(grant.send(result));
        }
    }

    /// Fails all waiting and later requests.
    pub(crate) fn stop(&self) {
        let waiting: Vec<QueuedRequest> = {
            let mut state = self.state.lock();
            state.stopped = true;
            QUEUES.into_iter().flat_map(|queue| std::mem::take(state.queue(queue))).collect()
        };
        for waiter in waiting {
            drop(waiter.grant.send(Err(StorageStopped.into())));
        }
    }

    #[expect(clippy::type_complexity, reason = "a result and its receiver")]
    fn next_result(
        self: &Arc<Self>,
        state: &mut AdmissionState,
        queue: WriteClass,
    ) -> Option<(oneshot::Sender<Result<AppendPermit, AdmitError>>, Result<AppendPermit, AdmitError>)>
    {
        loop {
            let front = state.queue(queue).front()?;
            let (class, bytes) = (front.class, front.bytes);
            let result = if front.grant.is_closed() {
                None
            } else {
                // A request that does not fit delays those behind it, which preserves the order.
                Some(self.grant(state, class, bytes).transpose()?)
            };
            let waiter = state.queue(queue).pop_front()?;
            if let Some(result) = result {
                return Some((waiter.grant, result));
            }
        }
    }

    /// Grants a permit; `None` if there is currently not enough capacity.
    fn grant(
        self: &Arc<Self>,
        state: &mut AdmissionState,
        class: WriteClass,
        bytes: usize,
    ) -> Result<Option<AppendPermit>, AdmitError> {
        // Flushes stop at a quarter of the limit, so a request of any size is admitted from there on. The
        // metadata log and internal topics are limited only by the journal.
        let bytes_max = match class {
            WriteClass::Bulk if !state.clients.is_empty() => return Ok(None),
            WriteClass::Bulk => self.bytes_max() / 4 * 3,
            WriteClass::Client => self.bytes_max(),
            WriteClass::Replica => self.bytes_max().saturating_add(self.bytes_max() / 4),
            WriteClass::Metadata | WriteClass::Internal => usize::MAX,
        };
        if state.used.saturating_add(bytes) > bytes_max && state.used > self.bytes_max() / 4 {
            return Ok(None);
        }

        // Waiting cannot help in a blocked journal, and the quorum stops its node after a refused append.
        let is_unlimited = class == WriteClass::Metadata && self.is_journal_blocked();
        let reserved = if is_unlimited {
            self.journal.reserve_for_reclaim(bytes)
        } else {
            self.journal.try_reserve_without_io(class, bytes)
        };
        let reservation = match reserved {
            Ok(reservation) => reservation,
            Err(ReserveError::JournalFull) => return Ok(None),
            Err(ReserveError::DiskFull) => return Err(AdmitError::DiskFull),
            Err(ReserveError::TooLarge) => return Err(AdmitError::TooLarge { bytes }),
            Err(ReserveError::Stopped) => return Err(StorageStopped.into()),
        };
        state.used = state.used.saturating_add(bytes);
        let memory = MemoryReservation { bytes, admission: Arc::clone(self) };
        Ok(Some(AppendPermit {
            reservation,
            memory,
            requested_bytes: bytes,
            left: bytes,
            is_for_backlog: false,
        }))
    }
}
