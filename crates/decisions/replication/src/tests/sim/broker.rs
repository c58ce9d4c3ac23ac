//! Simulated broker: a synchronous driver of the state machines.

mod follower;
mod leader;

use std::collections::BTreeMap;

use chronik_types::{BrokerId, LeaderEpoch, Monotonic, Offset};
use rand::rngs::StdRng;

use self::follower::send_ack;
use super::cluster::TP;
use super::compaction::compact;
use super::controller::CommittedState;
use super::log::SimLog;
use crate::*;

pub type ConnectionId = usize;

/// The session of one follower at its leader.
#[derive(Debug)]
pub struct Session {
    pub connection: ConnectionId,
    pub broker_epoch: i64,
    pub outbox: Outbox,
}

#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "there are few brokers")]
pub enum Role {
    None,
    Leader {
        leader: Leader,
        sessions: BTreeMap<BrokerId, Session>,
        /// Produce requests with `acks=all` that wait: (log end offset, value).
        waiting: Vec<(i64, u64)>,
        /// The records from this offset on are in memory.
        tail_start: i64,
    },
    Follower {
        leader: BrokerId,
        follower: Follower,
        connection: Option<ConnectionId>,
    },
}

#[derive(Debug)]
pub struct Broker {
    pub id: BrokerId,
    pub up: bool,
    pub paused: bool,
    pub wiped: bool,
    pub epoch: i64,
    /// Index of the last committed state that the broker received. It skips states from before its
    /// registration.
    pub committed: usize,
    /// Index of the committed state at its registration.
    pub registered_at: usize,
    pub log: SimLog,
    pub high_watermark: i64,
    /// The high watermark that is known after a restart.
    pub stored_high_watermark: i64,
    pub role: Role,
    /// The log end offset after an append that was not reported to the `Leader` yet.
    unreported_end: Option<i64>,
    pub subscription_ids: SubscriptionIds,
}

/// An action that the cluster performs for a broker.
#[derive(Debug)]
pub enum Output {
    Propose(IsrProposal),
    ToLeader(ConnectionId, ToLeader),
    ToFollower(ConnectionId, ToFollower, StreamKind, Vec<u8>),
    Close(ConnectionId),
    HighWatermarkAdvanced,
    /// A client received the response to a produce request with `acks=all`.
    Acknowledged {
        offset: i64,
        value: u64,
    },
    Truncated {
        below_high_watermark: bool,
    },
    Reset,
    Elected,
    InvalidData,
    Count(&'static str),
}

impl Broker {
    pub fn new(id: BrokerId) -> Self {
        Self {
            id,
            up: true,
            paused: false,
            wiped: false,
            epoch: 0,
            committed: 0,
            registered_at: 0,
            log: SimLog::default(),
            high_watermark: 0,
            stored_high_watermark: 0,
            role: Role::None,
            unreported_end: None,
            subscription_ids: SubscriptionIds::starting_at(1 << 20),
        }
    }

    pub fn is_running(&self) -> bool {
        self.up && !self.paused
    }

    pub fn leader_epoch(&self) -> Option<i32> {
        match &self.role {
            Role::None => None,
            Role::Leader { leader, .. } => Some(leader.leader_epoch().0),
            Role::Follower { follower, .. } => Some(follower.leader_epoch().0),
        }
    }

    /// Applies a committed state of the partition.
    pub fn on_committed(
        &mut self,
        now: Monotonic,
        state: &CommittedState,
        min_isr: usize,
        out: &mut Vec<Output>,
    ) {
        if self.leader_epoch() == Some(state.leader_epoch) {
            if let Role::Leader { leader, .. } = &mut self.role {
                let effects = leader.on_committed(now, state.partition_view());
                self.perform(effects, out);
            }
            return;
        }
        self.leave_role(out);
        match state.leader {
            None => {}
            Some(id) if id == self.id => self.become_leader(now, state, min_isr, out),
            Some(leader) => {
                let log = self.log.position();
                let epoch = LeaderEpoch(state.leader_epoch);
                let follower = Follower::new(TP, epoch, log, Offset(self.high_watermark));
                self.role = Role::Follower { leader, follower, connection: None };
            }
        }
    }

    fn leave_role(&mut self, out: &mut Vec<Output>) {
        self.unreported_end = None;
        match std::mem::replace(&mut self.role, Role::None) {
            Role::None => {}
            Role::Leader { sessions, .. } => {
                out.extend(sessions.values().map(|session| Output::Close(session.connection)));
            }
            Role::Follower { connection, .. } => out.extend(connection.map(Output::Close)),
        }
    }

    /// Compacts the log up to `end` at most.
    pub fn compact(&mut self, end: i64, rng: &mut StdRng, out: &mut Vec<Output>) {
        let end = end.min(self.high_watermark);
        if self.log.unsynced() > 0 || end <= self.log.start() {
            return;
        }
        let records = self.log.records_below(end);
        let mut compacted = compact(&records, true, rng);
        if compacted.purged_end > 0
            && let Role::Leader { leader, .. } = &mut self.role
            && !leader.on_purge(Offset(compacted.purged_end))
        {
            out.push(Output::Count("refused purges"));
            compacted = compact(&records, false, rng);
        }
        if compacted.purged_end > 0 {
            out.push(Output::Count("purges"));
        }
        self.log.compact(end, &compacted);
    }

    /// Syncs the first `count` unsynced operations of the log.
    pub fn sync(&mut self, now: Monotonic, count: usize, out: &mut Vec<Output>) {
        let before = self.log.position().durable;
        self.log.sync(count);
        let position = self.log.position();
        if position.durable == before {
            return;
        }
        match &mut self.role {
            Role::None => {}
            Role::Leader { leader, .. } => {
                let effects = leader.on_durable(now, position.durable);
                self.perform(effects, out);
            }
            // The driver reports durable records only while there is a stream.
            Role::Follower { connection: None, .. } => {}
            Role::Follower { follower, connection, .. } => {
                let ack = follower.on_durable(position);
                send_ack(*connection, ack, out);
            }
        }
    }
}
