//! The Kafka client against clusters of this program: delivery during failures, reading, groups.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use crate::support::{Cluster, multi_threaded};
use chronik_client::{
    Client, Committed, ConnectionOptions, ConsumedRecord, Fetched, GroupOffsets, Isolation, Member,
    Options, Outcome, PartitionName, Partitioner, Position, Producer, ProducerOptions, Range,
    ReadOptions, Reader, Record, RecordHeader, ShareConsumer, ShareOptions, Topics,
};
use chronik_env::Env;
use chronik_protocol::{
    compression::CompressionType,
    messages::{CreatableTopic, CreateTopicsRequest},
};
use chronik_types::{Acks, ErrorCode, HostPort, Timestamp};

async fn connect(cluster: &Cluster) -> Client {
    let address = |node: &crate::support::Node| {
        let listener =
            node.running.listeners().iter().find(|info| info.name == "PLAINTEXT").unwrap();
        HostPort { host: "127.0.0.1".to_owned(), port: listener.address.port() }
    };
    let options = Options {
        bootstrap: cluster.nodes().map(address).collect(),
        connection: ConnectionOptions::new("test", Duration::from_secs(20)),
    };
    Client::connect(&Env::real(), options).await.unwrap()
}

async fn create(client: &Client, name: &str, partitions: i32, factor: i16) {
    let topic = CreatableTopic {
        name: name.to_owned().into(),
        num_partitions: partitions,
        replication_factor: factor,
        ..Default::default()
    };
    let request =
        CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
    let reply = client.call_controller(&request).await.unwrap();
    assert_eq!(reply.decode().unwrap().topics[0].error_code, 0);
    while client.metadata(Topics::Named(&[name])).await.unwrap().topics[0].error.is_error() {}
}

fn record(key: u64, value: u64) -> Record {
    Record {
        timestamp: Timestamp(i64::try_from(1_000_000 + value).unwrap()),
        key: Some(key.to_string().into()),
        value: Some(value.to_string().into()),
        headers: vec![RecordHeader { key: "h".into(), value: None }],
    }
}

/// The offset ranges of all records.
async fn everything(client: &Client, topic: &str, partitions: i32) -> Vec<Range> {
    let names = (0..partitions).map(|index| (PartitionName::new(topic, index), Position::End));
    let ends = client.list_offsets(names.collect(), Isolation::ReadUncommitted).await.unwrap();
    let range = |(partition, end): (_, Result<Option<chronik_client::FoundOffset>, _>)| Range {
        partition,
        from: 0,
        end: Some(end.unwrap().unwrap().offset),
    };
    ends.into_iter().map(range).collect()
}

async fn read_all(
    client: &Client,
    ranges: Vec<Range>,
) -> BTreeMap<PartitionName, Vec<ConsumedRecord>> {
    let options = ReadOptions { isolation: Isolation::ReadCommitted, ..ReadOptions::default() };
    let mut reader = Reader::new(client, ranges, options);
    let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
    while let Some(fetched) = reader.next().await.unwrap() {
        let Fetched::Records { partition, records, .. } = fetched else { panic!("{fetched:?}") };
        all.entry(partition).or_default().extend(records);
    }
    all
}

#[test]
fn records_arrive_once_and_in_order_while_leaders_change() {
    const KEYS: u64 = 16;
    const RECORDS: u64 = 30_000;
    multi_threaded(async {
        let mut cluster =
            Cluster::start(3, &["default.replication.factor=3", "log.retention.ms=-1"]).await;
        let client = connect(&cluster).await;
        create(&client, "t", 4, 3).await;
        let options = ProducerOptions {
            compression: CompressionType::Lz4,
            batch_bytes: 4_000,
            buffer_bytes: 100_000,
            ..Default::default()
        };
        let mut producer = Producer::new(&client, options).await.unwrap();
        let mut partitioner = Partitioner::new(4, 0);
        let mut acknowledged = 0;
        for value in 0..RECORDS {
            let record = record(value % KEYS, value);
            let partition = partitioner.choose(record.key.as_ref(), None);
            producer.append(&PartitionName::new("t", partition), &record, value).unwrap();
            while producer.is_full() {
                let batch = producer.next().await.unwrap();
                assert!(batch.result.is_ok(), "{:?}", batch.result);
                acknowledged += batch.tags.len() as u64;
            }
            match value {
                10_000 => cluster.stop_node(1).await,
                20_000 => {
                    cluster.start_node(1).await;
                    cluster.stop_node(2).await;
                }
                _ => {}
            }
        }
        while let Some(batch) = producer.next().await {
            assert!(batch.result.is_ok(), "{:?}", batch.result);
            acknowledged += batch.tags.len() as u64;
        }
        assert_eq!(acknowledged, RECORDS);

        let all = read_all(&client, everything(&client, "t", 4).await).await;
        let mut next: Vec<u64> = (0..KEYS).collect();
        for found in all.values().flatten() {
            let number = |text: &[u8]| std::str::from_utf8(text).unwrap().parse::<u64>().unwrap();
            let key = number(found.record.key.as_ref().unwrap());
            let expected = &mut next[usize::try_from(key).unwrap()];
            assert_eq!(number(found.record.value.as_ref().unwrap()), *expected);
            assert_eq!(found.record, record(key, *expected));
            *expected += KEYS;
        }
        assert_eq!(all.values().map(Vec::len).sum::<usize>() as u64, RECORDS);
        cluster.stop().await;
    });
}

#[test]
fn large_batches_are_divided_and_large_records_are_rejected() {
    multi_threaded(async {
        let cluster = Cluster::start(1, &["message.max.bytes=2000"]).await;
        let client = connect(&cluster).await;
        create(&client, "t", 1, 1).await;
        let mut producer = Producer::new(&client, ProducerOptions::default()).await.unwrap();
        let partition = PartitionName::new("t", 0);
        for (tag, bytes) in [900, 900, 900, 4000, 900].into_iter().enumerate() {
            let record = Record { value: Some(vec![b'x'; bytes].into()), ..Record::default() };
            producer.append(&partition, &record, tag).unwrap();
        }
        let mut results = BTreeMap::new();
        while let Some(batch) = producer.next().await {
            let result = batch.result.map(|_| ()).map_err(|rejection| rejection.code);
            results.extend(batch.tags.into_iter().map(|tag| (tag, result)));
        }
        let too_large = Err(ErrorCode::MessageTooLarge);
        assert_eq!(
            results.into_values().collect::<Vec<_>>(),
            [Ok(()), Ok(()), Ok(()), too_large, Ok(())]
        );
        cluster.stop().await;
    });
}

#[test]
fn group_members_divide_the_partitions_and_continue_at_committed_offsets() {
    multi_threaded(async {
        let cluster = Cluster::start(1, &["group.initial.rebalance.delay.ms=0"]).await;
        let client = connect(&cluster).await;
        create(&client, "t", 3, 1).await;
        let mut first = Member::new(&client, "g", vec!["t".to_owned()]);
        assert_eq!(first.join().await.unwrap().len(), 3);
        let mut second = Member::new(&client, "g", vec!["t".to_owned()]);
        let (a, b) = tokio::join!(
            async {
                first.rebalance().await;
                first.join().await.unwrap()
            },
            second.join(),
        );
        let (a, b) = (a, b.unwrap());
        assert_eq!((a.len().max(b.len()), a.len() + b.len()), (2, 3), "{a:?} {b:?}");

        let committed = Committed { offset: 7, leader_epoch: -1, metadata: "m".to_owned() };
        let offsets = GroupOffsets::from([(a[0].clone(), committed)]);
        assert!(first.commit(&offsets).await.unwrap()[0].1.is_ok());
        assert_eq!(second.committed_offsets().await.unwrap(), offsets);

        let described = client.describe_groups(&["g".to_owned()]).await.unwrap();
        let group = described[0].1.clone().unwrap();
        assert_eq!((group.state.as_str(), group.members.len()), ("Stable", 2));
        first.leave().await.unwrap();
        second.rebalance().await;
        assert_eq!(second.join().await.unwrap().len(), 3);
        second.leave().await.unwrap();
        assert_eq!(client.list_groups().await.unwrap()[0].id, "g");
        cluster.stop().await;
    });
}

#[test]
fn a_share_consumer_follows_leaders_and_receives_no_confirmed_record_again() {
    const RECORDS: u64 = 1_200;
    multi_threaded(async {
        let settings =
            ["offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"];
        let mut cluster = Cluster::start(3, &settings).await;
        let client = connect(&cluster).await;
        // In this order, each leader of the topic has the setting.
        let earliest = [("share.auto.offset.reset".to_owned(), Some("earliest".to_owned()))];
        let group = chronik_admin::settings::Target::Group("g".to_owned());
        chronik_admin::settings::alter(&client, &group, &earliest, false).await.unwrap();
        create(&client, "t", 3, 3).await;
        let mut producer = Producer::new(&client, ProducerOptions::default()).await.unwrap();
        for value in 0..RECORDS {
            producer
                .append(&PartitionName::new("t", (value % 3) as i32), &record(0, value), ())
                .unwrap();
        }
        while let Some(batch) = producer.next().await {
            batch.result.unwrap();
        }
        let options = ShareOptions { max_records: 50, is_exact: true };
        let mut consumer =
            ShareConsumer::join(&client, "g", vec!["t".to_owned()], options).await.unwrap();
        let (mut received, mut confirmed) = (BTreeSet::new(), BTreeSet::new());
        for round in 0.. {
            let next = tokio::time::timeout(crate::wait::TIMEOUT, consumer.next()).await;
            let stalled =
                |_| panic!("no delivery in round {round}, after {} records", received.len());
            let deliveries = next.unwrap_or_else(stalled).unwrap();
            let values =
                Vec::from_iter(deliveries.iter().map(|one| one.consumed.record.value.clone()));
            assert!(!values.iter().any(|value| confirmed.contains(value)), "round {round}");
            match round {
                4 => cluster.stop_node(1).await,
                10 => {
                    cluster.start_node(1).await;
                    cluster.stop_node(2).await;
                }
                _ => {}
            }
            consumer.acknowledge(&deliveries, Outcome::Accept);
            consumer.commit().await.unwrap();
            let results = consumer.take_confirmations();
            assert_eq!(results.confirmed + results.failed, values.len() as u64);
            if results.failed == 0 {
                confirmed.extend(values.clone());
            }
            received.extend(values);
            if received.len() as u64 == RECORDS {
                break;
            }
        }
        consumer.close().await;
        cluster.stop().await;
    });
}

#[test]
fn after_the_delivery_timeout_later_records_of_the_partition_fail_without_retries() {
    multi_threaded(async {
        let cluster = Cluster::start(1, &[]).await;
        let client = connect(&cluster).await;
        let connection = ConnectionOptions::new("test", Duration::from_secs(4));
        let options = Options { bootstrap: vec![client.contact()], connection };
        let delivery_timeout = Duration::from_millis(500);
        let producer_options =
            ProducerOptions { acks: Acks::Leader, delivery_timeout, ..Default::default() };
        let client = Client::connect(client.env(), options).await.unwrap();
        let mut producer = Producer::new(&client, producer_options).await.unwrap();
        cluster.stop().await;

        let partition = PartitionName::new("t", 0);
        producer.append(&partition, &record(0, 0), 0).unwrap();
        let first = producer.next().await.unwrap().result.unwrap_err();
        assert!(first.code.is_retriable(), "{first:?}");

        producer.on_retry(|_, rejection| {
            panic!("a batch that is never sent is retried: {rejection:?}")
        });
        producer.append(&partition, &record(0, 1), 1).unwrap();
        let second = producer.next().await.unwrap();
        assert_eq!((second.tags, second.result.unwrap_err().code), (vec![1], first.code));
        assert!(producer.next().await.is_none());
    });
}

#[test]
fn a_reader_continues_after_deleted_records() {
    multi_threaded(async {
        let cluster = Cluster::start(1, &[]).await;
        let client = connect(&cluster).await;
        create(&client, "t", 1, 1).await;
        let options = ProducerOptions { acks: Acks::Leader, ..Default::default() };
        let mut producer = Producer::new(&client, options).await.unwrap();
        let partition = PartitionName::new("t", 0);
        for value in 0..10 {
            producer.append(&partition, &record(0, value), ()).unwrap();
        }
        assert_eq!(producer.next().await.unwrap().result.unwrap().offset, Some(0));
        let time = Position::Time(Timestamp(1_000_004));
        let found = client
            .list_offsets(vec![(partition.clone(), time)], Isolation::ReadCommitted)
            .await
            .unwrap();
        assert_eq!(found[0].1.as_ref().unwrap().unwrap().offset, 4);

        // Offset 20 does not exist yet.
        let range = Range { partition: partition.clone(), from: 20, end: None };
        let mut reader = Reader::new(&client, vec![range], ReadOptions::default());
        let fetched = reader.next().await.unwrap().unwrap();
        assert!(matches!(fetched, Fetched::Reset { from: 20, to: 10, .. }), "{fetched:?}");
        producer.append(&partition, &record(0, 10), ()).unwrap();
        producer.next().await.unwrap();
        let fetched = reader.next().await.unwrap().unwrap();
        let Fetched::Records { records, .. } = fetched else { panic!("{fetched:?}") };
        assert_eq!((records.len(), records[0].offset), (1, 10));
        cluster.stop().await;
    });
}

#[test]
fn a_partition_is_being_read_until_the_caller_has_its_last_records() {
    multi_threaded(async {
        let cluster = Cluster::start(1, &[]).await;
        let client = connect(&cluster).await;
        create(&client, "t", 3, 1).await;
        let mut producer = Producer::new(&client, ProducerOptions::default()).await.unwrap();
        let partitions = [0, 1, 2].map(|index| PartitionName::new("t", index));
        for partition in &partitions {
            producer.append(partition, &record(0, 0), ()).unwrap();
            producer.next().await.unwrap();
        }

        // One response has the records of all three.
        let ranges = partitions.clone().map(|partition| Range { partition, from: 0, end: Some(1) });
        let mut reader = Reader::new(&client, ranges.into(), ReadOptions::default());
        for left in [2, 1, 0] {
            reader.next().await.unwrap().unwrap();
            assert_eq!(partitions.iter().filter(|name| reader.is_reading(name)).count(), left);
        }
        assert!(reader.next().await.unwrap().is_none());
        cluster.stop().await;
    });
}

#[test]
fn a_range_beyond_the_end_of_the_log_is_an_error() {
    multi_threaded(async {
        let cluster = Cluster::start(1, &[]).await;
        let client = connect(&cluster).await;
        create(&client, "t", 1, 1).await;
        let connection = ConnectionOptions::new("test", Duration::from_secs(4));
        let options = Options { bootstrap: vec![client.contact()], connection };
        let client = Client::connect(client.env(), options).await.unwrap();

        // The broker returns no records for the first offset, and an error for the second.
        for from in [0, 3] {
            let range = Range { partition: PartitionName::new("t", 0), from, end: Some(5) };
            let mut reader = Reader::new(&client, vec![range], ReadOptions::default());
            let error = reader.next().await.unwrap_err().to_string();
            assert!(error.ends_with("t-0 now ends at offset 0, not at 5"), "{error}");
        }
        cluster.stop().await;
    });
}
