//! Any schema registry with Confluent's REST API, and records with schemas.
//!
//! ```text
//!  Decoder, import, registration of a file ─► Registry ─► Transport: HTTP, or the registry of the same process
//! ```
//!
//! Names, schemas and messages are the text of users and other programs. Callers escape them for their output.
//!
//! **Not here:** the formats (`schema`), the bodies of the API (`registry`).

mod client;
mod decoder;
mod encoder;
mod error;
pub mod file;
mod http;
pub mod import;
mod references;
pub mod registration;
pub mod text;

use chronik_admin::lookup::Lookup;

pub use self::{
    client::{Registry, Request, Transport, Version},
    decoder::{Decoded, Decoder, Part, Undecoded},
    encoder::Encoder,
    error::{Error, HELP_TO_SELECT, Result},
    http::HttpOptions,
    references::{Dependency, context_of, format_of, parse, referenced_subject},
};

/// The requests that one operation sends at the same time.
pub const CONCURRENCY: usize = 8;

/// A setting of a registry as a lookup; `None` if the registry has no such setting.
pub fn optional_setting<T>(result: Result<T>) -> Lookup<Option<T>> {
    match result {
        Err(error) if error.is_unsupported() => Lookup::Known(None),
        result => result.map(Some).into(),
    }
}
