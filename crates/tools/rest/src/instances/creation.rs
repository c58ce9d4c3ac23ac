//! Creates and deletes an instance.

use std::sync::Arc;

use axum::{
    body::Body,
    extract::{Path, State},
    http::{HeaderMap, StatusCode, Uri, header::HOST, uri::Authority},
    response::Response,
};
use chronik_security::acl::Operation;
use serde::Serialize;
use utoipa::ToSchema;

use super::{
    InstanceName, commits,
    instance::{Instance, Turn},
    owner::{self, Search},
    settings::Settings,
    unknown_instance,
};
use crate::{
    Proxy,
    body::{self, V2},
    error::Result,
    sessions::Session,
};

#[derive(Serialize, ToSchema)]
struct CreatedInstance {
    instance_id: String,
    base_uri: String,
}

#[derive(Serialize, ToSchema)]
struct InstanceLocation {
    instance_id: String,
    node_id: i32,
}

/// Creates a consumer instance.
///
/// An instance ends with its node, and after five minutes without a request. Its requests then get the code 40403.
#[utoipa::path(
    post, path = "/consumers/{group}", operation_id = "createInstance",
    request_body = Settings,
    responses((status = OK, body = CreatedInstance, content_type = V2))
)]
pub(super) async fn create(
    State(proxy): State<Arc<Proxy>>,
    session: Session,
    Path(group): Path<String>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response> {
    session.require_on_group(Operation::Read, &group).await?;
    let settings =
        Settings::parse(&body::read_object(&proxy, body, body::SETTINGS_BYTES_MAX).await?)?;

    let chosen = settings.name.clone();
    let is_chosen = chosen.is_some();
    let name = chosen.unwrap_or_else(|| format!("rest-consumer-{}", proxy.env.rng.uuid()));
    let name = InstanceName::new(&session, group, name);

    // Of two nodes that create a name at the same time, at least one sees the other.
    let place = proxy.sessions.add_reader(&session)?;
    proxy.instances.add(name.clone(), Instance::new(&name.group, settings, proxy.now(), place))?;
    if is_chosen && let Err(error) = check_others(&proxy, &session, &name).await {
        proxy.instances.remove(&name);
        return Err(error);
    }

    let base_uri = format!("{}{}", base_url(&proxy.url, &headers), name.path());
    Ok(body::v2(&CreatedInstance { instance_id: name.name, base_uri }))
}

/// A node that does not answer can have the name. It delays the client only until the cluster fences it.
async fn check_others(proxy: &Arc<Proxy>, session: &Session, name: &InstanceName) -> Result<()> {
    match owner::search(proxy, session, name).await? {
        Search::Nowhere => Ok(()),
        Search::At(_) => Err(name.taken()),
        Search::Unknown(error) => Err(error),
    }
}

/// Finds the node of an instance.
///
/// It does not wait for other requests of the instance, and does not count as its use.
#[utoipa::path(
    get, path = "/consumers/{group}/instances/{name}", operation_id = "getInstance",
    responses((status = OK, body = InstanceLocation, content_type = V2))
)]
pub(super) async fn describe(
    State(proxy): State<Arc<Proxy>>,
    session: Session,
    Path((group, name)): Path<(String, String)>,
) -> Result<Response> {
    let name = InstanceName::new(&session, group, name);
    proxy.instances.get(&name).ok_or_else(unknown_instance)?;
    Ok(body::v2(&InstanceLocation { instance_id: name.name, node_id: proxy.node_id }))
}

/// Deletes an instance.
#[utoipa::path(
    delete, path = "/consumers/{group}/instances/{name}", operation_id = "deleteInstance",
    responses((status = NO_CONTENT))
)]
pub(super) async fn delete(mut turn: Turn) -> Result<StatusCode> {
    commits::before_leaving(&mut turn).await;
    turn.proxy.instances.remove(&turn.name);
    turn.state.close().await;
    Ok(StatusCode::NO_CONTENT)
}

/// The address at which the client has reached the proxy. It goes only to that client, so the headers need no trust.
fn base_url(own_url: &str, headers: &HeaderMap) -> String {
    let first = |name: &str| {
        let text = headers.get(name)?.to_str().ok()?;
        text.split(',').next().map(str::trim).filter(|first| !first.is_empty())
    };
    let own: Uri = own_url.parse().unwrap_or_default();
    let own_scheme = own.scheme_str().unwrap_or("http");
    let own_host = own.authority().map_or(own_url, Authority::as_str);

    let scheme = first("x-forwarded-proto").unwrap_or(own_scheme);
    let host = first("x-forwarded-host").or_else(|| first(HOST.as_str())).unwrap_or(own_host);
    let has_port = host.rsplit_once(':').is_some_and(|(_, port)| !port.ends_with(']'));
    let port = first("x-forwarded-port").filter(|_| !has_port).map(|port| format!(":{port}"));
    let prefix = first("x-forwarded-prefix").unwrap_or_default().trim_end_matches('/');
    format!("{scheme}://{host}{}{prefix}", port.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_base_is_the_address_of_the_balancer() {
        let base = |lines: &[(&'static str, &str)]| {
            let headers =
                lines.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()));
            base_url("https://node:8082", &headers.collect())
        };

        assert_eq!(base(&[]), "https://node:8082");
        assert_eq!(base(&[("host", "[::1]"), ("x-forwarded-port", "81")]), "https://[::1]:81");
        let behind = [
            ("host", "node"),
            ("x-forwarded-host", "shop:81, inner"),
            ("x-forwarded-port", "82"),
            ("x-forwarded-proto", "http"),
            ("x-forwarded-prefix", "/kafka/"),
        ];
        assert_eq!(base(&behind), "http://shop:81/kafka");
    }
}
