//! Simulated controller of one partition: commits in-sync sets, fences brokers and elects leaders with
//! the rules of `chronik-controller`.

use std::collections::BTreeMap;

use chronik_types::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch};

use crate::{IsrProposal, IsrView, PartitionView};

/// A committed state of the partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedState {
    pub replicas: Vec<BrokerId>,
    pub isr: Vec<BrokerId>,
    pub leader: Option<BrokerId>,
    pub leader_epoch: i32,
    pub partition_epoch: i32,
}

impl CommittedState {
    pub fn partition_view(&self) -> PartitionView<'_> {
        PartitionView {
            replicas: &self.replicas,
            min_isr_limit: self.replicas.len(),
            isr: self.isr_view(),
        }
    }

    pub fn isr_view(&self) -> IsrView<'_> {
        IsrView {
            isr: &self.isr,
            leader_epoch: LeaderEpoch(self.leader_epoch),
            partition_epoch: self.partition_epoch,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Registration {
    pub epoch: i64,
    pub active: bool,
}

#[derive(Clone, Debug)]
pub struct Controller {
    pub brokers: BTreeMap<BrokerId, Registration>,
    /// All committed states, oldest first.
    pub history: Vec<CommittedState>,
    next_broker_epoch: i64,
}

impl Controller {
    pub fn new(replicas: &[BrokerId]) -> Self {
        let brokers = replicas.iter().map(|id| (*id, Registration { epoch: 0, active: true }));
        let first = CommittedState {
            replicas: replicas.to_vec(),
            isr: replicas.to_vec(),
            leader: Some(replicas[0]),
            leader_epoch: 0,
            partition_epoch: 0,
        };
        Self { brokers: brokers.collect(), history: vec![first], next_broker_epoch: 1 }
    }

    /// The latest committed state.
    pub fn state(&self) -> &CommittedState {
        &self.history[self.latest()]
    }

    /// The index of the latest committed state.
    pub fn latest(&self) -> usize {
        self.history.len() - 1
    }

    pub fn is_active(&self, broker: BrokerId) -> bool {
        self.brokers[&broker].active
    }

    /// Handles AlterPartition. With `elects` another member of the new set becomes leader, as when the
    /// change completes a reassignment.
    pub fn alter_partition(
        &mut self,
        from: BrokerId,
        broker_epoch: i64,
        proposal: &IsrProposal,
        elects: bool,
    ) -> Result<CommittedState, ErrorCode> {
        let state = self.state().clone();
        if self.brokers[&from].epoch != broker_epoch {
            return Err(ErrorCode::StaleBrokerEpoch);
        }
        let LeaderEpoch(leader_epoch) = proposal.leader_epoch;
        if leader_epoch > state.leader_epoch || proposal.partition_epoch > state.partition_epoch {
            return Err(ErrorCode::NotController);
        }
        if leader_epoch < state.leader_epoch {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        if state.leader != Some(from) {
            return Err(ErrorCode::InvalidRequest);
        }
        if proposal.partition_epoch < state.partition_epoch {
            return Err(ErrorCode::InvalidUpdateVersion);
        }
        let isr: Vec<_> = proposal.new_isr.iter().map(|(id, _)| *id).collect();
        if !isr.contains(&from) || !isr.iter().all(|id| state.replicas.contains(id)) {
            return Err(ErrorCode::InvalidRequest);
        }
        let is_eligible = |(id, epoch): &(BrokerId, BrokerEpoch)| {
            let registered = self.brokers[id];
            registered.active && (*epoch == BrokerEpoch::NONE || registered.epoch == epoch.0)
        };
        if !proposal.new_isr.iter().all(is_eligible) {
            return Err(ErrorCode::IneligibleReplica);
        }
        let other = isr.iter().copied().find(|id| *id != from);
        if let Some(other) = other.filter(|_| elects) {
            let leader_epoch = state.leader_epoch + 1;
            self.commit(CommittedState { isr, leader: Some(other), leader_epoch, ..state });
            return Err(ErrorCode::NewLeaderElected);
        }
        self.commit(CommittedState { isr, ..state });
        Ok(self.state().clone())
    }

    /// Fences a broker whose session expired, and removes it from the in-sync set unless it is the last
    /// member.
    pub fn fence(&mut self, broker: BrokerId) {
        self.set_active(broker, false);
        self.remove_from_isr(broker);
    }

    /// Unfences a broker after a heartbeat.
    pub fn unfence(&mut self, broker: BrokerId) {
        self.set_active(broker, true);
        self.elect(false);
    }

    /// Registers a restarted broker and returns its new epoch. A `lossy` broker can miss records that it
    /// acknowledged.
    pub fn register(&mut self, broker: BrokerId, lossy: bool) -> i64 {
        let epoch = self.next_broker_epoch;
        self.next_broker_epoch += 1;
        if lossy {
            self.remove_from_isr(broker);
        }
        self.brokers.insert(broker, Registration { epoch, active: true });
        // A restarted leader must not append in the epoch in which it led before.
        let new_epoch = self.state().leader == Some(broker);
        self.elect(new_epoch);
        epoch
    }

    /// Makes another member of the in-sync set the leader.
    pub fn move_leadership(&mut self, to: BrokerId) {
        let state = self.state().clone();
        if state.isr.contains(&to) && self.is_active(to) && state.leader != Some(to) {
            let leader_epoch = state.leader_epoch + 1;
            self.commit(CommittedState { leader: Some(to), leader_epoch, ..state });
        }
    }

    fn set_active(&mut self, broker: BrokerId, active: bool) {
        if let Some(registration) = self.brokers.get_mut(&broker) {
            registration.active = active;
        }
    }

    /// Removes a broker from the in-sync set, unless it is the last member.
    fn remove_from_isr(&mut self, broker: BrokerId) {
        let mut state = self.state().clone();
        if state.isr.contains(&broker) && state.isr.len() > 1 {
            state.isr.retain(|id| *id != broker);
            self.choose_leader(&mut state, false);
            self.commit(state);
        } else {
            self.elect(false);
        }
    }

    fn elect(&mut self, new_epoch: bool) {
        let mut state = self.state().clone();
        if self.choose_leader(&mut state, new_epoch) {
            self.commit(state);
        }
    }

    /// Chooses a leader. With `new_epoch` the leader epoch increases even if the leader stays. Returns
    /// whether the state changed.
    fn choose_leader(&self, state: &mut CommittedState, new_epoch: bool) -> bool {
        let can_lead = |id: &BrokerId| state.isr.contains(id) && self.is_active(*id);
        let leader = match state.leader.filter(|leader| can_lead(leader)) {
            Some(leader) => Some(leader),
            None => state.replicas.iter().copied().find(|id| can_lead(id)),
        };
        if leader == state.leader && !new_epoch {
            return false;
        }
        state.leader = leader;
        state.leader_epoch += 1;
        true
    }

    fn commit(&mut self, mut state: CommittedState) {
        state.partition_epoch = self.state().partition_epoch + 1;
        self.history.push(state);
    }
}
