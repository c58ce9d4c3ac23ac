//! Detached groups: those that have committed offsets in a copy, which then no longer follow the source.
//!
//! A rehearsal and a move of the consumers look the same here, so only an operator lets a group follow again.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chronik_client::{Committed, GroupOffsets, PartitionName};
use chronik_controller::ApiError;
use chronik_coordinator::group::{CopiedOffset, ListCopies, MirroredOffset, ReplaceOffsets};
use chronik_coordinator::partition_of;
use chronik_metadata::record::MirrorState;
use chronik_metadata::{MetadataImage, Mirror};
use chronik_mirror::{Cause, CauseKind};
use chronik_types::{ErrorCode, PartitionId};

use super::Mirrors;
use super::groups::{DELETED_OFFSET, GROUPS_PER_REQUEST, not_stored, own_shards, shard_count};
use super::source::{Source, cause, rejected};

/// An offset that was committed in this cluster, beside that of the source.
struct Compared {
    name: PartitionName,
    own: MirroredOffset,
    source: Option<Committed>,
}

impl Compared {
    /// A notice if the source has another offset.
    fn notice(&self) -> Option<Cause> {
        let MirroredOffset { group, offset, .. } = &self.own;
        let source = self.source.as_ref()?.offset;
        let kind = match offset.cmp(&source) {
            Ordering::Less => CauseKind::GroupBehind,
            Ordering::Equal => return None,
            Ordering::Greater => CauseKind::GroupAhead,
        };
        let text = format!(
            "The group {group} has committed offset {offset} here, and no longer follows the \
             source, where it has {source}."
        );
        Some(kind.because(text).of_partition(&self.name.topic, self.name.partition).of_group(group))
    }

    /// The change that sets the offset to that of the source, or removes it if the source has none.
    fn replacement(&self) -> CopiedOffset {
        let source = self.source.as_ref();
        CopiedOffset {
            group: Arc::clone(&self.own.group),
            tp: self.own.tp,
            offset: source.map_or(DELETED_OFFSET, |source| source.offset),
            metadata: source.map_or("", |source| &source.metadata).into(),
        }
    }

    /// The line that tells an operator how the offset changes.
    fn describe_change(&self) -> String {
        let new =
            self.source.as_ref().map_or("none".to_owned(), |source| source.offset.to_string());
        format!("{}: {} -> {new}", self.name, self.own.offset)
    }
}

/// The notices for the groups that this broker coordinates: one for each group, topic and direction.
pub(super) async fn find(
    mirrors: &Mirrors,
    source: &Source,
    mirror: &str,
) -> Result<Vec<Cause>, Cause> {
    let image = mirrors.core.image();
    let mut own = Vec::new();
    for (shard, _) in own_shards(&mirrors.core, &image) {
        own.extend(own_offsets(mirrors, &image, mirror, shard).await.map_err(not_stored)?);
    }

    if let Some(mirror) = image.mirror(mirror) {
        own.retain(|offset| !mirror.moved_groups.contains(&*offset.group));
    }

    let mut named = BTreeSet::new();
    let compared = compare(source, &image, own).await?;
    let notices = compared.iter().filter_map(Compared::notice);
    Ok(notices
        .filter(|notice| named.insert((notice.kind, notice.group.clone(), notice.topic.clone())))
        .collect())
}

/// The groups of this broker that read the topics of a mirror in this cluster.
#[derive(Default)]
pub(super) struct LocalReaders {
    /// The shards that are loaded.
    pub shards: Vec<PartitionId>,
    /// The groups with members, or with offsets that are no copies or in a promoted topic.
    pub in_use: BTreeSet<String>,
    /// The groups that have committed in the topics.
    pub with_own_offsets: BTreeSet<String>,
}

pub(super) async fn local_readers(mirrors: &Mirrors, mirror: &str) -> LocalReaders {
    let image = mirrors.core.image();
    let ids = image.mirrored_topics(mirror).map(|(topic, _)| topic.id).collect();
    let coordinators = &mirrors.coordinators;

    let mut readers = LocalReaders::default();
    for (shard, _) in own_shards(&mirrors.core, &image) {
        let Ok(offsets) = coordinators.groups.copies(coordinators, shard, ListCopies(&ids)).await
        else {
            continue;
        };
        readers.shards.push(shard);
        for offset in offsets {
            readers.in_use.extend(offset.is_in_use.then(|| offset.group.to_string()));
            readers.with_own_offsets.extend((!offset.is_copied).then(|| offset.group.to_string()));
        }
    }
    readers
}

/// Gives a group of this broker the offsets of the source again. Returns a line for each partition.
pub(super) async fn follow(
    mirrors: &Mirrors,
    mirror: &Mirror,
    group: &str,
    validate_only: bool,
) -> Result<Vec<String>, ApiError> {
    let image = mirrors.core.image();
    let name = &mirror.definition.name;
    let Some(shards) = shard_count(&image) else { return Ok(Vec::new()) };
    let shard = partition_of(group, shards);
    let mut own = own_offsets(mirrors, &image, name, shard).await.map_err(refusal)?;
    own.retain(|offset| *offset.group == *group);

    let source = Source::new(&mirrors.core, &mirror.definition);
    let compared = compare(&source, &image, own).await.map_err(|cause| {
        ApiError::new(ErrorCode::PolicyViolation, format!("{} Nothing was changed.", cause.text))
    })?;
    // The old cluster can have been cleaned up after the group has moved. It would then lose its only offsets.
    if !compared.is_empty() && compared.iter().all(|offset| offset.source.is_none()) {
        let message = "The source has no offsets of this group in these partitions. To remove \
             those of this cluster, use `chronik group forget`.";
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }

    if !validate_only {
        let offsets: Vec<_> = compared.iter().map(Compared::replacement).collect();
        let coordinators = &mirrors.coordinators;
        let changed =
            coordinators.groups.change_offsets(coordinators, shard, ReplaceOffsets(&offsets)).await;
        if let Some(code) = changed.error {
            return Err(refusal(code));
        }
        if let Some(state) = mirrors.get(name) {
            state.forget_group(group);
        }
    }
    Ok(compared.iter().map(Compared::describe_change).collect())
}

fn refusal(code: ErrorCode) -> ApiError {
    match code {
        ErrorCode::NonEmptyGroup => ApiError::new(
            ErrorCode::PolicyViolation,
            "The group has members in this cluster. Stop them first.",
        ),
        _ => ApiError::new(code, "The coordinator of the group is not ready. Repeat the command."),
    }
}

/// The offsets that the groups of a shard have committed in partitions that are being copied.
async fn own_offsets(
    mirrors: &Mirrors,
    image: &MetadataImage,
    mirror: &str,
    shard: PartitionId,
) -> Result<Vec<MirroredOffset>, ErrorCode> {
    let copying = image
        .mirrored_topics(mirror)
        .filter(|(_, mirror)| mirror.record.state() == MirrorState::Copying);
    let copying: BTreeMap<_, _> = copying.map(|(topic, mirror)| (topic.id, mirror)).collect();
    let ids = copying.keys().copied().collect();

    let coordinators = &mirrors.coordinators;
    let mut offsets = coordinators.groups.copies(coordinators, shard, ListCopies(&ids)).await?;
    // The offsets of a diverged source belong to other records.
    offsets.retain(|offset| {
        let is_halted = copying
            .get(&offset.tp.topic_id)
            .is_some_and(|mirror| mirror.halt(offset.tp.partition).is_some());
        !offset.is_copied && !is_halted
    });
    Ok(offsets)
}

/// Adds the offsets of the source. Without own offsets, it sends no request.
async fn compare(
    source: &Source,
    image: &MetadataImage,
    own: Vec<MirroredOffset>,
) -> Result<Vec<Compared>, Cause> {
    let groups: BTreeSet<String> = own.iter().map(|offset| offset.group.to_string()).collect();
    let mut in_source: BTreeMap<String, GroupOffsets> = BTreeMap::new();
    for part in Vec::from_iter(groups).chunks(GROUPS_PER_REQUEST) {
        for (group, offsets) in
            source.client().await?.committed_offsets(part).await.map_err(cause)?
        {
            match offsets {
                Ok(offsets) => _ = in_source.insert(group, offsets),
                // A login with rights for single groups is denied those that exist only in this cluster.
                Err(rejection)
                    if matches!(
                        rejection.code,
                        ErrorCode::GroupIdNotFound | ErrorCode::GroupAuthorizationFailed
                    ) => {}
                Err(rejection) => {
                    return Err(rejected(
                        &format!("read the offsets of the group {group}"),
                        rejection,
                    ));
                }
            }
        }
    }

    let beside_source = |own: MirroredOffset| {
        let name =
            PartitionName::new(Arc::clone(&image.topic(own.tp.topic_id)?.name), own.tp.partition);
        let source = in_source.get(&*own.group).and_then(|offsets| offsets.get(&name)).cloned();
        Some(Compared { name, own, source })
    };
    Ok(own.into_iter().filter_map(beside_source).collect())
}
