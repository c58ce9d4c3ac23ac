//! Follower state of one partition: its subscription and its replica.

use std::sync::Arc;

use chronik_log::TruncateError;
use chronik_replication::{
    Follower, FollowerUpdate, LeaderWatermarks, LogPosition, PartitionAck, PartitionData,
    PartitionSubscribe, SubscribeOutcome, SubscribeResponse, SubscriptionId, SubscriptionIds,
};
use chronik_types::{BrokerId, LeaderEpoch, Offset, TopicPartition};

use crate::Core;
use crate::error::RequestError;
use crate::partition::role::Role;
use crate::partition::{Partition, Truncation};
use crate::replication::follower::committed_records;
use crate::replication::follower::link_inbox::LinkInbox;
use crate::replication::log_position::log_position;

/// The subscription and the replica of one followed partition.
pub(crate) struct FollowerPartition {
    pub leader_epoch: LeaderEpoch,
    /// The current subscription, which may not be accepted yet.
    pub subscription: Option<SubscriptionId>,
    /// `None` while this broker has no records of the partition.
    pub replica: Option<Box<OpenReplica>>,
}

/// A replica with a log, and its state machine. Only the task of the link uses the state machine, so it
/// needs no lock.
pub(crate) struct OpenReplica {
    pub partition: Arc<Partition>,
    pub follower: Follower,
    /// The high watermark of the leader at the first records of the subscription.
    pub backlog_end: Option<Offset>,
    /// Whether the leader of this epoch was reported, because it lacks committed records.
    has_reported_leader: bool,
}

impl FollowerPartition {
    pub fn new(leader_epoch: LeaderEpoch, replica: Option<Box<OpenReplica>>) -> Self {
        Self { leader_epoch, subscription: None, replica }
    }

    /// Starts a new subscription, which replaces the previous one, and returns the request.
    pub fn subscribe(
        &mut self,
        tp: TopicPartition,
        ids: &mut SubscriptionIds,
    ) -> PartitionSubscribe {
        let subscription = ids.next_id();
        self.subscription = Some(subscription);
        match &mut self.replica {
            Some(replica) => {
                replica.backlog_end = None;
                let log = log_position(&replica.partition.log);
                replica.follower.subscribe(subscription, log)
            }
            None => {
                let leader_epoch = self.leader_epoch;
                PartitionSubscribe {
                    tp,
                    leader_epoch,
                    subscription,
                    log: LogPosition::EMPTY,
                    high_watermark: Offset::ZERO,
                }
            }
        }
    }

    /// Ends the subscription and returns it, if there is one.
    pub fn unsubscribe(&mut self) -> Option<SubscriptionId> {
        if let Some(replica) = &mut self.replica {
            replica.follower.on_unsubscribed();
        }
        self.subscription.take()
    }

    /// See [`Follower::on_ended`]. A partition without records has no state machine, only the ID of its request.
    pub fn on_ended(&mut self, subscription: SubscriptionId) -> bool {
        match &mut self.replica {
            Some(replica) => replica.follower.on_ended(subscription),
            None => self.subscription == Some(subscription),
        }
    }

    /// The replica for records of `subscription`, opened by `open` if these are its first records.
    /// `None` if the subscription has ended, or the committed image has another leader or epoch.
    pub fn replica_for(
        &mut self,
        subscription: SubscriptionId,
        open: impl FnOnce() -> Option<Result<Box<OpenReplica>, RequestError>>,
    ) -> Option<Result<&mut OpenReplica, RequestError>> {
        if self.subscription != Some(subscription) {
            return None;
        }
        if self.replica.is_none() {
            let mut replica = match open()? {
                Ok(replica) => replica,
                Err(refusal) => return Some(Err(refusal)),
            };
            let log = log_position(&replica.partition.log);
            let _already_sent = replica.follower.subscribe(subscription, log);
            self.replica = Some(replica);
        }
        self.replica.as_deref_mut().map(Ok)
    }
}

impl OpenReplica {
    /// Opens the log of a partition that follows the leader of `inbox`. `None` if the committed image has
    /// another leader or epoch; the inbox then receives the change.
    pub fn open(
        core: &Core,
        inbox: &Arc<LinkInbox>,
        tp: TopicPartition,
        epoch: LeaderEpoch,
    ) -> Option<Result<Box<Self>, RequestError>> {
        let expected = Role::Follower { leader: inbox.leader, epoch };
        let mut found = core.partitions.replica_by_id(tp);
        if found.as_ref().is_ok_and(|partition| partition.role() != expected) {
            // The partition has not processed the newest image yet.
            core.partitions.apply_image(tp);
            found = core.partitions.replica_by_id(tp);
        }
        match found {
            Ok(partition) if partition.role() == expected => {
                Some(Ok(Box::new(Self::new(partition, inbox, epoch))))
            }
            Ok(_) => None,
            Err(refusal) => Some(Err(refusal)),
        }
    }

    fn new(partition: Arc<Partition>, inbox: &Arc<LinkInbox>, epoch: LeaderEpoch) -> Self {
        // Registered before the position is read, so that no later advance of the durable end offset is
        // missed.
        partition.notify_durable(inbox);
        let (position, high_watermark) =
            (log_position(&partition.log), partition.log.high_watermark());
        let follower = Follower::new(partition.tp, epoch, position, high_watermark);
        Self { partition, follower, backlog_end: None, has_reported_leader: false }
    }

    /// Whether the response of `leader` may be processed. Reports committed records that the leader lacks.
    pub fn accepts_response(
        &mut self,
        core: &Arc<Core>,
        leader: BrokerId,
        response: &SubscribeResponse,
    ) -> bool {
        let partition = &self.partition;
        let epochs = |epoch| partition.log.end_offset_for_epoch(epoch);
        let Some(committed) = self.follower.committed_beyond_leader(response, &epochs) else {
            return true;
        };

        if committed_records::may_discard(core, partition, &committed) {
            committed_records::report_discarded(core, partition, leader, &committed);
            return true;
        }
        if !std::mem::replace(&mut self.has_reported_leader, true) {
            committed_records::report_leader(core, partition, leader, &committed);
        }
        false
    }

    /// Processes the leader's response to a subscription.
    pub fn on_subscribed(
        &mut self,
        subscription: SubscriptionId,
        response: &SubscribeResponse,
    ) -> SubscribeOutcome {
        let log = Arc::clone(&self.partition.log);
        let epochs = move |epoch| log.end_offset_for_epoch(epoch);
        self.follower.on_subscribed(subscription, response, &epochs)
    }

    /// Accepts a subscription when its first records arrive: they can arrive on the catch-up stream
    /// before the response arrives on the live stream. Returns the acknowledgement to send, if any.
    pub fn accept_by_data(&mut self, data: &PartitionData) -> Option<PartitionAck> {
        if self.follower.accepted_subscription() == Some(data.subscription) {
            return None;
        }
        let accepted =
            LeaderWatermarks { high_watermark: data.high_watermark, log_start: data.log_start };
        match self.on_subscribed(data.subscription, &SubscribeResponse::Accepted(accepted)) {
            SubscribeOutcome::Follow { update, ack } => self.apply(update).or(ack),
            _ => None,
        }
    }

    /// Applies the high watermark and the log start offset of the leader. Returns the acknowledgement of
    /// a new log start offset.
    pub fn apply(&mut self, update: FollowerUpdate) -> Option<PartitionAck> {
        if let Some(high_watermark) = update.high_watermark {
            self.partition.advance_follower(high_watermark);
        }
        if let Err(error) = self.partition.log.set_start(update.log_start?) {
            // The leader sends it again with the next records.
            tracing::debug!(tp = %self.partition.tp, %error, "log start offset could not be advanced");
            return None;
        }
        self.acknowledge()
    }

    /// Whether records below `end` are in the log, and will become durable.
    pub fn awaits_sync(&self, end: Offset) -> bool {
        let log = &self.partition.log;
        !self.partition.has_ended() && log.acknowledged_end() < end.min(log.end())
    }

    /// The acknowledgement of records that became durable, or of a new log start offset, if any.
    pub fn acknowledge(&mut self) -> Option<PartitionAck> {
        self.follower.on_durable(log_position(&self.partition.log))
    }

    /// Resets an empty log that starts inside the first batch of `data`, to the start of that batch. The
    /// subscription continues.
    ///
    /// # Errors
    /// See [`Partition::truncate`].
    pub async fn start_at_batch(&mut self, data: &PartitionData) -> Result<(), TruncateError> {
        let LogPosition { start, end, purged, .. } = log_position(&self.partition.log);
        if start == end && data.base_offset < start {
            self.truncate(Truncation::Reset { start: data.base_offset, purged }).await?;
            let log = log_position(&self.partition.log);
            let _already_sent = self.follower.subscribe(data.subscription, log);
        }
        Ok(())
    }

    /// Truncates the log in a blocking task.
    ///
    /// # Errors
    /// See [`Partition::truncate`].
    pub async fn truncate(&mut self, truncation: Truncation) -> Result<(), TruncateError> {
        let partition = Arc::clone(&self.partition);
        chronik_env::blocking(move || partition.truncate(truncation)).await?;
        self.follower.on_truncated(log_position(&self.partition.log));
        Ok(())
    }
}
