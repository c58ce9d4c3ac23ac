//! Values that the cluster has stored by itself, and that differ from the configuration of a node.
//!
//! A cluster stores `min.insync.replicas` at its creation, and limits internal topics to the brokers of that time.
//! A node that first ran alone would otherwise keep one copy of everything, unnoticed.

use chronik_metadata::{ConfigResource, MetadataImage};
use chronik_types::internal_topics::{
    AUDIT, CONSUMER_OFFSETS, HISTORY, SHARE_GROUP_STATE, TRANSACTION_STATE,
};

use crate::config_rules::MIN_INSYNC_REPLICAS;
use crate::options::Options;

/// A key whose configured value is not in force.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OverriddenSetting {
    /// The broker key.
    pub key: &'static str,
    /// Its value in the configuration of the node.
    pub configured: i64,
    /// The value in force.
    pub stored: i64,
    /// The place of the stored value.
    pub place: StoredIn,
}

/// The place of a value that the cluster has stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoredIn {
    /// The dynamic configuration of all brokers.
    Cluster,
    /// The number of replicas of this topic.
    Replicas(&'static str),
    /// `min.insync.replicas` of this topic.
    MinIsr(&'static str),
}

/// The overridden keys of the node with `options`. Internal topics count only if the cluster has enough brokers.
#[must_use]
pub fn overridden_settings(options: &Options, image: &MetadataImage) -> Vec<OverriddenSetting> {
    let setting = |key, stored, place| OverriddenSetting {
        key,
        configured: options.number(key),
        stored,
        place,
    };
    let number = |text: Option<&String>| text?.trim().parse::<i64>().ok();
    let count = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);
    let mut overridden = Vec::new();

    if options.static_config.contains_key(MIN_INSYNC_REPLICAS)
        && let Some(stored) =
            number(image.configs(&ConfigResource::DefaultBroker).get(MIN_INSYNC_REPLICAS))
        && stored != options.number(MIN_INSYNC_REPLICAS)
    {
        overridden.push(setting(MIN_INSYNC_REPLICAS, stored, StoredIn::Cluster));
    }

    let is_too_low = |setting: &OverriddenSetting, possible| {
        setting.stored < setting.configured && setting.configured <= possible
    };
    for (name, key) in [
        (CONSUMER_OFFSETS, "offsets.topic.replication.factor"),
        (TRANSACTION_STATE, "transaction.state.log.replication.factor"),
        (SHARE_GROUP_STATE, "share.coordinator.state.topic.replication.factor"),
        (AUDIT, "offsets.topic.replication.factor"),
        (HISTORY, "offsets.topic.replication.factor"),
    ] {
        let Some(topic) = image.topic_named(name) else { continue };
        let partitions = (0..).map_while(|index| topic.partitions.get(index));
        let replicas =
            count(partitions.map(|partition| partition.replicas.len()).min().unwrap_or(0));
        let factor = setting(key, replicas, StoredIn::Replicas(name));
        if is_too_low(&factor, count(image.brokers().count())) {
            overridden.push(factor);
        }

        let key = match name {
            TRANSACTION_STATE => "transaction.state.log.min.isr",
            SHARE_GROUP_STATE => "share.coordinator.state.topic.min.isr",
            _ => continue,
        };
        let Some(stored) = number(topic.configs.get(MIN_INSYNC_REPLICAS)) else { continue };
        let min_isr = setting(key, stored, StoredIn::MinIsr(name));
        if is_too_low(&min_isr, replicas) {
            overridden.push(min_isr);
        }
    }
    overridden
}
