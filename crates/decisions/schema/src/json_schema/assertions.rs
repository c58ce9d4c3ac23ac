//! The keywords that restrict one value without subschemas. The library `jsonschema` checks them.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use jsonschema::error::ValidationErrorKind;
use jsonschema::{Draft, ValidationOptions, Validator};
use serde_json::{Map, Number, Value};

use super::graph::Node;
use super::pattern::Pattern;
use crate::Error;
use crate::error::excerpt;
use crate::json::{self, Json};
use crate::limits::Budget;

/// Steps for building one validator.
const BUILD_STEPS: usize = 100;

/// The assertions of one subschema, except `type` and `pattern`.
pub(super) struct Assertions {
    validator: Validator,
    steps: usize,
    needs_unique_items: bool,
}

/// Builds each distinct pattern and set of assertions of a schema once.
pub(super) struct Compiler {
    assertions: HashMap<String, Arc<Assertions>>,
    patterns: HashMap<String, Result<Arc<Pattern>, Error>>,
    /// Separate from that of the parser: a stored schema with too many patterns is still compared and decoded.
    budget: Budget,
}

pub(super) fn options() -> ValidationOptions<'static> {
    jsonschema::options().with_draft(Draft::Draft202012).offline()
}

impl Compiler {
    pub(super) fn new() -> Self {
        Self { assertions: HashMap::new(), patterns: HashMap::new(), budget: Budget::new() }
    }

    pub(super) fn assertions(&mut self, node: &Node) -> Result<Option<Arc<Assertions>>, Error> {
        let keywords: Map<_, _> =
            node.values.iter().filter_map(|(name, value)| assertion(node, name, value)).collect();
        if keywords.is_empty() {
            return Ok(None);
        }

        // The library finds a string in an `enum` by its hash.
        let is_hashed = |name: &str, value: &Value| {
            name == "enum" && value.as_array().is_some_and(|all| all.iter().all(Value::is_string))
        };
        let compared = keywords.iter().filter(|(name, value)| !is_hashed(name, value));
        let steps = compared.map(|(_, value)| size(value)).sum::<usize>() / 8;
        let needs_unique_items = keywords.get("uniqueItems") == Some(&Value::Bool(true));

        let schema = Value::Object(keywords);
        let text = schema.to_string();
        if let Some(known) = self.assertions.get(&text) {
            return Ok(Some(Arc::clone(known)));
        }

        self.budget.spend(BUILD_STEPS)?;
        let validator = options()
            .build(&schema)
            .map_err(|error| Error::invalid(excerpt(&error.to_string())))?;
        let built = Arc::new(Assertions { validator, steps, needs_unique_items });
        self.assertions.insert(text, Arc::clone(&built));
        Ok(Some(built))
    }

    pub(super) fn pattern(&mut self, text: &str) -> Result<Arc<Pattern>, Error> {
        let budget = &mut self.budget;
        let known = self.patterns.entry(text.to_owned());
        known.or_insert_with(|| Pattern::compile(text, budget).map(Arc::new)).clone()
    }
}

/// A keyword in the form of draft 2020-12, if it is an assertion.
fn assertion(node: &Node, name: &str, value: &Json) -> Option<(String, Value)> {
    let distinct = |names: &Json| {
        let names = names.as_array().unwrap_or_default().iter().filter_map(Json::as_str);
        Value::from_iter(names.collect::<BTreeSet<_>>())
    };
    let is_set = |flag| node.value(flag).and_then(Json::as_bool) == Some(true);
    let (name, value) = match name {
        "minimum" if is_set("exclusiveMinimum") => ("exclusiveMinimum", to_value(value)),
        "maximum" if is_set("exclusiveMaximum") => ("exclusiveMaximum", to_value(value)),
        "exclusiveMinimum" | "exclusiveMaximum" if value.as_bool().is_some() => return None,
        "required" => (name, distinct(value)),
        "dependentRequired" => {
            let members = value.as_object()?.iter();
            (name, members.map(|(key, names)| (key.clone(), distinct(names))).collect())
        }
        "minLength" | "maxLength" | "minItems" | "maxItems" | "minProperties" | "maxProperties" => {
            (name, Value::from(node.number(name)? as u64))
        }
        "enum" | "const" | "minimum" | "maximum" | "exclusiveMinimum" | "exclusiveMaximum"
        | "multipleOf" | "uniqueItems" => (name, to_value(value)),
        _ => return None,
    };
    Some((name.to_owned(), value))
}

impl Assertions {
    pub(super) fn accept(&self, value: &Value, budget: &mut Budget) -> Result<bool, Error> {
        let is_read = value.is_string() || (self.needs_unique_items && value.is_array());
        budget.spend(self.steps + if is_read { size(value) } else { 0 })?;
        Ok(self.validator.is_valid(value))
    }

    /// The reason why the value is not accepted.
    pub(super) fn explain(&self, value: &Value) -> Error {
        let Err(error) = self.validator.validate(value) else {
            return Error::invalid("the value is not allowed");
        };
        if let ValidationErrorKind::Required { property: Value::String(name) } = error.kind() {
            return Error::invalid("the required property is missing").in_field(name);
        }
        let text = error.masked_with(describe(value)).to_string();
        Error::invalid(text.chars().take(400).collect::<String>())
    }
}

/// The value for the library. A number beyond the range of `f64` becomes the nearest one in it.
pub(super) fn to_value(json: &Json) -> Value {
    match &json.value {
        json::Value::Null => Value::Null,
        json::Value::Bool(value) => Value::Bool(*value),
        json::Value::Number(text) => text.parse::<Number>().map_or_else(
            |_| Value::from(if text.starts_with('-') { f64::MIN } else { f64::MAX }),
            Value::Number,
        ),
        json::Value::String(text) => Value::String(text.clone()),
        json::Value::Array(items) => items.iter().map(to_value).collect(),
        json::Value::Object(members) => {
            members.iter().map(|(key, member)| (key.clone(), to_value(member))).collect()
        }
    }
}

/// The steps for reading a whole value.
fn size(value: &Value) -> usize {
    1 + match value {
        Value::String(text) => text.len() / 256,
        Value::Array(items) => items.iter().map(size).sum(),
        Value::Object(members) => {
            members.iter().map(|(key, member)| key.len() / 256 + size(member)).sum()
        }
        _ => 0,
    }
}

/// The value for a message.
pub(super) fn describe(value: &Value) -> String {
    match value {
        Value::Array(_) => "the array".to_owned(),
        Value::Object(_) => "the object".to_owned(),
        _ => excerpt(&value.to_string()),
    }
}
