//! Text scenarios of share groups, in `testdata/share`. All concern the group `g`.

use std::fmt::Write as _;

use chronik_protocol::messages::*;
use chronik_types::{ErrorCode, LeaderEpoch, TopicId, TopicPartition};

use super::{GROUP, Lists, change, complete, delete_group, heartbeat, lists, start};
use crate::AppendFailure;
use crate::group::tests::harness::{Event, Harness, commit_request, join_request};
use crate::group::{DescribeShareGroup, GroupAction, ShareChange, SharePartitions};
use crate::tests::scenarios::{self, Arguments};

#[test]
fn scenarios() {
    scenarios::check("share", || {
        let mut h = start();
        move |command: &str| {
            let events = run(&mut h, &mut Arguments::parse(command));
            h.check_log();
            trace(&h, &events)
        }
    });
}

fn run(h: &mut Harness, arguments: &mut Arguments<'_>) -> Vec<Event> {
    let topics =
        arguments.take("topics").map(|list| list.split_terminator(',').collect::<Vec<_>>());
    match arguments.positional[..] {
        ["heartbeat", member, epoch] => {
            h.send(member, 1, &heartbeat(member, epoch.parse().unwrap(), topics))
        }
        ["describe"] => h.send("admin", 1, &DescribeShareGroup(GROUP)),
        ["list"] => h.send("admin", 5, &ListGroupsRequest::default()),
        ["lists"] => change(h, ShareChange::None),
        ["complete"] => {
            let work = lists(h).unwrap();
            complete(h, &work)
        }
        ["complete", "as-former-coordinator"] => {
            let work = SharePartitions { coordinator_epoch: LeaderEpoch(7), ..lists(h).unwrap() };
            complete(h, &work)
        }
        ["reset", topic, partition] => {
            let tp = TopicPartition {
                topic_id: h.topic_id(topic),
                partition: partition.parse().unwrap(),
            };
            change(h, ShareChange::Reset(&[tp]))
        }
        ["delete-offsets"] => {
            let ids: Option<Vec<_>> =
                topics.map(|names| names.iter().map(|name| h.topic_id(name)).collect());
            change(h, ShareChange::Delete(ids.as_deref()))
        }
        ["delete-group"] => delete_group(h),
        ["commit"] => h.send("client", 8, &commit_request(GROUP, "t", vec![Default::default()])),
        ["join-classic"] => {
            let request = join_request(GROUP, "", &[("range", &["t"])]);
            let member_uuid = h.uuid();
            h.send("client", 9, &crate::group::JoinGroup { request: &request, member_uuid })
        }
        ["advance", ms] => {
            h.advance(ms.parse().unwrap()).into_iter().flat_map(|(_, events)| events).collect()
        }
        ["restart"] => h.restart(),
        ["add-partition", topic] => h.add_partitions(topic, 1),
        ["create-topic", topic] => h.create_topic(topic, 1),
        ["recreate-topic", topic] => h.recreate_topic(topic),
        ["configure", key, value] => {
            h.configure_group(GROUP, key, value);
            Vec::new()
        }
        ["fail-next-append"] => {
            h.next_failure = Some(AppendFailure::Unavailable);
            Vec::new()
        }
        ref other => panic!("unknown command {other:?}"),
    }
}

/// Records are shown as the versions of their keys, tombstones with a minus.
fn trace(h: &Harness, events: &[Event]) -> String {
    let mut records = String::new();
    let mut lines = String::new();
    for event in events {
        let line = match event {
            Event::Record(record) => {
                let sign = if record.value.is_some() { "" } else { "-" };
                write!(records, " {sign}{}", record.key[1]).unwrap();
                continue;
            }
            Event::Action(GroupAction::Report(rebalance)) => format!("event: {rebalance}"),
            Event::Action(action) => format!("{action:?}"),
            Event::AppendFailed => "append failed".to_owned(),
            Event::Response(..) => response(h, event),
        };
        writeln!(lines, "  {line}").unwrap();
    }
    if records.is_empty() { lines } else { format!("  records{records}\n{lines}") }
}

fn response(h: &Harness, event: &Event) -> String {
    let code = |code| ErrorCode::from_code(code).unwrap().name().to_owned();
    let name = |id: TopicId| h.image.topic(id).map_or("deleted", |topic| &*topic.name);
    if let Some(response) = event.response::<ShareGroupHeartbeatResponse<'static>>() {
        if response.error_code != 0 {
            return code(response.error_code);
        }
        let assignment = response.assignment.as_ref().map_or_else(String::new, |assignment| {
            let topics = assignment.topic_partitions.iter();
            let topics = topics
                .map(|topic| format!(" {}{:?}", name(TopicId(topic.topic_id)), topic.partitions));
            format!(", assignment:{}", topics.collect::<String>())
        });
        format!(
            "epoch {}, interval {}{assignment}",
            response.member_epoch, response.heartbeat_interval_ms
        )
    } else if let Some(lists) = event.response::<Lists>() {
        let text = |list: &[TopicPartition]| {
            list.iter()
                .map(|tp| format!("{}{}", name(tp.topic_id), tp.partition))
                .collect::<Vec<_>>()
                .join(" ")
        };
        let Ok(lists) = lists else { return lists.as_ref().unwrap_err().name().to_owned() };
        let deleting = lists.deleting.iter().map(|id| name(*id)).collect::<Vec<_>>().join(" ");
        let initializing = text(&lists.initializing);
        let initialized = text(&lists.initialized);
        format!("deleting [{deleting}], initializing [{initializing}], initialized [{initialized}]")
    } else if let Some(group) = event.response::<ShareGroupDescribedGroup<'static>>() {
        if group.error_code != 0 {
            return code(group.error_code);
        }
        let members = group
            .members
            .iter()
            .map(|member| format!(", {} at {}", member.member_id, member.member_epoch));
        let state = &group.group_state;
        let members = members.collect::<String>();
        format!("{state}, epoch {}, target {}{members}", group.group_epoch, group.assignment_epoch)
    } else if let Some(response) = event.response::<ListGroupsResponse<'static>>() {
        format!(
            "{:?}",
            response
                .groups
                .iter()
                .map(|g| (&g.group_type, &g.protocol_type, &g.group_state))
                .collect::<Vec<_>>()
        )
    } else if let Some(response) = event.response::<DeleteGroupsResponse<'static>>() {
        code(response.results[0].error_code)
    } else if let Some(response) = event.response::<OffsetCommitResponse<'static>>() {
        code(response.topics[0].partitions[0].error_code)
    } else {
        code(event.response::<JoinGroupResponse<'static>>().unwrap().error_code)
    }
}
