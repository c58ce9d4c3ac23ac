//! The converter that `chronik why connector` chooses for a sink. `tests/connect` follows such remedies with real workers.

use std::fs;

use serde_json::json;

use crate::{
    apply::expect,
    connect_worker::{Sink, Worker},
    program::{Directory, Node},
};

const JSON: &str = "org.apache.kafka.connect.json.JsonConverter";
const TEXT: &str = "org.apache.kafka.connect.storage.StringConverter";
const BYTES: &str = "org.apache.kafka.connect.converters.ByteArrayConverter";
const NOT_JSON: &str = "com.fasterxml.jackson.core.JsonParseException: Unrecognized token 'ann'";
const NO_ENVELOPE: &str = "DataException: JsonConverter with schemas.enable requires fields";

/// The diagnosis of a sink with the converters of its worker, whose `JsonConverter` has failed.
fn diagnose(node: &Node, directory: &Directory, topic: &str, cause: &str) -> String {
    let worker = Worker::with_sinks(vec![Sink {
        name: topic.to_owned(),
        config: json!({"connector.class": "Sink", "topics": topic}),
        trace: Some(format!("E\n\tat {JSON}.toConnectData(J.java:1)\nCaused by: {cause}")),
    }]);
    expect(
        node,
        directory,
        &format!("chronik why connector {topic} --connect {}", worker.url),
        0,
        "",
    )
}

#[test]
fn the_remedy_is_the_converter_of_the_records_if_none_decodes() {
    let directory = Directory::new("connector-remedies");
    let node = Node::start_with_registry(&directory.0.join("data"));
    for (name, text) in [
        ("a.avsc", r#"{"type": "record", "name": "A", "fields": [{"name": "a", "type": "int"}]}"#),
        ("a.proto", "syntax = 'proto3'; message A { int32 a = 1; }"),
        ("a.json", r#"{"type": "object"}"#),
    ] {
        fs::write(directory.0.join(name), text).unwrap();
    }

    let object = r#"{"a":1}\n"#;
    let of_schema = |class: &str| {
        format!("value.converter=io.confluent.connect.{class} value.converter.schema.registry.url=")
    };
    let plain_json = format!("value.converter={JSON} value.converter.schemas.enable=false");
    let cases = [
        // The values are no JSON either, but the trace quotes a key.
        (r"ann:x\n42:y\nbob:z\n", "-K :", NOT_JSON, format!("key.converter={TEXT}\n")),
        (r"ann\nbob\n", "", NOT_JSON, format!("value.converter={TEXT}\n")),
        (object, "", NO_ENVELOPE, plain_json),
        (r"ann\n\xff\xfe\x01\n", "--raw", NOT_JSON, format!("value.converter={BYTES}\n")),
        // A number of eight bytes begins as a schema ID does.
        (r"\0\0\0\0\0\0\0\x07\n", "--raw", NOT_JSON, format!("value.converter={BYTES}\n")),
        (object, "--register --schema a.avsc", NOT_JSON, of_schema("avro.AvroConverter")),
        (object, "--register --schema a.proto", NOT_JSON, of_schema("protobuf.ProtobufConverter")),
        (object, "--register --schema a.json", NOT_JSON, of_schema("json.JsonSchemaConverter")),
    ];
    for (number, (input, flags, cause, keys)) in cases.into_iter().enumerate() {
        let topic = format!("t{number}");
        let produce = format!(
            "chronik topic create {topic} && printf '{input}' | chronik produce {topic} {flags}"
        );
        expect(&node, &directory, &produce, 0, "");

        let output = diagnose(&node, &directory, &topic, cause);
        assert!(output.contains(&format!("$ chronik connector alter {topic} {keys}")), "{output}");
        assert!(!output.contains("errors.tolerance"), "{output}");
    }
}

#[test]
fn the_remedy_for_some_records_says_how_many_become_dead_letters() {
    let directory = Directory::new("connector-dead-letters");
    let node = Node::start(&directory.0.join("data"));
    let produce =
        r#"chronik topic create t -p 1 && printf '{"a":1}\nann\n{"a":2}\n' | chronik produce t"#;
    expect(&node, &directory, produce, 0, "");

    let output = diagnose(&node, &directory, "t", NOT_JSON);
    assert!(output.contains("alter t errors.tolerance=all"), "{output}");
    assert!(output.contains("1 of 3 values"), "{output}");
}

#[test]
fn stray_records_at_the_end_do_not_change_the_converter() {
    let directory = Directory::new("connector-stray-records");
    let node = Node::start(&directory.0.join("data"));
    let produce = r#"chronik topic create t -p 1 && (echo '{"a":1}'; seq -f 'junk %g' 12) | chronik produce t"#;
    expect(&node, &directory, produce, 0, "");

    let output = diagnose(&node, &directory, "t", NOT_JSON);
    assert!(!output.contains("value.converter="), "{output}");
    assert!(output.contains("all 12 that wait"), "{output}");
}
