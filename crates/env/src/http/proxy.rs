//! Choice of the proxy for a URL, by the variables that curl reads.
//!
//! Unlike curl, this also reads `HTTP_PROXY`, and never uses a proxy for this machine: requests to it contain
//! passwords without encryption.

use std::net::IpAddr;

use ureq::{Proxy, http::Uri};

/// Reads an environment variable.
pub(super) type Variables = dyn Fn(&str) -> Option<String> + Send + Sync;

/// The proxy for `url`, with the name of its variable; `None` for a direct connection.
pub(super) fn select(url: &Uri, variables: &Variables) -> Result<Option<(String, Proxy)>, String> {
    let read = |name: &str| {
        [name.to_owned(), name.to_uppercase()].into_iter().find_map(|name| {
            let value = variables(&name)?.trim().to_owned();
            (!value.is_empty()).then_some((name, value))
        })
    };

    let host = normalize(url.host().unwrap_or_default());
    let exceptions = read("no_proxy").map(|(_, list)| list).unwrap_or_default();
    let mut exceptions = exceptions.split([',', ' ', '\t']);
    if is_this_machine(&host) || exceptions.any(|entry| matches(&normalize(entry), &host)) {
        return Ok(None);
    }

    let scheme = url.scheme_str().unwrap_or("http").to_lowercase();
    let Some((name, value)) = read(&format!("{scheme}_proxy")).or_else(|| read("all_proxy")) else {
        return Ok(None);
    };
    match Proxy::new(&value) {
        Ok(proxy) => Ok(Some((name, proxy))),
        // The value can contain a password.
        Err(_) => Err(format!(
            "the variable {name} is not the URL of a proxy; write [http|https|socks5|socks5h]://\
             [USER:PASSWORD@]HOST:PORT, or add {host} to no_proxy"
        )),
    }
}

/// In lower case, without the brackets of an IPv6 address and the final dot of a name.
fn normalize(host: &str) -> String {
    host.replace(['[', ']'], "").trim_end_matches('.').to_lowercase()
}

fn is_this_machine(host: &str) -> bool {
    if let Ok(address) = host.parse::<IpAddr>().map(|address| address.to_canonical()) {
        return address.is_loopback() || address.is_unspecified();
    }

    // Resolvers also accept `127.1`.
    let is_number = |part: &str| part.parse::<u32>().is_ok();
    let is_short_form =
        host.strip_prefix("127.").is_some_and(|rest| rest.split('.').all(is_number));
    is_short_form || is_in_domain(host, "localhost")
}

/// Whether an entry of `no_proxy` applies: `*`, an address, a range of addresses, or a domain with its subdomains.
fn matches(entry: &str, host: &str) -> bool {
    match host.parse::<IpAddr>() {
        _ if entry == "*" => true,
        Ok(address) => is_in_range(address, entry).unwrap_or(false),
        Err(_) => is_in_domain(host, entry.trim_start_matches('*').trim_start_matches('.')),
    }
}

fn is_in_domain(host: &str, domain: &str) -> bool {
    host.strip_suffix(domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}

/// `None` unless `range` is an address or a range of the same IP version.
fn is_in_range(address: IpAddr, range: &str) -> Option<bool> {
    let (network, prefix) = match range.split_once('/') {
        Some((network, prefix)) => (network, Some(prefix.parse::<u32>().ok()?)),
        None => (range, None),
    };
    let (common_bits, all_bits) = match (address, network.parse().ok()?) {
        (IpAddr::V4(a), IpAddr::V4(b)) => ((a.to_bits() ^ b.to_bits()).leading_zeros(), 32),
        (IpAddr::V6(a), IpAddr::V6(b)) => ((a.to_bits() ^ b.to_bits()).leading_zeros(), 128),
        _ => return None,
    };
    Some(common_bits >= prefix.unwrap_or(all_bits))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// The variable that selects the proxy of `url`.
    fn variable(url: &str, set: &[(&str, &str)]) -> Result<Option<String>, String> {
        let set: BTreeMap<String, String> =
            set.iter().map(|&(name, value)| (name.into(), value.into())).collect();
        let read = move |name: &str| set.get(name).cloned();
        Ok(select(&url.parse().unwrap(), &read)?.map(|(name, _)| name))
    }

    #[test]
    fn the_scheme_selects_the_variable_and_lower_case_wins() {
        let names =
            ["http_proxy", "HTTP_PROXY", "https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"];
        for (url, order) in [("http://a.test", [0, 1, 4, 5]), ("HTTPS://a.test", [2, 3, 4, 5])] {
            let mut set = names.map(|name| (name, "proxy.test:3128"));
            for next in order {
                assert_eq!(variable(url, &set), Ok(Some(names[next].to_owned())));
                set[next].1 = "";
            }
            assert_eq!(variable(url, &set), Ok(None), "the variables of the other scheme remain");
        }
    }

    #[test]
    fn this_machine_is_never_reached_through_a_proxy() {
        let uses_proxy = |host: &str| {
            variable(&format!("http://{host}:9644"), &[("all_proxy", "p:1")]).unwrap().is_some()
        };
        let local = "127.0.0.1 127.8.9.1 127.1 0.0.0.0 [::1] [::] [::ffff:127.0.0.1] localhost \
                     LocalHost. node.localhost user@localhost";
        for host in local.split(' ') {
            assert!(!uses_proxy(host), "{host}");
        }
        for host in ["localhost.test", "mylocalhost", "127.0.0.1.test", "localhost:1@a.test"] {
            assert!(uses_proxy(host), "{host}");
        }
    }

    #[test]
    fn no_proxy_lists_domains_addresses_and_ranges() {
        for (list, host, is_direct) in [
            ("*", "a.test", true),
            ("*", "192.0.2.1", true),
            ("a.test", "a.test", true),
            ("a.test", "id.A.test.", true),
            ("a.test", "data.test", false),
            ("a.test", "a.test.example", false),
            (".a.test", "a.test", true),
            ("*.a.test", "id.a.test", true),
            ("x, y A.TEST.,", "a.test", true),
            (", ,.", "a.test", false),
            ("192.0.2.1", "192.0.2.1", true),
            ("192.0.2.1", "192.0.2.10", false),
            ("2.1", "192.0.2.1", false),
            ("192.0.2.0/25", "192.0.2.127", true),
            ("192.0.2.0/25", "192.0.2.128", false),
            ("192.0.2.1/33", "192.0.2.1", false),
            ("0.0.0.0/0", "[2001:db8::1]", false),
            ("2001:db8::/32", "[2001:DB8::1]", true),
            ("[2001:db8:0::1]", "[2001:db8::1]", true),
        ] {
            for name in ["no_proxy", "NO_PROXY"] {
                let set = [("https_proxy", "p:1"), (name, list)];
                let found = variable(&format!("https://{host}/keys"), &set).unwrap();
                assert_eq!(found.is_none(), is_direct, "{name}={list} {host}");
            }
        }
    }

    #[test]
    fn an_invalid_proxy_is_an_error_without_its_password() {
        for value in ["ftp://ann:secret@p:1", "http://ann:secret word@p:1"] {
            let error = variable("https://a.test", &[("HTTPS_PROXY", value)]).unwrap_err();
            assert!(error.contains("HTTPS_PROXY") && !error.contains("secret"), "{error}");
            assert_eq!(variable("https://localhost", &[("HTTPS_PROXY", value)]), Ok(None));
        }
    }
}
