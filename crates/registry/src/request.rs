//! Requests of the REST API.

use crate::{Error, Rights, SchemaImage, code};

/// The largest body of a request.
pub const REQUEST_BYTES_MAX: usize = 4 << 20;

/// A request whose route, parameters and body are well-formed.
#[derive(Clone, Debug)]
pub struct Request(());

impl Request {
    /// Parses a request. `path` and `query` are as they were sent, not decoded, and without `?`.
    ///
    /// # Errors
    /// The error to respond with, also for an unknown route or method.
    pub fn parse(_method: &str, _path: &str, _query: &str, _body: &[u8]) -> Result<Self, Error> {
        Err(Error::new(code::UNKNOWN_ROUTE, "HTTP 404 Not Found"))
    }

    /// The name of the operation, one of a few dozen, for metrics and the audit log.
    #[must_use]
    pub fn name(&self) -> &'static str {
        ""
    }

    /// Whether the response is the same for a current image: the request names a readable ID or
    /// GUID that `image` has, or needs no state.
    #[must_use]
    pub fn is_local(&self, _image: &SchemaImage, _rights: Rights<'_>) -> bool {
        false
    }

    /// Whether the decision can parse schemas or visit many subjects.
    #[must_use]
    pub fn is_costly(&self) -> bool {
        false
    }

    /// Whether the decision can have records.
    #[must_use]
    pub fn is_write(&self) -> bool {
        false
    }
}
