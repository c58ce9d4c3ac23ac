use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use prost::Message as _;
use prost_reflect::DescriptorPool;
use prost_reflect::prost_types::FileDescriptorProto;

use super::*;

/// As Python's serializer sends them: without JSON names.
const SHOP_OF_PYTHON: &str = include_str!("files/shop.python.b64");
const RULES_OF_PYTHON: &str = include_str!("files/rules.python.b64");
/// With the JSON name of each field, like the descriptors of JavaScript's serializer.
const SHOP_OF_PROTOC: &str = include_str!("files/shop.protoc.b64");

fn decoded(text: &str) -> FileDescriptorProto {
    FileDescriptorProto::decode(BASE64_STANDARD.decode(text.trim()).unwrap().as_slice()).unwrap()
}

fn encoded(file: &FileDescriptorProto) -> String {
    BASE64_STANDARD.encode(file.encode_to_vec())
}

#[test]
fn a_descriptor_has_the_canonical_text_of_its_file() {
    let rules = schema(RULES);
    assert_eq!(schema(RULES_OF_PYTHON).canonical(), rules.canonical());
    assert_eq!(schema(&serialized(&rules)).canonical(), rules.canonical());
    let shop = with_references(SHOP, SHOP_REFERENCES);
    for descriptor in [SHOP_OF_PYTHON, SHOP_OF_PROTOC, &serialized(&shop)] {
        for reference in [RULES, RULES_OF_PYTHON] {
            let sent = with_references(descriptor, &[("rules.proto", reference)]);
            assert_eq!(sent.canonical(), shop.canonical());
            assert_eq!(sent.normalized(), shop.normalized());
        }
    }
}

#[test]
fn a_descriptor_is_equivalent_to_other_spellings_of_its_file() {
    let sent = with_references(SHOP_OF_PROTOC, SHOP_REFERENCES);
    let other = SHOP
        .replace("repeated Item", "repeated shop.Order.Item")
        .replace("reserved \"old\", \"older\";", "reserved \"older\"; reserved \"old\";")
        .replace(
            " = {text: {shortest: 1, longest: 20}}",
            ".text.longest = 20, (rules.limit).text.shortest = 1",
        );
    let other = with_references(&other, SHOP_REFERENCES);
    assert_ne!(sent.canonical(), other.canonical());
    assert!(sent.is_equivalent(&other) && other.is_equivalent(&sent));
    assert!(!sent.is_equivalent(&with_references(&SHOP.replace("sales", "it"), SHOP_REFERENCES)));
}

#[test]
fn a_descriptor_finds_the_text_that_confluent_stores_for_it() {
    let text = "syntax = 'proto3'; package p; import 'rules.proto';
        message A { map<string, A> by_id = 1 [(acme.rules.tag) = 'x']; }";
    let stored = "syntax = 'proto3'; package p; import 'rules.proto';
        message A { repeated .p.A.ByIdEntry by_id = 1 [json_name = 'byId'];
          message ByIdEntry { option map_entry = true; string key = 1; .p.A value = 2; } }";
    let [text, stored] = [text, stored].map(|text| with_references(text, SHOP_REFERENCES));
    let sent = with_references(&serialized(&text), SHOP_REFERENCES);
    assert_eq!(sent.identity_at_confluent(true, false).unwrap(), stored.identity());
    assert!(!text.is_equivalent(&stored));
}

#[test]
fn the_serialized_form_is_that_of_protoc() {
    let own = decoded(&serialized(&with_references(SHOP, SHOP_REFERENCES)));
    let mut expected = decoded(SHOP_OF_PROTOC);
    expected.name = Some("default".to_owned());
    assert_eq!(own, expected);
}

#[test]
fn a_library_loads_the_serialized_form() {
    let missing_and_unused = "import 'unused.proto'; import 'google/protobuf/any.proto';
        message A { optional google.protobuf.Duration d = 1; int32 e = 2 [unknown = 1, (other) = 2]; }";
    let negative_first = proto3("message A {} enum E { X = 0; Y = -1; }").normalized();
    for source in [schema(RULES), proto3(missing_and_unused), schema(&negative_first)] {
        let mut pool = DescriptorPool::global();
        let bytes = BASE64_STANDARD.decode(serialized(&source)).unwrap();
        pool.decode_file_descriptor_proto(bytes.as_slice()).unwrap();
        assert!(pool.get_message_by_name(&source.record_name(&[]).unwrap()).is_some());
    }
}

#[test]
fn a_map_entry_before_a_nested_message_keeps_its_index() {
    let text = proto3("message A { map<bool, A> m = 1; message B { int32 b = 1; } }");
    let mut file = decoded(&serialized(&text));
    file.message_type[0].nested_type.reverse();
    let sent = schema(&encoded(&file));
    for form in [sent.canonical(), sent.normalized(), serialized(&sent)] {
        assert_eq!(schema(&form).record_name(&[0, 1]).unwrap(), "A.B");
        assert_eq!(
            schema(&form).decode(&first(&[10, 2, 8, 1])).unwrap(),
            r#"{"m":{"true":{"m":{}}}}"#
        );
    }
    assert!(!sent.is_equivalent(&text));
    assert_ne!(sent.identity_at_confluent(true, true).unwrap(), text.identity());
}

#[test]
fn a_group_before_a_nested_message_keeps_its_index() {
    let text = schema("message A { optional group G = 1 { optional bool g = 2; } message B {} }");
    let mut file = decoded(&serialized(&text));
    file.message_type[0].nested_type.reverse();
    let sent = schema(&encoded(&file));
    assert_eq!(sent.record_name(&[0, 1]).unwrap(), "A.B");
    assert_eq!(sent.decode(&first(&[11, 16, 1, 12])).unwrap(), r#"{"g":{"g":true}}"#);
}

#[test]
fn the_features_of_an_edition_apply_in_all_forms() {
    let text = schema(
        "edition = '2023'; option features.message_encoding = DELIMITED;
         message A { reserved old; int32 explicit = 1; int32 implicit = 2 [features.field_presence = IMPLICIT];
           A delimited = 3; map<bool, A> map = 4; repeated int32 numbers = 5; }
         message B { bool b = 1 [features.field_presence = LEGACY_REQUIRED]; }",
    );
    assert_eq!(decoded(&serialized(&text)).syntax(), "editions");
    let sent = schema(&serialized(&text));
    assert!(sent.is_equivalent(&text) && !sent.canonical().contains("edition"), "{sent:?}");
    for stored in [text, schema(&sent.canonical()), schema(&sent.normalized())] {
        let empty = r#"{"implicit":0,"map":{},"numbers":[]}"#;
        let json = format!(
            r#"{{"implicit":0,"delimited":{empty},"map":{{"true":{empty}}},"numbers":[7]}}"#
        );
        let bytes = [27, 28, 34, 4, 8, 1, 18, 0, 42, 1, 7];
        assert_eq!(stored.decode(&first(&bytes)).unwrap(), json);
        assert_eq!(stored.decode(&first(&stored.encode(&[], &json).unwrap())).unwrap(), json);
        assert!(stored.validate(&Payload { message: vec![1], bytes: &[] }).is_err());
    }
}

#[test]
fn a_short_name_is_used_only_where_it_means_the_same_type() {
    let text = proto3(
        "package io.google; message B {} message string {}
         message A { .google.protobuf.Empty a = 1; google.B b = 2; B c = 3; google.string d = 4; message B {} }",
    );
    let sent = schema(&serialized(&text));
    let expected =
        ".google.protobuf.Empty a = 1;\n  io.google.B b = 2;\n  B c = 3;\n  io.google.string d";
    assert!(sent.canonical().contains(expected), "{sent:?}");
}

#[test]
fn an_invalid_descriptor_is_rejected_with_its_cause() {
    let valid = decoded(&serialized(&proto3("message A { int32 a = 1; }")));
    let error = |change: fn(&mut FileDescriptorProto)| {
        let mut file = valid.clone();
        change(&mut file);
        parse(&encoded(&file), &[], Checks::New).unwrap_err().to_string()
    };
    assert_eq!(
        error(|file| file.message_type[0].name = Some("A {} message B".into())),
        "the descriptor is invalid: \"A {} message B\" is not a valid name or default"
    );
    assert_eq!(
        error(|file| file.message_type[0].field[0].oneof_index = Some(-1)),
        "the descriptor is invalid: an index of a oneof is out of range"
    );
    assert_eq!(
        error(|file| file.public_dependency = vec![0]),
        "the descriptor is invalid: an index of an import is out of range"
    );
    assert_eq!(
        error(|file| file.message_type[0].field[0].type_name = Some(".B".into())),
        "the type .B is not defined"
    );
}
