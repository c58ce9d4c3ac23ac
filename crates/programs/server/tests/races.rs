//! Readers of all kinds against flushes, compaction, retention, deletions, uploads and repairs. The simulator has one
//! thread, and cannot find such races.
//!
//! All topics get the same records, and the offset of a record determines its content, so each response can be checked.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
    fs::{self, File},
    os::unix::fs::FileExt as _,
    path::Path,
    time::{Duration, Instant},
};

use chronik_client::{
    Client, Connection, ConnectionOptions, Options, Outcome, ShareConsumer, ShareOptions,
};
use chronik_env::Env;
use chronik_protocol::{
    batch::{self, BatchBuilder},
    codec::Records,
    messages::*,
};
use chronik_types::{ErrorCode, HostPort, ProducerEpoch, ProducerId};
use futures_util::future::join_all;
use tokio::time::sleep;

use crate::{
    program::{Directory, Node},
    support::multi_threaded,
    tier::Store,
    transactions::until_accepted,
};

const TIMEOUT: Duration = Duration::from_secs(50);
/// The test runs at least this long, and until all [`EVENTS`] have occurred.
const DURATION: Duration = Duration::from_secs(8);
const EVENTS: [&str; 6] = ["compacted", "expired", "repaired", "shared", "tiered", "trimmed"];
const TOPICS: [(&str, &str); 5] = [
    ("compacted", "-c cleanup.policy=compact -c min.cleanable.dirty.ratio=0.01"),
    ("expired", "-c retention.ms=500"),
    ("repaired", "-c remote.storage.enable=true"),
    ("tiered", "-c remote.storage.enable=true -c local.retention.bytes=1"),
    ("trimmed", ""),
];
/// The offsets of a transaction: two batches with two records each, and the marker.
const TRANSACTION: i64 = 5;
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;
const EARLIEST_LOCAL: i64 = -4;
const LATEST_TIERED: i64 = -5;

fn is_marker(offset: i64) -> bool {
    offset % TRANSACTION == TRANSACTION - 1
}

fn is_committed(offset: i64) -> bool {
    offset / TRANSACTION % 2 == 0
}

/// Compaction keeps the committed ones of these records.
fn has_unique_key(offset: i64) -> bool {
    offset % TRANSACTION == 0
}

fn value(offset: i64) -> Vec<u8> {
    format!("{offset:02000}").into_bytes()
}

struct Stress {
    client: Client,
    began: Instant,
    /// The end of the last complete transaction.
    end: Cell<i64>,
    events: RefCell<BTreeSet<&'static str>>,
}

impl Stress {
    fn is_running(&self) -> bool {
        let events = self.events.borrow();
        let elapsed = self.began.elapsed();
        assert!(elapsed < TIMEOUT, "only {events:?} of {EVENTS:?}");
        elapsed < DURATION || events.len() < EVENTS.len()
    }

    /// Compaction has a low priority. On a busy machine, the other work must slow down for it.
    async fn pause(&self, millis: u64) {
        let events = self.events.borrow().clone();
        let only_compaction =
            EVENTS.iter().all(|one| events.contains(one) != (*one == "compacted"));
        let is_late = only_compaction && self.began.elapsed() > DURATION;
        sleep(Duration::from_millis(if is_late { 1_000 } else { millis })).await;
    }

    fn saw(&self, event: &'static str) {
        self.events.borrow_mut().insert(event);
    }

    fn random(&self, below: i64) -> i64 {
        (self.client.env().rng.u64() >> 1) as i64 % below
    }

    async fn connect(&self) -> Connection {
        self.client.with_own_connections().any().await.unwrap()
    }

    async fn produce(&self) {
        let broker = self.connect().await;
        let id = "races";
        let (producer_id, producer_epoch) = until_accepted(async || {
            let find = FindCoordinatorRequest { key: id.into(), key_type: 1, ..Default::default() };
            broker.call_up_to(3, &find, TIMEOUT).await.unwrap();
            let request = InitProducerIdRequest {
                transactional_id: Some(id.into()),
                transaction_timeout_ms: 600_000,
                ..Default::default()
            };
            let response = broker.call(&request).await.unwrap().decode().unwrap();
            (response.error_code, (response.producer_id, response.producer_epoch))
        })
        .await;
        let topics = TOPICS
            .map(|(name, _)| AddPartitionsToTxnTopic { name: name.into(), partitions: vec![0] });
        let add = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: id.into(),
            v3_and_below_producer_id: producer_id,
            v3_and_below_producer_epoch: producer_epoch,
            v3_and_below_topics: topics.into(),
            ..Default::default()
        };
        while self.is_running() {
            let first = self.end.get();
            until_accepted(async || {
                let reply = broker.call_up_to(3, &add, TIMEOUT).await.unwrap();
                let topics = reply.decode().unwrap().results_by_topic_v3_and_below;
                (topics[0].results_by_partition[0].partition_error_code, ())
            })
            .await;
            for base in [first, first + 2] {
                let sequence = (base - base / TRANSACTION) as i32;
                let mut builder = BatchBuilder::new()
                    .producer(ProducerId(producer_id), ProducerEpoch(producer_epoch), sequence)
                    .transactional();
                for offset in base..base + 2 {
                    let key = if has_unique_key(offset) { offset } else { -1 }.to_string();
                    let now = self.client.env().clock.wall();
                    builder.append(now, Some(key.as_bytes()), Some(&value(offset)), &[]).unwrap();
                }
                append(
                    &broker,
                    id,
                    base,
                    &Records::Chunks(vec![builder.build().unwrap().freeze()]),
                )
                .await;
            }
            let committed = is_committed(first);
            let end = EndTxnRequest {
                transactional_id: id.into(),
                producer_id,
                producer_epoch,
                committed,
            };
            until_accepted(async || {
                (
                    broker.call_up_to(3, &end, TIMEOUT).await.unwrap().decode().unwrap().error_code,
                    (),
                )
            })
            .await;
            self.end.set(first + TRANSACTION);
            self.pause(0).await;
        }
    }

    /// Fetches at random offsets, mostly among the newest records, which change most.
    async fn fetch(&self, topic: &'static str, isolation_level: i8) {
        let broker = self.connect().await;
        while self.is_running() {
            let end = (self.end.get() - TRANSACTION).max(0);
            let distance = if self.random(4) == 0 { end } else { end.min(20 * TRANSACTION) };
            let from = end - self.random(distance + 1);
            let partition = FetchPartition {
                fetch_offset: from,
                partition_max_bytes: 1 << (12 + self.random(6)),
                ..Default::default()
            };
            let partitions = vec![partition];
            let topics = vec![FetchTopic { topic: topic.into(), partitions, ..Default::default() }];
            let request = FetchRequest {
                isolation_level,
                max_wait_ms: 20,
                min_bytes: 1,
                topics,
                ..Default::default()
            };
            let reply = broker.call_up_to(12, &request, TIMEOUT).await.unwrap();
            let part = &reply.decode().unwrap().responses[0].partitions[0];
            if part.error_code == ErrorCode::OffsetOutOfRange.code() {
                let start = list_offset(&broker, topic, EARLIEST, 0).await.unwrap().offset;
                assert!(from < start, "{topic}: {from} is out of range; the log starts at {start}");
                self.saw(topic);
            } else if !is_retried(topic, part.error_code) {
                self.check(topic, isolation_level == 1, from, part);
            }
            self.pause(if topic == "compacted" { 0 } else { 20 }).await;
        }
    }

    /// Checks the records that Kafka's consumer would deliver.
    fn check(&self, topic: &str, is_isolated: bool, from: i64, part: &FetchPartitionData<'_>) {
        let Records::Borrowed(bytes) = part.records else { panic!("{topic}: no records") };
        let mut aborted = part.aborted_transactions.clone().unwrap_or_default();
        let mut is_aborted = false;
        let mut next = from;
        let mut delivered = BTreeSet::new();
        for (header, bytes) in batch::batches(bytes).map(Result::unwrap) {
            batch::verify_crc(bytes).unwrap();
            assert!(header.next_offset().0 > next, "{topic}: {header:?} after {next}");
            next = header.next_offset().0;
            is_aborted |= aborted.extract_if(.., |one| one.first_offset < next).count() > 0;
            if header.attributes.is_control() {
                is_aborted &= is_committed(header.base_offset.0);
            } else if !is_aborted {
                for record in batch::records(bytes, usize::MAX).unwrap().iter().map(Result::unwrap)
                {
                    assert!(record.value == Some(&value(record.offset.0)), "{topic}: {header:?}");
                    delivered.insert(record.offset.0);
                }
            }
        }
        let end = if is_isolated { part.last_stable_offset } else { part.high_watermark };
        assert!(next == from || next <= end, "{topic}: records up to {next}, beyond {end}");
        for offset in (from..next).filter(|offset| !is_marker(*offset)) {
            let is_removable = !is_committed(offset) || !has_unique_key(offset);
            match (delivered.contains(&offset), is_committed(offset) || !is_isolated) {
                (true, false) => panic!("{topic}: aborted record {offset} in a fetch at {from}"),
                (false, true) if topic == "compacted" && is_removable => self.saw("compacted"),
                (false, true) => panic!("{topic}: no record {offset} in a fetch at {from}"),
                _ => {}
            }
        }
    }

    async fn share(&self) {
        let topics = ["compacted", "expired", "tiered", "trimmed"].map(str::to_owned).into();
        let consumer =
            ShareConsumer::join(&self.client, "workers", topics, ShareOptions::default());
        let mut consumer = consumer.await.unwrap();
        while self.is_running() {
            // The pause lets compaction and retention reach the next records.
            sleep(Duration::from_millis(200)).await;
            let next = tokio::time::timeout(Duration::from_millis(200), consumer.next());
            let Ok(deliveries) = next.await.map(Result::unwrap) else { continue };
            for consumed in deliveries.iter().map(|delivery| &delivery.consumed) {
                let partition = &consumed.partition;
                let offset = consumed.offset;
                assert!(is_committed(offset), "{partition:?}: aborted record {offset} in a queue");
                assert!(consumed.record.value.as_deref() == Some(&value(offset)), "{offset}");
                self.saw("shared");
            }
            consumer.acknowledge(&deliveries, Outcome::Accept);
        }
    }

    async fn list_offsets(&self, topic: &'static str) {
        let broker = self.connect().await;
        let mut before = (0, 0);
        while self.is_running() {
            let list = async |timestamp| list_offset(&broker, topic, timestamp, 1).await;
            let time = self.client.env().clock.wall().0 - self.random(1_000);
            let found = [list(time).await, list(MAX_TIMESTAMP).await];
            let stable = list(LATEST).await.unwrap().offset;
            let start = list(EARLIEST).await.unwrap().offset;
            assert!(
                start >= before.0 && stable >= before.1,
                "{topic}: {start}, {stable}, {before:?}"
            );
            assert!(stable % TRANSACTION == 0 || stable <= start, "{topic}: stable up to {stable}");
            if let Some(found) = found[0].as_ref().filter(|found| found.offset >= 0) {
                let is_within = (before.0..stable).contains(&found.offset);
                assert!(found.timestamp >= time && is_within, "{topic}: {found:?} for {time}");
            }
            assert!(
                found[1].as_ref().is_none_or(|found| found.offset < stable),
                "{topic}: {found:?}"
            );
            before = (start, stable);
            if topic == "tiered" && list(EARLIEST_LOCAL).await.unwrap().offset > 0 {
                assert_eq!(start, 0);
                self.saw(topic);
            }
            self.pause(50).await;
        }
    }

    async fn trim(&self) {
        let broker = self.connect().await;
        while self.is_running() {
            let offset = (self.end.get() - 8 * TRANSACTION - self.random(TRANSACTION)).max(0);
            let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset }];
            let topics = vec![DeleteRecordsTopic { name: "trimmed".into(), partitions }];
            let request = DeleteRecordsRequest { topics, timeout_ms: 30_000 };
            let reply = broker.call(&request).await.unwrap();
            assert_eq!(reply.decode().unwrap().topics[0].partitions[0].error_code, 0);
            self.pause(30).await;
        }
    }

    /// Changes a byte of the newest segment that the tier has, and waits for the repair.
    async fn damage(&self, dir: &Path) {
        let broker = self.connect().await;
        while self.is_running() {
            self.pause(100).await;
            let tiered = list_offset(&broker, "repaired", LATEST_TIERED, 0).await.unwrap().offset;
            let names =
                fs::read_dir(dir).into_iter().flatten().map(|entry| entry.unwrap().file_name());
            let bases = names.filter_map(|name| name.to_str()?.strip_suffix(".log")?.parse().ok());
            let bases: BTreeSet<i64> = bases.filter(|base| *base <= tiered).collect();
            let Some(base) = bases.iter().nth_back(1) else { continue };
            let path = dir.join(format!("{base:020}.log"));
            let intact = fs::read(&path).unwrap();
            let file = File::options().write(true).open(&path).unwrap();
            file.write_all_at(&[!intact[70]], 70).unwrap();
            let partitions = vec![FetchPartition {
                fetch_offset: *base,
                partition_max_bytes: 1,
                ..Default::default()
            }];
            let topic = FetchTopic { topic: "repaired".into(), partitions, ..Default::default() };
            let request = FetchRequest { topics: vec![topic], ..Default::default() };
            while self.is_running() && !fs::read(&path).is_ok_and(|now| now == intact) {
                broker.call_up_to(12, &request, TIMEOUT).await.unwrap();
                sleep(Duration::from_millis(20)).await;
            }
            self.saw("repaired");
        }
    }
}

/// Whether a response has an error after which clients repeat the request. Other errors fail the test.
fn is_retried(topic: &str, code: i16) -> bool {
    let is_damaged = topic == "repaired" && code == ErrorCode::KafkaStorageError.code();
    let is_retried = is_damaged || code == ErrorCode::NotLeaderOrFollower.code();
    assert!(is_retried || code == 0, "{topic}: {:?}", ErrorCode::from_code(code));
    is_retried
}

/// Appends a batch to all topics.
async fn append(broker: &Connection, id: &str, base: i64, records: &Records<'_>) {
    let topics = TOPICS.map(|(name, _)| TopicProduceData {
        name: name.into(),
        partition_data: vec![PartitionProduceData { index: 0, records: records.clone() }],
        ..Default::default()
    });
    let request = ProduceRequest {
        transactional_id: Some(id.into()),
        acks: -1,
        timeout_ms: 30_000,
        topic_data: topics.into(),
    };
    let reply = broker.call_up_to(11, &request, TIMEOUT).await.unwrap();
    for topic in reply.decode().unwrap().responses {
        let part = &topic.partition_responses[0];
        assert_eq!((part.error_code, part.base_offset), (0, base), "{}", topic.name);
    }
}

async fn list_offset(
    broker: &Connection,
    topic: &str,
    timestamp: i64,
    isolation_level: i8,
) -> Option<ListOffsetsPartitionResponse> {
    let partitions = vec![ListOffsetsPartition { timestamp, ..Default::default() }];
    let topics = vec![ListOffsetsTopic { name: topic.into(), partitions }];
    let request =
        ListOffsetsRequest { replica_id: -1, isolation_level, topics, timeout_ms: 30_000 };
    let reply = broker.call(&request).await.unwrap();
    let part = reply.decode().unwrap().topics[0].partitions[0].clone();
    (!is_retried(topic, part.error_code)).then_some(part)
}

#[test]
fn each_response_shows_one_state_of_a_log_that_changes() {
    let directory = Directory::new("races");
    let store = Store::new("races");
    let data = directory.0.join("data");
    let of_store = store.settings();
    let settings = [
        "listeners=PLAINTEXT://127.0.0.1:0",
        "admin.listener=",
        "memory.unflushed.bytes=1048576",
        "memory.cached.bytes=1048576",
        "log.cleaner.threads=4",
        "log.cleaner.backoff.ms=10",
        "log.cleaner.dedupe.buffer.size=262144",
        "log.retention.check.interval.ms=50",
        "offsets.topic.num.partitions=1",
        "transaction.state.log.num.partitions=1",
        "share.coordinator.state.topic.num.partitions=1",
        "group.share.min.heartbeat.interval.ms=100",
        "group.share.heartbeat.interval.ms=100",
    ];
    let settings = [&of_store.each_ref().map(String::as_str)[..], &settings].concat();
    let node = Node::start_with(&data, &settings);
    let create = TOPICS
        .map(|(name, configs)| format!("topic create {name} -p 1 -c segment.ms=50 {configs}"));
    let group = "config set group/workers share.isolation.level=read_committed --yes";
    for command in create.iter().map(String::as_str).chain([group]) {
        let output = node.shell(&format!("chronik {command}"), &directory.0);
        assert_eq!(output.code, 0, "{command}: {}", output.text);
    }
    multi_threaded(async {
        let bootstrap = vec![HostPort::parse(&node.address).unwrap()];
        let options = Options { bootstrap, connection: ConnectionOptions::new("test", TIMEOUT) };
        let client = Client::connect(&Env::real(), options).await.unwrap();
        let began = Instant::now();
        let end = Cell::new(0);
        let events = RefCell::default();
        let stress = Stress { client, began, end, events };
        let topics = TOPICS.map(|(name, _)| name);
        let fetches = topics.iter().flat_map(|topic| [(*topic, 0), (*topic, 1)]);
        let fetches = fetches.chain([("compacted", 1); 3]);
        let damaged = data.join("repaired-0");
        tokio::join!(
            stress.produce(),
            join_all(fetches.map(|(topic, isolation)| stress.fetch(topic, isolation))),
            join_all(topics.map(|topic| stress.list_offsets(topic))),
            stress.share(),
            stress.trim(),
            stress.damage(&damaged),
        );
    });
}
