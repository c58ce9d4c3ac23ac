//! Admin HTTP listener: web console, health checks, metrics, log level and flush.
//!
//! | request | response |
//! |---|---|
//! | `GET /livez` | 200 while the process runs |
//! | `GET /readyz` | 200 while the node accepts requests, otherwise 503 |
//! | `GET /metrics` | metrics in OpenMetrics format, for Prometheus; 404 with `admin.metrics.enable=false` |
//! | `GET /loglevel`, `PUT /loglevel` with the level as body | the current level |
//! | `POST /flush` | 200 when all records are in segment files |
//! | others | the web console |
//!
//! `access` specifies who can use them. The default address is the loopback interface.

use std::{
    io,
    net::{self, SocketAddr},
    sync::Arc,
    thread,
};

use axum::{
    Router,
    extract::{DefaultBodyLimit, Request, State},
    http::{StatusCode, header::CONTENT_TYPE},
    middleware::{Next, from_fn_with_state},
    response::{IntoResponse, Response},
    routing::{get, post},
    serve::ListenerExt,
};
use chronik_broker::Node;
use chronik_config::AdminUsers;
#[cfg(not(chronik_sim))]
use chronik_env::net::{ListenOptions, listen};
use chronik_net::TlsAcceptor;
use prometheus_client::encoding::text;
use tokio::{net::TcpListener, runtime::Builder, sync::RwLock};

use crate::{access, console::Console, https::HttpsListener, logging::LogLevel};

/// Size limit of request bodies.
const BODY_BYTES_MAX: usize = 4096;
/// Threads of the admin listener. A long request of the console must not delay health checks.
const THREADS: usize = 2;

/// State of the handlers. `node` is `None` before the start and after the stop of the node.
#[derive(Clone)]
pub(crate) struct Admin {
    pub node: Arc<RwLock<Option<Node>>>,
    pub level: LogLevel,
    pub serves_metrics: bool,
}

/// The admin listener cannot be bound.
#[derive(Debug, thiserror::Error)]
#[error(
    "admin.listener {host}:{port}: {error}; set admin.listener to a free port of this machine, or \
     leave it empty to disable the admin listener"
)]
pub struct AdminBindError {
    host: String,
    port: u16,
    error: io::Error,
}

/// Binds the admin listener.
pub(crate) async fn bind(host: &str, port: u16) -> Result<net::TcpListener, AdminBindError> {
    // A simulation has no admin listener, and `listen` returns a simulated socket there.
    #[cfg(chronik_sim)]
    let bound = TcpListener::bind((host, port)).await;
    #[cfg(not(chronik_sim))]
    let bound = if ["", "0.0.0.0", "::"].contains(&host) {
        listen((net::Ipv6Addr::UNSPECIFIED, port).into(), ListenOptions::default()).await
    } else {
        TcpListener::bind((host, port)).await
    };
    let bound = bound.and_then(TcpListener::into_std);
    bound.map_err(|error| AdminBindError { host: host.to_owned(), port, error })
}

/// Handles requests on other threads than the node, so that the console does not delay its clients.
pub(crate) fn start(
    listener: net::TcpListener,
    tls: Option<TlsAcceptor>,
    routes: Router,
    users: AdminUsers,
) {
    let mut builder = Builder::new_multi_thread();
    let runtime = builder.worker_threads(THREADS).thread_name("admin").enable_all().build();
    let started = runtime.and_then(|runtime| {
        let thread = thread::Builder::new().name("admin".to_owned());
        thread.spawn(move || runtime.block_on(serve(listener, tls, routes, users)))
    });
    if let Err(error) = started {
        tracing::error!(%error, "the threads of the admin listener cannot be started");
    }
}

/// Handles requests until the process exits.
pub(crate) async fn serve(
    listener: net::TcpListener,
    tls: Option<TlsAcceptor>,
    routes: Router,
    users: AdminUsers,
) {
    let routes = routes.layer(from_fn_with_state(users, access::check));
    let service = routes.into_make_service_with_connect_info::<SocketAddr>();
    let served = async {
        let listener = TcpListener::from_std(listener)?;
        match tls {
            None => axum::serve(listener, service).await,
            // axum provides the address of the peer only for its own listeners and this wrapper.
            Some(tls) => {
                axum::serve(HttpsListener::new(listener, tls).tap_io(|_| {}), service).await
            }
        }
    };
    if let Err(error) = served.await {
        tracing::error!(%error, "admin listener failed");
    }
}

/// The routes of a node.
pub(crate) fn routes(admin: Admin, users: AdminUsers, console: Option<Console>) -> Router {
    let administration = Router::new()
        .route("/loglevel", get(log_level).put(set_log_level))
        .route("/flush", post(flush));
    let administration = match users == AdminUsers::LoggedIn {
        true => {
            administration.route_layer(from_fn_with_state(console.clone(), check_administrator))
        }
        false => administration,
    };
    let routes = Router::new()
        .route("/livez", get(async || "ok\n"))
        .route("/readyz", get(ready))
        .route("/metrics", get(metrics))
        .merge(administration)
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .with_state(admin);
    match console {
        Some(console) => routes.merge(console.router()),
        None => routes,
    }
}

/// Rejects requests of users who may not change the cluster. They log in to the console.
async fn check_administrator(
    State(console): State<Option<Console>>,
    request: Request,
    next: Next,
) -> Response {
    let Some(console) = console else {
        return (StatusCode::FORBIDDEN, "the login requires the console\n").into_response();
    };
    match console.check_administrator(request.headers()).await {
        Ok(()) => next.run(request).await,
        Err(error) => error.into_response(),
    }
}

async fn ready(State(admin): State<Admin>) -> Response {
    match &*admin.node.read().await {
        Some(node) if node.is_ready() => "ok\n".into_response(),
        _ => not_now(),
    }
}

fn not_now() -> Response {
    (StatusCode::SERVICE_UNAVAILABLE, "the node is starting or stopping\n").into_response()
}

async fn metrics(State(admin): State<Admin>) -> Response {
    if !admin.serves_metrics {
        return (StatusCode::NOT_FOUND, "disabled by admin.metrics.enable\n").into_response();
    }
    let (registry, measured) = match &*admin.node.read().await {
        Some(node) => (node.registry(), node.measure()),
        None => return not_now(),
    };
    measured.await;
    let mut body = String::new();
    let encoded = text::encode(&mut body, &registry.lock());
    match encoded {
        Ok(()) => {
            let kind = "application/openmetrics-text; version=1.0.0; charset=utf-8";
            ([(CONTENT_TYPE, kind)], body).into_response()
        }
        Err(error) => failed(&error),
    }
}

async fn log_level(State(admin): State<Admin>) -> String {
    format!("{}\n", admin.level.get())
}

async fn set_log_level(State(admin): State<Admin>, level: String) -> Response {
    match admin.level.set(&level) {
        Ok(()) => {
            tracing::info!(level = admin.level.get(), "log level changed");
            log_level(State(admin)).await.into_response()
        }
        Err(error) => (StatusCode::BAD_REQUEST, format!("{error}\n")).into_response(),
    }
}

async fn flush(State(admin): State<Admin>) -> Response {
    match &*admin.node.read().await {
        Some(node) => match node.flush_all().await {
            Ok(()) => "flushed\n".into_response(),
            Err(error) => failed(&error),
        },
        None => not_now(),
    }
}

fn failed(error: &dyn std::fmt::Display) -> Response {
    (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n")).into_response()
}
