//! Share groups (KIP-932): heartbeats, descriptions and start offsets.

use chronik_protocol::api::ApiKey;
use chronik_protocol::compression::CompressionType;
use chronik_protocol::messages::*;
use chronik_types::Uuid;

use super::consumer_groups::known_topic;
use super::setup::{names, produce, until, versions};
use crate::batches;
use crate::session::{Failure, Session};

type Heartbeat = ShareGroupHeartbeatRequest<'static>;
type Partitions<'a> = &'a [(&'a str, &'a [i32])];

pub fn heartbeat(group: &str, member: &str, member_epoch: i32) -> Heartbeat {
    let group_id = group.to_owned().into();
    let member_id = member.to_owned().into();
    Heartbeat { group_id, member_id, member_epoch, ..Default::default() }
}

pub fn join(group: &str, member: &str, topics: &[&str]) -> Heartbeat {
    Heartbeat { subscribed_topic_names: Some(names(topics)), ..heartbeat(group, member, 0) }
}

/// Joins as member `a`, and waits until the state of the topic is initialized and assigned. Returns the epoch.
pub fn enter(s: &mut Session, group: &str, topic: &str) -> Result<i32, Failure> {
    let mut request = join(group, "a", &[topic]);
    until(s, &format!("{group} has an assignment"), |s| {
        let reply = s.prepare(1, &request)?;
        let response = reply.read::<Heartbeat>()?;
        request.member_epoch = response.member_epoch;
        Ok(response.assignment.is_some_and(|assigned| !assigned.topic_partitions.is_empty()))
    })?;
    Ok(request.member_epoch)
}

pub fn describe(groups: &[&str]) -> ShareGroupDescribeRequest<'static> {
    ShareGroupDescribeRequest { group_ids: names(groups), include_authorized_operations: true }
}

/// The start offsets of these partitions; `None` for all.
pub fn describe_offsets(
    group: &str,
    topics: Option<Partitions<'_>>,
) -> DescribeShareGroupOffsetsRequest<'static> {
    let topic = |(name, partitions): &(&str, &[i32])| DescribeShareGroupOffsetsRequestTopic {
        topic_name: (*name).to_owned().into(),
        partitions: partitions.to_vec(),
    };
    let topics = topics.map(|topics| topics.iter().map(topic).collect());
    let group = DescribeShareGroupOffsetsRequestGroup { group_id: group.to_owned().into(), topics };
    DescribeShareGroupOffsetsRequest { groups: vec![group] }
}

pub fn alter_offsets(
    group: &str,
    topics: Partitions<'_>,
    start_offset: i64,
) -> AlterShareGroupOffsetsRequest<'static> {
    let partition = |&partition_index: &i32| AlterShareGroupOffsetsRequestPartition {
        partition_index,
        start_offset,
    };
    let topic = |(name, partitions): &(&str, &[i32])| AlterShareGroupOffsetsRequestTopic {
        topic_name: (*name).to_owned().into(),
        partitions: partitions.iter().map(partition).collect(),
    };
    let topics = topics.iter().map(topic).collect();
    AlterShareGroupOffsetsRequest { group_id: group.to_owned().into(), topics }
}

pub fn delete_offsets(group: &str, topics: &[&str]) -> DeleteShareGroupOffsetsRequest<'static> {
    let topics = names(topics).into_iter();
    let topics = topics.map(|topic_name| DeleteShareGroupOffsetsRequestTopic { topic_name });
    DeleteShareGroupOffsetsRequest { group_id: group.to_owned().into(), topics: topics.collect() }
}

/// Valid and invalid first heartbeats, each in a group of its own.
pub fn joining(s: &mut Session) -> Result<(), Failure> {
    known_topic(s, "shared", 2)?;
    // Creates the state topic.
    enter(s, "sharing-first", "shared")?;
    let valid = || join("", "a", &["no-such-topic"]);
    for (label, request) in [
        ("ordinary", valid()),
        ("existing topic", join("", "a", &["shared"])),
        ("odd topics", join("", "a", &["", "a b", "a b"])),
        ("no member ID", join("", "", &["shared"])),
        ("blank member ID", join("", " ", &["shared"])),
        ("long member ID", join("", &"m".repeat(37), &["no-such-topic"])),
        ("empty rack", Heartbeat { rack_id: Some("".into()), ..valid() }),
        ("rack", Heartbeat { rack_id: Some("east".into()), ..valid() }),
        ("null subscription", heartbeat("", "a", 0)),
        ("empty subscription", join("", "a", &[])),
        ("epoch 1", Heartbeat { member_epoch: 1, ..valid() }),
        ("epoch -1", Heartbeat { member_epoch: -1, ..valid() }),
        ("epoch -2", Heartbeat { member_epoch: -2, ..valid() }),
    ] {
        let group = format!("sharing {label}");
        s.call(&group, 1, &Heartbeat { group_id: group.clone().into(), ..request })?;
        s.call(&format!("{group} described"), 1, &describe(&[&group]))?;
    }
    for group in ["", " "] {
        s.call(&format!("group {group:?}"), 1, &Heartbeat { group_id: group.into(), ..valid() })?;
    }
    let twice = "sharing ordinary";
    s.call("several described", 1, &describe(&[twice, "no-such-group", "", twice]))?;
    s.call("none described", 1, &describe(&[]))?;
    let id = Uuid([7; 16]);
    for (label, key) in [("valid", format!("g:{id}:0")), ("without a partition", "g".to_owned())] {
        let coordinator_keys = names(&[&key]);
        let find = FindCoordinatorRequest { key_type: 2, coordinator_keys, ..Default::default() };
        s.call_for(&["node_id", "error_code"], &format!("state coordinator, {label}"), 6, &find)?;
    }
    Ok(())
}

/// Epochs of two members on a topic with one partition, which both get.
pub fn membership(s: &mut Session) -> Result<(), Failure> {
    const GROUP: &str = "sharers";
    known_topic(s, GROUP, 1)?;
    let first = enter(s, GROUP, GROUP)?;
    let described = describe(&[GROUP]);
    s.call("alone", 1, &described)?;
    s.call("without changes", 1, &heartbeat(GROUP, "a", first))?;
    s.call("b joins", 1, &join(GROUP, "b", &[GROUP]))?;
    s.call("after the join", 1, &described)?;
    s.call("a follows", 1, &heartbeat(GROUP, "a", first))?;
    for epoch in [first, first + 1, first + 2, 1, i32::MAX, -2] {
        s.call(&format!("epoch {epoch}"), 1, &heartbeat(GROUP, "a", epoch))?;
    }
    for epoch in [first, -1] {
        s.call(&format!("unknown member with epoch {epoch}"), 1, &heartbeat(GROUP, "x", epoch))?;
    }
    s.call("a joins again", 1, &join(GROUP, "a", &[GROUP]))?;
    let other = Heartbeat { member_epoch: first + 1, ..join(GROUP, "b", &["no-such-topic"]) };
    s.call("b subscribes to another topic", 1, &other)?;
    s.call("after the change", 1, &described)?;
    for member in ["a", "b", "b"] {
        s.call(&format!("{member} leaves"), 1, &heartbeat(GROUP, member, -1))?;
    }
    s.call("empty", 1, &described).map(|_| ())
}

/// DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets.
pub fn offsets(s: &mut Session) -> Result<(), Failure> {
    const NAME: &str = "reset";
    known_topic(s, NAME, 2)?;
    known_topic(s, "reset-other", 1)?;
    produce(s, NAME, 0, &batches::records(10, CompressionType::None))?;
    enter(s, NAME, NAME)?;
    let odd: Partitions<'_> = &[(NAME, &[0, 1]), ("reset-other", &[0]), ("no-such-topic", &[0])];
    let all = describe_offsets(NAME, None);
    for version in versions(ApiKey::DescribeShareGroupOffsets) {
        for group in [NAME, "no-such-group", ""] {
            for (label, topics) in [("all", None), ("none", Some(&[][..])), ("odd", Some(odd))] {
                let request = describe_offsets(group, topics);
                s.call(&format!("{label} of {group:?} v{version}"), version, &request)?;
            }
        }
    }
    s.call("no groups", 1, &DescribeShareGroupOffsetsRequest::default())?;
    s.call("altered with a member", 0, &alter_offsets(NAME, &[(NAME, &[0])], 3))?;
    s.call("deleted with a member", 0, &delete_offsets(NAME, &[NAME]))?;
    s.prepare(1, &heartbeat(NAME, "a", -1))?;
    for start in [3, 10, 99, 0, -1] {
        s.call(&format!("altered to {start}"), 0, &alter_offsets(NAME, &[(NAME, &[0])], start))?;
        s.call(&format!("after {start}"), 1, &all)?;
    }
    // Kafka would need half a minute to describe the partition that does not exist.
    let with_missing: Partitions<'_> = &[(NAME, &[0, 1, 2]), odd[1], odd[2]];
    s.call("odd altered", 0, &alter_offsets(NAME, with_missing, 0))?;
    s.call("none altered", 0, &alter_offsets(NAME, &[], 0))?;
    s.call("after odd", 1, &all)?;
    s.call("the group after changes", 1, &describe(&[NAME]))?;
    let negative: Partitions<'_> = &[(NAME, &[-1])];
    s.call("a negative partition", 1, &describe_offsets(NAME, Some(negative)))?;
    s.call("a negative partition altered", 0, &alter_offsets(NAME, negative, 0))?;
    s.call("altered to -5", 0, &alter_offsets(NAME, &[(NAME, &[0])], -5))?;
    for group in ["reset-new", ""] {
        s.call(&format!("deleted of {group:?}"), 0, &delete_offsets(group, &[NAME]))?;
        s.call(&format!("altered of {group:?}"), 0, &alter_offsets(group, &[(NAME, &[0])], 4))?;
        s.call(&format!("after the change of {group:?}"), 1, &describe_offsets(group, None))?;
    }
    s.call("deleted", 0, &delete_offsets(NAME, &[NAME, "no-such-topic", "shared"]))?;
    s.call("deleted again", 0, &delete_offsets(NAME, &[NAME]))?;
    s.call("none deleted", 0, &delete_offsets(NAME, &[]))?;
    s.call("after the deletion", 1, &all)?;
    s.call("group deleted", 3, &DeleteGroupsRequest { groups_names: names(&["reset-new"]) })?;
    let request = describe_offsets("reset-new", Some(&[(NAME, &[0])]));
    s.call("after the deletion of the group", 1, &request).map(|_| ())
}
