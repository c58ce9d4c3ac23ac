//! Checker of a share group: the deliveries, acknowledgements and dead letters of each record.
//!
//! A leader acquires records without a write, and its replicas cannot tell it of an unclean election. So a
//! former leader can still deliver records, and the checks compare two requests only if their nodes or
//! leader epochs prove their order.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt::Display;

use super::Checked;

/// A request for one partition with its response.
#[derive(Clone, Copy, Debug)]
pub struct Exchange {
    pub node: u64,
    pub sent: u64,
    pub received: u64,
    /// The leader epoch that the node has reported before the request.
    pub epoch_before: i32,
    /// The one that it has reported after the response, or `i32::MAX`.
    pub epoch_after: i32,
}

impl Exchange {
    /// Whether the leader has handled this request with the knowledge of `earlier`.
    fn follows(&self, earlier: &Self) -> bool {
        self.sent > earlier.received
            && (self.node == earlier.node || self.epoch_before >= earlier.epoch_after)
    }

    /// Whether the leader has handled this request with the knowledge of what `write` has stored. A
    /// leader fences those of earlier epochs, so their writes came first, whenever they responded.
    fn follows_write(&self, write: &Self) -> bool {
        self.follows(write) || self.epoch_before > write.epoch_after
    }

    /// Whether one leader has handled both requests in one leader epoch.
    fn shares_epoch_with(&self, other: &Self) -> bool {
        self.node == other.node
            && self.epoch_before == other.epoch_after
            && self.epoch_after == other.epoch_before
    }
}

/// Type of an acknowledgement, with its code in the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcknowledgeType {
    Gap = 0,
    Accept = 1,
    Release = 2,
    Reject = 3,
    Renew = 4,
}

/// A record of a partition.
pub type RecordId<P> = (P, i64);

/// One delivery of a record.
#[derive(Clone, Copy, Debug)]
pub struct DeliveryId<P> {
    pub record: RecordId<P>,
    index: usize,
}

/// The settings of a group that decide about the end of a record.
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    pub delivery_limit: i16,
    pub has_dead_letters: bool,
}

/// The history of one share group.
pub struct Queue<P> {
    records: BTreeMap<RecordId<P>, Record>,
    /// Number of fetches without a response. Each can have used up an attempt of a record.
    unanswered: BTreeMap<P, i64>,
    /// Refusals before the end of the lock. They are correct only if their leader was fenced.
    lost_locks: Vec<(RecordId<P>, Exchange)>,
}

#[derive(Default)]
struct Record {
    deliveries: Vec<Delivery>,
    /// The delivery count in the dead letter.
    dead_letter: Option<i16>,
}

struct Delivery {
    fetch: Exchange,
    count: i16,
    /// The member has had the lock at least from the response until this time.
    locked_until: u64,
    /// The last acknowledgement that was sent and not refused.
    acknowledgement: Option<AcknowledgeType>,
    /// The acknowledgement was sent before, with an unknown result.
    is_repeated: bool,
    confirmation: Option<Exchange>,
}

impl<P> Default for Queue<P> {
    fn default() -> Self {
        Self { records: BTreeMap::new(), unanswered: BTreeMap::new(), lost_locks: Vec::new() }
    }
}

impl<P: Copy + Display + Ord> Queue<P> {
    /// Registers a fetch before it is sent.
    pub fn begin_fetch(&mut self, partition: P) {
        *self.unanswered.entry(partition).or_default() += 1;
    }

    /// Registers that all deliveries of a fetch are known.
    pub fn end_fetch(&mut self, partition: P) {
        *self.unanswered.entry(partition).or_default() -= 1;
    }

    pub fn deliver(&mut self, record: RecordId<P>, fetch: Exchange, count: i16) -> DeliveryId<P> {
        let deliveries = &mut self.records.entry(record).or_default().deliveries;
        deliveries.push(Delivery {
            fetch,
            count,
            locked_until: 0,
            acknowledgement: None,
            is_repeated: false,
            confirmation: None,
        });
        DeliveryId { record, index: deliveries.len() - 1 }
    }

    /// Registers that the session and the lock of a delivery have lasted until this time.
    pub fn keep_lock(&mut self, id: DeliveryId<P>, until: u64) {
        let delivery = self.delivery(id);
        delivery.locked_until = until.max(delivery.locked_until);
    }

    /// Registers an acknowledgement before it is sent.
    pub fn acknowledge(&mut self, id: DeliveryId<P>, acknowledgement: AcknowledgeType) {
        let delivery = self.delivery(id);
        delivery.acknowledgement = Some(acknowledgement);
        delivery.confirmation = None;
    }

    /// Registers that the last acknowledgement has an unknown result, and will be sent again.
    pub fn repeat(&mut self, id: DeliveryId<P>) {
        self.delivery(id).is_repeated = true;
    }

    /// Registers the successful response to the last acknowledgement.
    pub fn confirm(&mut self, id: DeliveryId<P>, exchange: Exchange) {
        self.delivery(id).confirmation = Some(exchange);
    }

    /// Registers that a leader has refused the acknowledgements of one partition. Each delivery
    /// comes with the earliest time at which its lock can expire.
    pub fn refuse(&mut self, locks: &[(DeliveryId<P>, u64)], refusal: Exchange) {
        let mut is_locked = true;
        for (id, expiry) in locks {
            let delivery = self.delivery(*id);
            delivery.acknowledgement = delivery.acknowledgement.filter(|_| delivery.is_repeated);
            is_locked &= refusal.received < *expiry && delivery.fetch.shares_epoch_with(&refusal);
        }
        self.lost_locks
            .extend(locks.first().filter(|_| is_locked).map(|(id, _)| (id.record, refusal)));
    }

    pub fn add_dead_letter(&mut self, record: RecordId<P>, count: i16) {
        self.records.entry(record).or_default().dead_letter = Some(count);
    }

    fn delivery(&mut self, id: DeliveryId<P>) -> &mut Delivery {
        &mut self.records.get_mut(&id.record).expect("was delivered").deliveries[id.index]
    }

    /// Checks the whole history. `passed` are the records below the final start offsets.
    pub fn check(&self, rules: Rules, passed: impl IntoIterator<Item = RecordId<P>>) -> Checked {
        let name = |(partition, offset): RecordId<P>| {
            move |what| format!("record {partition} {offset} {what}")
        };
        for (id, record) in &self.records {
            record.check_deliveries(rules).map_err(name(*id))?;
        }
        for (id, refusal) in &self.lost_locks {
            let records = self.records.range((id.0, 0)..(id.0, i64::MAX));
            let mut fetches = records.flat_map(|(_, it)| &it.deliveries).map(|it| it.fetch);
            if fetches.any(|fetch| fetch.follows(refusal) && fetch.shares_epoch_with(refusal)) {
                return Err(name(*id)(format!("had lost its lock at {}", refusal.received)));
            }
        }
        let undelivered = Record::default();
        for id in passed {
            let unanswered = self.unanswered.get(&id.0).copied().unwrap_or(0);
            let record = self.records.get(&id).unwrap_or(&undelivered);
            record.check_end(rules, unanswered).map_err(name(id))?;
        }
        Ok(())
    }
}

impl Record {
    fn has(&self, acknowledgement: AcknowledgeType) -> bool {
        self.deliveries.iter().any(|delivery| delivery.acknowledgement == Some(acknowledgement))
    }

    fn check_deliveries(&self, rules: Rules) -> Checked {
        for (at, delivery) in self.deliveries.iter().enumerate() {
            if !(1..=rules.delivery_limit).contains(&delivery.count) {
                return Err(format!("has the delivery count {}", delivery.count));
            }
            let mut others = self.deliveries.iter().enumerate().filter(|(other, _)| *other != at);
            others.try_for_each(|(_, other)| delivery.check_after(other))?;
        }
        match self.dead_letter {
            Some(count) if count < rules.delivery_limit && !self.has(AcknowledgeType::Reject) => {
                Err(format!("has a dead letter after {count} attempts, but was not rejected"))
            }
            _ => Ok(()),
        }
    }

    fn check_end(&self, rules: Rules, unanswered: i64) -> Checked {
        if self.has(AcknowledgeType::Accept) || self.dead_letter.is_some() {
            return Ok(());
        }
        let count = self.deliveries.iter().map(|delivery| delivery.count).max().unwrap_or(0);
        let is_dead = self.has(AcknowledgeType::Reject)
            || i64::from(count) + unanswered >= i64::from(rules.delivery_limit);
        match (is_dead, rules.has_dead_letters) {
            (false, _) => Err(format!("was skipped after {count} attempts")),
            (true, true) => Err(format!("has no dead letter, after {count} attempts")),
            (true, false) => Ok(()),
        }
    }
}

impl Delivery {
    /// Checks this delivery against another one of the same record, if that one came first.
    fn check_after(&self, other: &Self) -> Checked {
        let at = self.fetch.received;
        if self.fetch.shares_epoch_with(&other.fetch)
            && (other.fetch.received..other.locked_until.min(self.locked_until)).contains(&at)
        {
            return Err(format!("had two owners at {at}"));
        }
        let Some(confirmation) = other.confirmation.filter(|it| self.fetch.follows_write(it))
        else {
            return Ok(());
        };
        let confirmed = confirmation.received;
        match other.acknowledgement {
            Some(last @ (AcknowledgeType::Accept | AcknowledgeType::Reject)) => {
                Err(format!("was delivered at {at}, after the {last:?} confirmed at {confirmed}"))
            }
            Some(AcknowledgeType::Release) if self.count <= other.count => Err(format!(
                "has the delivery count {} at {at}, after the release of attempt {}",
                self.count, other.count
            )),
            _ => Ok(()),
        }
    }
}
