//! The effect of a planned stop on the partitions, for `chronik cluster can-stop`. The steps of the shutdown run on a
//! copy of the image.
//!
//! **Not here:** the metadata quorum, and which nodes are impaired (`chronik-admin`).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chronik_metadata::{MetadataImage, Partition, Topic};
use chronik_types::{BrokerId, TopicPartition};

use crate::broker_lifecycle::fence;
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;
use crate::partition_change::TopicRules;
use crate::slow_disks::exclusion;

/// Partitions of one topic that a stop interrupts in the same way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StopOutage {
    /// The name of the topic.
    pub topic: Arc<str>,
    /// Whether they would have no complete replica to lead them. Otherwise they would reject `acks=all`.
    pub is_offline: bool,
    /// Their number.
    pub partitions: usize,
    /// The nodes of their other replicas that cannot take over. Without any, waiting does not help.
    pub awaited: BTreeSet<BrokerId>,
}

/// The number of in-sync replicas that the partitions of `topic` need for `acks=all`.
pub fn required_in_sync<'i>(
    options: &Options,
    image: &'i MetadataImage,
    topic: &Topic,
) -> impl Fn(&Partition) -> usize + use<'i> {
    let rules = TopicRules::of(options, image, topic);
    move |partition| rules.required_in_sync(image, partition)
}

/// The outages if `node` stops now. The `impaired` nodes cannot take over, whatever the image says.
#[must_use]
pub fn outages_of_stop(
    options: &Options,
    image: &MetadataImage,
    node: BrokerId,
    impaired: &BTreeSet<BrokerId>,
) -> Vec<StopOutage> {
    let mut update = MetadataUpdate::new(image.clone());
    if image.broker(node).is_some_and(|broker| !broker.fenced) {
        fence(options, &mut update, &[node]);
    }

    let stop = Stop { options, before: image, after: update.image(), node, impaired };
    image.topics().flat_map(|topic| stop.outages(topic)).collect()
}

struct Stop<'s> {
    options: &'s Options,
    before: &'s MetadataImage,
    after: &'s MetadataImage,
    node: BrokerId,
    impaired: &'s BTreeSet<BrokerId>,
}

impl Stop<'_> {
    fn outages(&self, topic: &Topic) -> Vec<StopOutage> {
        let rules = TopicRules::of(self.options, self.before, topic);
        let mut outages = BTreeMap::new();
        for (number, before) in topic.partitions.iter() {
            let tp = TopicPartition { topic_id: topic.id, partition: number };
            let after = self.after.partition(tp).filter(|_| before.replicas.contains(&self.node));
            let Some(after) = after else { continue };

            // An unclean election adds a replica that lacks records.
            let stays = |id: &BrokerId| before.isr.contains(id) && after.isr.contains(id);
            let returns = |id: &BrokerId| {
                exclusion::returns_for_stop(self.before, rules, before, *id, self.node)
            };
            let others = before.replicas.iter().copied().filter(|id| *id != self.node);
            let (successors, awaited): (Vec<_>, Vec<_>) =
                others.partition(|id| self.works(*id) && (stays(id) || returns(id)));

            // The return can fail, so it must not be the only way to a leader.
            let is_offline = !successors.iter().any(stays);
            if !is_offline && successors.len() >= rules.required_in_sync(self.after, after) {
                continue;
            }

            let outage = outages.entry((is_offline, awaited.is_empty())).or_insert(StopOutage {
                topic: Arc::clone(&topic.name),
                is_offline,
                partitions: 0,
                awaited: BTreeSet::new(),
            });
            outage.partitions += 1;
            outage.awaited.extend(awaited);
        }
        outages.into_values().collect()
    }

    fn works(&self, id: BrokerId) -> bool {
        self.after.accepts_records(id) && !self.impaired.contains(&id)
    }
}

#[cfg(test)]
mod tests;
