//! The past of a cluster: an operator changes its nodes by the documented procedures, while a few clients work.
//!
//! **Invariants**
//! - A change begins and ends when all members are voters and all replicas are in sync.
//! - In the end, the members are the nodes of the usual plan.
//! - The records and offsets of the past are in the history of the usual clients, so the final checks include them.

mod maintenance;
mod membership;
mod replicas;

use std::rc::Rc;
use std::time::Duration;

use chronik_env::{CrashKind, Rng};
use chronik_types::Acks;
use tokio::task::spawn_local;

use super::{NAME, Operator, probes};
use crate::simulation::faults::Fault;
use crate::simulation::history::NodeId;
use crate::simulation::node::{Machine, QuorumSetting};
use crate::simulation::plan::past::PastPlan;
use crate::simulation::plan::{Part, ProducerPlan};
use crate::simulation::trace;
use crate::simulation::workload::consumer::{self, Isolation};
use crate::simulation::workload::{Phase, Stage, committer, note, producer, settle, setup};

const PRODUCER: ProducerPlan = ProducerPlan {
    acks: Acks::All,
    idempotent: true,
    pause: Duration::from_millis(80),
    records_max: 4,
    value_bytes_max: 300,
};

pub struct Past {
    plan: PastPlan,
    /// Its stage has all machines that the cluster has ever had.
    operator: Operator,
    /// The nodes that belong to the cluster now, running or not.
    members: Vec<NodeId>,
    usual: Rc<Stage>,
}

impl Past {
    /// Configures the machines, before their first start.
    pub fn new(plan: PastPlan, usual: Rc<Stage>, machines: Vec<Rc<Machine>>, rng: Rng) -> Self {
        let operator = Operator::new(usual.earlier(plan.cluster.clone(), machines), rng);
        let mut members: Vec<_> = plan.cluster.node_ids().collect();

        if let Some(founder) = plan.founder {
            let later: Vec<_> = members.extract_if(.., |node| *node != founder).collect();
            operator.set_quorum(founder, QuorumSetting::Voters(vec![founder]));
            for node in &later {
                operator.set_quorum(*node, QuorumSetting::BootstrapServers(vec![founder]));
            }
            usual.faults.borrow_mut().push(Fault::Crash { nodes: later, kind: CrashKind::Process });
        }
        Self { plan, operator, members, usual }
    }

    /// Returns when all changes are complete and the cluster is healthy.
    pub async fn run(mut self) {
        let stage = Rc::clone(&self.operator.stage);
        self.wait_for_voters().await;
        setup::create_topic(&stage, &mut self.operator.cluster, &stage.plan.topics[0]).await;
        self.start_clients();

        for change in self.plan.changes.clone() {
            self.operator.wait(300, 1_500).await;
            self.wait_until_in_sync().await;
            note(NAME, format_args!("PAST {change:?}"));
            trace::set_scenario(format!("{change:?}"));
            self.carry_out(change).await;
        }

        trace::set_scenario(format!("outage after {:?}", self.plan.changes));
        self.lose_founder_in_outage().await;
        self.update_bootstrap_servers();

        stage.phase.set(Phase::Done);
        Operator::new(self.usual, self.operator.rng.fork("end"))
            .wait_until_healthy("the past")
            .await;
        trace::end_past();
    }

    fn start_clients(&self) {
        let stage = || Rc::clone(&self.operator.stage);
        let rng = |name| self.operator.rng.fork(name);
        let isolation = Isolation::ReadUncommitted;
        spawn_local(producer::run(stage(), rng("producer"), "old-producer".to_owned(), PRODUCER));
        spawn_local(consumer::run(stage(), rng("consumer"), "old-consumer".to_owned(), isolation));
        spawn_local(committer::run(stage(), rng("committer"), "old-committer".to_owned()));
    }

    async fn carry_out(&mut self, change: Part) {
        match change {
            Part::Grown => self.grow().await,
            Part::NewNode => self.replace_node().await,
            Part::NewDisk => self.replace_disk().await,
            Part::Shrunk => self.shrink().await,
            Part::Restarted => self.change_topics_during_restart().await,
            other => unreachable!("{other:?} is not part of a past"),
        }
        self.wait_for_voters().await;
        self.wait_until_in_sync().await;
    }

    /// All nodes end, and the others must serve without the founder. In a cluster without it, any node stays down.
    async fn lose_founder_in_outage(&mut self) {
        let founder = self.plan.founder.filter(|node| self.members.contains(node));
        let lost = founder.unwrap_or_else(|| self.any_member());
        self.operator.cluster.refresh_from_all().await;
        let partitions = settle::all_partitions(&self.operator.cluster);
        assert!(!partitions.is_empty(), "the old topic is known");

        if self.operator.rng.chance(0.5) {
            self.operator.crash(&self.members).await;
        } else {
            for node in self.operator.shuffled(self.members.clone()) {
                self.operator.stop(node).await;
            }
        }

        note(NAME, format_args!("node {lost} stays down"));
        self.operator.apply(Fault::Start { nodes: self.members_without(lost) }).await;
        for tp in partitions {
            probes::write_succeeds(&self.operator.stage, &mut self.operator.cluster, tp).await;
        }
        self.operator.start(&[lost]).await;
    }

    /// Sometimes crashes one of these nodes in the middle of a change, and starts it again.
    async fn interrupt(&self, nodes: &[NodeId]) {
        if self.plan.has_crashes && self.operator.rng.chance(0.4) {
            let node = self.operator.shuffled(nodes.to_vec())[0];
            self.operator.wait(1, 300).await;
            self.operator.crash(&[node]).await;
            self.operator.wait(1, 1_000).await;
            self.operator.start(&[node]).await;
            trace::count("changes_interrupted");
        }
    }

    fn any_member(&self) -> NodeId {
        self.operator.shuffled(self.members.clone())[0]
    }

    fn members_without(&self, node: NodeId) -> Vec<NodeId> {
        self.members.iter().copied().filter(|member| *member != node).collect()
    }
}
