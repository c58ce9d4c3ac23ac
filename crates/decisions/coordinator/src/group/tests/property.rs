//! Property tests: random operations of several clients, with coordinator restarts, failed appends and
//! clients that disappear.

use std::collections::BTreeMap;

use chronik_protocol::messages::*;
use chronik_types::Offset;
use proptest::prelude::*;

use super::harness::{Event, Harness, at, join_request, last_response, replay};
use crate::group::record::{self, DecodedRecord};
use crate::group::{GroupShard, JoinGroup, OffsetFetch};
use crate::{AppendFailure, Shard as _};

const CLIENTS: usize = 5;
const TOPICS: [&str; 2] = ["t", "u"];
const PROTOCOLS: [&[(&str, &[&str])]; 3] = [
    &[("range", &["t"])],
    &[("range", &["t"]), ("sticky", &["t"])],
    &[("sticky", &["t", "u"]), ("range", &["t", "u"])],
];

#[derive(Clone, Debug)]
enum Step {
    Join {
        client: usize,
        version: i16,
        protocols: usize,
        as_new: bool,
    },
    /// Some clients complete a rebalance: all join, then all sync.
    Round {
        clients: u8,
        version: i16,
    },
    Sync {
        client: usize,
    },
    Heartbeat {
        client: usize,
    },
    Leave {
        client: usize,
        version: i16,
    },
    Commit {
        client: usize,
        topic: usize,
        offset: i64,
    },
    SimpleCommit {
        topic: usize,
        offset: i64,
    },
    Fetch,
    DeleteGroup,
    DeleteOffsets {
        topic: usize,
    },
    RecreateTopic {
        topic: usize,
    },
    Wait {
        ms: u64,
    },
    FailNextAppend,
    Restart,
}

fn step() -> impl Strategy<Value = Step> {
    let client = 0..CLIENTS;
    prop_oneof![
        8 => (client.clone(), 0..10i16, 0..PROTOCOLS.len(), prop::bool::weighted(0.1)).prop_map(
            |(client, version, protocols, as_new)| Step::Join { client, version, protocols, as_new }
        ),
        6 => (1..32u8, 0..10i16).prop_map(|(clients, version)| Step::Round { clients, version }),
        8 => client.clone().prop_map(|client| Step::Sync { client }),
        4 => client.clone().prop_map(|client| Step::Heartbeat { client }),
        2 => (client.clone(), 0..6i16).prop_map(|(client, version)| Step::Leave { client, version }),
        8 => (client, 0..2usize, 0..100i64)
            .prop_map(|(client, topic, offset)| Step::Commit { client, topic, offset }),
        1 => (0..2usize, 0..100i64)
            .prop_map(|(topic, offset)| Step::SimpleCommit { topic, offset }),
        2 => Just(Step::Fetch),
        1 => Just(Step::DeleteGroup),
        1 => (0..2usize).prop_map(|topic| Step::DeleteOffsets { topic }),
        1 => (0..2usize).prop_map(|topic| Step::RecreateTopic { topic }),
        4 => prop_oneof![6 => 0..100u64, 4 => 2_000..4_000u64, 1 => 9_000..70_000u64]
            .prop_map(|ms| Step::Wait { ms }),
        1 => Just(Step::FailNextAppend),
        1 => Just(Step::Restart),
    ]
}

#[derive(Clone, Default)]
struct Client {
    member: String,
    generation: i32,
    /// The members of the generation, if this client is the group leader.
    members: Vec<String>,
    /// Clients 3 and 4 are static.
    instance: Option<&'static str>,
}

struct History {
    harness: Harness,
    clients: Vec<Client>,
    /// The expected committed offsets, by topic.
    committed: BTreeMap<&'static str, i64>,
    /// The owner of each assignment, by incarnation and generation of the group.
    owners: BTreeMap<(usize, i32, String), String>,
    incarnation: usize,
    assignments: usize,
}

impl History {
    fn new() -> Self {
        let mut clients = vec![Client::default(); CLIENTS];
        clients[3].instance = Some("i3");
        clients[4].instance = Some("i4");
        Self {
            harness: Harness::new(),
            clients,
            committed: BTreeMap::new(),
            owners: BTreeMap::new(),
            incarnation: 0,
            assignments: 0,
        }
    }

    fn step(&mut self, step: &Step) {
        match *step {
            Step::Join { client, version, protocols, as_new } => {
                // Static members are supported from version 5 on.
                let is_static = self.clients[client].instance.is_some();
                let version = if is_static { version.max(5) } else { version };
                if as_new {
                    self.clients[client].member.clear();
                }
                self.join(client, version, PROTOCOLS[protocols]);
            }
            Step::Round { clients, version } => {
                let clients = (0..CLIENTS).filter(|client| clients & (1 << client) != 0);
                let clients: Vec<_> = clients.collect();
                for _ in 0..2 {
                    for client in &clients {
                        let is_static = self.clients[*client].instance.is_some();
                        let version = if is_static { version.max(5) } else { version };
                        if !self
                            .harness
                            .clients
                            .waiting
                            .values()
                            .any(|waiting| *waiting == client.to_string())
                        {
                            self.join(*client, version, PROTOCOLS[1]);
                        }
                    }
                }
                self.step(&Step::Wait { ms: 6_000 });
                for client in &clients {
                    self.sync(*client);
                }
            }
            Step::Sync { client } => self.sync(client),
            Step::Heartbeat { client } => {
                let me = self.clients[client].clone();
                let request = HeartbeatRequest {
                    group_id: "g".into(),
                    generation_id: me.generation,
                    member_id: me.member.as_str().into(),
                    group_instance_id: me.instance.map(Into::into),
                };
                let events = self.harness.send(&client.to_string(), 4, &request);
                self.observe(events);
            }
            Step::Leave { client, version } => self.leave(client, version),
            Step::Commit { client, topic, offset } => self.commit(Some(client), topic, offset),
            Step::SimpleCommit { topic, offset } => self.commit(None, topic, offset),
            Step::Fetch => self.fetch(),
            Step::DeleteGroup => {
                let request = DeleteGroupsRequest { groups_names: vec!["g".into()] };
                let events = self.harness.send("admin", 2, &request);
                let response: &DeleteGroupsResponse<'_> = last_response(&events);
                if response.results[0].error_code == 0 {
                    self.committed.clear();
                }
                self.observe(events);
            }
            Step::DeleteOffsets { topic } => self.delete_offsets(TOPICS[topic]),
            Step::RecreateTopic { topic } => {
                self.harness.recreate_topic(TOPICS[topic]);
                self.committed.remove(TOPICS[topic]);
            }
            Step::Wait { ms } => {
                for (_, events) in self.harness.advance(ms) {
                    self.observe(events);
                }
            }
            Step::FailNextAppend => self.harness.next_failure = Some(AppendFailure::Unavailable),
            Step::Restart => {
                self.harness.check_log();
                let events = self.harness.restart();
                self.observe(events);
            }
        }
    }

    fn join(&mut self, client: usize, version: i16, protocols: &[(&str, &[&str])]) {
        let me = self.clients[client].clone();
        let mut request = join_request("g", &me.member, protocols);
        request.group_instance_id = me.instance.map(Into::into);
        let member_uuid = self.harness.uuid();
        let request = JoinGroup { request: &request, member_uuid };
        let events = self.harness.send(&client.to_string(), version, &request);
        self.observe(events);
    }

    fn sync(&mut self, client: usize) {
        let me = self.clients[client].clone();
        // Every member gets a different assignment.
        let assignments =
            me.members.iter().enumerate().map(|(part, member)| SyncGroupRequestAssignment {
                member_id: member.as_str().into(),
                assignment: part.to_string().into_bytes().into(),
            });
        let request = SyncGroupRequest {
            group_id: "g".into(),
            generation_id: me.generation,
            member_id: me.member.as_str().into(),
            group_instance_id: me.instance.map(Into::into),
            assignments: assignments.collect(),
            ..Default::default()
        };
        let events = self.harness.send(&client.to_string(), 5, &request);
        self.observe(events);
    }

    fn leave(&mut self, client: usize, version: i16) {
        let me = self.clients[client].clone();
        let mut request = LeaveGroupRequest { group_id: "g".into(), ..Default::default() };
        if version < 3 {
            request.member_id = me.member.as_str().into();
        } else {
            request.members = vec![MemberIdentity {
                member_id: me.member.as_str().into(),
                group_instance_id: me.instance.map(Into::into),
                reason: None,
            }];
        }
        let events = self.harness.send(&client.to_string(), version, &request);
        self.observe(events);
    }

    fn commit(&mut self, client: Option<usize>, topic: usize, offset: i64) {
        let me = client.map(|client| self.clients[client].clone()).unwrap_or_default();
        let generation = if client.is_some() { me.generation } else { -1 };
        let request = OffsetCommitRequest {
            group_id: "g".into(),
            generation_id_or_member_epoch: generation,
            member_id: me.member.as_str().into(),
            group_instance_id: me.instance.map(Into::into),
            topics: vec![OffsetCommitRequestTopic {
                name: TOPICS[topic].into(),
                partitions: vec![OffsetCommitRequestPartition {
                    committed_offset: offset,
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        };
        let events = self.harness.send("commit", 9, &request);
        let response: &OffsetCommitResponse<'_> = last_response(&events);
        if response.topics[0].partitions[0].error_code == 0 {
            let group = self.harness.classic("g");
            if generation >= 0 {
                assert_eq!(
                    group.generation, generation,
                    "a commit of an old generation is rejected"
                );
                assert!(
                    group.member(&me.member).is_some(),
                    "a commit of another client is rejected"
                );
            } else {
                assert_eq!(group.member_count(), 0, "only members commit in a group with members");
            }
            self.committed.insert(TOPICS[topic], offset);
        }
        self.observe(events);
    }

    fn delete_offsets(&mut self, topic: &'static str) {
        let request = OffsetDeleteRequest {
            group_id: "g".into(),
            topics: vec![OffsetDeleteRequestTopic {
                name: topic.into(),
                partitions: vec![OffsetDeleteRequestPartition { partition_index: 0 }],
            }],
        };
        let events = self.harness.send("admin", 0, &request);
        let response: &OffsetDeleteResponse<'_> = last_response(&events);
        if response.error_code == 0 && response.topics[0].partitions[0].error_code == 0 {
            self.committed.remove(topic);
        }
        self.observe(events);
    }

    fn fetch(&mut self) {
        let group =
            OffsetFetchRequestGroup { group_id: "g".into(), topics: None, ..Default::default() };
        let request = OffsetFetch { group: &group, require_stable: true };
        let events = self.harness.send("admin", 9, &request);
        let response: &OffsetFetchResponseGroup<'_> = last_response(&events);
        let fetched = response.topics.iter();
        let fetched = fetched.map(|topic| (&*topic.name, topic.partitions[0].committed_offset));
        let expected = self.committed.iter().map(|(topic, offset)| (*topic, *offset));
        assert_eq!(fetched.collect::<Vec<_>>(), expected.collect::<Vec<_>>(), "last commit wins");
    }

    /// Updates the clients from their responses and checks the invariants.
    fn observe(&mut self, events: Vec<Event>) {
        for event in events {
            match event {
                Event::Record(record) if record.value.is_none() => {
                    let record = record::decode(Offset::ZERO, &record.key, None);
                    if matches!(record, Ok(DecodedRecord::Group { .. })) {
                        self.incarnation += 1;
                    }
                }
                Event::Response(client, response) => {
                    if let Some(response) = response.get() {
                        self.joined(&client, response);
                    } else if let Some(response) = response.get() {
                        self.assigned(&client, response);
                    }
                }
                _ => {}
            }
        }
    }

    fn joined(&mut self, client: &str, response: &JoinGroupResponse<'static>) {
        let me = &mut self.clients[client.parse::<usize>().unwrap()];
        me.members.clear();
        match response.error_code {
            0 => {
                me.member = response.member_id.to_string();
                me.generation = response.generation_id;
                let members = response.members.iter().map(|member| member.member_id.to_string());
                me.members = members.collect();
                assert!(me.members.is_empty() || me.members.contains(&me.member));
            }
            // MEMBER_ID_REQUIRED
            79 => me.member = response.member_id.to_string(),
            // UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID
            25 | 82 => me.member.clear(),
            _ => {}
        }
    }

    fn assigned(&mut self, client: &str, response: &SyncGroupResponse<'static>) {
        if response.error_code != 0 || response.assignment.is_empty() {
            return;
        }
        self.assignments += 1;
        let part = String::from_utf8(response.assignment.to_vec()).unwrap();
        let me = &self.clients[client.parse::<usize>().unwrap()];
        let owner = me.instance.map_or(me.member.clone(), ToOwned::to_owned);
        let key = (self.incarnation, me.generation, part);
        let before = self.owners.entry(key).or_insert_with(|| owner.clone());
        assert_eq!(*before, owner, "one owner in one generation");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn random_operations_preserve_all_invariants(steps in prop::collection::vec(step(), 1..120)) {
        let mut history = History::new();
        for step in &steps {
            history.step(step);
        }
        history.step(&Step::Fetch);
        history.harness.check_log();
        // Without further requests, all waiting requests get a response and all members expire.
        history.step(&Step::Wait { ms: 3_600_000 });
        prop_assert!(history.harness.clients.waiting.is_empty(), "every request has a response");
        for group in history.harness.shard.groups.values() {
            prop_assert!(group.membership.is_empty(), "all members expire");
        }
        // Then the offsets expire and the groups are removed.
        history.step(&Step::Wait { ms: 8 * 24 * 3_600_000 });
        prop_assert_eq!(history.harness.shard.groups.len(), 0);
        prop_assert_eq!(history.harness.shard.next_deadline(), None);
        history.harness.check_log();
    }

    #[test]
    fn every_prefix_of_a_log_can_be_loaded(
        steps in prop::collection::vec(step(), 1..60),
        cut in any::<prop::sample::Index>(),
    ) {
        let mut history = History::new();
        for step in &steps {
            history.step(step);
        }
        let mut shard = GroupShard::new(super::harness::config());
        let end = cut.index(history.harness.log.len() + 1);
        replay(&mut shard, &history.harness.log[..end]);
        let _ = shard.activate(at(history.harness.now_ms));
        shard.check();
    }

    #[test]
    fn malformed_records_do_not_break_the_shard(
        key in prop::collection::vec(any::<u8>(), 0..40),
        kind in 0..24u8,
        value in prop::option::of(prop::collection::vec(any::<u8>(), 0..80)),
        version in 0..5u8,
    ) {
        let key = [&[0, kind][..], &key].concat();
        let value = value.map(|value| [&[0, version][..], &value].concat().into());
        let mut shard = GroupShard::new(super::harness::config());
        let _ = shard.replay(Offset::ZERO, None, &key, value.as_ref());
        let _ = shard.end_replay();
        let _ = shard.activate(at(0));
        shard.check();
    }
}

/// The property tests check assignments only if the random operations reach them.
#[test]
fn random_operations_reach_assignments() {
    use proptest::strategy::ValueTree as _;
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let mut assignments = 0;
    for _ in 0..50 {
        let steps = prop::collection::vec(step(), 100).new_tree(&mut runner).unwrap().current();
        let mut history = History::new();
        for step in &steps {
            history.step(step);
        }
        assignments += history.assignments;
    }
    assert!(assignments > 50, "only {assignments} assignments");
}
