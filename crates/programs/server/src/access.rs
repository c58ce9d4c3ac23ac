//! Access to the HTTP listeners: which requests of browsers and of other machines are accepted.
//!
//! **Invariants**
//! - Other machines reach only health and metrics of the admin listener, unless users must log in or the console is public.
//! - A web page of another origin can neither change anything nor read more than health and metrics, also if its
//!   name is resolved to this machine (DNS rebinding).

use std::sync::Arc;

use axum::{
    Extension,
    extract::{Request, State},
    http::{
        HeaderMap, Method, StatusCode, Uri,
        header::{HOST, ORIGIN},
        uri::Authority,
    },
    middleware::Next,
    response::{IntoResponse, Response},
};
use chronik_config::{AdminUsers, AllowedHosts};
use chronik_security::ClientAddress;

use crate::listener::Peer;

/// The paths that monitoring systems use, from any machine and with any name in `Host`.
const FOR_MONITORING: [&str; 3] = ["/livez", "/readyz", "/metrics"];

/// Who may use an admin listener, and under which names.
pub(crate) struct AdminAccess {
    pub users: AdminUsers,
    pub hosts: AllowedHosts,
}

/// Rejects requests to the admin listener that are not allowed.
pub(crate) async fn check(
    State(access): State<Arc<AdminAccess>>,
    Extension(peer): Extension<Arc<Peer>>,
    Extension(ClientAddress(client)): Extension<ClientAddress>,
    request: Request,
    next: Next,
) -> Response {
    // A proxy on another machine can have a client on its own loopback address.
    let is_local = peer.address.ip().to_canonical().is_loopback() && client.is_loopback();
    match reason_to_reject(
        &access,
        is_local,
        request.method(),
        request.uri().path(),
        request.headers(),
    ) {
        None => {
            peer.admit();
            next.run(request).await
        }
        Some(reason) => (StatusCode::FORBIDDEN, format!("{reason}\n")).into_response(),
    }
}

fn reason_to_reject(
    access: &AdminAccess,
    is_local: bool,
    method: &Method,
    path: &str,
    headers: &HeaderMap,
) -> Option<&'static str> {
    if FOR_MONITORING.contains(&path) {
        return None;
    }
    // A proxy on this machine passes on the `Host` that a client of any machine has chosen.
    let is_local = is_local && !headers.contains_key("x-forwarded-prefix");
    if !is_local && access.users == AdminUsers::Local {
        return Some(
            "other machines can only use /livez, /readyz and /metrics, because clients need no login; see console.public",
        );
    }
    // The cookies of a session protect users who log in, because browsers do not send them to other names.
    let hosts = (access.users != AdminUsers::LoggedIn).then_some(&access.hosts);
    foreign_page(hosts, method, headers)
}

/// The reason if the request can come from a web page of another origin. Without `hosts`, any name is allowed.
///
/// The address of the peer proves nothing: a browser reaches a container through a published port.
pub(crate) fn foreign_page(
    hosts: Option<&AllowedHosts>,
    method: &Method,
    headers: &HeaderMap,
) -> Option<&'static str> {
    let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    if hosts.is_some_and(|hosts| !is_allowed(host, hosts)) {
        return Some(
            "the node does not know the domain name in the Host header; if the name is yours, add it to \
             http.allowed.hosts",
        );
    }
    let is_change = !matches!(*method, Method::GET | Method::HEAD);
    if is_change && let Some(origin) = headers.get(ORIGIN) {
        let origin = Uri::try_from(origin.as_bytes()).ok().filter(|uri| uri.scheme().is_some());
        let authority = origin.as_ref().and_then(Uri::authority);
        if authority.is_none_or(|authority| authority != host) {
            return Some("the request comes from a web page of another origin");
        }
    }
    None
}

/// Requests without a host do not come from browsers.
fn is_allowed(host: &str, hosts: &AllowedHosts) -> bool {
    let Ok(authority) = host.parse::<Authority>() else { return host.is_empty() };
    hosts.contains(authority.host().trim_start_matches('[').trim_end_matches(']'))
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    fn access(users: AdminUsers) -> AdminAccess {
        AdminAccess { users, hosts: AllowedHosts::default() }
    }

    fn accepts(
        users: AdminUsers,
        is_local: bool,
        method: Method,
        path: &str,
        host: &str,
        origin: &str,
    ) -> bool {
        let mut headers = HeaderMap::new();
        headers.insert(HOST, HeaderValue::from_str(host).unwrap());
        if !origin.is_empty() {
            headers.insert(ORIGIN, HeaderValue::from_str(origin).unwrap());
        }
        reason_to_reject(&access(users), is_local, &method, path, &headers).is_none()
    }

    #[test]
    fn only_own_pages_can_change_something() {
        let access = AdminUsers::Local;
        for (host, origin, expected) in [
            ("localhost:9644", "http://localhost:9644", true),
            ("127.0.0.1:9644", "", true),
            ("[::1]:9644", "http://[::1]:9644", true),
            ("", "", true),
            ("evil.example:9644", "http://evil.example:9644", false),
            ("localhost.evil.example", "", false),
            ("127.0.0.1:9644", "http://localhost:9644", false),
            ("127.0.0.1:9644", "http://127.0.0.1:80", false),
            ("127.0.0.1:9644", "https://evil.example", false),
            ("127.0.0.1:9644", "null", false),
        ] {
            assert_eq!(
                accepts(access, true, Method::POST, "/flush", host, origin),
                expected,
                "{host} {origin}"
            );
        }
        let foreign_read =
            accepts(access, true, Method::GET, "/api/v1/topics", "127.0.0.1:1", "http://a");
        assert!(foreign_read, "browsers do not show the response to the foreign page");
        assert!(!accepts(access, true, Method::GET, "/api/v1/topics", "evil.example", ""));
    }

    #[test]
    fn a_public_console_checks_the_name_for_each_peer() {
        let accepts = |path, host| accepts(AdminUsers::Public, false, Method::GET, path, host, "");
        assert!(!accepts("/api/v1/topics", "evil.example:9644"));
        assert!(accepts("/api/v1/topics", "kafka:9644") && accepts("/metrics", "evil.example"));
    }

    #[test]
    fn clients_of_a_proxy_are_other_machines() {
        let mut headers = HeaderMap::new();
        headers.insert("x-forwarded-prefix", HeaderValue::from_static("/kafka"));
        let accepts =
            |users| reason_to_reject(&access(users), true, &Method::GET, "/", &headers).is_none();
        assert!(
            !accepts(AdminUsers::Local)
                && accepts(AdminUsers::LoggedIn)
                && accepts(AdminUsers::Public)
        );
    }

    #[test]
    fn other_machines_need_a_login() {
        for path in [
            "/livez",
            "/readyz",
            "/metrics",
            "/",
            "/flush",
            "/loglevel",
            "/api/v1/topics",
            "/metrics/",
        ] {
            let accepts = |users| accepts(users, false, Method::GET, path, "node-1:9644", "");
            assert_eq!(accepts(AdminUsers::Local), FOR_MONITORING.contains(&path), "{path}");
            assert!(accepts(AdminUsers::LoggedIn) && accepts(AdminUsers::Public), "{path}");
        }
        let proxy = |users| {
            accepts(
                users,
                true,
                Method::POST,
                "/api/v1/topics",
                "kafka.example",
                "https://kafka.example",
            )
        };
        assert!(proxy(AdminUsers::LoggedIn) && !proxy(AdminUsers::Local));
    }
}
