//! Exposures: settings that are allowed, as in Kafka, but give other hosts more access than operators may expect.

use super::{
    AdminListener, AdminUsers, Authorizer, HttpAddress, HttpProxy, IdentityProvider, Listener,
    NodeAuthentication, OidcClient, RegistryListener,
    listener_security::{is_authenticated, is_loopback, requires_certificates},
};
use chronik_env::http::{is_exposed, web_url};
use chronik_security::{Principal, sasl::Mechanism};

/// One exposure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exposure {
    /// A word for metrics.
    pub kind: &'static str,
    /// What other hosts can do and, in parentheses, how the operator prevents it.
    pub text: String,
}

/// All exposures of a node.
pub(super) fn find(
    listeners: &[Listener],
    authorizer: Option<&Authorizer>,
    nodes: &NodeAuthentication,
    oidc_client: Option<&OidcClient>,
    admin: Option<&AdminListener>,
    registry: Option<&RegistryListener>,
    proxy: Option<&HttpProxy>,
) -> Vec<Exposure> {
    let mut found = Vec::new();
    let mut add = |kind, text| found.push(Exposure { kind, text });
    let nodes_are_open = matches!(nodes, NodeAuthentication::None);
    for listener in listeners.iter().filter(|listener| !is_loopback(&listener.host)) {
        let name = &listener.name;
        if !is_authenticated(listener) && listener.is_for_clients() {
            add(
                "open_listener",
                format!(
                    "any host can use listener {name} without a login (use SASL_SSL, or bind it to 127.0.0.1)"
                ),
            );
        }
        if listener.internal && nodes_are_open {
            add(
                "open_cluster",
                format!(
                    "any host can join the cluster through listener {name} (set the same cluster.secret on all nodes)"
                ),
            );
        }
        let sends_secret = |(mechanism, _): &(Mechanism, _)| {
            matches!(mechanism, Mechanism::Plain | Mechanism::OAuthBearer)
        };
        let sasl = listener.sasl.as_ref().filter(|_| listener.tls.is_none());
        if sasl.is_some_and(|sasl| sasl.mechanisms.iter().any(sends_secret)) {
            add(
                "plain_passwords",
                format!("listener {name} receives passwords without encryption (use SASL_SSL)"),
            );
        }
        let provider = listener.sasl.as_ref().and_then(|sasl| sasl.identity_provider.as_ref());
        let url = provider.map(IdentityProvider::shown_url).unwrap_or_default();
        if is_unencrypted(&url) {
            add(
                "open_token_keys",
                format!(
                    "the keys for tokens arrive without encryption from {url} (use https:// in sasl.oauthbearer.jwks.endpoint.url)"
                ),
            );
        }
    }
    match admin.filter(|admin| !is_loopback(&admin.address.host)) {
        Some(AdminListener { users: AdminUsers::Public, .. }) => {
            let text = "any host can use the web console without a login while console.public=true (remove this setting)";
            add("open_console", text.to_owned());
        }
        Some(AdminListener { users: AdminUsers::LoggedIn, address, .. })
            if address.tls.is_none() =>
        {
            let text = "admin.listener receives passwords without encryption (use https://)";
            add("plain_passwords", text.to_owned());
        }
        _ => {}
    }
    // The default address gives no further access, so it is not reported beside the listener for clients.
    let of_registry = registry.filter(|registry| !registry.is_default).and_then(|registry| {
        of_http(
            "the schema registry",
            &registry.address,
            registry.requires_login,
            &registry.sasl_listeners,
        )
    });
    let of_proxy = proxy.and_then(|proxy| {
        of_http("the HTTP proxy", &proxy.address, proxy.requires_login, &proxy.sasl_listeners)
    });
    for (kind, text) in of_registry.into_iter().chain(of_proxy) {
        add(kind, text);
    }
    if proxy.is_some_and(|proxy| {
        !proxy.requires_login && proxy.origins.iter().any(|origin| origin == "*")
    }) {
        let text = "any web page can use the HTTP proxy without a login (list the origins in http.proxy.cors.origins)";
        add("open_listener", text.to_owned());
    }
    let issuer = oidc_client.map_or("", |client| client.issuer.as_str());
    if is_unencrypted(issuer) {
        let text = format!(
            "the console receives tokens without encryption from {issuer} (use https:// in console.oidc.issuer)"
        );
        add("open_token_keys", text);
    }
    if matches!(nodes, NodeAuthentication::Secret { optional: true, .. }) {
        let text = "any host can join the cluster while cluster.secret.optional=true (remove this setting when all nodes have the secret)";
        add("open_cluster", text.to_owned());
    }
    let anonymous = Principal::anonymous();
    if authorizer.is_some_and(|authorizer| authorizer.super_users.contains(anonymous.as_str())) {
        let text = format!(
            "clients without a login have all rights: super.users has {anonymous} (remove this user)"
        );
        add("anonymous_super_user", text);
    }
    found
}

/// The exposure of an HTTP listener that has the logins of clients.
fn of_http(
    service: &str,
    address: &HttpAddress,
    requires_login: bool,
    sasl_listeners: &[String],
) -> Option<(&'static str, String)> {
    if is_loopback(&address.host) {
        return None;
    }
    let key = address.key;
    if !requires_login && !requires_certificates(address.tls.as_deref()) {
        let text = format!(
            "any host can use {service} without a login (require logins of clients, or bind {key} to 127.0.0.1)"
        );
        return Some(("open_listener", text));
    }
    let text = format!("{key} receives passwords without encryption (use https://)");
    (address.tls.is_none() && !sasl_listeners.is_empty()).then_some(("plain_passwords", text))
}

/// Whether other machines can read or change the responses of the server.
fn is_unencrypted(url: &str) -> bool {
    web_url(url).is_some_and(|url| is_exposed(&url))
}
