//! The common parts of all requests for a change: `dry_run`, and the treatment of unknown fields.
//!
//! Programs may send fields that a route does not know, so these are only named in a warning. A route refuses those that look
//! like a slip which would cost data.

use axum::{
    Json,
    body::Bytes,
    extract::{FromRequest, Query, Request},
};
use serde::{Deserialize, Deserializer, Serialize, de::DeserializeOwned};
use serde_json::{Map, Value};
use utoipa::ToSchema;

use crate::failure::{ApiError, Result};

/// The name of the field and of the parameter in the query.
pub(super) const DRY_RUN: &str = "dry_run";
/// The words in the names that other programs have for a dry run.
const DRY_RUN_WORDS: [&str; 6] = ["dry", "check", "dryrun", "validate", "preview", "simulate"];
/// Limit of the unknown fields that a response names.
const WARNINGS_MAX: usize = 20;

/// A request for a change, with the fields of its route.
pub(crate) struct Change<Fields = NoFields>(pub Intent, pub Fields);

/// The body of a route without fields. It can be missing.
#[derive(Deserialize)]
pub(crate) struct NoFields {}

/// What a request says beside the fields of its route.
pub(crate) struct Intent {
    pub is_dry_run: bool,
    /// For the response.
    pub warnings: Vec<String>,
    body: Map<String, Value>,
    /// The paths of unknown fields, and the unknown parameters of the query with `?` before them.
    unknown: Vec<String>,
}

/// The response to a change.
#[derive(Debug, Default, Serialize, ToSchema)]
pub(crate) struct Done {
    /// Whether the request was only checked.
    dry_run: bool,
    /// In the dry run of a deletion or move: what it would affect.
    effect: Option<String>,
    /// Ignored fields, and effects that the sender probably does not expect.
    warnings: Vec<String>,
}

impl Intent {
    /// Declares the parameters of the query that the route reads.
    pub fn accept_parameters(&mut self, names: &[&str]) {
        self.unknown
            .retain(|name| !name.strip_prefix('?').is_some_and(|name| names.contains(&name)));
    }

    /// Refuses an unknown field that has one of these words, or its plural, in its name or content. `danger` says what would happen.
    pub fn refuse_unknown(&self, words: &[&str], danger: &str) -> Result<()> {
        let is_slip = |name: &&String| {
            let mut found = words_of(name);
            match self.body.get(*name) {
                // An empty field asks for nothing.
                Some(Value::Null) => return false,
                Some(Value::Object(fields)) if fields.is_empty() => return false,
                // Free text, such as a reason, can have any word.
                Some(Value::String(text)) => found.push(text.to_lowercase()),
                Some(content) => found.extend(words_of(&content.to_string())),
                None => {}
            }
            found.iter().any(|word| {
                words.iter().any(|known| word == known || word.strip_suffix('s') == Some(known))
            })
        };
        self.unknown.iter().find(is_slip).map_or(Ok(()), |name| Err(refusal(name, danger)))
    }

    /// Refuses all unknown fields if the body lacks `field`, because one of them can be meant as that field.
    pub fn refuse_unknown_without(&self, field: &str, danger: &str) -> Result<()> {
        match self.unknown.first() {
            Some(name) if !self.body.contains_key(field) => Err(refusal(name, danger)),
            _ => Ok(()),
        }
    }

    /// The response after the change, or after its checks in a dry run.
    pub fn done(self) -> Done {
        let unknown = self.unknown.iter().take(WARNINGS_MAX);
        let mut warnings = self.warnings;
        warnings.extend(unknown.map(|name| format!("`{name}` is unknown, and was ignored.")));
        Done { dry_run: self.is_dry_run, effect: None, warnings }
    }

    /// The response to a dry run that has something to announce.
    pub fn planned(self, effect: String) -> Done {
        Done { effect: Some(effect), ..self.done() }
    }
}

/// The words of `dry_run`, `dryRun` or `{"retention.ms": 1}`, in lower case.
fn words_of(text: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut follows_lower_case = false;
    for letter in text.chars() {
        if letter.is_uppercase() && follows_lower_case {
            spaced.push(' ');
        }
        spaced.push(if letter.is_alphabetic() { letter.to_ascii_lowercase() } else { ' ' });
        follows_lower_case = letter.is_lowercase();
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}

fn refusal(name: &str, danger: &str) -> ApiError {
    ApiError::invalid(format!("`{name}` is unknown, so {danger}; nothing was changed"))
        .hint("Correct or remove it. /api/v1/openapi.json has the fields of each request.")
}

impl<Fields: DeserializeOwned, State: Send + Sync> FromRequest<State> for Change<Fields> {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &State) -> Result<Self> {
        let Query(parameters) = Query::<Vec<(String, String)>>::try_from_uri(request.uri())
            .map_err(|rejection| ApiError::new(rejection.status(), rejection.body_text()))?;
        let bytes = Bytes::from_request(request, state)
            .await
            .map_err(|rejection| ApiError::new(rejection.status(), rejection.body_text()))?;

        // Other bodies that are no JSON object are refused also without fields: they can ask for a dry run.
        let body = match bytes.trim_ascii() {
            b"" | b"null" => b"{}",
            body => body,
        };
        let all: Map<String, Value> = parse(body)?;
        let WithUnknown { fields, mut unknown } = parse(body)?;
        unknown.retain(|name| name != DRY_RUN);

        let mut is_dry_run = match all.get(DRY_RUN) {
            None | Some(Value::Null) => false,
            Some(value) => value.as_bool().ok_or_else(invalid_dry_run)?,
        };
        for (name, value) in parameters {
            match name == DRY_RUN {
                true => {
                    is_dry_run |=
                        value.to_lowercase().parse::<bool>().map_err(|_| invalid_dry_run())?
                }
                false => unknown.push(format!("?{name}")),
            }
        }

        let asks_for_dry_run = |name: &&String| {
            let is_set = all.get(*name).is_none_or(|value| *value != false && !value.is_null());
            is_set && words_of(name).iter().any(|word| DRY_RUN_WORDS.contains(&word.as_str()))
        };
        if let Some(name) = unknown.iter().find(asks_for_dry_run) {
            return Err(refusal(name, "the change would be carried out instead of a `dry_run`"));
        }

        let intent = Intent { is_dry_run, warnings: Vec::new(), body: all, unknown };
        Ok(Self(intent, fields))
    }
}

fn invalid_dry_run() -> ApiError {
    ApiError::invalid("`dry_run` must be true or false; nothing was changed")
}

fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T> {
    match Json::from_bytes(body) {
        Ok(Json(value)) => Ok(value),
        Err(rejection) => Err(ApiError::new(rejection.status(), rejection.body_text())),
    }
}

/// The fields of a route, and the paths of those that it has ignored.
struct WithUnknown<Fields> {
    fields: Fields,
    unknown: Vec<String>,
}

impl<'de, Fields: Deserialize<'de>> Deserialize<'de> for WithUnknown<Fields> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut unknown = Vec::new();
        // The library has `?` in the path for an optional object.
        let note = |path: serde_ignored::Path<'_>| unknown.push(path.to_string().replace(".?", ""));
        let fields = serde_ignored::deserialize(deserializer, note)?;
        Ok(Self { fields, unknown })
    }
}
