//! Copy of committed offsets by the coordinator of each group, and their last copy at the cutover.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use chronik_client::{GroupType, Topics};
use chronik_controller::MirrorChange;
use chronik_coordinator::group::{CopiedOffset, CopyOffsets, LowerOffsets, OffsetsChanged};
use chronik_coordinator::partition_of;
use chronik_core::controller::auto_create::create_internal_topic;
use chronik_core::controller::client::ITEMS_PER_REQUEST;
use chronik_metadata::record::MirrorState;
use chronik_metadata::{MetadataImage, Topic};
use chronik_mirror::{Cause, CauseKind};
use chronik_types::internal_topics::CONSUMER_OFFSETS;
use chronik_types::{ErrorCode, LeaderEpoch, PartitionId, TopicId, TopicPartition};
use futures_util::future::join_all;

use super::Context;
use super::source::{cause, original, rejected};
use super::state::Task;

const INTERVAL: Duration = Duration::from_secs(5);
/// The interval of attempts during a cutover.
const RETRY: Duration = Duration::from_millis(200);
const GROUPS_PER_REQUEST: usize = 500;

type Shards = Vec<(PartitionId, LeaderEpoch)>;
/// The number of lowered offsets of each topic.
type Lowered = BTreeMap<TopicId, u32>;

/// The partitions of `__consumer_offsets` that this broker leads.
fn own_shards(ctx: &Context, image: &MetadataImage) -> Shards {
    let shards =
        image.topic_named(CONSUMER_OFFSETS).into_iter().flat_map(|topic| topic.partitions.iter());
    let own = shards.filter(|(_, state)| state.leader == ctx.core.options.node_id);
    own.map(|(index, state)| (index, state.leader_epoch)).collect()
}

/// Waits for an image with `__consumer_offsets` and with topics that fulfil a condition. Returns these.
async fn image_with_topics(
    ctx: &Context,
    task: Task,
    condition: impl Fn(&MetadataImage, &Topic) -> bool,
) -> (MetadataImage, Vec<Arc<Topic>>) {
    let topics = |image: &MetadataImage| {
        let all = image.mirrored_topics(ctx.name()).map(|(topic, _)| topic);
        all.filter(|topic| condition(image, topic)).cloned().collect::<Vec<_>>()
    };
    loop {
        let mut committed = ctx.core.committed.clone();
        let image = committed.borrow_and_update().image.clone();
        let found = if ctx.core.is_registered(&image) { topics(&image) } else { Vec::new() };
        if found.is_empty() {
            ctx.state.set_causes(task, Vec::new());
            let _ = committed.changed().await;
        } else if image.topic_named(CONSUMER_OFFSETS).is_some() {
            return (image, found);
        } else if ctx.core.is_manager(&image) {
            create_internal_topic(&ctx.core, CONSUMER_OFFSETS).await;
            if ctx.image().topic_named(CONSUMER_OFFSETS).is_none() {
                let text = "This cluster cannot create __consumer_offsets; the log output of its nodes has the reason.";
                ctx.state.set_causes(task, vec![CauseKind::LocalPartition.because(text)]);
                tokio::time::sleep(INTERVAL).await;
            }
        }
        tokio::time::sleep(RETRY / 4).await;
    }
}

pub(super) async fn copy(ctx: Arc<Context>) {
    loop {
        let is_copying =
            |_: &MetadataImage, topic: &Topic| topic.mirror_state() == Some(MirrorState::Copying);
        let (image, topics) = image_with_topics(&ctx, Task::Groups, is_copying).await;
        let causes = copy_offsets(&ctx, &image, &topics, &mut Lowered::new())
            .await
            .unwrap_or_else(|cause| vec![cause]);
        // Elections and open transactions delay single groups all the time.
        let lasting = causes
            .into_iter()
            .filter(|cause| !cause.kind.is_transient() && cause.kind != CauseKind::OpenTransaction);
        ctx.state.set_causes(Task::Groups, lasting.collect());
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Copies the offsets in `topics` for the groups of this broker. Returns the causes for those that it has left out.
async fn copy_offsets(
    ctx: &Context,
    image: &MetadataImage,
    topics: &[Arc<Topic>],
    lowered: &mut Lowered,
) -> Result<Vec<Cause>, Cause> {
    let own: BTreeSet<_> = own_shards(ctx, image).into_iter().map(|(index, _)| index).collect();
    let count = image
        .topic_named(CONSUMER_OFFSETS)
        .and_then(|topic| i32::try_from(topic.partitions.len()).ok());
    let Some(count) = count.filter(|_| !own.is_empty() && !topics.is_empty()) else {
        return Ok(Vec::new());
    };
    let client = ctx.source.client().await?;
    let groups = client.list_groups().await.map_err(cause)?.into_iter();
    let groups = groups.filter(|group| {
        group.kind != GroupType::Share && own.contains(&partition_of(&group.id, count))
    });
    let groups: Vec<_> = groups.map(|group| group.id).collect();
    let mut found = Vec::new();
    for part in groups.chunks(GROUPS_PER_REQUEST) {
        found.extend(client.stable_offsets(part).await.map_err(cause)?);
    }
    if found.is_empty() {
        return Ok(Vec::new());
    }
    // After the offsets, so that none of them belongs to a later topic with the same name.
    let names: Vec<&str> = topics.iter().map(|topic| &*topic.name).collect();
    let metadata = client.metadata(Topics::Named(&names)).await.map_err(cause)?;
    let topics = topics.iter().filter(|topic| original(&metadata, topic).is_ok());
    let topics: BTreeMap<&str, _> = topics.map(|topic| (&*topic.name, topic)).collect();

    let (mut causes, mut by_shard) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
    for (group, offsets) in found {
        let offsets = match offsets {
            Ok(offsets) => offsets,
            Err(rejection) if rejection.code == ErrorCode::GroupIdNotFound => continue,
            Err(rejection) => {
                causes.push(rejected(&format!("read the offsets of the group {group}"), rejection));
                continue;
            }
        };
        let (shard, group) = (partition_of(&group, count), Arc::<str>::from(group));
        for (name, committed) in offsets {
            let Some(topic) = topics.get(&*name.topic) else { continue };
            // The offsets of a diverged source belong to other records.
            if topic.mirror.as_ref().is_some_and(|mirror| mirror.halt(name.partition).is_some()) {
                continue;
            }
            let Some(committed) = committed else {
                let text = format!("An open transaction commits an offset of the group {group}.");
                causes.push(
                    CauseKind::OpenTransaction
                        .because(text)
                        .of_partition(&name.topic, name.partition),
                );
                continue;
            };
            let tp = TopicPartition { topic_id: topic.id, partition: name.partition };
            let (offset, metadata) = (committed.offset, committed.metadata.into());
            by_shard.entry(shard).or_default().push(CopiedOffset {
                group: Arc::clone(&group),
                tp,
                offset,
                metadata,
            });
        }
    }
    let coordinators = &ctx.mirrors.coordinators;
    let calls: Vec<_> = by_shard
        .iter()
        .map(|(shard, offsets)| {
            coordinators.groups.change_offsets(coordinators, *shard, CopyOffsets(offsets))
        })
        .collect();
    causes.extend(join_all(calls).await.into_iter().filter_map(|changed| add_up(changed, lowered)));
    Ok(causes)
}

/// Counts the lowered offsets. Returns the cause of an error.
fn add_up(changed: OffsetsChanged, lowered: &mut Lowered) -> Option<Cause> {
    for (topic, count) in changed.lowered {
        *lowered.entry(topic).or_default() += count;
    }
    Some(match changed.error? {
        ErrorCode::PolicyViolation => CauseKind::NotCreated
            .because("This cluster has as many groups as group.max.count allows."),
        code => CauseKind::LocalPartition
            .because(format!("A group coordinator cannot store offsets: {code}.")),
    })
}

/// Step 3 of the cutover: copies the offsets once more unless the source is lost, lowers those above a final offset,
/// and reports this.
pub(super) async fn settle(ctx: Arc<Context>) {
    let mut lowered = Lowered::new();
    loop {
        let is_unsettled = |image: &MetadataImage, topic: &Topic| {
            let Some(mirror) = topic.mirror.as_ref().filter(|_| topic.awaits_groups()) else {
                return false;
            };
            image.topic_named(CONSUMER_OFFSETS).is_none()
                || own_shards(&ctx, image)
                    .iter()
                    .any(|(index, _)| !mirror.record.settled_shards.contains(index))
        };
        let (image, mut topics) = image_with_topics(&ctx, Task::Settlement, is_unsettled).await;
        // A failover must not wait for the source of other topics.
        let is_failover = |topic: &Arc<Topic>| {
            topic.mirror.as_ref().is_some_and(|mirror| mirror.record.is_failover)
        };
        let attempt = async {
            if topics.iter().any(is_failover) {
                topics.retain(is_failover);
            } else if let Some(cause) =
                copy_offsets(&ctx, &image, &topics, &mut lowered).await?.pop()
            {
                return Err(cause);
            }
            lower_and_report(&ctx, &image, &topics, &mut lowered).await
        };
        let result = attempt.await;
        ctx.state.set_causes(Task::Settlement, Vec::from_iter(result.err()));
        tokio::time::sleep(RETRY).await;
    }
}

async fn lower_and_report(
    ctx: &Context,
    image: &MetadataImage,
    topics: &[Arc<Topic>],
    lowered: &mut Lowered,
) -> Result<(), Cause> {
    let (shards, ids) =
        (own_shards(ctx, image), topics.iter().map(|topic| topic.id).collect::<BTreeSet<_>>());
    let coordinators = &ctx.mirrors.coordinators;
    let calls: Vec<_> = shards
        .iter()
        .map(|(shard, _)| {
            coordinators.groups.change_offsets(coordinators, *shard, LowerOffsets(&ids))
        })
        .collect();
    let failures: Vec<_> =
        join_all(calls).await.into_iter().filter_map(|changed| add_up(changed, lowered)).collect();
    if let Some(cause) = failures.into_iter().next() {
        return Err(cause);
    }
    for part in topics.chunks(ITEMS_PER_REQUEST) {
        let topics = part
            .iter()
            .map(|topic| (topic.id, lowered.get(&topic.id).copied().unwrap_or(0)))
            .collect();
        ctx.send(MirrorChange::Settle { topics, shards: shards.clone() }).await?;
        part.iter().for_each(|topic| _ = lowered.remove(&topic.id));
    }
    Ok(())
}
