//! The configuration of consumer, share and streams groups, and whether a node serves them.

use std::sync::Arc;

use chronik_config_keys::{ConfigMap, GroupConfig};
use chronik_metadata::{ConfigResource, GroupFeature, MetadataImage};
use chronik_types::BrokerId;

/// What a node adds to the metadata image to find the configuration of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupSettings {
    /// `node.id`.
    pub node_id: BrokerId,
    /// The static configuration of the node.
    pub static_configs: Arc<ConfigMap>,
}

impl Default for GroupSettings {
    fn default() -> Self {
        Self::from_iter([])
    }
}

/// The settings of node 1 with these broker keys.
impl<'a> FromIterator<(&'a str, &'a str)> for GroupSettings {
    fn from_iter<I: IntoIterator<Item = (&'a str, &'a str)>>(values: I) -> Self {
        let owned = values.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned()));
        Self { node_id: BrokerId(1), static_configs: Arc::new(owned.collect()) }
    }
}

impl GroupSettings {
    /// The effective configuration of a group.
    #[must_use]
    pub fn of(&self, image: &MetadataImage, group_id: &str) -> GroupConfig {
        GroupConfig {
            group: image.configs(&ConfigResource::Group(group_id.to_owned())),
            dynamic_broker: image.configs(&ConfigResource::Broker(self.node_id)),
            dynamic_default: image.configs(&ConfigResource::DefaultBroker),
            static_broker: Arc::clone(&self.static_configs),
        }
    }

    /// The configuration for broker keys that are set only at the start.
    #[must_use]
    pub fn of_node(&self) -> GroupConfig {
        GroupConfig { static_broker: Arc::clone(&self.static_configs), ..Default::default() }
    }

    /// Whether the node serves a feature. If not, its APIs return UNSUPPORTED_VERSION.
    #[must_use]
    pub fn is_enabled(&self, image: &MetadataImage, feature: GroupFeature) -> bool {
        feature.is_finalized(image)
            && match feature {
                GroupFeature::ConsumerGroups => self.of_node().lists_protocol("consumer"),
                GroupFeature::StreamsGroups => self.of_node().lists_protocol("streams"),
                GroupFeature::ShareGroups | GroupFeature::DeadLetters => true,
            }
    }
}
