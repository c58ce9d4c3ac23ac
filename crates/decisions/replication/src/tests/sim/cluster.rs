//! Simulated cluster: performs random steps, one at a time.

mod faults;
mod network;
mod proposals;

use std::collections::BTreeMap;
use std::time::Duration;

use chronik_types::{BrokerId, Monotonic, Offset, TopicId, TopicPartition, Uuid};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use self::faults::{FAULTS, Fault, LOST_DISK_FAULTS};
use self::network::Connection;
use self::proposals::{ProposalReply, ProposalRequest};
use super::broker::{Broker, ConnectionId, Output, Role};
use super::controller::Controller;
use super::invariants::{Invariants, Violation};
use crate::mutations;

pub const TP: TopicPartition = TopicPartition { topic_id: TopicId(Uuid([7; 16])), partition: 3 };
pub const REPLICA_LAG_TIME_MAX: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug)]
enum Action {
    Deliver,
    Send,
    Sync,
    Produce,
    ApplyMetadata,
    HandleProposal,
    Tick,
    Connect,
    DetectDisconnect,
    Housekeeping,
    Fault,
}

const ACTIONS: [(Action, u32); 11] = [
    (Action::Deliver, 100),
    (Action::Send, 40),
    (Action::Sync, 40),
    (Action::Produce, 20),
    (Action::ApplyMetadata, 20),
    (Action::HandleProposal, 20),
    (Action::Tick, 10),
    (Action::Connect, 10),
    (Action::DetectDisconnect, 6),
    (Action::Housekeeping, 2),
    (Action::Fault, 2),
];

/// State of a simulated cluster.
#[derive(Debug)]
pub struct Cluster {
    rng: StdRng,
    /// A separate generator for late reports of appends, so that they do not affect the other decisions.
    append_rng: StdRng,
    /// The same for compactions. `None` in runs without them.
    compaction_rng: Option<StdRng>,
    now: Monotonic,
    min_isr: usize,
    /// Different in each run, so that rare actions are frequent in some runs.
    weights: Vec<(Action, u32)>,
    faults: Vec<(Fault, u32)>,
    /// Percentage of proposals whose outcome is unknown to the leader.
    unknown_outcomes: u32,
    /// Percentage of proposals that make another member the leader.
    elections: u32,
    /// Percentage of crashes with loss of the disk.
    wipes: u32,
    brokers: Vec<Broker>,
    controller: Controller,
    connections: BTreeMap<ConnectionId, Connection>,
    next_connection: ConnectionId,
    requests: Vec<ProposalRequest>,
    replies: Vec<ProposalReply>,
    invariants: Invariants,
    next_value: u64,
    /// The number of occurrences of each event, to check that the runs cover them.
    pub counts: BTreeMap<&'static str, u64>,
}

impl Cluster {
    pub fn new(seed: u64) -> Self {
        let mut rng = StdRng::seed_from_u64(seed);
        let append_rng = StdRng::seed_from_u64(!seed);
        let compacts = seed.is_multiple_of(2);
        let compaction_rng = compacts.then(|| StdRng::seed_from_u64(seed.rotate_left(32)));
        let size = rng.random_range(3..=5);
        let ids: Vec<_> = (1..=size).map(BrokerId).collect();
        let min_isr = rng.random_range(1..=2);
        let mut vary = |weight: u32, factors: &[u32]| {
            let factor = factors[rng.random_range(0..factors.len())];
            weight * factor
        };
        let mut weights = ACTIONS.map(|(action, weight)| (action, vary(weight, &[1, 1, 2, 4])));
        let mut faults = FAULTS.map(|(fault, weight)| (fault, vary(weight, &[0, 1, 4])));
        faults[0].1 += 1;
        let unknown_outcomes = [0, 5, 30][rng.random_range(0..3)];
        let elections = [0, 0, 10][rng.random_range(0..3)];
        let mut wipes = [0, 5, 40][rng.random_range(0..3)];
        if rng.random_range(0..5) == 0 {
            // Brokers lose their disks and restart before the other brokers detect the crash.
            wipes = 60;
            faults = LOST_DISK_FAULTS;
            for (action, weight) in &mut weights {
                match action {
                    Action::Deliver => *weight = 30,
                    Action::Sync | Action::Connect => *weight = 60,
                    Action::DetectDisconnect => *weight = 1,
                    Action::Fault => *weight = 12,
                    _ => {}
                }
            }
        }
        Self {
            now: Monotonic(Duration::from_secs(1000)),
            min_isr,
            weights: weights.to_vec(),
            faults: faults.to_vec(),
            unknown_outcomes,
            elections,
            wipes,
            brokers: ids.iter().map(|id| Broker::new(*id)).collect(),
            controller: Controller::new(&ids),
            connections: BTreeMap::new(),
            next_connection: 1,
            requests: vec![],
            replies: vec![],
            invariants: Invariants::default(),
            next_value: 1,
            counts: BTreeMap::new(),
            rng,
            append_rng,
            compaction_rng,
        }
    }

    fn count(&mut self, event: &'static str) {
        *self.counts.entry(event).or_default() += 1;
    }

    fn chance(&mut self, percent: u32) -> bool {
        self.rng.random_range(0..100) < percent
    }

    fn random_broker(&mut self) -> usize {
        self.rng.random_range(0..self.brokers.len())
    }

    /// Performs one random action and checks the invariants.
    pub fn step(&mut self) -> Result<(), Violation> {
        let at = self.random_broker();
        if self.append_rng.random_range(0..4) == 0 {
            self.report_append(at)?;
        }
        self.compact(at)?;
        match self.pick(&self.weights.clone()) {
            Action::Deliver => self.deliver_random()?,
            Action::Send => self.send_random()?,
            Action::Sync => {
                let unsynced = self.brokers[at].log.unsynced();
                let count = self.rng.random_range(0..=unsynced);
                self.sync(at, count)?;
            }
            Action::Produce => self.produce(at)?,
            Action::ApplyMetadata => self.apply_metadata(at, false)?,
            Action::HandleProposal => self.handle_random_proposal()?,
            Action::Tick => self.tick(Duration::from_millis(3000))?,
            Action::Connect => self.connect(at)?,
            Action::DetectDisconnect => self.detect_random_disconnect()?,
            Action::Housekeeping => self.housekeeping()?,
            Action::Fault => {
                let fault = self.pick(&self.faults.clone());
                self.inject(fault, at);
            }
        }
        self.invariants.check_acknowledgements(&self.brokers)?;
        self.invariants.check_in_sync_replicas(&self.controller, &self.brokers)
    }

    fn pick<T: Copy>(&mut self, weights: &[(T, u32)]) -> T {
        let total: u32 = weights.iter().map(|(_, weight)| weight).sum();
        let mut point = self.rng.random_range(0..total);
        for (choice, weight) in weights {
            if point < *weight {
                return *choice;
            }
            point -= weight;
        }
        weights[0].0
    }

    /// Stops all faults and runs every broker until the replicas have converged.
    pub fn settle(&mut self) -> Result<(), Violation> {
        (self.unknown_outcomes, self.elections) = (0, 0);
        for at in 0..self.brokers.len() {
            self.brokers[at].paused = false;
            if !self.brokers[at].up {
                self.restart(at);
            }
            self.controller.unfence(self.brokers[at].id);
        }
        let mut outcome = Ok(());
        for round in 0..400 {
            // The first rounds produce no records, because new records could hide a stuck replica.
            self.settle_round(round > 150 && round % 50 == 10)?;
            if round % 50 == 49 {
                outcome = self.invariants.check_converged(&self.controller, &self.brokers);
                if outcome.is_ok() && round > 200 {
                    return Ok(());
                }
                if round == 149 && outcome.is_err() {
                    break;
                }
            }
        }
        outcome.map_err(|error| format!("not converged after the last fault: {error}"))
    }

    fn settle_round(&mut self, produces: bool) -> Result<(), Violation> {
        for at in 0..self.brokers.len() {
            self.apply_metadata(at, true)?;
            self.connect(at)?;
            self.report_append(at)?;
            let unsynced = self.brokers[at].log.unsynced();
            self.sync(at, unsynced)?;
            if produces {
                self.produce(at)?;
            }
        }
        for connection in self.connections.keys().copied().collect::<Vec<_>>() {
            self.detect_disconnect(connection)?;
            let mut messages = 0;
            while self.deliver(connection)? {
                messages += 1;
                if messages > 1000 {
                    return Err("two brokers exchange messages endlessly".to_owned());
                }
            }
            self.send(connection)?;
        }
        while self.handle_request(0) || self.deliver_reply(0)? {}
        self.tick(Duration::from_millis(300))?;
        self.invariants.check_in_sync_replicas(&self.controller, &self.brokers)
    }

    /// Performs the outputs of a broker.
    fn perform(&mut self, at: usize, outputs: Vec<Output>) -> Result<(), Violation> {
        for output in outputs {
            match output {
                Output::Propose(proposal) => self.send_proposal(at, proposal),
                Output::ToLeader(connection, message) => {
                    self.invariants.on_to_leader(&message);
                    self.send_to_leader(connection, &message);
                }
                Output::ToFollower(connection, message, stream, payload) => {
                    self.send_to_follower(connection, &message, stream, payload);
                }
                Output::Close(connection) => {
                    if let Some(connection) = self.connections.get_mut(&connection) {
                        connection.broken = true;
                    }
                }
                Output::HighWatermarkAdvanced => {
                    self.invariants.check_high_watermark(&self.brokers[at])?;
                }
                Output::Acknowledged { offset, value } => {
                    self.count("acknowledged");
                    self.invariants.check_acknowledged_record(offset, value)?;
                }
                Output::Truncated { below_high_watermark } => {
                    self.count("truncations");
                    self.invariants.on_truncated(&self.brokers[at]);
                    if below_high_watermark {
                        return Err("log truncated below the high watermark".to_owned());
                    }
                }
                Output::Reset => {
                    self.count("resets");
                    self.invariants.on_truncated(&self.brokers[at]);
                }
                Output::Elected => {
                    self.count("elections");
                    self.invariants.check_elected(&self.controller, &self.brokers[at])?;
                }
                Output::InvalidData => return Err("received invalid data".to_owned()),
                Output::Count(event) => self.count(event),
            }
        }
        Ok(())
    }

    fn produce(&mut self, at: usize) -> Result<(), Violation> {
        if !self.brokers[at].is_running() {
            return Ok(());
        }
        let acks_all = self.chance(80);
        let report_later = self.append_rng.random_range(0..4) == 0;
        let (now, value) = (self.now, self.next_value);
        let mut out = vec![];
        if self.brokers[at].produce(now, value, acks_all, report_later, &mut out) {
            self.next_value += 1;
        }
        self.perform(at, out)
    }

    /// Sometimes compacts the log of a broker.
    fn compact(&mut self, at: usize) -> Result<(), Violation> {
        let mut out = vec![];
        if let Some(rng) = &mut self.compaction_rng
            && rng.random_range(0..12) == 0
            && self.brokers[at].is_running()
        {
            let end = rng.random_range(0..=self.brokers[at].log.end());
            self.brokers[at].compact(end, rng, &mut out);
        }
        self.perform(at, out)
    }

    fn report_append(&mut self, at: usize) -> Result<(), Violation> {
        let mut out = vec![];
        if self.brokers[at].is_running() {
            self.brokers[at].report_append(self.now, &mut out);
        }
        self.perform(at, out)
    }

    fn sync(&mut self, at: usize, count: usize) -> Result<(), Violation> {
        let mut out = vec![];
        if self.brokers[at].is_running() {
            self.brokers[at].sync(self.now, count, &mut out);
            if self.chance(30) {
                self.brokers[at].stored_high_watermark = self.brokers[at].high_watermark;
            }
        }
        self.perform(at, out)
    }

    /// Applies the next committed state at a broker, or the latest one.
    fn apply_metadata(&mut self, at: usize, latest: bool) -> Result<(), Violation> {
        let last = self.controller.latest();
        let broker = &mut self.brokers[at];
        let is_current = broker.committed >= last && broker.leader_epoch().is_some();
        if !broker.is_running() || is_current {
            return Ok(());
        }
        broker.committed = if latest || self.rng.random_range(0..3) == 0 {
            last
        } else {
            (broker.committed + 1).min(last)
        };
        let is_stale = broker.committed < broker.registered_at;
        if is_stale && !mutations::is_enabled("apply_stale_image") {
            return Ok(());
        }
        let state = self.controller.history[broker.committed].clone();
        let mut out = vec![];
        broker.on_committed(self.now, &state, self.min_isr, &mut out);
        self.perform(at, out)
    }

    /// Advances the time by `max` at most.
    fn tick(&mut self, max: Duration) -> Result<(), Violation> {
        self.now = self.now.after(max.mul_f64(self.rng.random_range(0.0..1.0)));
        for at in 0..self.brokers.len() {
            let now = self.now;
            let broker = &mut self.brokers[at];
            if !broker.is_running() {
                continue;
            }
            let mut out = vec![];
            if let Role::Leader { leader, .. } = &mut broker.role
                && leader.next_deadline().is_some_and(|deadline| deadline <= now)
            {
                let effects = leader.on_deadline(now);
                broker.perform(effects, &mut out);
            }
            self.perform(at, out)?;
        }
        Ok(())
    }

    /// A leader deletes old records, or evicts records from memory.
    fn housekeeping(&mut self) -> Result<(), Violation> {
        let at = self.random_broker();
        // Often 1, which removes all records that can be removed.
        let fraction = self.rng.random_range(0.0f64..1.4).min(1.0);
        let deletes = self.chance(20);
        let now = self.now;
        let broker = &mut self.brokers[at];
        let mut out = vec![];
        if broker.is_running()
            && let Role::Leader { leader, tail_start, .. } = &mut broker.role
        {
            let start = broker.log.start();
            let up_to = |end: i64| start + ((end - start) as f64 * fraction) as i64;
            if deletes {
                let to = up_to(leader.high_watermark().0);
                broker.log.set_start(to);
                let effects = leader.set_log_start(now, Offset(to));
                broker.perform(effects, &mut out);
            } else {
                *tail_start = (*tail_start).max(up_to(broker.log.end()));
            }
        }
        self.perform(at, out)
    }
}

fn index(id: BrokerId) -> usize {
    (id.0 - 1) as usize
}
