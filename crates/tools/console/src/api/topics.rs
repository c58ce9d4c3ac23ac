//! Topics: list, description and changes.

use std::collections::BTreeMap;

use axum::{
    Extension, Json,
    extract::{Path, Query},
};
use chronik_admin::{
    extent,
    findings::{Finding, findings_of_partitions},
    lookup::Unchecked,
    losses,
    min_isr::BelowMinIsr,
    rights::Right,
    settings::{self, Setting, Target},
    tier::{self, Usage},
    topics::{NewTopic, add_partitions, create_topics, delete_topics},
    trim,
    units::plural,
};
use chronik_client::{Client, Isolation, PartitionName, Rejection, Topic, Topics};
use chronik_security::acl::Operation;
use chronik_types::ErrorCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    Caller, Change, Done,
    list::{ListQuery, Order, Page},
    settings::{Changes, SETTING_WORDS},
};
use crate::{
    failure::{ApiError, Result, check},
    history::{Figure, History, HistoryQuery, Key, Measure, Series},
    rights::client_with,
    snapshot::TopicState,
    table::Row,
    view::NextSnapshot,
};

/// Limit of the partitions in a description.
const PARTITIONS_MAX: usize = 1_000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum Sort {
    #[default]
    Topic,
    SizeBytes,
    RecordsIn,
    Lag,
    Partitions,
}

/// A topic in the list.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct TopicRow {
    topic: String,
    partitions: usize,
    replicas: usize,
    /// The in-sync replicas of the partition with the fewest; 0 if one has no leader.
    in_sync: usize,
    /// On the disks.
    size_bytes: Option<i64>,
    /// With the records that only the object store has.
    total_bytes: Option<i64>,
    /// New records per second.
    records_in: Option<Measure>,
    /// New records per second; `null` without traffic.
    history: Option<Series>,
    /// The number of groups with committed offsets.
    groups: Option<usize>,
    /// The lag of the group with the largest one.
    lag: Option<i64>,
    /// The partitions that `lag` does not include.
    unknown_partitions: usize,
    lag_group: Option<String>,
    behind_ms: Option<i64>,
    cleanup_policy: Option<String>,
    /// -1 means unlimited.
    retention_ms: Option<i64>,
    under_replicated: usize,
    offline: usize,
}

/// A topic with its partitions.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct TopicDetail {
    topic: String,
    id: String,
    replicas: usize,
    /// The number of offsets. Compacted topics have fewer records. `null` unless all partitions are known.
    records: Option<i64>,
    /// On the disks.
    size_bytes: Option<i64>,
    /// With the records that only the object store has.
    total_bytes: Option<i64>,
    records_in: Figure,
    under_replicated: usize,
    offline: usize,
    /// Reasons why partitions are impaired.
    findings: Vec<Finding>,
    /// At most 1,000.
    partitions: Vec<PartitionRow>,
    partition_count: usize,
    settings: Vec<Setting>,
    groups: Vec<GroupLag>,
    /// Whether `groups` is known to be complete.
    has_all_groups: bool,
    /// Whether `settings` could be read.
    has_settings: bool,
    unchecked: Unchecked,
}

/// A partition of a topic.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct PartitionRow {
    partition: i32,
    leader: Option<i32>,
    replicas: Vec<i32>,
    in_sync: Vec<i32>,
    start: Option<i64>,
    end: Option<i64>,
    size_bytes: Option<i64>,
    records_in: Option<Measure>,
}

/// The lag of a group in a topic.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct GroupLag {
    group: String,
    lag: Option<i64>,
    /// The partitions that `lag` does not include.
    unknown_partitions: usize,
    behind_ms: Option<i64>,
}

/// The use of the object store by a topic. It is null without a tier, and if the user cannot describe the cluster.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct TopicTier {
    tier: Option<Usage>,
    unchecked: Unchecked,
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(list, create))
        .routes(routes!(describe, delete))
        .routes(routes!(describe_tier))
        .routes(routes!(alter_partitions))
        .routes(routes!(delete_records))
        .routes(routes!(alter_settings))
}

/// Lists the topics.
#[utoipa::path(
    get, path = "/topics", params(ListQuery<Sort>),
    responses((status = OK, body = Page<TopicRow>))
)]
async fn list(
    Extension(view): Caller,
    Query(query): Query<ListQuery<Sort>>,
) -> Result<(Extension<NextSnapshot>, Json<Page<TopicRow>>)> {
    let next = view.next_snapshot();
    let snapshot = view.snapshot().await?;
    let history = view.history.lock();
    let is_shown = |topic: &&TopicState| query.internal || !topic.topic.is_internal;
    let total = if query.internal { snapshot.topics.len() } else { snapshot.user_topics };
    let topics = (snapshot.topics.iter().filter(is_shown), total);
    let matches = |topic: &TopicState| {
        let can_be_behind = topic.groups.iter().flatten().any(|(_, total)| total.can_be_behind());
        (!query.with_lag || can_be_behind) && query.finds(topic.name())
    };
    let is_by_activity = matches!(query.sort, Sort::RecordsIn | Sort::Lag);
    let busy = is_by_activity.then(|| snapshot.topics.busy().filter(is_shown).collect());
    let row = |topic: &TopicState| row(topic, &history);
    let page = query.page(topics, busy, matches, |topic| order(query.sort, topic), row);
    let parts = &snapshot.unchecked;
    let unchecked =
        Unchecked::from_iter([&parts.hidden_topics, &parts.sizes, &parts.retention, &parts.groups]);
    Ok((next, Json(Page { incomplete: snapshot.incomplete(), unchecked, ..page })))
}

fn largest_lag(topic: &TopicState) -> Option<i64> {
    topic.groups.as_ref()?.first()?.1.lag
}

fn order(sort: Sort, topic: &TopicState) -> Order<'_> {
    match sort {
        Sort::Topic => Order::Text(topic.name()),
        Sort::SizeBytes => Order::of(topic.totals.total_bytes),
        Sort::RecordsIn => topic.totals.records_in.map_or(Order::Unknown, Order::Number),
        Sort::Lag => Order::of(largest_lag(topic)),
        Sort::Partitions => Order::Number(topic.ends.len() as f64),
    }
}

fn in_sync(topic: &TopicState) -> usize {
    let partitions = topic.topic.partitions.iter();
    partitions.map(|one| one.leader.map_or(0, |_| one.in_sync.len())).min().unwrap_or(0)
}

fn row(topic: &TopicState, history: &History) -> TopicRow {
    let largest = topic.groups.as_ref().and_then(|groups| groups.first());
    let totals = topic.totals;
    TopicRow {
        topic: topic.name().to_string(),
        partitions: topic.ends.len(),
        replicas: replicas(topic),
        in_sync: in_sync(topic),
        size_bytes: totals.size_bytes,
        total_bytes: totals.total_bytes,
        records_in: totals.records_in.map(Measure),
        history: history.short(&Key::RecordsIn(topic.name().clone())),
        groups: topic.groups.as_ref().map(Vec::len),
        lag: largest.and_then(|(_, total)| total.lag),
        unknown_partitions: largest.map_or(0, |(_, total)| total.unknown_partitions),
        lag_group: largest.map(|(group, _)| group.to_string()),
        behind_ms: largest.and_then(|(_, total)| total.behind_ms),
        cleanup_policy: topic.retention.cleanup_policy.clone(),
        retention_ms: topic.retention.retention_ms,
        under_replicated: totals.under_replicated,
        offline: totals.offline,
    }
}

fn replicas(topic: &TopicState) -> usize {
    topic.topic.partitions.first().map_or(0, |partition| partition.replicas.len())
}

fn missing(topic: &str) -> chronik_client::Error {
    Rejection::from(ErrorCode::UnknownTopicOrPartition).about(format!("topic {topic}"))
}

/// Requests a topic, which must exist.
pub(super) async fn find(client: &Client, name: &str) -> Result<Topic> {
    let metadata = client.metadata(Topics::Named(&[name])).await?;
    let topic = metadata.topic(name).ok_or_else(|| missing(name))?;
    if topic.error.is_error() {
        return Err(Rejection::from(topic.error).about(format!("topic {name}")).into());
    }
    Ok(topic.clone())
}

/// The name of a partition, which must exist.
pub(super) fn find_partition(topic: &Topic, index: i32) -> Result<PartitionName> {
    let name = PartitionName::new(topic.name.clone(), index);
    match topic.partitions.iter().any(|partition| partition.index == index) {
        true => Ok(name),
        false => {
            Err(Rejection::from(ErrorCode::UnknownTopicOrPartition).about(name.to_string()).into())
        }
    }
}

async fn exists(client: &Client, topic: &str) -> Result<bool> {
    let metadata = client.metadata(Topics::Named(&[topic])).await?;
    Ok(metadata.topic(topic).is_some_and(|topic| !topic.error.is_error()))
}

/// Describes a topic.
#[utoipa::path(get, path = "/topics/{topic}", params(HistoryQuery), responses((status = OK, body = TopicDetail)))]
async fn describe(
    Extension(view): Caller,
    Path(name): Path<String>,
    Query(query): Query<HistoryQuery>,
) -> Result<Json<TopicDetail>> {
    let client = client_with(&view, Right::topic(Operation::Describe, &name)).await?;
    let mut snapshot = view.snapshot().await?;
    if snapshot.topic(&name).is_none() && exists(client, &name).await? {
        // The topic is newer than the snapshot.
        view.changed().await;
        snapshot = view.snapshot().await?;
    }
    let topic = snapshot.topic(&name).ok_or_else(|| missing(&name))?;
    let partitions = topic.topic.partitions.iter().take(PARTITIONS_MAX);
    let names: Vec<_> =
        partitions.map(|one| PartitionName::new(topic.name().clone(), one.index)).collect();
    let extents = extent::read(client, &names, Isolation::ReadUncommitted).await?;
    let mut unchecked =
        Unchecked::from_iter([&snapshot.unchecked.sizes, &snapshot.unchecked.groups]);
    let settings = settings::look_up(client, &Target::Topic(name.clone())).await;
    let settings = settings.or_note("the settings", &mut unchecked);
    let has_settings = settings.is_some();
    let settings = settings.unwrap_or_default();
    let partition = |(position, name): (usize, &PartitionName)| {
        let partition = topic.topic.partitions.get(position)?;
        let extent = extents.get(name).copied().unwrap_or_default();
        Some(PartitionRow {
            partition: partition.index,
            leader: partition.leader,
            replicas: partition.replicas.clone(),
            in_sync: partition.in_sync.clone(),
            start: extent.start,
            end: extent.end,
            size_bytes: topic.sizes.get(position).copied().flatten(),
            records_in: topic.rates.get(position).copied().flatten().map(Measure),
        })
    };
    let is_active = |id| snapshot.nodes.iter().any(|node| node.id == id && node.is_active());
    let lagging = topic.topic.partitions.iter().filter(|one| one.is_under_replicated());
    let lagging: Vec<_> = lagging.take(PARTITIONS_MAX).cloned().collect();
    let reports = match lagging.as_slice() {
        [] => BTreeMap::new(),
        lagging => {
            view.catch_up
                .lock()
                .await
                .measure(client, &name, lagging, is_active, &mut unchecked)
                .await
        }
    };
    let groups = topic.groups.iter().flatten().map(|(group, total)| GroupLag {
        group: group.to_string(),
        lag: total.lag,
        unknown_partitions: total.unknown_partitions,
        behind_ms: total.behind_ms,
    });
    let records = extent::records(extents.values());
    let min_isr =
        settings::value(&settings, "min.insync.replicas").and_then(|text| text.parse().ok());
    let below_min_isr = BelowMinIsr::read(client, &name, &topic.topic.partitions, min_isr).await;
    let (totals, key) = (topic.totals, Key::RecordsIn(topic.name().clone()));
    Ok(Json(TopicDetail {
        id: topic.topic.id.to_string(),
        replicas: replicas(topic),
        records: records.value.filter(|_| names.len() == topic.ends.len() && records.unknown == 0),
        size_bytes: totals.size_bytes,
        total_bytes: totals.total_bytes,
        records_in: view.history.lock().figure(&key, totals.records_in, query.hours),
        under_replicated: totals.under_replicated,
        offline: totals.offline,
        partitions: names.iter().enumerate().filter_map(partition).collect(),
        partition_count: topic.ends.len(),
        findings: findings_of_partitions(
            &name,
            &topic.topic.partitions,
            &below_min_isr,
            is_active,
            &reports,
        ),
        settings,
        groups: groups.collect(),
        has_all_groups: topic.groups.is_some()
            && snapshot.incomplete().is_none()
            && !chronik_admin::groups::are_hidden(&snapshot.unchecked.groups),
        has_settings,
        unchecked,
        topic: name,
    }))
}

/// Describes the local and remote bytes of a topic.
#[utoipa::path(get, path = "/topics/{topic}/tier", responses((status = OK, body = TopicTier)))]
async fn describe_tier(
    Extension(view): Caller,
    Path(topic): Path<String>,
) -> Result<Json<TopicTier>> {
    let mut unchecked = Unchecked::default();
    let usage = tier::usage(view.client().await?, &topic).await;
    let tier = usage.or_note("the object store", &mut unchecked).flatten();
    Ok(Json(TopicTier { tier, unchecked }))
}

#[derive(Debug, Deserialize, ToSchema)]
#[schema(as = NewTopic)]
struct Creation {
    topic: String,
    partitions: Option<i32>,
    replicas: Option<i16>,
    #[serde(default)]
    config: BTreeMap<String, String>,
}

/// Creates a topic.
#[utoipa::path(
    post, path = "/topics", request_body = Creation,
    responses((status = OK, body = Done))
)]
async fn create(
    Extension(view): Caller,
    Change(intent, creation): Change<Creation>,
) -> Result<Json<Done>> {
    intent.refuse_unknown(
        &SETTING_WORDS,
        "the topic would lack its settings; put them in `config`",
    )?;

    let about = format!("topic {}", creation.topic);
    let configs = super::settings::without_units(creation.config)?;
    let topic = NewTopic {
        name: creation.topic,
        partitions: creation.partitions,
        replicas: creation.replicas,
        configs,
    };
    let results = create_topics(view.client().await?, &[topic], intent.is_dry_run).await?;
    for result in results {
        result.map_err(|rejection| rejection.about(about.as_str()))?;
    }
    view.changed().await;
    Ok(Json(intent.done()))
}

/// Deletes a topic.
#[utoipa::path(delete, path = "/topics/{topic}", responses((status = OK, body = Done)))]
async fn delete(
    Extension(view): Caller,
    Path(topic): Path<String>,
    Change(intent, _): Change,
) -> Result<Json<Done>> {
    intent
        .refuse_unknown(&["partition", "offset", "before"], "the whole topic would be deleted")?;
    let client = view.client().await?;
    if intent.is_dry_run {
        let effect = losses::of_topics(client, &[find(client, &topic).await?]).await;
        return Ok(Json(intent.planned(effect)));
    }

    for (_, result) in delete_topics(client, &[topic]).await? {
        result?;
    }
    view.changed().await;
    Ok(Json(intent.done()))
}

#[derive(Debug, Deserialize, ToSchema)]
struct PartitionCount {
    partitions: i32,
}

/// Increases the number of partitions of a topic.
#[utoipa::path(
    post, path = "/topics/{topic}/partitions", request_body = PartitionCount,
    responses((status = OK, body = Done))
)]
async fn alter_partitions(
    Extension(view): Caller,
    Path(topic): Path<String>,
    Change(intent, count): Change<PartitionCount>,
) -> Result<Json<Done>> {
    add_partitions(view.client().await?, &topic, count.partitions, intent.is_dry_run).await?;
    view.changed().await;
    Ok(Json(intent.done()))
}

#[derive(Debug, Deserialize, ToSchema)]
struct Trim {
    /// The first offset that remains, by partition.
    #[schema(value_type = BTreeMap<String, i64>)]
    before: BTreeMap<i32, i64>,
}

/// Deletes the oldest records of partitions.
#[utoipa::path(
    post, path = "/topics/{topic}/trim", request_body = Trim,
    responses((status = OK, body = Done))
)]
async fn delete_records(
    Extension(view): Caller,
    Path(topic): Path<String>,
    Change(mut intent, request): Change<Trim>,
) -> Result<Json<Done>> {
    intent
        .refuse_unknown(&["from", "after", "start"], "all earlier records would be deleted too")?;
    // In Kafka's protocol, -1 deletes all records.
    if request.before.values().any(|offset| *offset < 0) {
        return Err(ApiError::invalid("an offset must not be negative"));
    }

    let client = view.client().await?;
    let found = find(client, &topic).await?;
    let mut ends = BTreeMap::new();
    for (index, offset) in request.before {
        ends.insert(find_partition(&found, index)?, offset);
    }
    let partitions: Vec<PartitionName> = ends.keys().cloned().collect();
    let extents = extent::read(client, &partitions, Isolation::ReadUncommitted).await?;
    let trim = trim::Trim::plan(&topic, ends, &extents)?;

    if intent.is_dry_run {
        let records = trim.records(client).await;
        let partitions = plural(trim.partitions(), "partition");
        let details = trim.details(client).await?;
        let effect = format!("This deletes {records} in {partitions}.\n{details}");
        return Ok(Json(intent.planned(effect)));
    }

    let trimmed = trim.execute(client).await?;
    check(trimmed.results)?;
    intent.warnings.extend(trimmed.undo);
    view.changed().await;
    Ok(Json(intent.done()))
}

/// Changes settings of a topic.
#[utoipa::path(
    patch, path = "/topics/{topic}/settings", request_body = Changes,
    responses((status = OK, body = Done))
)]
async fn alter_settings(
    Extension(view): Caller,
    Path(topic): Path<String>,
    Change(intent, changes): Change<Changes>,
) -> Result<Json<Done>> {
    changes.apply(&view, intent, &Target::Topic(topic)).await
}
