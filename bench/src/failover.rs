//! Failover time: the longest interruption of writes when the leader of a partition fails, or a coordinator.
//!
//! One writer sends one request at a time. After a timeout it requests the new leader from all nodes. The script that
//! starts this command stops the leader, whose node ID is in the first line of output.
//!
//! The output contains the longest time between two acknowledgements during the failover, and the longest one before
//! it, which shows the delays that the disk alone causes.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use chronik_client::{Broker, Client, Connection, EncodedRequest};
use tokio::time::timeout;

use crate::cluster::{self, Leader};
use crate::failed::Failed;
use crate::produce;

/// Time limit of a request.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(500);
/// Pause between two requests for the leader.
const RETRY_BACKOFF: Duration = Duration::from_millis(2);
/// Duration of the measurement after the change of leader.
const AFTER_FAILOVER: Duration = Duration::from_secs(2);
const ALL: i16 = -1;

/// The partition or coordinator that gets the writes.
pub trait Target {
    /// Writes something durable.
    async fn write(&self, connection: &Connection) -> Result<(), Failed>;
    async fn leader(&self, client: &Client) -> Result<Leader, Failed>;
}

struct Partition {
    topic: String,
    /// A produce request with one record.
    request: EncodedRequest,
}

impl Target for Partition {
    async fn write(&self, connection: &Connection) -> Result<(), Failed> {
        produce::write(connection, &self.request).await
    }

    async fn leader(&self, client: &Client) -> Result<Leader, Failed> {
        let mut leaders = cluster::leaders(client, &self.topic).await?;
        leaders.pop().flatten().ok_or_else(|| Failed("no leader".into()))
    }
}

/// Measures a new partition.
pub async fn run(
    bootstrap: SocketAddr,
    replication_factor: i16,
    preferred_leader: Option<i32>,
    measured: Duration,
) -> Result<(), Failed> {
    let topic = format!("bench-failover-{}", std::process::id());
    match preferred_leader {
        None => cluster::create_topic(bootstrap, &topic, 1, replication_factor).await?,
        Some(preferred) => {
            let known = cluster::nodes(bootstrap).await?.brokers;
            let others = known.into_iter().map(|node| node.id).filter(|id| *id != preferred);
            let count = usize::try_from(replication_factor)?;
            let replicas = std::iter::once(preferred).chain(others).take(count).collect();
            cluster::create_on(bootstrap, &topic, replicas).await?
        }
    };
    let connection = cluster::connect(&cluster::host_port(bootstrap)).await?;
    let request = produce::one_record(&connection, &topic, 0, 1024, ALL)?;
    measure(bootstrap, &Partition { topic, request }, measured).await
}

/// Writes to the target until its leader has changed.
pub async fn measure(
    bootstrap: SocketAddr,
    target: &impl Target,
    measured: Duration,
) -> Result<(), Failed> {
    let nodes = cluster::nodes(bootstrap).await?.brokers;
    let (mut leader, mut writer) = find_leader(&nodes, target).await;
    // The first write opens the partition everywhere.
    while write(&writer, target).await.is_err() {
        (leader, writer) = find_leader(&nodes, target).await;
    }
    println!("leader {}", leader.id);
    let begin = Instant::now();
    let first_leader = leader.id;
    let (mut last, mut written, mut failed) = (begin, 0u64, 0u64);
    let (mut before, mut longest, mut latest) = (Duration::ZERO, Duration::ZERO, Duration::ZERO);
    let mut changed: Option<Instant> = None;
    while begin.elapsed() < measured && changed.is_none_or(|at| at.elapsed() < AFTER_FAILOVER) {
        match write(&writer, target).await {
            Ok(()) => {
                latest = last.elapsed();
                let counted = if failed == 0 { &mut before } else { &mut longest };
                *counted = latest.max(*counted);
                last = Instant::now();
                written += 1;
                if leader.id != first_leader {
                    changed.get_or_insert(last);
                }
            }
            Err(_) => {
                if failed == 0 {
                    // The last write to the old leader can already have been delayed by the failure.
                    longest = latest;
                }
                failed += 1;
                (leader, writer) = find_leader(&nodes, target).await;
            }
        }
    }
    longest = longest.max(last.elapsed());
    println!(
        "{written} writes, {failed} failed, longest interruption {:.1} ms, {:.1} ms before, leader {} at the end",
        longest.as_secs_f64() * 1e3,
        before.as_secs_f64() * 1e3,
        leader.id
    );
    Ok(())
}

async fn write(connection: &Connection, target: &impl Target) -> Result<(), Failed> {
    timeout(REQUEST_TIMEOUT, target.write(connection)).await?
}

/// Requests the leader from all nodes until a connection to it succeeds.
async fn find_leader(nodes: &[Broker], target: &impl Target) -> (Leader, Connection) {
    loop {
        for node in nodes {
            let attempt = timeout(REQUEST_TIMEOUT, async {
                target.leader(&cluster::client(node.address.clone()).await?).await
            });
            let Ok(Ok(leader)) = attempt.await else { continue };
            let connected = timeout(REQUEST_TIMEOUT, cluster::connect(&leader.address)).await;
            // The leader is silent. As after a write that timed out, the search starts with the first node.
            let Ok(connected) = connected else { break };
            if let Ok(connection) = connected {
                tokio::time::sleep(RETRY_BACKOFF).await;
                return (leader, connection);
            }
        }
        tokio::time::sleep(RETRY_BACKOFF).await;
    }
}
