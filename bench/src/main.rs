//! Load generator for Kafka-compatible brokers, which also measures the limits of the machine.
//!
//! The limits ("floors") make results of different machines comparable: a 4 KiB append with fdatasync, a loopback round
//! trip, and a replicated append without any protocol.

#![allow(clippy::disallowed_methods, reason = "a benchmark that runs on the real machine")]

mod authorization;
mod cluster;
mod compaction;
mod consume;
mod consumer_group;
mod controller;
mod coordinators;
mod each_partition;
mod failed;
mod failover;
mod floors;
mod hand_overs;
mod idle_groups;
mod keyed;
mod large_group;
mod produce;
mod queue;
mod rebalance_plan;
mod reconnects;
mod replicated;
mod schemas;
mod share_group;
mod stats;
mod topics;
mod transactional_producer;
mod transactions;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, Subcommand};
use tokio::runtime::Builder;

use crate::failed::Failed;

#[derive(Parser)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Measure the limits of the machine: fdatasync of a 4 KiB append, loopback round trip.
    Floors {
        /// Directory on the disk of the broker.
        #[arg(long, default_value = ".")]
        dir: PathBuf,
        #[arg(long, default_value_t = 3)]
        seconds: u64,
        /// Also measure an append that is replicated to this number of nodes, without any protocol.
        #[arg(long, value_parser = clap::value_parser!(u8).range(2..))]
        nodes: Option<u8>,
    },
    /// Measure a limit of the machine: the time of a message that threads pass on with one fdatasync, at a low rate.
    HandOvers {
        /// Directory on the disk of the broker.
        #[arg(long, default_value = ".")]
        dir: PathBuf,
        #[arg(long, default_value_t = 3)]
        seconds: u64,
    },
    /// Measure produce requests; each producer writes to its own partition.
    Produce {
        #[arg(long, default_value = "127.0.0.1:9092")]
        bootstrap: SocketAddr,
        #[arg(long, default_value_t = 1)]
        producers: usize,
        /// Requests in flight per producer; more than 64 wait in the client.
        #[arg(long, default_value_t = 1)]
        in_flight: usize,
        /// Size of the record value; each request has one record.
        #[arg(long, default_value_t = 1024)]
        bytes: usize,
        #[arg(long, default_value_t = 1, allow_hyphen_values = true)]
        acks: i16,
        /// Replication factor of the topic; -1 for the cluster's default.
        #[arg(long, default_value_t = 1, allow_hyphen_values = true)]
        replication_factor: i16,
        #[arg(long, default_value_t = 5)]
        seconds: u64,
        #[arg(long, default_value_t = 1)]
        warmup: u64,
    },
    /// Measure transactions; each producer writes to its own partition.
    Transactions {
        #[arg(long, default_value = "127.0.0.1:9092")]
        bootstrap: SocketAddr,
        #[command(flatten)]
        load: transactions::Load,
    },
    /// Measure a consumer of transactions with both isolation levels.
    Consume {
        #[arg(long, default_value = "127.0.0.1:9092")]
        bootstrap: SocketAddr,
        #[command(flatten)]
        load: consume::Load,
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
    /// Measure the schema registry, or produce requests that are validated.
    Schemas(schemas::Load),
    /// Measure a share group on one node.
    Queue {
        #[arg(long, default_value = "127.0.0.1:9092")]
        bootstrap: SocketAddr,
        #[command(subcommand)]
        command: queue::Command,
    },
    /// Measure the time until a group with many new members is stable.
    LargeGroup {
        #[arg(long, default_value = "127.0.0.1:9092")]
        bootstrap: SocketAddr,
        #[command(flatten)]
        load: large_group::Load,
    },
    /// Create groups without members on one node, or wait until it has loaded them.
    IdleGroups {
        #[arg(long, default_value = "127.0.0.1:9092")]
        bootstrap: SocketAddr,
        #[command(subcommand)]
        command: idle_groups::Command,
    },
    /// Measure topic creation on the controller.
    Topics {
        #[arg(long, default_value = "127.0.0.1:9092")]
        bootstrap: SocketAddr,
        #[command(flatten)]
        load: topics::Load,
    },
    /// Measure the CPU cost of topic creation, without a broker.
    Controller(controller::Load),
    /// Measure the compaction of a log on one core, without a broker.
    Compaction(compaction::Load),
    /// Measure authorization decisions, without a broker.
    Authorization(authorization::Load),
    /// Measure the time and the copies of rebalance plans, without a broker.
    RebalancePlan(rebalance_plan::Load),
    /// Kill a node and measure the time until its clients are logged in at the others.
    Reconnects {
        #[arg(long, default_value = "127.0.0.1:9092")]
        bootstrap: SocketAddr,
        #[command(flatten)]
        load: reconnects::Load,
    },
    /// Set a configuration key of all brokers or of a topic.
    Config {
        #[arg(long, default_value = "127.0.0.1:9092")]
        bootstrap: SocketAddr,
        #[arg(long)]
        topic: Option<String>,
        key: String,
        value: String,
    },
    /// Measure the longest interruption of writes when the partition leader fails.
    Failover {
        #[arg(long, default_value = "127.0.0.1:9092")]
        bootstrap: SocketAddr,
        #[arg(long, default_value_t = 3)]
        replication_factor: i16,
        /// Node ID of the first leader.
        #[arg(long)]
        leader: Option<i32>,
        #[arg(long, default_value_t = 20)]
        seconds: u64,
    },
    /// Measure the longest interruption of writes when a coordinator fails that has many groups or transactional IDs.
    CoordinatorFailover {
        #[arg(long, default_value = "127.0.0.1:9092")]
        bootstrap: SocketAddr,
        kind: coordinators::Kind,
        #[arg(long, default_value_t = 100_000)]
        count: usize,
        #[arg(long, default_value_t = 20)]
        seconds: u64,
    },
}

fn main() -> Result<(), Failed> {
    let command = Arguments::parse().command;
    // A request must not change threads between its sender and the task of its connection. A worker thread runs the
    // task that it has woken, but these commands send from the main thread.
    let mut builder = match command {
        Command::Consume { .. }
        | Command::Keyed { .. }
        | Command::Schemas(_)
        | Command::Failover { .. }
        | Command::CoordinatorFailover { .. } => Builder::new_current_thread(),
        _ => Builder::new_multi_thread(),
    };
    builder.enable_all().build()?.block_on(run(command))
}

async fn run(command: Command) -> Result<(), Failed> {
    match command {
        Command::Floors { dir, seconds, nodes } => {
            let measured = Duration::from_secs(seconds);
            floors::run(&dir, measured).await?;
            nodes.map_or(Ok(()), |nodes| replicated::run(&dir, nodes.into(), measured))
        }
        Command::HandOvers { dir, seconds } => hand_overs::run(&dir, Duration::from_secs(seconds)),
        Command::Produce {
            bootstrap,
            producers,
            in_flight,
            bytes,
            acks,
            replication_factor,
            seconds,
            warmup,
        } => {
            let load = produce::Load {
                producers,
                in_flight,
                bytes,
                acks,
                replication_factor,
                warmup: Duration::from_secs(warmup),
                measured: Duration::from_secs(seconds),
            };
            produce::run(bootstrap, load).await
        }
        Command::Transactions { bootstrap, load } => transactions::run(bootstrap, load).await,
        Command::Consume { bootstrap, load } => consume::run(bootstrap, load).await,
        Command::Keyed { bootstrap, topic, records } => {
            keyed::run(bootstrap, &topic, records).await
        }
        Command::EachPartition(load) => each_partition::run(load).await,
        Command::Schemas(load) => schemas::run(load).await,
        Command::Queue { bootstrap, command } => queue::run(bootstrap, command).await,
        Command::LargeGroup { bootstrap, load } => large_group::run(bootstrap, load).await,
        Command::IdleGroups { bootstrap, command } => idle_groups::run(bootstrap, command).await,
        Command::Topics { bootstrap, load } => topics::run(bootstrap, load).await,
        Command::Controller(load) => controller::run(load),
        Command::Compaction(load) => compaction::run(load).await,
        Command::Authorization(load) => authorization::run(load),
        Command::RebalancePlan(load) => rebalance_plan::run(load),
        Command::Reconnects { bootstrap, load } => Ok(reconnects::run(bootstrap, load).await?),
        Command::Config { bootstrap, topic, key, value } => {
            cluster::set_config(bootstrap, topic.as_deref(), &key, &value).await
        }
        Command::Failover { bootstrap, replication_factor, leader, seconds } => {
            let measured = Duration::from_secs(seconds);
            failover::run(bootstrap, replication_factor, leader, measured).await
        }
        Command::CoordinatorFailover { bootstrap, kind, count, seconds } => {
            coordinators::run(bootstrap, kind, count, Duration::from_secs(seconds)).await
        }
    }
}
