//! The groups of an application that moves: their state in the source, and the last copy of their positions.
//!
//! The broker of the request watches the source. The coordinator of each group compares and stores its positions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chronik_client::{Client, Error, GroupType, PartitionName, Topics};
use chronik_coordinator::group::ListCopies;
use chronik_coordinator::partition_of;
use chronik_coordinator_runtime::share_groups;
use chronik_metadata::record::MirrorState;
use chronik_metadata::{MetadataImage, Mirror, Topic};
use chronik_mirror::{Cause, CauseKind};
use chronik_types::internal_topics::CONSUMER_OFFSETS;
use chronik_types::{BrokerId, ErrorCode, Offset, TopicId, TopicPartition};

use super::groups::{Lowered, OffsetCopy, not_stored, shard_count};
use super::source::{Source, cause, original, rejected};
use super::{Mirrors, remaining_groups};

/// A group in the source.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct SourceGroup {
    pub exists: bool,
    pub is_share_group: bool,
    /// The committed offsets, or the start offsets of a share group.
    pub positions: BTreeMap<PartitionName, i64>,
}

/// The request to the coordinator of some groups.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(super) struct MovingGroups {
    #[prost(string, repeated, tag = "1")]
    pub groups: Vec<String>,
    /// Whether the positions that a group has got in this cluster stay.
    #[prost(bool, tag = "2")]
    pub keeps_offsets: bool,
    /// Whether the positions of the source are stored, and not only compared.
    #[prost(bool, tag = "3")]
    pub stores: bool,
}

/// Reads groups in the source. One that does not exist has no positions.
pub(super) async fn read_source(
    client: &Client,
    groups: &BTreeSet<String>,
) -> Result<BTreeMap<String, SourceGroup>, Cause> {
    if groups.is_empty() {
        return Ok(BTreeMap::new());
    }
    let listed = client.list_groups().await.or_else(Error::empty_if_unsupported).map_err(cause)?;
    let kinds: BTreeMap<_, _> = listed.into_iter().map(|group| (group.id, group.kind)).collect();
    let kind_of = |group: &String| kinds.get(group).copied().unwrap_or_default();

    let request = groups.iter().map(|group| (group.clone(), kind_of(group))).collect();
    let mut read = BTreeMap::new();
    for (group, positions) in client.group_positions(request).await.map_err(cause)? {
        let positions = match positions {
            Ok(known) => known.into_iter().map(|(name, at)| (name, at.offset)).collect(),
            Err(rejection) if rejection.code == ErrorCode::GroupIdNotFound => BTreeMap::new(),
            Err(rejection) => {
                return Err(rejected(&format!("read the offsets of the group {group}"), rejection));
            }
        };
        let is_share_group = kind_of(&group) == GroupType::Share;
        let exists = kinds.contains_key(&group);
        read.insert(group, SourceGroup { exists, is_share_group, positions });
    }
    Ok(read)
}

/// Warnings of the topics in which these groups cannot get their offsets. A move is the last chance for that.
pub(super) async fn omissions(
    client: &Client,
    image: &MetadataImage,
    mirror: &str,
    groups: &BTreeMap<String, SourceGroup>,
) -> Result<Vec<String>, Cause> {
    if groups.is_empty() {
        return Ok(Vec::new());
    }

    let mut warnings = Vec::new();
    let mirrored: BTreeSet<&str> =
        image.mirrored_topics(mirror).map(|(topic, _)| &*topic.name).collect();
    for (group, theirs) in groups {
        let read: BTreeSet<&str> = theirs.positions.keys().map(|name| &*name.topic).collect();
        if let Some(topics) = first_names(read.difference(&mirrored).copied()) {
            warnings.push(format!(
                "The group {group} also has offsets in {topics}, which the mirror does not copy. After the move, it \
                 gets none of them."
            ));
        }
    }

    // The cleanup of the source can have hidden a promoted topic, so this is no obstacle.
    let promoted = remaining_groups::promoted_topics(image, mirror);
    let names: Vec<&str> = promoted.iter().map(|topic| &*topic.name).collect();
    let metadata = client.metadata(Topics::Named(&names)).await.map_err(cause)?;
    let hidden =
        metadata.topics.iter().filter(|topic| topic.error == ErrorCode::TopicAuthorizationFailed);
    if let Some(topics) = first_names(hidden.map(|topic| &*topic.name)) {
        warnings.push(format!(
            "The mirror may not describe {topics} in the source. If the groups have offsets there, they do not get them."
        ));
    }
    Ok(warnings)
}

/// `None` without any name.
fn first_names<'n>(mut names: impl Iterator<Item = &'n str>) -> Option<String> {
    const NAMED_MAX: usize = 5;
    let first = Vec::from_iter(names.by_ref().take(NAMED_MAX)).join(", ");
    let more = if names.next().is_some() { " and others" } else { "" };
    (!first.is_empty()).then(|| format!("{first}{more}"))
}

/// The groups of each coordinator; `None` stands for the groups without one.
pub(super) fn by_coordinator(
    image: &MetadataImage,
    groups: &BTreeSet<String>,
) -> BTreeMap<Option<BrokerId>, Vec<String>> {
    let mut by_node = BTreeMap::<_, Vec<_>>::new();
    for group in groups {
        by_node.entry(coordinator_of(image, group)).or_default().push(group.clone());
    }
    by_node
}

fn coordinator_of(image: &MetadataImage, group: &str) -> Option<BrokerId> {
    let shard = partition_of(group, shard_count(image)?);
    let state = image.topic_named(CONSUMER_OFFSETS)?.partitions.get(shard)?;
    state.has_leader().then_some(state.leader)
}

/// Handles the request on the coordinator. Returns the obstacles.
pub(super) async fn handle(mirrors: &Mirrors, name: &str, request: &MovingGroups) -> Vec<Cause> {
    let image = mirrors.core.image();
    let is_own =
        |group: &String| coordinator_of(&image, group) == Some(mirrors.core.options.node_id);
    let Some(mirror) = image.mirror(name).filter(|_| request.groups.iter().all(is_own)) else {
        return vec![not_stored(ErrorCode::NotCoordinator)];
    };

    let source = Source::new(&mirrors.core, &mirror.definition);
    let handover = Handover { mirrors, source: &source, image: &image, mirror, request };
    handover.run().await.unwrap_or_else(|cause| vec![cause])
}

/// The work of a coordinator for one request.
struct Handover<'h> {
    mirrors: &'h Mirrors,
    source: &'h Source,
    image: &'h MetadataImage,
    mirror: &'h Mirror,
    request: &'h MovingGroups,
}

/// The positions of a group in local partitions.
type Positions = BTreeMap<TopicPartition, i64>;

/// The topics in which the source does not show positions, each with the cause.
type HiddenTopics = BTreeMap<TopicId, Cause>;

impl Handover<'_> {
    async fn run(&self) -> Result<Vec<Cause>, Cause> {
        let client = self.source.client().await?;
        let in_source = read_source(client, &self.request.groups.iter().cloned().collect()).await?;
        let candidates = self.topics();

        let names: Vec<&str> = candidates.iter().map(|topic| &*topic.name).collect();
        let metadata = client.metadata(Topics::Named(&names)).await.map_err(cause)?;
        let mut topics = Vec::new();
        let mut hidden = HiddenTopics::new();
        for topic in &candidates {
            match original(&metadata, topic) {
                Ok(_) => topics.push(Arc::clone(topic)),
                // The positions in a topic that the source has created again belong to other records.
                Err(cause) if cause.kind == CauseKind::SourceTopicDeleted => {}
                Err(cause) => drop(hidden.insert(topic.id, cause)),
            }
        }

        let mut obstacles = Vec::new();
        let mut consumer_groups = BTreeSet::new();
        for (group, theirs) in &in_source {
            let positions = local_positions(&topics, theirs);
            let obstacle = match theirs.is_share_group {
                true => self.hand_over_share_group(group, positions).await?,
                false => {
                    consumer_groups.insert(group.clone());
                    self.compare_offsets(group, theirs, &positions, &topics, &hidden).await?
                }
            };
            obstacles.extend(obstacle.map(|obstacle| obstacle.of_group(group)));
        }

        if self.request.stores && obstacles.is_empty() {
            let copy = OffsetCopy {
                mirrors: self.mirrors,
                source: self.source,
                image: self.image,
                mirror: &self.mirror.definition.name,
                topics: &topics,
                groups: Some(&consumer_groups),
                is_move: true,
            };
            obstacles = copy.run(Some(&mut Lowered::new())).await?;
        }
        Ok(obstacles)
    }

    /// The topics in which the positions of the source apply.
    fn topics(&self) -> Vec<Arc<Topic>> {
        let name = &self.mirror.definition.name;
        let mut topics = remaining_groups::promoted_topics(self.image, name);
        for (topic, mirrored) in self.image.mirrored_topics(name) {
            if mirrored.record.state() != MirrorState::Promoted && !mirrored.record.is_failover {
                topics.push(Arc::clone(topic));
            }
        }
        topics
    }

    /// The obstacle if a group has committed other offsets here, has unknown ones in the source, or does not exist.
    async fn compare_offsets(
        &self,
        group: &str,
        theirs: &SourceGroup,
        positions: &Positions,
        shown: &[Arc<Topic>],
        hidden: &HiddenTopics,
    ) -> Result<Option<Cause>, Cause> {
        let coordinators = &self.mirrors.coordinators;
        let shard = partition_of(group, shard_count(self.image).unwrap_or(1));
        let topics = self.image.mirrored_topics(&self.mirror.definition.name);
        let ids = topics.map(|(topic, _)| topic.id).collect();
        let offsets = coordinators.groups.copies(coordinators, shard, ListCopies(&ids)).await;
        let mut offsets = offsets.map_err(not_stored)?;
        offsets.retain(|offset| *offset.group == *group);

        if offsets.is_empty() && theirs.positions.is_empty() && !theirs.exists {
            let is_share_group = share_groups::initialized(coordinators, group).await.is_ok();
            let text = format!("The group {group} has no offsets in either cluster.");
            return Ok((!is_share_group).then(|| CauseKind::GroupUnknown.because(text)));
        }

        if self.request.keeps_offsets {
            return Ok(None);
        }
        if let Some(cause) = offsets.iter().find_map(|offset| hidden.get(&offset.tp.topic_id)) {
            let text = format!(
                "{} So the last offsets of the group {group} are unknown; --keep-offsets accepts those of this cluster.",
                cause.text
            );
            return Ok(Some(Cause { text, ..cause.clone() }));
        }

        // Where the source has no offset, its consumers would begin by `auto.offset.reset`, and not after a rehearsal.
        let is_shown = |tp: TopicPartition| shown.iter().any(|topic| topic.id == tp.topic_id);
        let mut own = offsets.iter().filter(|offset| !offset.is_copied && is_shown(offset.tp));
        let different = own.find(|own| positions.get(&own.tp) != Some(&own.offset));
        Ok(different.map(|own| self.in_use(group, own.tp, own.offset, positions)))
    }

    /// Gives a share group the start offsets of the source, unless it is further here.
    async fn hand_over_share_group(
        &self,
        group: &str,
        mut positions: Positions,
    ) -> Result<Option<Cause>, Cause> {
        let coordinators = &self.mirrors.coordinators;
        let id: Arc<str> = group.into();
        let mut partitions = match share_groups::initialized(coordinators, group).await {
            Err(ErrorCode::GroupIdNotFound) => Vec::new(),
            partitions => partitions.map_err(not_stored)?,
        };
        partitions.retain(|tp| positions.contains_key(tp));

        let summaries = share_groups::describe(coordinators, &id, &partitions).await;
        for (tp, summary) in partitions.iter().zip(summaries) {
            let Some(start) = summary.map_err(not_stored)?.and_then(|summary| summary.start) else {
                continue;
            };
            if Some(&start.0) > positions.get(tp) && !self.request.keeps_offsets {
                return Ok(Some(self.in_use(group, *tp, start.0, &positions)));
            }
            if Some(&start.0) >= positions.get(tp) {
                positions.remove(tp);
            }
        }
        if !self.request.stores || positions.is_empty() {
            return Ok(None);
        }

        let starts = positions.into_iter().map(|(tp, start)| (tp, Some(Offset(start)))).collect();
        match share_groups::reset(coordinators, &id, &starts).await {
            Ok(()) => Ok(None),
            Err(ErrorCode::NonEmptyGroup) if self.request.keeps_offsets => Ok(None),
            Err(ErrorCode::NonEmptyGroup | ErrorCode::GroupIdNotFound) => {
                let text = format!(
                    "The ID of the share group {group} is in use in this cluster, until `chronik group delete` frees it."
                );
                Ok(Some(CauseKind::GroupInUse.because(text)))
            }
            Err(code) => Err(not_stored(code)),
        }
    }

    fn in_use(&self, group: &str, tp: TopicPartition, own: i64, positions: &Positions) -> Cause {
        let theirs =
            positions.get(&tp).map_or_else(|| "has none".to_owned(), |at| format!("to {at}"));
        let text =
            format!("The group {group} has got to offset {own} here, and {theirs} in the source.");
        let topic = self.image.topic(tp.topic_id).map_or("", |topic| &topic.name);
        CauseKind::GroupInUse.because(text).of_partition(topic, tp.partition)
    }
}

/// The positions of the source in the partitions of these topics, at most at their final offsets.
fn local_positions(topics: &[Arc<Topic>], theirs: &SourceGroup) -> Positions {
    let by_name: BTreeMap<&str, _> = topics.iter().map(|topic| (&*topic.name, topic)).collect();
    let local = |(name, offset): (&PartitionName, &i64)| {
        let topic = by_name.get(&*name.topic)?;
        let mirrored = topic.mirror.as_ref().filter(|one| one.halt(name.partition).is_none())?;
        topic.partitions.get(name.partition)?;

        let limit = mirrored.final_offset(name.partition).map_or(i64::MAX, |end| end.offset);
        Some((TopicPartition { topic_id: topic.id, partition: name.partition }, limit.min(*offset)))
    };
    theirs.positions.iter().filter_map(local).collect()
}
