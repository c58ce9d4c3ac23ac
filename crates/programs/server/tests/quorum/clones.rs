//! A clone of a disk is refused while its original runs, and a node that has really moved is accepted.

use std::fs;
use std::process::Command;

use super::{copy, data, log, records, roles, start};
use crate::program::{Cluster, free_port};
use crate::wait::wait_until;

const BROKER: usize = 4;

fn signal(cluster: &Cluster, id: usize, name: &str) {
    let command = format!("kill -{name} {}", cluster.nodes[id - 1].as_ref().unwrap().id());
    assert!(Command::new("sh").args(["-c", &command]).status().unwrap().success());
}

/// Gives the clone of a node new ports, and the ports of the other original nodes.
fn assign_ports(original: &Cluster, id: usize, clones: &mut Cluster) {
    clones.ports.clone_from(&original.ports);
    clones.ports[id - 1] = (free_port(), free_port());
}

/// Waits until a node of `refused` ends, because the same node of `running` responds.
fn assert_ends(refused: &mut Cluster, id: usize, running: &Cluster) {
    let process = refused.nodes[id - 1].as_mut().unwrap();
    wait_until("the second process ends", || process.try_wait().unwrap().is_some());
    assert!(!process.wait().unwrap().success());

    let (client_port, controller_port) = running.ports[id - 1];
    let port = if id == BROKER { client_port } else { controller_port };
    let output = log(refused, id);
    assert!(output.contains(&format!("node {id} already runs at 127.0.0.1:{port}")), "{output}");
    assert!(output.contains("its own node.id and empty data directories"), "{output}");
}

fn assert_refused(original: &Cluster, id: usize, clones: &mut Cluster, settings: &[&str]) {
    assign_ports(original, id, clones);
    let listeners = format!("listeners=PLAINTEXT://127.0.0.1:{}", clones.ports[id - 1].0);
    let role: &[&str] = if id == BROKER { &["process.roles=broker", &listeners] } else { &[] };

    clones.start_node(id, &[role, settings].concat());
    assert_ends(clones, id, original);
}

#[test]
fn a_clone_is_refused_while_its_original_runs() {
    // A clone replaces an original that is silent for this time, as on a busy machine.
    let mut original = start("cloned", &["controller.quorum.election.timeout.ms=3000"]);
    original.add_broker();
    let mut clones = Cluster::new("clones", BROKER, &[]);
    for id in 1..=BROKER {
        signal(&original, id, "STOP");
        copy(&data(&original, id), &data(&clones, id));
        signal(&original, id, "CONT");
    }
    original.wait_until_healthy();

    let (leader, _, [follower, _]) = roles(&original);
    for id in [BROKER, follower, leader] {
        assert_refused(&original, id, &mut clones, &[]);
    }
    fs::remove_file(data(&clones, BROKER).join("refused-clone")).unwrap();
    // The clone of a machine also has the advertised address of its original.
    let advertised =
        format!("advertised.listeners=PLAINTEXT://127.0.0.1:{}", original.ports[BROKER - 1].0);
    assert_refused(&original, BROKER, &mut clones, &[&advertised]);

    // A registration of a clone would have replaced that of its original.
    original.wait_until_healthy();
    for id in 1..=BROKER {
        let output = log(&original, id);
        assert!(!output.contains("stale broker epoch"), "{output}");
    }

    // A service manager restarts the clone, also while its original is down.
    original.kill(BROKER);
    let listeners = format!("listeners=PLAINTEXT://127.0.0.1:{}", clones.ports[BROKER - 1].0);
    clones.start_node(BROKER, &["process.roles=broker", &listeners]);
    clones.wait_for_log(BROKER, "refused-clone");
    assert!(!clones.nodes[BROKER - 1].as_mut().unwrap().wait().unwrap().success());

    // The remedy for a node that is to move.
    original.ports[BROKER - 1].0 = free_port();
    original.start_broker(BROKER, &[]);
    original.wait_until_healthy();
    assert_eq!(records(&original, "orders"), 100);
}

#[test]
fn a_broker_moves_away_from_a_silent_machine_whose_process_ends_when_it_returns() {
    let mut original = Cluster::start_controller("silent-original", BROKER - 1, &[]);
    original.start_broker(BROKER, &[]);
    let mut moved = Cluster::new("moved-broker", BROKER, &[]);
    signal(&original, BROKER, "STOP");
    copy(&data(&original, BROKER), &data(&moved, BROKER));

    assign_ports(&original, BROKER, &mut moved);
    let voters = format!("controller.quorum.voters=1@127.0.0.1:{}", original.ports[0].1);
    moved.start_broker(BROKER, &[&voters]);

    signal(&original, BROKER, "CONT");
    assert_ends(&mut original, BROKER, &moved);
    assert!(!log(&moved, BROKER).contains("stale broker epoch"));
}
