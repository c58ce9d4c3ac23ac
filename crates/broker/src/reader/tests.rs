//! Tests of the read-ahead.

use std::time::Duration;

use chronik_log::{LogRead, ReadLimit};
use chronik_protocol::codec::Records;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::{FetchPartition, FetchRequest, FetchTopic};
use chronik_types::{Offset, TopicPartition};
use tokio::time::{sleep, timeout};

use super::read_ahead::ReadAhead;
use crate::testing::{Cluster, append, content, replicated, send};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_response_reads_the_records_of_the_next_one() {
    let cluster = Cluster::with_cache(1, Duration::from_secs(300), 0).await;
    let (broker, topic_id) = (cluster.broker(1), cluster.create_topic("t", 1, &[1]));
    let tp = TopicPartition { topic_id, partition: 0 };
    let mut starts = vec![Offset::ZERO];
    for text in ["a", "b", "c"] {
        starts.push(append(broker, tp, text).unwrap());
    }
    replicated(broker, tp, starts[3]).await;
    let log = broker.storage.log(tp).unwrap();
    let written = content(&log);
    let batches: Vec<&[u8]> = written.chunks(written.len() / 3).collect();
    broker.storage.flush_all().unwrap();
    let limit = ReadLimit { max_bytes: batches[0].len(), end: log.end(), at_least_one: true };
    for (start, batch) in starts.iter().zip(&batches).take(2) {
        let partition_max_bytes = i32::try_from(limit.max_bytes).unwrap();
        let part =
            FetchPartition { fetch_offset: start.0, partition_max_bytes, ..Default::default() };
        let topic =
            FetchTopic { topic_id: topic_id.0, partitions: vec![part], ..Default::default() };
        let request =
            FetchRequest { topics: vec![topic], max_bytes: i32::MAX, ..Default::default() };
        let frame = send(broker, 13, &request).await.expect("a response");
        let (_, response) = decode_response::<FetchRequest<'_>>(&frame, 13).unwrap();
        let Records::Borrowed(records) = &response.responses[0].partitions[0].records else {
            panic!()
        };
        assert_eq!(&records[..], *batch);
    }
    let take = async |from| {
        let Ok(LogRead::Segment(read)) = log.read(from, limit) else { panic!() };
        broker.reader.read_ahead.take(&read).await.map(|fetched| fetched.chunks.concat())
    };
    assert_eq!(take(starts[1]).await, None, "the second response has used these records");
    assert_eq!(take(starts[2]).await.as_deref(), Some(batches[2]));
    drop(log);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn read_ahead_limits_its_memory_and_drops_unused_records() {
    const MEMORY: usize = 1 << 20;
    let cluster = Cluster::with_cache(1, Duration::from_secs(300), 0).await;
    let (broker, topic_id) = (cluster.broker(1), cluster.create_topic("t", 1, &[1]));
    let tp = TopicPartition { topic_id, partition: 0 };
    let (first, second) = (Offset::ZERO, append(broker, tp, "a").unwrap());
    replicated(broker, tp, append(broker, tp, "b").unwrap()).await;
    broker.storage.flush_all().unwrap();
    let log = broker.storage.log(tp).unwrap();
    let limit = ReadLimit { max_bytes: MEMORY, end: log.end(), at_least_one: true };
    let is_read = async |read_ahead: &ReadAhead, from| {
        read_ahead.start(&broker.reader.segments, &log, from, limit);
        let Ok(LogRead::Segment(read)) = log.read(from, limit) else { panic!() };
        read_ahead.take(&read).await.is_some()
    };

    let keeping = ReadAhead::new(MEMORY, Duration::from_secs(300));
    keeping.start(&broker.reader.segments, &log, first, limit);
    assert!(!is_read(&keeping, second).await, "the first read has all memory");
    assert!(is_read(&keeping, first).await);

    let dropping = ReadAhead::new(MEMORY, Duration::from_millis(50));
    dropping.start(&broker.reader.segments, &log, first, limit);
    let memory_is_free = async {
        while !is_read(&dropping, second).await {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(Duration::from_secs(20), memory_is_free).await.expect("the first read expires");
    drop(log);
    cluster.stop().await;
}
