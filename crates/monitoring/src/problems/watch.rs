//! Problem watch: collects the reports of all nodes, and keeps the list of problems current.
//!
//! **Invariant:** one check runs at a time. Requests that arrive meanwhile share the next one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_core::control::{self, kind};
use chronik_core::problem::{Problem, Severity};
use chronik_peer::Message;
use chronik_types::{BrokerId, Monotonic, Offset, Timestamp};
use futures_util::future::join_all;
use parking_lot::Mutex;
use prost::Message as _;

use super::announcement::{Announcement, Announcer};
use super::clocks::ClockOffsets;
use super::diagnosis::{Contact, Evidence, Response, diagnose};
use super::report::{NodeReport, Start};
use super::{balance, local, partitions};
use crate::Monitoring;
use crate::metrics::image::MinIsr;

const CHECK_INTERVAL: Duration = Duration::from_secs(2);
const MEASURE_INTERVAL: Duration = Duration::from_secs(5);
/// Time limit for a report.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The same for a node that did not respond last time, so that it does not delay each check.
const SILENT_TIMEOUT: Duration = Duration::from_millis(500);
/// A longer time between two checks means that this node was paused.
const PAUSE: Duration = Duration::from_secs(6);
/// The first protocol version with reports.
const REPORT_VERSION: u32 = 3;

/// See the module.
#[derive(Default)]
pub(crate) struct ProblemWatch {
    /// Locked during a check.
    checker: tokio::sync::Mutex<Checker>,
    last: Mutex<Outcome>,
    /// The last result of [`local::measured`]; `None` before the first one.
    measured: tokio::sync::watch::Sender<Option<Vec<Problem>>>,
}

/// The state between checks.
#[derive(Default)]
struct Checker {
    /// Whether each node responds, and since when.
    responding: BTreeMap<BrokerId, (bool, Monotonic)>,
    /// The end of the last image, and whether its partitions are in sync.
    in_sync: Option<(Offset, bool)>,
    /// The problem if that image is uneven.
    uneven: Option<Problem>,
}

/// The result of a check.
#[derive(Default)]
struct Outcome {
    began: Monotonic,
    reached: Vec<i32>,
    silent: Vec<i32>,
    lease_holder: Option<i32>,
    problems: Vec<Problem>,
    /// Whether this node writes the events: it has the lowest ID among the nodes whose disks work best.
    writes_events: bool,
}

impl ProblemWatch {
    /// The list of the last check.
    pub fn last(&self) -> Vec<Problem> {
        self.last.lock().problems.clone()
    }
}

/// Checks the cluster and announces changes until the node stops.
pub(crate) async fn run(monitoring: Arc<Monitoring>) {
    let watch = &monitoring.problems;
    let measure = async {
        loop {
            let own = Arc::clone(&monitoring);
            let faults = chronik_env::blocking(move || local::measured(&own)).await;
            watch.measured.send_replace(Some(faults));
            tokio::time::sleep(MEASURE_INTERVAL).await;
        }
    };
    let announce = async {
        let mut announcer = Announcer::default();
        let mut written = BTreeSet::new();
        loop {
            let problems = current(&monitoring).await;
            for change in announcer.changes(&problems, monitoring.core.now()) {
                change.log();
                // The node that wrote the start also writes the end, even if another one has taken over.
                let is_own = match &change {
                    Announcement::Began(problem) if watch.last.lock().writes_events => {
                        written.insert(problem.id.clone());
                        true
                    }
                    Announcement::Began(_) => false,
                    Announcement::Ended(problem) => written.remove(&problem.id),
                };
                if is_own {
                    monitoring.core.add_event(change.event());
                }
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    };
    futures_util::future::join(measure, announce).await;
}

/// The problems according to a check that begins after this call.
pub async fn current(monitoring: &Monitoring) -> Vec<Problem> {
    let watch = &monitoring.problems;
    let called = monitoring.core.now();
    if monitoring.core.is_registered(&monitoring.core.image()) {
        // Before its first measurement, a node would pass for healthy. A disk that hangs has a problem of its own.
        let mut measured = watch.measured.subscribe();
        let _ = tokio::time::timeout(TIMEOUT, measured.wait_for(Option::is_some)).await;
    }

    let mut checker = watch.checker.lock().await;
    if watch.last.lock().began <= called {
        let outcome = checker.check(monitoring).await;
        *watch.last.lock() = outcome;
    }
    watch.last()
}

/// Handles [`kind::DESCRIBE_HEALTH`].
pub(crate) fn describe_health(monitoring: &Monitoring, version: u32) -> Message {
    Message { version, ..Message::new(kind::HEALTH, own_report(monitoring).encode_to_vec()) }
}

fn own_report(monitoring: &Monitoring) -> NodeReport {
    let watch = &monitoring.problems;
    let mut faults = local::known(monitoring);
    faults.extend(watch.measured.borrow().iter().flatten().cloned());
    let last = watch.last.lock();
    let start = |one: &Problem| Some(Start { id: one.id.clone(), since_ms: one.since_ms? });
    let age = monitoring.core.now().since(last.began);
    NodeReport {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        leader: monitoring.core.metadata.leadership().leader.map(|leader| leader.0),
        has_lease: monitoring.core.metadata.leadership_status().has_lease,
        faults,
        check_age_ms: u64::try_from(age.as_millis()).unwrap_or(u64::MAX),
        reached: last.reached.clone(),
        silent: last.silent.clone(),
        lease_holder: last.lease_holder,
        starts: last.problems.iter().filter_map(start).collect(),
        time_ms: Some(monitoring.core.env.clock.wall().0),
    }
}

async fn request_report(monitoring: &Monitoring, node: BrokerId, timeout: Duration) -> Response {
    // An older node logs a warning for each unknown request, so it gets a cheap one that it knows.
    let request = |version| match version {
        REPORT_VERSION.. => Message::new(kind::DESCRIBE_HEALTH, Bytes::new()),
        _ => control::encode(kind::DESCRIBE_TRAFFIC, &(), version),
    };
    let deadline = monitoring.core.after(timeout);
    match monitoring.core.call_with(node, request, deadline).await {
        Ok(reply) if reply.kind == kind::HEALTH => {
            NodeReport::decode(reply.head).map_or(Response::Silent, Response::Report)
        }
        Ok(_) => Response::Older,
        Err(_) => Response::Silent,
    }
}

/// Compares the times of the reports, and keeps this node from deleting records early if its own clock is ahead.
fn compare_clocks(
    monitoring: &Monitoring,
    responses: &BTreeMap<BrokerId, Response>,
    asked_at: Timestamp,
    began: Monotonic,
) -> ClockOffsets {
    let core = &monitoring.core;
    let during = asked_at..=core.env.clock.wall();
    let mut clocks = ClockOffsets::new(core.options.node_id);
    for (node, response) in responses {
        if let Response::Report(NodeReport { time_ms: Some(time), .. }) = response {
            clocks.add(*node, Timestamp(*time), &during);
        }
    }

    if clocks.has_others() {
        let skew_ms = clocks.skew_ms(core.options.node_id);
        core.storage.confirm_time(Timestamp(asked_at.0.saturating_sub(skew_ms)), began);
    }
    clocks
}

impl Checker {
    async fn check(&mut self, monitoring: &Monitoring) -> Outcome {
        let me = monitoring.core.options.node_id;
        let clock = &monitoring.core.env.clock;
        let asked_at = clock.wall();
        let began = clock.monotonic();
        let members = monitoring.core.metadata.members().into_iter();
        let voters: BTreeSet<_> = members.filter(|one| one.voter).map(|one| one.node_id).collect();
        let mut others = voters.clone();
        others.extend(monitoring.core.committed.borrow().image.brokers().map(|broker| broker.id));
        others.remove(&me);
        let responding = &self.responding;
        let requests = others.iter().map(|node| async move {
            let was_silent = responding.get(node).is_some_and(|(responds, _)| !responds);
            let timeout = if was_silent { SILENT_TIMEOUT } else { TIMEOUT };
            (*node, request_report(monitoring, *node, timeout).await)
        });

        let mut responses: BTreeMap<_, _> = join_all(requests).await.into_iter().collect();
        let clocks = compare_clocks(monitoring, &responses, asked_at, began);
        let ids = |is_silent: bool| {
            let nodes =
                responses.iter().filter(|(_, one)| (**one == Response::Silent) == is_silent);
            nodes.map(|(node, _)| node.0).collect::<Vec<_>>()
        };
        let reached = ids(false);
        let silent = ids(true);
        let mut own = NodeReport {
            reached: reached.clone(),
            silent: silent.clone(),
            ..own_report(monitoring)
        };
        own.faults.extend(clocks.problems());
        responses.insert(me, Response::Report(own));
        let reports = || {
            responses.iter().filter_map(|(node, response)| match response {
                Response::Report(report) => Some((*node, report)),
                Response::Older | Response::Silent => None,
            })
        };
        let lease_holder = reports().find(|(_, report)| report.has_lease).map(|(node, _)| node.0);
        let is_failing =
            |report: &NodeReport| report.faults.iter().any(|one| one.severity() == Severity::Bad);
        let writer = reports().min_by_key(|(node, report)| (is_failing(report), *node));
        let writes_events = writer.is_some_and(|(node, _)| node == me);
        let now = clock.monotonic();
        if now.since(monitoring.problems.last.lock().began) > PAUSE {
            self.responding.clear();
        }
        let contacts = self.contacts(responses, now);
        let (image, end) = {
            let committed = monitoring.core.committed.borrow();
            (committed.image.clone(), committed.end())
        };
        let min_isr = MinIsr::new(&image, me, &monitoring.core.options.static_configs);
        let known = self.in_sync.filter(|(known, _)| *known == end);
        let known = known.map(|(_, it)| (it, self.uneven.clone()));
        let now = clock.wall();
        // This can visit all partitions.
        let diagnosis = chronik_env::blocking(move || {
            let (is_in_sync, uneven) = known.unwrap_or_else(|| {
                (partitions::are_in_sync(&image), balance::uneven(&image, &min_isr))
            });
            let problems = diagnose(&Evidence {
                now,
                observer: me,
                contacts: &contacts,
                voters: &voters,
                image: &image,
                is_in_sync,
                uneven: uneven.as_ref(),
                min_isr: &min_isr,
            });
            (problems, is_in_sync, uneven)
        });
        let (problems, is_in_sync, uneven) = diagnosis.await;
        self.in_sync = Some((end, is_in_sync));
        self.uneven = uneven;
        Outcome { began, reached, silent, lease_holder, problems, writes_events }
    }

    /// Adds to each response for how long the node has been in its state.
    fn contacts(
        &mut self,
        responses: BTreeMap<BrokerId, Response>,
        now: Monotonic,
    ) -> BTreeMap<BrokerId, Contact> {
        let before = std::mem::take(&mut self.responding);
        let contact = |(node, response): (BrokerId, Response)| {
            let responds = response != Response::Silent;
            let same = before.get(&node).filter(|(responded, _)| *responded == responds);
            let since = same.map_or(now, |(_, since)| *since);
            self.responding.insert(node, (responds, since));
            (node, Contact { response, unchanged_for: now.since(since) })
        };
        responses.into_iter().map(contact).collect()
    }
}
