//! One record for each of many partitions, with retries until all are acknowledged.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use chronik_client::{Client, Connection};
use chronik_protocol::batch::BatchBuilder;

use crate::failed::Failed;
use crate::{cluster, produce};

const TIMEOUT: Duration = Duration::from_secs(300);
const RETRY_BACKOFF: Duration = Duration::from_millis(20);
const ALL: i16 = -1;

#[derive(clap::Args)]
pub struct Load {
    #[arg(long, default_value = "127.0.0.1:9092")]
    bootstrap: SocketAddr,
    /// Write only to the partitions whose index is a multiple of this.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..))]
    every: u16,
    #[arg(required = true)]
    topics: Vec<String>,
}

struct Writer {
    client: Client,
    connections: BTreeMap<i32, Connection>,
    /// The lowest offset of a written record, which shows whether earlier ones were lost.
    lowest_offset: i64,
}

pub async fn run(load: Load) -> Result<(), Failed> {
    let begin = Instant::now();
    let client = cluster::client(cluster::host_port(load.bootstrap)).await?;
    let mut writer = Writer { client, connections: BTreeMap::new(), lowest_offset: i64::MAX };
    let mut total = 0;
    for topic in &load.topics {
        let mut done = BTreeSet::new();
        while let Err(error) = writer.write(topic, load.every.into(), &mut done).await {
            if begin.elapsed() > TIMEOUT {
                return Err(error);
            }
            tokio::time::sleep(RETRY_BACKOFF).await;
        }
        total += done.len();
    }
    let seconds = begin.elapsed().as_secs_f64();
    println!("{total} partitions in {seconds:.3} s, lowest offset {}", writer.lowest_offset);
    Ok(())
}

impl Writer {
    /// Writes to the partitions that are not in `done`, with one request for each leader.
    async fn write(
        &mut self,
        topic: &str,
        every: usize,
        done: &mut BTreeSet<i32>,
    ) -> Result<(), Failed> {
        let mut batch = BatchBuilder::new();
        batch.append(produce::now()?, None, Some(&[b'v'; 100]), &[])?;
        let batch = batch.build()?;
        let leaders = cluster::leaders(&self.client, topic).await?;
        let wanted = leaders.len().div_ceil(every).max(1);
        let mut by_leader: BTreeMap<i32, Vec<_>> = BTreeMap::new();
        for (index, leader) in (0..).zip(leaders).step_by(every) {
            let Some(leader) = leader.filter(|_| !done.contains(&index)) else { continue };
            if !self.connections.contains_key(&leader.id) {
                self.connections.extend([(leader.id, cluster::connect(&leader.address).await?)]);
            }
            let topics = produce::request(topic, usize::try_from(index)?, ALL, &batch)?
                .topic_data
                .into_iter();
            by_leader.entry(leader.id).or_default().extend(topics.flat_map(|it| it.partition_data));
        }
        for (leader, mut partitions) in by_leader {
            // After an error, the connection is not used again.
            let Some(connection) = self.connections.remove(&leader) else { continue };
            let mut request = produce::request(topic, 0, ALL, &batch)?;
            for topic in &mut request.topic_data {
                topic.partition_data = std::mem::take(&mut partitions);
            }
            let reply = connection.call_up_to(produce::PRODUCE_VERSION, &request, Duration::ZERO);
            let reply = reply.await?;
            let topics = reply.decode()?.responses.into_iter();
            for result in topics.flat_map(|it| it.partition_responses) {
                if result.error_code == 0 {
                    done.insert(result.index);
                    self.lowest_offset = self.lowest_offset.min(result.base_offset);
                }
            }
            self.connections.insert(leader, connection);
        }
        match wanted.saturating_sub(done.len()) {
            0 => Ok(()),
            left => Err(Failed(format!("{left} partitions of {topic} accept no record"))),
        }
    }
}
