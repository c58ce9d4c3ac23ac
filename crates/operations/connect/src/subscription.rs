//! The topics that a sink reads.

use std::collections::BTreeSet;

use chronik_admin::extent;
use chronik_client::{Client, Metadata, PartitionName, Topics};
use chronik_java_regex::JavaRegex;
use serde::Deserialize;

use super::{Cluster, ConnectorSummary, Error, Result, secrets::Secrets};

/// Limit of the work to match one name. The pattern is the text of a user.
const PATTERN_STEPS_MAX: usize = 100_000;

/// The keys of a sink that select its topics.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Subscription {
    topics: Vec<String>,
    pattern: Option<String>,
    /// The brokers, if the sink does not use those of its worker.
    own_brokers: Option<String>,
}

/// What a sink reads, as far as a client may see it.
pub struct SinkPartitions {
    /// The partitions that the client sees.
    pub known: Vec<PartitionName>,
    /// The other topics, which do not exist or are hidden from the client.
    pub unknown_topics: BTreeSet<String>,
}

#[derive(Deserialize)]
struct Root {
    kafka_cluster_id: Option<String>,
}

impl Subscription {
    pub fn new<'c>(value: impl Fn(&str) -> Option<&'c str>) -> Self {
        let topics = value("topics").into_iter().flat_map(|list| list.split(','));
        Self {
            topics: topics.map(|topic| topic.trim().to_owned()).collect(),
            pattern: value("topics.regex").map(str::to_owned),
            own_brokers: value("consumer.override.bootstrap.servers").map(str::to_owned),
        }
    }

    /// Only the workers know the value of a reference such as `${env:TOPIC}`.
    fn is_readable(&self) -> bool {
        let has_reference = self.topics.iter().chain(&self.pattern).any(|text| text.contains("${"));
        !has_reference && self.pattern.iter().all(|pattern| JavaRegex::whole(pattern).is_ok())
    }

    pub fn matcher(&self) -> impl Fn(&str) -> bool + use<'_> {
        let pattern = self.pattern.as_ref().and_then(|pattern| JavaRegex::whole(pattern).ok());
        move |topic| {
            let mut steps = PATTERN_STEPS_MAX;
            self.topics.iter().any(|own| own == topic)
                || pattern
                    .as_ref()
                    .is_some_and(|pattern| matches!(pattern.finds(topic, &mut steps), Ok(true)))
        }
    }
}

impl ConnectorSummary {
    /// Whether it is a sink whose configuration selects this topic.
    #[must_use]
    pub fn subscribes_to(&self, topic: &str) -> bool {
        self.subscription.matcher()(topic)
    }
}

impl Cluster {
    /// The partitions of the topics to which a sink subscribes.
    ///
    /// # Errors
    /// The sink reads another Kafka cluster, whose topics of the same name would give wrong offsets.
    pub async fn sink_partitions(
        &self,
        client: &Client,
        sink: &ConnectorSummary,
    ) -> Result<SinkPartitions> {
        let metadata = client.metadata(Topics::All).await?;
        self.check_kafka_cluster(sink, &metadata).await?;

        // Connect itself knows the topics that the sink has read so far, also those that the client may not see.
        let mut subscription = sink.subscription.clone();
        let used = self.active_topics(&sink.name).await;
        if !subscription.is_readable() {
            subscription = Subscription { topics: used.clone()?, ..Subscription::default() };
        }
        let is_read = subscription.matcher();

        let mut unknown_topics = BTreeSet::from_iter(used.unwrap_or_default());
        unknown_topics.extend(subscription.topics.iter().cloned());
        unknown_topics.retain(|topic| is_read(topic) && metadata.topic(topic).is_none());
        let topics = metadata.topics.iter().filter(|topic| is_read(&topic.name));
        Ok(SinkPartitions { known: topics.flat_map(extent::partitions).collect(), unknown_topics })
    }

    /// Whether the workers belong to another Kafka cluster than this one.
    ///
    /// # Errors
    /// No worker responds.
    pub async fn uses_other_kafka(&self, metadata: &Metadata) -> Result<bool> {
        let root: Root = self.get("/", &Secrets::default()).await?;
        let ids = root.kafka_cluster_id.zip(metadata.cluster_id.as_ref());
        Ok(ids.is_some_and(|(of_workers, own)| of_workers != *own))
    }

    async fn check_kafka_cluster(
        &self,
        sink: &ConnectorSummary,
        metadata: &Metadata,
    ) -> Result<()> {
        let help = "Select that cluster with `--bootstrap` or a profile.";
        if let Some(addresses) = &sink.subscription.own_brokers {
            let is_broker = |address: &str| {
                metadata.brokers.iter().any(|broker| broker.address.to_string() == address.trim())
            };
            if addresses.split(',').any(is_broker) {
                return Ok(());
            }
            let text = format!(
                "consumer.override.bootstrap.servers of connector {} names no broker of this Kafka cluster",
                sink.name
            );
            let other_way = "If it is this cluster under another address, stop the connector and use `chronik group seek`.";
            return Err(Error::invalid(text).help(format!("{help} {other_way}")));
        }

        if self.uses_other_kafka(metadata).await? {
            let text =
                format!("the workers of Connect cluster {} use another Kafka cluster", self.name());
            return Err(Error::invalid(text).help(help));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_has_the_syntax_of_java() {
        let of_pattern =
            |pattern| Subscription::new(|key| (key == "topics.regex").then_some(pattern));
        let subscription = of_pattern(r"r\.(?!dlq).*");
        assert_eq!(["r.a", "r.dlq", "xr.a"].map(subscription.matcher()), [true, false, false]);
        assert!(subscription.is_readable() && !of_pattern("${env:TOPICS}").is_readable());
    }
}
