//! Caller: a user of an HTTP listener, in whose name a node sends requests to brokers.

use std::net::IpAddr;

use chronik_types::Timestamp;

use crate::{Principal, sasl::ScramMechanism};

/// The user of an HTTP request. Brokers treat its requests like those of a client with this login and address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    /// The user with its groups; anonymous without a login.
    pub principal: Principal,
    /// See [`ClientAddress`].
    pub address: IpAddr,
    /// What the user has logged in with.
    pub credential: Credential,
}

/// The credential of a login, which decides when its connections end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Credential {
    /// A password of PLAIN, a certificate, or none. It stays valid while the node runs.
    Static,
    /// A password of SCRAM. It is valid until the user is deleted.
    Scram(ScramMechanism),
    /// A token of an identity provider.
    Token {
        /// The end of the token.
        expiry: Timestamp,
    },
}

/// The address from which an HTTP request comes: that of its connection, or the one that a trusted proxy has
/// forwarded. The listeners add it to each request as an extension.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientAddress(pub IpAddr);

impl Caller {
    /// A caller without a login.
    #[must_use]
    pub fn anonymous(address: IpAddr) -> Self {
        Self { principal: Principal::anonymous(), address, credential: Credential::Static }
    }
}
