//! Tests of the outbox and of flow control.

use chronik_types::{LeaderEpoch, Offset, TopicPartition};

use super::follower::TP;
use crate::*;

fn tp(partition: i32) -> TopicPartition {
    TopicPartition { partition, ..TP }
}

/// Adds a subscription with records to send on the catch-up stream.
fn subscribe(outbox: &mut Outbox, partition: i32) -> (OutboxSlot, SubscriptionId) {
    let id = SubscriptionId(partition as u64);
    let slot = outbox.subscribe(tp(partition), LeaderEpoch(5), id, Offset(0), StreamKind::CatchUp);
    assert_eq!(outbox.mark_data(slot, id), Some(StreamKind::CatchUp));
    outbox.mark_data(slot, id);
    (slot, id)
}

#[test]
fn partitions_are_sent_in_turn() {
    let mut outbox = Outbox::default();
    subscribe(&mut outbox, 1);
    subscribe(&mut outbox, 2);
    let first = outbox.next(StreamKind::CatchUp).unwrap();
    outbox.on_sent(&first, Offset(4), Offset(9));
    assert_eq!(outbox.next(StreamKind::CatchUp).map(|pending| pending.tp), Some(tp(2)));
    let again = outbox.next(StreamKind::CatchUp).unwrap();
    assert_eq!((again.tp, again.from), (tp(1), Offset(4)));
    assert_eq!(outbox.next(StreamKind::CatchUp), None, "each is queued at most once");
}

#[test]
fn subscription_changes_its_stream_when_all_records_are_acknowledged() {
    let mut outbox = Outbox::default();
    let (slot, id) = subscribe(&mut outbox, 1);
    let pending = outbox.next(StreamKind::CatchUp).unwrap();
    outbox.on_sent(&pending, Offset(4), Offset(4));
    assert_eq!(outbox.switch_stream(&pending, StreamKind::Live, Offset(2)), None);
    assert_eq!(outbox.mark_data(slot, id), None);
    assert_eq!(outbox.on_acknowledged(slot, id, Offset(3)), None);
    assert_eq!(outbox.on_acknowledged(slot, id, Offset(4)), Some(StreamKind::Live));
    let live = outbox.next(StreamKind::Live).unwrap();
    assert_eq!((live.tp, live.from), (tp(1), Offset(4)));
}

#[test]
fn ended_subscription_does_not_affect_the_next_one_in_its_slot() {
    let mut outbox = Outbox::default();
    let (slot, id) = subscribe(&mut outbox, 1);
    let pending = outbox.next(StreamKind::CatchUp).unwrap();
    assert!(outbox.unsubscribe(tp(1), id));
    let next = SubscriptionId(3);
    let reused = outbox.subscribe(tp(3), LeaderEpoch(5), next, Offset(7), StreamKind::CatchUp);
    assert_eq!(reused, slot);
    outbox.on_sent(&pending, Offset(9), Offset(20));
    assert_eq!(outbox.mark_data(slot, id), None);
    assert_eq!(outbox.next(StreamKind::CatchUp), None);
}

#[test]
fn credit_limits_the_bytes_in_flight_but_not_the_size_of_a_batch() {
    let mut credit = Credit::new(100);
    credit.spend(160);
    assert!(!credit.is_open());
    assert!(!credit.grant(60));
    assert!(credit.grant(25));
    assert_eq!(credit.available(), 25);
    let mut window = CreditWindow::new(100);
    assert_eq!(window.on_consumed(20), None);
    assert_eq!(window.on_consumed(20), Some(40));
}

#[test]
fn watermarks_do_not_wait_behind_records_for_the_store() {
    for (stream, is_sent_alone) in [(StreamKind::Live, false), (StreamKind::Store, true)] {
        let mut outbox = Outbox::default();
        let id = SubscriptionId(1);
        let slot = outbox.subscribe(TP, LeaderEpoch(5), id, Offset(0), stream);
        outbox.mark_data(slot, id);
        outbox.mark_watermark(slot, id);
        let pending = outbox.next(stream).unwrap();
        outbox.on_sent(&pending, Offset(4), Offset(4));

        let mut is_marked = false;
        outbox.take_watermarks(1, |_, _| {
            is_marked = true;
            None
        });
        assert_eq!(is_marked, is_sent_alone, "{stream:?}");
    }
}
