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

/// Determines how nodes authenticate each other. Clients must not be able to bypass their authentication through a
/// listener for other nodes. A node that is its only voter can reject all other nodes instead.
pub(super) fn resolve(
    values: &mut Values<'_>,
    listeners: &[Listener],
    only_voter: bool,
    new_secret: &str,
) -> NodeAuthentication {
    let optional = values.flag(OPTIONAL);
    if let Some(secret) = values.secret(SECRET) {
        let secrets = secrets(values, &secret);
        return NodeAuthentication::Secret { secrets, optional };
    }
    if optional {
        values.reject(OPTIONAL, format!("it requires {SECRET}; {}", suggestion(new_secret)));
    }
    let internal = || listeners.iter().filter(|listener| listener.internal);
    let mutual_tls = internal().next().is_some() && internal().all(has_mutual_tls);
    let nodes = super_users(values);
    if mutual_tls && !nodes.is_empty() {
        return NodeAuthentication::Certificates(Arc::new(nodes));
    }
    let authenticated = listeners.iter().find(|listener| is_authenticated(listener));
    let exposed = internal().find(|listener| !is_loopback(&listener.host));
    let secured = internal().find(|listener| listener.security_protocol() != 0);
    let reason = match (secured, authenticated, exposed) {
        (Some(listener), _, _) if mutual_tls => format!(
            "other nodes connect to listener {} with certificates, whose names must be super users; set \
             {SUPER_USERS}=User:NAME;User:NAME with the names of all nodes, or {}",
            listener.name,
            suggestion(new_secret)
        ),
        (Some(listener), _, _) => format!(
            "other nodes connect to listener {}, which uses TLS or SASL; {}",
            listener.name,
            suggestion(new_secret)
        ),
        (None, Some(authenticated), Some(exposed)) => format!(
            "clients must authenticate on listener {}, but any host can connect to listener {}, which is \
             for other nodes; {}",
            authenticated.name,
            exposed.name,
            suggestion(new_secret)
        ),
        // Kafka would replicate through the inter-broker listener, which can be the one with TLS.
        (None, None, Some(exposed)) if !only_voter && listeners.iter().any(|l| l.tls.is_some()) => {
            values.notices.push(format!(
                "records are replicated through listener {} without encryption; {SECRET} encrypts them",
                exposed.name
            ));
            return NodeAuthentication::None;
        }
        _ => return NodeAuthentication::None,
    };
    if !only_voter {
        values.reject(if mutual_tls { SUPER_USERS } else { SECRET }, reason);
    }
    NodeAuthentication::Rejected
}

fn suggestion(new_secret: &str) -> String {
    format!("add this line to the configuration of all nodes: {SECRET}={new_secret}")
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
/// without authentication, if other hosts can reach them. A node that is only a controller does not know the
/// listeners of the brokers; with a secret, it assumes that they are authenticated.
pub(super) fn restrict_listeners(values: &Values<'_>, listeners: &mut [Listener]) {
    let only_controller = listeners.iter().all(|listener| listener.controller);
    let authenticated = listeners.iter().any(is_authenticated)
        || (only_controller && values.secret(SECRET).is_some());
    for listener in listeners {
        listener.nodes_only = authenticated
            && listener.controller
            && !is_authenticated(listener)
            && !is_loopback(&listener.host);
    }
}
