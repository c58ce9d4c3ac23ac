//! Problem watch: collects the reports of all nodes, and keeps the list of problems current.
//!
//! **Invariant:** one check runs at a time. Requests that arrive meanwhile share the next one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_core::control::kind;
use chronik_core::problem::{Problem, Severity};
use chronik_metadata::DefaultMinIsr;
use chronik_peer::Message;
use chronik_types::{BrokerId, Monotonic, Offset, Timestamp};
use futures_util::future::join_all;
use parking_lot::Mutex;
use prost::Message as _;

use super::announcement::{Announcement, Announcer};
use super::clocks::ClockOffsets;
use super::diagnosis::{Contact, Evidence, Response, diagnose};
use super::report::{NodeReport, Start};
use super::{balance, durability, local, partitions};
use crate::Monitoring;

const CHECK_INTERVAL: Duration = Duration::from_secs(2);
const MEASURE_INTERVAL: Duration = Duration::from_secs(5);
/// Time limit for a report.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The same for a node that did not respond last time, so that it does not delay each check.
const SILENT_TIMEOUT: Duration = Duration::from_millis(500);
/// A longer time between two checks means that this node was paused.
const PAUSE: Duration = Duration::from_secs(6);

/// The list of problems as this node sees it, and the state of the checks that keep it current.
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
    responding: BTreeMap<BrokerId, Responding>,
    /// Kept while the image does not change, because it takes a visit of all partitions.
    image_facts: Option<ImageFacts>,
}

/// Whether a node responds, and since when that has been so.
struct Responding {
    responds: bool,
    since: Monotonic,
}

/// The part of the evidence that depends only on the metadata image.
#[derive(Clone)]
struct ImageFacts {
    /// The end offset of the image.
    end: Offset,
    is_in_sync: bool,
    uneven: Option<Problem>,
    durability: Vec<Problem>,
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
    futures_util::future::join(measure_faults(&monitoring), announce_changes(&monitoring)).await;
}

async fn measure_faults(monitoring: &Arc<Monitoring>) {
    let watch = &monitoring.problems;
    loop {
        let own = Arc::clone(monitoring);
        let faults = chronik_env::blocking(move || local::measured(&own)).await;
        watch.measured.send_replace(Some(faults));
        tokio::time::sleep(MEASURE_INTERVAL).await;
    }
}

async fn announce_changes(monitoring: &Monitoring) {
    let watch = &monitoring.problems;
    let mut announcer = Announcer::default();
    let mut written = BTreeSet::new();
    loop {
        let problems = current(monitoring).await;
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
    let start =
        |problem: &Problem| Some(Start { id: problem.id.clone(), since_ms: problem.since_ms? });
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
    let request = |_| Message::new(kind::DESCRIBE_HEALTH, Bytes::new());
    let deadline = monitoring.core.after(timeout);
    match monitoring.core.call_with(node, request, deadline).await {
        Ok(reply) if reply.kind == kind::HEALTH => {
            NodeReport::decode(reply.head).map_or(Response::Silent, Response::Report)
        }
        Ok(_) | Err(_) => Response::Silent,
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

fn reports(
    responses: &BTreeMap<BrokerId, Response>,
) -> impl Iterator<Item = (BrokerId, &NodeReport)> {
    responses.iter().filter_map(|(node, response)| match response {
        Response::Report(report) => Some((*node, report)),
        Response::Silent => None,
    })
}

/// The node that writes the events: the one with the lowest ID, if possible among those without a severe fault.
fn event_writer(responses: &BTreeMap<BrokerId, Response>) -> Option<BrokerId> {
    let (writer, _) = reports(responses).min_by_key(|(node, report)| {
        let is_failing = report.faults.iter().any(|fault| fault.severity() == Severity::Bad);
        (is_failing, *node)
    })?;
    Some(writer)
}

impl Checker {
    async fn check(&mut self, monitoring: &Monitoring) -> Outcome {
        let me = monitoring.core.options.node_id;
        let clock = &monitoring.core.env.clock;
        let asked_at = clock.wall();
        let began = clock.monotonic();

        let members = monitoring.core.metadata.members().into_iter();
        let voters: BTreeSet<_> =
            members.filter(|member| member.voter).map(|member| member.node_id).collect();
        let mut responses = self.request_reports(monitoring, &voters).await;
        let clocks = compare_clocks(monitoring, &responses, asked_at, began);

        let mut reached = Vec::new();
        let mut silent = Vec::new();
        for (node, response) in &responses {
            match response {
                Response::Report(_) => reached.push(node.0),
                Response::Silent => silent.push(node.0),
            }
        }

        let mut own = NodeReport {
            reached: reached.clone(),
            silent: silent.clone(),
            ..own_report(monitoring)
        };
        own.faults.extend(clocks.problems());
        responses.insert(me, Response::Report(own));
        let lease_holder =
            reports(&responses).find(|(_, report)| report.has_lease).map(|(node, _)| node.0);
        let writes_events = event_writer(&responses) == Some(me);

        let now = clock.monotonic();
        if now.since(monitoring.problems.last.lock().began) > PAUSE {
            // This node does not know which nodes would have responded during its pause.
            self.responding.clear();
        }
        let contacts = self.contacts(responses, now);
        let problems = self.find_problems(monitoring, contacts, voters).await;
        Outcome { began, reached, silent, lease_holder, problems, writes_events }
    }

    /// Asks all other voters and registered brokers at once.
    async fn request_reports(
        &self,
        monitoring: &Monitoring,
        voters: &BTreeSet<BrokerId>,
    ) -> BTreeMap<BrokerId, Response> {
        let mut others = voters.clone();
        others.extend(monitoring.core.committed.borrow().image.brokers().map(|broker| broker.id));
        others.remove(&monitoring.core.options.node_id);

        let requests = others.iter().map(|node| async move {
            let was_silent = self.responding.get(node).is_some_and(|last| !last.responds);
            let timeout = if was_silent { SILENT_TIMEOUT } else { TIMEOUT };
            (*node, request_report(monitoring, *node, timeout).await)
        });
        join_all(requests).await.into_iter().collect()
    }

    /// Runs the diagnosis with the committed image, on a thread that can block, because it can visit all partitions.
    async fn find_problems(
        &mut self,
        monitoring: &Monitoring,
        contacts: BTreeMap<BrokerId, Contact>,
        voters: BTreeSet<BrokerId>,
    ) -> Vec<Problem> {
        let me = monitoring.core.options.node_id;
        let (image, end) = {
            let committed = monitoring.core.committed.borrow();
            (committed.image.clone(), committed.end())
        };
        let min_isr = DefaultMinIsr::new(&image, me, &monitoring.core.options.static_configs);
        let known = self.image_facts.as_ref().filter(|facts| facts.end == end).cloned();
        let now = monitoring.core.env.clock.wall();

        let diagnosis = chronik_env::blocking(move || {
            let facts = known.unwrap_or_else(|| ImageFacts {
                end,
                is_in_sync: partitions::are_in_sync(&image),
                uneven: balance::uneven(&image),
                durability: durability::problems(&image),
            });
            let problems = diagnose(&Evidence {
                now,
                observer: me,
                contacts: &contacts,
                voters: &voters,
                image: &image,
                is_in_sync: facts.is_in_sync,
                uneven: facts.uneven.as_ref(),
                durability: &facts.durability,
                min_isr,
            });
            (problems, facts)
        });
        let (problems, facts) = diagnosis.await;
        self.image_facts = Some(facts);
        problems
    }

    /// Adds to each response for how long the node has been in its state.
    fn contacts(
        &mut self,
        responses: BTreeMap<BrokerId, Response>,
        now: Monotonic,
    ) -> BTreeMap<BrokerId, Contact> {
        let before = std::mem::take(&mut self.responding);
        let mut contacts = BTreeMap::new();
        for (node, response) in responses {
            let responds = response != Response::Silent;
            let since = match before.get(&node) {
                Some(last) if last.responds == responds => last.since,
                _ => now,
            };
            self.responding.insert(node, Responding { responds, since });
            contacts.insert(node, Contact { response, unchanged_for: now.since(since) });
        }
        contacts
    }
}
