//! Live values: the response of any address of the API, sent again after each change.

use std::{convert::Infallible, time::Duration};

use axum::{
    Extension, Router,
    body::{Body, to_bytes},
    extract::{Query, Request, State},
    http::{HeaderMap, StatusCode, header::COOKIE},
    response::{
        IntoResponse, Sse,
        sse::{Event, KeepAlive},
    },
};
use bytes::Bytes;
use chronik_security::ClientAddress;
use futures_util::{Stream, stream::unfold};
use serde::Deserialize;
use tower_service::Service as _;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    failure::Denial,
    failure::{ApiError, Result},
    view::NextSnapshot,
};

/// The shortest time between two events.
const INTERVAL: Duration = Duration::from_secs(1);
/// Time between signs of life without a change. After 5 s without one, pages mark their data as old.
const ALIVE_INTERVAL: Duration = Duration::from_secs(2);
/// Limit of a response.
const BODY_BYTES_MAX: usize = 8 << 20;

#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
struct Live {
    /// An address relative to the API, with its query.
    of: String,
}

/// The address for live values of these resources.
pub(crate) fn routes(resources: Router) -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(stream)).with_state(resources)
}

/// Sends the response of another address as server-sent events, again after each change.
///
/// Errors of that address are events of the type `failed`. No event follows one with `is_denial`.
#[utoipa::path(
    get, path = "/live", params(Live),
    responses((status = OK, body = String, content_type = "text/event-stream"))
)]
async fn stream(
    State(resources): State<Router>,
    Extension(address): Extension<ClientAddress>,
    headers: HeaderMap,
    Query(live): Query<Live>,
) -> Result<impl IntoResponse> {
    let path = live.of;
    if !path.starts_with('/') || Request::get(&path).body(Body::empty()).is_err() {
        return Err(ApiError::invalid("`of` is not an address of the API"));
    }
    let cookies: Vec<_> = headers.get_all(COOKIE).iter().cloned().collect();
    let cookies: HeaderMap = cookies.into_iter().map(|cookie| (COOKIE, cookie)).collect();
    let first = (resources, None, None, false);
    let events = unfold(first, move |(mut resources, mut last, mut next, mut is_denied)| {
        let (path, cookies) = (path.clone(), cookies.clone());
        async move {
            loop {
                // A browser would open a stream that ends again at once.
                if is_denied {
                    std::future::pending::<()>().await;
                }
                if last.is_some() {
                    tokio::time::sleep(INTERVAL).await;
                }
                if let Some(next) = next.take() {
                    NextSnapshot::wait(next).await;
                }
                let mut request =
                    Request::get(&path).extension(address).body(Body::empty()).ok()?;
                request.headers_mut().extend(cookies.clone());
                let Ok(response) = resources.call(request).await;
                next = response.extensions().get().cloned();
                is_denied = response.extensions().get::<Denial>().is_some();
                let status = response.status();
                let body = to_bytes(response.into_body(), BODY_BYTES_MAX).await.ok()?;
                let current = Some((status, body));
                if current != last {
                    let event = current.as_ref().map(event)?;
                    return Some((Ok(event), (resources, current, next, is_denied)));
                }
                last = current;
            }
        }
    });
    Ok(keep_alive(events))
}

fn keep_alive<S>(events: S) -> Sse<impl Stream<Item = Result<Event, Infallible>>>
where
    S: Stream<Item = Result<Event, Infallible>> + Send + 'static,
{
    Sse::new(events).keep_alive(KeepAlive::new().interval(ALIVE_INTERVAL))
}

fn event((status, body): &(StatusCode, Bytes)) -> Event {
    let event = Event::default().data(String::from_utf8_lossy(body));
    if status.is_success() { event } else { event.event("failed") }
}
