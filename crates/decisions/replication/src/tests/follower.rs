//! Tests of a follower.

use chronik_types::{
    ErrorCode, LeaderEpoch, LogVersion, Offset, Purged, TopicId, TopicPartition, Uuid,
};

use crate::*;

pub(super) const TP: TopicPartition =
    TopicPartition { topic_id: TopicId(Uuid([7; 16])), partition: 3 };

/// The epoch index of a log with these epochs and first offsets.
pub(super) fn epochs(
    entries: &[(i32, i64)],
    end: i64,
) -> impl Fn(LeaderEpoch) -> (LeaderEpoch, Offset) {
    let entries = entries.to_vec();
    move |requested| {
        let next = entries.partition_point(|(epoch, _)| *epoch <= requested.0);
        let epoch_end = entries.get(next).map_or(end, |(_, start)| *start);
        match next.checked_sub(1) {
            Some(at) => (LeaderEpoch(entries[at].0), Offset(epoch_end)),
            None => (LeaderEpoch::NONE, Offset::UNKNOWN),
        }
    }
}

pub(super) fn log(start: i64, end: i64, last_epoch: i32) -> LogPosition {
    let (start, end) = (Offset(start), Offset(end));
    let last_epoch = LeaderEpoch(last_epoch);
    LogPosition { start, end, durable: end, last_epoch, ..LogPosition::EMPTY }
}

/// A follower with records up to offset 10 that has requested a subscription.
fn follower() -> (Follower, SubscriptionId) {
    let mut follower = Follower::new(TP, LeaderEpoch(5), log(0, 10, 4), Offset(6));
    let id = SubscriptionId(1);
    let _ = follower.subscribe(id, log(0, 10, 4));
    (follower, id)
}

fn accepted(high_watermark: i64) -> SubscribeResponse {
    SubscribeResponse::Accepted(LeaderWatermarks {
        high_watermark: Offset(high_watermark),
        log_start: Offset(2),
    })
}

fn part(subscription: SubscriptionId, base: i64) -> PartitionData {
    PartitionData {
        tp: TP,
        leader_epoch: LeaderEpoch(5),
        subscription,
        base_offset: Offset(base),
        bytes: 61,
        high_watermark: Offset(11),
        log_start: Offset(2),
    }
}

fn batch(offset: i64, epoch: i32) -> Vec<u8> {
    let mut bytes = vec![0u8; 61];
    bytes[8..12].copy_from_slice(&49i32.to_be_bytes());
    bytes[16] = 2;
    chronik_protocol::batch::assign_base_offset(&mut bytes, Offset(offset), LeaderEpoch(epoch));
    bytes
}

#[test]
fn data_must_continue_the_log_in_the_current_subscription_and_epoch() {
    let (mut follower, id) = follower();
    let _ = follower.on_subscribed(id, &accepted(8), &epochs(&[(4, 0)], 10));
    let check = |part: &PartitionData, bytes: &[u8]| follower.check_data(part, bytes);
    assert_eq!(check(&part(id, 10), &batch(10, 5)), Ok(()));
    assert_eq!(check(&part(SubscriptionId(9), 10), &batch(10, 5)), Err(DataError::Stale));
    let gap = |found| Err(DataError::NotContiguous { end: Offset(10), found: Offset(found) });
    assert_eq!(check(&part(id, 11), &batch(11, 5)), gap(11));
    assert_eq!(check(&part(id, 10), &batch(9, 5)), gap(9));
    for epoch in [6, 3] {
        let error = check(&part(id, 10), &batch(10, epoch));
        assert!(matches!(error, Err(DataError::Epoch { .. })), "{error:?}");
    }
    assert_eq!(check(&part(id, 10), &batch(10, 5)[..40]), Err(DataError::Malformed));
    assert_eq!(check(&part(id, 10), b""), Ok(()));
}

#[test]
fn high_watermark_follows_the_leader_up_to_the_log_end() {
    let (mut follower, id) = follower();
    let update = |high_watermark: Option<i64>, log_start: Option<i64>| FollowerUpdate {
        high_watermark: high_watermark.map(Offset),
        log_start: log_start.map(Offset),
    };
    let unchanged = FollowerUpdate::default();
    assert_eq!(follower.on_watermark(id, Offset(9), Offset(0)), unchanged, "not accepted yet");
    let outcome = follower.on_subscribed(id, &accepted(12), &epochs(&[(4, 0)], 10));
    assert_eq!(outcome, SubscribeOutcome::Follow { update: update(Some(10), Some(2)), ack: None });
    let appended = LogPosition { durable: Offset(10), ..log(2, 11, 5) };
    assert_eq!(follower.on_appended(&part(id, 10), appended), update(Some(11), None));
    assert_eq!(follower.on_watermark(id, Offset(3), Offset(1)), unchanged, "it never decreases");
    let ack = follower.on_durable(appended).unwrap();
    assert_eq!((ack.durable, ack.log_start), (Offset(10), Offset(2)), "a new log start offset");
    assert_eq!(follower.on_durable(appended), None, "no new records are durable");
    let ack = follower.on_durable(log(2, 11, 5)).unwrap();
    assert_eq!((ack.subscription, ack.durable), (id, Offset(11)));
    follower.on_unsubscribed();
    assert_eq!(follower.on_durable(log(2, 11, 5)), None, "there is no subscription");
}

#[test]
fn data_implies_that_the_subscription_was_accepted() {
    let (mut follower, id) = follower();
    assert_eq!(follower.check_data(&part(id, 10), &batch(10, 5)), Ok(()));
    let update = follower.on_appended(&part(id, 10), log(2, 11, 5));
    assert_eq!(update.high_watermark, Some(Offset(11)));
    assert_eq!(follower.accepted_subscription(), Some(id));
    let outcome = follower.on_subscribed(id, &accepted(8), &epochs(&[(4, 0), (5, 10)], 11));
    let SubscribeOutcome::Follow { ack: Some(ack), .. } = outcome else { panic!("{outcome:?}") };
    assert_eq!(ack.durable, Offset(11));
}

#[test]
fn truncation_below_the_high_watermark_is_reported_and_negative_offsets_become_zero() {
    let on_response = |response| {
        let (mut follower, id) = follower();
        follower.on_subscribed(id, &response, &epochs(&[(4, 0)], 10))
    };
    let diverges =
        |epoch, end| SubscribeResponse::Diverges { epoch: LeaderEpoch(epoch), end: Offset(end) };
    for (end, to, is_committed) in [(8, 8, false), (3, 3, true), (i64::MIN, 0, true)] {
        assert_eq!(on_response(diverges(4, end)), SubscribeOutcome::Truncate { to: Offset(to) });

        let (follower, _) = follower();
        let lost = follower.committed_beyond_leader(&diverges(4, end), &epochs(&[(4, 0)], 10));
        assert_eq!(lost, is_committed.then(|| Offset(to)..follower.high_watermark()));
    }
    let purged = Purged { end: Offset(7), source: LogVersion(1) };
    assert_eq!(
        on_response(SubscribeResponse::Reset { start: Offset(-9), purged }),
        SubscribeOutcome::Reset { start: Offset(0), purged }
    );
    let code = ErrorCode::NotLeaderOrFollower;
    assert_eq!(on_response(SubscribeResponse::Refused(code)), SubscribeOutcome::Refused(code));
}

#[test]
fn log_is_reset_instead_of_truncated_in_its_compacted_part() {
    let outcome = |end: i64| {
        let log = LogPosition { compacted_end: Offset(5), ..log(0, 10, 4) };
        let mut follower = Follower::new(TP, LeaderEpoch(5), log, Offset(6));
        let _ = follower.subscribe(SubscriptionId(1), log);
        let response = SubscribeResponse::Diverges { epoch: LeaderEpoch(4), end: Offset(end) };
        follower.on_subscribed(SubscriptionId(1), &response, &epochs(&[(4, 0)], 10))
    };
    let truncate = SubscribeOutcome::Truncate { to: Offset(5) };
    assert_eq!(outcome(5), truncate);
    let purged = Purged::default();
    assert_eq!(outcome(4), SubscribeOutcome::Reset { start: Offset(0), purged });
}
