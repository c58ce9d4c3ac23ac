//! DescribeLogDirs with `damage_action`: starts checks and repairs of replicas, and reports their state.
//! The `results` of a response name the replicas that are offline, and so are not checked.

use std::collections::{BTreeMap, BTreeSet};

use chronik_protocol::messages::{
    DescribeLogDirsCheck, DescribeLogDirsDamage, DescribeLogDirsPartition, DescribeLogDirsRequest,
    DescribeLogDirsResponse, DescribeLogDirsResult, DescribeLogDirsTopic,
    DescribeLogDirsTransaction,
};
use chronik_types::internal_topics::METADATA_TOPIC;
use chronik_types::{ErrorCode, Offset, TopicPartition};

use crate::repair::{DamagedLog, Repairs};

pub fn handle(
    repairs: &Repairs,
    request: &DescribeLogDirsRequest<'_>,
) -> DescribeLogDirsResponse<'static> {
    let mut response = DescribeLogDirsResponse { has_checks: true, ..Default::default() };
    let image = repairs.core.image();
    let mut replicas = BTreeSet::new();
    for requested in request.topics.iter().flatten() {
        if requested.topic == METADATA_TOPIC
            && request.damage_action != DescribeLogDirsRequest::SKIP
        {
            replicas.insert((METADATA_TOPIC, TopicPartition::METADATA));
        }
        let Some(topic) = image.topic_named(&requested.topic) else { continue };
        let is_own = |index: &&i32| {
            let state = topic.partitions.get(**index);
            state.is_some_and(|state| state.replicas.contains(&repairs.core.options.node_id))
        };
        for &partition in requested.partitions.iter().filter(is_own) {
            replicas.insert((&*topic.name, TopicPartition { topic_id: topic.id, partition }));
        }
    }
    let skip = Offset(request.skip_from)..Offset(request.skip_end);
    match (request.damage_action, replicas.first()) {
        (DescribeLogDirsRequest::REPORT, _) => {}
        (DescribeLogDirsRequest::VERIFY, _) => {
            let written = replicas.iter().filter(|(_, tp)| repairs.core.storage.is_written(*tp));
            repairs.verify(&written.map(|(_, tp)| *tp).collect::<Vec<_>>());
        }
        (DescribeLogDirsRequest::REPAIR, _) => {
            replicas.iter().for_each(|(_, tp)| repairs.retry(*tp));
        }
        (DescribeLogDirsRequest::SKIP, Some((_, tp)))
            if replicas.len() == 1 && !skip.is_empty() =>
        {
            repairs.skip(*tp, skip);
        }
        _ => {
            response.error_code = ErrorCode::InvalidRequest.code();
            return response;
        }
    }
    let count = |count: u64| i64::try_from(count).unwrap_or(i64::MAX);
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
        let unproven = totals.unproven_transactions.iter().map(|it| DescribeLogDirsTransaction {
            producer_id: it.producer_id.0,
            first_offset: it.offsets.start.0,
            end_offset: it.offsets.end.0,
        });
        let check = DescribeLogDirsCheck {
            topic: topic.to_string().into(),
            partition_index: tp.partition,
            is_running,
            checked_bytes: count(totals.checked_bytes + totals.journals.checked_bytes),
            repaired_records: count(totals.repaired_records),
            skipped_records: count(totals.skipped_records),
            damage: Vec::new(),
            unproven_transactions: unproven.collect(),
            skip_error: totals.skip_error.unwrap_or_default().into(),
            repaired_journals: totals.journals.repaired.join(", ").into(),
            damaged_journals: totals.journals.remaining.join(", ").into(),
        };
        checks.insert(tp, check);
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

fn damage(DamagedLog { damage, obstacle, .. }: DamagedLog) -> DescribeLogDirsDamage<'static> {
    let offsets = damage.as_ref().map(|damage| (damage.offsets.start.0, damage.offsets.end.0));
    let (first_offset, end_offset) = offsets.unwrap_or((-1, -1));
    DescribeLogDirsDamage {
        file: damage.map(|damage| damage.file.display().to_string()).unwrap_or_default().into(),
        first_offset,
        end_offset,
        is_lost: obstacle.as_ref().is_some_and(|obstacle| obstacle.is_loss()),
        reason: obstacle.map_or("the repair is running".into(), |why| why.to_string().into()),
    }
}
