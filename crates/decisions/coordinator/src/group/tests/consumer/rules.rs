//! Tests of individual rules of consumer groups that are hard to express as a scenario.

use chronik_protocol::messages::*;
use chronik_protocol::records::{ConsumerGroupPartitionMetadataValue, RecordKey};
use chronik_types::{ErrorCode, Offset};

use super::{heartbeat, join_heartbeat, list, listed, response};
use crate::group::record::{encode, encode_key};
use crate::group::tests::harness::{
    Event, Harness, Logged, commit_request, join_request, last_response,
};
use crate::group::{ConsumerGroupHeartbeat, GroupType, HeartbeatOutcome, JoinGroup, PatternQuery};
use crate::tests::harness::compacted;
use crate::{Record, Release};

fn code(events: &[Event]) -> ErrorCode {
    ErrorCode::from_code(response(events).error_code).unwrap()
}

fn records(events: &[Event]) -> usize {
    events.iter().filter(|event| matches!(event, Event::Record(_))).count()
}

fn commit(harness: &mut Harness, group: &str) {
    harness.send(
        "x",
        9,
        &commit_request(group, "t", vec![OffsetCommitRequestPartition::default()]),
    );
}

#[test]
pub(crate) fn a_heartbeat_waits_only_for_the_records_of_its_own_group() {
    let mut harness = Harness::new();
    let release = |harness: &mut Harness| {
        assert_eq!(records(&harness.beat("a", &heartbeat("a", 2))), 0);
        harness.release
    };
    harness.high_watermark = Some(Offset::ZERO);
    harness.beat("a", &join_heartbeat("a", &["t"]));
    assert_eq!(release(&mut harness), Release::WhenReplicated);
    harness.high_watermark = Some(Offset::ZERO.after_records(harness.log.len()));
    commit(&mut harness, "other");
    assert_eq!(release(&mut harness), Release::Immediately);
    // After a load, any record above the high watermark can be one of the group.
    harness.restart();
    assert_eq!(release(&mut harness), Release::WhenReplicated);
}

#[test]
pub(crate) fn the_last_group_record_decides_the_type_and_other_records_get_tombstones() {
    let mut harness = Harness::new();
    commit(&mut harness, "g");
    let request = join_request("g", "", &[("range", &["t"])]);
    harness.send("old", 3, &JoinGroup { request: &request, member_uuid: Default::default() });
    harness.advance(100_000);
    harness.beat("a", &join_heartbeat("a", &["t"]));
    // As if the tombstone of the classic group had been purged before its record. Kafka 4.0 has the second key.
    harness.log.retain(|entry| entry.record().unwrap().value.is_some());
    let key = encode_key(RecordKey::CONSUMER_GROUP_PARTITION_METADATA, "g", None);
    let value = Some(encode(&ConsumerGroupPartitionMetadataValue::default(), 0));
    harness.log.push(Record { key, value }.into());
    harness.restart();
    assert_eq!(harness.shard.groups["g"].membership.group_type(), GroupType::Consumer);
    assert_eq!(code(&harness.beat("a", &heartbeat("a", 3))), ErrorCode::None);
    harness.advance(0);
    let remaining = compacted(&harness.log, harness.log.len(), false);
    let kind = |(_, entry): &(_, &Logged)| {
        RecordKey::decode(&entry.record().unwrap().key).unwrap().version()
    };
    assert_eq!(remaining.iter().map(kind).collect::<Vec<_>>(), [1, 5, 3, 7, 6, 8]);
}

#[test]
fn invalid_heartbeats_are_rejected_and_create_no_group() {
    type Flaw = fn(&mut ConsumerGroupHeartbeatRequest<'static>);
    let flaws: [(Flaw, ErrorCode); 12] = [
        (|r| r.group_id = " ".into(), ErrorCode::InvalidRequest),
        (|r| r.member_id = " ".into(), ErrorCode::InvalidRequest),
        (|r| r.instance_id = Some("".into()), ErrorCode::InvalidRequest),
        (|r| r.rack_id = Some("".into()), ErrorCode::InvalidRequest),
        (|r| r.rebalance_timeout_ms = -1, ErrorCode::InvalidRequest),
        (|r| r.topic_partitions = None, ErrorCode::InvalidRequest),
        (|r| r.subscribed_topic_names = None, ErrorCode::InvalidRequest),
        (|r| r.member_epoch = -2, ErrorCode::InvalidRequest),
        (|r| r.member_epoch = i32::MIN, ErrorCode::InvalidRequest),
        (|r| r.server_assignor = Some("é".repeat(16_000).into()), ErrorCode::UnsupportedAssignor),
        (|r| r.member_epoch = 1, ErrorCode::GroupIdNotFound),
        (|r| r.member_epoch = -1, ErrorCode::GroupIdNotFound),
    ];
    let mut harness = Harness::new();
    for (flaw, expected) in flaws {
        let mut request = join_heartbeat("a", &["t"]);
        flaw(&mut request);
        let events = harness.beat("a", &request);
        assert_eq!((code(&events), harness.shard.groups.len()), (expected, 0));
        assert!(response(&events).error_message.as_ref().unwrap().len() <= 1000);
    }
}

#[test]
fn the_longest_strings_of_a_request_fit_into_records() {
    let mut harness = Harness::new();
    let longest = "x".repeat(32_767);
    let mut request = join_heartbeat(&longest, &[&longest]);
    request.group_id = longest.as_str().into();
    request.instance_id = Some(longest.as_str().into());
    assert_eq!(code(&harness.beat(&longest, &request)), ErrorCode::None);
    harness.check_log();
}

#[test]
fn a_shard_with_its_share_of_groups_refuses_another() {
    let mut harness = Harness::new();
    harness.shard.config.groups_max = 1;
    commit(&mut harness, "other");
    assert_eq!(code(&harness.beat("a", &join_heartbeat("a", &["t"]))), ErrorCode::PolicyViolation);
}

#[test]
fn a_target_from_a_clock_that_was_ahead_does_not_delay_the_next() {
    let mut harness = Harness::new();
    harness.now_ms = 3_600_000;
    harness.beat("a", &join_heartbeat("a", &["t"]));
    harness.now_ms = 1;
    harness.restart();
    assert_eq!(response(&harness.beat("b", &join_heartbeat("b", &["t"]))).member_epoch, 3);
}

#[test]
fn a_group_that_is_too_large_for_the_record_of_a_classic_one_keeps_its_type() {
    for (bytes, expected) in [(0, GroupType::Classic), (5 << 20, GroupType::Consumer)] {
        let mut harness = Harness::new();
        harness.beat("a", &join_heartbeat("a", &["t"]));
        let mut request = join_request("g", "b", &[("range", &["t"])]);
        request.protocols[0].metadata.to_mut().extend(vec![0; bytes]);
        harness.send("b", 9, &JoinGroup { request: &request, member_uuid: Default::default() });
        assert_eq!(code(&harness.beat("a", &heartbeat("a", -1))), ErrorCode::None);
        assert_eq!(harness.shard.groups["g"].membership.group_type(), expected);
    }
}

/// The query that a heartbeat of `a` returns.
fn query(harness: &mut Harness) -> Option<PatternQuery> {
    let request = heartbeat("a", harness.consumers().member("a").unwrap().current.epoch);
    let heartbeat = ConsumerGroupHeartbeat {
        request: &request,
        member_uuid: Default::default(),
        matches: None,
    };
    match last_response(&harness.send("a", 1, &heartbeat)) {
        HeartbeatOutcome::Response(_, query) => query.clone(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_pattern_is_matched_against_new_topics_once_and_against_all_every_ten_minutes() {
    let mut harness = Harness::new();
    let mut request = join_heartbeat("a", &[]);
    request.subscribed_topic_regex = Some(".*".into());
    harness.beat("a", &request);
    // The number of topics whose rights a query checks.
    let matched = |harness: &mut Harness| {
        let count = std::cell::Cell::new(0);
        let matches =
            query(harness)?.run(&harness.image, |_| count.replace(count.get() + 1) < usize::MAX);
        harness.send("broker", 0, &matches.unwrap());
        Some(count.get())
    };
    assert_eq!(matched(&mut harness), None);
    harness.create_topic("v", 1);
    assert!(query(&mut harness).is_some() && query(&mut harness).is_none(), "one query at a time");
    harness.advance(10_000);
    assert_eq!([matched(&mut harness), matched(&mut harness)], [Some(1), None]);
    let later = (0..20).map(|_| {
        harness.advance(30_000);
        matched(&mut harness)
    });
    assert_eq!(later.flatten().collect::<Vec<_>>(), [3]);
    harness.restart();
    assert_eq!(matched(&mut harness), Some(3));
    (0..1_025).for_each(|number| _ = harness.create_topic(&format!("n{number}"), 1));
    assert_eq!(matched(&mut harness), Some(1_028), "the shard has forgotten one");
}

#[test]
fn an_invalid_pattern_gets_its_error_from_the_query() {
    let mut harness = Harness::new();
    let mut request = join_heartbeat("a", &[]);
    request.subscribed_topic_regex = Some("(".into());
    let heartbeat = ConsumerGroupHeartbeat {
        request: &request,
        member_uuid: Default::default(),
        matches: None,
    };
    let events = harness.send("a", 1, &heartbeat);
    let HeartbeatOutcome::NewPattern(query) = last_response(&events) else { panic!("{events:?}") };
    let error = query.clone().run(&harness.image, |_| true).unwrap_err();
    assert_eq!((error.code, harness.shard.groups.len()), (ErrorCode::InvalidRegularExpression, 0));
}

#[test]
fn ten_thousand_members_need_two_targets_and_a_few_records_each() {
    let mut harness = Harness::new();
    harness.checks_each_call = false;
    harness.create_topic("large", 10_000);
    harness.advance(1);
    let names: Vec<_> = (0..10_000).map(|number| format!("m{number}")).collect();
    for name in &names {
        let events = harness.beat(name, &join_heartbeat(name, &["large"]));
        assert!(response(&events).member_epoch == 2 && records(&events) <= 5);
    }
    harness.advance(1_000);
    let events = harness.beat("m0", &heartbeat("m0", 2));
    assert_eq!(records(&events), 10_002);
    let kept = listed(&response(&events).assignment.as_ref().unwrap().topic_partitions);
    let revoked =
        ConsumerGroupHeartbeatRequest { topic_partitions: Some(list(&kept)), ..heartbeat("m0", 2) };
    harness.beat("m0", &revoked);
    for name in &names[1..] {
        assert_eq!(records(&harness.beat(name, &heartbeat(name, 2))), 1);
    }
    assert_eq!(harness.shard.groups["g"].membership.state_name(), "Stable");
    assert_eq!(records(&harness.beat("m1", &heartbeat("m1", 10_001))), 0);
    assert_eq!(records(&harness.beat("m1", &heartbeat("m1", -1))), 4);
    crate::Shard::check(&harness.shard);
}
