//! Network addresses in configurations and on command lines: `host:port`.

use std::{fmt, net::IpAddr};

/// `host:port`, with brackets around an IPv6 address.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HostPort {
    /// A host name or IP address, without brackets.
    pub host: String,
    /// The port.
    pub port: u16,
}

impl HostPort {
    /// Parses the address of another node, which has both a host and a port.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Self::parse_lax(text).filter(|address| !address.host.is_empty() && address.port != 0)
    }

    /// Parses an address that can have no host, or port 0, such as that of a listener.
    #[must_use]
    pub fn parse_lax(text: &str) -> Option<Self> {
        let (host, port) = text.trim().rsplit_once(':')?;
        let host = match host.strip_prefix('[') {
            Some(v6) => v6.strip_suffix(']')?,
            None => host,
        };
        let is_valid = |c: char| c.is_ascii_alphanumeric() || "-._:%".contains(c);
        let port = port.parse().ok().filter(|_| host.chars().all(is_valid))?;
        Some(Self { host: host.to_owned(), port })
    }

    /// Whether the host is a wildcard address, to which no client can connect.
    #[must_use]
    pub fn is_wildcard(&self) -> bool {
        self.host.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified())
    }
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}
