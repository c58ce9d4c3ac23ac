//! Differences between two metadata images.

use std::sync::Arc;

use chronik_types::{BrokerId, PartitionId, TopicId, TopicPartition};
use imbl::ordmap::DiffItem;

use crate::image::{ConfigResource, MetadataImage, ScramUser, Topic};

/// Changes of a topic that exists in both images.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicDelta {
    /// The topic in the older image.
    pub old: Arc<Topic>,
    /// The topic in the newer image.
    pub new: Arc<Topic>,
    /// New and changed partitions, in order.
    pub partitions: Vec<PartitionId>,
    /// Whether the configuration of the topic changed.
    pub configs: bool,
}

/// The changes from an older to a newer image.
///
/// A topic that was deleted and created again is in `deleted` with its old id and in `created` with
/// its new one. Subscribers must handle `deleted` first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetadataDelta {
    /// Deleted topics, ordered by id.
    pub deleted: Vec<Arc<Topic>>,
    /// New topics, ordered by id.
    pub created: Vec<Arc<Topic>>,
    /// Changed topics, ordered by id.
    pub changed: Vec<TopicDelta>,
    /// The partitions with a new or changed pointer, in order.
    pub pointers: Vec<TopicPartition>,
    /// The topics whose closing or restore has begun or ended.
    pub suspended: Vec<TopicId>,
    /// The names of new, dropped and changed tables.
    pub tables: Vec<String>,
    /// New, removed and changed brokers.
    pub brokers: Vec<BrokerId>,
    /// Resources whose configuration changed, except topics.
    pub configs: Vec<ConfigResource>,
    /// Users whose SCRAM credential was deleted.
    pub deleted_users: Vec<ScramUser>,
    /// Whether a quota changed.
    pub quotas: bool,
    /// Whether a finalized feature level changed.
    pub features: bool,
    /// Whether the cluster id changed.
    pub cluster_id: bool,
}

impl MetadataDelta {
    /// Whether nothing changed.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Compares two images. The time is proportional to the number of changes, because parts that the
    /// images share are skipped.
    #[must_use]
    pub fn between(old: &MetadataImage, new: &MetadataImage) -> Self {
        let mut delta = Self {
            features: old.features != new.features,
            cluster_id: old.cluster_id != new.cluster_id,
            quotas: !Arc::ptr_eq(&old.quotas, &new.quotas) && old.quotas != new.quotas,
            ..Self::default()
        };
        for item in old.topics.diff(&new.topics) {
            match item {
                DiffItem::Add(_, topic) => delta.created.push(topic.clone()),
                DiffItem::Remove(_, topic) => delta.deleted.push(topic.clone()),
                DiffItem::Update { old: (_, old), new: (_, new) } => {
                    delta.changed.push(TopicDelta {
                        old: old.clone(),
                        new: new.clone(),
                        partitions: old.partitions.differences(&new.partitions),
                        configs: old.configs != new.configs,
                    });
                }
            }
        }
        delta.pointers = changed_pointers(old, new);
        delta.suspended = changed_suspensions(old, new);
        delta.tables =
            old.tables.by_name.diff(&new.tables.by_name).map(|item| key(&item).clone()).collect();
        delta.brokers = old.brokers.diff(&new.brokers).map(|item| *key(&item)).collect();
        delta.configs = old.configs.diff(&new.configs).map(|item| key(&item).clone()).collect();
        delta.deleted_users = old
            .scram
            .diff(&new.scram)
            .filter_map(|item| match item {
                DiffItem::Remove(user, _) => Some(user.clone()),
                DiffItem::Add(..) | DiffItem::Update { .. } => None,
            })
            .collect();
        delta
    }
}

fn changed_suspensions(old: &MetadataImage, new: &MetadataImage) -> Vec<TopicId> {
    let saved = old.tiers.deleted.diff(&new.tiers.deleted).map(|item| *key(&item));
    let restored = old.tiers.restores.diff(&new.tiers.restores).map(|item| *key(&item));
    let state = |image: &MetadataImage, id| (image.is_closing(id), image.is_restoring(id));
    saved.chain(restored).filter(|id| state(old, *id) != state(new, *id)).collect()
}

fn changed_pointers(old: &MetadataImage, new: &MetadataImage) -> Vec<TopicPartition> {
    let mut changed = Vec::new();
    for item in old.tiers.topics.diff(&new.tiers.topics) {
        let at = |partition: &PartitionId| TopicPartition {
            topic_id: *key(&item),
            partition: *partition,
        };
        match item {
            DiffItem::Add(_, topic) => changed.extend(topic.pointers.keys().map(at)),
            DiffItem::Update { old: (_, old), new: (_, new) } => {
                changed.extend(old.pointers.diff(&new.pointers).map(|item| at(key(&item))));
            }
            DiffItem::Remove(..) => {}
        }
    }
    changed
}

fn key<'a, K, V>(item: &DiffItem<'a, 'a, K, V>) -> &'a K {
    match item {
        DiffItem::Add(key, _) | DiffItem::Remove(key, _) => key,
        DiffItem::Update { new: (key, _), .. } => key,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{AddPartitions, Change, Config, PartitionChange, RemoveTopic};
    use crate::record::{Topic as TopicRecord, WireUuid};

    fn id(low: u64) -> WireUuid {
        WireUuid { high: 7, low }
    }

    fn replay(image: &MetadataImage, changes: impl IntoIterator<Item = Change>) -> MetadataImage {
        let mut image = image.clone();
        for change in changes {
            image.replay(&change.into()).unwrap();
        }
        image
    }

    fn topic(low: u64, name: &str, partitions: usize) -> [Change; 2] {
        let topic_id = id(low);
        [
            Change::Topic(TopicRecord { topic_id, name: name.to_owned() }),
            Change::AddPartitions(AddPartitions {
                topic_id,
                replication_factor: 1,
                replicas: vec![1; partitions],
                ..Default::default()
            }),
        ]
    }

    #[test]
    fn equal_images_have_an_empty_delta() {
        let image = replay(&MetadataImage::default(), topic(1, "a", 3));
        assert!(MetadataDelta::between(&image, &image.clone()).is_empty());
    }

    #[test]
    fn recreated_topic_is_deleted_and_created() {
        let old = replay(&MetadataImage::default(), topic(5, "a", 1));
        let remove = Change::RemoveTopic(RemoveTopic { topic_id: id(5) });
        let new = replay(&old, std::iter::once(remove).chain(topic(4, "a", 2)));
        let delta = MetadataDelta::between(&old, &new);
        assert_eq!((delta.deleted.len(), delta.created.len()), (1, 1));
        assert!(delta.changed.is_empty());
    }

    #[test]
    fn delta_has_only_changed_partitions_and_configs() {
        let old = (1..50).fold(MetadataImage::default(), |image, n| {
            replay(&image, topic(n, &format!("t{n}"), 40))
        });
        let new = replay(
            &old,
            [
                Change::PartitionChange(PartitionChange {
                    topic_id: id(7),
                    partition: 39,
                    leader: Some(2),
                    ..Default::default()
                }),
                Change::Config(Config {
                    resource_type: 2,
                    resource_name: "t9".to_owned(),
                    name: "retention.ms".to_owned(),
                    value: Some("1".to_owned()),
                }),
            ],
        );
        let delta = MetadataDelta::between(&old, &new);
        let changed: Vec<_> =
            delta.changed.iter().map(|c| (&*c.new.name, &c.partitions[..], c.configs)).collect();
        assert_eq!(changed, [("t7", &[39][..], false), ("t9", &[][..], true)]);
    }
}
