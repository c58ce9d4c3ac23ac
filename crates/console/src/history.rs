//! History of measured values: steps of 10 s for one hour, in memory.

use std::{
    collections::{HashMap, VecDeque},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use chronik_types::Timestamp;
use serde::{Serialize, Serializer};
use utoipa::ToSchema;

/// The time between two values.
const STEP_MS: i64 = 10_000;
/// The number of values: one hour.
const STEPS: usize = 360;
/// The number of values in lists, and the steps that each of them covers.
const SHORT: (usize, usize) = (30, 12);
/// A forecast needs this number of steps: ten minutes.
const FORECAST_STEPS_MIN: i64 = 60;
/// Limit of the series of a console, which need about 30 MB together.
const SERIES_MAX: usize = 20_000;

/// A measured value. Integers are serialized without a fraction.
#[derive(Clone, Copy, Debug, PartialEq, ToSchema)]
#[cfg_attr(test, derive(ts_rs::TS), ts(type = "number"))]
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
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct Series {
    /// The time of the last value.
    pub end_ms: i64,
    pub step_ms: i64,
    pub values: Vec<Option<Measure>>,
}

/// A current value with its history.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[cfg_attr(test, derive(ts_rs::TS))]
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
    /// Bytes on all disks.
    Size,
    /// Free bytes on the disks of a node.
    Free(i32),
}

/// The series of one view. Objects without traffic have none.
pub(crate) struct History {
    series: HashMap<Key, Ring>,
    /// The step of the last values.
    now: i64,
    /// The number of series of all views.
    total: Arc<AtomicUsize>,
}

struct Ring {
    /// The step of the last value.
    last: i64,
    /// `NaN` for unknown values.
    values: VecDeque<f32>,
}

impl History {
    pub fn new(total: Arc<AtomicUsize>) -> Self {
        Self { series: HashMap::new(), now: 0, total }
    }

    /// Starts to add values that are measured at this time.
    pub fn begin(&mut self, time: Timestamp) {
        self.now = time.0.div_euclid(STEP_MS);
        let oldest = self.now - STEPS as i64;
        let before = self.series.len();
        self.series.retain(|_, ring| ring.last > oldest);
        self.total.fetch_sub(before - self.series.len(), Ordering::Relaxed);
    }

    /// Adds a value. A later one in the same step replaces it.
    pub fn add(&mut self, key: Key, value: f64) {
        if let Some(ring) = self.series.get_mut(&key) {
            ring.set(self.now, value as f32);
        } else if value > 0.0 {
            if self.total.fetch_add(1, Ordering::Relaxed) >= SERIES_MAX {
                self.total.fetch_sub(1, Ordering::Relaxed);
                return;
            }
            let values = VecDeque::from([value as f32]);
            self.series.insert(key, Ring { last: self.now, values });
        }
    }

    /// The last hour.
    pub fn figure(&self, key: &Key, now: Option<f64>) -> Figure {
        Figure {
            now: now.map(Measure),
            series: self.series(key, STEPS, 1).unwrap_or(Series {
                end_ms: self.now * STEP_MS,
                step_ms: STEP_MS,
                values: Vec::new(),
            }),
        }
    }

    /// The last hour in few values, for lists.
    pub fn short(&self, key: &Key) -> Option<Series> {
        self.series(key, SHORT.0, SHORT.1)
    }

    /// `count` averages of `width` steps each.
    fn series(&self, key: &Key, count: usize, width: usize) -> Option<Series> {
        let ring = self.series.get(key)?;
        let first = self.now + 1 - (count * width) as i64;
        let average = |index: usize| {
            let begin = first + (index * width) as i64;
            let known = (begin..begin + width as i64).filter_map(|step| ring.get(step));
            let (sum, number) =
                known.fold((0.0, 0), |(sum, number), value| (sum + f64::from(value), number + 1));
            (number > 0).then(|| Measure(sum / f64::from(number)))
        };
        let values: Vec<_> = (0..count).map(average).skip_while(Option::is_none).collect();
        Some(Series { end_ms: self.now * STEP_MS, step_ms: STEP_MS * width as i64, values })
    }

    /// The current value.
    pub fn last(&self, key: &Key) -> Option<f64> {
        self.series.get(key)?.get(self.now).map(f64::from)
    }

    /// The change per second in the last `steps`; `None` if the history is shorter.
    pub fn slope(&self, key: &Key, steps: i64) -> Option<f64> {
        let ring = self.series.get(key)?;
        let change = f64::from(ring.get(self.now)?) - f64::from(ring.get(self.now - steps)?);
        Some(change * 1000.0 / (steps * STEP_MS) as f64)
    }

    /// The time in milliseconds after which a falling value is 0, if it continues to fall as in the last hour.
    pub fn zero_in_ms(&self, key: &Key) -> Option<i64> {
        let ring = self.series.get(key)?;
        let first = ring.last + 1 - ring.values.len() as i64;
        let (first, last) = (first.max(self.now + 1 - STEPS as i64), self.now);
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

impl Ring {
    fn set(&mut self, step: i64, value: f32) {
        let missing = usize::try_from(step - self.last).unwrap_or(0);
        for _ in 0..missing.min(STEPS) {
            self.values.push_back(f32::NAN);
        }
        self.last = self.last.max(step);
        if let Some(last) = self.values.back_mut() {
            *last = value;
        }
        let surplus = self.values.len().saturating_sub(STEPS);
        self.values.drain(..surplus);
    }

    fn get(&self, step: i64) -> Option<f32> {
        let back = usize::try_from(self.last - step).ok()?;
        let index = self.values.len().checked_sub(back + 1)?;
        self.values.get(index).copied().filter(|value| !value.is_nan())
    }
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
        let figure = history.figure(&Key::Size, Some(5.0));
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
        history.add(Key::AllRecordsIn, 0.0);
        history.add(Key::Size, 1.0);
        history.add(Key::AllRecordsOut, 1.0);
        assert!(history.short(&Key::AllRecordsIn).is_none());
        assert!(
            history.short(&Key::Size).is_some() && history.short(&Key::AllRecordsOut).is_none()
        );
        history.begin(at(STEPS as i64));
        assert!(history.short(&Key::Size).is_none());
        assert_eq!(total.load(Ordering::Relaxed), SERIES_MAX - 1);
        for step in 1000..2000 {
            history.begin(at(step));
            history.add(Key::Size, step as f64);
        }
        assert_eq!(history.figure(&Key::Size, None).series.values.len(), STEPS);
        drop(history);
        assert_eq!(total.load(Ordering::Relaxed), SERIES_MAX - 1);
    }

    #[test]
    fn numbers_are_short() {
        let text = |value| serde_json::to_string(&Measure(value)).unwrap();
        assert_eq!([0.0, 0.04, 2.55, 41_000.4].map(text), ["0", "0", "2.6", "41000"]);
    }
}
