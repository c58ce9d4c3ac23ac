//! The events that end the lock of a job, and those that do not.

use std::{thread, time::Duration};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::{
    Http,
    queues::{depth, receive, settle},
    start, start_three, values,
};
use crate::{identity_provider::IdentityProvider, program::Cluster, wait::wait_for};

fn receive_all(http: &Http, count: usize) -> Vec<Value> {
    let mut jobs = Vec::new();
    let receive_more = || {
        jobs.extend(receive(http, "max_records=100").as_array().unwrap().clone());
        jobs.len()
    };
    wait_for("all jobs", receive_more, |received| *received >= count);
    assert_eq!(jobs.len(), count);
    jobs
}

#[test]
fn a_stop_ends_only_the_locks_of_its_partitions_and_costs_no_attempt() {
    let (mut cluster, nodes) = start_three("lock-owners");
    cluster.run("topic create t -p 6 -r 3");
    cluster.run("config set group/q share.delivery.count.limit=2");
    nodes[0].write("t", 0..12, 6);
    let partitions = nodes[0].expect("GET /topics/t/partitions", "", 200);

    // Node 1 has answered for all of them.
    let jobs = receive_all(&nodes[0], 12);
    let is_at_first =
        |job: &&Value| partitions[job["partition"].as_u64().unwrap() as usize]["leader"] == 1;
    let (moved, kept): (Vec<_>, Vec<_>) = jobs.iter().partition(is_at_first);
    assert_eq!((moved.len(), kept.len()), (4, 8));
    cluster.stop(1);

    settle(&nodes[1], "renew", &kept, 204);
    settle(&nodes[2], "accept", &kept, 204);
    assert_eq!(settle(&nodes[2], "accept", &moved, 409)["stale"].as_array().unwrap().len(), 4);

    let again = receive_all(&nodes[1], 4);
    assert!(again.iter().all(|job| job["delivery_count"] == 1), "{again:?}");
    settle(&nodes[2], "accept", &Vec::from_iter(&again), 204);
    assert_eq!(depth(&nodes[1]), [0, 0, 0]);
}

#[test]
fn a_leader_that_is_cut_off_delivers_no_accepted_job() {
    let nodes = [(); 3].map(|()| Http::new());
    let listeners = nodes.each_ref().map(Http::setting);
    let one_shard = "share.coordinator.state.topic.num.partitions=1";
    let settings = listeners.each_ref().map(|listener| [listener.as_str(), one_shard]);
    let mut cluster = Cluster::start_each("http-cut-off", settings.each_ref().map(|one| &one[..]));

    // Each node leads a partition, so one of them also has its state.
    cluster.run("topic create t -p 3 -r 3 -c min.insync.replicas=2");
    nodes[0].write("t", 0..30, 3);
    let jobs = receive_all(&nodes[0], 30);
    let leader_of = |topic: &str, partition: &Value| {
        let described =
            nodes[0].expect(&format!("GET /topics/{topic}/partitions/{partition}"), "", 200);
        described["leader"].as_u64().unwrap() as usize
    };
    let old_id = leader_of("__share_group_state", &json!(0));
    let old = &nodes[old_id - 1];
    let other = &nodes[old_id % 3];
    let kept = jobs.iter().find(|job| leader_of("t", &job["partition"]) == old_id).unwrap();
    settle(old, "release", &Vec::from_iter(jobs.iter().filter(|job| *job != kept)), 204);
    assert_eq!(depth(old), [29, 1, 0]);

    // The other nodes replace it while it is suspended, and end before they can tell it.
    let suspended = Pid::from_child(cluster.nodes[old_id - 1].as_ref().unwrap());
    kill_process(suspended, Signal::STOP).unwrap();
    let brokers = || other.expect("GET /brokers", "", 200)["brokers"].clone();
    wait_for("the fencing", brokers, |brokers| brokers.as_array().unwrap().len() == 2);
    settle(other, "accept", &Vec::from_iter(&receive_all(other, 30)), 204);
    (1..=3).filter(|id| *id != old_id).for_each(|id| cluster.kill(id));
    kill_process(suspended, Signal::CONT).unwrap();

    thread::scope(|scope| {
        scope.spawn(|| old.expect("POST /queues/q/topics/t/receive?max_records=100", "", 503));
        let renewal = json!({"receipts": [kept["receipt"]]}).to_string();
        assert_ne!(old.send("POST /queues/q/renew", &renewal).status, 204);
    });
}

#[test]
fn a_lock_outlives_the_token_of_its_request() {
    let provider = IdentityProvider::start();
    let mut settings = provider.settings();
    settings.retain(|setting| !setting.starts_with("console."));
    settings.push("listeners=SASL_PLAINTEXT://127.0.0.1:0".to_owned());
    let (_shell, http) = start("lock-tokens", &Vec::from_iter(settings.iter().map(String::as_str)));
    let with_new_token =
        || http.with(&format!("Authorization: Bearer {}", provider.sign("kafka", "")));
    let status = |http: &Http| http.send("GET /topics", "").status;
    wait_for("the keys of the provider", || status(&with_new_token()), |status| *status == 200);
    with_new_token().write("t", 0..2, 1);
    let warm_up = receive(&with_new_token(), "timeout=30000");
    settle(&with_new_token(), "accept", &[&warm_up[0]], 204);

    provider.change(|behavior| behavior.lifetime = Duration::from_secs(5));
    let first = with_new_token();
    let job = &receive(&first, "timeout=30000")[0];
    assert_eq!(job["lock_duration_ms"], 30_000);
    provider.change(|behavior| behavior.lifetime = Duration::from_secs(60));

    let renew_and_try_first = || {
        settle(&with_new_token(), "renew", &[job], 204);
        status(&first)
    };
    wait_for("the first token ends", renew_and_try_first, |status| *status == 401);
    assert_eq!(receive(&with_new_token(), "timeout=1500"), json!([]));
    settle(&with_new_token(), "accept", &[job], 204);
}

#[test]
fn a_group_with_workers_is_not_empty() {
    let mut cluster = Cluster::start_with_short_timers("http-lock-changes", 5, &[]);
    let http = Http::new();
    cluster.stop(1);
    cluster.start_node(1, &[&http.setting()]);
    cluster.wait_until_healthy();
    cluster.run("topic create t -p 1 -r 3");
    http.write("t", 0..2, 1);
    let changes = [
        "group seek q --topic t --to start --yes",
        "group forget q --topic t --yes",
        "group delete q --yes",
    ];

    // A worker that waits for jobs has no lock.
    let jobs = receive(&http, "max_records=2&timeout=30000");
    settle(&http, "accept", &[&jobs[0], &jobs[1]], 204);
    let waiting = thread::spawn({
        let http = http.clone();
        move || receive(&http, "timeout=30000")
    });
    cluster.expect("group describe q", 0, "chronik-http");
    for change in changes {
        cluster.expect(change, 1, "member");
    }
    http.write("t", 2..3, 1);
    settle(&http, "accept", &[&waiting.join().unwrap()[0]], 204);

    // The next request sees each change.
    for change in changes {
        cluster.wait_for_output("group describe q", "0 members");
        cluster.run(change);
        let again = receive(&http, "max_records=3&timeout=30000");
        assert_eq!(values(&again), json!([0, 1, 2]), "{change}");
        settle(&http, "accept", &[&again[0], &again[1], &again[2]], 204);
    }
}

#[test]
fn a_promotion_waits_for_the_workers_in_its_source() {
    let http = Http::new();
    let source = Cluster::start_single("http-lock-source", &[&http.setting()]);
    let target = Cluster::start_single("http-lock-target", &[]);
    http.write("t", 0..2, 1);
    receive(&http, "timeout=30000");

    target.run(&format!("mirror create m --from 127.0.0.1:{} -q", source.ports[0].0));
    target.retry_until("mirror promote m --yes --wait 1s", 10, "has members in the source");
}

#[test]
fn a_delay_outlives_a_restart() {
    let http = Http::new();
    let settings = [&*http.setting(), "min.insync.replicas=1"];
    let mut cluster = Cluster::start_single("http-lock-delay", &settings);
    http.write("t", 0..2, 1);
    let job = &receive(&http, "timeout=30000")[0];
    let release = json!({"receipts": [job["receipt"]], "delay_ms": 3_600_000});
    http.expect("POST /queues/q/release", &release.to_string(), 204);

    cluster.stop(1);
    cluster.start_node(1, &settings);
    cluster.wait_until_healthy();
    assert_eq!(values(&receive(&http, "max_records=2&timeout=30000")), json!([1]));
    assert_eq!(depth(&http), [0, 1, 1]);
}
