//! Security decisions: logins, names of clients, access control, quotas. Pure.
//!
//! **Not here:** TLS of listeners (`chronik-net`).

pub mod acl;
mod caller;
pub mod certificate_name;
mod der;
pub mod envelope;
mod groups;
pub mod jaas;
pub mod key_store;
mod mapping_rules;
mod mutations;
mod principal;
pub mod quota;
pub mod sasl;
pub mod tls;

pub use caller::{Caller, ClientAddress, Credential};
pub use groups::{GROUPS_MAX, Groups, InvalidGroups};
pub use mapping_rules::{InvalidRules, PrincipalMapping};
pub use principal::{InvalidName, Principal};
