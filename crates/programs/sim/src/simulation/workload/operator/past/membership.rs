//! Changes in which nodes join, leave or are replaced, as in `docs/cluster.md` and `docs/disks.md`.

use std::time::Duration;

use chronik_protocol::messages::{DescribeClusterRequest, UnregisterBrokerRequest};
use chronik_types::{ErrorCode, Uuid};

use super::Past;
use crate::checkers::Checked;
use crate::simulation::history::NodeId;
use crate::simulation::node::{FIRST_DIR, QuorumSetting, State};
use crate::simulation::plan::past::FORMER_NODE;
use crate::simulation::workload::deadline::Deadline;
use crate::simulation::workload::voters::{self, Members};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

impl Past {
    /// The other nodes join the founder, together or in turn. Then all topics get more replicas.
    pub(super) async fn grow(&mut self) {
        let founder = self.members[0];
        let later = self.plan.cluster.node_ids().filter(|node| *node != founder);
        for node in self.operator.shuffled(later.collect()) {
            self.operator.start(&[node]).await;
            self.members.push(node);
            self.interrupt(&self.members).await;
            if self.operator.rng.chance(0.5) {
                self.wait_for_voters().await;
            }
        }
        self.wait_for_voters().await;

        // With an empty disk, a node that is its only configured voter would create a second cluster.
        self.operator.set_quorum(founder, QuorumSetting::Voters(self.members.clone()));
        self.move_replicas_to(&self.members.clone()).await;
    }

    /// A running voter is drained, removed and stopped.
    pub(super) async fn shrink(&mut self) {
        let remaining = self.members_without(FORMER_NODE);
        self.move_replicas_to(&remaining).await;
        self.remove_vote(FORMER_NODE).await;
        self.interrupt(&self.members).await;
        self.operator.stop(FORMER_NODE).await;
        self.unregister(FORMER_NODE).await;

        for node in &remaining {
            if matches!(self.operator.machine(*node).layout().quorum, QuorumSetting::Voters(_)) {
                self.operator.set_quorum(*node, QuorumSetting::Voters(remaining.clone()));
            }
        }
    }

    /// Replaces a bootstrap server that has left, because a node with an empty disk has no stored voters.
    pub(super) fn update_bootstrap_servers(&self) {
        let outdated = QuorumSetting::BootstrapServers(vec![FORMER_NODE]);
        for node in self.members.iter().copied() {
            if self.operator.machine(node).layout().quorum == outdated {
                let others = self.members_without(node);
                self.operator.set_quorum(node, QuorumSetting::BootstrapServers(others));
            }
        }
    }

    /// A dead voter is drained and removed. Its replacement has the same configuration and an empty disk.
    pub(super) async fn replace_node(&mut self) {
        let node = self.any_member();
        self.operator.crash(&[node]).await;
        self.move_replicas_to(&self.members_without(node)).await;
        self.remove_vote(node).await;
        self.unregister(node).await;

        self.operator.replace_disk(node);
        self.operator.start(&[node]).await;
        self.members.push(node);
        self.interrupt(&self.members).await;

        let deadline = Deadline::new(format_args!("the replacement of node {node} does not vote"));
        while let Err(reason) = self.follow_remedy_for_vote(node).await {
            deadline.wait(reason).await;
        }
        self.move_replicas_to(&self.members.clone()).await;
    }

    /// A voter returns with an empty disk, and needs no command.
    pub(super) async fn replace_disk(&self) {
        let node = self.any_member();
        self.operator.stop_or_crash(node).await;
        self.operator.replace_disk(node);
        self.operator.start(&[node]).await;
        self.interrupt(&[node]).await;
    }

    async fn remove_vote(&mut self, node: NodeId) {
        let deadline = Deadline::new(format_args!("voter {node} is not removed"));
        loop {
            match self.voters().await {
                Ok(all) => {
                    let Some(voter) = all.into_iter().find(|(id, _)| *id == node) else { return };
                    voters::remove(&mut self.operator.cluster, voter).await;
                    deadline.wait("it still votes").await;
                }
                Err(reason) => deadline.wait(reason).await,
            }
        }
    }

    /// Removes the registration of a broker that does not run.
    async fn unregister(&mut self, node: NodeId) {
        self.members = self.members_without(node);
        // A drained node can have received replicas of a new internal topic.
        self.move_replicas_to(&self.members.clone()).await;

        let request = UnregisterBrokerRequest { broker_id: node as i32 };
        let deadline = Deadline::new(format_args!("broker {node} is not removed"));
        loop {
            let member = self.any_member();
            let cluster = &mut self.operator.cluster;
            let code =
                cluster.ask(member, (0, REQUEST_TIMEOUT), &request, |it| it.error_code).await;
            match code.and_then(ErrorCode::from_code) {
                Some(ErrorCode::None | ErrorCode::BrokerIdNotRegistered) => return,
                other => deadline.wait(format!("{other:?}")).await,
            }
        }
    }

    /// Succeeds if the node votes. Otherwise adds it as a voter, for which a problem must name the command.
    async fn follow_remedy_for_vote(&mut self, node: NodeId) -> Checked {
        let identity = self.identity(node)?;
        if self.voters().await?.contains(&identity) {
            return Ok(());
        }

        let command = format!("chronik cluster voters add {node}");
        let request = DescribeClusterRequest { include_problems: true, ..Default::default() };
        let is_named = self.operator.cluster.ask(node, (2, REQUEST_TIMEOUT), &request, |it| {
            let mut commands = it.problems.iter().filter_map(|problem| problem.command.as_deref());
            commands.any(|named| named.starts_with(&command))
        });
        // Beside three voters, a further controller can be a spare.
        let is_needed = self.members.len() <= 3;
        if is_named.await != Some(true) && is_needed {
            return Err(format!("no problem names `{command}`"));
        }

        voters::add(&mut self.operator.cluster, identity).await;
        Err(format!("`{command}` has no effect"))
    }

    /// Waits until the voters are the members, with their current disks.
    pub(super) async fn wait_for_voters(&mut self) {
        let deadline = Deadline::new(format_args!("the voters are not {:?}", self.members));
        while let Err(reason) = self.check_voters().await {
            deadline.wait(reason).await;
        }
    }

    async fn check_voters(&mut self) -> Checked {
        let mut voters = self.voters().await?;
        let expected = self.members.iter().map(|node| self.identity(*node));
        let mut expected = expected.collect::<Result<Members, _>>()?;

        voters.sort();
        expected.sort();
        if voters == expected { Ok(()) } else { Err(format!("they are {voters:?}")) }
    }

    async fn voters(&mut self) -> Result<Members, String> {
        match voters::members(&mut self.operator.cluster).await {
            Some((voters, _)) if !voters.is_empty() => Ok(voters),
            _ => Err("DescribeQuorum fails".to_owned()),
        }
    }

    /// The node ID and the directory ID of a running node.
    fn identity(&self, node: NodeId) -> Result<(NodeId, Uuid), String> {
        let machine = self.operator.machine(node);
        if machine.state.get() != State::Up {
            return Err(format!("node {node} is not up"));
        }
        Ok((node, machine.id_in(FIRST_DIR.as_ref(), "directory.id")?))
    }
}
