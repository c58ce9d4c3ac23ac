//! The records of a node that stops after all others.

use std::io::{Read, Write};
use std::net::TcpStream;

use chronik_protocol::header::encode_request;
use chronik_protocol::messages::DeleteTopicsRequest;
use rustix::process::{Pid, Signal, kill_process};

use crate::program::Cluster;
use crate::wait::{TIMEOUT, wait_until};

const SETTINGS: &[&str] = &["audit.enable=true"];
const READ: &str = "consume __chronik_audit --all -q";

fn request_deletion(cluster: &Cluster, topic: &'static str, timeout_ms: i32) -> TcpStream {
    let request =
        DeleteTopicsRequest { topic_names: vec![topic.into()], timeout_ms, ..Default::default() };
    let mut stream = TcpStream::connect(("127.0.0.1", cluster.ports[0].0)).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    stream.write_all(&encode_request(1, Some("test"), 3, &request).unwrap()).unwrap();
    stream
}

#[test]
fn answered_and_cancelled_requests_have_their_records_after_the_next_start() {
    let mut cluster = Cluster::start("audit-shutdown", SETTINGS);
    cluster.run("topic create answered cancelled");
    cluster.retry_until(READ, 0, "create topic answered");
    cluster.kill(2);
    cluster.kill(3);

    let _waiting = request_deletion(&cluster, "cancelled", 60_000);
    request_deletion(&cluster, "answered", 1_000).read_exact(&mut [0; 4]).unwrap();
    let mut last = cluster.nodes[0].take().unwrap();
    kill_process(Pid::from_child(&last), Signal::TERM).unwrap();
    last.wait().unwrap();
    let backlog = cluster.directory.0.join("1/audit-backlog");
    assert!(backlog.exists());

    for id in 1..=3 {
        cluster.start_node(id, SETTINGS);
    }
    cluster.retry_until(READ, 0, "delete topic answered");
    cluster.retry_until(READ, 0, "delete topic cancelled");

    // The next start would otherwise repeat the records.
    wait_until("the backlog is removed", || !backlog.exists());
}
