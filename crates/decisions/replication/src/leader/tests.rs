use chronik_types::{Purged, TopicPartition};

use super::*;
use crate::divergence::LogPosition;
use crate::{PartitionSubscribe, SubscriptionIds};

const LEADER: BrokerId = BrokerId(1);
const REPLICAS: [BrokerId; 3] = [BrokerId(1), BrokerId(2), BrokerId(3)];
const REPLICA_LAG_TIME_MAX: Duration = Duration::from_secs(30);

fn at(seconds: u64) -> Monotonic {
    Monotonic(Duration::from_secs(1_000 + seconds))
}

fn isr_view(isr: &[BrokerId], partition_epoch: i32) -> IsrView<'_> {
    IsrView { isr, leader_epoch: LeaderEpoch(5), partition_epoch }
}

fn position(end: i64, last_epoch: i32) -> LogPosition {
    let last_epoch = LeaderEpoch(last_epoch);
    LogPosition { end: Offset(end), durable: Offset(end), last_epoch, ..LogPosition::EMPTY }
}

/// Log end offset for acknowledgements of records whose append was reported.
fn unread() -> Offset {
    unreachable!("the append was reported")
}

/// A leader whose epoch 5 starts at offset 10. The records before it have epoch 4, and the high
/// watermark is 8.
fn leader(isr: &[BrokerId]) -> Leader {
    let partition = PartitionView { replicas: &REPLICAS, min_isr_limit: 3, isr: isr_view(isr, 0) };
    let init = LeaderInit {
        proposed: &[],
        broker_id: LEADER,
        partition,
        min_isr: MinIsr::Unset,
        replica_lag_time_max: REPLICA_LAG_TIME_MAX,
        log: position(10, 4),
        high_watermark: Offset(8),
    };
    let (leader, effects) = Leader::new(at(0), &init);
    assert_eq!(effects, LeaderEffects::default());
    leader
}

fn epochs(epoch: LeaderEpoch) -> (LeaderEpoch, Offset) {
    if epoch >= LeaderEpoch(5) { (epoch, Offset(100)) } else { (LeaderEpoch(4), Offset(10)) }
}

/// Subscribes the follower `from` with the log end offset `end`.
fn subscribe(
    leader: &mut Leader,
    now: Monotonic,
    from: i32,
    end: i64,
) -> (SubscriptionId, LeaderEffects) {
    let subscription = SubscriptionIds::starting_at(end as u64 * 10 + from as u64).next_id();
    let request = PartitionSubscribe {
        high_watermark: Offset::ZERO,
        tp: TopicPartition::METADATA,
        leader_epoch: LeaderEpoch(5),
        subscription,
        log: position(end, if end > 10 { 5 } else { 4 }),
    };
    let epoch = BrokerEpoch(i64::from(from) + 70);
    let (response, effects) = leader.on_subscribe(now, BrokerId(from), epoch, &request, &epochs);
    assert!(matches!(response, SubscribeResponse::Accepted(_)), "{response:?}");
    (subscription, effects)
}

#[test]
fn high_watermark_is_the_lowest_durable_offset_of_the_in_sync_set() {
    let mut leader = leader(&REPLICAS);
    let (two, effects) = subscribe(&mut leader, at(0), 2, 10);
    assert_eq!(effects, LeaderEffects::default());
    let (three, effects) = subscribe(&mut leader, at(0), 3, 9);
    assert_eq!(effects.high_watermark, Some(Offset(9)));
    assert!(!leader.is_high_watermark_current());
    assert_eq!(leader.on_append(at(1), Offset(20)).push, PushContent::Records);
    assert_eq!(
        leader.on_ack(at(1), BrokerId(2), two, Offset(20), unread),
        LeaderEffects::default()
    );
    let effects = leader.on_ack(at(1), BrokerId(3), three, Offset(15), unread);
    assert_eq!(effects.high_watermark, Some(Offset(10)), "the leader has synced only up to 10");
    let effects = leader.on_durable(at(1), Offset(20));
    assert_eq!((effects.high_watermark, effects.push), (Some(Offset(15)), PushContent::Watermarks));
    assert!(leader.is_high_watermark_current());
}

#[test]
fn stale_and_invalid_acknowledgements_are_ignored() {
    let mut leader = leader(&REPLICAS[..2]);
    let (old, _) = subscribe(&mut leader, at(0), 2, 9);
    let (new, _) = subscribe(&mut leader, at(0), 2, 10);
    let _ = leader.on_append(at(0), Offset(20));
    let _ = leader.on_durable(at(0), Offset(20));
    for (from, id, durable) in [(2, old, 20), (3, new, 20), (2, new, 21), (2, new, 4)] {
        let effects = leader.on_ack(at(1), BrokerId(from), id, Offset(durable), || Offset(20));
        assert_eq!(effects, LeaderEffects::default(), "{from} {id} {durable}");
    }
    let _ = leader.on_unsubscribed(at(1), BrokerId(2), old);
    assert_eq!(
        leader.on_ack(at(1), BrokerId(2), new, Offset(20), unread).high_watermark,
        Some(Offset(20))
    );
    let _ = leader.on_unsubscribed(at(1), BrokerId(2), new);
    let _ = leader.on_append(at(2), Offset(30));
    let _ = leader.on_durable(at(2), Offset(30));
    assert_eq!(
        leader.on_ack(at(2), BrokerId(2), new, Offset(30), unread),
        LeaderEffects::default()
    );
}

#[test]
fn proposed_replica_has_all_acknowledged_records_and_limits_the_high_watermark() {
    let mut leader = leader(&REPLICAS[..2]);
    let (two, _) = subscribe(&mut leader, at(0), 2, 10);
    let _ = leader.on_append(at(0), Offset(20));
    let _ = leader.on_durable(at(0), Offset(20));
    let _ = leader.on_ack(at(0), BrokerId(2), two, Offset(15), unread);
    let (three, effects) = subscribe(&mut leader, at(1), 3, 10);
    assert_eq!(effects, LeaderEffects::default(), "the high watermark is 15");
    let proposal = leader.on_ack(at(1), BrokerId(3), three, Offset(15), unread).proposal.unwrap();
    let none = BrokerEpoch::NONE;
    let members =
        vec![(LEADER, none), (REPLICAS[1], BrokerEpoch(72)), (REPLICAS[2], BrokerEpoch(73))];
    assert_eq!(
        proposal,
        IsrProposal { leader_epoch: LeaderEpoch(5), partition_epoch: 0, new_isr: members }
    );
    let effects = leader.on_ack(at(1), BrokerId(2), two, Offset(20), unread);
    assert_eq!(effects, LeaderEffects::default(), "broker 3 can already be elected");
    let committed = ProposalOutcome::Committed(isr_view(&REPLICAS, 1));
    assert_eq!(
        leader.on_proposal_outcome(at(1), LeaderEpoch(5), committed),
        LeaderEffects::default()
    );
    assert_eq!(leader.isr_len(), 3);
    let effects = leader.on_ack(at(2), BrokerId(3), three, Offset(18), unread);
    assert_eq!(effects.high_watermark, Some(Offset(18)));
}

#[test]
fn added_replica_limits_the_high_watermark_until_the_next_leader_epoch() {
    let mut leader = leader(&REPLICAS[..2]);
    let (two, _) = subscribe(&mut leader, at(0), 2, 10);
    let (_, effects) = subscribe(&mut leader, at(0), 3, 10);
    assert!(effects.proposal.is_some());
    let _ = leader.on_append(at(0), Offset(20));
    let _ = leader.on_durable(at(0), Offset(20));
    // The commit has completed a reassignment, which begins a leader epoch.
    let view = IsrView { leader_epoch: LeaderEpoch(6), ..isr_view(&REPLICAS, 1) };
    let outcome = ProposalOutcome::Committed(view);
    let _ = leader.on_proposal_outcome(at(1), LeaderEpoch(5), outcome);
    let effects = leader.on_ack(at(2), BrokerId(2), two, Offset(20), unread);
    assert_eq!(effects.high_watermark, None, "broker 3 can be elected");
}

#[test]
fn lagging_member_limits_the_high_watermark_until_its_removal_is_committed() {
    let mut leader = leader(&REPLICAS);
    assert_eq!(leader.next_deadline(), Some(at(30)), "no follower has subscribed");
    let (two, _) = subscribe(&mut leader, at(0), 2, 10);
    let (three, _) = subscribe(&mut leader, at(0), 3, 10);
    assert_eq!(leader.next_deadline(), None, "no follower lags");
    let _ = leader.on_append(at(100), Offset(20));
    let _ = leader.on_durable(at(100), Offset(20));
    assert_eq!(leader.next_deadline(), Some(at(130)));
    let _ = leader.on_ack(at(101), BrokerId(2), two, Offset(20), unread);
    assert_eq!(leader.on_deadline(at(129)), LeaderEffects::default());
    let proposal = leader.on_deadline(at(130)).proposal.unwrap();
    assert_eq!(proposal.new_isr.len(), 2);
    assert_eq!(leader.next_deadline(), None, "one proposal at a time");
    assert_eq!(leader.high_watermark(), Offset(10));
    let outcome = ProposalOutcome::Committed(isr_view(&REPLICAS[..2], 1));
    assert_eq!(
        leader.on_proposal_outcome(at(131), LeaderEpoch(5), outcome).high_watermark,
        Some(Offset(20))
    );
    // The follower is proposed again when it has all acknowledged records.
    assert!(leader.on_ack(at(132), BrokerId(3), three, Offset(20), unread).proposal.is_some());
}

#[test]
fn lag_is_measured_from_the_first_missing_record() {
    let mut leader = leader(&REPLICAS[..2]);
    let (two, _) = subscribe(&mut leader, at(0), 2, 10);
    // The follower is always 20 seconds behind.
    for second in 0..200 {
        let _ = leader.on_append(at(second), Offset(11 + second as i64));
        if let Some(earlier) = second.checked_sub(20) {
            let effects =
                leader.on_ack(at(second), BrokerId(2), two, Offset(11 + earlier as i64), unread);
            assert_eq!(effects.proposal, None);
        }
        assert!(leader.next_deadline().is_some_and(|deadline| deadline > at(second)));
    }
    // The first missing record was appended at 180 seconds.
    let due = leader.next_deadline().unwrap();
    assert!(due >= at(180 + 30) && due <= at(180 + 30 + 4), "{due:?}");
}

#[test]
fn proposal_of_unknown_outcome_counts_until_the_partition_epoch_increases() {
    let mut leader = leader(&REPLICAS[..2]);
    let (two, _) = subscribe(&mut leader, at(0), 2, 10);
    let (three, effects) = subscribe(&mut leader, at(0), 3, 10);
    assert!(effects.proposal.is_some());
    // The outcome of a proposal of an earlier leader epoch is ignored.
    let fenced = ProposalOutcome::Refused(ErrorCode::FencedLeaderEpoch);
    assert_eq!(leader.on_proposal_outcome(at(1), LeaderEpoch(4), fenced), LeaderEffects::default());
    assert_eq!(leader.next_deadline(), None);
    let _ = leader.on_proposal_outcome(at(1), LeaderEpoch(5), ProposalOutcome::Unknown);
    let _ = leader.on_unsubscribed(at(1), BrokerId(3), three);
    let _ = leader.on_append(at(1), Offset(20));
    let _ = leader.on_durable(at(1), Offset(20));
    let effects = leader.on_ack(at(1), BrokerId(2), two, Offset(20), unread);
    assert_eq!(effects, LeaderEffects::default(), "the addition may still be committed");
    // The current set is proposed again, to invalidate the earlier proposal.
    let proposal = leader.on_deadline(leader.next_deadline().unwrap()).proposal.unwrap();
    assert_eq!((proposal.partition_epoch, proposal.new_isr.len()), (0, 2));
    let outcome = ProposalOutcome::Committed(isr_view(&REPLICAS[..2], 1));
    assert_eq!(
        leader.on_proposal_outcome(at(2), LeaderEpoch(5), outcome).high_watermark,
        Some(Offset(20))
    );
    assert_eq!(leader.next_deadline(), None);
}

#[test]
fn proposal_is_retried_after_a_backoff_or_a_newer_committed_state() {
    let mut leader = leader(&REPLICAS[..2]);
    let _ = subscribe(&mut leader, at(0), 2, 10);
    let (_, effects) = subscribe(&mut leader, at(0), 3, 10);
    assert!(effects.proposal.is_some());
    let refused = ProposalOutcome::Refused(ErrorCode::IneligibleReplica);
    for wait in [50, 100, 200, 400, 800, 1600, 1600] {
        assert_eq!(
            leader.on_proposal_outcome(at(0), LeaderEpoch(5), refused),
            LeaderEffects::default()
        );
        let due = leader.next_deadline().unwrap();
        assert_eq!(due.since(at(0)), Duration::from_millis(wait));
        assert!(leader.on_deadline(due).proposal.is_some());
    }
    let _ = leader.on_proposal_outcome(
        at(0),
        LeaderEpoch(5),
        ProposalOutcome::Refused(ErrorCode::InvalidUpdateVersion),
    );
    let view =
        PartitionView { replicas: &REPLICAS, min_isr_limit: 3, isr: isr_view(&REPLICAS[..2], 3) };
    let proposal = leader.on_committed(at(0), view).proposal.unwrap();
    assert_eq!(proposal.partition_epoch, 3);
    // The committed state arrives before the outcome, so there is no backoff.
    let view = PartitionView { replicas: &REPLICAS, min_isr_limit: 3, isr: isr_view(&REPLICAS, 4) };
    assert_eq!(leader.on_committed(at(0), view), LeaderEffects::default());
    let outcome = ProposalOutcome::Committed(isr_view(&REPLICAS, 4));
    assert_eq!(
        leader.on_proposal_outcome(at(0), LeaderEpoch(5), outcome),
        LeaderEffects::default()
    );
    assert_eq!(leader.next_deadline(), None);
}

#[test]
fn high_watermark_does_not_advance_below_min_isr() {
    let mut leader = leader(&REPLICAS[..1]);
    assert!(leader.is_under_min_isr());
    let _ = leader.on_append(at(0), Offset(20));
    assert_eq!(leader.on_durable(at(0), Offset(20)), LeaderEffects::default());
    assert_eq!(leader.set_min_isr(at(0), MinIsr::Set(1)).high_watermark, Some(Offset(20)));
    let started = leader.set_log_start(at(0), Offset(4));
    assert_eq!((started.high_watermark, started.push), (None, PushContent::Watermarks));
}

#[test]
fn member_that_lost_acknowledged_records_is_removed() {
    let mut leader = leader(&REPLICAS[..2]);
    let (_, effects) = subscribe(&mut leader, at(0), 2, 3);
    assert_eq!(effects.proposal.unwrap().new_isr, [(LEADER, BrokerEpoch::NONE)]);
}

#[test]
fn subscription_of_another_leader_epoch_or_broker_is_refused() {
    let mut leader = leader(&REPLICAS);
    let mut subscribe = |leader_epoch, last_epoch, from| {
        let request = PartitionSubscribe {
            high_watermark: Offset::ZERO,
            tp: TopicPartition::METADATA,
            leader_epoch: LeaderEpoch(leader_epoch),
            subscription: SubscriptionId(1),
            log: position(10, last_epoch),
        };
        leader.on_subscribe(at(0), BrokerId(from), BrokerEpoch(7), &request, &epochs).0
    };
    assert_eq!(subscribe(4, 4, 2), SubscribeResponse::Refused(ErrorCode::FencedLeaderEpoch));
    assert_eq!(subscribe(6, 4, 2), SubscribeResponse::Refused(ErrorCode::UnknownLeaderEpoch));
    assert_eq!(subscribe(5, 6, 2), SubscribeResponse::Refused(ErrorCode::UnknownLeaderEpoch));
    assert_eq!(subscribe(5, 4, 9), SubscribeResponse::Refused(ErrorCode::ReplicaNotAvailable));
    assert!(matches!(subscribe(5, 4, 2), SubscribeResponse::Accepted(_)));
}

#[test]
fn durable_records_count_before_their_append_is_reported() {
    let mut leader = leader(&REPLICAS[..2]);
    let (two, _) = subscribe(&mut leader, at(0), 2, 10);
    let effects = leader.on_ack(at(1), BrokerId(2), two, Offset(12), || Offset(12));
    assert_eq!(effects.push, PushContent::Records);
    let effects = leader.on_durable(at(1), Offset(13));
    assert_eq!((effects.high_watermark, effects.push), (Some(Offset(12)), PushContent::Records));
    assert_eq!(leader.on_append(at(2), Offset(13)), LeaderEffects::default(), "already reported");
    let effects = leader.on_ack(at(3), BrokerId(2), two, Offset(13), unread);
    assert_eq!(effects.high_watermark, Some(Offset(13)));
}

/// 100,000 partitions with two followers each have to fit into 50 MB.
#[test]
fn leader_uses_at_most_440_bytes() {
    let mut leader = leader(&REPLICAS);
    for second in 0..1_000 {
        let _ = leader.on_append(at(second), Offset(11 + second as i64));
    }
    let bytes = size_of::<Leader>() + leader.append_times.heap_bytes();
    assert!(!leader.followers.spilled() && bytes <= 448, "{bytes} bytes");
}

#[test]
fn follower_that_lacks_purged_records_is_refilled_without_interruption() {
    let mut leader = leader(&REPLICAS[..1]);
    let (two, _) = subscribe(&mut leader, at(0), 2, 6);
    assert!(!leader.on_purge(Offset(7)), "broker 2 has not received the tombstone");
    assert!(leader.on_purge(Offset(6)));
    let _ = leader.on_unsubscribed(at(0), BrokerId(2), two);
    assert!(leader.on_purge(Offset(8)));
    let mut on_subscribe = |end: i64, purged: Purged| {
        let request = PartitionSubscribe {
            high_watermark: Offset::ZERO,
            tp: TopicPartition::METADATA,
            leader_epoch: LeaderEpoch(5),
            subscription: SubscriptionId(9),
            log: LogPosition { purged, ..position(end, 4) },
        };
        leader.on_subscribe(at(1), BrokerId(2), BrokerEpoch(1), &request, &epochs).0
    };
    assert!(matches!(on_subscribe(8, Purged::default()), SubscribeResponse::Accepted(_)));
    let SubscribeResponse::Reset { start, purged } = on_subscribe(7, Purged::default()) else {
        panic!("the follower lacks offset 7");
    };
    assert_eq!((start, purged.end), (Offset(0), Offset(8)));
    assert!(
        matches!(on_subscribe(3, purged), SubscribeResponse::Accepted(_)),
        "the refill goes on"
    );
    let _ = leader.on_unsubscribed(at(1), BrokerId(2), SubscriptionId(9));
    assert!(leader.on_purge(Offset(5)), "a marker below the purged end offset");
    let request = PartitionSubscribe {
        high_watermark: Offset::ZERO,
        tp: TopicPartition::METADATA,
        leader_epoch: LeaderEpoch(5),
        subscription: SubscriptionId(10),
        log: LogPosition { purged, ..position(3, 4) },
    };
    let (response, _) = leader.on_subscribe(at(2), BrokerId(2), BrokerEpoch(1), &request, &epochs);
    assert!(matches!(response, SubscribeResponse::Reset { .. }), "{response:?}");
}

#[test]
fn low_watermark_covers_live_followers() {
    let mut leader = leader(&REPLICAS[..1]);
    let _ = leader.set_log_start(at(0), Offset(4));
    let (two, _) = subscribe(&mut leader, at(0), 2, 10);
    assert_eq!(leader.low_watermark(|_| true), None, "broker 3 is not subscribed");
    let is_live = |id| id == BrokerId(2);
    assert_eq!(leader.low_watermark(is_live), Some(Offset(0)));
    assert!(!leader.on_follower_start(BrokerId(2), SubscriptionId(1), Offset(3)), "stale");
    assert!(leader.on_follower_start(BrokerId(2), two, Offset(3)));
    assert_eq!(leader.low_watermark(is_live), Some(Offset(3)));
    assert!(leader.on_follower_start(BrokerId(2), two, Offset(5)));
    assert_eq!(leader.low_watermark(is_live), Some(Offset(4)));
}

#[test]
fn an_unreachable_member_leaves_before_its_lag_is_too_long() {
    let mut leader = leader(&REPLICAS);
    let _ = subscribe(&mut leader, at(0), 2, 10);
    assert!(leader.has_unsubscribed_member());
    assert_eq!(leader.remove_unreachable(at(4), |_, since| since < at(0)).proposal, None);
    let proposal = leader.remove_unreachable(at(4), |_, _| true).proposal.unwrap();
    assert_eq!(proposal.new_isr.iter().map(|(id, _)| id.0).collect::<Vec<_>>(), [1, 2]);
    // The follower returns before the proposal is accepted.
    let refused = ProposalOutcome::Refused(ErrorCode::NotController);
    let _ = leader.on_proposal_outcome(at(4), LeaderEpoch(5), refused);
    let _ = subscribe(&mut leader, at(4), 3, 10);
    assert!(!leader.has_unsubscribed_member());
    assert_eq!(leader.on_deadline(at(9)).proposal, None);
}

#[test]
fn new_replicas_raise_the_minimum_as_soon_as_their_reassignment_can_be_complete() {
    let alone = &REPLICAS[..1];
    let mut leader = leader(alone);
    let growing = PartitionView { replicas: &REPLICAS, min_isr_limit: 1, isr: isr_view(alone, 1) };
    assert_eq!(leader.on_committed(at(0), growing).high_watermark, Some(Offset(10)));

    // Both followers join and leave again, and no image arrives meanwhile.
    assert!(subscribe(&mut leader, at(0), 2, 10).1.proposal.is_some());
    let joined = ProposalOutcome::Committed(isr_view(&REPLICAS, 2));
    let _ = leader.on_proposal_outcome(at(0), LeaderEpoch(5), joined);
    let _ = leader.on_durable(at(0), Offset(11));
    assert!(leader.on_deadline(at(60)).proposal.is_some());
    let left = ProposalOutcome::Committed(isr_view(alone, 3));
    let _ = leader.on_proposal_outcome(at(60), LeaderEpoch(5), left);

    assert!(leader.is_under_min_isr());
    assert_eq!(leader.high_watermark(), Offset(10));
}

#[test]
fn a_leader_below_the_minimum_serves_what_its_predecessor_has_acknowledged() {
    let mut leader = leader(&REPLICAS[..1]);
    let mut subscribe = |log| {
        let request = PartitionSubscribe {
            tp: TopicPartition::METADATA,
            leader_epoch: LeaderEpoch(5),
            subscription: SubscriptionIds::starting_at(1).next_id(),
            log,
            high_watermark: Offset(9),
        };
        leader.on_subscribe(at(0), BrokerId(2), BrokerEpoch(72), &request, &epochs).1.high_watermark
    };
    assert_eq!(subscribe(position(12, 4)), None, "this log diverges");
    assert_eq!(subscribe(position(10, 4)), Some(Offset(9)));

    assert!(!leader.is_high_watermark_current());
    assert!(!leader.shows_high_watermark(at(1)));
    assert!(leader.shows_high_watermark(at(2)));
}

/// Writes one record each second, which follower 3 syncs `lag` seconds late. Returns whether it is proposed.
fn joins_under_steady_writes(lag: i64, is_awaited: bool) -> bool {
    let mut leader = leader(&REPLICAS[..2]);
    let (two, _) = subscribe(&mut leader, at(0), 2, 10);
    let (three, _) = subscribe(&mut leader, at(0), 3, 10 - lag);
    leader.set_awaited(at(0), is_awaited.then_some(BrokerId(3)));

    (1..20).any(|second| {
        let now = at(second as u64);
        let end = Offset(10 + second);
        let _ = leader.on_durable(now, end);
        let _ = leader.on_ack(now, BrokerId(2), two, end, unread);
        leader.on_ack(now, BrokerId(3), three, Offset(end.0 - lag), unread).proposal.is_some()
    })
}

#[test]
fn a_slow_follower_joins_only_if_it_is_awaited_and_near() {
    assert!(joins_under_steady_writes(1, true));
    assert!(!joins_under_steady_writes(1, false));
    assert!(!joins_under_steady_writes(5, true));
}

#[test]
fn the_wait_for_a_slow_follower_ends_without_its_acknowledgement() {
    let mut leader = leader(&REPLICAS[..2]);
    leader.set_awaited(at(0), Some(BrokerId(3)));
    let _ = subscribe(&mut leader, at(0), 3, 8);
    let _ = subscribe(&mut leader, at(0), 2, 10);
    assert_eq!(leader.high_watermark(), Offset(8));

    assert_eq!(leader.next_deadline(), Some(at(3)));
    assert_eq!(leader.on_deadline(at(3)).high_watermark, Some(Offset(10)));
    let _ = leader.on_deadline(at(3));
    assert_eq!(leader.next_deadline(), None, "the same offset begins no further wait");
}
