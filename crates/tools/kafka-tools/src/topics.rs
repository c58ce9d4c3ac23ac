//! `kafka-topics`.

mod description;

use chronik_admin::{losses, settings::Target, topics};
use chronik_cli::Failure;
use chronik_client::{Client, Rejection, Topic, Topics};
use chronik_protocol::messages::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreatePartitionsAssignment,
    CreatePartitionsRequest, CreatePartitionsTopic, CreateTopicsRequest,
};
use chronik_types::{ErrorCode, Uuid};
use clap::{ArgGroup, Parser};

use self::description::DescribeArgs;
use crate::{
    Result,
    configs::warn_without_effect,
    connection::ClusterArgs,
    output::{fail, fail_if_any, note, print},
    properties::{Property, parse_pair},
    subscription::whole_names,
};

/// Selects the default of the cluster, or the number in the assignment.
const UNSPECIFIED: i16 = -1;
const ERROR: &str = "Error while executing topic command :";
const COLLISION: &str = "WARNING: Due to limitations in metric names, topics with a period ('.') \
                         or underscore ('_') could collide. To avoid issues it is best to use \
                         either, but not both.";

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
    /// With --describe, in place of --topic
    #[arg(long, allow_hyphen_values = true, conflicts_with_all = ["create", "alter", "delete", "list"])]
    topic_id: Option<Uuid>,

    /// The brokers of each partition: 1:2,2:3 is two partitions with two replicas
    #[arg(long, value_parser = parse_assignment, conflicts_with_all = ["replication_factor", "delete", "list", "describe"])]
    replica_assignment: Option<Assignment>,
    #[arg(long, conflicts_with_all = ["delete", "list", "describe"], allow_negative_numbers = true)]
    partitions: Option<i32>,
    #[arg(long, conflicts_with_all = ["alter", "delete", "list", "describe"], allow_negative_numbers = true)]
    replication_factor: Option<i16>,
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_pair, conflicts_with_all = ["alter", "delete", "list", "describe"])]
    config: Vec<Property>,
    #[arg(long, conflicts_with_all = ["alter", "delete", "list", "describe"])]
    if_not_exists: bool,
    #[arg(long, conflicts_with_all = ["create", "list"])]
    if_exists: bool,
    #[arg(long, conflicts_with_all = ["create", "alter", "delete"])]
    exclude_internal: bool,

    #[command(flatten)]
    description: DescribeArgs,
}

/// The brokers of each partition, from partition 0 on.
#[derive(Clone)]
struct Assignment(Vec<Vec<i32>>);

fn parse_assignment(text: &str) -> Result<Assignment, &'static str> {
    let brokers = |partition: &str| partition.split(':').map(|id| id.trim().parse().ok()).collect();
    let partitions: Option<_> = text.split(',').map(brokers).collect();
    partitions.map(Assignment).ok_or("write the IDs of brokers, such as 1:2,2:3")
}

pub(crate) async fn run(args: Args) -> Result {
    let client = args.cluster.connect().await?;
    if args.create {
        return create(&client, &args).await;
    }

    let found = select(&client, &args).await?;
    let names = Vec::from_iter(found.iter().map(|topic| topic.name.to_string()));
    if args.list {
        return print(&names.join("\n"));
    }
    if found.is_empty() {
        return report_missing(&args);
    }
    if args.describe {
        return args.description.run(&client, &found).await;
    }

    // Neither change can be undone, and a name such as `a.b` also selects `a-b`.
    if names != args.topic.as_slice() {
        note(&format!("--topic is a regular expression, and selects: {}", names.join(", ")));
    }
    if let Some(count) = args.partitions {
        return add_partitions(&client, &found, count, args.replica_assignment.as_ref()).await;
    }

    note(&format!("Deleting:\n{}", losses::of_topics(&client, &found).await));
    let results = topics::delete_topics(&client, &names).await?;
    fail_if_any(results.into_iter().filter_map(|(_, result)| result.err()))
}

async fn select(client: &Client, args: &Args) -> Result<Vec<Topic>> {
    let mut topics = client.metadata(Topics::All).await?.topics;
    topics.retain(|topic| !(args.exclude_internal && topic.is_internal));

    if let Some(id) = args.topic_id {
        if args.topic.is_some() {
            note("--topic has no effect with --topic-id.");
        }
        topics.retain(|topic| topic.id == id);
    } else if let Some(text) = &args.topic {
        // In this tool, a comma also separates alternatives.
        let text = text.trim().trim_matches(['"', '\'']).replace(',', "|").replace(' ', "");
        let names =
            whole_names(&text).map_err(|error| Failure::other(format!("--topic: {error}")))?;
        topics.retain(|topic| names.is_match(&topic.name));
    }
    Ok(topics)
}

fn report_missing(args: &Args) -> Result {
    let by_id = args.topic_id.map(|id| format!("TopicId '{id}'"));
    let by_name = args.topic.as_ref().map(|name| format!("Topic '{name}'"));
    match by_id.or(by_name) {
        Some(topic) if !args.if_exists => {
            fail(&format!("{ERROR} {topic} does not exist as expected"))
        }
        _ => Ok(()),
    }
}

async fn create(client: &Client, args: &Args) -> Result {
    let name = args.topic.as_deref().unwrap_or_default();
    if args.replica_assignment.is_some() && args.partitions.is_some() {
        return Err(Failure::other(
            "--replica-assignment sets the partitions; remove --partitions",
        ));
    }
    if name.contains(['.', '_']) {
        print(COLLISION)?;
    }

    let brokers = args.replica_assignment.iter().flat_map(|assignment| assignment.0.clone());
    let assignments = (0..).zip(brokers).map(|(partition_index, broker_ids)| {
        CreatableReplicaAssignment { partition_index, broker_ids }
    });
    let configs = args.config.iter().map(|(key, value)| CreatableTopicConfig {
        name: key.as_str().into(),
        value: Some(value.trim().into()),
    });
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: args.partitions.unwrap_or(UNSPECIFIED.into()),
        replication_factor: args.replication_factor.unwrap_or(UNSPECIFIED),
        assignments: assignments.collect(),
        configs: configs.collect(),
    };

    let request = CreateTopicsRequest {
        topics: vec![topic],
        timeout_ms: client.timeout_ms(),
        validate_only: false,
    };
    let reply = client.call_controller(&request).await?;
    let result = match reply.decode()?.topics.first() {
        Some(result) => Rejection::check(result.error_code, result.error_message.as_deref()),
        None => Err(ErrorCode::UnknownServerError.into()),
    };

    match result {
        Ok(()) => {
            let keys = args.config.iter().map(|(key, _)| key).collect();
            warn_without_effect(client, &Target::Topic(name.to_owned()), keys).await;
            print(&format!("Created topic {name}."))
        }
        Err(rejection) if rejection.code != ErrorCode::TopicAlreadyExists => {
            Err(rejection.about(format!("topic {name}")).into())
        }
        Err(_) if args.if_not_exists => Ok(()),
        Err(_) => fail(&format!("{ERROR} Topic '{name}' already exists.")),
    }
}

/// As in Kafka, a topic that is refused does not keep the others from growing.
async fn add_partitions(
    client: &Client,
    topics: &[Topic],
    count: i32,
    assignment: Option<&Assignment>,
) -> Result {
    let topics = topics.iter().map(|topic| CreatePartitionsTopic {
        name: (&*topic.name).into(),
        count,
        assignments: assignment.map(|assignment| assignment.of_added_partitions(topic)),
    });
    let request = CreatePartitionsRequest {
        topics: topics.collect(),
        timeout_ms: client.timeout_ms(),
        validate_only: false,
    };

    let reply = client.call_controller(&request).await?;
    fail_if_any(reply.decode()?.results.iter().filter_map(|result| {
        let rejection =
            Rejection::check(result.error_code, result.error_message.as_deref()).err()?;
        Some(rejection.about(format!("topic {}", result.name)))
    }))
}

impl Assignment {
    fn of_added_partitions(&self, topic: &Topic) -> Vec<CreatePartitionsAssignment> {
        if topic.partitions.iter().zip(&self.0).any(|(old, brokers)| old.replicas != *brokers) {
            note(&format!(
                "--replica-assignment does not move the existing partitions of {}.",
                topic.name
            ));
        }

        let added = self.0.iter().skip(topic.partitions.len()).cloned();
        added.map(|broker_ids| CreatePartitionsAssignment { broker_ids }).collect()
    }
}
