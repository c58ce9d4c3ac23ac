//! The listener of the schema registry.

use super::*;

const SASL: &str = "listeners=SASL_SSL://:9092\nsasl.enabled.mechanisms=SCRAM-SHA-512\n\
                    ssl.keystore.location=/key.pem\nssl.truststore.location=/ca.pem\n";
const CERTIFICATES: &str = "listeners=SSL://:9092\nssl.client.auth=required\n\
                            ssl.keystore.location=/key.pem\nssl.truststore.location=/ca.pem\n";
const HTTPS: &str = "schema.registry.listener=https://:8081\n";

fn registry(lines: &[&str]) -> RegistryListener {
    from_file(&lines.concat()).registry_listener.unwrap()
}

#[test]
fn the_default_opens_nothing_that_was_closed() {
    let host = |file: &str, is_image: &str| {
        let config = parse(&sources(file, &[("CHRONIK_IMAGE", is_image)], &[])).unwrap();
        assert!(config.exposures.iter().all(|found| !found.text.contains("registry")));
        let registry = config.registry_listener.unwrap();
        assert!(registry.is_default && registry.address.port == 8081);
        registry.address.host
    };
    assert_eq!(host("", "true"), "");
    assert_eq!(host("listeners=PLAINTEXT://:9092", "false"), "127.0.0.1");
    for file in ["listeners=PLAINTEXT://127.0.0.1:9092", SASL, CERTIFICATES] {
        assert_eq!(host(file, "true"), "127.0.0.1", "{file}");
    }
    let controller = "process.roles=controller\ncontroller.listener.names=C\n\
                      listeners=C://127.0.0.1:9093\ncontroller.quorum.voters=1@127.0.0.1:9093";
    for file in [controller, "schema.registry.listener="] {
        assert!(from_file(file).registry_listener.is_none(), "{file}");
    }
    assert!(errors_of("schema.registry.listener=8081").contains("not of the form host:port"));
}

#[test]
fn logins_are_those_of_the_listeners_for_clients() {
    assert!(!registry(&[]).requires_login && registry(&[CERTIFICATES]).requires_login);
    let tls = registry(&[CERTIFICATES, HTTPS]).address.tls.unwrap();
    assert_eq!(tls.client_auth, ClientAuth::Required);
    assert_eq!(registry(&[SASL]).sasl_listeners, ["SASL_SSL"]);
    let both = "listener.name.sasl_ssl.ssl.client.auth=required\n";
    assert!(registry(&[SASL, both, HTTPS]).sasl_listeners.is_empty());
    let own = "listener.name.registry.ssl.client.auth=required";
    assert_eq!(registry(&[SASL, both, HTTPS, own]).sasl_listeners, ["SASL_SSL"]);
    assert_eq!(from_file(&[SASL, HTTPS, own].concat()).notices, [] as [String; 0]);
}

#[test]
fn an_address_for_other_hosts_is_an_exposure_without_login_or_encryption() {
    let kinds = |lines: &[&str]| {
        let exposures = from_file(&lines.concat()).exposures.into_iter();
        let own = exposures.filter(|found| found.text.contains("registry"));
        own.map(|found| found.kind).collect::<Vec<_>>().join(",")
    };
    let http = "schema.registry.listener=:8081";
    assert_eq!(kinds(&[http]), "open_listener");
    assert_eq!(kinds(&[SASL, "schema.registry.listener=http://:8081"]), "plain_passwords");
    assert_eq!(kinds(&[SASL, http]), "");
    assert_eq!(kinds(&[SASL, HTTPS]), "");
}
