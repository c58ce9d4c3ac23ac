//! The topics that the console's producer and consumer use, and their partitions.

use std::{collections::BTreeSet, time::Duration};

use chronik_admin::extent;
use chronik_client::{Client, Error, PartitionName, Rejection, Topic, Topics};
use chronik_types::ErrorCode;
use regex::Regex;

const CREATION_PAUSE: Duration = Duration::from_millis(100);
/// The interval of the search for added and deleted partitions.
const REFRESH_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) type Partitions = BTreeSet<PartitionName>;

pub(crate) enum Subscription {
    Topic(String),
    Partition(PartitionName),
    Pattern { names: Regex, excludes_internal: bool },
}

impl Subscription {
    pub async fn partitions(&self, client: &Client) -> Result<Partitions, Error> {
        let topics = match self {
            Self::Partition(name) => return Ok([name.clone()].into()),
            Self::Topic(name) => client.metadata(Topics::Named(&[name])).await?.topics,
            Self::Pattern { names, excludes_internal } => {
                let mut topics = client.metadata(Topics::All).await?.topics;
                topics.retain(|topic| names.is_match(&topic.name));
                topics.retain(|topic| !(*excludes_internal && topic.is_internal));
                topics
            }
        };
        Ok(topics.iter().flat_map(extent::partitions).collect())
    }

    /// Waits until the partitions are others than `known`.
    pub async fn changed(&self, client: &Client, known: &Partitions) {
        loop {
            tokio::time::sleep(REFRESH_INTERVAL).await;
            let Ok(found) = self.partitions(client).await else { continue };

            let has_changed = match self {
                Self::Pattern { .. } => found != *known,
                // If a named topic is deleted or forbidden, the next fetch reports that.
                Self::Topic(_) | Self::Partition(_) => found.len() > known.len(),
            };
            if has_changed {
                return;
            }
        }
    }
}

/// A regular expression that matches only whole names, as in Java.
pub(crate) fn whole_names(pattern: &str) -> Result<Regex, regex::Error> {
    // Checked alone, because `a)|(b` would be valid between the parentheses, and match parts of names.
    Regex::new(pattern)?;
    Regex::new(&format!("^(?:{pattern})$"))
}

/// Describes a topic, which is created if the cluster allows it. Without a time limit, this waits for the topic.
pub(crate) async fn await_topic(
    client: &Client,
    topic: &str,
    timeout: Option<Duration>,
) -> Result<Topic, Error> {
    let clock = &client.env().clock;
    let deadline = timeout.map(|timeout| clock.monotonic().after(timeout));
    loop {
        let code = match client.metadata(Topics::Created(topic)).await?.topic(topic) {
            Some(found) if !found.partitions.is_empty() => return Ok(found.clone()),
            Some(found) => found.error,
            None => ErrorCode::UnknownTopicOrPartition,
        };

        if !code.is_retriable() || deadline.is_some_and(|end| clock.monotonic() >= end) {
            return Err(Rejection::from(code).about(format!("topic {topic}")));
        }
        tokio::time::sleep(CREATION_PAUSE).await;
    }
}
