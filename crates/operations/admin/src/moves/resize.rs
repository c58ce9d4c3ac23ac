//! Changes of the number of replicas, for `topic alter` and `apply`.

use chronik_client::{Client, Topic};

use super::Moves;
use crate::{
    failure::{Failure, FailureKind, Result},
    lookup::Unchecked,
    observer::Observer,
    placement::Placement,
    reassignments,
    units::plural,
};

const MIN_IN_SYNC: &str = "min.insync.replicas";

/// A new number of replicas.
pub struct Request<'a> {
    /// The names of the topics.
    pub topics: &'a [&'a str],
    /// The replicas that each of their partitions will have.
    pub count: usize,
    /// The settings that the same command changes.
    pub configs: &'a [(String, String)],
    /// The limit of the traffic, in bytes per second.
    pub throttle: Option<u64>,
}

/// The lowest number of replicas of a partition.
pub fn count(topic: &Topic) -> usize {
    topic.partitions.iter().map(|partition| partition.replicas.len()).min().unwrap_or(0)
}

/// The moves for a request.
///
/// # Errors
/// There are too few brokers, or fewer copies than required would remain.
pub async fn plan<'a>(
    observer: &'a dyn Observer,
    client: &'a Client,
    request: Request<'_>,
) -> Result<Moves<'a>> {
    let Request { topics, count, configs, throttle } = request;
    let not_met = |text: String| Failure::new(FailureKind::ConditionNotMet, text);
    let placement = Placement::read(client).await?;
    let moves = placement.resize(topics, count);

    let brokers =
        placement.metadata.brokers.iter().filter(|broker| placement.has_space(broker.id)).count();
    let has_fewer = |name: &&str| {
        placement.metadata.topic(name).is_some_and(|topic| self::count(topic) < count)
    };
    if count > brokers && topics.iter().any(has_fewer) {
        let text = format!(
            "{count} replicas need as many brokers, but the cluster has {} with free space",
            plural(brokers, "active broker")
        );
        return Err(not_met(text).help("`chronik cluster status` shows all nodes."));
    }

    let mut unchecked = Unchecked::default();
    let minimums = reassignments::min_in_sync(client, &moves, &mut unchecked).await?;
    observer.warn(&unchecked.warnings());

    let requested = configs.iter().rfind(|(key, _)| key == MIN_IN_SYNC);
    let requested = requested.and_then(|(_, value)| value.parse().ok());
    for reduction in moves.iter().filter(|reduction| reduction.is_reduction()) {
        let topic = &*reduction.name.topic;
        let minimum = requested.or(minimums.get(topic).copied());
        if let Some(minimum) = minimum.filter(|minimum| *minimum > count) {
            let text =
                format!("{topic} would have fewer replicas than its {MIN_IN_SYNC}={minimum}");
            return Err(not_met(text).help(format!(
                "Also set {MIN_IN_SYNC}={count} to accept fewer copies of each record."
            )));
        }
    }
    Moves::checked(observer, client, moves, throttle).await
}
