//! Client with a transactional ID: writes to several partitions and commits consumed offsets in transactions.
//!
//! As in an application, instances replace each other: a new one starts after the last one has crashed, or while it is
//! still running and must be fenced.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_protocol::codec::Request;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, AddPartitionsToTxnRequest,
    AddPartitionsToTxnResponse, AddPartitionsToTxnTopic, EndTxnRequest, EndTxnResponse,
    InitProducerIdRequest, InitProducerIdResponse, TxnOffsetCommitRequest,
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic, TxnOffsetCommitResponse,
};
use chronik_types::{Acks, ErrorCode, TopicId, TopicPartition, TransactionProtocol, Uuid};
use tokio::task::JoinHandle;

use super::batch::{Batch, BatchSize, Session};
use super::{Stage, committer, note, pause, some_partition};
use crate::simulation::client::Lost;
use crate::simulation::cluster::{Cluster, CoordinatorType};
use crate::simulation::history::{Ending, NodeId, Sent, TransactionId};
use crate::simulation::plan::{TransactionalPlan, between};
use crate::simulation::trace;

/// Time limit of a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// Number of attempts of a request.
const ATTEMPTS_MAX: u32 = 12;
/// Maximum time until the next instance starts, in milliseconds.
const LIFETIME_MS: u64 = 12_000;

pub async fn run(stage: Rc<Stage>, rng: Rng, id: String, plan: TransactionalPlan) {
    let mut instances: Vec<JoinHandle<()>> = Vec::new();
    while stage.is_working() {
        let name = format!("{id}.{}", instances.len());
        let cluster = stage.client(&rng, &name);
        let instance = Instance {
            stage: Rc::clone(&stage),
            cluster,
            coordinators: BTreeMap::new(),
            name,
            id: id.clone(),
            plan,
            session: None,
            position: 0,
            has_late_offsets: false,
        };
        let instance = tokio::task::spawn_local(instance.run());
        let end = trace::now() + rng.below(LIFETIME_MS);
        while stage.is_working() && trace::now() < end && !instance.is_finished() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        if rng.chance(0.5) {
            instance.abort();
        }
        instances.push(instance);
    }
    // Some transactions are open now. Their timeouts abort them.
    instances.iter().for_each(JoinHandle::abort);
}

struct Instance {
    stage: Rc<Stage>,
    cluster: Cluster,
    coordinators: BTreeMap<CoordinatorType, NodeId>,
    name: String,
    /// The transactional ID, which is also the name of the group.
    id: String,
    plan: TransactionalPlan,
    session: Option<Session>,
    /// The next offset to consume.
    position: i64,
    /// Whether a commit of offsets had no response, so that it can arrive later.
    has_late_offsets: bool,
}

/// Error response to a request.
struct Refusal {
    code: ErrorCode,
    /// The broker has received the request only once, and has refused it.
    is_certain: bool,
}

impl Instance {
    async fn run(mut self) {
        while self.begin_session().await {
            if self.plan.consumes {
                self.restore_position().await;
            }
            while self.run_transaction().await {
                pause(&self.cluster.rng, self.plan.pause).await;
            }
            // The outcome of a request is unknown. The next epoch ends the transaction.
        }
    }

    /// Requests a producer ID and epoch, which aborts the last transaction. Returns `false` if the instance is fenced.
    async fn begin_session(&mut self) -> bool {
        let current = self.session.as_ref().map(|session| (session.id, session.epoch));
        let (producer_id, producer_epoch) = current.unwrap_or((-1, -1));
        let request = InitProducerIdRequest {
            transactional_id: Some(self.id.clone().into()),
            transaction_timeout_ms: self.plan.timeout.as_millis() as i32,
            producer_id,
            producer_epoch,
        };
        let read = |response: InitProducerIdResponse| {
            (response.error_code, (response.producer_id, response.producer_epoch))
        };
        loop {
            match self.ask(CoordinatorType::Transaction, 5, &request, read).await {
                Ok((id, epoch)) => {
                    self.use_session(id, epoch);
                    return true;
                }
                Err(Refusal { code: ErrorCode::RequestTimedOut, .. }) => {}
                Err(Refusal { code, .. }) => {
                    trace::count("fenced");
                    note(&self.name, format_args!("ends: {code}"));
                    return false;
                }
            }
        }
    }

    fn use_session(&mut self, id: i64, epoch: i16) {
        self.stage.history.begin_session(&self.name, id, epoch);
        self.session = Some(Session::new(id, epoch));
        self.has_late_offsets = false;
    }

    /// The partition whose offsets are consumed, or the one with this number in the same topic.
    fn input(&self, partition: i32) -> Option<TopicPartition> {
        let mut topics = self.cluster.topics.iter();
        let (id, _) = topics.find(|(_, topic)| topic.name.ends_with("fixed-0"))?;
        Some(TopicPartition { topic_id: TopicId(*id), partition })
    }

    /// Fetches the committed offset of the group.
    async fn restore_position(&mut self) {
        loop {
            if let (Some(input), Some(other)) = (self.input(0), self.input(1)) {
                let Self { stage, cluster, id, .. } = self;
                // A coordinator that commits an offset has all earlier ones. The offset is constant, because the commits
                // of instances that run at the same time can arrive in any order.
                if let Some(node) = cluster.coordinator(id).await
                    && committer::commit(stage, cluster, id, other, 1, node).await
                    && let Some(offset) = committer::fetch(stage, cluster, id, input, node).await
                {
                    self.position = offset;
                    return;
                }
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
            self.cluster.refresh().await;
        }
    }

    /// Runs a transaction. Returns `false` if a new epoch is necessary.
    async fn run_transaction(&mut self) -> bool {
        let rng = self.cluster.rng.clone();
        let input = self.input(0).filter(|_| self.plan.consumes);
        let input = input.map(|tp| ((self.id.clone(), tp), self.position));
        let transaction = self.stage.history.begin_transaction(input);
        for number in 0..between(&rng, 1, 4) {
            let live = self.stage.history.live_topics();
            let is_fixed = |id: &Uuid| self.cluster.topics[id].name.contains("fixed-");
            let tp = some_partition(&self.cluster, |id| match number {
                0 => is_fixed(id),
                _ => live.contains(id),
            });
            let Some(tp) = tp else {
                self.cluster.refresh().await;
                return number == 0;
            };
            if rng.chance(0.05) {
                self.produce_late(transaction, tp).await;
                if rng.chance(0.5) {
                    self.end(transaction, false).await;
                }
                return false;
            }
            if !self.produce(transaction, tp).await {
                return false;
            }
            if rng.chance(0.01) {
                tokio::time::sleep(self.plan.timeout).await;
            }
        }
        if self.plan.consumes && !self.commit_offset().await {
            return false;
        }
        self.end(transaction, rng.chance(0.8)).await
    }

    async fn produce(&mut self, transaction: TransactionId, tp: TopicPartition) -> bool {
        let TransactionalPlan { protocol, .. } = self.plan;
        if protocol == TransactionProtocol::V1 && !self.add_partition(tp).await {
            return false;
        }
        let batch = self.batch(transaction, tp);
        let transactional = Some((self.id.as_str(), protocol));
        batch.produce(&self.stage, &mut self.cluster, &self.name, transactional, ATTEMPTS_MAX).await
    }

    /// Sends a batch that can arrive after the end of the transaction, as after a crash or a timeout of the client.
    async fn produce_late(&mut self, transaction: TransactionId, tp: TopicPartition) {
        if self.plan.protocol == TransactionProtocol::V1 && !self.add_partition(tp).await {
            return;
        }
        let batch = self.batch(transaction, tp);
        let mut cluster = self.stage.client(&self.cluster.rng, "late");
        cluster.topics = self.cluster.topics.clone();
        let (name, id, protocol) = (self.name.clone(), self.id.clone(), self.plan.protocol);
        let delay = Duration::from_millis(self.cluster.rng.below(20));
        tokio::task::spawn_local(async move {
            tokio::time::sleep(delay).await;
            let result = batch.attempt(&mut cluster, &name, Some((id.as_str(), protocol))).await;
            note(&name, format_args!("late batch {}: {result:?}", batch.tokens[0]));
        });
    }

    fn batch(&mut self, transaction: TransactionId, tp: TopicPartition) -> Batch {
        let rng = self.cluster.rng.clone();
        let sent = Sent { transaction: Some(transaction), ..Sent::new(tp, Acks::All) };
        let size = BatchSize { records: between(&rng, 1, 3), value_bytes_max: 200 };
        let batch = Batch::new(&self.stage, &rng, sent, self.session.as_mut(), size);
        self.stage.history.add_records(transaction, &batch.tokens);
        batch
    }

    fn producer(&self) -> (i64, i16) {
        self.session
            .as_ref()
            .map(|session| (session.id, session.epoch))
            .expect("there is a session")
    }

    async fn add_partition(&mut self, tp: TopicPartition) -> bool {
        let (producer_id, producer_epoch) = self.producer();
        let Some(topic) = self.cluster.topics.get(&tp.topic_id.0) else { return false };
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.id.clone().into(),
            v3_and_below_producer_id: producer_id,
            v3_and_below_producer_epoch: producer_epoch,
            v3_and_below_topics: vec![AddPartitionsToTxnTopic {
                name: topic.name.clone().into(),
                partitions: vec![tp.partition],
            }],
            ..AddPartitionsToTxnRequest::default()
        };
        let read = |response: AddPartitionsToTxnResponse<'_>| {
            let topic = &response.results_by_topic_v3_and_below[0];
            (topic.results_by_partition[0].partition_error_code, ())
        };
        self.ask(CoordinatorType::Transaction, 3, &request, read).await.is_ok()
    }

    /// Commits the next offset as part of the transaction.
    async fn commit_offset(&mut self) -> bool {
        let (producer_id, producer_epoch) = self.producer();
        let version = match self.plan.protocol {
            TransactionProtocol::V1 => 4,
            TransactionProtocol::V2 => 5,
        };
        if self.plan.protocol == TransactionProtocol::V1 {
            let request = AddOffsetsToTxnRequest {
                transactional_id: self.id.clone().into(),
                producer_id,
                producer_epoch,
                group_id: self.id.clone().into(),
            };
            let read = |response: AddOffsetsToTxnResponse| (response.error_code, ());
            if self.ask(CoordinatorType::Transaction, 3, &request, read).await.is_err() {
                return false;
            }
        }
        let Some(input) = self.input(0) else { return false };
        let offset = self.position + 1;
        self.stage.history.commit_offset((self.id.clone(), input), offset, false);
        let request = TxnOffsetCommitRequest {
            transactional_id: self.id.clone().into(),
            group_id: self.id.clone().into(),
            producer_id,
            producer_epoch,
            topics: vec![TxnOffsetCommitRequestTopic {
                name: self.stage.plan.topics[0].name.clone().into(),
                partitions: vec![TxnOffsetCommitRequestPartition {
                    partition_index: input.partition,
                    committed_offset: offset,
                    ..TxnOffsetCommitRequestPartition::default()
                }],
                ..TxnOffsetCommitRequestTopic::default()
            }],
            ..TxnOffsetCommitRequest::default()
        };
        let read = |response: TxnOffsetCommitResponse<'_>| {
            (response.topics[0].partitions[0].error_code, ())
        };
        self.ask(CoordinatorType::Group, version, &request, read).await.is_ok()
    }

    async fn end(&mut self, transaction: TransactionId, committed: bool) -> bool {
        let history = Rc::clone(&self.stage.history);
        if committed {
            history.end_transaction(transaction, Ending::Unknown);
        }
        let (producer_id, producer_epoch) = self.producer();
        let request = EndTxnRequest {
            transactional_id: self.id.clone().into(),
            producer_id,
            producer_epoch,
            committed,
        };
        let version = match self.plan.protocol {
            TransactionProtocol::V1 => 4,
            TransactionProtocol::V2 => 5,
        };
        let read = |response: EndTxnResponse| {
            (response.error_code, (response.producer_id, response.producer_epoch))
        };
        if self.plan.protocol == TransactionProtocol::V1 && self.cluster.rng.chance(0.1) {
            self.send_late(version, request.clone());
        }
        let ended = self.ask(CoordinatorType::Transaction, version, &request, read).await;
        let text = if committed { "commits" } else { "aborts" };
        match ended {
            Ok((id, epoch)) => {
                trace::count(if committed { "transactions" } else { "aborted" });
                note(&self.name, format_args!("{text} transaction {transaction}"));
                if committed {
                    history.end_transaction(transaction, Ending::Committed);
                    if let Some(input) = self.input(0).filter(|_| self.plan.consumes) {
                        self.position += 1;
                        history.commit_offset((self.id.clone(), input), self.position, true);
                    }
                }
                if self.plan.protocol == TransactionProtocol::V2 {
                    self.use_session(id, epoch);
                }
                // With the first protocol, late offsets would belong to the next transaction.
                !self.has_late_offsets
            }
            Err(Refusal { code, is_certain }) => {
                note(&self.name, format_args!("{text} transaction {transaction}: {code}"));
                if committed && is_certain {
                    history.end_transaction(transaction, Ending::Aborted);
                }
                false
            }
        }
    }

    /// Sends a request on the current connection to the transaction coordinator, where it is delayed. The client repeats
    /// it on a new connection.
    fn send_late(&mut self, version: i16, request: EndTxnRequest<'static>) {
        let node = self.coordinators.get(&CoordinatorType::Transaction);
        let connection = node.and_then(|node| self.cluster.disconnect(*node));
        let Some(mut connection) = connection else { return };
        let delay = Duration::from_millis(self.cluster.rng.below(200));
        tokio::task::spawn_local(async move {
            tokio::time::sleep(delay).await;
            let _ = connection.call(version, &request, REQUEST_TIMEOUT).await;
        });
    }

    /// Sends a request to a coordinator until its outcome is known. `read` returns the error code and the result.
    async fn ask<'m, M: Request<'m>, T>(
        &mut self,
        of: CoordinatorType,
        version: i16,
        request: &M,
        read: impl for<'r> Fn(M::Response<'r>) -> (i16, T),
    ) -> Result<T, Refusal> {
        let mut received = 0;
        for number in 1..=ATTEMPTS_MAX {
            if number > 1 {
                tokio::time::sleep(Duration::from_millis(20 << number.min(6))).await;
            }
            let known = self.coordinators.remove(&of);
            let node = match known {
                Some(node) => node,
                None => match self.cluster.find_coordinator(of, &self.id).await {
                    Some(node) => node,
                    None => continue,
                },
            };
            let frame = match self.cluster.call(node, version, request, REQUEST_TIMEOUT).await {
                Ok(frame) => frame,
                Err(lost) => {
                    let can_be_late = lost == Lost::Unknown;
                    received += u32::from(can_be_late);
                    self.has_late_offsets |= can_be_late && of == CoordinatorType::Group;
                    continue;
                }
            };
            received += 1;
            let (_, response) =
                decode_response::<M>(&frame, version).expect("the response is valid");
            let (code, result) = read(response);
            let code = ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError);
            let is_deleted = code == ErrorCode::UnknownTopicOrPartition;
            if code.is_retriable() && !is_deleted {
                continue;
            }
            self.coordinators.insert(of, node);
            return match code {
                ErrorCode::None => Ok(result),
                code => Err(Refusal { code, is_certain: received == 1 }),
            };
        }
        Err(Refusal { code: ErrorCode::RequestTimedOut, is_certain: false })
    }
}
