//! Scenarios with a fault that remains while two nodes are healthy and connected.

use std::rc::Rc;
use std::time::Duration;

use chronik_env::{CrashKind, DiskFault, DiskLatency};
use chronik_types::TopicPartition;
use tokio::task::JoinSet;

use super::{NAME, Operator, probes};
use crate::simulation::faults::{Fault, Host};
use crate::simulation::firewall::{Packets, Rule};
use crate::simulation::history::NodeId;
use crate::simulation::node::SECOND_DIR;
use crate::simulation::trace;
use crate::simulation::workload::{note, settle};

/// Duration of a fault. It includes a whole outage that begins only after a timeout.
pub(super) const FAULT_MS: u64 = 35_000;
/// The latency of a disk that hangs.
pub(super) const NEVER: Duration = Duration::from_secs(1 << 20);
const EIO: i32 = 5;

impl Operator {
    pub(super) async fn cut_one_direction(&self) {
        let [from, to, _] = self.nodes();
        self.filter_packets(vec![Rule { from, to, packets: Packets::All }]).await;
    }

    /// The fault shows only when one of the two nodes restarts.
    pub(super) async fn drop_new_connections(&self) {
        let [one, other, _] = self.nodes();
        let mut rules = self.shuffled(Rule::both_ways(one, other, Packets::ConnectionRequests));
        rules.truncate(1 + self.rng.below(2) as usize);
        self.apply(Fault::Firewall { rules: rules.clone() }).await;
        self.stop_or_crash(one).await;
        self.wait(1, 3_000).await;
        self.start(&[one]).await;
        self.filter_packets(rules).await;
    }

    pub(super) async fn drop_connections_to_controller(&self) {
        let [to, others @ ..] = self.controller_first();
        let rules = others.map(|from| Rule { from, to, packets: Packets::ToListeners });
        self.filter_packets(rules.to_vec()).await;
    }

    pub(super) async fn cut_leader_from_controller(&self) {
        let [controller, one, other] = self.controller_first();
        let leads = self.cluster.topics.values().any(|topic| topic.leaders.contains(&Some(one)));
        let leader = if leads { one } else { other };
        self.filter_packets(Rule::both_ways(controller, leader, Packets::All)).await;
    }

    pub(super) async fn cut_followers(&self) {
        let [_, one, other] = self.controller_first();
        self.filter_packets(Rule::both_ways(one, other, Packets::All)).await;
    }

    /// A round trip to one node takes longer than the interval of the quorum's heartbeats. A new controller must reach it.
    pub(super) async fn delay_links(&mut self) {
        let [controller, far, other] = self.controller_first();
        let from = vec![Host::Node(far)];
        let to = vec![Host::Node(controller), Host::Node(other)];
        let delay = |millis| Fault::SlowLink { from: from.clone(), to: to.clone(), millis };
        self.apply(delay(60 + self.rng.below(60))).await;
        self.stop_or_crash(controller).await;
        self.wait(1, 5_000).await;
        self.start(&[controller]).await;
        self.wait_until_healthy("a restart with a far node").await;
        self.apply(delay(0)).await;
    }

    /// Writes hang, as in a frozen filesystem. In the end the disk recovers or the machine restarts.
    pub(super) async fn hang_disk(&self) {
        let node = self.often_the_controller();
        let usual = self.stage.plan.disk;
        let disk = self.machine(node).disk.borrow().clone();
        note(NAME, format_args!("the disk of node {node} hangs"));
        disk.set_latency(DiskLatency { write: NEVER, sync: NEVER, ..usual });
        self.probe().await;
        if self.rng.chance(0.5) {
            self.crash(&[node]).await;
        }
        note(NAME, format_args!("the disk of node {node} works again"));
        disk.set_latency(usual);
        self.start(&[node]).await;
    }

    /// All calls in one directory fail. The node may stop, unless the directory is a volume of its own.
    pub(super) async fn fail_directory(&self) {
        let node = self.often_the_controller();
        let machine = self.machine(node);
        let is_volume = self.has_volume(node);
        let disk = machine.disk.borrow().clone();
        note(NAME, format_args!("the second directory of node {node} fails"));
        machine.has_disk_errors.set(!is_volume);
        disk.set_hook(|call| match call.path.starts_with(SECOND_DIR) {
            true => DiskFault::Fail(EIO),
            false => DiskFault::None,
        });
        self.probe().await;
        if is_volume && self.rng.chance(0.5) {
            self.stop_or_crash(node).await;
            self.start(&[node]).await;
            self.probe().await;
        }
        self.apply(Fault::Crash { nodes: vec![node], kind: CrashKind::PowerCut }).await;
        disk.clear_faults();
        machine.has_disk_errors.set(false);
        self.start(&[node]).await;
    }

    /// All nodes crash at once, and one stays down for the duration of a fault.
    pub(super) async fn lose_node_in_outage(&self) {
        let nodes @ [lost, one, other] = self.nodes();
        self.crash(&nodes).await;
        self.start(&[one, other]).await;
        self.probe().await;
        self.start(&[lost]).await;
    }

    pub(super) fn often_the_controller(&self) -> NodeId {
        self.controller_first()[usize::from(self.rng.chance(0.4))]
    }

    async fn filter_packets(&self, rules: Vec<Rule>) {
        self.apply(Fault::Firewall { rules }).await;
        self.probe().await;
        self.apply(Fault::Firewall { rules: Vec::new() }).await;
    }

    /// Writes to each partition of the permanent topics for the duration of a fault.
    pub(super) async fn probe(&self) {
        self.probe_partitions(settle::all_partitions(&self.cluster)).await;
    }

    /// The same for those among `partitions`.
    pub(super) async fn probe_partitions(
        &self,
        partitions: impl IntoIterator<Item = TopicPartition>,
    ) {
        self.start_probes(partitions, trace::now() + FAULT_MS).join_all().await;
    }

    /// The clients write until the time `end`, or until the result is dropped.
    pub(super) fn start_probes(
        &self,
        partitions: impl IntoIterator<Item = TopicPartition>,
        end: u64,
    ) -> JoinSet<()> {
        let mut probes = JoinSet::new();
        for tp in partitions {
            let name = &self.cluster.topics[&tp.topic_id.0].name;
            if self.stage.plan.topics.iter().any(|topic| topic.name == *name) {
                let stage = &self.stage;
                let rng = self.rng.fork(&format!("{tp} until {end}"));
                probes.spawn_local(probes::writes_resume(Rc::clone(stage), rng.clone(), tp, end));
                probes.spawn_local(probes::replaced_leader_refuses(Rc::clone(stage), rng, tp, end));
            }
        }
        assert!(!probes.is_empty(), "the permanent topics are known");
        probes
    }
}
