//! Configuration, modes and imports.

use super::*;

fn level(r: &mut Registry, scope: &str) -> Value {
    r.ok(&format!("GET /config/{scope}?defaultToGlobal=true"))["compatibilityLevel"].take()
}

#[test]
fn the_first_stored_configuration_applies() {
    let mut r = Registry::new();
    assert_eq!(r.ok("GET /config"), json!({"compatibilityLevel": "BACKWARD"}));
    r.fails("GET /config/s", 40408);
    r.fails("DELETE /config/s", 40401);
    for (scope, name, expected) in [
        (":.__GLOBAL:", "FULL", ["FULL", "FULL", "FULL"]),
        ("", "none", ["NONE", "NONE", "FULL"]),
        ("s", "FORWARD", ["FORWARD", "NONE", "FULL"]),
        (":.eu:", "BACKWARD", ["FORWARD", "NONE", "BACKWARD"]),
    ] {
        let response = r.send(&format!("PUT /config/{scope}"), json!({"compatibility": name}));
        assert_eq!(response, json!({"compatibility": name.to_uppercase()}));
        assert_eq!(["s", "t", ":.eu:s"].map(|subject| level(&mut r, subject)), expected);
    }
    assert_eq!(r.ok("DELETE /config"), json!({"compatibilityLevel": "NONE"}));
    assert_eq!(level(&mut r, "t"), "FULL");
}

#[test]
fn an_update_merges() {
    let mut r = Registry::new();
    r.send("PUT /config/s", json!({"compatibility": "FULL", "compatibilityGroup": "g"}));
    let update = json!({"normalize": "true", "compatibilityGroup": ""});
    assert_eq!(
        r.send("PUT /config/s", update),
        json!({"compatibility": "FULL", "normalize": true})
    );
    r.send("PUT /config/s", json!({"compatibilityLevel": "NONE"}));
    assert_eq!(r.ok("GET /config/s"), json!({"compatibilityLevel": "NONE", "normalize": true}));
    assert!(r.rejects("PUT /config", json!({"compatibility": "BACK"}), 42203).contains("FULL"));
    r.rejects("PUT /config", json!({"compatability": "NONE"}), 42203);
    r.rejects("PUT /config", json!({"compatibilityPolicy": 1}), 42203);
    r.rejects("PUT /config", json!({"normalize": "yes"}), 400);
}

#[test]
fn null_clears_a_setting() {
    let mut r = Registry::new();
    r.send("PUT /config", json!({"compatibility": "NONE"}));
    let all = json!({
        "alias": "a", "aliasForDeks": "d", "normalize": true, "validateFields": true, "validateNewSchemas": true,
        "validateRules": true, "compatibility": "FULL", "compatibilityPolicy": "STRICT", "compatibilityGroup": "g",
        "defaultMetadata": {}, "overrideMetadata": {}, "defaultRuleSet": {}, "overrideRuleSet": {},
    });
    let mut left = r.send("PUT /config/s", all.clone());
    for name in all.as_object().unwrap().keys() {
        left.as_object_mut().unwrap().remove(name).unwrap();
        assert_eq!(r.send("PUT /config/s", json!({name: null})), left);
    }
    assert_eq!(r.ok("GET /config/s?defaultToGlobal=true"), json!({"compatibilityLevel": "NONE"}));
    r.send("PUT /mode/s", json!({"mode": "READONLY"}));
    for _ in 0..2 {
        assert_eq!(r.send("PUT /mode/s", json!({"mode": null})), json!({"mode": null}));
        r.fails("GET /mode/s", 40409);
    }
}

#[test]
fn an_alias_stands_for_its_subject() {
    let mut r = Registry::new();
    r.send("PUT /config/new", json!({"alias": "old"}));
    assert_eq!(r.register("new", avro(&["a"])), (1, 1));
    assert_eq!(r.ok("GET /subjects"), json!(["old"]));
    assert_eq!(r.ok("GET /subjects/new/versions/1")["subject"], "old");
    assert_eq!(r.ok("GET /schemas?subjectPrefix=n"), json!([]));
    assert_eq!(r.ok("GET /schemas?subjectPrefix=n&aliases=true")[0]["aliases"], json!(["new"]));
    r.send("PUT /config/new", json!({"alias": "__highest_id"}));
    r.rejects("POST /subjects/new/versions", avro(&[]), 42208);
}

#[test]
fn read_only_permits_only_what_changes_nothing() {
    for by_mode in [true, false] {
        let mut r = Registry::new();
        r.register("s", avro(&["a"]));
        if by_mode {
            assert_eq!(
                r.send("PUT /mode", json!({"mode": "readonly"})),
                json!({"mode": "READONLY"})
            );
        } else {
            r.read_only = Some("Adopt the topic.");
            assert_eq!(
                r.rejects("PUT /mode", json!({"mode": "READWRITE"}), 42205),
                "Adopt the topic."
            );
        }
        assert_eq!(r.register("s", avro(&["a"])), (1, 1));
        r.rejects("POST /subjects/s/versions", avro(&[]), 42205);
        r.rejects("PUT /config/s", json!({"compatibility": "NONE"}), 42205);
        for path in ["subjects/s", "subjects/s/versions/1", "config"] {
            r.fails(&format!("DELETE /{path}"), 42205);
        }
    }
}

#[test]
fn modes_are_inherited_and_deleted() {
    let mut r = Registry::new();
    assert_eq!(r.ok("GET /mode"), json!({"mode": "READWRITE"}));
    r.rejects("PUT /mode", json!({"mode": "FORWARD"}), 42204);
    r.rejects("PUT /mode", json!({}), 42204);
    r.send("PUT /mode", json!({"mode": "READONLY"}));
    assert_eq!(r.ok("GET /mode/s?defaultToGlobal=true")["mode"], "READONLY");
    r.fails("DELETE /mode/s", 40401);
    r.send("PUT /mode/s", json!({"mode": "READWRITE"}));
    r.send("PUT /mode/:.eu:s", json!({"mode": "READONLY"}));
    r.register("s", avro(&[]));
    assert_eq!(r.ok("DELETE /mode?recursive=true")["mode"], "READONLY");
    r.fails("GET /mode/s", 40409);
    assert_eq!(r.ok("DELETE /mode/:.eu:s")["mode"], "READONLY");
}

#[test]
fn an_import_keeps_ids_versions_and_texts() {
    const IMPORT: &str = "POST /subjects/s/versions";
    let body = |text: &str, version, id| json!({"schema": text, "version": version, "id": id});
    let mut r = Registry::new();
    r.rejects(IMPORT, body("\"int\"", 1, 5), 42205);
    r.send("PUT /mode", json!({"mode": "IMPORT"}));
    r.rejects(IMPORT, avro(&[]), 42205);
    let text = "{ \"type\" : \"int\" }";
    assert_eq!(r.send(IMPORT, body(text, 7, 100))["schema"], text);
    assert_eq!(r.register("s", body("\"string\"", 2, 50)), (2, 50));
    assert_eq!(r.register("t", body("\"string\"", 1, 51)), (1, 51));
    let records = r.log.len();
    assert_eq!(r.register("s", body(text, 7, 100)), (7, 100));
    assert_eq!(r.register("s", body(text, 0, 100)), (7, 100));
    assert_eq!(r.log.len(), records);
    assert!(r.rejects(IMPORT, body("\"long\"", 8, 100), 42205).contains("ID 100"));
    assert!(r.rejects(IMPORT, body("\"long\"", 7, 101), 42205).contains("Version 7"));
    r.rejects(IMPORT, body("{", 8, 101), 42201);
    r.ok("DELETE /subjects/s/versions/2");
    r.register("s", body("\"string\"", 3, 50));
    assert_eq!(r.ok("GET /subjects/s/versions?deletedAsNegative=true"), json!([-2, 3, 7]));
    r.send("PUT /mode", json!({"mode": "READWRITE"}));
    assert_eq!(r.register("s", json!({"schema": "\"int\""})), (7, 100));
    assert_eq!(r.register("t", json!({"schema": "\"string\""})), (1, 51));
    assert_eq!(r.register("s", json!({"schema": "\"long\""})), (8, 101));
}

#[test]
fn an_import_needs_an_empty_scope_or_force() {
    let mut r = Registry::new();
    let import = json!({"mode": "IMPORT"});
    r.register("s", avro(&["a"]));
    r.register("s2", avro(&["b"]));
    r.send("PUT /mode/:.eu:", import.clone());
    for scope in ["", "s", ":.__GLOBAL:"] {
        assert!(r.rejects(&format!("PUT /mode/{scope}"), import.clone(), 42205).contains("force"));
    }
    r.ok("DELETE /subjects/s");
    let change = r.call("PUT /mode/s", import.clone()).change.unwrap();
    assert_eq!(change.description, "set the mode IMPORT, and removed 1 soft-deleted versions");
    r.send("PUT /mode?force=true", import);
    assert_eq!(r.ok("GET /subjects?deleted=true"), json!(["s2"]));
}

#[test]
fn the_last_id_and_version_do_not_overflow() {
    let mut r = Registry::new();
    r.send("PUT /mode/s", json!({"mode": "IMPORT"}));
    r.register("s", with(avro(&["a"]), json!({"id": i32::MAX, "version": i32::MAX})));
    r.ok("DELETE /mode/s");
    assert!(r.rejects("POST /subjects/s/versions", avro(&[]), 42205).contains("last version"));
    assert!(r.rejects("POST /subjects/t/versions", avro(&[]), 42205).contains("last ID"));
}

#[test]
fn the_id_zero_can_be_imported_and_removed() {
    let mut r = Registry::new();
    r.send("PUT /mode", json!({"mode": "IMPORT"}));
    assert_eq!(r.register("s", with(avro(&[]), json!({"id": 0}))), (1, 0));
    r.ok("GET /schemas/ids/0");
    r.purge("s");
    assert_eq!(replayed(&compacted(&r.log)), r.image);
}
