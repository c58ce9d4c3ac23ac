//! Recent requests: time per phase and the slowest requests of the last ten minutes, for the web console. Only
//! requests whose phases are measured are counted.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use chronik_protocol::api::ApiKey;
use chronik_types::{Monotonic, Timestamp};
use parking_lot::Mutex;

use crate::metrics::disk_times::DiskTimes;
use crate::metrics::phases::{Phase, PhaseTimes};

const MINUTE: Duration = Duration::from_secs(60);
const MINUTES: usize = 10;
/// The time that a summary covers.
pub(crate) const PERIOD: Duration = MINUTE.saturating_mul(MINUTES as u32);
/// Limit of the slowest requests, both of each minute and in a summary.
const SLOWEST_MAX: usize = 100;

/// Measured requests of the last ten minutes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Latency {
    /// The time of each API.
    pub apis: Vec<ApiLatency>,
    /// The slowest requests first, at most 100. A wait that the client requested does not count.
    pub slowest: Vec<SlowRequest>,
    /// The disk times of each node.
    pub disks: Vec<DiskTimes>,
    /// The nodes that have replicated records through the object store in that time.
    pub store_replication_nodes: Vec<i32>,
}

/// The time of the requests of one API.
#[derive(Clone, Debug, PartialEq)]
pub struct ApiLatency {
    /// The name of the API.
    pub api: String,
    /// The number of measured requests.
    pub requests: u64,
    /// The total milliseconds of each phase.
    pub phases: Vec<(String, f64)>,
}

/// A slow request.
#[derive(Clone, Debug, PartialEq)]
pub struct SlowRequest {
    /// The node that received it.
    pub node: i32,
    /// The time of the response, in milliseconds since the Unix epoch.
    pub time: i64,
    /// The name of the API.
    pub api: String,
    /// The client ID, possibly shortened.
    pub client_id: Option<String>,
    /// The first topic of the request.
    pub topic: Option<String>,
    /// The milliseconds of each phase.
    pub phases: Vec<(String, f64)>,
}

impl Latency {
    /// Adds the requests of another node.
    pub fn merge(&mut self, other: Self) {
        for api in other.apis {
            match self.apis.iter_mut().find(|known| known.api == api.api) {
                Some(known) => known.merge(api),
                None => self.apis.push(api),
            }
        }
        self.disks.extend(other.disks);
        self.store_replication_nodes.extend(other.store_replication_nodes);
        self.slowest.extend(other.slowest);
        self.slowest.sort_by(|a, b| b.work_ms().total_cmp(&a.work_ms()));
        self.slowest.truncate(SLOWEST_MAX);
    }
}

impl ApiLatency {
    fn merge(&mut self, other: Self) {
        self.requests += other.requests;
        for (phase, millis) in other.phases {
            match self.phases.iter_mut().find(|(known, _)| *known == phase) {
                Some((_, total)) => *total += millis,
                None => self.phases.push((phase, millis)),
            }
        }
    }
}

impl SlowRequest {
    fn work_ms(&self) -> f64 {
        let work = self.phases.iter().filter(|(phase, _)| phase != Phase::Wait.label());
        work.map(|(_, millis)| millis).sum()
    }
}

/// A request whose phases were measured.
pub struct MeasuredRequest {
    pub api: &'static str,
    pub time: Timestamp,
    pub client_id: Option<Arc<str>>,
    pub topic: Option<Arc<str>>,
    pub phases: PhaseTimes,
}

/// The number of requests and the total time of their phases, by API.
type ApiTotals = BTreeMap<&'static str, (u64, PhaseTimes)>;

impl MeasuredRequest {
    fn add_to(&self, totals: &mut ApiTotals) {
        let (requests, phases) = totals.entry(self.api).or_default();
        *requests += 1;
        for (phase, time) in &self.phases {
            *phases.entry(*phase).or_default() += *time;
        }
    }

    /// The whole time without a wait that the client requested.
    fn work(&self) -> Duration {
        let work = self.phases.iter().filter(|(phase, _)| **phase != Phase::Wait);
        work.map(|(_, time)| *time).sum()
    }
}

/// Time per phase, and the slowest requests, of the last ten minutes.
#[derive(Default)]
pub struct RecentRequests {
    minutes: Mutex<VecDeque<Minute>>,
    /// Since the last minute summary.
    totals: Mutex<ApiTotals>,
}

#[derive(Default)]
struct Minute {
    start: Monotonic,
    apis: ApiTotals,
    /// The number of Produce requests by [`rounded_micros`].
    produce_micros: BTreeMap<u64, u64>,
    /// The slowest first, so that most requests are compared only with the last one.
    slowest: Vec<(Duration, MeasuredRequest)>,
}

impl RecentRequests {
    pub fn add(&self, now: Monotonic, request: MeasuredRequest) {
        request.add_to(&mut self.totals.lock());
        let mut minutes = self.minutes.lock();
        if minutes.back().is_none_or(|minute| now.since(minute.start) >= MINUTE) {
            if minutes.len() == MINUTES {
                minutes.pop_front();
            }
            minutes.push_back(Minute { start: now, ..Minute::default() });
        }
        if let Some(minute) = minutes.back_mut() {
            minute.add(request);
        }
    }

    /// The requests since the last call.
    pub fn take_totals(&self) -> ApiTotals {
        std::mem::take(&mut *self.totals.lock())
    }

    /// Times of the Produce requests of the last one to two minutes, each with its number of requests.
    pub fn produce_micros(&self, now: Monotonic) -> Vec<(u64, u64)> {
        let minutes = self.minutes.lock();
        let recent = minutes.iter().filter(|minute| now.since(minute.start) < MINUTE * 2);
        recent.flat_map(|minute| minute.produce_micros.clone()).collect()
    }

    /// The requests of the last ten minutes on this node.
    pub fn summary(&self, now: Monotonic, node: i32) -> Latency {
        let mut summary = Latency::default();
        for minute in &*self.minutes.lock() {
            if now.since(minute.start) < PERIOD {
                summary.merge(minute.summary(node));
            }
        }
        summary
    }
}

impl Minute {
    fn add(&mut self, request: MeasuredRequest) {
        request.add_to(&mut self.apis);
        let work = request.work();
        if request.api == ApiKey::Produce.name() {
            *self.produce_micros.entry(rounded_micros(work)).or_default() += 1;
        }
        if self.slowest.get(SLOWEST_MAX - 1).is_none_or(|(fastest, _)| *fastest < work) {
            self.slowest.truncate(SLOWEST_MAX - 1);
            let position = self.slowest.partition_point(|(other, _)| *other >= work);
            self.slowest.insert(position, (work, request));
        }
    }

    fn summary(&self, node: i32) -> Latency {
        let api = |(api, (requests, phases)): (&&str, &(u64, PhaseTimes))| ApiLatency {
            api: (*api).to_owned(),
            requests: *requests,
            phases: millis(phases),
        };
        let slow = |(_, request): &(Duration, MeasuredRequest)| SlowRequest {
            node,
            time: request.time.0,
            api: request.api.to_owned(),
            client_id: request.client_id.as_deref().map(str::to_owned),
            topic: request.topic.as_deref().map(str::to_owned),
            phases: millis(&request.phases),
        };
        Latency {
            store_replication_nodes: Vec::new(),
            apis: self.apis.iter().map(api).collect(),
            slowest: self.slowest.iter().map(slow).collect(),
            disks: Vec::new(),
        }
    }
}

/// Rounds up to two significant digits, and to 100 µs, which limits the number of different times.
fn rounded_micros(time: Duration) -> u64 {
    let micros = u64::from(u32::try_from(time.as_micros()).unwrap_or(u32::MAX)).max(100);
    micros.next_multiple_of(10_u64.pow(micros.ilog10() - 1).max(100))
}

fn millis(phases: &PhaseTimes) -> Vec<(String, f64)> {
    let millis = |(phase, time): (&Phase, &Duration)| {
        (phase.label().to_owned(), time.as_secs_f64() * 1_000.0)
    };
    phases.iter().map(millis).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fetch(journal_ms: u64, wait_ms: u64) -> MeasuredRequest {
        let millis = Duration::from_millis;
        let phases = [(Phase::Process, millis(journal_ms)), (Phase::Wait, millis(wait_ms))].into();
        MeasuredRequest { api: "Fetch", time: Timestamp(0), client_id: None, topic: None, phases }
    }

    fn at(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    #[test]
    fn the_slowest_requests_are_kept_and_requested_waits_do_not_count() {
        let recent = RecentRequests::default();
        for number in 0..1_000 {
            // Distributed over two minutes.
            recent.add(at(number / 10), fetch(number, 5_000 - number));
        }
        let summary = recent.summary(at(100), 1);
        let slowest: Vec<f64> = summary.slowest.iter().map(SlowRequest::work_ms).collect();
        assert_eq!(slowest, (900..1_000).rev().map(f64::from).collect::<Vec<_>>());
        let phases = vec![("process".into(), 499_500.0), ("wait".into(), 4_500_500.0)];
        assert_eq!(summary.apis, [ApiLatency { api: "Fetch".into(), requests: 1_000, phases }]);
    }

    #[test]
    fn recent_produce_requests_are_counted_by_their_time() {
        let recent = RecentRequests::default();
        recent.add(at(0), fetch(7, 0));
        for (second, millis) in [(0, 0), (1, 121), (2, 130), (60, 5)] {
            recent.add(at(second), MeasuredRequest { api: "Produce", ..fetch(millis, 0) });
        }
        assert_eq!(recent.produce_micros(at(60)), [(100, 1), (130_000, 2), (5_000, 1)]);
        assert_eq!(recent.produce_micros(at(120)), [(5_000, 1)]);
    }

    #[test]
    fn requests_are_forgotten_after_ten_minutes() {
        let recent = RecentRequests::default();
        (0..20).for_each(|minute| recent.add(at(minute * 60), fetch(1, 0)));
        assert_eq!(recent.minutes.lock().len(), MINUTES);
        let requests = |now| recent.summary(at(now), 1).apis.first().map(|api| api.requests);
        assert_eq!(requests(19 * 60), Some(10));
        assert_eq!(requests(24 * 60), Some(5));
        assert_eq!(requests(60 * 60), None);
    }
}
