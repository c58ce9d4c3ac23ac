//! Authentication between nodes: `cluster.secret`, or mutual TLS.

use std::{collections::BTreeSet, sync::Arc};

use chronik_types::Secret;

use super::{
    Listener,
    listener_security::{SUPER_USERS, is_authenticated, is_loopback, super_users},
    tls::ClientAuth,
    values::Values,
};

const SECRET: &str = "cluster.secret";
const OPTIONAL: &str = "cluster.secret.optional";
/// A shorter secret could be guessed by a host that has received a proof.
const SECRET_LENGTH_MIN: usize = 32;
/// It has no generated secret, because errors go to the log.
const REMEDY: &str = "give all nodes the same cluster.secret, for example from `openssl rand -hex 32` \
                      (docs/security.md#authentication-between-nodes)";

/// How the nodes of a cluster authenticate each other.
#[derive(Clone)]
pub enum NodeAuthentication {
    /// They do not: every host that reaches the port can connect as a node.
    None,
    /// All other nodes are rejected, because they could bypass the authentication of clients.
    Rejected,
    /// `cluster.secret`: a node proves that it knows one of the secrets.
    Secret {
        /// One secret, or two during a rotation.
        secrets: Vec<Secret>,
        /// `cluster.secret.optional`: whether nodes without a secret are accepted.
        optional: bool,
    },
    /// Mutual TLS: the principals that the certificates of nodes can have.
    Certificates(Arc<BTreeSet<String>>),
}

/// Determines how nodes authenticate each other. A listener for other nodes must bypass neither the authentication nor
/// the encryption of clients. A node that is its only voter can reject all other nodes instead.
pub(super) fn resolve(
    values: &mut Values<'_>,
    listeners: &[Listener],
    only_voter: bool,
) -> NodeAuthentication {
    let optional = values.flag(OPTIONAL);
    if let Some(secret) = values.secret(SECRET) {
        let secrets = secrets(values, &secret);
        return NodeAuthentication::Secret { secrets, optional };
    }
    if optional {
        values.reject(OPTIONAL, format!("it requires {SECRET}; {REMEDY}"));
    }
    let internal = || listeners.iter().filter(|listener| listener.internal);
    let mutual_tls = internal().next().is_some() && internal().all(has_mutual_tls);
    let nodes = super_users(values);
    if mutual_tls && !nodes.is_empty() {
        return NodeAuthentication::Certificates(Arc::new(nodes));
    }

    let Some(reason) = reason_for_authentication(listeners, mutual_tls) else {
        return NodeAuthentication::None;
    };
    if !only_voter {
        values.reject(if mutual_tls { SUPER_USERS } else { SECRET }, reason);
    }
    NodeAuthentication::Rejected
}

/// The reason why other nodes need credentials, with the remedy; `None` for an open cluster.
fn reason_for_authentication(listeners: &[Listener], mutual_tls: bool) -> Option<String> {
    let internal = || listeners.iter().filter(|listener| listener.internal);

    if let Some(secured) = internal().find(|listener| listener.security_protocol() != 0) {
        let name = &secured.name;
        return Some(match mutual_tls {
            true => format!(
                "other nodes connect to listener {name} with certificates, whose names must be super users; set \
                 {SUPER_USERS}=User:NAME;User:NAME with the names of all nodes, or {REMEDY}"
            ),
            false => {
                format!("other nodes connect to listener {name}, which uses TLS or SASL; {REMEDY}")
            }
        });
    }

    // A loopback address is no protection, because each account of the machine can connect to it.
    if let Some(authenticated) = listeners.iter().find(|listener| is_authenticated(listener)) {
        return Some(format!(
            "clients must authenticate on listener {}, but anyone who reaches listener {} could join as a node; \
             {REMEDY}",
            authenticated.name,
            internal().next()?.name
        ));
    }

    // Kafka would replicate through the inter-broker listener, which can be the one with TLS.
    let encrypted = listeners.iter().find(|listener| listener.tls.is_some())?;
    let exposed = internal().find(|listener| !is_loopback(&listener.host))?;
    Some(format!(
        "listener {} uses TLS, but records would be replicated through listener {} without encryption; {REMEDY}",
        encrypted.name, exposed.name
    ))
}

fn secrets(values: &mut Values<'_>, text: &Secret) -> Vec<Secret> {
    let secrets: Vec<_> = text.expose().split(',').map(|part| Secret::new(part.trim())).collect();
    if secrets.len() > 2 {
        let reason = "it contains more than two secrets; set the new one and the previous one";
        values.reject(SECRET, reason.to_owned());
    }
    if secrets.iter().any(|secret| secret.expose().len() < SECRET_LENGTH_MIN) {
        let reason = format!(
            "a secret has less than {SECRET_LENGTH_MIN} characters; generate one with `openssl rand -hex 32`"
        );
        values.reject(SECRET, reason);
    }
    secrets
}

fn has_mutual_tls(listener: &Listener) -> bool {
    listener.sasl.is_none()
        && listener.tls.as_ref().is_some_and(|tls| tls.client_auth == ClientAuth::Required)
}

/// Marks the listeners on which clients could bypass the authentication of another listener: controller listeners
/// without authentication. A node that is only a controller does not know the listeners of the brokers;
/// with a secret, it assumes that they are authenticated.
pub(super) fn restrict_listeners(values: &Values<'_>, listeners: &mut [Listener]) {
    let only_controller = listeners.iter().all(|listener| listener.controller);
    let authenticated = listeners.iter().any(is_authenticated)
        || (only_controller && values.secret(SECRET).is_some());
    for listener in listeners {
        listener.nodes_only = authenticated && listener.controller && !is_authenticated(listener);
    }
}
