//! Tests of streams groups, through their requests.

mod golden;
mod limits;
mod property;
mod scenario;

use std::collections::BTreeSet;

use chronik_protocol::messages::*;

use super::harness::{Harness, last_response};
use crate::group::{
    DescribeStreamsGroup, GroupCoordinatorConfig, GroupSettings, StreamsHeartbeatOutcome,
};

const GROUP: &str = "g";

type Heartbeat = StreamsGroupHeartbeatRequest<'static>;
/// Subtopologies with partitions.
type TaskSet = BTreeSet<(String, i32)>;

/// A shard whose streams groups get their targets without delays.
fn harness() -> Harness {
    let settings = GroupSettings::from_iter([
        ("group.streams.initial.rebalance.delay.ms", "0"),
        ("group.streams.assignment.interval.ms", "0"),
        ("group.streams.max.size", "5"),
    ]);
    Harness::with_config(GroupCoordinatorConfig { settings, ..Default::default() })
}

/// Parses subtopologies, which are separated by `/` and numbered from 0. Their items are separated by commas:
/// `t` is a source, `<r` a repartition source, `<r:5` one with 5 partitions, `>r` a repartition sink, `+c` a
/// changelog, and `&` joins all inputs.
fn topology(text: &str) -> StreamsGroupHeartbeatTopology<'static> {
    let internal = |item: &str| {
        let (name, partitions) = item.split_once(':').unwrap_or((item, "0"));
        let partitions = partitions.parse().unwrap();
        StreamsTopicInfo { name: name.to_owned().into(), partitions, ..Default::default() }
    };
    let subtopologies = text.split('/').enumerate().map(|(number, items)| {
        let subtopology_id = number.to_string().into();
        let mut one = StreamsGroupHeartbeatSubtopology { subtopology_id, ..Default::default() };
        for item in items.split(',') {
            match item.split_at(1) {
                ("<", name) => one.repartition_source_topics.push(internal(name)),
                (">", name) => one.repartition_sink_topics.push(name.to_owned().into()),
                ("+", name) => one.state_changelog_topics.push(internal(name)),
                ("&", _) => one.copartition_groups.push(CopartitionGroup {
                    source_topics: (0..).take(one.source_topics.len()).collect(),
                    repartition_source_topics: (0..)
                        .take(one.repartition_source_topics.len())
                        .collect(),
                    source_topic_regex: Vec::new(),
                }),
                _ => one.source_topics.push(item.to_owned().into()),
            }
        }
        one
    });
    StreamsGroupHeartbeatTopology { epoch: 0, subtopologies: subtopologies.collect() }
}

fn heartbeat(member: &str, member_epoch: i32) -> Heartbeat {
    let member_id = member.to_owned().into();
    Heartbeat { group_id: GROUP.into(), member_id, member_epoch, ..Default::default() }
}

fn owning(active: &TaskSet, standby: &TaskSet, request: Heartbeat) -> Heartbeat {
    let [active_tasks, standby_tasks] = [active, standby].map(|tasks| {
        let entry = |(id, partition): &(String, i32)| TaskIds {
            subtopology_id: id.clone().into(),
            partitions: vec![*partition],
        };
        Some(tasks.iter().map(entry).collect())
    });
    Heartbeat { active_tasks, standby_tasks, warmup_tasks: Some(Vec::new()), ..request }
}

/// The first heartbeat of a member. The first letter of its name is its process.
fn join(member: &str, subtopologies: &str) -> Heartbeat {
    Heartbeat {
        rebalance_timeout_ms: 20_000,
        topology: Some(topology(subtopologies)),
        process_id: Some(member.split_at(1).0.to_owned().into()),
        ..owning(&TaskSet::new(), &TaskSet::new(), heartbeat(member, 0))
    }
}

fn task_set(list: &[TaskIds<'_>]) -> TaskSet {
    let tasks = list.iter().flat_map(|each| {
        each.partitions.iter().map(|partition| (each.subtopology_id.to_string(), *partition))
    });
    tasks.collect()
}

fn send(h: &mut Harness, request: &Heartbeat) -> StreamsGroupHeartbeatResponse<'static> {
    let events = h.send("client", 1, request);
    last_response::<StreamsHeartbeatOutcome>(&events).response.clone()
}

fn describe(h: &mut Harness) -> StreamsGroupDescribedGroup<'static> {
    let events = h.send("admin", 1, &DescribeStreamsGroup(GROUP));
    last_response::<StreamsGroupDescribedGroup<'static>>(&events).clone()
}
