//! Events of the cluster: from its event log, or as far as the console has observed them.

use axum::{Extension, Json, extract::Query};
use chronik_admin::events::Event;
use serde::Deserialize;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::Caller;
use crate::failure::Result;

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

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(list))
}

/// Lists events, the newest first.
#[utoipa::path(get, path = "/events", params(Selection), responses((status = OK, body = Vec<Event>)))]
async fn list(
    Extension(view): Caller,
    Query(selection): Query<Selection>,
) -> Result<Json<Vec<Event>>> {
    if view.snapshot().await?.has_event_log() {
        let client = view.reading_client().await?;
        let mut log = view.event_log.lock().await;
        return Ok(Json(selection.select(log.update(client).await?.iter())));
    }
    Ok(Json(selection.select(view.events.lock().rows())))
}
