//! Secure configurations of Apache Kafka need at most one more line.

use std::path::Path;

use chronik_env::{Disk, SimDisk};

use super::*;

const THREE: &str = "1@a:9093,2@b:9093,3@c:9093";

/// Checks that the only error names the key that corrects it.
fn needs_only_a_secret(mut sources: Sources) {
    let errors = parse(&sources).err().unwrap();
    let remedy = "give all nodes the same cluster.secret";
    assert!(matches!(&errors[..], [error] if error.to_string().contains(remedy)), "{errors:?}");
    sources.overrides.push(format!("cluster.secret={}", "f".repeat(64)));
    assert_eq!(parse(&sources).err(), None);
}

/// A node with the security variables that the SSL files in Kafka's `docker/examples` use.
fn container(voters: &str) -> Sources {
    let environment = [
        ("KAFKA_NODE_ID", "1"),
        ("KAFKA_PROCESS_ROLES", "broker,controller"),
        ("KAFKA_CONTROLLER_QUORUM_VOTERS", voters),
        ("KAFKA_CONTROLLER_LISTENER_NAMES", "CONTROLLER"),
        ("KAFKA_LISTENERS", "SSL://:9092,CONTROLLER://:9093,SSL-INTERNAL://:9094"),
        ("KAFKA_ADVERTISED_LISTENERS", "SSL://localhost:9092,SSL-INTERNAL://a:9094"),
        ("KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", "SSL:SSL,SSL-INTERNAL:SSL,CONTROLLER:PLAINTEXT"),
        ("KAFKA_INTER_BROKER_LISTENER_NAME", "SSL-INTERNAL"),
        ("KAFKA_SECURITY_PROTOCOL", "SSL"),
        ("KAFKA_SSL_CLIENT_AUTH", "required"),
        ("KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM", ""),
        ("KAFKA_SSL_KEYSTORE_FILENAME", "key.jks"),
        ("KAFKA_SSL_TRUSTSTORE_FILENAME", "trust.jks"),
        ("KAFKA_SSL_KEY_CREDENTIALS", "password"),
        ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "password"),
        ("KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "password"),
    ];
    let (disk, directory) = (SimDisk::new(1), Path::new("/etc/kafka/secrets"));
    disk.create_dir_all(directory).unwrap();
    disk.write_atomically(&directory.join("password"), b"secret\n").unwrap();
    let mut sources = sources("", &environment, &[]);
    crate::credential_files::resolve(&mut sources.environment, &disk).unwrap();
    sources
}

#[test]
fn the_ssl_examples_of_kafkas_image_are_accepted() {
    assert_eq!(parse(&container("1@a:9093")).err(), None);
    needs_only_a_secret(container(THREE));
}

#[test]
fn a_kraft_file_with_sasl_ssl_is_accepted() {
    let file = r#"
        node.id=1
        process.roles=broker,controller
        controller.listener.names=CONTROLLER
        listeners=SASL_SSL://:9092,CONTROLLER://:9093
        listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:SASL_SSL
        security.inter.broker.protocol=SASL_SSL
        sasl.enabled.mechanisms=SCRAM-SHA-512
        sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
        sasl.mechanism.controller.protocol=PLAIN
        listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=\
            org.apache.kafka.common.security.scram.ScramLoginModule required username="a" password="b";
        listener.name.controller.sasl.enabled.mechanisms=PLAIN
        listener.name.controller.plain.sasl.jaas.config=\
            org.apache.kafka.common.security.plain.PlainLoginModule required \
            username="a" password="b" user_a="b";
        ssl.keystore.location=/key.jks
        ssl.keystore.password=secret
        ssl.truststore.location=/trust.jks
        authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
        super.users=User:a
    "#;
    needs_only_a_secret(sources(file, &[("KAFKA_CONTROLLER_QUORUM_VOTERS", THREE)], &[]));
}
