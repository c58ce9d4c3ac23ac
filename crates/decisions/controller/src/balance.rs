//! Leader balancing: moves leaderships back to preferred leaders (`auto.leader.rebalance.enable`).

use chronik_metadata::record::Change;

use crate::metadata_update::MetadataUpdate;
use crate::options::Options;
use crate::partition_change::{Election, PartitionChangeBuilder, TopicRules};

/// The maximum number of elections in a round, as in Kafka; they share one entry of the metadata log.
const ELECTIONS_MAX: usize = 1_000;

/// Runs one round of elections. Returns true if it reached the maximum, so that another round may be
/// needed.
pub(crate) fn run_round(options: &Options, update: &mut MetadataUpdate) -> bool {
    let image = update.image().clone();
    let is_acceptable = |replica| image.is_active(replica);
    let mut elections = 0;
    for topic in image.topics() {
        let mut rules = None;
        for (number, partition) in topic.partitions.iter() {
            let preferred = partition.preferred_leader();
            let is_elsewhere = partition.has_leader() && partition.leader != preferred;
            let can_return = || {
                let broker = image.broker(preferred);
                broker.is_some_and(|it| !it.disk_stalled && !it.is_excluded_or_returning())
            };
            if !is_elsewhere || !can_return() {
                continue;
            }

            let rules = *rules.get_or_insert_with(|| TopicRules::of(options, &image, topic));
            let change = PartitionChangeBuilder::new(partition, rules, &is_acceptable)
                .election(Election::Preferred)
                .build(topic, number);
            if let Some(change) = change {
                update.push(Change::PartitionChange(change));
                elections += 1;
            }
            if elections == ELECTIONS_MAX {
                return true;
            }
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use crate::testing::Cluster;

    #[test]
    fn a_preferred_leader_is_elected_again_after_its_return() {
        let mut cluster = Cluster::of(2);
        let partition = cluster.create_on(1, &[1, 2]);
        cluster.fence(1);
        cluster.send_heartbeat(1);
        cluster.join(partition, 1);
        assert_eq!(cluster.leader_state(partition), (2, 1, vec![2, 1]));
        cluster.pass(302, &[1, 2]);
        assert_eq!(cluster.leader_state(partition), (1, 2, vec![2, 1]));
    }

    #[test]
    fn leaders_do_not_move_if_leader_balancing_is_disabled() {
        let mut cluster = Cluster::with(2, &[("auto.leader.rebalance.enable", "false")]);
        let partition = cluster.create_on(1, &[1, 2]);
        cluster.fence(1);
        cluster.send_heartbeat(1);
        cluster.join(partition, 1);
        cluster.pass(700, &[1, 2]);
        assert_eq!(cluster.leader_state(partition), (2, 1, vec![2, 1]));
    }
}
