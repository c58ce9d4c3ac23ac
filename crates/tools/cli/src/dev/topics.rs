//! Initial topics of a temporary cluster.

use std::time::Duration;

use chronik_admin::topics::{NewTopic, create_topics};
use chronik_client::{Client, Options, Topics};
use chronik_types::ErrorCode;

use crate::{
    failure::{Failure, Result},
    settings::parse_setting,
};

const CHECK_INTERVAL: Duration = Duration::from_millis(5);

/// Parses `NAME[:PARTITIONS][:KEY=VALUE]…`. Commas cannot be separators, because values contain them.
pub(super) fn parse(text: &str) -> Result<NewTopic, String> {
    let mut parts = text.split(':').peekable();
    let name = parts.next().unwrap_or_default().to_owned();
    let help = || {
        "write NAME, NAME:3 or NAME:3:cleanup.policy=compact; repeat --topic for each topic"
            .to_owned()
    };
    let partitions = parts.next_if(|part| !part.contains('='));
    let partitions =
        partitions.map(|count| count.parse().ok().filter(|count| *count > 0).ok_or_else(help));
    let partitions = partitions.transpose()?;
    let setting = |part: &str| if part.contains('=') { parse_setting(part) } else { Err(help()) };
    let configs = parts.map(setting).collect::<Result<_, String>>()?;
    if name.is_empty() || name.contains([',', '=']) {
        return Err(help());
    }
    Ok(NewTopic { name, partitions, replicas: None, configs })
}

/// Creates the topics that do not exist, and waits until every node knows them.
pub(super) async fn create(client: &Client, cluster: &Options, topics: &[NewTopic]) -> Result<()> {
    for (topic, result) in topics.iter().zip(create_topics(client, topics, false).await?) {
        // With `--keep`, a topic can exist.
        if let Err(rejection) = result
            && rejection.code != ErrorCode::TopicAlreadyExists
        {
            return Err(rejection.about(format!("topic {}", topic.name)).into());
        }
    }
    let names: Vec<&str> = topics.iter().map(|topic| topic.name.as_str()).collect();
    await_leaders(client, cluster, &names).await
}

/// Waits until every node knows the leaders of the topics.
pub(super) async fn await_leaders(
    client: &Client,
    cluster: &Options,
    names: &[&str],
) -> Result<()> {
    let all_known = async {
        for address in &cluster.bootstrap {
            let options = Options { bootstrap: vec![address.clone()], ..cluster.clone() };
            let node = Client::connect(client.env(), options).await?;
            while !has_leaders(&node, names).await? {
                tokio::time::sleep(CHECK_INTERVAL).await;
            }
        }
        Ok(())
    };
    let result = tokio::time::timeout(client.timeout(), all_known).await;
    result.map_err(|_| Failure::other("some partitions of the topics have no leader"))?
}

async fn has_leaders(node: &Client, names: &[&str]) -> Result<bool> {
    let topics = node.metadata(Topics::Named(names)).await?.topics;
    let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
    let are_known = topics.iter().all(|topic| !topic.partitions.is_empty());
    Ok(are_known && partitions.all(|partition| partition.leader.is_some()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_and_keys_are_optional() {
        let shape = |text| parse(text).map(|topic| (topic.partitions, topic.configs.len()));
        assert_eq!(shape("a"), Ok((None, 0)));
        assert_eq!(shape("a:3"), Ok((Some(3), 0)));
        assert_eq!(shape("a:cleanup.policy=compact,delete"), Ok((None, 1)));
        assert_eq!(shape("a:3:retention.ms=1:segment.ms=2"), Ok((Some(3), 2)));
        for wrong in ["", ":3", "a:", "a:0", "a:-1", "a:three", "a:3:1", "a,b", "a:1,b:2", "a=3"] {
            assert!(shape(wrong).unwrap_err().contains("NAME:3"), "{wrong}");
        }
    }
}
