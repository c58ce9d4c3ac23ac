//! Durability that a response requires before it is sent.

use std::time::Duration;

use crate::mutations;
use crate::request::Request;

/// Durability required for the creation and deletion of topics (`metadata.acks`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetadataAcks {
    /// A quorum has the change on disk.
    Quorum,
    /// The active controller has the change on disk. If it fails before the change is replicated, the
    /// change is lost.
    Leader,
}

/// Durability of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Durability {
    /// The journal of the leader has synced it.
    LeaderSynced,
    /// The quorum has committed it, and the leader has applied it.
    Committed,
}

/// The condition for sending a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Release {
    /// No condition: the response does not depend on uncommitted records.
    Now,
    /// A batch has this durability. The batch may not have been proposed yet.
    After {
        /// The sequence of the batch in the term of the controller.
        sequence: u64,
        /// The required durability.
        durability: Durability,
    },
}

/// The durability that the response to a request requires. Only topic changes can be acknowledged on the
/// leader's own sync: if one is lost, the topic has never held a record. A lost configuration change
/// (retention, `min.insync.replicas`) could silently cause data loss later.
pub(crate) fn required(acks: MetadataAcks, request: &Request) -> Durability {
    let is_topic_change = match request {
        Request::CreateTopics(_) | Request::CreatePartitions(_) | Request::DeleteTopics(_) => true,
        Request::Bootstrap(_)
        | Request::AlterConfigs(_)
        | Request::IncrementalAlterConfigs(_)
        | Request::RegisterBroker(_)
        | Request::BrokerHeartbeat(_)
        | Request::UnregisterBroker(_)
        | Request::AllocateProducerIds(_)
        | Request::AlterPartition(_)
        | Request::TransferLeadership(_)
        | Request::ReportIncompleteLeader(_)
        | Request::AlterOfflineReplicas(_)
        | Request::ElectLeaders(_)
        | Request::AlterPartitionReassignments(_)
        | Request::UpdateFeatures(_)
        | Request::AlterScramCredentials(_)
        | Request::CreateAcls(_)
        | Request::DeleteAcls(_)
        | Request::AlterRole(_)
        | Request::AlterMirror(_)
        | Request::AlterTier(_)
        | Request::AlterTable(_)
        | Request::AlterConsoleSession(_)
        | Request::AlterClientQuotas(_) => false,
    };
    match acks {
        _ if is_topic_change && mutations::acknowledge_before_quorum() => Durability::LeaderSynced,
        MetadataAcks::Leader if is_topic_change => Durability::LeaderSynced,
        _ => Durability::Committed,
    }
}

/// State of the leader when it has synced a batch. It determines whether responses can be sent before
/// the commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderGate {
    /// Whether this node has a valid leader lease.
    pub has_lease: bool,
    /// Whether it still leads in the term in which the batch was proposed.
    pub same_term: bool,
    /// Whether a transfer of leadership to another node is in progress.
    pub transfer_pending: bool,
    /// The age of the oldest entry that is not replicated to a quorum.
    pub backlog_age: Duration,
}

impl LeaderGate {
    /// The results of [`Self::closed_by`], in the order of its checks.
    pub const CONDITIONS: [&'static str; 4] = ["term", "lease", "transfer", "backlog"];

    /// Whether the response can be sent; if not, it waits for the commit. `backlog_age_max` is the
    /// smaller of `metadata.leader.ack.max.lag.ms` and the lease.
    #[must_use]
    pub fn is_open(self, backlog_age_max: Duration) -> bool {
        self.closed_by(backlog_age_max).is_none()
    }

    /// The condition that closes the gate, as a label for metrics; `None` if the gate is open.
    #[must_use]
    pub fn closed_by(self, backlog_age_max: Duration) -> Option<&'static str> {
        let is_late = self.backlog_age > backlog_age_max;
        let closes = [!self.same_term, !self.has_lease, self.transfer_pending, is_late];
        Self::CONDITIONS.into_iter().zip(closes).find_map(|(label, closes)| closes.then_some(label))
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::handlers::{AlterConfigs, CreatePartitions, CreateTopics, DeleteTopics};

    #[test]
    pub(crate) fn only_topic_changes_with_metadata_acks_leader_are_acknowledged_on_leader_sync() {
        let topic_changes = [
            Request::CreateTopics(CreateTopics::default()),
            Request::CreatePartitions(CreatePartitions::default()),
            Request::DeleteTopics(DeleteTopics::default()),
        ];
        for request in &topic_changes {
            assert_eq!(required(MetadataAcks::Leader, request), Durability::LeaderSynced);
            assert_eq!(required(MetadataAcks::Quorum, request), Durability::Committed);
        }
        let alter_configs = Request::AlterConfigs(AlterConfigs::default());
        assert_eq!(required(MetadataAcks::Leader, &alter_configs), Durability::Committed);
    }

    #[test]
    fn each_condition_closes_the_gate() {
        let max = Duration::from_millis(500);
        let open = LeaderGate {
            has_lease: true,
            same_term: true,
            transfer_pending: false,
            backlog_age: max,
        };
        assert!(open.is_open(max));
        for (closed, by) in [
            (LeaderGate { has_lease: false, ..open }, "lease"),
            (LeaderGate { same_term: false, ..open }, "term"),
            (LeaderGate { transfer_pending: true, ..open }, "transfer"),
            (LeaderGate { backlog_age: max * 2, ..open }, "backlog"),
        ] {
            assert!(!closed.is_open(max));
            assert_eq!(closed.closed_by(max), Some(by));
        }
    }
}
