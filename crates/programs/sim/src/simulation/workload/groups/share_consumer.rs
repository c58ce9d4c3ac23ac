//! Share consumer: acquires the records of the assigned partitions and acknowledges them.
//!
//! Some records are always rejected, and some always released until they have no attempt left. An
//! accept without a response is sent again in the next session.

use std::cell::RefMut;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chronik_env::Rng;
use chronik_types::{ErrorCode, Offset, TopicPartition};

use super::member::Identity;
use super::misbehaves;
use super::share_session::{Acquired, FINAL_EPOCH, Fetch, ShareRequest, ShareResponse};
use crate::checkers::queue::{AcknowledgeType, DeliveryId, Exchange, Queue, RecordId};
use crate::simulation::cluster::Cluster;
use crate::simulation::history::{NodeId, Resource};
use crate::simulation::plan::GroupKind;
use crate::simulation::trace;
use crate::simulation::workload::{Phase, Stage, note, pause};

/// A session lasts as long as its connection.
#[derive(Default)]
struct Session {
    /// The epoch of the next request.
    epoch: i32,
    partitions: BTreeSet<TopicPartition>,
    held: BTreeMap<RecordId<TopicPartition>, Held>,
}

/// An acquired record.
struct Held {
    delivery: DeliveryId<TopicPartition>,
    /// The time of the request that has acquired or renewed the lock.
    locked_at: u64,
    /// The result of its processing. `None` if the consumer abandons it.
    result: Option<AcknowledgeType>,
    /// The time at which its processing ends.
    ready_at: u64,
    renews: bool,
    /// It was accepted in an earlier session, without a response.
    is_repeated: bool,
}

struct Consumer<'a> {
    stage: &'a Stage,
    identity: &'a Identity,
    rng: Rng,
    cluster: Cluster,
    sessions: BTreeMap<NodeId, Session>,
    /// The accepted records whose request to each node had no response.
    unanswered: BTreeMap<NodeId, BTreeMap<RecordId<TopicPartition>, Held>>,
}

/// Runs until the process ends.
pub async fn run(stage: &Stage, rng: &Rng, identity: &Identity) {
    let rng = rng.fork(&format!("consumer of {}", identity.id));
    let cluster = stage.client(&rng, "cluster");
    let (sessions, unanswered) = Default::default();
    let mut consumer = Consumer { stage, identity, rng, cluster, sessions, unanswered };
    loop {
        for node in 1..=stage.plan.nodes {
            consumer.poll(node).await;
        }
        let mean = if stage.phase.get() < Phase::Reading { 60 } else { 3 };
        pause(&consumer.rng, Duration::from_millis(mean)).await;
        if consumer.sessions.is_empty() || consumer.rng.chance(0.1) {
            pause(&consumer.rng, Duration::from_millis(50)).await;
            let node = consumer.cluster.any_node();
            if !consumer.cluster.refresh_from(node).await {
                consumer.sessions.remove(&node);
            }
        }
    }
}

impl Consumer<'_> {
    fn queue(&self) -> RefMut<'_, Queue<TopicPartition>> {
        RefMut::map(self.stage.history.group(GroupKind::Share), |group| &mut group.queue)
    }

    fn misbehaves(&self, probability: f64) -> bool {
        misbehaves(self.stage, &self.rng, probability)
    }

    /// The assigned partitions that a node leads.
    fn assigned(&self, node: NodeId) -> BTreeSet<TopicPartition> {
        let owned = self.stage.history.group(GroupKind::Share).owners.owned(&self.identity.name);
        let led = |resource| match resource {
            Resource::Shared(_, tp) if self.cluster.leader(tp) == Some(node) => Some(tp),
            _ => None,
        };
        owned.into_iter().filter_map(led).collect()
    }

    /// The earliest time at which a lock can expire. A suspension advances the clock of its node.
    fn expiry(&self, node: NodeId, held: &Held) -> u64 {
        let suspended = self.stage.history.suspended.borrow().get(&node).copied();
        match held.is_repeated || suspended.is_some_and(|at| at >= held.locked_at) {
            true => 0,
            false => held.locked_at + self.stage.plan.groups.lock_duration,
        }
    }

    /// Sends one request to a node, if the member has partitions or a session there.
    async fn poll(&mut self, node: NodeId) {
        let assigned = self.assigned(node);
        let mut session = match self.sessions.remove(&node) {
            Some(session) => session,
            None if !assigned.is_empty() && self.cluster.refresh_from(node).await => {
                Session::default()
            }
            None => return,
        };
        if session.epoch > 0 && self.misbehaves(0.02) {
            return self.reconnect(node);
        }
        // The request that opens a session can have no acknowledgements.
        if session.epoch > 0 {
            for (record, held) in self.unanswered.remove(&node).unwrap_or_default() {
                if session.partitions.contains(&record.0) {
                    session.held.entry(record).or_insert(held);
                }
            }
        }
        let request = self.prepare(&mut session, assigned);
        let fetched = if request.fetch.is_some() { &session.partitions } else { &BTreeSet::new() };
        let fetched = fetched.clone();
        fetched.iter().for_each(|tp| self.queue().begin_fetch(*tp));
        let sent = trace::now();
        let before = self.cluster.epochs_reported_by(node);
        let Some(response) = request.send(&mut self.cluster, node, &self.identity.id).await else {
            note(&self.identity.name, format_args!("has no response from {node}"));
            return self.keep_accepted(node, session, &request);
        };
        let received = trace::now();
        // On the same connection, and therefore from the same process.
        let is_connected = self.cluster.refresh_from(node).await;
        let after = self.cluster.epochs_reported_by(node);
        let exchange = |tp: TopicPartition| Exchange {
            node,
            sent,
            received,
            epoch_before: before.get(&tp).copied().unwrap_or(-1),
            epoch_after: after.get(&tp).copied().filter(|_| is_connected).unwrap_or(i32::MAX),
        };
        fetched.iter().for_each(|tp| self.queue().end_fetch(*tp));
        if response.code != ErrorCode::None {
            return trace::violation(format_args!(
                "{} got {} from {node} in session epoch {}",
                self.identity.name, response.code, request.epoch
            ));
        }
        for held in session.held.values() {
            let until = sent.min(self.expiry(node, held));
            self.queue().keep_lock(held.delivery, until);
        }
        self.complete(&mut session, &request, &response, &exchange);
        for (tp, data) in &response.partitions {
            self.take(&mut session, *tp, &data.acquired, exchange(*tp));
        }
        session.epoch += 1;
        if is_connected && request.epoch != FINAL_EPOCH {
            self.sessions.insert(node, session);
        }
    }

    /// Keeps the records that a request without a response has accepted.
    fn keep_accepted(&mut self, node: NodeId, mut session: Session, request: &ShareRequest) {
        for (tp, acknowledgements) in &request.acknowledgements {
            for (offset, _) in acknowledgements.iter().filter(|it| it.1 == AcknowledgeType::Accept)
            {
                let held = session.held.remove(&(*tp, *offset)).expect("the record is held");
                self.queue().repeat(held.delivery);
                let held = Held { is_repeated: true, ..held };
                self.unanswered.entry(node).or_default().insert((*tp, *offset), held);
            }
        }
    }

    /// Gives up a session. Its connection closes later, while the next session is in use.
    fn reconnect(&mut self, node: NodeId) {
        note(&self.identity.name, format_args!("reconnects to {node}"));
        trace::count("share_reconnects");
        let connection = self.cluster.disconnect(node);
        let delay = Duration::from_millis(self.rng.below(1_000));
        tokio::task::spawn_local(async move {
            tokio::time::sleep(delay).await;
            drop(connection);
        });
    }

    /// Chooses the next request, and registers its acknowledgements.
    fn prepare(&self, session: &mut Session, assigned: BTreeSet<TopicPartition>) -> ShareRequest {
        let now = trace::now();
        let lock = self.stage.plan.groups.lock_duration;
        session.held.retain(|_, held| held.result.is_some() || now < held.locked_at + lock);
        let is_idle = assigned.is_empty() && session.held.is_empty();
        let closes = session.epoch > 0 && (is_idle || self.misbehaves(0.01));
        let mut acknowledgements: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for ((tp, offset), held) in &session.held {
            let is_due = held.renews && !closes && now > held.locked_at + lock / 2;
            let renewal = is_due.then_some(AcknowledgeType::Renew);
            if let Some(next) = if held.ready_at <= now { held.result } else { renewal } {
                self.queue().acknowledge(held.delivery, next);
                acknowledgements.entry(*tp).or_default().push((*offset, next));
            }
        }
        if closes || (!acknowledgements.is_empty() && self.rng.chance(0.2)) {
            let epoch = if closes { FINAL_EPOCH } else { session.epoch };
            return ShareRequest { epoch, acknowledgements, fetch: None };
        }
        let mut partitions = assigned;
        partitions.extend(session.held.keys().map(|(tp, _)| *tp));
        let has_work = self.sessions.values().any(|other| !other.held.is_empty());
        let fetch = Fetch {
            added: &partitions - &session.partitions,
            forgotten: &session.partitions - &partitions,
            max_wait: if has_work { 5 } else { 200 },
        };
        session.partitions = partitions;
        ShareRequest { epoch: session.epoch, acknowledgements, fetch: Some(fetch) }
    }

    /// Registers the results of the acknowledgements.
    fn complete(
        &self,
        session: &mut Session,
        request: &ShareRequest,
        response: &ShareResponse,
        exchange: &impl Fn(TopicPartition) -> Exchange,
    ) {
        let name = &self.identity.name;
        for (tp, data) in &response.partitions {
            let acknowledged = Some(data.acknowledge_code).filter(|code| !is_refusal(*code));
            let mut codes = acknowledged.into_iter().chain([data.fetch_code]);
            if let Some(code) = codes.find(|code| code.is_error() && !code.is_retriable()) {
                trace::violation(format_args!("{name} got {code} for the share partition {tp}"));
            }
        }
        for (tp, acknowledgements) in &request.acknowledgements {
            let data = response.partitions.get(tp).expect("each acknowledgement has a result");
            let code = data.acknowledge_code;
            let exchange = exchange(*tp);
            note(name, format_args!("acknowledges {tp} {acknowledgements:?}: {code}"));
            let mut refused = Vec::new();
            for (offset, acknowledgement) in acknowledgements {
                let mut held = session.held.remove(&(*tp, *offset)).expect("the record is held");
                let expiry = self.expiry(exchange.node, &held);
                match (code, acknowledgement) {
                    // After the expiry, the success can also mean that the record is completed.
                    (ErrorCode::None, AcknowledgeType::Renew) if exchange.received < expiry => {
                        trace::count("renewed");
                        held.locked_at = exchange.sent;
                        session.held.insert((*tp, *offset), held);
                    }
                    (ErrorCode::None, _) => {
                        trace::count("acknowledged");
                        self.queue().confirm(held.delivery, exchange);
                    }
                    (code, _) if is_refusal(code) => refused.push((held.delivery, expiry)),
                    _ => {}
                }
            }
            self.queue().refuse(&refused, exchange);
        }
    }

    /// Registers acquired records, and selects the acknowledgement of each.
    fn take(
        &self,
        session: &mut Session,
        tp: TopicPartition,
        acquired: &[Acquired],
        fetch: Exchange,
    ) {
        let (Some(first), Some(last)) = (acquired.first(), acquired.last()) else { return };
        let name = &self.identity.name;
        let plan = &self.stage.plan.groups;
        let count = first.delivery_count;
        let first = first.offset;
        let last = last.offset;
        note(name, format_args!("acquires {tp} {first}..={last}, attempt {count}: {fetch:?}"));
        let abandons = self.misbehaves(0.02);
        let releases = self.misbehaves(0.05);
        let delay = if self.misbehaves(0.04) { self.rng.below(2 * plan.lock_duration) } else { 0 };
        let renews = self.rng.chance(0.7);
        for Acquired { offset, delivery_count, token } in acquired {
            if let Some(token) = *token {
                self.stage.history.see(name, tp, Offset(*offset), token);
                if plan.reads_committed {
                    self.stage.history.deliver(name, token);
                }
            }
            let result = match token {
                None => AcknowledgeType::Gap,
                Some(token) if releases || token.is_multiple_of(97) => AcknowledgeType::Release,
                Some(token) if token.is_multiple_of(53) => AcknowledgeType::Reject,
                Some(_) => AcknowledgeType::Accept,
            };
            let held = Held {
                delivery: self.queue().deliver((tp, *offset), fetch, *delivery_count),
                locked_at: fetch.sent,
                result: (!abandons).then_some(result),
                ready_at: fetch.received + delay,
                renews,
                is_repeated: false,
            };
            session.held.insert((tp, *offset), held);
        }
    }
}

/// Whether the member did not own a record. A new leader need not have delivered its offset.
fn is_refusal(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::InvalidRecordState | ErrorCode::InvalidRequest)
}
