//! Trace of a run: one line per event, a hash to compare two runs of a seed, and event counters.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::fmt::{self, Write as _};

use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id};
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::layer::{Context, SubscriberExt as _};
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::{Layer, Registry};

use super::args::Args;
use crate::checkers::Checked;

/// Wall-clock time at the start of the run, in milliseconds.
pub const EPOCH: i64 = 1_700_000_000_000;
/// Number of lines that the report of a failure contains.
const TAIL_LINES: usize = 60;

#[derive(Default)]
struct Trace {
    /// Milliseconds since the start.
    now: u64,
    hash: u64,
    lines: u64,
    echo: bool,
    tail: VecDeque<String>,
    counts: BTreeMap<&'static str, u64>,
    /// Leader of the metadata quorum, by cluster and term.
    leaders: BTreeMap<(usize, i64), String>,
    /// The hosts of each cluster.
    clusters: Vec<Vec<String>>,
    /// The names of the features and faults that take part.
    mix: String,
    /// The last scenario that has begun.
    scenario: Option<String>,
    /// The time at which the past of the cluster has ended, or 0.
    past_end: u64,
    violation: Option<String>,
}

impl Trace {
    fn cluster_of(&self, host: &str) -> usize {
        let has_host = |hosts: &Vec<String>| hosts.iter().any(|other| other == host);
        self.clusters.iter().position(has_host).expect("each node is in a cluster")
    }
}

thread_local! {
    static TRACE: RefCell<Trace> = RefCell::default();
}

/// Installs a subscriber that adds all log events of the cluster to the trace.
pub fn install(args: &Args) {
    TRACE.with_borrow_mut(|trace| {
        trace.echo = trace.echo || args.trace;
        trace.hash = 0xcbf2_9ce4_8422_2325;
    });
    let level = if args.debug { Level::DEBUG } else { Level::INFO };
    let subscriber = Registry::default().with(Events { level });
    tracing::subscriber::set_global_default(subscriber).expect("no other subscriber is installed");
}

/// Registers the hosts that have a metadata quorum of their own.
pub fn add_cluster(hosts: Vec<String>) {
    TRACE.with_borrow_mut(|trace| trace.clusters.push(hosts));
}

/// Sets the names that the report lists as `mix`.
pub fn set_mix(names: &[&str]) {
    TRACE.with_borrow_mut(|trace| trace.mix = names.join(","));
}

/// Whether this host was the last one to lead its metadata quorum.
pub fn is_last_leader(host: &str) -> bool {
    TRACE.with_borrow(|trace| {
        let last = trace.leaders.range(..=(trace.cluster_of(host), i64::MAX)).next_back();
        last.is_some_and(|(_, leader)| leader == host)
    })
}

/// Sets the scenario that the report of a violation names.
pub fn set_scenario(name: String) {
    TRACE.with_borrow_mut(|trace| trace.scenario = Some(name));
}

/// Ends the past of the cluster. Its records and crashes do not make the rest of the run meaningful.
pub fn end_past() {
    note("WORLD", "the past ends");
    TRACE.with_borrow_mut(|trace| {
        trace.past_end = trace.now;
        trace.scenario = None;
        trace.counts.retain(|what, _| !["acked", "seen", "crashed"].contains(what));
    });
}

/// The simulated time without that of a completed past, in milliseconds.
pub fn since_past() -> u64 {
    TRACE.with_borrow(|trace| trace.now - trace.past_end)
}

/// Sets the simulated time.
pub fn set_now(millis: u64) {
    TRACE.with_borrow_mut(|trace| trace.now = millis);
}

/// The simulated time, in milliseconds since the start.
pub fn now() -> u64 {
    TRACE.with_borrow(|trace| trace.now)
}

/// Wall-clock time of the clients: one day behind, so that brokers accept their timestamps after a backward clock jump.
pub fn wall() -> i64 {
    EPOCH - 86_400_000 + now() as i64
}

/// Adds a line.
pub fn note(who: &str, what: impl fmt::Display) {
    TRACE.with_borrow_mut(|trace| {
        let line = format!("{:>7} {who:<9} {what}", trace.now);
        for byte in line.bytes().chain(*b"\n") {
            trace.hash = (trace.hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        }
        trace.lines += 1;
        if trace.echo {
            println!("{line}");
        }
        if trace.tail.len() == TAIL_LINES {
            trace.tail.pop_front();
        }
        trace.tail.push_back(line);
    });
}

/// Increments a counter of events. Runs with too few events are not meaningful.
pub fn count(what: &'static str) {
    TRACE.with_borrow_mut(|trace| *trace.counts.entry(what).or_default() += 1);
}

/// The value of a counter.
pub fn counted(what: &str) -> u64 {
    TRACE.with_borrow(|trace| trace.counts.get(what).copied().unwrap_or(0))
}

/// The mix and all counters, as text.
pub fn counts() -> String {
    TRACE.with_borrow(|trace| {
        let words = trace.counts.iter().map(|(what, count)| format!("{what}={count}"));
        format!("mix={} {}", trace.mix, words.collect::<Vec<_>>().join(" "))
    })
}

/// Reports a violated property. The first one ends the run.
pub fn violation(what: impl fmt::Display) {
    let what = what.to_string().replace('\n', " ");
    note("CHECK", format_args!("violated: {what}"));
    TRACE.with_borrow_mut(|trace| {
        let scenario = trace.scenario.as_ref().map(|name| format!("{name}: ")).unwrap_or_default();
        trace.violation.get_or_insert(scenario + &what);
    });
}

/// Reports the violation that a checker has found.
pub fn check(result: Checked) {
    if let Err(what) = result {
        violation(what);
    }
}

/// The first violation.
pub fn violated() -> Option<String> {
    TRACE.with_borrow(|trace| trace.violation.clone())
}

/// Number of lines and their hash.
pub fn digest() -> (u64, u64) {
    TRACE.with_borrow(|trace| (trace.lines, trace.hash))
}

/// Prints the last lines, unless all lines were printed already.
pub fn print_tail() {
    TRACE.with_borrow(|trace| {
        if !trace.echo {
            trace.tail.iter().for_each(|line| println!("{line}"));
        }
    });
}

/// Checks that each term of the metadata quorum has one leader.
fn became_leader(node: &str, term: i64) {
    count("elected");
    let other = TRACE.with_borrow_mut(|trace| {
        let leader =
            trace.leaders.entry((trace.cluster_of(node), term)).or_insert_with(|| node.to_owned());
        (leader != node).then(|| leader.clone())
    });
    if let Some(other) = other {
        violation(format_args!("{node} and {other} both became leader in term {term}"));
    }
}

/// Subscriber layer that writes log events to the trace.
struct Events {
    level: Level,
}

/// Host name of a span.
struct Host(String);

#[derive(Default)]
struct Fields {
    message: String,
    rest: String,
    name: String,
    epoch: Option<i64>,
}

impl Visit for Fields {
    fn record_i64(&mut self, field: &Field, value: i64) {
        if field.name() == "epoch" {
            self.epoch = Some(value);
        }
        self.record_debug(field, &value);
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        if field.name() == "name" {
            value.clone_into(&mut self.name);
        }
        self.record_debug(field, &value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let _ = match field.name() {
            "message" => write!(self.message, "{value:?}"),
            name => write!(self.rest, " {name}={value:?}"),
        };
    }
}

impl<S: Subscriber + for<'s> LookupSpan<'s>> Layer<S> for Events {
    fn enabled(&self, metadata: &Metadata<'_>, _: Context<'_, S>) -> bool {
        let own = metadata.target().starts_with("chronik");
        metadata.is_span() || (own && *metadata.level() <= self.level)
    }

    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        if attributes.metadata().name() == "node"
            && let Some(span) = context.span(id)
        {
            let mut fields = Fields::default();
            attributes.record(&mut fields);
            span.extensions_mut().insert(Host(fields.name));
        }
    }

    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        let mut fields = Fields::default();
        event.record(&mut fields);
        let spans = context.event_scope(event).into_iter().flatten();
        let host = spans.filter_map(|span| Some(span.extensions().get::<Host>()?.0.clone())).next();
        let host = host.unwrap_or_else(|| "-".to_owned());
        let level = event.metadata().level();
        let Fields { message, rest, epoch, .. } = fields;
        note(&host, format_args!("{level} {message}{rest}"));
        match message.as_str() {
            "became leader" => became_leader(&host, epoch.unwrap_or_default()),
            "broker refuses connections; fencing it" => count("refusals"),
            "the leader of the metadata quorum refuses connections" => count("leader_refusals"),
            // No scenario leaves a replica with a wrong claim, so the report would stop a partition without a cause.
            "keeping committed records that the leader lacks" => {
                violation(format_args!("{host} reports its leader as incomplete:{rest}"));
            }
            "discarding committed records that the leader lacks" => count("discarded_committed"),
            "enough traffic to replicate through the object store" => count("store_routes"),
            "records are replicated directly for now, not through the object store" => {
                count("store_fallbacks");
            }
            _ => {}
        }
    }
}
