//! A node at its limit of open files.

use std::{net::TcpStream, process::Command, time::Duration};

use crate::program::{Directory, Node, free_port};
use crate::wait::{Wait, wait_until};

/// A node with 1,024 descriptors and 300 partitions that have not been flushed, and the URL that flushes them.
fn start(directory: &Directory) -> (Node, String) {
    let admin = format!("127.0.0.1:{}", free_port());
    let listener = format!("admin.listener={admin}");
    let settings = ["listeners=PLAINTEXT://127.0.0.1:0", "schema.registry.listener=", &listener];
    let mut command = Command::new("/bin/sh");
    command.env_clear().args([
        "-c",
        r#"ulimit -n 1024; exec "$0" "$@""#,
        env!("CARGO_BIN_EXE_chronik"),
    ]);
    let node = Node::start_command(&mut command, &directory.0.join("data"), &settings);

    let produce =
        "chronik topic create orders -p 300 && seq -f %.0f:x 3000 | chronik produce orders -K :";
    let output = node.shell(produce, &directory.0);
    assert_eq!(output.code, 0, "{}", output.text);
    (node, format!("http://{admin}/flush"))
}

#[track_caller]
fn assert_reports_and_serves(node: &Node, directory: &Directory) {
    let health = node.shell("chronik cluster health", &directory.0).text;
    assert!(health.contains("limit of open files"), "{health}");
    assert_eq!(
        node.shell("chronik consume orders --all | wc -l", &directory.0).text.trim(),
        "3000"
    );
}

#[test]
fn connections_leave_enough_descriptors_for_a_flush() {
    let directory = Directory::new("file-limit");
    let (node, flush) = start(&directory);
    assert_eq!(node.shell("chronik cluster health --wait 20s", &directory.0).code, 0);
    let _connections: Vec<_> =
        (0..625).map(|_| TcpStream::connect(&node.address).unwrap()).collect();
    wait_until("the flush completes", || chronik_env::http::post_form(&flush, None, "").is_ok());
    assert_reports_and_serves(&node, &directory);
}

/// As when other programs use all descriptors of the machine.
#[cfg(target_os = "linux")]
#[test]
fn a_flush_waits_for_descriptors() {
    use rustix::process::{Pid, Resource, Rlimit, prlimit};

    let directory = Directory::new("no-descriptors");
    let (node, flush) = start(&directory);
    let open_files =
        || std::fs::read_dir(format!("/proc/{}/fd", node.id())).unwrap().count() as u64;
    let set_limit = |files| {
        let limit = Rlimit { current: Some(files), maximum: Some(1_024) };
        prlimit(Pid::from_raw(node.id().cast_signed()), Resource::Nofile, limit).unwrap();
    };
    let limit = open_files() + 8;
    set_limit(limit);
    std::thread::scope(|scope| {
        scope.spawn(|| chronik_env::http::post_form(&flush, None, "").is_ok());
        let mut observations = 0;
        let wait = Wait::new("all descriptors stay in use").pause(Duration::from_millis(50));
        wait.until(open_files, |files| {
            observations += usize::from(*files >= limit);
            observations >= 10
        });
        set_limit(1_024);
    });
    assert_reports_and_serves(&node, &directory);
}
