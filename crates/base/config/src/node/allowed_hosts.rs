//! The names under which the HTTP listeners serve clients that need no login.
//!
//! A web page can point its own domain name at a node (DNS rebinding), and the browser then takes the node for the
//! origin of that page. The header `Host` still has the name of the page.

use std::net::IpAddr;

use super::{HttpAddress, Listener, values::Values};

const KEY: &str = "http.allowed.hosts";

/// The allowed domain names, in lower case. A name that begins with `*.` stands for all names below it.
#[derive(Clone, Debug, Default)]
pub struct AllowedHosts(Vec<String>);

impl AllowedHosts {
    /// These names and further ones.
    #[must_use]
    pub fn with(mut self, names: impl IntoIterator<Item = String>) -> Self {
        self.0.extend(names.into_iter().map(|name| name.to_ascii_lowercase()));
        self
    }

    /// Whether a host, without its port, is allowed. A stranger can register neither an address nor a name without a dot.
    #[must_use]
    pub fn contains(&self, host: &str) -> bool {
        let host = host.to_ascii_lowercase();
        let matches = |name: &String| match name.strip_prefix("*.") {
            Some(domain) => host.strip_suffix(domain).is_some_and(|rest| rest.ends_with('.')),
            None => *name == host,
        };
        !host.contains('.') || host.parse::<IpAddr>().is_ok() || self.0.iter().any(matches)
    }
}

/// `http.allowed.hosts`, and the names of this node in the other keys.
pub(super) fn resolve<'a>(
    values: &mut Values<'_>,
    listeners: &[Listener],
    addresses: impl Iterator<Item = &'a HttpAddress>,
) -> AllowedHosts {
    let listed = values.list(KEY);
    for invalid in listed.iter().filter(|name| !is_domain(name)) {
        let reason = format!(
            "`{invalid}` is not of the form kafka.example or *.kafka.example; write no scheme and no port"
        );
        values.reject(KEY, reason);
    }

    let advertised = listeners.iter().map(|listener| listener.advertised_host.clone());
    let bound = addresses.map(|address| address.host.clone());
    AllowedHosts::default().with(listed).with(advertised).with(bound)
}

fn is_domain(name: &str) -> bool {
    let domain = name.strip_prefix("*.").unwrap_or(name);
    !domain.is_empty() && domain.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c))
}
