//! Invariants of replication, checked against the history of a run.

use std::collections::BTreeMap;

use chronik_types::{BrokerId, Offset};

use super::broker::{Broker, Role};
use super::compaction::{self, REMOVED};
use super::controller::Controller;
use crate::{SubscriptionId, ToLeader};

/// The description of a violated invariant.
pub type Violation = String;

/// The history of a run, as far as the checks need it.
#[derive(Debug, Default)]
pub struct Invariants {
    /// The value of each offset that was below a high watermark on any broker.
    visible: Vec<u64>,
    /// The leader of each leader epoch, with its broker epoch.
    leaders: BTreeMap<i32, (BrokerId, i64)>,
    /// The highest high watermark in each leader epoch.
    high_watermarks: BTreeMap<i32, i64>,
    /// The highest durable offset that a follower sent in each subscription.
    acknowledged: BTreeMap<SubscriptionId, Offset>,
    /// The end of the records of each broker that were compared with `visible`.
    compared: BTreeMap<BrokerId, i64>,
}

impl Invariants {
    /// The number of records that consumers could read.
    fn visible_end(&self) -> i64 {
        self.visible.len() as i64
    }

    /// The high watermark of a leader never decreases, and below `min.insync.replicas` it advances only over
    /// records that were visible before.
    /// All brokers have the same records below their high watermarks.
    pub fn check_high_watermark(&mut self, broker: &Broker) -> Result<(), Violation> {
        if let Role::Leader { leader, .. } = &broker.role {
            let epoch = leader.leader_epoch().0;
            let now = leader.high_watermark().0;
            let before = self.high_watermarks.insert(epoch, now).unwrap_or(0);
            if now < before {
                return Err(format!(
                    "high watermark of epoch {epoch} decreased from {before} to {now}"
                ));
            }
            if leader.is_under_min_isr() && now > broker.log.start().max(self.visible_end()) {
                return Err(format!("high watermark advanced to {now} below min.insync.replicas"));
            }
        }
        let Broker { id, log, high_watermark, .. } = broker;
        let from = self.compared.get(id).copied().unwrap_or(0).max(log.start());
        for offset in from..*high_watermark {
            let Some(record) = log.record(offset) else {
                return Err(format!(
                    "high watermark {high_watermark} of broker {id} exceeds its log"
                ));
            };
            match self.visible.get(offset as usize) {
                Some(value) if *value != record.value && record.value != REMOVED => {
                    return Err(format!(
                        "value at {offset} changed from {value} to {}",
                        record.value
                    ));
                }
                Some(_) => {}
                None if offset == self.visible_end() => self.visible.push(record.value),
                None => return Err(format!("offsets before {offset} were never visible")),
            }
        }
        self.compared.insert(*id, *high_watermark);
        Ok(())
    }

    /// Records which offsets a follower reports as durable.
    pub fn on_to_leader(&mut self, message: &ToLeader) {
        let mut record = |id, durable: Offset| {
            let acknowledged = self.acknowledged.entry(id).or_insert(durable);
            *acknowledged = durable.max(*acknowledged);
        };
        match message {
            ToLeader::Subscribe(requests) => {
                requests
                    .iter()
                    .for_each(|request| record(request.subscription, request.log.durable));
            }
            ToLeader::Acks(acks) => {
                acks.iter().for_each(|ack| record(ack.subscription, ack.durable));
            }
            _ => {}
        }
    }

    /// Leaders count only offsets that a follower acknowledged in its accepted subscription.
    pub fn check_acknowledgements(&self, brokers: &[Broker]) -> Result<(), Violation> {
        for broker in brokers {
            let Role::Leader { leader, .. } = &broker.role else { continue };
            for follower in leader.followers() {
                let acknowledged = follower.subscription.and_then(|id| self.acknowledged.get(&id));
                if follower.durable > acknowledged.copied() {
                    return Err(format!("{follower:?}, but it acknowledged {acknowledged:?}"));
                }
            }
        }
        Ok(())
    }

    /// The log of a broker was truncated or reset, or lost unsynced records in a crash.
    pub fn on_truncated(&mut self, broker: &Broker) {
        let compared = self.compared.entry(broker.id).or_default();
        *compared = (*compared).min(broker.log.end());
    }

    /// A record that was acknowledged to a client is visible.
    pub fn check_acknowledged_record(&self, offset: i64, value: u64) -> Result<(), Violation> {
        match self.visible.get(offset as usize) {
            Some(visible) if *visible == value => Ok(()),
            other => {
                Err(format!("acknowledged value {value} at {offset}, but visible is {other:?}"))
            }
        }
    }

    /// There is one leader in each epoch. It starts with its last high watermark and has all visible
    /// records.
    pub fn check_elected(
        &mut self,
        controller: &Controller,
        broker: &Broker,
    ) -> Result<(), Violation> {
        let Role::Leader { leader, .. } = &broker.role else { return Ok(()) };
        let epoch = leader.leader_epoch().0;
        let elected = (broker.id, broker.epoch);
        let first = *self.leaders.entry(epoch).or_insert(elected);
        if first != elected {
            return Err(format!("{first:?} and {elected:?} both lead in epoch {epoch}"));
        }
        let Broker { id, high_watermark: last, .. } = broker;
        if leader.high_watermark().0 < *last {
            let first = leader.high_watermark();
            return Err(format!("broker {id} had the high watermark {last} and starts at {first}"));
        }
        // A broker can apply its election late, when a newer leader already has more visible records.
        if epoch == controller.state().leader_epoch {
            self.check_visible_records(broker, broker.log.start())?;
        }
        Ok(())
    }

    fn check_visible_records(&self, broker: &Broker, from: i64) -> Result<(), Violation> {
        let Broker { id, log, .. } = broker;
        for offset in from.max(log.start())..self.visible_end() {
            let value = log.record(offset).map(|record| record.value);
            let visible = self.visible.get(offset as usize).copied();
            if value != visible && value != Some(REMOVED) {
                return Err(format!(
                    "broker {id} has {value:?} at {offset}, visible is {visible:?}"
                ));
            }
        }
        if log.end() < self.visible_end() {
            return Err(format!("the log of broker {id} ends before the last visible record"));
        }
        let start = log.start().min(self.visible_end());
        let values: Vec<u64> =
            log.records_below(self.visible_end()).into_iter().map(|(_, value)| value).collect();
        compaction::check(&self.visible[start as usize..], &values)
            .map_err(|error| format!("broker {id}: {error}"))
    }

    /// Every broker that can be elected has the visible records on disk. Checks only the last three
    /// visible records.
    pub fn check_in_sync_replicas(
        &self,
        controller: &Controller,
        brokers: &[Broker],
    ) -> Result<(), Violation> {
        for broker in brokers.iter().filter(|broker| controller.state().isr.contains(&broker.id)) {
            for offset in (self.visible_end() - 3).max(0)..self.visible_end() {
                let visible = self.visible.get(offset as usize).copied();
                if !broker.log.is_on_disk(offset, visible) {
                    let id = broker.id;
                    return Err(format!(
                        "in-sync broker {id} does not have offset {offset} on disk"
                    ));
                }
            }
        }
        Ok(())
    }

    /// After the last fault all replicas are in sync and have the same records, and all records are visible.
    pub fn check_converged(
        &self,
        controller: &Controller,
        brokers: &[Broker],
    ) -> Result<(), Violation> {
        let state = controller.state();
        if state.isr.len() != state.replicas.len() {
            return Err(format!("only {:?} are in sync", state.isr));
        }
        let Some(leader) = brokers.iter().find(|broker| Some(broker.id) == state.leader) else {
            return Err("there is no leader".to_owned());
        };
        let leader_end = leader.log.end();
        for broker in brokers {
            let Broker { id, log, high_watermark, .. } = broker;
            let end = log.end();
            if *high_watermark != leader_end || end != leader_end {
                return Err(format!(
                    "broker {id} ends at {end} with high watermark {high_watermark}, not at {leader_end}"
                ));
            }
            self.check_visible_records(broker, 0)?;
        }
        Ok(())
    }
}
