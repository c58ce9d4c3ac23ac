//! The texts and verdicts of Confluent's registry, which `vectors.json` records.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::{Checks, Format, Policy, Schema};

fn check(format: Format) {
    let all: Value = serde_json::from_str(include_str!("vectors.json")).unwrap();
    let vectors = &all[format.name()];
    let parse = |text: &str| {
        Schema::parse(format, text, &[], Checks::New)
            .unwrap_or_else(|error| panic!("{text}: {error}"))
    };
    let mut schemas = Vec::new();
    let mut failures = Vec::new();
    for vector in vectors["schemas"].as_array().unwrap() {
        let [sent, canonical, normalized] =
            ["sent", "canonical", "normalized"].map(|key| vector[key].as_str().unwrap());
        let schema = parse(sent);
        for (form, found, expected) in [
            ("canonical", schema.canonical(), canonical),
            ("normalized", schema.normalized(), normalized),
            ("canonical twice", parse(canonical).canonical(), canonical),
            ("normalized twice", parse(normalized).normalized(), normalized),
        ] {
            if found != expected {
                failures.push(format!("{sent}, {form}: {found:?}, expected {expected:?}"));
            }
        }
        if !schema.is_equivalent(&parse(canonical)) {
            failures.push(format!("{sent} is not equivalent to its canonical text"));
        }
        schemas.push((sent, schema));
    }
    assert!(schemas.len() >= 32);
    for (row, (old_text, old)) in schemas.iter().enumerate() {
        for (column, (new_text, new)) in schemas.iter().enumerate() {
            let differences = new.differences(old, Policy::Strict).unwrap();
            let found: BTreeSet<_> = differences.iter().map(|one| one.error_type).collect();
            let expected: BTreeSet<_> = match &vectors["backward"][row][column] {
                Value::Bool(true) => BTreeSet::new(),
                Value::Array(types) if types.is_empty() => {
                    BTreeSet::from(["AMBIGUOUS_FIELD_ALIAS"])
                }
                types => {
                    types.as_array().unwrap().iter().map(|one| one.as_str().unwrap()).collect()
                }
            };
            if found != expected {
                failures
                    .push(format!("{new_text} after {old_text}: {found:?}, expected {expected:?}"));
            }
        }
    }
    let first = &failures[..failures.len().min(30)];
    assert!(failures.is_empty(), "{} failures:\n{}", failures.len(), first.join("\n"));
}

#[test]
fn avro() {
    check(Format::Avro);
}

#[test]
fn protobuf() {
    check(Format::Protobuf);
}

#[test]
fn json_schema() {
    check(Format::Json);
}
