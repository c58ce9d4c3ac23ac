//! Loads for Kafka-compatible brokers that `chronik bench` does not have.

#![allow(clippy::disallowed_methods, reason = "a benchmark that runs on the real machine")]

mod cluster;
mod compaction;
mod each_partition;
mod failed;
mod keyed;
mod produce;
mod stats;
mod topics;

use std::net::SocketAddr;
use std::time::Duration;

use clap::{Parser, Subcommand};

use crate::failed::Failed;

#[derive(Parser)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Measure the latency of one producer that waits for each record.
    Produce {
        #[arg(long, default_value = "127.0.0.1:9092")]
        bootstrap: SocketAddr,
        #[arg(long, default_value_t = 5)]
        seconds: u64,
    },
    /// Write records with keys to a new topic.
    Keyed {
        #[arg(long, default_value = "127.0.0.1:9092")]
        bootstrap: SocketAddr,
        topic: String,
        #[command(flatten)]
        records: keyed::Records,
    },
    /// Write one record to each partition of existing topics.
    EachPartition(each_partition::Load),
    /// Measure topic creation on the controller.
    Topics {
        #[arg(long, default_value = "127.0.0.1:9092")]
        bootstrap: SocketAddr,
        #[command(flatten)]
        load: topics::Load,
    },
    /// Measure the compaction of a log on one core, without a broker.
    Compaction(compaction::Load),
}

#[tokio::main]
async fn main() -> Result<(), Failed> {
    match Arguments::parse().command {
        Command::Produce { bootstrap, seconds } => {
            produce::run(bootstrap, Duration::from_secs(seconds)).await
        }
        Command::Keyed { bootstrap, topic, records } => {
            keyed::run(bootstrap, &topic, records).await
        }
        Command::EachPartition(load) => each_partition::run(load).await,
        Command::Topics { bootstrap, load } => topics::run(bootstrap, load).await,
        Command::Compaction(load) => compaction::run(load).await,
    }
}
