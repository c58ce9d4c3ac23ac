//! `kafka-topics`.

use std::collections::BTreeMap;

use chronik_admin::{
    reassignments,
    settings::{self, Setting, Target},
    topics::{self, NewTopic},
};
use chronik_cli::Failure;
use chronik_client::{Client, Error, Partition, PartitionName, Topic, Topics};
use chronik_protocol::messages::{
    Cursor, DescribeTopicPartitionsRequest, DescribeTopicPartitionsTopicRequest,
};
use chronik_types::ErrorCode;
use clap::{ArgGroup, Parser};
use regex::Regex;

use crate::{Result, connection::ClusterArgs, fail, join, print, properties::parse_pair};

const ERROR: &str = "Error while executing topic command :";
const COLLISION: &str = "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could \
                         collide. To avoid issues it is best to use either, but not both.";

/// Create, change, delete and show topics.
#[derive(Parser)]
#[command(group(ArgGroup::new("action").required(true)))]
pub(crate) struct Args {
    #[command(flatten)]
    cluster: ClusterArgs,
    #[arg(long, group = "action", requires = "topic")]
    create: bool,
    #[arg(long, group = "action", requires_all = ["topic", "partitions"])]
    alter: bool,
    #[arg(long, group = "action", requires = "topic")]
    delete: bool,
    #[arg(long, group = "action")]
    list: bool,
    #[arg(long, group = "action")]
    describe: bool,
    /// A name; except for --create also a regular expression
    #[arg(long)]
    topic: Option<String>,
    #[arg(long, conflicts_with_all = ["delete", "list", "describe"], allow_negative_numbers = true)]
    partitions: Option<i32>,
    #[arg(long, conflicts_with_all = ["alter", "delete", "list", "describe"], allow_negative_numbers = true)]
    replication_factor: Option<i16>,
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_pair, conflicts_with_all = ["alter", "delete", "list", "describe"])]
    config: Vec<(String, String)>,
    #[arg(long, conflicts_with_all = ["alter", "delete", "list", "describe"])]
    if_not_exists: bool,
    #[arg(long, conflicts_with_all = ["create", "list"])]
    if_exists: bool,
    #[arg(long, conflicts_with_all = ["create", "alter", "delete"])]
    exclude_internal: bool,
    #[arg(long, group = "filter", conflicts_with_all = ["create", "alter", "delete", "list"])]
    under_replicated_partitions: bool,
    #[arg(long, group = "filter", conflicts_with_all = ["create", "alter", "delete", "list"])]
    unavailable_partitions: bool,
    #[arg(long, group = "filter", conflicts_with_all = ["create", "alter", "delete", "list"])]
    under_min_isr_partitions: bool,
    #[arg(long, group = "filter", conflicts_with_all = ["create", "alter", "delete", "list"])]
    topics_with_overrides: bool,
}

pub(crate) async fn run(args: Args) -> Result {
    let client = args.cluster.connect().await?;
    let name = args.topic.as_deref().unwrap_or_default();
    if args.create {
        return create(&client, &args, name).await;
    }
    let pattern = pattern(args.topic.as_deref().unwrap_or(".*"))?;
    let mut found = client.metadata(Topics::All).await?.topics;
    found.retain(|topic| {
        pattern.is_match(&topic.name) && !(args.exclude_internal && topic.is_internal)
    });
    let names: Vec<String> = found.iter().map(|topic| topic.name.to_string()).collect();
    if args.list {
        return print(&names.join("\n"));
    }
    if found.is_empty() {
        let is_expected = args.topic.is_some() && !args.if_exists;
        return if is_expected {
            fail(&format!("{ERROR} Topic '{name}' does not exist as expected"))
        } else {
            Ok(())
        };
    }
    if let Some(count) = args.partitions {
        for name in &names {
            topics::add_partitions(&client, name, count, false).await?;
        }
        return Ok(());
    }
    if args.delete {
        let results = topics::delete_topics(&client, &names).await?;
        return Ok(results.into_iter().try_for_each(|(_, result)| result)?);
    }
    describe(&client, &args, &found).await
}

/// A regular expression for whole names, in which a comma also separates alternatives.
fn pattern(text: &str) -> Result<Regex> {
    let text = text.trim().trim_matches(['"', '\'']).replace(',', "|").replace(' ', "");
    Regex::new(&format!("^(?:{text})$"))
        .map_err(|error| Failure::other(format!("--topic: {error}")))
}

async fn create(client: &Client, args: &Args, name: &str) -> Result {
    if name.contains(['.', '_']) {
        print(COLLISION)?;
    }
    let configs =
        args.config.iter().map(|(key, value)| (key.clone(), value.trim().to_owned())).collect();
    let topic = NewTopic {
        name: name.to_owned(),
        partitions: args.partitions,
        replicas: args.replication_factor,
        configs,
    };
    match topics::create_topic(client, topic).await {
        Ok(()) => print(&format!("Created topic {name}.")),
        Err(error) if error.code() != Some(ErrorCode::TopicAlreadyExists) => Err(error.into()),
        Err(_) if args.if_not_exists => Ok(()),
        Err(_) => fail(&format!("{ERROR} Topic '{name}' already exists.")),
    }
}

async fn describe(client: &Client, args: &Args, topics: &[Topic]) -> Result {
    let mut moves = match reassignments::ongoing(client).await {
        Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
            Default::default()
        }
        moves => moves?,
    };
    let only_partitions = args.under_replicated_partitions
        || args.unavailable_partitions
        || args.under_min_isr_partitions;
    for topic in topics {
        let (name, id) = (&topic.name, topic.id);
        let settings = settings::describe_one(client, &Target::Topic(name.to_string())).await?;
        let changed: Vec<&Setting> =
            settings.iter().filter(|one| one.source != "default").collect();
        if !only_partitions && (!args.topics_with_overrides || !changed.is_empty()) {
            let pairs = changed
                .iter()
                .map(|one| format!("{}={}", one.key, one.value.as_deref().unwrap_or("null")));
            let first =
                moves.get(&PartitionName::new(name.clone(), 0)).map(|moving| moving.to.len());
            let replicas =
                first.or(topic.partitions.first().map(|one| one.replicas.len())).unwrap_or(0);
            let (count, configs) = (topic.partitions.len(), join(pairs, ","));
            print(&format!(
                "Topic: {name}\tTopicId: {id}\tPartitionCount: {count}\tReplicationFactor: {replicas}\tConfigs: {configs}"
            ))?;
        }
        if args.topics_with_overrides {
            continue;
        }
        let min_isr =
            settings::value(&settings, "min.insync.replicas").and_then(|text| text.parse().ok());
        let eligible = eligible_leaders(client, name).await?;
        for Partition { index, leader, replicas, in_sync } in &topic.partitions {
            let moving = moves.remove(&PartitionName::new(name.clone(), *index));
            let needed = moving.as_ref().map_or(replicas.len(), |moving| moving.from.len());
            let is_selected = (args.under_replicated_partitions && in_sync.len() < needed)
                || (args.under_min_isr_partitions && in_sync.len() < min_isr.unwrap_or(1))
                || ((args.unavailable_partitions || args.under_min_isr_partitions)
                    && leader.is_none());
            if only_partitions && !is_selected {
                continue;
            }
            let moving = moving.map(|moving| {
                let lacking = |all: &[i32], other: &[i32]| {
                    join(all.iter().filter(|id| !other.contains(id)), ",")
                };
                let (added, removed) =
                    (lacking(&moving.to, &moving.from), lacking(&moving.from, &moving.to));
                format!("\tAdding Replicas: {added}\tRemoving Replicas: {removed}")
            });
            print(&format!(
                "\tTopic: {name}\tPartition: {index}\tLeader: {}\tReplicas: {}\tIsr: {}{}{}",
                leader.map_or("none".to_owned(), |id| id.to_string()),
                join(replicas, ","),
                join(in_sync, ","),
                moving.unwrap_or_default(),
                eligible.get(index).map_or("\tElr: N/A\tLastKnownElr: N/A", String::as_str)
            ))?;
        }
    }
    Ok(())
}

/// The last columns of each partition; none for a cluster without eligible leader replicas.
async fn eligible_leaders(client: &Client, topic: &str) -> Result<BTreeMap<i32, String>> {
    let (mut columns, mut next) = (BTreeMap::new(), Some(0));
    while let Some(partition_index) = next {
        let request = DescribeTopicPartitionsRequest {
            topics: vec![DescribeTopicPartitionsTopicRequest { name: topic.into() }],
            cursor: Some(Cursor { topic_name: topic.into(), partition_index }),
            ..Default::default()
        };
        let reply = match client.call(&request).await {
            Err(Error::Unsupported { .. }) => break,
            reply => reply?,
        };
        let response = reply.decode()?;
        for one in response.topics.iter().flat_map(|topic| &topic.partitions) {
            let [now, last] = [&one.eligible_leader_replicas, &one.last_known_elr]
                .map(|ids| ids.as_ref().map_or("N/A".to_owned(), |ids| join(ids, ",")));
            columns.insert(one.partition_index, format!("\tElr: {now}\tLastKnownElr: {last}"));
        }
        next = response
            .next_cursor
            .map(|cursor| cursor.partition_index)
            .filter(|next| *next > partition_index);
    }
    Ok(columns)
}
