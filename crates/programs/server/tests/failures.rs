//! Failures of processes in a cluster.

use std::io::{BufRead as _, BufReader};
use std::process::Stdio;

use crate::{process::SpawnGuarded as _, program::Cluster};
use rustix::process::{Pid, Signal, kill_process};

#[test]
fn a_producer_finds_the_new_leader_when_the_old_one_does_not_respond() {
    let cluster = Cluster::start("suspended", &[]);
    // Each node leads one partition.
    cluster.run("topic create orders -p 3 -r 3");
    let suspended = Pid::from_child(cluster.nodes[2].as_ref().unwrap());
    kill_process(suspended, Signal::STOP).unwrap();
    for partition in 0..3 {
        cluster.run(&format!("produce orders -p {partition} value"));
    }
}

#[test]
fn commands_succeed_directly_after_the_failure_of_the_controller() {
    for command in ["group list", "topic create orders -r 2"] {
        let mut cluster = Cluster::start("no-controller", &[]);
        cluster.run("topic create first -r 3");
        let status = cluster.run("cluster status -f json");
        let status: serde_json::Value = serde_json::from_str(&status).unwrap();
        cluster.kill(status["leader"].as_u64().unwrap() as usize);
        cluster.run(&format!("{command} --timeout 60s"));
    }
}

#[test]
fn a_command_sees_the_previous_change_at_a_node_that_was_behind() {
    let cluster = Cluster::start("behind", &[]);
    let status = cluster.run("cluster status -f json");
    let status: serde_json::Value = serde_json::from_str(&status).unwrap();
    let controller = status["leader"].as_u64().unwrap() as usize - 1;
    let follower = (controller + 1) % 3;

    let at = |index: usize| format!("-b 127.0.0.1:{}", cluster.ports[index].0);
    let process = Pid::from_child(cluster.nodes[follower].as_ref().unwrap());
    for round in 0..10 {
        kill_process(process, Signal::STOP).unwrap();
        cluster.run(&format!("{} quota set user/u{round} request_percentage=1", at(controller)));

        // The node receives the command and the change at the same time.
        let mut list = cluster.command(&format!("{} -v quota list", at(follower)));
        let mut list = list.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn_guarded();
        let mut steps = BufReader::new(list.stderr.take().unwrap()).lines().map(Result::unwrap);
        assert!(steps.any(|step| step.contains("connected")));
        kill_process(process, Signal::CONT).unwrap();

        let listed = String::from_utf8(list.wait_with_output().unwrap().stdout).unwrap();
        assert!(listed.contains(&format!("user/u{round}")), "{listed}");
    }
}
