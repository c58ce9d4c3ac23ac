//! Cutover: the final offsets of the partitions, and what follows the promotion.
//!
//! **Not here:** the conditions (`promotion`), the offsets of groups (`groups`).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chronik_client::{Isolation, PartitionName, Position, Topics};
use chronik_config_keys::SCHEMA_REGISTRY_MANAGED;
use chronik_controller::{MirrorChange, PartitionFact, PartitionReport};
use chronik_coordinator_runtime::transaction::messages::TransactionMarker;
use chronik_core::partition::Partition;
use chronik_core::partition::mode::WriteMode;
use chronik_journal::WriteClass;
use chronik_metadata::record::{FinalOffset, MirrorState};
use chronik_metadata::{MetadataImage, Topic};
use chronik_mirror::{Cause, CauseKind};
use chronik_types::internal_topics::SCHEMAS;
use chronik_types::{LeaderEpoch, Offset, TopicPartition, TransactionProtocol};

use super::Context;
use super::led_copy::local_error;
use super::rounds::Rounds;
use super::source::{cause, original};
use super::state::Task;
use super::topics::INTERVAL;
use crate::mutations;
use crate::registry::adoption::adopt;

const RETRY: Duration = Duration::from_millis(50);
/// The time after which a partition without a final offset has a cause.
const USUAL_TIME: Duration = Duration::from_secs(5);

/// The stopping partitions that this broker leads, and that have no final offset.
fn unfinished<'i>(
    ctx: &Context,
    image: &'i MetadataImage,
) -> Vec<(&'i Arc<Topic>, TopicPartition)> {
    if !ctx.core.is_registered(image) {
        return Vec::new();
    }

    let mut partitions = Vec::new();
    for (topic, mirror) in image.mirrored_topics(ctx.name()) {
        if mirror.record.state() != MirrorState::Stopping {
            continue;
        }
        for (partition, state) in topic.partitions.iter() {
            let is_led = state.leader == ctx.core.options.node_id;
            if is_led && mirror.final_offset(partition).is_none() {
                partitions.push((topic, TopicPartition { topic_id: topic.id, partition }));
            }
        }
    }
    partitions
}

/// Step 2 of the cutover: aborts the open transactions of each partition, and reports the end of its log.
pub(super) async fn fix_final_offsets(ctx: Arc<Context>) {
    let mut committed = ctx.core.committed.clone();
    let clock = &ctx.core.env.clock;
    let mut rounds = Rounds::new(&ctx, Task::FinalOffsets, "end the copy of a partition", RETRY);
    let mut began = None;
    loop {
        let image = committed.borrow_and_update().image.clone();
        let mut reports = Vec::new();
        let mut causes = Vec::new();
        let partitions = unfinished(&ctx, &image);
        for (topic, tp) in &partitions {
            let known =
                topic.mirror.as_ref().and_then(|mirror| mirror.partitions.get(&tp.partition));
            let cutover_epoch = LeaderEpoch(known.map_or(0, |known| known.cutover_epoch));
            match finish(&ctx, *tp, cutover_epoch).await {
                Ok(report) => reports.push(report),
                Err(cause) => causes.push(cause.of_partition(&topic.name, tp.partition)),
            }
        }
        if let Err(cause) = ctx.send_all(&reports, MirrorChange::Report).await {
            causes.push(cause);
        }

        // Each cutover waits for leaders and replicas for a moment, which is no fault.
        let now = clock.monotonic();
        began = if partitions.is_empty() { None } else { began.or(Some(now)) };
        if began.is_none_or(|began| now.since(began) < USUAL_TIME) {
            causes.clear();
        }
        rounds.report(causes);

        rounds.pause().await;
        if partitions.is_empty() && committed.changed().await.is_err() {
            return;
        }
    }
}

/// Aborts the open transactions of a partition. Returns its final offset once all in-sync replicas end
/// there.
async fn finish(
    ctx: &Context,
    tp: TopicPartition,
    cutover_epoch: LeaderEpoch,
) -> Result<PartitionReport, Cause> {
    let core = Arc::clone(&ctx.core);
    let partition = chronik_env::blocking(move || core.partitions.by_id(tp))
        .await
        .map_err(|error| local_error(error.code))?;
    let waits =
        |reason| Err(CauseKind::LocalPartition.because(format!("The cutover waits for {reason}.")));

    // Until the leader has applied the cutover, a fetcher can still append records.
    let leader_epoch = partition.leader_epoch();
    let is_frozen =
        partition.write_mode() == WriteMode::Frozen && partition.log.leader_epoch() >= leader_epoch;
    if !is_frozen && !mutations::fetch_after_stopping() {
        return waits("the leader");
    }

    abort_transactions(ctx, &partition, leader_epoch).await?;
    let end = partition.log.end();
    // From the epoch of the cutover on, the log has only abort markers. They are counted there, because earlier
    // leaders can have written some of them.
    let first_own_epoch =
        partition.log.epoch_starts().into_iter().find(|(epoch, _)| *epoch >= cutover_epoch);
    let aborted =
        first_own_epoch.and_then(|(_, start)| u32::try_from(end.since(start)).ok()).unwrap_or(0);

    // A follower that has not compared its log in this epoch can have more records, and could become the leader.
    let have_compared =
        partition.read_leader(|leader| leader.followers_in_sync().len() + 1 >= leader.isr_len());
    if partition.replicated_end() < end
        || partition.is_under_min_isr()
        || have_compared == Some(false)
    {
        return waits("the in-sync replicas");
    }

    let source_end = ctx.state.source_end(tp).unwrap_or(Offset::UNKNOWN).0;
    let fact = PartitionFact::Final(FinalOffset { offset: end.0, aborted, source_end });
    Ok(PartitionReport { tp, leader_epoch, fact })
}

/// Writes an abort marker for each open transaction. Nothing else would end them: no coordinator of this cluster
/// knows them, and the markers of the source are no longer copied.
async fn abort_transactions(
    ctx: &Context,
    partition: &Partition,
    epoch: LeaderEpoch,
) -> Result<(), Cause> {
    let core = &ctx.core;
    let log = Arc::clone(&partition.log);
    let tp = partition.tp;
    let producers = core.reader.run(move || log.producers()).await.map_err(local_error)?;

    for producer in &producers {
        if producer.transaction_start.is_none() || mutations::leave_transactions_open() {
            continue;
        }

        let marker = TransactionMarker {
            topic_id: tp.topic_id,
            partition: tp.partition,
            leader_epoch: epoch,
            producer_id: producer.producer_id,
            producer_epoch: producer.epoch.0,
            is_commit: false,
            protocol: TransactionProtocol::V1,
            coordinator_epoch: producer.coordinator_epoch.max(0),
            prepare_offset: None,
        };
        let batch = marker.batch(core.env.clock.wall()).map_err(local_error)?;

        let deadline = core.after(USUAL_TIME);
        let mut permit = partition
            .log
            .volume()
            .admit(WriteClass::Internal, batch.batch.len(), deadline)
            .await
            .map_err(local_error)?;
        partition
            .append_own(&mut permit, batch, marker.origin())
            .map_err(|error| local_error(error.code))?;
    }
    Ok(())
}

/// Lets the schema registry write a promoted `_schemas`, unless an operator has decided otherwise.
pub(super) async fn adopt_schemas(ctx: Arc<Context>) {
    let is_due = |image: &MetadataImage| {
        image.topic_named(SCHEMAS).is_some_and(|topic| {
            topic.mirror.as_ref().is_some_and(|mirror| mirror.record.mirror == ctx.name())
                && topic.written_by().is_none()
                && !topic.configs.contains_key(SCHEMA_REGISTRY_MANAGED)
        })
    };

    let mut rounds = Rounds::new(&ctx, Task::Adoption, "adopt the schemas of a mirror", USUAL_TIME);
    loop {
        if !is_due(&ctx.image()) {
            rounds.report(Vec::new());
            ctx.image_with(is_due).await;
        }

        let mut causes = Vec::new();
        if let Err(error) = adopt(&ctx.mirrors.registry, None, false).await {
            let text = format!("The schema registry cannot adopt the topic: {}", error.message);
            causes.push(CauseKind::NotCreated.because(text).of_topic(SCHEMAS));
        }
        rounds.report(causes);
        rounds.pause().await;
    }
}

/// Reports records that the source receives after the cutover. Only the source itself can refuse them.
pub(super) async fn watch_source(ctx: Arc<Context>) {
    loop {
        // A failed request is no fault, because a migration usually ends with the shutdown of the source.
        // The writes that were found before stay reported.
        if let Ok(causes) = later_writes(&ctx, &ctx.image()).await {
            ctx.state.set_causes(Task::Watch, causes);
        }
        tokio::time::sleep(ctx.core.options.scaled(INTERVAL)).await;
    }
}

/// A cause for each promoted partition whose source has grown since the cutover.
async fn later_writes(ctx: &Context, image: &MetadataImage) -> Result<Vec<Cause>, Cause> {
    let topics = image
        .mirrored_topics(ctx.name())
        .filter(|(_, mirror)| mirror.record.state() == MirrorState::Promoted);
    let topics: Vec<_> = topics.collect();
    if topics.is_empty() {
        return Ok(Vec::new());
    }

    let client = ctx.source.client().await?;
    let names: Vec<&str> = topics.iter().map(|(topic, _)| &*topic.name).collect();
    let metadata = client.metadata(Topics::Named(&names)).await.map_err(cause)?;

    let mut ends = BTreeMap::new();
    for (topic, mirror) in topics {
        let Some(listed) = metadata.topic(&topic.name).filter(|listed| !listed.error.is_error())
        else {
            continue;
        };

        // A forgotten producer creates a deleted topic again. All its records are new, as are those of new partitions.
        let is_original = original(&metadata, topic).is_ok();
        for partition in &listed.partitions {
            let end = mirror.final_offset(partition.index).filter(|_| is_original);
            let end = end.map_or(0, |end| copied_end(end, mirror.record.is_failover));
            ends.insert(PartitionName::new(Arc::clone(&topic.name), partition.index), end);
        }
    }

    let request = ends.keys().map(|name| (name.clone(), Position::End)).collect();
    let current_ends =
        client.list_offsets(request, Isolation::ReadUncommitted).await.map_err(cause)?;
    let mut causes = Vec::new();
    for (name, current) in current_ends {
        if let Some(&end) = ends.get(&name)
            && let Ok(Some(current)) = current
            && current.offset > end
        {
            let text = format!(
                "The source has records from offset {end} on, which it had not at the cutover."
            );
            let written = CauseKind::SourceWritten.because(text);
            causes.push(written.of_partition(&name.topic, name.partition));
        }
    }
    Ok(causes)
}

/// The end of a partition in the source at the cutover.
fn copied_end(end: FinalOffset, is_failover: bool) -> i64 {
    // The source lacks the abort markers of the cutover. At a failover, it can have been ahead.
    let copied = end.offset.saturating_sub(end.aborted.into());
    if is_failover { copied.max(end.source_end) } else { copied }
}
