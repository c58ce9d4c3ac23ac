//! `listeners`, `advertised.listeners` and related keys.

use std::{collections::BTreeSet, sync::Arc};

use super::{
    HostPort, Listener, Roles,
    endpoint::Endpoint,
    listener_security,
    quorum::{self, NAMES},
    values::Values,
};
use crate::Machine;
use chronik_security::jaas::Section;

const INTER_BROKER: &str = "inter.broker.listener.name";

/// The listeners of a node.
pub(super) struct Listeners {
    /// In the order of `listeners`.
    pub all: Vec<Listener>,
}

impl Listeners {
    /// The listener for other nodes, if any.
    pub(super) fn internal(&self) -> Option<&Listener> {
        self.all.iter().find(|listener| listener.internal)
    }
}

fn join(endpoints: &[Endpoint]) -> String {
    endpoints.iter().map(Endpoint::to_string).collect::<Vec<_>>().join(",")
}

/// All listeners. `own_voter` is the address of this node in `controller.quorum.voters`.
pub(super) fn resolve(
    values: &mut Values<'_>,
    roles: Roles,
    own_voter: Option<&HostPort>,
    machine: &Machine,
    jaas: &[Section],
) -> Listeners {
    let controllers = quorum::controller_listener_names(values);
    let is_controller = |endpoint: &Endpoint| controllers.contains(&endpoint.name);
    let advertised = values
        .set_text("advertised.listeners")
        .map(|text| parse_all(values, "advertised.listeners", &text));
    let all = bound_endpoints(values, advertised.as_deref());
    check_distinct(values, &all);
    check_roles(values, roles, &all, &is_controller);
    let advertised = advertised.unwrap_or_default();
    for endpoint in &advertised {
        if !all.iter().any(|listener| listener.name == endpoint.name) {
            let reason = format!("`{}` is not a listener in `listeners`", endpoint.name);
            values.reject("advertised.listeners", reason);
        }
    }
    let protocols = listener_security::protocols(values, &all, &controllers);
    listener_security::report_unknown_listeners(values, &all);
    let clients: Vec<_> = all.iter().filter(|endpoint| !is_controller(endpoint)).collect();
    let inter_broker = inter_broker(values, &clients);
    let all: Vec<_> = all
        .iter()
        .map(|endpoint| {
            let controller = is_controller(endpoint);
            let between_brokers =
                !roles.controller && inter_broker.as_deref() == Some(endpoint.name.as_str());
            let own_voter = own_voter.filter(|_| controller);
            let address = advertise(values, endpoint, &advertised, own_voter, machine);
            let security = listener_security::resolve(values, &endpoint.name, &protocols, jaas);
            Listener {
                name: endpoint.name.clone(),
                host: endpoint.address.host.clone(),
                port: endpoint.address.port,
                advertised_host: address.host,
                advertised_port: address.port,
                controller,
                internal: controller || between_brokers,
                nodes_only: false,
                tls: security.tls.map(Arc::new),
                sasl: security.sasl.map(Arc::new),
            }
        })
        .collect();
    let shown: Vec<_> = all
        .iter()
        .map(|listener| Endpoint { name: listener.name.clone(), address: listener.advertised() })
        .collect();
    values.derived.insert("advertised.listeners", join(&shown));
    Listeners { all }
}

/// Checks the listeners against the roles: a broker has a listener for clients, only a controller has
/// controller listeners, and a node that is only a controller has no other listeners.
fn check_roles(
    values: &mut Values<'_>,
    roles: Roles,
    all: &[Endpoint],
    is_controller: &dyn Fn(&Endpoint) -> bool,
) {
    const KEY: &str = "listeners";
    if roles.broker && all.iter().all(is_controller) {
        let reason =
            "there is no listener for clients; add one, such as PLAINTEXT://127.0.0.1:9092";
        values.reject(KEY, reason.to_owned());
    }
    for endpoint in all {
        if is_controller(endpoint) && !roles.controller {
            let reason = format!(
                "{endpoint} is a controller listener ({NAMES}), but this node is not a controller \
                 (process.roles); remove it, or set process.roles=broker,controller"
            );
            values.reject(KEY, reason);
        } else if !is_controller(endpoint) && !roles.broker {
            let reason = format!(
                "{endpoint} is for clients, but this node is not a broker (process.roles); remove it, \
                 add it to {NAMES}, or set process.roles=broker,controller"
            );
            values.reject(KEY, reason);
        }
    }
}

/// The endpoints to bind: `listeners`, or else the advertised ports on all addresses, as in Kafka's
/// container image.
fn bound_endpoints(values: &mut Values<'_>, advertised: Option<&[Endpoint]>) -> Vec<Endpoint> {
    match advertised {
        Some(advertised) if !values.is_set("listeners") => {
            let everywhere = |endpoint: &Endpoint| Endpoint {
                name: endpoint.name.clone(),
                address: HostPort { host: String::new(), port: endpoint.address.port },
            };
            let all: Vec<_> = advertised.iter().map(everywhere).collect();
            values.derived.insert("listeners", join(&all));
            all
        }
        _ => {
            let text = values.text("listeners");
            parse_all(values, "listeners", &text)
        }
    }
}

fn parse_all(values: &mut Values<'_>, key: &'static str, text: &str) -> Vec<Endpoint> {
    let mut endpoints = Vec::new();
    for part in text.split(',').filter(|part| !part.trim().is_empty()) {
        match Endpoint::parse(part) {
            Some(endpoint) => endpoints.push(endpoint),
            None => {
                let reason = format!("`{}` is not of the form NAME://host:port", part.trim());
                values.reject(key, reason);
            }
        }
    }
    endpoints
}

fn check_distinct(values: &mut Values<'_>, endpoints: &[Endpoint]) {
    let mut names = BTreeSet::new();
    let mut addresses = BTreeSet::new();
    for endpoint in endpoints {
        if !names.insert(&endpoint.name) {
            values.reject("listeners", format!("two listeners are named {}", endpoint.name));
        }
        if endpoint.address.port != 0 && !addresses.insert(&endpoint.address) {
            let reason = format!("two listeners have port {}", endpoint.address.port);
            values.reject("listeners", reason);
        }
    }
}

/// The listener for connections between brokers: the configured one, else the one named after the
/// configured protocol, else the first.
fn inter_broker(values: &mut Values<'_>, clients: &[&Endpoint]) -> Option<String> {
    let known = |name: &str| clients.iter().any(|endpoint| endpoint.name == name);
    let Some(named) = values.set_text(INTER_BROKER) else {
        let protocol = values.text("security.inter.broker.protocol");
        let first = clients.first().map(|endpoint| endpoint.name.clone());
        return Some(protocol).filter(|name| known(name)).or(first);
    };
    let name = named.to_uppercase();
    if !clients.is_empty() && !known(&name) {
        let all: Vec<_> = clients.iter().map(|endpoint| endpoint.name.as_str()).collect();
        let reason =
            format!("`{named}` is not a client listener in `listeners`; set {}", all.join(" or "));
        values.reject(INTER_BROKER, reason);
    }
    Some(name).filter(|name| known(name))
}

/// The advertised address of a listener.
fn advertise(
    values: &mut Values<'_>,
    endpoint: &Endpoint,
    advertised: &[Endpoint],
    own_voter: Option<&HostPort>,
    machine: &Machine,
) -> HostPort {
    let configured = advertised.iter().find(|other| other.name == endpoint.name);
    let (key, mut address) = match configured {
        Some(endpoint) => ("advertised.listeners", endpoint.address.clone()),
        None => ("listeners", endpoint.address.clone()),
    };
    if let (None, Some(vote)) = (configured, own_voter) {
        return vote.clone();
    }
    if address.host.is_empty() {
        address.host = machine.host_name.clone().unwrap_or_else(|| "localhost".to_owned());
    }
    if address.is_wildcard() {
        let name = &endpoint.name;
        let reason = format!(
            "clients cannot connect to {name}://{address}; set advertised.listeners={name}://<host \
             name or address of this machine>:{}",
            address.port
        );
        values.reject(key, reason);
    }
    address
}
