//! Messages from a leader: records, subscription responses and watermarks.
//!
//! **Copies on this path:** none for most records: the log keeps the buffer in which they were received.
//! It copies the records of a partition if they are much smaller than the message, so that they do not
//! keep the whole buffer in memory.

use bytes::Bytes;
use chronik_log::{AppendPermit, ReplicaPermits};
use chronik_replication::{
    DataError, DataHeader, PartitionData, StreamKind, SubscribeOutcome, SubscribeResponse,
    SubscriptionId, ToFollower, ToLeader,
};
use chronik_types::{ErrorCode, LeaderEpoch, Purged, TopicPartition};

use crate::Core;
use crate::partition::{Partition, Truncation};
use crate::replication::follower::committed_records::report_uncertain;
use crate::replication::follower::follower_partition::{FollowerPartition, OpenReplica};
use crate::replication::follower::leader_stream::Received;
use crate::replication::follower::link::{Link, Outgoing, SessionEnd, TimedAppend};
use crate::replication::log_position::log_position;
use crate::replication::quota::{FOLLOWER_KEY, follower_throttle};

impl Link {
    /// Processes a message and grants the leader credit for its records.
    pub(super) async fn process(
        &mut self,
        kind: StreamKind,
        received: Received,
        out: &mut Outgoing,
    ) -> Result<(), SessionEnd> {
        match received {
            Received::Data { parts, permits } => {
                let bytes = parts.iter().map(|(part, _)| u64::from(part.bytes)).sum();
                self.start_at_first_batches(&parts).await;
                self.append_all(kind, parts, permits, out);
                Ok(out.streams.on_consumed(kind, bytes).await?)
            }
            Received::Unavailable(data) => {
                self.subscribe_again(&data, out);
                Ok(out.streams.on_consumed(kind, data.payload_bytes()).await?)
            }
            Received::Control(message) => self.process_control(message, out).await,
            Received::Closed => Err(SessionEnd::Closed),
            Received::Malformed(error) => Err(error.into()),
        }
    }

    /// Replaces the subscriptions whose records could not be downloaded, without a backoff. The leader then sends the
    /// records again, and the later messages of the old subscriptions are dropped.
    fn subscribe_again(&mut self, data: &DataHeader, out: &mut Outgoing) {
        for part in &data.parts {
            let partition = self.partitions.get_mut(&part.tp);
            if let Some(partition) =
                partition.filter(|it| it.subscription == Some(part.subscription))
            {
                partition.unsubscribe();
                out.to_subscribe.push_back(part.tp);
            }
        }
    }

    /// Resets each empty log whose first batch starts below the log start offset. The log start offset
    /// of the leader applies again after the append.
    async fn start_at_first_batches(&mut self, parts: &[(PartitionData, Bytes)]) {
        for (part, _) in parts.iter().filter(|(part, _)| part.base_offset < part.log_start) {
            let partition = self.partitions.get_mut(&part.tp);
            let partition = partition.filter(|known| known.subscription == Some(part.subscription));
            if let Some(replica) = partition.and_then(|known| known.replica.as_mut())
                && let Err(error) = replica.start_at_batch(part).await
            {
                // The append then rejects the records, and the follower subscribes again.
                tracing::warn!(tp = %part.tp, %error, "log could not be reset");
            }
        }
    }

    fn append_all(
        &mut self,
        kind: StreamKind,
        parts: Vec<(PartitionData, Bytes)>,
        mut permits: ReplicaPermits,
        out: &mut Outgoing,
    ) {
        let mut refusal = None;
        for (index, (part, batches)) in parts.into_iter().enumerate() {
            match permits.of_part(index) {
                Ok(permit) => self.append(kind, &part, batches, permit, out),
                Err(error) => {
                    refusal = Some(error);
                    self.retry_later(part.tp, out);
                }
            }
        }
        if let Some(error) = refusal.filter(|_| self.core.client_log.allows(&*self.core.env.clock))
        {
            let leader = self.inbox.leader;
            tracing::warn!(%leader, %error, "no append capacity for replicated records");
        }
    }

    /// Appends the records of one partition.
    fn append(
        &mut self,
        kind: StreamKind,
        part: &PartitionData,
        batches: Bytes,
        permit: &mut AppendPermit,
        out: &mut Outgoing,
    ) {
        let tp = part.tp;
        let Some(partition) = self.partitions.get_mut(&tp) else { return };
        let (core, inbox, epoch) = (&self.core, &self.inbox, partition.leader_epoch);
        let open = || OpenReplica::open(core, inbox, tp, epoch);
        let replica = match partition.replica_for(part.subscription, open) {
            None => return,
            Some(Ok(replica)) => replica,
            Some(Err(refusal)) => {
                tracing::error!(%tp, ?refusal, "follower log could not be opened");
                return self.retry_later(tp, out);
            }
        };
        out.acks.extend(replica.accept_by_data(part));
        match replica.follower.check_data(part, &batches) {
            Ok(()) => {}
            Err(DataError::Stale) => return,
            Err(error) => {
                tracing::warn!(%tp, %error, "invalid records from the leader");
                return self.retry_later(tp, out);
            }
        }
        let bytes = batches.len() as u64;
        let backlog_end = *replica.backlog_end.get_or_insert(part.high_watermark);
        let is_backlog = kind == StreamKind::CatchUp && part.base_offset < backlog_end;
        permit.set_for_backlog(is_backlog);
        match replica.partition.append_replicated(permit, batches) {
            Ok(()) => {
                core.metrics.traffic.replicated(&replica.partition.topic, bytes);
                count_throttled(core, &replica.partition, part);
                let position = log_position(&replica.partition.log);
                self.timed_append.get_or_insert_with(|| TimedAppend {
                    tp,
                    end: position.end,
                    at: core.now(),
                });
                if is_backlog {
                    let step_bytes = replica.partition.log.backlog_step_bytes() as u64;
                    self.step.on_appended(tp, position.end, bytes, step_bytes);
                }
                let update = replica.follower.on_appended(part, position);
                out.acks.extend(replica.apply(update));
                self.pause_if_heavy(tp, out);
            }
            // The role term ended; the inbox contains the change.
            Err(refusal) if refusal.code == ErrorCode::NotLeaderOrFollower => {}
            Err(refusal) => {
                tracing::warn!(%tp, ?refusal, "replicated records could not be appended");
                self.retry_later(tp, out);
            }
        }
    }

    async fn process_control(
        &mut self,
        message: ToFollower,
        out: &mut Outgoing,
    ) -> Result<(), SessionEnd> {
        match message {
            ToFollower::Subscribed(responses) => {
                for response in responses {
                    self.on_subscribed(response.tp, response.subscription, &response.response, out)
                        .await;
                    tokio::task::coop::consume_budget().await;
                }
            }
            ToFollower::Watermarks(watermarks) => {
                for moved in watermarks {
                    let partition = self.partitions.get_mut(&moved.tp);
                    let Some(replica) = partition.and_then(|p| p.replica.as_mut()) else {
                        continue;
                    };
                    let update = replica.follower.on_watermark(
                        moved.subscription,
                        moved.high_watermark,
                        moved.log_start,
                    );
                    out.acks.extend(replica.apply(update));
                }
            }
            ToFollower::Ended(ended) => {
                for end in ended {
                    let partition = self.partitions.get_mut(&end.tp);
                    if partition.is_some_and(|partition| partition.on_ended(end.subscription)) {
                        tracing::debug!(tp = %end.tp, code = %end.code, "subscription ended by the leader");
                        self.retry_later(end.tp, out);
                    }
                }
            }
            ToFollower::ThrottleRequest(throttle) => {
                let grant = self.core.replication_quotas.grant(throttle, self.core.now());
                if grant.delay_millis > 0 {
                    self.core.metrics.throttled(FOLLOWER_KEY);
                }
                out.streams.send(&ToLeader::ThrottleGrant(grant)).await?;
            }
            ToFollower::Opened(_) | ToFollower::Data(_) | ToFollower::StoredData(..) => {
                return Err(SessionEnd::Unexpected);
            }
        }
        Ok(())
    }

    /// Processes the response to a subscription.
    async fn on_subscribed(
        &mut self,
        tp: TopicPartition,
        subscription: SubscriptionId,
        response: &SubscribeResponse,
        out: &mut Outgoing,
    ) {
        let Some(partition) = self.partitions.get_mut(&tp) else { return };
        if partition.subscription != Some(subscription) {
            return;
        }
        let epoch = partition.leader_epoch;
        let Some(replica) = partition.replica.as_mut() else {
            return self.on_subscribed_idle(tp, epoch, response, out).await;
        };
        if !replica.accepts_response(&self.core, self.inbox.leader, response) {
            return self.retry_later(tp, out);
        }
        match replica.on_subscribed(subscription, response) {
            SubscribeOutcome::Stale => {}
            SubscribeOutcome::Follow { update, ack } => {
                out.acks.extend(replica.apply(update).or(ack));
            }
            SubscribeOutcome::Truncate { to } => {
                tracing::info!(%tp, %to, "truncating the log");
                report_uncertain(&self.core, &replica.partition, self.inbox.leader, to);
                self.truncate(tp, Truncation::To(to), out).await;
            }
            SubscribeOutcome::Reset { start, purged } => {
                tracing::warn!(%tp, %start, "resetting the log to the leader's start offset");
                self.truncate(tp, Truncation::Reset { start, purged }, out).await;
            }
            SubscribeOutcome::Refused(code) => self.on_refused(tp, code, out),
        }
    }

    /// Processes the response to the subscription of a partition without a log.
    async fn on_subscribed_idle(
        &mut self,
        tp: TopicPartition,
        epoch: LeaderEpoch,
        response: &SubscribeResponse,
        out: &mut Outgoing,
    ) {
        let (start, purged) = match *response {
            SubscribeResponse::Accepted(_) => return,
            SubscribeResponse::Refused(code) => return self.on_refused(tp, code, out),
            // The leader's log starts above zero, so this log must start at the same offset.
            SubscribeResponse::Diverges { end: start, .. } => (start, Purged::default()),
            SubscribeResponse::Reset { start, purged } => (start, purged),
        };
        match OpenReplica::open(&self.core, &self.inbox, tp, epoch) {
            Some(Ok(replica)) => {
                self.partitions.insert(tp, FollowerPartition::new(epoch, Some(replica)));
                self.truncate(tp, Truncation::Reset { start, purged }, out).await;
            }
            Some(Err(refusal)) => {
                tracing::error!(%tp, ?refusal, "follower log could not be opened");
                self.retry_later(tp, out);
            }
            None => {}
        }
    }

    async fn truncate(&mut self, tp: TopicPartition, truncation: Truncation, out: &mut Outgoing) {
        let partition = self.partitions.get_mut(&tp);
        let Some(replica) = partition.and_then(|p| p.replica.as_mut()) else { return };
        match replica.truncate(truncation).await {
            Ok(()) => out.to_subscribe.push_front(tp),
            Err(error) => {
                tracing::warn!(%tp, %error, "log could not be truncated");
                self.retry_later(tp, out);
            }
        }
    }

    fn on_refused(&mut self, tp: TopicPartition, code: ErrorCode, out: &mut Outgoing) {
        tracing::debug!(%tp, %code, "subscription refused by the leader");
        self.retry_later(tp, out);
    }
}

/// Counts received records for the replication quota of this broker. A replica that is not in sync has taken its credit
/// from that quota already.
fn count_throttled(core: &Core, partition: &Partition, part: &PartitionData) {
    let me = core.options.node_id;
    let throttle = follower_throttle(core, partition, me);
    let Some(quota) = throttle.and_then(|throttle| core.replication_quotas.of_follower(throttle))
    else {
        return;
    };

    let is_in_sync = core
        .committed
        .borrow()
        .image
        .partition(part.tp)
        .is_some_and(|state| state.isr.contains(&me));
    if is_in_sync {
        quota.record_undelayed(part.bytes.into(), core.now());
    }
}
