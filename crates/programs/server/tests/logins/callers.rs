//! The console passes its user and the address of the browser to each broker.

use std::net::Ipv4Addr;

use serde_json::{Value, json};

use super::consoles::{Consoles, Origin, PASSWORD};
use crate::{
    program::free_port,
    wait::{wait_for, wait_for_text},
};

const DENIED: Origin = Origin { address: Ipv4Addr::new(127, 0, 0, 2), forwarded_for: None };
const PROXY: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 3);

/// A topic with one partition on each node, which ann may use.
fn create_topic(consoles: &Consoles) {
    consoles.cluster.run("topic create t -p 3 -r 1");
    consoles.cluster.run("acl grant ann all topic:t");
    // With a right on another topic, a denied write gets as far as the leader of its partition.
    consoles.cluster.run("acl grant ann write topic:other");
}

/// The statuses of a write to each partition and of a read, through node 1.
fn write_and_read(consoles: &Consoles, origin: Origin, cookie: &str) -> [u16; 4] {
    let send = |body: Option<&Value>| {
        consoles.send_from(origin, 1, cookie, "/topics/t/records", body).status
    };
    let write = |partition: i32| send(Some(&json!({"partition": partition, "value": "v"})));
    [write(0), write(1), write(2), send(None)]
}

#[test]
fn rights_quotas_and_the_audit_log_have_the_address_of_the_browser() {
    let settings = [
        "sasl.enabled.mechanisms=SCRAM-SHA-512",
        "audit.enable=true",
        "http.trusted.proxies=127.0.0.3",
    ];
    let consoles = Consoles::start("callers", settings.map(str::to_owned).into());
    create_topic(&consoles);
    consoles.cluster.run("acl grant ann read,write topic:t --deny --host 127.0.0.2");
    let cookie = consoles.log_in(1, "ann");
    let expect = |origin: Origin, status: u16| {
        let statuses = || write_and_read(&consoles, origin, &cookie);
        wait_for("the statuses of the address", statuses, |seen| *seen == [status; 4]);
    };

    expect(Origin::LOCAL, 200);
    expect(DENIED, 403);
    expect(Origin { forwarded_for: Some("127.0.0.1"), ..DENIED }, 403);
    expect(Origin { address: PROXY, forwarded_for: Some("127.0.0.1, 127.0.0.2") }, 403);
    expect(Origin { address: PROXY, forwarded_for: Some("192.0.2.7") }, 200);
    expect(Origin { address: PROXY, forwarded_for: Some("unknown") }, 400);

    let schema = json!({"format": "AVRO", "text": "\"string\""});
    let register = |origin, subject: &str| {
        let path = format!("/subjects/{subject}/versions");
        consoles.send_from(origin, 1, &cookie, &path, Some(&schema)).status
    };
    wait_for(
        "the registry accepts a schema",
        || register(Origin::LOCAL, "t-value"),
        |status| *status == 200,
    );
    assert_eq!(register(DENIED, "t-key"), 403);

    // Each leader has refused the write itself.
    for node in 1..=3 {
        let record = format!(
            r#""node":{node},"event":"denied","principal":"User:ann","address":"127.0.0.2""#
        );
        consoles.cluster.retry_until("consume __chronik_audit --all", 0, &record);
    }
    let login = json!({"user": "ann", "password": PASSWORD});
    let behind_proxy = Origin { address: PROXY, forwarded_for: Some("192.0.2.8") };
    assert_eq!(consoles.send_from(behind_proxy, 1, "", "/login", Some(&login)).status, 200);
    let record = r#""address":"192.0.2.8","action":"SCRAM-SHA-512""#;
    consoles.cluster.wait_for_output("consume __chronik_audit --all", record);

    consoles.cluster.run("config set cluster max.connections.per.ip.overrides=192.0.2.9:0");
    let limited = Origin { address: PROXY, forwarded_for: Some("192.0.2.9") };
    wait_for_text("the error", "max.connections.per.ip", || {
        consoles.send_from(limited, 1, &cookie, "/topics/t/records", None).json().to_string()
    });
}

#[test]
fn the_console_needs_neither_the_certificates_nor_the_addresses_of_the_listeners() {
    const STORES: &str =
        concat!(env!("CARGO_MANIFEST_DIR"), "/../../base/security/src/tls/tests/stores");
    let mut consoles = Consoles::with_passwords("callers-tls");
    create_topic(&consoles);

    // No node trusts the certificate of another one, and all advertise the same closed port.
    let closed = free_port();
    let common = consoles.settings.clone();
    for (node, store) in [(1, "self-signed.pem"), (2, "pinned.pem"), (3, "p521.pem")] {
        let client = consoles.cluster.ports[node - 1].0;
        let own = [
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_SSL".to_owned(),
            format!("ssl.keystore.location={STORES}/{store}"),
            format!("advertised.listeners=PLAINTEXT://127.0.0.1:{client},SASL_PLAINTEXT://127.0.0.1:{closed}"),
        ];
        consoles.settings = [common.as_slice(), &own].concat();
        consoles.restart(&[node]);
    }

    let cookie = consoles.log_in(1, "ann");
    let statuses = || write_and_read(&consoles, Origin::LOCAL, &cookie);
    wait_for("each broker is reached", statuses, |seen| *seen == [200; 4]);

    // A record that is much larger than the buffers passes in both directions.
    let value = "x".repeat(900_000);
    for partition in 0..3 {
        let record = json!({"partition": partition, "value": value});
        let produced = consoles.send(1, &cookie, "/topics/t/records", Some(&record)).json();
        let path = format!("/topics/t/records/{partition}/{}", produced["offset"]);
        assert!(
            consoles.send(1, &cookie, &path, None).json().to_string().contains(&value),
            "{path}"
        );
    }
}
