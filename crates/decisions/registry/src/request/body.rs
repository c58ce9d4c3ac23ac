//! The bodies of requests.

use serde::Deserialize;
use serde_json::{Map, Value};

use crate::api::{Config, ConfigUpdate, Level, Mode, Policy, SchemaBody};
use crate::{Error, code};

/// The most characters of a JSON error in a message.
const CAUSE_CHARS_MAX: usize = 300;

type Object = Map<String, Value>;

pub(super) fn schema(bytes: &[u8]) -> Result<Box<SchemaBody>, Error> {
    const EXAMPLE: &str = r#"{"schemaType":"AVRO","schema":"\"string\""}"#;
    let mut fields = object(bytes, EXAMPLE)?;
    fields.retain(|_, value| !value.is_null());

    let is_set =
        |value: &Value| value == true || value.as_array().is_some_and(|list| !list.is_empty());
    for name in ["schemaTagsToAdd", "schemaTagsToRemove", "propagateSchemaTags"] {
        if fields.get(name).is_some_and(is_set) {
            let message = format!("This registry does not support changing tags. Remove {name}.");
            return Err(Error::new(code::NOT_PERMITTED, message));
        }
    }
    if fields.get("schema").is_some_and(|schema| !schema.is_string()) {
        let cause = format!("the field schema must be a string with its text, as in {EXAMPLE}");
        return Err(Error::invalid_schema(cause));
    }
    if !["schema", "metadata", "ruleSet", "version"].iter().any(|name| fields.contains_key(*name)) {
        let cause = format!("the body has no field schema, as in {EXAMPLE}");
        return Err(Error::invalid_schema(cause));
    }

    let used = ["version", "id", "schemaType", "references", "metadata", "ruleSet", "schema"];
    fields.retain(|name, _| used.contains(&name.as_str()));
    unquote(&mut fields, &["id", "version"]);
    let references = fields.get_mut("references").and_then(Value::as_array_mut);
    for reference in references.into_iter().flatten().filter_map(Value::as_object_mut) {
        unquote(reference, &["version"]);
    }

    let mut body: SchemaBody = convert(fields)?;
    body.id = body.id.filter(|id| *id >= 0);
    body.version = body.version.filter(|version| *version != 0);
    if body.version.is_some_and(|version| version < -1) {
        let message = "Invalid version in the body. Use a positive number, or -1 for the next one.";
        return Err(Error::new(code::INVALID_VERSION, message));
    }
    if let Some(rules) = &mut body.rule_set {
        rules.complete()?;
    }
    Ok(Box::new(body))
}

pub(super) fn config(bytes: &[u8]) -> Result<Box<ConfigUpdate>, Error> {
    const EXAMPLE: &str = r#"{"compatibility":"BACKWARD"}"#;
    let mut fields = object(bytes, EXAMPLE)?;
    let is_null = |name: &&str| fields.get(*name).is_some_and(Value::is_null);
    let cleared: Vec<_> = ConfigUpdate::FIELDS.into_iter().filter(is_null).collect();
    fields.retain(|_, value| !value.is_null());

    // Some clients send both names, and users send back what `GET` returned.
    let stored_name = take_name::<Level>(&mut fields, "compatibilityLevel");
    let level = take_name(&mut fields, "compatibility").or(stored_name).transpose()?;
    let policy = take_name::<Policy>(&mut fields, "compatibilityPolicy").transpose()?;
    unquote(&mut fields, &["normalize", "validateFields", "validateNewSchemas", "validateRules"]);
    let mut config =
        Config { compatibility_level: level, compatibility_policy: policy, ..convert(fields)? };
    if config == Config::default() && cleared.is_empty() {
        let message = format!("The body has no known setting. An example is {EXAMPLE}.");
        return Err(Error::new(code::INVALID_LEVEL, message));
    }

    let mut rule_sets = config.default_rule_set.iter_mut().chain(&mut config.override_rule_set);
    rule_sets.try_for_each(|rules| rules.complete())?;
    Ok(Box::new(ConfigUpdate { set: config, cleared }))
}

pub(super) fn mode(bytes: &[u8]) -> Result<Option<Mode>, Error> {
    let mut fields = object(bytes, r#"{"mode":"READONLY"}"#)?;
    if fields.get("mode").is_some_and(Value::is_null) {
        return Ok(None);
    }
    match take_name(&mut fields, "mode") {
        Some(Ok(Mode::Forward) | Err(_)) | None => {
            Err(Error::new(code::INVALID_MODE, "Invalid mode. Use READWRITE, READONLY or IMPORT."))
        }
        Some(mode) => mode.map(Some),
    }
}

fn object(bytes: &[u8], example: &str) -> Result<Object, Error> {
    let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes);
    serde_json::from_slice(bytes).map_err(|error| {
        let message =
            format!("The body must be a JSON object such as {example}: {}.", cause(&error));
        Error::new(code::BAD_REQUEST, message)
    })
}

fn convert<T: for<'de> Deserialize<'de>>(fields: Object) -> Result<T, Error> {
    serde_json::from_value(Value::Object(fields)).map_err(|error| {
        Error::new(code::BAD_REQUEST, format!("A field of the body is invalid: {}.", cause(&error)))
    })
}

/// The error can quote a whole string of the body.
fn cause(error: &serde_json::Error) -> String {
    error.to_string().chars().take(CAUSE_CHARS_MAX).collect()
}

/// Removes a field, and parses its value as the name of a `T`. An empty string counts as absent.
fn take_name<T: std::str::FromStr>(fields: &mut Object, name: &str) -> Option<Result<T, T::Err>> {
    fields.remove(name).filter(|value| value != "").map(|value| match value {
        Value::String(text) => text.parse(),
        other => other.to_string().parse(),
    })
}

/// Scripts put numbers and booleans in quotes, which Confluent accepts.
fn unquote(fields: &mut Object, names: &[&str]) {
    for name in names {
        if let Some(field) = fields.get_mut(*name)
            && let Some(Ok(value)) = field.as_str().map(str::parse)
        {
            *field = value;
        }
    }
}
