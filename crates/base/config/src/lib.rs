//! Node configuration from files, the environment and overrides.
//!
//! ```text
//!  server.properties ─┐
//!  KAFKA_* variables ─┼─► Sources ─► settings (key, value, origin) ─► NodeConfig
//!  --override k=v ────┘   later sources have precedence
//! ```
//!
//! **Invariants**
//! - A [`NodeConfig`] exists only if no key is misspelled, all values are valid and the rules between keys
//!   hold. Otherwise all errors are reported together, each with its origin.
//! - No setting is silently ignored: a key has an effect, causes a warning, or is rejected.
//!
//! **Not here:** names, types and defaults of the keys (`chronik-config-keys`), dynamic configuration
//! (`chronik-metadata`), and the options of the other crates (`chronik-server` creates them from a
//! [`NodeConfig`]).

mod bitnami;
mod bootstrap_users;
mod connection_limits;
mod credential_files;
mod environment;
mod error;
mod foreign_keys;
mod image;
mod node;
pub mod properties;
mod providers;
mod settings;
mod show;
mod similar_keys;
mod sources;
pub mod text;

pub use bootstrap_users::BootstrapUser;
pub use connection_limits::{AcceptLimits, AddressLimits, ConnectionLimits};
pub use error::{ConfigError, Origin};
pub use image::DataDirectory;
pub use node::{
    AdminListener, AdminUsers, AllowedHosts, Authorizer, ClientAuth, Cluster, Concurrency,
    ConsoleMode, Exposure, Groups, HostPort, HttpAddress, HttpProxy, IdentityProvider, Journal,
    Listener, LogFormat, Memory, MetricsLogin, Network, NodeAuthentication, NodeConfig, OidcClient,
    Quorum, RegistryListener, Roles, Sasl, SetupFile, Store, Tier, Tls, TlsVersions, Voter,
    ZooKeeper, parse, warning_of_unused_keys,
};
pub use show::{Row, rows};
pub use sources::{ConfigFile, Machine, Sources, UnreadableConfig};
