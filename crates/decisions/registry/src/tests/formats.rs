//! The parts of the registry that depend on the format of a schema.

use super::*;

const REGISTER: &str = "POST /subjects/s/versions";

fn protobuf(text: &str) -> Value {
    json!({"schemaType": "PROTOBUF", "schema": text})
}

fn json_schema(schema: Value) -> Value {
    json!({"schemaType": "JSON", "schema": schema.to_string()})
}

#[test]
fn protobuf_arrives_as_text_or_descriptor_and_is_stored_as_text() {
    let mut r = Registry::new();
    let response = r.send(REGISTER, protobuf("syntax=\"proto3\"; message A{int32 a=1;}"));
    assert_eq!(response["guid"], "05d11e3e-8216-7752-10e2-4d2a5c4aa4d6");
    let serialized = r.ok("GET /schemas/ids/1?format=serialized");
    assert_eq!(serialized["guid"], response["guid"]);
    let descriptor = protobuf(serialized["schema"].as_str().unwrap());
    assert_eq!(r.register("s", descriptor.clone()), (1, 1));
    r.send("PUT /mode/t", json!({"mode": "IMPORT"}));
    let imported = r.send("POST /subjects/t/versions", with(descriptor, json!({"id": 9})));
    assert_eq!(imported["schema"], response["schema"]);
    r.rejects(REGISTER, avro(&[]), 40901);
}

#[test]
fn a_descriptor_finds_the_version_that_confluent_stored_without_its_options() {
    let text = |option| {
        format!(
            "syntax = 'proto3'; import 'google/protobuf/descriptor.proto';
             extend google.protobuf.FieldOptions {{ string tag = 50000; }}
             message A {{ int32 a = 1{option}; }}"
        )
    };
    let mut r = Registry::new();
    r.register("source", protobuf(&text(" [(tag) = 'x']")));
    let descriptor = r.ok("GET /schemas/ids/1?format=serialized")["schema"].take();
    r.copy(&records::key("s", 1), &with(protobuf(&text("")), json!({"id": 2})).to_string());
    assert_eq!(r.send("POST /subjects/s", protobuf(descriptor.as_str().unwrap()))["id"], 2);
    r.rejects("POST /subjects/s", protobuf(&text(" [(tag) = 'x']")), 40403);
}

#[test]
fn a_normalized_lookup_finds_what_the_normalization_of_confluent_has_stored() {
    let text = |fields| {
        format!(
            "syntax = 'proto3'; import 'google/protobuf/descriptor.proto';
             extend google.protobuf.FieldOptions {{ string tag = 50000; }} message A {{ {fields} }}"
        )
    };
    let mut r = Registry::new();
    r.register("source", protobuf(&text("int32 b = 2; int32 a = 1 [(tag) = 'x'];")));
    let descriptor = r.ok("GET /schemas/ids/1?format=serialized")["schema"].take();
    let field = |default| {
        let field = format!(r#"{{"name":"a","type":["null","string"]{default}}}"#);
        json!({"schema": format!(r#"{{"type":"record","name":"R","fields":[{field}]}}"#)})
    };
    for (id, stored, sent) in [
        (2, protobuf(&text("int32 a = 1; int32 b = 2;")), protobuf(descriptor.as_str().unwrap())),
        (3, field(""), field(r#","default":"x""#)),
    ] {
        r.copy(&records::key(&format!("s{id}"), 1), &with(stored, json!({"id": id})).to_string());
        assert_eq!(r.send(&format!("POST /subjects/s{id}?normalize=true"), sent.clone())["id"], id);
        r.rejects(&format!("POST /subjects/s{id}"), sent, 40403);
    }
    let sent = protobuf(descriptor.as_str().unwrap());
    assert_eq!(
        r.send("POST /subjects/source?normalize=true", sent)["id"],
        1,
        "it is stored unsorted"
    );
}

#[test]
fn a_lookup_finds_a_text_with_other_indexes_only_if_no_type_is_mistaken() {
    let entry = "repeated MEntry m = 1; message MEntry { option map_entry = true; optional int32 key = 1; optional int32 value = 2; }";
    let group = "optional group Item = 1 { optional int32 i = 3; }";
    let forms = [
        ("map<int32, int32> m = 1;".to_owned(), entry.to_owned()),
        (group.to_owned(), format!("{group} message ItemGroupIndex {{}}")),
    ];
    for (written, of_descriptor) in forms {
        let file = |first: &str, other: &str| {
            protobuf(&format!("message A {{ {first} {other} message B {{}} }}"))
        };
        let mut r = Registry::new();
        let other = "message C {}";
        r.register("one", file(&written, ""));
        r.register("two", file(&written, other));
        for query in ["", "?normalize=true"] {
            assert_eq!(
                r.send(&format!("POST /subjects/one{query}"), file(&of_descriptor, ""))["version"],
                1
            );
            r.rejects(&format!("POST /subjects/two{query}"), file(&of_descriptor, other), 40403);
        }
        r.register("two", file(&of_descriptor, other));
        r.register("two", file(&written, "message C {} message D {}"));
    }
}

#[test]
fn a_registration_parses_no_version_that_it_does_not_follow() {
    let mut r = Registry::new();
    for number in 0..50 {
        r.cache = SchemaCache::default();
        r.register("s", avro(&[&format!("field{number}?")]));
        assert!(r.cache.parses() <= 3, "{} at version {number}", r.cache.parses());
    }
}

#[test]
fn the_policy_applies_to_json_schemas() {
    let mut r = Registry::new();
    let object = |properties| json_schema(json!({"type": "object", "properties": properties}));
    r.register("s", object(json!({"a": {"type": "string"}})));
    let more = object(json!({"a": {"type": "string"}, "b": {"type": "string"}}));
    r.rejects(REGISTER, more.clone(), 40901);
    r.send("PUT /config", json!({"compatibilityPolicy": "lenient"}));
    assert_eq!(r.register("s", more), (2, 2));
}

#[test]
fn one_text_in_two_formats_has_two_ids() {
    let mut r = Registry::new();
    let text = r#"{"type":"string","title":"t"}"#;
    assert_eq!(r.register("a", json!({"schema": text})), (1, 1));
    assert_eq!(r.register("b", json!({"schema": text, "schemaType": "JSON"})), (1, 2));
    assert_eq!(r.ok("GET /schemas/ids/2")["schemaType"], "JSON");
}

#[test]
fn reserved_names_apply_to_all_formats() {
    let mut r = Registry::new();
    let reserved = json!({"properties": {"confluent:reserved": "old"}});
    r.send("PUT /config", json!({"validateFields": true, "defaultMetadata": reserved}));
    r.rejects(REGISTER, protobuf("syntax=\"proto3\"; message A{oneof o{int32 old=1;}}"), 40901);
    r.rejects(REGISTER, json_schema(json!({"properties": {"old": {}}})), 40901);
    r.register("s", protobuf("syntax=\"proto3\"; message A{message B{int32 old=1;}}"));
}
