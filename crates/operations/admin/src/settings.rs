//! Configuration of topics, brokers and groups in the cluster.

use std::{collections::BTreeMap, fmt, str::FromStr};

use chronik_client::{Client, Rejection, Topics};
use chronik_config_keys::{ConfigKey, THROTTLES, broker_key};
use chronik_protocol::messages::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult,
    IncrementalAlterConfigsAlterableConfig, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResource,
};
use chronik_security::acl::Operation;
use chronik_types::ErrorCode;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{
    Error, Result,
    lookup::{Lookup, Unchecked},
    rights::{self, Right},
};

/// An object with configuration keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// `topic/NAME`.
    Topic(String),
    /// `broker/ID`.
    Broker(i32),
    /// `cluster`: the defaults of all brokers.
    Cluster,
    /// `group/NAME`.
    Group(String),
}

impl FromStr for Target {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let broker = |id: &str| id.parse().ok().map(Self::Broker);
        let found = match text.split_once('/') {
            Some(("topic", name)) if !name.is_empty() => Some(Self::Topic(name.to_owned())),
            Some(("group", name)) if !name.is_empty() => Some(Self::Group(name.to_owned())),
            Some(("broker", id)) => broker(id),
            None if text == "cluster" => Some(Self::Cluster),
            _ => None,
        };
        found.ok_or_else(|| "use topic/NAME, broker/ID, group/NAME or cluster".to_owned())
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Topic(name) => write!(f, "topic {name}"),
            Self::Broker(id) => write!(f, "broker {id}"),
            Self::Cluster => f.write_str("cluster"),
            Self::Group(name) => write!(f, "group {name}"),
        }
    }
}

impl Target {
    /// The resource type and name in the protocol.
    #[must_use]
    pub fn resource(&self) -> (i8, String) {
        match self {
            Self::Topic(name) => (2, name.clone()),
            Self::Broker(id) => (4, id.to_string()),
            Self::Cluster => (4, String::new()),
            Self::Group(name) => (32, name.clone()),
        }
    }

    /// The right to read its configuration.
    #[must_use]
    pub fn right_to_describe(&self) -> Right<'_> {
        match self {
            Self::Topic(name) => Right::topic(Operation::DescribeConfigs, name),
            Self::Group(name) => Right::group(Operation::DescribeConfigs, name),
            Self::Broker(_) | Self::Cluster => Right::cluster(Operation::DescribeConfigs),
        }
    }
}

/// The value of a configuration key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct Setting {
    /// The key.
    pub key: String,
    /// `None` if the value is secret.
    pub value: Option<String>,
    /// The value without any configuration.
    pub default: Option<String>,
    /// `topic`, `broker`, `group`, `cluster`, `server.properties`, `default` or `other`.
    pub source: &'static str,
    /// Whether it can only be changed in the configuration file.
    pub read_only: bool,
    /// The meaning; `None` if it was not requested or the broker does not know it.
    pub documentation: Option<String>,
}

impl Setting {
    fn new(entry: &DescribeConfigsResourceResult<'_>) -> Self {
        let default = entry.synonyms.iter().find(|synonym| synonym.source == DEFAULT);
        let default = default.and_then(|synonym| synonym.value.as_deref());
        let is_default = entry.config_source == DEFAULT;
        let own = entry.value.as_deref().filter(|_| is_default);
        Self {
            key: entry.name.to_string(),
            value: entry.value.as_ref().map(ToString::to_string),
            default: default.or(own).map(str::to_owned),
            source: source(entry.config_source),
            read_only: entry.read_only,
            documentation: entry.documentation.as_ref().map(ToString::to_string),
        }
    }

    /// The reason why the key has no effect, from the documentation of a Chronik broker.
    #[must_use]
    pub fn without_effect(&self) -> Option<&str> {
        let reason = self.documentation.as_ref()?.strip_prefix("Accepted for compatibility: ")?;
        Some(reason.trim_end_matches('.'))
    }

    /// Whether the value belongs to this topic, broker or group, and not to all.
    #[must_use]
    pub fn is_own(&self) -> bool {
        matches!(self.source, "topic" | "broker" | "group")
    }
}

/// The value of a key; `None` if it is secret or missing.
#[must_use]
pub fn value<'s>(settings: &'s [Setting], key: &str) -> Option<&'s str> {
    settings.iter().find(|setting| setting.key == key)?.value.as_deref()
}

const FILE: i8 = 4;
const DEFAULT: i8 = 5;

/// The origin of a value, from Kafka's `ConfigSource`.
fn source(source: i8) -> &'static str {
    match source {
        1 => "topic",
        2 => "broker",
        3 => "cluster",
        FILE => "server.properties",
        DEFAULT => "default",
        8 => "group",
        _ => "other",
    }
}

/// The first version of DescribeConfigs with the documentation of keys.
const WITH_DOCUMENTATION: i16 = 3;

/// Requests the configuration of several objects. `keys` selects some keys.
///
/// # Errors
/// See [`chronik_client::Error`]. The results can contain further errors.
pub async fn describe(
    client: &Client,
    targets: &[Target],
    keys: Option<&[&str]>,
) -> Result<Vec<Result<Vec<Setting>, Rejection>>> {
    let resources = targets.iter().map(|target| {
        let (resource_type, name) = target.resource();
        DescribeConfigsResource {
            resource_type,
            resource_name: name.into(),
            configuration_keys: keys.map(|keys| keys.iter().map(|key| (*key).into()).collect()),
        }
    });
    let version = client.any().await?.version::<DescribeConfigsRequest<'_>>(i16::MAX);
    let request = DescribeConfigsRequest {
        resources: resources.collect(),
        include_synonyms: true,
        include_documentation: keys.is_none()
            && targets.len() == 1
            && version >= Some(WITH_DOCUMENTATION),
    };
    // A broker describes only itself.
    let reply = match targets {
        [Target::Broker(id)] => client.broker(*id).await?.call(&request).await?,
        _ => client.call(&request).await?,
    };
    let response = reply.decode()?;
    let mut described = Vec::with_capacity(targets.len());
    for target in targets {
        let (resource_type, name) = target.resource();
        let found = response
            .results
            .iter()
            .find(|result| result.resource_type == resource_type && result.resource_name == name);
        let Some(found) = found else {
            return Err(Rejection::from(ErrorCode::UnknownServerError).about(target.to_string()));
        };
        let check = Rejection::check(found.error_code, found.error_message.as_deref());
        described.push(check.map(|()| {
            let mut settings: Vec<_> = found.configs.iter().map(Setting::new).collect();
            if matches!(target, Target::Broker(_)) && keys.is_none() {
                settings.extend(unset_throttles(&settings));
            }
            settings.sort_by(|a, b| a.key.cmp(&b.key));
            settings
        }));
    }
    Ok(described)
}

/// The value of a key in the file of a broker, also if another value is in force.
pub(crate) async fn stated_in_file(client: &Client, id: i32, key: &str) -> Result<Option<String>> {
    let target = Target::Broker(id);
    let (resource_type, name) = target.resource();
    let resource = DescribeConfigsResource {
        resource_type,
        resource_name: name.into(),
        configuration_keys: Some(vec![key.into()]),
    };
    let request = DescribeConfigsRequest {
        resources: vec![resource],
        include_synonyms: true,
        include_documentation: false,
    };
    let reply = client.broker(id).await?.call(&request).await?;
    let response = reply.decode()?;

    for result in &response.results {
        Rejection::check(result.error_code, result.error_message.as_deref())
            .map_err(|rejection| rejection.about(target.to_string()))?;
    }
    let entries = response.results.iter().flat_map(|result| &result.configs);
    let mut synonyms = entries.flat_map(|entry| &entry.synonyms);
    let stated = synonyms.find(|synonym| synonym.source == FILE);
    Ok(stated.and_then(|synonym| synonym.value.as_deref()).map(str::to_owned))
}

/// The defaults of the throttles that a broker has not listed.
fn unset_throttles(listed: &[Setting]) -> Vec<Setting> {
    let unset =
        THROTTLES.into_iter().filter(|name| listed.iter().all(|setting| setting.key != *name));
    let with_default = |key: &ConfigKey| Setting {
        key: key.name.to_owned(),
        value: key.default.map(str::to_owned),
        default: key.default.map(str::to_owned),
        source: source(DEFAULT),
        read_only: false,
        documentation: Some(key.doc.to_owned()),
    };
    unset.filter_map(broker_key).map(with_default).collect()
}

/// Requests the configuration of one object, with documentation.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn describe_one(client: &Client, target: &Target) -> Result<Vec<Setting>> {
    let described = describe(client, std::slice::from_ref(target), None).await?;
    let described = described.into_iter().next().unwrap_or_else(|| Ok(Vec::new()));
    described.map_err(|rejection| rejection.about(target.to_string()))
}

/// The same as a lookup.
pub async fn look_up(client: &Client, target: &Target) -> Lookup<Vec<Setting>> {
    target.right_to_describe().look_up(client, describe_one(client, target)).await
}

/// Looks up the configuration of the first broker, which stands for all. `keys` selects some keys.
pub async fn of_any_broker(client: &Client, keys: Option<&[&str]>) -> Lookup<Vec<Setting>> {
    let request = async {
        let metadata = client.metadata(Topics::None).await?;
        let missing = || Rejection::from(ErrorCode::BrokerNotAvailable).about("settings");
        let target = Target::Broker(metadata.brokers.first().ok_or_else(missing)?.id);

        let described = describe(client, std::slice::from_ref(&target), keys).await?.pop();
        described.ok_or_else(missing)?.map_err(|rejection| rejection.about(target.to_string()))
    };
    Target::Cluster.right_to_describe().look_up(client, request).await
}

/// The topics of one request about many.
const TOPICS_PER_REQUEST: usize = 200;

/// Keys with their new values; `None` restores the default.
pub type Changes = Vec<(String, Option<String>)>;

/// Requests `keys` of many topics, or all keys. Deleted topics are left out. So are those that the user cannot describe, and
/// all if the cluster has no API for settings; then `what` is added to `unchecked`.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn of_topics(
    client: &Client,
    names: &[&str],
    keys: Option<&[&str]>,
    what: &str,
    unchecked: &mut Unchecked,
) -> Result<BTreeMap<String, Vec<Setting>>> {
    let mut targets = Vec::with_capacity(names.len());
    for name in names {
        targets.push(Target::Topic((*name).to_owned()));
    }
    rights::retain_permitted(client, &mut targets, Target::right_to_describe, what, unchecked)
        .await?;

    let mut found = BTreeMap::new();
    for targets in targets.chunks(TOPICS_PER_REQUEST) {
        let described = match describe(client, targets, keys).await {
            Err(error @ Error::Unsupported { .. }) => {
                Lookup::<()>::from(Err(error)).or_note(what, unchecked);
                break;
            }
            described => described?,
        };

        for (target, result) in targets.iter().zip(described) {
            if result.as_ref().is_err_and(|it| it.code == ErrorCode::UnknownTopicOrPartition) {
                continue;
            }
            let result = result.map_err(|rejection| rejection.about(target.to_string()));
            let (_, name) = target.resource();
            found.extend(Lookup::from(result).or_note(what, unchecked).map(|all| (name, all)));
        }
    }
    Ok(found)
}

/// Changes keys of many topics.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn alter_topics(client: &Client, topics: &[(String, Changes)]) -> Result<()> {
    for topics in topics.chunks(TOPICS_PER_REQUEST) {
        let mut resources = Vec::new();
        for (name, changes) in topics {
            resources.push(altered_resource(&Target::Topic(name.clone()), changes));
        }
        let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
        for result in &client.call_controller(&request).await?.decode()?.responses {
            Rejection::check(result.error_code, result.error_message.as_deref())
                .map_err(|rejection| rejection.about(format!("topic {}", result.resource_name)))?;
        }
    }
    Ok(())
}

fn altered_resource<'c>(
    target: &Target,
    changes: &'c [(String, Option<String>)],
) -> IncrementalAlterConfigsResource<'c> {
    const SET: i8 = 0;
    const DELETE: i8 = 1;
    let (resource_type, resource_name) = target.resource();
    let configs = changes.iter().map(|(key, value)| IncrementalAlterConfigsAlterableConfig {
        name: key.as_str().into(),
        config_operation: if value.is_some() { SET } else { DELETE },
        value: value.as_deref().map(Into::into),
    });
    IncrementalAlterConfigsResource {
        resource_type,
        resource_name: resource_name.into(),
        configs: configs.collect(),
    }
}

/// Changes keys; `None` restores the default.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn alter(
    client: &Client,
    target: &Target,
    changes: &[(String, Option<String>)],
    is_dry_run: bool,
) -> Result<()> {
    let resource = altered_resource(target, changes);
    let request =
        IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: is_dry_run };
    let reply = match target {
        Target::Broker(id) => client.broker(*id).await?.call(&request).await?,
        _ => client.call_controller(&request).await?,
    };
    for result in &reply.decode()?.responses {
        Rejection::check(result.error_code, result.error_message.as_deref())
            .map_err(|rejection| rejection.about(target.to_string()))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn targets_are_parsed() {
        for (text, expected) in [
            ("topic/a/b", Target::Topic("a/b".to_owned())),
            ("broker/1", Target::Broker(1)),
            ("cluster", Target::Cluster),
        ] {
            assert_eq!(text.parse(), Ok(expected));
        }
        for text in ["orders", "topic/", "broker/x", "clusters"] {
            assert!(text.parse::<Target>().is_err(), "{text}");
        }
    }
}
