//! Failures of processes in a cluster.

use std::time::{Duration, Instant};

use crate::program::Cluster;
use rustix::process::{Pid, Signal, kill_process};

#[test]
fn a_producer_finds_the_new_leader_when_the_old_one_does_not_respond() {
    let cluster = Cluster::start("suspended", &[]);
    // Each node leads one partition.
    cluster.run("topic create orders -p 3 -r 3");
    let suspended = Pid::from_child(cluster.nodes[2].as_ref().unwrap());
    kill_process(suspended, Signal::STOP).unwrap();
    let started = Instant::now();
    for partition in 0..3 {
        cluster.run(&format!("produce orders -p {partition} value"));
    }
    assert!(started.elapsed() < Duration::from_secs(60), "{:?}", started.elapsed());
}

#[test]
fn commands_succeed_directly_after_the_failure_of_the_controller() {
    for command in ["group list", "topic create orders -r 2"] {
        let mut cluster = Cluster::start("no-controller", &[]);
        cluster.run("topic create first -r 3");
        let status = cluster.run("cluster status -f json");
        let status: serde_json::Value = serde_json::from_str(&status).unwrap();
        cluster.kill(status["leader"].as_u64().unwrap() as usize);
        cluster.try_run(&format!("{command} --timeout 60s")).unwrap();
    }
}
