//! Many members join one group with the consumer protocol.
//!
//! The lines `connected` and `stable …` mark the begin and the end, so that a script can measure the broker between them.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use chronik_client::Connection;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

use crate::cluster;
use crate::consumer_group::Member;
use crate::failed::Failed;
use crate::stats::Times;

/// The members join at equal distances within this time.
const JOINS: Duration = Duration::from_secs(2);
const CONNECTIONS_MAX: usize = 1_000;
const CHECK_INTERVAL: Duration = Duration::from_millis(10);
const TIMEOUT: Duration = Duration::from_secs(300);
/// The time for a script to read `stable` before the members leave.
const PAUSE: Duration = Duration::from_millis(100);

#[derive(Clone, clap::Args)]
pub struct Load {
    #[arg(required = true)]
    topics: Vec<String>,
    /// The partitions of all topics.
    #[arg(long)]
    partitions: usize,
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..))]
    members: u32,
    /// Time between heartbeats, instead of the one that the coordinator wants.
    #[arg(long)]
    interval_ms: Option<u64>,
    /// Measure the heartbeats of the only member of another group meanwhile.
    #[arg(long)]
    bystander: bool,
}

/// A member's number, epoch and count of partitions after a heartbeat.
type Report = (usize, i32, usize);

/// The parts that all members have in common.
struct Group {
    name: String,
    load: Load,
    reports: mpsc::UnboundedSender<Report>,
    is_leaving: watch::Receiver<bool>,
}

pub async fn run(bootstrap: SocketAddr, load: Load) -> Result<(), Failed> {
    let name = cluster::unique_name("large")?;
    let node = cluster::coordinator(bootstrap, cluster::GROUP, &name).await?.address;
    let members = load.members as usize;
    let mut connections = Vec::new();
    for _ in 0..members.min(CONNECTIONS_MAX) {
        connections.push(cluster::connect(&node).await?);
    }
    let (reports, received) = mpsc::unbounded_channel();
    let (leave, is_leaving) = watch::channel(false);
    let group = Arc::new(Group { name, load, reports, is_leaving });
    let mut bystander = None;
    if group.load.bystander {
        let (connection, name) = (cluster::connect(&node).await?, format!("{}-other", group.name));
        let member = Member::join(connection, name, 0, &group.load.topics).await?;
        bystander = Some(tokio::spawn(observe(member, group.is_leaving.clone())));
    }
    println!("connected");
    let begin = Instant::now();
    let mut tasks = JoinSet::new();
    for (number, connection) in (0..members).zip(connections.iter().cycle()) {
        tasks.spawn(take_part(Arc::clone(&group), connection.clone(), number));
    }
    tokio::select! {
        stable = tokio::time::timeout(TIMEOUT, await_stable(&group.load, received)) => stable?,
        Some(ended) = tasks.join_next() => ended??,
    }
    println!("stable after {:.2} s", begin.elapsed().as_secs_f64());
    let measured = begin.elapsed();
    tokio::time::sleep(PAUSE).await;
    leave.send(true)?;
    if let Some(bystander) = bystander {
        println!("other group: {}", bystander.await??.line(measured));
    }
    tasks.join_all().await.into_iter().collect()
}

async fn take_part(group: Arc<Group>, connection: Connection, number: usize) -> Result<(), Failed> {
    tokio::time::sleep(JOINS * u32::try_from(number)? / group.load.members).await;
    let mut is_leaving = group.is_leaving.clone();
    let mut member =
        Member::join(connection, group.name.clone(), number, &group.load.topics).await?;
    member.acknowledge().await?;
    loop {
        // The receiver ends when the group is stable.
        let _ = group.reports.send((number, member.epoch, member.partitions()));
        let interval = group.load.interval_ms.map_or(member.interval, Duration::from_millis);
        if tokio::time::timeout(interval, is_leaving.changed()).await.is_ok() {
            return member.leave().await;
        }
        member.heartbeat().await?;
    }
}

/// Waits until all members have the same epoch, and have acknowledged equal parts of all partitions.
async fn await_stable(load: &Load, mut reports: mpsc::UnboundedReceiver<Report>) {
    let mut members = vec![(0, 0); load.members as usize];
    let part = load.partitions / members.len();
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        while let Ok((number, epoch, partitions)) = reports.try_recv() {
            if let Some(member) = members.get_mut(number) {
                *member = (epoch, partitions);
            }
        }
        let first = members.first().map_or(0, |member| member.0);
        let is_done = |&(epoch, owned): &(i32, usize)| {
            epoch == first && epoch > 0 && (part..=part + 1).contains(&owned)
        };
        if members.iter().all(is_done)
            && members.iter().map(|member| member.1).sum::<usize>() == load.partitions
        {
            return;
        }
    }
}

/// The latencies of heartbeats at a fixed rate, from their planned times.
async fn observe(mut member: Member, is_leaving: watch::Receiver<bool>) -> Result<Times, Failed> {
    member.acknowledge().await?;
    let (mut times, mut ticks) = (Vec::new(), tokio::time::interval(CHECK_INTERVAL));
    while !*is_leaving.borrow() {
        let planned = ticks.tick().await;
        member.heartbeat().await?;
        times.push(planned.elapsed());
    }
    member.leave().await?;
    Ok(Times::new(times))
}
