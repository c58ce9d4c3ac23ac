//! Options of the controller.

use std::sync::Arc;
use std::time::Duration;

use chronik_config_keys::{
    ConfigMap, Layers, TopicConfig, Value, WriteCaching, broker_key, topic_key,
};
use chronik_metadata::{ConfigResource, DefaultMinIsr, MetadataImage, Topic};
use chronik_security::quota::Windows;
use chronik_types::BrokerId;

use crate::durability::MetadataAcks;
use crate::internal_topics::is_internal;
use crate::schema_topic::is_managed;

/// Options of the controller, from the configuration of its node.
#[derive(Clone, Debug)]
pub struct Options {
    /// The node on which the controller runs.
    pub node_id: BrokerId,
    /// The validated static configuration of this node, by Kafka's key names.
    pub static_config: Arc<ConfigMap>,
    /// `broker.session.timeout.ms`.
    pub session_timeout: Duration,
    /// `leader.imbalance.check.interval.seconds`; `None` if leader balancing is disabled.
    pub balance_interval: Option<Duration>,
    /// The maximum number of partitions that one request can create.
    pub partitions_per_request_max: usize,
    /// The time for which a new cluster expects further brokers, if it cannot know their number.
    pub brokers_wait: Duration,
}

impl Options {
    /// The options for a node with this static configuration.
    #[must_use]
    pub fn new(node_id: BrokerId, static_config: Arc<ConfigMap>) -> Self {
        let mut options = Self {
            node_id,
            static_config,
            session_timeout: Duration::ZERO,
            balance_interval: None,
            partitions_per_request_max: 100_000,
            brokers_wait: Duration::from_secs(30),
        };
        let timeout = options.number("broker.session.timeout.ms");
        options.session_timeout = Duration::from_millis(u64::try_from(timeout).unwrap_or(0));
        if options.flag("auto.leader.rebalance.enable") {
            let seconds = options.number("leader.imbalance.check.interval.seconds");
            let interval = Duration::from_secs(u64::try_from(seconds).unwrap_or(0).max(1));
            options.balance_interval = Some(interval);
        }
        options
    }

    /// The value of a numeric key, or its default.
    #[must_use]
    pub fn number(&self, name: &str) -> i64 {
        match self.value(name) {
            Some(Value::Number(number)) => number,
            _ => 0,
        }
    }

    /// The value of a numeric key, if the file of this node sets it.
    pub(crate) fn stated_number(&self, name: &str) -> Option<i64> {
        self.static_config.contains_key(name).then(|| self.number(name))
    }

    /// Whether this node is also a broker. The other voters are then taken to be brokers too.
    pub(crate) fn is_broker(&self) -> bool {
        self.list("process.roles").iter().any(|role| role == "broker")
    }

    /// The IDs in `controller.quorum.voters`.
    pub(crate) fn configured_voters(&self) -> Vec<BrokerId> {
        let id = |voter: &String| voter.split_once('@')?.0.trim().parse().ok().map(BrokerId);
        self.list("controller.quorum.voters").iter().filter_map(id).collect()
    }

    /// `min.insync.replicas` of the topics that do not set it.
    pub(crate) fn default_min_isr(&self, image: &MetadataImage) -> DefaultMinIsr {
        DefaultMinIsr::new(image, self.node_id, &self.static_config)
    }

    /// The windows of a quota whose keys have this prefix, such as `controller.quota.window.`.
    #[must_use]
    pub fn quota_windows(&self, prefix: &str) -> Windows {
        let number = |name| u32::try_from(self.number(&format!("{prefix}{name}"))).unwrap_or(1);
        Windows { count: number("num"), length: Duration::from_secs(number("size.seconds").into()) }
    }

    /// The elements of a list key, or of its default.
    pub(crate) fn list(&self, name: &str) -> Vec<String> {
        match self.value(name) {
            Some(Value::List(elements)) => elements,
            _ => Vec::new(),
        }
    }

    pub(crate) fn flag(&self, name: &str) -> bool {
        self.value(name) == Some(Value::Bool(true))
    }

    /// The effective value of a numeric broker key, with the dynamic configuration in `image`.
    #[must_use]
    pub fn dynamic_number(&self, image: &MetadataImage, name: &str) -> Option<i64> {
        match self.dynamic_value(image, name)? {
            Value::Number(number) => Some(number),
            _ => None,
        }
    }

    /// The same for a boolean key.
    pub(crate) fn dynamic_flag(&self, image: &MetadataImage, name: &str) -> bool {
        self.dynamic_value(image, name) == Some(Value::Bool(true))
    }

    fn dynamic_value(&self, image: &MetadataImage, name: &str) -> Option<Value> {
        self.with_layers(image, &ConfigMap::new(), |layers| {
            let key = broker_key(name)?;
            key.parse(layers.broker_value(key).value.as_deref()?).ok()
        })
    }

    /// The effective value of `metadata.acks`, with the dynamic configuration in `image`.
    pub(crate) fn metadata_acks(&self, image: &MetadataImage) -> MetadataAcks {
        let effective = self.with_layers(image, &ConfigMap::new(), |layers| {
            broker_key("metadata.acks").and_then(|key| layers.broker_value(key).value)
        });
        match effective.as_deref().map(str::trim) {
            Some("leader") => MetadataAcks::Leader,
            _ => MetadataAcks::Quorum,
        }
    }

    /// Whether records of `topic` are acknowledged before they are synced (`write.caching`).
    pub(crate) fn has_write_caching(&self, image: &MetadataImage, topic: &Topic) -> bool {
        let effective = self.topic_value(image, topic, "write.caching");
        matches!(effective, Some(Value::Text(text)) if WriteCaching::of(&text) != WriteCaching::Off)
            && !is_internal(&topic.name)
            && !is_managed(topic)
            && !self.syncs_each_record(image, topic)
    }

    /// A broker with other settings names the topic in its registration.
    fn syncs_each_record(&self, image: &MetadataImage, topic: &Topic) -> bool {
        let syncs = |layers: Layers<'_>| TopicConfig::resolve(&layers).syncs_each_record();
        self.with_layers(image, &topic.configs, syncs)
    }

    /// The effective value of a topic key.
    pub(crate) fn topic_value(
        &self,
        image: &MetadataImage,
        topic: &Topic,
        name: &str,
    ) -> Option<Value> {
        self.with_layers(image, &topic.configs, |layers| {
            let key = topic_key(name)?;
            key.parse(layers.topic_value(key).value.as_deref()?).ok()
        })
    }

    fn value(&self, name: &str) -> Option<Value> {
        let key = broker_key(name)?;
        let set = self.static_config.get(name).and_then(|text| key.parse(text).ok());
        set.or_else(|| key.parse(key.default?).ok())
    }

    /// Calls `f` with the configuration layers of a topic on this node.
    pub fn with_layers<R>(
        &self,
        image: &MetadataImage,
        topic: &ConfigMap,
        f: impl FnOnce(Layers<'_>) -> R,
    ) -> R {
        let dynamic_broker = image.configs(&ConfigResource::Broker(self.node_id));
        let dynamic_default = image.configs(&ConfigResource::DefaultBroker);
        f(Layers {
            topic,
            dynamic_broker: &dynamic_broker,
            dynamic_default: &dynamic_default,
            static_broker: &self.static_config,
        })
    }
}
