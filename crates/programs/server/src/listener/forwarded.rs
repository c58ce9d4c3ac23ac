//! The address of a client behind proxies, from `X-Forwarded-For`.
//!
//! **Invariant:** only entries that a trusted proxy has written count. A client can send the header too.

use std::net::{IpAddr, SocketAddr};

use axum::http::HeaderMap;
use chronik_security::acl::Host;

pub(super) const HEADER: &str = "x-forwarded-for";

/// A trusted proxy has not named its client. Its own address must not count instead, because a denial could be missed.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("the header X-Forwarded-For of the proxy has an entry that is not an IP address")]
pub(super) struct InvalidHeader;

/// The client of a request that has arrived from `peer`.
///
/// Each proxy appends the address from which it has received the request. So the header is read from its end, up to
/// the first address that is not a trusted proxy.
pub(super) fn client_address(
    peer: IpAddr,
    headers: &HeaderMap,
    proxies: &[Host],
) -> Result<IpAddr, InvalidHeader> {
    let lines = headers.get_all(HEADER).into_iter().rev();
    let entries = lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b','));
    let mut entries = entries.map(<[u8]>::trim_ascii).filter(|entry| !entry.is_empty());

    let mut address = peer.to_canonical();
    while is_trusted(address, proxies)
        && let Some(entry) = entries.next()
    {
        address = parse_entry(entry).ok_or(InvalidHeader)?.to_canonical();
    }
    Ok(address)
}

pub(super) fn is_trusted(address: IpAddr, proxies: &[Host]) -> bool {
    proxies.iter().any(|proxy| proxy.contains(address.to_canonical()))
}

/// Some proxies add the port, or put IPv6 addresses in brackets.
fn parse_entry(entry: &[u8]) -> Option<IpAddr> {
    let text = str::from_utf8(entry).ok()?;
    match text.parse::<SocketAddr>() {
        Ok(with_port) => Some(with_port.ip()),
        Err(_) => text.trim_start_matches('[').trim_end_matches(']').parse().ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(peer: &str, lines: &[&str]) -> Result<String, InvalidHeader> {
        let proxies = ["10.0.0.0/24", "::1"].map(|text| Host::parse(text).unwrap());
        let mut headers = HeaderMap::new();
        for line in lines {
            headers.append(HEADER, line.parse().unwrap());
        }
        client_address(peer.parse().unwrap(), &headers, &proxies).map(|found| found.to_string())
    }

    #[test]
    fn only_trusted_proxies_name_a_client() {
        for (peer, lines, expected) in [
            ("192.0.2.1", &["198.51.100.1"][..], "192.0.2.1"),
            ("192.0.2.1", &["unknown"], "192.0.2.1"),
            ("10.0.0.1", &[], "10.0.0.1"),
            ("::ffff:10.0.0.1", &["::ffff:192.0.2.1"], "192.0.2.1"),
            ("10.0.0.1", &["chosen by the client, 10.0.0.9, 192.0.2.1"], "192.0.2.1"),
            ("10.0.0.1", &["198.51.100.1", "192.0.2.1:4711 ,10.0.0.2,"], "192.0.2.1"),
            ("::1", &["[2001:db8::1]:80"], "2001:db8::1"),
            ("::1", &["[2001:db8::1]"], "2001:db8::1"),
            ("::1", &["10.0.0.3, 10.0.0.2"], "10.0.0.3"),
        ] {
            assert_eq!(client(peer, lines).as_deref(), Ok(expected), "{peer} {lines:?}");
        }
        assert_eq!(client("10.0.0.1", &["192.0.2.1, unknown"]), Err(InvalidHeader));
    }
}
