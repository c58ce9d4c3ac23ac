//! Settings that give other hosts access.

use super::*;

fn exposures(listener: &str, lines: &[&str]) -> Vec<&'static str> {
    let lines = lines.join("\n");
    let config = from_file(&format!("node.id=1\nlisteners={listener}\n{lines}"));
    for Exposure { text, .. } in &config.exposures {
        assert!(text.ends_with(')'), "no remedy: {text}");
    }
    config.exposures.iter().map(|exposure| exposure.kind).collect()
}

#[test]
fn access_from_other_hosts_without_protection_is_reported() {
    const PLAIN: &str = "sasl.enabled.mechanisms=PLAIN\n\
        listener.name.sasl_plaintext.plain.sasl.jaas.config=\
        org.apache.kafka.common.security.plain.PlainLoginModule required user_a=\"b\";";
    const SCRAM: &str = "sasl.enabled.mechanisms=SCRAM-SHA-512";
    const SECRET: &str = "cluster.secret=0123456789abcdef0123456789abcdef";
    const STORE: &str = "ssl.keystore.location=/a.jks";
    assert_eq!(parse(&Sources::default()).unwrap().exposures, []);
    for (listener, lines, expected) in [
        ("PLAINTEXT://127.0.0.1:9092", &[][..], &[][..]),
        ("PLAINTEXT://:9092", &[SECRET], &["open_listener"]),
        ("PLAINTEXT://:9092", &[], &["open_listener"]),
        (
            "PLAINTEXT://127.0.0.1:9092,CONTROLLER://:9093",
            &["controller.listener.names=CONTROLLER", "process.roles=broker,controller"],
            &["open_cluster"],
        ),
        ("SSL://:9092", &[SECRET, STORE], &["open_listener"]),
        ("SASL_PLAINTEXT://:9092", &[SECRET, PLAIN], &["plain_passwords"]),
        ("SASL_PLAINTEXT://127.0.0.1:9092", &[SECRET, PLAIN], &[]),
        ("SASL_PLAINTEXT://:9092", &[SECRET, SCRAM], &[]),
        (
            "SASL_PLAINTEXT://:9092",
            &[SECRET, SCRAM, "cluster.secret.optional=true"],
            &["open_cluster"],
        ),
        (
            "PLAINTEXT://127.0.0.1:9092",
            &[
                "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                "super.users=User:admin;User:ANONYMOUS",
            ],
            &["anonymous_super_user"],
        ),
    ] {
        assert_eq!(exposures(listener, lines), expected, "{listener} {lines:?}");
    }
}
