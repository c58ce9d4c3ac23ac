//! Property tests: random steps of clients with both protocols, with lost responses, failed appends, restarts
//! and changes of topics.

use std::collections::{BTreeMap, BTreeSet};

use chronik_protocol::messages::OffsetCommitRequestPartition;
use chronik_types::TopicPartition;
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;

use super::clients::{Client, Protocol, SUBSCRIPTIONS};
use crate::AppendFailure;
use crate::group::GroupType;
use crate::group::classic::ClassicGroup;
use crate::group::consumer::ConsumerGroup;
use crate::group::tests::harness::{Event, Harness, commit_request, with_offsets};
use crate::tests::harness::compacted;

const CLIENTS: usize = 4;

#[derive(Clone, Debug)]
enum Step {
    Poll {
        client: usize,
        loses_response: bool,
    },
    /// All clients poll and revoke.
    Round,
    Revoke(usize),
    Subscribe(usize, usize),
    /// A client stops or crashes, and another process takes its place.
    Replace {
        client: usize,
        leaves: bool,
        protocol: Protocol,
    },
    Commit(usize),
    AddPartition,
    ToggleTopic,
    Wait(u64),
    FailNextAppend,
    Restart,
}

fn step() -> impl Strategy<Value = Step> {
    let protocol =
        prop::sample::select(&[Protocol::Consumer, Protocol::Eager, Protocol::Cooperative][..]);
    prop_oneof![
        24 => (0..CLIENTS, prop::bool::weighted(0.15))
            .prop_map(|(client, loses_response)| Step::Poll { client, loses_response }),
        8 => Just(Step::Round),
        4 => (0..CLIENTS).prop_map(Step::Revoke),
        2 => (0..CLIENTS, 0..SUBSCRIPTIONS.len()).prop_map(|(client, to)| Step::Subscribe(client, to)),
        5 => (0..CLIENTS, prop::bool::weighted(0.8), protocol)
            .prop_map(|(client, leaves, protocol)| Step::Replace { client, leaves, protocol }),
        1 => (0..CLIENTS).prop_map(Step::Commit),
        1 => Just(Step::AddPartition),
        1 => Just(Step::ToggleTopic),
        8 => prop_oneof![20 => 500..3_500u64, 1 => 9_000..50_000u64].prop_map(Step::Wait),
        3 => Just(Step::FailNextAppend),
        1 => Just(Step::Restart),
    ]
}

struct History {
    harness: Harness,
    clients: Vec<Client>,
    processes: usize,
    /// The last epoch of the consumer group.
    epoch: i32,
    /// The type after the last step, if the group had members.
    running_type: Option<GroupType>,
    /// The numbers of conversions of a running group, by the new type.
    conversions: BTreeMap<GroupType, usize>,
}

impl History {
    /// Clients 0 and 1 are static. Only client 0 starts with the consumer protocol.
    fn new() -> Self {
        let client = |index: usize| {
            let protocol = if index == 0 { Protocol::Consumer } else { Protocol::Cooperative };
            Client::start(
                format!("c{index}"),
                protocol,
                (index < 2).then(|| format!("i{index}")),
                index % 2,
            )
        };
        let mut harness = Harness::new();
        harness.config.group_members_max = usize::MAX;
        harness.restart();
        let clients = (0..CLIENTS).map(client).collect();
        let conversions = BTreeMap::new();
        Self { harness, clients, processes: CLIENTS, epoch: 0, running_type: None, conversions }
    }

    fn step(&mut self, step: &Step) {
        let harness = &mut self.harness;
        let mut events = Vec::new();
        match *step {
            Step::Poll { client, loses_response } => {
                let client = &mut self.clients[client];
                events = client.poll(harness);
                if loses_response && client.protocol == Protocol::Consumer {
                    events.retain(
                        |event| !matches!(event, Event::Response(name, _) if *name == client.name),
                    );
                }
            }
            Step::Round => (0..CLIENTS).for_each(|client| {
                self.step(&Step::Poll { client, loses_response: false });
                self.step(&Step::Revoke(client));
            }),
            Step::Revoke(client) => self.clients[client].revoke(),
            Step::Subscribe(client, to) => self.clients[client].subscribe(to),
            Step::Replace { client, leaves, protocol } => {
                let client = &mut self.clients[client];
                if leaves {
                    events = client.leave(harness);
                }
                self.processes += 1;
                *client = Client::start(
                    format!("c{}", self.processes),
                    protocol,
                    client.instance.clone(),
                    client.subscription,
                );
            }
            Step::Commit(client) => {
                let mut request =
                    commit_request("g", "t", vec![OffsetCommitRequestPartition::default()]);
                request.member_id = self.clients[client].member.as_str().into();
                request.generation_id_or_member_epoch = self.clients[client].epoch;
                harness.send("commit", 9, &request);
            }
            Step::AddPartition => _ = harness.add_partitions("t", 1),
            Step::ToggleTopic if harness.image.topic_named("v").is_some() => {
                _ = harness.delete_topic("v")
            }
            Step::ToggleTopic => _ = harness.create_topic("v", 2),
            Step::Wait(ms) => {
                events.extend(harness.advance(ms).into_iter().flat_map(|(_, events)| events))
            }
            Step::FailNextAppend => harness.next_failure = Some(AppendFailure::Unavailable),
            Step::Restart => {
                harness.check_log();
                events = harness.restart();
            }
        }
        for event in &events {
            let Event::Response(name, _) = event else { continue };
            let client = self.clients.iter_mut().find(|client| client.name == *name);
            client.into_iter().for_each(|client| client.receive(&self.harness, event));
        }
        self.check();
    }

    fn check(&mut self) {
        let group = self.harness.shard.groups.get("g");
        let consumers = group.and_then(|group| group.get::<ConsumerGroup>());
        let classic = group.and_then(|group| group.get::<ClassicGroup>());
        let mut owned = BTreeSet::new();
        for client in &mut self.clients {
            // A client stops by itself when its session or its rebalance timeout has passed.
            if consumers.is_none_or(|group| group.member(&client.member).is_none())
                && classic.is_none_or(|group| group.member(&client.member).is_none())
            {
                client.lose_partitions();
            }
            // Classic members know topics by name, so they cannot keep apart those that were created again.
            for partition in
                client.owned.iter().filter(|one| self.harness.image.partition(**one).is_some())
            {
                assert!(owned.insert(*partition), "{partition} has two owners in {group:?}");
            }
        }
        let Some(membership) = group.map(|group| &group.membership) else {
            self.epoch = 0;
            self.running_type = None;
            return;
        };
        assert!(membership.epoch() >= self.epoch, "the epoch has decreased");
        self.epoch = consumers.map_or(self.epoch, ConsumerGroup::group_epoch);
        let running_type = (!membership.is_empty()).then(|| membership.group_type());
        if let Some((_, to)) = self.running_type.zip(running_type).filter(|(from, to)| from != to) {
            *self.conversions.entry(to).or_default() += 1;
        }
        self.running_type = running_type;
    }

    /// Runs the clients without faults, until crashed members have expired. Then the group is stable, and in a
    /// consumer group each subscribed partition has an owner.
    fn settle(&mut self) {
        self.harness.next_failure = None;
        self.harness.checks_each_call = false;
        for _ in 0..45 {
            self.step(&Step::Round);
            self.step(&Step::Wait(3_000));
        }
        let group = &self.harness.shard.groups["g"];
        assert_eq!(group.membership.state_name(), "Stable", "{group:?}");
        if group.membership.group_type() != GroupType::Consumer {
            return;
        }
        let is_subscribed = |name: &str| {
            self.clients.iter().any(|client| {
                let (names, pattern) = SUBSCRIPTIONS[client.subscription];
                names.contains(&name)
                    || client.protocol == Protocol::Consumer && pattern.contains(name)
            })
        };
        let subscribed =
            self.harness.image.partitions().filter(|(topic, ..)| is_subscribed(&topic.name));
        let subscribed = subscribed
            .map(|(topic, partition, _)| TopicPartition { topic_id: topic.id, partition });
        let owned: BTreeSet<_> =
            self.clients.iter().flat_map(|client| client.owned.clone()).collect();
        assert_eq!(owned, subscribed.collect(), "{group:?}");
    }

    /// Asserts that the log with its first `end` entries compacted has the state of the shard.
    fn check_compacted(&self, end: usize, keeps_tombstones: bool) {
        let harness = &self.harness;
        harness.check_loaded(&harness.loaded(compacted(&harness.log, end, keeps_tombstones)));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(60))]

    #[test]
    fn a_partition_has_one_owner_and_the_group_becomes_stable(
        steps in prop::collection::vec(step(), 1..150),
        cut in any::<prop::sample::Index>(),
        keeps_tombstones: bool,
    ) {
        let mut history = History::new();
        steps.iter().for_each(|step| history.step(step));
        let cut = cut.index(history.harness.log.len() + 1);
        history.check_compacted(cut, keeps_tombstones);
        // Even a part of a batch can be loaded.
        history.harness.loaded(with_offsets(&history.harness.log[..cut]));
        history.settle();
        history.harness.check_log();
        // Without requests, the members, the offsets and the group expire, and leave no records.
        history.step(&Step::Wait(8 * 24 * 3_600_000));
        prop_assert!(history.harness.clients.waiting.is_empty(), "every request has a response");
        let log = &history.harness.log;
        prop_assert_eq!(compacted(log, log.len(), false).len(), 0);
        prop_assert_eq!(history.harness.shard.groups.len(), 0);
    }
}

#[test]
fn every_prefix_of_a_log_with_conversions_loads_also_when_compacted() {
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let mut histories = std::iter::repeat_with(|| {
        let steps = prop::collection::vec(step(), 80).new_tree(&mut runner).unwrap().current();
        let mut history = History::new();
        steps.iter().for_each(|step| history.step(step));
        (steps, history.conversions.len())
    });
    let (steps, _) =
        histories.by_ref().take(20).find(|(_, directions)| *directions == 2).expect("conversions");
    let mut history = History::new();
    for step in &steps {
        history.step(step);
        history.harness.check_log();
    }
    (0..=history.harness.log.len()).for_each(|end| history.check_compacted(end, end % 2 == 0));
}
