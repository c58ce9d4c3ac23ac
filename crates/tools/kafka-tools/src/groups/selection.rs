//! The value of `--topic`: a topic, or some of its partitions.

use std::str::FromStr;

use chronik_admin::extent;
use chronik_client::{Client, Error, PartitionName, Rejection, Topics};
use chronik_types::ErrorCode;

#[derive(Clone)]
pub(super) struct TopicSelection {
    pub topic: String,
    /// `None` selects all partitions.
    indexes: Option<Vec<i32>>,
}

impl FromStr for TopicSelection {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let Some((topic, indexes)) = text.split_once(':') else {
            return Ok(Self { topic: text.to_owned(), indexes: None });
        };

        let indexes: Result<_, _> = indexes.split(',').map(|index| index.trim().parse()).collect();
        let indexes = indexes.map_err(|_| "write TOPIC or TOPIC:0,1")?;
        Ok(Self { topic: topic.to_owned(), indexes: Some(indexes) })
    }
}

impl TopicSelection {
    /// Partitions that the user has named can be missing in the cluster.
    pub async fn partitions(&self, client: &Client) -> Result<Vec<PartitionName>, Error> {
        let topic = self.topic.as_str();
        if let Some(indexes) = &self.indexes {
            return Ok(indexes.iter().map(|index| PartitionName::new(topic, *index)).collect());
        }

        let code = match client.metadata(Topics::Named(&[topic])).await?.topic(topic) {
            Some(found) if !found.partitions.is_empty() => return Ok(extent::partitions(found)),
            Some(found) => found.error,
            None => ErrorCode::UnknownTopicOrPartition,
        };
        Err(Rejection::from(code).about(format!("topic {topic}")))
    }
}
