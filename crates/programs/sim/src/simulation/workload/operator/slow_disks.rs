//! Scenarios with disks whose syncs take hundreds of milliseconds.
//!
//! **Invariant:** during each of them, clients check that writes continue, and that at most one node is excluded.

mod view;

use std::rc::Rc;
use std::time::Duration;

use chronik_env::DiskLatency;
use chronik_types::{Acks, TopicPartition};
use tokio::task::JoinSet;

use self::view::{DiskReport, check_partitions, disk_report, is_in_sync};
use super::lasting_faults::{FAULT_MS, NEVER};
use super::{NAME, Operator, probes};
use crate::checkers::exclusions::Exclusions;
use crate::simulation::cluster::Cluster;
use crate::simulation::faults::Fault;
use crate::simulation::firewall::{Packets, Rule};
use crate::simulation::history::NodeId;
use crate::simulation::plan::between;
use crate::simulation::trace;
use crate::simulation::workload::{Stage, note, settle};

/// The time in which a node must leave or join the in-sync sets. The times of simulated syncs vary widely, so a node
/// can need several tests to find its disk slow.
const CHANGE_MS_MAX: u64 = 45_000;
/// The time in which the problem of a fast disk must end. The controller doubles its wait with each repetition.
const RETURN_MS_MAX: u64 = 120_000;
/// Longer than any scenario.
const CLIENTS_MS: u64 = 600_000;
/// A disk that hangs for this time does not count as stalled.
const SHORT_HANG: Duration = Duration::from_millis(500);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const WATCH_INTERVAL: Duration = Duration::from_secs(1);

/// A disk that the operator has made slow.
#[derive(Clone, Copy)]
struct SlowDisk {
    node: NodeId,
    sync: Duration,
}

impl Operator {
    pub(super) async fn slow_down_one_disk(&mut self) {
        let _clients = self.start_clients();
        self.exclude(self.often_the_controller()).await;
        self.wait(1_000, 10_000).await;
        self.speed_up_disks().await;
    }

    /// The excluded node crashes, or one of the others, which is often the controller.
    pub(super) async fn crash_beside_slow_disk(&mut self) {
        let _clients = self.start_clients();
        let slow = self.exclude(self.often_the_controller()).await;
        self.wait(1, 3_000).await;

        let [crashed, ..] = self.nodes();
        self.crash(&[crashed]).await;
        if crashed != slow.node {
            self.check_takeover(slow, crashed).await;
        }
        self.wait(1, 5_000).await;

        self.start(&[crashed]).await;
        self.wait_for_exclusion(slow.node).await;
        self.speed_up_disks().await;
    }

    /// A rolling restart. Each other node stops only after the slow one has returned to the in-sync sets.
    pub(super) async fn restart_beside_slow_disk(&mut self) {
        let _clients = self.start_clients();
        let slow = self.exclude(self.often_the_controller()).await.node;

        for stopped in self.nodes() {
            self.stop(stopped).await;
            self.cluster.disconnect(stopped);
            if stopped != slow {
                let observer = self.node_except(&[slow, stopped]);
                let returned =
                    check_partitions(&mut self.cluster, observer, |one| is_in_sync(one, slow))
                        .await;
                trace::check(
                    returned.map_err(|why| format!("node {stopped} has stopped, but {why}")),
                );
                trace::count("returned_for_stop");
            }
            self.wait(1, 3_000).await;

            self.start(&[stopped]).await;
            self.wait_for_exclusion(slow).await;
        }
        self.speed_up_disks().await;
    }

    /// A second disk becomes slow, sometimes while the excluded node is cut off and fenced.
    pub(super) async fn slow_down_two_disks(&mut self) {
        let _clients = self.start_clients();
        let [first, second, fast] = self.nodes();
        let slow = self.exclude(first).await;
        self.set_sync_time(second, slow.sync);

        if self.rng.chance(0.5) {
            let rules = [second, fast].map(|other| Rule::both_ways(first, other, Packets::All));
            self.apply(Fault::Firewall { rules: rules.concat() }).await;
            self.wait_for_report(second, DiskReport::Excluded, CHANGE_MS_MAX).await;
            self.apply(Fault::Firewall { rules: Vec::new() }).await;
            trace::count("excluded_beside_fenced");
        }
        self.wait(FAULT_MS, FAULT_MS).await;
        self.speed_up_disks().await;
    }

    /// No node is excluded, neither while all disks are slow nor when they recover.
    pub(super) async fn slow_down_all_disks(&mut self) {
        let _clients = self.start_clients();
        let slow = self.slow_sync_time();
        let usual = self.stage.plan.disk.sync;

        for (sync, millis) in [(slow, FAULT_MS), (usual, 5_000)] {
            self.stage.plan.node_ids().for_each(|node| self.set_sync_time(node, sync));
            let end = trace::now() + millis;
            while trace::now() < end {
                for node in excluded_nodes(&self.stage, &mut self.cluster).await {
                    trace::violation(format_args!(
                        "node {node} is excluded, but all disks are equal"
                    ));
                }
                tokio::time::sleep(WATCH_INTERVAL).await;
            }
        }
    }

    /// The clients run until the result is dropped.
    fn start_clients(&self) -> JoinSet<()> {
        let end = trace::now() + CLIENTS_MS;
        let rng = self.rng.fork(&format!("slow disks until {end}"));
        let watcher = self.stage.client(&rng, "exclusions");

        let mut clients = self.start_probes(settle::all_partitions(&self.cluster), end);
        clients.spawn_local(watch_exclusions(Rc::clone(&self.stage), watcher));
        clients.spawn_local(probes::write_steadily(
            Rc::clone(&self.stage),
            rng,
            self.busy_partition(),
        ));
        clients
    }

    /// The partition in which a slow replica is always behind.
    fn busy_partition(&self) -> TopicPartition {
        let topic = &self.stage.plan.topics[0].name;
        self.cluster.partition_of(topic).expect("the permanent topics are known")
    }

    fn node_except(&self, others: &[NodeId]) -> NodeId {
        self.stage.plan.node_ids().find(|node| !others.contains(node)).expect("three nodes")
    }

    fn slow_sync_time(&self) -> Duration {
        Duration::from_millis(between(&self.rng, 100, 500))
    }

    fn set_sync_time(&self, node: NodeId, sync: Duration) {
        note(NAME, format_args!("the syncs of node {node} take {sync:?}"));
        self.machine(node).disk.borrow().set_latency(DiskLatency { sync, ..self.stage.plan.disk });
    }

    /// Makes the disk of a node slow, and waits for the exclusion.
    async fn exclude(&mut self, node: NodeId) -> SlowDisk {
        let sync = self.slow_sync_time();
        self.set_sync_time(node, sync);
        self.wait_for_exclusion(node).await;
        SlowDisk { node, sync }
    }

    /// Checks that the slow node takes the place of the crashed one, and that one copy acknowledges nothing until then.
    async fn check_takeover(&mut self, slow: SlowDisk, crashed: NodeId) {
        let survivor = self.node_except(&[slow.node, crashed]);
        wait_until(&format!("node {crashed} is out of sync"), CHANGE_MS_MAX, async || {
            check_partitions(&mut self.cluster, survivor, |one| !is_in_sync(one, crashed)).await
        })
        .await;

        // While the slow disk hangs, only the survivor can store a new record.
        let tp = self.busy_partition();
        self.cluster.refresh_from(survivor).await;
        self.set_sync_time(slow.node, NEVER);
        let write = probes::write(&self.stage, &mut self.cluster, tp, Acks::All);
        if tokio::time::timeout(SHORT_HANG, write).await == Ok(true) {
            trace::violation(format_args!(
                "node {survivor} acknowledges the only copy of a record of {tp} during an exclusion"
            ));
        }
        self.set_sync_time(slow.node, slow.sync);

        wait_until(&format!("node {} is in sync", slow.node), CHANGE_MS_MAX, async || {
            check_partitions(&mut self.cluster, survivor, |one| is_in_sync(one, slow.node)).await
        })
        .await;
        trace::count("returned_after_crash");
    }

    /// Waits until the node reports its exclusion, and the two others lead and form all in-sync sets.
    async fn wait_for_exclusion(&mut self, slow: NodeId) {
        self.wait_for_report(slow, DiskReport::Excluded, CHANGE_MS_MAX).await;

        let observer = self.node_except(&[slow]);
        wait_until(&format!("only node {slow} is out of sync"), CHANGE_MS_MAX, async || {
            let checked = check_partitions(&mut self.cluster, observer, |one| {
                one.leader_id != slow as i32 && !is_in_sync(one, slow) && one.isr_nodes.len() == 2
            });
            checked.await
        })
        .await;
        trace::count("excluded");
    }

    /// Makes all disks fast, and waits for the end of their problems.
    async fn speed_up_disks(&mut self) {
        for node in self.stage.plan.node_ids() {
            self.set_sync_time(node, self.stage.plan.disk.sync);
        }
        for node in self.stage.plan.node_ids() {
            self.wait_for_report(node, DiskReport::Normal, RETURN_MS_MAX).await;
        }
    }

    async fn wait_for_report(&mut self, node: NodeId, expected: DiskReport, limit_ms: u64) {
        wait_until(&format!("node {node} is {expected:?}"), limit_ms, async || match disk_report(
            &mut self.cluster,
            node,
        )
        .await
        {
            Some(report) if report == expected => Ok(()),
            Some(report) => Err(format!("it is {report:?}")),
            None => Err("it is not active".to_owned()),
        })
        .await;
    }
}

async fn wait_until(
    state: &str,
    limit_ms: u64,
    mut check: impl AsyncFnMut() -> Result<(), String>,
) {
    let begin = trace::now();
    while let Err(reason) = check().await {
        if trace::now() > begin + limit_ms {
            trace::violation(format_args!("expected since {begin} that {state}, but {reason}"));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    note(NAME, format_args!("{state} after {} ms", trace::now() - begin));
}

async fn watch_exclusions(stage: Rc<Stage>, mut cluster: Cluster) {
    let mut exclusions = Exclusions::default();
    loop {
        let mut excluded = excluded_nodes(&stage, &mut cluster).await;
        // Only a controller can end an exclusion. Two slow disks of three can delay its election, which takes
        // several syncs in a row.
        if excluded.len() > 1 && lacks_controller(&stage, &mut cluster).await {
            excluded.clear();
        }
        trace::check(exclusions.observe(&excluded, trace::now()));
        tokio::time::sleep(WATCH_INTERVAL).await;
    }
}

async fn lacks_controller(stage: &Stage, cluster: &mut Cluster) -> bool {
    for node in stage.plan.node_ids() {
        if view::reports_no_quorum(cluster, node).await {
            return true;
        }
    }
    false
}

async fn excluded_nodes(stage: &Stage, cluster: &mut Cluster) -> Vec<NodeId> {
    let mut excluded = Vec::new();
    for node in stage.plan.node_ids() {
        if disk_report(cluster, node).await == Some(DiskReport::Excluded) {
            excluded.push(node);
        }
    }
    excluded
}
