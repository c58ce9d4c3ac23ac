//! Web console: of this node on the admin listener, and of any cluster with `chronik console`.

mod node_data;
mod session_store;

use std::{net::Ipv4Addr, sync::Arc};

use chronik_broker::Node;
use chronik_cli::{ConsoleArgs, Failure, Global};
use chronik_client::AddressMap;
use chronik_config::{AdminUsers, ConsoleMode, HttpAddress, Listener, NodeConfig, OidcClient};
pub(crate) use chronik_console::{Console, run_filter_process};
use chronik_console::{IdentityProvider, Options};
use chronik_env::{DecompressionBudget, Env};
use chronik_net::ListenerInfo;
use chronik_security::sasl::Mechanism;
use chronik_types::CONSOLE_CLIENT_ID;
use tokio::sync::RwLock;

use self::{node_data::NodeData, session_store::NodeSessions};
use crate::{
    http,
    listener::{HttpListener, HttpListenerError},
    own_client,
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
) -> Option<Console> {
    if config.console == ConsoleMode::Off {
        return None;
    }
    let needs_login = config.admin_listener.as_ref()?.users == AdminUsers::LoggedIn;
    let listeners = config.listeners.iter().zip(bound);
    let usable = listeners.filter(|(listener, _)| listener.is_for_clients());
    // Passwords are checked by a listener with SASL. TLS is not necessary within this machine.
    let (listener, bound) = usable.clone().min_by_key(|(listener, bound)| {
        let accepts_passwords = mechanisms(listener).any(|one| one != Mechanism::OAuthBearer);
        let is_suitable = accepts_passwords || !needs_login;
        let is_for_outside = bound.advertised_port != bound.address.port()
            || ["localhost", "127.0.0.1", "::1"].contains(&&*bound.advertised_host);
        (
            !is_suitable,
            needs_login && listener.sasl.is_none(),
            listener.tls.is_some(),
            is_for_outside,
        )
    })?;
    let addresses = |bound: &ListenerInfo| own_client::addresses(config.node_id, bound, node);

    // Two listeners can accept the same token. Without its groups, a denial would be missed.
    let needs_groups = usable.clone().any(|(listener, _)| reads_groups(listener));
    let mut login_mechanisms: Vec<Mechanism> = mechanisms(listener).collect();
    if needs_groups && !reads_groups(listener) {
        login_mechanisms.retain(|mechanism| *mechanism != Mechanism::OAuthBearer);
    }

    let provider = config.oidc_client.as_ref().and_then(|client| {
        let accepts_tokens =
            |listener| mechanisms(listener).any(|one| one == Mechanism::OAuthBearer);
        let accepting = usable.filter(|(listener, _)| accepts_tokens(listener));
        let (listener, bound) = accepting
            .min_by_key(|(listener, _)| (!reads_groups(listener), listener.tls.is_some()))?;
        identity_provider(env, client, listener, bound, addresses(bound))
    });
    let sessions = NodeSessions {
        node: NodeData::new(node),
        node_id: config.node_id,
        plain_users: listener
            .sasl
            .as_ref()
            .map(|sasl| sasl.plain_users.clone())
            .unwrap_or_default(),
    };
    let mut options = Options {
        client: own_client::options(env, CONSOLE_CLIENT_ID, listener, bound),
        addresses: Some(addresses(bound)),
        login: needs_login.then_some(login_mechanisms),
        subject_claim: (listener.sasl.as_ref())
            .and_then(|sasl| Some(sasl.identity_provider.as_ref()?.rules.subject_claim.clone())),
        provider,
        is_read_only: config.console == ConsoleMode::ReadOnly,
        warnings: warnings(config),
        own_node: Some(Arc::new(NodeData::new(node))),
        sessions: Some(Arc::new(sessions)),
        registry: None,
    };
    let of_provider = options.provider.iter_mut().map(|provider| &mut provider.client);
    for client in of_provider.chain([&mut options.client]) {
        client.connection.decompression = Some(Arc::clone(decompression));
    }
    Some(Console::new(env.clone(), options))
}

fn mechanisms(listener: &Listener) -> impl Iterator<Item = Mechanism> {
    let mechanisms = listener.sasl.iter().flat_map(|sasl| &sasl.mechanisms);
    mechanisms.map(|(mechanism, _)| *mechanism)
}

fn reads_groups(listener: &Listener) -> bool {
    let provider = listener.sasl.as_ref().and_then(|sasl| sasl.identity_provider.as_ref());
    provider.is_some_and(|provider| provider.rules.groups_claim.is_some())
}

/// The provider at which users of the console log in, whose tokens this listener accepts.
fn identity_provider(
    env: &Env,
    client: &OidcClient,
    listener: &Listener,
    bound: &ListenerInfo,
    addresses: AddressMap,
) -> Option<IdentityProvider> {
    let of_listener = listener.sasl.as_ref()?.identity_provider.clone()?;
    Some(IdentityProvider {
        issuer: client.issuer.clone(),
        client_id: client.id.clone(),
        client_secret: client.secret.clone(),
        scope: client.scope.clone(),
        client: own_client::options(env, CONSOLE_CLIENT_ID, listener, bound),
        addresses: Some(addresses),
        rules: of_listener.rules.clone(),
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
        HttpListener::bind(&cluster.env, &address).await.map_err(|error| match error {
            HttpListenerError::Bind { address, error, .. } => {
                Failure::other(format!("{address}: {error}; `--port 0` selects a free port"))
            }
            HttpListenerError::Tls { .. } => Failure::other(error.to_string()),
        })?;
    let options = Options {
        client: cluster.options,
        addresses: None,
        login: None,
        provider: None,
        is_read_only: cluster.is_read_only || args.read_only,
        warnings: Vec::new(),
        own_node: None,
        sessions: None,
        subject_claim: None,
        registry: cluster.registry,
    };
    let routes = Console::new(cluster.env, options).router();
    let url = format!("http://{}:{}/", address.host, listener.port);
    let _serving =
        listener.start("console", http::service(routes, AdminUsers::Local, CONNECTIONS_MAX));
    cluster.output.text(&format!("{url}\n"))?;
    if !args.no_browser {
        chronik_cli::open_browser(&cluster.output, &url);
    }
    chronik_cli::interrupted().await;
    Ok(())
}
