//! Kafka's wire protocol: messages, record batches, compression and validation. Pure and synchronous.

pub mod api;
pub mod batch;
pub mod codec;
pub mod compression;
pub mod header;
pub mod messages;
pub mod node_messages;
pub mod records;
pub mod validate;
pub mod varint;

/// The client ID of mirrors, in every release. Fetch returns the stored batches to this client, also empty ones.
pub const MIRROR_CLIENT_ID: &str = "chronik-mirror";
