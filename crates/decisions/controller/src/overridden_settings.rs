//! Values in force that differ from the configuration of a node.
//!
//! The controller applies the files of the nodes to `min.insync.replicas` and to the internal topics. A difference
//! remains if the files disagree, or if an operator has set another value.

use chronik_metadata::{DefaultMinIsr, MetadataImage};
use chronik_types::MinIsr;
use chronik_types::internal_topics::{
    AUDIT, CONSUMER_OFFSETS, HISTORY, SHARE_GROUP_STATE, TRANSACTION_STATE,
};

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

    let DefaultMinIsr(in_force) = options.default_min_isr(image);
    let in_force = count(in_force.shown(image.brokers().count()));
    if options.stated_number(MinIsr::KEY).is_some_and(|stated| stated != in_force) {
        overridden.push(setting(MinIsr::KEY, in_force, StoredIn::Cluster));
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
        let Some(stored) = number(topic.configs.get(MinIsr::KEY)) else { continue };
        let min_isr = setting(key, stored, StoredIn::MinIsr(name));
        // As in the growth of the topic, only a stated minimum makes two replicas depend on each other.
        let applies = options.stated_number(key).is_some() || replicas >= 3;
        if applies && is_too_low(&min_isr, replicas) {
            overridden.push(min_isr);
        }
    }
    overridden
}
