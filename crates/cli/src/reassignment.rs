//! Reassignments with a limit of the traffic and a progress bar, for `partition move` and `cluster drain`.

use std::{
    collections::{BTreeSet, HashMap},
    time::Duration,
};

use chronik_admin::reassignments::{self, Reassignment, Results};
use chronik_client::{Client, PartitionName};

use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    progress::ByteProgress,
    settings::{self, Target},
    sizes,
    topic::ids,
    units::{bytes, parse_size, plural},
};

/// Pause between two progress requests.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
const THROTTLE_KEYS: [&str; 2] =
    ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
const THROTTLED_KEYS: [&str; 2] =
    ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];

/// Parses `50MB` or `50MB/s`.
pub(crate) fn parse_throttle(text: &str) -> Result<u64, String> {
    parse_size(text.trim_end_matches("/s"))
}

/// One line for each partition.
pub(crate) fn plan(moves: &[Reassignment]) -> String {
    let line =
        |Reassignment { name, from, to }: &_| format!("{name}: {} -> {}\n", ids(from), ids(to));
    moves.iter().map(line).collect()
}

/// Starts the moves, with at most `rate` bytes per second.
pub(crate) async fn start(
    client: &Client,
    moves: &[Reassignment],
    rate: Option<u64>,
) -> Result<()> {
    if rate.is_some() {
        throttle(client, moves, rate).await?;
    }
    check(reassignments::start(client, moves).await?)
}

/// Fails if the cluster has rejected a partition.
pub(crate) fn check(results: Results) -> Result<()> {
    let total = results.len();
    let failures = results.into_iter().filter_map(|(name, result)| {
        result.err().map(|rejection| Failure::from(rejection.about(name.to_string())))
    });
    Failure::summary(failures.collect(), total)
}

/// Shows the progress until the moves are complete or until Ctrl-C, and removes the limit of complete moves.
pub(crate) async fn complete(
    context: &Context,
    client: &Client,
    moves: &[Reassignment],
    rate: Option<u64>,
) -> Result<()> {
    tokio::select! {
        result = wait(context, client, moves) => result?,
        _ = tokio::signal::ctrl_c() => {
            context.output.note("The move continues. The same command shows its progress again.");
            return Ok(());
        }
    }
    if rate.is_some() {
        throttle(client, moves, None).await?;
    }
    context.output.text(&format!("Moved {}.\n", plural(moves.len(), "partition")))
}

/// Waits until all replicas are in sync.
async fn wait(context: &Context, client: &Client, moves: &[Reassignment]) -> Result<()> {
    let progress = ByteProgress::new(context, "Copying");
    loop {
        let ongoing = reassignments::ongoing(client).await?;
        if !moves.iter().any(|one| ongoing.contains_key(&one.name)) {
            return Ok(());
        }
        let (done, total) = copied(&sizes::of_replicas(client).await?, moves);
        progress.set(done, total);
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// The bytes on the new replicas, and those that they will have.
fn copied(sizes: &HashMap<(i32, PartitionName), i64>, moves: &[Reassignment]) -> (u64, u64) {
    let mut done = 0;
    let mut total = 0;
    for Reassignment { name, from, to } in moves {
        let size = |broker: i32| sizes.get(&(broker, name.clone())).copied().unwrap_or(0);
        let full = from.iter().map(|broker| size(*broker)).max().unwrap_or(0);
        for broker in to.iter().filter(|broker| !from.contains(broker)) {
            done += size(*broker).min(full);
            total += full;
        }
    }
    (done.unsigned_abs(), total.unsigned_abs())
}

/// Sets the limit of the replication traffic for the moves, or removes it.
async fn throttle(client: &Client, moves: &[Reassignment], rate: Option<u64>) -> Result<()> {
    let mut brokers = BTreeSet::new();
    let mut topics = BTreeSet::new();
    for Reassignment { name, from, to } in moves {
        brokers.extend(from.iter().chain(to).copied());
        topics.insert(name.topic.to_string());
    }
    let value = rate.map(|rate| rate.to_string());
    let changes = THROTTLE_KEYS.map(|key| (key.to_owned(), value.clone()));
    for broker in brokers {
        let altered = settings::alter(client, &Target::Broker(broker), &changes, false).await;
        altered.map_err(|error| {
            let rate = rate.map(|rate| bytes(i64::try_from(rate).unwrap_or(i64::MAX)));
            let rate = rate.map(|rate| format!(" of {rate}/s")).unwrap_or_default();
            Failure::new(
                Exit::Failed,
                format!("the limit{rate} cannot be set: {}", Failure::from(error).message),
            )
            .help("Without `--throttle`, the move uses the available bandwidth.")
        })?;
    }
    let all = rate.map(|_| "*".to_owned());
    let changes = THROTTLED_KEYS.map(|key| (key.to_owned(), all.clone()));
    for topic in topics {
        settings::alter(client, &Target::Topic(topic), &changes, false).await?;
    }
    Ok(())
}
