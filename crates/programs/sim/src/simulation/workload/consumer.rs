//! Client that reads all partitions from the beginning.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_protocol::batch::{
    BatchHeader, EndTransactionMarker, TransactionResult, batches, records, verify_crc,
};
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::{FetchPartition, FetchPartitionData, FetchRequest, FetchTopic};
use chronik_types::{ErrorCode, Offset, TopicPartition};

use super::{Stage, note, pause, record};
use crate::simulation::cluster::Cluster;
use crate::simulation::history::{History, NodeId, Token};
use crate::simulation::trace;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
const VERSION: i16 = 17;

/// Position of a consumer in a partition.
#[derive(Clone, Copy, Debug, Default)]
pub struct Position {
    pub next: i64,
    /// The highest high watermark that the consumer has received.
    pub high_watermark: i64,
    /// The highest last stable offset that the consumer has received.
    pub last_stable: i64,
    /// The leader epoch in which it has received these two.
    pub leader_epoch: i32,
}

/// Value of `isolation.level`, with its code in the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    ReadUncommitted = 0,
    ReadCommitted = 1,
}

pub async fn run(stage: Rc<Stage>, rng: Rng, name: String, isolation: Isolation) {
    let mut reader =
        Reader::new(stage.client(&rng, &name), Rc::clone(&stage.history), name, isolation);
    while stage.is_working() {
        pause(&rng, Duration::from_millis(40)).await;
        if rng.chance(0.1) || reader.cluster.topics.is_empty() {
            reader.cluster.refresh().await;
        }
        reader.read_some().await;
        // Sometimes a consumer reads again from the beginning and must get the same records.
        if rng.chance(if stage.plan.has_damage || stage.plan.tier.is_some() { 0.03 } else { 0.002 })
        {
            reader.positions.values_mut().for_each(|position| position.next = 0);
        }
    }
}

/// Reads partitions from their leaders and adds the records to the history.
pub struct Reader {
    pub cluster: Cluster,
    history: Rc<History>,
    name: String,
    isolation: Isolation,
    pub positions: BTreeMap<TopicPartition, Position>,
    /// The records without those of aborted transactions, if the reader is a `read_committed` consumer.
    pub committed: BTreeMap<TopicPartition, BTreeMap<Offset, Token>>,
}

impl Reader {
    pub fn new(cluster: Cluster, history: Rc<History>, name: String, isolation: Isolation) -> Self {
        let (positions, committed) = (BTreeMap::new(), BTreeMap::new());
        Self { cluster, history, name, isolation, positions, committed }
    }

    /// Partitions by their known leader.
    fn partitions_by_leader(&self) -> BTreeMap<NodeId, Vec<TopicPartition>> {
        let mut led: BTreeMap<NodeId, Vec<TopicPartition>> = BTreeMap::new();
        for (id, topic) in &self.cluster.topics {
            for (partition, leader) in topic.leaders.iter().enumerate() {
                let topic_id = chronik_types::TopicId(*id);
                let tp = TopicPartition { topic_id, partition: partition as i32 };
                if let Some(leader) = leader {
                    led.entry(*leader).or_default().push(tp);
                }
            }
        }
        led
    }

    /// Sends one request to a random leader.
    async fn read_some(&mut self) {
        let led = self.partitions_by_leader();
        let leaders: Vec<_> = led.keys().copied().collect();
        let at = self.cluster.rng.below(leaders.len() as u64) as usize;
        if let Some(leader) = leaders.get(at)
            && !self.read(*leader, &led[leader], 200).await
        {
            self.cluster.refresh().await;
        }
    }

    /// Reads these partitions. Returns whether the request succeeded for all of them.
    pub async fn read(&mut self, leader: NodeId, partitions: &[TopicPartition], wait: i32) -> bool {
        let partition = |tp: &TopicPartition| FetchTopic {
            topic_id: tp.topic_id.0,
            partitions: vec![FetchPartition {
                partition: tp.partition,
                current_leader_epoch: self.cluster.epoch(*tp),
                fetch_offset: self.positions.get(tp).copied().unwrap_or_default().next,
                partition_max_bytes: 64 << 10,
                ..FetchPartition::default()
            }],
            ..FetchTopic::default()
        };
        let request = FetchRequest {
            max_wait_ms: wait,
            min_bytes: 1,
            isolation_level: self.isolation as i8,
            max_bytes: 256 << 10,
            topics: partitions.iter().map(partition).collect(),
            ..FetchRequest::default()
        };
        let Ok(frame) = self.cluster.call(leader, VERSION, &request, REQUEST_TIMEOUT).await else {
            return false;
        };
        let (_, response) = decode_response::<FetchRequest<'_>>(&frame, VERSION)
            .expect("the response to Fetch is valid");
        let mut succeeded = response.error_code == ErrorCode::None.code();
        for topic in &response.responses {
            for data in &topic.partitions {
                let topic_id = chronik_types::TopicId(topic.topic_id);
                let tp = TopicPartition { topic_id, partition: data.partition_index };
                succeeded &= self.take(leader, tp, data);
            }
        }
        succeeded
    }

    fn take(&mut self, leader: NodeId, tp: TopicPartition, data: &FetchPartitionData<'_>) -> bool {
        let code = ErrorCode::from_code(data.error_code).unwrap_or(ErrorCode::UnknownServerError);
        let position = self.positions.entry(tp).or_default();
        if code != ErrorCode::None {
            note(&self.name, format_args!("{tp} at {leader}: {code}"));
            if code == ErrorCode::OffsetOutOfRange {
                trace::violation(format_args!(
                    "{} got OFFSET_OUT_OF_RANGE for {tp} {} at {leader}, its position",
                    self.name, position.next
                ));
            }
            if code == ErrorCode::CorruptMessage || code == ErrorCode::UnknownServerError {
                trace::violation(format_args!("{} reads {tp} at {leader}: {code}", self.name));
            }
            return false;
        }
        self.check_end_offsets(leader, tp, data);
        let chronik_protocol::codec::Records::Borrowed(bytes) = data.records else { return true };
        let is_committed = self.isolation == Isolation::ReadCommitted;
        let readable_end = if is_committed { data.last_stable_offset } else { data.high_watermark };
        let is_compacted = self.history.is_compacted(tp);
        let mut aborted = AbortedRecords::new(data);
        let position = self.positions.entry(tp).or_default();
        let before = position.next;
        for batch in batches(bytes) {
            // An incomplete batch at the size limit is read by the next request.
            let Ok((header, batch)) = batch else { break };
            verify_crc(batch).expect("fetched records are valid");
            if header.next_offset().0 <= position.next {
                continue;
            }
            let mut expected = header.base_offset;
            // In compacted topics, a response starts with the first batch that has records.
            if expected.0 > position.next && !is_compacted {
                trace::violation(format_args!(
                    "{} requested {tp} {} and received {expected} first",
                    self.name, position.next
                ));
            }
            // A new leader returns -1 until it knows the high watermark.
            if readable_end >= 0 && header.last_offset().0 >= readable_end {
                trace::violation(format_args!(
                    "{} received {tp} {} beyond the end {readable_end}",
                    self.name,
                    header.last_offset()
                ));
            }
            let is_aborted = aborted.contain(&header, batch);
            for record in &records(batch, 1 << 20).expect("fetched records are valid") {
                let record = record.expect("fetched records are valid");
                if record.offset != expected && !is_compacted {
                    trace::violation(format_args!(
                        "{} received {tp} {} instead of {expected}",
                        self.name, record.offset
                    ));
                }
                expected = record.offset.next();
                if header.attributes.is_control() {
                    self.history.see_marker(&self.name, tp, record.offset);
                    continue;
                }
                if let Some(letter) = record::dead_letter(&record) {
                    trace::count("dead_letters");
                    self.history.see_dead_letter(&self.name, tp, record.offset, &letter);
                    continue;
                }
                let token = record::token(&record);
                self.history.see(&self.name, tp, record.offset, token);
                if is_committed && !is_aborted {
                    self.history.deliver(&self.name, token);
                    self.committed.entry(tp).or_default().insert(record.offset, token);
                }
            }
            position.next = header.next_offset().0;
        }
        if position.next > before {
            let next = position.next;
            note(&self.name, format_args!("{tp} at {leader}: {before}..{next}"));
        }
        true
    }

    /// Checks that the high watermark and the last stable offset never decrease in a leader epoch. A new leader returns
    /// -1 at first. If it lacks replicas, it then returns the values that it knows, as Kafka does.
    fn check_end_offsets(
        &mut self,
        leader: NodeId,
        tp: TopicPartition,
        data: &FetchPartitionData<'_>,
    ) {
        let position = self.positions.entry(tp).or_default();
        let leader_epoch = self.cluster.epoch(tp);
        if position.leader_epoch != leader_epoch {
            *position = Position { next: position.next, leader_epoch, ..Position::default() };
        }

        let check = |what, new: i64, highest: &mut i64| {
            if new >= 0 && new < *highest {
                trace::violation(format_args!(
                    "{} received from {leader} the {what} {tp} {new}, below the earlier {highest}",
                    self.name
                ));
            }
            *highest = new.max(*highest);
        };
        check("high watermark", data.high_watermark, &mut position.high_watermark);
        check("last stable offset", data.last_stable_offset, &mut position.last_stable);
    }
}

/// Selects the records of aborted transactions in a response, as consumers do.
pub struct AbortedRecords {
    /// Producer IDs and first offsets of the transactions that begin behind the current batch.
    next: Vec<(i64, i64)>,
    /// The producers whose current transaction is aborted.
    producers: BTreeSet<i64>,
}

impl AbortedRecords {
    pub fn new(data: &FetchPartitionData<'_>) -> Self {
        let listed = data.aborted_transactions.iter().flatten();
        let next = listed.map(|aborted| (aborted.producer_id, aborted.first_offset)).collect();
        Self { next, producers: BTreeSet::new() }
    }

    /// Whether the next batch belongs to an aborted transaction.
    pub fn contain(&mut self, header: &BatchHeader, batch: &[u8]) -> bool {
        let begun = self.next.extract_if(.., |(_, first)| *first <= header.last_offset().0);
        self.producers.extend(begun.map(|(producer, _)| producer));
        if header.attributes.is_control() {
            let all = records(batch, 1 << 20).expect("fetched records are valid");
            let marker = all.iter().next().and_then(Result::ok);
            let marker = marker.and_then(|m| EndTransactionMarker::parse(m.key?, m.value?));
            if marker.is_some_and(|marker| marker.result == TransactionResult::Abort) {
                self.producers.remove(&header.producer_id.0);
            }
        }
        header.attributes.is_transactional() && self.producers.contains(&header.producer_id.0)
    }
}
