//! TLS settings of listeners.

use super::*;
use crate::{ClientAuth, Store, Tls, TlsVersions};

/// The TLS settings of the first listener.
fn tls_of(file: &str) -> Tls {
    let config = from_file(file);
    (**config.listeners[0].tls.as_ref().unwrap()).clone()
}

fn path_and_password(store: &Store) -> (&str, Option<&str>) {
    let Store::File { path, password } = store else { panic!("not a file") };
    (path.to_str().unwrap(), password.as_ref().map(Secret::expose))
}

const SSL: &str = "listeners=SSL://localhost:9092\nssl.keystore.location=/a.jks\n";

#[test]
fn keys_with_the_prefix_of_a_listener_have_precedence_one_by_one() {
    let tls = tls_of(
        "listeners=OUTSIDE://localhost:9092\nlistener.security.protocol.map=OUTSIDE:SSL\n\
         ssl.keystore.location=/a.jks\nssl.keystore.password=one\nssl.truststore.location=/t.jks\n\
         listener.name.outside.ssl.keystore.location=/b.jks\n\
         listener.name.outside.ssl.client.auth=required\nlistener.name.other.ssl.client.auth=none",
    );
    assert_eq!(path_and_password(&tls.key_store), ("/b.jks", Some("one")));
    assert_eq!(path_and_password(tls.trust_store.as_ref().unwrap()), ("/t.jks", None));
    assert_eq!(tls.client_auth, ClientAuth::Required);
    assert_eq!(tls.versions, TlsVersions { tls12: true, tls13: true });
}

#[test]
fn keys_and_certificates_can_be_part_of_the_configuration() {
    let tls = tls_of(
        "listeners=SSL://localhost:9092\nssl.keystore.key=KEY\nssl.keystore.certificate.chain=CHAIN\n\
         ssl.truststore.certificates=CA",
    );
    let text = |store: &Store| match store {
        Store::Pem(text) => text.expose().to_owned(),
        Store::File { .. } => panic!("a file"),
    };
    assert_eq!(text(&tls.key_store), "KEY\nCHAIN");
    assert_eq!(text(tls.trust_store.as_ref().unwrap()), "CA");
}

#[test]
fn incomplete_tls_settings_are_rejected() {
    for (file, message) in [
        ("listeners=SSL://localhost:9092", "`ssl.keystore.location`: listener SSL uses TLS"),
        (&format!("{SSL}ssl.client.auth=required"), "which requires a trust store"),
        (&format!("{SSL}ssl.client.auth=requested"), "which requires a trust store"),
        (&format!("{SSL}ssl.enabled.protocols=TLSv1.1"), "set TLSv1.2, TLSv1.3 or both"),
        (&format!("{SSL}ssl.keystore.key=x"), "cannot be combined"),
        ("listeners=SSL://localhost:9092\nssl.keystore.key=x", "must be set together"),
        (
            &format!("{SSL}listener.name.ssl.ssl.principal.mapping.rules=x"),
            "server.properties:3: `listener.name.ssl.ssl.principal.mapping.rules`: \"x\" is not a rule",
        ),
    ] {
        let errors = errors_of(file);
        assert!(errors.contains(message), "{file}: {errors}");
        assert_eq!(errors.lines().count(), 1, "{file}: {errors}");
    }
}

#[test]
fn secrets_are_not_part_of_the_printed_configuration() {
    let file = format!(
        "{SSL}ssl.keystore.password=top-secret\nlistener.name.ssl.ssl.key.password=top-secret"
    );
    let config = from_file(&file);
    assert!(!format!("{:?}{:?}", rows(&config), config.static_configs).contains("top-secret"));
}
