//! The response to a request with receipts.

use std::fmt::Display;

use axum::{
    Json,
    http::{StatusCode, header::RETRY_AFTER},
    response::{IntoResponse, Response},
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::receipt::Receipt;
use crate::error::{ApiError, code};

const STALE: &str = "A receipt in `stale` is no longer valid: it was used already, or its lock has ended and the record can be \
                     delivered again.";

/// The receipts without a confirmed effect. All others of the request have had theirs.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[schema(as = ReceiptError)]
pub(super) struct Unconfirmed {
    /// The cause of a failed receipt, or else that of a stale one.
    #[serde(flatten)]
    #[schema(value_type = ApiError)]
    pub error: Option<ApiError>,
    /// These were used already, or their locks have ended.
    #[serde(default)]
    #[schema(value_type = Vec<String>)]
    pub stale: Vec<Receipt>,
    /// Send these again.
    #[serde(default)]
    #[schema(value_type = Vec<String>)]
    pub failed: Vec<Receipt>,
}

pub(super) fn unknown_outcome(cause: impl Display) -> ApiError {
    let text = format!(
        "It is unknown whether the outcome is stored; if it is not, the record is delivered again. The cause: {cause}"
    );
    ApiError::new(code::UNAVAILABLE, text)
}

impl Unconfirmed {
    pub fn stale(receipts: Vec<impl Into<Receipt>>) -> Self {
        let error = (!receipts.is_empty()).then(|| ApiError::new(code::STALE_RECEIPT, STALE));
        Self { error, stale: receipts.into_iter().map(Into::into).collect(), failed: Vec::new() }
    }

    /// Adds what the broker has said about stale receipts.
    pub fn because(self, cause: impl Display) -> Self {
        Self {
            error: Some(ApiError::new(code::STALE_RECEIPT, format!("{STALE} The cause: {cause}"))),
            ..self
        }
    }

    pub fn failed(receipts: Vec<impl Into<Receipt>>, error: ApiError) -> Self {
        Self {
            error: Some(error),
            stale: Vec::new(),
            failed: receipts.into_iter().map(Into::into).collect(),
        }
    }

    pub fn add(&mut self, other: Self) {
        if self.failed.is_empty() && other.error.is_some() {
            self.error = other.error;
        }
        self.stale.extend(other.stale);
        self.failed.extend(other.failed);
    }

    pub fn of_all(parts: Vec<Self>) -> Self {
        let mut all = Self::default();
        parts.into_iter().for_each(|part| all.add(part));
        all
    }
}

impl IntoResponse for Unconfirmed {
    fn into_response(self) -> Response {
        let Some(error) = &self.error else { return StatusCode::NO_CONTENT.into_response() };
        let retry = error.is_temporary().then_some([(RETRY_AFTER, "1")]);
        (error.status(), retry, Json(&self)).into_response()
    }
}
