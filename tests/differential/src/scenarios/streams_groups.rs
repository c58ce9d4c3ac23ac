//! Streams groups (KIP-1071): heartbeats, topologies and descriptions.

use chronik_protocol::api::ApiKey;
use chronik_protocol::messages::*;

use super::consumer_groups::known_topic;
use super::group_configs::configure;
use super::offsets::commit;
use super::setup::{await_partitions, names, until, versions};
use crate::session::{Failure, Session};

type Heartbeat = StreamsGroupHeartbeatRequest<'static>;
type Subtopology = StreamsGroupHeartbeatSubtopology<'static>;

pub fn heartbeat(group: &str, member: &str, member_epoch: i32) -> Heartbeat {
    let group_id = group.to_owned().into();
    let member_id = member.to_owned().into();
    Heartbeat { group_id, member_id, member_epoch, ..Default::default() }
}

/// A heartbeat with these active tasks of subtopology 0, and no others.
fn owning(partitions: &[i32], request: Heartbeat) -> Heartbeat {
    let tasks = TaskIds { subtopology_id: "0".into(), partitions: partitions.to_vec() };
    Heartbeat {
        active_tasks: Some((!partitions.is_empty()).then_some(tasks).into_iter().collect()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..request
    }
}

pub fn reading(topics: &[&str]) -> Subtopology {
    Subtopology { subtopology_id: "0".into(), source_topics: names(topics), ..Default::default() }
}

pub fn join(group: &str, member: &str, subtopologies: Vec<Subtopology>) -> Heartbeat {
    Heartbeat {
        rebalance_timeout_ms: 300_000,
        topology: Some(StreamsGroupHeartbeatTopology { epoch: 0, subtopologies }),
        process_id: Some(format!("process of {member}").into()),
        client_tags: Some(Vec::new()),
        ..owning(&[], heartbeat(group, member, 0))
    }
}

fn internal(name: &'static str, partitions: i32) -> Vec<StreamsTopicInfo<'static>> {
    vec![StreamsTopicInfo { name: name.into(), partitions, ..Default::default() }]
}

pub fn describe(groups: &[&str]) -> StreamsGroupDescribeRequest<'static> {
    let group_ids = names(groups);
    StreamsGroupDescribeRequest {
        group_ids,
        include_authorized_operations: true,
        ..Default::default()
    }
}

/// Sends each first heartbeat to a group of its own, and describes the group.
fn join_each(s: &mut Session, version: i16, cases: &[(&str, Heartbeat)]) -> Result<(), Failure> {
    for (label, request) in cases {
        let group = format!("streams {label} v{version}");
        s.call(&group, version, &Heartbeat { group_id: group.clone().into(), ..request.clone() })?;
        s.call(&format!("{group} described"), version, &describe(&[&group]))?;
    }
    Ok(())
}

/// Valid and invalid first heartbeats.
pub fn joining(s: &mut Session) -> Result<(), Failure> {
    configure(s, "tagged", &[("streams.rack.aware.assignment.tags", "zone")])?;
    configure(s, "delayed", &[("streams.initial.rebalance.delay.ms", "900000")])?;
    known_topic(s, "streamed", 2)?;
    let valid = || join("", "a", vec![reading(&["streamed"])]);
    let endpoint = StreamsEndpoint { host: "example.org".into(), port: 65_535 };
    let tags = vec![StreamsKeyValue { key: "zone".into(), value: "east".into() }];
    let offsets = Some(vec![TaskOffset { subtopology_id: "0".into(), partition: 0, offset: 5 }]);
    let cases = [
        ("ordinary", valid()),
        ("endpoint", Heartbeat { user_endpoint: Some(endpoint), ..valid() }),
        ("tags", Heartbeat { client_tags: Some(tags), rack_id: Some("east".into()), ..valid() }),
        (
            "task offsets",
            Heartbeat { task_offsets: offsets.clone(), task_end_offsets: offsets, ..valid() },
        ),
        ("no member ID", Heartbeat { member_id: "".into(), ..valid() }),
        ("empty instance ID", Heartbeat { instance_id: Some("".into()), ..valid() }),
        ("empty rack", Heartbeat { rack_id: Some("".into()), ..valid() }),
        ("no process", Heartbeat { process_id: None, client_tags: None, ..valid() }),
        ("no rebalance timeout", Heartbeat { rebalance_timeout_ms: -1, ..valid() }),
        ("no topology", Heartbeat { topology: None, ..valid() }),
        ("null tasks", Heartbeat { standby_tasks: None, ..valid() }),
        ("owned tasks", owning(&[0], valid())),
        ("shutdown", Heartbeat { shutdown_application: true, ..valid() }),
        ("epoch 1 with a topology", Heartbeat { member_epoch: 1, ..valid() }),
        ("epoch 1", heartbeat("", "a", 1)),
        ("epoch -1", heartbeat("", "a", -1)),
        ("epoch -2", heartbeat("", "a", -2)),
        ("epoch -3", heartbeat("", "a", -3)),
    ];
    for version in versions(ApiKey::StreamsGroupHeartbeat) {
        join_each(s, version, &cases)?;
        s.call(&format!("no group ID v{version}"), version, &valid())?;
        let twice = "streams ordinary v0";
        let mut request = describe(&[twice, "no-such-group", "", twice]);
        request.include_topology_description = version >= 1;
        s.call(&format!("several described v{version}"), version, &request)?;
        s.call(&format!("none described v{version}"), version, &describe(&[]))?;
    }
    for (group, version) in [("tagged", 0), ("tagged", 1), ("delayed", 1)] {
        let request = Heartbeat { group_id: group.into(), ..valid() };
        s.call(&format!("{group} v{version}"), version, &request)?;
    }
    let update = StreamsGroupTopologyDescriptionUpdateRequest {
        group_id: "tagged".into(),
        member_id: "a".into(),
        ..Default::default()
    };
    s.call("description of the topology", 0, &update).map(|_| ())
}

/// Invalid topologies, missing topics, and the creation of internal ones.
pub fn topologies(s: &mut Session) -> Result<(), Failure> {
    known_topic(s, "source-2", 2)?;
    known_topic(s, "source-3", 3)?;
    let source = || reading(&["source-2"]);
    let one = |subtopology| join("", "a", vec![subtopology]);
    let changelog =
        |name, count| Subtopology { state_changelog_topics: internal(name, count), ..source() };
    let together = |source_topics| Subtopology {
        copartition_groups: vec![CopartitionGroup { source_topics, ..Default::default() }],
        ..reading(&["source-2", "source-3"])
    };
    let cases = [
        ("no subtopologies", join("", "a", Vec::new())),
        ("no sources", one(reading(&[]))),
        ("a missing source", one(reading(&["source-2", "no-such-topic"]))),
        ("an invalid name", one(reading(&["a b"]))),
        ("an internal source", one(reading(&["__consumer_offsets"]))),
        ("a pattern", one(Subtopology { source_topic_regex: names(&["source.*"]), ..source() })),
        ("two sources", one(reading(&["source-2", "source-3"]))),
        ("not copartitioned", one(together(vec![0, 1]))),
        ("a wrong index", one(together(vec![0, 9]))),
        ("an ID twice", join("", "a", vec![source(), source()])),
        ("a changelog with partitions", one(changelog("counted-changelog", 2))),
        ("a changelog of another size", one(changelog("source-3", 0))),
        (
            "a repartition topic without writer",
            one(Subtopology {
                repartition_source_topics: internal("unwritten", 0),
                ..reading(&[])
            }),
        ),
    ];
    join_each(s, 1, &cases)?;
    let mut changelog = internal("app-changelog", 0);
    changelog[0].topic_configs =
        vec![StreamsKeyValue { key: "cleanup.policy".into(), value: "compact".into() }];
    let first = Subtopology {
        repartition_sink_topics: names(&["app-repartition"]),
        ..reading(&["source-3"])
    };
    let second = Subtopology {
        subtopology_id: "1".into(),
        repartition_source_topics: internal("app-repartition", 0),
        state_changelog_topics: changelog,
        ..Default::default()
    };
    s.call("internal topics are missing", 1, &join("app", "a", vec![first, second]))?;
    await_partitions(s, "app-repartition", 3)?;
    await_partitions(s, "app-changelog", 3)?;
    let mut epoch = 2;
    until(s, "the tasks are assigned", |s| {
        let reply = s.prepare(1, &heartbeat("app", "a", epoch))?;
        let response = reply.read::<Heartbeat>()?;
        epoch = response.member_epoch;
        Ok(response.active_tasks.is_some_and(|tasks| !tasks.is_empty()))
    })?;
    s.call("internal topics exist", 1, &describe(&["app"]))?;
    let policy = super::configs::describe(2, "app-changelog", Some(&["cleanup.policy"]));
    s.call("the changelog", 4, &policy)?;
    for epoch in [0, 1, -1] {
        let mut other = join("app", "b", vec![source()]);
        other.topology.iter_mut().for_each(|topology| topology.epoch = epoch);
        s.call(&format!("another topology with epoch {epoch}"), 1, &other)?;
    }
    Ok(())
}

/// Epochs, offsets, static members and the shutdown, with one task.
pub fn membership(s: &mut Session) -> Result<(), Failure> {
    const GROUP: &str = "one-task";
    known_topic(s, GROUP, 1)?;
    let fixed = |request| Heartbeat { instance_id: Some("i".into()), ..request };
    let enter = |member| join(GROUP, member, vec![reading(&[GROUP])]);
    let described = describe(&[GROUP]);
    s.call("a joins", 1, &fixed(enter("a")))?;
    s.call("a confirms", 1, &owning(&[0], heartbeat(GROUP, "a", 2)))?;
    s.call("b joins", 1, &enter("b"))?;
    s.call("after the join", 1, &described)?;
    s.call("a follows", 1, &heartbeat(GROUP, "a", 2))?;
    s.call("previous epoch with its task", 1, &owning(&[0], heartbeat(GROUP, "a", 2)))?;
    s.call("previous epoch with another task", 1, &owning(&[0], heartbeat(GROUP, "b", 2)))?;
    s.call("a task that does not exist", 1, &owning(&[0, 5], heartbeat(GROUP, "a", 3)))?;
    let partial = Heartbeat { warmup_tasks: None, ..owning(&[0], heartbeat(GROUP, "a", 3)) };
    s.call("only some kinds of tasks", 1, &partial)?;
    for (member, epoch) in [("a", 3), ("a", 2), ("a", 1), ("a", 4), ("b", 2), ("x", 3), ("", -1)] {
        let label = format!("{member:?} with epoch {epoch}");
        s.call(&label, 1, &heartbeat(GROUP, member, epoch))?;
        let mut request = commit(GROUP, &[(GROUP, 0, 5, None)]);
        request.member_id = member.into();
        request.generation_id_or_member_epoch = epoch;
        for version in [8, 9] {
            s.call(&format!("{label} commits v{version}"), version, &request)?;
        }
    }
    s.call("the instance is in use", 1, &fixed(enter("c")))?;
    s.call("a leaves for a while", 1, &fixed(heartbeat(GROUP, "a", -2)))?;
    s.call("while it is away", 1, &described)?;
    s.call(
        "c replaces it",
        1,
        &Heartbeat { process_id: enter("a").process_id, ..fixed(enter("c")) },
    )?;
    s.call("the replaced member", 1, &fixed(heartbeat(GROUP, "a", 3)))?;
    let shutdown = Heartbeat { shutdown_application: true, ..fixed(heartbeat(GROUP, "c", -1)) };
    s.call("c leaves and requests a shutdown", 1, &shutdown)?;
    s.call("b gets the task and the request", 1, &heartbeat(GROUP, "b", 3))?;
    s.call("b leaves", 1, &heartbeat(GROUP, "b", -1))?;
    s.call("empty", 1, &described)?;
    s.call("the next member", 1, &enter("d")).map(|_| ())
}
