//! Clusters in containers: probes during a rolling update, and ports that are published under other numbers.

use std::{
    io::{Read, Write},
    net::TcpStream,
};

use crate::program::{Cluster, free_port};
use crate::wait::wait_for_text;

/// Repeats a request until the response contains a text.
#[track_caller]
fn await_response(port: u16, path: &str, text: &str) -> String {
    wait_for_text(path, text, || {
        let mut response = String::new();
        if let Ok(mut stream) = TcpStream::connect(("127.0.0.1", port)) {
            stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).unwrap();
            stream.read_to_string(&mut response).unwrap();
        }
        response
    })
}

#[test]
fn a_node_is_in_sync_when_it_has_caught_up_with_the_partitions_that_have_a_leader() {
    let port = free_port();
    let admin = format!("admin.listener=127.0.0.1:{port}");
    let mut cluster = Cluster::start_each("in-sync", [&[], &[], &[&admin]]);
    cluster.run("topic create orders -p 1 -r 3 -c follower.replication.throttled.replicas=*");
    cluster.run("topic create single -p 3 -r 1");
    cluster.kill(3);
    cluster.run("config set cluster follower.replication.throttled.rate=1 -y");
    std::fs::write(cluster.directory.0.join("lines"), ("x".repeat(100_000) + "\n").repeat(200))
        .unwrap();
    cluster.run("produce orders --file lines");
    cluster.start_node(3, &[&admin]);
    await_response(port, "/readyz", "200 OK");
    await_response(port, "/readyz?in_sync", "replicas that are catching up");
    cluster.run("config unset cluster follower.replication.throttled.rate -y");
    await_response(port, "/readyz?in_sync", "200 OK");

    // Without node 2, a partition of `single` has no leader.
    (1..=3).for_each(|id| cluster.kill(id));
    cluster.start_node(1, &[]);
    cluster.start_node(3, &[&admin]);
    await_response(port, "/readyz?in_sync", "200 OK");
}

#[test]
fn the_console_reads_other_nodes_whose_advertised_addresses_are_for_the_host() {
    let admin_port = free_port();
    let controller_ports = [(); 3].map(|()| free_port());
    let voters = (1..).zip(controller_ports).map(|(id, port)| format!("{id}@127.0.0.{id}:{port}"));
    let voters = format!("controller.quorum.voters={}", voters.collect::<Vec<_>>().join(","));
    let mut cluster = Cluster::start("published", &[]);
    cluster.run("topic create orders -p 3 -r 1");
    (0..3).for_each(|partition| {
        drop(cluster.run(&format!("produce orders value-{partition} -p {partition}")))
    });
    (1..=3).for_each(|id| cluster.kill(id));
    for (id, controller) in (1..).zip(controller_ports) {
        let port = cluster.ports[id - 1].0;
        let listeners =
            format!("listeners=PLAINTEXT://:{port},CONTROLLER://127.0.0.{id}:{controller}");
        let advertised = format!("advertised.listeners=PLAINTEXT://host.invalid:{port}");
        let admin = format!(
            "admin.listener={}",
            if id == 1 { format!("127.0.0.1:{admin_port}") } else { String::new() }
        );
        cluster.start_node(id, &[&voters, &listeners, &advertised, &admin]);
    }
    for partition in 0..3 {
        await_response(
            admin_port,
            &format!("/api/v1/topics/orders/records/{partition}/0"),
            &format!("value-{partition}"),
        );
    }
}
