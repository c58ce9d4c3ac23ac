//! For random schemas and values, decoding and encoding again gives the same bytes, and so the same value and type.
//! Names and values come from small sets, so that different types often look alike.

use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

use crate::framing::{Payload, write_zigzag};
use crate::{Checks, Format, Schema};

const TEXTS: [&str; 9] = ["a", "b", "int", "map", "T1", "base64", "NaN", "1970-01-02", "AQ=="];

fn check(format: Format, generate: fn(&mut StdRng) -> (String, Vec<Vec<u8>>)) {
    for seed in 0..1_000 {
        let (text, values) = generate(&mut StdRng::seed_from_u64(seed));
        let schema = Schema::parse(format, &text, &[], Checks::New).unwrap();
        for bytes in values {
            let json = schema.decode(&Payload { message: Vec::new(), bytes: &bytes }).unwrap();
            assert_eq!(schema.encode(&[], &json), Ok(bytes), "seed {seed}: {json} of {text}");
        }
    }
}

fn pick<T: Copy>(rng: &mut StdRng, all: &[T]) -> T {
    *all.choose(rng).unwrap()
}

/// Up to `most` of the texts, in a random order.
fn distinct(rng: &mut StdRng, all: &[&'static str], most: usize) -> Vec<&'static str> {
    let mut all = all.to_vec();
    all.shuffle(rng);
    all.truncate(rng.random_range(0..=most));
    all
}

fn avro_type(rng: &mut StdRng, names: &mut usize, depth: usize, is_branch: bool) -> Value {
    *names += 1;
    let name = format!("T{names}");
    let logical = |of, name| json!({"type": of, "logicalType": name, "precision": 4, "scale": 1});
    match rng.random_range(0..if depth == 0 { 5 } else { 11 }) {
        0 | 1 => {
            let all = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"];
            json!({"type": pick(rng, &all)})
        }
        2 => {
            let all = [("int", "date"), ("long", "timestamp-millis"), ("bytes", "decimal")];
            let (of, name) = pick(rng, &all);
            logical(of, name)
        }
        3 => json!({"type": "fixed", "name": name, "size": 1}),
        4 => json!({"type": "enum", "name": name, "symbols": ["a", "NaN"]}),
        5 => json!({"type": "array", "items": avro_type(rng, names, depth - 1, false)}),
        6 => json!({"type": "map", "values": avro_type(rng, names, depth - 1, false)}),
        7.. if !is_branch && rng.random_bool(0.7) => {
            let mut branches: Vec<Value> = Vec::new();
            for _ in 0..rng.random_range(1..6) {
                let new = avro_type(rng, names, depth, true);
                if new["name"].is_string() || branches.iter().all(|old| old["type"] != new["type"])
                {
                    branches.push(new);
                }
            }
            branches.into()
        }
        _ => {
            let fields = distinct(rng, &TEXTS[..6], 2).into_iter().map(|name| match rng.random() {
                true => json!({"name": name, "type": {"type": "int"}, "default": 0}),
                false => json!({"name": name, "type": avro_type(rng, names, depth - 1, false)}),
            });
            json!({"type": "record", "name": name, "fields": fields.collect::<Vec<_>>()})
        }
    }
}

fn avro_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    write_zigzag(out, bytes.len() as i64);
    out.extend(bytes);
}

fn avro_value(rng: &mut StdRng, of: &Value, out: &mut Vec<u8>) {
    if let Some(branches) = of.as_array() {
        let index = rng.random_range(0..branches.len());
        write_zigzag(out, index as i64);
        return avro_value(rng, &branches[index], out);
    }
    let number = pick(rng, &[0.1, 1.0, f64::NAN, f64::INFINITY]);
    match of["type"].as_str().unwrap() {
        "null" => {}
        "boolean" | "fixed" => out.push(1),
        "int" => write_zigzag(out, pick(rng, &[1, -1, i32::MAX.into()])),
        "long" => write_zigzag(out, pick(rng, &[1, i32::MAX.into(), i64::MAX])),
        "float" => out.extend((number as f32).to_le_bytes()),
        "double" => out.extend(number.to_le_bytes()),
        "bytes" => avro_bytes(out, &[1]),
        "string" => avro_bytes(out, pick(rng, &TEXTS).as_bytes()),
        "enum" => write_zigzag(out, rng.random_range(0..2)),
        "record" => {
            of["fields"]
                .as_array()
                .unwrap()
                .iter()
                .for_each(|it| avro_value(rng, &it["type"], out));
        }
        kind => {
            let keys = distinct(rng, &TEXTS, 2);
            write_zigzag(out, keys.len() as i64);
            for key in &keys {
                if kind == "map" {
                    avro_bytes(out, key.as_bytes());
                }
                avro_value(rng, &of[if kind == "map" { "values" } else { "items" }], out);
            }
            out.extend((!keys.is_empty()).then_some(0));
        }
    }
}

#[test]
fn avro_keeps_values_and_types() {
    check(Format::Avro, |rng| {
        let field = json!({"name": "f", "type": avro_type(rng, &mut 0, 3, false)});
        let root = json!({"type": "record", "name": "Root", "fields": [field]});
        let mut values = vec![Vec::new(); 20];
        values.iter_mut().for_each(|out| avro_value(rng, &root, out));
        (root.to_string(), values)
    });
}

/// The label and the type of each field, from number 1 on.
type Fields = Vec<(&'static str, &'static str)>;

fn delimited(bytes: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    prost::encoding::encode_varint(bytes.len() as u64, &mut out);
    [out, bytes.to_vec()].concat()
}

/// The wire type and the bytes of a value that is not zero.
fn protobuf_value(rng: &mut StdRng, fields: &Fields, of: &str, depth: usize) -> (u8, Vec<u8>) {
    let number = pick(rng, &[0.1, 1e30, f64::NAN, f64::NEG_INFINITY]);
    let mut varint = Vec::new();
    let largest = if matches!(of, "uint32" | "sint32") { u32::MAX.into() } else { u64::MAX };
    prost::encoding::encode_varint(pick(rng, &[1, 2, largest]), &mut varint);
    let text = delimited(pick(rng, &TEXTS).as_bytes());
    match of {
        "bool" => (0, vec![1]),
        "float" | "sfixed32" => (5, (number as f32).to_le_bytes().into()),
        "double" | "fixed64" => (1, number.to_le_bytes().into()),
        "string" | "bytes" => (2, text),
        "M" => (2, delimited(&protobuf_message(rng, fields, depth + 1))),
        "google.protobuf.Value" => (2, delimited(&[vec![3 << 3 | 2], text].concat())),
        "google.protobuf.Int64Value" | "google.protobuf.Timestamp" => {
            (2, delimited(&[vec![1 << 3], varint].concat()))
        }
        _ => (0, varint),
    }
}

fn protobuf_message(rng: &mut StdRng, fields: &Fields, depth: usize) -> Vec<u8> {
    let mut out = Vec::new();
    let mut has_member = false;
    for (number, &(label, of)) in (1_u8..).zip(fields).filter(|_| depth < 3) {
        if rng.random_bool(0.3) || label == "oneof" && std::mem::replace(&mut has_member, true) {
            continue;
        }
        let (wire, bytes) = protobuf_value(rng, fields, of, depth);
        let (wire, bytes) = match label {
            "repeated" if wire != 2 => (2, delimited(&bytes.repeat(2))),
            "map" => (2, delimited(&[vec![1 << 3, 0, 2 << 3 | wire], bytes].concat())),
            _ => (wire, bytes),
        };
        out.extend([vec![number << 3 | wire], bytes].concat());
    }
    out
}

#[test]
fn protobuf_keeps_values_and_types() {
    const TYPES: &str = "bool int32 int64 uint32 uint64 sint32 sint64 sfixed32 fixed64 float double string bytes E M \
                 google.protobuf.Value google.protobuf.Int64Value google.protobuf.Timestamp";
    check(Format::Protobuf, |rng| {
        let labels = ["", "optional", "repeated", "map", "oneof"];
        let types = Vec::from_iter(TYPES.split(' '));
        let fields: Fields = (0..6).map(|_| (pick(rng, &labels), pick(rng, &types))).collect();
        let mut plain = String::new();
        let mut members = String::new();
        for (number, (label, of)) in (1..).zip(&fields) {
            match *label {
                "oneof" => members += &format!("{of} f{number} = {number};"),
                "map" => plain += &format!("map<int32, {of}> f{number} = {number};"),
                _ => plain += &format!("{label} {of} f{number} = {number};"),
            }
        }
        let text = format!(
            "syntax = 'proto3'; message M {{ {plain} oneof o {{ {members} }} }} enum E {{ Z = 0; A = 1; }}"
        );
        (text, (0..10).map(|_| protobuf_message(rng, &fields, 0)).collect())
    });
}

/// A schema, and a value of it.
fn json_pair(rng: &mut StdRng, depth: usize) -> (Value, String) {
    match rng.random_range(0..if depth == 0 { 2 } else { 5 }) {
        0 => (
            json!({"type": "number"}),
            pick(rng, &["1", "1.0", "-0", "1e400", "12345678901234567890.10"]).into(),
        ),
        1 => (json!({"type": "string"}), json!(pick(rng, &TEXTS)).to_string()),
        2 => {
            let (items, value) = json_pair(rng, depth - 1);
            (json!({"items": items}), format!("[{value}]"))
        }
        3 => {
            let [(one, value), (other, _)] = [(); 2].map(|()| json_pair(rng, depth - 1));
            (json!({"anyOf": [other, one]}), value)
        }
        _ => {
            let [(z, first), (a, second)] = [(); 2].map(|()| json_pair(rng, depth - 1));
            (json!({"properties": {"z": z, "a": a}}), format!(r#"{{"z":{first},"a":{second}}}"#))
        }
    }
}

#[test]
fn json_keeps_values_and_types() {
    check(Format::Json, |rng| {
        let (schema, value) = json_pair(rng, 3);
        (schema.to_string(), vec![value.into_bytes()])
    });
}
