//! Queues with receipts.

use std::thread;

use serde_json::{Value, json};

use super::{Http, start, start_three, values};
use crate::wait::{wait_for, wait_for_text};

#[track_caller]
fn receive(http: &Http, query: &str) -> Value {
    http.expect(&format!("POST /queues/q/topics/t/receive?{query}"), "", 200)
}

#[track_caller]
fn settle(http: &Http, action: &str, jobs: &[&Value], status: u16) -> Value {
    let receipts = Vec::from_iter(jobs.iter().map(|job| &job["receipt"]));
    http.expect(
        &format!("POST /queues/q/{action}"),
        &json!({"receipts": receipts}).to_string(),
        status,
    )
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
}

#[test]
fn any_node_has_each_job_and_takes_each_receipt() {
    let (mut cluster, nodes) = start_three("queues");
    cluster.run("topic create t -p 6 -r 3");
    for node in &nodes {
        assert_eq!(receive(node, "timeout=0"), json!([]));
    }

    // The group has assigned only a third of the partitions to each node.
    nodes[0].write("t", 0..6, 6);
    let jobs = [0, 0, 0, 0, 1, 2].map(|node| receive(&nodes[node], "timeout=30000")[0].clone());
    settle(&nodes[1], "accept", &[&jobs[0], &jobs[4], &jobs[5]], 204);
    settle(&nodes[2], "release", &[&jobs[0]], 409);

    cluster.stop(1);
    let open = [&jobs[1], &jobs[2], &jobs[3]];
    assert_eq!(settle(&nodes[2], "accept", &open, 409)["stale"].as_array().unwrap().len(), 3);
    let mut again =
        [1, 2, 1].map(|node| receive(&nodes[node], "timeout=30000")[0]["value"].as_u64());
    let mut expected = open.map(|job| job["value"].as_u64());
    again.sort_unstable();
    expected.sort_unstable();
    assert_eq!(again, expected);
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
