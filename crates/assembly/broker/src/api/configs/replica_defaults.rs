//! The defaults of `default.replication.factor` and `min.insync.replicas`, as DescribeConfigs shows them.
//!
//! They depend on the cluster and on the topic. Tools create topics and judge partitions by the shown values, so these
//! are the values in force, and not those of the table of keys.

use chronik_config_keys::{ConfigSource, Effective};
use chronik_controller::unset_replication_factor;
use chronik_metadata::{DefaultMinIsr, MetadataImage, Topic};
use chronik_types::MinIsr;

use crate::Broker;

const REPLICATION_FACTOR: &str = "default.replication.factor";

/// The defaults for one topic, or for the topics that a broker would create.
pub(super) struct ReplicaDefaults {
    replication_factor: String,
    min_isr: String,
    /// Whether no value of `min.insync.replicas` is in force, although the file of this broker can state one.
    is_min_isr_unset: bool,
}

impl ReplicaDefaults {
    pub(super) fn of_broker(broker: &Broker, image: &MetadataImage) -> Self {
        let DefaultMinIsr(in_force) = default_min_isr(broker, image);
        Self::new(image, in_force, unset_replication_factor(image))
    }

    pub(super) fn of_topic(broker: &Broker, image: &MetadataImage, topic: &Topic) -> Self {
        let first = topic.partitions.get(0);
        let replicas =
            first.map_or(1, |first| first.replicas.len() - first.adding_replicas().len());
        Self::new(image, default_min_isr(broker, image).of(topic), replicas)
    }

    fn new(image: &MetadataImage, in_force: MinIsr, replicas: usize) -> Self {
        let DefaultMinIsr(built_in) = DefaultMinIsr::built_in(image);
        Self {
            replication_factor: replicas.to_string(),
            min_isr: built_in.shown(replicas).to_string(),
            is_min_isr_unset: in_force == MinIsr::Unset,
        }
    }

    /// Replaces the default of these two keys, and returns all others as they are.
    pub(super) fn resolve<'a>(&'a self, mut effective: Effective<'a>) -> Effective<'a> {
        let default = match effective.key.name {
            REPLICATION_FACTOR => &self.replication_factor,
            MinIsr::KEY => &self.min_isr,
            _ => return effective,
        };

        if effective.key.name == MinIsr::KEY && self.is_min_isr_unset {
            effective.synonyms.retain(|synonym| synonym.source == ConfigSource::Default);
            effective.source = ConfigSource::Default;
        }
        if effective.source == ConfigSource::Default {
            effective.value = Some(default.clone());
        }
        for synonym in &mut effective.synonyms {
            if synonym.source == ConfigSource::Default {
                synonym.value = default;
            }
        }
        effective
    }
}

fn default_min_isr(broker: &Broker, image: &MetadataImage) -> DefaultMinIsr {
    DefaultMinIsr::new(image, broker.options.node_id, &broker.options.static_configs)
}
