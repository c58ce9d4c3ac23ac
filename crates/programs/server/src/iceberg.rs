//! Iceberg's REST catalog for the tables of the cluster, at `/iceberg` of the admin listener. It only reads.
//!
//! **Invariants**
//! - Each request checks the present rights on the name of the topic: DESCRIBE for a name, READ for metadata and files.
//! - The keys of the object store never leave the node.

mod files;
mod login;
mod token;

use std::{
    net::IpAddr,
    sync::{Arc, OnceLock},
};

use axum::{
    Extension, Json, Router,
    extract::{DefaultBodyLimit, FromRequestParts, Path, RawQuery},
    http::{HeaderMap, Method, StatusCode, header, request::Parts},
    response::{IntoResponse, Response},
    routing::{any, get, post},
};
use chronik_broker::{HttpLogins, Node, TableCatalog};
use chronik_config::{AdminListener, AdminUsers};
use chronik_security::{ClientAddress, Principal, acl::Operation};
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use self::token::Reader;
use crate::listener::Peer;

/// The only namespace.
const NAMESPACE: &str = "topics";
/// The character between the levels of a namespace in a path.
const LEVEL_SEPARATOR: char = '\x1f';
/// Size limit of request bodies.
const BODY_BYTES_MAX: usize = 16 << 10;

/// The state of the handlers.
pub(crate) struct Catalog {
    tables: TableCatalog,
    /// `None` if clients need no login.
    logins: Option<HttpLogins>,
    has_tls: bool,
    downloads: Arc<Semaphore>,
}

impl Catalog {
    /// At most `threads` passwords are hashed at a time.
    pub fn new(node: &Node, listener: &AdminListener, threads: usize) -> Arc<Self> {
        let tables = node.table_catalog();
        let has_tls = listener.address.tls.is_some();
        let logins = (listener.users == AdminUsers::LoggedIn)
            .then(|| node.http_logins(&listener.logins, threads));
        let downloads =
            Arc::new(Semaphore::new(files::downloads_max(tables.options().memory_bytes)));
        Arc::new(Self { tables, logins, has_tls, downloads })
    }
}

/// Set when the node has started.
pub(crate) type Started = Arc<OnceLock<Arc<Catalog>>>;

pub(crate) fn routes(catalog: &Started) -> Router {
    let catalog_routes = Router::new()
        .route("/v1/config", get(config))
        .route("/v1/oauth/tokens", post(login::tokens))
        .route("/v1/namespaces", get(namespaces))
        .route("/v1/namespaces/{namespace}", get(namespace))
        .route("/v1/namespaces/{namespace}/tables", get(list))
        .route("/v1/namespaces/{namespace}/tables/{table}", get(load).head(exists))
        .route("/files/{*path}", get(files::get))
        .route("/v1/{*other}", any(other))
        .method_not_allowed_fallback(other);
    Router::new()
        .nest("/iceberg", catalog_routes)
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .layer(Extension(Arc::clone(catalog)))
}

/// An error in Iceberg's form.
struct Error {
    status: StatusCode,
    /// The name of Iceberg's exception.
    kind: &'static str,
    message: String,
}

impl Error {
    fn new(status: StatusCode, kind: &'static str, message: String) -> Self {
        Self { status, kind, message }
    }

    fn unavailable(message: String) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "ServiceUnavailableException", message)
    }

    fn forbidden(message: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, "ForbiddenException", message.into())
    }

    fn no_table(name: &str) -> Self {
        let message =
            format!("there is no table {name}; the topic setting table.enable=true creates one");
        Self::new(StatusCode::NOT_FOUND, "NoSuchTableException", message)
    }
}

impl IntoResponse for Error {
    fn into_response(self) -> Response {
        let Self { status, kind, message } = self;
        let body = json!({"error": {"message": message, "type": kind, "code": status.as_u16()}});
        (status, Json(body)).into_response()
    }
}

/// A request before its login.
struct Call {
    catalog: Arc<Catalog>,
    peer: Arc<Peer>,
    address: IpAddr,
    headers: HeaderMap,
}

impl<S: Sync> FromRequestParts<S> for Call {
    type Rejection = Error;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Error> {
        let catalog = parts.extensions.get::<Started>().and_then(|started| started.get().cloned());
        let peer = parts.extensions.get::<Arc<Peer>>().cloned();
        let address = parts.extensions.get::<ClientAddress>().copied();
        let (Some(catalog), Some(peer), Some(ClientAddress(address))) = (catalog, peer, address)
        else {
            return Err(Error::unavailable(crate::readiness::NOT_RUNNING.to_owned()));
        };
        Ok(Self { catalog, peer, address, headers: parts.headers.clone() })
    }
}

impl Call {
    fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    fn allows(&self, user: &Principal, operation: Operation, name: &str) -> bool {
        self.catalog.tables.allows((user, self.address), operation, name)
    }

    fn require_read(&self, user: &Principal, name: &str) -> Result<(), Error> {
        if self.allows(user, Operation::Read, name) {
            return Ok(());
        }
        self.catalog.tables.audit_denial((user, self.address), name);
        Err(Error::forbidden(format!("{} may not read the topic {name}", user.as_str())))
    }

    /// The user, and the names of the tables that it may describe.
    async fn visible(&self) -> Result<(Reader, Vec<String>), Error> {
        let user = self.user().await?;
        self.catalog.tables.catch_up().await;
        let mut names = self.catalog.tables.names();
        names.retain(|name| self.allows(&user.principal, Operation::Describe, name));
        Ok((user, names))
    }
}

/// The URL of `/iceberg` as the client has used it, also through proxies. Only that client receives it.
fn base_url(headers: &HeaderMap, has_tls: bool) -> String {
    // Each proxy can append its value, so the first is that of the client.
    let first = |name: &str| headers.get(name)?.to_str().ok()?.split(',').next().map(str::trim);

    let has_tls =
        first("x-forwarded-proto").map_or(has_tls, |scheme| scheme.eq_ignore_ascii_case("https"));
    let scheme = if has_tls { "https" } else { "http" };

    // Some proxies pass `Host` on, and repeat it without its port.
    let host = first("host").unwrap_or("localhost");
    let without_port = host.rsplit_once(':').map(|(name, _)| name);
    let host = first("x-forwarded-host").filter(|name| Some(*name) != without_port).unwrap_or(host);

    let prefix = first("x-forwarded-prefix").unwrap_or_default().trim_end_matches('/');
    format!("{scheme}://{host}{prefix}/iceberg")
}

fn check_namespace(namespace: &str) -> Result<(), Error> {
    if namespace.eq_ignore_ascii_case(NAMESPACE) {
        return Ok(());
    }
    let message = format!("the only namespace is {NAMESPACE}");
    Err(Error::new(StatusCode::NOT_FOUND, "NoSuchNamespaceException", message))
}

/// The topic that a request means. `names` has the tables that the user may describe.
fn topic_of(names: &[String], namespace: &str, table: &str) -> Result<String, Error> {
    // ClickHouse splits `topics.shop.orders` at each dot, and asks for `orders` in a namespace with two levels.
    let mut levels = namespace.split([LEVEL_SEPARATOR, '.']);
    check_namespace(levels.next().unwrap_or_default())
        .map_err(|error| Error { kind: "NoSuchTableException", ..error })?;

    let parts: Vec<_> = levels.chain([table]).collect();
    let topic = resolve(names, &parts.join(".")).to_owned();

    // Spark first asks for `topics.T.snapshots` as a table, and takes it from the metadata of `T` only after this error.
    if parts.len() > 1 && !names.contains(&topic) {
        return Err(Error::no_table(&topic));
    }
    Ok(topic)
}

/// The name itself, or else the only one that differs in its case. Trino asks in lower case.
fn resolve<'n>(names: &'n [String], wanted: &'n str) -> &'n str {
    let similar: Vec<_> = names.iter().filter(|name| name.eq_ignore_ascii_case(wanted)).collect();
    if let [only] = similar[..] { only } else { wanted }
}

async fn config(call: Call) -> Result<Json<Value>, Error> {
    call.user().await?;
    let table = "/v1/{prefix}/namespaces/{namespace}/tables/{table}";
    let endpoints = [
        "GET /v1/{prefix}/namespaces".to_owned(),
        "GET /v1/{prefix}/namespaces/{namespace}".to_owned(),
        "GET /v1/{prefix}/namespaces/{namespace}/tables".to_owned(),
        format!("GET {table}"),
        format!("HEAD {table}"),
    ];
    Ok(Json(json!({"defaults": {}, "overrides": {}, "endpoints": endpoints})))
}

async fn namespaces(call: Call, RawQuery(query): RawQuery) -> Result<Json<Value>, Error> {
    call.user().await?;
    let has_parent = query
        .iter()
        .flat_map(|query| query.split('&'))
        .any(|pair| pair.strip_prefix("parent=").is_some_and(|parent| !parent.is_empty()));
    // The only namespace has no children.
    let namespaces = if has_parent { Vec::new() } else { vec![[NAMESPACE]] };
    Ok(Json(json!({"namespaces": namespaces})))
}

async fn namespace(call: Call, Path(namespace): Path<String>) -> Result<Json<Value>, Error> {
    call.user().await?;
    check_namespace(&namespace).map(|()| Json(json!({"namespace": [NAMESPACE], "properties": {}})))
}

async fn list(call: Call, Path(namespace): Path<String>) -> Result<Json<Value>, Error> {
    let (_, names) = call.visible().await?;
    check_namespace(&namespace)?;
    let identifiers: Vec<_> =
        names.iter().map(|name| json!({"namespace": [NAMESPACE], "name": name})).collect();
    Ok(Json(json!({"identifiers": identifiers})))
}

async fn exists(
    call: Call,
    Path((namespace, name)): Path<(String, String)>,
) -> Result<StatusCode, Error> {
    let (_, names) = call.visible().await?;
    let name = topic_of(&names, &namespace, &name)?;
    if names.contains(&name) { Ok(StatusCode::NO_CONTENT) } else { Err(Error::no_table(&name)) }
}

async fn load(
    call: Call,
    Path((namespace, name)): Path<(String, String)>,
) -> Result<Response, Error> {
    let (user, names) = call.visible().await?;
    let name = &topic_of(&names, &namespace, &name)?;
    call.require_read(&user.principal, name)?;

    let tables = &call.catalog.tables;
    let loaded = tables
        .load(name)
        .await
        .map_err(Error::unavailable)?
        .ok_or_else(|| Error::no_table(name))?;
    let config = match tables.options().is_direct {
        true => json!({}),
        // Without a region and keys, readers ask other hosts for them.
        false => json!({
            "s3.endpoint": base_url(&call.headers, call.catalog.has_tls) + "/files",
            "s3.path-style-access": "true",
            "s3.region": "us-east-1",
            "client.region": "us-east-1",
            "s3.access-key-id": "chronik",
            "s3.secret-access-key": "unused",
            "s3.session-token": call.file_token(&user, loaded.table_id).await?,
        }),
    };

    // The stored metadata is JSON already, so it is embedded without being parsed.
    let start = format!(
        r#"{{"metadata-location":{},"config":{config},"metadata":"#,
        Value::from(loaded.location)
    );
    let body = [start.as_bytes(), &loaded.metadata, b"}"].concat();
    Ok(([(header::CONTENT_TYPE, "application/json")], body).into_response())
}

async fn other(method: Method) -> Error {
    match method {
        Method::GET | Method::HEAD => Error::new(
            StatusCode::NOT_FOUND,
            "NotFoundException",
            "this catalog has only namespaces and tables".to_owned(),
        ),
        _ => Error::forbidden("tables are read-only; produce records to their topics"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_of_a_namespace_are_parts_of_a_topic() {
        let names = ["a".to_owned(), "a.B.c".to_owned()];
        for (namespace, table, expected) in [
            ("topics", "a.B.c", Some("a.B.c")),
            ("topics\u{1f}a\u{1f}b", "c", Some("a.B.c")),
            ("topics.a.B", "c", Some("a.B.c")),
            ("topics", "hidden", Some("hidden")),
            ("topics\u{1f}a", "snapshots", None),
            ("other", "a", None),
        ] {
            assert_eq!(topic_of(&names, namespace, table).ok().as_deref(), expected, "{table}");
        }
    }

    #[test]
    fn the_url_is_that_of_the_client() {
        for (name, value, expected) in [
            ("accept", "*/*", "http://node:9644/iceberg"),
            ("x-forwarded-proto", "HTTPS, http", "https://node:9644/iceberg"),
            ("x-forwarded-host", "outer:8443, inner", "http://outer:8443/iceberg"),
            ("x-forwarded-host", "node", "http://node:9644/iceberg"),
            ("x-forwarded-prefix", "/kafka/", "http://node:9644/kafka/iceberg"),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert("host", "node:9644".parse().unwrap());
            headers.insert(name, value.parse().unwrap());
            assert_eq!(base_url(&headers, false), expected);
        }
    }
}
