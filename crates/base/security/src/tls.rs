//! Certificates in TLS handshakes, for listeners, connections between nodes and the client.
//!
//! **Not here:** the handshakes (`chronik-net`, `chronik-client`), and the formats of stores ([`crate::key_store`]).

mod end_entity;
mod keys;
mod messages;
mod trust;
mod verifier;
mod weakness;

pub use keys::{InvalidKey, OwnKeys};
pub use messages::describe;
pub use trust::{NoTrustedCertificates, Peer, Trust, names_host};
pub use verifier::{Expected, PrincipalCheck, Verifier};
pub use weakness::Weakness;

#[cfg(test)]
mod tests;
