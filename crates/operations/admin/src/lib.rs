//! Administration of any Kafka cluster: summaries, lag, settings and changes, for the command line and the web console.
//!
//! The types are those of the JSON output, whose fields are renamed or removed only with a step in the changelog.
//!
//! A request on which the result depends returns its error. Any other one is a [`lookup::Lookup`], and the result says what
//! could not be checked.
//!
//! **Not here:** routing and retries (`client`), records (`records`), schemas (`registry-client`), Kafka Connect (`connect`),
//! setup files (`apply`), tables and confirmations (`cli`), time series (`console`).

pub mod acls;
pub mod command_line;
pub mod elections;
pub mod events;
pub mod explanation;
pub mod extent;
pub mod failure;
pub mod files;
pub mod findings;
pub mod groups;
pub mod history;
pub mod lag;
pub mod lookup;
pub mod losses;
pub mod measurements;
pub mod membership;
pub mod min_isr;
pub mod mirrors;
pub mod moves;
pub mod observer;
pub mod placement;
pub mod problems;
pub mod quorum;
pub mod quotas;
pub mod reassignments;
pub mod replicas;
pub mod retention;
pub mod rights;
pub mod roles;
pub mod service_urls;
pub mod settings;
pub mod sizes;
pub mod status;
pub mod stop_check;
pub mod sum;
pub mod tables;
pub mod text;
pub mod throttle;
pub mod tier;
pub mod tls;
pub mod topics;
pub mod transactions;
pub mod trim;
pub mod undo;
pub mod units;
pub mod users;
pub mod versions;

pub use chronik_client::Error;

/// The result of a request.
pub type Result<T, E = Error> = std::result::Result<T, E>;
