//! The HTTP proxy, and the clusters of Kafka Connect.

use super::*;

#[test]
fn the_proxy_is_off_unless_it_has_an_address() {
    assert!(from_file("").http_proxy.is_none());
    let proxy = from_file("http.proxy.listener=:8082\nhttp.proxy.cors.origins=https://a,*")
        .http_proxy
        .unwrap();
    assert_eq!((proxy.address.port, proxy.origins.len(), proxy.requires_login), (8082, 2, false));

    let errors = errors_of("http.proxy.listener=:8082\nhttp.proxy.cors.origins=https://a/shop");
    assert!(errors.contains("`https://a/shop` is neither"), "{errors}");
}

#[test]
fn a_certificate_has_the_same_name_at_the_proxy() {
    let file = "listeners=SSL://localhost:9092\nhttp.proxy.listener=https://:8082\nssl.keystore.location=/key.pem\n\
                ssl.truststore.location=/ca.pem\nssl.client.auth=required\n\
                listener.name.ssl.ssl.principal.mapping.rules=RULE:CN=(.*)/$1/\n";
    let remedy = "listener.name.http_proxy.ssl.principal.mapping.rules";
    assert!(errors_of(file).contains(remedy));
    assert!(from_file(&format!("{file}{remedy}=RULE:CN=(.*)/$1/")).http_proxy.is_some());
}

#[test]
fn a_connect_cluster_has_urls_without_a_login() {
    let config = from_file(
        "connect.cluster.a.urls=http://b\nconnect.cluster.a.basic.auth.user.info=ann:hunter2",
    );
    assert_eq!(
        Vec::from_iter(config.connect.values().map(Secret::expose)),
        ["ann:hunter2", "http://b"]
    );

    for (file, cause) in [
        ("connect.cluster.a.urls=http://ann:hunter2@b", "put the login in"),
        ("connect.cluster.a.bearer.auth.token=hunter2", "no effect without"),
        ("connect.cluster.a.url=http://b", "unknown"),
    ] {
        let errors = errors_of(file);
        assert!(errors.contains(cause) && !errors.contains("hunter2"), "{errors}");
    }
}

#[test]
fn a_domain_name_is_allowed_only_if_the_configuration_has_it() {
    let config = from_file(
        "listeners=PLAINTEXT://:9092\nadvertised.listeners=PLAINTEXT://kafka-1.example:9092\n\
         http.allowed.hosts=Console.example, *.shop.example",
    );
    for host in [
        "localhost",
        "kafka",
        "10.0.0.1",
        "::ffff:10.0.0.1",
        "KAFKA-1.example",
        "console.example",
        "a.b.shop.example",
    ] {
        assert!(config.allowed_hosts.contains(host), "{host}");
    }
    for host in [
        "evil.example",
        "localhost.evil.example",
        "10.0.0.1.evil.example",
        "shop.example",
        "myshop.example",
    ] {
        assert!(!config.allowed_hosts.contains(host), "{host}");
    }

    for name in ["*", "*.", "https://a.example", "a.example:9644"] {
        assert!(errors_of(&format!("http.allowed.hosts={name}")).contains("no port"), "{name}");
    }
}
