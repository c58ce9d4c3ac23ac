//! HTTP listener of the schema registry.
//!
//! ```text
//!  request ─► Host and Origin ─► login ─► body ─► route (`chronik-registry`) ─► rights and decision (`chronik-features`)
//! ```
//!
//! **Invariants**
//! - A body is read only after the login.
//! - The default address is never a reason for a failed start, and is left to another registry that uses this cluster.

mod body;

use std::{net::IpAddr, sync::Arc};

use axum::{
    Extension, Router,
    extract::{Request, State},
    http::{
        HeaderValue, StatusCode,
        header::{CONTENT_TYPE, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS},
    },
    response::{IntoResponse, Response},
};
use chronik_broker::{HttpLogins, Node, SchemaRegistry};
use chronik_config::{AllowedHosts, NodeConfig, RegistryListener};
use chronik_env::Env;
use chronik_registry::{Error, api, code};
use chronik_security::ClientAddress;

use self::body::BodyMemory;
use crate::{
    access,
    listener::{HttpListener, HttpListenerError, Peer, Service, Serving},
    login::{self, Refusal},
    options,
};

/// The listener before the start of the node.
pub(crate) struct Prepared<'c> {
    config: &'c NodeConfig,
    settings: &'c RegistryListener,
    /// `None` for the default address, which is bound when the metadata is known.
    bound: Option<HttpListener>,
}

/// The running listener.
pub(crate) struct RunningRegistry {
    pub url: String,
    pub serving: Serving,
}

/// State of the handler.
struct Registry {
    registry: SchemaRegistry,
    /// `None` if clients need no login.
    logins: Option<HttpLogins>,
    hosts: AllowedHosts,
    memory: BodyMemory,
}

impl<'c> Prepared<'c> {
    /// Binds a configured address.
    pub async fn new(
        env: &Env,
        config: &'c NodeConfig,
        settings: &'c RegistryListener,
    ) -> Result<Self, HttpListenerError> {
        let bound = match settings.is_default {
            true => None,
            false => Some(HttpListener::bind(env, &settings.address, Some(config)).await?),
        };
        Ok(Self { config, settings, bound })
    }

    /// The listener at a configured address.
    pub fn listener(&self) -> Option<&HttpListener> {
        self.bound.as_ref()
    }

    /// Serves the registry of the node; `None` if the default address is not available.
    pub async fn start(
        self,
        env: &Env,
        node: &Node,
        connections_max: usize,
    ) -> Option<RunningRegistry> {
        let Self { config, settings, bound } = self;
        let registry = node.schema_registry();
        let listener = match bound {
            Some(listener) => listener,
            None => bind_default(env, config, settings, &registry).await?,
        };
        let url = options::url(config, &settings.address, listener.port);

        let threads = config.concurrency.handshakes;
        let state = Registry {
            registry,
            logins: settings
                .requires_login
                .then(|| node.http_logins(&settings.sasl_listeners, threads)),
            hosts: config.allowed_hosts.clone(),
            memory: BodyMemory::default(),
        };

        let routes = Router::new().fallback(handle).with_state(Arc::new(state));
        let service = Service { routes, connections_max, has_streams: false, probes: &[] };
        Some(RunningRegistry { url, serving: listener.start("registry", service) })
    }
}

const NO_CERTIFICATE: &str = "Unauthorized: this cluster requires a client certificate; the \
                              registry requests one with \
                              schema.registry.listener=https://HOST:PORT and \
                              listener.name.registry.ssl.client.auth=required";

async fn bind_default(
    env: &Env,
    config: &NodeConfig,
    settings: &RegistryListener,
    registry: &SchemaRegistry,
) -> Option<HttpListener> {
    // The other registry can be on this machine, and starts only after the node.
    if registry.has_foreign_topic() {
        tracing::warn!(
            "the schema registry has no listener on this node, because another registry owns \
             the topic _schemas; to serve or adopt its schemas, set schema.registry.listener to \
             a free port, otherwise leave it empty"
        );
        return None;
    }
    let bound = HttpListener::bind(env, &settings.address, Some(config)).await;
    let warn =
        |error: &_| tracing::warn!("the schema registry has no listener on this node: {error}");
    bound.inspect_err(warn).ok()
}

async fn handle(
    State(registry): State<Arc<Registry>>,
    Extension(peer): Extension<Arc<Peer>>,
    Extension(ClientAddress(address)): Extension<ClientAddress>,
    request: Request,
) -> Response {
    let result = registry.call(&peer, address, request).await;
    let chronik_registry::Response { status, body } = result.unwrap_or_else(Into::into);
    let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);

    // Schemas are text of users, which a browser must not take for a page.
    let headers = [
        (CONTENT_TYPE, HeaderValue::from_static(api::CONTENT_TYPE)),
        (X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
    ];
    let challenge = (status == StatusCode::UNAUTHORIZED)
        .then_some([(WWW_AUTHENTICATE, r#"Basic realm="schemas", charset="UTF-8""#)]);
    (status, headers, challenge, body).into_response()
}

impl Registry {
    async fn call(
        &self,
        peer: &Arc<Peer>,
        address: IpAddr,
        request: Request,
    ) -> Result<chronik_registry::Response, Error> {
        let (head, body) = request.into_parts();
        // Browsers send the password of a login to no other name.
        let hosts = self.logins.is_none().then_some(&self.hosts);
        if let Some(reason) = access::foreign_page(hosts, &head.method, &head.headers) {
            return Err(Error::new(code::DENIED, format!("Forbidden: {reason}")));
        }

        let caller = login::caller(self.logins.as_ref(), peer, address, &head.headers)
            .await
            .map_err(refusal)?;
        peer.admit();
        let body = self.memory.read(body).await?;

        let path = head.uri.path();
        let query = head.uri.query().unwrap_or_default();
        let request =
            chronik_registry::Request::parse(head.method.as_str(), path, query, &body.bytes)?;
        Ok(self.registry.call(&caller.principal, address, request).await)
    }
}

fn refusal(refusal: Refusal) -> Error {
    match refusal {
        Refusal::Unauthenticated(text) => Error::new(code::UNAUTHENTICATED, text),
        Refusal::NoCertificate => Error::new(code::UNAUTHENTICATED, NO_CERTIFICATE),
        Refusal::Unavailable(text) => Error::new(code::UNAVAILABLE, text),
    }
}
