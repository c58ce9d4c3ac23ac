//! Logins, certificates and rights of the command line at a node.

mod callers;
mod consoles;
mod personal;
mod provider_outage;
mod providers;
mod sessions;

use std::time::Duration;

use chronik_client::{Connection, ConnectionOptions};
use chronik_protocol::messages::MetadataRequest;
use chronik_security::sasl::{ClientCredentials, Mechanism};
use chronik_types::{HostPort, Secret};

use crate::program::{Cluster, Directory, Node, Output, SETTINGS, free_port};

const STORES: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../../base/security/src/tls/tests/stores");

fn start(directory: &Directory, protocol: &str, settings: &[&str]) -> Node {
    let listeners = format!("listeners={protocol}://127.0.0.1:0");
    let settings = [&[listeners.as_str(), "admin.listener="], settings].concat();
    Node::start_with(&directory.0.join("data"), &settings)
}

#[track_caller]
fn assert_output(Output { text, code }: Output, expected_code: i32, expected: &str) {
    assert!(code == expected_code && text.contains(expected), "exit code {code}: {text}");
}

#[tokio::test]
async fn a_connection_logs_in_again_and_a_wrong_password_is_named() {
    let directory = Directory::new("sessions");
    let settings = [
        "sasl.enabled.mechanisms=SCRAM-SHA-256",
        "bootstrap.scram.credentials=SCRAM-SHA-256=[name=ann,password=right]",
        "connections.max.reauth.ms=2000",
    ];
    let node = start(&directory, "SASL_PLAINTEXT", &settings);
    let login =
        "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-256 -X sasl.username=ann";
    let run = |command: &str| node.shell(command, &directory.0);
    let wrong = run(&format!("chronik topic list {login} -X sasl.password=wrong"));
    assert_output(wrong, 7, "error: 127.0.0.1:9092: the login failed");
    assert_output(run("chronik topic list"), 6, "If the listener requires a login");

    let mut options = ConnectionOptions::new("test", Duration::from_secs(30));
    let mechanism = Mechanism::from_name("SCRAM-SHA-256").unwrap();
    let user = "ann".to_owned();
    let password = Secret::new("right");
    options.security.login = Some(ClientCredentials { mechanism, user, password });
    let address = HostPort::parse(&node.address).unwrap();
    let connection = Connection::open(&address, &options).await.unwrap();
    for _ in 0..2 {
        // The session ends by time alone. Without a new login, the next request closes the connection.
        tokio::time::sleep(Duration::from_millis(2_100)).await;
        let request = MetadataRequest::default();
        let (first, second) = tokio::join!(connection.call(&request), connection.call(&request));
        for reply in [first, second] {
            assert_eq!(reply.unwrap().decode().unwrap().brokers.len(), 1);
        }
    }
}

#[test]
fn certificates_are_accepted_or_rejected_with_the_reason() {
    let directory = Directory::new("certificates-of-commands");
    let key_store = format!("ssl.keystore.location={STORES}/self-signed.pem");
    let trust_store = format!("ssl.truststore.location={STORES}/ca.der");
    let node = start(&directory, "SSL", &[&key_store, &trust_store, "ssl.client.auth=required"]);
    let port = node.address.rsplit_once(':').unwrap().1;
    let run = |host: &str, trusted: &str, key: &str| {
        let key =
            if key.is_empty() { key } else { &format!("-X ssl.keystore.location={STORES}/{key}") };
        let command = format!(
            "chronik topic list -b {host}:{port} -X security.protocol=SSL \
             -X ssl.truststore.location={STORES}/{trusted} {key}"
        );
        node.shell(&command, &directory.0)
    };
    assert_output(run("localhost", "self-signed.pem", "v1.pem"), 0, "");
    assert_output(run("127.0.0.1", "self-signed.pem", "v1.pem"), 6, "is not valid for 127.0.0.1");
    assert_output(run("localhost", "ca.der", "v1.pem"), 6, "of the broker is not trusted");
    assert_output(run("localhost", "self-signed.pem", ""), 6, "requires a certificate");
    assert_output(run("localhost", "self-signed.pem", "sha1.pem"), 6, "does not accept the cert");
    assert_output(run("localhost", "self-signed.pem", "rsa1024.pem"), 3, "RSA key of 1024 bits");
    assert_output(node.shell("chronik topic list", &directory.0), 6, "the listener uses TLS");
}

#[test]
fn a_range_of_addresses_is_denied() {
    let directory = Directory::new("ranges");
    let node =
        start(&directory, "PLAINTEXT", &[SETTINGS[0], "allow.everyone.if.no.acl.found=true"]);
    let run = |command: &str| node.shell(&format!("chronik {command}"), &directory.0);
    let deny = |host: &str| run(&format!("acl grant '*' write topic:t --deny --host {host}"));
    assert_output(run("topic create t && chronik acl grant '*' all topic:t"), 0, "");
    assert_output(deny("localhost"), 2, "identified by their IP address only");
    assert_output(deny("127.0.0.0/33"), 2, "from 0 to 32");
    assert_output(deny("128.0.0.0/8"), 0, "Added");
    assert_output(run("produce t first"), 0, "");
    assert_output(deny("127.0.0.0/8"), 0, "Added");
    assert_output(run("produce t second"), 7, "");
    assert_output(run("acl explain ann write topic:t --host 127.1.2.3"), 0, "may not");
    assert_output(run("acl revoke '*' --deny --host 127.0.0.1/8"), 0, "from 127.0.0.0/8");
    assert_output(run("produce t third"), 0, "");
}

#[test]
fn the_trust_store_of_the_login_module_applies_to_the_identity_provider() {
    let stores = concat!(env!("CARGO_MANIFEST_DIR"), "/../../drivers/net/src/tls/tests/stores");
    // The admin listener of another node stands in for the provider. Its response is no set of keys.
    let directory = Directory::new("provider-tls");
    let address = format!("127.0.0.1:{}", free_port());
    let listener = format!("admin.listener=https://{address}");
    let keys = format!("listener.name.admin.ssl.keystore.location={stores}/server.pem");
    let _provider = start(&directory, "PLAINTEXT", &[&listener, &keys]);
    for (store, expected) in
        [("trust.jks", "404"), ("other-ca.pem", "certificate"), ("missing", "its trust store")]
    {
        let mut cluster = Cluster::start_single("provider-trust", &[]);
        cluster.kill(1);
        let (client, controller) = cluster.ports[0];
        let listeners = format!(
            "listeners=SASL_PLAINTEXT://127.0.0.1:{client},CONTROLLER://127.0.0.1:{controller}"
        );
        let module = format!(
            "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.\
             OAuthBearerLoginModule required ssl.truststore.location=\"{stores}/{store}\" ssl.truststore.password=secret;"
        );
        let url =
            format!("sasl.oauthbearer.jwks.endpoint.url=https://ann:hunter2@{address}/api/v1/keys");
        let issuer = "sasl.oauthbearer.expected.issuer=https://id.example";
        cluster.start_node(
            1,
            &[&listeners, "sasl.enabled.mechanisms=OAUTHBEARER", &module, &url, issuer],
        );
        cluster.wait_for_log(1, "cannot read the keys of the identity provider");
        let log = std::fs::read_to_string(cluster.directory.0.join("1.log")).unwrap();
        let line = log.lines().find(|line| line.contains("cannot read the keys")).unwrap();
        assert!(line.contains(expected), "{store}: {line}");
        assert!(!log.contains("hunter2"), "{log}");
    }
}
