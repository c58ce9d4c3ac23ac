//! Requests for groups of another type, and conversions between types.

use chronik_protocol::messages::*;
use chronik_protocol::records::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, ConsumerProtocolTopicPartition,
    encode_versioned,
};

use super::consumer_groups::{self, Consumer, known_topic};
use super::groups::Member;
use super::offsets::{commit, fetch_group};
use super::setup::{names, topic_id};
use super::{share_groups, streams_groups};
use crate::session::{Failure, Session};

const TYPES: [&str; 4] = ["classic", "consumer", "share", "streams"];
/// The members subscribe to a topic that does not exist, so that nothing happens in the background.
const MISSING: &str = "no-such-topic";

/// Joins a group with the protocol of a type. Returns the classic member.
fn join(s: &mut Session, kind: &str, group: &str, label: &str) -> Result<Member, Failure> {
    let mut classic = Member::new(group);
    match kind {
        "classic" => {
            let request = JoinGroupRequest {
                session_timeout_ms: 900_000,
                ..subscribe(&classic, MISSING, &[])?
            };
            s.send(0, 3, &request)?;
            classic.entered(s, 0, 3, label)?;
        }
        "consumer" => drop(s.call(label, 1, &Consumer::new(group, "m").join(&[MISSING]))?),
        "share" => drop(s.call(label, 1, &share_groups::join(group, "m", &[MISSING]))?),
        _ => {
            let topology = vec![streams_groups::reading(&[MISSING])];
            s.call(label, 1, &streams_groups::join(group, "m", topology))?;
        }
    }
    Ok(classic)
}

/// Sends the heartbeat of a type with this epoch.
fn heartbeat(s: &mut Session, kind: &str, group: &str, epoch: i32) -> Result<(), Failure> {
    let label = format!("{kind} heartbeat {epoch} to {group}");
    match kind {
        "consumer" => s.call(&label, 1, &Consumer::new(group, "m").with_epoch(epoch))?,
        "share" => s.call(&label, 1, &share_groups::heartbeat(group, "m", epoch))?,
        _ => s.call(&label, 1, &streams_groups::heartbeat(group, "m", epoch))?,
    };
    Ok(())
}

fn list(
    s: &mut Session,
    label: &str,
    prefix: &str,
    request: &ListGroupsRequest<'_>,
) -> Result<(), Failure> {
    s.call_for(&[&format!("groups[{prefix}")], label, 5, request)
}

/// Each request that names a group, for a group of each type with a member.
pub fn foreign_requests(s: &mut Session) -> Result<(), Failure> {
    known_topic(s, "typed", 1)?;
    for kind in TYPES {
        let group = &*format!("typed-{kind}");
        let member = join(s, kind, group, &format!("{kind} joins"))?;
        let label = |text: &str| format!("{text} {group}");
        for other in TYPES.into_iter().filter(|other| *other != kind) {
            if other != "classic" {
                heartbeat(s, other, group, 2)?;
                heartbeat(s, other, group, -1)?;
            }
            if ![["classic", "consumer"], ["consumer", "classic"]].contains(&[kind, other]) {
                join(s, other, group, &label(&format!("{other} joins")))?;
            }
        }
        let classic = Member { id: "m".to_owned(), generation: 2, ..member };
        s.call(&label("Heartbeat"), 4, &classic.heartbeat())?;
        s.call(&label("SyncGroup"), 5, &classic.sync(&[]))?;
        s.call(&label("LeaveGroup"), 5, &Member { id: "x".to_owned(), ..classic }.leave(5))?;
        for version in [5, 6] {
            let request = DescribeGroupsRequest { groups: names(&[group]), ..Default::default() };
            s.call(&label(&format!("DescribeGroups v{version}")), version, &request)?;
        }
        s.call(&label("ConsumerGroupDescribe"), 1, &consumer_groups::describe(&[group]))?;
        s.call(&label("ShareGroupDescribe"), 1, &share_groups::describe(&[group]))?;
        s.call(&label("StreamsGroupDescribe"), 1, &streams_groups::describe(&[group]))?;
        offset_requests(s, group)?;
        s.call(&label("DeleteGroups"), 3, &DeleteGroupsRequest { groups_names: names(&[group]) })?;
    }
    list(s, "all", "typed-", &ListGroupsRequest::default())?;
    s.call_for(&["groups[typed-"], "all v0", 0, &ListGroupsRequest::default())?;
    for kind in ["consumer", "Share", "STREAMS", "classic", "unknown"] {
        let request = ListGroupsRequest { types_filter: names(&[kind]), ..Default::default() };
        list(s, &format!("type {kind}"), "typed-", &request)?;
    }
    for state in ["Stable", "NotReady", "not_ready", "Empty", "Reconciling"] {
        let request = ListGroupsRequest { states_filter: names(&[state]), ..Default::default() };
        list(s, &format!("state {state}"), "typed-", &request)?;
    }
    Ok(())
}

fn offset_requests(s: &mut Session, group: &str) -> Result<(), Failure> {
    let label = |text: &str| format!("{text} {group}");
    topic_id(s, "typed")?;
    for version in [8, 9] {
        s.call(
            &label(&format!("OffsetCommit v{version}")),
            version,
            &commit(group, &[("typed", 0, 5, None)]),
        )?;
    }
    let fetched =
        OffsetFetchRequestGroup { group_id: group.to_owned().into(), ..fetch_group("", None) };
    s.call(
        &label("OffsetFetch"),
        9,
        &OffsetFetchRequest { groups: vec![fetched], ..Default::default() },
    )?;
    let partitions = vec![OffsetDeleteRequestPartition { partition_index: 0 }];
    let topics = vec![OffsetDeleteRequestTopic { name: "typed".into(), partitions }];
    s.call(&label("OffsetDelete"), 0, &OffsetDeleteRequest { group_id: group.into(), topics })?;
    let partitions: &[(&str, &[i32])] = &[("typed", &[0])];
    s.call(&label("all share offsets of"), 1, &share_groups::describe_offsets(group, None))?;
    s.call(
        &label("share offsets of"),
        1,
        &share_groups::describe_offsets(group, Some(partitions)),
    )?;
    s.call(
        &label("AlterShareGroupOffsets"),
        0,
        &share_groups::alter_offsets(group, partitions, 0),
    )?;
    s.call(&label("DeleteShareGroupOffsets"), 0, &share_groups::delete_offsets(group, &["typed"]))?;
    Ok(())
}

/// A member of each type joins an empty group of each type, which has an offset if it can.
pub fn empty_groups(s: &mut Session) -> Result<(), Failure> {
    known_topic(s, "left", 1)?;
    for (kind, next) in TYPES.into_iter().flat_map(|kind| TYPES.map(|next| (kind, next))) {
        let group = &*format!("left-{kind}-{next}");
        let member = join(s, kind, group, &format!("{group} is created"))?;
        match kind {
            "classic" => drop(s.prepare(5, &member.leave(5))?),
            _ => heartbeat(s, kind, group, -1)?,
        }
        s.call(&format!("{group} gets an offset"), 9, &commit(group, &[("left", 0, 5, None)]))?;
        if kind == next {
            for label in ["is deleted", "is deleted again"] {
                let deletion = DeleteGroupsRequest { groups_names: names(&[group]) };
                s.call(&format!("{group} {label}"), 3, &deletion)?;
            }
        }
        join(s, next, group, &format!("{group} is joined"))?;
        let fetched =
            OffsetFetchRequestGroup { group_id: group.to_owned().into(), ..fetch_group("", None) };
        let request = OffsetFetchRequest { groups: vec![fetched], ..Default::default() };
        s.call(&format!("{group} has offsets"), 9, &request)?;
    }
    list(s, "types", "left-", &ListGroupsRequest::default())
}

fn partitions_of<'a>(
    topic: &'a str,
    partitions: &[i32],
) -> Vec<ConsumerProtocolTopicPartition<'a>> {
    let owned =
        ConsumerProtocolTopicPartition { topic: topic.into(), partitions: partitions.to_vec() };
    (!partitions.is_empty()).then_some(owned).into_iter().collect()
}

/// The JoinGroup request of a consumer that owns these partitions.
fn subscribe(
    member: &Member,
    topic: &str,
    owned: &[i32],
) -> Result<JoinGroupRequest<'static>, Failure> {
    let subscription = ConsumerProtocolSubscription {
        topics: names(&[topic]),
        owned_partitions: partitions_of(topic, owned),
        generation_id: member.generation,
        ..Default::default()
    };
    let metadata = encode_versioned(&subscription, 3)?.to_vec().into();
    let protocols = vec![JoinGroupRequestProtocol { name: "range".into(), metadata }];
    Ok(JoinGroupRequest { protocols, ..member.join() })
}

fn rejoin(s: &mut Session, member: &mut Member, owned: &[i32], label: &str) -> Result<(), Failure> {
    s.send(0, 9, &subscribe(member, "converted", owned)?)?;
    member.entered(s, 0, 9, label)
}

/// A stable classic group whose only member has both partitions.
fn classic_group(
    s: &mut Session,
    group: &str,
    user_data: Option<&[u8]>,
) -> Result<Member, Failure> {
    let mut old = Member::new(group);
    rejoin(s, &mut old, &[], &format!("{group}: asks for an ID"))?;
    rejoin(s, &mut old, &[], &format!("{group}: joins"))?;
    let assigned_partitions = partitions_of("converted", &[0, 1]);
    let assignment =
        ConsumerProtocolAssignment { assigned_partitions, user_data: user_data.map(Into::into) };
    s.prepare(5, &old.sync(&[(&old.id, &encode_versioned(&assignment, 3)?)]))?;
    Ok(old)
}

/// A running classic group becomes a consumer group, and a classic one again.
pub fn conversion(s: &mut Session) -> Result<(), Failure> {
    const NAME: &str = "converted";
    known_topic(s, NAME, 2)?;
    let mut old = classic_group(s, NAME, None)?;
    let described = consumer_groups::describe(&[NAME]);
    // After the generated ID of the classic member, so that `range` gives it the second partition.
    let mut new = Consumer::new(NAME, "new");
    new.send(s, Some("a new member joins"), |new| new.join(&[NAME]))?;
    s.call("converted", 1, &described)?;
    s.call("converted v0", 0, &described)?;
    s.call("the old member must rejoin", 4, &old.heartbeat())?;
    for (member, generation) in [(&old.id, 1), (&old.id, 0), (&old.id, 5), (&new.id, new.epoch)] {
        let label = format!(
            "generation {generation} of the {} member",
            if *member == new.id { "new" } else { "old" }
        );
        let asked = Member { id: member.clone(), generation, ..old.clone() };
        s.call(&format!("heartbeat with {label}"), 4, &asked.heartbeat())?;
        let mut request = commit(NAME, &[(NAME, 0, 5, None)]);
        request.member_id = asked.id.into();
        request.generation_id_or_member_epoch = generation;
        s.call(&format!("commit with {label}"), 8, &request)?;
    }
    for (label, owned) in [("with both partitions", &[0, 1][..]), ("after the revocation", &[0])] {
        rejoin(s, &mut old, owned, &format!("rejoins {label}"))?;
        s.call(&format!("syncs {label}"), 5, &old.sync(&[]))?;
        s.call(&format!("heartbeat {label}"), 4, &old.heartbeat())?;
    }
    new.send(s, Some("the new member gets its partition"), Consumer::confirm)?;
    s.call("stable", 1, &described)?;
    let stranger = Member::new(NAME).join();
    s.call(
        "another protocol type",
        9,
        &JoinGroupRequest { protocol_type: "connect".into(), ..stranger.clone() },
    )?;
    s.call("a malformed subscription", 3, &stranger)?;
    new.send(s, Some("the new member leaves"), |new| new.with_epoch(-1))?;
    s.call("no consumer group", 1, &described)?;
    s.call("the old member must rejoin again", 4, &old.heartbeat())?;
    rejoin(s, &mut old, &[0], "leads the classic group")?;
    let groups = vec![fetch_group(NAME, None)];
    s.call("the offset remains", 9, &OffsetFetchRequest { groups, ..Default::default() })?;

    classic_group(s, "with-user-data", Some(b"data"))?;
    let mut worker = Member::new("not-of-consumers");
    s.send(0, 3, &JoinGroupRequest { protocol_type: "connect".into(), ..worker.join() })?;
    worker.entered(s, 0, 3, "a worker joins")?;
    for group in ["with-user-data", "not-of-consumers"] {
        s.call(
            &format!("{group} is not converted"),
            1,
            &Consumer::new(group, "new").join(&[NAME]),
        )?;
    }
    Ok(())
}
