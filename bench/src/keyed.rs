//! Records with keys, for compaction.

use std::collections::VecDeque;
use std::net::SocketAddr;

use bytes::BytesMut;
use chronik_protocol::batch::BatchBuilder;

use crate::cluster;
use crate::failed::Failed;
use crate::produce;

const RECORDS_PER_BATCH: u64 = 64;
const IN_FLIGHT_MAX: usize = 8;

#[derive(Clone, Copy, clap::Args)]
pub struct Records {
    #[arg(long, default_value_t = 1_000_000)]
    pub keys: u64,
    /// Records of each key.
    #[arg(long, default_value_t = 2)]
    pub updates: u64,
    /// Size of the record value.
    #[arg(long, default_value_t = 1_024)]
    pub bytes: usize,
}

impl Records {
    /// Batches with all keys in the same order, `updates` times.
    pub fn batches(self) -> impl Iterator<Item = Result<BytesMut, Failed>> {
        let value = vec![b'v'; self.bytes];
        let end = self.keys * self.updates;
        (0..end).step_by(RECORDS_PER_BATCH as usize).map(move |first| {
            let mut builder = BatchBuilder::new();
            let now = produce::now()?;
            for record in first..end.min(first + RECORDS_PER_BATCH) {
                let key = (record % self.keys).to_be_bytes();
                builder.append(now, Some(&key), Some(&value), &[])?;
            }
            Ok(builder.build()?)
        })
    }
}

/// Writes the records to a new topic with one partition.
pub async fn run(bootstrap: SocketAddr, topic: &str, records: Records) -> Result<(), Failed> {
    let leaders = cluster::create_topic(bootstrap, topic, 1, 1).await?;
    let leader = leaders.first().ok_or_else(|| Failed("no partition".into()))?;
    let connection = cluster::connect(&leader.address).await?;
    let mut in_flight = VecDeque::new();
    for (at, batch) in records.batches().enumerate() {
        let batch = batch?;
        let request = produce::request(topic, 0, 1, &batch)?;
        let request = connection.encode(produce::PRODUCE_VERSION, &request)?;
        if at == 0 {
            // A new leader accepts writes after a short delay.
            produce::write_with_retries(&connection, &request).await?;
            continue;
        }
        in_flight.push_back(connection.start(&request).await?);
        if in_flight.len() == IN_FLIGHT_MAX
            && let Some(pending) = in_flight.pop_front()
        {
            produce::check(&connection.receive(pending).await?)?;
        }
    }
    for pending in in_flight {
        produce::check(&connection.receive(pending).await?)?;
    }
    println!("{} keys, {} records of {} bytes each", records.keys, records.updates, records.bytes);
    Ok(())
}
