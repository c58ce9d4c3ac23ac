//! Web console: of this node on the admin listener, and of any cluster with `chronik console`.

mod clients;
mod node_data;
mod session_store;
mod token;

use std::{
    collections::BTreeSet,
    net::Ipv4Addr,
    sync::{Arc, OnceLock},
};

use chronik_broker::Node;
use chronik_cli::{ConsoleArgs, Failure, Global};
use chronik_config::{
    AdminUsers, AllowedHosts, ConsoleMode, HttpAddress, Listener, NodeConfig, OidcClient,
};
use chronik_connect::Cluster;
use chronik_console::{ConnectClusters, IdentityProvider, Options};
pub(crate) use chronik_console::{Console, run_filter_process};
use chronik_env::{DecompressionBudget, Env};
use chronik_net::ListenerInfo;
use chronik_security::{Caller, sasl::Mechanism};
use tokio::sync::RwLock;

use self::{
    clients::ConsoleClients, node_data::NodeData, session_store::NodeSessions, token::Gate,
};
use crate::{
    access::AdminAccess,
    http,
    listener::{HttpListener, HttpListenerError},
    node_client::{ClientListener, NodeHandle},
};

/// Limit of the connections of `chronik console`.
const CONNECTIONS_MAX: usize = 256;

/// The console of a node; `None` if it is disabled, or if clients cannot use the node.
pub(crate) fn of_node(
    env: &Env,
    config: &NodeConfig,
    bound: &[Arc<ListenerInfo>],
    node: &Arc<RwLock<Option<Node>>>,
    decompression: &Arc<DecompressionBudget>,
    connect: &[Cluster],
) -> Option<Console> {
    if config.console == ConsoleMode::Off {
        return None;
    }
    let admin = config.admin_listener.as_ref()?;
    let needs_login = admin.users == AdminUsers::LoggedIn;

    let listeners = client_listeners(config, bound, needs_login);
    let shown = listeners.first()?.clone();
    let mut login_listeners = listeners;
    login_listeners.retain(|listener| admin.logins.contains(&listener.settings.name));
    let login_mechanisms: BTreeSet<Mechanism> =
        login_listeners.iter().flat_map(|listener| mechanisms(&listener.settings)).collect();
    let provider =
        config.oidc_client.as_ref().and_then(|client| identity_provider(client, &login_listeners));

    let node = NodeHandle::new(node);
    let sessions = NodeSessions {
        node: node.clone(),
        node_id: config.node_id,
        listeners: login_listeners,
        hashing_threads: config.concurrency.handshakes,
        logins: OnceLock::new(),
    };
    let anonymous = Caller::anonymous(shown.local_address());
    let clients =
        ConsoleClients { node: node.clone(), shown, decompression: Arc::clone(decompression) };
    let options = Options {
        client: clients.with_caller(anonymous).client,
        login: needs_login.then(|| Vec::from_iter(login_mechanisms)),
        provider,
        is_read_only: config.console == ConsoleMode::ReadOnly,
        warnings: warnings(config),
        own_node: Some(Arc::new(NodeData { node, clients })),
        sessions: Some(Arc::new(sessions)),
        registry: None,
        connect: ConnectClusters::new(env, connect.to_vec()),
    };
    Some(Console::new(env.clone(), options))
}

/// The listeners for clients. The first is the one that a user of the console most likely gives to `chronik -b` on this
/// machine: it accepts the same password, and needs no certificate.
fn client_listeners(
    config: &NodeConfig,
    bound: &[Arc<ListenerInfo>],
    needs_login: bool,
) -> Vec<ClientListener> {
    let all = config.listeners.iter().zip(bound);
    let mut listeners: Vec<ClientListener> = all
        .filter(|(settings, _)| settings.is_for_clients())
        .map(|(settings, bound)| ClientListener::new(settings, bound))
        .collect();

    listeners.sort_by_key(|ClientListener { settings, bound, .. }| {
        let accepts_passwords = mechanisms(settings).any(|one| one != Mechanism::OAuthBearer);
        let is_for_outside = bound.advertised_port != bound.address.port()
            || ["localhost", "127.0.0.1", "::1"].contains(&&*bound.advertised_host);
        (
            needs_login && !accepts_passwords,
            needs_login && settings.sasl.is_none(),
            settings.tls.is_some(),
            is_for_outside,
        )
    });
    listeners
}

fn mechanisms(listener: &Listener) -> impl Iterator<Item = Mechanism> {
    let mechanisms = listener.sasl.iter().flat_map(|sasl| &sasl.mechanisms);
    mechanisms.map(|(mechanism, _)| *mechanism)
}

/// The provider at which users of the console log in. It has the trust store of a listener that accepts its tokens.
fn identity_provider(
    client: &OidcClient,
    listeners: &[ClientListener],
) -> Option<IdentityProvider> {
    let settings = listeners.iter().filter_map(|listener| listener.settings.sasl.as_ref());
    let providers = settings.filter_map(|sasl| sasl.identity_provider.as_ref());
    let of_listener = providers.min_by_key(|provider| {
        let has_other_issuer =
            provider.rules.issuer.as_ref().is_some_and(|one| *one != client.issuer);
        (has_other_issuer, provider.rules.groups_claim.is_none())
    });

    let of_listener = of_listener?.clone();
    Some(IdentityProvider {
        issuer: client.issuer.clone(),
        client_id: client.id.clone(),
        client_secret: client.secret.clone(),
        scope: client.scope.clone(),
        parameters: client.parameters.clone(),
        clock_skew: of_listener.rules.clock_skew,
        authorities: Arc::new(move |env: &Env| of_listener.authorities(env)),
    })
}

/// Access that other machines have without protection.
fn warnings(config: &NodeConfig) -> Vec<String> {
    config.exposures.iter().map(|found| format!("Security: {}.", found.text)).collect()
}

/// `chronik console`: serves the console of any cluster on this machine until Ctrl-C.
pub(crate) async fn run(global: &Global, args: &ConsoleArgs) -> Result<(), Failure> {
    let cluster = chronik_cli::connect(global).await?;
    let host = Ipv4Addr::LOCALHOST.to_string();
    let address = HttpAddress { key: "--port", host, port: args.port, tls: None };
    let listener =
        HttpListener::bind(&cluster.env, &address, None).await.map_err(|error| match error {
            HttpListenerError::Bind { address, error, .. } => {
                Failure::other(format!("{address}: {error}; `--port 0` selects a free port"))
            }
            HttpListenerError::Tls { .. } => Failure::other(error.to_string()),
        })?;
    let options = Options {
        client: cluster.options,
        login: None,
        provider: None,
        is_read_only: cluster.is_read_only || args.read_only,
        warnings: Vec::new(),
        own_node: None,
        sessions: None,
        registry: cluster.registry,
        connect: ConnectClusters::new(&cluster.env, cluster.connect),
    };
    let gate = Gate::new(Console::new(cluster.env.clone(), options).router(), &cluster.env.rng);
    let origin = format!("http://{}:{}", address.host, listener.port);
    let printed_url = format!("{origin}{}", gate.path());
    let browser_url = format!("{origin}{}", gate.single_use_path());

    let access = AdminAccess { users: AdminUsers::Local, hosts: AllowedHosts::default() };
    let _serving =
        listener.start("console", http::service(gate.into_router(), access, CONNECTIONS_MAX));
    cluster.output.text(&format!("{printed_url}\n"))?;
    if !args.no_browser {
        chronik_cli::open_browser(&cluster.output, &browser_url);
    }
    chronik_cli::interrupted().await;
    Ok(())
}
