//! Tests of JSON Schema. Schemas and values are written with `'` for `"`.

mod differences;
mod parsing;
mod payloads;

use crate::{Checks, Error, Format, Reference, Schema};

fn parse_with(text: &str, references: &[(&str, &str)], checks: Checks) -> Result<Schema, Error> {
    let texts: Vec<_> = references.iter().map(|(_, text)| text.replace('\'', "\"")).collect();
    let references = references.iter().zip(&texts);
    let references: Vec<_> = references.map(|((name, _), text)| Reference { name, text }).collect();
    Schema::parse(Format::Json, &text.replace('\'', "\""), &references, checks)
}

/// `MODERN` stands for the `$schema` of draft 2020-12.
fn parse(text: &str) -> Schema {
    let text = text.replace("MODERN", "'$schema':'https://json-schema.org/draft/2020-12/schema'");
    parse_with(&text, &[], Checks::New).unwrap_or_else(|error| panic!("{text}: {error}"))
}

/// The error of a value, or "ok".
fn check(schema: &Schema, value: &str) -> String {
    let result = schema.encode(&[], &value.replace('\'', "\""));
    result.map_or_else(|error| error.to_string(), |_| "ok".to_owned())
}

/// The lines of a table with the columns separated by ` | `.
fn rows(table: &str) -> impl Iterator<Item = Vec<&str>> {
    let lines = table.lines().map(str::trim).filter(|line| !line.is_empty());
    lines.map(|line| line.split(" | ").map(str::trim).collect())
}

/// A schema with the definitions 0 to `count`, each with `NEXT` for a `$ref` to the following one.
fn chain(count: usize, link: &str, last: &str) -> String {
    let definition = |index: usize| {
        let next = format!("{{'$ref':'#/definitions/{}'}}", index + 1);
        format!("'{index}':{},", link.replace("NEXT", &next))
    };
    let definitions: String = (0..count).map(definition).collect();
    format!("{{'$ref':'#/definitions/0','definitions':{{{definitions}'{count}':{last}}}}}")
}
