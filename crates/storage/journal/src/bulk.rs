//! The budget of a volume for bulk writes, which keeps their queue in the broker and not in the disk.
//!
//! *Light* writes are the appends of all classes of topics except [`WriteClass::Bulk`](crate::WriteClass::Bulk). *Bulk*
//! writes are the appends of that class, and all that is written to segments. A disk serves writes in their order, so
//! a light write waits for all bulk bytes that the disk has been given.
//!
//! **Invariants**
//! - Without recent light writes, or with the budget turned off, a bulk write waits only for a [`BulkHold`].
//! - Writers take turns of one piece, in the order of their requests, so none is starved.
//!
//! **Not here:** which appends are bulk (`chronik-log`), the rate (`pace`), its measurement (`meter`).

mod limit;
mod meter;
mod pace;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use chronik_env::Clock;
use chronik_types::Monotonic;
use parking_lot::{Condvar, Mutex};

use self::meter::Activity;
use self::pace::BulkPace;

/// The pieces that all writers together give to a shared disk before they wait for a sync.
const UNSYNCED_PIECES: usize = 5;
/// The interval at which a writer that cannot block checks whether a hold has ended.
const HOLD_CHECK_INTERVAL: Duration = Duration::from_millis(5);

/// Paces the bulk writes of one volume, so that light writes do not queue behind them on the disk.
pub struct BulkBudget {
    clock: Arc<dyn Clock>,
    state: Mutex<BudgetState>,
    hold_ended: Condvar,
}

#[derive(Default)]
struct BudgetState {
    pace: BulkPace,
    writers: usize,
    /// The writers that are not idle.
    busy_writers: usize,
    /// The writers with [`Activity::Waiting`].
    waiting_writers: usize,
    holds: usize,
}

impl BudgetState {
    /// Changes the activity of one writer.
    fn set_activity(&mut self, now: Monotonic, own: &mut Activity, new: Activity) {
        let old = std::mem::replace(own, new);
        self.busy_writers += usize::from(new != Activity::Idle);
        self.busy_writers -= usize::from(old != Activity::Idle);
        self.waiting_writers += usize::from(new == Activity::Waiting);
        self.waiting_writers -= usize::from(old == Activity::Waiting);

        let most_active = match (self.busy_writers, self.waiting_writers) {
            (0, _) => Activity::Idle,
            (_, 0) => Activity::Syncing,
            _ => Activity::Waiting,
        };
        self.pace.set_activity(now, most_active);
    }
}

impl BulkBudget {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Arc<Self> {
        Arc::new(Self { clock, state: Mutex::default(), hold_ended: Condvar::new() })
    }

    /// Turns all limits on or off, except for holds. Without them, the volume never counts as shared.
    pub fn set_enabled(&self, is_enabled: bool) {
        self.state.lock().pace.is_disabled = !is_enabled;
    }

    /// Whether bulk writes give way, because the volume has had light writes in the last seconds.
    pub fn is_shared(&self) -> bool {
        self.state.lock().pace.is_shared(self.clock.monotonic())
    }

    /// Whether bulk writes have delayed light ones, so that their rate is limited now.
    pub fn is_paced(&self) -> bool {
        self.state.lock().pace.rate(self.clock.monotonic()).is_some()
    }

    /// The size of a piece, which follows the rate and the sync time of the disk.
    pub fn piece_bytes(&self) -> usize {
        self.state.lock().pace.piece_bytes(self.clock.monotonic())
    }

    /// Whether the disk is slow and the cluster continues without it. Its light writes are then slow in any case, and it
    /// must keep up to take over after a failure. So bulk writes have no pace, and larger pieces.
    pub fn set_excluded(&self, is_excluded: bool) {
        self.state.lock().pace.is_excluded = is_excluded;
    }

    /// See [`Self::set_excluded`].
    pub fn is_excluded(&self) -> bool {
        self.state.lock().pace.is_excluded
    }

    /// All bulk bytes since the start.
    pub fn written(&self) -> u64 {
        self.state.lock().pace.written()
    }

    /// Adds a writer, for as long as the result exists.
    pub fn writer(self: &Arc<Self>) -> BulkWriter {
        self.state.lock().writers += 1;
        BulkWriter {
            budget: Arc::clone(self),
            turn: Monotonic::default(),
            reserved: 0,
            activity: Activity::Idle,
        }
    }

    /// Counts bytes that were written without a turn. Returns the time until the turn that they would have got.
    pub fn charge(&self, bytes: usize) -> Duration {
        let now = self.clock.monotonic();
        let pace = &mut self.state.lock().pace;
        pace.on_bulk_write(now, bytes);
        pace.reserve(now, bytes).since(now)
    }

    /// Stops all writers for as long as the result exists, so that the disk can be measured without them.
    pub fn hold(self: &Arc<Self>) -> BulkHold {
        self.state.lock().holds += 1;
        BulkHold(Arc::clone(self))
    }

    pub(crate) fn on_group(&self, time: Duration, has_light: bool) {
        let now = self.clock.monotonic();
        let pace = &mut self.state.lock().pace;
        pace.on_group(now, time);
        if has_light {
            pace.on_light_write(now, time);
        }
    }
}

/// See [`BulkBudget::hold`].
#[must_use]
pub struct BulkHold(Arc<BulkBudget>);

impl Drop for BulkHold {
    fn drop(&mut self) {
        self.0.state.lock().holds -= 1;
        self.0.hold_ended.notify_all();
    }
}

/// What a writer may give to a shared disk now.
#[derive(Clone, Copy, Debug)]
pub struct BulkLimit {
    /// The bytes until its next turn; more than zero.
    pub bytes: usize,
    /// With this many bytes that are not synced, it must wait for the disk.
    pub unsynced_bytes: usize,
}

/// One source of bulk bytes. It asks for its turn, writes, and reports the bytes.
pub struct BulkWriter {
    budget: Arc<BulkBudget>,
    turn: Monotonic,
    /// The bytes that it may write from `turn` on.
    reserved: usize,
    activity: Activity,
}

impl BulkWriter {
    /// The limit of the next write, which is `None` if the disk is not shared; or else the time until the turn.
    /// The turn is long enough for `whole_bytes`, which the writer cannot split.
    pub(crate) fn try_turn(&mut self, whole_bytes: usize) -> Result<Option<BulkLimit>, Duration> {
        let now = self.budget.clock.monotonic();
        let mut state = self.budget.state.lock();
        state.set_activity(now, &mut self.activity, Activity::Waiting);
        if state.holds > 0 {
            return Err(HOLD_CHECK_INTERVAL);
        }
        if !state.pace.is_shared(now) {
            return Ok(None);
        }

        let piece = state.pace.piece_bytes(now);
        if self.reserved < whole_bytes.max(1) {
            let bytes = piece.max(whole_bytes);
            self.turn = state.pace.reserve(now, bytes - self.reserved);
            self.reserved = bytes;
        }
        let turn = self.turn.max(state.pace.pause_end());
        if now < turn {
            return Err(turn.since(now));
        }

        let unsynced_bytes = piece * (UNSYNCED_PIECES / state.writers).max(1);
        Ok(Some(BulkLimit { bytes: self.reserved.min(piece), unsynced_bytes }))
    }

    /// Blocks until the next turn. Returns the limit of the next write, which is `None` if the disk is not shared.
    pub fn wait_for_turn(&mut self) -> Option<BulkLimit> {
        loop {
            match self.try_turn(1) {
                Ok(limit) => return limit,
                // The time of a simulation stands still while its only thread waits.
                Err(_) if cfg!(chronik_sim) => return None,
                Err(wait) => {
                    self.budget.hold_ended.wait_for(&mut self.budget.state.lock(), wait);
                }
            }
        }
    }

    /// Reports a write. Bytes beyond the limit postpone the next turns.
    pub fn wrote(&mut self, bytes: usize) {
        let now = self.budget.clock.monotonic();
        let pace = &mut self.budget.state.lock().pace;
        pace.on_bulk_write(now, bytes);
        pace.reserve(now, bytes.saturating_sub(self.reserved));
        self.reserved = self.reserved.saturating_sub(bytes);
    }

    /// Reports that no bytes are left to write. Otherwise the writer counts as held back by the disk.
    pub fn caught_up(&mut self) {
        self.lower_activity(Activity::Syncing);
    }

    /// Reports that all its bytes are also synced.
    pub(crate) fn rest(&mut self) {
        self.lower_activity(Activity::Idle);
    }

    fn lower_activity(&mut self, activity: Activity) {
        if activity < self.activity {
            let now = self.budget.clock.monotonic();
            self.budget.state.lock().set_activity(now, &mut self.activity, activity);
        }
    }
}

impl Drop for BulkWriter {
    fn drop(&mut self) {
        self.rest();
        let mut state = self.budget.state.lock();
        state.writers -= 1;
        state.pace.release(self.budget.clock.monotonic(), self.reserved);
    }
}
