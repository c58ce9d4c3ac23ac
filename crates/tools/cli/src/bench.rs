//! `chronik bench`: throughput and latency of a cluster.
//!
//! With `--rate`, each record has a planned time, and its latency counts from there. A delay of the cluster
//! therefore also counts for the records that wait behind it (no coordinated omission).

mod consumer;
mod measurement;
mod producer;
mod topic;

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use chronik_client::{Client, ProducerOptions};
use chronik_types::{Acks, Monotonic};
use clap::{Args, Subcommand, ValueEnum};
use tokio::task::JoinSet;

use self::measurement::Measurement;
use crate::{
    context::Context,
    failure::{Failure, Result},
    units::{parse_duration, parse_size},
};

/// The line with which a node and `chronik bench` say that they are slow; `None` in an optimized build.
pub const UNOPTIMIZED_NOTICE: Option<&str> = if cfg!(debug_assertions) {
    Some(
        "this build is not optimized; `cargo build --release` makes the fast one, target/release/chronik",
    )
} else {
    None
};

/// Records per second of `bench e2e` without `--rate`: enough for percentiles, too few to fill queues.
const E2E_RATE: u64 = 1000;
/// Limit of unacknowledged records. With more, the latency is mainly that of the own queue.
const BUFFER_BYTES: usize = 8 << 20;
/// Defaults of `--size` and `--batch-size`.
const VALUE_BYTES: u64 = 1000;
const BATCH_BYTES: u64 = 1_000_000;
/// The interval of the intermediate results.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// A benchmark.
#[derive(Debug, Subcommand)]
pub enum BenchCommand {
    /// Write records, as fast as possible or at a rate
    Produce(BenchArgs),
    /// Read existing records as fast as possible
    Consume(BenchArgs),
    /// Write records at a rate, and measure the time until they are read
    E2e(BenchArgs),
}

/// Arguments of the benchmarks.
#[derive(Args, Debug)]
pub struct BenchArgs {
    /// The topic; without it, a temporary one
    topic: Option<String>,
    /// Records per second in total [default: as many as possible; e2e: 1000]
    #[arg(long, value_name = "N", value_parser = parse_size)]
    rate: Option<u64>,
    /// Size of a value
    #[arg(long, value_name = "BYTES", value_parser = parse_value_size, default_value_t = VALUE_BYTES)]
    size: u64,
    /// Number of clients with their own connections
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..))]
    clients: u16,
    /// Required acknowledgements: 0, 1 or all
    #[arg(long, value_name = "ACKS", default_value = "all", hide_possible_values = true)]
    acks: RequiredAcks,
    /// Records that a client writes before it waits for acknowledgements [default: 8 MiB of records]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    in_flight: Option<u32>,
    /// Size limit of a batch
    #[arg(long, value_name = "BYTES", value_parser = parse_size, default_value_t = BATCH_BYTES)]
    batch_size: u64,
    /// With a rate, the time for which a client collects records before it sends them
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, default_value = "0s")]
    linger: Duration,
    /// Duration of the measurement
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_duration, default_value = "10s")]
    duration: Duration,
    /// Time with the same load before the measurement
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, default_value = "1s")]
    warm_up: Duration,
    /// Write the distribution of the latencies to this file, for HdrHistogram's plotter
    #[arg(long, value_name = "FILE")]
    hdr: Option<PathBuf>,
    /// Write the planned Unix time and the latency of each record to this CSV file
    #[arg(long, value_name = "FILE")]
    samples: Option<PathBuf>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

/// Rejects options that the benchmark would ignore, because its result would be taken for theirs.
fn check_options(command: &BenchCommand, args: &BenchArgs) -> Result<()> {
    let has_linger = !args.linger.is_zero();
    let reason = match command {
        BenchCommand::Produce(_) if has_linger && args.rate.is_none() => "--linger needs --rate",
        BenchCommand::Consume(_) if args.rate.is_some() || has_linger => {
            "`bench consume` reads as fast as possible, and has no --rate or --linger"
        }
        BenchCommand::Consume(_) if args.hdr.is_some() || args.samples.is_some() => {
            "`bench consume` measures no latencies for --hdr or --samples; `bench e2e` does"
        }
        BenchCommand::Consume(_) if args.topic.is_some() && args.changes_writes() => {
            "`bench consume TOPIC` writes nothing, and has no --size, --acks, --in-flight or --batch-size"
        }
        _ => return Ok(()),
    };
    Err(Failure::usage(reason))
}

impl BenchArgs {
    fn changes_writes(&self) -> bool {
        (self.size, self.batch_size, self.in_flight) != (VALUE_BYTES, BATCH_BYTES, None)
            || !matches!(self.acks, RequiredAcks::All)
    }
}

/// A value contains its planned time.
fn parse_value_size(text: &str) -> Result<u64, String> {
    match parse_size(text)? {
        size @ 8..=100_000_000 => Ok(size),
        _ => Err("expected a size from 8 to 100MB".to_owned()),
    }
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum RequiredAcks {
    #[value(name = "0")]
    None,
    #[value(name = "1")]
    Leader,
    All,
}

impl From<RequiredAcks> for Acks {
    fn from(acks: RequiredAcks) -> Self {
        match acks {
            RequiredAcks::None => Self::None,
            RequiredAcks::Leader => Self::Leader,
            RequiredAcks::All => Self::All,
        }
    }
}

/// What all clients of a benchmark share.
#[derive(Clone)]
struct Load {
    client: Client,
    topic: String,
    partitions: usize,
    value_bytes: usize,
    /// Time between two records of one client; `None` for as many as possible.
    interval: Option<Duration>,
    /// The number of the client, from 0.
    number: u16,
    clients: u16,
    /// The limit of unacknowledged records.
    in_flight: usize,
    linger: Duration,
    options: ProducerOptions,
    end: Monotonic,
    measurement: Arc<Measurement>,
}

pub(crate) async fn run(context: &Context, command: &BenchCommand) -> Result<()> {
    let (BenchCommand::Produce(args) | BenchCommand::Consume(args) | BenchCommand::E2e(args)) =
        command;
    check_options(command, args)?;
    if let Some(notice) = UNOPTIMIZED_NOTICE {
        context.output.note(&format!("Note: {notice}."));
    }
    context.confirm_change("Write records for a measurement.", args.yes)?;
    let client = context.client().await?;
    let topic = topic::Topic::prepare(context, &client, args.topic.as_deref()).await?;
    let measured = tokio::select! {
        measured = measure(context, command, args, &client, &topic) => measured,
        () = crate::signals::interrupted() => Err(Failure::other("interrupted")),
    };
    topic.remove(&client).await?;
    measured
}

async fn measure(
    context: &Context,
    command: &BenchCommand,
    args: &BenchArgs,
    client: &Client,
    topic: &topic::Topic,
) -> Result<()> {
    let rate = match command {
        BenchCommand::Produce(_) => args.rate,
        BenchCommand::Consume(_) => None,
        BenchCommand::E2e(_) => Some(args.rate.unwrap_or(E2E_RATE)),
    };
    let value_bytes =
        usize::try_from(args.size).map_err(|_| Failure::usage("--size is too large"))?;
    let clock = &context.env.clock;
    let options = ProducerOptions {
        acks: args.acks.into(),
        batch_bytes: usize::try_from(args.batch_size).unwrap_or(usize::MAX),
        buffer_bytes: BUFFER_BYTES,
        ..ProducerOptions::default()
    };
    let new_measurement = |begin| Arc::new(Measurement::new(begin, args.samples.is_some()));
    let mut load = Load {
        client: client.clone(),
        topic: topic.name.clone(),
        partitions: topic.partitions,
        value_bytes,
        interval: rate
            .map(|rate| Duration::from_secs(args.clients.into()).div_f64(rate.max(1) as f64)),
        number: 0,
        clients: args.clients,
        in_flight: args.in_flight.map_or(usize::MAX, |records| records as usize),
        linger: args.linger,
        options,
        end: clock.monotonic(),
        measurement: new_measurement(clock.monotonic()),
    };
    if matches!(command, BenchCommand::Consume(_)) && args.topic.is_none() {
        context.output.note("Writing records to read …");
        load.end = clock.monotonic().after(args.duration / 2);
        producer::run(load.clone()).await?;
    }
    let begin = clock.monotonic();
    let measured_from = begin.after(args.warm_up);
    load.measurement = new_measurement(measured_from);
    load.end = measured_from.after(args.duration);
    let mut tasks = JoinSet::new();
    let mut producing = load.clone();
    if matches!(command, BenchCommand::E2e(_)) {
        let ends = consumer::ends(&load).await?;
        tasks.spawn(consumer::read_new(load.clone(), ends));
        // Acknowledgements are not part of the result.
        producing.measurement = Arc::new(Measurement::new(measured_from, false));
    }
    for number in 0..args.clients {
        let client = load.client.with_own_connections();
        let load = Load { client, number, ..producing.clone() };
        match command {
            BenchCommand::Consume(_) => tasks.spawn(consumer::read_all(load)),
            _ => tasks.spawn(producer::run(load)),
        };
    }
    let mut reports = tokio::time::interval(REPORT_INTERVAL);
    reports.tick().await;
    while !tasks.is_empty() {
        tokio::select! {
            ended = tasks.join_next() => match ended {
                Some(Ok(result)) => result?,
                Some(Err(error)) => return Err(Failure::other(error.to_string())),
                None => {}
            },
            _ = reports.tick() => {
                let seconds = clock.monotonic().since(begin).as_secs();
                context.output.note(&format!("{seconds:>4} s  {}", load.measurement.interval(REPORT_INTERVAL)));
            }
        }
    }
    let result = load.measurement.result(clock.monotonic());
    let write = |path: &Path, text: String| {
        let failed = |error| Failure::other(format!("{}: {error}", path.display()));
        chronik_env::stream::write(path, text.as_bytes()).map_err(failed)
    };
    if let Some(path) = &args.hdr {
        write(path, load.measurement.distribution())?;
    }
    if let Some(path) = &args.samples {
        write(path, load.measurement.samples(clock.monotonic(), clock.wall()))?;
    }
    context.output.object(&result, || result.to_string())
}
