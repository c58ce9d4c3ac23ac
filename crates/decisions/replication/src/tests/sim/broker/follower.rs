//! Follower role of a simulated broker.

use bytes::Bytes;
use chronik_protocol::batch::{BatchHeader, batches};
use chronik_types::BrokerEpoch;

use super::{Broker, ConnectionId, Output, Role};
use crate::tests::sim::log::SimRecord;
use crate::*;

impl Broker {
    /// Opens a session on a new connection to the leader, and subscribes.
    pub fn on_connected(&mut self, new: ConnectionId, out: &mut Vec<Output>) {
        let Role::Follower { connection, .. } = &mut self.role else { return };
        *connection = Some(new);
        let open = OpenRequest {
            stream: StreamKind::Live,
            broker_epoch: BrokerEpoch(self.epoch),
            session: new as u64,
            window: 1 << 20,
        };
        out.push(Output::ToLeader(new, ToLeader::Open(open)));
        self.subscribe(new, out);
    }

    fn subscribe(&mut self, connection: ConnectionId, out: &mut Vec<Output>) {
        let Role::Follower { follower, .. } = &mut self.role else { return };
        let request = follower.subscribe(self.subscription_ids.next_id(), self.log.position());
        out.push(Output::ToLeader(connection, ToLeader::Subscribe(vec![request])));
    }

    /// Ends the subscription after the follower has detected a disconnect.
    pub fn on_broken(&mut self, broken: ConnectionId) {
        if let Role::Follower { follower, connection, .. } = &mut self.role
            && *connection == Some(broken)
        {
            follower.on_unsubscribed();
            *connection = None;
        }
    }

    /// The follower received a message from its leader.
    pub fn on_to_follower(
        &mut self,
        connection: ConnectionId,
        message: ToFollower,
        payload: Bytes,
        out: &mut Vec<Output>,
    ) {
        let Role::Follower { follower, .. } = &mut self.role else { return };
        match message {
            ToFollower::Opened(_) => {}
            ToFollower::Subscribed(responses) => {
                if let Some(PartitionSubscribeResponse { subscription, response, .. }) =
                    responses.first()
                {
                    let outcome = follower.on_subscribed(*subscription, response, &self.log);
                    self.on_subscribe_outcome(connection, outcome, out);
                }
            }
            ToFollower::Data(data) => {
                for (part, payload) in data.split(payload).unwrap() {
                    self.append_data(connection, &part, &payload, out);
                }
            }
            ToFollower::Watermarks(watermarks) => {
                if let Some(watermark) = watermarks.first() {
                    let PartitionWatermark { subscription, high_watermark, log_start, .. } =
                        *watermark;
                    let update = follower.on_watermark(subscription, high_watermark, log_start);
                    self.apply_update(update, out);
                }
            }
            ToFollower::ThrottleRequest(_) | ToFollower::StoredData(..) => {}
            ToFollower::Ended(ended) => {
                let current = ended.into_iter().find(|ended| follower.on_ended(ended.subscription));
                if let Some(EndedSubscription { tp, subscription, .. }) = current {
                    let request = PartitionUnsubscribe { tp, subscription };
                    out.push(Output::ToLeader(connection, ToLeader::Unsubscribe(vec![request])));
                    self.subscribe(connection, out);
                }
            }
        }
    }

    fn on_subscribe_outcome(
        &mut self,
        connection: ConnectionId,
        outcome: SubscribeOutcome,
        out: &mut Vec<Output>,
    ) {
        match outcome {
            SubscribeOutcome::Stale => return,
            SubscribeOutcome::Refused(_) => {
                out.push(Output::Close(connection));
                return;
            }
            SubscribeOutcome::Follow { update, ack } => {
                send_ack(Some(connection), ack, out);
                self.apply_update(update, out);
                return;
            }
            SubscribeOutcome::Truncate { to } => {
                let below_high_watermark = to.0 < self.high_watermark;
                out.push(Output::Truncated { below_high_watermark });
                self.log.truncate(to.0);
            }
            SubscribeOutcome::Reset { start, purged } => {
                out.push(Output::Reset);
                self.log.reset(start.0, purged);
            }
        }
        let Role::Follower { follower, .. } = &mut self.role else { return };
        follower.on_truncated(self.log.position());
        self.high_watermark = follower.high_watermark().0;
        self.subscribe(connection, out);
    }

    fn append_data(
        &mut self,
        connection: ConnectionId,
        part: &PartitionData,
        payload: &[u8],
        out: &mut Vec<Output>,
    ) {
        let Role::Follower { follower, .. } = &mut self.role else { return };
        match follower.check_data(part, payload) {
            Ok(()) => {
                for batch in batches(payload) {
                    let (BatchHeader { leader_epoch, base_timestamp, .. }, _) = batch.unwrap();
                    let value = base_timestamp as u64;
                    self.log.append(SimRecord { epoch: leader_epoch.0, value });
                }
                let update = follower.on_appended(part, self.log.position());
                self.apply_update(update, out);
            }
            Err(DataError::Stale) => out.push(Output::Count("stale data")),
            Err(_) => {
                out.push(Output::InvalidData);
                follower.on_unsubscribed();
                self.subscribe(connection, out);
            }
        }
    }

    fn apply_update(&mut self, update: FollowerUpdate, out: &mut Vec<Output>) {
        if let Some(start) = update.log_start {
            self.log.set_start(start.0);
        }
        let Role::Follower { follower, .. } = &self.role else { return };
        if update.high_watermark.is_some() {
            self.high_watermark = follower.high_watermark().0;
            out.push(Output::HighWatermarkAdvanced);
        }
    }
}

pub(super) fn send_ack(
    connection: Option<ConnectionId>,
    ack: Option<PartitionAck>,
    out: &mut Vec<Output>,
) {
    let mut acks = AckBatch::default();
    if let Some(connection) = connection {
        acks.extend(ack);
        out.extend(acks.take().map(|message| Output::ToLeader(connection, message)));
    }
}
