//! Tests of Avro through the public interface. In their JSON texts, `'` stands for `"`.

mod compatibility;
mod limits;
mod payloads;
mod texts;

use crate::framing::Payload;
use crate::{Checks, Error, Format, Reference, Schema};

fn quoted(text: &str) -> String {
    text.replace('\'', "\"")
}

fn parse_with(text: &str, references: &[&str], checks: Checks) -> Result<Schema, Error> {
    let texts: Vec<_> = references.iter().map(|text| quoted(text)).collect();
    let references: Vec<_> = texts.iter().map(|text| Reference { name: "used", text }).collect();
    Schema::parse(Format::Avro, &quoted(text), &references, checks)
}

#[track_caller]
fn parse(text: &str) -> Schema {
    parse_with(text, &[], Checks::New).unwrap()
}

fn record(name: &str, fields: &str) -> String {
    format!("{{'type':'record','name':'{name}','fields':[{fields}]}}")
}

fn payload(bytes: &[u8]) -> Payload<'_> {
    Payload { message: Vec::new(), bytes }
}
