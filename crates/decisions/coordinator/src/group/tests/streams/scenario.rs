//! Text scenarios in `testdata/streams`. All commands concern the group `g`.
//!
//! A heartbeat has the last epochs that the member has received. With `owns=assigned` it reports the last tasks
//! that the member has received; otherwise `owns` is a list of active tasks.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use chronik_protocol::messages::*;
use chronik_types::{ErrorCode, ProducerEpoch, ProducerId, Uuid};

use super::{GROUP, Heartbeat, TaskSet, describe, harness, heartbeat, join, owning, task_set};
use crate::AppendFailure;
use crate::group::record::key_name;
use crate::group::tests::harness::{Event, Harness, commit_request, join_request};
use crate::group::{GroupAction, JoinGroup, StreamsHeartbeatOutcome, TransactionalOffsetCommit};
use crate::tests::scenarios::{self, Arguments};
use crate::transaction::ProducerIdentity;

const PRODUCER: ProducerIdentity = ProducerIdentity { id: ProducerId(7), epoch: ProducerEpoch(0) };

#[test]
fn scenarios() {
    scenarios::check("streams", || {
        let mut scenario = Scenario { h: harness(), topology: "t".into(), known: BTreeMap::new() };
        move |command: &str| {
            let mut arguments = Arguments::parse(command);
            let trace = scenario.run(&mut arguments);
            assert!(arguments.pairs.is_empty(), "{command}");
            scenario.h.check_log();
            trace.lines().fold(String::new(), |all, line| all + "  " + line + "\n")
        }
    });
}

struct Scenario {
    h: Harness,
    /// The topology of joining members.
    topology: String,
    known: BTreeMap<String, Received>,
}

/// What a member has received.
#[derive(Default)]
struct Received {
    epoch: i32,
    endpoints_epoch: i32,
    active: TaskSet,
    standby: TaskSet,
}

impl Scenario {
    fn run(&mut self, arguments: &mut Arguments<'_>) -> String {
        let h = &mut self.h;
        let events = match arguments.positional.clone()[..] {
            ["topology", text] => {
                self.topology = text.to_owned();
                Vec::new()
            }
            ["create", topic, count] => h.create_topic(topic, count.parse().unwrap()),
            ["grow", topic] => h.add_partitions(topic, 1),
            ["remove", topic] => h.delete_topic(topic),
            ["set", key, value] => {
                h.configure_group(GROUP, key, value);
                Vec::new()
            }
            [verb @ ("join" | "beat"), member] => self.heartbeat(verb, member, arguments),
            ["commit", member, topic, partition] => {
                self.commit(member, topic, partition, arguments)
            }
            ["end-transaction"] => {
                h.end_transaction(PRODUCER.id, true);
                Vec::new()
            }
            ["join-classic"] => {
                let request = join_request(GROUP, "", &[("range", &["t"])]);
                h.send("classic", 3, &JoinGroup { request: &request, member_uuid: Uuid([1; 16]) })
            }
            ["delete"] => {
                h.send("admin", 2, &DeleteGroupsRequest { groups_names: vec![GROUP.into()] })
            }
            ["advance", ms] => {
                h.advance(ms.parse().unwrap()).into_iter().flat_map(|each| each.1).collect()
            }
            ["fail"] => {
                h.next_failure = Some(AppendFailure::Unavailable);
                Vec::new()
            }
            ["restart"] => h.restart(),
            ["describe"] => return description(&describe(h)),
            ["offsets"] => {
                let text =
                    |at: crate::group::GroupPosition| format!("{}-{}\n", at.topic, at.tp.partition);
                return h.shard.positions(&h.image).into_iter().map(text).collect();
            }
            ref other => panic!("unknown command {other:?}"),
        };
        trace(&events)
    }

    fn heartbeat(&mut self, verb: &str, member: &str, arguments: &mut Arguments<'_>) -> Vec<Event> {
        let known = self.known.entry(member.to_owned()).or_default();
        let mut request = match verb {
            "join" => join(member, &self.topology),
            _ => heartbeat(member, arguments.number("epoch", known.epoch)),
        };
        request = match arguments.take("owns") {
            Some("assigned") => owning(&known.active, &known.standby, request),
            Some(list) => {
                owning(&list.split_terminator(',').map(task).collect(), &TaskSet::new(), request)
            }
            None => request,
        };
        if let Some(topology) = &mut request.topology {
            topology.epoch = arguments.number("topology-epoch", 0);
        }
        let mut text = |key| arguments.take(key).map(|value| value.to_owned().into());
        let request = Heartbeat {
            endpoint_information_epoch: known.endpoints_epoch,
            instance_id: text("instance"),
            user_endpoint: text("host").map(|host| StreamsEndpoint { host, port: 80 }),
            client_tags: text("zone")
                .map(|value| vec![StreamsKeyValue { key: "zone".into(), value }]),
            shutdown_application: text("shutdown").is_some(),
            task_offsets: text("state").map(|name| {
                let (id, partition) = task(&name);
                vec![TaskOffset { subtopology_id: id.into(), partition, offset: 9 }]
            }),
            ..request
        };
        let events = self.h.send(member, arguments.number("version", 1) as i16, &request);
        let outcome: &StreamsHeartbeatOutcome = events.last().and_then(Event::response).unwrap();
        let response = &outcome.response;
        if arguments.take("response").is_none() && response.error_code == 0 {
            known.epoch = response.member_epoch;
            known.endpoints_epoch = response.endpoint_information_epoch;
            if let (Some(active), Some(standby)) = (&response.active_tasks, &response.standby_tasks)
            {
                known.active = task_set(active);
                known.standby = task_set(standby);
            }
        }
        events
    }

    fn commit(
        &mut self,
        member: &str,
        topic: &str,
        partition: &str,
        arguments: &mut Arguments<'_>,
    ) -> Vec<Event> {
        let partition_index = partition.parse().unwrap();
        let offset = OffsetCommitRequestPartition {
            partition_index,
            committed_offset: 5,
            ..Default::default()
        };
        let mut request = commit_request(GROUP, topic, vec![offset]);
        if let Some(known) = self.known.get(member) {
            request.member_id = member.into();
            request.generation_id_or_member_epoch = arguments.number("epoch", known.epoch);
        }
        match arguments.take("transaction") {
            Some(version) => {
                let commit = TransactionalOffsetCommit { request: &request, producer: PRODUCER };
                self.h.send(member, version.parse().unwrap(), &commit)
            }
            None => self.h.send(member, arguments.number("version", 9) as i16, &request),
        }
    }
}

fn task(text: &str) -> (String, i32) {
    let (id, partition) = text.split_once('_').unwrap();
    (id.to_owned(), partition.parse().unwrap())
}

fn tasks(active: &[TaskIds<'_>], standby: &[TaskIds<'_>]) -> String {
    let [active, standby] = [active, standby].map(|list| {
        let names = task_set(list).into_iter().map(|(id, partition)| format!("{id}_{partition}"));
        names.collect::<Vec<_>>().join(" ")
    });
    if standby.is_empty() {
        format!("[{active}]")
    } else {
        format!("[{active}] standby [{standby}]")
    }
}

/// The kinds of the records in one line, with `-` for a tombstone, and then the other events.
fn trace(events: &[Event]) -> String {
    let mut records = String::new();
    let mut others = String::new();
    for event in events {
        let result = |code| ErrorCode::from_code(code).unwrap();
        if let Event::Record(record) = event {
            let sign = if record.value.is_some() { "" } else { "-" };
            let name = if record.key[1] > 2 { key_name(&record.key) } else { "".into() };
            let colon = if name.is_empty() { "" } else { ":" };
            write!(records, " {sign}{}{colon}{name}", record.key[1]).unwrap();
        } else if let Event::Action(GroupAction::Report(rebalance)) = event {
            writeln!(others, "{rebalance}").unwrap();
        } else if let Some(outcome) = event.response() {
            others += &heartbeat_text(outcome);
        } else if let Some(response) = event.response::<OffsetCommitResponse<'static>>() {
            writeln!(others, "{:?}", result(response.topics[0].partitions[0].error_code)).unwrap();
        } else if let Some(response) = event.response::<DeleteGroupsResponse<'static>>() {
            writeln!(others, "{:?}", result(response.results[0].error_code)).unwrap();
        } else if let Some(response) = event.response::<JoinGroupResponse<'static>>() {
            writeln!(
                others,
                "{:?} generation {}",
                result(response.error_code),
                response.generation_id
            )
            .unwrap();
        } else {
            writeln!(others, "{event:?}").unwrap();
        }
    }
    if records.is_empty() { others } else { format!("records{records}\n{others}") }
}

fn heartbeat_text(
    StreamsHeartbeatOutcome { response, missing_topics }: &StreamsHeartbeatOutcome,
) -> String {
    if response.error_code != 0 {
        return format!("{:?}\n", ErrorCode::from_code(response.error_code).unwrap());
    }
    let mut text = format!("epoch {}", response.member_epoch);
    if let (Some(active), Some(standby)) = (&response.active_tasks, &response.standby_tasks) {
        write!(text, " {}", tasks(active, standby)).unwrap();
    }
    for status in response.status.iter().flatten() {
        write!(text, "\nstatus {}: {}", status.status_code, status.status_detail).unwrap();
    }
    for topic in missing_topics.iter() {
        write!(text, "\ncreate {} with {} partitions", topic.name, topic.partitions).unwrap();
    }
    for entry in response.partitions_by_user_endpoint.iter().flatten() {
        let [active, standby] =
            [&entry.active_partitions, &entry.standby_partitions].map(|topics| {
                topics.iter().fold(String::new(), |all, each| {
                    format!("{all} {}{:?}", each.topic, each.partitions)
                })
            });
        write!(text, "\nendpoint {}: active{active}, standby{standby}", entry.user_endpoint.host)
            .unwrap();
    }
    text + "\n"
}

fn description(group: &StreamsGroupDescribedGroup<'_>) -> String {
    if group.error_code != 0 {
        return format!("{:?}\n", ErrorCode::from_code(group.error_code).unwrap());
    }
    let mut text = format!(
        "{} epoch {} target {}",
        group.group_state, group.group_epoch, group.assignment_epoch
    );
    for each in group.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten()) {
        for topic in each.repartition_source_topics.iter().chain(&each.state_changelog_topics) {
            write!(text, " {}:{}", topic.name, topic.partitions).unwrap();
        }
    }
    for member in &group.members {
        let [current, target] = [&member.assignment, &member.target_assignment]
            .map(|each| tasks(&each.active_tasks, &each.standby_tasks));
        write!(
            text,
            "\n{} epoch {} {current} target {target}",
            member.member_id, member.member_epoch
        )
        .unwrap();
    }
    text + "\n"
}
