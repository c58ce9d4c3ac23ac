//! Process of a group member: the state and the steps that all protocols have in common.

use std::cell::RefMut;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use chronik_env::Rng;
use chronik_protocol::codec::Request;
use chronik_types::ErrorCode;

use super::misbehaves;
use crate::checkers::ownership::Grant;
use crate::simulation::cluster::Cluster;
use crate::simulation::history::{GroupHistory, NodeId, Protocol, Resource, Subscription};
use crate::simulation::plan::{GroupKind, between};
use crate::simulation::trace;
use crate::simulation::workload::{Phase, Stage, note};

/// The names of a process.
#[derive(Clone)]
pub struct Identity {
    pub kind: GroupKind,
    pub protocol: Protocol,
    pub number: u64,
    /// The name in the history, which all processes of the member have.
    pub name: String,
    /// The member ID.
    pub id: String,
    pub instance: Option<String>,
}

/// A response of a coordinator.
pub struct Reply {
    pub node: NodeId,
    /// The time of the request.
    pub sent: u64,
    pub frame: Bytes,
}

/// The state of a simulated group member that all group protocols have in common.
pub struct Member {
    pub stage: Rc<Stage>,
    pub rng: Rng,
    pub cluster: Cluster,
    pub identity: Identity,
    pub subscription: Subscription,
    /// The member epoch or the generation; 0 while the member joins.
    pub epoch: i32,
    pub coordinator: Option<NodeId>,
    ends_at: u64,
}

impl Member {
    pub fn start(stage: &Rc<Stage>, rng: &Rng, identity: Identity, ends_at: u64) -> Self {
        let mut member = Self {
            stage: Rc::clone(stage),
            rng: rng.fork(&identity.id),
            cluster: stage.client(rng, &format!("cluster of {}", identity.id)),
            identity,
            subscription: Subscription::Pattern,
            epoch: 0,
            coordinator: None,
            ends_at,
        };
        let Identity { name, protocol, instance, .. } = &member.identity;
        member.note(format_args!("starts: {protocol:?}, instance {instance:?}"));
        member.history().epochs.start(name, instance.is_some());
        member.subscribe();
        member
    }

    /// Chooses the topics.
    pub fn subscribe(&mut self) {
        let Identity { name, protocol, .. } = &self.identity;
        let names = |is_chosen: &dyn Fn(&str) -> bool| {
            let names = self.stage.plan.topics.iter().map(|topic| topic.name.clone());
            Subscription::Names(names.filter(|name| is_chosen(name)).collect())
        };
        self.subscription = match (protocol, self.rng.below(4)) {
            (Protocol::Share, _) => names(&|name| name == "fixed-0" || name == "compacted"),
            (Protocol::Streams, _) | (_, 0) => names(&|name| name == "fixed-0"),
            (Protocol::Consumer, 1) => Subscription::Pattern,
            _ => names(&|name| name.starts_with("fixed-")),
        };
        self.history().members.insert(name.clone(), (*protocol, self.subscription.clone()));
    }

    pub fn history(&self) -> RefMut<'_, GroupHistory> {
        self.stage.history.group(self.identity.kind)
    }

    pub fn note(&self, what: impl Display) {
        note(&self.identity.name, what);
    }

    pub fn misbehaves(&self, probability: f64) -> bool {
        misbehaves(&self.stage, &self.rng, probability)
    }

    /// Whether the process continues. The last one runs until the end of the simulation.
    pub fn is_running(&self) -> bool {
        self.stage.phase.get() > Phase::Chaos || trace::now() < self.ends_at
    }

    /// Waits for the next heartbeat, and sometimes until the session has expired.
    pub async fn wait(&self) {
        let plan = &self.stage.plan.groups;
        let millis = match self.misbehaves(0.005) {
            true => plan.session_timeout + self.rng.below(1_000),
            false => between(&self.rng, plan.heartbeat_interval / 2, plan.heartbeat_interval),
        };
        tokio::time::sleep(Duration::from_millis(millis)).await;
    }

    /// The time at which a revocation that begins now is complete. It can exceed its timeout.
    pub fn revocation_end(&self) -> u64 {
        let timeout = self.stage.plan.groups.rebalance_timeout;
        trace::now() + if self.misbehaves(0.3) { self.rng.below(timeout * 5 / 4) } else { 0 }
    }

    /// Sends a request to the coordinator. Some responses are lost on purpose.
    pub async fn call<'m, M: Request<'m>>(
        &mut self,
        version: i16,
        request: &M,
        timeout: Duration,
    ) -> Option<Reply> {
        let node = match self.coordinator.take() {
            Some(node) => node,
            None => self.cluster.coordinator(self.identity.kind.name()).await?,
        };
        let sent = trace::now();
        let frame = self.cluster.call(node, version, request, timeout).await.ok()?;
        self.coordinator = Some(node);
        if self.misbehaves(0.05) {
            self.note("loses a response");
            return None;
        }
        Some(Reply { node, sent, frame })
    }

    /// Registers that the coordinator has accepted the current epoch.
    pub fn confirm(&self, reply: &Reply) {
        trace::check(self.history().owners.confirm(&self.identity.name, reply.node, reply.sent));
    }

    /// Takes over the epoch of a response, and starts to use the resources in it.
    pub fn accept(&mut self, reply: &Reply, epoch: i32, resources: &BTreeSet<Resource>) {
        let name = &self.identity.name;
        let node = reply.node;
        if epoch != self.epoch || !resources.is_empty() {
            self.note(format_args!("has epoch {epoch} from {node}: {resources:?}"));
            trace::count("assignments");
        }
        trace::check(self.history().epochs.receive(name, node, self.epoch, epoch));
        let grant = Grant { epoch, node };
        trace::check(self.history().owners.assign(name, grant, resources, trace::now()));
        self.epoch = epoch;
    }

    pub fn owned(&self) -> Vec<Resource> {
        self.history().owners.owned(&self.identity.name)
    }

    /// Drops all resources, before a join or the end of the process.
    pub fn reset(&mut self) {
        self.history().owners.remove(&self.identity.name);
        self.epoch = 0;
    }

    /// Handles an error that the protocol of the member does not expect.
    pub fn fail(&mut self, request: &str, code: ErrorCode) {
        match code {
            ErrorCode::NotCoordinator
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::CoordinatorLoadInProgress => self.coordinator = None,
            _ => trace::violation(format_args!(
                "{} got {code} for {request} in epoch {}",
                self.identity.name, self.epoch
            )),
        }
    }
}
