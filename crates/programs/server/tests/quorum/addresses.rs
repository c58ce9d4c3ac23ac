//! Configured addresses win over stored ones.

use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};

use super::{copy, data, kill_all, log, produce, records, roles, start};
use crate::program::{Cluster, free_port};
use crate::wait::{TIMEOUT, wait_for};

fn start_broker(cluster: &mut Cluster) {
    let listeners = format!("listeners=PLAINTEXT://127.0.0.1:{}", cluster.ports[3].0);
    cluster.start_node(4, &["process.roles=broker", &listeners]);
}

/// Waits without a command, which would follow the old addresses in the metadata.
fn wait_until_serving(cluster: &Cluster, id: usize) {
    const API_VERSIONS: [u8; 14] = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0, 0];
    let request = || {
        let mut socket = TcpStream::connect(("127.0.0.1", cluster.ports[id - 1].0))?;
        socket.set_read_timeout(Some(TIMEOUT))?;
        socket.write_all(&API_VERSIONS)?;
        socket.read_exact(&mut [0; 4])
    };
    let observe = || request().map_err(|error| format!("{error}: {}", log(cluster, id)));
    wait_for(&format!("node {id} serves requests"), observe, Result::is_ok).unwrap();
}

fn assert_no_contact(listeners: &[TcpListener]) {
    for listener in listeners {
        assert!(listener.accept().is_err(), "{listener:?} was contacted");
    }
}

#[test]
fn a_cluster_starts_with_new_addresses_and_never_contacts_the_old_ones() {
    let mut cluster = start("moved", &[]);
    cluster.add_broker();
    cluster.run("topic create wide -p 4 -r 4");
    kill_all(&mut cluster);
    // Other nodes reach a node that is only a broker at its port for clients.
    let old = cluster.ports.iter().map(|&(client, node)| if node == 0 { client } else { node });
    let old: Vec<_> = old.map(|port| TcpListener::bind(("127.0.0.1", port)).unwrap()).collect();
    old.iter().for_each(|listener| listener.set_nonblocking(true).unwrap());
    cluster.ports = (0..4).map(|_| (free_port(), free_port())).collect();

    (1..=3).for_each(|id| cluster.start_node(id, &[]));
    (1..=3).for_each(|id| wait_until_serving(&cluster, id));
    start_broker(&mut cluster);
    wait_until_serving(&cluster, 4);
    assert_no_contact(&old);
    cluster.wait_until_healthy();
    produce(&cluster, "wide", 10, 1);
    assert_eq!((records(&cluster, "orders"), records(&cluster, "wide")), (100, 10));
    assert_no_contact(&old[..3]);
}

#[test]
fn a_broker_that_keeps_its_address_follows_controllers_that_have_moved() {
    let mut cluster = start("moved-voters", &[]);
    cluster.add_broker();
    kill_all(&mut cluster);
    cluster.ports[..3].iter_mut().for_each(|ports| ports.1 = free_port());
    (1..=3).for_each(|id| cluster.start_node(id, &[]));
    start_broker(&mut cluster);
    cluster.wait_until_healthy();
    assert_eq!(records(&cluster, "orders"), 100);
}

#[test]
fn copies_of_the_disks_leave_the_original_cluster_alone() {
    let mut copied = Cluster::start("copied-disks", &[]);
    kill_all(&mut copied);
    let mut original = start("original", &[]);
    kill_all(&mut original);
    for id in 1..=3 {
        copy(&data(&original, id), &data(&copied, id));
        original.start_node(id, &[]);
    }
    original.wait_until_healthy();
    (1..=3).for_each(|id| copied.start_node(id, &[]));
    (1..=3).for_each(|id| wait_until_serving(&copied, id));
    copied.wait_until_healthy();
    produce(&copied, "orders", 10, 1);
    let (_, _, [follower, _]) = roles(&original);
    original.kill(follower);
    original.start_node(follower, &[]);
    original.wait_until_healthy();
    assert_eq!((records(&original, "orders"), records(&copied, "orders")), (100, 110));
}
