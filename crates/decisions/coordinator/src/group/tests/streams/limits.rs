//! Malformed and huge topologies and heartbeats.

use chronik_protocol::messages::{StreamsKeyValue, TaskIds, TaskOffset};
use chronik_types::ErrorCode;

use super::{Heartbeat, harness, heartbeat, join, send};

/// Asserts the error of a request, and that it leaves nothing behind.
#[track_caller]
fn assert_rejected(request: &Heartbeat, code: ErrorCode, text: &str) {
    let mut h = harness();
    let response = send(&mut h, request);
    let message = response.error_message.unwrap_or_default();
    assert!(response.error_code == code.code() && message.contains(text), "{message}");
    assert!(h.log.is_empty() && h.shard.groups.get("g").is_none());
}

#[test]
fn invalid_and_huge_topologies_are_rejected() {
    let invalid = ErrorCode::StreamsInvalidTopology;
    let many = vec!["t"; 25_001].join("/");
    let cases = [
        ("<a,>b/<b,>a", "loops"),
        ("t/<r", "never used as a sink"),
        (">r", "No source topics"),
        ("t,+c:3", "undefined partition count"),
        ("t,>r/<r:-1", "negative partition count"),
        ("t,>r/<r:2147483647/<s:2147483647", "4294967297 tasks"),
        (&many, "50002 subtopologies"),
    ];
    for (text, reason) in cases {
        assert_rejected(&join("a", text), invalid, reason);
    }
    let changed = |change: fn(&mut super::StreamsGroupHeartbeatTopology<'static>)| {
        let mut request = join("a", "t,u,&/t,+c");
        change(request.topology.as_mut().unwrap());
        request
    };
    assert_rejected(&changed(|all| all.epoch = -1), invalid, "negative");
    let twice = changed(|all| all.subtopologies[1].subtopology_id = "0".into());
    assert_rejected(&twice, invalid, "Several subtopologies");
    let long = changed(|all| all.subtopologies[1].subtopology_id = "0".repeat(256).into());
    assert_rejected(&long, invalid, "longer than");
    let index = changed(|all| all.subtopologies[0].copartition_groups[0].source_topics[1] = -1);
    assert_rejected(&index, invalid, "index without a topic");
    let bytes = changed(|all| {
        let config = StreamsKeyValue { key: "k".into(), value: "v".repeat(30_000).into() };
        all.subtopologies[1].state_changelog_topics[0].topic_configs = vec![config; 200];
    });
    assert_rejected(&bytes, invalid, "bytes");
    let pattern = changed(|all| all.subtopologies[0].source_topic_regex.push("t.*".into()));
    assert_rejected(&pattern, ErrorCode::InvalidRequest, "patterns");
}

#[test]
fn a_long_chain_against_the_order_of_its_subtopologies_is_resolved() {
    let links = (0..2000).map(|number| format!("<r{},>r{number}", number + 1));
    let text = links.chain(["t,>r2000".to_owned()]).collect::<Vec<_>>().join("/");
    let response = send(&mut harness(), &join("a", &text));
    let detail = &response.status.unwrap()[0].status_detail;
    assert_eq!(detail, "Internal topics are missing: r1, r10, r100 and 1997 additional topics");
}

#[test]
fn huge_and_contradictory_lists_are_rejected() {
    let invalid = ErrorCode::InvalidRequest;
    let tasks = |id: String, count| Heartbeat {
        active_tasks: Some(vec![TaskIds { subtopology_id: id.into(), partitions: vec![0; count] }]),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..heartbeat("a", 2)
    };
    assert_rejected(&tasks("0".into(), 100_001), invalid, "100001 tasks");
    assert_rejected(&tasks("0".repeat(256), 1), invalid, "longer than");
    let client_tags = Some(vec![StreamsKeyValue::default(); 101]);
    assert_rejected(&Heartbeat { client_tags, ..join("a", "t") }, invalid, "client tags");
    let task_offsets = Some(vec![TaskOffset::default(); 2]);
    assert_rejected(&Heartbeat { task_offsets, ..join("a", "t") }, invalid, "several offsets");
}
