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
    let topics = image
        .mirrored_topics(ctx.name())
        .filter(|(_, mirror)| mirror.record.state() == MirrorState::Stopping);
    let partitions = topics.flat_map(|(topic, mirror)| {
        let own =
            topic.partitions.iter().filter(|(_, state)| state.leader == ctx.core.options.node_id);
        let open = own.filter(|(index, _)| mirror.final_offset(*index).is_none());
        open.map(move |(partition, _)| (topic, TopicPartition { topic_id: topic.id, partition }))
    });
    partitions.filter(|_| ctx.core.is_registered(image)).collect()
}

/// Step 2 of the cutover: aborts the open transactions of each partition, and reports the end of its log.
pub(super) async fn fix_final_offsets(ctx: Arc<Context>) {
    let mut committed = ctx.core.committed.clone();
    let clock = &ctx.core.env.clock;
    let mut began = None;
    loop {
        let image = committed.borrow_and_update().image.clone();
        let mut reports = Vec::new();
        let mut causes = Vec::new();
        let partitions = unfinished(&ctx, &image);
        for (topic, tp) in &partitions {
            let known = topic.mirror.as_ref().and_then(|of| of.partitions.get(&tp.partition));
            let cutover_epoch = LeaderEpoch(known.map_or(0, |known| known.cutover_epoch));
            match finish(&ctx, *tp, cutover_epoch).await {
                Ok(report) => reports.push(report),
                Err(cause) => causes.push(cause.of_partition(&topic.name, tp.partition)),
            }
        }
        causes.extend(ctx.send_all(&reports, MirrorChange::Report).await.err());
        began = began.or(Some(clock.monotonic())).filter(|_| !partitions.is_empty());
        causes.retain(|_| began.is_some_and(|began| clock.monotonic().since(began) >= USUAL_TIME));
        ctx.state.set_causes(Task::FinalOffsets, causes);
        tokio::time::sleep(RETRY).await;
        if partitions.is_empty() && committed.changed().await.is_err() {
            return;
        }
    }
}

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
    let leader_epoch = partition.leader_epoch();
    let is_frozen =
        partition.write_mode() == WriteMode::Frozen && partition.log.leader_epoch() >= leader_epoch;
    if !is_frozen && !mutations::fetch_after_stopping() {
        return waits("the leader");
    }
    abort_transactions(ctx, &partition, leader_epoch).await?;
    let end = partition.log.end();
    // Earlier leaders can have written some of the markers.
    let own = partition.log.epoch_starts().into_iter().find(|(epoch, _)| *epoch >= cutover_epoch);
    let aborted = own.and_then(|(_, start)| u32::try_from(end.since(start)).ok()).unwrap_or(0);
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

/// No coordinator of this cluster knows the transactions of the source.
async fn abort_transactions(
    ctx: &Context,
    partition: &Partition,
    epoch: LeaderEpoch,
) -> Result<(), Cause> {
    let core = &ctx.core;
    let log = Arc::clone(&partition.log);
    let tp = partition.tp;
    let producers = core.reader.run(move || log.producers()).await.map_err(local_error)?;
    let open = producers
        .iter()
        .filter(|one| one.transaction_start.is_some() && !mutations::leave_transactions_open());
    for producer in open.collect::<Vec<_>>() {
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
    loop {
        if !is_due(&ctx.image()) {
            ctx.state.set_causes(Task::Adoption, Vec::new());
            ctx.image_with(is_due).await;
        }
        let failure = adopt(&ctx.mirrors.registry, None, false).await.err().map(|error| {
            CauseKind::NotCreated
                .because(format!("The schema registry cannot adopt the topic: {}", error.message))
                .of_topic(SCHEMAS)
        });
        ctx.state.set_causes(Task::Adoption, Vec::from_iter(failure));
        tokio::time::sleep(USUAL_TIME).await;
    }
}

/// Reports records that the source receives after the cutover. Only the source itself can refuse them.
pub(super) async fn watch_source(ctx: Arc<Context>) {
    loop {
        // A source that is shut down is the usual end of a migration, and ends no alarm.
        if let Ok(causes) = later_writes(&ctx, &ctx.image()).await {
            ctx.state.set_causes(Task::Watch, causes);
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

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
    for (topic, mirror) in
        topics.into_iter().filter(|(topic, _)| original(&metadata, topic).is_ok())
    {
        for (index, known) in &mirror.partitions {
            let Some(end) = known.final_offset else { continue };
            let copied = end.offset.saturating_sub(end.aborted.into());
            let end = if mirror.record.is_failover { copied.max(end.source_end) } else { copied };
            ends.insert(PartitionName::new(Arc::clone(&topic.name), *index), end);
        }
    }
    let request = ends.keys().map(|name| (name.clone(), Position::End)).collect();
    let found = client.list_offsets(request, Isolation::ReadUncommitted).await.map_err(cause)?;
    let causes = found.into_iter().filter_map(|(name, found)| {
        let end = *ends.get(&name)?;
        let now = found.ok()??.offset;
        let text = format!(
            "The source has records from offset {end} on, which it had not at the cutover."
        );
        (now > end).then(|| {
            CauseKind::SourceWritten.because(text).of_partition(&name.topic, name.partition)
        })
    });
    Ok(causes.collect())
}
