//! Text scenarios of groups, in `testdata/group`.
//!
//! A client uses the member ID, generation and instance ID of its last response or command, unless the
//! command contains `member=`, `generation=` or `instance=`.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use chronik_protocol::messages::*;
use chronik_protocol::records::{ConsumerProtocolAssignment, RecordKey, decode_consumer_protocol};
use chronik_types::{ErrorCode, Offset, ProducerId, TopicPartition};

use super::harness::{Event, Harness, join_request};
use crate::group::record::{self, DecodedRecord};
use crate::group::{GroupAction, JoinGroup, OffsetFetch, TransactionalOffsetCommit, classic};
use crate::tests::scenarios::{self, Arguments};
use crate::transaction::ProducerIdentity;
use crate::{AppendFailure, CompletedResponse, Record, Shard as _};

#[derive(Clone, Default)]
pub(super) struct Client {
    pub(super) member: String,
    /// The generation or member epoch.
    pub(super) generation: i32,
    pub(super) instance: Option<String>,
    /// The last assignment in the consumer protocol.
    pub(super) assigned: Vec<TopicPartition>,
}

pub(super) struct Scenario {
    pub(super) harness: Harness,
    pub(super) clients: BTreeMap<String, Client>,
}

#[test]
fn scenarios() {
    check("group");
}

pub(super) fn check(folder: &str) {
    scenarios::check(folder, || {
        let mut scenario = Scenario { harness: Harness::new(), clients: BTreeMap::new() };
        move |command: &str| {
            let trace = scenario.run(command);
            scenario.harness.check_log();
            trace
        }
    });
}

impl Scenario {
    fn run(&mut self, command: &str) -> String {
        let arguments = Arguments::parse(command);
        let (verb, name) =
            (arguments.positional[0], arguments.positional.get(1).copied().unwrap_or_default());
        let events = match verb {
            "join" => self.join(name, arguments),
            "sync" => self.sync(name, arguments),
            "heartbeat" => self.heartbeat(name, arguments),
            "leave" => self.leave(name, arguments),
            "commit" => self.commit(name, arguments),
            "fetch" => self.fetch(arguments),
            "describe" | "list" | "delete-group" | "delete-offsets" => self.admin(verb, arguments),
            "end" => {
                let producer = ProducerId(name.parse().unwrap());
                self.harness.end_transaction(producer, arguments.positional[2] == "commit");
                Vec::new()
            }
            "wait" => return self.wait(name.parse().unwrap()),
            "restart" => self.harness.restart(),
            "resign" => {
                let effects = self.harness.shard.resign();
                self.harness.apply(effects)
            }
            "fail-append" => {
                self.harness.next_failure = Some(AppendFailure::Unavailable);
                Vec::new()
            }
            "delete-topic" => self.harness.delete_topic(name),
            "recreate-topic" => self.harness.recreate_topic(name),
            other => self.consumer_command(other, name, arguments),
        };
        self.trace(&events)
    }

    pub(super) fn client(&mut self, name: &str, arguments: &mut Arguments<'_>) -> Client {
        let client = self.clients.entry(name.to_owned()).or_default();
        if let Some(member) = arguments.take("member") {
            client.member = if member == "none" { String::new() } else { full_id(member) };
        }
        if let Some(generation) = arguments.take("generation") {
            client.generation = generation.parse().unwrap();
        }
        if let Some(instance) = arguments.take("instance") {
            client.instance = Some(instance.to_owned());
        }
        client.clone()
    }

    fn join(&mut self, name: &str, mut arguments: Arguments<'_>) -> Vec<Event> {
        let client = self.client(name, &mut arguments);
        let version = i16::try_from(arguments.number("v", 9)).unwrap();
        let protocols = arguments.take("protocols").unwrap_or("range:t");
        let protocols: Vec<(&str, Vec<&str>)> = protocols
            .split(';')
            .map(|protocol| protocol.split_once(':').unwrap())
            .map(|(name, topics)| (name, topics.split(',').collect()))
            .collect();
        let protocols: Vec<_> = protocols.iter().map(|(n, topics)| (*n, &topics[..])).collect();
        let group = arguments.take("group").unwrap_or("g");
        let mut request = join_request(group, &client.member, &protocols);
        request.session_timeout_ms = arguments.number("session", 10_000);
        request.rebalance_timeout_ms = arguments.number("rebalance", 60_000);
        request.group_instance_id = client.instance.as_deref().map(Into::into);
        if let Some(owned) = arguments.take("owned").map(|owned| self.harness.partitions(owned)) {
            request.protocols[0].metadata =
                self.harness.classic_subscription(protocols[0].1, &owned).into();
        }
        let member_uuid = self.harness.uuid();
        self.harness.send(name, version, &JoinGroup { request: &request, member_uuid })
    }

    /// An assignment is text, or `USER_DATA@PARTITIONS` for the encoding of consumers.
    fn sync(&mut self, name: &str, mut arguments: Arguments<'_>) -> Vec<Event> {
        let client = self.client(name, &mut arguments);
        let version = i16::try_from(arguments.number("v", 5)).unwrap();
        let assignments =
            arguments.pairs.iter().map(|(to, assignment)| SyncGroupRequestAssignment {
                member_id: self.clients[*to].member.clone().into(),
                assignment: match assignment.split_once('@') {
                    Some((data, list)) => self
                        .harness
                        .classic_assignment(&self.harness.partitions(list), data.as_bytes())
                        .into(),
                    None => assignment.as_bytes().to_vec().into(),
                },
            });
        let request = SyncGroupRequest {
            group_id: "g".into(),
            generation_id: client.generation,
            member_id: client.member.as_str().into(),
            group_instance_id: client.instance.as_deref().map(Into::into),
            assignments: assignments.collect(),
            ..Default::default()
        };
        self.harness.send(name, version, &request)
    }

    fn heartbeat(&mut self, name: &str, mut arguments: Arguments<'_>) -> Vec<Event> {
        let client = self.client(name, &mut arguments);
        let request = HeartbeatRequest {
            group_id: "g".into(),
            generation_id: client.generation,
            member_id: client.member.as_str().into(),
            group_instance_id: client.instance.as_deref().map(Into::into),
        };
        self.harness.send(name, 4, &request)
    }

    fn leave(&mut self, name: &str, mut arguments: Arguments<'_>) -> Vec<Event> {
        let client = self.client(name, &mut arguments);
        let version = i16::try_from(arguments.number("v", 5)).unwrap();
        let mut request =
            LeaveGroupRequest { group_id: "g".into(), ..LeaveGroupRequest::default() };
        if version < 3 {
            request.member_id = client.member.as_str().into();
        } else {
            request.members = vec![MemberIdentity {
                member_id: client.member.as_str().into(),
                group_instance_id: client.instance.as_deref().map(Into::into),
                reason: None,
            }];
        }
        self.harness.send(name, version, &request)
    }

    fn commit(&mut self, name: &str, mut arguments: Arguments<'_>) -> Vec<Event> {
        let client = self.client(name, &mut arguments);
        let version = i16::try_from(arguments.number("v", 9)).unwrap();
        let retention = arguments.take("retention").map_or(-1, |text| text.parse().unwrap());
        let metadata = arguments.take("metadata").unwrap_or_default();
        let epoch = arguments.number("epoch", -1);
        let group = arguments.take("group").unwrap_or("g").to_owned();
        let producer = arguments.take("producer").map(|id| id.parse().unwrap());
        let topics = arguments.pairs.iter().map(|(partition, offset)| {
            let (topic, index) = partition.rsplit_once('-').unwrap();
            OffsetCommitRequestTopic {
                name: topic.into(),
                partitions: vec![OffsetCommitRequestPartition {
                    partition_index: index.parse().unwrap(),
                    committed_offset: offset.parse().unwrap(),
                    committed_leader_epoch: epoch,
                    committed_metadata: Some(metadata.into()),
                }],
                ..Default::default()
            }
        });
        let request = OffsetCommitRequest {
            is_seek: false,
            group_id: group.as_str().into(),
            generation_id_or_member_epoch: match client.member.is_empty() {
                true => -1,
                false => client.generation,
            },
            member_id: client.member.as_str().into(),
            group_instance_id: client.instance.as_deref().map(Into::into),
            retention_time_ms: retention,
            topics: topics.collect(),
        };
        match producer {
            None => self.harness.send(name, version, &request),
            Some(id) => {
                let producer = ProducerIdentity::first(ProducerId(id));
                let commit = TransactionalOffsetCommit { request: &request, producer };
                self.harness.send(name, version, &commit)
            }
        }
    }

    /// `fetch GROUP` requests all offsets, `fetch GROUP t-0 ...` the offsets of these partitions.
    fn fetch(&mut self, mut arguments: Arguments<'_>) -> Vec<Event> {
        let topics = arguments.positional[2..].iter().map(|partition| {
            let (topic, index) = partition.rsplit_once('-').unwrap();
            OffsetFetchRequestTopics {
                name: topic.into(),
                partition_indexes: vec![index.parse().unwrap()],
                ..Default::default()
            }
        });
        let topics: Vec<_> = topics.collect();
        let group = OffsetFetchRequestGroup {
            group_id: arguments.positional[1].into(),
            topics: (!topics.is_empty()).then_some(topics),
            ..Default::default()
        };
        let request =
            OffsetFetch { group: &group, require_stable: arguments.take("stable").is_some() };
        self.harness.send("admin", 9, &request)
    }

    fn admin(&mut self, verb: &str, arguments: Arguments<'_>) -> Vec<Event> {
        let name = arguments.positional.get(1).copied().unwrap_or_default();
        match verb {
            "describe" => {
                let request =
                    DescribeGroupsRequest { groups: vec![name.into()], ..Default::default() };
                self.harness.send("admin", 6, &request)
            }
            "list" => {
                let states_filter =
                    arguments.positional[1..].iter().map(|state| (*state).into()).collect();
                let request = ListGroupsRequest { states_filter, ..Default::default() };
                self.harness.send("admin", 5, &request)
            }
            "delete-group" => {
                let request = DeleteGroupsRequest { groups_names: vec![name.into()] };
                self.harness.send("admin", 2, &request)
            }
            _ => {
                let topics = arguments.positional[2..].iter().map(|partition| {
                    let (topic, index) = partition.rsplit_once('-').unwrap();
                    let partition_index = index.parse().unwrap();
                    OffsetDeleteRequestTopic {
                        name: topic.into(),
                        partitions: vec![OffsetDeleteRequestPartition { partition_index }],
                    }
                });
                let request =
                    OffsetDeleteRequest { group_id: name.into(), topics: topics.collect() };
                self.harness.send("admin", 0, &request)
            }
        }
    }

    fn wait(&mut self, ms: u64) -> String {
        let start = self.harness.now_ms;
        let mut out = String::new();
        for (at, events) in self.harness.advance(ms) {
            if !events.is_empty() {
                writeln!(out, "  after {} ms:", at - start).unwrap();
            }
            out.push_str(&self.trace(&events));
        }
        out
    }

    fn trace(&mut self, events: &[Event]) -> String {
        let mut out = String::new();
        for event in events {
            let line = match event {
                Event::AppendFailed => "the append fails".to_owned(),
                Event::Action(GroupAction::Report(rebalance)) => format!("event: {rebalance}"),
                Event::Action(action) => format!("{action:?}"),
                Event::Record(record) => match RecordKey::decode(&record.key).unwrap().version() {
                    ..=RecordKey::GROUP_METADATA => format!("record {}", record_text(record)),
                    kind => format!("record {}", self.consumer_record_text(kind, record)),
                },
                Event::Response(name, response) => {
                    if let Some(response) = response.get() {
                        self.update_client(name, response);
                    }
                    let text = self.consumer_response_text(response);
                    format!("{name} <- {}", text.unwrap_or_else(|| response_text(response)))
                }
            };
            writeln!(out, "  {}", short_ids(&line)).unwrap();
        }
        out
    }

    fn update_client(&mut self, name: &str, response: &JoinGroupResponse<'static>) {
        let client = self.clients.entry(name.to_owned()).or_default();
        if response.error_code == 0 {
            client.generation = response.generation_id;
        }
        if !response.member_id.is_empty() {
            client.member = response.member_id.clone().into_owned();
        }
    }
}

const UUID_ZEROS: &str = "-00000000-0000-0000-0000-00000000000";

/// Replaces the UUID at the end of member IDs by its last digit.
fn short_ids(text: &str) -> String {
    text.replace(UUID_ZEROS, "-").replace(&"A".repeat(20), "id-")
}

fn full_id(short: &str) -> String {
    let Some((name, digit)) = short.rsplit_once('-') else { return short.to_owned() };
    format!("{name}{UUID_ZEROS}{digit}")
}

fn assignment_text(bytes: &[u8]) -> String {
    let Ok(assignment) = decode_consumer_protocol::<ConsumerProtocolAssignment<'_>>(bytes) else {
        return String::from_utf8_lossy(bytes).into_owned();
    };
    let partitions = assignment.assigned_partitions.iter().flat_map(|topic| {
        topic.partitions.iter().map(|partition| format!("{}-{partition}", topic.topic))
    });
    partitions.collect::<Vec<_>>().join(",")
}

fn record_text(record: &Record) -> String {
    match record::decode(Offset::ZERO, &record.key, record.value.as_ref()).unwrap() {
        DecodedRecord::Offset { group, topic, partition, value: Some(value) } => format!(
            "{group} {topic}-{partition} = {} epoch {} {:?}{}",
            value.offset,
            value.leader_epoch,
            value.metadata,
            value.expires_at.map(|at| format!(" expires at {}", at.0)).unwrap_or_default()
        ),
        DecodedRecord::Offset { group, topic, partition, value: None } => {
            format!("{group} {topic}-{partition} tombstone")
        }
        DecodedRecord::Group { group, .. } if record.value.is_none() => {
            format!("{group} tombstone")
        }
        DecodedRecord::Group { group, .. } => {
            let value = classic::record::decode(&group, record.value.as_ref().unwrap()).unwrap();
            let members = value
                .members
                .iter()
                .map(|member| format!("{}={:?}", member.id, assignment_text(&member.assignment)));
            format!(
                "{group} generation {} protocol {} leader {} since {} members [{}]",
                value.generation,
                value.protocol.as_deref().unwrap_or("none"),
                value.leader.as_deref().unwrap_or("none"),
                value.state_since.map_or(-1, |since| since.0),
                members.collect::<Vec<_>>().join(" ")
            )
        }
    }
}

pub(super) fn code(code: i16) -> &'static str {
    ErrorCode::from_code(code).unwrap().name()
}

fn response_text(response: &CompletedResponse) -> String {
    if let Some(r) = response.get() {
        return join_text(r);
    }
    if let Some(r) = response.get::<SyncGroupResponse<'static>>() {
        return match r.error_code {
            0 => format!("sync: assigned {:?}", assignment_text(&r.assignment)),
            error => format!("sync: {}", code(error)),
        };
    }
    if let Some(r) = response.get::<HeartbeatResponse>() {
        return format!("heartbeat: {}", code(r.error_code));
    }
    if let Some(r) = response.get::<LeaveGroupResponse<'static>>() {
        let members: Vec<_> = r.members.iter().map(|member| code(member.error_code)).collect();
        return format!("leave: {} [{}]", code(r.error_code), members.join(" "));
    }
    if let Some(r) = response.get() {
        return commit_text(r);
    }
    if let Some(r) = response.get() {
        return fetch_text(r);
    }
    admin_text(response)
}

fn join_text(r: &JoinGroupResponse<'static>) -> String {
    if r.error_code != 0 {
        let member = if r.member_id.is_empty() { "none" } else { &r.member_id };
        return format!("join: {} member {member}", code(r.error_code));
    }
    let members: Vec<_> = r.members.iter().map(|m| m.member_id.as_ref()).collect();
    format!(
        "join: member {} generation {} protocol {} leader {} members [{}]{}",
        r.member_id,
        r.generation_id,
        r.protocol_name.as_deref().unwrap_or("null"),
        r.leader,
        members.join(" "),
        if r.skip_assignment { " skip assignment" } else { "" }
    )
}

fn commit_text(r: &OffsetCommitResponse<'static>) -> String {
    let partitions = r.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(move |partition| {
            format!("{}-{} {}", topic.name, partition.partition_index, code(partition.error_code))
        })
    });
    format!("commit: {}", partitions.collect::<Vec<_>>().join(", "))
}

fn fetch_text(r: &OffsetFetchResponseGroup<'static>) -> String {
    let partitions = r.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(move |partition| {
            format!(
                "{}-{} = {} epoch {} {:?} {}",
                topic.name,
                partition.partition_index,
                partition.committed_offset,
                partition.committed_leader_epoch,
                partition.metadata.as_deref().unwrap_or("null"),
                code(partition.error_code)
            )
        })
    });
    let partitions = partitions.collect::<Vec<_>>().join(", ");
    format!("fetch: {} [{partitions}]", code(r.error_code))
}

fn admin_text(response: &CompletedResponse) -> String {
    if let Some(r) = response.get::<OffsetDeleteResponse<'static>>() {
        let partitions = r.topics.iter().flat_map(|topic| &topic.partitions);
        let codes: Vec<_> = partitions.map(|partition| code(partition.error_code)).collect();
        return format!("delete offsets: {} [{}]", code(r.error_code), codes.join(" "));
    }
    if let Some(r) = response.get::<DeleteGroupsResponse<'static>>() {
        let results = r.results.iter().map(|r| format!("{} {}", r.group_id, code(r.error_code)));
        return format!("delete groups: {}", results.collect::<Vec<_>>().join(", "));
    }
    if let Some(r) = response.get::<ListGroupsResponse<'static>>() {
        let groups = r.groups.iter().map(|group| {
            format!("{} {:?} {}", group.group_id, group.protocol_type, group.group_state)
        });
        let groups = groups.collect::<Vec<_>>().join(", ");
        return format!("list: {} [{groups}]", code(r.error_code));
    }
    if let Some(r) = response.get::<DescribeGroupsResponse<'static>>() {
        let groups: Vec<_> = r.groups.iter().map(description_text).collect();
        return format!("describe: {}", groups.join(", "));
    }
    panic!("no text for {response:?}")
}

fn description_text(group: &DescribedGroup<'static>) -> String {
    let members = group.members.iter().map(|member| {
        let assignment = assignment_text(&member.member_assignment);
        format!("{}={assignment:?}", member.member_id)
    });
    format!(
        "{} {} {:?} protocol {:?} members [{}]",
        code(group.error_code),
        group.group_state,
        group.protocol_type,
        group.protocol_data,
        members.collect::<Vec<_>>().join(" ")
    )
}
