//! Schemas, and the payloads and framing of records.

use std::sync::LazyLock;

use chronik_schema::framing::{Framed, Payload};
use chronik_schema::json::{self, Comments};
use chronik_schema::{Checks, ErrorKind, Format, Policy, Schema};

use crate::take;

/// Avro schemas, each with a value.
const AVRO: [(&str, &str); 3] = [
    (
        r#"{"type":"record","name":"shop.Order","aliases":["Sale"],"x":{"b":1e10,"a":[]},"fields":[
            {"name":"id","type":"long","doc":"\u00e9","order":"ignore"}, // a comment
            {"name":"state","type":{"type":"enum","name":"S","symbols":["A","B"],"default":"A"}},
            {"name":"tags","type":{"type":"map","values":["boolean","float","double","string"]}},
            {"name":"hash","type":["bytes",{"type":"fixed","name":"F","namespace":"","size":2}]},
            {"name":"parts","type":{"type":"array","items":"Order"},"default":[],"aliases":["p"]}]}"#,
        r#"{"id":-7,"state":"B","tags":{"a":true,"b":0.5,"c":"é"},"hash":{"F":"ab"},
            "parts":[{"id":1,"state":"A","tags":{},"hash":{"base64":"AQID"}}]}"#,
    ),
    (
        r#"{"type":"array","items":[
            {"type":"bytes","logicalType":"decimal","precision":38,"scale":9},
            {"type":"int","logicalType":"date"},
            {"type":"long","logicalType":"timestamp-micros"},
            {"type":"fixed","name":"U","size":16,"logicalType":"uuid"},
            {"type":"fixed","name":"D","size":12,"logicalType":"duration"}]}"#,
        r#"[-12345678901234567890.5e1,"2024-02-29","2026-01-31T23:59:59.5+01:00",
            "123e4567-e89b-12d3-a456-426614174000",{"months":1,"days":2,"milliseconds":3}]"#,
    ),
    (
        r#"{"type":"record","name":"R","fields":[
            {"name":"sum","type":{"type":"bytes","logicalType":"big-decimal"}},
            {"name":"at","type":{"type":"int","logicalType":"time-millis"}},
            {"name":"empty","type":{"type":"array","items":"E"}},
            {"name":"last","default":{},"type":{"type":"record","name":"E","fields":[
                {"name":"nothing","type":"null","default":null}]}}]}"#,
        r#"{"sum":1.50,"at":"23:59:59.999","empty":[{},{"nothing":null}]}"#,
    ),
];

static AVRO_SCHEMAS: LazyLock<[Schema; 3]> = LazyLock::new(|| {
    AVRO.map(|(text, _)| Schema::parse(Format::Avro, text, &[], Checks::New).expect("a schema"))
});

/// Parses JSON. Without comments it must be standard JSON, and the printed tree must parse as itself.
pub fn json_tree(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    let Ok(tree) = json::parse(&text, Comments::Accepted) else { return };
    assert_eq!(json::parse(&tree.to_string(), Comments::Rejected), Ok(tree));
    let is_standard = json::compact(text.trim_start_matches('\u{feff}').as_bytes()).is_some();
    assert_eq!(json::parse(&text, Comments::Rejected).is_ok(), is_standard);
}

/// Reads a schema ID from a prefix or a header. What is read must be read again after it is written.
pub fn framing(mut data: &[u8]) {
    let choice = usize::from(take(&mut data));
    let format = Format::ALL[choice % 3];
    let header = (choice >= 128).then_some(data);
    let Ok(framed) = Framed::read(header, data) else { return };
    let Ok(payload) = framed.payload(format) else { return };
    let written = [&framed.id.to_bytes(format, &payload.message)[..], payload.bytes].concat();
    let again = Framed::read(None, &written).expect("a prefix");
    let message = if payload.message == [0] { Vec::new() } else { payload.message };
    assert_eq!((again.id, again.payload(format)), (framed.id, Ok(Payload { message, ..payload })));
}

/// Parses an Avro schema, compares it, and uses it for a payload.
pub fn avro_schemas(data: &[u8]) {
    let Some(schema) = schema_text(Format::Avro, data) else { return };
    for other in AVRO_SCHEMAS.iter() {
        let _ =
            (schema.differences(other, Policy::Strict), other.differences(&schema, Policy::Strict));
    }
    payloads(&schema, &[2, 2, 2, 0, 0, 0, 0]);
    payloads(&schema, b"{}");
}

/// Decodes, validates and encodes with the Avro schema that the first byte selects.
pub fn avro_payloads(mut data: &[u8]) {
    let schema = &AVRO_SCHEMAS[usize::from(take(&mut data)) % AVRO.len()];
    payloads(schema, data);
}

/// Parses a schema of any format. Its canonical and normalized texts must print as themselves.
pub(crate) fn schema_text(format: Format, data: &[u8]) -> Option<Schema> {
    let parse = |text: &str, checks| Schema::parse(format, text, &[], checks);
    let text = String::from_utf8_lossy(data);
    let new = parse(&text, Checks::New);
    let stored = parse(&text, Checks::None);
    assert!(new.is_err() || stored.is_ok(), "{stored:?}");
    let schema = stored.ok()?;
    let canonical = schema.canonical();
    let normalized = schema.normalized();
    assert_eq!(parse(&canonical, Checks::None).expect("a canonical text").canonical(), canonical);
    assert_eq!(
        parse(&normalized, Checks::None).expect("a normalized text").normalized(),
        normalized
    );
    Some(schema)
}

/// Uses the bytes as a payload and as JSON to encode. The validator must agree with the decoder and the encoder.
pub(crate) fn payloads(schema: &Schema, bytes: &[u8]) {
    let payload = Payload { message: Vec::new(), bytes };
    let decoded = schema.decode(&payload);
    crate::tables::add_row(schema, bytes);
    match (&decoded, schema.validate(&payload)) {
        (Ok(text), valid) => {
            assert_eq!(valid, Ok(()));
            assert!(text.len() > 1 << 16 || json::compact(text.as_bytes()).as_ref() == Some(text));
        }
        (Err(error), valid) => {
            assert!(valid.is_err() || error.kind() == ErrorKind::Limit, "{error}")
        }
    }
    let text = decoded.unwrap_or_else(|_| String::from_utf8_lossy(bytes).into_owned());
    if text.len() <= 1 << 16
        && let Ok(bytes) = schema.encode(&[], &text)
        && let Err(error) = schema.validate(&Payload { message: Vec::new(), bytes: &bytes })
    {
        assert_eq!(error.kind(), ErrorKind::Limit, "{error}");
    }
}

pub(crate) fn samples(name: &str) -> Vec<Vec<u8>> {
    match name {
        "avro_payloads" => (0..)
            .zip(AVRO.iter().zip(AVRO_SCHEMAS.iter()))
            .flat_map(|(choice, ((_, value), schema))| {
                let encoded = schema.encode(&[], value).expect("a value");
                [encoded, value.as_bytes().to_vec()].map(|bytes| [vec![choice], bytes].concat())
            })
            .collect(),
        "framing" => {
            vec![
                b"\x02\0\0\0\0\x07\x04\x02\x80\x01x".to_vec(),
                b"\x80\x010123456789abcdef\0".to_vec(),
            ]
        }
        _ => AVRO.iter().map(|(text, _)| text.as_bytes().to_vec()).collect(),
    }
}
