//! Node ID, roles and the metadata quorum.

use chronik_types::BrokerId;

use super::{HostPort, Listener, Quorum, Roles, Voter, listeners::Listeners, values::Values};

const ROLES: &str = "process.roles";
const VOTERS: &str = "controller.quorum.voters";
const BOOTSTRAP: &str = "controller.quorum.bootstrap.servers";
pub(super) const NAMES: &str = "controller.listener.names";

/// `node.id`, or `broker.id`.
pub(super) fn node_id(values: &mut Values<'_>) -> BrokerId {
    let id = values.int("node.id");
    let broker_id = values.int("broker.id");
    if broker_id < 0 {
        return BrokerId(id);
    }
    if values.is_set("node.id") && id != broker_id {
        values.reject(
            "broker.id",
            format!("{broker_id} differs from node.id={id}; remove broker.id"),
        );
    }
    values.derived.insert("node.id", broker_id.to_string());
    BrokerId(broker_id)
}

/// `process.roles`.
pub(super) fn roles(values: &mut Values<'_>) -> Roles {
    let roles = values.list(ROLES);
    let has = |role| roles.iter().any(|named| named == role);
    let roles = Roles { broker: has("broker"), controller: has("controller") };
    if !roles.broker && !roles.controller {
        let reason = "no role is set; set process.roles=broker,controller, or one of them";
        values.reject(ROLES, reason.to_owned());
    }
    roles
}

/// `controller.listener.names`, in order, in upper case.
pub(super) fn controller_listener_names(values: &Values<'_>) -> Vec<String> {
    let names = values.set_text(NAMES).unwrap_or_default();
    let names = names.split(',').map(|name| name.trim().to_uppercase());
    names.filter(|name| !name.is_empty()).collect()
}

/// The configured quorum, with valid addresses.
pub(super) fn parse(values: &mut Values<'_>) -> Quorum {
    Quorum { voters: voters(values), bootstrap_servers: bootstrap_servers(values) }
}

/// The quorum, checked against the roles and listeners of the node.
pub(super) fn resolve(
    values: &mut Values<'_>,
    node: BrokerId,
    roles: Roles,
    configured: Quorum,
    listeners: &Listeners,
) -> Quorum {
    let Quorum { mut voters, bootstrap_servers } = configured;
    let has_voters = !values.list(VOTERS).is_empty();
    if has_voters {
        check_own_voter(values, node, roles, &voters);
    } else if roles.controller {
        voters.extend(single_voter(node, listeners, &bootstrap_servers));
        check_bootstrap_servers(values, node, listeners, &bootstrap_servers);
    } else if values.list(BOOTSTRAP).is_empty() {
        let reason = format!(
            "a node without the controller role needs the address of a controller; set \
             {VOTERS}=id@host:port,… or {BOOTSTRAP}=host:port,…"
        );
        values.reject(VOTERS, reason);
    }
    let alone = voters.iter().all(|voter| voter.id == node) && !voters.is_empty();
    if !alone && (roles.broker || roles.controller) {
        check_controller_listener(values, roles, listeners);
    }
    if voters.len() > 1 && voters.len().is_multiple_of(2) {
        values.notices.push(format!(
            "{VOTERS} has {} voters; one voter fewer tolerates the same number of failures",
            voters.len()
        ));
    }
    Quorum { voters, bootstrap_servers }
}

/// This controller as the only voter, when no voters are configured. `None` if it joins an existing
/// quorum.
fn single_voter(node: BrokerId, listeners: &Listeners, bootstrap: &[HostPort]) -> Option<Voter> {
    let own = listeners.internal();
    match (bootstrap, own) {
        ([], own) => {
            let address = own.map_or_else(HostPort::default, Listener::advertised);
            Some(Voter { id: node, address })
        }
        ([only], Some(own)) if is_own(only, own) => Some(Voter { id: node, address: only.clone() }),
        _ => None,
    }
}

/// Rejects bootstrap servers that include this controller and others: controllers that form a new quorum
/// need each other's node IDs, which bootstrap servers do not provide.
fn check_bootstrap_servers(
    values: &mut Values<'_>,
    node: BrokerId,
    listeners: &Listeners,
    bootstrap: &[HostPort],
) {
    let own = listeners.internal();
    let includes_own = own.is_some_and(|own| bootstrap.iter().any(|server| is_own(server, own)));
    if includes_own && bootstrap.len() > 1 {
        let reason = format!(
            "it lists several controllers, but not their node IDs; set \
             {VOTERS}={node}@host:port,… with all controllers, on each of them"
        );
        values.reject(BOOTSTRAP, reason);
    }
}

/// Whether a bootstrap server is the controller listener of this node.
fn is_own(server: &HostPort, listener: &Listener) -> bool {
    const LOOPBACK: [&str; 3] = ["localhost", "127.0.0.1", "::1"];
    let everywhere = ["", "0.0.0.0", "::"].contains(&listener.host.as_str());
    let here = LOOPBACK.contains(&server.host.as_str())
        && (everywhere || LOOPBACK.contains(&listener.host.as_str()));
    *server == listener.advertised()
        || server.port == listener.port && (here || server.host == listener.host)
}

fn voters(values: &mut Values<'_>) -> Vec<Voter> {
    let mut voters: Vec<Voter> = Vec::new();
    for text in values.list(VOTERS) {
        let parsed = text.split_once('@').and_then(|(id, address)| {
            let id = id.trim().parse().ok().filter(|id| *id >= 0)?;
            Some(Voter { id: BrokerId(id), address: HostPort::parse(address)? })
        });
        let Some(voter) = parsed else {
            values.reject(VOTERS, format!("`{text}` is not of the form id@host:port"));
            continue;
        };
        if voters.iter().any(|other| other.id == voter.id) {
            values.reject(VOTERS, format!("voter {} is listed twice", voter.id));
        } else if let Some(other) = voters.iter().find(|other| other.address == voter.address) {
            let reason = format!(
                "voters {} and {} have the same address {}",
                other.id, voter.id, voter.address
            );
            values.reject(VOTERS, reason);
        }
        voters.push(voter);
    }
    voters
}

fn bootstrap_servers(values: &mut Values<'_>) -> Vec<HostPort> {
    let mut servers = Vec::new();
    for text in values.list(BOOTSTRAP) {
        match HostPort::parse(&text) {
            Some(server) => servers.push(server),
            None => values.reject(BOOTSTRAP, format!("`{text}` is not of the form host:port")),
        }
    }
    servers
}

/// Checks that the voters include this node if and only if it is a controller.
fn check_own_voter(values: &mut Values<'_>, node: BrokerId, roles: Roles, voters: &[Voter]) {
    let votes = voters.iter().any(|voter| voter.id == node);
    if roles.controller && !votes && !voters.is_empty() {
        let reason = format!(
            "it must include node {node}, which is a controller ({ROLES}); add \
             {node}@host:port, or set {ROLES}=broker"
        );
        values.reject(VOTERS, reason);
    }
    if !roles.controller && votes {
        let reason = format!(
            "it must not include node {node}, which is only a broker ({ROLES}); remove it, or set \
             {ROLES}=broker,controller"
        );
        values.reject(VOTERS, reason);
    }
}

/// Checks the controller listener, which is required in a cluster of several nodes: the nodes connect to
/// the controller listener of a controller, and to the inter-broker listener of a broker.
fn check_controller_listener(values: &mut Values<'_>, roles: Roles, listeners: &Listeners) {
    let names = controller_listener_names(values);
    if names.is_empty() {
        let reason = format!(
            "it is required in a cluster of several nodes; set {NAMES}=CONTROLLER{}",
            if roles.controller { " and add CONTROLLER://host:port to listeners" } else { "" }
        );
        return values.reject(NAMES, reason);
    }
    if roles.controller && !listeners.all.iter().any(|listener| listener.controller) {
        let name = names.first().map_or("CONTROLLER", String::as_str);
        let reason = format!(
            "there is no listener named {}, which is required by {NAMES}; add {name}://host:port",
            names.join(" or ")
        );
        values.reject("listeners", reason);
    }
}

/// Reports settings of features that this release does not support.
pub(super) fn report_unsupported_features(values: &mut Values<'_>) {
    if values.secret("delegation.token.secret.key").is_some() {
        let notice = "delegation.token.secret.key has no effect: delegation tokens are not supported; \
            use SCRAM users instead";
        values.notices.push(notice.to_owned());
    }
}
