//! Leader role of a simulated broker.

use std::collections::BTreeMap;

use chronik_protocol::batch::{HEADER_BYTES, assign_base_offset};
use chronik_types::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, Monotonic, Offset};

use super::{Broker, ConnectionId, Output, Role, Session};
use crate::tests::sim::cluster::{REPLICA_LAG_TIME_MAX, TP};
use crate::tests::sim::controller::CommittedState;
use crate::tests::sim::log::SimRecord;
use crate::*;

impl Broker {
    pub(super) fn become_leader(
        &mut self,
        now: Monotonic,
        state: &CommittedState,
        min_isr: usize,
        out: &mut Vec<Output>,
    ) {
        self.log.begin_epoch(state.leader_epoch);
        let (leader, effects) = Leader::new(
            now,
            &LeaderInit {
                proposed: &[],
                broker_id: self.id,
                partition: state.partition_view(),
                min_isr: chronik_types::MinIsr::Set(min_isr),
                replica_lag_time_max: REPLICA_LAG_TIME_MAX,
                log: self.log.position(),
                high_watermark: Offset(self.high_watermark),
            },
        );
        out.push(Output::Elected);
        let tail_start = self.log.start();
        let (sessions, waiting) = (BTreeMap::new(), vec![]);
        self.role = Role::Leader { leader, sessions, waiting, tail_start };
        self.perform(effects, out);
    }

    /// Performs the effects of the `Leader`.
    pub fn perform(&mut self, effects: LeaderEffects, out: &mut Vec<Output>) {
        let Role::Leader { leader, sessions, waiting, .. } = &mut self.role else { return };
        if let Some(high_watermark) = effects.high_watermark {
            self.high_watermark = self.high_watermark.max(high_watermark.0);
            out.push(Output::HighWatermarkAdvanced);
            let is_under_min_isr = leader.is_under_min_isr();
            waiting.retain(|(end, value)| {
                let is_replicated = *end <= high_watermark.0;
                if is_replicated && !is_under_min_isr {
                    out.push(Output::Acknowledged { offset: end - 1, value: *value });
                }
                !is_replicated
            });
        }
        if let Some(proposal) = effects.proposal {
            out.push(Output::Propose(proposal));
        }
        if effects.push > PushContent::Nothing {
            for session in sessions.values_mut() {
                let subscription = session.outbox.subscriptions().next();
                if let (Some(slot), Some((_, id))) = (session.outbox.slot(TP), subscription) {
                    session.outbox.mark_watermark(slot, id);
                    session.outbox.mark_data(slot, id);
                }
            }
        }
    }

    /// Appends a record of a client. Returns whether it was accepted. With `report_later`, the append is
    /// reported to the `Leader` only by [`Self::report_append`], as when the appending thread is
    /// delayed.
    pub fn produce(
        &mut self,
        now: Monotonic,
        value: u64,
        acks_all: bool,
        report_later: bool,
        out: &mut Vec<Output>,
    ) -> bool {
        let Role::Leader { leader, waiting, .. } = &mut self.role else { return false };
        if acks_all && leader.is_under_min_isr() {
            return false;
        }
        let epoch = leader.leader_epoch().0;
        self.log.append(SimRecord { epoch, value });
        let end = self.log.end();
        if acks_all {
            waiting.push((end, value));
        }
        if report_later {
            self.unreported_end = Some(end);
            return true;
        }
        let effects = leader.on_append(now, Offset(end));
        self.perform(effects, out);
        true
    }

    /// Reports an append that was not reported yet.
    pub fn report_append(&mut self, now: Monotonic, out: &mut Vec<Output>) {
        let Some(end) = self.unreported_end.take() else { return };
        if let Role::Leader { leader, .. } = &mut self.role {
            let effects = leader.on_append(now, Offset(end));
            self.perform(effects, out);
        }
    }

    /// Ends the session of a follower after the leader has detected a disconnect.
    pub fn on_session_broken(
        &mut self,
        now: Monotonic,
        connection: ConnectionId,
        out: &mut Vec<Output>,
    ) {
        let Role::Leader { leader, sessions, .. } = &mut self.role else { return };
        let found = sessions.iter().find(|(_, session)| session.connection == connection);
        let Some(from) = found.map(|(from, _)| *from) else { return };
        let Some(session) = sessions.remove(&from) else { return };
        let mut all_effects = vec![];
        for (_, subscription) in session.outbox.subscriptions() {
            all_effects.push(leader.on_unsubscribed(now, from, subscription));
        }
        for effects in all_effects {
            self.perform(effects, out);
        }
    }

    /// The leader received a message from a follower.
    pub fn on_to_leader(
        &mut self,
        now: Monotonic,
        connection: ConnectionId,
        from: BrokerId,
        message: ToLeader,
        out: &mut Vec<Output>,
    ) {
        let Role::Leader { leader, sessions, .. } = &mut self.role else {
            out.push(Output::Close(connection));
            return;
        };
        match message {
            ToLeader::Open(open) => self.open_session(now, connection, from, open, out),
            ToLeader::Subscribe(requests) => {
                if let Some(request) = requests.into_iter().next() {
                    self.on_subscribe(now, connection, from, &request, out);
                }
            }
            // Acknowledgements from a replaced connection are handled as well.
            ToLeader::Acks(acks) => {
                if let Some(ack) = acks.into_iter().next() {
                    let end = Offset(self.log.end());
                    let effects = leader.on_ack(now, from, ack.subscription, ack.durable, || end);
                    if let Some(session) = sessions.get_mut(&from)
                        && let Some(slot) = session.outbox.slot(TP)
                    {
                        session.outbox.on_acknowledged(slot, ack.subscription, ack.durable);
                    }
                    self.perform(effects, out);
                }
            }
            ToLeader::Unsubscribe(ended) => {
                if let Some(PartitionUnsubscribe { tp, subscription }) = ended.into_iter().next() {
                    if let Some(session) = sessions.get_mut(&from) {
                        session.outbox.unsubscribe(tp, subscription);
                    }
                    let effects = leader.on_unsubscribed(now, from, subscription);
                    self.perform(effects, out);
                }
            }
            ToLeader::Credit(_)
            | ToLeader::Pause(_)
            | ToLeader::ThrottleGrant(_)
            | ToLeader::ReadsStore(_) => {}
        }
    }

    fn open_session(
        &mut self,
        now: Monotonic,
        connection: ConnectionId,
        from: BrokerId,
        open: OpenRequest,
        out: &mut Vec<Output>,
    ) {
        let Role::Leader { sessions, .. } = &self.role else { return };
        let old = sessions.get(&from).map(|session| session.connection);
        if let Some(old) = old.filter(|old| *old < connection) {
            out.push(Output::Close(old));
            self.on_session_broken(now, old, out);
        }
        let Role::Leader { sessions, .. } = &mut self.role else { return };
        sessions.entry(from).or_insert(Session {
            connection,
            broker_epoch: open.broker_epoch.0,
            outbox: Outbox::default(),
        });
    }

    fn on_subscribe(
        &mut self,
        now: Monotonic,
        connection: ConnectionId,
        from: BrokerId,
        request: &PartitionSubscribe,
        out: &mut Vec<Output>,
    ) {
        let Role::Leader { leader, sessions, tail_start, .. } = &mut self.role else { return };
        let session = sessions.get_mut(&from).filter(|session| session.connection == connection);
        let Some(session) = session else {
            out.push(Output::Close(connection));
            return;
        };
        let broker_epoch = BrokerEpoch(session.broker_epoch);
        let append_effects = leader.on_append(now, Offset(self.log.end()));
        let (response, effects) = leader.on_subscribe(now, from, broker_epoch, request, &self.log);
        let PartitionSubscribe { leader_epoch, subscription, log, .. } = *request;
        if matches!(response, SubscribeResponse::Accepted(_)) {
            let is_in_memory = log.end.0 >= *tail_start;
            let stream = if is_in_memory { StreamKind::Live } else { StreamKind::CatchUp };
            let slot = session.outbox.subscribe(TP, leader_epoch, subscription, log.end, stream);
            session.outbox.mark_data(slot, subscription);
        } else {
            session.outbox.end(TP);
        }
        let response = PartitionSubscribeResponse { tp: TP, subscription, response };
        let message = ToFollower::Subscribed(vec![response]);
        out.push(Output::ToFollower(connection, message, StreamKind::Live, vec![]));
        self.perform(append_effects, out);
        self.perform(effects, out);
    }

    /// Sends the next records on this stream to a follower, `records_max` at most, and marked watermarks.
    pub fn send(
        &mut self,
        to: BrokerId,
        stream: StreamKind,
        records_max: usize,
        out: &mut Vec<Output>,
    ) {
        let Role::Leader { leader, sessions, tail_start, .. } = &mut self.role else { return };
        let Some(session) = sessions.get_mut(&to) else { return };
        let connection = session.connection;
        let (high_watermark, log_start) = (leader.high_watermark(), Offset(self.log.start()));
        if let Some(pending) = session.outbox.next(stream) {
            let from = pending.from.0;
            let in_memory = from >= *tail_start;
            let right_stream = if in_memory { StreamKind::Live } else { StreamKind::CatchUp };
            if right_stream != stream {
                out.push(Output::Count("switches"));
                let status = leader.followers().find(|follower| follower.id == to);
                let durable = status.and_then(|follower| follower.durable);
                let durable = durable.unwrap_or(Offset::UNKNOWN);
                session.outbox.switch_stream(&pending, right_stream, durable);
                return;
            }
            if from < self.log.start() {
                // The records were deleted, so the follower has to reset its log.
                let subscription = pending.subscription;
                session.outbox.end(TP);
                let code = ErrorCode::OffsetOutOfRange;
                let ended = EndedSubscription { tp: TP, subscription, code };
                let message = ToFollower::Ended(vec![ended]);
                out.push(Output::ToFollower(connection, message, StreamKind::Live, vec![]));
                return;
            }
            let end = self.log.end().min(from + records_max as i64);
            let records = (from..end).map(|offset| (offset, self.log.record(offset).unwrap()));
            let payload: Vec<u8> = records.flat_map(|(at, record)| batch(at, record)).collect();
            session.outbox.on_sent(&pending, Offset(end), Offset(self.log.end()));
            if end > from {
                let part = PartitionData {
                    tp: TP,
                    leader_epoch: pending.leader_epoch,
                    subscription: pending.subscription,
                    base_offset: pending.from,
                    bytes: payload.len() as u32,
                    high_watermark,
                    log_start,
                };
                let data = ToFollower::Data(DataHeader { parts: vec![part] });
                out.push(Output::ToFollower(connection, data, stream, payload));
            }
        }
        let watermarks = session.outbox.take_watermarks(8, |tp, subscription| {
            Some(PartitionWatermark { tp, subscription, high_watermark, log_start })
        });
        if !watermarks.is_empty() {
            let message = ToFollower::Watermarks(watermarks);
            out.push(Output::ToFollower(connection, message, StreamKind::Live, vec![]));
        }
    }
}

/// A batch with one record, whose value is in the base timestamp.
fn batch(offset: i64, record: SimRecord) -> Vec<u8> {
    let mut bytes = vec![0u8; HEADER_BYTES];
    bytes[8..12].copy_from_slice(&49i32.to_be_bytes());
    bytes[16] = 2;
    bytes[27..35].copy_from_slice(&record.value.to_be_bytes());
    bytes[57..61].copy_from_slice(&1i32.to_be_bytes());
    assign_base_offset(&mut bytes, Offset(offset), LeaderEpoch(record.epoch));
    bytes
}
