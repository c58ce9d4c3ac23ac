//! Throughput of a consumer of transactions, with both isolation levels.
//!
//! Both read the same log alternately, so that changes in the speed of the machine affect both.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use chronik_client::Connection;
use chronik_protocol::batch::batches;
use chronik_protocol::codec::Records;
use chronik_protocol::messages::{FetchPartition, FetchRequest, FetchTopic};

use crate::cluster;
use crate::failed::{Failed, check_code};
use crate::stats::Times;
use crate::transactional_producer::TransactionalProducer;

/// The newest version with topic names.
const FETCH_VERSION: i16 = 12;
/// Every transaction of this number is aborted.
const ABORTED_EVERY: usize = 10;
const VALUE_BYTES: usize = 1024;

#[derive(Clone, Copy, clap::Args)]
pub struct Load {
    #[arg(long, default_value_t = 1_000)]
    pub transactions: usize,
    /// Records of 1 KiB in a transaction.
    #[arg(long, default_value_t = 256)]
    pub records: usize,
    /// How often the log is read with each isolation level.
    #[arg(long, default_value_t = 20)]
    pub reads: usize,
}

pub async fn run(bootstrap: SocketAddr, load: Load) -> Result<(), Failed> {
    let topic = format!("bench-consume-{}", std::process::id());
    let leaders = cluster::create_topic(bootstrap, &topic, 1, 1).await?;
    let leader = leaders.first().ok_or_else(|| Failed("no partition".into()))?;
    let mut producer = TransactionalProducer::new(bootstrap, leader, &topic, 0).await?;
    for transaction in 1..=load.transactions {
        let is_committed = transaction % ABORTED_EVERY != 0;
        producer.write(load.records, &[b'v'; VALUE_BYTES], is_committed).await?;
    }
    let connection = cluster::connect(&leader.address).await?;
    let levels = ["read_uncommitted", "read_committed"];
    let mut times = levels.map(|_| Vec::new());
    let mut bytes = 0;
    for read in 0..=load.reads {
        for (isolation_level, times) in (0..).zip(&mut times) {
            let before = Instant::now();
            bytes = read_all(&connection, &topic, isolation_level).await?;
            // The first one is the warm-up.
            if read > 0 {
                times.push(before.elapsed());
            }
        }
    }
    for (level, times) in levels.into_iter().zip(times) {
        let median: Duration = Times::new(times).percentile(0.5);
        let rate = bytes as f64 / 1e6 / median.as_secs_f64();
        println!("{level}: {rate:.0} MB/s, median of {} reads of {bytes} bytes", load.reads);
    }
    Ok(())
}

/// Reads the log from the start to the last stable offset. Returns the number of bytes.
async fn read_all(
    connection: &Connection,
    topic: &str,
    isolation_level: i8,
) -> Result<usize, Failed> {
    let (mut offset, mut bytes) = (0, 0);
    loop {
        let partition = FetchPartition {
            fetch_offset: offset,
            partition_max_bytes: 1 << 20,
            ..Default::default()
        };
        let topics = vec![FetchTopic {
            topic: topic.into(),
            partitions: vec![partition],
            ..Default::default()
        }];
        let request = FetchRequest {
            max_wait_ms: 500,
            min_bytes: 1,
            max_bytes: 50 << 20,
            isolation_level,
            topics,
            ..Default::default()
        };
        let reply = connection.call_up_to(FETCH_VERSION, &request, Duration::ZERO).await?;
        let response = reply.decode()?;
        let data = response.responses.first().and_then(|topic| topic.partitions.first());
        let data = data.ok_or_else(|| Failed("no partition in the response".into()))?;
        check_code("Fetch", data.error_code)?;
        let Records::Borrowed(records) = &data.records else {
            return Err(Failed("no records".into()));
        };
        bytes += records.len();
        // The last batch can be incomplete.
        for (header, _) in batches(records).map_while(Result::ok) {
            offset = header.next_offset().0;
        }
        if offset >= data.last_stable_offset {
            return Ok(bytes);
        }
    }
}
