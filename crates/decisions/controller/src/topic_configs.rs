//! Cache of resolved topic configurations.
//!
//! Most topics are created with the same values, so caching the last result avoids resolving about
//! thirty keys for each topic.
//!
//! **Invariant:** a cached result is used only for equal inputs.
//!
//! **Not here:** rules that depend on the topic name (`config_rules`).

use std::borrow::Cow;
use std::sync::Arc;

use chronik_config_keys::{ConfigMap, Layers, TopicConfig};
use chronik_metadata::{ConfigResource, MetadataImage};

use crate::config_rules::check_topic_values;
use crate::error::ApiError;
use crate::handlers::EffectiveConfig;
use crate::options::Options;

/// A resolved topic configuration.
#[derive(Clone, Debug)]
pub(crate) struct Resolved {
    /// Whether the values are valid.
    pub(crate) check: Result<(), ApiError>,
    /// Every topic key with its effective value, ordered by name.
    pub(crate) described: Arc<[EffectiveConfig]>,
}

/// The inputs from which a result was computed.
#[derive(Debug, PartialEq, Eq)]
struct Inputs {
    topic: ConfigMap,
    dynamic_broker: Arc<ConfigMap>,
    dynamic_default: Arc<ConfigMap>,
    static_broker: Arc<ConfigMap>,
}

/// A cache with one entry: the last valid result.
#[derive(Debug, Default)]
pub(crate) struct TopicConfigs {
    last: Option<(Inputs, Resolved)>,
}

impl TopicConfigs {
    /// Resolves the topic values `topic` with the broker configuration in `image` and `options`.
    pub(crate) fn resolve(
        &mut self,
        options: &Options,
        image: &MetadataImage,
        topic: &ConfigMap,
    ) -> Resolved {
        let dynamic_broker = image.configs(&ConfigResource::Broker(options.node_id));
        let dynamic_default = image.configs(&ConfigResource::DefaultBroker);
        if let Some((inputs, resolved)) = &self.last
            && inputs.topic == *topic
            && inputs.dynamic_broker == dynamic_broker
            && inputs.dynamic_default == dynamic_default
            && inputs.static_broker == options.static_config
        {
            return resolved.clone();
        }
        let layers = Layers {
            topic,
            dynamic_broker: &dynamic_broker,
            dynamic_default: &dynamic_default,
            static_broker: &options.static_config,
        };
        let resolved = Resolved { check: check_topic_values(&layers), described: describe(layers) };
        // An invalid configuration is not cached, because the size of its values is not limited.
        if resolved.check.is_ok() {
            let static_broker = Arc::clone(&options.static_config);
            let topic = topic.clone();
            let inputs = Inputs { topic, dynamic_broker, dynamic_default, static_broker };
            self.last = Some((inputs, resolved.clone()));
        }
        resolved
    }
}

fn describe(layers: Layers<'_>) -> Arc<[EffectiveConfig]> {
    let effective = TopicConfig::describe(layers).map(|effective| {
        let key = effective.key;
        let shown = effective.value.filter(|_| !key.is_sensitive());
        EffectiveConfig {
            name: key.name.into(),
            is_sensitive: key.is_sensitive(),
            source: effective.source.wire(),
            value: shown.map(|value| match key.default {
                Some(default) if default == value => Cow::Borrowed(default),
                _ => Cow::Owned(value),
            }),
        }
    });
    let mut configs: Vec<_> = effective.collect();
    configs.sort_by(|a, b| a.name.cmp(&b.name));
    configs.into()
}
