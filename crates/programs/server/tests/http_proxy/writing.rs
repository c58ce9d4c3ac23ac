//! Writes, metadata and topics.

use std::io::{BufRead as _, Read as _, Write as _};

use serde_json::{Value, json};

use super::{Http, JSON, Response, start};

fn cluster_path(http: &Http) -> String {
    format!(
        "/v3/clusters/{}",
        http.expect("GET /v3/clusters", "", 200)["data"][0]["cluster_id"].as_str().unwrap()
    )
}

#[test]
fn records_have_the_bytes_and_partitions_of_confluents_proxy() {
    let (shell, http) = start("bytes", &[]);
    shell.run(r#"chronik topic create t -p 6 && chronik produce t -k '"ann"' first"#);

    let body = r#"{"records": [{"key": "ann", "value": {"b": 1.10, "a": "\u00e9"}}, {"key": "ann", "value": null}]}"#;
    let written = http.expect("POST /topics/t", body, 200);
    let partition = &written["offsets"][0]["partition"];
    let position = |offset| json!({"partition": partition, "offset": offset, "error_code": null, "error": null});
    assert_eq!(
        written,
        json!({"offsets": [position(1), position(2)], "key_schema_id": null, "value_schema_id": null})
    );
    assert_eq!(
        shell.run(r"chronik consume t --all -f '%k %S %s\n'"),
        "\"ann\" 5 first\n\"ann\" 19 {\"b\":1.10,\"a\":\"é\"}\n\"ann\" -1 \n"
    );

    let binary = http.with("Content-Type: application/vnd.kafka.binary.v2+json");
    let body = r#"{"records": [{"value": "YQ==", "timestamp": 5, "headers": [{"key": "h", "value": "Yg=="}]}]}"#;
    binary.expect("POST /topics/new/partitions/0", body, 200);
    assert_eq!(shell.run("chronik consume new --all -f '%s %h %T'"), "a h=b 5");

    assert_eq!(http.expect("GET /topics", "", 200), json!(["new", "t"]));
    assert_eq!(http.expect("GET /brokers", "", 200), json!({"brokers": [1]}));
    let replicas = json!([{"broker": 1, "leader": true, "in_sync": true}]);
    assert_eq!(
        http.expect("GET /topics/new", "", 200)["partitions"],
        json!([{"partition": 0, "leader": 1, "replicas": replicas}])
    );
    assert_eq!(
        http.expect("GET /topics/new/partitions/0/offsets", "", 200),
        json!({"beginning_offset": 0, "end_offset": 1})
    );
    http.refused("GET /topics/missing", "", 40401, "missing");
    http.refused("GET /topics/t/partitions/6", "", 40402, "the last is 5");
    http.refused("GET /topics/t/partitions/x", "", 400, "x");
}

#[test]
fn one_bad_record_stores_nothing() {
    let (shell, http) = start("refusals", &[]);
    shell.run("chronik topic create t -p 2 -c cleanup.policy=compact -c max.message.bytes=1000");
    let after_good =
        |record: &str| format!(r#"{{"records": [{{"key": 1, "value": 1}}, {record}]}}"#);

    for (record, code, text) in [
        (r#"{"value": 1}"#.to_owned(), 400, "records[1]: The topic is compacted"),
        (r#"{"key": 2, "partition": 2}"#.to_owned(), 40402, "records[1]"),
        (
            r#"{"key": 2, "timestamp": 1700000000000000}"#.to_owned(),
            400,
            "records[1]: The timestamp",
        ),
        (r#"{"key": 2, "payload": 1}"#.to_owned(), 422, "payload"),
        (r#"[2, 1, 0, 0, []]"#.to_owned(), 400, "expected a JSON object"),
        (format!(r#"{{"key": 2, "value": "{}"}}"#, "x".repeat(1000)), 413, "max.message.bytes"),
        (
            format!(r#"{{"key": 2, "value": {}{}}}"#, "[".repeat(100_000), "]".repeat(100_000)),
            400,
            "records[1]",
        ),
        (format!(r#"{{"key": 2, "value": "{}"}}"#, "x".repeat(9 << 20)), 413, "8 MiB"),
    ] {
        http.refused("POST /topics/t", &after_good(&record), code, text);
    }
    http.refused("POST /topics/t", r#"{"records": []}"#, 422, "no records");
    http.with("Content-Encoding: gzip").refused("POST /topics/t", "x", 415, "Content-Encoding");
    http.refused("POST /topics/typo", r#"{"records": ["#, 400, "Invalid body");
    http.with("Content-Type: text/plain").refused(
        "POST /topics/t",
        &after_good("{}"),
        415,
        "application/json",
    );

    assert_eq!(shell.run("chronik consume t --all && chronik topic list -f %t"), "t");
}

#[test]
fn partial_writes_have_the_status_200_if_they_are_configured() {
    let (shell, http) = start("partial", &["http.proxy.partial.writes=true"]);
    shell.run("chronik topic create t -p 2 -c cleanup.policy=compact");

    let body =
        r#"{"records": [{"key": 1, "value": 1, "partition": 0}, {"value": 2, "partition": 1}]}"#;
    let offsets = http.expect("POST /topics/t", body, 200)["offsets"].clone();
    assert_eq!((&offsets[0]["offset"], &offsets[1]["error_code"]), (&json!(0), &json!(50002)));
    http.expect("POST /topics/t/partitions/1", r#"{"records": [{"key": 1, "value": 3}]}"#, 200);
    assert_eq!(shell.run("chronik consume t --all"), "1\n3\n");
}

#[test]
fn topics_are_managed_with_version_3() {
    let (shell, http) = start("v3-topics", &[]);
    let topics = format!("{}/topics", cluster_path(&http));
    let new = r#"{"topic_name": "t", "partitions_count": 2, "configs": [{"name": "retention.ms", "value": "9000000"}]"#;
    let record = r#"{"records": [{"value": 1, "partition": 0}]}"#;

    http.expect(&format!("POST {topics}"), &format!(r#"{new}, "validate_only": true}}"#), 200);
    http.refused(&format!("GET {topics}/t"), "", 40403, "topic t");
    assert_eq!(
        http.expect(&format!("POST {topics}"), &format!("{new}}}"), 201)["partitions_count"],
        2
    );
    http.refused(&format!("POST {topics}"), &format!("{new}}}"), 40002, "topic t");

    let alter = format!("POST {topics}/t/configs:alter");
    http.refused(&alter, r#"{"data": [{"name": "retention.ms"}]}"#, 400, "DELETE");
    http.expect(&alter, r#"{"data": [{"name": "deletion.protection", "value": "true"}]}"#, 204);
    http.refused(&format!("DELETE {topics}/t"), "", 400, "deletion.protection");
    http.expect(
        &alter,
        r#"{"data": [{"name": "deletion.protection", "operation": "DELETE"}]}"#,
        204,
    );
    assert_eq!(shell.run("chronik config get topic/t retention.ms"), "9000000\n");

    // The producer of the first write has sequences that the new topic does not know.
    http.expect("POST /topics/t", record, 200);
    http.refused("DELETE /v3/clusters/other/topics/t", "", 404, "The ID of this cluster");
    http.refused(&format!("DELETE {topics}/t?validate_only=true"), "", 400, "no parameters");
    http.expect(&format!("DELETE {topics}/t"), "", 204);
    assert_eq!(http.expect("POST /topics/t", record, 200)["offsets"][0]["offset"], 0);
}

#[test]
fn the_value_of_a_setting_can_be_a_number_or_a_boolean() {
    let (shell, http) = start("v3-scalars", &[]);
    let topics = format!("POST {}/topics", cluster_path(&http));
    let new =
        r#"{"topic_name": "t", "configs": [{"name": "retention.ms", "value": 9007199254740993}]}"#;
    let alter = format!("{topics}/t/configs:alter");
    let change = |name, value| json!({"data": [{"name": name, "value": value}]}).to_string();

    http.expect(&topics, new, 201);
    http.expect(&alter, &change("deletion.protection", json!(true)), 204);
    http.expect(&alter, &change("min.cleanable.dirty.ratio", json!(0.25)), 204);
    http.refused(&alter, &change("cleanup.policy", json!(["compact"])), 400, "must be a string");

    let stored = ["retention.ms", "deletion.protection", "min.cleanable.dirty.ratio"]
        .map(|key| shell.run(&format!("chronik config get topic/t {key}")));
    assert_eq!(stored, ["9007199254740993\n", "true\n", "0.25\n"]);
}

#[test]
fn version_3_returns_the_timestamp_that_the_broker_has_set() {
    let (shell, http) = start("v3-append-time", &[]);
    shell.run("chronik topic create t -c message.timestamp.type=LogAppendTime");
    let write = format!("POST {}/topics/t/records", cluster_path(&http));
    let record = r#"{"value": {"type": "JSON", "data": 1}, "timestamp": "2020-01-01T00:00:00Z"}"#;

    let stored = http.expect(&write, record, 200);
    let read = http.expect("GET /topics/t/partitions/0/records?offset=0&details=true", "", 200);

    let returned: jiff::Timestamp = stored["timestamp"].as_str().unwrap().parse().unwrap();
    assert_eq!(read[0]["timestamp"], returned.as_millisecond());
}

#[test]
fn each_record_of_a_stream_is_answered_before_the_next() {
    let (shell, http) = start("v3-records", &[]);
    let start = format!("POST {}/topics/t/records", cluster_path(&http));
    let text = r#"{"value": {"type": "STRING", "data": "}"}, "timestamp": "2027-01-01T00:00:00Z"}"#;

    let stored = http.expect(&start, text, 200);
    assert_eq!(
        (&stored["value"], &stored["timestamp"]),
        (&json!({"type": "STRING", "size": 1}), &json!("2027-01-01T00:00:00Z"))
    );
    http.refused(&start, r#"{"partition_id": 1}"#, 40402, "no partition 1");

    let mut stream = http.connect();
    write!(
        stream,
        "{start} HTTP/1.1\r\nHost: localhost\r\n{JSON}Transfer-Encoding: chunked\r\n\r\n"
    )
    .unwrap();
    let mut response = Response::read(stream.try_clone().unwrap());
    let json = r#"{"value": {"type": "JSON", "data": [1, 2]}}"#;
    for (record, code) in
        [(json, 200), (r#"{"value": {"type": "BINARY", "data": "?"}}"#, 400), (text, 200)]
    {
        write!(stream, "{:x}\r\n{record}\r\n", record.len()).unwrap();
        let line = (&mut response.body)
            .lines()
            .map(Result::unwrap)
            .find(|line| line.starts_with('{'))
            .unwrap();
        assert_eq!(serde_json::from_str::<Value>(&line).unwrap()["error_code"], code, "{line}");
    }
    assert_eq!(shell.run("chronik consume t --all | sort"), "[1,2]\n}\n}\n");
}

#[test]
fn the_status_of_version_3_waits_for_the_end_of_a_finite_body() {
    let (_shell, http) = start("v3-finite", &[]);
    let head = format!(
        "POST {}/topics/t/records HTTP/1.1\r\nHost: localhost\r\n{JSON}",
        cluster_path(&http)
    );
    let refused = r#"{"partition_id": 1}"#;

    let mut stream = http.connect();
    let chunks = format!("{:x}\r\n{refused}\r\n0\r\n\r\n", refused.len());
    stream
        .write_all(format!("{head}Transfer-Encoding: chunked\r\n\r\n{chunks}").as_bytes())
        .unwrap();
    assert_eq!(Response::read(stream).status, 404);

    // The rest of this body never comes.
    let mut stream = http.connect();
    write!(stream, "{head}Content-Length: 100\r\n\r\n{{}}{{}}").unwrap();
    stream.shutdown(std::net::Shutdown::Write).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    assert!(!response.contains("200 OK"), "{response}");
    assert_eq!(http.expect("GET /topics/t/partitions/0/offsets", "", 200)["end_offset"], 0);
}

#[test]
fn the_proxy_and_the_broker_agree_on_the_size_of_a_record() {
    let (shell, http) = start("exact-size", &[]);
    shell.run("chronik topic create t -c max.message.bytes=200");
    let record = |bytes| json!({"records": [{"value": "x".repeat(bytes)}]}).to_string();
    http.expect("POST /topics/t", &record(128), 200);
    http.refused("POST /topics/t", &record(129), 413, "needs 201 bytes");
}
