//! Partition follower in one leader epoch: subscribes to the leader, checks received records and
//! acknowledges durable ones.
//!
//! # Usage
//!
//! The driver has one `Follower` per followed partition with records, under the lock of the partition,
//! and creates a new one for each leader epoch. It calls [`Follower::subscribe`] whenever it has a
//! stream to the leader, and then acts on the result of [`Follower::on_subscribed`]. It always passes
//! the current position of the log, read under the same lock, because a notification that was queued
//! during a truncation is stale.
//!
//! **Invariants**
//! - Records are appended only within an accepted subscription, only at the end of the log, and only with
//!   epochs up to the leader epoch.
//! - The high watermark changes only within an accepted subscription. It decreases only when the log is
//!   truncated, and never exceeds the log end offset.
//! - The follower acknowledges only records that are durable here and that the leader compared with its own
//!   log in the same subscription.
//!
//! **Not here:** reading messages, appending and syncing (the driver and `chronik-log`).

use std::ops::Range;

use chronik_protocol::batch::batches;
use chronik_types::{ErrorCode, LeaderEpoch, Offset, Purged, TopicPartition};

use crate::divergence::{EpochIndex, LogPosition, truncation_offset};
use crate::messages::{PartitionAck, PartitionData, PartitionSubscribe, SubscribeResponse};
use crate::mutations;
use crate::subscription::SubscriptionId;

/// Offsets that changed because of a message from the leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[must_use]
pub struct FollowerUpdate {
    /// The new high watermark, if it advanced.
    pub high_watermark: Option<Offset>,
    /// The new log start offset, if it advanced. The driver has to apply it to the log.
    pub log_start: Option<Offset>,
}

/// The next action of the driver after the leader responded to a subscription.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub enum SubscribeOutcome {
    /// The response belongs to an earlier subscription; there is nothing to do.
    Stale,
    /// The leader accepted the subscription and sends records.
    Follow {
        /// The offsets that changed.
        update: FollowerUpdate,
        /// An acknowledgement to send, if records became durable since the subscription was requested.
        ack: Option<PartitionAck>,
    },
    /// Truncate the log, call [`Follower::on_truncated`] and subscribe again. `to` can be the current
    /// log end offset: this removes epochs that started there and have no records.
    Truncate {
        /// The new log end offset.
        to: Offset,
    },
    /// Reset the log, call [`Follower::on_truncated`] and subscribe again.
    Reset {
        /// The new log start and end offset.
        start: Offset,
        /// The tombstones and transaction markers that the following records lack.
        purged: Purged,
    },
    /// The leader refused the subscription. Retry later, or after the next change of the metadata.
    Refused(ErrorCode),
}

/// The reason why received records were not appended. Except for stale data, the driver has to subscribe
/// again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DataError {
    /// The data belongs to an earlier subscription and is dropped.
    #[error("data of an earlier subscription")]
    Stale,
    /// The data does not start at the log end offset.
    #[error("received records at offset {found}, expected the log end offset {end}")]
    NotContiguous {
        /// The log end offset.
        end: Offset,
        /// The offset of the received batch.
        found: Offset,
    },
    /// The epoch of a batch is lower than that of the batch before it, or higher than the leader epoch.
    #[error("received a batch of leader epoch {found}, expected {last} to {leader}")]
    Epoch {
        /// The epoch of the batch.
        found: LeaderEpoch,
        /// The epoch of the batch before it.
        last: LeaderEpoch,
        /// The leader epoch of the subscription.
        leader: LeaderEpoch,
    },
    /// The data contains an incomplete or invalid record batch.
    #[error("malformed record batches")]
    Malformed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SubscriptionState {
    Unsubscribed,
    /// Requested, without a response yet.
    Requested(SubscriptionId),
    Accepted(SubscriptionId),
}

/// State machine of a partition follower: its subscription, its log position and its acknowledgements.
#[derive(Debug)]
pub struct Follower {
    tp: TopicPartition,
    leader_epoch: LeaderEpoch,
    subscription: SubscriptionState,
    log: LogPosition,
    /// Everything below this offset was acknowledged in the current subscription.
    acknowledged: Offset,
    /// The log start offset that the leader knows.
    acknowledged_start: Offset,
    leader_high_watermark: Offset,
    high_watermark: Offset,
}

impl Follower {
    /// Starts to follow the leader of `leader_epoch`, without a subscription.
    #[must_use]
    pub fn new(
        tp: TopicPartition,
        leader_epoch: LeaderEpoch,
        log: LogPosition,
        high_watermark: Offset,
    ) -> Self {
        Self {
            tp,
            leader_epoch,
            subscription: SubscriptionState::Unsubscribed,
            log,
            acknowledged: Offset::ZERO,
            acknowledged_start: Offset::ZERO,
            leader_high_watermark: Offset::ZERO,
            high_watermark,
        }
    }

    /// Requests a subscription, which ends an earlier one. `log` is the current position: the driver
    /// does not report durable records while there is no subscription.
    pub fn subscribe(
        &mut self,
        subscription: SubscriptionId,
        log: LogPosition,
    ) -> PartitionSubscribe {
        self.subscription = SubscriptionState::Requested(subscription);
        if !mutations::subscribe_with_stale_position() {
            self.log = log;
        }
        self.acknowledged = self.log.durable.min(self.log.end);
        self.acknowledged_start = self.log.start;
        PartitionSubscribe {
            tp: self.tp,
            leader_epoch: self.leader_epoch,
            subscription,
            log: self.log,
            high_watermark: self.high_watermark,
        }
    }

    /// The committed records of this log that the leader lacks, according to its response. There are such records only
    /// after an unclean leader election or data loss. The outcome of [`Follower::on_subscribed`] would discard them.
    #[must_use]
    pub fn committed_beyond_leader(
        &self,
        response: &SubscribeResponse,
        epochs: &dyn EpochIndex,
    ) -> Option<Range<Offset>> {
        let SubscribeResponse::Diverges { epoch, end } = *response else { return None };
        let start = truncation_offset(epochs, &self.log, epoch, end).max(self.log.start);
        (start < self.high_watermark).then_some(start..self.high_watermark)
    }

    /// Handles the leader's response to a subscription request.
    pub fn on_subscribed(
        &mut self,
        subscription: SubscriptionId,
        response: &SubscribeResponse,
        epochs: &dyn EpochIndex,
    ) -> SubscribeOutcome {
        if self.current_subscription() != Some(subscription) {
            return SubscribeOutcome::Stale;
        }
        if !matches!(response, SubscribeResponse::Accepted(_)) {
            self.subscription = SubscriptionState::Unsubscribed;
        }
        match *response {
            SubscribeResponse::Accepted(watermarks) => {
                self.subscription = SubscriptionState::Accepted(subscription);
                let update = self.update(watermarks.high_watermark, watermarks.log_start);
                SubscribeOutcome::Follow { update, ack: self.ack() }
            }
            SubscribeResponse::Diverges { epoch, end } => {
                let to = truncation_offset(epochs, &self.log, epoch, end).max(Offset::ZERO);
                let purged = Purged::default();
                // Records below `to` were removed because of later records, which the leader does not
                // have. This happens only after an unclean leader election.
                if to < self.log.compacted_end {
                    return SubscribeOutcome::Reset { start: Offset::ZERO, purged };
                }
                if to < self.log.start {
                    return SubscribeOutcome::Reset { start: to, purged };
                }
                SubscribeOutcome::Truncate { to }
            }
            SubscribeResponse::Reset { start, purged } => {
                let purged =
                    if mutations::forget_purged_at_reset() { Purged::default() } else { purged };
                SubscribeOutcome::Reset { start: start.max(Offset::ZERO), purged }
            }
            SubscribeResponse::Refused(code) => SubscribeOutcome::Refused(code),
        }
    }

    /// Handles the completed truncation or reset of the log.
    pub fn on_truncated(&mut self, log: LogPosition) {
        self.subscription = SubscriptionState::Unsubscribed;
        self.high_watermark = self.high_watermark.min(log.end).max(log.start);
        self.log = log;
    }

    /// Ends the subscription after the stream disconnected or the received data was invalid.
    pub fn on_unsubscribed(&mut self) {
        self.subscription = SubscriptionState::Unsubscribed;
    }

    /// Handles the end of a subscription by the leader. Returns whether it was the current one. The driver then
    /// unsubscribes, and subscribes again.
    pub fn on_ended(&mut self, subscription: SubscriptionId) -> bool {
        let is_current = self.current_subscription() == Some(subscription);
        if is_current {
            self.subscription = SubscriptionState::Unsubscribed;
        }
        is_current
    }

    /// Checks whether received data may be appended. The driver calls [`Follower::on_appended`] after the
    /// append.
    ///
    /// # Errors
    /// See [`DataError`].
    pub fn check_data(&self, part: &PartitionData, payload: &[u8]) -> Result<(), DataError> {
        // The catch-up stream can deliver data before the live stream delivers the response to the
        // subscription. Data implies that the subscription was accepted.
        if !self.is_current(part) && !mutations::accept_stale_data() {
            return Err(DataError::Stale);
        }
        let (mut end, mut last) = (self.log.end, self.log.last_epoch);
        if part.base_offset != end {
            return Err(DataError::NotContiguous { end, found: part.base_offset });
        }
        let mut received = batches(payload);
        for batch in received.by_ref() {
            let (header, _) = batch.map_err(|_| DataError::Malformed)?;
            if header.base_offset != end {
                return Err(DataError::NotContiguous { end, found: header.base_offset });
            }
            let found = header.leader_epoch;
            if found < last || found > self.leader_epoch {
                return Err(DataError::Epoch { found, last, leader: self.leader_epoch });
            }
            (end, last) = (header.next_offset(), found);
            if end <= header.base_offset {
                return Err(DataError::Malformed);
            }
        }
        if received.rest().is_empty() { Ok(()) } else { Err(DataError::Malformed) }
    }

    /// Handles the append of received data; `log` is the new position.
    ///
    /// # Panics
    /// If [`Follower::check_data`] rejects `part` as stale.
    pub fn on_appended(&mut self, part: &PartitionData, log: LogPosition) -> FollowerUpdate {
        assert!(self.is_current(part), "stale records were appended: {part:?} to {self:?}");
        self.subscription = SubscriptionState::Accepted(part.subscription);
        self.log = log;
        self.update(part.high_watermark, part.log_start)
    }

    /// Handles a sync of the log, or a new log start offset; `log` is the current position. Returns the
    /// acknowledgement to send.
    pub fn on_durable(&mut self, log: LogPosition) -> Option<PartitionAck> {
        self.log = log;
        self.ack()
    }

    /// Handles a high watermark and log start offset that the leader sent without records.
    pub fn on_watermark(
        &mut self,
        subscription: SubscriptionId,
        high_watermark: Offset,
        log_start: Offset,
    ) -> FollowerUpdate {
        if self.subscription != SubscriptionState::Accepted(subscription) {
            return FollowerUpdate::default();
        }
        self.update(high_watermark, log_start)
    }

    /// The leader epoch.
    #[must_use]
    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }

    /// The accepted subscription.
    #[must_use]
    pub fn accepted_subscription(&self) -> Option<SubscriptionId> {
        match self.subscription {
            SubscriptionState::Accepted(subscription) => Some(subscription),
            SubscriptionState::Unsubscribed | SubscriptionState::Requested(_) => None,
        }
    }

    /// The high watermark of this replica: consumers may read everything below this offset.
    #[must_use]
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// The requested or accepted subscription.
    fn current_subscription(&self) -> Option<SubscriptionId> {
        match self.subscription {
            SubscriptionState::Requested(subscription)
            | SubscriptionState::Accepted(subscription) => Some(subscription),
            SubscriptionState::Unsubscribed => None,
        }
    }

    /// Whether `part` is from the leader of this epoch, for the requested or accepted subscription.
    fn is_current(&self, part: &PartitionData) -> bool {
        self.current_subscription() == Some(part.subscription)
            && part.leader_epoch == self.leader_epoch
    }

    fn ack(&mut self) -> Option<PartitionAck> {
        let subscription = self.accepted_subscription()?;
        let durable =
            if mutations::acknowledge_before_sync() { self.log.end } else { self.log.durable };
        let (durable, log_start) = (durable.min(self.log.end), self.log.start);
        if durable <= self.acknowledged && log_start <= self.acknowledged_start {
            return None;
        }

        assert!(durable <= self.log.durable, "unsynced records are acknowledged: {self:?}");
        self.acknowledged = self.acknowledged.max(durable);
        self.acknowledged_start = log_start;
        let (tp, leader_epoch, durable) = (self.tp, self.leader_epoch, self.acknowledged);
        Some(PartitionAck { tp, leader_epoch, subscription, durable, log_start })
    }

    /// Applies the leader's high watermark and log start offset, both limited to the log end offset.
    fn update(&mut self, leader_high_watermark: Offset, log_start: Offset) -> FollowerUpdate {
        let mut update = FollowerUpdate::default();
        self.leader_high_watermark = self.leader_high_watermark.max(leader_high_watermark);
        let high_watermark = if mutations::high_watermark_beyond_end() {
            self.leader_high_watermark
        } else {
            self.leader_high_watermark.min(self.log.end)
        };
        if high_watermark > self.high_watermark {
            assert!(high_watermark <= self.log.end, "the high watermark passes the log: {self:?}");
            self.high_watermark = high_watermark;
            update.high_watermark = Some(high_watermark);
        }
        let start = log_start.min(self.log.end);
        update.log_start = (start > self.log.start).then_some(start);
        update
    }
}
