//! The keywords that restrict one value without subschemas. The library `jsonschema` checks them.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use jsonschema::error::ValidationErrorKind;
use jsonschema::{Draft, PatternOptions, PatternSyntax, ValidationOptions, Validator};
use serde_json::{Map, Number, Value, json};

use super::graph::Node;
use crate::Error;
use crate::error::excerpt;
use crate::json::{self, Json};
use crate::limits::Budget;

/// Backtracking steps of one match.
const BACKTRACKING_MAX: usize = 100_000;
/// The sizes with which a pattern is compiled until it fits, each with the steps for one byte of a match. The library
/// does not report the size, and one short pattern can have megabytes.
const PATTERN_SIZES: [(usize, usize); 3] = [(32 << 10, 1), (1 << 20, 4), (10 << 20, 32)];
/// Bytes of compiled patterns for one step.
const PATTERN_BYTES_PER_STEP: usize = 32;
/// Steps for building one validator.
const BUILD_STEPS: usize = 100;

/// The assertions of one subschema, except `type` and `pattern`.
pub(super) struct Assertions {
    validator: Validator,
    steps: usize,
    needs_unique_items: bool,
}

/// A regular expression.
pub(super) struct Pattern {
    pub text: String,
    validator: Validator,
    steps_per_byte: usize,
    backtracks: bool,
}

/// Builds each distinct pattern and set of assertions of a schema once.
pub(super) struct Compiler {
    assertions: HashMap<String, Arc<Assertions>>,
    patterns: HashMap<String, Result<Arc<Pattern>, Error>>,
    /// Separate from that of the parser: a stored schema with too many patterns is still compared and decoded.
    budget: Budget,
}

fn options() -> ValidationOptions<'static> {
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

impl Pattern {
    /// Prefers the engine that does not backtrack, and ECMA 262 to the extensions that Java's patterns have too.
    fn compile(text: &str, budget: &mut Budget) -> Result<Self, Error> {
        let schema = json!({ "pattern": text });
        for (bytes, steps_per_byte) in PATTERN_SIZES {
            let steps = bytes / PATTERN_BYTES_PER_STEP + text.len();
            let linear = PatternOptions::regex().size_limit(bytes).dfa_size_limit(bytes);
            let backtracking = |syntax| {
                let engine = PatternOptions::fancy_regex().size_limit(bytes).dfa_size_limit(bytes);
                options()
                    .with_pattern_options(engine.backtrack_limit(BACKTRACKING_MAX).syntax(syntax))
            };
            for (options, backtracks) in [
                (options().with_pattern_options(linear), false),
                (backtracking(PatternSyntax::Ecma262), true),
                (backtracking(PatternSyntax::Engine), true),
            ] {
                // With backtracking, the size applies to each part of the pattern.
                let parts = if backtracks { 1 + text.len() / 64 } else { 1 };
                budget.spend(steps.saturating_mul(parts))?;
                if let Ok(validator) = options.build(&schema) {
                    return Ok(Self {
                        text: text.to_owned(),
                        validator,
                        steps_per_byte,
                        backtracks,
                    });
                }
            }
        }
        Err(Error::invalid(format!(
            "the pattern `{}` is not a regular expression, or is too large",
            excerpt(text)
        )))
    }

    pub(super) fn finds(&self, text: &str, budget: &mut Budget) -> Result<bool, Error> {
        let bytes = text.len();
        // A lookahead can read the rest of the text from each position.
        let backtracking = BACKTRACKING_MAX / 200 + bytes.saturating_mul(bytes) / 1_024;
        budget.spend(1 + bytes * self.steps_per_byte)?;
        budget.spend(if self.backtracks { backtracking } else { 0 })?;
        let value = Value::from(text);
        let Err(error) = self.validator.validate(&value) else { return Ok(true) };
        if matches!(error.kind(), ValidationErrorKind::Pattern { .. }) {
            return Ok(false);
        }
        Err(Error::limit(format!(
            "the pattern `{}` needs more than {BACKTRACKING_MAX} steps of backtracking",
            excerpt(&self.text)
        )))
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
