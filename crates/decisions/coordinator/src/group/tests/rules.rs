//! Tests of individual rules that are hard to express as a scenario.

use std::time::Duration;

use chronik_protocol::codec::Encode as _;
use chronik_protocol::codec::Writer;
use chronik_protocol::messages::*;
use chronik_types::{ErrorCode, Offset};

use super::harness::{
    Event, HOST, Harness, at, commit_request, config, join_request, last_response,
};
use crate::group::classic::GroupState;
use crate::group::{GroupShard, JoinGroup, OffsetFetch};
use crate::{ClientInfo, Phase, Release, ReplayError, Request, RequestId, Shard as _};

fn join(harness: &mut Harness, client: &str, protocols: &[&str]) -> Vec<Event> {
    let protocols: Vec<_> = protocols.iter().map(|name| (*name, &["t"][..])).collect();
    let request = join_request("g", "", &protocols);
    let member_uuid = harness.uuid();
    harness.send(client, 3, &JoinGroup { request: &request, member_uuid })
}

fn joined(events: &[Event]) -> &JoinGroupResponse<'static> {
    last_response(events)
}

#[test]
fn elected_protocol_is_supported_by_all_members_and_has_the_most_votes() {
    let mut harness = Harness::new();
    join(&mut harness, "a", &["only-a", "range", "sticky"]);
    join(&mut harness, "b", &["sticky", "range"]);
    join(&mut harness, "c", &["sticky", "range"]);
    harness.advance(6_000);
    assert_eq!(harness.classic("g").protocol.as_deref(), Some("sticky"));
    let events = join(&mut harness, "d", &["only-a"]);
    assert_eq!(joined(&events).error_code, ErrorCode::InconsistentGroupProtocol.code());
}

#[test]
fn new_members_extend_the_initial_delay_up_to_the_rebalance_timeout() {
    let mut harness = Harness::new();
    join(&mut harness, "a", &["range"]);
    for client in ["b", "c", "d"] {
        assert!(harness.advance(2_900).iter().all(|(_, events)| events.is_empty()));
        join(&mut harness, client, &["range"]);
    }
    // Members join at 0, 2.9, 5.8 and 8.7 s. The parts of the delay end at 3, 6, 9 and 12 s.
    let ended = harness.advance(60_000);
    let (at, _) = ended.iter().find(|(_, events)| !events.is_empty()).unwrap();
    assert_eq!(*at, 12_000);
}

#[test]
fn a_full_group_rejects_new_members() {
    let mut harness = Harness::new();
    for n in 0..config().group_members_max {
        assert!(join(&mut harness, &format!("m{n}"), &["range"]).is_empty());
    }
    let events = join(&mut harness, "late", &["range"]);
    let response = joined(&events);
    assert_eq!(response.error_code, ErrorCode::GroupMaxSizeReached.code());
    assert_eq!(response.member_id, "");
    harness.advance(6_000);
    let events = join(&mut harness, "late", &["range"]);
    assert_eq!(joined(&events).error_code, ErrorCode::GroupMaxSizeReached.code());
}

#[test]
fn load_with_a_lowered_size_limit_rebalances_and_rejects_the_last_member() {
    let mut harness = Harness::new();
    let ids = stable_group(&mut harness, &["a", "b", "c"]);
    harness.config.group_members_max = 2;
    harness.restart();
    assert!(matches!(harness.classic("g").state(), GroupState::PreparingRebalance(_)));
    let mut events = Vec::new();
    for (client, id) in ["a", "b", "c"].iter().zip(&ids) {
        let request = join_request("g", id, &[("range", &["t"])]);
        let member_uuid = harness.uuid();
        events.extend(harness.send(client, 3, &JoinGroup { request: &request, member_uuid }));
    }
    let is_rejection = |event: &Event| {
        let response = event.response::<JoinGroupResponse<'static>>();
        matches!(event, Event::Response(client, _) if client == "c")
            && response.is_some_and(|r| r.error_code == ErrorCode::GroupMaxSizeReached.code())
    };
    assert!(events.iter().any(is_rejection));
    assert_eq!(harness.classic("g").member_count(), 2);
}

/// Completes a rebalance of new members and returns their IDs.
fn stable_group(harness: &mut Harness, clients: &[&str]) -> Vec<String> {
    for client in clients {
        join(harness, client, &["range"]);
    }
    harness.advance(6_000);
    let group = harness.classic("g");
    let ids: Vec<_> = group.members().map(|member| member.id.to_string()).collect();
    let leader = group.leader.clone().unwrap();
    let request = SyncGroupRequest {
        group_id: "g".into(),
        generation_id: group.generation,
        member_id: leader.to_string().into(),
        ..Default::default()
    };
    harness.send("leader", 5, &request);
    assert_eq!(harness.classic("g").state(), GroupState::Stable);
    ids
}

#[test]
fn a_repeated_join_rejects_the_waiting_join() {
    let mut harness = Harness::new();
    let ids = stable_group(&mut harness, &["a", "b"]);
    let request = join_request("g", &ids[0], &[("range", &["t"])]);
    let member_uuid = harness.uuid();
    let request = JoinGroup { request: &request, member_uuid };
    assert!(harness.send("first", 3, &request).is_empty());
    let events = harness.send("second", 3, &request);
    assert!(matches!(&events[..], [Event::Response(client, _)] if client == "first"));
    assert_eq!(joined(&events).error_code, ErrorCode::RebalanceInProgress.code());
}

#[test]
fn rebalance_timeout_of_version_0_is_the_session_timeout() {
    let mut harness = Harness::new();
    let mut request = join_request("g", "", &[("range", &["t"])]);
    request.rebalance_timeout_ms = -1;
    let member_uuid = harness.uuid();
    harness.send("a", 0, &JoinGroup { request: &request, member_uuid });
    assert_eq!(harness.classic("g").rebalance_timeout(), Duration::from_secs(10));
}

#[test]
fn a_sync_with_another_protocol_is_rejected() {
    let mut harness = Harness::new();
    let ids = stable_group(&mut harness, &["a"]);
    let mut request = SyncGroupRequest {
        group_id: "g".into(),
        generation_id: 1,
        member_id: ids[0].as_str().into(),
        protocol_name: Some("sticky".into()),
        ..Default::default()
    };
    let events = harness.send("a", 5, &request);
    let response: &SyncGroupResponse<'_> = last_response(&events);
    assert_eq!(response.error_code, ErrorCode::InconsistentGroupProtocol.code());
    request.protocol_name = Some("range".into());
    request.protocol_type = Some("consumer".into());
    let events = harness.send("a", 5, &request);
    let response: &SyncGroupResponse<'_> = last_response(&events);
    assert_eq!(response.error_code, 0);
}

#[test]
fn offset_metadata_limit_counts_utf16_units_per_partition() {
    let mut harness = Harness::new();
    let partition = |index, metadata: String| OffsetCommitRequestPartition {
        partition_index: index,
        committed_metadata: Some(metadata.into()),
        ..Default::default()
    };
    let partitions = vec![
        partition(0, "ü".repeat(4096)),
        partition(1, "x".repeat(4097)),
        // 2049 surrogate pairs.
        partition(2, "\u{1F600}".repeat(2049)),
    ];
    let events = harness.send("x", 9, &commit_request("g", "t", partitions));
    assert!(matches!(events[..], [Event::Record(_), Event::Response(..)]), "{events:?}");
    let response: &OffsetCommitResponse<'_> = last_response(&events);
    let codes: Vec<_> = response.topics[0].partitions.iter().map(|p| p.error_code).collect();
    assert_eq!(codes, [0, 12, 12]);
}

const CLIENT: ClientInfo<'static> = ClientInfo {
    client_id: "c",
    host: HOST,
    api_version: 9,
    connection: crate::ClientConnection { number: 0, spans_terms: false, abandons_offsets: false },
};

#[test]
fn a_shard_that_is_not_active_rejects_requests() {
    fn rejected<R: Request<GroupShard>>(shard: &mut GroupShard, request: &R) -> R::Response {
        let id = RequestId::new(1);
        let mut effects = shard.handle(at(0), id, request, &CLIENT);
        assert!(effects.records.is_empty());
        assert_eq!(effects.responses.len(), 1);
        effects.responses.remove(0).into_response(id).unwrap()
    }
    let join = join_request("g", "m", &[]);
    let join = JoinGroup { request: &join, member_uuid: chronik_types::Uuid::ZERO };
    let group = OffsetFetchRequestGroup::default();
    let fetch = OffsetFetch { group: &group, require_stable: false };
    let mut shard = GroupShard::new(config());
    for (phase, code) in [(Phase::Loading, 14), (Phase::Resigned, 16)] {
        assert_eq!(shard.phase(), phase);
        assert_eq!(rejected(&mut shard, &join).error_code, code);
        assert_eq!(rejected(&mut shard, &SyncGroupRequest::default()).error_code, code);
        assert_eq!(rejected(&mut shard, &LeaveGroupRequest::default()).error_code, code);
        assert_eq!(rejected(&mut shard, &fetch).error_code, code);
        assert_eq!(rejected(&mut shard, &OffsetDeleteRequest::default()).error_code, code);
        assert_eq!(rejected(&mut shard, &ListGroupsRequest::default()).error_code, code);
        let heartbeat = rejected(&mut shard, &HeartbeatRequest::default());
        assert_eq!(heartbeat.error_code, if phase == Phase::Loading { 0 } else { code });
        let commit = commit_request("g", "t", vec![OffsetCommitRequestPartition::default()]);
        assert_eq!(rejected(&mut shard, &commit).topics[0].partitions[0].error_code, code);
        assert!(shard.resign().is_empty());
    }
}

#[test]
fn a_heartbeat_response_does_not_wait_for_replication() {
    let mut shard = GroupShard::new(config());
    assert!(shard.activate(at(0)).is_empty());
    let heartbeat = HeartbeatRequest { group_id: "g".into(), ..Default::default() };
    let effects = shard.handle(at(0), RequestId::new(1), &heartbeat, &CLIENT);
    assert_eq!(effects.release, Release::Immediately);
}

#[test]
fn values_of_a_higher_version_are_called_newer() {
    let samples =
        [("offset-commit-4", "key"), ("group-metadata-3", "key"), ("consumer-group-0", "key 3")];
    for (file, sample) in samples {
        let mut shard = GroupShard::new(config());
        let key = chronik_golden::read(&format!("coordinator/{file}"), sample);
        let replayed = shard.replay(Offset(7), None, &key, Some(&vec![0, 5].into()));
        let ended = replayed.map_err(|error| (Offset(7), error)).and_then(|()| shard.end_replay());
        let (offset, error) = ended.unwrap_err();
        assert_eq!(offset, Offset(7));
        let text = error.to_string();
        assert!(text.contains("written by a newer version of Chronik (format 5;"), "{text}");
    }
}

#[test]
fn unknown_record_types_and_malformed_records_are_different_errors() {
    let mut shard = GroupShard::new(config());
    assert_eq!(
        shard.replay(Offset(0), None, &[0, 99, 1, 2], None),
        Err(ReplayError::UnknownType(99))
    );
    let malformed = shard.replay(Offset(0), None, &[0, 2, 9, 9], None);
    assert!(matches!(malformed, Err(ReplayError::Malformed(_))));
    assert_eq!(shard.groups.len(), 0);
}

#[test]
fn a_client_id_that_is_too_long_for_a_member_id_is_rejected() {
    let mut harness = Harness::new();
    for length in [32_730, 32_731, 32_767] {
        let events = join(&mut harness, &"c".repeat(length), &["range"]);
        if length > 32_730 {
            assert_eq!(joined(&events).error_code, ErrorCode::InvalidRequest.code());
        }
    }
    let (_, events) = harness.advance(6_000).into_iter().find(|(_, e)| !e.is_empty()).unwrap();
    joined(&events).encode(&mut Writer::new(), 3).unwrap();
    assert_eq!(harness.classic("g").member_count(), 1);
}

#[test]
fn responses_can_be_encoded_in_every_version() {
    for version in 0..=9 {
        let mut harness = Harness::new();
        let request = join_request("g", "", &[("range", &["t"])]);
        let member_uuid = harness.uuid();
        let mut events = harness.send("a", version, &JoinGroup { request: &request, member_uuid });
        for (_, more) in harness.advance(6_000) {
            events.extend(more);
        }
        joined(&events).encode(&mut Writer::new(), version).unwrap();
        if version <= 6 {
            let describe =
                DescribeGroupsRequest { groups: vec!["none".into()], ..Default::default() };
            let events = harness.send("a", version, &describe);
            let response: &DescribeGroupsResponse<'_> = last_response(&events);
            response.encode(&mut Writer::new(), version).unwrap();
            let unknown = if version == 6 { ErrorCode::GroupIdNotFound } else { ErrorCode::None };
            assert_eq!(response.groups[0].error_code, unknown.code());
        }
        if version <= 5 {
            let events = harness.send("a", version, &ListGroupsRequest::default());
            let response: &ListGroupsResponse<'_> = last_response(&events);
            response.encode(&mut Writer::new(), version).unwrap();
            let leave = LeaveGroupRequest { group_id: "g".into(), ..Default::default() };
            let events = harness.send("a", version, &leave);
            let response: &LeaveGroupResponse<'_> = last_response(&events);
            response.encode(&mut Writer::new(), version).unwrap();
        }
    }
}

#[test]
fn list_groups_filters_ignore_case() {
    let mut harness = Harness::new();
    stable_group(&mut harness, &["a"]);
    let mut count = |states: &[&'static str], types: &[&'static str]| {
        let list = ListGroupsRequest {
            states_filter: states.iter().map(|state| (*state).into()).collect(),
            types_filter: types.iter().map(|group_type| (*group_type).into()).collect(),
        };
        let events = harness.send("admin", 5, &list);
        last_response::<ListGroupsResponse<'_>>(&events).groups.len()
    };
    assert_eq!(count(&[], &[]), 1);
    assert_eq!(count(&["empty", "STABLE"], &["Classic"]), 1);
    assert_eq!(count(&["Empty"], &[]), 0);
    assert_eq!(count(&[], &["consumer"]), 0);
}

#[test]
fn offsets_of_a_deleted_topic_are_removed_in_bounded_batches() {
    let mut harness = Harness::new();
    harness.shard.config.tombstones_max = 2;
    for partition_index in 0..5 {
        let partition = OffsetCommitRequestPartition { partition_index, ..Default::default() };
        harness.send("x", 9, &commit_request("g", "t", vec![partition]));
    }
    harness.delete_topic("t");
    let batches = harness.advance(3_600_000);
    let batches: Vec<_> = batches.iter().map(|(_, events)| events.len()).collect();
    assert_eq!(batches, [2, 2, 1]);
    harness.check_log();
}

#[test]
fn an_offset_without_a_topic_id_is_valid_for_every_topic_with_the_name() {
    let mut harness = Harness::new();
    // An old client sets the retention time, and that version of the record has no topic ID.
    let mut request = commit_request("g", "t", vec![OffsetCommitRequestPartition::default()]);
    request.retention_time_ms = 3_600_000;
    harness.send("old", 2, &request);
    harness.recreate_topic("t");
    assert_eq!(fetched_offset(&mut harness), 0);
    harness.delete_topic("t");
    assert_eq!(fetched_offset(&mut harness), -1);
}

fn fetched_offset(harness: &mut Harness) -> i64 {
    let topic = OffsetFetchRequestTopics {
        name: "t".into(),
        partition_indexes: vec![0],
        ..Default::default()
    };
    let group = OffsetFetchRequestGroup {
        group_id: "g".into(),
        topics: Some(vec![topic]),
        ..Default::default()
    };
    let events = harness.send("x", 9, &OffsetFetch { group: &group, require_stable: false });
    let response: &OffsetFetchResponseGroup<'_> = last_response(&events);
    response.topics[0].partitions[0].committed_offset
}
