//! Copy of committed offsets by the coordinator of each group, and their last copy at the cutover.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use chronik_client::{
    Client, Error, GroupOffsets, GroupType, PartitionName, Results, StableOffsets, Topics,
};
use chronik_controller::MirrorChange;
use chronik_coordinator::group::{
    CopiedOffset, CopyOffsets, ListCopies, LowerOffsets, OffsetsChanged,
};
use chronik_coordinator::partition_of;
use chronik_core::Core;
use chronik_core::controller::auto_create::create_internal_topic;
use chronik_core::controller::client::ITEMS_PER_REQUEST;
use chronik_metadata::record::MirrorState;
use chronik_metadata::{MetadataImage, Topic};
use chronik_mirror::{Cause, CauseKind};
use chronik_types::internal_topics::CONSUMER_OFFSETS;
use chronik_types::{ErrorCode, LeaderEpoch, PartitionId, TopicId, TopicPartition};
use futures_util::future::join_all;

use super::source::{cause, original, rejected};
use super::state::Task;
use super::{Context, detached};

const INTERVAL: Duration = Duration::from_secs(5);
/// The time for which the copy can fail before that is a fault.
const STALE_TIME: Duration = Duration::from_secs(30);
/// The interval of attempts during a cutover.
const RETRY: Duration = Duration::from_millis(200);
pub(super) const GROUPS_PER_REQUEST: usize = 500;

type Shards = Vec<(PartitionId, LeaderEpoch)>;
/// The number of lowered offsets of each topic.
type Lowered = BTreeMap<TopicId, u32>;

/// The partitions of `__consumer_offsets` that this broker leads.
pub(super) fn own_shards(core: &Core, image: &MetadataImage) -> Shards {
    let shards =
        image.topic_named(CONSUMER_OFFSETS).into_iter().flat_map(|topic| topic.partitions.iter());
    let own = shards.filter(|(_, state)| state.leader == core.options.node_id);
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
    let mut failing_since = None;
    loop {
        let is_copying =
            |_: &MetadataImage, topic: &Topic| topic.mirror_state() == Some(MirrorState::Copying);
        let (image, topics) = image_with_topics(&ctx, Task::Groups, is_copying).await;
        let began = ctx.core.now();
        let causes =
            copy_offsets(&ctx, &image, &topics, None).await.unwrap_or_else(|cause| vec![cause]);
        // Elections delay single groups all the time.
        let (transient, mut lasting): (Vec<_>, Vec<_>) =
            causes.into_iter().partition(|cause| cause.kind.is_transient());
        failing_since = failing_since.or(Some(began)).filter(|_| !transient.is_empty());
        if let Some(cause) = transient.first().filter(|_| {
            failing_since.is_some_and(|since| ctx.core.now().since(since) >= STALE_TIME)
        }) {
            lasting.push(match cause.kind {
                CauseKind::LocalPartition => cause.clone(),
                _ => CauseKind::GroupOffsets
                    .because(format!("The offsets of groups are not copied. {}", cause.text)),
            });
        }
        ctx.state.set_causes(Task::Groups, lasting);
        // After an error, which the copy reports too, the last notices stay: a failover must show them.
        if let Ok(notices) = detached::find(&ctx.mirrors, &ctx.source, ctx.name()).await {
            ctx.state.set_causes(Task::Detached, notices);
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// The offsets of groups in the source. Only the last copy waits for those of open transactions, which are `None`:
/// an application can have one open nearly all the time.
async fn source_offsets(
    client: &Client,
    groups: &[String],
    is_last: bool,
) -> Result<Results<String, StableOffsets>, Cause> {
    if is_last {
        return client.stable_offsets(groups).await.map_err(cause);
    }
    let known = |offsets: GroupOffsets| {
        offsets.into_iter().map(|(name, offset)| (name, Some(offset))).collect()
    };
    let found = client.committed_offsets(groups).await.map_err(cause)?;
    Ok(found.into_iter().map(|(group, offsets)| (group, offsets.map(known))).collect())
}

/// Copies the offsets in `topics` for the groups of this broker, and removes the copies of deleted ones. Returns the
/// causes for those that it has left out. The last copy counts the `lowered` offsets.
async fn copy_offsets(
    ctx: &Context,
    image: &MetadataImage,
    topics: &[Arc<Topic>],
    lowered: Option<&mut Lowered>,
) -> Result<Vec<Cause>, Cause> {
    let own: BTreeSet<_> =
        own_shards(&ctx.core, image).into_iter().map(|(index, _)| index).collect();
    let count = image
        .topic_named(CONSUMER_OFFSETS)
        .and_then(|topic| i32::try_from(topic.partitions.len()).ok());
    let Some(count) = count.filter(|_| !own.is_empty() && !topics.is_empty()) else {
        return Ok(Vec::new());
    };
    let client = ctx.source.client().await?;
    let groups =
        client.list_groups().await.or_else(Error::empty_if_unsupported).map_err(cause)?.into_iter();
    let groups = groups.filter(|group| {
        group.kind != GroupType::Share && own.contains(&partition_of(&group.id, count))
    });
    let coordinators = &ctx.mirrors.coordinators;
    let ids = topics.iter().map(|topic| topic.id).collect::<BTreeSet<_>>();
    let mut causes = Vec::new();
    let mut copies = BTreeMap::<String, Vec<TopicPartition>>::new();
    for shard in &own {
        match coordinators.groups.copies(coordinators, *shard, ListCopies(&ids)).await {
            Ok(found) => found
                .into_iter()
                .filter(|one| one.is_copied)
                .for_each(|one| copies.entry(one.group.to_string()).or_default().push(one.tp)),
            Err(code) => causes.push(not_stored(code)),
        }
    }
    // A list can lack the groups of a failed broker, so only its coordinator can tell that a group is deleted.
    let groups: BTreeSet<_> = groups.map(|group| group.id).chain(copies.keys().cloned()).collect();
    let mut found = Vec::new();
    for part in Vec::from_iter(groups).chunks(GROUPS_PER_REQUEST) {
        found.extend(source_offsets(client, part, lowered.is_some()).await?);
    }
    if found.is_empty() {
        return Ok(causes);
    }
    // After the offsets, so that none of them belongs to a later topic with the same name.
    let names: Vec<&str> = topics.iter().map(|topic| &*topic.name).collect();
    let metadata = client.metadata(Topics::Named(&names)).await.map_err(cause)?;
    let topics = topics.iter().filter(|topic| {
        let failure = original(&metadata, topic).err();
        causes.extend(failure.clone().filter(|cause| cause.kind != CauseKind::SourceTopicDeleted));
        failure.is_none()
    });
    let topics: BTreeMap<&str, _> = topics.map(|topic| (&*topic.name, topic)).collect();
    // The offsets of a diverged source belong to other records.
    let followed = |name: &str, partition| {
        let topic = topics.get(name).filter(|topic| {
            topic.mirror.as_ref().is_none_or(|mirror| mirror.halt(partition).is_none())
        })?;
        Some(TopicPartition { topic_id: topic.id, partition })
    };

    let mut by_shard = BTreeMap::<_, Vec<_>>::new();
    for (group, offsets) in found {
        let offsets = match offsets {
            Ok(offsets) => offsets,
            Err(rejection) if rejection.code == ErrorCode::GroupIdNotFound => {
                StableOffsets::default()
            }
            Err(rejection) => {
                causes.push(rejected(&format!("read the offsets of the group {group}"), rejection));
                continue;
            }
        };
        let deleted = copies.remove(&group).unwrap_or_default().into_iter().filter(|tp| {
            image.topic(tp.topic_id).is_some_and(|topic| {
                followed(&topic.name, tp.partition).is_some()
                    && !offsets
                        .contains_key(&PartitionName::new(Arc::clone(&topic.name), tp.partition))
            })
        });
        let mut changes: Vec<_> = deleted.map(|tp| (tp, -1, String::new())).collect();
        for (name, committed) in offsets {
            match (followed(&name.topic, name.partition), committed) {
                (None, _) => {}
                (Some(tp), Some(committed)) => {
                    changes.push((tp, committed.offset, committed.metadata))
                }
                (Some(_), None) => {
                    let text =
                        format!("An open transaction commits an offset of the group {group}.");
                    causes.push(
                        CauseKind::OpenTransaction
                            .because(text)
                            .of_partition(&name.topic, name.partition),
                    );
                }
            }
        }
        let shard = partition_of(&group, count);
        let group = Arc::<str>::from(group);
        for (tp, offset, metadata) in changes {
            by_shard.entry(shard).or_default().push(CopiedOffset {
                group: Arc::clone(&group),
                tp,
                offset,
                metadata: metadata.into(),
            });
        }
    }
    let calls: Vec<_> = by_shard
        .iter()
        .map(|(shard, offsets)| {
            coordinators.groups.change_offsets(coordinators, *shard, CopyOffsets(offsets))
        })
        .collect();
    let mut uncounted = Lowered::new();
    let lowered = lowered.unwrap_or(&mut uncounted);
    causes.extend(join_all(calls).await.into_iter().filter_map(|changed| add_up(changed, lowered)));
    Ok(causes)
}

pub(super) fn not_stored(code: ErrorCode) -> Cause {
    CauseKind::LocalPartition.because(format!("A group coordinator cannot store offsets: {code}."))
}

/// Counts the lowered offsets. Returns the cause of an error.
fn add_up(changed: OffsetsChanged, lowered: &mut Lowered) -> Option<Cause> {
    for (topic, count) in changed.lowered {
        *lowered.entry(topic).or_default() += count;
    }
    Some(match changed.error? {
        ErrorCode::PolicyViolation => CauseKind::NotCreated
            .because("This cluster has as many groups as group.max.count allows."),
        code => not_stored(code),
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
                || own_shards(&ctx.core, image)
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
                copy_offsets(&ctx, &image, &topics, Some(&mut lowered)).await?.pop()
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
    let shards = own_shards(&ctx.core, image);
    let ids: BTreeSet<_> = topics.iter().map(|topic| topic.id).collect();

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
