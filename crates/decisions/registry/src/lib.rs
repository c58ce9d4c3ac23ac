//! The schema registry: its records, their image and the decisions of requests; pure.
//!
//! A driver replays the topic `_schemas` into a [`SchemaImage`], and serves a request in these steps:
//!
//! 1. [`Request::parse`].
//! 2. Unless [`Request::is_local`], wait until the image is current.
//! 3. [`decide`], on a blocking thread if [`Request::is_costly`].
//! 4. Append the records of the [`Decision`] as one batch, if the log still ends where the image
//!    does. Otherwise go back to step 2.
//! 5. Respond when the image contains the batch.

pub mod api;
mod cache;
mod decision;
mod image;
mod mutations;
mod record;
mod request;
mod response;
mod rights;
mod stored;
mod subject;
#[cfg(test)]
mod tests;

pub use cache::SchemaCache;
pub use decision::{Change, Decision, Environment, Limits, decide};
pub use image::{Counts, LOST_IDS, SchemaImage};
pub use record::Record;
pub use request::{REQUEST_BYTES_MAX, Request};
pub use response::{Error, Response, code};
pub use rights::{ALL_RIGHTS, Operation, Right, Rights};
pub use stored::StoredSchema;
