//! Dynamic configuration in the metadata image.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use chronik_types::BrokerId;

/// The dynamic configuration of one resource, by key.
pub type ConfigMap = BTreeMap<String, String>;

/// The empty configuration, shared by all resources without values.
pub(crate) fn empty_configs() -> Arc<ConfigMap> {
    static EMPTY: LazyLock<Arc<ConfigMap>> = LazyLock::new(|| Arc::new(ConfigMap::new()));
    EMPTY.clone()
}

/// A resource that has configuration.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfigResource {
    /// A topic, by name.
    Topic(Arc<str>),
    /// A broker, by id.
    Broker(BrokerId),
    /// The default of all brokers.
    DefaultBroker,
    /// A client metrics subscription.
    ClientMetrics(String),
    /// A group.
    Group(String),
}

impl ConfigResource {
    /// The resource type in the Kafka protocol.
    #[must_use]
    pub fn wire_type(&self) -> i8 {
        match self {
            Self::Topic(_) => 2,
            Self::Broker(_) | Self::DefaultBroker => 4,
            Self::ClientMetrics(_) => 16,
            Self::Group(_) => 32,
        }
    }

    /// The resource name in the Kafka protocol: the topic name, the broker id (empty for the default
    /// of all brokers), the subscription or the group id.
    #[must_use]
    pub fn wire_name(&self) -> String {
        match self {
            Self::Topic(name) => name.to_string(),
            Self::Broker(id) => id.to_string(),
            Self::DefaultBroker => String::new(),
            Self::ClientMetrics(name) | Self::Group(name) => name.clone(),
        }
    }

    /// The resource with this type and name; `None` if the type has no stored configuration or the
    /// name of a broker is not a number.
    #[must_use]
    pub fn from_wire(resource_type: i32, name: &str) -> Option<Self> {
        match resource_type {
            2 => Some(Self::Topic(name.into())),
            4 if name.is_empty() => Some(Self::DefaultBroker),
            4 => name.parse().ok().map(|id| Self::Broker(BrokerId(id))),
            16 => Some(Self::ClientMetrics(name.to_owned())),
            32 => Some(Self::Group(name.to_owned())),
            _ => None,
        }
    }
}
