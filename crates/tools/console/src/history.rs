//! History of measured values: steps of 10 s for one hour and of 10 min for one day, in memory. The minute
//! summaries of the cluster (`stored`) provide the times at which this console has measured nothing.

pub(crate) mod stored;

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use chronik_types::Timestamp;
use serde::{Deserialize, Serialize, Serializer};
use utoipa::{IntoParams, ToSchema};

use self::stored::Stored;

/// The time between two values.
const STEP_MS: i64 = 10_000;
/// The number of values: one hour.
const STEPS: usize = 360;
/// The steps that a value of the day covers: ten minutes.
const DAY_WIDTH: i64 = 60;
/// The number of values of the day.
const DAY_STEPS: usize = 144;
/// The number of values in lists, and the steps that each of them covers.
const SHORT: (usize, usize) = (30, 12);
/// A forecast needs this number of steps: ten minutes.
const FORECAST_STEPS_MIN: i64 = 60;
/// Limit of the series of a console, which need less than 32 MiB together.
const SERIES_MAX: usize = 15_000;

/// The query of a response with series.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default)]
#[into_params(parameter_in = Query)]
pub(crate) struct HistoryQuery {
    /// The hours that series cover: 1 by default, at most 24.
    pub hours: usize,
}

/// A measured value. Integers are serialized without a fraction.
#[derive(Clone, Copy, Debug, PartialEq, ToSchema)]
pub(crate) struct Measure(pub f64);

impl Serialize for Measure {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let value =
            if self.0.abs() < 10.0 { (self.0 * 10.0).round() / 10.0 } else { self.0.round() };
        match value.fract() == 0.0 {
            true => serializer.serialize_i64(value as i64),
            false => serializer.serialize_f64(value),
        }
    }
}

/// Values at equal intervals, the oldest first. Unknown ones are `None`.
#[derive(Clone, Debug, Serialize, PartialEq, ToSchema)]
pub(crate) struct Series {
    /// The time of the last value.
    pub end_ms: i64,
    pub step_ms: i64,
    pub values: Vec<Option<Measure>>,
}

/// A current value with its history.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub(crate) struct Figure {
    pub now: Option<Measure>,
    pub series: Series,
}

/// An object with a history.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Key {
    /// New records per second in a topic.
    RecordsIn(Arc<str>),
    /// Unread records of a group.
    Lag(Arc<str>),
    /// New records per second in all topics.
    AllRecordsIn,
    /// Records per second that groups have read.
    AllRecordsOut,
    /// Bytes per second that clients have produced.
    BytesIn,
    /// Bytes per second that clients have fetched.
    BytesOut,
    /// Milliseconds that 99 % of the Produce requests do not exceed.
    ProduceP99,
    /// The used part of the fullest disk, in percent.
    DiskUsed,
    /// Bytes on all disks.
    Size,
    /// Free bytes on the disks of a node.
    Free(i32),
}

/// The series of one view. Objects without traffic have none.
pub(crate) struct History {
    series: HashMap<Key, Box<Rings>>,
    pub stored: Stored,
    /// The step of the last values.
    now: i64,
    /// The number of series of all views.
    total: Arc<AtomicUsize>,
}

struct Rings {
    hour: Ring<STEPS>,
    /// Averages.
    day: Ring<DAY_STEPS>,
    /// The number of values in the last average.
    averaged: f32,
}

struct Ring<const N: usize> {
    /// The step of the last value.
    last: i64,
    /// By step modulo `N`; `NaN` for unknown values.
    values: [f32; N],
}

impl Key {
    /// Whether [`SERIES_MAX`] applies. The few series of the cluster and its nodes always exist.
    fn is_limited(&self) -> bool {
        matches!(self, Self::RecordsIn(_) | Self::Lag(_))
    }
}

impl History {
    pub fn new(total: Arc<AtomicUsize>) -> Self {
        Self { series: HashMap::new(), stored: Stored::default(), now: 0, total }
    }

    /// Starts to add values that are measured at this time.
    pub fn begin(&mut self, time: Timestamp) {
        self.now = time.0.div_euclid(STEP_MS);
        // At the limit, deleted objects must not keep new ones without a series for a day.
        let is_full = self.total.load(Ordering::Relaxed) >= SERIES_MAX;
        let kept = if is_full { STEPS as i64 } else { DAY_STEPS as i64 * DAY_WIDTH };
        let oldest = self.now - kept;
        let before = self.series.len();
        self.series.retain(|key, rings| !key.is_limited() || rings.hour.last > oldest);
        self.total.fetch_sub(before - self.series.len(), Ordering::Relaxed);
    }

    /// The objects that have a series.
    pub fn keys(&self) -> impl Iterator<Item = &Key> {
        self.series.keys().chain(self.stored.keys())
    }

    /// Adds a value. A later one in the same step replaces it.
    pub fn add(&mut self, key: Key, value: f64) {
        if let Some(rings) = self.series.get_mut(&key) {
            rings.add(self.now, value as f32);
        } else if value > 0.0 || self.stored.has(&key) {
            if self.total.fetch_add(1, Ordering::Relaxed) >= SERIES_MAX && key.is_limited() {
                self.total.fetch_sub(1, Ordering::Relaxed);
                return;
            }
            let mut rings = Box::new(Rings { hour: Ring::EMPTY, day: Ring::EMPTY, averaged: 0.0 });
            rings.add(self.now, value as f32);
            self.series.insert(key, rings);
        }
    }

    /// The last hours, from 1 to 24. The steps are 10 s if all values are from the last hour.
    pub fn figure(&self, key: &Key, now: Option<f64>, hours: usize) -> Figure {
        let per_hour = DAY_STEPS / 24;
        let mut series =
            Series { end_ms: self.now * STEP_MS, step_ms: STEP_MS, values: Vec::new() };
        if self.has(key) {
            let count = hours.min(24) * per_hour;
            series.values =
                averages(self.now.div_euclid(DAY_WIDTH), count, 1, |step| self.of_day(key, step));
            if series.values.len() > per_hour {
                series.step_ms *= DAY_WIDTH;
            } else {
                series.values = averages(self.now, STEPS, 1, |step| self.of_hour(key, step));
            }
        }
        Figure { now: now.map(Measure), series }
    }

    /// The last hour in few values, for lists.
    pub fn short(&self, key: &Key) -> Option<Series> {
        let (count, width) = SHORT;
        let values = self
            .has(key)
            .then(|| averages(self.now, count, width, |step| self.of_hour(key, step)))?;
        Some(Series { end_ms: self.now * STEP_MS, step_ms: STEP_MS * width as i64, values })
    }

    fn has(&self, key: &Key) -> bool {
        self.series.contains_key(key) || self.stored.has(key)
    }

    /// A measured value is more exact than a summary.
    fn of_hour(&self, key: &Key, step: i64) -> Option<f32> {
        let measured = self.series.get(key).and_then(|rings| rings.hour.get(step));
        measured.or_else(|| self.stored.mean(key, step..=step))
    }

    /// The measured values can cover only a part of the ten minutes.
    fn of_day(&self, key: &Key, step: i64) -> Option<f32> {
        let stored = self.stored.mean(key, step * DAY_WIDTH..=(step + 1) * DAY_WIDTH - 1);
        stored.or_else(|| self.series.get(key)?.day.get(step))
    }

    /// The current value.
    pub fn last(&self, key: &Key) -> Option<f64> {
        self.series.get(key)?.hour.get(self.now).map(f64::from)
    }

    /// The change per second in the last `steps`; `None` if the history is shorter.
    pub fn slope(&self, key: &Key, steps: i64) -> Option<f64> {
        let ring = &self.series.get(key)?.hour;
        let change = f64::from(ring.get(self.now)?) - f64::from(ring.get(self.now - steps)?);
        Some(change * 1000.0 / (steps * STEP_MS) as f64)
    }

    /// The time in milliseconds after which a falling value is 0, if it continues to fall as in the last hour.
    pub fn zero_in_ms(&self, key: &Key) -> Option<i64> {
        let ring = &self.series.get(key)?.hour;
        let (first, last) = (self.now + 1 - STEPS as i64, self.now);
        let oldest = (first..=last - FORECAST_STEPS_MIN).find(|step| ring.get(*step).is_some())?;
        let rate = -self.slope(key, last - oldest)?;
        let left = f64::from(ring.get(last)?);
        (rate > 0.0).then(|| (left * 1000.0 / rate) as i64)
    }
}

impl Drop for History {
    fn drop(&mut self) {
        self.total.fetch_sub(self.series.len(), Ordering::Relaxed);
    }
}

impl Rings {
    fn add(&mut self, step: i64, value: f32) {
        self.hour.set(step, value);
        let step = self.hour.last.div_euclid(DAY_WIDTH);
        let (average, averaged) =
            self.day.get(step).map_or((0.0, 0.0), |average| (average, self.averaged));
        self.averaged = averaged + 1.0;
        self.day.set(step, average + (value - average) / self.averaged);
    }
}

impl<const N: usize> Ring<N> {
    const EMPTY: Self = Self { last: 0, values: [f32::NAN; N] };

    /// Sets the last value. If the clock went back, it keeps its step.
    fn set(&mut self, step: i64, value: f32) {
        let step = step.max(self.last);
        let gaps = (self.last + 1..step).take(N).map(|missing| (missing, f32::NAN));
        for (step, value) in gaps.chain([(step, value)]) {
            if let Some(slot) = self.values.get_mut(step.rem_euclid(N as i64) as usize) {
                *slot = value;
            }
        }
        self.last = step;
    }

    fn get(&self, step: i64) -> Option<f32> {
        let value = *self.values.get(step.rem_euclid(N as i64) as usize)?;
        ((0..N as i64).contains(&(self.last - step)) && !value.is_nan()).then_some(value)
    }
}

/// `count` averages of `width` steps each up to the step `last`, from the first known one.
fn averages(
    last: i64,
    count: usize,
    width: usize,
    value: impl Fn(i64) -> Option<f32>,
) -> Vec<Option<Measure>> {
    let first = last + 1 - (count * width) as i64;
    let average = |index: usize| {
        let begin = first + (index * width) as i64;
        let known = (begin..begin + width as i64).filter_map(&value);
        let (sum, number) =
            known.fold((0.0, 0), |(sum, number), value| (sum + f64::from(value), number + 1));
        (number > 0).then(|| Measure(sum / f64::from(number)))
    };
    (0..count).map(average).skip_while(Option::is_none).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(step: i64) -> Timestamp {
        Timestamp(step * STEP_MS + 5)
    }

    fn values(series: &Series) -> Vec<Option<f64>> {
        series.values.iter().map(|value| value.map(|value| value.0)).collect()
    }

    #[test]
    fn missing_steps_are_gaps() {
        let mut history = History::new(Arc::default());
        for (step, value) in [(100, 1.0), (100, 2.0), (103, 5.0)] {
            history.begin(at(step));
            history.add(Key::Size, value);
        }
        let figure = history.figure(&Key::Size, Some(5.0), 24);
        assert_eq!(values(&figure.series), [Some(2.0), None, None, Some(5.0)]);
        assert_eq!(figure.series.end_ms, 1_030_000);
        assert_eq!(history.slope(&Key::Size, 3), Some(0.1));
        assert_eq!(history.slope(&Key::Size, 4), None);
        let short = history.short(&Key::Size).unwrap();
        assert_eq!((values(&short), short.step_ms), (vec![Some(3.5)], 120_000));
    }

    #[test]
    fn a_forecast_needs_ten_minutes() {
        let mut history = History::new(Arc::default());
        for step in 0..=60 {
            assert_eq!(history.zero_in_ms(&Key::Free(1)), None);
            history.begin(at(1000 + step));
            history.add(Key::Free(1), 6000.0 - step as f64 * 10.0);
            history.add(Key::Free(2), 6000.0);
        }
        assert_eq!(history.zero_in_ms(&Key::Free(1)), Some(5_400_000));
        assert_eq!(history.zero_in_ms(&Key::Free(2)), None);
    }

    #[test]
    fn series_are_limited_and_expire() {
        let total = Arc::new(AtomicUsize::new(SERIES_MAX - 1));
        let mut history = History::new(Arc::clone(&total));
        history.begin(at(0));
        let keys = ["idle", "first", "second"].map(|name| Key::Lag(name.into()));
        for (key, value) in keys.iter().zip([0.0, 1.0, 1.0]) {
            history.add(key.clone(), value);
        }
        history.add(Key::Size, 1.0);
        assert_eq!(keys.each_ref().map(|key| history.last(key)), [None, Some(1.0), None]);
        assert_eq!(history.last(&Key::Size), Some(1.0));
        history.begin(at(STEPS as i64));
        assert!(history.short(&keys[1]).is_none());
        assert_eq!(total.load(Ordering::Relaxed), SERIES_MAX);
        for step in 1000..2000 {
            history.begin(at(step));
            history.add(Key::Size, step as f64);
        }
        assert_eq!(history.figure(&Key::Size, None, 1).series.values.len(), STEPS);
        drop(history);
        assert_eq!(total.load(Ordering::Relaxed), SERIES_MAX - 1);
    }

    #[test]
    fn a_day_has_averages_of_ten_minutes() {
        let mut history = History::new(Arc::default());
        let key = Key::Lag("group".into());
        for (step, value) in [(0, 9.0), (60, 1.0), (119, 3.0), (8_000, 5.0), (8_640, 7.0)] {
            history.begin(at(step));
            history.add(key.clone(), value);
        }
        for (hours, step_ms, length, known) in [
            (usize::MAX, 600_000, 144, vec![2.0, 5.0, 7.0]),
            (6, 600_000, 12, vec![5.0, 7.0]),
            (1, 10_000, 1, vec![7.0]),
        ] {
            let series = history.figure(&key, None, hours).series;
            assert_eq!((series.step_ms, series.values.len()), (step_ms, length));
            assert_eq!(values(&series).into_iter().flatten().collect::<Vec<f64>>(), known);
        }
        history.begin(at(2 * 8_640));
        assert!(history.short(&key).is_none());
    }

    #[test]
    fn all_series_fit_into_32_mib() {
        // More than half of a hash table can be empty.
        let bytes = size_of::<Rings>() + 3 * size_of::<(Key, Box<Rings>)>();
        assert!(SERIES_MAX * bytes < 32 << 20, "{bytes}");
    }

    #[test]
    fn numbers_are_short() {
        let text = |value| serde_json::to_string(&Measure(value)).unwrap();
        assert_eq!([0.0, 0.04, 2.55, 41_000.4].map(text), ["0", "0", "2.6", "41000"]);
    }
}
