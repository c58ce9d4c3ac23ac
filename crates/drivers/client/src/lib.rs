//! Kafka client: requests to any cluster of Kafka 2.8 or later, for the command line, benchmarks and tests.
//!
//! ```text
//!  Producer   Reader   Member   ShareConsumer
//!       └───────┼────────┴───────────┘
//!            Client               partition leaders, group coordinators, controller; retries
//!               │
//!           Connection            TLS, version negotiation, login
//! ```
//!
//! [`Client`] sends each request to the right broker and finds the leaders again after an election. For an
//! administrative request, the caller creates the message of `chronik-protocol` and sends it with
//! [`Client::call_controller`]. Requests and responses are as in Kafka's protocol, with the versions that
//! both sides support.
//!
//! ```no_run
//! # async fn example() -> Result<(), chronik_client::Error> {
//! use chronik_client::{Client, ConnectionOptions, Options, Topics};
//!
//! let options = Options {
//!     bootstrap: vec![chronik_types::HostPort { host: "localhost".into(), port: 9092 }],
//!     connection: ConnectionOptions::new("example", std::time::Duration::from_secs(10)),
//! };
//! let client = Client::connect(&chronik_env::Env::real(), options).await?;
//! for topic in client.metadata(Topics::All).await?.topics {
//!     println!("{}: {} partitions", topic.name, topic.partitions.len());
//! }
//! # Ok(())
//! # }
//! ```
//!
//! **Invariants**
//! - Every wait has a timeout, and every queue a limit.
//! - Bytes from a broker never cause a panic or an allocation out of proportion.

mod assignor;
mod batch;
mod client;
mod connection;
mod error;
mod fetch;
mod groups;
mod handshake;
pub mod jobs;
mod member;
mod metadata;
mod offsets;
pub mod oidc;
mod partitioner;
mod produce;
mod producer;
mod race;
mod reader;
mod record;
mod retry;
mod route;
mod routing;
mod share;
mod socket;
mod source;
mod tasks;
mod tls;
mod tokens;

pub use client::{Client, Options, Topics};
pub use connection::{
    Connection, ConnectionOptions, EncodedRequest, Reply, Security, StartedRequest,
};
pub use error::{ConnectError, ConnectFailure, Error, Rejection};
pub use fetch::{FetchPlan, FetchedPartition, Found};
pub use groups::{
    Committed, GroupListing, GroupOffsets, GroupType, StableOffsets,
    description::{Group, GroupMember},
    positions::{GroupPosition, GroupPositions},
    streams::{StreamsMember, Subtopology, Task, Tasks, Topology},
};
pub use member::{Generation, Member};
pub use metadata::{Broker, LeaderEpochs, Metadata, Partition, PartitionName, Topic};
pub use offsets::{FoundOffset, Isolation, Position};
pub use partitioner::{Partitioner, partition_of_key};
pub use produce::Appended;
pub use producer::{Acknowledgement, Producer, ProducerOptions};
pub use reader::{Fetched, Range, ReadOptions, Reader};
pub use record::{ConsumedRecord, Record, RecordHeader};
pub use route::{NodeTransport, Route};
pub use routing::Results;
pub use share::{Confirmations, Delivery, Outcome, ShareConsumer, ShareOptions};
pub use source::InvalidSource;
pub use tls::{ClientTls, InvalidTls, TlsSettings};
pub use tokens::{
    AwsLogin, TokenSource, Tokens,
    device::DeviceLogin,
    personal::{LoginError, LoginFile, PersonalLogin, SavedTokens},
};
