//! Dry runs and slips in the API of the console, and what it shows of records.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::{
    connect_worker::{NEW_CONNECTOR, Worker},
    console::Browser,
    program::SETTINGS,
    transactions::transact,
};

/// A node with one object of each kind.
fn start(name: &str) -> Browser {
    start_with(name, &[])
}

fn start_with(name: &str, settings: &[&str]) -> Browser {
    let browser =
        Browser::start(name, &[&SETTINGS[..], &["schema.registry.listener="], settings].concat());
    for (path, body) in [
        ("/topics", json!({"topic": "t", "partitions": 2})),
        ("/topics/t/records", json!({"key": "a", "value": "first", "partition": 0})),
        ("/topics/t/records", json!({"key": "a", "value": "second", "partition": 1})),
        ("/groups/g/seek", json!({"topic": "t", "to": "start"})),
        ("/subjects/s/versions", json!({"format": "AVRO", "text": "\"int\""})),
        ("/roles", json!({"name": "shop", "members": ["ann"]})),
        ("/users", json!({"user": "ann", "password": "secret"})),
        ("/acls", json!({"user": "ann", "operations": ["read"], "resource": "topic:t"})),
    ] {
        browser.change("POST", path, &body);
    }
    browser
}

/// All that the changes of these tests could affect.
fn state(browser: &Browser) -> Value {
    let paths = [
        "/topics/t/records",
        "/subjects/s",
        "/users",
        "/acls",
        "/roles",
        "/quotas",
        "/settings",
        "/nodes/1/settings",
        "/groups/g/settings",
    ];
    let seek = json!({"to": "end", "dry_run": true});
    let entries = browser.get("/metadata/entries").to_string();
    json!({
        "pages": paths.map(|path| browser.get(path)),
        "offsets": browser.change("POST", "/groups/g/seek", &seek),
        "changes of the user": entries.matches("ann").count(),
        "new topic": browser.send("GET", "/topics/new", &Value::Null).status,
        "partitions": browser.get("/topics/t")["partition_count"],
        "settings": browser.get("/topics/t")["settings"],
    })
}

/// Each changing route with a body, and the status of its dry run on one node.
fn changes(entry: Value) -> Vec<(&'static str, Value, u16)> {
    let set = |key: &str| json!({"set": {key: "50000"}});
    let schema = json!({"format": "AVRO", "text": "\"long\""});
    let grant = json!({"user": "bob", "operations": ["read"], "resource": "topic:t"});
    let start = json!({"topic": "t", "partition": 0, "start_offset": 0});
    vec![
        ("POST /topics", json!({"topic": "new"}), 200),
        ("DELETE /topics/{topic}", json!({}), 200),
        ("POST /topics/{topic}/partitions", json!({"partitions": 3}), 200),
        ("POST /topics/{topic}/trim", json!({"before": {"0": 1}}), 200),
        ("POST /topics/{topic}/records", json!({"value": "x"}), 200),
        ("POST /topics/{topic}/load", json!({"base64": "eA==", "input": "lines"}), 200),
        (
            "POST /topics/{topic}/replay",
            json!({"records": [{"partition": 0, "offset": 0}], "topic": "t"}),
            200,
        ),
        ("POST /topics/{topic}/restore", json!({}), 404),
        ("PATCH /topics/{topic}/settings", set("retention.ms"), 200),
        ("POST /subjects/{subject}/versions", schema, 200),
        ("DELETE /subjects/{subject}/versions", json!({}), 200),
        ("PATCH /subjects/{subject}/level", json!({"level": "NONE"}), 200),
        ("DELETE /groups/{group}", json!({}), 200),
        ("DELETE /groups/{group}/topics/{topic}", json!({}), 200),
        ("PATCH /groups/{group}/settings", set("consumer.session.timeout.ms"), 200),
        ("POST /groups/{group}/seek", json!({"to": "end"}), 200),
        ("POST /transactions/abort", start, 409),
        ("POST /nodes/{node}/drain", json!({}), 400),
        ("POST /rebalance", json!({}), 200),
        ("DELETE /moves", json!({}), 200),
        ("PATCH /settings", set("log.retention.ms"), 200),
        ("PATCH /nodes/{node}/settings", set("log.retention.ms"), 200),
        ("POST /acls", grant, 200),
        ("DELETE /acls", entry, 200),
        ("POST /roles", json!({"name": "new"}), 200),
        ("PATCH /roles/{role}", json!({"add": ["bob"], "remove": ["ann"]}), 200),
        ("DELETE /roles/{role}", json!({}), 200),
        ("POST /users", json!({"user": "bob", "password": "x"}), 200),
        ("PATCH /users/{user}", json!({"password": "x"}), 200),
        ("DELETE /users/{user}", json!({}), 200),
        ("PATCH /quotas", json!({"entity": "user/ann", "set": {"producer_byte_rate": "1"}}), 200),
        ("POST /metadata/voters/{node}", json!({"endpoint": "CONTROLLER://127.0.0.1:1"}), 400),
        ("DELETE /metadata/voters/{node}", json!({}), 400),
        ("POST /connect/{cluster}/connectors", json!({"file": NEW_CONNECTOR}), 200),
        ("PATCH /connect/{cluster}/connectors/{name}", json!({"config": {"file": "x"}}), 200),
        ("POST /connect/{cluster}/connectors/{name}/{action}", json!({}), 200),
        ("DELETE /connect/{cluster}/connectors/{name}/offsets", json!({}), 200),
        ("DELETE /connect/{cluster}/connectors/{name}", json!({}), 200),
    ]
}

#[test]
fn each_changing_route_honors_a_dry_run() {
    let worker = Worker::start();
    let browser = start_with("console-dry-runs", &[&worker.setting()]);
    let before = state(&browser);

    let mut untested = BTreeSet::new();
    for (path, operations) in browser.get("/openapi.json")["paths"].as_object().unwrap() {
        let methods = operations.as_object().unwrap().keys().filter(|method| *method != "get");
        untested.extend(methods.map(|method| format!("{} {path}", method.to_uppercase())));
    }
    untested.retain(|route| !route.starts_with("POST /log") && !route.ends_with("/check"));

    for (route, mut body, status) in changes(browser.get("/acls")["rows"][0].clone()) {
        assert!(untested.remove(route), "{route}");
        let names = [
            ("{topic}", "t"),
            ("{subject}", "s"),
            ("{group}", "g"),
            ("{node}", "1"),
            ("{user}", "ann"),
            ("{role}", "shop"),
            ("{cluster}", "main"),
            ("{name}", "a"),
            ("{action}", "resume"),
        ];
        let request =
            names.iter().fold(route.to_owned(), |text, (from, to)| text.replace(from, to));
        let (method, path) = request.split_once(' ').unwrap();

        let in_query = browser.send(method, &format!("{path}?dry_run=true"), &body);
        body["dry_run"] = json!(true);
        for response in [in_query, browser.send(method, path, &body)] {
            assert_eq!(response.status, status, "{route}: {}", response.json());
            assert_eq!(response.json()["dry_run"] == true, status == 200, "{route}");
        }
    }

    assert_eq!(untested, BTreeSet::new());
    assert_eq!(worker.changes.try_recv().ok(), None);
    assert_eq!(state(&browser), before);
}

#[test]
fn a_slip_that_would_cost_data_is_refused_and_other_unknown_fields_are_named() {
    let browser = start("console-slips");
    let before = state(&browser);

    let denial =
        json!({"user": "b", "operations": ["read"], "resource": "topic:t", "type": "DENY"});
    for (method, path, body, named) in [
        ("POST", "/topics/t/records", json!({"key": "a", "payload": "x"}), "payload"),
        ("POST", "/topics", json!({"topic": "new", "configs": {"retention.ms": "-1"}}), "configs"),
        ("PATCH", "/topics/t/settings", json!({"retention.ms": "-1"}), "retention.ms"),
        ("POST", "/topics", json!({"topic": "new", "set": {"retention.ms": "-1"}}), "set"),
        ("POST", "/acls", denial, "type"),
        ("PATCH", "/roles/shop", json!({"members": ["bob"]}), "members"),
        ("DELETE", "/roles/shop", json!({"member": "ann"}), "whole role"),
        ("DELETE", "/moves", json!({"topic": "t"}), "topic"),
        ("DELETE", "/topics/t", json!({"dryRun": true}), "dryRun"),
        ("DELETE", "/topics/t", json!({"dry_run": "true"}), "true or false"),
        ("DELETE", "/topics/t?partition=1", Value::Null, "partition"),
        ("DELETE", "/subjects/s/versions", json!({"version": 1}), "version"),
        ("POST", "/groups/g/seek", json!({"to": "end", "partitions": [0]}), "partitions"),
        ("POST", "/topics/t/trim", json!({"before": {"0": 1, "1": 9}}), "t-1"),
    ] {
        let response = browser.send(method, path, &body).json();
        assert!(response["error"].to_string().contains(named), "{path} {body}: {response}");
    }
    assert_eq!(state(&browser), before);

    let trim = json!({"before": {"0": 1}, "dry_run": true, "reason": "old"});
    let effect = "This deletes 1 record in 1 partition.\nt-0: offsets 0 to 0\n\
                  Groups that have not read all of them: g.";
    let warnings = ["`reason` is unknown, and was ignored."];
    let expected = json!({"dry_run": true, "effect": effect, "warnings": warnings});
    assert_eq!(browser.change("POST", "/topics/t/trim", &trim), expected);

    let shorter = json!({"set": {"retention.ms": "7"}, "dry_run": true, "validate_only": false});
    let response = browser.change("PATCH", "/topics/t/settings", &shorter);
    assert!(response["warnings"][0].to_string().contains("older than 7 ms"), "{response}");

    let tombstone = json!({"key": "a", "value": null, "partition": 0, "reason": "old"});
    assert_eq!(
        browser.change("POST", "/topics/t/records", &tombstone)["warnings"],
        json!(warnings)
    );
}

#[test]
fn copies_keep_their_partition_and_aborted_records_are_marked() {
    let browser = start("console-outcomes");

    // The key is in both partitions, so no hash can choose both.
    for partition in [0, 1] {
        let original = json!({"partition": partition, "offset": 0, "key": false, "value": true});
        let copy = json!({"key": "a", "copy_of": original});
        assert_eq!(browser.change("POST", "/topics/t/records", &copy)["partition"], partition);
    }

    for (id, commits) in [("failed", Some(false)), ("retry", Some(true)), ("open", None)] {
        transact(&browser.node, id, ("t", "Payment"), 0, || commits);
    }
    browser.wait("/topics/t/records?order=oldest&text=payment", |found| {
        let rows = found["rows"].as_array().unwrap();
        Vec::from_iter(rows.iter().map(|row| &row["transaction"]))
            == ["aborted", "committed", "pending"]
    });
    assert_eq!(browser.get("/topics/t/records/0/2")["transaction"], "aborted");
    assert_eq!(browser.get("/topics/t/records/0/0")["transaction"], Value::Null);
}

#[test]
fn the_format_of_the_metrics_follows_the_request() {
    let browser = Browser::start("metrics-format", &[]);
    for (accept, format, kind) in [
        ("*/*", "text/plain; version=0.0.4", "# TYPE chronik_connections_accepted_total counter\n"),
        (
            "application/openmetrics-text",
            "application/openmetrics-text",
            "# TYPE chronik_connections_accepted counter\n",
        ),
    ] {
        let headers = format!("Host: 127.0.0.1\r\nAccept: {accept}\r\n");
        let response = browser.request("GET /metrics", &headers, "");
        assert!(response.head.contains(format), "{}", response.head);
        assert!(String::from_utf8(response.body).unwrap().contains(kind));
    }
}
