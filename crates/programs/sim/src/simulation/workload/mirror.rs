//! Workload with two clusters: the clients of the source, a mirror, its cutover, and the clients of the target.

mod acls;
mod cutover;
mod groups;
mod honesty;
mod reader;
mod settle;
mod source;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_types::TopicPartition;
use tokio::task::{LocalSet, spawn_local};
use tokio::time::{Instant, sleep, sleep_until};

use self::cutover::Operator;
use super::{Phase, Stage, committer, producer, setup, transactions};
use crate::simulation::cluster::Cluster;

use crate::simulation::history::log::{Log, Trimmed};
use crate::simulation::history::mirror::FIRST_SOURCE_TOKEN;
use crate::simulation::history::{History, NodeId};
use crate::simulation::plan::Plan;
use crate::simulation::plan::mirror::{COMPACTED, Cutover, EXPIRING, MirrorPlan, TRIMMED};
use crate::simulation::trace;

/// Time limit of a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// Time between two attempts.
const RETRY: Duration = Duration::from_millis(200);
/// Time limit for the rest of the run after the last fault.
const END_TIMEOUT: Duration = Duration::from_secs(180);

/// State that the clients of both clusters share with the run.
pub struct Mirror {
    plan: MirrorPlan,
    usual: Rc<Stage>,
    /// The same machines, with the mirrored topics. Its phase is [`Phase::Done`] when all checks are complete.
    pub source: Rc<Stage>,
    pub target: Rc<Stage>,
    is_source_destroyed: Cell<bool>,
    has_cutover_begun: Cell<bool>,
    /// The partitions of [`TRIMMED`], by index.
    trimmed: RefCell<BTreeMap<i32, Trimmed>>,
    /// The partitions of the target, as a consumer has read them during the run.
    seen: RefCell<BTreeMap<TopicPartition, Log>>,
    /// The reason for the last repeated attempt.
    waits_for: RefCell<String>,
}

impl Mirror {
    pub fn new(plan: MirrorPlan, usual: Rc<Stage>, source: Plan, target: Rc<Stage>) -> Self {
        Self {
            plan,
            source: Stage::new(source, History::after(FIRST_SOURCE_TOKEN), usual.machines.clone()),
            usual,
            target,
            is_source_destroyed: Cell::default(),
            has_cutover_begun: Cell::default(),
            trimmed: RefCell::default(),
            seen: RefCell::default(),
            waits_for: RefCell::default(),
        }
    }

    /// Whether this node must not start.
    pub fn is_destroyed(&self, node: NodeId) -> bool {
        self.is_source_destroyed.get() && self.source.plan.node_ids().contains(&node)
    }

    /// Creates the topics and the ACLs, before the faults.
    pub async fn set_up(&self, rng: &Rng) {
        acls::create(self, rng).await;
        setup::run(&self.target, &rng.fork("target")).await;
        setup::run(&self.source, rng).await;
    }

    /// Runs the clients of both clusters, and the checks.
    pub async fn run(self: Rc<Self>, rng: Rng) {
        self.usual.until(Phase::Chaos).await;
        let begin = Instant::now();
        let steps = async {
            let mut operator = self.copy_and_cut_over(&rng, begin).await;
            settle::run(&self, &mut operator, &rng).await;
        };
        let limit = async {
            self.usual.until(Phase::Cutover).await;
            sleep(END_TIMEOUT).await;
        };
        tokio::select! {
            biased;
            () = steps => {}
            () = limit => trace::violation(format_args!(
                "no progress after the last fault: {}",
                self.waits_for.borrow()
            )),
        }
        self.source.phase.set(Phase::Done);
    }

    /// Runs all clients until the target has accepted writes for a while.
    async fn copy_and_cut_over(self: &Rc<Self>, rng: &Rng, begin: Instant) -> Operator {
        let mut operator = Operator::new(Rc::clone(self), rng);
        spawn_local(acls::deny_listing(Rc::clone(self), rng.fork("denial")));
        spawn_local(acls::watch(Rc::clone(self), rng.fork("acls")));
        // The clients of a set run while it is polled, and crash when it is dropped.
        let of_source = LocalSet::new();
        let of_target = LocalSet::new();
        of_source.run_until(async { source::spawn_clients(self, rng) }).await;
        of_target.spawn_local(reader::follow(Rc::clone(self), rng.fork("consumer")));
        of_target.spawn_local(honesty::watch(Rc::clone(self), rng.fork("honesty")));
        let moved = spawn_local(groups::move_early(Rc::clone(self), rng.fork("moved")));
        let copy = async {
            sleep_until(begin + self.plan.created_at).await;
            operator.create().await;
            operator.watch_until(begin + self.plan.cutover_at).await;
        };
        of_target.run_until(of_source.run_until(copy)).await;
        let of_source = if self.plan.cutover == Cutover::Failover {
            of_source
        } else {
            drop(of_source);
            LocalSet::new()
        };
        let cutover = async {
            // Their writes are rejected until the promotion.
            spawn_writers(&self.target, &rng.fork("target"), "new-");
            of_source.run_until(operator.cut_over()).await;
            let group = "new-committer".to_owned();
            spawn_local(committer::run(Rc::clone(&self.target), rng.fork(&group), group));
            of_source.run_until(sleep(Duration::from_secs(3))).await;
            of_source.run_until(self.usual.until(Phase::Cutover)).await;
        };
        of_target.run_until(cutover).await;
        moved.abort();
        operator
    }

    /// Waits before the next attempt.
    async fn wait(&self, reason: impl ToString) {
        self.waits_for.replace(reason.to_string());
        sleep(RETRY).await;
    }

    /// The offset below which the source can have deleted records.
    fn deletable(&self, topic: &str, partition: i32) -> i64 {
        match topic {
            TRIMMED => self.trimmed.borrow().get(&partition).map_or(0, |trimmed| trimmed.sent),
            EXPIRING if self.plan.expires || self.has_first_retention_check() => i64::MAX,
            _ => 0,
        }
    }

    /// Whether a node of the source can have run for so long that it applies retention, whatever the interval.
    fn has_first_retention_check(&self) -> bool {
        let is_source = |node| self.source.plan.node_ids().contains(node);
        trace::now() >= 30_000 || self.usual.history.suspended.borrow().keys().any(is_source)
    }

    /// Adds the topics that a client of the target knows to its history, so that producers write to them. The compacted
    /// topic gets no new values, which would replace the copied ones.
    fn register_topics(&self, cluster: &Cluster) {
        let mut topics = self.target.history.topics.borrow_mut();
        for (id, view) in &cluster.topics {
            let topic = topics.entry(*id).or_default();
            topic.name.clone_from(&view.name);
            topic.is_compacted = view.name == COMPACTED;
            topic.created = (!topic.is_compacted).then(trace::now);
        }
    }
}

/// Starts the producers and transactional clients of a cluster.
pub fn spawn_writers(stage: &Rc<Stage>, rng: &Rng, prefix: &str) {
    for (number, plan) in stage.plan.producers.iter().enumerate() {
        let name = format!("{prefix}producer-{number}");
        spawn_local(producer::run(Rc::clone(stage), rng.fork(&name), name, *plan));
    }
    for (number, plan) in stage.plan.transactional.iter().enumerate() {
        let id = format!("{prefix}txn-{number}");
        spawn_local(transactions::run(Rc::clone(stage), rng.fork(&id), id, *plan));
    }
}
