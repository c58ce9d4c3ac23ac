//! Patterns. They have the meaning of Java, as at Confluent. The library `jsonschema` takes those that only other
//! dialects accept.

use chronik_java_regex::JavaRegex;
use jsonschema::error::ValidationErrorKind;
use jsonschema::{PatternOptions, PatternSyntax, Validator};
use serde_json::{Value, json};

use super::assertions::options;
use crate::Error;
use crate::error::excerpt;
use crate::limits::Budget;

/// Backtracking steps of one match in the library.
const BACKTRACKING_MAX: usize = 100_000;
/// The sizes with which the library compiles a pattern until it fits, each with the steps for one byte of a match. It
/// does not report the size, and one short pattern can have megabytes.
const SIZES: [(usize, usize); 3] = [(32 << 10, 1), (1 << 20, 4), (10 << 20, 32)];
/// Bytes of compiled patterns for one step.
const BYTES_PER_STEP: usize = 32;

/// A regular expression.
pub(super) struct Pattern {
    pub text: String,
    engine: Engine,
}

enum Engine {
    Java(JavaRegex),
    Library { validator: Validator, steps_per_byte: usize, backtracks: bool },
}

impl Pattern {
    pub(super) fn compile(text: &str, budget: &mut Budget) -> Result<Self, Error> {
        budget.spend(text.len())?;
        let engine = match JavaRegex::new(text) {
            Ok(regex) => {
                budget.spend(regex.bytes() / BYTES_PER_STEP)?;
                Engine::Java(regex)
            }
            Err(_) => compile_other_dialect(text, budget)?,
        };
        Ok(Self { text: text.to_owned(), engine })
    }

    pub(super) fn finds(&self, text: &str, budget: &mut Budget) -> Result<bool, Error> {
        budget.spend(1)?;
        let verdict = match &self.engine {
            Engine::Java(regex) => regex.finds(text, budget.steps_left()).ok(),
            Engine::Library { validator, steps_per_byte, backtracks } => {
                let bytes = text.len();
                // A lookahead can read the rest of the text from each position.
                let backtracking = BACKTRACKING_MAX / 200 + bytes.saturating_mul(bytes) / 1_024;
                budget
                    .spend(bytes * steps_per_byte + if *backtracks { backtracking } else { 0 })?;
                match validator.validate(&Value::from(text)).as_ref().map_err(|error| error.kind())
                {
                    Ok(()) => Some(true),
                    Err(ValidationErrorKind::Pattern { .. }) => Some(false),
                    Err(_) => None,
                }
            }
        };
        verdict.ok_or_else(|| {
            let pattern = excerpt(&self.text);
            Error::limit(format!("the pattern `{pattern}` needs too many steps of backtracking"))
        })
    }
}

/// Prefers the engine that does not backtrack, and ECMA 262 to the extensions of the library.
fn compile_other_dialect(text: &str, budget: &mut Budget) -> Result<Engine, Error> {
    let schema = json!({ "pattern": text });
    for (bytes, steps_per_byte) in SIZES {
        let steps = bytes / BYTES_PER_STEP + text.len();
        let linear = PatternOptions::regex().size_limit(bytes).dfa_size_limit(bytes);
        let backtracking = |syntax| {
            let engine = PatternOptions::fancy_regex().size_limit(bytes).dfa_size_limit(bytes);
            options().with_pattern_options(engine.backtrack_limit(BACKTRACKING_MAX).syntax(syntax))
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
                return Ok(Engine::Library { validator, steps_per_byte, backtracks });
            }
        }
    }
    Err(Error::invalid(format!(
        "the pattern `{}` is not a regular expression, or is too large",
        excerpt(text)
    )))
}
