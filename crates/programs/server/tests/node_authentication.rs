//! Authentication between the nodes of a cluster, each in a process of its own.

use crate::program::Cluster;

const SECRET: &str = "cluster.secret=0123456789abcdef0123456789abcdef";
const OTHER: &str = "cluster.secret=fedcba9876543210fedcba9876543210";
const BOTH: &str =
    "cluster.secret=fedcba9876543210fedcba9876543210,0123456789abcdef0123456789abcdef";
const OPTIONAL: &str = "cluster.secret.optional=true";
const STORES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../drivers/net/src/tls/tests/stores");

/// Checks that node 3 takes no part in the cluster with any of `excluded`, and does with `settings`. In each
/// case it logs the text.
fn assert_excluded(name: &str, settings: &[&str], excluded: &[(&[&str], &str)]) {
    let mut cluster = Cluster::start(name, settings);
    // Each node leads one partition.
    cluster.run("topic create orders -p 3 -r 3");
    for (round, (settings, reason)) in excluded.iter().enumerate() {
        cluster.kill(3);
        cluster.start_node(3, settings);
        cluster.wait_for_log(3, reason);
        for partition in 0..3 {
            cluster.run(&format!("produce orders -p {partition} {round}"));
        }
        let partitions = cluster.run("partition list orders --under-replicated");
        assert_eq!(partitions.matches("orders").count(), 3, "node 3 has records: {partitions}");
        let status = cluster.run("cluster status");
        assert_eq!(status.matches(" active ").count(), 2, "{status}");
    }
    cluster.kill(2);
    let without_majority = cluster.try_run("topic create payments -r 1 --timeout 5s");
    assert!(without_majority.is_err(), "node 3 has voted");
    cluster.kill(3);
    cluster.start_node(3, settings);
    cluster.wait_until_ready(3);
    cluster.wait_for_leaders("orders");
    // The request that has timed out can still have been carried out.
    cluster.run("topic create payments -r 1 --if-missing");
    cluster.run("produce orders last");
    let records = cluster.run("consume orders --all -f %s\\n");
    assert_eq!(records.lines().count(), 3 * excluded.len() + 1, "{records}");
}

#[test]
fn a_node_with_another_secret_can_neither_join_nor_read_nor_vote() {
    let excluded: &[(&[&str], _)] = &[(&[OTHER], "not authenticated"), (&[], "not authenticated")];
    assert_excluded("other-secret", &[SECRET], excluded);
}

#[test]
fn a_node_with_the_certificate_of_a_client_is_excluded() {
    let key_store =
        |name| format!("listener.name.controller.ssl.keystore.location={STORES}/{name}");
    let trust_store = format!("listener.name.controller.ssl.truststore.location={STORES}/ca.pem");
    let (node, client) = (key_store("server.pem"), key_store("alice.pem"));
    let certificate = |key_store| {
        [
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL",
            "listener.name.controller.ssl.client.auth=required",
            "super.users=User:CN=localhost",
            &trust_store,
            key_store,
        ]
    };
    let excluded: &[(&[&str], _)] = &[(&certificate(&client), "which is not in super.users")];
    assert_excluded("certificates", &certificate(&node), excluded);
}

#[test]
fn a_running_cluster_introduces_and_replaces_its_secret() {
    let mut cluster = Cluster::start("new-secret", &[]);
    cluster.run("topic create orders -p 1 -r 3");
    for settings in [&[SECRET, OPTIONAL][..], &[SECRET], &[BOTH], &[OTHER]] {
        cluster.restart_each(settings);
    }
    // The listener can use TLS and SASL for its clients; nodes connect to it without them.
    let key_store = format!("ssl.keystore.location={STORES}/server.pem");
    cluster.restart_each(&[
        OTHER,
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_SSL",
        "sasl.enabled.mechanisms=SCRAM-SHA-512",
        &key_store,
    ]);
    let records = cluster.run("consume orders --all -f %s\\n");
    assert_eq!(records.lines().count(), 15, "{records}");
}

#[test]
fn a_second_broker_on_the_same_machine_does_not_join_a_node_that_requires_logins() {
    let mut cluster = Cluster::new("same-machine", 2, &[]);
    let (client, controller) = cluster.ports[0];
    let voter = format!("controller.quorum.voters=1@127.0.0.1:{controller}");
    let listeners = format!(
        "listeners=SASL_PLAINTEXT://127.0.0.1:{client},CONTROLLER://127.0.0.1:{controller}"
    );
    cluster.start_node(1, &[&voter, &listeners, "sasl.enabled.mechanisms=SCRAM-SHA-512"]);
    cluster.wait_until_ready(1);

    let listeners = format!("listeners=PLAINTEXT://127.0.0.1:{}", cluster.ports[1].0);
    cluster.start_node(2, &[&voter, &listeners, "process.roles=broker"]);
    cluster.wait_for_log(2, "handshake rejected");
}

#[test]
fn a_bad_renewal_of_an_http_listener_is_a_problem_too() {
    let mut cluster = Cluster::new("http-renewal", 1, &[]);
    let store = cluster.directory.0.join("registry.pem");
    std::fs::copy(format!("{STORES}/server.pem"), &store).unwrap();
    let key = format!("listener.name.registry.ssl.keystore.location={}", store.display());
    cluster.start_node(
        1,
        &["min.insync.replicas=1", "schema.registry.listener=https://127.0.0.1:0", &key],
    );
    cluster.wait_until_healthy();

    std::fs::write(&store, "no store").unwrap();
    cluster.retry_until(
        "cluster health",
        10,
        "schema.registry.listener of node 1 keeps its previous",
    );
}

#[test]
fn a_renewal_that_would_fail_at_the_next_start_is_a_problem_and_prevents_a_stop() {
    let mut cluster = Cluster::new("renewal", 3, &[]);
    let directory = cluster.directory.0.clone();
    let stored = |name: &str| std::fs::read_to_string(format!("{STORES}/{name}")).unwrap();
    let install =
        |id: usize, text: &str| std::fs::write(directory.join(format!("{id}.pem")), text).unwrap();
    let trusted = directory.join("trusted.pem");
    std::fs::write(&trusted, stored("ca.pem") + &stored("public-ca.pem")).unwrap();
    for id in 1..=3 {
        install(id, &stored("server.pem"));
        cluster.start_node(
            id,
            &[
                "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL",
                "ssl.client.auth=required",
                "super.users=User:CN=localhost",
                &format!("ssl.truststore.location={}", trusted.display()),
                &format!("ssl.keystore.location={}/{id}.pem", directory.display()),
            ],
        );
    }
    cluster.wait_until_healthy();

    let [old, new] = ["server.pem", "server-v1.pem"].map(stored);
    let certificate_start = |text: &str| text.find("-----BEGIN CERTIFICATE").unwrap();
    install(2, &[&old[..certificate_start(&old)], &new[certificate_start(&new)..]].concat());
    install(3, &stored("server-only.pem"));
    for id in [2, 3] {
        let text = format!("Listener CONTROLLER of node {id} keeps its previous certificates");
        cluster.retry_until("cluster health", 10, &text);
        cluster.expect(&format!("cluster can-stop {id} --allow-unavoidable"), 10, &text);
    }
    cluster.run("cluster can-stop 1 --wait 60s");

    [2, 3].into_iter().for_each(|id| install(id, &new));
    cluster.wait_until_healthy();
    cluster.run("cluster can-stop 3 --wait 60s");
}
