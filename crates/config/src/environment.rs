//! Configuration from `KAFKA_*` variables, with the names of Kafka's official image.
//!
//! The key is the name without `KAFKA_`, in lower case, with `-` for `___`, `_` for `__` and `.` for `_`.

use std::path::Path;

/// Variables of Kafka's scripts and images that are not configuration keys.
const NOT_KEYS: [&str; 16] = [
    "KAFKA_CFG_FILE",
    "KAFKA_CLUSTER_ID",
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
    "KAFKA_VERSION",
];

/// The key that `variable` sets, if any.
pub(crate) fn key(variable: &str) -> Option<String> {
    let name = variable.strip_prefix("KAFKA_").filter(|name| !name.is_empty())?;
    let tools = variable == "KAFKA_TOOLS_LOG4J_LOGLEVEL";
    if NOT_KEYS.contains(&variable) || tools || is_service_link(name) {
        return None;
    }
    let dashed = name.to_lowercase().replace("___", "-");
    // A variable name cannot contain the placeholder.
    Some(dashed.replace("__", "\0").replace('_', ".").replace('\0', "_"))
}

/// The path of the JAAS file, from `-Djava.security.auth.login.config=` in `KAFKA_OPTS`.
pub(crate) fn jaas_path(environment: &[(String, String)]) -> Option<&Path> {
    let (_, options) = environment.iter().find(|(variable, _)| variable == "KAFKA_OPTS")?;
    let mut options = options.split_whitespace();
    let path = options.find_map(|o| o.strip_prefix("-Djava.security.auth.login.config="))?;
    Some(Path::new(path.trim_matches(['"', '\''])))
}

/// Whether Kubernetes or Docker has set the variable for a service named `kafka`, as in
/// `KAFKA_SERVICE_HOST` and `KAFKA_PORT_9092_TCP_ADDR`.
fn is_service_link(name: &str) -> bool {
    name == "PORT"
        || name == "NAME"
        || name == "SERVICE_HOST"
        || name.starts_with("SERVICE_PORT")
        || name
            .strip_prefix("PORT_")
            .is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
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
            ("KAFKA_SERVICE_PORT_TCP", None),
            ("KAFKA_PORT_9092_TCP_ADDR", None),
            ("KAFKA_", None),
            ("PATH", None),
        ] {
            assert_eq!(key(variable).as_deref(), expected, "{variable}");
        }
    }
}
