//! Declarations of the API's types for the pages, from its description. The test fails if `web/api.d.ts` is outdated.

use std::{fmt::Write as _, path::Path};

use chronik_env::{Env, env_var};
use serde_json::Value;

use super::tests::description;

const HEADER: &str = "\
// Types of the API, `/api/v1`. Generated from its OpenAPI description by `UPDATE=1 cargo test-crate chronik-console`; do not edit.
// A value that the cluster did not report is null, never 0. Times are milliseconds since the Unix epoch.

/** OpenAPI has no generic types, so it repeats this one for each kind of row. */
export type Page<Row> = Omit<Page_TopicRow, \"rows\"> & { rows: Array<Row> };
";

fn declarations(document: &Value) -> String {
    let mut text = HEADER.to_owned();
    for (name, schema) in document["components"]["schemas"].as_object().unwrap() {
        writeln!(text, "\n{}export type {name} = {};", comment(schema, ""), type_of(schema, ""))
            .unwrap();
    }
    text
}

fn comment(schema: &Value, indent: &str) -> String {
    let Some(text) = schema["description"].as_str() else { return String::new() };
    format!("{indent}/** {} */\n", text.replace('\n', " ").replace("*/", "* /"))
}

fn type_of(schema: &Value, indent: &str) -> String {
    let each = |parts: &Value| -> Vec<String> {
        parts.as_array().unwrap().iter().map(|part| type_of(part, indent)).collect()
    };

    if let Some(target) = schema["$ref"].as_str() {
        target.rsplit('/').next().unwrap().to_owned()
    } else if let Some(values) = schema["enum"].as_array() {
        Vec::from_iter(values.iter().map(Value::to_string)).join(" | ")
    } else if let Some(parts) = schema.get("oneOf") {
        each(parts).join(" | ")
    } else if let Some(parts) = schema.get("allOf") {
        each(parts).join(" & ")
    } else if let Some(kinds) = schema["type"].as_array() {
        Vec::from_iter(kinds.iter().map(|kind| of_kind(schema, kind, indent))).join(" | ")
    } else {
        of_kind(schema, &schema["type"], indent)
    }
}

fn of_kind(schema: &Value, kind: &Value, indent: &str) -> String {
    match kind.as_str() {
        None => "unknown".to_owned(),
        Some("integer") => "number".to_owned(),
        Some("array") => match schema["prefixItems"].as_array() {
            Some(items) => {
                let items = Vec::from_iter(items.iter().map(|item| type_of(item, indent)));
                format!("[{}]", items.join(", "))
            }
            None => format!("Array<{}>", type_of(&schema["items"], indent)),
        },
        Some("object") if schema["additionalProperties"].is_object() => {
            format!("Record<string, {}>", type_of(&schema["additionalProperties"], indent))
        }
        Some("object") => of_object(schema, indent),
        Some(same_name) => same_name.to_owned(),
    }
}

fn of_object(schema: &Value, indent: &str) -> String {
    let inner = format!("{indent}  ");
    let required = schema["required"].as_array().map_or(&[][..], Vec::as_slice);

    let mut text = "{\n".to_owned();
    for (name, property) in schema["properties"].as_object().into_iter().flatten() {
        let kind = type_of(property, &inner);
        // The description requires no field that can be null, but responses always have it.
        let is_nullable = kind.starts_with("null | ") || kind.ends_with(" | null");
        let is_present = is_nullable || required.iter().any(|field| field == name);
        let mark = if is_present { "" } else { "?" };
        writeln!(text, "{}{inner}{name}{mark}: {kind};", comment(property, &inner)).unwrap();
    }
    text + indent + "}"
}

#[tokio::test]
async fn the_declarations_of_the_pages_are_current() {
    let expected = declarations(&description().await);
    if env_var("UPDATE").is_some() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/web/api.d.ts");
        Env::real().disk.write_atomically(Path::new(path), expected.as_bytes()).unwrap();
        return;
    }

    let current = include_str!("../../../web/api.d.ts");
    assert!(current == expected, "run `UPDATE=1 cargo test-crate chronik-console`");
}
