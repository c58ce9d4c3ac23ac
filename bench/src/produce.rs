//! Produce requests, and their latency.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use chronik_client::{Connection, EncodedRequest};
use chronik_protocol::batch::BatchBuilder;
use chronik_protocol::codec::Records;
use chronik_protocol::header;
use chronik_protocol::messages::{PartitionProduceData, ProduceRequest, TopicProduceData};
use chronik_types::Timestamp;

use crate::cluster;
use crate::failed::{Failed, Retries};
use crate::stats::Times;

/// The newest version with topic names, so that no metadata request is necessary.
pub const PRODUCE_VERSION: i16 = 12;
const VALUE_BYTES: usize = 1024;
const WARM_UP: Duration = Duration::from_secs(1);

/// Writes one record after the other to a new topic.
pub async fn run(bootstrap: SocketAddr, measured: Duration) -> Result<(), Failed> {
    let topic = format!("bench-produce-{}", std::process::id());
    let leaders = cluster::create_topic(bootstrap, &topic, 1, 1).await?;
    let leader = leaders.first().ok_or_else(|| Failed("the topic has no leader".into()))?;
    let connection = cluster::connect(&leader.address).await?;
    let mut builder = BatchBuilder::new();
    builder.append(now()?, None, Some(&[b'v'; VALUE_BYTES]), &[])?;
    let batch = builder.build()?;
    let request = connection.encode(PRODUCE_VERSION, &request(&topic, 0, 1, &batch)?)?;
    // A new leader accepts writes after a short delay.
    write_with_retries(&connection, &request).await?;
    let (begin, mut times) = (Instant::now(), Vec::new());
    while begin.elapsed() < WARM_UP + measured {
        let sent = Instant::now();
        write(&connection, &request).await?;
        if sent - begin >= WARM_UP {
            times.push(sent.elapsed());
        }
    }
    println!("{}", Times::new(times).line(measured));
    Ok(())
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
async fn write(connection: &Connection, request: &EncodedRequest) -> Result<(), Failed> {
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
