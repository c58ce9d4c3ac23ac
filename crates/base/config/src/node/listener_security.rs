//! Security of the listeners: protocols, and the requirements that follow from authentication.
//!
//! **Invariant:** a node does not start if the configuration requests a protection that it cannot provide.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::{
    HttpAddress, Listener, Sasl, Tls, admin_listener,
    endpoint::Endpoint,
    registry_listener, sasl,
    tls::{self, ClientAuth},
    values::Values,
};
use chronik_config_keys::{broker_key, listener_key};
use chronik_security::{
    jaas::Section,
    sasl::{Mechanism, TokenRules},
};

const PROTOCOLS: &str = "listener.security.protocol.map";
const CLIENT_AUTH: &str = "ssl.client.auth";
const GROUPS_CLAIM: &str = "sasl.oauthbearer.groups.claim.name";
pub(super) const SUPER_USERS: &str = "super.users";

/// The settings of the authorizer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Authorizer {
    /// `super.users`, each with its type, such as `User:admin`.
    pub super_users: BTreeSet<String>,
    /// `allow.everyone.if.no.acl.found`.
    pub allow_without_acl: bool,
}

/// `authorizer.class.name` and its settings. Both authorizers of Kafka select the built-in one.
pub(super) fn authorizer(values: &mut Values<'_>) -> Option<Authorizer> {
    const KEY: &str = "authorizer.class.name";
    const CLASSES: [&str; 2] = [
        "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "kafka.security.authorizer.AclAuthorizer",
    ];
    const OPEN_ACCESS: &str = "allow.everyone.if.no.acl.found";
    if !values.is_set(KEY) && values.set_flag(OPEN_ACCESS) == Some(false) {
        let reason = format!(
            "without an authorizer, each client may do everything; set {KEY}={}, or remove this key",
            CLASSES[0]
        );
        values.reject(OPEN_ACCESS, reason);
    }

    let class = values.set_text(KEY)?;
    if !CLASSES.contains(&class.as_str()) {
        let reason = format!("the Java class {class} cannot be loaded; set {}", CLASSES[0]);
        values.reject(KEY, reason);
    }
    Some(Authorizer {
        super_users: super_users(values),
        allow_without_acl: values.flag(OPEN_ACCESS),
    })
}

/// `super.users`.
pub(super) fn super_users(values: &mut Values<'_>) -> BTreeSet<String> {
    let users = values.text(SUPER_USERS);
    users.split(';').map(str::trim).filter(|user| !user.is_empty()).map(str::to_owned).collect()
}

/// Checks that the names of super users have a type.
pub(super) fn check_super_users(values: &mut Values<'_>) {
    if let Some(user) = super_users(values).iter().find(|user| !user.contains(':')) {
        let reason = format!("`{user}` has no type; write User:{user}");
        values.reject(SUPER_USERS, reason);
    }
    for name in
        super_users(values).iter().filter(|name| chronik_security::acl::is_group_or_role(name))
    {
        values.notices.push(format!(
            "{name} in {SUPER_USERS} has no effect, because only users can be super users; \
             give it rights with `chronik acl grant`"
        ));
    }
}

/// The security protocol of a listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Protocol {
    tls: bool,
    sasl: bool,
}

/// The security settings of a listener.
pub(super) struct ListenerSecurity {
    pub(super) tls: Option<Tls>,
    pub(super) sasl: Option<Sasl>,
}

/// The security settings of the listener `name`.
pub(super) fn resolve(
    values: &mut Values<'_>,
    name: &str,
    protocols: &BTreeMap<String, Protocol>,
    jaas: &[Section],
) -> ListenerSecurity {
    let protocol = protocols.get(name).copied();
    let protocol = protocol.unwrap_or(Protocol { tls: false, sasl: false });
    let mut values = values.for_listener(name);
    if !protocol.tls {
        tls::reject_client_certificates(&mut values, "give it the protocol SSL or SASL_SSL");
    }
    ListenerSecurity {
        tls: protocol.tls.then(|| tls::resolve(&mut values, name, protocol.sasl)).flatten(),
        sasl: protocol.sasl.then(|| sasl::resolve(&mut values, name, jaas)),
    }
}

/// The protocol of each listener, from `listener.security.protocol.map`.
pub(super) fn protocols(
    values: &mut Values<'_>,
    endpoints: &[Endpoint],
    controllers: &[String],
) -> BTreeMap<String, Protocol> {
    let configured = protocol_map(values, controllers);
    let mut protocols = BTreeMap::new();
    for Endpoint { name, .. } in endpoints {
        let protocol = match configured.get(name).map(String::as_str) {
            Some("PLAINTEXT") => Protocol { tls: false, sasl: false },
            Some("SSL") => Protocol { tls: true, sasl: false },
            Some("SASL_PLAINTEXT") => Protocol { tls: false, sasl: true },
            Some("SASL_SSL") => Protocol { tls: true, sasl: true },
            Some(other) => {
                let reason = format!("unknown security protocol {other} of listener {name}");
                values.reject(PROTOCOLS, reason);
                continue;
            }
            None => {
                let reason = format!(
                    "it has no entry for listener {name}; add {name}:PLAINTEXT or {name}:SSL"
                );
                values.reject(PROTOCOLS, reason);
                continue;
            }
        };
        protocols.insert(name.clone(), protocol);
    }
    protocols
}

/// The configured names in upper case. By default, controller listeners are PLAINTEXT.
fn protocol_map(values: &mut Values<'_>, controllers: &[String]) -> BTreeMap<String, String> {
    let text = values.text(PROTOCOLS);
    let mut map = BTreeMap::new();
    if !values.is_set(PROTOCOLS) {
        map.extend(controllers.iter().map(|name| (name.clone(), "PLAINTEXT".to_owned())));
    }
    for part in text.split(',').filter(|part| !part.trim().is_empty()) {
        match part.split_once(':') {
            Some((name, protocol)) => {
                map.insert(name.trim().to_uppercase(), protocol.trim().to_uppercase());
            }
            None => {
                let reason = format!("`{}` is not of the form NAME:PROTOCOL", part.trim());
                values.reject(PROTOCOLS, reason);
            }
        }
    }
    map
}

/// Reports keys for a listener that does not exist. Nodes with different roles can share such keys, so only a
/// protection for a name that the cluster does not know is an error.
pub(super) fn report_unknown_listeners(values: &mut Values<'_>, endpoints: &[Endpoint]) {
    const HTTP: [&str; 3] =
        [admin_listener::NAME, registry_listener::NAME, super::http_proxy::NAME];
    let mapped = values.set_text(PROTOCOLS).unwrap_or_default();
    let mapped =
        Vec::from_iter(mapped.split(',').filter_map(|part| Some(part.split_once(':')?.0.trim())));

    for (key, value) in values.set_values() {
        let Some(rest) = key.strip_prefix("listener.name.") else { continue };
        let is_of = |name: &str| {
            rest.strip_prefix(&name.to_lowercase()).is_some_and(|key| key.starts_with('.'))
        };
        if HTTP.into_iter().any(is_of) || endpoints.iter().any(|endpoint| is_of(&endpoint.name)) {
            continue;
        }

        const CAUSE: &str = "`listeners` has no listener with this name (in lower case)";
        if is_protection(key, value) && !mapped.iter().copied().any(is_of) {
            values.reject_name(key, format!("{CAUSE}; correct the name, or remove the key"));
        } else {
            values.notices.push(format!("{key} has no effect: {CAUSE}"));
        }
    }
}

/// Whether a listener without this setting admits more clients, or gives them more rights.
fn is_protection(name: &str, value: &str) -> bool {
    match broker_key(name).map(|key| key.name) {
        Some(CLIENT_AUTH) => value.trim() == "required",
        Some(GROUPS_CLAIM) => true,
        _ => false,
    }
}

/// Rejects a demand for certificates that no listener follows. As in Kafka, those with SASL ignore the key without
/// their prefix.
pub(super) fn check_client_certificates(
    values: &mut Values<'_>,
    listeners: &[Listener],
    http_addresses: [Option<&HttpAddress>; 3],
) {
    let of_kafka = listeners.iter().map(|listener| listener.tls.as_deref());
    let of_http = http_addresses.into_iter().flatten().map(|address| address.tls.as_deref());
    if values.text(CLIENT_AUTH) != "required" || of_kafka.chain(of_http).any(requires_certificates)
    {
        return;
    }

    if listeners.iter().any(Listener::is_for_clients)
        && listeners.iter().all(|one| one.tls.is_none())
    {
        let reason = "no listener uses TLS; give the clients the protocol SSL, or remove the key";
        values.reject(CLIENT_AUTH, reason.to_owned());
    }

    let with_both = listeners.iter().filter(|one| one.sasl.is_some() && one.tls.is_some());
    for Listener { name, .. } in with_both {
        let own = format!("listener.name.{}.{CLIENT_AUTH}", name.to_lowercase());
        if !values.is_set(&own) {
            let reason = format!(
                "listener {name} has SASL, and would admit clients without a certificate; set {own} to \
                 required or none"
            );
            values.reject(CLIENT_AUTH, reason);
        }
    }
}

/// Rejects a listener at which a token would lose its groups, and so pass the entries that deny them access.
pub(super) fn check_groups_claims(values: &mut Values<'_>, listeners: &[Listener]) {
    // A listener without an expected issuer accepts each one.
    let shares_issuer = |a: &TokenRules, b: &TokenRules| {
        a.issuer.as_ref().zip(b.issuer.as_ref()).is_none_or(|(a, b)| a == b)
    };
    let with_tokens = listeners.iter().filter_map(|listener| {
        Some((&listener.name, &listener.sasl.as_ref()?.identity_provider.as_ref()?.rules))
    });

    for (name, rules) in with_tokens.clone().filter(|(_, rules)| rules.groups_claim.is_none()) {
        let mut others = with_tokens.clone();
        let with_groups =
            others.find(|(_, other)| other.groups_claim.is_some() && shares_issuer(other, rules));
        if let Some((other, _)) = with_groups {
            let reason = format!(
                "listener {other} reads the groups of tokens, but listener {name} would ignore the ACLs that deny \
                 them access; set the key for both"
            );
            values.reject(GROUPS_CLAIM, reason);
        }
    }
}

/// Checks prefixes with which a key of security is never read.
pub(super) fn check_prefixes(values: &mut Values<'_>) {
    const OF_NODE: [&str; 3] =
        ["authorizer.class.name", "super.users", "allow.everyone.if.no.acl.found"];
    for name in values.set_keys() {
        let (Some(suffix), Some(key)) = (listener_key(name), broker_key(name)) else { continue };
        let mechanism = suffix.strip_suffix(key.name).and_then(|rest| rest.strip_suffix('.'));
        let is_read = |text: &str| {
            text == text.to_lowercase() && Mechanism::from_name(&text.to_uppercase()).is_some()
        };
        if OF_NODE.contains(&key.name) {
            values.reject_name(name, format!("it applies to all listeners; write {}", key.name));
        } else if mechanism.is_some_and(|text| !is_read(text)) {
            const CAUSE: &str = "the mechanisms are plain, scram-sha-256, scram-sha-512 and oauthbearer (in lower case)";
            // The keys of Kerberos do no harm, because no listener starts with that mechanism.
            match mechanism {
                Some("gssapi") => values.notices.push(format!("{name} has no effect: {CAUSE}")),
                _ => values.reject_name(name, CAUSE.to_owned()),
            }
        }
    }
}

/// Whether a client needs a certificate or a login.
pub(super) fn is_authenticated(listener: &Listener) -> bool {
    listener.sasl.is_some() || requires_certificates(listener.tls.as_deref())
}

pub(super) fn requires_certificates(tls: Option<&Tls>) -> bool {
    tls.is_some_and(|tls| tls.client_auth == ClientAuth::Required)
}

/// Whether only processes of this machine can connect to a listener with this host.
pub(super) fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}
