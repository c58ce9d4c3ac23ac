//! DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets: the start offsets of share groups.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chronik_coordinator_runtime::share_groups;
use chronik_core::audit::Outcome;
use chronik_metadata::MetadataImage;
use chronik_monitoring::lag;
use chronik_protocol::messages::*;
use chronik_types::{ErrorCode, Offset, TopicId, TopicPartition};

use super::group_admin::offsets_change;
use super::share_group::enabled_image;
use crate::request::context::RequestContext;

/// The first version of DescribeShareGroupOffsets with the lag.
const LAG_FROM: i16 = 1;

/// The ID of a topic; zero if it does not exist.
fn topic_id(image: &MetadataImage, name: &str) -> TopicId {
    image.topic_named(name).map_or(TopicId::ZERO, |topic| topic.id)
}

/// The code and the message of a result.
fn error_fields(result: Result<(), ErrorCode>) -> (i16, Option<Cow<'static, str>>) {
    let Err(code) = result else { return (ErrorCode::None.code(), None) };
    let message = match code {
        ErrorCode::UnsupportedVersion => {
            "Share groups are not enabled: the feature share.version is 0."
        }
        ErrorCode::InvalidGroupId => "The group ID is empty.",
        ErrorCode::GroupIdNotFound => "There is no share group with this ID.",
        ErrorCode::NonEmptyGroup => "The group has members. Stop its consumers first.",
        ErrorCode::UnknownTopicOrPartition => "The topic or the partition does not exist.",
        ErrorCode::InvalidRequest => "A start offset must be at least 0, or -1 for none.",
        ErrorCode::PolicyViolation => {
            "The broker has too many groups; delete some, or increase group.max.count."
        }
        code => code.name(),
    };
    (code.code(), Some(message.into()))
}

/// Handles DescribeShareGroupOffsets. As in Kafka, unknown groups, topics and partitions have no start offset instead of an
/// error.
pub(crate) async fn describe(
    ctx: &RequestContext,
    request: DescribeShareGroupOffsetsRequest<'_>,
) -> DescribeShareGroupOffsetsResponse<'static> {
    let mut response = DescribeShareGroupOffsetsResponse::default();
    let mut fully_described = BTreeSet::new();
    for group in request.groups {
        // All offsets of a group are listed only once. Otherwise a small request could cause a response of any size.
        let is_repeated = group.topics.is_none() && !fully_described.insert(group.group_id.clone());
        let group_id = group.group_id.to_string().into();
        let mut described =
            DescribeShareGroupOffsetsResponseGroup { group_id, ..Default::default() };
        match enabled_image(ctx) {
            Some(_) if is_repeated => {
                described.error_code = ErrorCode::InvalidRequest.code();
                described.error_message =
                    Some("The request asks twice for all offsets of the group.".into());
            }
            Some(image) => match describe_group(ctx, &image, group).await {
                Ok(topics) => described.topics = topics,
                Err(code) => {
                    (described.error_code, described.error_message) = error_fields(Err(code))
                }
            },
            None => described.error_code = ErrorCode::UnsupportedVersion.code(),
        }
        response.groups.push(described);
    }
    response
}

async fn describe_group(
    ctx: &RequestContext,
    image: &MetadataImage,
    request: DescribeShareGroupOffsetsRequestGroup<'_>,
) -> Result<Vec<DescribeShareGroupOffsetsResponseTopic<'static>>, ErrorCode> {
    let broker = &ctx.broker;
    let group = Arc::from(&*request.group_id);
    let mut added = Vec::new();
    let topics = match request.topics {
        Some(topics) => topics,
        None => match share_groups::initialized(&broker.coordinators, &group).await {
            Err(ErrorCode::GroupIdNotFound | ErrorCode::InvalidGroupId) => Vec::new(),
            initialized => {
                let mut partitions = initialized?;
                added = share_groups::added(image, &partitions);
                partitions.extend(&added);
                partitions.sort();
                by_topic(image, &partitions)
            }
        },
    };

    let mut existing = BTreeSet::new();
    for topic in &topics {
        let topic_id = topic_id(image, &topic.topic_name);
        let named =
            topic.partitions.iter().map(|index| TopicPartition { topic_id, partition: *index });
        existing.extend(named.filter(|tp| image.partition(*tp).is_some()));
    }
    let existing = Vec::from_iter(existing);

    let summaries = share_groups::describe(&broker.coordinators, &group, &existing).await;
    // The high watermarks are read last, so that no start offset is above them.
    let ends = lag::high_watermarks(
        &broker.monitoring,
        if ctx.version >= LAG_FROM { &existing } else { &[] },
    )
    .await;
    let summaries: BTreeMap<_, _> = existing.iter().zip(summaries).collect();

    let partition = |tp: TopicPartition| {
        let result = summaries.get(&tp).copied().unwrap_or(Ok(None));
        let (error_code, error_message) = error_fields(result.map(drop));
        let summary = result.ok().flatten();
        let is_added = result == Ok(None) && added.binary_search(&tp).is_ok();
        let start =
            if is_added { Some(Offset::ZERO) } else { summary.and_then(|summary| summary.start) };
        let completed = summary.map_or(0, |summary| summary.completed);
        let lag = || Some(ends.get(&tp)?.since(start?).saturating_sub(completed));
        DescribeShareGroupOffsetsResponsePartition {
            partition_index: tp.partition,
            start_offset: start.unwrap_or(Offset::UNKNOWN).0,
            leader_epoch: summary.map_or(0, |summary| summary.leader_epoch.0.max(0)),
            lag: lag().unwrap_or(-1),
            error_code,
            error_message,
        }
    };

    let topic = |topic: &DescribeShareGroupOffsetsRequestTopic<'_>| {
        let topic_id = topic_id(image, &topic.topic_name);
        let named =
            topic.partitions.iter().map(|index| TopicPartition { topic_id, partition: *index });
        DescribeShareGroupOffsetsResponseTopic {
            topic_name: topic.topic_name.to_string().into(),
            topic_id: topic_id.0,
            partitions: named.map(&partition).collect(),
        }
    };
    Ok(topics.iter().map(topic).collect())
}

/// The request for sorted partitions, without deleted topics.
fn by_topic(
    image: &MetadataImage,
    partitions: &[TopicPartition],
) -> Vec<DescribeShareGroupOffsetsRequestTopic<'static>> {
    let topic = |partitions: &[TopicPartition]| {
        Some(DescribeShareGroupOffsetsRequestTopic {
            topic_name: image.topic(partitions.first()?.topic_id)?.name.to_string().into(),
            partitions: partitions.iter().map(|tp| tp.partition).collect(),
        })
    };
    partitions.chunk_by(|a, b| a.topic_id == b.topic_id).filter_map(topic).collect()
}

/// Handles AlterShareGroupOffsets. If a partition occurs twice, its last offset applies.
pub(crate) async fn alter(
    ctx: &RequestContext,
    request: AlterShareGroupOffsetsRequest<'_>,
) -> AlterShareGroupOffsetsResponse<'static> {
    let topics = request.topics.iter().map(|topic| &topic.topic_name);
    let change = offsets_change("move", &request.group_id, topics);
    let pending = ctx.begin_change(&change);
    let altered = alter_topics(ctx, &request).await;
    pending.settle();

    match &altered {
        Ok(topics) => {
            let results = topics.iter().flat_map(|topic| {
                let name = |index| format!("{}-{index}", topic.topic_name);
                topic.partitions.iter().map(move |one| (name(one.partition_index), one.error_code))
            });
            ctx.record_results(&change, results);
        }
        Err(error) => ctx.record_change(&change, Outcome::of([error.code()])),
    }

    let (error_code, error_message) =
        error_fields(altered.as_ref().map(drop).map_err(|code| *code));
    let responses = altered.unwrap_or_default();
    AlterShareGroupOffsetsResponse { error_code, error_message, responses, ..Default::default() }
}

async fn alter_topics(
    ctx: &RequestContext,
    request: &AlterShareGroupOffsetsRequest<'_>,
) -> Result<Vec<AlterShareGroupOffsetsResponseTopic<'static>>, ErrorCode> {
    let image = enabled_image(ctx).ok_or(ErrorCode::UnsupportedVersion)?;
    let mut offsets = BTreeMap::new();
    let mut topics = Vec::new();
    for topic in &request.topics {
        let topic_id = topic_id(&image, &topic.topic_name);
        let mut partitions = Vec::new();
        for partition in &topic.partitions {
            let tp = TopicPartition { topic_id, partition: partition.partition_index };
            let start = Offset(partition.start_offset);
            let result = match image.partition(tp) {
                None => Err(ErrorCode::UnknownTopicOrPartition),
                Some(_) if start < Offset::UNKNOWN => Err(ErrorCode::InvalidRequest),
                Some(_) => Ok(()),
            };
            if result.is_ok() {
                let start = if start == Offset::UNKNOWN { None } else { Some(start) };
                offsets.insert(tp, start);
            }
            let (error_code, error_message) = error_fields(result);
            let partition_index = tp.partition;
            partitions.push(AlterShareGroupOffsetsResponsePartition {
                partition_index,
                error_code,
                error_message,
            });
        }
        let topic_name = topic.topic_name.to_string().into();
        let topic_id = topic_id.0;
        topics.push(AlterShareGroupOffsetsResponseTopic { topic_name, topic_id, partitions });
    }

    share_groups::reset(&ctx.broker.coordinators, &Arc::from(&*request.group_id), &offsets).await?;
    Ok(topics)
}

/// Handles DeleteShareGroupOffsets.
pub(crate) async fn delete(
    ctx: &RequestContext,
    request: DeleteShareGroupOffsetsRequest<'_>,
) -> DeleteShareGroupOffsetsResponse<'static> {
    let topics = request.topics.iter().map(|topic| &topic.topic_name);
    let change = offsets_change("delete", &request.group_id, topics);
    let pending = ctx.begin_change(&change);
    let deleted = delete_topics(ctx, &request).await;
    pending.settle();

    match &deleted {
        Ok(topics) => {
            let results = topics.iter().map(|one| (one.topic_name.to_string(), one.error_code));
            ctx.record_results(&change, results);
        }
        Err(error) => ctx.record_change(&change, Outcome::of([error.code()])),
    }

    let (error_code, error_message) =
        error_fields(deleted.as_ref().map(drop).map_err(|code| *code));
    let responses = deleted.unwrap_or_default();
    DeleteShareGroupOffsetsResponse { error_code, error_message, responses, ..Default::default() }
}

async fn delete_topics(
    ctx: &RequestContext,
    request: &DeleteShareGroupOffsetsRequest<'_>,
) -> Result<Vec<DeleteShareGroupOffsetsResponseTopic<'static>>, ErrorCode> {
    let image = enabled_image(ctx).ok_or(ErrorCode::UnsupportedVersion)?;
    let ids: Vec<_> =
        request.topics.iter().map(|topic| topic_id(&image, &topic.topic_name)).collect();
    let deleted =
        share_groups::delete(&ctx.broker.coordinators, &Arc::from(&*request.group_id), Some(&ids))
            .await?;
    let deleted = BTreeSet::from_iter(deleted);

    let responses = request.topics.iter().zip(ids).map(|(topic, id)| {
        let topic_name = topic.topic_name.to_string().into();
        let mut response =
            DeleteShareGroupOffsetsResponseTopic { topic_name, ..Default::default() };
        if deleted.contains(&id) {
            response.topic_id = id.0;
        } else {
            (response.error_code, response.error_message) =
                error_fields(Err(ErrorCode::UnknownTopicOrPartition));
            if !id.is_zero() {
                response.error_message = Some("The group has no offsets of this topic.".into());
            }
        }
        response
    });
    Ok(responses.collect())
}
