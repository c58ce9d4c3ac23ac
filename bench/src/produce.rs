//! Latency and throughput of produce requests.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use chronik_client::{Connection, EncodedRequest};
use chronik_protocol::batch::BatchBuilder;
use chronik_protocol::codec::Records;
use chronik_protocol::header;
use chronik_protocol::messages::{PartitionProduceData, ProduceRequest, TopicProduceData};
use chronik_types::{HostPort, Timestamp};

use crate::cluster;
use crate::failed::{Failed, Retries};
use crate::stats::Times;

/// The newest version with topic names, so that no metadata request is necessary.
pub const PRODUCE_VERSION: i16 = 12;

#[derive(Clone, Copy)]
pub struct Load {
    pub producers: usize,
    pub in_flight: usize,
    pub bytes: usize,
    pub acks: i16,
    pub replication_factor: i16,
    pub warmup: Duration,
    pub measured: Duration,
}

pub async fn run(bootstrap: SocketAddr, load: Load) -> Result<(), Failed> {
    let topic = format!("bench-produce-{}", std::process::id());
    let factor = load.replication_factor;
    let leaders = cluster::create_topic(bootstrap, &topic, load.producers, factor).await?;
    let mut tasks = Vec::new();
    for (partition, leader) in leaders.into_iter().enumerate() {
        tasks.push(tokio::spawn(produce(leader.address, topic.clone(), partition, load)));
    }
    let mut times = Vec::new();
    for task in tasks {
        times.extend(task.await??);
    }
    let times = Times::new(times);
    println!(
        "{} producers, {} in flight, {} bytes, acks={}: {}",
        load.producers,
        load.in_flight,
        load.bytes,
        load.acks,
        times.line(load.measured)
    );
    Ok(())
}

/// Runs one producer. Returns the latencies of the requests that complete within the measured time.
async fn produce(
    to: HostPort,
    topic: String,
    partition: usize,
    load: Load,
) -> Result<Vec<Duration>, Failed> {
    let connection = cluster::connect(&to).await?;
    let request = one_record(&connection, &topic, partition, load.bytes, load.acks)?;
    // A new leader accepts writes after a short delay.
    write_with_retries(&connection, &request).await?;
    let begin = Instant::now();
    let (from, until) = (begin + load.warmup, begin + load.warmup + load.measured);
    let mut sent = VecDeque::new();
    let mut times = Vec::new();
    loop {
        while sent.len() < load.in_flight && Instant::now() < until {
            sent.push_back((Instant::now(), connection.start(&request).await?));
        }
        let Some((at, pending)) = sent.pop_front() else { return Ok(times) };
        let response = connection.receive(pending).await?;
        let now = Instant::now();
        check(&response)?;
        if now >= from && now < until {
            times.push(now - at);
        }
    }
}

/// A request that writes one record.
pub fn one_record(
    connection: &Connection,
    topic: &str,
    partition: usize,
    bytes: usize,
    acks: i16,
) -> Result<EncodedRequest, Failed> {
    let mut builder = BatchBuilder::new();
    let value: Vec<u8> = (0..bytes).map(|at| (at * 31 % 251) as u8).collect();
    builder.append(now()?, None, Some(&value), &[])?;
    let batch = builder.build()?;
    let request = request(topic, partition, acks, &batch)?;
    Ok(connection.encode(PRODUCE_VERSION, &request)?)
}

/// A request that writes `batch`.
pub fn request<'a>(
    topic: &'a str,
    partition: usize,
    acks: i16,
    batch: &'a [u8],
) -> Result<ProduceRequest<'a>, Failed> {
    let data = PartitionProduceData {
        index: i32::try_from(partition)?,
        records: Records::Borrowed(batch),
    };
    let data =
        TopicProduceData { name: topic.into(), partition_data: vec![data], ..Default::default() };
    Ok(ProduceRequest { acks, timeout_ms: 30_000, topic_data: vec![data], ..Default::default() })
}

/// Sends a request and checks the response.
pub async fn write(connection: &Connection, request: &EncodedRequest) -> Result<(), Failed> {
    let pending = connection.start(request).await?;
    check(&connection.receive(pending).await?)
}

/// Repeats a request until it is accepted.
pub async fn write_with_retries(
    connection: &Connection,
    request: &EncodedRequest,
) -> Result<(), Failed> {
    let retries = Retries::new();
    while let Err(error) = write(connection, request).await {
        retries.after(error).await?;
    }
    Ok(())
}

/// The time for new records.
pub fn now() -> Result<Timestamp, Failed> {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH)?;
    Ok(Timestamp(i64::try_from(now.as_millis())?))
}

/// Checks that all batches were accepted.
pub fn check(response: &[u8]) -> Result<(), Failed> {
    let (_, response) = header::decode_response::<ProduceRequest<'_>>(response, PRODUCE_VERSION)?;
    let parts = response.responses.iter().flat_map(|topic| &topic.partition_responses);
    match parts.map(|part| part.error_code).find(|code| *code != 0) {
        None => Ok(()),
        Some(code) => Err(Failed(format!("a batch was rejected: error {code}"))),
    }
}
