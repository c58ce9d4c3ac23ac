//! Groups without members on one node, each with one committed offset.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use chronik_protocol::messages::OffsetFetchRequest;
use chronik_types::HostPort;
use tokio::task::JoinSet;

use crate::cluster;
use crate::consumer_group::Member;
use crate::coordinators::commit_offset;
use crate::failed::{Failed, Retries, check_code};

const CLIENTS: usize = 64;
/// The newest version for a single group.
const OFFSET_FETCH_VERSION: i16 = 7;
const LOAD_TIMEOUT: Duration = Duration::from_secs(120);
const LOAD_BACKOFF: Duration = Duration::from_millis(5);

#[derive(Clone, clap::Subcommand)]
pub enum Command {
    /// Create groups that commit an offset of the topic.
    Create {
        topic: String,
        count: usize,
        /// Each group has had one member with the consumer protocol.
        #[arg(long)]
        with_member: bool,
    },
    /// Wait until a starting node returns the offset of the first group.
    Await,
}

pub async fn run(bootstrap: SocketAddr, command: Command) -> Result<(), Failed> {
    let Command::Create { topic, count, with_member } = command else {
        return await_load(&cluster::host_port(bootstrap)).await;
    };
    let node = cluster::coordinator(bootstrap, cluster::GROUP, &name(0)).await?.address;
    let mut tasks = JoinSet::new();
    for first in 0..CLIENTS {
        let groups = (first..count).step_by(CLIENTS).map(name).collect();
        tasks.spawn(create(node.clone(), groups, topic.clone(), with_member));
    }
    tasks.join_all().await.into_iter().collect()
}

fn name(number: usize) -> String {
    format!("bench-idle-{number}")
}

async fn create(
    node: HostPort,
    groups: Vec<String>,
    topic: String,
    with_member: bool,
) -> Result<(), Failed> {
    let connection = cluster::connect(&node).await?;
    for group in groups {
        if with_member {
            let topics = std::slice::from_ref(&topic);
            let member = Member::join(connection.clone(), group.clone(), 0, topics).await?;
            commit_offset(&connection, &group, &topic, Some(&member)).await?;
            member.leave().await?;
        } else {
            let retries = Retries::new();
            while let Err(error) = commit_offset(&connection, &group, &topic, None).await {
                retries.after(error).await?;
            }
        }
    }
    Ok(())
}

async fn await_load(node: &HostPort) -> Result<(), Failed> {
    let begin = Instant::now();
    loop {
        match fetch_offset(node).await {
            Err(_) if begin.elapsed() < LOAD_TIMEOUT => tokio::time::sleep(LOAD_BACKOFF).await,
            result => return result,
        }
    }
}

async fn fetch_offset(node: &HostPort) -> Result<(), Failed> {
    let connection = cluster::connect(node).await?;
    let request =
        OffsetFetchRequest { group_id: name(0).into(), topics: None, ..Default::default() };
    let reply = connection.call_up_to(OFFSET_FETCH_VERSION, &request, Duration::ZERO).await?;
    let response = reply.decode()?;
    check_code("OffsetFetch", response.error_code)?;
    let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    if partitions.any(|partition| partition.committed_offset >= 0) {
        return Ok(());
    }
    Err(Failed("the group has no offset".into()))
}
