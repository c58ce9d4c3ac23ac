//! Protobuf: texts, descriptors, payloads and the JSON to encode.

use std::sync::LazyLock;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use chronik_schema::{Checks, Format, Policy, Schema};

use crate::schemas::{payloads, schema_text};
use crate::take;

/// Schemas, each with a value.
const SCHEMAS: [(&str, &str); 3] = [
    (
        r#"syntax = "proto3"; package p; import public "google/protobuf/empty.proto"; /* a comment */
        message A { reserved 9, 11 to max; reserved "x"; sint64 a_b = 1 [json_name = 'n', deprecated = true];
          optional string s = 2; repeated float f = 3; map<int32, A> m = 4; oneof o { B.E e = 5; bytes b = 6; }
          message B { enum E { X = 0; Y = -1; } } }
        service S { rpc M (A) returns (stream A.B) { option deprecated = true; } }"#,
        r#"{"n":-7,"s":"é","f":[0.5,"NaN"],"m":{"1":{"b":"AQI="},"-2":{}},"e":"Y"}"#,
    ),
    (
        r#"option (o).g.r = 0x1F; option (o) = { d: 1e-3 [x]: [1, 2] };
        message O { optional double d = 1 [default = -inf]; optional bytes b = 2 [default = "\377a"];
          optional group G = 3 { required fixed32 r = 1; } extensions 10 to 20; }
        extend O { repeated int32 x = 10 [packed = true]; }
        extend google.protobuf.FileOptions { optional O o = 5000; }"#,
        r#"{"d":1.5,"g":{"r":7},"[x]":[1,-1]}"#,
    ),
    (
        r#"syntax = "proto3"; package google;
        message A { protobuf.Timestamp t = 1; protobuf.Duration d = 2; protobuf.Struct s = 3; protobuf.Any a = 4;
          protobuf.UInt64Value u = 5; type.Date day = 6; type.TimeOfDay at = 7;
          confluent.type.Decimal n = 8 [(confluent.field_meta) = { params { key: "k" value: "v" } }]; }"#,
        r#"{"t":"2026-01-31T23:59:59.5Z","d":"-1.5s","s":{"a":[null,1,"b",{"c":true}]},"u":5,
            "a":{"@type":"x/google.A","u":1},"day":"2024-02-29","at":"23:59:59.001","n":-12.50}"#,
    ),
];

static PARSED: LazyLock<[Schema; 3]> = LazyLock::new(|| {
    SCHEMAS
        .map(|(text, _)| Schema::parse(Format::Protobuf, text, &[], Checks::New).expect("a schema"))
});

/// Parses a text, compares it, and uses it for a payload. A new schema must have a descriptor that can read it.
pub fn protobuf_texts(data: &[u8]) {
    let Some(schema) = schema_text(Format::Protobuf, data) else { return };
    for other in PARSED.iter() {
        let _ = (schema.differences(other, Policy::Strict), schema.is_equivalent(other));
    }
    let parse = |text: &str, checks| Schema::parse(Format::Protobuf, text, &[], checks);
    let descriptor = schema.formatted("serialized");
    if parse(&schema.canonical(), Checks::New).is_ok() {
        let descriptor = descriptor.expect("a descriptor").expect("a known form");
        let sent = parse(&descriptor, Checks::None).expect("a valid descriptor");
        assert_eq!(sent.differences(&schema, Policy::Strict), Ok(Vec::new()));
        payloads(&schema, &[8, 1, 18, 0, 34, 2, 8, 1]);
        payloads(&schema, b"{}");
    }
}

/// Does the same with a `FileDescriptorProto`.
pub fn protobuf_descriptors(data: &[u8]) {
    protobuf_texts(BASE64_STANDARD.encode(data).as_bytes());
}

/// Decodes, validates and encodes with the schema that the first byte selects.
pub fn protobuf_payloads(mut data: &[u8]) {
    let schema = &PARSED[usize::from(take(&mut data)) % SCHEMAS.len()];
    payloads(schema, data);
}

pub(crate) fn samples(name: &str) -> Vec<Vec<u8>> {
    let mut samples = Vec::new();
    for (choice, ((text, value), schema)) in (0..).zip(SCHEMAS.iter().zip(PARSED.iter())) {
        match name {
            "protobuf_texts" => samples.push(text.as_bytes().to_vec()),
            "protobuf_descriptors" => {
                let descriptor = schema.formatted("serialized").ok().flatten().unwrap_or_default();
                samples.push(BASE64_STANDARD.decode(descriptor).expect("base64"));
            }
            _ => {
                let forms =
                    [schema.encode(&[], value).expect("a value"), value.as_bytes().to_vec()];
                samples.extend(forms.map(|bytes| [vec![choice], bytes].concat()));
            }
        }
    }
    samples
}
