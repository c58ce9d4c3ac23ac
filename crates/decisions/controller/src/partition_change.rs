//! Partition changes: computes leader, in-sync set, eligible leader replicas (KIP-966) and replicas
//! after any event that affects a partition.
//!
//! During a reassignment a partition has the old and the new replicas. The reassignment completes, and
//! the removed replicas leave, as soon as all remaining replicas are in sync.
//!
//! **Invariants**
//! - The leader (if any) is in the new in-sync set, and was in the old one or eligible, unless the
//!   election was unclean.
//! - Without eligible leader replicas, the last member of the in-sync set stays, even if its broker has failed,
//!   unless it may have lost records.
//! - If no replica is known to have every acknowledged record, and there are several, none is elected here
//!   (`unclean_recovery`).
//! - In-sync, eligible and offline replicas are among the replicas. An offline replica keeps its claim, but never leads.
//! - No replica is eligible while the in-sync set is large enough for `acks=all`.
//! - Removing a replica increases the leader epoch, because the removed replica may be the leader and
//!   still send records.
//! - A record contains only the fields that change; no record is created if nothing changes.

use chronik_config_keys::Value;
use chronik_metadata::record::{BrokerIds, DirectoryIds, PartitionChange};
use chronik_metadata::{ELR_FEATURE, MetadataImage, Partition, Topic, min_isr};
use chronik_types::{BrokerId, MinIsr, PartitionId};

use crate::data_loss;
use crate::options::Options;
use crate::unclean_recovery;

/// The kind of a leader election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Election {
    /// Keeps the leader if possible; otherwise elects the first in-sync replica.
    Online,
    /// Elects the preferred leader if it is in sync; otherwise as `Online`.
    Preferred,
    /// As `Online`; if no replica is in sync, elects any active one.
    Unclean,
}

/// Topic configuration and features that affect elections.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TopicRules {
    min_insync_replicas: MinIsr,
    pub(crate) unclean_election: bool,
    elr: bool,
    /// Whether a partition remembers a loss until an operator accepts it.
    records_loss: bool,
}

impl TopicRules {
    pub(crate) fn of(options: &Options, image: &MetadataImage, topic: &Topic) -> Self {
        let unclean = options.topic_value(image, topic, "unclean.leader.election.enable");
        Self {
            min_insync_replicas: options.default_min_isr(image).of(topic),
            unclean_election: unclean == Some(Value::Bool(true)),
            elr: image.feature(ELR_FEATURE).is_some_and(|level| level > 0),
            records_loss: image.has_current_level(),
        }
    }

    /// The number of in-sync replicas that `acks=all` needs.
    pub(crate) fn min_isr(self, partition: &Partition) -> usize {
        min_isr::minimum(self.min_insync_replicas, partition)
    }

    /// The same at the leader, which also counts the exclusion of a slow disk.
    pub(crate) fn required_in_sync(self, image: &MetadataImage, partition: &Partition) -> usize {
        min_isr::required(self.min_insync_replicas, image, partition)
    }
}

/// Builder for the change of one partition.
pub(crate) struct PartitionChangeBuilder<'a> {
    /// The state before the change.
    pub(crate) partition: &'a Partition,
    pub(crate) rules: TopicRules,
    is_acceptable: &'a dyn Fn(BrokerId) -> bool,
    election: Election,
    isr: Vec<BrokerId>,
    replicas: Vec<BrokerId>,
    adding: Vec<BrokerId>,
    removing: Vec<BrokerId>,
    offline: Vec<BrokerId>,
    recovering: bool,
    /// The replicas that may have lost acknowledged records.
    lost_unclean: Vec<BrokerId>,
    has_unaccepted_loss: bool,
    /// Whether an operator has requested the election.
    is_by_operator: bool,
}

impl<'a> PartitionChangeBuilder<'a> {
    /// A builder without changes. `is_acceptable`: whether a broker can lead.
    pub(crate) fn new(
        partition: &'a Partition,
        rules: TopicRules,
        is_acceptable: &'a dyn Fn(BrokerId) -> bool,
    ) -> Self {
        Self {
            partition,
            rules,
            is_acceptable,
            election: Election::Online,
            isr: partition.isr.to_vec(),
            replicas: partition.replicas.to_vec(),
            adding: partition.adding_replicas().to_vec(),
            removing: partition.removing_replicas().to_vec(),
            offline: partition.offline_replicas().to_vec(),
            recovering: partition.recovering,
            lost_unclean: Vec::new(),
            has_unaccepted_loss: partition.has_unaccepted_loss(),
            is_by_operator: false,
        }
    }

    pub(crate) fn election(mut self, election: Election) -> Self {
        self.election = election;
        self
    }

    /// An unclean election on request. With it, the operator accepts that the new leader lacks records.
    pub(crate) fn unclean_election_by_operator(mut self) -> Self {
        self.is_by_operator = true;
        self.election(Election::Unclean)
    }

    /// If `is_lost`, the partition may have lost records that no operator has given up (`data_loss`).
    pub(crate) fn mark_loss_if(mut self, is_lost: bool) -> Self {
        self.has_unaccepted_loss |= is_lost && self.rules.records_loss;
        self
    }

    pub(crate) fn isr(mut self, isr: Vec<BrokerId>) -> Self {
        self.isr = isr;
        self
    }

    pub(crate) fn without(mut self, broker: BrokerId) -> Self {
        self.isr.retain(|member| *member != broker);
        self
    }

    /// Removes brokers that cannot lead from the in-sync set. Without eligible leader replicas only one can keep its
    /// claim, which is the last of them.
    pub(crate) fn without_inactive(mut self, brokers: &[BrokerId]) -> Self {
        for broker in brokers {
            if self.rules.elr || self.isr.len() > 1 {
                self = self.without(*broker);
            }
        }
        self
    }

    /// Marks a replica as offline, which removes it from the in-sync set, or as online.
    pub(crate) fn offline(mut self, broker: BrokerId, is_offline: bool) -> Self {
        self.offline.retain(|member| *member != broker);
        self.offline.extend(is_offline.then_some(broker));
        if is_offline { self.without(broker) } else { self }
    }

    pub(crate) fn recovering(mut self, recovering: bool) -> Self {
        self.recovering = recovering;
        self
    }

    /// Removes a replica that may have lost acknowledged records from the eligible leader replicas.
    pub(crate) fn lost_unclean(mut self, broker: BrokerId) -> Self {
        self.lost_unclean.push(broker);
        self
    }

    /// Removes all replicas from the in-sync set and from the eligible leader replicas.
    pub(crate) fn without_claims(mut self) -> Self {
        self.isr.clear();
        self.lost_unclean.clone_from(&self.replicas);
        self
    }

    /// Replaces the replicas. `adding` and `removing` are the lists of a reassignment in progress.
    pub(crate) fn replicas(
        mut self,
        replicas: Vec<BrokerId>,
        adding: Vec<BrokerId>,
        removing: Vec<BrokerId>,
    ) -> Self {
        (self.replicas, self.adding, self.removing) = (replicas, adding, removing);
        self
    }

    /// Whether the members of the in-sync set that are `included` are enough for `acks=all`.
    pub(crate) fn has_min_isr_of(&self, included: impl Fn(&BrokerId) -> bool) -> bool {
        self.isr.iter().filter(|member| included(member)).count() >= self.min_isr()
    }

    fn min_isr(&self) -> usize {
        let limit = min_isr::limit(&self.replicas, &self.adding);
        self.rules.min_insync_replicas.of(limit)
    }

    /// The record of the change, if anything changes.
    pub(crate) fn build(mut self, topic: &Topic, number: PartitionId) -> Option<PartitionChange> {
        let partition = self.partition;
        self.complete_reassignment();
        let mut elr = self.eligible_replicas();
        let elected = self.elect(&elr);
        let mut change = PartitionChange {
            topic_id: topic.id.into(),
            partition: number,
            ..PartitionChange::default()
        };
        if elected.leader != partition.leader || elected.unclean {
            change.leader = Some(elected.leader.0);
        }
        if elected.unclean {
            self.isr = vec![elected.leader];
            self.recovering = true;
            change.is_unclean = true;
            self.has_unaccepted_loss = self.has_loss_after_unclean_election();
            // They lack the records that the new leader acknowledges.
            elr.clear();
        } else if elr.contains(&elected.leader) {
            // An eligible replica is elected only when no replica is in sync, and becomes the only
            // member.
            self.isr = vec![elected.leader];
        }
        elr.retain(|member| !self.isr.contains(member));
        if self.isr.len() >= self.min_isr() {
            // An elected replica can be enough by itself. It then acknowledges records that the others lack.
            elr.clear();
        }
        self.change_replicas(&mut change);
        self.offline.retain(|member| self.replicas.contains(member));
        if self.offline != partition.offline_replicas() {
            change.offline = Some(ids(&self.offline));
        }
        if !self.keeps_last_member() && self.isr != *partition.isr {
            change.isr = Some(ids(&self.isr));
        }
        if self.recovering != partition.recovering {
            change.recovering = Some(self.recovering);
        }
        if self.has_unaccepted_loss != partition.has_unaccepted_loss() {
            change.has_unaccepted_loss = Some(self.has_unaccepted_loss);
        }
        if elr != partition.elr() {
            change.elr = Some(ids(&elr));
        }
        let old_last_known = last_known_elr(partition);
        let last_known = self.last_known_leader(elected.leader);
        if last_known != old_last_known {
            change.last_known_elr = Some(ids(&last_known));
        }
        self.assert_leadership(&change);

        let unchanged = PartitionChange {
            topic_id: change.topic_id,
            partition: number,
            ..PartitionChange::default()
        };
        (change != unchanged).then_some(change)
    }

    fn has_loss_after_unclean_election(&self) -> bool {
        if self.is_by_operator {
            return false;
        }

        // Without a claim, the loss was marked or chosen when the last one ended, and the best of all logs adds none.
        let passes_over_claim = data_loss::claims(self.partition).next().is_some();
        let can_pass_over_logs = self.rules.unclean_election && self.replicas.len() > 1;
        let adds_loss = passes_over_claim || can_pass_over_logs;
        self.has_unaccepted_loss || (adds_loss && self.rules.records_loss)
    }

    /// Asserts what this builder decides, whatever the stored state or the request was. An assertion about those would
    /// stop each next controller, too.
    fn assert_leadership(&self, change: &PartitionChange) {
        let old = self.partition;
        let leader = change.leader.map_or(old.leader, BrokerId);
        if leader == BrokerId::NONE {
            return;
        }

        let is_in_sync = match &change.isr {
            Some(isr) => isr.ids.contains(&leader.0),
            None => old.isr.contains(&leader),
        };
        assert!(is_in_sync, "the leader is not in sync after {change:?} of {old:?}");

        let is_replica = leader == old.leader || self.replicas.contains(&leader);
        assert!(is_replica, "the elected leader is no replica after {change:?} of {old:?}");

        let keeps_replicas = old.replicas.iter().all(|replica| self.replicas.contains(replica));
        let raises_epoch = change.leader.is_some();
        assert!(keeps_replicas || raises_epoch, "{change:?} does not fence a replica of {old:?}");
    }

    /// Whether the in-sync set keeps the member whose removal would leave it empty.
    fn keeps_last_member(&self) -> bool {
        let is_complete = |member: &BrokerId| {
            self.replicas.contains(member) && !self.lost_unclean.contains(member)
        };
        self.isr.is_empty()
            && !self.rules.elr
            && (self.partition.isr.iter().any(is_complete)
                || !unclean_recovery::compares_logs(self.replicas.len()))
    }

    /// Completes the current reassignment if the replicas that it awaits are in sync.
    fn complete_reassignment(&mut self) {
        if self.adding.is_empty() && self.removing.is_empty() {
            return;
        }
        let stays = |broker: &&BrokerId| !self.removing.contains(*broker);
        let replicas: Vec<_> = self.replicas.iter().filter(stays).copied().collect();
        let isr: Vec<_> = self.isr.iter().filter(stays).copied().collect();
        // A reassignment that removes nothing need not wait for an old replica that is down.
        let awaited = if self.removing.is_empty() { &self.adding } else { &replicas };
        if !isr.is_empty() && awaited.iter().all(|replica| isr.contains(replica)) {
            (self.replicas, self.isr) = (replicas, isr);
            self.adding.clear();
            self.removing.clear();
        }
    }

    fn change_replicas(&self, change: &mut PartitionChange) {
        let partition = self.partition;
        if self.replicas != *partition.replicas {
            change.replicas = Some(ids(&self.replicas));
            if partition.extra().is_some_and(|extra| !extra.directories.is_empty()) {
                change.directories = Some(DirectoryIds::default());
            }
        }
        if self.adding != partition.adding_replicas() {
            change.adding_replicas = Some(ids(&self.adding));
        }
        if self.removing != partition.removing_replicas() {
            change.removing_replicas = Some(ids(&self.removing));
        }
        let removes_replica =
            partition.replicas.iter().any(|replica| !self.replicas.contains(replica));
        if removes_replica && change.leader.is_none() {
            change.leader = Some(partition.leader.0);
        }
    }

    /// The replicas that can lead when no replica is in sync. While the in-sync set is smaller than
    /// `min.insync.replicas`, the high watermark does not advance, so the replicas that leave the set
    /// have every record below it.
    fn eligible_replicas(&self) -> Vec<BrokerId> {
        if !self.rules.elr || self.isr.len() >= self.min_isr() {
            return Vec::new();
        }
        let mut eligible = self.partition.elr().to_vec();
        for member in self.partition.isr.iter() {
            if !eligible.contains(member) {
                eligible.push(*member);
            }
        }
        eligible.retain(|member| {
            self.replicas.contains(member)
                && !self.isr.contains(member)
                && !self.lost_unclean.contains(member)
        });
        eligible
    }

    /// The last leader, while no replica is in sync and there is no leader.
    fn last_known_leader(&self, elected: BrokerId) -> Vec<BrokerId> {
        let partition = self.partition;
        if !self.rules.elr || elected != BrokerId::NONE || !self.isr.is_empty() {
            Vec::new()
        } else if partition.has_leader() {
            vec![partition.leader]
        } else {
            last_known_elr(partition).to_vec()
        }
    }

    fn is_available(&self, replica: BrokerId) -> bool {
        (self.is_acceptable)(replica) && !self.offline.contains(&replica)
    }

    fn elect(&self, elr: &[BrokerId]) -> ElectionResult {
        let can_lead =
            |replica: &BrokerId| has_claim(&self.isr, elr, *replica) && self.is_available(*replica);
        let partition = self.partition;
        let clean = |leader| ElectionResult { leader, unclean: false };
        let preferred = self.replicas.first().copied().unwrap_or(BrokerId::NONE);
        if self.election == Election::Preferred && can_lead(&preferred) {
            return clean(preferred);
        }
        if can_lead(&partition.leader) {
            return clean(partition.leader);
        }
        if let Some(first) = self.replicas.iter().find(|replica| can_lead(replica)) {
            return clean(*first);
        }
        // No replica is known to have every record, and there is no other one to compare.
        if self.rules.elr
            && !unclean_recovery::compares_logs(self.replicas.len())
            && self.isr.is_empty()
            && elr.is_empty()
            && let [last] = last_known_elr(partition)
            && self.replicas.contains(last)
            && self.is_available(*last)
        {
            return ElectionResult { leader: *last, unclean: true };
        }
        if self.election == Election::Unclean {
            let active = self.replicas.iter().find(|replica| self.is_available(**replica));
            if let Some(active) = active {
                return ElectionResult { leader: *active, unclean: true };
            }
        }
        clean(BrokerId::NONE)
    }
}

/// Whether a replica has every acknowledged record, according to these sets.
pub(crate) fn has_claim(isr: &[BrokerId], elr: &[BrokerId], replica: BrokerId) -> bool {
    if isr.is_empty() { elr } else { isr }.contains(&replica)
}

fn last_known_elr(partition: &Partition) -> &[BrokerId] {
    partition.extra().map_or(&[], |extra| &extra.last_known_elr)
}

struct ElectionResult {
    leader: BrokerId,
    unclean: bool,
}

pub(crate) fn ids(brokers: &[BrokerId]) -> BrokerIds {
    BrokerIds { ids: brokers.iter().map(|broker| broker.0).collect() }
}

#[cfg(test)]
mod tests;
