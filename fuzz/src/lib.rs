//! Fuzz targets: one function for each kind of external bytes ([`TARGETS`]).
//!
//! No target may panic, hang, or allocate more memory than the size of its input justifies. Some also check that
//! accepted input has the properties that the broker relies on. `fuzz/run` runs the targets with coverage guidance, the
//! tests of this crate run them with seeded inputs.

#![allow(
    clippy::disallowed_methods,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "fuzz targets report errors by panics"
)]

mod config;
mod json_schemas;
mod logins;
mod metadata;
mod nodes;
mod protobuf;
mod protocol;
mod registry;
mod samples;
mod schemas;
mod security;
mod storage;
mod tables;
mod values;

pub use config::properties;
pub use json_schemas::{json_payloads, json_schemas};
pub use logins::logins;
pub use metadata::{coordinator_records, metadata};
pub use nodes::peers;
pub use protobuf::{protobuf_descriptors, protobuf_payloads, protobuf_texts};
pub use protocol::{batches, decompression, requests};
pub use registry::{registry_records, registry_requests};
pub use samples::{samples, write_samples};
pub use schemas::{avro_payloads, avro_schemas, framing, json_tree};
pub use security::{key_stores, names};
pub use storage::{journal, log};
pub use values::values;

/// A fuzz target.
pub type Target = fn(&[u8]);

/// All targets by name; `targets` contains a file with the same name for each.
pub const TARGETS: &[(&str, Target)] = &[
    ("requests", requests),
    ("avro_payloads", avro_payloads),
    ("avro_schemas", avro_schemas),
    ("framing", framing),
    ("json_tree", json_tree),
    ("batches", batches),
    ("coordinator_records", coordinator_records),
    ("decompression", decompression),
    ("journal", journal),
    ("json_payloads", json_payloads),
    ("json_schemas", json_schemas),
    ("key_stores", key_stores),
    ("log", log),
    ("logins", logins),
    ("metadata", metadata),
    ("names", names),
    ("peers", peers),
    ("registry_records", registry_records),
    ("registry_requests", registry_requests),
    ("properties", properties),
    ("protobuf_descriptors", protobuf_descriptors),
    ("protobuf_payloads", protobuf_payloads),
    ("protobuf_texts", protobuf_texts),
    ("values", values),
];

/// Removes the first byte. Returns 0 if there is none.
fn take(data: &mut &[u8]) -> u8 {
    let (first, rest) = data.split_first().unwrap_or((&0, &[]));
    *data = rest;
    *first
}
