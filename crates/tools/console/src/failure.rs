//! Errors of the API: what failed and why, the next step, and a command that helps.

use std::collections::BTreeMap;

use axum::{
    Extension, Json,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use chronik_admin::{
    explanation::{Cause, Explanation, explain},
    lookup::Lookup,
    rights::Right,
};
use chronik_client::{Error, Rejection};
use chronik_connect as connect;
use chronik_registry_client as registry_client;
use serde::Serialize;
use utoipa::ToSchema;

/// The body of a failed request.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct ApiError {
    #[serde(skip)]
    status: StatusCode,
    /// What failed and why.
    error: String,
    /// The next step.
    hint: Option<String>,
    /// A command that helps.
    command: Option<String>,
    /// Whether the cluster has refused the request, so that each repetition would be another denial in its audit log.
    is_denial: bool,
    /// The reason for each key of a connector that is invalid.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    invalid_keys: Option<BTreeMap<String, String>>,
}

/// Part of a response whose request must not be repeated without the user.
#[derive(Clone, Copy)]
pub(crate) struct Denial;

pub(crate) type Result<T, E = ApiError> = std::result::Result<T, E>;

impl ApiError {
    /// What failed and why.
    pub(crate) fn message(&self) -> &str {
        &self.error
    }

    /// An error with this status.
    #[must_use]
    pub fn new(status: StatusCode, error: impl Into<String>) -> Self {
        let is_denial = status == StatusCode::FORBIDDEN;
        Self {
            status,
            error: error.into(),
            hint: None,
            command: None,
            is_denial,
            invalid_keys: None,
        }
    }

    /// An invalid request.
    #[must_use]
    pub fn invalid(error: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, error)
    }

    pub(crate) fn text(&self) -> &str {
        &self.error
    }

    /// Marks a refusal for which the cluster has recorded no denial.
    #[must_use]
    pub(crate) fn repeatable(self) -> Self {
        Self { is_denial: false, ..self }
    }

    /// The result of a lookup that needs `right` and has failed in this way.
    pub(crate) fn into_lookup<T>(self, right: Right<'_>) -> Lookup<T> {
        match self.status {
            StatusCode::FORBIDDEN => right.refusal(),
            _ => Lookup::Unavailable(self.error),
        }
    }

    /// Adds the next step. A command in it, such as `chronik topic list`, is also returned separately.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        let hint = hint.into();
        let command = hint.split('`').skip(1).step_by(2).find(|text| text.starts_with("chronik "));
        self.command = command.map(str::to_owned);
        self.hint = Some(hint);
        self
    }
}

impl From<Error> for ApiError {
    fn from(error: Error) -> Self {
        explain(error).into()
    }
}

impl From<Explanation> for ApiError {
    fn from(Explanation { cause, message, help }: Explanation) -> Self {
        let status = match cause {
            Cause::Unreachable => StatusCode::BAD_GATEWAY,
            Cause::WrongLogin => StatusCode::UNAUTHORIZED,
            Cause::NotAuthorized => StatusCode::FORBIDDEN,
            Cause::NotFound => StatusCode::NOT_FOUND,
            Cause::Other => StatusCode::UNPROCESSABLE_ENTITY,
        };
        let error = Self::new(status, message);
        match help {
            Some(help) => error.hint(help),
            None => error,
        }
    }
}

impl From<registry_client::Error> for ApiError {
    fn from(error: registry_client::Error) -> Self {
        let status = match error.cause {
            // The status 401 would end the session of the console.
            Cause::Unreachable | Cause::WrongLogin => StatusCode::BAD_GATEWAY,
            Cause::NotAuthorized => StatusCode::FORBIDDEN,
            Cause::NotFound => StatusCode::NOT_FOUND,
            Cause::Other => StatusCode::UNPROCESSABLE_ENTITY,
        };
        Self::new(status, error.message)
    }
}

impl From<connect::Error> for ApiError {
    fn from(error: connect::Error) -> Self {
        let status = match error.cause {
            // These are about the login of the console, and not about the rights of its user.
            Cause::Unreachable | Cause::WrongLogin | Cause::NotAuthorized => {
                StatusCode::BAD_GATEWAY
            }
            Cause::NotFound => StatusCode::NOT_FOUND,
            Cause::Other => StatusCode::UNPROCESSABLE_ENTITY,
        };
        let invalid_keys = (!error.invalid_keys.is_empty()).then_some(error.invalid_keys);
        let converted = Self { invalid_keys, ..Self::new(status, error.message) };
        match error.help {
            Some(help) => converted.hint(help),
            None => converted,
        }
    }
}

/// The first failure of several results.
pub(crate) fn check<K: ToString>(
    results: Vec<(K, std::result::Result<(), Rejection>)>,
) -> Result<()> {
    for (about, result) in results {
        result.map_err(|rejection| rejection.about(about.to_string()))?;
    }
    Ok(())
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let denial = self.is_denial.then_some(Extension(Denial));
        (self.status, denial, Json(self)).into_response()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_of_a_hint_is_separate() {
        let error = ApiError::invalid("x").hint("Set `a`. `chronik topic list` shows all topics.");
        assert_eq!(error.command.as_deref(), Some("chronik topic list"));
        assert_eq!(ApiError::invalid("x").hint("Set `a`.").command, None);
    }
}
