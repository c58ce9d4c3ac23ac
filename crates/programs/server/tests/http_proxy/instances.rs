//! Consumer instances.

use std::{collections::BTreeSet, io::Write as _, thread};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::{Http, start, start_three, values};
use crate::wait::{wait_for, wait_for_text, wait_until};

const QUICK: &[&str] = &["group.initial.rebalance.delay.ms=0"];
const FIRST: &str = r#"{"partitions": [{"topic": "t", "partition": 0}]}"#;

/// An instance of the group `g`, and the node that gets its requests.
struct Instance {
    http: Http,
    path: String,
}

impl Instance {
    fn create(http: &Http, name: &str, mut settings: Value) -> Self {
        settings["name"] = name.into();
        settings["format"] = "json".into();
        http.expect("POST /consumers/g", &settings.to_string(), 200);
        Self { http: http.clone(), path: format!("/consumers/g/instances/{name}") }
    }

    fn subscribed(http: &Http, name: &str) -> Self {
        let instance = Self::create(http, name, json!({"auto.offset.reset": "earliest"}));
        instance.expect("POST /subscription", r#"{"topics": ["t"]}"#, 204);
        instance
    }

    fn at(&self, http: &Http) -> Self {
        Self { http: http.clone(), path: self.path.clone() }
    }

    fn start(&self, start: &str) -> String {
        start.replacen(' ', &format!(" {}", self.path), 1)
    }

    #[track_caller]
    fn expect(&self, start: &str, body: &str, status: u16) -> Value {
        self.http.expect(&self.start(start), body, status)
    }

    #[track_caller]
    fn refused(&self, start: &str, body: &str, code: u32, text: &str) {
        self.http.refused(&self.start(start), body, code, text);
    }

    #[track_caller]
    fn poll(&self, query: &str) -> Value {
        values(&self.expect(&format!("GET /records?{query}"), "", 200))
    }

    fn committed(&self) -> Value {
        self.expect("GET /offsets", FIRST, 200)["offsets"][0]["offset"].clone()
    }

    fn partition_count(&self) -> usize {
        self.expect("GET /assignments", "", 200)["partitions"].as_array().unwrap().len()
    }
}

fn offsets(key: &str, offset: i64) -> String {
    json!({key: [{"topic": "t", "partition": 0, "offset": offset}]}).to_string()
}

fn numbers(values: &Value) -> impl Iterator<Item = u64> + use<> {
    Vec::from_iter(values.as_array().unwrap().iter().map(|value| value.as_u64().unwrap()))
        .into_iter()
}

#[test]
fn the_first_poll_has_records_and_only_delivered_ones_are_committed() {
    let (_shell, http) = start("first-poll", &[]);
    http.write("t", 0..25, 1);
    let first = Instance::subscribed(&http, "a");

    assert_eq!(first.poll("timeout=0&max_bytes=260"), json!([0, 1, 2, 3]));
    assert_eq!(first.committed(), 0);
    assert_eq!(first.poll("max_bytes=1"), json!([4]));
    assert_eq!(first.committed(), 4);
    first.expect("DELETE ", "", 204);
    first.refused("GET /records", "", 40403, "create it again");

    assert_eq!(Instance::subscribed(&http, "a").poll("max_bytes=1"), json!([5]));
}

#[test]
fn the_body_of_a_commit_selects_its_meaning() {
    let (_shell, http) = start("commits", QUICK);
    http.write("t", 0..5, 1);
    let instance = Instance::create(
        &http,
        "a",
        json!({"auto.offset.reset": "earliest", "auto.commit.enable": "false"}),
    );
    instance.expect("POST /subscription", r#"{"topics": ["t"]}"#, 204);
    assert_eq!(instance.poll(""), json!([0, 1, 2, 3, 4]));
    assert_eq!((instance.poll("timeout=0"), instance.committed()), (json!([]), Value::Null));

    for (body, status, stored) in [
        (offsets("offsets", 1), 200, 2),
        (offsets("partitions", 1), 204, 1),
        (String::new(), 200, 5),
    ] {
        instance.expect("POST /offsets", &body, status);
        assert_eq!(instance.committed(), stored, "{body}");
    }
    instance.refused("POST /offsets", &offsets("offsets", i64::MAX), 400, "offset");

    let assigned = Instance::create(&http, "b", json!({}));
    assigned.expect("POST /assignments", FIRST, 204);
    assigned.refused("POST /offsets", &offsets("offsets", 0), 40903, "has members");
}

#[test]
fn a_poll_begins_at_the_last_seek_and_names_what_it_cannot_decode() {
    let (shell, http) = start("seeks", &[]);
    shell.run("printf '%s\\n' 0 1 text 3 | chronik produce t");
    let instance = Instance::create(&http, "a", json!({"auto.offset.reset": "none"}));
    instance.refused("GET /records", "", 40903, "subscription");
    instance.refused("POST /positions", &offsets("offsets", 0), 40903, "not assigned");
    instance.expect("POST /assignments", FIRST, 204);
    instance.refused("POST /subscription", r#"{"topics": ["t"]}"#, 40903, "not both");
    instance.refused("GET /records", "", 40903, "auto.offset.reset");

    instance.expect("POST /positions/beginning", FIRST, 204);
    assert_eq!(instance.poll(""), json!([0, 1]));
    instance.refused("GET /records", "", 40801, "t-0 offset 2");
    instance.expect("POST /positions", &offsets("offsets", 3), 204);
    assert_eq!(instance.poll(""), json!([3]));

    let at_time = |time: Value| {
        json!({"timestamps": [{"topic": "t", "partition": 0, "timestamp": time}]}).to_string()
    };
    instance.expect("POST /positions", &at_time(0.into()), 204);
    assert_eq!(instance.poll("max_bytes=1"), json!([0]));
    instance.expect("POST /positions", &at_time("2200-01-01T00:00:00Z".into()), 204);
    http.write("t", 4..5, 1);
    assert_eq!(instance.poll(""), json!([4]));

    let binary = http.with("Accept: application/vnd.kafka.binary.v2+json");
    instance.at(&binary).refused("GET /records", "", 40601, "json.v2");
}

#[test]
fn latest_skips_nothing_after_the_subscription() {
    let (shell, http) = start("latest", &[]);
    http.write("t", 0..1, 1);
    let instance = Instance::create(&http, "a", json!({"fetch.min.bytes": 2}));
    instance.expect("POST /subscription", r#"{"topic_pattern": "t.*"}"#, 204);
    http.write("t", 1..2, 1);

    thread::scope(|scope| {
        let poll = scope.spawn(|| instance.poll("timeout=30000"));
        wait_for_text("the group", "1 record behind", || {
            shell.run("chronik group describe g || true")
        });
        http.write("t", 2..3, 1);
        assert_eq!(poll.join().unwrap(), json!([1, 2]));
    });

    // A new partition and a new topic are read from their first record.
    shell.run("chronik topic alter t -p 2 --yes");
    http.write("t", 3..4, 2);
    wait_for("the partition is read", || instance.poll(""), |found| *found == json!([3]));
    http.write("two", 4..5, 1);
    wait_for("the topic is read", || instance.poll(""), |found| *found == json!([4]));
    assert_eq!(instance.expect("GET /subscription", "", 200), json!({"topics": ["t", "two"]}));
}

#[test]
fn a_response_that_the_client_does_not_read_is_repeated() {
    let (cluster, nodes) = start_three("unread");
    cluster.run("topic create t -c max.message.bytes=10000000");
    // It exceeds the buffers of the sockets.
    let large = json!({"records": [{"value": "x".repeat(8_000_000)}]}).to_string();
    nodes[0].expect("POST /topics/t", &large, 200);
    let instance = Instance::subscribed(&nodes[0], "a");

    for node in &nodes[..2] {
        assert_eq!(node.send(&instance.start("GET /records"), "").status, 200);
    }
    assert_eq!(instance.poll("")[0].as_str().map(str::len), Some(8_000_000));

    // A poll whose client has left takes no later record.
    let mut abandoned = nodes[1].connect();
    write!(abandoned, "{} HTTP/1.0\r\n\r\n", instance.start("GET /records?timeout=30000")).unwrap();
    cluster.wait_for_output("group describe g", "no unread records");
    drop(abandoned);
    assert_eq!(instance.committed(), 1);
    nodes[0].write("t", 1..2, 1);
    assert_eq!(instance.poll("timeout=30000"), json!([1]));
}

#[test]
fn any_node_serves_an_instance_until_its_node_stops() {
    let (mut cluster, nodes) = start_three("instances");
    cluster.run("topic create t -p 6 -r 3");
    let first = Instance::subscribed(&nodes[0], "a");
    nodes[1].refused("POST /consumers/g", r#"{"name": "a"}"#, 40902, "/consumers/g/instances/a");

    // The first instance takes part in the rebalance without a request.
    let second = Instance::subscribed(&nodes[1], "b");
    wait_until("both have half", || {
        second.at(&nodes[2]).partition_count() == 3 && first.partition_count() == 3
    });
    nodes[2].write("t", 0..60, 6);
    let mut read = Vec::new();
    let mut turns = nodes.iter().cycle();
    wait_until("all are read", || {
        read.extend(
            [&first, &second]
                .into_iter()
                .flat_map(|one| numbers(&one.at(turns.next().unwrap()).poll(""))),
        );
        read.len() >= 60
    });
    read.sort_unstable();
    assert_eq!(read, Vec::from_iter(0..60));

    // The stop commits nothing, so the other instance gets the last response again.
    nodes[2].write("t", 60..66, 6);
    assert_ne!(first.at(&nodes[2]).poll("timeout=30000"), json!([]));
    cluster.stop(1);
    first.at(&nodes[2]).refused("GET /records", "", 40403, "ends with its node");
    let mut read = BTreeSet::new();
    wait_until("the other has all", || {
        read.extend(numbers(&second.at(&nodes[2]).poll("")));
        (60..66).all(|number| read.contains(&number))
    });

    let created =
        nodes[2].with("Host: localhost:80").expect("POST /consumers/g", r#"{"name": "a/b"}"#, 200);
    assert_eq!(created["base_uri"], "http://localhost:80/consumers/g/instances/a%2Fb");
    nodes[1].expect("DELETE /consumers/g/instances/a%2Fb", "", 204);
}

#[test]
fn no_offset_skips_the_records_of_a_topic_that_is_created_again() {
    let (shell, http) = start("instance-recreated", QUICK);
    http.write("t", 0..2, 1);
    let instance = Instance::subscribed(&http, "a");
    assert_eq!(instance.poll(""), json!([0, 1]));

    shell.run("chronik topic delete t --yes && seq 5 7 | chronik produce t");
    instance.refused("POST /offsets", &offsets("offsets", 1), 40903, "was deleted");
    instance.expect("DELETE ", "", 204);
    let instance = Instance::subscribed(&http, "a");
    assert_eq!(instance.poll(""), json!([5, 6, 7]));

    instance.expect("POST /positions", &offsets("offsets", 100), 204);
    assert_eq!(instance.poll(""), json!([5, 6, 7]));
}

#[test]
fn a_commit_does_not_rewind_the_partition_of_another_member() {
    let (shell, http) = start("lost-partition", QUICK);
    http.write("t", 0..5, 1);
    let instances = ["a", "b"].map(|name| Instance::subscribed(&http, name));
    wait_for_text("the group", "Stable, 2 members", || {
        shell.run("chronik group describe g || true")
    });
    let counts = || instances.each_ref().map(Instance::partition_count);
    let counts = wait_for("one has the partition", counts, |[a, b]| a + b == 1);
    let idle = &instances[counts[0]];

    for (last, stored) in [(3, 4), (1, 4)] {
        idle.expect("POST /offsets", &offsets("offsets", last), 200);
        assert_eq!(idle.committed(), stored);
    }
}

#[test]
fn the_instances_of_a_node_end_when_the_others_take_it_for_gone() {
    let (cluster, nodes) = start_three("paused");
    let instance = Instance::create(&nodes[2], "a", json!({}));
    let status_at = |node: &Http| node.send(&instance.start("GET "), "").status;

    let third = Pid::from_child(cluster.nodes[2].as_ref().unwrap());
    kill_process(third, Signal::STOP).unwrap();
    wait_for("the node is fenced", || status_at(&nodes[0]), |status| *status == 404);
    Instance::create(&nodes[0], "a", json!({}));
    kill_process(third, Signal::CONT).unwrap();

    let owner = || nodes[2].send(&instance.start("GET "), "").text();
    wait_for_text("the instance", r#""node_id":1"#, owner);
}

#[test]
fn a_later_member_begins_where_the_first_has_subscribed() {
    let (_shell, http) = start("latest-twice", QUICK);
    let subscribed = |name: &str| {
        let instance = Instance::create(&http, name, json!({}));
        instance.expect("POST /subscription", r#"{"topics": ["t"]}"#, 204);
        instance
    };

    http.write("t", 0..1, 1);
    let first = subscribed("a");
    http.write("t", 1..2, 1);
    let second = subscribed("b");
    first.expect("DELETE ", "", 204);
    assert_eq!(second.poll("timeout=30000"), json!([1]));
}

#[test]
fn a_wider_subscription_skips_no_record_of_its_earlier_topics() {
    let (_shell, http) = start("wider", &[]);
    http.write("t", 0..1, 1);
    let instance = Instance::create(&http, "a", json!({"auto.commit.enable": false}));
    instance.expect("POST /subscription", r#"{"topics": ["t"]}"#, 204);
    http.write("t", 1..2, 1);
    http.write("u", 2..3, 1);

    instance.expect("POST /subscription", r#"{"topics": ["t", "u"]}"#, 204);
    assert_eq!(instance.poll("timeout=30000"), json!([1]));
}

#[test]
fn a_later_instance_begins_where_the_first_has_got_its_assignment() {
    let (_shell, http) = start("assigned-again", &[]);
    http.write("t", 0..1, 1);
    let assignment = r#"{"partitions": [{"topic": "t", "partition": 0}]}"#;
    let first = Instance::create(&http, "a", json!({}));
    first.expect("POST /assignments", assignment, 204);
    http.write("t", 1..2, 1);

    let later = Instance::create(&http, "b", json!({}));
    later.expect("POST /assignments", assignment, 204);
    assert_eq!(later.poll("timeout=30000"), json!([1]));
}
