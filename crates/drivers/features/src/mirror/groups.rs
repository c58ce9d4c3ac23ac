//! Copy of committed offsets by the coordinator of each group, and their last copy at the cutover.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use chronik_client::{
    Client, Error, GroupOffsets, GroupType, Metadata, PartitionName, Results, StableOffsets, Topics,
};
use chronik_controller::MirrorChange;
use chronik_coordinator::group::{
    CopiedOffset, CopyLastOffsets, CopyOffsets, ListCopies, LowerOffsets, OffsetsChanged,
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

use super::rounds::Rounds;
use super::source::{Source, cause, original, rejected};
use super::state::Task;
use super::{Context, Mirrors, detached};

pub(super) const INTERVAL: Duration = Duration::from_secs(5);
/// The time for which the copy can fail before that is a fault.
const STALE_TIME: Duration = Duration::from_secs(30);
/// The interval of attempts during a cutover.
const RETRY: Duration = Duration::from_millis(200);
/// The minimum time between two searches for topics in the image.
const SEARCH_PAUSE: Duration = Duration::from_millis(50);
pub(super) const GROUPS_PER_REQUEST: usize = 500;
/// As the offset of a [`CopiedOffset`], it removes the committed offset.
pub(super) const DELETED_OFFSET: i64 = -1;

type Shards = Vec<(PartitionId, LeaderEpoch)>;
/// The number of lowered offsets of each topic.
pub(super) type Lowered = BTreeMap<TopicId, u32>;

/// The partitions of `__consumer_offsets` that this broker leads.
pub(super) fn own_shards(core: &Core, image: &MetadataImage) -> Shards {
    let shards =
        image.topic_named(CONSUMER_OFFSETS).into_iter().flat_map(|topic| topic.partitions.iter());
    let own = shards.filter(|(_, state)| state.leader == core.options.node_id);
    own.map(|(index, state)| (index, state.leader_epoch)).collect()
}

/// The number of partitions of `__consumer_offsets`, if it exists.
pub(super) fn shard_count(image: &MetadataImage) -> Option<i32> {
    i32::try_from(image.topic_named(CONSUMER_OFFSETS)?.partitions.len()).ok()
}

/// Waits for an image with `__consumer_offsets` and with topics that fulfil a condition. Returns these.
async fn image_with_topics(
    ctx: &Context,
    rounds: &mut Rounds<'_>,
    condition: impl Fn(&MetadataImage, &Topic) -> bool,
) -> (MetadataImage, Vec<Arc<Topic>>) {
    let topics = |image: &MetadataImage| {
        let all = image.mirrored_topics(ctx.name()).map(|(topic, _)| topic);
        all.filter(|topic| condition(image, topic)).cloned().collect::<Vec<_>>()
    };
    loop {
        let mut committed = ctx.core.committed.clone();
        let image = committed.borrow_and_update().image.clone();
        let selected = if ctx.core.is_registered(&image) { topics(&image) } else { Vec::new() };
        if selected.is_empty() {
            rounds.report(Vec::new());
            let _ = committed.changed().await;
        } else if image.topic_named(CONSUMER_OFFSETS).is_some() {
            return (image, selected);
        } else if ctx.core.is_manager(&image) {
            create_internal_topic(&ctx.core, CONSUMER_OFFSETS).await;
            if ctx.image().topic_named(CONSUMER_OFFSETS).is_none() {
                let text = "This cluster cannot create __consumer_offsets; the log output of \
                     its nodes has the reason.";
                rounds.report(vec![CauseKind::LocalPartition.because(text)]);
                tokio::time::sleep(ctx.core.options.scaled(INTERVAL)).await;
            }
        }
        tokio::time::sleep(SEARCH_PAUSE).await;
    }
}

/// Copies the offsets of the groups of this broker at intervals, and looks for detached groups.
pub(super) async fn copy(ctx: Arc<Context>) {
    let mut rounds = Rounds::new(&ctx, Task::Groups, "copy the offsets of groups", INTERVAL);
    let mut failing_since = None;
    loop {
        let is_copying =
            |_: &MetadataImage, topic: &Topic| topic.mirror_state() == Some(MirrorState::Copying);
        let (image, topics) = image_with_topics(&ctx, &mut rounds, is_copying).await;
        let began = ctx.core.now();
        let copy = OffsetCopy::of(&ctx, &image, &topics);
        let causes = copy.run(None).await.unwrap_or_else(|cause| vec![cause]);

        // Elections delay single groups all the time, so a transient cause is reported only if it lasts.
        let (transient, mut lasting): (Vec<_>, Vec<_>) =
            causes.into_iter().partition(|cause| cause.kind.is_transient());
        failing_since = if transient.is_empty() { None } else { failing_since.or(Some(began)) };
        if let Some(cause) = transient.first()
            && failing_since.is_some_and(|since| ctx.core.now().since(since) >= STALE_TIME)
        {
            lasting.push(match cause.kind {
                CauseKind::LocalPartition => cause.clone(),
                _ => CauseKind::GroupOffsets
                    .because(format!("The offsets of groups are not copied. {}", cause.text)),
            });
        }
        rounds.report(lasting);

        // After an error, which the copy reports too, the last notices stay: a failover must show them.
        if let Ok(notices) = detached::find(&ctx.mirrors, &ctx.source, ctx.name()).await {
            ctx.state.set_causes(Task::Detached, notices);
        }
        rounds.pause().await;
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
    let in_source = client.committed_offsets(groups).await.map_err(cause)?;
    Ok(in_source.into_iter().map(|(group, offsets)| (group, offsets.map(known))).collect())
}

/// One copy of the offsets in some topics, for the groups of this broker that have not moved.
pub(super) struct OffsetCopy<'c> {
    pub mirrors: &'c Mirrors,
    pub source: &'c Source,
    pub image: &'c MetadataImage,
    pub mirror: &'c str,
    pub topics: &'c [Arc<Topic>],
    /// Only these groups, instead of all that the source has.
    pub groups: Option<&'c BTreeSet<String>>,
    /// Whether these groups move now.
    pub is_move: bool,
}

impl<'c> OffsetCopy<'c> {
    pub fn of(ctx: &'c Context, image: &'c MetadataImage, topics: &'c [Arc<Topic>]) -> Self {
        let mirrors = &ctx.mirrors;
        let mirror = ctx.name();
        Self { mirrors, source: &ctx.source, image, mirror, topics, groups: None, is_move: false }
    }

    /// Copies the offsets, and removes the copies of deleted ones. Returns the causes for those that it has left out. A
    /// last copy counts the `lowered` offsets.
    pub async fn run(&self, lowered: Option<&mut Lowered>) -> Result<Vec<Cause>, Cause> {
        let Self { mirrors, image, topics, .. } = *self;
        let shards: BTreeSet<_> =
            own_shards(&mirrors.core, image).into_iter().map(|(index, _)| index).collect();
        let Some(shard_count) = shard_count(image) else { return Ok(Vec::new()) };
        let Some(mirror) = image.mirror(self.mirror) else { return Ok(Vec::new()) };
        if shards.is_empty() || topics.is_empty() {
            return Ok(Vec::new());
        }

        let client = self.source.client().await?;
        let mut causes = Vec::new();
        let mut copies = copied_partitions(mirrors, &shards, topics, &mut causes).await;
        let mut groups: BTreeSet<String> = match self.groups {
            Some(groups) => groups.clone(),
            None => {
                let listed = client.list_groups().await.or_else(Error::empty_if_unsupported);
                let listed = listed.map_err(cause)?.into_iter();
                let listed = listed.filter(|group| group.kind != GroupType::Share);
                // A list can lack the groups of a failed broker, so only its coordinator can tell that a group is deleted.
                listed.map(|group| group.id).chain(copies.keys().cloned()).collect()
            }
        };
        groups.retain(|group| {
            shards.contains(&partition_of(group, shard_count))
                && !mirror.moved_groups.contains(group)
        });

        let mut in_source = Vec::new();
        for part in Vec::from_iter(groups).chunks(GROUPS_PER_REQUEST) {
            in_source.extend(source_offsets(client, part, lowered.is_some()).await?);
        }
        if in_source.is_empty() {
            return Ok(causes);
        }

        // The metadata is read after the offsets, so that none of them belongs to a later topic with the same name.
        let names: Vec<&str> = topics.iter().map(|topic| &*topic.name).collect();
        let metadata = client.metadata(Topics::Named(&names)).await.map_err(cause)?;
        let followed = FollowedTopics::new(image, topics, &metadata, &mut causes);

        let mut by_shard = BTreeMap::<_, Vec<_>>::new();
        for (group, offsets) in in_source {
            let offsets = match offsets {
                Ok(offsets) => offsets,
                Err(rejection) if rejection.code == ErrorCode::GroupIdNotFound => {
                    StableOffsets::default()
                }
                Err(rejection) => {
                    causes.push(rejected(
                        &format!("read the offsets of the group {group}"),
                        rejection,
                    ));
                    continue;
                }
            };
            let copied = copies.remove(&group).unwrap_or_default();
            let shard = partition_of(&group, shard_count);
            for change in followed.changes(&Arc::from(group), &copied, offsets, &mut causes) {
                by_shard.entry(shard).or_default().push(change);
            }
        }

        let coordinators = &mirrors.coordinators;
        let calls: Vec<_> = by_shard
            .iter()
            .map(|(shard, offsets)| async move {
                let groups = &coordinators.groups;
                match self.is_move {
                    true => {
                        groups.change_offsets(coordinators, *shard, CopyLastOffsets(offsets)).await
                    }
                    false => {
                        groups.change_offsets(coordinators, *shard, CopyOffsets(offsets)).await
                    }
                }
            })
            .collect();
        let mut uncounted = Lowered::new();
        let lowered = lowered.unwrap_or(&mut uncounted);
        causes.extend(
            join_all(calls).await.into_iter().filter_map(|changed| add_up(changed, lowered)),
        );
        Ok(causes)
    }
}

/// For each group of `shards`, the partitions of `topics` in which its offset is a copy. Adds a cause for each
/// shard that cannot be read.
async fn copied_partitions(
    mirrors: &Mirrors,
    shards: &BTreeSet<PartitionId>,
    topics: &[Arc<Topic>],
    causes: &mut Vec<Cause>,
) -> BTreeMap<String, Vec<TopicPartition>> {
    let coordinators = &mirrors.coordinators;
    let ids: BTreeSet<_> = topics.iter().map(|topic| topic.id).collect();

    let mut by_group = BTreeMap::<String, Vec<TopicPartition>>::new();
    for shard in shards {
        match coordinators.groups.copies(coordinators, *shard, ListCopies(&ids)).await {
            Ok(offsets) => {
                for offset in offsets.into_iter().filter(|offset| offset.is_copied) {
                    by_group.entry(offset.group.to_string()).or_default().push(offset.tp);
                }
            }
            Err(code) => causes.push(not_stored(code)),
        }
    }
    by_group
}

/// The local topics whose originals the source still has. Only their committed offsets follow the source.
struct FollowedTopics<'t> {
    image: &'t MetadataImage,
    by_name: BTreeMap<&'t str, &'t Arc<Topic>>,
}

impl<'t> FollowedTopics<'t> {
    /// Adds a cause for each topic that the source cannot describe.
    fn new(
        image: &'t MetadataImage,
        topics: &'t [Arc<Topic>],
        metadata: &Metadata,
        causes: &mut Vec<Cause>,
    ) -> Self {
        let mut by_name = BTreeMap::new();
        for topic in topics {
            match original(metadata, topic) {
                Ok(_) => {
                    by_name.insert(&*topic.name, topic);
                }
                // The leaders of its partitions report a deleted topic.
                Err(cause) if cause.kind == CauseKind::SourceTopicDeleted => {}
                Err(cause) => causes.push(cause),
            }
        }
        Self { image, by_name }
    }

    /// The local partition for one of the source, if its offsets follow the source.
    fn local(&self, name: &PartitionName) -> Option<TopicPartition> {
        let topic = self.by_name.get(&*name.topic)?;
        // The offsets of a diverged source belong to other records.
        if topic.mirror.as_ref().is_some_and(|mirror| mirror.halt(name.partition).is_some()) {
            return None;
        }
        Some(TopicPartition { topic_id: topic.id, partition: name.partition })
    }

    /// The changes that give a group the offsets that it has in the source. `copied` are the partitions in which
    /// it has a copied offset now. Adds a cause for each offset that an open transaction commits.
    fn changes(
        &self,
        group: &Arc<str>,
        copied: &[TopicPartition],
        in_source: StableOffsets,
        causes: &mut Vec<Cause>,
    ) -> Vec<CopiedOffset> {
        let mut changes = Vec::new();
        let mut change = |tp: TopicPartition, offset: i64, metadata: String| {
            let group = Arc::clone(group);
            changes.push(CopiedOffset { group, tp, offset, metadata: metadata.into() });
        };

        // A copied offset can be removed, because the coordinator of the group in the source has answered without
        // it. Offsets that were committed in this cluster are not among `copied`.
        for &tp in copied {
            let Some(topic) = self.image.topic(tp.topic_id) else { continue };
            let name = PartitionName::new(Arc::clone(&topic.name), tp.partition);
            if self.local(&name).is_some() && !in_source.contains_key(&name) {
                change(tp, DELETED_OFFSET, String::new());
            }
        }

        for (name, committed) in in_source {
            let Some(tp) = self.local(&name) else { continue };
            if let Some(committed) = committed {
                change(tp, committed.offset, committed.metadata);
            } else {
                let text = format!("An open transaction commits an offset of the group {group}.");
                let open = CauseKind::OpenTransaction.because(text);
                causes.push(open.of_partition(&name.topic, name.partition));
            }
        }
        changes
    }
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
    let mut rounds = Rounds::new(&ctx, Task::Settlement, "cut over the offsets of groups", RETRY);
    let mut lowered = Lowered::new();
    loop {
        let is_unsettled = |image: &MetadataImage, topic: &Topic| {
            let Some(mirror) = topic.mirror.as_ref() else { return false };
            if !topic.awaits_groups() {
                return false;
            }
            image.topic_named(CONSUMER_OFFSETS).is_none()
                || own_shards(&ctx.core, image)
                    .iter()
                    .any(|(index, _)| !mirror.record.settled_shards.contains(index))
        };
        let (image, mut topics) = image_with_topics(&ctx, &mut rounds, is_unsettled).await;

        // A failover must not wait for the source of other topics.
        let is_failover = |topic: &Arc<Topic>| {
            topic.mirror.as_ref().is_some_and(|mirror| mirror.record.is_failover)
        };
        let attempt = async {
            if topics.iter().any(is_failover) {
                topics.retain(is_failover);
            } else if let Some(cause) =
                OffsetCopy::of(&ctx, &image, &topics).run(Some(&mut lowered)).await?.pop()
            {
                return Err(cause);
            }
            lower_and_report(&ctx, &image, &topics, &mut lowered).await
        };
        let result = attempt.await;

        rounds.report(Vec::from_iter(result.err()));
        rounds.pause().await;
    }
}

/// Lowers the committed offsets that are above a final offset, where a group would skip the records that
/// are written after the cutover. Then tells the controller that the shards of this broker are done.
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
    // All results are counted before a failure is returned, because a retry does not lower an offset
    // again.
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
        for topic in part {
            lowered.remove(&topic.id);
        }
    }
    Ok(())
}
