//! No caller, and no topic, takes what the others need.

use std::{io::Write as _, sync::mpsc, thread};

use serde_json::json;

use super::{Http, JSON, queues::receive, start, start_three};
use crate::{program::Cluster, wait::wait_for};

const MEMORY_METRIC: &str = "chronik_http_proxy_memory_used_bytes ";

fn record_of(bytes: usize) -> String {
    json!({"records": [{"value": "x".repeat(bytes)}]}).to_string()
}

#[test]
fn slow_streams_leave_memory_for_writes_jobs_and_other_streams() {
    let (shell, http) = start("slow-streams", &["memory.http.bytes=8388608"]);
    let line = format!("\"{}\"", "x".repeat(1_000));
    shell.run(&format!("yes '{line}' | head -n 30000 | chronik produce replay"));

    // Each of these gets records, and then reads no more.
    let _streams = [(); 20].map(|()| {
        let mut stream = http.send("GET /topics/replay/events?from=start", "");
        assert_eq!(stream.event().unwrap().name, "start");
        assert_eq!(stream.event().unwrap().data["offset"], 0);
        stream
    });

    for _ in 0..5 {
        http.expect("POST /topics/t", &record_of(500_000), 200);
        assert!(receive(&http, "timeout=30000")[0]["value"].is_string());
    }
    let mut stream = http.send("GET /topics/replay/events?from=start", "");
    stream.event();
    for offset in 0..100 {
        assert_eq!(stream.event().unwrap().data["offset"], offset);
    }
}

#[test]
fn a_stuck_topic_does_not_take_the_turns_of_a_healthy_one() {
    let (mut cluster, nodes) = start_three("stuck-topic");
    cluster.run("topic create stuck -p 1 -r 3 -c min.insync.replicas=3");
    cluster.run("topic create t -p 1 -r 3");
    let http = &nodes[0];
    http.write("t", 0..1, 1);
    cluster.stop(3);

    let body = record_of(10);
    let request = format!(
        "POST /topics/stuck HTTP/1.0\r\n{JSON}Content-Length: {}\r\n\r\n{body}",
        body.len()
    );
    let _waiting = [(); 90].map(|()| {
        let mut connection = http.connect();
        connection.write_all(request.as_bytes()).unwrap();
        connection
    });

    http.write("t", 1..2, 1);
    http.refused("POST /topics/stuck", &body, 429, "Earlier writes still wait for stuck-0");
    http.write("t", 2..3, 1);
}

#[test]
fn writers_above_their_quota_wait_or_are_refused() {
    let (shell, http) = start("write-quota", &[]);
    http.write("t", 0..1, 1);
    shell.run("chronik quota set client/chronik-http producer_byte_rate=10000");

    // Each writer continues until its throttle is longer than the time for a turn.
    let body = record_of(50_000);
    let (stored, count) = mpsc::channel();
    thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                let write = || {
                    let mut response = http.send("POST /topics/t", &body);
                    let text = response.text();
                    match response.status {
                        200 => stored.send(()).unwrap(),
                        status => assert!(status == 429 && text.contains("quota"), "{text}"),
                    }
                    (response.status, response.head)
                };
                let (_, head) = wait_for("a refusal", write, |(status, _)| *status == 429);
                assert!(head.contains("retry-after: "), "{head}");
            });
        }
    });

    // The quota allows two of them at once. Eight can be in flight before the first is throttled.
    let stored = count.try_iter().count();
    assert!(stored <= 12, "{stored}");
    let offsets = http.expect("GET /topics/t/partitions/0/offsets", "", 200);
    assert_eq!(offsets["end_offset"], 1 + stored);
}

#[test]
fn a_throttle_ends_with_its_quota_and_only_delays_a_stream_of_records() {
    let (shell, http) = start("stream-quota", &[]);
    http.write("t", 0..1, 1);
    shell.run("chronik quota set client/chronik-http producer_byte_rate=1000");

    // The later batches of a request do not wait behind the throttle of its first.
    let batches = vec![json!({"value": "x".repeat(900_000)}); 3];
    http.expect("POST /topics/t", &json!({"records": batches}).to_string(), 200);
    shell.run("chronik quota set user/other producer_byte_rate=5000");
    http.refused("POST /topics/t", &record_of(1), 429, "quota");

    let cluster = &http.expect("GET /v3/clusters", "", 200)["data"][0]["cluster_id"];
    let route = format!("POST /v3/clusters/{}/topics/t/records", cluster.as_str().unwrap());
    let record = r#"{"value": {"type": "JSON", "data": 1}}"#;
    http.refused(&route, record, 429, "quota");

    thread::scope(|scope| {
        let upload = scope.spawn(|| http.send(&route, &record.repeat(3)).text());
        http.refused(&route, record, 429, "quota");
        shell.run("chronik quota unset client/chronik-http producer_byte_rate");
        let lines = upload.join().unwrap();
        assert_eq!(lines.matches(r#""error_code":200"#).count(), 3, "{lines}");
    });
}

#[test]
fn writes_that_begin_together_at_a_stuck_topic_give_up_their_memory() {
    let http = Http::new();
    let admin = Http::new();
    let admin_listener = format!("admin.listener=127.0.0.1:{}", admin.port);
    let settings = [&*http.setting(), &admin_listener, "memory.http.bytes=8388608"];
    let mut cluster = Cluster::start_each("http-stuck-memory", [&settings, &[], &[]]);
    cluster.run("topic create stuck -p 1 -r 3 -c min.insync.replicas=3");
    cluster.run("topic create t -p 1 -r 3");
    cluster.stop(3);

    let body = record_of(500_000);
    let (sender, results) = mpsc::channel();
    for _ in 0..5 {
        let (http, body, sender) = (http.clone(), body.clone(), sender.clone());
        thread::spawn(move || sender.send(http.send("POST /topics/stuck", &body).status));
    }
    let reserved = || {
        let metrics = admin.send("GET /metrics", "").text();
        let line = metrics.lines().find_map(|line| line.strip_prefix(MEMORY_METRIC));
        line.unwrap().parse::<usize>().unwrap()
    };
    wait_for("the memory is used up", reserved, |bytes| *bytes > 7_400_000);

    // Only writes that have waited for a second give up their memory, so their number depends on the timing.
    let write = || http.send("POST /topics/t", &body).status;
    for _ in 0..5 {
        wait_for("a write to the healthy topic", write, |status| *status == 200);
    }

    // If none had given up, the healthy topic would have waited until all five had timed out.
    assert!(results.try_iter().count() < 5);
}

#[test]
fn each_route_has_a_limit_that_fits_its_body() {
    let (_shell, http) = start("body-limits", &[]);
    let large = json!({"records": vec![json!({"value": 1}); 50_000]}).to_string();
    let headers = json!({"records": [{"headers": vec![json!({"key": ""}); 60_000]}]});
    http.refused("POST /topics/t", &headers.to_string(), 413, "at most 50000 headers");
    for route in ["/consumers/g", "/queues/q/accept", "/queues/q/topics/t/receive"] {
        http.refused(&format!("POST {route}"), &large, 413, "KiB that this route takes");
    }
}
