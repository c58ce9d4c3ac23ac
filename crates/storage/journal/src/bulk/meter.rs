//! Measurements of bulk and light writes in short intervals, and their recent history. Pure.
//!
//! The bulk rate of an interval is the limit of the disk only if the writers have wanted more: the interval is
//! *saturated*. Otherwise it is the *offered load*, which says nothing about the disk.

use std::collections::VecDeque;
use std::time::Duration;

use chronik_types::Monotonic;

/// The intervals that are remembered; about three seconds. A disk that stays saturated for longer has lost throughput.
const HISTORY_INTERVALS: usize = 16;
/// The offered load is the median of this many intervals, because the first one of an import is not saturated yet.
const OFFERED_INTERVALS: usize = 3;
/// The rate of a saturated disk is the mean of up to this many intervals.
const SATURATED_INTERVALS_MAX: usize = 4;
/// A rate up to this multiple of the offered load is the same load.
const OFFERED_MARGIN: f64 = 1.2;
/// A saturated disk has bulk writes for this share of the time.
const BUSY_SHARE: f64 = 0.8;
/// Further bytes wait in the broker for this share of the time.
const WAITING_SHARE: f64 = 0.7;
/// If the disk waits for its next portion, the mean time of light writes is this multiple of the shortest one.
const PORTION_SPREAD: u32 = 4;

/// What a writer is doing, or the most active of several.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Activity {
    #[default]
    Idle,
    /// It has given all its bytes to the disk, and waits for their sync.
    Syncing,
    /// It has bytes that it has not given to the disk yet.
    Waiting,
}

/// The totals of all writers at one time.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Reading {
    pub at: Monotonic,
    pub written: u64,
    /// The time with any activity.
    busy: Duration,
    /// The time with [`Activity::Waiting`].
    waiting: Duration,
}

impl Reading {
    /// The totals at `now`, if the writers have had this activity since this reading.
    pub fn advanced(self, now: Monotonic, activity: Activity) -> Self {
        let time_if = |applies: bool| if applies { now.since(self.at) } else { Duration::ZERO };
        Self {
            at: now,
            written: self.written,
            busy: self.busy + time_if(activity != Activity::Idle),
            waiting: self.waiting + time_if(activity == Activity::Waiting),
        }
    }

    pub fn rate_since(self, earlier: Self) -> f64 {
        (self.written - earlier.written) as f64 / self.at.since(earlier.at).as_secs_f64()
    }
}

/// The light writes of the current measurement.
#[derive(Debug, Default)]
pub(super) struct Interval {
    begin: Reading,
    writes: u32,
    total_time: Duration,
    shortest_time: Option<Duration>,
    pub stalls: u32,
}

impl Interval {
    pub fn new(begin: Reading) -> Self {
        Self { begin, ..Self::default() }
    }

    pub fn age(&self, now: Monotonic) -> Duration {
        now.since(self.begin.at)
    }

    pub fn add_light_write(&mut self, time: Duration) {
        self.writes += 1;
        self.total_time += time;
        self.shortest_time = Some(self.shortest_time.map_or(time, |other| other.min(time)));
    }

    /// The result up to `end`, which is later than the beginning.
    pub fn measure(&self, end: Reading) -> Measurement {
        let length = self.age(end.at);
        let share = |end: Duration, begin| end.saturating_sub(begin).div_duration_f64(length);
        Measurement {
            length,
            mean_time: self.total_time / self.writes.max(1),
            shortest_time: self.shortest_time.unwrap_or_default(),
            stalls: self.stalls,
            bulk_rate: end.rate_since(self.begin),
            busy_share: share(end.busy, self.begin.busy),
            waiting_share: share(end.waiting, self.begin.waiting),
        }
    }
}

/// The result of an interval. The times are those of light writes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Measurement {
    pub length: Duration,
    pub mean_time: Duration,
    pub shortest_time: Duration,
    pub stalls: u32,
    pub bulk_rate: f64,
    busy_share: f64,
    waiting_share: f64,
}

impl Measurement {
    /// Whether the writers have wanted more than they got. A light write is slow if it takes longer than `slow_time`.
    pub fn is_saturated(&self, slow_time: Duration) -> bool {
        let has_queue = self.waiting_share >= WAITING_SHARE;
        // A producer with a small window has its queue in the client. It uses up each portion of a cloud volume, so
        // that most light writes are slow, but not all of them as with slow syncs.
        let has_used_portions = self.mean_time > slow_time.max(self.shortest_time * PORTION_SPREAD);
        self.busy_share >= BUSY_SHARE && (has_queue || has_used_portions)
    }
}

/// One remembered interval.
#[derive(Clone, Copy, Debug)]
pub(super) struct PastInterval {
    pub measured: Measurement,
    pub is_saturated: bool,
    /// Whether a pace has ended here because the disk wrote far less.
    pub has_missed_pace: bool,
}

/// The last intervals.
#[derive(Debug, Default)]
pub(super) struct History {
    intervals: VecDeque<PastInterval>,
    /// Derived from `intervals`.
    offered_rate: f64,
}

impl History {
    pub fn add(&mut self, interval: PastInterval) {
        if self.intervals.len() == HISTORY_INTERVALS {
            self.intervals.pop_front();
        }
        self.intervals.push_back(interval);

        let runs = self.intervals.make_contiguous().windows(OFFERED_INTERVALS);
        let unsaturated = runs.filter(|run| run.iter().all(|past| !past.is_saturated));
        self.offered_rate = unsaturated.map(median_rate).fold(0.0, f64::max);
    }

    /// The rate of a saturated disk in `newest` and just before it. The first saturated interval can include a burst.
    pub fn saturated_rate(&self, newest: Measurement) -> f64 {
        let saturated = self.intervals.iter().rev().take_while(|past| past.is_saturated);
        let count = saturated.clone().count().min(SATURATED_INTERVALS_MAX);
        let earlier = saturated.take(count.saturating_sub(1)).map(|past| past.measured);

        let mut bytes = 0.0;
        let mut time = Duration::ZERO;
        for measured in earlier.chain([newest]) {
            bytes += measured.bulk_rate * measured.length.as_secs_f64();
            time += measured.length;
        }
        bytes / time.as_secs_f64()
    }

    /// The highest load with which the disk has kept up.
    pub fn offered_rate(&self) -> f64 {
        self.offered_rate
    }

    /// Whether the disk has just kept up with such a rate, so that the rate explains no delay.
    pub fn is_usual(&self, rate: f64) -> bool {
        rate <= self.offered_rate * OFFERED_MARGIN
    }

    /// The shortest time of a light write.
    pub fn shortest_time(&self) -> Option<Duration> {
        self.intervals.iter().map(|past| past.measured.shortest_time).min()
    }

    pub fn missed_paces(&self) -> usize {
        self.intervals.iter().filter(|past| past.has_missed_pace).count()
    }
}

fn median_rate(intervals: &[PastInterval]) -> f64 {
    let mut rates: Vec<f64> = intervals.iter().map(|past| past.measured.bulk_rate).collect();
    rates.sort_by(f64::total_cmp);
    rates.get(rates.len() / 2).copied().unwrap_or(0.0)
}
