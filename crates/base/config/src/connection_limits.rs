//! Limits of client connections: `max.connections`, `max.connections.per.ip`, `max.connections.per.ip.overrides` and
//! `max.connection.creation.rate`. They can be changed while the broker runs.

use std::{
    collections::{BTreeMap, HashMap},
    net::IpAddr,
};

use chronik_config_keys::{Layers, Value, address_counts, broker_key};

use crate::NodeConfig;

/// The limits of client connections to one broker.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ConnectionLimits {
    /// The limits of all listeners together.
    pub broker: AcceptLimits,
    /// Further limits of single listeners, by the name of the listener.
    pub listeners: BTreeMap<String, AcceptLimits>,
    /// The limits of each client address.
    pub addresses: AddressLimits,
}

/// Limits of new connections, for the broker or for one listener.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct AcceptLimits {
    /// `max.connections`: the maximum number of open connections.
    pub connections: usize,
    /// `max.connection.creation.rate`: the maximum number of new connections per second.
    pub rate: f64,
}

/// Limits of the open connections of an address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddressLimits {
    /// `max.connections.per.ip`.
    pub each: usize,
    /// `max.connections.per.ip.overrides`: the limits of single addresses.
    pub overrides: HashMap<IpAddr, usize>,
}

impl ConnectionLimits {
    /// Reads the effective limits of the broker and of these listeners.
    #[must_use]
    pub fn read<'l>(layers: &Layers<'_>, listeners: impl IntoIterator<Item = &'l str>) -> Self {
        let number = |prefix: &str, key| match value(layers, prefix, key) {
            Some(Value::Number(number)) => u32::try_from(number).unwrap_or(u32::MAX),
            _ => u32::MAX,
        };
        let accept = |prefix: &str| AcceptLimits {
            connections: number(prefix, "max.connections") as usize,
            rate: number(prefix, "max.connection.creation.rate").into(),
        };
        let own = |name: &str| {
            (name.to_owned(), accept(&format!("listener.name.{}.", name.to_lowercase())))
        };
        let overrides = match value(layers, "", "max.connections.per.ip.overrides") {
            Some(Value::Text(text)) => address_counts(&text).unwrap_or_default(),
            _ => HashMap::new(),
        };
        Self {
            broker: accept(""),
            listeners: listeners.into_iter().map(own).collect(),
            addresses: AddressLimits {
                each: number("", "max.connections.per.ip") as usize,
                overrides,
            },
        }
    }
}

impl ConnectionLimits {
    /// The keys of all limits.
    pub const KEYS: [&str; 4] = [
        "max.connections",
        "max.connection.creation.rate",
        "max.connections.per.ip",
        "max.connections.per.ip.overrides",
    ];

    /// Whether a client with this address can ever connect to this listener.
    #[must_use]
    pub fn admit(&self, listener: &str, address: IpAddr) -> bool {
        let accepts = |limits: &AcceptLimits| limits.connections > 0 && limits.rate > 0.0;
        let mut overrides = self.addresses.overrides.iter();
        let own = overrides.find(|(known, _)| known.to_canonical() == address.to_canonical());
        let of_address = own.map_or(self.addresses.each, |(_, limit)| *limit);
        accepts(&self.broker) && self.listeners.get(listener).is_none_or(accepts) && of_address > 0
    }
}

impl NodeConfig {
    /// The limits of connections without the dynamic configuration.
    #[must_use]
    pub fn connection_limits(&self) -> ConnectionLimits {
        let layers = Layers { static_broker: &self.static_configs, ..Layers::defaults() };
        let listeners = self.listeners.iter().map(|listener| listener.name.as_str());
        ConnectionLimits::read(&layers, listeners)
    }
}

/// The value of a key with a prefix. Without a prefix, it can be the default.
fn value(layers: &Layers<'_>, prefix: &str, key: &str) -> Option<Value> {
    let key = broker_key(key)?;
    let text = match prefix {
        "" => layers.broker_value(key).value?,
        _ => layers.set_broker_value(&format!("{prefix}{}", key.name))?.to_owned(),
    };
    key.parse(&text).ok()
}

impl Default for AcceptLimits {
    /// No limits.
    fn default() -> Self {
        Self { connections: usize::MAX, rate: f64::INFINITY }
    }
}

impl Default for AddressLimits {
    /// No limits.
    fn default() -> Self {
        Self { each: usize::MAX, overrides: HashMap::new() }
    }
}

#[cfg(test)]
mod tests {
    use chronik_config_keys::ConfigMap;

    use super::*;

    fn map(values: &[(&str, &str)]) -> ConfigMap {
        values.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn dynamic_limits_precede_static_ones() {
        let static_broker = map(&[
            ("max.connections", "10"),
            ("listener.name.clients.max.connections", "5"),
            ("max.connections.per.ip.overrides", "10.0.0.1:5,[::1]:6"),
        ]);
        let dynamic_default = map(&[("max.connections", "20"), ("max.connections.per.ip", "3")]);
        let dynamic_broker = map(&[("listener.name.clients.max.connection.creation.rate", "7")]);
        let layers = Layers {
            static_broker: &static_broker,
            dynamic_default: &dynamic_default,
            dynamic_broker: &dynamic_broker,
            ..Layers::defaults()
        };
        let limits = ConnectionLimits::read(&layers, ["CLIENTS", "OTHER"]);
        assert_eq!(limits.broker.connections, 20);
        assert_eq!(limits.listeners["CLIENTS"], AcceptLimits { connections: 5, rate: 7.0 });
        assert!(limits.listeners["OTHER"].connections > 1_000_000);
        assert_eq!(limits.addresses.each, 3);
        assert_eq!(limits.addresses.overrides[&"::1".parse::<IpAddr>().unwrap()], 6);
    }
}
