//! A `read_committed` consumer for both clusters, which accepts that records are removed.

use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_protocol::batch::{ControlRecordType, batches, records, verify_crc};
use chronik_protocol::codec::Records;
use chronik_protocol::messages::{FetchPartition, FetchPartitionData, FetchRequest, FetchTopic};
use chronik_types::{ErrorCode, TopicPartition};

use super::{Mirror, REQUEST_TIMEOUT};
use crate::simulation::cluster::Cluster;
use crate::simulation::history::mirror::{Content, Entry, Log};
use crate::simulation::trace;
use crate::simulation::workload::consumer::{AbortedRecords, Isolation};
use crate::simulation::workload::settle::start_of;
use crate::simulation::workload::{pause, record, some_partition};

/// Reads the target during the run.
pub async fn follow(mirror: Rc<Mirror>, rng: Rng) {
    let mut cluster = mirror.target.client(&rng, "consumer");
    loop {
        pause(&rng, Duration::from_millis(60)).await;
        let Some(tp) = some_partition(&cluster, |_| true).filter(|_| rng.chance(0.9)) else {
            cluster.refresh().await;
            mirror.register_topics(&cluster);
            continue;
        };
        let name = cluster.topics[&tp.topic_id.0].name.clone();
        let next = mirror.seen.borrow().get(&tp).map_or(0, |log| log.next);
        let mut part = Log { next, ..Log::default() };
        read(&mut cluster, tp, &mut part).await;
        if !mirror.has_cutover_begun.get() && part.start > mirror.deletable(&name, tp.partition) {
            trace::violation(format_args!(
                "the copy of {name} {} starts at {}, above the source",
                tp.partition, part.start
            ));
        }
        let mut seen = mirror.seen.borrow_mut();
        let log = seen.entry(tp).or_default();
        log.next = part.next;
        log.entries.append(&mut part.entries);
    }
}

/// Reads a partition up to its high watermark, so it waits for the end of all transactions.
pub async fn read_to_end(mirror: &Mirror, cluster: &mut Cluster, tp: TopicPartition) -> Log {
    let mut log = Log::default();
    loop {
        let before = log.next;
        let end = read(cluster, tp, &mut log).await;
        if end.is_some_and(|end| (0..=log.next).contains(&end)) {
            log.entries = log.entries.split_off(&log.start);
            return log;
        }
        if log.next == before {
            mirror.wait(format!("{tp} can only be read up to {before} of {end:?}")).await;
            cluster.refresh().await;
        }
    }
}

/// Sends one fetch request. Returns the high watermark.
async fn read(cluster: &mut Cluster, tp: TopicPartition, log: &mut Log) -> Option<i64> {
    let leader = cluster.leader(tp)?;
    let partition = FetchPartition {
        partition: tp.partition,
        current_leader_epoch: cluster.epoch(tp),
        fetch_offset: log.next,
        partition_max_bytes: 64 << 10,
        ..FetchPartition::default()
    };
    let topic = FetchTopic {
        topic_id: tp.topic_id.0,
        partitions: vec![partition],
        ..FetchTopic::default()
    };
    let request = FetchRequest {
        isolation_level: Isolation::ReadCommitted as i8,
        max_bytes: 256 << 10,
        topics: vec![topic],
        ..FetchRequest::default()
    };
    let response = cluster.ask(leader, (17, REQUEST_TIMEOUT), &request, |response| {
        let data = response.responses.first()?.partitions.first()?;
        if data.error_code == ErrorCode::None.code() {
            append(log, data);
        }
        Some((data.error_code, data.high_watermark))
    });
    let (code, high_watermark) = response.await??;
    if code == ErrorCode::OffsetOutOfRange.code() {
        log.start = start_of(cluster, tp, leader).await?;
        log.next = log.next.max(log.start);
    }
    (code == ErrorCode::None.code()).then_some(high_watermark)
}

fn append(log: &mut Log, data: &FetchPartitionData<'_>) {
    log.start = log.start.max(data.log_start_offset);
    let Records::Borrowed(bytes) = data.records else { return };
    let mut aborted = AbortedRecords::new(data);
    // An incomplete batch at the size limit is read by the next request.
    for (header, batch) in batches(bytes).map_while(Result::ok) {
        verify_crc(batch).expect("fetched records are valid");
        let is_control = header.attributes.is_control();
        let is_aborted = aborted.contain(&header, batch) && !is_control;
        for record in &records(batch, 1 << 20).expect("fetched records are valid") {
            let record = record.expect("fetched records are valid");
            let content = match is_control {
                true => Content::Marker(record.key.and_then(ControlRecordType::from_key)),
                false => Content::Record(record::token(&record)),
            };
            let (producer, batch) = (header.producer_id.0, (header.crc, header.leader_epoch.0));
            log.entries.insert(record.offset.0, Entry { content, producer, batch, is_aborted });
        }
        log.next = log.next.max(header.next_offset().0);
    }
}
