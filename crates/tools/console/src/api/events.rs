//! Events of the cluster: from its event log, or as far as the console has observed them.

use axum::{Extension, Json, extract::Query};
use chronik_admin::{
    events::{self, Event},
    lookup::Unchecked,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::Caller;
use crate::{failure::Result, rights::client_with};

/// The number of events in a response.
const ROWS: usize = 200;

#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
struct Selection {
    /// Only events that concern this object.
    about: Option<String>,
    from_ms: Option<i64>,
    to_ms: Option<i64>,
    limit: Option<usize>,
}

impl Selection {
    /// The newest selected events first.
    fn select<'e>(&self, events: impl DoubleEndedIterator<Item = &'e Event>) -> Vec<Event> {
        let about = self.about.as_deref().filter(|about| !about.is_empty());
        let is_selected = |event: &&Event| {
            about.is_none_or(|about| event.concerns(about))
                && self.from_ms.is_none_or(|from| event.time_ms >= from)
                && self.to_ms.is_none_or(|to| event.time_ms <= to)
        };
        events.rev().filter(is_selected).take(self.limit.unwrap_or(ROWS)).cloned().collect()
    }
}

/// The origin of the events that a user gets.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct EventOrigin {
    /// Otherwise they are only the changes that the console has observed while the user had it open.
    is_event_log: bool,
    unchecked: Unchecked,
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(list)).routes(routes!(describe_origin))
}

/// Lists events, the newest first.
#[utoipa::path(get, path = "/events", params(Selection), responses((status = OK, body = Vec<Event>)))]
async fn list(
    Extension(view): Caller,
    Query(selection): Query<Selection>,
) -> Result<Json<Vec<Event>>> {
    if view.snapshot().await?.has_event_log() {
        client_with(&view, events::right_to_read()).await?;
        let client = view.reading_client().await?;
        let mut log = view.event_log.lock().await;
        return Ok(Json(selection.select(log.update(client).await?.iter())));
    }
    Ok(Json(selection.select(view.events.lock().rows())))
}

/// Describes where the events come from.
#[utoipa::path(get, path = "/events/origin", responses((status = OK, body = EventOrigin)))]
async fn describe_origin(Extension(view): Caller) -> Result<Json<EventOrigin>> {
    let mut unchecked = Unchecked::default();
    events::check_visibility(view.client().await?, &mut unchecked).await?;

    let is_event_log = view.snapshot().await?.has_event_log();
    Ok(Json(EventOrigin { is_event_log, unchecked }))
}
