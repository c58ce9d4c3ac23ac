//! Tables of the topics: their settings and pauses, and the snapshots that the catalogs in the store have shown.
//!
//! A catalog has the committed pointer of each table with its positions. Its files are read at once, past the faults of
//! the store. Its rows are compared with the logs at the end, when the most is known about them.

mod compare;
mod files;
pub mod restore;
pub mod settle;
pub mod watch;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use chronik_env::Rng;
use chronik_metadata::Table;
use chronik_types::{TopicId, TopicPartition};
use tokio::task::spawn_local;
use tokio::time::sleep;

use self::files::{Files, Row};
use super::{RETRY, Tier};
use crate::simulation::cluster::Cluster;
use crate::simulation::history::Token;
use crate::simulation::plan::TablePlan;
use crate::simulation::trace;
use crate::simulation::workload::admin::{TOPIC_RESOURCE, set_configs};
use crate::simulation::workload::{Stage, setup};

const NAME: &str = "tables";

/// What the run knows about the tables of the first cluster.
#[derive(Default)]
pub struct Tables {
    files: Files,
    /// By topic and generation.
    snapshots: RefCell<BTreeMap<String, BTreeMap<u64, Rc<Snapshot>>>>,
    /// The tables whose pause was requested. Each has the last token before its end, if that is known.
    pauses: RefCell<BTreeMap<String, Option<Token>>>,
}

/// A table at one committed pointer.
struct Snapshot {
    table: Table,
    /// In order.
    rows: Vec<Row>,
    /// Whether a pause or a full disk can have let retention and compaction pass its positions.
    was_released: bool,
}

impl Snapshot {
    fn tp(&self, partition: i32) -> TopicPartition {
        TopicPartition { topic_id: TopicId::from(self.table.pointer.topic_id), partition }
    }

    /// Zero before the first read.
    fn position(&self, partition: i32) -> i64 {
        self.table.position(partition).map_or(0, |position| position.offset)
    }

    fn rows_of(&self, partition: i32) -> impl Iterator<Item = &Row> {
        self.rows.iter().filter(move |row| row.partition == partition)
    }

    /// Adds the table and the generation to the text of a violation.
    fn named(&self, what: String) -> String {
        let pointer = &self.table.pointer;
        format!("table {} in generation {}: {what}", pointer.name, pointer.generation)
    }
}

/// The tables of the topics of a stage.
fn plans(stage: &Stage) -> impl Iterator<Item = &TablePlan> {
    let exists = |table: &&TablePlan| stage.plan.topics.iter().any(|it| it.name == table.topic);
    stage.plan.tables.iter().filter(exists)
}

/// Enables the tables of a stage that begin before its first record.
pub async fn set_up(stage: &Stage, cluster: &mut Cluster) {
    for plan in plans(stage).filter(|plan| !plan.starts_late()) {
        while !enable(cluster, plan).await {
            setup::wait("the tables").await;
        }
    }
}

async fn enable(cluster: &mut Cluster, plan: &TablePlan) -> bool {
    set_configs(cluster, NAME, (TOPIC_RESOURCE, plan.topic), &plan.configs).await
}

/// Starts the clients that pause tables.
pub fn spawn(tier: &Rc<Tier>, rng: &Rng) {
    for stage in [&tier.usual, &tier.losing] {
        for plan in plans(stage) {
            let tier = Rc::clone(tier);
            let stage = Rc::clone(stage);
            spawn_local(pause(tier, stage, rng.fork(plan.topic), plan.clone()));
        }
    }
}

async fn pause(tier: Rc<Tier>, stage: Rc<Stage>, rng: Rng, plan: TablePlan) {
    let Some(times) = plan.pause.clone() else { return };
    let mut cluster = stage.client(&rng, NAME);
    sleep(times.start).await;
    trace::count("table_pauses");
    tier.tables.pauses.borrow_mut().insert(plan.topic.to_owned(), None);
    let resource = (TOPIC_RESOURCE, plan.topic);
    let configs = [("table.enable", "false")];
    let is_paused = plan.starts_late() || set_configs(&mut cluster, NAME, resource, &configs).await;
    sleep(times.end - times.start).await;
    while !enable(&mut cluster, &plan).await {
        sleep(RETRY).await;
    }
    // A request without a response can arrive later, and with `metadata.acks=leader` a change can be lost.
    if is_paused && !stage.plan.fast_path {
        let last = stage.history.sent.borrow().keys().next_back().copied().unwrap_or(0);
        tier.tables.pauses.borrow_mut().insert(plan.topic.to_owned(), Some(last));
    }
}

/// Ends the pauses that remain after the last fault.
pub async fn resume(tier: &Tier, rng: &Rng) {
    let mut cluster = tier.client(rng, NAME);
    for plan in plans(&tier.usual).chain(plans(&tier.losing)) {
        // The others must go on without a change of their settings.
        let is_needed = plan.pause.is_some() || tier.usual.plan.fast_path;
        while is_needed && !enable(&mut cluster, plan).await {
            tier.wait(format!("the table {} cannot be enabled", plan.topic)).await;
        }
    }
}
