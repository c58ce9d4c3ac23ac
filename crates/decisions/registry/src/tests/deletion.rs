//! Soft and permanent deletion.

use super::*;

#[test]
fn a_version_is_deleted_in_two_steps() {
    let mut r = Registry::new();
    r.register("s", avro(&["a"]));
    r.register("s", avro(&[]));
    r.fails("DELETE /subjects/t/versions/1", 40401);
    r.fails("DELETE /subjects/s/versions/3", 40402);
    r.fails("DELETE /subjects/s/versions/2?permanent=true", 40407);
    assert_eq!(r.ok("DELETE /subjects/s/versions/latest"), 2);
    r.fails("DELETE /subjects/s/versions/2", 40406);
    r.fails("GET /subjects/s/versions/2", 40402);
    r.rejects("POST /subjects/s", avro(&[]), 40403);
    assert_eq!(r.send("POST /subjects/s?deleted=true", avro(&[]))["deleted"], true);
    assert_eq!(r.ok("GET /subjects/s/versions/2?deleted=true")["deleted"], true);
    assert_eq!(r.ok("GET /schemas/ids/2")["schema"], record_text(&[]));
    assert_eq!(r.ok("GET /schemas/ids/2/subjects"), json!([]));
    assert_eq!(r.ok("GET /subjects/s/versions/latest")["version"], 1);
    assert_eq!(r.ok("GET /schemas?latestOnly=true")[0]["version"], 1);
    assert_eq!(r.ok("GET /schemas?latestOnly=true&deleted=true")[0]["version"], 2);
    for (query, versions) in [
        ("", json!([1])),
        ("deleted=true", json!([1, 2])),
        ("deletedOnly=true", json!([2])),
        ("deletedAsNegative=true", json!([1, -2])),
    ] {
        assert_eq!(r.ok(&format!("GET /subjects/s/versions?{query}")), versions);
    }
    assert_eq!(r.ok("DELETE /subjects/s/versions/2?permanent=true"), 2);
    r.fails("GET /schemas/ids/2", 40403);
}

#[test]
fn a_subject_keeps_its_settings_until_it_is_deleted_permanently() {
    let mut r = Registry::new();
    r.register("s", avro(&["a"]));
    r.register("s", avro(&[]));
    r.send("PUT /config/s", json!({"compatibility": "FULL"}));
    r.send("PUT /mode/s", json!({"mode": "READWRITE"}));
    r.fails("DELETE /subjects/t", 40401);
    r.fails("DELETE /subjects/s?permanent=true", 40405);
    assert_eq!(r.ok("DELETE /subjects/s"), json!([1, 2]));
    r.fails("DELETE /subjects/s", 40404);
    r.fails("GET /subjects/s/versions", 40401);
    assert_eq!(r.ok("GET /subjects"), json!([]));
    assert_eq!(r.ok("GET /subjects?deletedOnly=true"), json!(["s"]));
    assert_eq!(r.ok("GET /config/s")["compatibilityLevel"], "FULL");
    assert_eq!(r.register("s", avro(&["a"])), (3, 1));
    assert_eq!(r.ok("GET /subjects/s/versions?deleted=true"), json!([2, 3]));
    assert_eq!(r.ok("DELETE /subjects/s"), json!([3]));
    assert_eq!(r.ok("DELETE /subjects/s?permanent=true"), json!([2, 3]));
    r.fails("GET /config/s", 40408);
    r.fails("GET /mode/s", 40409);
    assert_eq!(compacted(&r.log).len(), 1);
}

#[test]
fn a_referenced_version_stays() {
    let mut r = Registry::new();
    r.register("base", avro(&["a"]));
    r.register("s", referring("B", "R", "base", 1));
    assert!(r.fails("DELETE /subjects/base", 42206).contains("version 1 of 's'"));
    r.fails("DELETE /subjects/base/versions/1", 42206);
    r.ok("DELETE /subjects/s");
    assert_eq!(r.ok("GET /subjects/base/versions/1/referencedby"), json!([]));
    assert_eq!(r.ok("GET /subjects/base/versions/1/referencedby?deleted=true"), json!([2]));
    r.ok("DELETE /subjects/base");
    r.rejects("POST /subjects/t/versions", referring("B", "R", "base", 1), 42201);
    r.fails("DELETE /subjects/base?permanent=true", 42206);
    assert_eq!(r.register("base", avro(&["a"])), (2, 1));
    r.ok("GET /schemas/ids/2?format=resolved");
    r.ok("DELETE /subjects/s?permanent=true");
    r.purge("base");
}

#[test]
pub(super) fn ids_are_never_reused() {
    let mut r = Registry::new();
    for subject in ["s", ":.eu:s"] {
        r.register(subject, avro(&["a"]));
        r.register(subject, avro(&[]));
        r.purge(&format!("{subject}/versions/2"));
        r.restart();
        assert_eq!(r.register(subject, avro(&["b?"])), (2, 3));
        r.purge(subject);
    }
    assert_eq!(r.call("DELETE /contexts/eu", Value::Null).response.status, 204);
    r.restart();
    assert_eq!(r.register(":.eu:s", avro(&["a"])), (1, 4));
    r.rejects("PUT /config/__highest_id", json!({"compatibility": "NONE"}), 42208);
    r.fails("DELETE /config/__highest_id", 40401);
    r.restart();
    assert_eq!(r.register("s", avro(&["a"])), (1, 4));
}
