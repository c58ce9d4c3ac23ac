//! Random members, operators, topics and failures, with a model of the share state.

use std::collections::{BTreeMap, BTreeSet};

use chronik_protocol::messages::{DeleteGroupsResponse, ShareGroupHeartbeatResponse};
use chronik_types::{ErrorCode, TopicId, TopicPartition};
use proptest::collection::vec;
use proptest::prelude::*;

use super::{change, complete, delete_group, heartbeat, lists, start};
use crate::AppendFailure;
use crate::group::tests::harness::{Harness, last_response, with_offsets};
use crate::group::{GroupAction, ShareChange, SharePartitions};
use crate::tests::harness::compacted;

const MEMBERS: [&str; 3] = ["a", "b", "c"];
const SUBSCRIPTIONS: [&[&str]; 3] = [&["t"], &["u", "missing"], &["t", "u"]];

#[derive(Clone, Copy, Debug)]
enum Step {
    /// A member and its subscription; the response can be lost.
    Heartbeat(usize, usize, bool),
    Leave(usize),
    /// The broker reads the work.
    Read,
    /// The broker changes the state as it has read, and can report that.
    Work(bool),
    Reset(&'static str),
    DeleteOffsets(&'static str),
    DeleteGroup,
    AddPartition(&'static str),
    RecreateTopic(&'static str),
    Advance(u64),
    Failover,
    FailAppend,
}

fn step() -> impl Strategy<Value = Step> {
    let topic = || prop::sample::select(vec!["t", "u"]);
    prop_oneof![
        8 => (0..3usize, 0..3usize, prop::bool::weighted(0.2)).prop_map(|(a, b, c)| Step::Heartbeat(a, b, c)),
        6 => (0..3usize).prop_map(Step::Leave),
        4 => Just(Step::Read),
        4 => prop::bool::weighted(0.7).prop_map(Step::Work),
        1 => topic().prop_map(Step::Reset),
        2 => topic().prop_map(Step::DeleteOffsets),
        2 => Just(Step::DeleteGroup),
        1 => topic().prop_map(Step::AddPartition),
        1 => topic().prop_map(Step::RecreateTopic),
        3 => prop::sample::select(vec![10, 1000, 30_000]).prop_map(Step::Advance),
        1 => Just(Step::Failover),
        2 => Just(Step::FailAppend),
    ]
}

struct World {
    h: Harness,
    /// The share partitions with state.
    state: BTreeSet<TopicPartition>,
    /// The lists that the broker has read. It holds the lock of the group meanwhile.
    work: Option<SharePartitions>,
    /// The epoch and the assignment that each member knows.
    members: BTreeMap<usize, (i32, BTreeSet<TopicPartition>)>,
}

impl World {
    fn run(&mut self, step: Step) {
        let h = &mut self.h;
        match step {
            Step::Heartbeat(member, topics, is_lost) => self.heartbeat(member, topics, is_lost),
            Step::Leave(member) => {
                h.send("client", 1, &heartbeat(MEMBERS[member], -1, None));
                self.members.remove(&member);
            }
            // The broker works only at the request of the group.
            Step::Read
                if h.actions
                    .iter()
                    .any(|it| matches!(it, GroupAction::SettleSharePartitions(_))) =>
            {
                self.work = lists(h).ok();
                if self
                    .work
                    .as_ref()
                    .is_none_or(|work| work.deleting.is_empty() && work.initializing.is_empty())
                {
                    h.actions.clear();
                }
            }
            Step::Work(is_reported) => {
                let Some(work) = self.work.take() else { return };
                self.state.retain(|tp| !work.deleting.contains(&tp.topic_id));
                self.state.extend(&work.initializing);
                if is_reported {
                    complete(h, &work);
                }
            }
            Step::Reset(topic) if self.work.is_none() => {
                let tp = TopicPartition { topic_id: h.topic_id(topic), partition: 1 };
                change(h, ShareChange::Reset(&[tp]));
            }
            Step::DeleteOffsets(topic) if self.work.is_none() => {
                let topics = [h.topic_id(topic)];
                change(h, ShareChange::Delete(Some(&topics)));
            }
            Step::DeleteGroup if self.work.is_none() => {
                change(h, ShareChange::Delete(None));
                if last_response::<DeleteGroupsResponse<'_>>(&delete_group(h)).results[0].error_code
                    == 0
                {
                    assert!(
                        self.state.iter().all(|tp| h.image.partition(*tp).is_none()),
                        "state is left"
                    );
                }
            }
            Step::AddPartition(topic) => _ = h.add_partitions(topic, 1),
            Step::RecreateTopic(topic) => _ = h.recreate_topic(topic),
            Step::Advance(ms) => _ = h.advance(ms),
            Step::Failover => {
                self.work = None;
                h.restart();
            }
            Step::FailAppend => h.next_failure = Some(AppendFailure::Unavailable),
            Step::Read | Step::Reset(_) | Step::DeleteOffsets(_) | Step::DeleteGroup => {}
        }
    }

    fn heartbeat(&mut self, member: usize, topics: usize, is_lost: bool) {
        let epoch = self.members.get(&member).map_or(0, |(epoch, _)| *epoch);
        let request = heartbeat(MEMBERS[member], epoch, Some(SUBSCRIPTIONS[topics].to_vec()));
        let events = self.h.send("client", 1, &request);
        let response = last_response::<ShareGroupHeartbeatResponse<'_>>(&events);
        match ErrorCode::from_code(response.error_code).unwrap() {
            ErrorCode::None => {
                let assigned =
                    response.assignment.iter().flat_map(|all| &all.topic_partitions).flat_map(
                        |topic| {
                            let topic_id = TopicId(topic.topic_id);
                            topic
                                .partitions
                                .iter()
                                .map(move |&partition| TopicPartition { topic_id, partition })
                        },
                    );
                let assigned: BTreeSet<_> = assigned.collect();
                assert!(assigned.is_subset(&self.state), "a partition is assigned without state");
                let is_subscribed = |tp: &TopicPartition| {
                    self.h
                        .image
                        .topic(tp.topic_id)
                        .is_none_or(|topic| SUBSCRIPTIONS[topics].contains(&&*topic.name))
                };
                assert!(assigned.iter().all(is_subscribed) && response.member_epoch >= epoch);
                if !is_lost {
                    self.members.insert(member, (response.member_epoch, assigned));
                }
            }
            ErrorCode::CoordinatorNotAvailable => {}
            _ => _ = self.members.remove(&member),
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn partitions_are_assigned_after_their_initialization_and_every_log_loads(steps in vec(step(), 1..70)) {
        let mut world = World { h: start(), state: BTreeSet::new(), work: None, members: BTreeMap::new() };
        for step in steps {
            world.run(step);
            world.h.check_log();
        }
        let h = &world.h;
        for end in 0..=h.log.len() {
            h.check_loaded(&h.loaded(compacted(&h.log, end, end % 2 == 0)));
        }
        h.batch_ends.iter().for_each(|end| drop(h.loaded(with_offsets(&h.log[..*end]))));

        world.h.next_failure = None;
        for _ in 0..5 {
            (0..3).for_each(|member| world.heartbeat(member, member, false));
            [Step::Read, Step::Work(true), Step::Advance(1000)].into_iter().for_each(|step| world.run(step));
        }
        let assigned: BTreeSet<_> = world.members.values().flat_map(|(_, assigned)| assigned).copied().collect();
        let topics = ["t", "u"].map(|name| world.h.image.topic_named(name).unwrap());
        let all = topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|(partition, _)| TopicPartition { topic_id: topic.id, partition })
        });
        prop_assert_eq!(assigned, all.collect::<BTreeSet<_>>());
        prop_assert!(world.members.values().all(|(_, assigned)| !assigned.is_empty()));
    }
}
