//! Basic types shared by all crates: offsets, epochs, ids, error codes, time.
//!
//! The crate has no logic beyond ordering, checked arithmetic, varints and CRC-32C, no I/O, and no
//! dependency on other crates of the workspace. Each kind of number has its own type, so that the
//! compiler rejects a leader epoch where an offset is expected.

mod acks;
mod backoff;
mod crc;
mod epoch;
mod error_code;
mod host_port;
mod ids;
pub mod internal_topics;
mod min_isr;
pub mod mutations;
mod newer_format;
mod offset;
mod purged;
mod secret;
mod time;
mod transaction;
mod uuid;
pub mod varint;

pub use acks::{Acks, InvalidAcks};
pub use backoff::Backoff;
pub use crc::{crc32c, crc32c_combined, crc32c_of_parts};
pub use epoch::{BrokerEpoch, LeaderEpoch, ProducerEpoch};
pub use error_code::ErrorCode;
pub use host_port::HostPort;
pub use ids::{BrokerId, DirectoryId, PartitionId, ProducerId, TopicId, TopicPartition};
pub use min_isr::MinIsr;
pub use newer_format::{NewerFormat, newer_content};
pub use offset::Offset;
pub use purged::{LogVersion, Purged};
pub use secret::Secret;
pub use time::{Monotonic, Timestamp};
pub use transaction::TransactionProtocol;
pub use uuid::{ParseUuidError, Uuid};

/// The client ID of the web console, whose reads do not count as traffic of applications.
pub const CONSOLE_CLIENT_ID: &str = "chronik-console";
