//! Authentication between nodes.

use super::*;
use crate::NodeAuthentication::{Certificates, None as Open, Rejected};

const SECRET: &str = "cluster.secret=0123456789abcdef0123456789abcdef";
const ONE: &str = "controller.quorum.voters=1@10.0.0.1:9093";
const THREE: &str = "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093";

/// Node 1, whose clients need a certificate, with a controller listener at `host` that uses `protocol`.
fn file(host: &str, protocol: &str, lines: &[&str]) -> String {
    format!(
        "node.id=1\nlisteners=SSL://:9092,CONTROLLER://{host}:9093\n\
         controller.listener.names=CONTROLLER\n\
         listener.security.protocol.map=SSL:SSL,CONTROLLER:{protocol}\n\
         ssl.keystore.location=/a.jks\nssl.truststore.location=/a.jks\nssl.client.auth=required\n{}",
        lines.join("\n")
    )
}

fn authentication(host: &str, protocol: &str, lines: &[&str]) -> NodeAuthentication {
    from_file(&file(host, protocol, lines)).node_authentication
}

#[test]
fn other_nodes_cannot_bypass_the_authentication_of_clients() {
    assert!(matches!(authentication("10.0.0.1", "PLAINTEXT", &[ONE]), Rejected));
    assert!(matches!(authentication("127.0.0.1", "PLAINTEXT", &[ONE]), Rejected));
    assert!(matches!(authentication("127.0.0.1", "SASL_SSL", &[ONE, SASL]), Rejected));
    for (host, protocol, reason) in [
        ("", "PLAINTEXT", "anyone who reaches listener CONTROLLER"),
        ("127.0.0.1", "PLAINTEXT", "anyone who reaches listener CONTROLLER"),
        ("10.0.0.1", "SASL_SSL", "listener CONTROLLER, which uses TLS or SASL"),
        ("127.0.0.1", "SASL_PLAINTEXT", "listener CONTROLLER, which uses TLS or SASL"),
    ] {
        let errors = errors_of(&file(host, protocol, &[THREE, SASL]));
        assert!(errors.contains(reason) && errors.contains("the same cluster.secret"), "{errors}");
        assert_eq!(errors.lines().count(), 1, "{errors}");

        let with_line = file(host, protocol, &[THREE, SASL, SECRET]);
        assert!(matches!(
            from_file(&with_line).node_authentication,
            NodeAuthentication::Secret { .. }
        ));
    }
}

const SASL: &str = "sasl.enabled.mechanisms=SCRAM-SHA-512";

#[test]
fn a_secret_is_long_and_can_be_replaced() {
    let NodeAuthentication::Secret { secrets, optional } =
        authentication("", "PLAINTEXT", &[THREE, &format!("{SECRET}, {}", "new!".repeat(8))])
    else {
        panic!("no secret")
    };
    let secrets: Vec<_> = secrets.iter().map(Secret::expose).collect();
    assert_eq!(secrets, ["0123456789abcdef0123456789abcdef", &"new!".repeat(8)]);
    assert!(!optional);
    for (line, message) in [
        ("cluster.secret=0123456789abcdef0123456789abcde", "less than 32 characters"),
        (&format!("{SECRET},"), "less than 32 characters"),
        (&[SECRET; 3].join(","), "more than two secrets"),
        ("cluster.secret.optional=true", "it requires cluster.secret"),
    ] {
        let errors =
            errors_of(&format!("{THREE}\nnode.id=1\ncontroller.listener.names=PLAINTEXT\n{line}"));
        assert!(errors.contains(message), "{line}: {errors}");
    }
}

#[test]
fn an_optional_secret_is_an_exposure() {
    let config =
        from_file(&file("", "PLAINTEXT", &[THREE, SECRET, "cluster.secret.optional=true"]));
    assert!(matches!(
        config.node_authentication,
        NodeAuthentication::Secret { optional: true, .. }
    ));
    assert!(config.exposures.iter().any(|exposure| exposure.kind == "open_cluster"));
}

#[test]
fn nodes_with_certificates_are_super_users() {
    let nodes = "super.users=User:CN=a;User:CN=b";
    let Certificates(found) = authentication("", "SSL", &[THREE, nodes]) else {
        panic!("no certificates")
    };
    assert_eq!(*found, ["User:CN=a", "User:CN=b"].map(String::from).into());
    assert!(matches!(authentication("", "SSL", &[ONE]), Rejected));
    let errors = errors_of(&file("", "SSL", &[THREE]));
    assert!(errors.contains("`super.users`") && errors.contains("certificates"), "{errors}");
    let anonymous =
        file("", "SSL", &[THREE, nodes, "listener.name.controller.ssl.client.auth=requested"]);
    assert!(errors_of(&anonymous).contains("`cluster.secret`"));
    let secret = authentication("", "SSL", &[THREE, nodes, SECRET]);
    assert!(matches!(secret, NodeAuthentication::Secret { .. }), "the secret has precedence");
}

#[test]
fn clients_cannot_use_an_open_controller_listener_to_bypass_their_authentication() {
    let nodes_only = |host, protocol, lines: &[&str]| {
        let config = from_file(&file(host, protocol, lines));
        assert!(!config.listeners[0].nodes_only);
        config.listeners[1].nodes_only
    };
    assert!(nodes_only("", "PLAINTEXT", &[THREE, SECRET]));
    assert!(nodes_only("10.0.0.1", "PLAINTEXT", &[ONE]));
    assert!(nodes_only("127.0.0.1", "PLAINTEXT", &[THREE, SECRET]));
    assert!(!nodes_only("", "SASL_SSL", &[THREE, SECRET, SASL]));
    assert!(!nodes_only("", "PLAINTEXT", &[THREE, SECRET, "ssl.client.auth=none"]));
}

#[test]
fn a_controller_with_a_secret_rejects_anonymous_clients() {
    let file = "node.id=1\nprocess.roles=controller\nlisteners=CONTROLLER://:9093\n\
        controller.listener.names=CONTROLLER";
    assert!(from_file(&[file, THREE, SECRET].join("\n")).listeners[0].nodes_only);
    assert!(!from_file(&[file, THREE].join("\n")).listeners[0].nodes_only);
}

#[test]
fn records_are_not_replicated_without_encryption_beside_a_tls_listener() {
    let only_encrypted =
        |host, lines: &[&str]| file(host, "PLAINTEXT", lines).replace("auth=required", "auth=none");
    let authentication =
        |host, lines: &[&str]| from_file(&only_encrypted(host, lines)).node_authentication;

    assert!(errors_of(&only_encrypted("10.0.0.1", &[THREE])).contains("without encryption"));
    assert!(matches!(
        authentication("10.0.0.1", &[THREE, SECRET]),
        NodeAuthentication::Secret { .. }
    ));
    assert!(matches!(authentication("10.0.0.1", &[ONE]), Rejected));
    assert!(matches!(authentication("127.0.0.1", &[THREE]), Open));
}
