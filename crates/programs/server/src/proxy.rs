//! The listener for records over HTTP.
//!
//! ```text
//!  request ─► Host and Origin ─► login ─► route (`chronik-rest`) ─► brokers, with the caller
//! ```
//!
//! **Invariant:** a body is read only after the login.

mod cors;

use std::{fmt::Display, net::IpAddr, sync::Arc};

use axum::{
    Extension,
    extract::{Request, State},
    http::{
        HeaderValue, Method, StatusCode,
        header::{ORIGIN, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS},
    },
    middleware::{Next, from_fn_with_state},
    response::{IntoResponse, Response},
};
use chronik_broker::{CallerError, HTTP_CLIENT_ID, HttpLogins, Node};
use chronik_config::{AllowedHosts, HttpProxy, NodeConfig};
use chronik_config_keys::TimestampType;
use chronik_env::{DecompressionBudget, Env};
use chronik_net::ListenerInfo;
use chronik_registry_client::Registry;
use chronik_rest::{ApiError, Cluster, Options, Proxy, TopicLimits, code};
use chronik_security::{Caller, ClientAddress, acl::Action};
use chronik_types::BrokerId;
use futures_util::future::BoxFuture;
use tokio::io::DuplexStream;

use crate::{
    access,
    listener::{HttpListener, HttpListenerError, Peer, Service, Serving},
    login::{self, Refusal},
    node_client::{ClientListener, NodeHandle, NotRunning},
    options,
};

const NO_CERTIFICATE: &str = "Unauthorized: this cluster requires a client certificate; the proxy requests one with \
                              http.proxy.listener=https://HOST:PORT and listener.name.http_proxy.ssl.client.auth=required";

/// The listener before the start of the node.
pub(crate) struct Prepared<'c> {
    config: &'c NodeConfig,
    settings: &'c HttpProxy,
    listener: HttpListener,
    cluster: OwnCluster,
}

/// The running listener.
pub(crate) struct RunningProxy {
    pub url: String,
    proxy: Arc<Proxy>,
    serving: Serving,
}

/// Decides who may send requests.
struct Gate {
    /// `None` if clients need no login.
    logins: Option<HttpLogins>,
    /// With the hosts of `origins`, because a balancer can serve a listed page under its own name.
    hosts: AllowedHosts,
    origins: cors::Origins,
}

struct OwnCluster {
    node: NodeHandle,
    listener: ClientListener,
    decompression: Arc<DecompressionBudget>,
}

impl<'c> Prepared<'c> {
    /// Binds the address; `None` if the node has none.
    pub async fn new(
        env: &Env,
        config: &'c NodeConfig,
        bound: &[Arc<ListenerInfo>],
        node: NodeHandle,
        decompression: &Arc<DecompressionBudget>,
    ) -> Result<Option<Self>, HttpListenerError> {
        let for_clients =
            config.listeners.iter().zip(bound).find(|(listener, _)| listener.is_for_clients());
        let (Some(settings), Some((of_clients, bound))) = (&config.http_proxy, for_clients) else {
            return Ok(None);
        };

        let listener = HttpListener::bind(env, &settings.address, Some(config)).await?;
        let cluster = OwnCluster {
            node,
            listener: ClientListener::new(of_clients, bound),
            decompression: Arc::clone(decompression),
        };
        Ok(Some(Self { config, settings, listener, cluster }))
    }

    pub fn listener(&self) -> &HttpListener {
        &self.listener
    }

    pub fn start(self, env: &Env, node: &Node, connections_max: usize) -> RunningProxy {
        let Self { config, settings, listener, cluster } = self;
        let url = options::url(config, &settings.address, listener.port);
        let options = Options {
            node_id: node.id().0,
            url: url.clone(),
            memory_bytes: settings.memory_bytes,
            allows_partial_writes: settings.allows_partial_writes,
        };
        let proxy =
            Proxy::new(env.clone(), Arc::new(cluster), &options, &mut node.registry().lock());

        let threads = config.concurrency.handshakes;
        let origins = cors::Origins::new(&settings.origins);
        let consent = origins.layer();
        let gate = Gate {
            logins: settings
                .requires_login
                .then(|| node.http_logins(&settings.sasl_listeners, threads)),
            hosts: config.allowed_hosts.clone().with(origins.hosts()),
            origins,
        };

        let routes = proxy.router().layer(from_fn_with_state(Arc::new(gate), admit)).layer(consent);
        let service = Service { routes, connections_max, has_streams: true, probes: &[] };
        let work = Arc::clone(&proxy).run(node.accept_proxy_callers());
        let serving = listener.start_beside("http-proxy", service, Box::pin(work));
        RunningProxy { url, proxy, serving }
    }
}

impl RunningProxy {
    /// Ends the streams and instances, and completes the other requests in flight.
    pub async fn stop(self) {
        self.proxy.begin_stop();
        self.serving.stop(options::DRAIN_TIMEOUT).await;
    }
}

async fn admit(
    State(gate): State<Arc<Gate>>,
    Extension(peer): Extension<Arc<Peer>>,
    Extension(ClientAddress(address)): Extension<ClientAddress>,
    request: Request,
    next: Next,
) -> Response {
    let mut response = match gate.identify(&peer, address, request).await {
        Ok(request) => next.run(request).await,
        Err(error) => error.into_response(),
    };

    let is_unauthenticated = response.status() == StatusCode::UNAUTHORIZED;
    let headers = response.headers_mut();
    // Records are text of users, which a browser must not take for a page.
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    if is_unauthenticated {
        headers.insert(
            WWW_AUTHENTICATE,
            HeaderValue::from_static(r#"Basic realm="records", charset="UTF-8""#),
        );
    }
    response
}

impl Gate {
    /// Adds the caller to the request.
    async fn identify(
        &self,
        peer: &Arc<Peer>,
        address: IpAddr,
        request: Request,
    ) -> Result<Request, ApiError> {
        let (mut head, body) = request.into_parts();
        // Browsers send the password of a login to no other name.
        let hosts = self.logins.is_none().then_some(&self.hosts);
        let is_admitted =
            head.headers.get(ORIGIN).is_some_and(|origin| self.origins.admits(origin));
        let checked_method = if is_admitted { &Method::GET } else { &head.method };
        if let Some(reason) = access::foreign_page(hosts, checked_method, &head.headers) {
            return Err(ApiError::new(
                code::DENIED,
                format!(
                    "Forbidden: {reason}. To allow a page, add its origin, such as https://shop.example, to \
                     http.proxy.cors.origins; see docs/http.md#web-pages"
                ),
            ));
        }

        let caller = login::caller(self.logins.as_ref(), peer, address, &head.headers).await;
        head.extensions.insert(caller.map_err(|refusal| match refusal {
            Refusal::Unauthenticated(text) => ApiError::new(code::UNAUTHENTICATED, text),
            Refusal::NoCertificate => ApiError::new(code::UNAUTHENTICATED, NO_CERTIFICATE),
            Refusal::Unavailable(text) => ApiError::new(code::UNAVAILABLE, text),
        })?);
        peer.admit();
        Ok(Request::from_parts(head, body))
    }
}

impl Cluster for OwnCluster {
    fn client_options(&self, caller: &Caller) -> chronik_client::Options {
        let mut options = self.listener.with_caller(&self.node, HTTP_CLIENT_ID, caller.clone());
        options.connection.decompression = Some(Arc::clone(&self.decompression));
        options
    }

    fn authorize<'c>(
        &'c self,
        caller: &'c Caller,
        action: Action<'c>,
    ) -> BoxFuture<'c, Result<bool, ApiError>> {
        Box::pin(async move {
            let decision = self.node.read(|node| node.authorize(caller, action)).await;
            decision.map_err(|error| ApiError::new(code::UNAVAILABLE, error.to_string()))
        })
    }

    fn connect_proxy<'c>(
        &'c self,
        caller: &'c Caller,
        to: i32,
    ) -> BoxFuture<'c, Result<Option<DuplexStream>, ApiError>> {
        Box::pin(async move {
            let unreachable = |cause: &dyn Display| {
                ApiError::new(code::UNAVAILABLE, format!("Node {to} does not respond: {cause}"))
            };
            match self.node.run(|node| node.connect_proxy(caller, BrokerId(to))).await {
                Ok(Ok(io)) => Ok(Some(io)),
                Ok(Err(CallerError::RefusedByOther(_))) => Ok(None),
                Ok(Err(error)) => Err(unreachable(&error)),
                Err(error) => Err(unreachable(&error)),
            }
        })
    }

    fn next_fencing(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            match self.node.read(Node::next_fencing).await {
                Ok(fencing) => fencing.await,
                Err(NotRunning) => std::future::pending().await,
            }
        })
    }

    fn write_quota<'c>(&'c self, user: &'c str) -> BoxFuture<'c, Option<f64>> {
        Box::pin(async { self.node.read(|node| node.http_write_quota(user)).await.ok()? })
    }

    fn registry(&self, caller: &Caller) -> Registry {
        self.node.schema_registry(caller.principal.clone(), caller.address)
    }

    fn limits<'c>(&'c self, topic: &'c str) -> BoxFuture<'c, Option<TopicLimits>> {
        Box::pin(async move {
            let read = |node: &Node| {
                node.read_topic_config(topic, |config| {
                    let keeps_timestamps =
                        config.message_timestamp_type == TimestampType::CreateTime;
                    let time_limit = |limit| if keeps_timestamps { limit } else { i64::MAX };
                    TopicLimits {
                        batch_bytes_max: usize::try_from(config.max_message_bytes).unwrap_or(0),
                        needs_keys: config.cleanup_policy.compact,
                        before_max_ms: time_limit(config.message_timestamp_before_max_ms),
                        after_max_ms: time_limit(config.message_timestamp_after_max_ms),
                    }
                })
            };
            self.node.read(read).await.ok()?
        })
    }
}
