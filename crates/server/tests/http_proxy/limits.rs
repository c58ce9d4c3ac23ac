//! The states in which the proxy refuses valid requests.

use std::io::Write as _;

use serde_json::json;

use super::{Http, JSON, start};
use crate::{program::Cluster, upgrade::lower_the_level, wait::wait_for};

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
fn requests_need_a_finished_upgrade() {
    let http = Http::new();
    let cluster = Cluster::start_single("http-upgrade", &[&http.setting()]);
    tokio::runtime::Runtime::new().unwrap().block_on(lower_the_level(&cluster));
    cluster.expect("doctor", 0, "the upgrade is not finished");
    http.refused("POST /topics/t", RECORD, 503, "finish-upgrade");
    http.refused("GET /", "", 503, "finish-upgrade");

    cluster.run("cluster finish-upgrade --yes");
    wait_for(
        "the proxy stores",
        || http.send("POST /topics/t", RECORD).status,
        |status| *status == 200,
    );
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
