//! Metadata and rules.

use super::*;

const REGISTER: &str = "POST /subjects/s/versions";

fn properties(body: Value, properties: Value) -> Value {
    with(body, json!({"metadata": {"properties": properties}}))
}

fn rules(names: &[&str]) -> Value {
    json!({"domainRules": names.iter().map(|it| json!({"name": it, "type": "CEL"})).collect::<Vec<_>>()})
}

#[test]
fn metadata_and_rules_are_inherited_between_defaults_and_overrides() {
    let mut r = Registry::new();
    let first =
        with(properties(avro(&["a"]), json!({"owner": "x"})), json!({"ruleSet": rules(&["own"])}));
    r.register("s", first);
    assert_eq!(r.register("s", avro(&["a"])), (1, 1));
    assert_eq!(r.send("POST /subjects/s", avro(&["a"]))["id"], 1);
    let config = json!({
        "defaultMetadata": {"properties": {"owner": "default", "tier": 1, "zone": "default"}},
        "overrideMetadata": {"properties": {"zone": "eu"}},
        "defaultRuleSet": rules(&["own", "first"]),
        "overrideRuleSet": rules(&["last"]),
    });
    r.send("PUT /config", config);
    let second = r.send(REGISTER, avro(&[]));
    assert_eq!(second["metadata"]["properties"], json!({"owner": "x", "tier": "1", "zone": "eu"}));
    let names = [0, 1, 2].map(|at| &second["ruleSet"]["domainRules"][at]["name"]);
    assert_eq!(names, ["first", "own", "last"]);
    assert_eq!(r.register("s", avro(&[])), (2, 2));
    let third = r.send(REGISTER, json!({"metadata": {"properties": {"owner": "y"}}}));
    assert_eq!((&third["version"], &third["schema"]), (&json!(3), &second["schema"]));
    assert_eq!(r.ok("GET /subjects/s/metadata?key=owner&value=x&key=zone&value=eu")["version"], 2);
    r.fails("GET /subjects/s/metadata?key=owner&value=z", 40403);
    assert_eq!(r.ok("GET /schemas?ruleType=CEL").as_array().unwrap().len(), 3);
    assert_eq!(r.ok("GET /schemas?ruleType=JSONATA"), json!([]));
}

#[test]
fn the_guid_covers_references_metadata_and_rules() {
    use md5::Digest as _;
    let mut r = Registry::new();
    r.register("base", avro(&[]));
    let more = json!({
        "metadata": {"tags": {"f": ["B", "A"]}, "properties": {"k": "v"}, "sensitive": ["k"]},
        "ruleSet": {"domainRules": [{"name": "n", "type": "CEL", "expr": "e", "disabled": true}]},
    });
    let response = r.send(REGISTER, with(referring("B", "R", "base", 1), more));
    let text = response["schema"].as_str().unwrap();
    let digest =
        md5::Md5::digest(format!("{text}Rbase\0\0\0\x01\x01fABkvk\x01nTRANSFORMWRITEREADCELe\x01"));
    assert_eq!(response["guid"], chronik_schema::framing::Guid(digest.into()).to_string());
}

#[test]
fn only_versions_of_one_group_are_compared() {
    let mut r = Registry::new();
    r.send("PUT /config/s", json!({"compatibilityGroup": "major"}));
    r.register("s", properties(avro(&["a"]), json!({"major": 1})));
    r.register("s", properties(avro(&["b"]), json!({"major": 2})));
    r.rejects(REGISTER, properties(avro(&["b"]), json!({"major": 1})), 40901);
    r.rejects(REGISTER, avro(&["c"]), 40901);
    assert_eq!(
        r.send("POST /compatibility/subjects/s/versions", avro(&["c"]))["is_compatible"],
        false
    );
    assert_eq!(r.register("s", properties(avro(&["a", "c?"]), json!({"major": 1}))), (3, 3));
}

#[test]
fn a_requested_version_lets_an_old_text_become_the_latest() {
    let mut r = Registry::new();
    r.register("s", avro(&["a?"]));
    r.register("s", avro(&[]));
    r.rejects(REGISTER, with(avro(&["a?"]), json!({"version": 4})), 42201);
    for version in [-1, -1, 3] {
        let response = r.send(REGISTER, with(avro(&["a?"]), json!({"version": version})));
        assert_eq!((&response["version"], &response["id"]), (&json!(3), &json!(3)));
        assert_eq!(response["metadata"]["properties"]["confluent:version"], "3");
    }
    assert_eq!(r.send(REGISTER, avro(&["b?"]))["metadata"]["properties"]["confluent:version"], "4");
    assert_eq!(r.register("s", avro(&["b?"])), (4, 4));
}

#[test]
fn reserved_names_stay_reserved() {
    let mut r = Registry::new();
    r.send("PUT /config", json!({"validateFields": true}));
    r.register("s", properties(avro(&["a"]), json!({"confluent:reserved": "old, older"})));
    assert!(r.rejects(REGISTER, avro(&["a", "old?"]), 40901).contains("additionalInfo:'old'"));
    let fewer = properties(avro(&["a"]), json!({"confluent:reserved": "old"}));
    assert!(r.rejects(REGISTER, fewer, 40901).contains("additionalInfo:'older'"));
    r.send("PUT /config", json!({"validateFields": false}));
    r.register("s", avro(&["a", "old?"]));
}

#[test]
fn rules_that_clients_cannot_read_are_rejected() {
    let mut r = Registry::new();
    for (rule_set, cause) in [
        (rules(&["a", "a"]), "unique"),
        (rules(&["1"]), "letter"),
        (json!({"domainRules": [{"name": "a"}]}), "type"),
        (json!({"migrationRules": [{"name": "a", "type": "T"}]}), "UPGRADE"),
        (json!({"domainRules": [{"name": "a", "type": "T", "kind": "X"}]}), "CONDITION"),
        (json!({"enableAt": "HOME"}), "CLIENT"),
    ] {
        let body = with(avro(&[]), json!({"ruleSet": rule_set}));
        assert!(r.rejects(REGISTER, body, 42210).contains(cause));
        r.rejects("PUT /config", json!({"overrideRuleSet": rule_set}), 42210);
    }
}
