//! Consequences of TLS and logins for the other listeners, and protections that would have no effect.

use super::*;
use crate::{ClientAuth, MetricsLogin, Store};

const CLOSED: &str = "listeners=SASL_SSL://:9092\nsasl.enabled.mechanisms=SCRAM-SHA-512\n\
                      listener.name.sasl_ssl.ssl.keystore.location=/clients.pem\n";

/// The key stores of the admin listener, the registry and the proxy at this address.
fn key_stores(address: &str, more: &str) -> Vec<Option<String>> {
    let config = from_file(&format!(
        "{CLOSED}admin.listener={address}:1\nschema.registry.listener={address}:2\n\
         http.proxy.listener={address}:3\n{more}"
    ));
    let admin = config.admin_listener.unwrap().address;
    let addresses =
        [admin, config.registry_listener.unwrap().address, config.http_proxy.unwrap().address];
    let path = |address: HttpAddress| match &address.tls?.key_store {
        Store::File { path, .. } => Some(path.display().to_string()),
        Store::Pem(_) => panic!("not a file"),
    };
    addresses.map(path).to_vec()
}

#[test]
fn an_address_without_a_scheme_has_the_tls_of_the_clients() {
    let all = |path: &str| vec![Some(path.to_owned()); 3];
    assert_eq!(key_stores("", ""), all("/clients.pem"));
    assert_eq!(key_stores("10.0.0.1", ""), all("/clients.pem"));
    assert_eq!(key_stores("https://", "ssl.keystore.location=/all.pem"), all("/all.pem"));
    assert_eq!(key_stores("http://", ""), [None, None, None]);
    assert_eq!(key_stores("127.0.0.1", ""), [None, None, None]);

    let own = key_stores("", "listener.name.admin.ssl.keystore.location=/admin.pem");
    assert_eq!(own[..2], [Some("/admin.pem".to_owned()), Some("/clients.pem".to_owned())]);
}

#[test]
fn the_demand_for_certificates_is_inherited_and_tools_see_the_scheme() {
    let config = from_file(&format!(
        "{CLOSED}admin.listener=:1\nssl.truststore.location=/ca.pem\nlistener.name.sasl_ssl.ssl.client.auth=required"
    ));
    assert_eq!(config.static_configs["admin.listener"], "https://:1");

    let admin = config.admin_listener.unwrap();
    assert_eq!(admin.address.tls.unwrap().client_auth, ClientAuth::Required);
    assert_eq!(admin.logins, ["SASL_SSL"]);
}

#[test]
fn names_in_metrics_need_a_login_if_clients_do() {
    let login = |file: &str| from_file(file).admin_listener.unwrap().metrics_login;
    assert_eq!(login(""), MetricsLogin::None);
    assert_eq!(login(CLOSED), MetricsLogin::Names);
    assert_eq!(login(&format!("{CLOSED}admin.metrics.login.enable=true")), MetricsLogin::All);
    assert_eq!(login(&format!("{CLOSED}admin.metrics.login.enable=false")), MetricsLogin::None);
}

#[test]
fn a_protection_without_effect_stops_the_start() {
    const TOKENS: &str = "listeners=A://:1,B://:2\nlistener.security.protocol.map=A:SASL_PLAINTEXT,B:SASL_PLAINTEXT\n\
        inter.broker.listener.name=A\nsasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.expected.issuer=i\n\
        sasl.oauthbearer.jwks.endpoint.url=file:/keys\n";

    for (file, setting, remedy) in [
        (CLOSED, "ssl.client.auth=required", "set listener.name.sasl_ssl.ssl.client.auth"),
        (CLOSED, "listener.name.saslssl.ssl.client.auth=required", "correct the name"),
        (CLOSED, "listener.name.admin.ssl.client.auth=required", "use https:// in admin.listener"),
        (CLOSED, "listener.name.sasl_ssl.PLAIN.connections.max.reauth.ms=1", "in lower case"),
        ("", "ssl.client.auth=required", "no listener uses TLS"),
        ("", "listener.name.plaintext.ssl.client.auth=required", "has no TLS"),
        ("", "allow.everyone.if.no.acl.found=false", "set authorizer.class.name"),
        ("remote.log.storage.url=gs://b\n", "remote.log.storage.kms.key=k", "only S3"),
        (
            TOKENS,
            "listener.name.a.sasl.oauthbearer.groups.claim.name=groups",
            "listener B would ignore",
        ),
    ] {
        let errors = errors_of(&format!("{file}{setting}"));
        assert!(errors.contains(remedy), "{setting}: {errors}");
    }

    from_file(&format!(
        "{CLOSED}ssl.client.auth=required\nlistener.name.sasl_ssl.ssl.client.auth=none"
    ));
}
