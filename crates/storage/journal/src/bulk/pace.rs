//! The rate and the piece size of bulk writes, derived from the times of light writes. Pure.
//!
//! ```text
//!          saturated, above            still so, and light
//!          the usual load              writes are delayed
//! unpaced ─────────────────► measuring ───────────────────► paced (see `limit`)
//!    ▲                           │ no longer                  │ no delay for seconds, or the pace has no effect
//!    └───────────────────────────┴────────────────────────────┘
//! ```
//!
//! A cloud volume answers at once until its rate is used up, and then not at all for a tenth of a second. Small pieces
//! alone therefore do not help light writes: bulk writes must stay below the rate. After such a *stall*, they also
//! pause at once. Otherwise those that have waited would use up the next portion in its first moment.
//!
//! **Invariant:** only the rate of a saturated disk becomes a limit. Slow syncs and busy cores also delay light writes,
//! and a pace below the offered load would only build a queue.

use std::time::Duration;

use chronik_types::Monotonic;

use super::limit::{Condition, Limit};
use super::meter::{Activity, History, Interval, Measurement, PastInterval, Reading};

/// The disk counts as shared while light writes follow each other within this time. Rarer ones say too little about
/// the disk: a wrong pace would last for many seconds.
const SHARED_TIME: Duration = Duration::from_secs(2);
/// On a disk with slow syncs, it is the time of this many pieces.
const SHARED_PIECES: u32 = 10;
/// The time of the fastest group can double after each such period.
const FASTEST_GROUP_PERIOD: Duration = Duration::from_secs(1);
/// The shortest time of one measurement. Cloud volumes grant their rate in portions, of which this covers two.
const INTERVAL_MIN: Duration = Duration::from_millis(200);
const INTERVAL_MAX: Duration = Duration::from_secs(2);
/// With fewer pieces, the rate of an interval would be a matter of chance.
const PIECES_PER_INTERVAL: u32 = 10;
/// A lower rate of bulk bytes per second explains no delay.
const RATE_MIN: f64 = if cfg!(chronik_sim) { 20e3 } else { 4e6 };
/// With a lower share of the pace, the disk is the limit and not the pace.
const FOLLOWED_SHARE: f64 = 0.7;
/// A writer that was late can make up for this much time.
const CATCH_UP_TIME: Duration = Duration::from_millis(20);

/// A light write has met a stall if it is delayed by this many pieces, shortly after one that was not delayed.
const STALL_PIECES: u32 = 2;
/// The pause after a stall, as a share of its time.
const PAUSE_SHARE: f64 = 0.7;
const PAUSE_MAX: Duration = Duration::from_millis(60);
/// An interval with this many stalls counts as delayed, whatever its mean is.
const STALLS_PER_DELAY: u32 = 2;

/// A piece has what the disk writes in this time, unless its syncs are slow.
const PIECE_TIME_MIN: Duration = Duration::from_millis(10);
/// A piece takes at least as long as this many syncs, so that syncs cost little of the rate.
const SYNCS_PER_PIECE: u32 = 4;
/// A piece has the offered load of this time, so that slow syncs do not hold back a load with which the disk keeps up.
const WIDE_PIECE_TIME: Duration = Duration::from_millis(40);
/// A disk that has lost throughput misses one pace. If it misses this many, small pieces can be what limits it.
const MISSES_OF_SMALL_PIECES: usize = 2;
/// The pieces that a disk has at once must not look like a stalled disk.
const PIECE_WRITE_TIME_MAX: Duration = Duration::from_millis(400);
/// Smaller pieces would use up the operations of a cloud volume.
const PIECE_BYTES_MIN: usize = if cfg!(chronik_sim) { 2 << 10 } else { 256 << 10 };
/// Beside another program, a disk gives the node a share of its rate by the bytes that the node has queued. Pieces that
/// follow the rate would shrink, and the rate with them. Still larger ones would stall a disk of 5 MB/s.
const EXCLUDED_PIECE_BYTES_MIN: usize = 8 * PIECE_BYTES_MIN;
const PIECE_BYTES_MAX: usize = 16 << 20;

/// The controller of one disk.
#[derive(Debug, Default)]
pub(super) struct BulkPace {
    /// The totals at the last change of `activity`, with all bytes so far.
    totals: Reading,
    activity: Activity,
    /// The bulk bytes per second in the two intervals before `recent_end`. One of them can include a burst.
    recent_rates: [f64; 2],
    recent_end: Reading,

    last_light_write: Option<Monotonic>,
    /// Whether the light writes up to the last one have lasted for an interval.
    has_steady_light_writes: bool,
    last_fast_write: Monotonic,
    interval: Interval,
    history: History,
    /// The time of a light write that waits for no bulk bytes.
    latency: Duration,
    /// The shortest time of a recent group of any kind. It shows the latency also if light writes are rare.
    fastest_group: Option<Duration>,
    /// The start of the current period, and its shortest time of a group.
    group_period: Option<(Monotonic, Duration)>,
    last_bulk_write: Option<Monotonic>,
    mode: Mode,
    /// The time from which the next piece may be written.
    next_turn: Monotonic,
    pause_end: Monotonic,
    /// See [`BulkBudget::set_excluded`](super::BulkBudget::set_excluded).
    pub is_excluded: bool,
    /// See [`BulkBudget::set_enabled`](super::BulkBudget::set_enabled).
    pub is_disabled: bool,
}

#[derive(Clone, Copy, Debug, Default)]
enum Mode {
    #[default]
    Unpaced,
    /// The rate of the disk is measured from the second saturated interval on, when its burst is used up.
    Measuring,
    Paced(Limit),
}

impl BulkPace {
    /// Whether the disk has steady light writes.
    pub fn is_shared(&self, now: Monotonic) -> bool {
        !self.is_disabled && self.has_steady_light_writes && self.has_recent_light_write(now)
    }

    fn has_recent_light_write(&self, now: Monotonic) -> bool {
        // Light writes that wait behind large pieces must not count as absent, which would end all limits.
        let gap_max = SHARED_TIME.max(self.piece_write_time() * SHARED_PIECES);
        self.last_light_write.is_some_and(|last| now.since(last) < gap_max)
    }

    /// The limit of bulk bytes per second, if there is one.
    pub fn rate(&self, now: Monotonic) -> Option<f64> {
        let Mode::Paced(limit) = &self.mode else { return None };
        limit.pace(now).filter(|_| self.is_shared(now) && !self.is_excluded)
    }

    /// What the disk should write under the pace, which can rise far above its limit between two long intervals.
    fn expected_rate(&self, now: Monotonic) -> Option<f64> {
        let Mode::Paced(limit) = &self.mode else { return None };
        Some(self.rate(now)?.min(limit.rate))
    }

    /// Nothing may be written before this time, not even in a turn that was reserved earlier.
    pub fn pause_end(&self) -> Monotonic {
        self.pause_end
    }

    pub fn written(&self) -> u64 {
        self.totals.written
    }

    pub fn piece_bytes(&self, now: Monotonic) -> usize {
        let [older, newer] = self.recent_rates;
        let (rate, usual_rate) = match self.expected_rate(now) {
            Some(rate) => (rate, 0.0),
            None => (older.min(newer), self.history.offered_rate()),
        };
        // Pieces follow the rate, and with slow syncs the rate follows the pieces. Wide ones end that circle.
        let wide_rate = if self.needs_wide_pieces() { older.max(newer) } else { usual_rate };

        let narrow_bytes = rate * self.piece_write_time().as_secs_f64();
        let bytes = narrow_bytes.max(wide_rate * WIDE_PIECE_TIME.as_secs_f64());
        let bytes_min = if self.is_excluded { EXCLUDED_PIECE_BYTES_MIN } else { PIECE_BYTES_MIN };
        (bytes as usize).clamp(bytes_min, PIECE_BYTES_MAX)
    }

    fn needs_wide_pieces(&self) -> bool {
        self.history.missed_paces() >= MISSES_OF_SMALL_PIECES
    }

    fn piece_write_time(&self) -> Duration {
        self.piece_time().min(PIECE_WRITE_TIME_MAX)
    }

    fn piece_time(&self) -> Duration {
        // Both estimates begin too low, and which one rises first depends on the load.
        let latency = self.latency.max(self.fastest_group.unwrap_or_default());
        PIECE_TIME_MIN.max(latency * SYNCS_PER_PIECE)
    }

    fn interval_time(&self) -> Duration {
        (self.piece_time() * PIECES_PER_INTERVAL).clamp(INTERVAL_MIN, INTERVAL_MAX)
    }

    /// Reserves the next turn for `bytes`, and returns its time.
    pub fn reserve(&mut self, now: Monotonic, bytes: usize) -> Monotonic {
        let Some(rate) = self.rate(now) else { return now };
        let turn = self.next_turn.max(Monotonic(now.0.saturating_sub(CATCH_UP_TIME)));
        self.next_turn = turn.after(Duration::from_secs_f64(bytes as f64 / rate));
        turn
    }

    /// Takes back reserved bytes that were not written.
    pub fn release(&mut self, now: Monotonic, bytes: usize) {
        let Some(rate) = self.rate(now) else { return };
        let unused = Duration::from_secs_f64(bytes as f64 / rate);
        self.next_turn = Monotonic(self.next_turn.0.saturating_sub(unused));
    }

    /// Sets the activity of the most active writer.
    pub fn set_activity(&mut self, now: Monotonic, activity: Activity) {
        self.totals = self.reading(now);
        self.activity = activity;
    }

    pub fn on_bulk_write(&mut self, now: Monotonic, bytes: usize) {
        self.totals.written += bytes as u64;
        self.last_bulk_write = Some(now);
        if now.since(self.recent_end.at) >= self.interval_time() {
            let end = self.reading(now);
            let [_, newer] = self.recent_rates;
            self.recent_rates = [newer, end.rate_since(self.recent_end)];
            self.recent_end = end;
        }
    }

    /// Counts any group of the journal.
    pub fn on_group(&mut self, now: Monotonic, time: Duration) {
        let fastest = self.fastest_group.map_or(time, |fastest| fastest.min(time));
        let (since, shortest) = self.group_period.unwrap_or((now, time));
        let shortest = shortest.min(time);
        self.fastest_group = Some(fastest);
        self.group_period = Some((since, shortest));
        if now.since(since) < FASTEST_GROUP_PERIOD {
            return;
        }

        // The disk can become slower for good. Behind unpaced bulk writes, though, all groups are slow.
        self.group_period = None;
        let is_idle = self.last_bulk_write.is_none_or(|last| since.since(last) > INTERVAL_MAX);
        if is_idle || self.rate(now).is_some() {
            let doubled = fastest.max(PIECE_TIME_MIN / SYNCS_PER_PIECE) * 2;
            self.fastest_group = Some(shortest.min(doubled));
        }
    }

    /// Counts a light write whose write and sync have taken `time`.
    pub fn on_light_write(&mut self, now: Monotonic, time: Duration) {
        let reading = self.reading(now);
        let continues = self.has_recent_light_write(now);
        self.last_light_write = Some(now);
        if !continues {
            self.has_steady_light_writes = false;
            self.mode = Mode::Unpaced;
            self.history = History::default();
            self.interval = Interval::new(reading);
            return;
        }

        self.pause_after_stall(now, time);
        self.interval.add_light_write(time);
        if self.interval.age(now) >= self.interval_time() {
            self.has_steady_light_writes = true;
            let ended = std::mem::replace(&mut self.interval, Interval::new(reading));
            self.end_interval(now, ended.measure(reading));
        }
    }

    fn pause_after_stall(&mut self, now: Monotonic, time: Duration) {
        let delay = time.saturating_sub(self.latency);
        if delay <= self.piece_time() {
            self.last_fast_write = now;
        }

        // One stall delays several writes. And no pause helps a disk on which all of them are slow.
        let is_new = now.since(self.pause_end) >= time;
        let was_fast = now.since(self.last_fast_write) < INTERVAL_MIN * 2;
        if delay <= self.piece_time() * STALL_PIECES || !is_new || !was_fast {
            return;
        }

        self.interval.stalls += 1;
        let [_, rate] = self.recent_rates;
        let is_usual = rate >= RATE_MIN && self.history.is_usual(rate);
        if !is_usual || self.rate(now).is_some() {
            self.pause_end = now.after(delay.mul_f64(PAUSE_SHARE).min(PAUSE_MAX));
            self.next_turn = self.next_turn.max(self.pause_end);
        }
    }

    fn reading(&self, now: Monotonic) -> Reading {
        self.totals.advanced(now, self.activity)
    }

    fn end_interval(&mut self, now: Monotonic, measured: Measurement) {
        let expected_rate = self.expected_rate(now);
        self.latency = self.latency.min(measured.mean_time);
        let delay = measured.mean_time - self.latency;
        // Under a pace, an interval without bulk writes can be one in which their queue drains.
        if measured.bulk_rate < RATE_MIN && expected_rate.is_none() {
            // The disk can have become slower for good. If it has not, the next interval corrects this.
            self.latency += measured.shortest_time.saturating_sub(self.latency) / 8;
        }

        let condition = self.condition(measured);
        self.mode = self.next_mode(now, measured, condition);
        tracing::trace!(?measured, ?condition, mode = ?self.mode, "interval of bulk writes");

        let is_paced = matches!(self.mode, Mode::Paced(_));
        if is_paced && condition == Condition::Overloaded {
            // The queue of the disk drains first. Otherwise its rest would count as a further delay.
            self.next_turn = self.next_turn.max(now.after(delay.min(INTERVAL_MIN)));
        }

        let ended_rate = expected_rate.filter(|_| !is_paced);
        let is_far_below =
            ended_rate.is_some_and(|rate| measured.bulk_rate < rate * FOLLOWED_SHARE);
        // The long queue of wide pieces also makes a disk miss its pace, which must not keep them wide.
        let has_missed_pace = is_far_below && !self.needs_wide_pieces();
        let is_saturated = condition != Condition::KeepsUp;
        self.history.add(PastInterval { measured, is_saturated, has_missed_pace });
        if ended_rate.is_some() && !is_far_below {
            // The disk had no queue, so the delay was its latency. This takes the fastest write of seconds, because a
            // value that is too high makes the pieces large, and so confirms itself.
            self.latency = self.history.shortest_time().unwrap_or(self.latency);
        }
    }

    fn next_mode(&self, now: Monotonic, measured: Measurement, condition: Condition) -> Mode {
        let is_overloaded = condition == Condition::Overloaded;
        let is_usual = self.history.is_usual(measured.bulk_rate);
        match (self.mode, self.rate(now)) {
            (Mode::Paced(limit), Some(pace)) => {
                // A delay must not lower the pace to a limit that is left from an earlier load.
                let is_left_over = pace > limit.rate && measured.bulk_rate < pace * FOLLOWED_SHARE;
                if is_left_over && is_usual && is_overloaded {
                    return Mode::Unpaced;
                }
                limit.after(now, pace, measured, condition).map_or(Mode::Unpaced, Mode::Paced)
            }
            _ if is_usual || condition == Condition::KeepsUp => Mode::Unpaced,
            (Mode::Measuring, _) if is_overloaded => {
                Mode::Paced(Limit::new(now, self.history.saturated_rate(measured)))
            }
            _ => Mode::Measuring,
        }
    }

    fn condition(&self, measured: Measurement) -> Condition {
        let slow_time = self.latency + self.piece_time();
        if measured.bulk_rate < RATE_MIN || !measured.is_saturated(slow_time) {
            Condition::KeepsUp
        } else if measured.mean_time > slow_time || measured.stalls >= STALLS_PER_DELAY {
            Condition::Overloaded
        } else {
            Condition::Saturated
        }
    }
}
