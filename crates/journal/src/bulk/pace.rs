//! The rate and the piece size of bulk writes, derived from the times of light writes. Pure.
//!
//! ```text
//!            light writes are delayed in two intervals
//! unpaced ──────────────────────────────────────────────► paced: falls with each delay, rises in between
//!    ▲                                                      │
//!    └───── no delay for seconds, or half the rate does not end the delay
//! ```
//!
//! A cloud volume answers at once until its rate is used up, and then not at all for a tenth of a second. Small pieces
//! alone therefore do not help light writes: bulk writes must stay below the rate. After such a *stall*, they also
//! pause at once. Otherwise those that have waited would use up the next portion in its first moment.
//!
//! **Invariant:** the pace is at least half of a rate that the disk has shown. Busy cores or slow syncs also delay
//! light writes, and no pace would end that.

use std::time::Duration;

use chronik_types::Monotonic;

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
/// The pace after a delay, as a share of the rate that has caused it.
const DECREASE: f64 = 0.9;
/// The pace doubles in this time without a delay. It follows a cubic curve, and so stays near its start for long.
const DOUBLING_TIME: Duration = Duration::from_secs(7);
/// The same for the first pace, which comes from one short measurement and can be much too low.
const FIRST_DOUBLING_TIME: Duration = Duration::from_secs(2);
/// Pacing ends after this time without a delay.
const PACED_TIME: Duration = Duration::from_secs(8);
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
/// The pieces that a disk has at once must not look like a stalled disk.
const PIECE_WRITE_TIME_MAX: Duration = Duration::from_millis(400);
/// Smaller pieces would use up the operations of a cloud volume.
const PIECE_BYTES_MIN: usize = if cfg!(chronik_sim) { 2 << 10 } else { 256 << 10 };
/// Beside another program, a disk gives the node a share of its rate by the bytes that the node has queued. Pieces that
/// follow the rate would shrink, and the rate with them. Still larger ones would stall a disk of 5 MB/s.
const EXCLUDED_PIECE_BYTES_MIN: usize = 8 * PIECE_BYTES_MIN;
const PIECE_BYTES_MAX: usize = 16 << 20;

/// See the module.
#[derive(Debug, Default)]
pub(super) struct BulkPace {
    /// All bulk bytes so far.
    written: u64,
    /// The bulk bytes per second in the two intervals before `recent_end`. One of them can include a burst.
    recent_rates: [f64; 2],
    recent_end: Reading,

    last_light_write: Option<Monotonic>,
    /// Whether the light writes up to the last one have lasted for an interval.
    has_steady_light_writes: bool,
    last_fast_write: Monotonic,
    interval: Interval,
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
}

/// The value of [`BulkPace::written`] at one time.
#[derive(Clone, Copy, Debug, Default)]
struct Reading {
    at: Monotonic,
    written: u64,
}

impl Reading {
    fn rate_since(self, earlier: Self) -> f64 {
        (self.written - earlier.written) as f64 / self.at.since(earlier.at).as_secs_f64()
    }
}

/// The light writes of the current measurement.
#[derive(Debug, Default)]
struct Interval {
    begin: Reading,
    writes: u32,
    stalls: u32,
    total_time: Duration,
    shortest_time: Option<Duration>,
}

/// The result of an interval.
#[derive(Clone, Copy)]
struct Measurement {
    mean_time: Duration,
    shortest_time: Duration,
    stalls: u32,
    bulk_rate: f64,
}

#[derive(Clone, Copy, Debug, Default)]
enum Mode {
    #[default]
    Unpaced,
    /// The rate of the disk is measured in the second delayed interval, when its burst is used up.
    Delayed,
    /// `rate` was set at the last delay. `best_rate` is the highest one that the disk has shown.
    Paced { rate: f64, since: Monotonic, best_rate: f64, doubling_time: Duration },
}

impl BulkPace {
    /// Whether the disk has steady light writes.
    pub fn is_shared(&self, now: Monotonic) -> bool {
        self.has_steady_light_writes && self.has_recent_light_write(now)
    }

    fn has_recent_light_write(&self, now: Monotonic) -> bool {
        // Light writes that wait behind large pieces must not count as absent, which would end all limits.
        let gap_max = SHARED_TIME.max(self.piece_write_time() * SHARED_PIECES);
        self.last_light_write.is_some_and(|last| now.since(last) < gap_max)
    }

    /// The limit of bulk bytes per second, if there is one.
    pub fn rate(&self, now: Monotonic) -> Option<f64> {
        let Mode::Paced { rate, since, doubling_time, .. } = self.mode else { return None };
        let calm = now.since(since);
        let growth = calm.div_duration_f64(doubling_time).powi(3);
        let is_paced = calm < PACED_TIME && self.is_shared(now) && !self.is_excluded;
        is_paced.then_some(rate * (1.0 + growth))
    }

    /// Nothing may be written before this time, not even in a turn that was reserved earlier.
    pub fn pause_end(&self) -> Monotonic {
        self.pause_end
    }

    pub fn written(&self) -> u64 {
        self.written
    }

    pub fn piece_bytes(&self, now: Monotonic) -> usize {
        let [older, newer] = self.recent_rates;
        let rate = match (self.rate(now), self.mode) {
            // Between two long intervals, the pace can rise far above the rate of the disk.
            (Some(pace), Mode::Paced { best_rate, .. }) => pace.min(best_rate),
            _ => older.min(newer),
        };
        let bytes = rate * self.piece_write_time().as_secs_f64();
        let bytes_min = if self.is_excluded { EXCLUDED_PIECE_BYTES_MIN } else { PIECE_BYTES_MIN };
        (bytes as usize).clamp(bytes_min, PIECE_BYTES_MAX)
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

    pub fn on_bulk_write(&mut self, now: Monotonic, bytes: usize) {
        self.written += bytes as u64;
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
        let next_interval = Interval { begin: reading, ..Interval::default() };
        let continues = self.has_recent_light_write(now);
        self.last_light_write = Some(now);
        if !continues {
            self.has_steady_light_writes = false;
            self.mode = Mode::Unpaced;
            self.interval = next_interval;
            return;
        }

        self.pause_after_stall(now, time);
        self.interval.writes += 1;
        self.interval.total_time += time;
        let shortest = self.interval.shortest_time.map_or(time, |other| other.min(time));
        self.interval.shortest_time = Some(shortest);
        if now.since(self.interval.begin.at) >= self.interval_time() {
            self.has_steady_light_writes = true;
            let ended = std::mem::replace(&mut self.interval, next_interval);
            let mean_time = ended.total_time / ended.writes;
            let bulk_rate = reading.rate_since(ended.begin);
            self.end_interval(
                now,
                Measurement { mean_time, shortest_time: shortest, stalls: ended.stalls, bulk_rate },
            );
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
        if delay > self.piece_time() * STALL_PIECES && is_new && was_fast {
            self.interval.stalls += 1;
            self.pause_end = now.after(delay.mul_f64(PAUSE_SHARE).min(PAUSE_MAX));
            self.next_turn = self.next_turn.max(self.pause_end);
        }
    }

    fn reading(&self, now: Monotonic) -> Reading {
        Reading { at: now, written: self.written }
    }

    fn end_interval(&mut self, now: Monotonic, measured: Measurement) {
        self.latency = self.latency.min(measured.mean_time);
        let delay = measured.mean_time - self.latency;
        let has_bulk = measured.bulk_rate >= RATE_MIN;
        if !has_bulk {
            // The disk can have become slower for good. If it has not, the next interval corrects this.
            self.latency += measured.shortest_time.saturating_sub(self.latency) / 8;
        }
        if let Mode::Paced { best_rate, .. } = &mut self.mode {
            // An average, because a single interval can include a burst.
            *best_rate += (measured.bulk_rate - *best_rate).max(0.0) / 2.0;
        }

        if has_bulk && (delay > self.piece_time() || measured.stalls >= STALLS_PER_DELAY) {
            self.mode = self.mode_after_delay(now, measured);
            // The queue of the disk drains first. Otherwise its rest would count as a further delay.
            self.next_turn = self.next_turn.max(now.after(delay.min(INTERVAL_MIN)));
        } else if self.rate(now).is_none() {
            self.mode = Mode::Unpaced;
        }
    }

    fn mode_after_delay(&mut self, now: Monotonic, measured: Measurement) -> Mode {
        let bulk_rate = measured.bulk_rate;
        let (pace, best_rate, doubling_time) = match (self.mode, self.rate(now)) {
            (Mode::Paced { best_rate, .. }, Some(pace)) => (pace, best_rate, DOUBLING_TIME),
            (Mode::Delayed, _) => (bulk_rate, bulk_rate, FIRST_DOUBLING_TIME),
            (Mode::Unpaced | Mode::Paced { .. }, _) => return Mode::Delayed,
        };
        let rate = pace.min(best_rate) * DECREASE;
        if rate >= best_rate / 2.0 {
            return Mode::Paced { rate, since: now, best_rate, doubling_time };
        }

        // Either the disk has lost rate and is measured again, or bulk writes do not cause the delay. The latency then
        // rises only in steps, because a value that is too high makes the pieces large, and so confirms itself.
        if bulk_rate >= pace * FOLLOWED_SHARE {
            let doubled = self.piece_time() * 2 / SYNCS_PER_PIECE;
            self.latency = measured.mean_time.min(doubled).max(measured.shortest_time);
        }
        Mode::Unpaced
    }
}

#[cfg(test)]
mod tests;
