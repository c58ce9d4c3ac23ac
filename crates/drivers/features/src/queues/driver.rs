//! Driver of one share partition: its state machine, and the requests that wait for it.
//!
//! **Invariants**
//! - All changes of the state machine pass [`ShareDriver::update`], which wakes the waiting fetches, the writer and the
//!   timer as necessary.
//! - No record is acquired before the load has fenced earlier leaders, or while a check of the state epoch is due.

use std::sync::{Arc, Weak};
use std::time::Duration;

use chronik_config_keys::OffsetReset;
use chronik_coordinator::share_state::{SharePartitionKey, StateChange};
use chronik_core::error::RequestError;
use chronik_core::partition::Partition;
use chronik_core::partition::latch::Latch;
use chronik_share::{
    AcknowledgeError, Acknowledgements, ReceiptHolder, Settlement, ShareConfig, SharePartition,
    Summary,
};
use chronik_types::{ErrorCode, Monotonic, Offset};
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::queues::Queues;
use crate::queues::acquire::ReadBatches;
use crate::queues::dead_letters::LetterFailure;
use crate::queues::jobs::decoding::{DecodedRecords, LargeJobs};
use crate::queues::report::SharePartitionReport;

/// The time for which batches that were read wait for other fetches. They use the memory budget of all consumers.
const KEEP_BATCHES: Duration = Duration::from_secs(1);
/// Workers with receipts have no session whose start would show a reset of the group. They cause a check after this time,
/// which is shorter than the absence that a reset needs (`jobs::workers`).
const RECEIPT_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// One share partition on its leader, shared by the requests of the members and by its task.
pub struct ShareDriver {
    pub key: SharePartitionKey,
    pub partition: Arc<Partition>,
    /// The default of `share.auto.offset.reset` for the client whose fetch has started this driver.
    pub(super) default_reset: OffsetReset,
    /// The batches after the last acquired one. The lock is the right to select records, and ends with its request.
    pub(super) batches: tokio::sync::Mutex<ReadBatches>,
    /// The next jobs of a large batch. They are dropped together with [`Self::batches`].
    pub(super) decoded: Mutex<Option<Arc<DecodedRecords>>>,
    pub(super) large_jobs: Mutex<LargeJobs>,
    pub(super) write_due: Notify,
    pub timer_changed: Notify,
    pub(super) dead_letters_due: Notify,
    pub(super) dead_letter_error: Mutex<Option<LetterFailure>>,
    state: Mutex<DriverState>,
}

struct DriverState {
    phase: DriverPhase,
    /// The fetches that wait for a lower next offset, or for another phase.
    waiters: Vec<Weak<Latch>>,
    /// The acknowledgements that wait for the next write.
    unwritten: Vec<WriteWaiter>,
    check: EpochCheck,
    /// The time at which a worker with receipts has last caused a check; `None` if none has read this partition.
    receipts_checked: Option<Monotonic>,
    /// The time at which such a worker has last asked for jobs.
    last_receive: Option<Monotonic>,
    /// The time at which the timer wakes.
    timer: Monotonic,
    last_fetch: Monotonic,
    /// The time at which [`ShareDriver::batches`] are dropped.
    batches_until: Option<Monotonic>,
    /// The number of records that were rejected or had no attempt left, since the load.
    dead: u64,
}

enum DriverPhase {
    Loading,
    /// With the settings of the last change.
    Active(SharePartition, ShareConfig),
    /// With the error for fetches; `None` if they can load the share partition again.
    Ended(Option<ErrorCode>),
}

/// The confirmation by the state store that the state was not reset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EpochCheck {
    Done,
    Due,
    InFlight,
}

type WriteWaiter = oneshot::Sender<Result<(), ErrorCode>>;

/// A write that has begun.
pub(super) struct WriteInFlight(Vec<WriteWaiter>);

/// An acknowledgement whose write is not complete.
pub struct PendingWrite(oneshot::Receiver<Result<(), ErrorCode>>);

/// The outcome of a settlement.
pub struct Settled {
    /// In the order of the records.
    pub results: Vec<Result<(), AcknowledgeError>>,
    /// The write on which the successful ones depend.
    pub write: Option<PendingWrite>,
}

impl PendingWrite {
    pub async fn result(self) -> Result<(), ErrorCode> {
        self.0.await.unwrap_or(Err(ErrorCode::NotLeaderOrFollower))
    }
}

/// What a fetch can do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readiness {
    /// Acquire records from this offset on, if there are any.
    At(Offset),
    /// Wait, because the state is not loaded or the window is full.
    Blocked,
    /// Fail with this error, because the driver has ended. With `None`, load the share partition again.
    Ended(Option<ErrorCode>),
}

impl DriverState {
    fn readiness(&self) -> Readiness {
        match &self.phase {
            DriverPhase::Active(share, config) if self.check == EpochCheck::Done => {
                share.next_offset(config).map_or(Readiness::Blocked, Readiness::At)
            }
            DriverPhase::Loading | DriverPhase::Active(..) => Readiness::Blocked,
            DriverPhase::Ended(error) => Readiness::Ended(*error),
        }
    }

    fn awaits_state(&self) -> bool {
        matches!(self.phase, DriverPhase::Loading) || self.check != EpochCheck::Done
    }

    /// The time at which the timer has work.
    fn next_timer(&self) -> Option<Monotonic> {
        let DriverPhase::Active(share, _) = &self.phase else { return None };
        share.next_deadline().into_iter().chain(self.batches_until).min()
    }

    /// A wait for the write that has the changes so far.
    fn next_write(&mut self) -> PendingWrite {
        let (sender, receiver) = oneshot::channel();
        self.unwritten.push(sender);
        PendingWrite(receiver)
    }

    /// Calls the state machine, if it is loaded.
    fn call<T>(
        &mut self,
        config: &ShareConfig,
        call: impl FnOnce(&mut SharePartition) -> T,
    ) -> Option<T> {
        let DriverPhase::Active(share, last_config) = &mut self.phase else { return None };
        *last_config = *config;
        Some(call(share))
    }
}

impl ShareDriver {
    pub(super) fn new(
        key: SharePartitionKey,
        partition: Arc<Partition>,
        default_reset: OffsetReset,
        now: Monotonic,
    ) -> Self {
        let state = DriverState {
            phase: DriverPhase::Loading,
            waiters: Vec::new(),
            unwritten: Vec::new(),
            check: EpochCheck::Done,
            receipts_checked: None,
            last_receive: None,
            timer: now,
            last_fetch: now,
            batches_until: None,
            dead: 0,
        };
        Self {
            key,
            partition,
            default_reset,
            batches: tokio::sync::Mutex::default(),
            decoded: Mutex::default(),
            large_jobs: Mutex::default(),
            write_due: Notify::new(),
            timer_changed: Notify::new(),
            dead_letters_due: Notify::new(),
            dead_letter_error: Mutex::default(),
            state: Mutex::new(state),
        }
    }

    /// What a fetch can do now. `latch` is counted down when it can do more, except for new records in the log.
    pub fn watch(&self, queues: &Queues, config: &ShareConfig, latch: &Arc<Latch>) -> Readiness {
        let mut state = self.state.lock();
        state.last_fetch = queues.coordinators.clock.now();
        // The empty call stores the current settings, on which the readiness depends.
        state.call(config, |_| ());

        // Fetches that have ended are removed only when the list would have to grow.
        if state.waiters.len() == state.waiters.capacity() {
            state.waiters.retain(|waiter| waiter.strong_count() > 0);
        }
        state.waiters.push(Arc::downgrade(latch));
        state.readiness()
    }

    /// Precedes [`Self::watch`] for a worker with receipts.
    pub fn serve_receipts(&self, queues: &Queues, config: &ShareConfig) {
        self.change(queues, |state, now| {
            state.call(config, SharePartition::serve_receipts);
            state.last_receive = Some(now);

            let interval = queues.core.options.scaled(RECEIPT_CHECK_INTERVAL);
            let is_recent = |checked: Monotonic| now.since(checked) < interval;
            if !state.receipts_checked.is_some_and(is_recent) {
                state.receipts_checked = Some(now);
                state.check = EpochCheck::Due;
                self.write_due.notify_one();
            }
        });
    }

    /// Whether a worker with receipts has a lock, or has asked for jobs `within` this time.
    pub(super) fn has_workers(&self, now: Monotonic, within: Duration) -> bool {
        let Some(last_receive) = self.state.lock().last_receive else { return false };
        now.since(last_receive) < within || self.read(SharePartition::receipt_locks) > Some(0)
    }

    /// The numbers of the records from this offset on, if the state is loaded.
    pub(super) fn summary_from(&self, first: Offset) -> Option<Summary> {
        let DriverPhase::Active(share, config) = &self.state.lock().phase else { return None };
        Some(share.summary_from(first, config))
    }

    /// Whether acquisitions wait for the state store.
    pub fn awaits_state(&self) -> bool {
        self.state.lock().awaits_state()
    }

    pub fn readiness(&self) -> Readiness {
        self.state.lock().readiness()
    }

    /// Applies acknowledgements. Their result is final if no write is returned.
    ///
    /// # Errors
    /// If the member does not own the records.
    pub fn acknowledge(
        &self,
        queues: &Queues,
        member: &str,
        acknowledgements: &Acknowledgements<'_>,
        config: &ShareConfig,
    ) -> Result<Option<PendingWrite>, RequestError> {
        self.change(queues, |state, now| {
            let result = state
                .call(config, |share| share.acknowledge(member, acknowledgements, now, config));
            let result = result.ok_or(ErrorCode::InvalidRecordState)?;
            let needs_write = result.map_err(|e| RequestError::with_message(e.code, e.message))?;
            if !needs_write {
                return Ok(None);
            }
            Ok(Some(state.next_write()))
        })
    }

    /// Settles records, if the state is loaded.
    pub fn settle(
        &self,
        queues: &Queues,
        config: &ShareConfig,
        records: &[(ReceiptHolder, Offset)],
        settlement: &Settlement,
    ) -> Option<Settled> {
        self.change(queues, |state, now| {
            let results: Vec<_> = state.call(config, |share| {
                let settle =
                    |(holder, offset): &_| share.settle(holder, *offset, settlement, now, config);
                records.iter().map(settle).collect()
            })?;
            let needs_write = settlement.needs_write() && results.iter().any(Result::is_ok);
            Some(Settled { results, write: needs_write.then(|| state.next_write()) })
        })
    }

    /// Changes the state machine, if it is loaded. The second argument of `call` is the time.
    pub fn update<T>(
        &self,
        queues: &Queues,
        config: &ShareConfig,
        call: impl FnOnce(&mut SharePartition, Monotonic) -> T,
    ) -> Option<T> {
        self.change(queues, |state, now| state.call(config, |share| call(share, now)))
    }

    /// Reads the state machine, if it is loaded.
    pub(super) fn read<T>(&self, read: impl FnOnce(&SharePartition) -> T) -> Option<T> {
        match &self.state.lock().phase {
            DriverPhase::Active(share, _) => Some(read(share)),
            DriverPhase::Loading | DriverPhase::Ended(_) => None,
        }
    }

    /// Changes the state under its lock, and wakes the fetches, the timer and the writer if they have new
    /// work.
    fn change<T>(
        &self,
        queues: &Queues,
        change: impl FnOnce(&mut DriverState, Monotonic) -> T,
    ) -> T {
        let mut state = self.state.lock();
        let before = state.readiness();
        let awaited_state = state.awaits_state();
        let result = change(&mut state, queues.coordinators.clock.now());

        let wakes_fetches = match (before, state.readiness()) {
            (Readiness::At(before), Readiness::At(after)) => after < before,
            // A request for jobs waits for the state store, but not for room in the window.
            (_, Readiness::Blocked) => awaited_state && !state.awaits_state(),
            _ => true,
        };
        let woken = if wakes_fetches { std::mem::take(&mut state.waiters) } else { Vec::new() };

        if state.next_timer().is_some_and(|next| next < state.timer) {
            self.timer_changed.notify_one();
        }
        if let DriverPhase::Active(share, _) = &mut state.phase {
            if share.has_unwritten() {
                self.write_due.notify_one();
            }
            let counts = share.take_counts();
            state.dead += counts.rejected + counts.out_of_attempts;
            queues.count(&counts);
        }

        drop(state);
        woken.iter().filter_map(Weak::upgrade).for_each(|latch| latch.count_down());
        result
    }

    /// Stops acquisitions until the state store has confirmed that the state was not reset.
    pub(super) fn request_check(&self) {
        self.state.lock().check = EpochCheck::Due;
        self.write_due.notify_one();
    }

    /// Ends the load.
    pub(super) fn activate(&self, queues: &Queues, share: SharePartition, config: ShareConfig) {
        self.change(queues, |state, _| {
            if matches!(state.phase, DriverPhase::Loading) {
                state.phase = DriverPhase::Active(share, config);
            }
        });
        self.dead_letters_due.notify_one();
    }

    /// Notes that [`Self::batches`] can have new batches.
    pub(super) fn keep_batches(&self, queues: &Queues) {
        self.change(queues, |state, now| state.batches_until = Some(now.after(KEEP_BATCHES)));
    }

    /// The next write, if there are changes or a check is due.
    pub(super) fn begin_write(&self) -> Option<(StateChange, WriteInFlight)> {
        let state = &mut *self.state.lock();
        let DriverPhase::Active(share, _) = &mut state.phase else { return None };
        debug_assert_ne!(state.check, EpochCheck::InFlight, "at most one write is in flight");

        let change = if share.has_unwritten() {
            share.begin_write()
        } else if state.check == EpochCheck::Due {
            // The state store checks the epoch of an empty write, too.
            StateChange::default()
        } else {
            return None;
        };

        if state.check == EpochCheck::Due {
            state.check = EpochCheck::InFlight;
        }
        Some((change, WriteInFlight(std::mem::take(&mut state.unwritten))))
    }

    pub(super) fn end_write(
        &self,
        queues: &Queues,
        write: WriteInFlight,
        result: Result<(), ErrorCode>,
    ) {
        self.change(queues, |state, _| {
            let DriverPhase::Active(share, _) = &mut state.phase else { return };
            share.end_write(result.is_ok());
            if share.dead_letters().next().is_some() {
                self.dead_letters_due.notify_one();
            }
            if state.check == EpochCheck::InFlight {
                state.check = if result.is_ok() { EpochCheck::Done } else { EpochCheck::Due };
            }
        });

        for waiter in write.0 {
            let _ = waiter.send(result);
        }
    }

    /// Does the work of the timer. Returns the time until it has more; `None` if the driver has ended, because it had
    /// neither sessions nor a fetch in `idle_after`.
    pub fn on_timer(
        &self,
        queues: &Queues,
        config: &ShareConfig,
        idle_after: Duration,
    ) -> Option<Duration> {
        let has_sessions = queues.sessions.lock().has_group(&self.key.group);
        self.change(queues, |state, now| {
            state.call(config, |share| share.expire(now, config));

            if state.batches_until.is_some_and(|until| until <= now) {
                match self.batches.try_lock() {
                    Ok(mut batches) => {
                        batches.clear();
                        *self.decoded.lock() = None;
                        state.batches_until = None;
                    }
                    // A fetch is using them.
                    Err(_) => state.batches_until = Some(now.after(KEEP_BATCHES)),
                }
            }

            if now.since(state.last_fetch) >= idle_after && !has_sessions {
                if state.call(config, |share| share.can_unload(config)).unwrap_or(true) {
                    state.phase = DriverPhase::Ended(None);
                }
                // A driver that cannot be unloaded still ends if the check finds its group deleted.
                state.check = EpochCheck::Due;
                self.write_due.notify_one();
            }

            let idle = now.after(idle_after);
            state.timer = state.next_timer().map_or(idle, |next| next.min(idle));
            match state.phase {
                DriverPhase::Ended(_) => None,
                DriverPhase::Loading | DriverPhase::Active(..) => Some(state.timer.since(now)),
            }
        })
    }

    /// Wakes all waiting requests. Acknowledgements that are not written fail.
    pub(super) fn end(&self, queues: &Queues, error: Option<ErrorCode>) {
        self.change(queues, |state, _| {
            state.phase = DriverPhase::Ended(error);
            state.unwritten.clear();
        });
    }

    pub(super) fn report(&self) -> Option<SharePartitionReport> {
        let dead_letter_error =
            self.dead_letter_error.lock().as_ref().map(|failure| failure.text.clone());
        let state = self.state.lock();
        let DriverPhase::Active(share, config) = &state.phase else { return None };
        let group = Arc::clone(&self.key.group);
        let tp = self.key.tp;
        let records = share.summary(config);
        let dead = state.dead;
        Some(SharePartitionReport { group, tp, records, dead, dead_letter_error })
    }
}
