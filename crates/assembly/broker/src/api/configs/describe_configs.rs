//! DescribeConfigs: effective values with their sources and synonyms.

use std::collections::BTreeMap;
use std::sync::Arc;

use chronik_config_keys as keys;
use chronik_config_keys::{ConfigMap, ConfigSource, Effective, Layers};
use chronik_core::error::RequestError;
use chronik_metadata::{ConfigResource, MetadataImage};
use chronik_protocol::messages::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult,
    DescribeConfigsResponse, DescribeConfigsResult, DescribeConfigsSynonym,
};
use chronik_types::{BrokerId, ErrorCode};

use crate::Broker;
use crate::api::configs::replica_defaults::ReplicaDefaults;
use crate::api::topics::topic_view::TopicView;
use crate::request::context::RequestContext;

/// Kafka's resource types.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const BROKER_LOGGER: i8 = 8;
const CLIENT_METRICS: i8 = 16;
const GROUP: i8 = 32;

/// Handles DescribeConfigs.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: DescribeConfigsRequest<'_>,
) -> DescribeConfigsResponse<'static> {
    let broker = &ctx.broker;
    let image = TopicView::of(broker).topics().clone();
    let details = Details {
        synonyms: request.include_synonyms,
        documentation: request.include_documentation,
    };
    let results = request
        .resources
        .into_iter()
        .map(|resource| {
            let described = describe(broker, &image, &resource, details);
            result(resource, described)
        })
        .collect();
    DescribeConfigsResponse { results, ..Default::default() }
}

/// Optional parts of each entry.
#[derive(Clone, Copy)]
struct Details {
    synonyms: bool,
    documentation: bool,
}

type Described = Result<Vec<DescribeConfigsResourceResult<'static>>, RequestError>;

fn result(
    resource: DescribeConfigsResource<'_>,
    described: Described,
) -> DescribeConfigsResult<'static> {
    let (code, message, configs) = match described {
        Ok(configs) => (ErrorCode::None, None, configs),
        Err(error) => (error.code, error.message, Vec::new()),
    };
    // If there is no error, Kafka sends an empty message instead of null.
    let message = Some(message.unwrap_or_default());
    DescribeConfigsResult {
        error_code: code.code(),
        error_message: message,
        resource_type: resource.resource_type,
        resource_name: resource.resource_name.into_owned().into(),
        configs,
    }
}

fn describe(
    broker: &Broker,
    image: &MetadataImage,
    resource: &DescribeConfigsResource<'_>,
    details: Details,
) -> Described {
    let name = &*resource.resource_name;
    let requested = |key: &str| match &resource.configuration_keys {
        Some(keys) if !keys.is_empty() => keys.iter().any(|k| k == key),
        _ => true,
    };
    let broker_layers = BrokerLayers::of(broker, image);
    match resource.resource_type {
        TOPIC => {
            let topic = image.topic_named(name).ok_or_else(|| unknown_topic(name))?;
            let layers = broker_layers.layers(&topic.configs);
            let keys = keys::topic_keys().filter(|key| requested(key.name));
            let defaults = ReplicaDefaults::of_topic(broker, image, topic);
            let values = keys.map(|key| defaults.resolve(layers.topic_value(key)));
            Ok(values.map(|value| entry(&value, false, details)).collect())
        }
        BROKER if name.is_empty() => {
            // The cluster-wide defaults: only keys that are set dynamically.
            let set = keys::broker_keys()
                .filter(|key| broker_layers.dynamic_default.contains_key(key.name));
            let empty = ConfigMap::new();
            let layers = Layers {
                topic: &empty,
                dynamic_broker: &empty,
                dynamic_default: &broker_layers.dynamic_default,
                static_broker: &empty,
            };
            let set = set.filter(|key| requested(key.name));
            let described = |key| {
                let mut effective = layers.broker_value(key);
                effective.synonyms.retain(|s| s.source == ConfigSource::DynamicDefault);
                entry(&effective, false, details)
            };
            Ok(set.map(described).collect())
        }
        BROKER => {
            this_broker(broker, name)?;
            let empty = ConfigMap::new();
            let layers = broker_layers.layers(&empty);
            let keys = keys::broker_keys().filter(|key| requested(key.name));
            let defaults = ReplicaDefaults::of_broker(broker, image);
            let values = keys.map(|key| defaults.resolve(layers.broker_value(key)));
            let values = values.filter(|value| !is_unset_throttle(value));
            let entries = values.map(|value| entry(&value, !value.key.scope.is_dynamic(), details));
            let of_listeners = broker_layers.listener_entries(details);
            Ok(entries.chain(of_listeners.filter(|entry| requested(&entry.name))).collect())
        }
        BROKER_LOGGER => {
            this_broker(broker, name)?;
            Ok(Vec::new())
        }
        GROUP if name.is_empty() => {
            let message = "Group name must not be empty".to_owned();
            Err(RequestError::with_message(ErrorCode::InvalidRequest, message))
        }
        GROUP => {
            let configs = image.configs(&ConfigResource::Group(name.to_owned()));
            let layers = broker_layers.layers(&configs);
            let keys = keys::group_keys().filter(|key| requested(key.name));
            Ok(keys.map(|key| entry(&layers.group_value(key), false, details)).collect())
        }
        CLIENT_METRICS => Ok(Vec::new()),
        other => Err(RequestError::with_message(
            ErrorCode::InvalidRequest,
            format!("Unsupported resource type: {other}"),
        )),
    }
}

/// Kafka lists a throttle only while it is set. After its deletion, Cruise Control waits until it has vanished.
fn is_unset_throttle(value: &Effective<'_>) -> bool {
    value.source == ConfigSource::Default && keys::THROTTLES.contains(&value.key.name)
}

fn unknown_topic(name: &str) -> RequestError {
    match chronik_controller::validate_topic_name(name) {
        Ok(()) => ErrorCode::UnknownTopicOrPartition.into(),
        Err(error) => {
            RequestError::with_message(ErrorCode::InvalidTopicException, error.to_string())
        }
    }
}

/// Rejects other brokers: a broker describes only its own configuration.
fn this_broker(broker: &Broker, name: &str) -> Result<(), RequestError> {
    let BrokerId(own) = broker.options.node_id;
    match name.parse::<i32>() {
        Ok(id) if id == own => Ok(()),
        Ok(id) => Err(RequestError::with_message(
            ErrorCode::InvalidRequest,
            format!("Unexpected broker id, expected {own} or empty string, but received {id}"),
        )),
        Err(_) => Err(RequestError::with_message(
            ErrorCode::InvalidRequest,
            format!("Broker id must be an integer, but it is: {name}"),
        )),
    }
}

/// The configuration layers of this broker: dynamic layers from the metadata image, and the static layer.
struct BrokerLayers {
    dynamic_broker: Arc<ConfigMap>,
    dynamic_default: Arc<ConfigMap>,
    static_broker: Arc<ConfigMap>,
}

impl BrokerLayers {
    fn of(broker: &Broker, image: &MetadataImage) -> Self {
        Self {
            dynamic_broker: image.configs(&ConfigResource::Broker(broker.options.node_id)),
            dynamic_default: image.configs(&ConfigResource::DefaultBroker),
            static_broker: Arc::clone(&broker.options.static_configs),
        }
    }

    /// The keys that are set with the prefix of a listener, which the table of keys does not list.
    fn listener_entries(
        &self,
        details: Details,
    ) -> impl Iterator<Item = DescribeConfigsResourceResult<'static>> {
        let by_precedence = [
            (&self.dynamic_broker, ConfigSource::DynamicBroker),
            (&self.dynamic_default, ConfigSource::DynamicDefault),
            (&self.static_broker, ConfigSource::StaticBroker),
        ];
        let mut by_name: BTreeMap<&str, Vec<(&str, ConfigSource)>> = BTreeMap::new();
        for (layer, source) in by_precedence {
            for (name, value) in layer.iter().filter(|(name, _)| keys::listener_key(name).is_some())
            {
                by_name.entry(name).or_default().push((value, source));
            }
        }
        by_name.into_iter().filter_map(move |(name, values)| listener_entry(name, &values, details))
    }

    fn layers<'s>(&'s self, topic: &'s ConfigMap) -> Layers<'s> {
        Layers {
            topic,
            dynamic_broker: &self.dynamic_broker,
            dynamic_default: &self.dynamic_default,
            static_broker: &self.static_broker,
        }
    }
}

fn entry(
    effective: &Effective<'_>,
    read_only: bool,
    details: Details,
) -> DescribeConfigsResourceResult<'static> {
    let key = effective.key;
    let sensitive = key.is_sensitive();
    let shown = |value: &str| key.shown(value).map(Into::into);
    let (synonyms, source) = effective.described();
    let synonyms = synonyms.into_iter().map(|synonym| DescribeConfigsSynonym {
        name: synonym.name.into(),
        value: shown(synonym.value),
        source: synonym.source.wire(),
    });
    DescribeConfigsResourceResult {
        name: key.name.into(),
        value: effective.value.as_deref().and_then(shown),
        read_only,
        config_source: source.wire(),
        is_sensitive: sensitive,
        synonyms: if details.synonyms { synonyms.collect() } else { Vec::new() },
        config_type: key.config_type.wire(),
        documentation: details.documentation.then(|| key.doc.into()),
    }
}

/// `values` are in the order of precedence.
fn listener_entry(
    name: &str,
    values: &[(&str, ConfigSource)],
    details: Details,
) -> Option<DescribeConfigsResourceResult<'static>> {
    let key = keys::broker_key(name)?;
    let (value, source) = values.first()?;
    let shown = |value: &str| key.shown(value).map(Into::into);
    let synonyms = values.iter().map(|(value, source)| DescribeConfigsSynonym {
        name: name.to_owned().into(),
        value: shown(value),
        source: source.wire(),
    });
    Some(DescribeConfigsResourceResult {
        name: name.to_owned().into(),
        value: shown(value),
        read_only: !key.scope.is_dynamic(),
        config_source: source.wire(),
        is_sensitive: key.is_sensitive(),
        synonyms: if details.synonyms { synonyms.collect() } else { Vec::new() },
        config_type: key.config_type.wire(),
        documentation: details.documentation.then(|| key.doc.into()),
    })
}
