//! A seeded writer of plain batches and transactions, which remembers what the cluster has acknowledged.

use std::time::Duration;

use chronik_client::{Client, ConnectionOptions, Options, Topics};
use chronik_env::{Env, Rng};
use chronik_protocol::{
    batch::BatchBuilder, codec::Records, compression::CompressionType, messages::*,
};
use chronik_types::{HostPort, ProducerEpoch, ProducerId, Timestamp};

use crate::transactions::until_accepted;

pub const PARTITIONS: i32 = 8;
const TIMEOUT: Duration = Duration::from_secs(60);
const TRANSACTIONAL_ID: &str = "writer";

/// An acknowledged record. Each has a later timestamp than the one before, so the order by time is unique.
#[derive(Clone, Debug)]
pub struct Written {
    pub partition: i32,
    pub offset: i64,
    pub timestamp: i64,
    pub key: String,
    pub value: String,
    pub amount: u64,
    pub is_aborted: bool,
}

impl Written {
    pub fn line(&self) -> String {
        format!("{} {} {} {}", self.partition, self.offset, self.key, self.value)
    }
}

async fn connect(port: u16) -> Client {
    let bootstrap = vec![HostPort { host: "127.0.0.1".to_owned(), port }];
    let connection = ConnectionOptions::new("test", TIMEOUT);
    Client::connect(&Env::real(), Options { bootstrap, connection }).await.unwrap()
}

pub struct Writer {
    topic: &'static str,
    rng: Rng,
    /// The number of different keys in a partition.
    keys: u64,
    pub written: Vec<Written>,
}

impl Writer {
    pub fn new(topic: &'static str, rng: &Rng) -> Self {
        Self { topic, rng: rng.fork(topic), keys: 30, written: Vec::new() }
    }

    /// Writes batches of random sizes. The first partitions get most of them, so the reads of the partitions
    /// end in different responses.
    #[tokio::main(flavor = "current_thread")]
    pub async fn write(&mut self, port: u16, batches: usize) {
        let client = connect(port).await;
        for _ in 0..batches {
            let draw = || self.rng.below(PARTITIONS as u64) as i32;
            let partition = draw().min(draw());
            if self.rng.chance(0.25) {
                self.write_transaction(&client, partition).await;
            } else {
                self.write_plain(&client, partition).await;
            }
        }
    }

    /// Begins a new segment in each partition of a topic with `segment.ms=1`, so that all earlier records can be
    /// compacted. These last records have unique keys.
    #[tokio::main(flavor = "current_thread")]
    pub async fn close_segments(&mut self, port: u16) {
        let client = connect(port).await;
        self.keys = u64::MAX;
        // After a restart, a node measures the age of a segment only between its unflushed batches.
        for partition in (0..PARTITIONS).chain(0..PARTITIONS) {
            self.write_plain(&client, partition).await;
        }
    }

    async fn write_plain(&mut self, client: &Client, partition: i32) {
        // With a producer ID, a repeated request cannot write the batch twice.
        let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
        let producer = until_accepted(async || {
            let response = client.any().await.unwrap().call(&request).await.unwrap();
            let response = response.decode().unwrap();
            (response.error_code, ProducerId(response.producer_id))
        })
        .await;

        let builder = BatchBuilder::new().producer(producer, ProducerEpoch(0), 0);
        let records = self.append(client, partition, builder, None).await;
        self.written.extend(records);
    }

    async fn write_transaction(&mut self, client: &Client, partition: i32) {
        let find = FindCoordinatorRequest {
            key: TRANSACTIONAL_ID.into(),
            key_type: 1,
            ..Default::default()
        };
        let coordinator = async || {
            let node = until_accepted(async || {
                let reply =
                    client.any().await.unwrap().call_up_to(3, &find, TIMEOUT).await.unwrap();
                let response = reply.decode().unwrap();
                (response.error_code, response.node_id)
            });
            client.broker(node.await).await.unwrap()
        };

        let init = InitProducerIdRequest {
            transactional_id: Some(TRANSACTIONAL_ID.into()),
            transaction_timeout_ms: 600_000,
            ..Default::default()
        };
        let next_epoch = async || {
            let response = coordinator().await.call(&init).await.unwrap().decode().unwrap();
            (response.error_code, response)
        };
        let InitProducerIdResponse { producer_id, producer_epoch, .. } =
            until_accepted(&next_epoch).await;

        let builder = BatchBuilder::new()
            .producer(ProducerId(producer_id), ProducerEpoch(producer_epoch), 0)
            .transactional();
        let records = self.append(client, partition, builder, Some(TRANSACTIONAL_ID)).await;

        let committed = self.rng.chance(0.5);
        let transactional_id = TRANSACTIONAL_ID.into();
        let end = EndTxnRequest { transactional_id, producer_id, producer_epoch, committed };
        until_accepted(async || {
            (coordinator().await.call(&end).await.unwrap().decode().unwrap().error_code, ())
        })
        .await;
        // The coordinator grants the next epoch only after it has written the marker.
        until_accepted(&next_epoch).await;

        let with_outcome = |record| Written { is_aborted: !committed, ..record };
        self.written.extend(records.into_iter().map(with_outcome));
    }

    async fn append(
        &self,
        client: &Client,
        partition: i32,
        builder: BatchBuilder,
        transactional_id: Option<&str>,
    ) -> Vec<Written> {
        let codec = if self.rng.chance(0.3) { CompressionType::Lz4 } else { CompressionType::None };
        let mut builder = builder.compression(codec, None);
        // A search by time also finds transaction markers, so no record may be older than a marker before it.
        let after_last = self.written.last().map_or(0, |last| last.timestamp + 1);
        let start = after_last.max(client.env().clock.wall().0);
        let mut records: Vec<_> = (0..=self.rng.below(20))
            .map(|index| self.record(partition, start, index as i64))
            .collect();
        for Written { timestamp, key, value, .. } in &records {
            let time = Timestamp(*timestamp);
            builder.append(time, Some(key.as_bytes()), Some(value.as_bytes()), &[]).unwrap();
        }

        let batch = Records::Chunks(vec![builder.build().unwrap().freeze()]);
        let request = ProduceRequest {
            transactional_id: transactional_id.map(Into::into),
            acks: -1,
            timeout_ms: 30_000,
            topic_data: vec![TopicProduceData {
                name: self.topic.into(),
                partition_data: vec![PartitionProduceData { index: partition, records: batch }],
                ..Default::default()
            }],
        };
        let base_offset = until_accepted(async || {
            let metadata = client.metadata(Topics::Named(&[self.topic])).await.unwrap();
            let state = metadata.topic(self.topic).unwrap().partitions.get(partition as usize);
            let leader = state.and_then(|state| state.leader).unwrap_or(1);
            let leader = client.broker(leader).await.unwrap();
            // Version 12 also adds the partition to the transaction.
            let reply = leader.call_up_to(12, &request, TIMEOUT).await.unwrap();
            let response = &reply.decode().unwrap().responses[0].partition_responses[0];
            (response.error_code, response.base_offset)
        })
        .await;

        records.iter_mut().for_each(|record| record.offset += base_offset);
        records
    }

    fn record(&self, partition: i32, start: i64, index: i64) -> Written {
        let number = self.written.len() as i64 + index;
        let amount = 1 + self.rng.below(1000);
        let text = "x".repeat(self.rng.below(200) as usize);
        Written {
            partition,
            offset: index,
            timestamp: start + index,
            key: format!("k{partition}-{}", self.rng.below(self.keys)),
            value: format!(r#"{{"number":{number},"amount":{amount},"text":"{text}"}}"#),
            amount,
            is_aborted: false,
        }
    }
}
