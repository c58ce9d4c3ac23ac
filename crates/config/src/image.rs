//! Defaults of the container image. They have the lowest precedence, which variables of the image could not have.

use std::collections::BTreeMap;

use crate::settings::Setting;

/// The image sets this variable to `true`.
const VARIABLE: &str = "CHRONIK_IMAGE";

/// The file that Kafka's image reads, if it is mounted.
pub(crate) const MOUNTED_FILE: &str = "/mnt/shared/config/server.properties";

const LISTENERS: &str = "listeners";
const ADVERTISED: &str = "advertised.listeners";

/// Whether this is the environment of the image.
pub(crate) fn is_image(environment: &[(String, String)]) -> bool {
    environment.iter().any(|(name, value)| name == VARIABLE && value == "true")
}

/// The defaults for keys that are not set.
///
/// Clients on the host connect to the published port 9092. If only one key of the listeners is set, the default of the
/// other applies only to a plain single node: one listener `PLAINTEXT`, and no `process.roles`. Otherwise it is derived
/// as in Kafka's image.
pub(crate) fn defaults(settings: &BTreeMap<String, Setting>) -> Vec<(&'static str, &'static str)> {
    let suits = |other: &str, end: &str| {
        settings.get(other).map(|set| set.value.trim()).is_none_or(|value| {
            let is_plain = value.starts_with("PLAINTEXT://") && !value.contains(',');
            is_plain && value.ends_with(end) && !settings.contains_key("process.roles")
        })
    };
    // `log.dirs` has precedence over `log.dir`.
    let mut defaults = vec![("log.dir", "/var/lib/chronik/data")];
    defaults.extend(suits(ADVERTISED, "").then_some((LISTENERS, "PLAINTEXT://:9092")));
    defaults
        .extend(suits(LISTENERS, ":9092").then_some((ADVERTISED, "PLAINTEXT://localhost:9092")));
    defaults.retain(|(key, _)| !settings.contains_key(*key));
    defaults
}
