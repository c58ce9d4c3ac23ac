//! Random operations of the members of an application, with lost responses, failed appends and failovers.

use std::collections::BTreeSet;

use chronik_types::ErrorCode;
use proptest::prelude::*;

use super::{Heartbeat, TaskSet, describe, harness, heartbeat, join, owning, send, task_set};
use crate::AppendFailure;
use crate::group::tests::harness::{Harness, with_offsets};
use crate::tests::harness::compacted;

/// The first letter is the process. The last member is static.
const NAMES: [&str; 5] = ["a1", "a2", "b1", "b2", "c1"];
const TOPOLOGY: &str = "t/u,+changelog";

#[derive(Clone, Debug)]
enum Operation {
    Heartbeat { member: usize, completes_revocation: bool, is_response_lost: bool },
    Leave(usize),
    Advance(u64),
    Standbys(u8),
    AddPartition,
    FailAppend,
    Restart,
}

fn operation() -> impl Strategy<Value = Operation> {
    let member = 0..NAMES.len();
    prop_oneof![
        30 => (member.clone(), prop::bool::weighted(0.7), prop::bool::weighted(0.15)).prop_map(
            |(member, completes_revocation, is_response_lost)| {
                Operation::Heartbeat { member, completes_revocation, is_response_lost }
            }
        ),
        2 => member.prop_map(Operation::Leave),
        4 => prop_oneof![4 => 0..2000_u64, 1 => 0..30_000_u64].prop_map(Operation::Advance),
        1 => (0..3_u8).prop_map(Operation::Standbys),
        1 => Just(Operation::AddPartition),
        2 => Just(Operation::FailAppend),
        1 => Just(Operation::Restart),
    ]
}

/// A member that opens new tasks at once, and closes old ones late.
#[derive(Debug, Default)]
struct Client {
    id: String,
    epoch: i32,
    /// The last active and standby tasks that it has received.
    assigned: (TaskSet, TaskSet),
    active: TaskSet,
    standby: TaskSet,
}

struct Application {
    h: Harness,
    clients: [Client; NAMES.len()],
    starts: usize,
}

impl Application {
    fn new() -> Self {
        let mut h = harness();
        h.create_topic("changelog", 3);
        h.configure_group("g", "streams.num.standby.replicas", "1");
        h.configure_group("g", "streams.assignment.interval.ms", "500");
        h.configure_group("g", "streams.initial.rebalance.delay.ms", "300");
        Self { h, clients: Default::default(), starts: 0 }
    }

    fn apply(&mut self, operation: &Operation) {
        match *operation {
            Operation::Heartbeat { member, completes_revocation, is_response_lost } => {
                self.heartbeat(member, completes_revocation, is_response_lost);
            }
            Operation::Leave(member) => {
                let id = std::mem::take(&mut self.clients[member]).id;
                let epoch = if instance(member).is_some() { -2 } else { -1 };
                send(
                    &mut self.h,
                    &Heartbeat { instance_id: instance(member), ..heartbeat(&id, epoch) },
                );
            }
            Operation::Advance(ms) => _ = self.h.advance(ms),
            Operation::Standbys(count) => {
                self.h.configure_group("g", "streams.num.standby.replicas", &count.to_string());
            }
            Operation::AddPartition => _ = self.h.add_partitions("t", 1),
            Operation::FailAppend => self.h.next_failure = Some(AppendFailure::Unavailable),
            Operation::Restart => _ = self.h.restart(),
        }
        self.check_owners();
    }

    fn heartbeat(&mut self, member: usize, completes_revocation: bool, is_response_lost: bool) {
        let client = &mut self.clients[member];
        if client.id.is_empty() {
            self.starts += 1;
            client.id = format!("{}-{}", NAMES[member], self.starts);
        }
        if completes_revocation {
            (client.active, client.standby) = client.assigned.clone();
        }
        let request = match client.epoch {
            0 => join(&client.id, TOPOLOGY),
            epoch => owning(&client.active, &client.standby, heartbeat(&client.id, epoch)),
        };
        let response = send(&mut self.h, &Heartbeat { instance_id: instance(member), ..request });
        match ErrorCode::from_code(response.error_code).unwrap() {
            _ if is_response_lost => {}
            ErrorCode::None => {
                assert!(response.member_epoch >= client.epoch, "epochs never decrease");
                client.epoch = response.member_epoch;
                if let Some((active, standby)) = response.active_tasks.zip(response.standby_tasks) {
                    client.assigned = (task_set(&active), task_set(&standby));
                    client.active.extend(client.assigned.0.clone());
                    client.standby = &(&client.standby | &client.assigned.1) - &client.active;
                }
            }
            ErrorCode::FencedMemberEpoch
            | ErrorCode::UnknownMemberId
            | ErrorCode::FencedInstanceId => {
                *client = Client { id: std::mem::take(&mut client.id), ..Client::default() };
            }
            ErrorCode::CoordinatorNotAvailable
            | ErrorCode::UnreleasedInstanceId
            | ErrorCode::GroupMaxSizeReached
            | ErrorCode::GroupIdNotFound => {}
            other => panic!("{other:?}: {:?}", response.error_message),
        }
    }

    /// The view of the clients that the group has not removed.
    fn check_owners(&mut self) {
        let members = describe(&mut self.h).members;
        let mut active = BTreeSet::new();
        let mut in_processes = BTreeSet::new();
        for client in &self.clients {
            if members.iter().any(|member| member.member_id == client.id) {
                for task in &client.active {
                    assert!(active.insert(task), "{task:?} has two owners: {:?}", self.clients);
                }
                for task in client.active.iter().chain(&client.standby) {
                    let is_new = in_processes.insert((client.id.get(..1), task));
                    assert!(is_new, "a process has {task:?} twice: {:?}", self.clients);
                }
            }
        }
    }

    /// Without faults, the group becomes stable and the clients have their targets.
    fn settle(&mut self) {
        self.h.next_failure = None;
        for round in 0..14 {
            self.h.advance(if round < 6 { 10_000 } else { 500 });
            for member in 0..NAMES.len() {
                self.heartbeat(member, true, false);
                self.check_owners();
            }
        }
        let group = describe(&mut self.h);
        assert_eq!((&*group.group_state, group.members.len()), ("Stable", NAMES.len()));
        for (client, member) in self.clients.iter().zip(&group.members) {
            assert_eq!(client.active, task_set(&member.target_assignment.active_tasks));
            assert_eq!(client.standby, task_set(&member.target_assignment.standby_tasks));
        }
        let tasks = self.h.image.topic_named("t").unwrap().partitions.len() + 3;
        assert_eq!(self.clients.iter().map(|client| client.active.len()).sum::<usize>(), tasks);
    }
}

fn instance(member: usize) -> Option<std::borrow::Cow<'static, str>> {
    (member == NAMES.len() - 1).then(|| "instance".into())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    #[test]
    fn tasks_have_one_owner_and_the_group_becomes_stable(
        operations in prop::collection::vec(operation(), 0..120),
    ) {
        let mut application = Application::new();
        operations.iter().for_each(|operation| application.apply(operation));
        application.settle();
        application.h.check_log();
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    #[test]
    fn every_prefix_and_every_compacted_log_loads(
        operations in prop::collection::vec(operation(), 0..40),
    ) {
        let mut application = Application::new();
        for operation in &operations {
            application.apply(operation);
            application.h.check_log();
        }
        let h = &application.h;
        for end in 0..=h.log.len() {
            h.loaded(with_offsets(&h.log[..end]));
            h.check_loaded(&h.loaded(compacted(&h.log, end, end % 2 == 0)));
        }
    }
}
