//! Harmless settings that a release has accepted cause a warning, not an error.

use chronik_env::SimDisk;

use super::*;

const SASL: &str =
    "listeners=SASL_PLAINTEXT://localhost:9092\nsasl.enabled.mechanisms=SCRAM-SHA-512";

#[test]
fn keys_without_effect_cause_a_warning() {
    for (key, value) in [
        ("num.replica.fetchers", "0"),
        ("share.coordinator.threads", "2"),
        ("principal.builder.class", "x.Y"),
        ("listener.name.plaintext.ssl.engine.factory.class", "x.Y"),
    ] {
        let variable = format!("KAFKA_{}", key.to_uppercase().replace('.', "_"));
        let line = format!("{key}={value}");
        for sources in [sources(&line, &[], &[]), sources("", &[(&variable, value)], &[])] {
            let notices = parse(&sources).unwrap().notices.concat();
            assert!(notices.contains(&format!("without effect: {key};")), "{line}: {notices}");
        }
    }
}

#[test]
fn java_classes_are_rejected_where_they_would_protect_the_node() {
    for security in [
        SASL,
        "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
        "admin.listener=https://localhost:9644\nssl.keystore.location=/key.jks",
    ] {
        for key in ["principal.builder.class", "listener.name.admin.ssl.engine.factory.class"] {
            let errors = errors_of(&format!("{security}\n{key}=x.Y"));
            assert!(errors.contains("the Java class x.Y cannot be loaded"), "{errors}");
        }
    }
}

#[test]
fn a_long_heartbeat_interval_selects_the_session_timeout_of_kafka() {
    for (heartbeat, session) in [(2000, None), (2001, Some("9000")), (3000, Some("9000"))] {
        let config = from_file(&format!("broker.heartbeat.interval.ms={heartbeat}"));
        assert_eq!(config.static_configs.get(SESSION_TIMEOUT).map(String::as_str), session);
        let millis = config.cluster.session_timeout.as_millis().to_string();
        assert_eq!(millis, session.unwrap_or("3000"));
        assert_eq!(config.notices.len(), usize::from(session.is_some()));
    }
    for file in [
        "broker.heartbeat.interval.ms=9000",
        "broker.heartbeat.interval.ms=3000\nbroker.session.timeout.ms=3000",
    ] {
        assert!(errors_of(file).contains("fenced between two heartbeats"), "{file}");
    }
}

#[test]
fn only_a_node_with_sasl_requires_a_valid_jaas_file() {
    let path = std::path::Path::new("/jaas.conf");
    let missing = ConfigFile::read(&SimDisk::new(1), path).unwrap_err().to_string();
    for jaas_file in [
        Err(ConfigError::Syntax { origin: Origin::Default, reason: missing }),
        Ok(ConfigFile { path: path.to_owned(), text: "KafkaServer {".to_owned() }),
    ] {
        let with = |file| Sources { jaas_file: Some(jaas_file.clone()), ..sources(file, &[], &[]) };
        assert!(parse(&with("")).unwrap().notices.concat().contains("/jaas.conf"));
        assert!(parse(&with(SASL)).err().unwrap()[0].to_string().contains("/jaas.conf"));
    }
}
