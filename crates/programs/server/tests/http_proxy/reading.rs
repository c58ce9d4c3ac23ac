//! Reads of a partition, and streams of events.

use serde_json::json;

use super::{Http, start, start_three, values};
use crate::{transactions::transact, wait::wait_for};

#[test]
fn a_read_returns_committed_records_and_names_what_it_cannot() {
    let (shell, http) = start("reads", &[]);
    shell.run(r#"printf '%s\n' 'ann:{"n": 1.10}' '7:2' 'k:text' | chronik produce t -K :"#);
    transact(&shell.node, "failed", ("t", "0"), 0, || Some(false));
    shell.run("chronik produce t 3");
    let read = |query: &str| format!("GET /topics/t/partitions/0/records?{query}");

    let expected = r#"[{"topic":"t","key":"ann","key_encoding":"text","value":{"n":1.10},"partition":0,"offset":0}]"#;
    assert_eq!(http.send(&read("offset=0&max_bytes=1"), "").text(), expected);
    assert_eq!(values(&http.expect(&read("offset=1&timeout=0"), "", 200)), json!([2]));
    http.refused(&read("offset=2"), "", 40801, "t-0 offset 2");
    assert_eq!(values(&http.expect(&read("offset=3&timeout=30000"), "", 200)), json!([3]));
    assert_eq!(http.expect(&read("offset=6&timeout=10"), "", 200), json!([]));

    let binary = http.with("Accept: application/vnd.kafka.binary.v2+json");
    let record = &binary.expect(&read("offset=2&details=true"), "", 200)[0];
    assert!(record["value"] == "dGV4dA==" && record["timestamp"].is_i64(), "{record}");

    shell.run("chronik topic trim t --before 1 --yes");
    http.refused(&read("offset=0"), "", 400, "the nearest is 1");
    http.refused(&read("ofset=0"), "", 400, "ofset");
}

#[test]
fn a_stream_names_each_record_that_it_skips() {
    let (shell, http) = start("gaps", &[]);
    shell.run("chronik produce t 1");
    let mut stream = http.send("GET /topics/t/events", "");
    let resumed = http.with(&format!("Last-Event-ID: {}", stream.event().unwrap().id));

    shell.run(r#"printf '{\n"a": 2}' | chronik produce t --input whole && chronik produce t text"#);
    assert_eq!(stream.event().unwrap().data["value"], json!({"a": 2}));
    assert_eq!(stream.event().unwrap().name, "binary");

    shell.run("chronik topic trim t --before 2 --yes");
    let mut stream = resumed.send("GET /topics/t/events", "");
    assert_eq!(stream.event().unwrap().name, "start");
    assert_eq!(
        stream.event().unwrap().data,
        json!({"topic": "t", "partition": 0, "from": 1, "to": 2})
    );

    shell.run("chronik topic delete t --yes && seq 5 7 | chronik produce t");
    let mut stream = resumed.send("GET /topics/t/events", "");
    assert_eq!([(); 2].map(|()| stream.event().unwrap().name), ["gap", "start"]);
    assert_eq!(stream.event().unwrap().data["value"], 5);
    http.with("Last-Event-ID: 17").refused("GET /topics/t/events", "", 400, "Last-Event-ID");
}

#[test]
fn an_open_stream_sends_no_record_of_a_later_topic_of_its_name() {
    let (_shell, http) = start("created-again", &[]);
    let cluster = &http.expect("GET /v3/clusters", "", 200)["data"][0]["cluster_id"];
    let deletion = format!("DELETE /v3/clusters/{}/topics/t", cluster.as_str().unwrap());
    let records = r#"{"records": [{"value": 0}, {"value": 1}, {"value": 2}]}"#;
    let write = || {
        wait_for(
            "the records are stored",
            || http.send("POST /topics/t", records).status,
            |status| *status == 200,
        )
    };

    // The stream is at offset 3 of each topic, and the next one has records there at once.
    write();
    for _ in 0..3 {
        let mut stream = http.send("GET /topics/t/events", "");
        assert_eq!(stream.event().unwrap().name, "start");
        http.expect(&deletion, "", 204);
        write();
        write();
        assert_eq!(stream.event().unwrap().name, "failure");
        http.expect(&deletion, "", 204);
        write();
    }
}

#[test]
fn writes_and_a_stream_continue_at_other_nodes() {
    let (mut cluster, nodes) = start_three("nodes");
    cluster.run("topic create t -p 3 -r 3");
    let write = |node: &Http, number: usize| node.write("t", number as u64..number as u64 + 1, 3);

    (0..9).for_each(|number| write(&nodes[number / 3], number));
    let mut stream = nodes[0].send("GET /topics/t/events?from=start", "");
    let mut events = Vec::from_iter((0..5).map(|_| stream.event().unwrap()));

    cluster.stop(1);
    while stream.event().is_some() {}
    (9..18).for_each(|number| write(&nodes[1 + number % 2], number));
    let mut stream =
        nodes[2].with(&format!("Last-Event-ID: {}", events[4].id)).send("GET /topics/t/events", "");
    events.extend((0..15).map(|_| stream.event().unwrap()));

    let mut numbers =
        Vec::from_iter(events.iter().filter_map(|event| event.data["value"].as_u64()));
    numbers.sort_unstable();
    assert_eq!(numbers, Vec::from_iter(0..18));
}
