//! ElectLeaders: elects preferred leaders, or unclean leaders, which can lose records. Also lists and accepts losses.

use std::collections::BTreeSet;

use chronik_controller::{ElectLeaderResult, ElectLeaders, ElectionType, Request, Response};
use chronik_core::controller::{code_of, unclean_recovery};
use chronik_metadata::MetadataImage;
use chronik_protocol::messages::{
    ACCEPT_LOSS, ElectLeadersPartitionResult, ElectLeadersRequest, ElectLeadersResponse,
    ElectLeadersTopicPartitions, LIST_LOSSES, NAMED_LEADER_ELECTION, ReplicaElectionResult,
};
use chronik_types::{BrokerId, ErrorCode};

use crate::request::context::RequestContext;

/// The first version with a top-level error code.
const WITH_TOP_LEVEL_CODE: i16 = 1;

/// Handles ElectLeaders.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: ElectLeadersRequest<'_>,
) -> ElectLeadersResponse<'static> {
    let broker = &ctx.broker;
    let named =
        |topic: ElectLeadersTopicPartitions<'_>| (topic.topic.into_owned(), topic.partitions);
    let partitions: Option<Vec<(String, Vec<i32>)>> =
        request.topic_partitions.map(|topics| topics.into_iter().map(named).collect());
    if partitions.as_ref().is_some_and(Vec::is_empty) {
        return ElectLeadersResponse::default();
    }
    let election = match request.election_type {
        0 => ElectionType::Preferred,
        1 | NAMED_LEADER_ELECTION => ElectionType::Unclean,
        ACCEPT_LOSS => ElectionType::AcceptLoss,
        LIST_LOSSES => {
            let image = broker.image();
            // It visits all partitions.
            let losses = chronik_env::blocking(move || losses(&image, partitions.as_deref())).await;
            let replica_election_results = by_topic(losses);
            return ElectLeadersResponse { replica_election_results, ..Default::default() };
        }
        other => {
            let reason = format!("Unknown election type {other}");
            return all_failed(ctx, partitions.as_deref(), ErrorCode::InvalidRequest, Some(reason));
        }
    };
    let deadline = broker.deadline(request.timeout_ms);
    let best = match election {
        ElectionType::Preferred | ElectionType::Recovery | ElectionType::AcceptLoss => Vec::new(),
        ElectionType::Unclean if request.election_type == NAMED_LEADER_ELECTION => {
            let leader = BrokerId(request.leader_id);
            unclean_recovery::replicas_on(&broker.image(), partitions.as_deref(), leader)
        }
        ElectionType::Unclean => {
            unclean_recovery::best_replicas(&broker.core, partitions.as_deref()).await
        }
    };
    let change =
        Request::ElectLeaders(ElectLeaders { election, partitions: partitions.clone(), best });
    match ctx.send_change(change, deadline).await {
        Ok(Response::ElectLeaders(results)) => ElectLeadersResponse {
            replica_election_results: match partitions {
                Some(named) => by_requested_topic(named, results),
                None => by_topic(results),
            },
            ..Default::default()
        },
        other => all_failed(ctx, partitions.as_deref(), code_of(&other), None),
    }
}

/// The partitions with a loss that no operator has accepted, among the named ones or all.
fn losses(image: &MetadataImage, named: Option<&[(String, Vec<i32>)]>) -> Vec<ElectLeaderResult> {
    let mut selected = BTreeSet::new();
    for (topic, partitions) in named.unwrap_or_default() {
        selected.extend(partitions.iter().map(|partition| (topic.as_str(), *partition)));
    }

    let mut losses = Vec::new();
    for topic in image.topics_by_name() {
        let marked = topic.partitions.iter().filter(|(_, state)| state.has_unaccepted_loss());
        for (partition, _) in marked {
            if named.is_none() || selected.contains(&(&*topic.name, partition)) {
                let topic = topic.name.to_string();
                losses.push(ElectLeaderResult { topic, partition, result: Ok(()) });
            }
        }
    }
    losses
}

/// Groups the results by topic. They are in the order of the request.
fn by_requested_topic(
    topics: Vec<(String, Vec<i32>)>,
    results: Vec<ElectLeaderResult>,
) -> Vec<ReplicaElectionResult<'static>> {
    let mut results = results.into_iter().map(result);
    let topic = |(topic, partitions): (String, Vec<i32>)| ReplicaElectionResult {
        topic: topic.into(),
        partition_result: results.by_ref().take(partitions.len()).collect(),
    };
    topics.into_iter().map(topic).collect()
}

fn result(result: ElectLeaderResult) -> ElectLeadersPartitionResult<'static> {
    match result.result {
        Ok(()) => partition_result(result.partition, ErrorCode::None, None),
        Err(error) => partition_result(result.partition, error.code, error.message),
    }
}

fn by_topic(results: Vec<ElectLeaderResult>) -> Vec<ReplicaElectionResult<'static>> {
    let mut topics: Vec<ReplicaElectionResult<'static>> = Vec::new();
    for elected in results {
        let topic = elected.topic.clone();
        let partition = result(elected);
        match topics.last_mut().filter(|last| last.topic == topic) {
            Some(last) => last.partition_result.push(partition),
            None => topics.push(ReplicaElectionResult {
                topic: topic.into(),
                partition_result: vec![partition],
            }),
        }
    }
    topics
}

fn partition_result(
    partition_id: i32,
    code: ErrorCode,
    message: Option<String>,
) -> ElectLeadersPartitionResult<'static> {
    ElectLeadersPartitionResult {
        partition_id,
        error_code: code.code(),
        error_message: message.map(Into::into),
    }
}

/// The response with the same error for all requested partitions.
fn all_failed(
    ctx: &RequestContext,
    partitions: Option<&[(String, Vec<i32>)]>,
    code: ErrorCode,
    message: Option<String>,
) -> ElectLeadersResponse<'static> {
    let topics = partitions.unwrap_or_default().iter().map(|(topic, partitions)| {
        let each =
            partitions.iter().map(|partition| partition_result(*partition, code, message.clone()));
        ReplicaElectionResult { topic: topic.clone().into(), partition_result: each.collect() }
    });
    ElectLeadersResponse {
        error_code: if ctx.version >= WITH_TOP_LEVEL_CODE { code.code() } else { 0 },
        replica_election_results: topics.collect(),
        ..Default::default()
    }
}
