//! `chronik topic create`.

use chronik_admin::topics::{NewTopic, create_topics};
use chronik_client::{Client, Rejection, Topics};
use chronik_types::ErrorCode;
use clap::Args;
use serde::Serialize;

use crate::{
    context::Context,
    failure::{Failure, Result},
    output::warn,
    settings::parse_setting,
    units::plural,
};

/// Arguments of `topic create`.
#[derive(Args, Debug)]
pub struct CreateArgs {
    /// Names of the topics
    #[arg(required = true, value_name = "NAME")]
    names: Vec<String>,
    /// Number of partitions [default: num.partitions of the cluster]
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// Number of replicas [default: default.replication.factor of the cluster]
    #[arg(short, long, alias = "replication-factor", value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    replicas: Option<i16>,
    /// Set a configuration key, such as retention.ms=7d; can be repeated
    #[arg(short, long = "config", alias = "topic-config", value_name = "KEY=VALUE", value_parser = parse_setting)]
    configs: Vec<(String, String)>,
    /// Succeed if a topic exists already
    #[arg(long, alias = "if-not-exists")]
    if_missing: bool,
    /// Check the request without creating topics
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

#[derive(Debug, Serialize)]
struct Created {
    topic: String,
    /// `created`, `exists` or `failed`; with `--dry-run`, `valid` instead of `created`.
    result: &'static str,
    partitions: Option<i32>,
    replicas: Option<i16>,
    error: Option<String>,
}

pub(super) async fn run(context: &Context, args: &CreateArgs) -> Result<()> {
    if !args.dry_run {
        let effect = format!("Create {}.", args.names.join(", "));
        context.confirm_change(&effect, args.yes)?;
    }
    let client = context.client().await?;
    let topic = |name: &String| NewTopic {
        name: name.clone(),
        partitions: args.partitions,
        replicas: args.replicas,
        configs: args.configs.clone(),
    };
    let topics: Vec<NewTopic> = args.names.iter().map(topic).collect();
    let results = create_topics(&client, &topics, args.dry_run).await?;
    let mut created = Vec::new();
    let mut failures = Vec::new();
    for (name, result) in args.names.iter().zip(results) {
        let exists = |rejection: &Rejection| rejection.code == ErrorCode::TopicAlreadyExists;
        let (shape, result, error) = match result {
            Ok(shape) => (shape, if args.dry_run { "valid" } else { "created" }, None),
            Err(rejection) if args.if_missing && exists(&rejection) => (None, "exists", None),
            Err(rejection) => {
                let text = rejection.to_string();
                failures.push(Failure::from(rejection.about(format!("topic {name}"))));
                (None, "failed", Some(text))
            }
        };
        let (partitions, replicas) = shape.unzip();
        created.push(Created { topic: name.clone(), result, partitions, replicas, error });
    }
    context.output.object(&created, || created.iter().filter_map(line).collect())?;
    warn(single_replica_warning(&client, &created).await.as_slice());
    Failure::summary(failures, created.len())
}

/// The default of a cluster is one replica, as in Kafka, whatever its size is.
async fn single_replica_warning(client: &Client, created: &[Created]) -> Option<String> {
    /// The number that survives the stop of a node with two in-sync replicas.
    const USUAL_REPLICAS: usize = 3;

    let single: Vec<&str> = created
        .iter()
        .filter(|one| one.replicas == Some(1))
        .map(|one| one.topic.as_str())
        .collect();
    let first = single.first()?;
    let nodes = client.metadata(Topics::None).await.ok()?.brokers.len();
    (nodes > 1).then(|| {
        let replicas = nodes.min(USUAL_REPLICAS);
        format!(
            "with one replica, a stopped node makes partitions of {} unavailable, and a failed disk loses their \
             records. `chronik topic alter {first} --replicas {replicas}` adds replicas.",
            single.join(", ")
        )
    })
}

fn line(created: &Created) -> Option<String> {
    let Created { topic, result, .. } = created;
    let shape = created.partitions.zip(created.replicas).map(|(partitions, replicas)| {
        let partitions = plural(usize::try_from(partitions).unwrap_or(0), "partition");
        let replicas = plural(usize::try_from(replicas).unwrap_or(0), "replica");
        format!(" with {partitions} and {replicas}")
    });
    let shape = shape.unwrap_or_default();
    match *result {
        "created" => Some(format!("Created {topic}{shape}.\n")),
        "valid" => Some(format!("Would create {topic}{shape}.\n")),
        "exists" => Some(format!("{topic} exists already.\n")),
        _ => None,
    }
}
