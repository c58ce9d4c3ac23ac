//! The states in which the proxy refuses valid requests.

use std::{io::Write as _, thread};

use serde_json::json;

use super::{
    Http, JSON,
    queues::{depth, receive, settle},
    start,
};
use crate::wait::wait_for;

const RECORD: &str = r#"{"records": [{"value": 1}]}"#;

#[test]
fn a_vanished_writer_returns_its_memory_and_never_excludes_small_requests() {
    let (_shell, http) = start("memory", &["memory.http.bytes=1048576"]);
    let large = json!({"records": [{"value": "x".repeat(100_000)}]}).to_string();
    let status_of_large = || http.send("POST /topics/t", &large).status;

    // Its memory is reserved as the body arrives, so a concurrent request can make it fail. It begins again then.
    let begin_slow_request = || {
        let mut slow = http.connect();
        let head = format!("POST /topics/t HTTP/1.0\r\n{JSON}Content-Length: 2000000\r\n\r\n");
        slow.write_all((head + &" ".repeat(500_000)).as_bytes()).unwrap();
        slow
    };
    let mut slow = Vec::new();
    let status_beside_slow = || {
        slow.push(begin_slow_request());
        status_of_large()
    };
    wait_for("the memory is used up", status_beside_slow, |status| *status == 429);
    http.expect("POST /topics/t", RECORD, 200);

    drop(slow);
    wait_for("the memory is free", status_of_large, |status| *status == 200);
}

#[test]
fn a_large_job_is_locked_only_for_a_worker_that_has_its_memory() {
    const JOB_BYTES: usize = 1_200_000;
    let admin = Http::new();
    let admin_listener = format!("admin.listener=127.0.0.1:{}", admin.port);
    let (shell, http) = start("large-jobs", &[&admin_listener, "memory.http.bytes=8388608"]);
    let metric = |name: &str| {
        let metrics = admin.send("GET /metrics", "").text();
        let value = metrics.lines().find_map(|line| line.strip_prefix(name));
        value.unwrap().trim().parse::<usize>().unwrap()
    };

    // Only their compression makes the large jobs fit a batch.
    let line = format!("\"{}\"\n", "x".repeat(JOB_BYTES));
    std::fs::write(shell.directory.0.join("jobs"), format!("1\n{}", line.repeat(3))).unwrap();
    shell.run("chronik produce t -z zstd < jobs");

    let mut slow = http.connect();
    let head = format!("POST /topics/t HTTP/1.0\r\n{JSON}Content-Length: 8000000\r\n\r\n");
    slow.write_all((head + &" ".repeat(2_500_000)).as_bytes()).unwrap();
    let reserved = || metric("chronik_http_proxy_memory_used_bytes ");
    wait_for("the memory is used up", reserved, |bytes| *bytes > 7_400_000);

    // The small job needs no reservation.
    let small = receive(&http, "max_records=10&timeout=30000");
    settle(&http, "accept", &[&small[0]], 204);
    let status = || http.send("POST /queues/q/topics/t/receive?timeout=0", "").status;
    thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| wait_for("a refusal", status, |status| *status == 429));
        }
    });
    assert_eq!(metric("chronik_share_acquired_records_total "), 1);
    assert_eq!(depth(&http), [3, 0, 0]);

    // The memory suffices for one job at a time, and the other workers wait for it.
    drop(slow);
    thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| {
                let job = &receive(&http, "timeout=30000")[0];
                assert_eq!(job["value"].as_str().map(str::len), Some(JOB_BYTES));
                assert_eq!(job["delivery_count"], 1);
            });
        }
    });
    assert_eq!(metric("chronik_share_acquired_records_total "), 4);
}

#[test]
fn a_slow_stream_of_compressed_records_leaves_memory_for_others() {
    let (shell, http) = start("compressed", &["memory.http.bytes=16777216"]);
    let line = format!("\"{}\"", "x".repeat(1_000));
    shell.run(&format!("yes '{line}' | head -n 30000 | chronik produce t -z zstd"));

    let mut slow = http.send("GET /topics/t/events?from=start", "");
    assert_eq!(slow.event().unwrap().name, "start");
    assert_eq!(slow.event().unwrap().data["offset"], 0);
    let read = http.expect("GET /topics/t/partitions/0/records?offset=0", "", 200);
    assert!(read.as_array().unwrap().len() > 100);
}
