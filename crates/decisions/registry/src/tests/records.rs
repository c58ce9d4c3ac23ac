//! The bytes of records, and the logs of other registries.

use super::*;

pub(super) fn key(subject: &str, version: i32) -> String {
    format!(r#"{{"keytype":"SCHEMA","subject":"{subject}","version":{version},"magic":1}}"#)
}

/// The key of an early release of Confluent's registry.
pub(super) fn old_key(subject: &str, version: i32) -> String {
    format!(r#"{{"subject":"{subject}","version":{version},"magic":0,"keytype":"SCHEMA"}}"#)
}

fn seq_key(subject: &str, version: i32, seq: i32) -> String {
    key(subject, version).replace(r#""subject""#, &format!(r#""seq":{seq},"node":0,"subject""#))
}

pub(super) fn value(id: i32, fields: &[&str]) -> String {
    json!({"id": id, "schema": record_text(fields)}).to_string()
}

fn lines(records: &[Record]) -> String {
    let line =
        |it: &Record| [&it.key, &b" "[..], it.value.as_deref().unwrap_or(b"null"), b"\n"].concat();
    String::from_utf8(records.iter().flat_map(line).collect()).unwrap()
}

#[test]
fn records_have_confluents_bytes() {
    let mut r = Registry::new();
    r.register("s", json!({"schema": "\"int\""}));
    r.send("PUT /config", json!({"compatibility": "FULL", "normalize": true}));
    r.send("PUT /mode/:.eu:%F0%9F%98%80%C3%A4", json!({"mode": "READONLY"}));
    let contract = json!({
        "references": [{"version": 1, "subject": ":.:base", "name": "n"}],
        "metadata": {"properties": {"k": "\u{1f}"}},
        "ruleSet": {"domainRules": [{"name": "r", "type": "CEL", "expr": "true"}]},
    });
    r.register("base", avro(&[]));
    r.log.pop();
    let body = with(json!({"schema": "\"int\""}), contract);
    r.register(":.eu:t", body);
    r.ok("DELETE /subjects/s/versions/1");
    r.purge(":.eu:t");
    let expected = r#"{"keytype":"SCHEMA","subject":"s","version":1,"magic":1} {"subject":"s","version":1,"id":1,"schemaType":"AVRO","schema":"\"int\"","deleted":false}
{"keytype":"CONFIG","magic":0} {"normalize":true,"compatibilityLevel":"FULL"}
{"keytype":"MODE","subject":":.eu:\uD83D\uDE00ä","magic":0} {"subject":":.eu:\uD83D\uDE00ä","mode":"READONLY"}
{"keytype":"CONTEXT","tenant":"default","context":".eu","magic":0} {"tenant":"default","context":".eu"}
{"keytype":"SCHEMA","subject":":.eu:t","version":1,"magic":1} {"subject":":.eu:t","version":1,"id":1,"schemaType":"AVRO","references":[{"name":"n","subject":":.:base","version":1}],"metadata":{"properties":{"k":"\u001F"}},"ruleSet":{"domainRules":[{"name":"r","kind":"TRANSFORM","mode":"WRITEREAD","type":"CEL","expr":"true","disabled":false}]},"schema":"\"int\"","deleted":false}
{"keytype":"SCHEMA","subject":"s","version":1,"magic":1} {"subject":"s","version":1,"id":1,"schemaType":"AVRO","schema":"\"int\"","deleted":true}
{"keytype":"DELETE_SUBJECT","subject":":.eu:t","magic":0} {"subject":":.eu:t","version":1}
{"keytype":"SCHEMA","subject":":.eu:t","version":1,"magic":1} null
{"keytype":"DELETE_SUBJECT","subject":":.eu:t","magic":0} null
{"keytype":"CONFIG","subject":":.eu:__highest_id","magic":0} {"subject":":.eu:__highest_id","compatibilityLevel":"NONE","highestId":1}
"#;
    assert_eq!(lines(&r.log), expected);
    chronik_golden::check("registry/schemas-1", "records", expected.as_bytes());
}

#[test]
fn replay_accepts_what_compaction_and_other_registries_leave() {
    let mut r = Registry::new();
    r.copy(r#"{"keytype":"NOOP","magic":0}"#, "");
    r.copy(&key("gone", 3), "");
    r.copy(r#"{"keytype":"DELETE_SUBJECT","subject":"base","magic":0}"#, r#"{"version":9}"#);
    r.copy(&key("s", 1), &with(referring("B", "R", "base", 1), json!({"id": 2})).to_string());
    assert!(r.image.check_adoption().unwrap()[0].contains("missing versions"));
    r.copy(&old_key("base", 1), &value(1, &["a"]));
    r.copy(&key("odd", 1), r#"{"id":3,"schemaType":"XML","schema":"<a/>","offset":1,"ts":2}"#);
    r.copy(&key("broken", 1), r#"{"id":4,"schema":"{","references":null,"deleted":null}"#);
    r.copy(r#"{"keytype":"CONFIG","subject":null,"magic":0}"#, r#"{"compatibilityLevel":"FULL"}"#);
    assert_eq!(r.image.check_adoption(), Ok(Vec::new()));
    assert_eq!(r.ok("GET /subjects"), json!(["base", "broken", "odd", "s"]));
    r.ok("GET /schemas/ids/2?format=resolved");
    assert_eq!(r.ok("GET /schemas/ids/3")["schemaType"], "XML");
    assert_eq!(r.register("broken", json!({"schema": "{"})), (1, 4));
    assert!(r.rejects("POST /subjects/broken/versions", avro(&[]), 42201).contains("version 1"));
    assert_eq!(r.ok("GET /config")["compatibilityLevel"], "FULL");
}

#[test]
fn a_stored_md5_is_the_guid_and_survives_a_deletion() {
    let mut r = Registry::new();
    r.copy(&key("s", 1), r#"{"id":1,"md5":"AAECAwQFBgcICQoLDA0ODw==","schema":"\"int\""}"#);
    r.ok("DELETE /subjects/s/versions/1");
    r.restart();
    assert_eq!(r.ok("GET /schemas/guids/00010203-0405-0607-0809-0a0b0c0d0e0f")["deleted"], true);
}

#[test]
fn malformed_records_are_counted_until_they_are_replaced() {
    let mut r = Registry::new();
    r.image.replay(0, None, Some(b"x"));
    r.copy(r#"{"keytype":"NEW"}"#, "{}");
    r.copy(r#"{"keytype":"MODE"}"#, r#"{"mode":"NEW"}"#);
    assert!(r.image.check_adoption().unwrap()[0].contains("NEW"));
    let values = ["[]", "{", r#"{"id":-1,"schema":"x"}"#, r#"{"id":1}"#];
    (1..).zip(values).for_each(|(version, value)| r.copy(&key("s", version), value));
    assert_eq!((r.image.counts().malformed_records, r.image.counts().versions), (7, 0));
    assert!(r.image.check_adoption().unwrap_err().contains("and 1 more"));
    (1..=4).for_each(|version| r.copy(&key("s", version), ""));
    assert_eq!(r.image.counts().malformed_records, 3);
    r.image.check_adoption().unwrap();
}

#[test]
fn a_second_text_is_skipped_while_the_first_exists() {
    let mut r = Registry::new();
    r.copy(&seq_key("s", 1, 0), &value(1, &["a"]));
    r.copy(&seq_key("s", 1, 1), &value(1, &["b"]));
    r.copy(&key("t", 1), &value(1, &["c"]));
    assert_eq!(r.ok("GET /schemas/ids/1")["schema"], record_text(&["a"]));
    assert_eq!((r.image.counts().second_texts, r.image.counts().seq_keys), (2, 2));
    assert!(r.image.check_adoption().unwrap_err().contains(r#"version 1 of "t" with ID 1"#));
    r.copy(&seq_key("s", 1, 0), "");
    assert_eq!(r.ok("GET /schemas/ids/1")["subject"], "t");
    assert!(r.image.check_adoption().unwrap()[0].contains("chronik schema import"));
}

#[test]
pub(super) fn every_spelling_is_deleted() {
    let mut r = Registry::new();
    r.copy(&old_key("s", 1), &value(1, &["a"]));
    r.copy(&key("t", 1), &value(1, &["a"]));
    r.copy(&seq_key("t", 1, 1), &value(1, &["a"]));
    r.copy(r#"{"subject":null,"magic":0,"keytype":"CONFIG"}"#, r#"{"compatibilityLevel":"FULL"}"#);
    r.purge("s/versions/1");
    r.purge("t");
    r.ok("DELETE /config");
    let before = r.image.clone();
    r.restart();
    assert_eq!(r.image, before);
    assert_eq!(r.log.len(), 1);
}

#[test]
fn the_first_change_completes_the_deletions_of_another_registry() {
    let mut r = Registry::new();
    r.copy(&old_key("s", 1), &value(1, &["a"]));
    r.copy(&key("s", 1), "");
    r.copy(&key("t", 1), &value(2, &["b"]));
    r.copy(r#"{"keytype":"DELETE_SUBJECT","subject":"t","magic":0}"#, r#"{"version":1}"#);
    r.copy(r#"{"keytype":"CLEAR_SUBJECT","subject":"t","magic":0}"#, r#"{"subject":"t"}"#);
    assert_eq!(r.ok("GET /subjects?deleted=true"), json!([]));
    assert!(r.image.check_adoption().unwrap()[0].contains("ID 2"));
    r.send("PUT /mode", json!({"mode": "READWRITE"}));
    r.restart();
    assert_eq!(r.ok("GET /subjects?deleted=true"), json!([]));
    assert_eq!(r.register("u", avro(&[])), (1, 3));
}

#[test]
fn stored_associations_are_served_until_their_subject_is_removed() {
    let mut r = Registry::new();
    let resource = r#""resourceName":"orders","resourceNamespace":"c","resourceType":"topic","associationType":"value","subject":"s""#;
    r.copy(&key("s", 1), &value(1, &[]));
    r.copy(&key("t", 1), &value(1, &[]));
    r.copy(
        &format!(r#"{{"keytype":"ASSOC","tenant":"default",{resource},"magic":0}}"#),
        &format!(r#"{{"guid":"g","resourceId":"7",{resource},"lifecycle":"WEAK","frozen":false}}"#),
    );
    for path in
        ["resources/-/orders?resourceType=topic&associationType=value", "resources/7", "subjects/s"]
    {
        assert_eq!(r.ok(&format!("GET /associations/{path}"))[0]["subject"], "s");
    }
    for path in ["resources/d/orders", "resources/c/orders?associationType=key", "subjects/t"] {
        assert_eq!(r.ok(&format!("GET /associations/{path}")), json!([]));
    }
    assert_eq!(r.ok("GET /schemas?lifecycle=WEAK")[0]["associations"][0]["guid"], "g");
    assert_eq!(r.ok("GET /schemas?lifecycle=NONE")[0]["subject"], "t");
    r.purge("s");
    r.restart();
    assert_eq!(r.ok("GET /associations/subjects/s"), json!([]));
}
