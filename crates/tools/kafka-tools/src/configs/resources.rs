//! The entities of `kafka-configs` that have settings: topics, brokers, loggers, groups and client metrics.

use std::{collections::BTreeSet, fmt};

use chronik_admin::{
    lookup::{Lookup, Unchecked},
    rights::Right,
    settings::{self, Changes, Target},
};
use chronik_cli::Failure;
use chronik_client::{Client, Connection, Error, Rejection, Topics};
use chronik_protocol::messages::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult,
    IncrementalAlterConfigsAlterableConfig, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResource, ListConfigResourcesRequest,
};
use chronik_security::acl::Operation;
use chronik_types::ErrorCode;

use crate::{
    Result,
    output::note_unchecked,
    output::{join, note, print},
};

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
// Types of resources in the protocol.
const BROKER_LOGGER: i8 = 8;
const CLIENT_METRICS: i8 = 16;
const GROUP: i8 = 32;

pub(super) enum Resource {
    Settings(Target),
    Loggers { broker: i32 },
    ClientMetrics(String),
}

/// A key of a resource.
struct Entry {
    key: String,
    /// Whether the value is set for this resource, and not inherited.
    is_own: bool,
    /// The line of `--describe`.
    line: String,
}

impl Resource {
    /// An empty name stands for `--entity-default`.
    pub fn new(entity_type: &str, name: String) -> Result<Self> {
        let id = || name.parse().map_err(|_| Failure::other("the name of a broker is its ID"));
        Ok(match entity_type {
            "brokers" if name.is_empty() => Self::Settings(Target::Cluster),
            _ if name.is_empty() => {
                return Err(Failure::other(format!(
                    "{entity_type} have no default; use --entity-name"
                )));
            }
            "brokers" => Self::Settings(Target::Broker(id()?)),
            "broker-loggers" => Self::Loggers { broker: id()? },
            "topics" => Self::Settings(Target::Topic(name)),
            "groups" => Self::Settings(Target::Group(name)),
            _ => Self::ClientMetrics(name),
        })
    }

    /// Fails for a broker that is not running. Its requests would go to another broker, which refuses them.
    pub async fn require_broker(&self, client: &Client) -> Result {
        if let Self::Settings(Target::Broker(broker)) | Self::Loggers { broker } = self
            && client.metadata(Topics::None).await?.broker(*broker).is_none()
        {
            return Err(Failure::other(format!(
                "broker {broker} is down or does not exist; see `chronik cluster health`"
            )));
        }
        Ok(())
    }

    pub async fn describe(&self, client: &Client, with_inherited: bool) -> Result {
        let entries = match self.entries(client).await {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
                return self.print_missing();
            }
            entries => entries?,
        };

        match self {
            Self::Settings(Target::Cluster) => {
                print("Default configs for brokers in the cluster are:")?
            }
            _ if with_inherited => print(&format!("All configs for {self} are:"))?,
            _ => print(&format!("Dynamic configs for {self} are:"))?,
        }
        for entry in entries.iter().filter(|entry| with_inherited || entry.is_own) {
            print(&entry.line)?;
        }

        if let Self::Loggers { broker } = self
            && entries.is_empty()
        {
            note(&without_loggers(*broker));
        }
        Ok(())
    }

    /// Whether this is a group or a subscription that the cluster does not list. Brokers describe those with any name.
    pub async fn is_unlisted(&self, client: &Client) -> bool {
        let (entity_type, name) = match self {
            Self::Settings(Target::Group(name)) => ("groups", name),
            Self::ClientMetrics(name) => ("client-metrics", name),
            _ => return false,
        };
        // The list needs more rights than the description.
        let mut unchecked = Unchecked::default();
        let right = Right::cluster(Operation::DescribeConfigs);
        let what = format!("whether the {self} exists");
        let mut listed = None;
        if right.or_note(client, &what, &mut unchecked).await {
            let names = names(client, entity_type).await;
            listed = names
                .map_or_else(Failure::into_lookup, Lookup::Known)
                .or_note(&what, &mut unchecked);
        }

        note_unchecked(&unchecked);
        listed.is_some_and(|names| !names.contains(name))
    }

    pub fn print_missing(&self) -> Result {
        let text = self.to_string();
        let (kind, name) = text.split_once(' ').unwrap_or_default();
        print(&format!("The {kind} '{name}' doesn't exist and doesn't have dynamic config."))
    }

    pub async fn alter(&self, client: &Client, changes: &Changes) -> Result {
        // Only for messages. If the keys cannot be read, the change itself succeeds or gives the reason.
        let mut unchecked = Unchecked::default();
        let before =
            Lookup::from(self.entries(client).await).or_note("the earlier keys", &mut unchecked);

        match self {
            Self::Settings(target) => {
                settings::alter(client, target, changes, false).await?;
                let added = changes.iter().filter(|(_, value)| value.is_some());
                warn_without_effect(client, target, added.map(|(key, _)| key).collect()).await;
            }
            Self::Loggers { broker } if before.as_ref().is_some_and(Vec::is_empty) => {
                return Err(Failure::other(without_loggers(*broker)));
            }
            Self::Loggers { .. } | Self::ClientMetrics(_) => {
                self.request_change(client, changes).await?
            }
        }

        note_unchecked(&unchecked);
        for (key, _) in changes.iter().filter(|(_, value)| value.is_none()) {
            let is_set = |entry: &Entry| entry.is_own && entry.key == *key;
            if before.as_ref().is_some_and(|entries| !entries.iter().any(is_set)) {
                note(&format!("{key} was not set for the {self}, so its deletion has no effect."));
            }
        }
        match self {
            Self::Settings(Target::Cluster) => {
                print("Completed updating default config for brokers in the cluster.")
            }
            _ => print(&format!("Completed updating config for {self}.")),
        }
    }

    async fn request_change(&self, client: &Client, changes: &Changes) -> Result<(), Error> {
        const SET: i8 = 0;
        const DELETE: i8 = 1;

        let DescribeConfigsResource { resource_type, resource_name, .. } = self.in_protocol();
        let configs = changes.iter().map(|(key, value)| IncrementalAlterConfigsAlterableConfig {
            name: key.as_str().into(),
            config_operation: if value.is_some() { SET } else { DELETE },
            value: value.as_deref().map(Into::into),
        });
        let resource = IncrementalAlterConfigsResource {
            resource_type,
            resource_name,
            configs: configs.collect(),
        };
        let request =
            IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };

        let reply = self.connection(client).await?.call(&request).await?;
        for result in &reply.decode()?.responses {
            Rejection::check(result.error_code, result.error_message.as_deref())
                .map_err(|rejection| rejection.about(self.to_string()))?;
        }
        Ok(())
    }

    async fn entries(&self, client: &Client) -> Result<Vec<Entry>, Error> {
        let request = DescribeConfigsRequest {
            resources: vec![self.in_protocol()],
            include_synonyms: true,
            include_documentation: false,
        };
        let reply = self.connection(client).await?.call(&request).await?;

        let mut entries = Vec::new();
        for result in reply.decode()?.results {
            Rejection::check(result.error_code, result.error_message.as_deref())
                .map_err(|rejection| rejection.about(self.to_string()))?;
            entries.extend(result.configs.iter().map(|config| Entry {
                key: config.name.to_string(),
                is_own: source_name(config.config_source) == self.own_source(),
                line: line(config),
            }));
        }

        entries.sort_by(|a, b| a.key.cmp(&b.key));
        Ok(entries)
    }

    /// A broker describes only itself.
    async fn connection(&self, client: &Client) -> Result<Connection, Error> {
        match self {
            Self::Settings(Target::Broker(broker)) | Self::Loggers { broker } => {
                client.broker(*broker).await
            }
            _ => client.any().await,
        }
    }

    fn in_protocol(&self) -> DescribeConfigsResource<'static> {
        let (resource_type, name) = match self {
            Self::Settings(target) => target.resource(),
            Self::Loggers { broker } => (BROKER_LOGGER, broker.to_string()),
            Self::ClientMetrics(name) => (CLIENT_METRICS, name.clone()),
        };
        DescribeConfigsResource {
            resource_type,
            resource_name: name.into(),
            configuration_keys: None,
        }
    }

    fn own_source(&self) -> &'static str {
        match self {
            Self::Settings(Target::Topic(_)) => "DYNAMIC_TOPIC_CONFIG",
            Self::Settings(Target::Broker(_)) => "DYNAMIC_BROKER_CONFIG",
            Self::Settings(Target::Cluster) => "DYNAMIC_DEFAULT_BROKER_CONFIG",
            Self::Settings(Target::Group(_)) => "DYNAMIC_GROUP_CONFIG",
            Self::Loggers { .. } => "DYNAMIC_BROKER_LOGGER_CONFIG",
            Self::ClientMetrics(_) => "DYNAMIC_CLIENT_METRICS_CONFIG",
        }
    }
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Settings(target) => target.fmt(f),
            Self::Loggers { broker } => write!(f, "broker-logger {broker}"),
            Self::ClientMetrics(name) => write!(f, "client-metric {name}"),
        }
    }
}

/// The names of all entities of a type.
pub(super) async fn names(client: &Client, entity_type: &str) -> Result<Vec<String>> {
    match entity_type {
        "topics" => {
            let topics = client.metadata(Topics::All).await?.topics;
            Ok(topics.iter().map(|topic| topic.name.to_string()).collect())
        }
        "brokers" => {
            let brokers = client.metadata(Topics::None).await?.brokers;
            Ok(brokers.iter().map(|broker| broker.id.to_string()).chain([String::new()]).collect())
        }
        "groups" => {
            let mut names = configured(client, GROUP).await?;
            names.extend(client.list_groups().await?.into_iter().map(|group| group.id));
            Ok(Vec::from_iter(names))
        }
        "client-metrics" => configured(client, CLIENT_METRICS).await.map(Vec::from_iter),
        _ => Err(Failure::other(format!("{entity_type} need --entity-name"))),
    }
}

async fn configured(client: &Client, resource_type: i8) -> Result<BTreeSet<String>> {
    let request = ListConfigResourcesRequest { resource_types: vec![resource_type] };
    let reply = client.call(&request).await?;
    let response = reply.decode()?;

    Rejection::check(response.error_code, None)
        .map_err(|rejection| rejection.about("list of entities"))?;
    Ok(response.config_resources.iter().map(|one| one.resource_name.to_string()).collect())
}

/// Names the keys that the broker has accepted only for compatibility.
pub(crate) async fn warn_without_effect(client: &Client, target: &Target, keys: Vec<&String>) {
    if keys.is_empty() {
        return;
    }

    // The change has succeeded, also for a user who may not read settings.
    let mut unchecked = Unchecked::default();
    let settings = settings::look_up(client, target).await;
    let settings = settings.or_note("whether the keys have an effect", &mut unchecked);
    note_unchecked(&unchecked);

    for setting in settings.iter().flatten().filter(|setting| keys.contains(&&setting.key)) {
        if let Some(reason) = setting.without_effect() {
            note(&format!("{} has no effect: {reason}.", setting.key));
        }
    }
}

fn without_loggers(broker: i32) -> String {
    format!(
        "Broker {broker} has no Java loggers. To change its log level, \
         use `--alter --broker {broker} --add-config log.level=debug`."
    )
}

fn source_name(source: i8) -> &'static str {
    usize::try_from(source).ok().and_then(|number| SOURCES.get(number)).unwrap_or(&"UNKNOWN")
}

fn line(config: &DescribeConfigsResourceResult<'_>) -> String {
    let synonyms = config.synonyms.iter().map(|synonym| {
        let value = synonym.value.as_deref().unwrap_or("null");
        format!("{}:{}={value}", source_name(synonym.source), synonym.name)
    });
    let synonyms = join(synonyms, ", ");

    let value = config.value.as_deref().unwrap_or("null");
    format!("  {}={value} sensitive={} synonyms={{{synonyms}}}", config.name, config.is_sensitive)
}
