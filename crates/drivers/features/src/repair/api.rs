//! DescribeLogDirs with `damage_action`: starts checks and repairs of replicas, and reports their state.
//! The `results` of a response name the replicas that are offline, and so are not checked.

use std::collections::{BTreeMap, BTreeSet};

use chronik_metadata::MetadataImage;
use chronik_protocol::messages::{
    DescribeLogDirsCheck, DescribeLogDirsDamage, DescribeLogDirsPartition, DescribeLogDirsRequest,
    DescribeLogDirsResponse, DescribeLogDirsResult, DescribeLogDirsTopic,
    DescribeLogDirsTransaction,
};
use chronik_types::internal_topics::METADATA_TOPIC;
use chronik_types::{ErrorCode, Offset, TopicPartition};

use crate::repair::{DamagedLog, Repairs, Totals};

/// Replicas of this broker, each with the name of its topic.
type Replicas<'i> = BTreeSet<(&'i str, TopicPartition)>;

/// Starts the action of the request, and reports the state of the replicas that it names.
pub fn handle(
    repairs: &Repairs,
    request: &DescribeLogDirsRequest<'_>,
) -> DescribeLogDirsResponse<'static> {
    let mut response = DescribeLogDirsResponse { has_checks: true, ..Default::default() };
    let image = repairs.core.image();
    let replicas = own_replicas(repairs, &image, request);
    if let Err(code) = start_action(repairs, request, &replicas) {
        response.error_code = code.code();
        return response;
    }

    let mut checks = BTreeMap::new();
    let mut offline = Vec::new();
    for (topic, tp) in replicas {
        let (is_running, totals) = repairs.report(tp);
        if !is_running && (totals.was_offline || repairs.core.storage.is_offline(tp)) {
            let partition =
                DescribeLogDirsPartition { partition_index: tp.partition, ..Default::default() };
            offline.push(DescribeLogDirsTopic {
                name: topic.to_string().into(),
                partitions: vec![partition],
            });
        }
        checks.insert(tp, describe_check(topic, tp, is_running, totals));
    }

    // Read last, so that a check that has ended has all its damage.
    for damaged in repairs.damaged() {
        if let Some(check) = checks.get_mut(&damaged.tp) {
            check.damage.push(damage(damaged));
        }
    }

    if !offline.is_empty() {
        let error_code = ErrorCode::KafkaStorageError.code();
        response.results.push(DescribeLogDirsResult {
            error_code,
            topics: offline,
            ..Default::default()
        });
    }
    response.checks = checks.into_values().collect();
    response
}

/// The requested partitions of which this broker has a replica.
fn own_replicas<'i>(
    repairs: &Repairs,
    image: &'i MetadataImage,
    request: &DescribeLogDirsRequest<'_>,
) -> Replicas<'i> {
    let node = repairs.core.options.node_id;
    let mut replicas = BTreeSet::new();
    for requested in request.topics.iter().flatten() {
        if requested.topic == METADATA_TOPIC
            && request.damage_action != DescribeLogDirsRequest::SKIP
        {
            replicas.insert((METADATA_TOPIC, TopicPartition::METADATA));
        }

        let Some(topic) = image.topic_named(&requested.topic) else { continue };
        for &partition in &requested.partitions {
            if topic.partitions.get(partition).is_some_and(|state| state.replicas.contains(&node)) {
                replicas.insert((&*topic.name, TopicPartition { topic_id: topic.id, partition }));
            }
        }
    }
    replicas
}

fn start_action(
    repairs: &Repairs,
    request: &DescribeLogDirsRequest<'_>,
    replicas: &Replicas<'_>,
) -> Result<(), ErrorCode> {
    let mut partitions = replicas.iter().map(|(_, tp)| *tp);
    match request.damage_action {
        DescribeLogDirsRequest::REPORT => {}
        DescribeLogDirsRequest::VERIFY => {
            let written: Vec<_> =
                partitions.filter(|tp| repairs.core.storage.is_written(*tp)).collect();
            repairs.verify(&written);
        }
        DescribeLogDirsRequest::REPAIR => partitions.for_each(|tp| repairs.retry(tp)),
        DescribeLogDirsRequest::SKIP => {
            // A skip gives up records, so it must name exactly one partition and its offsets.
            let offsets = Offset(request.skip_from)..Offset(request.skip_end);
            match partitions.next() {
                Some(tp) if replicas.len() == 1 && !offsets.is_empty() => repairs.skip(tp, offsets),
                _ => return Err(ErrorCode::InvalidRequest),
            }
        }
        _ => return Err(ErrorCode::InvalidRequest),
    }
    Ok(())
}

/// The state of the work on a replica, still without its damage.
fn describe_check(
    topic: &str,
    tp: TopicPartition,
    is_running: bool,
    totals: Totals,
) -> DescribeLogDirsCheck<'static> {
    let signed = |count: u64| i64::try_from(count).unwrap_or(i64::MAX);
    let unproven =
        totals.unproven_transactions.iter().map(|transaction| DescribeLogDirsTransaction {
            producer_id: transaction.producer_id.0,
            first_offset: transaction.offsets.start.0,
            end_offset: transaction.offsets.end.0,
        });
    DescribeLogDirsCheck {
        topic: topic.to_string().into(),
        partition_index: tp.partition,
        is_running,
        checked_bytes: signed(totals.checked_bytes + totals.journals.checked_bytes),
        repaired_records: signed(totals.repaired_records),
        skipped_records: signed(totals.skipped_records),
        damage: Vec::new(),
        unproven_transactions: unproven.collect(),
        skip_error: totals.skip_error.unwrap_or_default().into(),
        repaired_journals: totals.journals.repaired.join(", ").into(),
        damaged_journals: totals.journals.remaining.join(", ").into(),
    }
}

fn damage(DamagedLog { damage, obstacle, .. }: DamagedLog) -> DescribeLogDirsDamage<'static> {
    let first_offset = damage.as_ref().map_or(-1, |damage| damage.offsets.start.0);
    let end_offset = damage.as_ref().map_or(-1, |damage| damage.offsets.end.0);
    DescribeLogDirsDamage {
        file: damage.map(|damage| damage.file.display().to_string()).unwrap_or_default().into(),
        first_offset,
        end_offset,
        is_lost: obstacle.as_ref().is_some_and(|obstacle| obstacle.is_loss()),
        reason: obstacle.map_or("the repair is running".into(), |why| why.to_string().into()),
    }
}
