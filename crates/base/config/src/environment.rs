//! Configuration from `KAFKA_*` variables, with the names of Kafka's official image and of Bitnami's.
//!
//! The key is the name without `KAFKA_` or `KAFKA_CFG_`, in lower case, with `-` for `___`, `_` for `__` and `.` for
//! `_`.

use std::path::Path;

use chronik_config_keys::broker_key;

/// Variables of Kafka's scripts and images that are not configuration keys.
const NOT_KEYS: [&str; 16] = [
    "KAFKA_CFG_FILE",
    "KAFKA_DEBUG",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_HOME",
    "KAFKA_JMX_HOSTNAME",
    "KAFKA_JMX_OPTS",
    "KAFKA_JMX_PORT",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_LOG4J_LOGGERS",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_LOG4J_ROOT_LOGLEVEL",
    "KAFKA_OPTS",
    "KAFKA_SECURITY_PROTOCOL",
    "KAFKA_TOOLS_LOG4J_LOGLEVEL",
    "KAFKA_VERSION",
];

const BITNAMI: &str = "KAFKA_CFG_";

/// Names of listeners and mechanisms that are often written with single underscores.
const COMPOUND_NAMES: [(&str, &str); 4] = [
    ("listener.name.sasl.ssl.", "listener.name.sasl_ssl."),
    ("listener.name.sasl.plaintext.", "listener.name.sasl_plaintext."),
    (".scram.sha.256.", ".scram-sha-256."),
    (".scram.sha.512.", ".scram-sha-512."),
];

/// The variables that can set a key, each with the key and its value; later ones have precedence.
pub(crate) fn settings(environment: &[(String, String)]) -> Vec<(&str, String, &str)> {
    // Bitnami's image skips empty variables.
    let set =
        environment.iter().filter(|(name, value)| !(value.is_empty() && name.starts_with(BITNAMI)));
    let mut settings: Vec<_> =
        set.filter_map(|(name, value)| Some((name.as_str(), key(name)?, value.as_str()))).collect();
    settings.sort_by_key(|(name, ..)| (name.starts_with("KAFKA_"), name.starts_with(BITNAMI)));
    settings
}

/// The key that `variable` sets, if any.
fn key(variable: &str) -> Option<String> {
    if ["CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID"].contains(&variable) {
        return Some("cluster.id".to_owned());
    }
    let name = variable.strip_prefix(BITNAMI).or_else(|| variable.strip_prefix("KAFKA_"))?;
    if name.is_empty() || NOT_KEYS.contains(&variable) {
        return None;
    }
    let dashed = name.to_lowercase().replace("___", "-");
    // A variable name cannot contain the placeholder.
    let key = dashed.replace("__", "\0").replace('_', ".").replace('\0', "_");
    let joined = COMPOUND_NAMES.iter().fold(key.clone(), |key, (from, to)| key.replace(from, to));
    Some(if broker_key(&key).is_none() && broker_key(&joined).is_some() { joined } else { key })
}

/// The path of the JAAS file, from `-Djava.security.auth.login.config=` in `KAFKA_OPTS`.
pub(crate) fn jaas_path(environment: &[(String, String)]) -> Option<&Path> {
    let (_, options) = environment.iter().find(|(variable, _)| variable == "KAFKA_OPTS")?;
    let mut options = options.split_whitespace();
    let path = options.find_map(|o| o.strip_prefix("-Djava.security.auth.login.config="))?;
    Some(Path::new(path.trim_matches(['"', '\''])))
}

/// The reason to ignore a variable with the address of a service, as `KAFKA_SERVICE_HOST` or
/// `KAFKA_UI_PORT_8080_TCP_ADDR`.
pub(crate) fn service_link(variable: &str, value: &str) -> Option<&'static str> {
    let is_port = |rest: &str| rest.starts_with(|c: char| c.is_ascii_digit());
    let is_link = variable.ends_with("_SERVICE_HOST")
        || variable.contains("_SERVICE_PORT")
        || variable.split("_PORT_").skip(1).any(is_port)
        || (variable.ends_with("_PORT") && value.contains("://"));
    is_link.then_some("Kubernetes or Docker sets them for services whose names begin with kafka")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_jaas_file_is_a_java_option() {
        let options = "-Xmx1g -Djava.security.auth.login.config=/etc/jaas.conf -Da=b";
        let environment = [("KAFKA_OPTS".to_owned(), options.to_owned())];
        assert_eq!(jaas_path(&environment), Some(Path::new("/etc/jaas.conf")));
        assert_eq!(jaas_path(&[]), None);
    }

    #[test]
    fn variable_names_are_mapped_as_in_kafkas_image() {
        for (variable, expected) in [
            ("KAFKA_NODE_ID", Some("node.id")),
            ("KAFKA_LOG_DIRS", Some("log.dirs")),
            ("KAFKA_A__B___C_D", Some("a_b-c.d")),
            (
                "KAFKA_LISTENER_NAME_MY__LISTENER_SSL_KEYSTORE_TYPE",
                Some("listener.name.my_listener.ssl.keystore.type"),
            ),
            ("KAFKA_HEAP_OPTS", None),
            ("KAFKA_CFG_LOG_DIRS", Some("log.dirs")),
            (
                "KAFKA_LISTENER_NAME_SASL_SSL_KEY_PASSWORD",
                Some("listener.name.sasl.ssl.key.password"),
            ),
            ("KAFKA_", None),
            ("PATH", None),
        ] {
            assert_eq!(key(variable).as_deref(), expected, "{variable}");
        }
    }
}
