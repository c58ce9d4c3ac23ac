//! Queues with receipts.

use std::thread;

use serde_json::{Value, json};

use super::{Http, start, start_three, values};
use crate::wait::{wait_for, wait_for_text};

#[track_caller]
pub(super) fn receive(http: &Http, query: &str) -> Value {
    http.expect(&format!("POST /queues/q/topics/t/receive?{query}"), "", 200)
}

#[track_caller]
pub(super) fn settle(http: &Http, action: &str, jobs: &[&Value], status: u16) -> Value {
    let receipts = Vec::from_iter(jobs.iter().map(|job| &job["receipt"]));
    http.expect(
        &format!("POST /queues/q/{action}"),
        &json!({"receipts": receipts}).to_string(),
        status,
    )
}

/// The jobs that are waiting, in flight and delayed.
#[track_caller]
pub(super) fn depth(http: &Http) -> [i64; 3] {
    let counts = http.expect("GET /queues/q/topics/t", "", 200);
    ["waiting", "in_flight", "delayed"].map(|state| counts[state].as_i64().unwrap())
}

#[test]
fn a_job_is_retried_until_it_is_accepted_or_a_dead_letter() {
    let (shell, http) = start("queue", &[]);
    shell.run("printf '%s\\n' 0 1 text | chronik produce t");
    shell.run("chronik topic create dlq.t -c errors.deadletterqueue.group.enable=true");
    shell.run("chronik config set group/q errors.deadletterqueue.topic.name=dlq.t errors.deadletterqueue.copy.record.enable=true");

    let first = receive(&http, "timeout=30000");
    assert_eq!((values(&first), &first[0]["delivery_count"]), (json!([0]), &json!(1)));
    settle(&http, "release", &[&first[0]], 204);

    // No record was locked in advance.
    let jobs = receive(&http, "max_records=10");
    let counts = Vec::from_iter(
        jobs.as_array().unwrap().iter().map(|job| job["delivery_count"].as_u64().unwrap()),
    );
    assert_eq!((values(&jobs), counts), (json!([0, 1, "dGV4dA=="]), vec![2, 1, 1]));
    assert!(jobs[2]["error"].to_string().contains("not JSON"), "{jobs}");

    assert_eq!(
        settle(&http, "accept", &[&first[0], &jobs[1]], 409)["stale"],
        json!([first[0]["receipt"]])
    );
    settle(&http, "accept", &[&jobs[0], &jobs[0]], 204);
    settle(&http, "reject", &[&jobs[2]], 204);
    assert_eq!(shell.run("chronik consume dlq.t --from start -n 1"), "text\n");
    assert_eq!(receive(&http, "timeout=0"), json!([]));

    http.refused("POST /queues/q/accept", r#"{"receipts": ["17"]}"#, 400, "`17` is not");
    http.refused("POST /queues/q/topics/t/receive?max_records=0", "", 400, "max_records");
    http.refused("POST /queues/q/topics/t/receive", r#"{"max_records": 2}"#, 422, "parameters");
    http.refused("POST /queues/q/topics/none/receive", "", 40401, "none");
}

#[test]
fn a_late_worker_cannot_finish_the_job_of_another() {
    let (shell, http) = start("locks", &["group.share.min.record.lock.duration.ms=1000"]);
    shell.run("chronik config set group/q share.record.lock.duration.ms=5000");
    http.write("t", 0..3, 1);
    let jobs = receive(&http, "max_records=3&timeout=30000");
    assert_eq!(jobs[0]["lock_duration_ms"], 5000);

    let renew_and_receive = || {
        settle(&http, "renew", &[&jobs[1]], 204);
        receive(&http, "timeout=200")
    };
    let again = wait_for("the lock ends", renew_and_receive, |again| *again != json!([]));
    assert_eq!((values(&again), &again[0]["delivery_count"]), (json!([0]), &json!(2)));

    // One record is locked again, and one only has lost its lock. Neither fails the renewed one.
    let refusal = settle(&http, "accept", &[&jobs[0], &jobs[1], &jobs[2]], 409);
    assert_eq!(refusal["stale"], json!([jobs[0]["receipt"], jobs[2]["receipt"]]));
    settle(&http, "accept", &[&again[0]], 204);
    assert_eq!(values(&receive(&http, "max_records=3")), json!([2]));
}

#[test]
fn the_setting_of_a_group_decides_where_it_begins() {
    let (shell, http) = start("queue-start", &[]);
    http.write("t", 0..1, 1);
    shell.run("chronik config set group/q share.auto.offset.reset=latest");
    assert_eq!(receive(&http, ""), json!([]));
    wait_for_text("the group", "no unread records", || shell.run("chronik group describe q"));

    thread::scope(|scope| {
        let waiting = scope.spawn(|| receive(&http, "timeout=30000"));
        http.write("t", 1..2, 1);
        assert_eq!(values(&waiting.join().unwrap()), json!([1]));
    });

    shell.run("chronik consume t -g classic --from start -n 1");
    http.refused("POST /queues/classic/topics/t/receive", "", 400, "use another group");
    http.refused("GET /queues/classic/topics/t", "", 400, "not a queue");
}

#[test]
fn a_new_group_has_its_start_in_all_partitions() {
    let (cluster, nodes) = start_three("queue-opening");
    cluster.run("topic create t -p 3 -r 3");
    nodes[0].write("t", 0..30, 3);

    let first = receive(&nodes[0], "timeout=30000");
    settle(&nodes[0], "accept", &[&first[0]], 204);
    cluster.expect("group describe q", 0, "29 records behind");
    assert_eq!(cluster.run("consume t --share q -n 29").lines().count(), 29);
}

#[test]
fn a_release_has_a_delay_and_a_dead_letter_has_the_reason_and_the_headers() {
    let (shell, http) = start("queue-reasons", &[]);
    shell.run("chronik produce t -H trace=7 1");
    shell.run("chronik topic create dlq.t -c errors.deadletterqueue.group.enable=true");
    shell.run(
        "chronik config set group/q errors.deadletterqueue.topic.name=dlq.t errors.deadletterqueue.copy.record.enable=true \
         errors.deadletterqueue.copy.headers.enable=true",
    );
    let end = |action: &str, job: &Value, mut body: Value, status| {
        body["receipts"] = json!([job["receipt"]]);
        http.expect(&format!("POST /queues/q/{action}"), &body.to_string(), status);
    };
    assert_eq!(depth(&http), [1, 0, 0]);

    let job = &receive(&http, "timeout=30000")[0];
    assert_eq!(depth(&http), [0, 1, 0]);
    end("release", job, json!({"delay_ms": 43_200_001}), 400);
    end("accept", job, json!({"reason": "done"}), 422);
    end("release", job, json!({"delay_ms": 50}), 204);

    let job = &receive(&http, "timeout=30000")[0];
    end("reject", job, json!({"reason": "no image"}), 204);
    let headers = shell.run("chronik consume dlq.t --from start -n 1 -f '%h'");
    assert!(headers.starts_with("trace=7,") && headers.ends_with("reason=no image"), "{headers}");

    // A second letter of the replayed record has only its own description.
    shell.run("chronik topic copy dlq.t --to-header __dlq.errors.topic -g replay");
    let job = &receive(&http, "timeout=30000&details=true")[0];
    assert_eq!(job["headers"][0], json!({"key": "trace", "value": "Nw=="}));
    end("reject", job, json!({}), 204);
    let headers = shell.run("chronik consume dlq.t --from 1 -n 1 -f '%h'");
    assert!(
        headers.matches("errors.offset").count() == 1 && !headers.contains("reason"),
        "{headers}"
    );

    http.write("t", 2..4, 1);
    end("release", &receive(&http, "timeout=30000")[0], json!({"delay_ms": 3_600_000}), 204);
    wait_for("the letter is done", || depth(&http), |counts| *counts == [1, 0, 1]);
    assert_eq!(values(&receive(&http, "max_records=5")), json!([3]));
}

#[test]
fn the_depth_counts_the_jobs_after_a_trim_and_in_a_new_partition() {
    let (shell, http) = start("queue-depth", &[]);
    http.write("t", 0..10, 1);
    let jobs = receive(&http, "max_records=6&timeout=30000");
    settle(&http, "accept", &Vec::from_iter(&jobs.as_array().unwrap()[1..]), 204);
    assert_eq!(depth(&http), [4, 1, 0]);
    shell.run("chronik topic trim t --before 6 --yes");
    assert_eq!(depth(&http), [4, 0, 0]);

    shell.run("chronik config set group/q share.auto.offset.reset=latest");
    shell.run("chronik topic alter t -p 2 --yes && seq 3 | chronik produce t -p 1");
    assert_eq!(depth(&http), [7, 0, 0]);
}

#[test]
fn one_long_job_does_not_stop_its_partition() {
    let (_shell, http) = start("queue-window", &[]);
    http.write("t", 0..5_001, 1);
    let long = receive(&http, "timeout=30000");

    let mut done = 0;
    while done < 5_000 {
        let jobs = receive(&http, "max_records=500&timeout=30000");
        let jobs = Vec::from_iter(jobs.as_array().unwrap());
        assert!(!jobs.is_empty(), "after {done} jobs");
        settle(&http, "accept", &jobs, 204);
        settle(&http, "renew", &[&long[0]], 204);
        done += jobs.len();
    }
    settle(&http, "accept", &[&long[0]], 204);
    assert_eq!(depth(&http), [0, 0, 0]);
}

#[test]
fn a_quota_counts_only_the_delivered_records() {
    let (shell, http) = start("queue-quota", &[]);
    let records = vec![json!({"value": "x".repeat(220)}); 2_000];
    http.expect("POST /topics/t", &json!({"records": records}).to_string(), 200);
    shell.run("chronik quota set client/chronik-http consumer_byte_rate=100000");

    // The quota allows about 1 MB at once, which is less than three copies of the batch.
    for offset in 0..100 {
        let job = &receive(&http, "timeout=10000")[0];
        assert_eq!(job["offset"], offset);
        settle(&http, "accept", &[job], 204);
    }
}

#[test]
fn a_response_has_at_most_8_mib_and_the_other_jobs_keep_their_attempts() {
    let (shell, http) = start("queue-size", &[]);
    let line = format!("\"{}\"", "x".repeat(50_000));
    shell.run(&format!("yes '{line}' | head -n 300 | chronik produce t -z zstd"));

    let mut received = 0;
    while received < 300 {
        let jobs = receive(&http, "max_records=500&timeout=30000");
        assert!((3..8 << 20).contains(&jobs.to_string().len()));
        let jobs = jobs.as_array().unwrap();
        assert!(jobs.iter().all(|job| job["delivery_count"] == 1));
        received += jobs.len();
    }
}

#[test]
fn offsets_that_compaction_has_emptied_do_not_count_as_records() {
    let (shell, http) = start("queue-compacted", &["log.cleaner.backoff.ms=100"]);
    shell.run("chronik topic create t -c cleanup.policy=compact -c min.cleanable.dirty.ratio=0.01 -c segment.ms=100");
    let records = Vec::from_iter((0..500).map(|number| json!({"key": "a", "value": number})));
    http.expect("POST /topics/t", &json!({"records": records}).to_string(), 200);

    let first_after_a_write = || {
        http.expect("POST /topics/t", r#"{"records": [{"key": "b", "value": 0}]}"#, 200);
        http.expect("GET /topics/t/partitions/0/records?offset=0&max_bytes=1", "", 200)[0]["offset"]
            .clone()
    };
    wait_for("the batch is compacted", first_after_a_write, |offset| *offset == 499);
    assert_eq!(values(&receive(&http, "timeout=30000")), json!([499]));
}
