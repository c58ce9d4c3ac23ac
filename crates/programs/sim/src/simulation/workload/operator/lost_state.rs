//! Scenarios in which a node loses stored state, or finds it in another place.

use super::{NAME, Operator, files};
use crate::simulation::faults::{Fault, Host};
use crate::simulation::firewall::{Packets, Rule};
use crate::simulation::history::NodeId;
use crate::simulation::node::{Layout, QuorumSetting};
use crate::simulation::plan::TopicPlan;
use crate::simulation::workload::{admin, note};

impl Operator {
    /// The last node that stops is the only in-sync replica, and returns with an empty disk.
    pub(super) async fn replace_last_disk(&self) {
        let nodes = self.nodes();
        self.stop_in_turn(nodes).await;
        self.replace_disk(nodes[2]);
        self.start(&self.nodes()).await;
        if self.is_repeated(&nodes[2..]).await {
            self.replace_disk(nodes[2]);
            self.start(&nodes[2..]).await;
        }
    }

    /// A node returns with a backup of its disk, or with a snapshot of the running machine.
    pub(super) async fn reset_to_earlier_copy(&mut self) {
        let nodes @ [one, other, node] = self.nodes();
        let is_backup = self.rng.chance(0.6);
        if is_backup {
            self.stop(node).await;
        }
        note(NAME, format_args!("copies the disk of node {node}"));
        let copy = files::copy(&self.machine(node).disk.borrow(), self.rng.u64());
        self.start(&[node]).await;
        self.wait_until_healthy("the copy").await;
        self.wait(1_000, 8_000).await;
        if self.rng.chance(0.6) {
            self.stop_in_turn(nodes).await;
            self.start(&[one, other]).await;
        } else {
            self.stop_or_crash(node).await;
        }
        loop {
            // The node cannot know that it has forgotten entries and votes, so the others elect without it.
            self.wait(5_000, 8_000).await;
            note(NAME, format_args!("resets node {node} to the copy"));
            let disk = files::copy(&copy, self.rng.u64());
            disk.set_latency(self.stage.plan.disk);
            self.machine(node).disk.replace(disk);
            self.start(&[node]).await;
            if !self.is_repeated(&[node]).await {
                break;
            }
        }
    }

    /// A node skips a damaged group of its journal. Often only one other node has its content, and is down.
    pub(super) async fn skip_journal_damage(&mut self) {
        let [intact, damaged, behind] = self.nodes();
        let is_cut_off = self.rng.chance(0.7);
        if is_cut_off {
            let rules = [intact, damaged].map(|node| Rule::both_ways(node, behind, Packets::All));
            self.apply(Fault::Firewall { rules: rules.concat() }).await;
            self.wait(6_000, 10_000).await;
        }
        self.create_topic().await;
        self.wait(200, 2_000).await;
        let mut down = vec![damaged];
        if is_cut_off {
            down.push(intact);
            down.extend(self.rng.chance(0.5).then_some(behind));
        }
        self.crash(&down).await;
        self.apply(Fault::Firewall { rules: Vec::new() }).await;
        files::damage_journal(self.machine(damaged), &self.rng);
        files::skip_journal_damage(self.machine(damaged));
        down = self.shuffled(down);
        if self.rng.chance(0.6) {
            down.sort_by_key(|node| *node == intact);
        }
        self.start(&down).await;
        if self.is_repeated(&[damaged]).await {
            files::skip_journal_damage(self.machine(damaged));
            self.start(&[damaged]).await;
        }
    }

    pub(super) async fn change_addresses(&self) {
        for node in self.nodes() {
            self.stop_or_crash(node).await;
        }
        loop {
            for node in self.nodes() {
                self.configure(node, |layout| {
                    layout.port_offset += 10;
                    // Only `controller.quorum.voters` overrides the stored addresses.
                    layout.quorum = self.stage.plan.layout.quorum.clone();
                });
            }
            self.start(&self.nodes()).await;
            if !self.is_repeated(&self.nodes()).await {
                break;
            }
        }
    }

    /// One node or all nodes get another first directory: one of their own, or an empty one.
    pub(super) async fn reorder_directories(&self) {
        let nodes = self.nodes();
        let nodes = if self.rng.chance(0.5) { &nodes[..] } else { &nodes[..1] };
        for node in nodes {
            self.stop_or_crash(*node).await;
        }
        loop {
            let adds_one = self.rng.chance(0.4);
            for node in nodes {
                self.configure(*node, |layout| match adds_one && layout.log_dirs.len() == 2 {
                    true => layout.log_dirs.insert(0, "/new"),
                    false => layout.log_dirs.rotate_left(1),
                });
            }
            self.start(nodes).await;
            if !self.is_repeated(nodes).await {
                break;
            }
        }
    }

    /// A byte of the metadata changes on one node. Then another node gets a new disk and needs all of it.
    pub(super) async fn damage_metadata(&mut self) {
        // After a restart, entries that are in a segment are read from there.
        for node in self.nodes() {
            self.stop(node).await;
            self.start(&[node]).await;
            self.wait_until_healthy("a restart").await;
        }
        let damaged = self.often_the_controller();
        files::damage_metadata(self.machine(damaged), &self.rng);
        self.wait(1, 10_000).await;
        let replaced = self.nodes().into_iter().find(|node| *node != damaged);
        let replaced = replaced.expect("three nodes");
        self.stop(replaced).await;
        self.replace_disk(replaced);
        self.start(&[replaced]).await;
        self.wait_until_healthy("the new disk").await;
        self.stop_or_crash(damaged).await;
        self.start(&[damaged]).await;
    }

    /// Decides whether an action is repeated before the cluster has recovered. If so, the nodes crash.
    async fn is_repeated(&self, nodes: &[NodeId]) -> bool {
        let is_repeated = self.rng.chance(0.3);
        if is_repeated {
            self.wait(1, 3_000).await;
            self.crash(nodes).await;
        }
        is_repeated
    }

    /// Stops the nodes, so that the second one has all committed records, and the first one only some.
    pub(super) async fn stop_in_turn(&self, [first, second, last]: [NodeId; 3]) {
        self.stop(first).await;
        self.wait(1, 3_000).await;
        let from: Vec<_> = (0..self.stage.plan.client_hosts).map(Host::Clients).collect();
        let to = vec![Host::Node(second), Host::Node(last)];
        if self.stage.plan.min_isr == 1 {
            // Otherwise the last node commits records alone.
            let from = from.clone();
            let to = to.clone();
            self.apply(Fault::NetworkPartition { from, to, both: true }).await;
            self.wait(1_000, 1_000).await;
        }
        self.stop(second).await;
        self.wait(1, 3_000).await;
        self.stop(last).await;
        self.apply(Fault::HealNetwork { from, to }).await;
    }

    /// Gives a stopped node an empty disk, with the first order of the directories.
    pub(super) fn replace_disk(&self, node: NodeId) {
        note(NAME, format_args!("replaces the disk of node {node}"));
        self.machine(node).wipe();
        self.machine(node).disk.borrow().set_latency(self.stage.plan.disk);
        self.configure(node, |layout| layout.log_dirs.clone_from(&self.stage.plan.layout.log_dirs));
    }

    pub(super) fn configure(&self, node: NodeId, change: impl FnOnce(&mut Layout)) {
        let mut layout = self.machine(node).layout();
        change(&mut layout);
        note(NAME, format_args!("configures node {node}: {layout:?}"));
        self.machine(node).configure(&self.stage.plan, layout);
    }

    pub(super) fn set_quorum(&self, node: NodeId, quorum: QuorumSetting) {
        self.configure(node, |layout| layout.quorum = quorum);
    }

    /// Tries to create a topic, so that the journals have recent metadata entries.
    async fn create_topic(&mut self) {
        let name = format!("operator-{}", self.rng.below(1 << 32));
        let model = self.stage.plan.topics[0].clone();
        let topic = TopicPlan { name, partitions: 1, ..model };
        for _ in 0..3 {
            if admin::create(&self.stage, &mut self.cluster, NAME, &topic).await
                == admin::Created::Yes
            {
                return;
            }
        }
    }
}
