//! Routes, parameters and bodies as clients and people send them.

use super::*;

const REGISTER: &str = "POST /subjects/s/versions";

#[test]
fn a_subject_is_decoded_once() {
    let mut r = Registry::new();
    for subject in ["a%2Fb.proto", "a+b", "a%2520b", "%C3%A4%20"] {
        r.register(subject, avro(&[]));
    }
    assert_eq!(r.ok("GET /subjects/"), json!(["a%20b", "a+b", "a/b.proto", "ä "]));
    assert_eq!(r.ok("GET /subjects?subjectPrefix=%C3%A4+"), json!(["ä "]));
    assert!(r.fails("GET /subjects/a/b.proto/versions", 404).contains("%2F"));
    for path in ["%", "%zz", "%ff", "%4", "%4z", "%+1", "%%41", "%41%", "%ä"] {
        r.fails(&format!("GET /subjects/{path}/versions"), 400);
    }
    for subject in ["a%0Ab", "__GLOBAL", ":.eu:", ":.__GLOBAL:s", ":*:s", &"x".repeat(1025)] {
        r.rejects(&format!("POST /subjects/{subject}/versions"), avro(&[]), 42208);
    }
}

#[test]
fn bodies_are_tolerant() {
    let mut r = Registry::new();
    let nulls = json!({"references": null, "metadata": null, "ruleSet": null, "schemaType": null});
    for more in [
        nulls,
        json!({"id": -1, "version": 0, "references": [], "schemaType": "", "new": {"field": 1}}),
        json!({"id": 0, "subject": 5, "ts": "x", "schemaTagsToAdd": [], "propagateSchemaTags": false}),
    ] {
        assert_eq!(r.register("s", with(avro(&["a"]), more.clone())), (1, 1));
        assert_eq!(r.register(":.eu:s", with(avro(&["a"]), more)), (1, 1));
    }
    let mut quoted = referring("B", "R", "s", 1);
    quoted["references"][0]["version"] = "1".into();
    assert_eq!(r.register("t", quoted), (1, 2));
    Request::parse("PUT", "/mode", "", "\u{feff}{\"mode\":\"IMPORT\"}\r\n".as_bytes()).unwrap();
}

#[test]
fn wrong_requests_get_the_cause() {
    let mut r = Registry::new();
    r.register("s", avro(&[]));
    assert!(r.fails(REGISTER, 400).contains("JSON object"));
    r.rejects(REGISTER, json!(["x"]), 400);
    assert!(r.rejects(REGISTER, json!({"schema": {"type": "int"}}), 42201).contains("string"));
    assert!(r.rejects(REGISTER, json!({"type": "int"}), 42201).contains("no field schema"));
    r.rejects(REGISTER, with(avro(&[]), json!({"references": [{"name": "a"}]})), 400);
    r.rejects(REGISTER, with(avro(&[]), json!({"schemaTagsToAdd": [{}]})), 42205);
    r.rejects(REGISTER, json!({"schema": "x".repeat(crate::REQUEST_BYTES_MAX)}), 42209);
    for version in ["0", "-2", "new", "2147483648"] {
        r.fails(&format!("GET /subjects/s/versions/{version}"), 42202);
    }
    r.fails("GET /subjects?limit=all", 400);
    r.fails("GET /schemas/ids/x", 40403);
    r.fails("GET /topics", 404);
    assert!(r.fails("GET /subjects/s", 405).ends_with("Use POST or DELETE."));
    r.fails("POST /subjects/s/versions/1/tags", 42205);
    r.fails("POST /associations", 42205);
    assert!(r.fails("GET /exporters", 404).contains("does not support"));
}

#[test]
fn routes_without_state_respond() {
    let mut r = Registry::new();
    assert_eq!(r.ok("GET /"), json!({}));
    assert_eq!(r.ok("HEAD /schemas/types"), json!(["JSON", "PROTOBUF", "AVRO"]));
    assert_eq!(r.ok("GET /v1/metadata/id")["scope"]["clusters"]["kafka-cluster"], "cluster");
    assert_eq!(r.ok("GET /v1/metadata/version")["version"], env!("CARGO_PKG_VERSION"));
    let adoption = |line| request(line, &Value::Null).unwrap().adoption();
    let lines = ["POST /v1/adopt", "POST /v1/adopt?dryRun=true", "GET /"];
    assert_eq!(lines.map(adoption), [Some(false), Some(true), None]);
}
