//! Latency and throughput of topic creation.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use chronik_protocol::messages::{CreatableTopic, CreateTopicsRequest};
use chronik_types::HostPort;
use tokio::sync::Barrier;

use crate::cluster;
use crate::failed::Failed;
use crate::stats::Times;

const CREATE_TOPICS_VERSION: i16 = 7;

#[derive(Clone, clap::Args)]
pub struct Load {
    #[arg(long, default_value_t = 1000)]
    pub topics: usize,
    #[arg(long, default_value_t = 1)]
    pub partitions: i32,
    #[arg(long, default_value_t = 100)]
    pub per_request: usize,
    #[arg(long, default_value_t = 1)]
    pub clients: usize,
    /// Replication factor; -1 for the cluster's default.
    #[arg(long, default_value_t = 1, allow_hyphen_values = true)]
    pub replication_factor: i16,
    /// Prefix of the topic names.
    #[arg(long, default_value = "bench")]
    pub prefix: String,
    /// Delete the topics afterwards.
    #[arg(long)]
    pub delete: bool,
}

pub async fn run(bootstrap: SocketAddr, load: Load) -> Result<(), Failed> {
    let controller = cluster::controller(bootstrap).await?;
    let start = Arc::new(Barrier::new(load.clients + 1));
    let mut tasks = Vec::new();
    for client in 0..load.clients {
        tasks.push(tokio::spawn(create(
            controller.clone(),
            load.clone(),
            client,
            Arc::clone(&start),
        )));
    }
    start.wait().await;
    let begin = Instant::now();
    let mut times = Vec::new();
    for task in tasks {
        times.extend(task.await??);
    }
    let over = begin.elapsed();
    let created = load.topics / load.clients * load.clients;
    println!(
        "{created} topics of {} partitions, {} per request, {} clients: {:.0} topics/s",
        load.partitions,
        load.per_request,
        load.clients,
        created as f64 / over.as_secs_f64()
    );
    println!("requests: {}", Times::new(times).line(over));
    if load.delete {
        let names: Vec<_> = (0..load.clients).flat_map(|client| names(&load, client)).collect();
        cluster::delete_topics(&controller, &names).await?;
    }
    Ok(())
}

/// Topic names of one client.
fn names(load: &Load, client: usize) -> Vec<String> {
    (0..load.topics / load.clients)
        .map(|topic| format!("{}-{client}-{topic}", load.prefix))
        .collect()
}

async fn create(
    to: HostPort,
    load: Load,
    number: usize,
    start: Arc<Barrier>,
) -> Result<Vec<Duration>, Failed> {
    let connected = cluster::connect(&to).await;
    start.wait().await;
    let connection = connected?;
    let names = names(&load, number);
    let mut times = Vec::new();
    for names in names.chunks(load.per_request) {
        let topics = names.iter().map(|name| CreatableTopic {
            name: name.as_str().into(),
            num_partitions: load.partitions,
            replication_factor: load.replication_factor,
            ..Default::default()
        });
        let request = CreateTopicsRequest {
            topics: topics.collect(),
            timeout_ms: 60_000,
            validate_only: false,
        };
        let before = Instant::now();
        let reply = connection.call_up_to(CREATE_TOPICS_VERSION, &request, Duration::ZERO).await?;
        times.push(before.elapsed());
        let response = reply.decode()?;
        let failed = response.topics.iter().map(|topic| topic.error_code).find(|code| *code != 0);
        if let Some(code) = failed {
            return Err(Failed(format!("a topic was not created: error {code}")));
        }
    }
    Ok(times)
}
