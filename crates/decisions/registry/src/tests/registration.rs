//! Registration, lookups, references and compatibility.

use chronik_schema::framing::{Guid, SchemaId};

use super::*;
use crate::api::Incompatibility;

const REGISTER: &str = "POST /subjects/s/versions";

#[test]
fn responses_have_confluents_fields() {
    let mut r = Registry::new();
    let guid = "ef524ea1-b91e-7317-3d93-8ade36c1db32";
    let schema = json!({"guid": guid, "schemaType": "AVRO", "schema": "\"int\""});
    let registered = r.send(REGISTER, json!({"schema": "{\"type\": \"int\"}"}));
    assert_eq!(registered, with(schema.clone(), json!({"id": 1, "version": 1})));
    let by_guid = with(schema, json!({"ts": NOW, "deleted": false}));
    assert_eq!(r.ok(&format!("GET /schemas/guids/{guid}")), by_guid);
    let by_id = with(by_guid, json!({"subject": "s", "version": 1}));
    assert_eq!(r.ok("GET /schemas/ids/1"), by_id);
    let version = with(by_id, json!({"id": 1}));
    for selector in ["1", "latest", "-1", "LATEST"] {
        assert_eq!(r.ok(&format!("GET /subjects/s/versions/{selector}")), version);
    }
    assert_eq!(r.send("POST /subjects/s", json!({"schema": "\"int\""})), version);
    assert_eq!(r.ok("GET /schemas"), json!([version]));
    assert_eq!(r.ok("GET /schemas/ids/1/schema"), "int");
    assert_eq!(r.ok("GET /subjects/s/versions/1/schema"), "int");
    assert_eq!(r.ok("GET /schemas/ids/1?fetchMaxId=true")["maxId"], 1);
    assert_eq!(r.ok(&format!("GET /schemas/guids/{guid}/ids")), json!([{"context": ".", "id": 1}]));
    r.fails("GET /subjects/t/versions", 40401);
    r.fails("GET /subjects/t/versions/1", 40401);
    r.fails("GET /subjects/s/versions/2", 40402);
    r.fails("GET /schemas/ids/2", 40403);
    r.fails("GET /schemas/ids/2/versions", 40403);
    r.fails("GET /schemas/guids/00000000-0000-0000-0000-000000000000", 40403);
    r.rejects("POST /subjects/t", avro(&[]), 40401);
    r.rejects("POST /subjects/s", avro(&[]), 40403);
}

#[test]
fn one_schema_has_one_id_in_all_spellings_and_subjects() {
    let mut r = Registry::new();
    assert_eq!(r.register("s", avro(&["a"])), (1, 1));
    assert_eq!(r.register("s", avro(&["a", "b?"])), (2, 2));
    let records = r.log.len();
    let text = "\u{feff}{\r\n\"fields\":[{\"type\":{\"type\":\"int\"},\"name\":\"a\"}], // one\r\n\
                \"name\":\"R\",\"type\":\"record\"}";
    assert_eq!(r.register("s", json!({"schema": text})), (1, 1));
    assert_eq!(r.send("POST /subjects/s", json!({"schema": text}))["id"], 1);
    assert_eq!(r.log.len(), records);
    assert_eq!(r.register("t", json!({"schema": text})), (1, 1));
    assert_eq!(r.ok("GET /schemas/ids/1/subjects"), json!(["s", "t"]));
    assert_eq!(r.ok("GET /schemas/ids/1/versions?offset=1"), json!([{"subject":"t", "version":1}]));
    assert_eq!(r.ok("GET /schemas/ids/1?subject=t")["subject"], "t");
    assert_eq!(r.ok("GET /schemas/ids/2?subject=t")["subject"], "s");
}

#[test]
fn normalization_is_a_parameter_and_a_setting() {
    let mut r = Registry::new();
    let one = r#"{"type":"int","b":1,"a":2}"#;
    let other = r#"{"type":"int","a":2,"b":1}"#;
    assert_eq!(
        r.send(&format!("{REGISTER}?normalize=True"), json!({"schema": one}))["schema"],
        other
    );
    r.send("PUT /config", json!({"normalize": true}));
    assert_eq!(r.register("t", json!({"schema": one})), (1, 1));
    assert_eq!(r.send("POST /subjects/s", json!({"schema": one}))["version"], 1);
}

#[test]
fn invalid_schemas_get_the_line_and_cause() {
    let mut r = Registry::new();
    let message = r.rejects(REGISTER, json!({"schema": "\n{\"type\":\"strin\"}"}), 42201);
    assert!(message.contains("line 2") && message.contains("strin"), "{message}");
    assert!(r.rejects(REGISTER, json!({"schema": " "}), 42201).contains("empty"));
    let message = r.rejects(REGISTER, with(avro(&[]), json!({"schemaType": "XML"})), 42201);
    assert!(message.contains("AVRO, JSON or PROTOBUF"), "{message}");
    let text = r#"{"type":"record","name":"R","fields":[{"name":"a","type":"int","default":"x"}]}"#;
    r.rejects(REGISTER, json!({"schema": text}), 42201);
    r.send("PUT /config/s", json!({"validateNewSchemas": false}));
    assert_eq!(r.register("s", json!({"schema": text})), (1, 1));
    r.ok("DELETE /config/s");
    assert_eq!(r.register("s", json!({"schema": format!(" {text}")})), (1, 1));
}

#[test]
pub(super) fn levels_select_versions_and_directions() {
    // `a` is required in version 1, optional in version 2 and absent from version 3.
    let history = [avro(&["a"]), avro(&["a?", "b?"]), avro(&["c?", "d"])];
    let levels = ["BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL"];
    for (new, verdicts) in [
        (avro(&["d", "e?"]), [true, false, true, false, true, false]),
        (avro(&["e?"]), [true, true, false, false, false, false]),
        (avro(&["a", "d", "e"]), [false, false, true, true, false, false]),
        (avro(&["a?", "d?"]), [true; 6]),
    ] {
        for (level, verdict) in levels.into_iter().chain(["FULL_TRANSITIVE"]).zip(verdicts) {
            let mut r = Registry::new();
            r.send("PUT /config/s", json!({"compatibility": "NONE"}));
            for body in &history {
                r.register("s", body.clone());
            }
            r.send("PUT /config/s", json!({"compatibility": level}));
            let checked = r.send("POST /compatibility/subjects/s/versions", new.clone());
            assert_eq!(checked, json!({"is_compatible": verdict}), "{level} {new}");
            let status = r.call(REGISTER, new.clone()).response.status;
            assert_eq!(status, if verdict { 200 } else { 409 }, "{level} {new}");
        }
    }
}

#[test]
fn an_incompatibility_names_path_reason_and_version() {
    let mut r = Registry::new();
    let check = |version| format!("POST /compatibility/subjects/s/versions/{version}?verbose=true");
    let compatible = json!({"is_compatible": true, "messages": []});
    assert_eq!(r.send(&check("latest"), avro(&["a"])), compatible);
    r.rejects(&check("1"), avro(&["a"]), 40402);
    r.register("s", avro(&["a", "price"]));
    r.register("s", avro(&["a"]));
    let message = r.rejects(REGISTER, avro(&["price"]), 40901);
    let [found] = &Incompatibility::find_all(&message)[..] else { panic!("{message}") };
    assert_eq!(
        (found.kind.as_str(), found.path.as_str(), found.version),
        ("READER_FIELD_MISSING_DEFAULT_VALUE", "price", Some(2))
    );
    assert!(found.reason.contains("the new schema") && !found.reason.contains("reader"), "{found}");
    let messages = r.send(&check("latest"), avro(&["price"]))["messages"].take();
    assert_eq!(
        (&messages[0], &messages[1]),
        (&json!(found.to_string()), &json!("{oldSchemaVersion: 2}"))
    );
    assert_eq!(r.send(&check("1"), avro(&["price"])), compatible);
    assert_eq!(r.send(&check("1"), json!({"schema": "{"}))["is_compatible"], false);
    r.rejects("POST /compatibility/subjects/s/versions/1", json!({"schema": "{"}), 42201);
    r.ok("DELETE /subjects/s/versions/2");
    assert_eq!(r.register("s", avro(&["price"])), (3, 3));
}

#[test]
fn reasons_are_read_from_the_forms_of_other_registries() {
    let text = r#"[{errorType:"A", description:"one, {two}'}, {errorType:'B', description:'it's so', additionalInfo:'b'}, {oldSchemaVersion: 7}, {oldSchema: '{errorType:'C', description:''}'}]"#;
    let found = Incompatibility::find_all(text);
    let found: Vec<_> =
        found.iter().map(|it| (&*it.kind, &*it.reason, &*it.path, it.version)).collect();
    assert_eq!(found, [("A", "one, {two}", "", Some(7)), ("B", "it's so", "b", Some(7))]);
    assert_eq!(Incompatibility::find_all("incompatible"), []);
}

#[test]
fn references_are_resolved_at_registration() {
    let mut r = Registry::new();
    let message = r.rejects(REGISTER, referring("B", "R", "base", 1), 42201);
    assert!(message.contains("version 1 of the subject 'base'"), "{message}");
    r.register("base", avro(&["a"]));
    r.register("base", avro(&["a", "b?"]));
    assert_eq!(r.send(REGISTER, referring("B", "R", "base", -1))["references"][0]["version"], 2);
    assert_eq!(r.register("s", referring("B", "R", "base", 2)), (1, 3));
    assert_eq!(r.register("top", referring("C", "B", "s", 1)), (1, 4));
    assert_eq!(r.ok("GET /subjects/base/versions/2/referencedby"), json!([3]));
    assert_eq!(r.ok("GET /subjects/base/versions/1/referencedby"), json!([]));
    let resolved = r.ok("GET /schemas/ids/4?format=resolved")["schema"].take();
    assert!(resolved.as_str().unwrap().contains(r#""name":"b""#), "{resolved}");
    assert_eq!(r.send("POST /subjects/top", json!({"schema": resolved}))["id"], 4);
    assert_eq!(r.register("s", referring("B", "R", "base", 1)), (2, 5));
}

#[test]
fn references_are_visited_once_and_are_limited() {
    let mut r = Registry::new();
    // Each version references the two before it, so there are exponentially many paths.
    for n in 1..=1002 {
        let references = [n - 1, n - 2].into_iter().filter(|it| *it > 0);
        let references =
            references.map(|it| json!({"name": format!("T{it}"), "subject": "t", "version": it}));
        let schema = json!({"type": "fixed", "name": format!("T{n}"), "size": 1}).to_string();
        let value =
            json!({"id": n, "references": references.collect::<Vec<_>>(), "schema": schema});
        r.copy(&records::key("t", n), &value.to_string());
    }
    r.register("s", referring("S", "T1000", "t", 1000));
    let message = r.rejects(REGISTER, referring("S", "T1001", "t", 1001), 42201);
    assert!(message.contains("more than 1000 references"), "{message}");
    r.rights = &|_, _| false;
    r.fails("GET /schemas/ids/1", 40301);
}

#[test]
fn limits_reject_growth_but_not_deletion() {
    let mut r = Registry::new();
    r.register("s", avro(&["a"]));
    r.limits.batch_bytes = 400;
    let message = r.rejects(REGISTER, avro(&["a", "b?", "c?", "d?", "e?"]), 42209);
    assert!(message.contains("max.message.bytes"), "{message}");
    r.limits = Limits { total_bytes: 10, ..Limits::default() };
    assert!(r.rejects(REGISTER, avro(&[]), 42209).contains("schema.registry.max.bytes"));
    assert_eq!(r.register("s", avro(&["a"])), (1, 1));
    r.purge("s");
    assert_eq!(r.image.counts(), crate::Counts::default());
}

#[test]
fn an_outdated_image_reports_nothing_as_missing() {
    let mut r = Registry::new();
    let guid = r.send(REGISTER, avro(&["a"]))["guid"].take();
    let guid = guid.as_str().unwrap();
    r.is_current = false;
    for (path, is_local) in [
        ("/schemas/ids/1", true),
        ("/schemas/ids/1?subject=s&fetchMaxId=false", true),
        (&format!("/schemas/guids/{guid}"), true),
        ("/schemas/ids/1?subject=t", false),
        ("/subjects/s/versions/latest", false),
        ("/subjects", false),
        ("/associations/resources/-/orders", false),
    ] {
        let line = format!("GET {path}");
        r.ok(&line);
        assert_eq!(request(&line, &Value::Null).unwrap().is_local(&r.image, r.rights), is_local);
    }
    assert_eq!(r.register("s", avro(&["a"])), (1, 1));
    for path in ["schemas/ids/2", "subjects/s/versions/2", "subjects/t/versions", "config/s"] {
        let line = format!("GET /{path}");
        r.fails(&line, 50004);
        assert!(!request(&line, &Value::Null).unwrap().is_local(&r.image, r.rights));
    }
    r.fails("GET /subjects?subjectPrefix=t", 50004);
    for line in [REGISTER, "POST /subjects/s", "POST /compatibility/subjects/t/versions/latest"] {
        r.rejects(line, avro(&[]), 50004);
    }
}

#[test]
fn validation_finds_schemas_by_id_guid_and_subject() {
    let mut r = Registry::new();
    let guid = r.send(REGISTER, avro(&["a"]))["guid"].take();
    r.register("t", avro(&["b"]));
    r.register(":.eu:u", avro(&["c"]));
    r.send("PUT /config/alias", json!({"alias": "s"}));
    r.ok("DELETE /subjects/s");
    let image = &r.image;
    let cache = &SchemaCache::default();
    for id in [SchemaId::Id(1), SchemaId::Guid(Guid::parse(guid.as_str().unwrap()).unwrap())] {
        assert!(image.belongs_to(id, "s") && image.belongs_to(id, "alias"));
        assert!(!image.belongs_to(id, "t") && !image.belongs_to(id, ""));
        assert_eq!(image.schema(id, "t").unwrap().text(), record_text(&["a"]));
    }
    assert!(image.belongs_to(SchemaId::Id(1), "u") && image.schema(SchemaId::Id(3), "s").is_none());
    let schema = image.schema(SchemaId::Id(1), "u").unwrap();
    assert!(image.cached(schema, cache).is_none());
    assert_eq!(image.parse(schema, cache).unwrap().canonical(), record_text(&["c"]));
    assert!(image.cached(schema, cache).is_some());
}
