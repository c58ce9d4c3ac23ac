//! The text and the format of a schema file. The content decides, because `.json` is usual for Avro too.

use std::{io::ErrorKind, path::Path};

use chronik_admin::{
    failure::{Failure, FailureKind, Result},
    files,
};
use chronik_env::Env;
use chronik_registry::api::Reference;
use chronik_schema::{
    Format,
    json::{self, Comments, Json},
};

use super::invalid;

/// The limit of a request, in UTF-16.
const FILE_BYTES_MAX: u64 = 8 << 20;

/// Keywords that only one of the formats has at the top of a schema.
const OF_AVRO: &[&str] = &["fields", "symbols", "namespace", "logicalType", "values"];
const OF_JSON_SCHEMA: &[&str] =
    &["$schema", "$id", "$ref", "properties", "required", "oneOf", "anyOf", "allOf", "enum"];
const AVRO_TYPES: &[&str] =
    &["record", "enum", "fixed", "map", "int", "long", "float", "double", "bytes"];
const JSON_TYPES: &[&str] = &["object", "integer", "number"];

pub(super) struct Content {
    pub format: Format,
    pub text: String,
    /// Those of a saved response of a registry.
    pub references: Vec<Reference>,
}

/// The text with the line breaks of Unix.
pub(super) fn read_text(env: &Env, path: &Path) -> Result<String> {
    let text = files::read_text(env, path, FILE_BYTES_MAX).map_err(|error| match error.kind() {
        ErrorKind::NotFound => Failure { kind: FailureKind::NotFound, ..invalid(path, error) },
        _ => invalid(path, error),
    })?;
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

pub(super) fn read(env: &Env, path: &Path, chosen: Option<Format>) -> Result<Content> {
    let extension = path.extension().unwrap_or_default().to_string_lossy().to_lowercase();
    interpret(read_text(env, path)?, &extension, chosen).map_err(|cause| invalid(path, cause))
}

fn interpret(text: String, extension: &str, chosen: Option<Format>) -> Result<Content, String> {
    if text.trim().is_empty() {
        return Err("the file is empty".to_owned());
    }

    let tree = json::parse(&text, Comments::Accepted);
    if let Some(content) = tree.as_ref().ok().and_then(|tree| of_response(tree, chosen)) {
        return Ok(content);
    }

    let mut words = text.split(|c: char| !c.is_alphanumeric());
    let format = match (chosen, &tree) {
        (Some(format), _) => format,
        (None, Ok(tree)) => of_json(tree, extension).ok_or(
            "the content does not show whether it is Avro or JSON Schema; add `--type avro` or \
             `--type json`",
        )?,
        (None, Err(_)) if extension == "avdl" => {
            return Err(
                "Avro IDL is not supported; `avro-tools idl2schemata` converts it".to_owned()
            );
        }
        (None, Err(error)) if text.trim_start().starts_with(['{', '[']) => {
            return Err(error.to_string());
        }
        (None, Err(_)) if extension == "proto" => Format::Protobuf,
        (None, Err(_)) if words.any(|word| ["syntax", "message"].contains(&word)) => {
            Format::Protobuf
        }
        (None, Err(error)) => return Err(format!("neither Protobuf nor JSON: {error}")),
    };
    Ok(Content { format, text, references: Vec::new() })
}

/// The schema in a body of the REST API, or in the output of `schema show --json`.
fn of_response(tree: &Json, chosen: Option<Format>) -> Option<Content> {
    if tree.get("type").is_some() {
        return None;
    }

    let text = tree.get("schema")?.as_str()?;
    let name = ["schemaType", "format"].into_iter().find_map(|key| tree.get(key)?.as_str());
    let references = match tree.get("references").filter(|list| !list.is_null()) {
        Some(list) => serde_json::from_str(&list.to_string()).ok()?,
        None => Vec::new(),
    };
    let format = chosen.or(name.and_then(Format::from_name)).unwrap_or_default();
    Some(Content { format, text: text.to_owned(), references })
}

fn of_json(tree: &Json, extension: &str) -> Option<Format> {
    let kind = tree.get("type").and_then(Json::as_str).unwrap_or_default();
    let has = |keys: &[&str]| keys.iter().any(|key| tree.get(key).is_some());
    match tree.as_object() {
        None if tree.as_bool().is_some() => Some(Format::Json),
        None => Some(Format::Avro),
        _ if AVRO_TYPES.contains(&kind) => Some(Format::Avro),
        _ if JSON_TYPES.contains(&kind) && !has(OF_AVRO) => Some(Format::Json),
        _ if has(OF_AVRO) || extension == "avsc" && !has(OF_JSON_SCHEMA) => Some(Format::Avro),
        // Any object is a JSON Schema, also a record that is named by mistake.
        _ => has(OF_JSON_SCHEMA).then_some(Format::Json),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_content_has_precedence_over_the_extension() {
        for (text, extension, expected) in [
            (r#"{"type":"record","name":"A","fields":[]}"#, "json", "AVRO"),
            (r#"/* c */ {"type":"recrod","fields":[]}"#, "proto", "AVRO"),
            (r#""string""#, "", "AVRO"),
            (r#"{"type":"string"}"#, "avsc", "AVRO"),
            (r#"{"type":"object"}"#, "avsc", "JSON"),
            (r#"{"$schema":"a","type":"string"}"#, "", "JSON"),
            ("// c\nmessage A {}", "avsc", "PROTOBUF"),
            (r#"{"id":1,"schemaType":"PROTOBUF","schema":"message A {}"}"#, "json", "PROTOBUF"),
            (r#"{"type":"string"}"#, "json", "--type avro"),
            (r#"{"id":1,"amount":950}"#, "json", "--type avro"),
            ("{\n\"message\": ,", "proto", "line 2"),
            ("type: object", "yaml", "neither"),
            ("protocol A {}", "avdl", "IDL"),
            (" \n", "avsc", "empty"),
        ] {
            let found = interpret(text.to_owned(), extension, None);
            let found =
                found.map_or_else(|cause| cause, |content| format!("is {}", content.format));
            let is_format = Format::from_name(expected).is_some();
            assert!(
                found.contains(expected) && found.starts_with("is ") == is_format,
                "{text}: {found}"
            );
        }
    }
}
