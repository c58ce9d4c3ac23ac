//! Workload with an object store: the usual clients, topics that lose records, faults of the store, and a restore.
//!
//! The usual checks cover the usual topics, whose old records are only in the store. The other topics have a stage and a
//! history of their own.

mod catalogs;
mod clients;
mod honesty;
mod reader;
mod restore;
mod settle;
pub mod tables;
mod undo;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_env::store::{SimStore, StoreErrorKind, StoreFaults};
use chronik_types::TopicPartition;
use tokio::task::spawn_local;
use tokio::time::{sleep, timeout};

use self::tables::Tables;
use super::{Phase, Stage, note, pause, setup};
use crate::simulation::args::Args;
use crate::simulation::cluster::Cluster;
use crate::simulation::faults::Fault;
use crate::simulation::history::log::{Entry, Trimmed};
use crate::simulation::history::{History, NodeId, Token};
use crate::simulation::node::Machine;
use crate::simulation::plan::between;
use crate::simulation::plan::tier::{EXPIRING, Restore, TRIMMED, TierPlan, TierTimes, is_compared};
use crate::simulation::trace;

/// Time limit of a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// Time between two attempts.
const RETRY: Duration = Duration::from_millis(200);
/// Time limit for the rest of the run after the usual topics are read.
const END_TIMEOUT: Duration = Duration::from_secs(300);
/// Each stage has this many tokens.
const TOKENS: Token = 1 << 32;

/// State that the clients share with the run.
pub struct Tier {
    plan: TierPlan,
    /// The lowest node ID of the restored cluster.
    first_restored: NodeId,
    usual: Rc<Stage>,
    /// The same machines, with the topics that lose records.
    losing: Rc<Stage>,
    store: SimStore,
    /// Machines that the run adds in its next step.
    pub new_machines: RefCell<Vec<Rc<Machine>>>,

    pub is_done: Cell<bool>,
    /// The only partition of [`TRIMMED`].
    trimmed: Cell<Trimmed>,
    /// The contents that must never change, from disks, objects and the restored cluster.
    known: RefCell<BTreeMap<TopicPartition, BTreeMap<i64, Entry>>>,
    /// The objects whose contents are in `known`.
    checked: RefCell<BTreeSet<String>>,
    tables: Tables,
    /// The reason for the last repeated attempt.
    waits_for: RefCell<String>,
}

impl Tier {
    pub fn new(args: &Args, usual: Rc<Stage>, first_restored: NodeId) -> Self {
        let plan = TierPlan::drawn(args, usual.plan.chaos);
        let store = SimStore::new(args.seed);
        usual.machines.iter().for_each(|machine| _ = machine.store.replace(Some(store.clone())));
        Self {
            first_restored,
            losing: Stage::new(
                plan.losing(args, &usual.plan),
                History::after(TOKENS),
                usual.machines.clone(),
            ),
            plan,
            usual,
            store,
            new_machines: RefCell::default(),

            is_done: Cell::default(),
            trimmed: Cell::default(),
            known: RefCell::default(),
            checked: RefCell::default(),
            tables: Tables::default(),
            waits_for: RefCell::default(),
        }
    }

    /// Creates the topics, before the faults.
    pub async fn set_up(&self, rng: &Rng) {
        setup::run(&self.losing, rng).await;
    }

    /// Runs the clients, and the checks. The restore ends the first cluster, so it waits for the source of a mirror.
    pub async fn run(self: Rc<Self>, rng: Rng, source: Option<Rc<Stage>>) {
        self.usual.until(Phase::Chaos).await;
        clients::spawn(&self, &rng);
        spawn_local(reader::read_anywhere(Rc::clone(&self), rng.fork("reader")));
        let watch = spawn_local(catalogs::watch(Rc::clone(&self)));
        let watch_status = spawn_local(honesty::watch(Rc::clone(&self), rng.fork("honesty")));
        tables::spawn(&self, &rng.fork("tables"));
        let watch_tables = spawn_local(tables::watch::run(Rc::clone(&self)));
        let undo = spawn_local(undo::run(Rc::clone(&self), rng.fork("undo")));
        let disaster = async {
            let Restore::Disaster(at) = self.plan.restore else { return None };
            sleep(at).await;
            Some(self.store.fork(rng.u64()))
        };
        let end = timeout(self.usual.plan.chaos, self.usual.until(Phase::Cutover));
        let (copy, ()) = tokio::join!(disaster, self.disturb(&self.store, rng.fork("store"), end));
        self.usual.until(Phase::Healing).await;
        self.losing.phase.set(Phase::Reading);
        for stage in source.iter().chain([&self.usual]) {
            stage.until(Phase::Done).await;
        }
        let steps = async {
            undo.await.expect("the client does not panic");
            tables::resume(&self, &rng).await;
            let logs = settle::run(&self, &rng).await;
            tables::settle::run(&self, &logs).await;
            watch.abort();
            watch_status.abort();
            watch_tables.abort();
            restore::run(&self, &rng.fork("restore"), copy, &logs).await;
        };
        if timeout(END_TIMEOUT, steps).await.is_err() {
            trace::violation(format_args!(
                "no progress after the last fault: {}",
                self.waits_for.borrow()
            ));
        }
        self.is_done.set(true);
    }

    /// Changes the faults of a store again and again, until `end`.
    async fn disturb(&self, store: &SimStore, rng: Rng, end: impl Future) {
        let changes = async {
            loop {
                let faults = store_faults(&rng);
                note("store", format_args!("{faults:?}"));
                store.set_faults(faults);
                pause(&rng, Duration::from_millis(1_500)).await;
                if rng.chance(0.3) {
                    store.apply_late_puts();
                }
            }
        };
        if self.plan.has_store_faults {
            self.usual.has_store_faults.set(true);
            tokio::select! {
                biased;
                _ = end => {}
                () = changes => {}
            }
        }
        self.usual.has_store_faults.set(false);
        store.set_faults(StoreFaults::default());
    }

    /// Waits before the next attempt.
    async fn wait(&self, reason: impl ToString) {
        self.waits_for.replace(reason.to_string());
        sleep(RETRY).await;
    }

    /// A client of the first cluster that knows the topics of both stages.
    fn client(&self, rng: &Rng, name: &str) -> Cluster {
        self.usual.client(rng, name).with_topics(is_compared)
    }

    fn history(&self, tp: TopicPartition) -> &History {
        let is_losing = self.losing.history.topics.borrow().contains_key(&tp.topic_id.0);
        if is_losing { &self.losing.history } else { &self.usual.history }
    }

    /// The offset below which the cluster can have deleted records.
    fn deletable(&self, topic: &str) -> i64 {
        match topic {
            TRIMMED => self.trimmed.get().sent,
            EXPIRING => i64::MAX,
            _ => 0,
        }
    }

    fn times(&self) -> TierTimes {
        self.usual.plan.tier.expect("the cluster has a store")
    }

    /// A time that no clock has passed.
    fn latest_wall(&self) -> i64 {
        let jump = |(_, fault): &(Duration, Fault)| match fault {
            Fault::ClockJump { millis, .. } => (*millis).max(0),
            _ => 0,
        };
        trace::EPOCH + trace::now() as i64 + self.usual.plan.script.iter().map(jump).sum::<i64>()
    }
}

fn store_faults(rng: &Rng) -> StoreFaults {
    let rate = || if rng.chance(0.3) { between(rng, 1, 30) as f64 / 100.0 } else { 0.0 };
    let outages = [
        StoreErrorKind::Throttled,
        StoreErrorKind::NotFound,
        StoreErrorKind::Denied,
        StoreErrorKind::Other,
    ];
    StoreFaults {
        latency: Duration::from_millis(1 << rng.below(8)),
        slow_rate: 0.0,
        outage: outages.get(rng.below(30) as usize).copied(),
        hangs: rng.chance(0.02),
        error_rate: rate(),
        lost_response_rate: rate(),
        late_put_rate: rate(),
        omission_rate: rate(),
        corruption_rate: rate(),
        loss_rate: if rng.chance(0.3) { rate() } else { 0.0 },
        is_unmounted: rng.chance(0.04),
    }
}
