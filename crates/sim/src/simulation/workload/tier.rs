//! Workload with an object store: the usual clients, topics that lose records, faults of the store, and a restore.
//!
//! The usual checks cover the usual topics, whose old records are only in the store. The other topics have a stage and a
//! history of their own.

mod catalogs;
mod clients;
mod reader;
mod restore;
mod settle;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_env::store::{SimStore, StoreErrorKind, StoreFaults};
use chronik_types::TopicPartition;
use tokio::task::spawn_local;
use tokio::time::{sleep, timeout};

use super::{Phase, Stage, note, pause, setup};
use crate::simulation::args::Args;
use crate::simulation::cluster::Cluster;
use crate::simulation::faults::Fault;
use crate::simulation::history::log::{Entry, Trimmed};
use crate::simulation::history::{History, Token};
use crate::simulation::node::Machine;
use crate::simulation::plan::between;
use crate::simulation::plan::tier::{EXPIRING, Restore, TRIMMED, TierPlan, TierTimes};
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
    args: Args,
    plan: TierPlan,
    usual: Rc<Stage>,
    /// The same machines, with the topics that lose records.
    losing: Rc<Stage>,
    store: SimStore,
    /// Machines and faults that the run adds in its next step.
    pub new_machines: RefCell<Vec<Rc<Machine>>>,
    pub faults: RefCell<Vec<Fault>>,
    pub is_done: Cell<bool>,
    /// The only partition of [`TRIMMED`].
    trimmed: Cell<Trimmed>,
    /// The contents that must never change, from disks, objects and the restored cluster.
    known: RefCell<BTreeMap<TopicPartition, BTreeMap<i64, Entry>>>,
    /// The objects whose contents are in `known`.
    checked: RefCell<BTreeSet<String>>,
    /// The reason for the last repeated attempt.
    waits_for: RefCell<String>,
}

impl Tier {
    pub fn new(args: &Args, usual: Rc<Stage>) -> Self {
        let plan = TierPlan::drawn(args, usual.plan.chaos);
        let store = SimStore::new(args.seed);
        usual.machines.iter().for_each(|machine| _ = machine.store.replace(Some(store.clone())));
        Self {
            args: args.clone(),
            losing: Stage::new(plan.losing(args), History::after(TOKENS), usual.machines.clone()),
            plan,
            usual,
            store,
            new_machines: RefCell::default(),
            faults: RefCell::default(),
            is_done: Cell::default(),
            trimmed: Cell::default(),
            known: RefCell::default(),
            checked: RefCell::default(),
            waits_for: RefCell::default(),
        }
    }

    /// Main function of the first client machine.
    pub async fn run(self: Rc<Self>, rng: Rng) -> turmoil::Result {
        setup::run(&self.losing, &rng.fork("losing")).await;
        spawn_local(super::run(Rc::clone(&self.usual), rng.clone(), 0));
        let rng = rng.fork("tier");
        self.until(Phase::Chaos).await;
        clients::spawn(&self, &rng);
        spawn_local(reader::read_anywhere(Rc::clone(&self), rng.fork("reader")));
        let watch = spawn_local(catalogs::watch(Rc::clone(&self)));
        let disaster = async {
            let Restore::Disaster(at) = self.plan.restore else { return None };
            sleep(at).await;
            Some(self.store.fork(rng.u64()))
        };
        let faults = self.disturb(&self.store, rng.fork("store"), self.usual.plan.chaos);
        let (copy, ()) = tokio::join!(disaster, faults);
        self.until(Phase::Healing).await;
        self.losing.phase.set(Phase::Reading);
        self.until(Phase::Done).await;
        let steps = async {
            let logs = settle::run(&self, &rng).await;
            watch.abort();
            restore::run(&self, &rng.fork("restore"), copy, &logs).await;
        };
        if timeout(END_TIMEOUT, steps).await.is_err() {
            trace::violation(format_args!(
                "no progress after the last fault: {}",
                self.waits_for.borrow()
            ));
        }
        self.is_done.set(true);
        std::future::pending().await
    }

    async fn until(&self, phase: Phase) {
        while self.usual.phase.get() < phase {
            sleep(Duration::from_millis(5)).await;
        }
    }

    /// Changes the faults of a store again and again, and ends them after `duration`.
    async fn disturb(&self, store: &SimStore, rng: Rng, duration: Duration) {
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
            let _ = timeout(duration, changes).await;
        }
        store.set_faults(StoreFaults::default());
    }

    /// Waits before the next attempt.
    async fn wait(&self, reason: impl ToString) {
        self.waits_for.replace(reason.to_string());
        sleep(RETRY).await;
    }

    /// A client of the first cluster that knows all topics.
    fn client(&self, rng: &Rng, name: &str) -> Cluster {
        self.usual.client(rng, name).with_topics(|_| true)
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
        outage: outages.get(rng.below(30) as usize).copied(),
        hangs: rng.chance(0.02),
        error_rate: rate(),
        lost_response_rate: rate(),
        late_put_rate: rate(),
        omission_rate: rate(),
        corruption_rate: rate(),
    }
}
