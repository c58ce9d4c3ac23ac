//! Workload: the clients of a run and its phases.

mod admin;
mod assignments;
mod batch;
mod committer;
mod consumer;
mod deadline;
mod groups;
mod health;
mod log_reader;
pub mod mirror;
mod operator;
mod producer;
mod reassignments;
mod record;
mod schemas;
mod settle;
mod setup;
pub mod tier;
mod transactions;
mod voters;

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_types::{TopicPartition, Uuid};

use self::consumer::Isolation;
pub use self::operator::past::Past;
use super::cluster::Cluster;
use super::faults::Fault;
use super::history::History;
use super::node::Machine;
use super::plan::Plan;
use super::trace;

/// Phase of a run. Clients check it between two operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// Creation of the topics, without faults.
    Setup,
    /// Faults happen.
    Chaos,
    /// No more faults, except those of the cutover of a mirror.
    Cutover,
    /// No more faults. All partitions must become available.
    Healing,
    /// The workload has ended. All records are read.
    Reading,
    /// All records are read.
    Done,
}

/// State that the clients share with the run.
pub struct Stage {
    pub phase: Cell<Phase>,
    /// Whether requests to the object store fail at random.
    pub has_store_faults: Cell<bool>,
    /// Damage that the cluster has not repaired yet.
    pub unrepaired: RefCell<Option<String>>,
    /// Whether a topic can have fewer replicas than the final checks expect.
    pub is_reassigning: Cell<bool>,
    /// Faults that a client has requested for the next step.
    pub faults: Rc<RefCell<Vec<Fault>>>,
    /// Whether this is the past of a cluster.
    is_past: bool,
    pub plan: Plan,
    pub history: Rc<History>,
    pub machines: Vec<Rc<Machine>>,
}

impl Stage {
    pub fn new(plan: Plan, history: History, machines: Vec<Rc<Machine>>) -> Rc<Self> {
        Rc::new(Self::initial(plan, Rc::new(history), machines))
    }

    /// The same cluster in its past, with other machines and its own phase.
    fn earlier(&self, plan: Plan, machines: Vec<Rc<Machine>>) -> Rc<Self> {
        let stage = Self::initial(plan, Rc::clone(&self.history), machines);
        Rc::new(Self { faults: Rc::clone(&self.faults), is_past: true, ..stage })
    }

    fn initial(plan: Plan, history: Rc<History>, machines: Vec<Rc<Machine>>) -> Self {
        Self {
            phase: Cell::new(Phase::Setup),
            has_store_faults: Cell::new(false),
            unrepaired: RefCell::default(),
            is_reassigning: Cell::new(false),
            faults: Rc::default(),
            is_past: false,
            plan,
            history,
            machines,
        }
    }

    /// Whether the workload continues.
    pub fn is_working(&self) -> bool {
        self.phase.get() < Phase::Reading
    }

    /// Waits for this phase or a later one.
    pub async fn until(&self, phase: Phase) {
        while self.phase.get() < phase {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    pub fn client(&self, rng: &Rng, name: &str) -> Cluster {
        let mut cluster =
            Cluster::new(rng.fork(name), Rc::clone(&self.history), self.machines.clone());
        // Most machines of a past can be off, and attempts to reach them would use up its time limits.
        cluster.prefers_running = self.is_past;
        cluster.with_topics(self.plan.uses_topic)
    }
}

/// Main function of a client machine.
pub async fn run(stage: Rc<Stage>, rng: Rng, host: u64) -> turmoil::Result {
    if host == 0 {
        setup::run(&stage, &rng).await;
    }
    stage.until(Phase::Chaos).await;
    let hosts = stage.plan.client_hosts;
    for (number, plan) in stage.plan.producers.iter().enumerate() {
        if number as u64 % hosts == host {
            let name = format!("producer-{number}");
            tokio::task::spawn_local(producer::run(
                Rc::clone(&stage),
                rng.fork(&name),
                name,
                *plan,
            ));
        }
    }
    for number in (0..stage.plan.consumers).filter(|number| number % hosts == host) {
        let name = format!("consumer-{number}");
        let isolation = match rng.fork(&name).chance(0.5) {
            true => Isolation::ReadCommitted,
            false => Isolation::ReadUncommitted,
        };
        let stage = Rc::clone(&stage);
        tokio::task::spawn_local(consumer::run(stage, rng.fork(&name), name, isolation));
    }
    for (number, plan) in stage.plan.transactional.iter().enumerate() {
        if number as u64 % hosts == host {
            let id = format!("txn-{number}");
            let (stage, rng) = (Rc::clone(&stage), rng.fork(&id));
            tokio::task::spawn_local(transactions::run(stage, rng, id, *plan));
        }
    }
    for number in (0..stage.plan.committers).filter(|number| number % hosts == host) {
        let name = format!("committer-{number}");
        tokio::task::spawn_local(committer::run(Rc::clone(&stage), rng.fork(&name), name));
    }
    for kind in stage.plan.groups.kinds.iter().copied() {
        for number in (0..stage.plan.groups.members).filter(|number| number % hosts == host) {
            let rng = rng.fork(&format!("{kind} member {number}"));
            tokio::task::spawn_local(groups::run(Rc::clone(&stage), rng, kind, number));
        }
    }
    for (number, plan) in stage.plan.admins.iter().enumerate() {
        if host == hosts - 1 {
            let name = format!("admin-{number}");
            tokio::task::spawn_local(admin::run(Rc::clone(&stage), rng.fork(&name), name, *plan));
        }
    }
    if stage.plan.voter_changes && host == 0 {
        tokio::task::spawn_local(voters::run(Rc::clone(&stage), rng.fork("voters")));
    }
    if stage.plan.has_reassignments && host == 0 {
        tokio::task::spawn_local(reassignments::run(Rc::clone(&stage), rng.fork("reassignments")));
    }
    if stage.plan.schemas.is_some() && host == hosts - 1 {
        tokio::task::spawn_local(schemas::run(Rc::clone(&stage), rng.fork("schemas")));
    }
    if host == hosts - 1 {
        tokio::task::spawn_local(health::run(Rc::clone(&stage), rng.fork("health")));
    }
    if !stage.plan.scenarios.is_empty() && host == 0 {
        tokio::task::spawn_local(operator::run(Rc::clone(&stage), rng.fork("operator")));
    }
    if host == 0 {
        settle::run(&stage, &rng).await;
    }
    std::future::pending().await
}

/// Waits for a random time with this mean.
async fn pause(rng: &Rng, mean: Duration) {
    let micros = rng.below(2 * mean.as_micros() as u64);
    tokio::time::sleep(Duration::from_micros(micros)).await;
}

/// A random partition of a topic that `filter` accepts.
fn some_partition(cluster: &Cluster, filter: impl Fn(&Uuid) -> bool) -> Option<TopicPartition> {
    let topics: Vec<_> = cluster.topics.iter().filter(|(id, _)| filter(id)).collect();
    let rng = &cluster.rng;
    let (id, topic) = topics.get(rng.below(topics.len() as u64) as usize)?;
    let partition = rng.below(topic.leaders.len() as u64) as i32;
    Some(TopicPartition { topic_id: chronik_types::TopicId(**id), partition })
}

/// Adds a line of a client to the trace.
fn note(who: &str, what: impl std::fmt::Display) {
    trace::note(who, what);
}
