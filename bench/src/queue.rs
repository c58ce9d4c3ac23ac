//! Throughput and latency of a share group on one node.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use chronik_client::{Connection, EncodedRequest, StartedRequest};
use chronik_protocol::batch::BatchBuilder;
use chronik_types::HostPort;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::failed::Failed;
use crate::share_group::ShareGroup;
use crate::stats::{Times, process_cpu_time};
use crate::{cluster, produce};

const PARTITIONS: u32 = 8;
const VALUE_BYTES: usize = 1_000;
const RECORDS_PER_BATCH: u32 = 10;
/// Includes the first fetch of each member, which loads the state of its partition.
const WARM_UP: Duration = Duration::from_secs(1);

#[derive(Clone, clap::Subcommand)]
pub enum Command {
    /// Write records to an empty topic with eight partitions.
    Fill { topic: String, records: u32 },
    /// Measure how fast new groups accept the records of such a topic.
    Throughput {
        topic: String,
        records: u32,
        #[command(flatten)]
        load: Load,
    },
    /// Measure the time from the planned start of a produce request to the delivery.
    Latency {
        /// Records per second.
        #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..))]
        rate: u32,
        #[command(flatten)]
        load: Load,
    },
}

#[derive(Clone, Copy, clap::Args)]
pub struct Load {
    #[arg(long, default_value_t = 16)]
    consumers: usize,
    /// Records that a fetch requests, as `max.poll.records`.
    #[arg(long, default_value_t = 500)]
    max_records: i32,
    #[arg(long, default_value_t = 5)]
    seconds: u32,
}

pub async fn run(bootstrap: SocketAddr, command: Command) -> Result<(), Failed> {
    match command {
        Command::Fill { topic, records } => {
            let mut writers = JoinSet::new();
            for partition in 0..PARTITIONS as usize {
                let node = cluster::host_port(bootstrap);
                writers.spawn(fill(node, topic.clone(), partition, batches(records)));
            }
            writers.join_all().await.into_iter().collect()
        }
        Command::Throughput { topic, records, load } => {
            throughput(bootstrap, &topic, records, load).await
        }
        Command::Latency { rate, load } => latency(bootstrap, rate, load).await,
    }
}

/// The batches of each partition in a topic with this number of records.
fn batches(records: u32) -> u32 {
    records.div_ceil(PARTITIONS * RECORDS_PER_BATCH)
}

async fn fill(node: HostPort, topic: String, partition: usize, batches: u32) -> Result<(), Failed> {
    let connection = cluster::connect(&node).await?;
    let mut builder = BatchBuilder::new();
    for _ in 0..RECORDS_PER_BATCH {
        builder.append(produce::now()?, None, Some(&[b'v'; VALUE_BYTES]), &[])?;
    }
    let batch = builder.build()?;
    let request = produce::request(&topic, partition, -1, &batch)?;
    let request = connection.encode(produce::PRODUCE_VERSION, &request)?;
    for _ in 0..batches {
        produce::write_with_retries(&connection, &request).await?;
    }
    Ok(())
}

/// Each group is measured until it reaches the end of a partition, so that no member waits for records.
async fn throughput(
    bootstrap: SocketAddr,
    topic: &str,
    records: u32,
    load: Load,
) -> Result<(), Failed> {
    let last_offset = i64::from(batches(records) * RECORDS_PER_BATCH) - 1;
    let wanted = Duration::from_secs(load.seconds.into());
    let (mut accepted, mut measured, mut cpu) = (0, Duration::ZERO, Duration::ZERO);
    while measured < wanted {
        let mut group =
            ShareGroup::start(bootstrap, topic, load.consumers, load.max_records).await?;
        let (begin, cpu_before) = (Instant::now(), process_cpu_time());
        while measured + begin.elapsed() < wanted {
            let fetched = group.next().await?;
            accepted += fetched.accepted;
            if fetched.acquired.iter().any(|range| range.last >= last_offset) {
                break;
            }
        }
        measured += begin.elapsed();
        cpu += process_cpu_time().saturating_sub(cpu_before);
    }
    let rate = accepted as f64 / measured.as_secs_f64();
    let share = 100.0 * cpu.div_duration_f64(measured);
    println!("{accepted} records accepted = {rate:.0}/s, load generator {share:.0} % of a core");
    Ok(())
}

/// Record `n` has the offset `n / PARTITIONS + 1` in partition `n % PARTITIONS`, so its position gives its planned time.
async fn latency(bootstrap: SocketAddr, rate: u32, load: Load) -> Result<(), Failed> {
    let topic = cluster::unique_name("latency")?;
    let leaders = cluster::create_topic(bootstrap, &topic, PARTITIONS as usize, 1).await?;
    // Kafka handles one request of a connection at a time.
    let mut producers = Vec::new();
    for (partition, leader) in leaders.iter().enumerate() {
        let connection = cluster::connect(&leader.address).await?;
        let request = produce::one_record(&connection, &topic, partition, VALUE_BYTES, -1)?;
        produce::write_with_retries(&connection, &request).await?;
        producers.push((connection, request));
    }
    let mut group = ShareGroup::start(bootstrap, &topic, load.consumers, load.max_records).await?;
    let measured = Duration::from_secs(load.seconds.into());
    let count = rate * u32::try_from((WARM_UP + measured).as_secs())?;
    let begin = Instant::now();
    let planned = move |number: u32| begin + Duration::from_secs(number.into()) / rate;
    let deliveries = async {
        let (mut delivered, mut times) = (0, Vec::new());
        while delivered < count {
            let fetched = group.next().await?;
            for range in fetched.acquired {
                for offset in range.first.max(1)..=range.last {
                    let number = (offset - 1) * i64::from(PARTITIONS) + i64::from(range.partition);
                    let at = planned(u32::try_from(number)?);
                    times.extend((at >= begin + WARM_UP).then(|| fetched.at - at));
                    delivered += 1;
                }
            }
        }
        Ok::<_, Failed>(Times::new(times))
    };
    let (times, ()) =
        tokio::try_join!(deliveries, write_at(producers, (0..count).map(planned).collect()))?;
    println!("{}", times.line(measured));
    Ok(())
}

/// Sends the requests in turn at these times. A thread waits for them, because the timers of the runtime have steps of 1 ms.
async fn write_at(
    producers: Vec<(Connection, EncodedRequest)>,
    times: Vec<Instant>,
) -> Result<(), Failed> {
    let (sender, mut started) = mpsc::unbounded_channel::<(Connection, StartedRequest)>();
    let runtime = Handle::current();
    let thread = tokio::task::spawn_blocking(move || {
        for (at, (connection, request)) in times.into_iter().zip(producers.iter().cycle()) {
            std::thread::sleep(at.saturating_duration_since(Instant::now()));
            let pending = runtime.block_on(connection.start(request))?;
            sender.send((connection.clone(), pending))?;
        }
        Ok::<_, Failed>(())
    });
    while let Some((connection, pending)) = started.recv().await {
        produce::check(&connection.receive(pending).await?)?;
    }
    thread.await?
}
