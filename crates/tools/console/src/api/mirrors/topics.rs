//! The topics of a mirror, and the mirror of a topic.

use axum::{
    Extension, Json,
    extract::{Path, Query},
};
use chronik_admin::{
    lookup::{Lookup, Unchecked},
    mirrors::{Mirror, MirroredTopic},
    rights::Right,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    api::{
        Caller,
        list::{ListQuery, Order, Page},
    },
    failure::Result,
    mirrors,
};

/// A topic whose state is `copying`, `stopping` or `promoted`. After a failover, its lag is what it has lost.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct MirrorTopicRow {
    topic: String,
    state: String,
    fault: Option<String>,
    partitions: usize,
    lag: Option<i64>,
    lag_ms: Option<i64>,
    copied_percent: Option<f64>,
    is_failover: bool,
    aborted_transactions: i64,
    lowered_offsets: i32,
}

/// The mirror that makes a topic read-only. It is null after the promotion, and if the user cannot list mirrors.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct TopicMirror {
    mirror: Option<String>,
    unchecked: Unchecked,
}

#[derive(Debug, Default, Deserialize, PartialEq, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = MirrorTopicSort)]
enum Sort {
    #[default]
    Topic,
    State,
    CopiedPercent,
    Lag,
    LagMs,
}

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(topics)).routes(routes!(of_topic))
}

/// Lists the topics of a mirror.
#[utoipa::path(
    get, path = "/mirrors/{mirror}/topics", params(ListQuery<Sort>),
    responses((status = OK, body = Page<MirrorTopicRow>))
)]
async fn topics(
    Extension(view): Caller,
    Path(name): Path<String>,
    Query(query): Query<ListQuery<Sort>>,
) -> Result<Json<Page<MirrorTopicRow>>> {
    let mirror = mirrors::find(&view, &name).await?;
    Ok(Json(query.page(
        (mirror.topics.iter(), mirror.topics.len()),
        None,
        |topic| {
            query.finds(&topic.topic) && !(query.with_lag && topic.totals.exact_lag() == Some(0))
        },
        |topic| match query.sort {
            Sort::Topic => Order::Text(&topic.topic),
            Sort::State => Order::Text(topic.state.name()),
            Sort::CopiedPercent => {
                topic.totals.copied_percent.map_or(Order::Unknown, Order::Number)
            }
            Sort::Lag => Order::of(topic.totals.exact_lag()),
            Sort::LagMs => Order::of(topic.totals.lag_ms),
        },
        |topic| row(&mirror, topic),
    )))
}

/// Finds the mirror that copies a topic.
#[utoipa::path(get, path = "/topics/{topic}/mirror", responses((status = OK, body = TopicMirror)))]
async fn of_topic(Extension(view): Caller, Path(topic): Path<String>) -> Json<TopicMirror> {
    // A topic is usable without the right to describe the cluster.
    let mut unchecked = Unchecked::default();
    let listing = match mirrors::list(&view).await {
        Ok(listing) => Lookup::Known(listing),
        Err(error) => error.into_lookup(Right::DESCRIBE_CLUSTER),
    };
    let listing = listing.or_note("whether a mirror copies the topic", &mut unchecked);

    let mut mirrors = listing.iter().flat_map(|listing| &listing.mirrors);
    let mirror = mirrors.find(|mirror| mirror.writes(&topic)).map(|mirror| mirror.mirror.clone());
    Json(TopicMirror { mirror, unchecked })
}

fn row(mirror: &Mirror, topic: &MirroredTopic) -> MirrorTopicRow {
    let mut causes =
        mirror.causes.iter().filter(|cause| cause.topic.as_ref() == Some(&topic.topic));
    MirrorTopicRow {
        topic: topic.topic.clone(),
        state: topic.state.name().to_owned(),
        fault: causes.find(|cause| cause.is_fault()).map(|cause| cause.text.clone()),
        partitions: topic.partitions.len(),
        lag: topic.totals.exact_lag(),
        lag_ms: topic.totals.lag_ms,
        copied_percent: topic.totals.copied_percent,
        is_failover: topic.is_failover,
        aborted_transactions: topic.totals.aborted_transactions,
        lowered_offsets: topic.lowered_offsets,
    }
}
