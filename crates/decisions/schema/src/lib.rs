//! Schemas and record formats: Avro, Protobuf, JSON Schema, JSON and MsgPack; pure.
//!
//! [`Schema`] is the only entry to the three schema formats. [`framing`] finds the schema ID in a record.

mod avro;
mod decimal;
mod difference;
mod error;
pub mod fields;
pub mod framing;
pub mod json;
mod json_schema;
pub mod limits;
pub mod msgpack;
mod mutations;
mod protobuf;
mod schema;
#[cfg(test)]
mod tests;
mod time;
pub mod typed;

pub use difference::{Difference, Policy};
pub use error::{Error, ErrorKind};
pub use schema::{Checks, Format, Notation, Reference, Schema};
