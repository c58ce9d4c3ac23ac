//! The host of an entry: every client, one address, or a range of addresses (KIP-1276).

use std::{fmt, net::IpAddr};

use ipnet::IpNet;

use super::WILDCARD;

/// The clients to which an entry applies. Equal values are spellings of the same clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Host {
    /// All clients.
    Any,
    /// One address, or a range whose address has no bits beyond its prefix.
    Range(IpNet),
}

/// A text that matches no client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidHost {
    /// A host name, or another text without a slash. Kafka stores it.
    #[error(
        "clients are identified by their IP address only; write one address, a range such as \
         10.0.0.0/8, or *"
    )]
    Name,
    /// The text before the slash is not an address.
    #[error("a range is an IP address and a number of bits, such as 10.0.0.0/8 or 2001:db8::/32")]
    Network,
    /// The text after the slash is not a number up to this one.
    #[error("the slash must be followed by a number of bits from 0 to {0}")]
    Bits(u8),
    /// An IPv4 range in the notation of IPv6.
    #[error("write a range of IPv4 addresses in their own notation, such as 10.0.0.0/8")]
    Mapped,
}

impl Host {
    /// Parses a host. It accepts the ranges that Kafka accepts, and all spellings of an address.
    ///
    /// # Errors
    /// The text is neither `*` nor an IP address nor a valid range.
    pub fn parse(text: &str) -> Result<Self, InvalidHost> {
        if text == WILDCARD {
            return Ok(Self::Any);
        }
        let Some((network, bits)) = text.split_once('/') else {
            let network = parse_address(text).ok_or(InvalidHost::Name)?.to_canonical();
            return Ok(Self::Range(network.into()));
        };

        let network = parse_address(network).ok_or(InvalidHost::Network)?;
        if network != network.to_canonical() {
            return Err(InvalidHost::Mapped);
        }

        let bits = match network {
            IpAddr::V4(_) => digits(bits, 2),
            IpAddr::V6(_) => bits.parse().ok(),
        };
        let range = bits.and_then(|bits| IpNet::new(network, u8::try_from(bits).ok()?).ok());
        let range = range.ok_or(InvalidHost::Bits(IpNet::from(network).max_prefix_len()))?;
        Ok(Self::Range(range.trunc()))
    }

    /// Whether the text is a host that nodes without support for ranges store, but match with no client.
    #[must_use]
    pub fn requires_ranges(text: &str) -> bool {
        text.parse::<IpAddr>().is_err() && matches!(Self::parse(text), Ok(Self::Range(_)))
    }

    /// Whether it contains all addresses of IPv4 or of IPv6.
    #[must_use]
    pub fn is_unlimited(self) -> bool {
        match self {
            Self::Any => true,
            Self::Range(range) => range.prefix_len() == 0,
        }
    }

    /// Whether a client belongs to the host. An IPv4 client must have an IPv4 address, not a mapped one.
    #[must_use]
    pub fn contains(self, client: IpAddr) -> bool {
        match self {
            Self::Any => true,
            Self::Range(range) => range.contains(&client),
        }
    }
}

/// The spelling of Java, the only one in which Kafka matches a single address.
impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Any => f.write_str(WILDCARD),
            Self::Range(range) if range.prefix_len() < range.max_prefix_len() => {
                write!(f, "{range}")
            }
            Self::Range(IpNet::V4(single)) => write!(f, "{}", single.addr()),
            Self::Range(IpNet::V6(single)) => f.write_str(
                &single.addr().segments().map(|segment| format!("{segment:x}")).join(":"),
            ),
        }
    }
}

/// An address as Java reads it: leading zeros are decimal, and IPv6 can have brackets and the number of a zone.
fn parse_address(text: &str) -> Option<IpAddr> {
    if !text.contains(':') {
        let octets = text.split('.').map(|octet| u8::try_from(digits(octet, 3)?).ok());
        let octets: [u8; 4] = octets.collect::<Option<Vec<_>>>()?.try_into().ok()?;
        return Some(octets.into());
    }

    let text = text.strip_prefix('[').and_then(|text| text.strip_suffix(']')).unwrap_or(text);
    let (address, zone) = text.split_once('%').unwrap_or((text, "0"));
    digits(zone, 9)?;
    address.parse().ok().map(IpAddr::V6)
}

/// A number of at most `max` digits, without a sign.
fn digits(text: &str, max: usize) -> Option<u32> {
    let is_number = text.len() <= max && text.bytes().all(|byte| byte.is_ascii_digit());
    if is_number { text.parse().ok() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The results for ranges are those of Kafka 4.4.
    #[test]
    fn hosts_contain_their_clients() {
        for (host, inside, outside) in [
            ("10.0.0.0/8", "10.0.0.0 10.255.255.255", "9.255.255.255 11.0.0.0 a00::1"),
            ("10.0.0.5/8", "10.0.0.1", "11.0.0.5"),
            ("010.0.0.0/08", "10.0.0.1", "8.0.0.1"),
            ("192.168.1.128/25", "192.168.1.128 192.168.1.255", "192.168.1.127"),
            ("10.0.0.1/32", "10.0.0.1", "10.0.0.0"),
            ("10.0.0.0/0", "0.0.0.0 255.255.255.255", ":: ::1"),
            ("::/0", "::1 ffff::", "0.0.0.0 10.0.0.1"),
            ("2001:DB8::1/32", "2001:db8::5 2001:db8:ffff::", "2001:db9:: 32.1.13.184"),
            ("[::1]/128", "::1", ":: ::2"),
            ("fe80::1%1/64", "fe80::2", "fe81::1"),
            ("0:0:0:0:0:0:0:1", "::1", "0.0.0.1"),
            ("::FFFF:10.0.0.1", "10.0.0.1", "10.0.0.2"),
            ("fe80:0:0:0:0:0:0:2%2", "fe80::2", "fe80::3"),
        ] {
            let parsed = Host::parse(host).unwrap();
            let contains = |client: &str| parsed.contains(client.parse().unwrap());
            assert!(inside.split(' ').all(contains) && !outside.split(' ').any(contains), "{host}");
            assert_eq!(Host::parse(&parsed.to_string()), Ok(parsed));
        }
        assert_eq!(Host::parse("::1").unwrap().to_string(), "0:0:0:0:0:0:0:1");
    }

    #[test]
    fn other_texts_are_invalid() {
        for (error, texts) in [
            (InvalidHost::Name, "|localhost|10.0.0.*|10.0.0|10.0.0.1:9092|10.0.0.1,10.0.0.2"),
            (InvalidHost::Network, "/8|*/8|10.0.0/8|10.0.0.256/8| 10.0.0.0/8|host/8|g::/8"),
            (InvalidHost::Bits(32), "1.0.0.0/|1.0.0.0/33|1.0.0.0/+8|1.0.0.0/008|1.0.0.0/255.0.0.0"),
            (InvalidHost::Bits(128), "::1/129|::1/-1|1::/8/8|::/8 "),
            (InvalidHost::Mapped, "::ffff:10.0.0.0/104|::ffff:0:0/96"),
        ] {
            for text in texts.split('|') {
                assert_eq!(Host::parse(text), Err(error), "{text}");
            }
        }
    }
}
