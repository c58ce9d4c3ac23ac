//! Searches with an end or a filter that fails, files, and replays.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value, json};

use super::Browser;
use crate::{
    program::{Directory, free_port},
    records::keys::{COUNT_LIVE_KEYS, FILL_WITH_TWO_VERSIONS},
    transactions::transact,
};

fn start(name: &str) -> Browser {
    let browser = Browser::start(name, &[]);
    for topic in ["t", "u"] {
        browser.change("POST", "/topics", &json!({"topic": topic, "partitions": 2}));
    }
    browser
}

fn values(browser: &Browser, path: &str) -> Vec<String> {
    let rows = browser.get(path)["rows"].as_array().unwrap().clone();
    rows.iter().map(|row| row["value"]["text"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn a_file_is_loaded_whole_or_not_at_all() {
    let browser = start("console-load");
    let file = |text: &str| {
        let headers = json!([{"key": "source", "value": "file"}]);
        json!({"base64": STANDARD.encode(text), "input": "csv", "key_field": "id", "partition": 1, "headers": headers})
    };
    let wide = format!("id,{}\n{}", "n".repeat(50_000), "1,1\n".repeat(1_000));
    for (text, cause) in
        [("id,n\n1,2\n3\n", "line 3"), ("id,n\n1,2\n,3\n", "line 3"), (&wide, "16 MiB")]
    {
        let response = browser.send("POST", "/topics/t/load", &file(text));
        let error = response.json()["error"].to_string();
        assert!(response.status == 400 && error.contains(cause), "{error}");
    }

    assert_eq!(browser.change("POST", "/topics/t/load", &file("id;n\n007;2\n"))["records"], 1);
    let rows = browser.get("/topics/t/records")["rows"].clone();
    assert_eq!(rows.as_array().unwrap().len(), 1);
    assert_eq!((&rows[0]["key"]["text"], &rows[0]["partition"]), (&json!("007"), &json!(1)));
    assert_eq!(rows[0]["headers"][0]["value"]["text"], "file");

    let keys =
        "for key in $(seq 20); do chronik produce u -k $key v --partitioner librdkafka -q; done";
    assert_eq!(browser.node.shell(keys, "/".as_ref()).code, 0);
    let rows = String::from_iter((1..=20).map(|key| format!("{key}\n")));
    let corrections = json!({"base64": STANDARD.encode(format!("id\n{rows}")), "input": "csv", "key_field": "id"});
    browser.change("POST", "/topics/u/load", &corrections);
    let places =
        browser.node.shell(r"chronik consume u --all -f '%k %p\n' | sort -u | wc -l", "/".as_ref());
    assert_eq!(places.text, "20\n");
}

#[test]
fn a_search_has_an_end_and_names_the_failures_of_its_filter() {
    let browser = start("console-range");
    let lines =
        [1000, 2000, 3000].map(|time| format!(r#"'{{"ts":{time},"value":"{time}"}}'"#)).join(" ");
    let output = browser
        .node
        .shell(&format!("printf '%s\\n' {lines} | chronik produce t -p 0 --json"), "/".as_ref());
    assert_eq!(output.code, 0, "{}", output.text);

    assert_eq!(values(&browser, "/topics/t/records?to_ms=3000"), ["2000", "1000"]);
    assert_eq!(values(&browser, "/topics/t/records?from=@2000&to_ms=9000"), ["3000", "2000"]);
    assert_eq!(values(&browser, "/topics/t/records?from=@2000&to_ms=3000&order=oldest"), ["2000"]);

    let failures = browser.get("/topics/t/records?filter=.value.id")["filter_failures"].clone();
    assert!(failures.as_str().unwrap().contains("failed for 3 of 3 records"), "{failures}");
    assert_eq!(browser.get("/topics/t/records?filter=.value")["filter_failures"], Value::Null);
}

#[test]
fn a_replay_copies_only_committed_records() {
    let browser = start("console-replay");
    for value in ["a", "b", "c"] {
        let record =
            json!({"value": value, "partition": 0, "headers": [{"key": "origin", "value": "u"}]});
        browser.change("POST", "/topics/t/records", &record);
    }
    transact(&browser.node, "failed", ("t", "aborted"), 0, || Some(false));
    let records = |offsets: &[i64]| {
        Vec::from_iter(offsets.iter().map(|offset| json!({"partition": 0, "offset": offset})))
    };

    let refused = browser.send(
        "POST",
        "/topics/t/replay",
        &json!({"records": records(&[0, 3]), "topic": "u"}),
    );
    let error = refused.json()["error"].to_string();
    assert!(refused.status == 400 && error.contains("t-0 offset 3"), "{error}");
    let replay = json!({"records": records(&[2, 0, 2]), "to_header": "origin"});
    assert_eq!(browser.change("POST", "/topics/t/replay", &replay)["topics"], json!(["u"]));
    assert_eq!(values(&browser, "/topics/u/records?order=oldest"), ["a", "c"]);
}

#[test]
fn a_key_is_deleted_as_on_the_command_line() {
    let registry = format!("schema.registry.listener=127.0.0.1:{}", free_port());
    let browser = Browser::start("console-delete", &[&registry]);
    let directory = Directory::new("console-delete-files");
    let shell = |command: &str| browser.node.shell(command, &directory.0).text;
    shell(FILL_WITH_TWO_VERSIONS);

    let plan = browser.change(
        "POST",
        "/topics/t/records",
        &json!({"key": "k1", "value": null, "dry_run": true}),
    );
    assert!(plan["effect"].as_str().unwrap().starts_with("Writes 2 tombstones to t-"), "{plan}");
    assert_eq!(
        browser.change("POST", "/topics/t/records", &json!({"key": "k1", "value": null}))["records"],
        2
    );

    let row = &browser.get("/topics/t/records?key=k2")["rows"][0];
    let original = json!({"partition": row["partition"], "offset": row["offset"], "key": true, "value": false, "headers": false});
    assert_eq!(
        browser.change("POST", "/topics/t/records", &json!({"value": null, "copy_of": original}))["records"],
        2
    );

    let unknown = json!({"key": "eve", "value": null, "key_schema": "latest"});
    assert_eq!(browser.send("POST", "/topics/t/records", &unknown).status, 404);
    assert_eq!(shell(COUNT_LIVE_KEYS), "13 17\n");

    let correction =
        json!({"key": "k3", "value": "", "key_schema": "latest", "detect_partitioner": true});
    browser.change("POST", "/topics/t/records", &correction);
    assert_eq!(shell(COUNT_LIVE_KEYS), "13 17\n");
}

#[test]
fn the_key_of_an_open_record_is_deleted_in_each_partition() {
    let browser = start("console-delete-enlarged");
    let directory = Directory::new("console-delete-enlarged-files");
    let shell = |command: &str| browser.node.shell(command, &directory.0).text;
    shell("chronik topic create v -p 3; for p in 0 1 2; do chronik produce v -p $p -k ann v; done");

    let original =
        json!({"partition": 1, "offset": 0, "key": true, "value": false, "headers": false});
    let deleted =
        browser.change("POST", "/topics/v/records", &json!({"value": null, "copy_of": original}));
    assert_eq!(deleted["records"], 3);
}

#[test]
fn the_formats_of_serializers_apply_to_searches_and_writes() {
    let browser = start("console-formats");
    for (key, value) in [("42", "7"), ("43", "900")] {
        let record =
            json!({"key": key, "value": value, "key_format": "long", "value_format": "int"});
        browser.change("POST", "/topics/t/records", &record);
    }
    let file = json!({"base64": STANDARD.encode("id,n\n44,1\n"), "input": "csv", "key_field": "id", "skip": ["id"], "key_format": "long"});
    assert_eq!(browser.change("POST", "/topics/t/load", &file)["preview"], json!([r#"{"n":1}"#]));

    let found = |query: &str| {
        let rows = browser
            .get(&format!("/topics/t/records?key_format=long&value_format=int&{query}"))["rows"]
            .clone();
        assert_eq!(rows.as_array().unwrap().len(), 1, "{query}");
        rows[0]["value"].clone()
    };
    assert_eq!(found("key=42")["text"], "\0\0\0\u{7}");
    assert_eq!(found("key=42")["formatted"]["text"], "7");
    assert_eq!(found("text=90")["formatted"]["text"], "900");
    assert_eq!(found("filter=.key==43")["formatted"]["text"], "900");
    assert_eq!(found("key=44")["formatted"]["error"], "the format int has 4 bytes, but it has 7");

    let misfit = json!({"value": "x", "value_format": "long"});
    assert_eq!(browser.send("POST", "/topics/t/records", &misfit).status, 400);
}

#[test]
fn a_row_has_the_payload_behind_a_long_schema() {
    let browser = start("console-envelope");
    let value = format!(r#"{{"schema":{{"doc":"{}"}},"payload":{{"op":"c"}}}}"#, "x".repeat(9_000));
    browser.change("POST", "/topics/t/records", &json!({"value": value, "partition": 0}));

    let listed = &browser.get("/topics/t/records")["rows"][0]["value"];
    assert_eq!((&listed["payload"], &listed["shortened"]), (&json!(r#"{"op":"c"}"#), &json!(true)));
    assert_eq!(browser.get("/topics/t/records/0/0")["value"]["payload"], r#"{"op":"c"}"#);
}
