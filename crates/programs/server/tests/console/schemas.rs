//! Subjects, and records with schemas. The listener of the registry is disabled, because the console does not need it.

use chronik_client::Record;
use serde_json::{Value, json};

use super::{Browser, IdentityProvider, providers::start_with};

const NO_LISTENER: &str = "schema.registry.listener=";

fn avro(fields: &str) -> Value {
    let text = format!(r#"{{"type":"record","name":"Order","fields":[{fields}]}}"#);
    json!({"format": "AVRO", "text": text})
}

fn error(browser: &Browser, method: &str, path: &str, body: &Value) -> (u16, String) {
    let response = browser.send(method, path, body);
    (response.status, response.json()["error"].as_str().unwrap_or_default().to_owned())
}

#[test]
fn subjects_are_checked_changed_and_compared() {
    let browser = Browser::start("console-subjects", &[NO_LISTENER]);
    assert_eq!(browser.get("/subjects")["total"], 0);
    let at = |rest: &str| format!("/subjects/a%2F%3Cb%3E{rest}");
    let first = avro(r#"{"name":"id","type":"long"}"#);
    let second = avro(r#"{"name":"id","type":"int"}"#);
    assert_eq!(browser.change("POST", &at("/check"), &first)["is_compatible"], true);
    let id = browser.change("POST", &at("/versions"), &first)["id"].clone();
    assert_eq!(browser.change("POST", &at("/check"), &first)["version"], 1);
    let check = browser.change("POST", &at("/check"), &second);
    assert_eq!(
        (&check["is_compatible"], &check["reasons"][0]["path"]),
        (&json!(false), &json!("id"))
    );
    assert_eq!(error(&browser, "POST", &at("/versions"), &second).0, 422);
    let check = browser.change("POST", &at("/check"), &avro("\n{"));
    assert!(check["reasons"][0]["reason"].as_str().unwrap().contains("line 2"), "{check}");

    browser.change("PATCH", &at("/level"), &json!({"level": "FORWARD"}));
    browser.change("POST", &at("/versions"), &second);
    let compared = browser.get(&at("/differences?old=1&new=2"));
    assert_eq!(
        (&compared["backward"][0]["path"], &compared["forward"]),
        (&json!("id"), &json!([]))
    );
    let is_changed = |line: &&Value| line["old"].is_null() || line["new"].is_null();
    assert_eq!(compared["lines"].as_array().unwrap().iter().filter(is_changed).count(), 2);

    browser.change("PATCH", &at("/level"), &json!({"level": null}));
    browser.change("DELETE", &at("/versions?version=2"), &json!({}));
    let detail = browser.get(&at(""));
    assert_eq!((&detail["deleted_versions"], &detail["level"]), (&json!([2]), &json!("BACKWARD")));
    let row = json!({"subject": "a/<b>", "version": 1, "id": id, "format": "AVRO"});
    assert_eq!(browser.get("/subjects?search=B")["rows"], json!([row]));
    browser.change("DELETE", &at("/versions"), &json!({}));
    assert_eq!(browser.get("/subjects")["total"], 0);
    assert_eq!(browser.get("/subjects?deleted=true")["rows"][0]["version"], Value::Null);
    assert_eq!(browser.get(&at(""))["version"], 2);
    browser.change("DELETE", &at("/versions?permanent=true"), &json!({}));
    assert_eq!(error(&browser, "GET", &at(""), &Value::Null).0, 404);
}

#[test]
fn records_are_encoded_decoded_and_filtered() {
    let browser = Browser::start("console-decoding", &[NO_LISTENER]);
    browser.change("POST", "/topics", &json!({"topic": "t", "partitions": 1, "replicas": 1}));
    browser.change(
        "POST",
        "/subjects/t-key/versions",
        &json!({"format": "AVRO", "text": "\"string\""}),
    );
    browser.change(
        "POST",
        "/subjects/t-value/versions",
        &avro(r#"{"name":"amount","type":"long"}"#),
    );
    assert_eq!(browser.get("/topics/t/subjects")["total"], 2);
    let record = |key: &str, value: &str| json!({"key": key, "value": value, "key_schema": "latest", "value_schema": "2"});
    browser.change("POST", "/topics/t/records", &record("a", r#"{"amount": 5}"#));
    browser.change("POST", "/topics/t/records", &record("b", r#"{"amount": 950}"#));
    let (status, text) =
        error(&browser, "POST", "/topics/t/records", &record("c", r#"{"amount": "x"}"#));
    assert!(status == 400 && text.contains("schema 2: amount: "), "{text}");
    for query in ["filter=.value.amount%3E900", "filter=.key==%22b%22", "key=b", "key=%22b%22"] {
        let rows = browser.get(&format!("/topics/t/records?{query}"))["rows"].clone();
        assert_eq!(rows.as_array().unwrap().len(), 1, "{query}");
        assert_eq!(rows[0]["value"]["schema"]["json"], r#"{"amount":950}"#);
        assert_eq!(rows[0]["value"]["base64"], "AAAAAALsDg==");
    }

    let key = Some(b"\0\0\0\0\x63x"[..].into());
    let value = Some(b"\0\0\0\0\x02\x02rest"[..].into());
    browser.write("t", &[Record { key, value, ..Record::default() }]);
    let row = browser.get("/topics/t/records/0/2");
    for (part, reason) in [("key", "does not have it"), ("value", "schema 2: ")] {
        let schema = &row[part]["schema"];
        assert!(
            schema["json"].is_null() && schema["error"].as_str().unwrap().contains(reason),
            "{row}"
        );
    }
}

#[test]
fn a_read_only_console_only_checks_schemas() {
    let browser = Browser::start("console-subjects-read-only", &["console.mode=read-only"]);
    browser.change("POST", "/subjects/s/check", &avro(""));
    for (method, path) in
        [("POST", "s/versions"), ("POST", "s%2Fcheck/versions"), ("DELETE", "check/versions")]
    {
        assert_eq!(error(&browser, method, &format!("/subjects/{path}"), &avro("")).0, 403);
    }
}

#[test]
fn subjects_have_the_rights_of_the_user_in_the_token() {
    let provider = IdentityProvider::start();
    let mut browser = start_with(&provider, "console-subject-rights");
    assert_eq!(browser.send("GET", "/subjects", &Value::Null).status, 401);
    assert_eq!(browser.log_in_at(&provider).json()["user"], "alice");
    for subject in ["public-value", "private-value"] {
        browser.change("POST", &format!("/subjects/{subject}/versions"), &avro(""));
    }
    let entry = json!({"user": "ben", "operations": ["read"], "resource": "topic:public"});
    browser.change("POST", "/acls", &entry);

    provider.change(|behavior| behavior.user = "ben");
    assert_eq!(browser.log_in("alice", &provider.sign("kafka", "")).json()["user"], "ben");
    let page = browser.wait("/subjects", |page| page["total"] == 1);
    assert_eq!(page["rows"][0]["subject"], "public-value");
    browser.change("POST", "/subjects/public-value/check", &avro(""));
    for (method, path, body) in [
        ("GET", "private-value", Value::Null),
        ("GET", "private-value/differences?old=1&new=1", Value::Null),
        ("POST", "private-value/check", avro("")),
        ("POST", "public-value/versions", avro(r#"{"name":"a","type":"null","default":null}"#)),
        ("DELETE", "public-value/versions", json!({})),
        ("PATCH", "public-value/level", json!({"level": "NONE"})),
    ] {
        assert_eq!(error(&browser, method, &format!("/subjects/{path}"), &body).0, 403, "{path}");
    }
}
