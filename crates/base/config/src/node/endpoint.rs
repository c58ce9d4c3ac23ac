//! Addresses of listeners: `NAME://host:port`.

use std::fmt;

use chronik_types::HostPort;

/// `NAME://host:port`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Endpoint {
    /// In upper case.
    pub name: String,
    pub address: HostPort,
}

impl Endpoint {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (name, address) = text.trim().split_once("://")?;
        let is_valid = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
        let has_valid_name = !name.is_empty() && name.chars().all(is_valid);
        let address = HostPort::parse_lax(address).filter(|_| has_valid_name)?;
        Some(Self { name: name.to_uppercase(), address })
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", self.name, self.address)
    }
}
