//! The work of the brokers while a topic is closing: its last uploads and transactions, and the positions of its groups.
//!
//! **Invariant:** each report follows from the image and can be repeated, so a new leader or coordinator continues.
//!
//! **Not here:** the steps, and the deletion itself (`chronik-controller`).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{ApiError, TierChange};
use chronik_coordinator::group::TopicReaders;
use chronik_coordinator_runtime::share_groups;
use chronik_core::controller::client::{ITEMS_PER_REQUEST, split_by_weight};
use chronik_log::{Log, LogRead, ReadLimit};
use chronik_metadata::record::{ClosedLog, SavedPosition, SavedState};
use chronik_metadata::{DeletedTopic, MetadataImage};
use chronik_protocol::batch::BatchHeader;
use chronik_tier::undo;
use chronik_types::internal_topics::CONSUMER_OFFSETS;
use chronik_types::{Backoff, Monotonic, Offset, PartitionId, TopicId, TopicPartition};
use futures_util::future::join_all;

use super::Tier;

/// The longest closing. It outlasts a transaction of Kafka Streams that can no longer write, and ends before the 30 s
/// for which Kafka's admin client waits.
pub(super) const TIME_LIMIT: Duration = Duration::from_secs(20);
/// The time in which a transaction that needs no more writes can still commit.
const TRANSACTION_GRACE: Duration = Duration::from_secs(10);
/// The most markers at the end of a log that are counted.
const MARKERS_MAX: u32 = 256;
const MARKER_BYTES_MAX: usize = 128;
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A coordinator that does not respond must not delay the reports of the others.
const SHARD_TIMEOUT: Duration = Duration::from_secs(2);
/// The bytes of text that count as one item of a request.
const ITEM_BYTES: usize = 256;

pub(super) async fn run(tier: &Arc<Tier>) {
    // The time limit also holds while a disk or a coordinator of this broker hangs.
    tokio::join!(report_regularly(tier), abort_idle_transactions(tier), end_overdue(tier));
}

/// The times at which this broker has first seen the closing topics.
#[derive(Default)]
struct ClosingTimes {
    /// The time of the request tells two closings of one topic apart.
    seen_at: BTreeMap<(TopicId, i64), Monotonic>,
}

impl ClosingTimes {
    /// Each closing topic, and for how long it has been closing.
    fn ages<'i>(
        &mut self,
        image: &'i MetadataImage,
        now: Monotonic,
    ) -> Vec<(&'i DeletedTopic, Duration)> {
        let earlier = std::mem::take(&mut self.seen_at);
        let mut ages = Vec::new();
        for closing in image.closing_topics() {
            let key = (closing.id(), closing.record.time_ms);
            let since = earlier.get(&key).copied().unwrap_or(now);
            self.seen_at.insert(key, since);
            ages.push((closing, now.since(since)));
        }
        ages
    }
}

/// The next image with a closing topic; `None` if the node stops.
async fn next_closing(tier: &Tier) -> Option<MetadataImage> {
    let mut committed = tier.core.committed.clone();
    let is_due = |image: &MetadataImage| {
        image.closing_topics().next().is_some() && tier.core.is_registered(image)
    };
    committed.wait_for(|now| is_due(&now.image)).await.ok().map(|now| now.image.clone())
}

async fn abort_idle_transactions(tier: &Tier) {
    let coordinators = &tier.coordinators;
    let mut times = ClosingTimes::default();
    while let Some(image) = next_closing(tier).await {
        for (closing, age) in times.ages(&image, tier.core.now()) {
            if age >= tier.core.options.scaled(TRANSACTION_GRACE) {
                let name = &closing.record.name;
                coordinators.transactions.abort_transactions_of(coordinators, name).await;
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

async fn end_overdue(tier: &Tier) {
    let mut retry =
        tier.core.retry("end the deletion of a topic", Backoff::new(POLL_INTERVAL, SHARD_TIMEOUT));
    let mut times = ClosingTimes::default();
    while let Some(image) = next_closing(tier).await {
        let mut overdue = Vec::new();
        for (closing, age) in times.ages(&image, tier.core.now()) {
            // A restore waits for the usual limit itself. This one applies if its broker has failed.
            let limit = if closing.record.is_replaced { TIME_LIMIT * 2 } else { TIME_LIMIT };
            if age >= tier.core.options.scaled(limit) && overdue.len() < ITEMS_PER_REQUEST {
                overdue.push(closing.id());
            }
        }

        let mut result = Ok(());
        if !overdue.is_empty() && tier.core.is_manager(&image) {
            result = super::send(tier, TierChange::EndClosing(overdue.clone())).await;
            let after = tier.core.image();
            overdue
                .iter()
                .filter_map(|id| after.deleted_topic(*id))
                .for_each(|topic| report_loss(tier, topic));
        }
        retry.wait(result, POLL_INTERVAL).await;
    }
}

/// Adds an event if a deletion has not saved all records.
fn report_loss(tier: &Tier, topic: &DeletedTopic) {
    let missing = undo::missing_offsets(topic);
    if topic.is_closing() || missing.is_empty() {
        return;
    }

    let name = &topic.record.name;
    let text = format!(
        "The deletion of {name} could not upload the last records of {} of its partitions. \
         `chronik topic list --deleted` names the offsets that cannot return.",
        missing.len()
    );
    tracing::warn!("{text}");
    super::add_loss_event(tier, name, text);
}

async fn report_regularly(tier: &Arc<Tier>) {
    let mut retry = tier
        .core
        .retry("save a topic before its deletion", Backoff::new(POLL_INTERVAL, SHARD_TIMEOUT));
    while let Some(image) = next_closing(tier).await {
        let logs = report_logs(tier, &image).await;
        let positions = report_positions(tier, &image).await;
        retry.wait(logs.and(positions), POLL_INTERVAL).await;
    }
}

/// Sends the reports in their order, and stops at the first error.
async fn send(tier: &Tier, reports: Vec<SavedState>) -> Result<(), ApiError> {
    let weighted = reports.into_iter().map(|report| {
        let weight = 1 + report.logs.len() + report.positions.iter().map(weight_of).sum::<usize>();
        (report, weight)
    });
    for part in split_by_weight(weighted) {
        super::send(tier, TierChange::Save(part)).await?;
    }
    Ok(())
}

fn weight_of(position: &SavedPosition) -> usize {
    1 + (position.group.len() + position.metadata.len()) / ITEM_BYTES
}

async fn report_logs(tier: &Arc<Tier>, image: &MetadataImage) -> Result<(), ApiError> {
    let own = Arc::clone(tier);
    let image = image.clone();
    let reports = chronik_env::blocking(move || {
        image.closing_topics().flat_map(|closing| changed_logs(&own, &image, closing)).collect()
    });
    send(tier, reports.await).await
}

/// The reports on the led partitions whose offsets the image lacks. Blocks: opens the partitions that have a log.
fn changed_logs(tier: &Tier, image: &MetadataImage, closing: &DeletedTopic) -> Vec<SavedState> {
    let partitions =
        image.topic(closing.id()).into_iter().flat_map(|topic| topic.partitions.iter());
    let led = partitions.filter(|(_, state)| state.leader == tier.core.options.node_id);
    let logs = led.filter_map(|(partition, _)| {
        upload_rest(tier, image, TopicPartition { topic_id: closing.id(), partition })
    });

    let changed: Vec<_> =
        logs.filter(|log| closing.logs.get(&log.partition) != Some(log)).collect();
    let report = |logs: &[ClosedLog]| SavedState {
        topic_id: closing.record.topic_id,
        logs: logs.to_vec(),
        ..SavedState::default()
    };
    changed.chunks(ITEMS_PER_REQUEST).map(report).collect()
}

/// Requests the upload of a whole log, and returns its offsets; `None` while it can still grow, or cannot be opened.
fn upload_rest(tier: &Tier, image: &MetadataImage, tp: TopicPartition) -> Option<ClosedLog> {
    // A partition that is opened from now on is closed from its start.
    let is_unused = tier.core.partitions.opened(tp).is_none()
        && !tier.core.storage.is_written(tp)
        && image.pointer(tp).is_none();
    if is_unused {
        return Some(ClosedLog { partition: tp.partition, ..ClosedLog::default() });
    }

    let partition = tier.core.partitions.by_id(tp).ok()?;
    let end = partition.closed_end()?;
    tier.await_upload(tp, end);

    let start = partition.log.start();
    let markers = markers_before(&partition.log, end);
    Some(ClosedLog { partition: tp.partition, start: start.0, end: end.0, markers })
}

/// The number of transaction markers directly before an offset. A lower number only makes a group repeat records.
fn markers_before(log: &Arc<Log>, end: Offset) -> u32 {
    let is_marker = |distance: &u32| {
        let offset = Offset(end.0 - i64::from(*distance));
        // A marker is a small batch of its own, so a batch that does not fit is none.
        let limit = ReadLimit { max_bytes: MARKER_BYTES_MAX, end, at_least_one: false };
        let fetched = match log.read(offset, limit) {
            Ok(LogRead::Memory(fetched)) => Some(fetched),
            Ok(LogRead::Segment(read)) => read.run().ok(),
            Err(_) => None,
        };

        let first = fetched.and_then(|fetched| BatchHeader::parse(fetched.chunks.first()?).ok());
        first.is_some_and(|header| header.base_offset == offset && header.attributes.is_control())
    };
    (1..=MARKERS_MAX).take_while(is_marker).last().unwrap_or(0)
}

async fn report_positions(tier: &Tier, image: &MetadataImage) -> Result<(), ApiError> {
    let Some(offsets) = image.topic_named(CONSUMER_OFFSETS) else { return Ok(()) };
    let led =
        offsets.partitions.iter().filter(|(_, state)| state.leader == tier.core.options.node_id);

    let mut calls = Vec::new();
    for (partition, _) in led {
        let shard = TopicPartition { topic_id: offsets.id, partition };
        let open =
            image.closing_topics().filter(|closing| !closing.final_shards.contains(&partition));
        calls.extend(open.map(|closing| {
            tokio::time::timeout(SHARD_TIMEOUT, changed_positions(tier, shard, closing))
        }));
    }
    let reports = join_all(calls).await.into_iter().flatten().flatten();
    send(tier, reports.collect()).await
}

/// The reports on a shard. They are sent before they are final, because the time limit can end the closing.
async fn changed_positions(
    tier: &Tier,
    shard: TopicPartition,
    closing: &DeletedTopic,
) -> Vec<SavedState> {
    let Some(TopicReaders { mut positions, is_final, .. }) = readers(tier, shard, closing).await
    else {
        return Vec::new();
    };
    positions.retain(|new| closing.positions.get(&(new.group.clone(), new.partition)) != Some(new));

    let empty = SavedState { topic_id: closing.record.topic_id, ..SavedState::default() };
    let parts = split_by_weight(positions.into_iter().map(|position| {
        let weight = weight_of(&position);
        (position, weight)
    }));
    let mut reports: Vec<_> =
        parts.into_iter().map(|positions| SavedState { positions, ..empty.clone() }).collect();
    if is_final {
        reports.push(SavedState { final_shards: vec![shard.partition], ..empty });
    }
    reports
}

/// The positions of all groups of a shard, with those of share groups; `None` while the shard is not available.
async fn readers(
    tier: &Tier,
    shard: TopicPartition,
    closing: &DeletedTopic,
) -> Option<TopicReaders> {
    // A request would open the shard, and most shards of a small cluster have never had a group.
    if tier.core.partitions.opened(shard).is_none() && !tier.core.storage.is_written(shard) {
        return Some(TopicReaders {
            is_final: closing.record.refuses_commits,
            ..TopicReaders::default()
        });
    }

    let coordinators = &tier.coordinators;
    let mut readers =
        coordinators.groups.readers(coordinators, shard.partition, closing.id()).await.ok()?;
    for of_group in
        std::mem::take(&mut readers.share_partitions).chunk_by(|a, b| a.group == b.group)
    {
        let group = &of_group.first()?.group;
        let partitions: Vec<_> = of_group.iter().map(|key| key.tp).collect();
        let summaries = share_groups::describe(coordinators, group, &partitions).await;
        for (tp, summary) in partitions.iter().zip(summaries) {
            readers.is_final &= summary.is_ok();
            let start = summary.ok().flatten().and_then(|summary| summary.start);
            readers
                .positions
                .extend(start.map(|start| share_position(group, tp.partition, start.0)));
        }
    }
    Some(readers)
}

fn share_position(group: &str, partition: PartitionId, offset: i64) -> SavedPosition {
    SavedPosition {
        group: group.to_owned(),
        partition,
        offset,
        metadata: String::new(),
        is_share_group: true,
    }
}
