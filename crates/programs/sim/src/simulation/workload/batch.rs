//! Batches of the workload: creates them, sends them and registers their outcomes.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::BytesMut;
use chronik_env::Rng;
use chronik_protocol::batch::BatchBuilder;
use chronik_protocol::codec::Records;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::{PartitionProduceData, ProduceRequest, TopicProduceData};
use chronik_types::{
    Acks, ErrorCode, Offset, ProducerEpoch, ProducerId, TopicPartition, TransactionProtocol, Uuid,
};

use super::{Stage, note, record};
use crate::simulation::client::Lost;
use crate::simulation::cluster::Cluster;
use crate::simulation::history::{Outcome, Sent, Sequence, Token};
use crate::simulation::{plan, trace};

/// Time limit of a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// A producer ID with the next sequence number of each partition.
pub struct Session {
    pub id: i64,
    pub epoch: i16,
    next: BTreeMap<TopicPartition, i32>,
}

impl Session {
    pub fn new(id: i64, epoch: i16) -> Self {
        Self { id, epoch, next: BTreeMap::new() }
    }
}

#[derive(Clone, Copy, Debug)]
pub struct BatchSize {
    pub records: u64,
    pub value_bytes_max: u64,
}

/// A transactional ID and its protocol.
pub type Transactional<'a> = (&'a str, TransactionProtocol);

/// A batch with its records in the history.
pub struct Batch {
    tp: TopicPartition,
    acks: Acks,
    producer: Option<(i64, i16)>,
    pub tokens: Vec<Token>,
    bytes: BytesMut,
}

/// Result of one attempt to send a batch.
#[derive(Debug)]
pub enum Attempt {
    Acked(Offset),
    AckedDuplicate,
    /// Nothing was written by this attempt, now or later.
    Rejected(ErrorCode),
    /// The records can have been written.
    Unknown,
    /// The producer ID cannot be used any more. The records can have been written.
    SessionLost(ErrorCode),
}

impl Batch {
    /// A batch of records like `sent`, with the next sequence numbers of the session.
    pub fn new(
        stage: &Stage,
        rng: &Rng,
        sent: Sent,
        session: Option<&mut Session>,
        size: BatchSize,
    ) -> Self {
        let mut builder = BatchBuilder::new();
        if sent.transaction.is_some() {
            builder = builder.transactional();
        }
        let mut first = None;
        if let Some(Session { id, epoch, next }) = session {
            let next = next.entry(sent.tp).or_default();
            builder = builder.producer(ProducerId(*id), ProducerEpoch(*epoch), *next);
            first = Some(Sequence { producer: (*id, *epoch), number: *next });
            *next += size.records as i32;
        }
        let append = |at| {
            let sequence = first.map(|s| Sequence { number: s.number + at as i32, ..s });
            let key = record::key(rng, &stage.history, sent.tp);
            let token = stage.history.send(Sent { sequence, key, ..sent });
            let value_bytes = rng.below(size.value_bytes_max + 1) as usize;
            record::append(&mut builder, token, key, value_bytes);
            token
        };
        let tokens = (0..size.records).map(append).collect();
        let producer = first.map(|first| first.producer);
        let bytes = builder.build().expect("is not empty");
        Self { tp: sent.tp, acks: sent.acks, producer, tokens, bytes }
    }

    /// Sends the batch until its outcome is known, and registers it. Returns whether the batch was acknowledged.
    pub async fn produce(
        &self,
        stage: &Stage,
        cluster: &mut Cluster,
        who: &str,
        transactional: Option<Transactional<'_>>,
        attempts_max: u32,
    ) -> bool {
        let mut outcome = Outcome::Unknown;
        let is_fenced =
            self.producer.is_some_and(|(id, epoch)| stage.history.is_fenced(who, id, epoch));
        for number in 1..=attempts_max {
            match self.attempt(cluster, who, transactional).await {
                Attempt::Acked(base) => {
                    if is_fenced && number == 1 {
                        trace::violation(format_args!(
                            "{who} wrote to {} {base} after another producer had fenced it",
                            self.tp
                        ));
                    }
                    self.settle(stage, who, Outcome::Acked(base));
                    return true;
                }
                Attempt::AckedDuplicate => {
                    self.settle(stage, who, Outcome::AckedDuplicate);
                    return true;
                }
                Attempt::Rejected(code) => {
                    note(who, format_args!("{} rejected: {code}", self.tp));
                    // An earlier attempt can have written the records.
                    if attempts_max == 1 {
                        outcome = Outcome::Rejected;
                    }
                    if stage.history.deletion_requested(self.tp) {
                        break;
                    }
                    cluster.refresh().await;
                }
                Attempt::Unknown => {
                    cluster.refresh().await;
                }
                Attempt::SessionLost(code) => {
                    note(who, format_args!("{} session lost: {code}", self.tp));
                    break;
                }
            }
            if number < attempts_max {
                tokio::time::sleep(Duration::from_millis(20 << number.min(6))).await;
            }
        }
        self.settle(stage, who, outcome);
        false
    }

    fn settle(&self, stage: &Stage, who: &str, outcome: Outcome) {
        let tokens = &self.tokens;
        note(who, format_args!("{}+{} {outcome:?}", tokens[0], tokens.len()));
        for (at, token) in tokens.iter().enumerate() {
            let own = match outcome {
                Outcome::Acked(base) => Outcome::Acked(Offset(base.0 + at as i64)),
                other => other,
            };
            stage.history.settle(*token, own);
        }
    }

    /// Sends the batch to the leader, once.
    pub async fn attempt(
        &self,
        cluster: &mut Cluster,
        who: &str,
        transactional: Option<Transactional<'_>>,
    ) -> Attempt {
        let Some(leader) = cluster.leader(self.tp) else {
            return Attempt::Rejected(ErrorCode::LeaderNotAvailable);
        };
        // Up to version 11, requests have topic names and the first protocol of transactions.
        let (version, topic_id, name) = match transactional {
            Some((_, TransactionProtocol::V1)) => {
                let topic = cluster.topics.get(&self.tp.topic_id.0);
                (11, Uuid::default(), topic.map(|topic| topic.name.clone()).unwrap_or_default())
            }
            _ => (13, self.tp.topic_id.0, String::new()),
        };
        let request = ProduceRequest {
            transactional_id: transactional.map(|(id, _)| id.into()),
            acks: plan::wire(self.acks),
            timeout_ms: 2_000,
            topic_data: vec![TopicProduceData {
                name: name.into(),
                topic_id,
                partition_data: vec![PartitionProduceData {
                    index: self.tp.partition,
                    records: Records::Borrowed(&self.bytes),
                }],
            }],
        };
        if self.acks == Acks::None {
            return match cluster.send(leader, version, &request).await {
                Err(Lost::NotSent) => Attempt::Rejected(ErrorCode::NetworkException),
                Ok(()) | Err(Lost::Unknown) => Attempt::Unknown,
            };
        }
        let frame = match cluster.call(leader, version, &request, REQUEST_TIMEOUT).await {
            Ok(frame) => frame,
            Err(Lost::NotSent) => return Attempt::Rejected(ErrorCode::NetworkException),
            Err(Lost::Unknown) => return Attempt::Unknown,
        };
        let (_, response) = decode_response::<ProduceRequest<'_>>(&frame, version)
            .expect("the response to Produce is valid");
        let partition = &response.responses[0].partition_responses[0];
        let code = ErrorCode::from_code(partition.error_code);
        match code.unwrap_or(ErrorCode::UnknownServerError) {
            ErrorCode::None if partition.base_offset < 0 => Attempt::AckedDuplicate,
            ErrorCode::None => Attempt::Acked(Offset(partition.base_offset)),
            ErrorCode::DuplicateSequenceNumber => Attempt::AckedDuplicate,
            code @ (ErrorCode::NotEnoughReplicas | ErrorCode::UnknownTopicId) => {
                Attempt::Rejected(code)
            }
            code @ (ErrorCode::OutOfOrderSequenceNumber
            | ErrorCode::UnknownProducerId
            | ErrorCode::InvalidProducerEpoch
            | ErrorCode::InvalidProducerIdMapping
            | ErrorCode::InvalidTxnState
            | ErrorCode::TransactionAbortable) => Attempt::SessionLost(code),
            code => {
                note(who, format_args!("{} {}: {code}", self.tp, self.tokens[0]));
                Attempt::Unknown
            }
        }
    }
}
