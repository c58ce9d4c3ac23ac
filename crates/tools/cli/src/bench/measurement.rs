//! Measured records and latencies, shared by all clients of a benchmark.

use std::{fmt, time::Duration};

use chronik_types::{Monotonic, Timestamp};
use hdrhistogram::Histogram;
use parking_lot::Mutex;
use serde::Serialize;

use crate::units::{bytes, count};

/// The longest latency that is distinguished, in microseconds.
const LATENCY_MAX_US: u64 = 600_000_000;
/// Significant digits of a latency.
const DIGITS: u8 = 3;

pub(super) struct Measurement {
    /// Earlier records are only part of the intermediate results.
    begin: Monotonic,
    counters: Mutex<Counters>,
}

struct Counters {
    total: Part,
    /// Since the last intermediate result.
    interval: Part,
    /// Planned time and latency of each record, if they are requested.
    samples: Option<Vec<(Duration, Duration)>>,
}

struct Part {
    records: u64,
    bytes: u64,
    failed: u64,
    latencies: Histogram<u64>,
}

impl Part {
    fn new() -> Self {
        // The bounds are constant and valid.
        let latencies = Histogram::new_with_bounds(1, LATENCY_MAX_US, DIGITS);
        let latencies = latencies.unwrap_or_else(|error| unreachable!("{error}"));
        Self { records: 0, bytes: 0, failed: 0, latencies }
    }

    fn percentile(&self, percentile: f64) -> f64 {
        self.latencies.value_at_percentile(percentile) as f64 / 1000.0
    }
}

/// The result of a benchmark.
#[derive(Debug, Serialize)]
pub(super) struct Summary {
    records: u64,
    failed: u64,
    seconds: f64,
    records_per_second: f64,
    bytes_per_second: f64,
    /// `None` without measured latencies.
    latency_ms: Option<Latency>,
}

#[derive(Debug, Serialize)]
struct Latency {
    p50: f64,
    p90: f64,
    p99: f64,
    #[serde(rename = "p99.9")]
    p999: f64,
    max: f64,
}

impl Measurement {
    pub fn new(begin: Monotonic, with_samples: bool) -> Self {
        let samples = with_samples.then(Vec::new);
        let counters = Counters { total: Part::new(), interval: Part::new(), samples };
        Self { begin, counters: Mutex::new(counters) }
    }

    /// Adds records that were acknowledged or read at `now`, with their planned times if they are known.
    pub fn add(
        &self,
        now: Monotonic,
        records: usize,
        bytes: usize,
        planned: impl IntoIterator<Item = Monotonic>,
    ) {
        let mut counters = self.counters.lock();
        let Counters { total, interval, samples } = &mut *counters;
        let is_measured = now >= self.begin;
        for part in [Some(&mut *interval), is_measured.then_some(&mut *total)].into_iter().flatten()
        {
            part.records += records as u64;
            part.bytes += bytes as u64;
        }
        for planned in planned {
            let latency = now.since(planned);
            let micros = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX);
            interval.latencies.saturating_record(micros);
            if is_measured {
                total.latencies.saturating_record(micros);
                if let Some(samples) = samples {
                    samples.push((planned.since(self.begin), latency));
                }
            }
        }
    }

    pub fn add_failed(&self, records: usize) {
        self.counters.lock().total.failed += records as u64;
    }

    /// The rate since the last call, as text.
    pub fn interval(&self, length: Duration) -> String {
        let part = std::mem::replace(&mut self.counters.lock().interval, Part::new());
        let per_second = |number: u64| (number as f64 / length.as_secs_f64()) as i64;
        let (records, size) = (count(per_second(part.records)), bytes(per_second(part.bytes)));
        let mut text = format!("{records:>11} records/s  {size:>7}/s");
        if !part.latencies.is_empty() {
            text.push_str(&format!("  p99 {}", milliseconds(part.percentile(99.0))));
        }
        text
    }

    pub fn result(&self, now: Monotonic) -> Summary {
        let counters = self.counters.lock();
        let total = &counters.total;
        let seconds = now.since(self.begin).as_secs_f64();
        Summary {
            records: total.records,
            failed: total.failed,
            seconds,
            records_per_second: total.records as f64 / seconds,
            bytes_per_second: total.bytes as f64 / seconds,
            latency_ms: (!total.latencies.is_empty()).then(|| Latency {
                p50: total.percentile(50.0),
                p90: total.percentile(90.0),
                p99: total.percentile(99.0),
                p999: total.percentile(99.9),
                max: total.latencies.max() as f64 / 1000.0,
            }),
        }
    }

    /// The distribution in the format of HdrHistogram's percentile output, in milliseconds.
    pub fn distribution(&self) -> String {
        let counters = self.counters.lock();
        let latencies = &counters.total.latencies;
        let mut text = "       Value     Percentile TotalCount 1/(1-Percentile)\n\n".to_owned();
        for step in latencies.iter_quantiles(5) {
            let value = step.value_iterated_to() as f64 / 1000.0;
            let quantile = step.quantile_iterated_to();
            let total = latencies.count_between(0, step.value_iterated_to());
            let inverse = 1.0 / (1.0 - quantile);
            text.push_str(&format!("{value:12.3} {quantile:14.12} {total:10} {inverse:14.2}\n"));
        }
        text
    }

    /// The records as CSV, with their planned Unix times. `now` and `wall` are the same moment.
    pub fn samples(&self, now: Monotonic, wall: Timestamp) -> String {
        let begin = wall.0 as f64 / 1000.0 - now.since(self.begin).as_secs_f64();
        let mut text = "planned_unix_s,latency_ms\n".to_owned();
        for (planned, latency) in self.counters.lock().samples.iter().flatten() {
            let (seconds, millis) = (begin + planned.as_secs_f64(), latency.as_secs_f64() * 1000.0);
            text.push_str(&format!("{seconds:.6},{millis:.3}\n"));
        }
        text
    }
}

/// Milliseconds with three digits.
fn milliseconds(millis: f64) -> String {
    match millis {
        0.0..10.0 => format!("{millis:.2} ms"),
        10.0..100.0 => format!("{millis:.1} ms"),
        _ => format!("{millis:.0} ms"),
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (rate, size) =
            (count(self.records_per_second as i64), bytes(self.bytes_per_second as i64));
        let records = count(i64::try_from(self.records).unwrap_or(i64::MAX));
        writeln!(f, "{rate} records/s, {size}/s ({records} records in {:.1} s)", self.seconds)?;
        if self.failed > 0 {
            writeln!(f, "{} records failed", self.failed)?;
        }
        if let Some(Latency { p50, p90, p99, p999, max }) = &self.latency_ms {
            let [p50, p90, p99, p999, max] =
                [p50, p90, p99, p999, max].map(|value| milliseconds(*value));
            writeln!(f, "latency: p50 {p50}, p90 {p90}, p99 {p99}, p99.9 {p999}, max {max}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Monotonic {
        Monotonic(Duration::from_millis(millis))
    }

    #[test]
    fn percentiles_and_rates_are_reported() {
        let measurement = Measurement::new(at(1000), false);
        measurement.add(at(1100), 100, 5000, (1000..1100).map(at));
        assert!(measurement.interval(Duration::from_secs(1)).contains("100 records/s"));
        assert!(measurement.interval(Duration::from_secs(1)).contains(" 0 records/s"));
        let text = measurement.result(at(3000)).to_string();
        assert!(text.starts_with("50 records/s, 2.5 kB/s (100 records in 2.0 s)\n"), "{text}");
        assert!(text.contains("p50 50.0 ms") && text.contains("max 100 ms"), "{text}");
        let last = measurement.distribution().lines().last().unwrap().to_owned();
        assert!(last.contains("1.000000000000        100"), "{last}");
    }

    #[test]
    fn the_warm_up_is_not_part_of_the_result() {
        let measurement = Measurement::new(at(1000), true);
        measurement.add(at(999), 1, 10, [at(100)]);
        measurement.add(at(1004), 1, 10, [at(1002)]);
        assert!(measurement.interval(Duration::from_secs(1)).contains(" 2 records/s"));
        assert!(measurement.result(at(2000)).to_string().contains("(1 records in 1.0 s)"));
        let samples = measurement.samples(at(2000), Timestamp(50_000));
        assert_eq!(samples, "planned_unix_s,latency_ms\n49.002000,2.000\n");
    }
}
