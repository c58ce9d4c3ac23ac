//! The groups that have not moved although their topics are promoted, such as a nightly job.
//!
//! Their offsets still follow the source, because they can run there again. No failure is a fault here: a migration ends
//! with the cleanup or the shutdown of the source.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chronik_coordinator::group::ListCopies;
use chronik_metadata::record::MirrorState;
use chronik_metadata::{MetadataImage, Topic};
use chronik_mirror::{Cause, CauseKind};
use chronik_types::TopicId;

use super::Context;
use super::groups::{INTERVAL, OffsetCopy, own_shards};
use super::state::Task;

/// The offsets of a group in the topics of a mirror.
#[derive(Default)]
struct GroupOffsets {
    /// The topics in which it has a copy.
    copied: BTreeSet<TopicId>,
    /// Whether it has committed in this cluster.
    has_own: bool,
}

pub(super) async fn run(ctx: Arc<Context>) {
    loop {
        tokio::time::sleep(ctx.core.options.scaled(INTERVAL)).await;
        let image = ctx.image();
        let topics = promoted_topics(&image, ctx.name());
        let groups = match topics.is_empty() || !ctx.core.is_registered(&image) {
            true => BTreeMap::new(),
            false => undeclared_groups(&ctx, &image).await,
        };

        let by_id: BTreeMap<_, _> = topics.iter().map(|topic| (topic.id, &topic.name)).collect();
        let mut followed = BTreeSet::new();
        let mut notices = Vec::new();
        for (group, offsets) in groups {
            let Some(topic) = offsets.copied.iter().find_map(|id| by_id.get(id)) else { continue };
            if !offsets.has_own {
                notices.push(notice(&group).of_topic(topic));
            }
            followed.insert(group);
        }
        ctx.state.set_causes(Task::RemainingGroups, notices);

        if !followed.is_empty() {
            let copy =
                OffsetCopy { groups: Some(&followed), ..OffsetCopy::of(&ctx, &image, &topics) };
            let _ = copy.run(None).await;
        }
    }
}

/// The promoted topics. After a failover, the source can have other records at the same offsets.
pub(super) fn promoted_topics(image: &MetadataImage, mirror: &str) -> Vec<Arc<Topic>> {
    let promoted = image.mirrored_topics(mirror).filter(|(_, mirrored)| {
        mirrored.record.state() == MirrorState::Promoted && !mirrored.record.is_failover
    });
    promoted.map(|(topic, _)| Arc::clone(topic)).collect()
}

/// The groups of this broker that no operator has declared as moved.
async fn undeclared_groups(ctx: &Context, image: &MetadataImage) -> BTreeMap<String, GroupOffsets> {
    let coordinators = &ctx.mirrors.coordinators;
    let ids = image.mirrored_topics(ctx.name()).map(|(topic, _)| topic.id).collect();

    let mut groups = BTreeMap::<String, GroupOffsets>::new();
    for (shard, _) in own_shards(&ctx.core, image) {
        let offsets = coordinators.groups.copies(coordinators, shard, ListCopies(&ids)).await;
        for offset in offsets.unwrap_or_default() {
            let of_group = groups.entry(offset.group.to_string()).or_default();
            of_group.has_own |= !offset.is_copied;
            of_group.copied.extend(offset.is_copied.then_some(offset.tp.topic_id));
        }
    }

    if let Some(mirror) = image.mirror(ctx.name()) {
        groups.retain(|group, _| !mirror.moved_groups.contains(group));
    }
    groups
}

fn notice(group: &str) -> Cause {
    let text = format!(
        "The group {group} has not moved. Its offsets follow the source, where it gets no new records."
    );
    CauseKind::GroupNotMoved.because(text).of_group(group)
}
