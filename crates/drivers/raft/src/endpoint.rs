//! `host:port` endpoints of controller listeners.

/// Splits `endpoint` into host and port; an IPv6 address is in brackets. `None` if it is empty or
/// invalid.
pub(crate) fn parse_endpoint(endpoint: &str) -> Option<(String, u16)> {
    let (host, port) = endpoint.rsplit_once(':')?;
    let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    (!host.is_empty()).then_some((host.to_owned(), port.parse().ok()?))
}

/// The inverse of [`parse_endpoint`].
pub(crate) fn format_endpoint(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_are_parsed_into_host_and_port() {
        assert_eq!(parse_endpoint("a.b:9093"), Some(("a.b".to_owned(), 9093)));
        assert_eq!(parse_endpoint("[::1]:9093"), Some(("::1".to_owned(), 9093)));
        for invalid in ["", "a", ":9093", "a:", "a:99999"] {
            assert_eq!(parse_endpoint(invalid), None, "{invalid}");
        }
    }
}
