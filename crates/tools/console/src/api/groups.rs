//! Groups: list, description, settings, moves and deletion.

use std::sync::Arc;

use axum::{
    Extension, Json,
    extract::{Path, Query},
};
use chronik_admin::{
    extent,
    findings::{
        Finding, Trend, findings_of_consumers, findings_of_group, findings_of_queue,
        findings_of_topics, is_behind,
    },
    groups::{self, Description, Destination, Move, Queue},
    losses,
    rights::Right,
    settings::{self, Setting, Target},
    units::plural,
};
use chronik_client::{GroupType, PartitionName, Rejection, Topics};
use chronik_security::acl::Operation;
use chronik_types::{ErrorCode, Timestamp};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    Caller, Change, Done, connectors,
    list::{ListQuery, Order, Page},
    settings::Changes,
};

use crate::{
    failure::{ApiError, Result, check},
    history::{HistoryQuery, Key, Measure, Series},
    rights::client_with,
    snapshot::GroupState,
    view::{NextSnapshot, View},
};

/// The steps of the history that show the trend: two minutes.
const GROWTH_STEPS: i64 = 12;

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum Sort {
    #[default]
    Group,
    Lag,
    BehindMs,
    Members,
    State,
    Kind,
}

/// A group in the list.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct GroupRow {
    group: String,
    /// `classic`, `consumer`, `share` or `streams`.
    kind: &'static str,
    state: Option<String>,
    members: Option<usize>,
    topics: Option<usize>,
    lag: Option<i64>,
    /// The partitions whose lag is unknown. If there are any, `lag` is a lower bound, or `null` instead of 0.
    unknown_partitions: usize,
    behind_ms: Option<i64>,
    /// The lag; `null` if there was none.
    history: Option<Series>,
}

/// A group with its members and partitions.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct GroupDetail {
    #[serde(flatten)]
    description: Description,
    /// The node that manages the group.
    coordinator: Option<i32>,
    lag_history: Series,
    /// The change of the lag per second in the last two minutes.
    lag_growth: Option<Measure>,
    findings: Vec<Finding>,
    /// The records of a share group by state; `null` unless a node of Chronik Stream serves the console.
    queue: Option<Queue>,
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(list))
        .routes(routes!(describe, delete))
        .routes(routes!(describe_consumers))
        .routes(routes!(describe_queue))
        .routes(routes!(seek))
        .routes(routes!(forget))
        .routes(routes!(describe_settings, alter_settings))
}

/// Lists the groups.
#[utoipa::path(
    get, path = "/groups", params(ListQuery<Sort>),
    responses((status = OK, body = Page<GroupRow>))
)]
async fn list(
    Extension(view): Caller,
    Query(query): Query<ListQuery<Sort>>,
) -> Result<(Extension<NextSnapshot>, Json<Page<GroupRow>>)> {
    let next = view.next_snapshot();
    let snapshot = view.snapshot_with_groups().await?;
    let history = view.history.lock();
    let matches = |group: &GroupState| {
        (!query.with_lag || group.total.can_be_behind()) && query.finds(&group.id)
    };
    let row = |group: &GroupState| GroupRow {
        group: group.id.to_string(),
        kind: group.kind.name(),
        state: group.state.clone(),
        members: group.members,
        topics: group.topics,
        lag: group.total.lag,
        unknown_partitions: group.total.unknown_partitions,
        behind_ms: group.total.behind_ms,
        history: history.short(&Key::Lag(group.id.clone())),
    };
    let groups = (snapshot.groups.iter(), snapshot.groups.len());
    let busy = (query.sort == Sort::Lag).then(|| snapshot.groups.busy().collect());
    let page = query.page(groups, busy, matches, |group| order(query.sort, group), row);
    let unchecked = snapshot.unchecked.groups.clone();
    Ok((next, Json(Page { incomplete: snapshot.incomplete(), unchecked, ..page })))
}

fn order(sort: Sort, group: &GroupState) -> Order<'_> {
    match sort {
        Sort::Group => Order::Text(&group.id),
        Sort::Kind => Order::Text(group.kind.name()),
        Sort::Lag => Order::of(group.total.lag),
        Sort::BehindMs => Order::of(group.total.behind_ms),
        Sort::Members => group.members.map_or(Order::Unknown, |count| Order::Number(count as f64)),
        Sort::State => group.state.as_deref().map_or(Order::Unknown, Order::Text),
    }
}

/// Describes a group.
#[utoipa::path(get, path = "/groups/{group}", params(HistoryQuery), responses((status = OK, body = GroupDetail)))]
async fn describe(
    Extension(view): Caller,
    Path(id): Path<String>,
    Query(query): Query<HistoryQuery>,
) -> Result<Json<GroupDetail>> {
    let client = client_with(&view, Right::group(Operation::Describe, &id)).await?;
    let mut description = groups::read(client, &id, None, view.env().clock.wall()).await?;
    let snapshot = view.snapshot().await?;
    let coordinator = client.coordinator(&id).await?;
    let is_coordinator =
        |node: &&chronik_admin::status::Node| node.address.as_ref() == Some(coordinator.address());
    let key = Key::Lag(Arc::from(id.as_str()));
    let lag = description.lag.map(|lag| lag as f64);
    let (figure, growth) = {
        let history = view.history.lock();
        (history.figure(&key, lag, query.hours), history.slope(&key, GROWTH_STEPS))
    };
    let mut unchecked = snapshot.unchecked.retention.clone();
    let mut findings = findings_of_topics(client, &description, &mut unchecked).await?;
    description.unchecked.include(&unchecked);
    findings.extend(findings_of_group(
        &description,
        |topic| snapshot.topic(topic).map(|topic| &topic.retention),
        growth.map(|growth| Trend { growth, has_commits: None }),
    ));
    let queue = read_queue(&view, &description).await?;
    findings.extend(diagnose_consumers(&view, &description, queue.as_ref()).await?);
    findings.splice(..0, connectors::hint_for_group(&view, &description.group).await?);
    Ok(Json(GroupDetail {
        coordinator: snapshot.nodes.iter().find(is_coordinator).map(|node| node.id),
        lag_history: figure.series,
        lag_growth: growth.map(Measure),
        findings,
        queue,
        description,
    }))
}

/// The findings that `chronik why group` cannot derive from Kafka's protocol.
#[utoipa::path(get, path = "/groups/{group}/consumers", responses((status = OK, body = Vec<Finding>)))]
async fn describe_consumers(
    Extension(view): Caller,
    Path(id): Path<String>,
) -> Result<Json<Vec<Finding>>> {
    let group = groups::read(view.client().await?, &id, None, view.env().clock.wall()).await?;

    let mut findings = connectors::findings_for_group(&view, &id).await?;
    findings.extend(
        diagnose_consumers(&view, &group, read_queue(&view, &group).await?.as_ref()).await?,
    );
    Ok(Json(findings))
}

/// The records of a share group by state.
#[utoipa::path(get, path = "/groups/{group}/queue", responses((status = OK, body = Queue)))]
async fn describe_queue(Extension(view): Caller, Path(id): Path<String>) -> Result<Json<Queue>> {
    let group = groups::read(view.client().await?, &id, None, view.env().clock.wall()).await?;
    let queue = read_queue(&view, &group).await?;
    let reason = "only share groups have these numbers, and only the console of a Chronik Stream node knows them";
    queue.map(Json).ok_or_else(|| ApiError::invalid(reason))
}

/// The description contains only what the user may see, and selects the reports.
async fn read_queue(view: &View, group: &Description) -> Result<Option<Queue>> {
    let Some(node) = view.own_node().filter(|_| group.group_type() == GroupType::Share) else {
        return Ok(None);
    };
    let (reports, is_complete) = node.queue(group.group.clone()).await?;
    Ok(Some(Queue::new(group, &reports, is_complete)))
}

async fn diagnose_consumers(
    view: &View,
    group: &Description,
    queue: Option<&Queue>,
) -> Result<Vec<Finding>> {
    if let Some(queue) = queue {
        return Ok(findings_of_queue(&group.group, queue));
    }
    match view.own_node().filter(|_| is_behind(group) && !group.members.is_empty()) {
        Some(node) => Ok(findings_of_consumers(&group.members, &node.clients().await?)),
        None => Ok(Vec::new()),
    }
}

/// Deletes a group.
#[utoipa::path(delete, path = "/groups/{group}", responses((status = OK, body = Done)))]
async fn delete(
    Extension(view): Caller,
    Path(group): Path<String>,
    Change(intent, _): Change,
) -> Result<Json<Done>> {
    intent.refuse_unknown(&["topic", "partition", "member"], "the whole group would be deleted")?;
    let client = view.client().await?;
    if intent.is_dry_run {
        let effect = losses::of_group(client, &group).await?;
        return Ok(Json(intent.planned(effect)));
    }

    let results = groups::delete(client, &[group]).await?;
    let named = results.into_iter().map(|(group, result)| (format!("group {group}"), result));
    check(named.collect())?;
    view.changed().await;
    Ok(Json(intent.done()))
}

/// Deletes the offsets of a group in one topic.
#[utoipa::path(delete, path = "/groups/{group}/topics/{topic}", responses((status = OK, body = Done)))]
async fn forget(
    Extension(view): Caller,
    Path((group, name)): Path<(String, String)>,
    Change(mut intent, _): Change,
) -> Result<Json<Done>> {
    intent.refuse_unknown(&["partition"], "the offsets of all partitions would be deleted")?;
    let client = view.client().await?;
    let (kind, positions) = groups::find(client, &group, GroupType::Classic).await?;
    let metadata = client.metadata(Topics::Named(&[&name])).await?;
    let topic = metadata.topic(&name).ok_or(ErrorCode::UnknownTopicOrPartition);
    let topic = topic.and_then(|one| if one.error.is_error() { Err(one.error) } else { Ok(one) });
    let topic = topic.map_err(|code| Rejection::from(code).about(format!("topic {name}")))?;
    if intent.is_dry_run {
        intent.warnings.extend(groups::warning_of_members(client, &group, Some(&name)).await?);
        let count = positions.keys().filter(|partition| partition.topic == topic.name).count();
        let offsets = groups::offsets_name(kind);
        let effect = format!("Would delete the {offsets} of {}.", plural(count, "partition"));
        return Ok(Json(intent.planned(effect)));
    }

    groups::forget(client, &group, kind, topic).await?;
    view.changed().await;
    Ok(Json(intent.done()))
}

/// Lists the settings of a group.
#[utoipa::path(get, path = "/groups/{group}/settings", responses((status = OK, body = Vec<Setting>)))]
async fn describe_settings(
    Extension(view): Caller,
    Path(group): Path<String>,
) -> Result<Json<Vec<Setting>>> {
    Ok(Json(settings::describe_one(view.client().await?, &Target::Group(group)).await?))
}

/// Changes settings of a group.
#[utoipa::path(
    patch, path = "/groups/{group}/settings", request_body = Changes,
    responses((status = OK, body = Done))
)]
async fn alter_settings(
    Extension(view): Caller,
    Path(group): Path<String>,
    Change(intent, changes): Change<Changes>,
) -> Result<Json<Done>> {
    changes.apply(&view, intent, &Target::Group(group)).await
}

#[derive(Debug, Deserialize, ToSchema)]
struct Seek {
    topic: Option<String>,
    partition: Option<i32>,
    /// `start`, `end`, an offset, `+N`, `-N` or `@TIME`.
    to: String,
}

/// The effect of a change of offsets.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Moves {
    moves: Vec<Move>,
    #[serde(flatten)]
    done: Done,
}

/// Moves the committed offsets of a group, or the start offsets of a share group.
#[utoipa::path(
    post, path = "/groups/{group}/seek", request_body = Seek,
    responses((status = OK, body = Moves))
)]
async fn seek(
    Extension(view): Caller,
    Path(group): Path<String>,
    Change(mut intent, seek): Change<Seek>,
) -> Result<Json<Moves>> {
    intent.refuse_unknown(
        &["topic", "partition"],
        "the offsets of other partitions would move too",
    )?;
    let to = destination(&seek.to).ok_or_else(|| {
        ApiError::invalid(format!("`{}` is not start, end, an offset, +N, -N or @TIME", seek.to))
    })?;
    let client = view.client().await?;
    let (kind, committed) = groups::find(client, &group, GroupType::Classic).await?;
    let mut partitions: Vec<PartitionName> = match &seek.topic {
        None => committed.keys().cloned().collect(),
        Some(name) => {
            let metadata = client.metadata(Topics::Named(&[name])).await?;
            metadata.topic(name).map(extent::partitions).unwrap_or_default()
        }
    };
    partitions.retain(|name| seek.partition.is_none_or(|partition| name.partition == partition));
    if partitions.is_empty() {
        let missing = Rejection::from(ErrorCode::UnknownTopicOrPartition);
        return Err(match &seek.topic {
            Some(topic) => missing.about(format!("topic {topic}")).into(),
            None => {
                ApiError::invalid(format!("group {group} has no {}", groups::offsets_name(kind)))
                    .hint("Select a topic to create the first ones.")
            }
        });
    }
    let moves = groups::plan_seek(client, to, &partitions, &committed).await?;
    let moves = moves.map_err(|refusal| ApiError::invalid(refusal.message).hint(refusal.help))?;
    if intent.is_dry_run {
        intent.warnings.extend(groups::warning_of_members(client, &group, None).await?);
    } else {
        check(groups::commit(client, &group, kind, &moves).await?)?;
        view.changed().await;
    }
    Ok(Json(Moves { moves, done: intent.done() }))
}

fn destination(text: &str) -> Option<Destination> {
    let number = |text: &str| text.parse::<i64>().ok();
    match text.split_at_checked(1)? {
        _ if text == "start" => Some(Destination::Start),
        _ if text == "end" => Some(Destination::End),
        ("@", time) => number(time).map(|time| Destination::Time(Timestamp(time))),
        ("+" | "-", _) => number(text).map(Destination::Relative),
        _ => number(text).map(Destination::Offset),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn destinations_are_parsed() {
        for (text, expected) in [
            ("start", Some(Destination::Start)),
            ("@5", Some(Destination::Time(Timestamp(5)))),
            ("+5", Some(Destination::Relative(5))),
            ("-5", Some(Destination::Relative(-5))),
            ("5", Some(Destination::Offset(5))),
            ("", None),
            ("x", None),
            ("@", None),
        ] {
            assert_eq!(destination(text), expected, "{text}");
        }
    }
}
