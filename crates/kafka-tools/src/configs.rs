//! `kafka-configs`.

mod clients;

use chronik_admin::settings::{self, Target};
use chronik_cli::Failure;
use chronik_client::{Client, Rejection, Topics};
use chronik_protocol::messages::{DescribeConfigsRequest, DescribeConfigsResource};
use chronik_types::ErrorCode;
use clap::{ArgGroup, Parser};

use crate::{Result, connection::ClusterArgs, join, print, properties::parse_pair};

/// The names of Kafka's `ConfigSource`, by number.
const SOURCES: [&str; 9] = [
    "UNKNOWN",
    "DYNAMIC_TOPIC_CONFIG",
    "DYNAMIC_BROKER_CONFIG",
    "DYNAMIC_DEFAULT_BROKER_CONFIG",
    "STATIC_BROKER_CONFIG",
    "DEFAULT_CONFIG",
    "DYNAMIC_BROKER_LOGGER_CONFIG",
    "DYNAMIC_CLIENT_METRICS_CONFIG",
    "DYNAMIC_GROUP_CONFIG",
];

/// Show and change the settings of topics, brokers and groups, and quotas and passwords.
///
/// Also --entity-default, and the short forms --topic, --broker, --group, --user, --client, --ip and --broker-defaults.
#[derive(Parser)]
#[command(group(ArgGroup::new("action").required(true)), group(ArgGroup::new("change").multiple(true)))]
pub(crate) struct Args {
    #[command(flatten)]
    cluster: ClusterArgs,
    #[arg(long, group = "action", conflicts_with = "change")]
    describe: bool,
    #[arg(long, group = "action", requires_all = ["change", "entity_name"])]
    alter: bool,
    /// Also show the keys that are not changed
    #[arg(long, conflicts_with = "alter")]
    all: bool,
    #[arg(long, required = true, value_parser = ["topics", "brokers", "groups", "users", "clients", "ips"])]
    entity_type: Vec<String>,
    #[arg(long)]
    entity_name: Vec<String>,
    /// KEY=VALUE,KEY=[VALUE,VALUE]
    #[arg(long, group = "change")]
    add_config: Option<String>,
    #[arg(long, group = "change", value_delimiter = ',')]
    delete_config: Vec<String>,
}

/// Writes each entity as a type and a name, which is empty for the default. Their order pairs them.
pub(crate) fn expand_entities(words: Vec<String>) -> Vec<String> {
    let expand = |word: String| {
        let (flag, value) = word.split_at(word.find('=').unwrap_or(word.len()));
        let name = flag.strip_prefix("--").unwrap_or_default();
        let kind = name.trim_end_matches("-defaults");
        match kind {
            "entity-default" => vec!["--entity-name=".to_owned()],
            "topic" | "broker" | "group" | "user" | "client" | "ip" => {
                let value = if kind == name { value } else { "=" };
                vec![format!("--entity-type={kind}s"), format!("--entity-name{value}")]
            }
            _ => vec![word],
        }
    };
    words.into_iter().flat_map(expand).collect()
}

impl Args {
    /// The keys with their new values; `None` for a deleted one.
    fn changes(&self) -> Result<settings::Changes> {
        let mut is_in_list = false;
        let is_separator = |c| {
            is_in_list = c == '[' || (is_in_list && c != ']');
            c == ',' && !is_in_list
        };
        let mut changes =
            Vec::from_iter(self.delete_config.iter().map(|key| (key.trim().to_owned(), None)));
        for text in self.add_config.as_deref().unwrap_or_default().split_terminator(is_separator) {
            let (key, value) = parse_pair(text)
                .map_err(|reason| Failure::other(format!("--add-config: {reason}")))?;
            let list = value.trim().strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
            changes.push((key, Some(list.unwrap_or(&value).trim().to_owned())));
        }
        Ok(changes)
    }
}

pub(crate) async fn run(args: Args) -> Result {
    let (changes, client) = (args.changes()?, args.cluster.connect().await?);
    let types: Vec<&str> = args.entity_type.iter().map(String::as_str).collect();
    let targets = match (&types[..], &args.entity_name[..]) {
        (["topics"], [name]) if !name.is_empty() => vec![Target::Topic(name.clone())],
        (["groups"], [name]) if !name.is_empty() => vec![Target::Group(name.clone())],
        (["brokers"], [name]) if name.is_empty() => vec![Target::Cluster],
        (["brokers"], [id]) => vec![Target::Broker(
            id.parse().map_err(|_| Failure::other("the name of a broker is its ID"))?,
        )],
        (["topics"], []) => {
            let topics = client.metadata(Topics::All).await?.topics;
            topics.iter().map(|topic| Target::Topic(topic.name.to_string())).collect()
        }
        (["brokers"], []) => {
            let brokers = client.metadata(Topics::None).await?.brokers;
            brokers
                .iter()
                .map(|broker| Target::Broker(broker.id))
                .chain([Target::Cluster])
                .collect()
        }
        (["users" | "clients" | "ips"] | ["users", "clients"] | ["clients", "users"], names) => {
            return clients::run(&client, &types, names, args.alter.then_some(changes)).await;
        }
        _ => {
            return Err(Failure::other(
                "name one entity, or a user with a client; see `chronik config --help`",
            ));
        }
    };
    for target in &targets {
        if args.describe {
            describe(&client, target, args.all).await?;
            continue;
        }
        settings::alter(&client, target, &changes, false).await?;
        match target {
            Target::Cluster => {
                print("Completed updating default config for brokers in the cluster.")?
            }
            _ => print(&format!("Completed updating config for {target}."))?,
        }
    }
    Ok(())
}

async fn describe(client: &Client, target: &Target, all: bool) -> Result {
    let (resource_type, name) = target.resource();
    let resource = DescribeConfigsResource {
        resource_type,
        resource_name: name.as_str().into(),
        configuration_keys: None,
    };
    let request = DescribeConfigsRequest {
        resources: vec![resource],
        include_synonyms: true,
        include_documentation: false,
    };
    let (connection, own_source) = match target {
        Target::Topic(_) => (client.any().await?, 1),
        Target::Broker(id) => (client.broker(*id).await?, 2),
        Target::Cluster => (client.any().await?, 3),
        Target::Group(_) => (client.any().await?, 8),
    };
    let reply = connection.call(&request).await?;
    for mut result in reply.decode()?.results {
        match Rejection::check(result.error_code, result.error_message.as_deref()) {
            Err(rejection) if rejection.code == ErrorCode::UnknownTopicOrPartition => {
                return print(&format!(
                    "The topic '{name}' doesn't exist and doesn't have dynamic config."
                ));
            }
            checked => checked.map_err(|rejection| rejection.about(target.to_string()))?,
        }
        match target {
            Target::Cluster => print("Default configs for brokers in the cluster are:")?,
            _ => print(&format!(
                "{} configs for {target} are:",
                if all { "All" } else { "Dynamic" }
            ))?,
        }
        result.configs.sort_by(|a, b| a.name.cmp(&b.name));
        for one in result.configs.iter().filter(|one| all || one.config_source == own_source) {
            let synonyms = one.synonyms.iter().map(|synonym| {
                let source =
                    usize::try_from(synonym.source).ok().and_then(|number| SOURCES.get(number));
                format!(
                    "{}:{}={}",
                    source.unwrap_or(&"UNKNOWN"),
                    synonym.name,
                    synonym.value.as_deref().unwrap_or("null")
                )
            });
            let (value, synonyms) = (one.value.as_deref().unwrap_or("null"), join(synonyms, ", "));
            print(&format!(
                "  {}={value} sensitive={} synonyms={{{synonyms}}}",
                one.name, one.is_sensitive
            ))?;
        }
    }
    Ok(())
}
