//! Broker lifecycle: the effects of registration, fencing and shutdown of a broker on its partitions.
//!
//! ```text
//!              register                    heartbeat, caught up
//!   (none) ───────────────► fenced ─────────────────────────────► active
//!                             ▲  ▲                                  │ shutdown requested
//!                 new         │  └───── session expired ────────────┤
//!                 incarnation │                                     ▼
//!                             └───────────────────────── in controlled shutdown ──► can stop: fenced
//! ```
//!
//! **Invariants**
//! - A new incarnation has a new broker epoch, and never leads in a leader epoch in which an earlier
//!   incarnation led.
//! - A partition with one replica does not change when its broker is fenced or restarts with all
//!   acknowledged records: no other broker can lead it. This avoids 100,000 records when a node with as
//!   many such partitions restarts.
//! - The members of an in-sync set have the records *on disk*. So a broker that restarts with intact
//!   storage remains eligible, and the last member of an in-sync set remains in it even if its broker
//!   fails. A broker with lossy storage loses both, as after an unclean shutdown in Kafka.
//!
//! **Not here:** which brokers are fenced together (`outage`), which partitions may have lost records (`data_loss`).

use chronik_metadata::record::{BrokerIdAndEpoch, Change};
use chronik_metadata::{MetadataImage, Partition, Topic};
use chronik_types::{BrokerEpoch, BrokerId, ErrorCode};

use crate::data_loss::BrokerLoss;
use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;
use crate::partition_change::{PartitionChangeBuilder, TopicRules};
use crate::unclean_recovery;

/// Checks that a request is from the registered incarnation of a broker.
pub(crate) fn check_epoch(
    image: &MetadataImage,
    id: BrokerId,
    epoch: BrokerEpoch,
) -> Result<(), ApiError> {
    match image.broker(id) {
        None => Err(ApiError::new(
            ErrorCode::StaleBrokerEpoch,
            format!("No broker registration found for broker id {id}"),
        )),
        Some(broker) if broker.epoch != epoch => Err(ApiError::new(
            ErrorCode::StaleBrokerEpoch,
            format!("Expected broker epoch {}, but got broker epoch {epoch}", broker.epoch),
        )),
        Some(_) => Ok(()),
    }
}

/// Ends the leaderships of the earlier incarnation of a broker, and removes it from in-sync sets that
/// have other members.
pub(crate) fn end_earlier_incarnation(
    options: &Options,
    update: &mut MetadataUpdate,
    id: BrokerId,
    loss: &BrokerLoss,
) {
    let is_affected = |topic: &Topic, partition: &Partition| {
        if loss.affects(topic) {
            is_leader_or_in_sync(partition, id)
                || partition.elr().contains(&id)
                || loss.is_unaccepted(topic, partition)
        } else {
            is_leader_or_in_sync(partition, id) && partition.replicas.len() > 1
        }
    };
    let is_acceptable = |image: &MetadataImage, replica| replica != id && image.is_active(replica);
    change_partitions(options, update, is_affected, is_acceptable, |topic, change| {
        let is_unaccepted = loss.is_unaccepted(topic, change.partition);
        let change = change.without(id).mark_loss_if(is_unaccepted);
        if loss.affects(topic) { change.lost_unclean(id) } else { change }
    });
}

/// Fences brokers and moves their leaderships to other brokers.
pub(crate) fn fence(options: &Options, update: &mut MetadataUpdate, ids: &[BrokerId]) {
    if ids.is_empty() {
        return;
    }
    for id in ids {
        let Some(broker) = update.image().broker(*id) else { continue };
        let event = BrokerIdAndEpoch { broker_id: id.0, broker_epoch: broker.epoch.0 };
        update.push(Change::FenceBroker(event));
    }
    move_leaderships_away(options, update, ids);
}

/// Unfences a broker, and elects it for partitions without a leader. After a crash, those with other replicas are
/// left to [`unclean_recovery`].
pub(crate) fn unfence(
    options: &Options,
    update: &mut MetadataUpdate,
    id: BrokerId,
    epoch: BrokerEpoch,
    has_crashed: bool,
) {
    update.push(Change::UnfenceBroker(BrokerIdAndEpoch { broker_id: id.0, broker_epoch: epoch.0 }));
    let is_affected = |_: &Topic, partition: &Partition| {
        let is_compared = has_crashed && unclean_recovery::compares_logs(partition.replicas.len());
        !partition.has_leader() && partition.replicas.contains(&id) && !is_compared
    };
    change_partitions(options, update, is_affected, |_, replica| replica == id, |_, change| change);
}

/// Elects other leaders for the partitions of brokers that are no longer active, and removes them from
/// in-sync sets, in one change of each partition.
pub(crate) fn move_leaderships_away(
    options: &Options,
    update: &mut MetadataUpdate,
    ids: &[BrokerId],
) {
    let is_affected = |_: &Topic, partition: &Partition| {
        ids.iter().any(|id| is_leader_or_in_sync(partition, *id)) && partition.replicas.len() > 1
    };
    change_partitions(options, update, is_affected, MetadataImage::is_active, |_, change| {
        change.without_inactive(ids)
    });
}

fn is_leader_or_in_sync(partition: &Partition, id: BrokerId) -> bool {
    partition.leader == id || partition.isr.contains(&id)
}

/// Applies `edit` to every affected partition, and adds the records of those that change.
pub(crate) fn change_partitions(
    options: &Options,
    update: &mut MetadataUpdate,
    is_affected: impl Fn(&Topic, &Partition) -> bool,
    is_acceptable: impl Fn(&MetadataImage, BrokerId) -> bool,
    edit: impl for<'p> Fn(&Topic, PartitionChangeBuilder<'p>) -> PartitionChangeBuilder<'p>,
) {
    let image = update.image().clone();
    let is_acceptable = |replica| is_acceptable(&image, replica);
    for topic in image.topics() {
        let mut rules = None;
        for (number, partition) in topic.partitions.iter() {
            if !is_affected(topic, partition) {
                continue;
            }
            let rules = *rules.get_or_insert_with(|| TopicRules::of(options, &image, topic));
            let change = PartitionChangeBuilder::new(partition, rules, &is_acceptable);
            if let Some(change) = edit(topic, change).build(topic, number) {
                update.push(Change::PartitionChange(change));
            }
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
