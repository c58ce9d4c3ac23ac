//! Operator of a run with half failures: carries out one scenario after the other.
//!
//! **Invariants**
//! - A scenario begins when the cluster is healthy and all replicas are in sync.
//! - It destroys a copy of a committed record only while another one is intact. No record may be lost.

mod directories;
mod files;
mod lasting_faults;
mod lost_state;
pub mod past;
mod probes;
mod slow_disks;

use std::rc::Rc;
use std::time::Duration;

use chronik_env::{CrashKind, Rng};

use super::settle::{self, RECOVERY_TIMEOUT_MS};
use super::{Stage, health, note, voters};
use crate::simulation::cluster::Cluster;
use crate::simulation::faults::Fault;
use crate::simulation::history::NodeId;
use crate::simulation::node::{Machine, State, host_name};
use crate::simulation::plan::past::FORMER_NODE;
use crate::simulation::plan::{Scenario, between, shuffled};
use crate::simulation::trace;

const NAME: &str = "operator";

struct Operator {
    stage: Rc<Stage>,
    rng: Rng,
    cluster: Cluster,
}

/// Carries out the scenarios of the plan, and then ends the phase with faults.
pub async fn run(stage: Rc<Stage>, rng: Rng) {
    let mut operator = Operator::new(Rc::clone(&stage), rng);
    operator.wait_until_healthy("the start").await;
    for scenario in stage.plan.scenarios.iter().copied() {
        operator.wait(1_000, 5_000).await;
        note(
            NAME,
            format_args!("SCENARIO {scenario:?}, min.insync.replicas={}", stage.plan.min_isr),
        );
        trace::set_scenario(format!("{scenario:?}"));
        operator.carry_out(scenario).await;
        operator.wait_until_healthy("the scenario").await;
        trace::count("scenarios");
    }
    operator.apply(Fault::EndAll).await;
}

impl Operator {
    fn new(stage: Rc<Stage>, rng: Rng) -> Self {
        let cluster = stage.client(&rng, NAME);
        Self { stage, rng, cluster }
    }

    async fn carry_out(&mut self, scenario: Scenario) {
        match scenario {
            Scenario::OneWayLink => self.cut_one_direction().await,
            Scenario::NewConnections => self.drop_new_connections().await,
            Scenario::ControllerFirewall => self.drop_connections_to_controller().await,
            Scenario::LeaderLink => self.cut_leader_from_controller().await,
            Scenario::FollowerLink => self.cut_followers().await,
            Scenario::FarNode => self.delay_links().await,
            Scenario::HungDisk => self.hang_disk().await,
            Scenario::FailedDirectory => self.fail_directory().await,
            Scenario::MissingDirectory => self.start_without_directory().await,
            Scenario::DirectoryMoves => self.move_between_directories().await,
            Scenario::ReplacedDisk => self.replace_last_disk().await,
            Scenario::EarlierCopy => self.reset_to_earlier_copy().await,
            Scenario::JournalSkip => self.skip_journal_damage().await,
            Scenario::NewAddresses => self.change_addresses().await,
            Scenario::ReorderedDirectories => self.reorder_directories().await,
            Scenario::DamagedMetadata => self.damage_metadata().await,
            Scenario::Outage => self.lose_node_in_outage().await,
            Scenario::FullVolume => self.fill_volumes().await,
            Scenario::SlowDisk => self.slow_down_one_disk().await,
            Scenario::SlowDiskCrash => self.crash_beside_slow_disk().await,
            Scenario::SlowDiskRestarts => self.restart_beside_slow_disk().await,
            Scenario::TwoSlowDisks => self.slow_down_two_disks().await,
            Scenario::EvenlySlowDisks => self.slow_down_all_disks().await,
        }
    }

    fn machine(&self, node: NodeId) -> &Machine {
        self.stage.machines.iter().find(|machine| machine.id == node).expect("the node exists")
    }

    fn shuffled<T>(&self, items: Vec<T>) -> Vec<T> {
        shuffled(&self.rng, items)
    }

    /// All nodes in a random order.
    fn nodes(&self) -> [NodeId; 3] {
        self.shuffled(self.stage.plan.node_ids().collect()).try_into().expect("three nodes")
    }

    /// The controller, and the other nodes in a random order.
    fn controller_first(&self) -> [NodeId; 3] {
        let mut nodes = self.nodes();
        nodes.sort_by_key(|node| !trace::is_last_leader(&host_name(*node)));
        nodes
    }

    /// Waits for a random number of milliseconds.
    async fn wait(&self, from: u64, to: u64) {
        tokio::time::sleep(Duration::from_millis(between(&self.rng, from, to))).await;
    }

    /// Returns when the fault has happened.
    async fn apply(&self, fault: Fault) {
        self.stage.faults.borrow_mut().push(fault);
        while !self.stage.faults.borrow().is_empty() {
            self.wait(1, 1).await;
        }
    }

    async fn crash(&self, nodes: &[NodeId]) {
        let kind = if self.rng.chance(0.5) { CrashKind::PowerCut } else { CrashKind::Process };
        self.apply(Fault::Crash { nodes: nodes.to_vec(), kind }).await;
    }

    /// Stops a node in order, and waits for the end of its process.
    async fn stop(&self, node: NodeId) {
        self.apply(Fault::Stop { node }).await;
        let deadline = trace::now() + RECOVERY_TIMEOUT_MS;
        while self.machine(node).state.get() == State::Stopping {
            if trace::now() > deadline {
                trace::violation(format_args!("node {node} does not stop"));
            }
            self.wait(10, 10).await;
        }
        self.apply(Fault::Crash { nodes: vec![node], kind: CrashKind::Process }).await;
    }

    async fn stop_or_crash(&self, node: NodeId) {
        if self.rng.chance(0.5) { self.stop(node).await } else { self.crash(&[node]).await }
    }

    /// Starts nodes in this order: at once, or so slowly that the first ones can elect.
    async fn start(&self, nodes: &[NodeId]) {
        for (at, node) in nodes.iter().enumerate() {
            if at > 0 && self.rng.chance(0.6) {
                self.wait(1, 12_000).await;
            }
            self.apply(Fault::Start { nodes: vec![*node] }).await;
        }
    }

    async fn wait_until_healthy(&mut self, after: &str) {
        let deadline = trace::now() + RECOVERY_TIMEOUT_MS;
        while let Err(reason) = self.check_health().await {
            if trace::now() > deadline {
                trace::violation(format_args!("not recovered one minute after {after}: {reason}"));
            }
            self.wait(500, 500).await;
        }
        note(NAME, "the cluster is healthy");
    }

    async fn check_health(&mut self) -> Result<(), String> {
        let stage = &self.stage;

        settle::converge(stage, &mut self.cluster).await?;
        // The faults of the store, which also stop tables, and the gaps of tables are not part of a scenario.
        // The cluster must assume a loss after its last complete replica; the history shows whether there was one.
        let is_ignored = |kind: &str| {
            kind.starts_with("tier_") || kind.starts_with("table_") || kind == "data_loss"
        };
        health::check_problems(stage, &mut self.cluster, is_ignored).await?;
        // The quorum keeps a removed node as an observer.
        let has_left = |(node, _): &(NodeId, _)| *node == FORMER_NODE;
        match voters::members(&mut self.cluster).await {
            Some((voters, observers)) if voters.len() == 3 && observers.iter().all(has_left) => {
                Ok(())
            }
            members => Err(format!("not all nodes are voters: {members:?}")),
        }
    }
}
