use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use prost::Message as _;
use prost_reflect::{DescriptorPool, DynamicMessage};

use super::*;

/// The output of Python's library for `Order` and `Limit`.
const ORDER: &str = "CIGAgICAgIAQGgkKA8OpChAFGAAaCiIICgL7HhAEGAIiACoFCgFhEgAyFgj///////////8BEP///////////wE6Cwj/rvrLBhCA5Zp3QQAAAAAAAPg/QQAAAAAAAPh/YgIA/w==";
const LIMIT: &str = "MgsB/v//////////ATsKAXg8ogYBbA==";

/// A message whose field `a` has this type.
fn holder(of: &str) -> Schema {
    proto3(&format!("package p; message A {{ {of} a = 1; }} enum E {{ X = 0; Y = 1; }}"))
}

#[track_caller]
fn round_trip(schema: &Schema, json: &str) -> String {
    schema.decode(&first(&schema.encode(&[], json).unwrap())).unwrap()
}

#[test]
fn a_record_of_a_client_decodes_and_encodes_to_the_same_bytes() {
    let shop = with_references(SHOP, SHOP_REFERENCES);
    let bytes = BASE64_STANDARD.decode(ORDER).unwrap();
    let expected = concat!(
        r#"{"order_id":9007199254740993,"items":[{"sku":"é\n","count":-3,"cents":0},"#,
        r#"{"sku":"","count":0,"exact":-12.50}],"note":"","by_name":{"a":{"sku":"","count":0}},"#,
        r#""states":{"-1":"FAILED"},"created_at":"2026-01-31T23:59:59.250Z","weights":[1.5,"NaN"],"#,
        r#""token":{"base64":"AP8="}}"#
    );
    assert_eq!(shop.decode(&first(&bytes)).unwrap(), expected);
    assert_eq!(shop.encode(&[], expected).unwrap(), bytes);
}

#[test]
fn proto2_has_declared_defaults_groups_and_extensions() {
    let rules = schema(RULES);
    let bytes = BASE64_STANDARD.decode(LIMIT).unwrap();
    let set = r#""steps":[1,-2],"note":[{"text":"x"}],"[acme.rules.labels]":["l"]}"#;
    let defaults =
        r#"{"level":"HIGH","ratio":"-Infinity","mask":{"base64":"YQH/"},"unit":"m²\t'","#;
    assert_eq!(rules.decode(&first(&bytes)).unwrap(), format!("{defaults}{set}"));
    assert_eq!(rules.encode(&[], &format!("{{{set}")).unwrap(), bytes);
    let missing = "note[1].text: the required field is missing";
    let error = rules.encode(&[], r#"{"note":[{"text":""},{}]}"#).unwrap_err();
    assert_eq!(error.to_string(), missing);
    assert_eq!(rules.validate(&first(&[59, 10, 0, 60, 59, 60])).unwrap_err().to_string(), missing);
    assert!(rules.decode(&first(&[42, 1, 0xff])).unwrap().contains(r#""unit":{"base64":"/w=="}"#));
}

#[test]
fn a_library_reads_the_extremes_of_each_scalar() {
    for (of, values, read) in [
        ("int32", "-2147483648,2147483647", "I32(-2147483648), I32(2147483647)"),
        ("sint32", "-2147483648,2147483647", "I32(-2147483648), I32(2147483647)"),
        ("sfixed32", "-2147483648,-1", "I32(-2147483648), I32(-1)"),
        ("uint32", "4294967295", "U32(4294967295)"),
        ("fixed32", "4294967295", "U32(4294967295)"),
        ("int64", "-9223372036854775808", "I64(-9223372036854775808)"),
        ("sint64", "-9223372036854775808,1", "I64(-9223372036854775808), I64(1)"),
        ("sfixed64", "-9223372036854775808", "I64(-9223372036854775808)"),
        ("uint64", "18446744073709551615", "U64(18446744073709551615)"),
        ("fixed64", "18446744073709551615", "U64(18446744073709551615)"),
        (
            "float",
            "0.1,3.4028235e38,-0,\"Infinity\"",
            "F32(0.1), F32(3.4028235e38), F32(-0.0), F32(inf)",
        ),
        ("double", "5e-324,100,\"NaN\"", "F64(5e-324), F64(100.0), F64(NaN)"),
        ("bool", "true,false", "Bool(true), Bool(false)"),
        ("E", "\"Y\",-7", "EnumNumber(1), EnumNumber(-7)"),
        ("bytes", "{\"base64\":\"\"}", "Bytes(b\"\")"),
    ] {
        let schema = holder(&format!("repeated {of}"));
        let json = format!("{{\"a\":[{values}]}}");
        assert_eq!(round_trip(&schema, &json), json);
        let mut pool = DescriptorPool::new();
        let descriptor = BASE64_STANDARD.decode(serialized(&schema)).unwrap();
        pool.decode_file_descriptor_proto(descriptor.as_slice()).unwrap();
        let message = pool.get_message_by_name("p.A").unwrap();
        let bytes = schema.encode(&[], &json).unwrap();
        let message = DynamicMessage::decode(message, bytes.as_slice()).unwrap();
        assert_eq!(
            format!("{:?}", message.get_field_by_number(1).unwrap()),
            format!("List([{read}])")
        );
        assert_eq!(message.encode_to_vec(), bytes);
    }
}

#[test]
fn well_known_types_are_readable() {
    for (of, values) in [
        ("google.protobuf.Timestamp", r#""1970-01-01T00:00:00Z","1969-12-31T23:59:59.000000001Z""#),
        (
            "google.protobuf.Timestamp",
            r#"{"seconds":999999999999999,"nanos":0},{"seconds":0,"nanos":-1}"#,
        ),
        ("google.protobuf.Duration", r#""0s","-0.500s","3600.000001s",{"seconds":1,"nanos":-1}"#),
        ("google.protobuf.Int64Value", "0,-5"),
        ("google.protobuf.StringValue", r#""","a""#),
        ("google.protobuf.BytesValue", r#"{"base64":"AA=="}"#),
        ("google.protobuf.Struct", r#"{},{"b":[1,null,{"c":false}],"a":""}"#),
        ("google.protobuf.Value", "null,0,[],{}"),
        ("google.protobuf.Empty", "{}"),
        (
            "google.protobuf.Any",
            r#"{"@type":"x/p.A","a":[]},{"type_url":"x/B","value":{"base64":"AA=="}}"#,
        ),
        ("google.protobuf.Any", r#"{"@type":"x/google.protobuf.Duration","value":"1s"}"#),
        ("google.type.Date", r#""2024-02-29",{"year":0,"month":2,"day":1}"#),
        (
            "google.type.TimeOfDay",
            r#""23:59:59.500",{"hours":24,"minutes":0,"seconds":0,"nanos":0}"#,
        ),
        (
            "confluent.type.Decimal",
            "0,1.28,-1.28,-0.001,5e3,99999999999999999999999999999999999999",
        ),
    ] {
        let json = format!("{{\"a\":[{values}]}}");
        assert_eq!(round_trip(&holder(&format!("repeated {of}")), &json), json);
    }
    let text = "syntax = 'proto3'; message A { google.protobuf.Duration a = 1; }";
    let duration =
        "syntax = 'proto3'; package google.protobuf; message Duration { int64 seconds = 1; }";
    let registered = with_references(text, &[("google/protobuf/duration.proto", duration)]);
    assert_eq!(round_trip(&registered, r#"{"a":"1s"}"#), r#"{"a":"1s"}"#);
}

#[test]
fn a_value_that_is_not_finite_is_valid_but_has_no_json() {
    let schema = holder("google.protobuf.Value");
    for number in [f64::NAN, f64::INFINITY, f64::NEG_INFINITY] {
        let bytes = [&[10, 9, 17][..], &number.to_le_bytes()].concat();
        assert_eq!(schema.validate(&first(&bytes)), Ok(()));
        assert_eq!(schema.decode(&first(&bytes)).unwrap_err().kind(), crate::ErrorKind::Limit);
    }
}

#[test]
fn the_json_of_other_tools_encodes() {
    let shop = with_references(SHOP, SHOP_REFERENCES);
    let theirs = r#"{"token":"-_8","orderId":"12","createdAt":"2026-02-01T01:00:00+01:00",
        "note":null,"items":[{"n":1e2,"exact":"0.10"}],"states":{"1":0}}"#;
    let own = r#"{"order_id":12,"items":[{"sku":"","count":100,"exact":0.10}],"by_name":{},"states":{"1":"NEW"},"created_at":"2026-02-01T00:00:00Z","weights":[],"token":{"base64":"+/8="}}"#;
    assert_eq!(round_trip(&shop, theirs), own);
}

#[test]
fn later_values_replace_or_merge_and_unknown_fields_show() {
    let schema = proto3(
        "message A { int32 a = 1; B b = 2; repeated int32 c = 3; map<int32, int32> d = 4;
           oneof o { B e = 5; int32 f = 6; } } message B { int32 x = 1; int32 y = 2; }",
    );
    let bytes: &[&[u8]] = &[
        &[18, 2, 8, 1, 8, 1, 8, 2, 18, 2, 16, 2],
        &[24, 1, 26, 2, 2, 3, 34, 4, 8, 1, 16, 1, 34, 0, 34, 4, 16, 2, 8, 1],
        &[42, 2, 8, 1, 48, 1, 42, 2, 16, 2, 56, 9, 66, 1, 0xff],
    ];
    let expected = r#"{"a":2,"b":{"x":1,"y":2},"c":[1,2,3],"d":{"1":2,"0":0},"e":{"x":0,"y":2},"7":[9],"8":[{"base64":"/w=="}]}"#;
    assert_eq!(schema.decode(&first(&bytes.concat())).unwrap(), expected);
}

#[test]
fn wrong_bytes_are_rejected_with_their_path() {
    let shop = with_references(SHOP, SHOP_REFERENCES);
    for (bytes, expected) in [
        (&[26, 0, 26, 3, 10, 1, 0xff][..], "items[1].sku: the string is not UTF-8"),
        (&[10, 0], "order_id: the type is int64, but the record has bytes with a length"),
        (&[66, 3, 0, 0, 0], "weights: the bytes end within a field"),
        (&[8, 1, 26, 0xff, 0xff, 0xff, 0xff, 0x7f], "the bytes end within a field"),
        (&[8, 1, 0, 0], "0 is not a field number"),
        (&[0xff; 11], "a varint has more than 10 bytes"),
        (&[15], "7 is not a wire type"),
        (&[107, 116], "a group ends that has not begun"),
    ] {
        assert_eq!(shop.validate(&first(bytes)).unwrap_err().to_string(), expected);
        assert_eq!(shop.decode(&first(bytes)).unwrap_err().to_string(), expected);
    }
}

#[test]
fn wrong_json_is_rejected_with_its_path() {
    let shop = with_references(SHOP, SHOP_REFERENCES);
    for (json, expected) in [
        ("[]", "expected an object, found an array"),
        (
            r#"{"items":[{},{"skew":1}]}"#,
            "items[1].skew: the message acme.shop.Order.Item has no such",
        ),
        (r#"{"items":[{"n":2147483648}]}"#, "items[0].count: expected a value of the type sint32"),
        (r#"{"order_id":1.5}"#, "order_id: expected a value of the type int64, found 1.5"),
        (r#"{"order_id":1,"orderId":2}"#, "order_id: the field is set twice"),
        (r#"{"weights":[1e999]}"#, "weights[0]: expected a value of the type double"),
        (r#"{"weights":1}"#, "weights: expected an array, found 1"),
        (r#"{"states":{"1":"new"}}"#, "states.1: expected one of FAILED, NEW, OPEN, found \"new\""),
        (r#"{"states":{"x":0}}"#, "states.x: expected a value of the type int32"),
        (r#"{"card":"","token":""}"#, "token: card is set too, and both are in one oneof"),
        (r#"{"token":"a b"}"#, "token: expected bytes in base64"),
        (r#"{"note":1}"#, "note: expected a string, found 1"),
        (r#"{"created_at":"2026-02-30T00:00:00Z"}"#, "created_at: expected a timestamp such as"),
    ] {
        let error = shop.encode(&[], json).unwrap_err().to_string();
        assert!(error.starts_with(expected), "{json}: {error}");
    }
}
