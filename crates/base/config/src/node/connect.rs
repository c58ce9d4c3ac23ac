//! The Kafka Connect clusters of a node: `connect.cluster.NAME.*`.

use std::collections::BTreeMap;

use chronik_config_keys::{CONNECT_PREFIX, ConfigKey, broker_key, connect_key};
use chronik_types::Secret;

use super::values::Values;

/// The keys with their values. Profiles of the command line have the same keys, so one function makes clients of both.
pub(super) fn resolve(values: &mut Values<'_>) -> BTreeMap<String, Secret> {
    let mut properties = BTreeMap::new();
    for (name, text) in values.set_values() {
        let Some((cluster, key)) = connect_key(name) else { continue };
        let urls = format!("{CONNECT_PREFIX}{cluster}.urls");
        if !values.is_set(&urls) {
            values.reject_name(name, format!("it has no effect without {urls}"));
        }

        // Clients can describe this key, and it appears in logs.
        if key == "urls" && text.contains('@') {
            values.reject_name(
                name,
                format!("put the login in {CONNECT_PREFIX}{cluster}.basic.auth.user.info"),
            );
        }

        let is_sensitive = broker_key(name).is_some_and(ConfigKey::is_sensitive);
        let value = if is_sensitive { values.secret(name) } else { Some(Secret::new(text.trim())) };
        properties.extend(value.map(|value| (name.to_owned(), value)));
    }
    properties
}
