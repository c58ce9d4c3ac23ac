//! Latency and throughput of transactions with one record.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use crate::cluster;
use crate::failed::Failed;
use crate::stats::Times;
use crate::transactional_producer::TransactionalProducer;

#[derive(Clone, Copy, clap::Args)]
pub struct Load {
    /// Each producer writes to its own partition.
    #[arg(long, default_value_t = 1)]
    pub producers: usize,
    /// Size of the record value.
    #[arg(long, default_value_t = 1024)]
    pub bytes: usize,
    /// Replication factor of the topic; -1 for the cluster's default.
    #[arg(long, default_value_t = 1, allow_hyphen_values = true)]
    pub replication_factor: i16,
    #[arg(long, default_value_t = 5)]
    pub seconds: u64,
    #[arg(long, default_value_t = 1)]
    pub warmup: u64,
}

pub async fn run(bootstrap: SocketAddr, load: Load) -> Result<(), Failed> {
    let topic = format!("bench-transactions-{}", std::process::id());
    let factor = load.replication_factor;
    let leaders = cluster::create_topic(bootstrap, &topic, load.producers, factor).await?;
    let mut producers = Vec::new();
    for (partition, leader) in leaders.iter().enumerate() {
        let mut producer = TransactionalProducer::new(bootstrap, leader, &topic, partition).await?;
        producer.write(1, &vec![b'v'; load.bytes], true).await?;
        producers.push(producer);
    }
    let tasks: Vec<_> =
        producers.into_iter().map(|producer| tokio::spawn(write(producer, load))).collect();
    let mut times = Vec::new();
    for task in tasks {
        times.extend(task.await??);
    }
    println!(
        "{} producers, one record of {} bytes per transaction: {}",
        load.producers,
        load.bytes,
        Times::new(times).line(Duration::from_secs(load.seconds))
    );
    Ok(())
}

/// Returns the durations of the transactions that end within the measured time.
async fn write(mut producer: TransactionalProducer, load: Load) -> Result<Vec<Duration>, Failed> {
    let value = vec![b'v'; load.bytes];
    let from = Instant::now() + Duration::from_secs(load.warmup);
    let until = from + Duration::from_secs(load.seconds);
    let mut times = Vec::new();
    loop {
        let before = Instant::now();
        producer.write(1, &value, true).await?;
        let now = Instant::now();
        if now >= until {
            return Ok(times);
        }
        if now >= from {
            times.push(now - before);
        }
    }
}
