//! The comparison of the answer for a user with that for the administrator.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value;

/// The ends of the names of fields whose values change between two requests.
const VOLATILE: [&str; 13] = [
    "per_second",
    "_ms",
    "bytes",
    "time",
    "history",
    "series",
    "now",
    "records_in",
    "log_end",
    "high_watermark",
    "lag_growth",
    "rate",
    "percent",
];

/// Measured times in sentences, and the sentences about what was not checked.
static VOLATILE_TEXT: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"[\d.]+ (ms|s|min)\b|Could not check .*\n").unwrap());

/// The texts that say that something was not checked.
const MARKS: [&str; 4] = ["ould not check", "not checked: ", "are not compared", "not_permitted"];

/// The response to a command or a request.
#[derive(Debug)]
pub struct Answer {
    /// The exit code or the HTTP status.
    pub code: i32,
    pub is_refused: bool,
    /// The JSON, or else the text.
    pub body: Value,
    /// Warnings, notes and errors.
    pub remarks: String,
}

/// The relation of an answer to that for the administrator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The same result with the same warnings.
    Same,
    /// The same, but lists have only the objects of the team.
    Own,
    /// It says what it could not check, and its values are those of the administrator, or unknown.
    Unchecked,
    /// It fails as not authorized.
    Refused,
}

impl Outcome {
    pub fn parse(word: &str) -> Self {
        match word {
            "same" => Self::Same,
            "own" => Self::Own,
            "unchecked" => Self::Unchecked,
            "refused" => Self::Refused,
            _ => panic!("{word} is no outcome"),
        }
    }
}

impl Answer {
    /// `ignored` are the fields that differ for a reason which the list of cases states.
    ///
    /// # Errors
    /// The answer differs in this place, and does not say why.
    pub fn compare(&self, of_admin: &Self, ignored: &[&str]) -> Result<Outcome, String> {
        if self.is_refused {
            return Ok(Outcome::Refused);
        }
        if self.code != of_admin.code {
            return Err(format!("code {} instead of {}", self.code, of_admin.code));
        }
        contains(&of_admin.body, &self.body, ignored)?;

        if self.count_unchecked() > of_admin.count_unchecked() {
            return Ok(Outcome::Unchecked);
        }
        if self.remarks != of_admin.remarks && !ignored.contains(&"stderr") {
            return Err("other warnings".to_owned());
        }
        if contains(&self.body, &of_admin.body, ignored).is_ok() {
            return Ok(Outcome::Same);
        }
        contains(&self.body, &of_team(&of_admin.body), ignored).map(|()| Outcome::Own)
    }

    /// Whether it names a topic or group of the other team.
    pub fn names_others(&self) -> bool {
        let text = format!("{} {}", self.body, self.remarks);
        text.contains("other.table") || text.contains("other.reports")
    }

    fn count_unchecked(&self) -> usize {
        let text = format!("{} {}", self.body, self.remarks);
        MARKS.iter().map(|mark| text.matches(mark).count()).sum()
    }
}

/// Checks that each value in `part` is in `whole`, or is unknown.
fn contains(whole: &Value, part: &Value, ignored: &[&str]) -> Result<(), String> {
    match (whole, part) {
        (_, Value::Null) => Ok(()),
        (Value::Object(whole), Value::Object(part)) => {
            for (name, value) in part {
                let of_whole = whole.get(name).unwrap_or(&Value::Null);
                let is_volatile =
                    VOLATILE.iter().any(|end| name.ends_with(end)) && !of_whole.is_null();
                if name != "unchecked" && !is_volatile && !ignored.contains(&name.as_str()) {
                    contains(of_whole, value, ignored)
                        .map_err(|place| format!(".{name}{place}"))?;
                }
            }
            Ok(())
        }
        (Value::Array(whole), Value::Array(part)) => {
            let is_notice = |row: &&Value| {
                let mut texts = row
                    .as_object()
                    .into_iter()
                    .flat_map(|row| row.values())
                    .filter_map(Value::as_str);
                texts.any(|text| MARKS.iter().any(|mark| text.contains(mark)))
            };
            for row in part.iter().filter(|row| !is_notice(row)) {
                let results: Vec<_> =
                    whole.iter().map(|known| contains(known, row, ignored)).collect();
                if !results.iter().any(Result::is_ok) {
                    return Err(format!("[] has {row}: {results:?}"));
                }
            }
            Ok(())
        }
        (Value::String(whole), Value::String(part))
            if VOLATILE_TEXT.replace_all(whole, "") == VOLATILE_TEXT.replace_all(part, "") =>
        {
            Ok(())
        }
        _ if whole == part => Ok(()),
        _ => Err(format!(" is {part} instead of {whole}")),
    }
}

/// The value without the rows about objects that are not of the team.
fn of_team(value: &Value) -> Value {
    let is_foreign = |row: &&Value| {
        let text = row.to_string();
        text.contains("other.") || text.contains("\"_") || text.contains("copied")
    };
    match value {
        Value::Array(rows) => rows.iter().filter(|row| !is_foreign(row)).map(of_team).collect(),
        Value::Object(fields) => {
            fields.iter().map(|(name, field)| (name.clone(), of_team(field))).collect()
        }
        _ => value.clone(),
    }
}
