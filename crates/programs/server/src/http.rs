//! Admin HTTP listener: web console, health checks, metrics, log level and flush.
//!
//! | request | response |
//! |---|---|
//! | `GET /livez` | 200 while the process runs |
//! | `GET /readyz` | 200 while the node accepts requests, otherwise 503 |
//! | `GET /readyz?in_sync` | the same, after its replicas have caught up once |
//! | `GET /metrics` | metrics for Prometheus, in the format that `Accept` selects; 404 with `admin.metrics.enable=false`; see `metrics_access` |
//! | `GET /loglevel`, `PUT /loglevel` with the level as body | the current level |
//! | `POST /flush` | 200 when all records are in segment files |
//! | `/iceberg/…` | the catalog and the files of tables; see `iceberg` |
//! | others | the web console |
//!
//! `access` specifies who can use them. The default address is the loopback interface.

mod metrics_access;
mod metrics_format;

use std::sync::{Arc, OnceLock};

use axum::{
    Extension, Router,
    extract::{DefaultBodyLimit, RawQuery, Request, State},
    http::{
        HeaderMap, StatusCode,
        header::{ACCEPT, CONTENT_TYPE, VARY},
    },
    middleware::{Next, from_fn_with_state},
    response::{IntoResponse, Response},
    routing::{get, post},
};
use chronik_broker::{HttpLogins, Node};
use chronik_config::{AdminUsers, MetricsLogin};
use chronik_security::{ClientAddress, Principal};
use prometheus_client::encoding::text;
use tokio::sync::RwLock;

use self::metrics_format::MetricsFormat;
use crate::{
    access::{self, AdminAccess},
    console::Console,
    listener::{Peer, Service},
    logging::LogLevel,
    readiness::{NOT_RUNNING, Readiness},
};

/// Size limit of request bodies.
const BODY_BYTES_MAX: usize = 4096;

/// State of the handlers. `node` is `None` before the start and after the stop of the node.
#[derive(Clone)]
pub(crate) struct Admin {
    pub node: Arc<RwLock<Option<Node>>>,
    pub readiness: Readiness,
    pub level: LogLevel,
    pub serves_metrics: bool,
    pub metrics_login: MetricsLogin,
    /// Set when the node has started, if metrics need a login.
    pub metrics_logins: Arc<OnceLock<HttpLogins>>,
}

/// Serves the routes to those whom `access` accepts.
pub(crate) fn service(routes: Router, access: AdminAccess, connections_max: usize) -> Service {
    let routes = routes.layer(from_fn_with_state(Arc::new(access), access::check));
    Service { routes, connections_max, has_streams: true, probes: &["/livez", "/readyz"] }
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
/// The handler gets the user as an extension, only to record its name.
async fn check_administrator(
    State(console): State<Option<Console>>,
    Extension(ClientAddress(address)): Extension<ClientAddress>,
    mut request: Request,
    next: Next,
) -> Response {
    let Some(console) = console else {
        return (StatusCode::FORBIDDEN, "the login requires the console\n").into_response();
    };
    let name = match console.check_administrator(request.headers(), address).await {
        Ok(name) => name,
        Err(error) => return error.into_response(),
    };

    if let Some(user) = name.and_then(|name| Principal::authenticated(&name).ok()) {
        request.extensions_mut().insert(user);
    }
    next.run(request).await
}

async fn ready(State(admin): State<Admin>, RawQuery(query): RawQuery) -> Response {
    let mut parameters = query.iter().flat_map(|query| query.split('&'));
    let in_sync = parameters.any(|one| ["in_sync", "in_sync=", "in_sync=true"].contains(&one));
    match admin.readiness.check(in_sync).await {
        Ok(()) => "ok\n".into_response(),
        Err(reason) => (StatusCode::SERVICE_UNAVAILABLE, reason + "\n").into_response(),
    }
}

fn not_now() -> Response {
    (StatusCode::SERVICE_UNAVAILABLE, format!("{NOT_RUNNING}\n")).into_response()
}

async fn metrics(
    State(admin): State<Admin>,
    Extension(peer): Extension<Arc<Peer>>,
    Extension(ClientAddress(address)): Extension<ClientAddress>,
    headers: HeaderMap,
) -> Response {
    if !admin.serves_metrics {
        return (StatusCode::NOT_FOUND, "disabled by admin.metrics.enable\n").into_response();
    }
    let shown = match metrics_access::decide(&admin, &peer, address, &headers).await {
        Ok(shown) => shown,
        Err(refusal) => return *refusal,
    };
    let (registry, measured) = match &*admin.node.read().await {
        Some(node) => (node.registry(), node.measure()),
        None => return not_now(),
    };
    measured.await;

    let accept = headers.get(ACCEPT).and_then(|value| value.to_str().ok());
    let format = MetricsFormat::negotiate(accept.unwrap_or_default());
    // Some metrics visit all partitions.
    let encoded = chronik_env::blocking(move || {
        let mut body = String::new();
        text::encode(&mut body, &registry.lock())?;
        Ok::<_, std::fmt::Error>(format.convert(shown.select(&body)))
    });
    match encoded.await {
        Ok(body) => {
            ([(CONTENT_TYPE, format.content_type()), (VARY, "Accept")], body).into_response()
        }
        Err(error) => failed(&error),
    }
}

async fn log_level(State(admin): State<Admin>) -> String {
    format!("{}\n", admin.level.get())
}

async fn set_log_level(
    State(admin): State<Admin>,
    Extension(ClientAddress(address)): Extension<ClientAddress>,
    user: Option<Extension<Principal>>,
    level: String,
) -> Response {
    match admin.level.set(&level) {
        Ok(()) => {
            tracing::info!(level = admin.level.get(), "log level changed");
            let user = user.map_or_else(Principal::anonymous, |Extension(user)| user);
            if let Some(node) = &*admin.node.read().await {
                node.audit_log_level(&user, address, level.trim());
            }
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
