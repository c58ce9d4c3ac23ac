//! Choice of the proxy for a URL, by the variables that curl reads.
//!
//! Unlike curl, this also reads `HTTP_PROXY`, and never uses a proxy for this machine: requests to it contain
//! passwords without encryption.

use hyper_util::client::proxy::matcher::Matcher;
use url::Url;

/// This machine, and the services with the credentials of a cloud.
const DIRECT_HOSTS: &str = "localhost,localhost.,127.0.0.0/8,::ffff:127.0.0.0/104,::1,0.0.0.0,::,\
                            169.254.0.0/16,fd00:ec2::/32";

/// Reads an environment variable.
pub(super) type Variables = dyn Fn(&str) -> Option<String> + Send + Sync;

/// The proxy that the environment names for one scheme.
pub(crate) struct Proxy {
    pub variable: String,
    /// It can contain a password.
    pub url: String,
    /// The hosts that are reached directly, in the form of `no_proxy`.
    pub exceptions: String,
}

impl Proxy {
    pub fn of_scheme(scheme: &str, variables: &dyn Fn(&str) -> Option<String>) -> Option<Self> {
        let read = |name: &str| {
            [name.to_owned(), name.to_uppercase()].into_iter().find_map(|name| {
                let value = variables(&name)?.trim().to_owned();
                (!value.is_empty()).then_some((name, value))
            })
        };

        let (variable, url) = read(&format!("{scheme}_proxy")).or_else(|| read("all_proxy"))?;
        let listed = read("no_proxy").map(|(_, list)| list).unwrap_or_default();
        (listed != "*").then(|| Self {
            variable,
            url,
            exceptions: format!("{DIRECT_HOSTS},{listed}"),
        })
    }

    /// The library would ignore an invalid proxy, and connect directly.
    pub fn check(&self) -> Result<(), String> {
        let matcher = Matcher::builder().all(&self.url).build_strict();
        matcher.map(drop).map_err(|_| {
            format!(
                "the variable {} is not the URL of a proxy; write [http|https|socks5|socks5h]://\
                 [USER:PASSWORD@]HOST:PORT, or add the host to no_proxy",
                self.variable
            )
        })
    }

    fn applies_to(&self, url: &Url) -> bool {
        // Only the exceptions count here, so that an invalid proxy does not affect them.
        let matcher = Matcher::builder().all("proxy.invalid").no(&self.exceptions).build_lossy();
        let origin = url.origin().ascii_serialization();
        origin.parse().is_ok_and(|origin| matcher.intercept(&origin).is_some())
    }
}

/// The proxy for `url`; `None` for a direct connection.
pub(super) fn select(url: &Url, variables: &Variables) -> Option<Proxy> {
    Proxy::of_scheme(url.scheme(), variables).filter(|proxy| proxy.applies_to(url))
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
        let proxy = select(&url.parse().unwrap(), &read);
        proxy.map(|proxy| proxy.check().map(|()| proxy.variable)).transpose()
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
            ("a.test", "id.A.test", true),
            ("a.test", "data.test", false),
            ("a.test", "a.test.example", false),
            (".a.test", "a.test", true),
            ("x, A.TEST,", "a.test", true),
            (", ,.", "a.test", false),
            ("192.0.2.1", "192.0.2.1", true),
            ("192.0.2.1", "192.0.2.10", false),
            ("2.1", "192.0.2.1", false),
            ("192.0.2.0/25", "192.0.2.127", true),
            ("192.0.2.0/25", "192.0.2.128", false),
            ("192.0.2.1/33", "192.0.2.1", false),
            ("0.0.0.0/0", "[2001:db8::1]", false),
            ("2001:db8::/32", "[2001:DB8::1]", true),
            ("2001:db8:0::1", "[2001:db8::1]", true),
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
