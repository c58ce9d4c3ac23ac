//! Tests through [`Schema`]. The descriptors in `tests/files` are the output of `protoc` for the texts beside them.

mod compatibility;
mod descriptors;
mod limits;
mod payloads;
mod texts;

use crate::framing::Payload;
use crate::{Checks, Error, Format, Reference, Schema};

const SHOP: &str = include_str!("tests/files/shop.proto");
const RULES: &str = include_str!("tests/files/rules.proto");
const SHOP_REFERENCES: &[(&str, &str)] = &[("rules.proto", RULES)];

fn parse(text: &str, references: &[(&str, &str)], checks: Checks) -> Result<Schema, Error> {
    let references: Vec<_> =
        references.iter().map(|(name, text)| Reference { name, text }).collect();
    Schema::parse(Format::Protobuf, text, &references, checks)
}

#[track_caller]
fn with_references(text: &str, references: &[(&str, &str)]) -> Schema {
    match parse(text, references, Checks::New) {
        Ok(schema) => schema,
        Err(error) => panic!("{error}\n{text}"),
    }
}

#[track_caller]
fn schema(text: &str) -> Schema {
    with_references(text, &[])
}

#[track_caller]
fn proto3(body: &str) -> Schema {
    schema(&format!("syntax = \"proto3\"; {body}"))
}

fn serialized(schema: &Schema) -> String {
    schema.formatted("serialized").unwrap().unwrap()
}

fn first(bytes: &[u8]) -> Payload<'_> {
    Payload { message: Vec::new(), bytes }
}

#[test]
fn the_built_in_files_are_valid() {
    let types = super::built_in::load().unwrap();
    assert_eq!(types.files.len(), 32);
}

#[test]
pub(crate) fn a_record_names_the_same_message_in_all_forms_of_its_schema() {
    let sent = proto3(
        "package p; enum E { X = 0; } message Z { int32 z = 1; }
         message A { map<int32, E> m = 1; message Y { int32 y = 1; } message B { int32 b = 1; } }",
    );
    for text in [sent.canonical(), sent.normalized(), serialized(&sent)] {
        let stored = schema(&text);
        for (message, name, json) in [
            (vec![0], "p.Z", r#"{"z":7}"#),
            (vec![1, 0], "p.A.Y", r#"{"y":7}"#),
            (vec![1, 1], "p.A.B", r#"{"b":7}"#),
        ] {
            assert_eq!(stored.record_name(&message).unwrap(), name);
            assert_eq!(stored.message_indexes(name).unwrap(), message);
            assert_eq!(stored.message_indexes(name.get(2..).unwrap()).unwrap(), message);
            assert_eq!(stored.decode(&Payload { message, bytes: &[8, 7] }).unwrap(), json);
        }
        let error = stored.message_indexes("p.E").unwrap_err();
        assert_eq!(error.to_string(), "the schema has no message p.E, only [Z, A]");
        let error = stored.validate(&Payload { message: vec![1, 2], bytes: &[] }).unwrap_err();
        assert_eq!(error.to_string(), "the schema has no message with the indexes [1, 2]");
    }
}

#[test]
fn a_file_with_only_a_public_import_stands_for_that_file() {
    let inner = "syntax = \"proto3\"; package p; message A { int32 a = 1; }";
    let outer = with_references("import public \"a.proto\";", &[("a.proto", inner)]);
    assert_eq!(outer.record_name(&[]).unwrap(), "p.A");
    assert_eq!(outer.decode(&first(&[8, 1])).unwrap(), r#"{"a":1}"#);
}
