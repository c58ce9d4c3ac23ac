use std::time::Duration;

use chronik_metadata::record::Change;
use chronik_metadata::{BatchOutcome, snapshot};
use chronik_types::{BrokerEpoch, BrokerId};
use proptest::prelude::*;

use super::*;
use crate::handlers::*;
use crate::request::{Request, Response};
use crate::testing::{Cluster, brokers, check, topic};

fn create(n: u8) -> Request {
    let topics = vec![topic(n, &format!("t{n}"), 2, 1)];
    Request::CreateTopics(CreateTopics { topics, validate_only: false, client: None })
}

fn configure(n: u8) -> Request {
    let change =
        ConfigChange { name: "retention.ms".to_owned(), operation: 0, value: Some(n.to_string()) };
    let resource = ResourceName { resource_type: 2, name: format!("t{n}") };
    let resources = vec![(resource, vec![change])];
    Request::IncrementalAlterConfigs(IncrementalAlterConfigs { resources, validate_only: false })
}

fn acks_leader() -> Cluster {
    Cluster::with(1, &[("metadata.acks", "leader")])
}

fn after(outcome: &Outcome) -> (u64, Durability) {
    match outcome.release {
        Release::After { sequence, durability } => (sequence, durability),
        Release::Now => panic!("the response has no release condition"),
    }
}

#[test]
fn an_inactive_controller_rejects_requests() {
    let mut controller =
        Controller::new(acks_leader().controller.options().clone(), MetadataImage::default());
    let context = Context { now: Monotonic::default(), seed: 0 };
    assert_eq!(controller.handle(&context, create(1)), Err(NotActive));
    assert_eq!((controller.next_batch(), controller.next_deadline()), (None, None));
}

/// The batch of requests of these principals.
fn batch_of(cluster: &mut Cluster, requests: Vec<(Option<&str>, Request)>) -> MetadataBatch {
    let context = Context { now: Monotonic::default(), seed: 0 };
    for (principal, request) in requests {
        let author = principal.map(|principal| (principal, Timestamp(7)));
        cluster.controller.handle_with_author(&context, request, author).unwrap();
    }
    cluster.controller.next_batch().unwrap()
}

#[test]
fn records_of_a_shared_batch_have_their_own_authors() {
    let mut cluster = Cluster::new_cluster(&[]);
    let (ann, ben) = (Some("User:ann"), Some("User:ben"));
    // The second request is rejected.
    let requests = [(ann, 1), (ben, 1), (ann, 2), (None, 3), (ann, 4), (ben, 5)];
    let batch = batch_of(&mut cluster, requests.map(|(by, n)| (by, create(n))).into());
    let topics = batch.changes().filter(|(change, _)| matches!(change, Change::Topic(_)));
    assert_eq!(topics.map(|(_, by)| by).collect::<Vec<_>>(), [ann, ann, None, ann, ben]);
    assert_eq!(batch.authors.iter().map(|author| author.time_ms).collect::<Vec<_>>(), [7; 3]);

    let long = "€".repeat(1_000);
    let batch = batch_of(&mut cluster, vec![(Some(long.as_str()), create(6))]);
    assert_eq!(batch.authors[0].principal, "€".repeat(85));
}

#[test]
fn requests_share_a_batch_and_batches_name_their_predecessor() {
    let mut cluster = Cluster::of(1);
    let first = cluster.handle(create(1));
    let second = cluster.handle(create(2));
    assert_eq!(after(&first), after(&second));
    let one = cluster.controller.next_batch().unwrap();
    let third = cluster.handle(create(3));
    let two = cluster.controller.next_batch().unwrap();
    assert_eq!((one.sequence, two.previous_sequence), (after(&first).0, one.sequence));
    assert_eq!(after(&third), (two.sequence, Durability::Committed));
    assert!(cluster.controller.next_batch().is_none());
}

#[test]
fn a_response_without_records_waits_for_the_batches_it_depends_on() {
    let mut cluster = Cluster::of(1);
    let created = cluster.handle(create(1));
    let exists = cluster.handle(Request::CreateTopics(CreateTopics {
        topics: vec![topic(9, "t1", 1, 1)],
        ..Default::default()
    }));
    assert_eq!(exists.release, created.release);
    let batch = cluster.controller.next_batch().unwrap();
    assert_eq!(cluster.handle(create(1)).release, created.release);
    cluster.apply(&batch);
    assert!(cluster.controller.applied(&cluster.committed));
    assert_eq!(cluster.handle(create(1)).release, Release::Now);
}

#[test]
fn metadata_acks_can_be_changed_at_run_time() {
    for (mut cluster, value, expected) in [
        (Cluster::of(1), "leader", Durability::LeaderSynced),
        (acks_leader(), "quorum", Durability::Committed),
    ] {
        let before = after(&cluster.handle(create(1))).1;
        assert_ne!(before, expected);
        let change = ConfigChange {
            name: "metadata.acks".to_owned(),
            operation: 0,
            value: Some(value.to_owned()),
        };
        let every_broker = ResourceName { resource_type: 4, name: String::new() };
        let resources = vec![(every_broker, vec![change])];
        let request = IncrementalAlterConfigs { resources, validate_only: false };
        cluster.handle(Request::IncrementalAlterConfigs(request));
        assert_eq!(after(&cluster.handle(create(2))).1, before, "before the change is committed");
        let batch = cluster.controller.next_batch().unwrap();
        cluster.apply(&batch);
        assert!(cluster.controller.applied(&cluster.committed));
        assert_eq!(after(&cluster.handle(create(3))).1, expected);
    }
}

#[test]
fn the_leaders_sync_acknowledges_topics_but_not_configuration() {
    for (mut cluster, shows) in [(acks_leader(), true), (Cluster::of(1), false)] {
        let created = cluster.handle(create(1));
        let batch = cluster.controller.next_batch().unwrap();
        let configured = cluster.handle(configure(1));
        assert_eq!(after(&configured).1, Durability::Committed);
        let config = cluster.controller.next_batch().unwrap();
        assert!(cluster.controller.acknowledged().topic_named("t1").is_none());
        assert!(cluster.controller.acknowledged_ahead().is_none());
        cluster.controller.leader_synced(batch.sequence);
        cluster.controller.leader_synced(config.sequence);
        assert_eq!(cluster.controller.acknowledged_ahead().is_some(), shows);
        let seen = cluster.controller.acknowledged().topic_named("t1").cloned();
        assert_eq!(seen.is_some(), shows);
        assert!(seen.is_none_or(|topic| topic.configs.is_empty()));
        assert_eq!(after(&created).1 == Durability::LeaderSynced, shows);
        assert!(cluster.controller.committed().topic_named("t1").is_none());
        for batch in [batch, config] {
            cluster.apply(&batch);
            assert!(cluster.controller.applied(&cluster.committed));
        }
        assert_eq!(cluster.controller.acknowledged(), &cluster.committed);
        assert!(cluster.controller.acknowledged_ahead().is_none());
        assert!(!cluster.committed.topic_named("t1").unwrap().configs.is_empty());
    }
}

#[test]
fn uncommitted_configuration_is_not_acknowledged_with_later_topics() {
    for together in [false, true] {
        let mut cluster = acks_leader();
        cluster.commit_request(create(1));
        let mut batches = Vec::new();
        cluster.handle(configure(1));
        if !together {
            batches.extend(cluster.controller.next_batch());
        }
        cluster.handle(create(2));
        batches.extend(cluster.controller.next_batch());
        cluster.handle(create(3));
        let unsynced = cluster.controller.next_batch().unwrap();
        cluster.controller.leader_synced(unsynced.sequence - 1);
        let configs = |cluster: &Cluster| {
            let acknowledged = cluster.controller.acknowledged();
            assert!(acknowledged.topic_named("t2").is_some());
            acknowledged.topic_named("t1").unwrap().configs.len()
        };
        assert_eq!(configs(&cluster), 0);
        for batch in batches {
            assert!(cluster.controller.acknowledged().topic_named("t3").is_none());
            cluster.apply(&batch);
            assert!(cluster.controller.applied(&cluster.committed));
            assert_eq!(configs(&cluster), 1);
        }
        assert_eq!(cluster.controller.acknowledged(), &cluster.committed);
        cluster.controller.leader_synced(unsynced.sequence);
        assert_eq!(configs(&cluster), 1);
        assert!(cluster.controller.acknowledged().topic_named("t3").is_some());
    }
}

#[test]
fn a_rejected_proposal_invalidates_later_ones() {
    let mut cluster = Cluster::of(1);
    cluster.handle(create(1));
    let one = cluster.controller.next_batch().unwrap();
    cluster.handle(create(2));
    let rejected = cluster.controller.next_batch().unwrap();
    cluster.handle(create(3));
    let later = cluster.controller.next_batch().unwrap();
    // Raft rejects the second and accepts the third; then the first is committed.
    assert_eq!(cluster.apply(&one), BatchOutcome::Applied);
    assert!(cluster.controller.applied(&cluster.committed));
    cluster.controller.deactivate();
    cluster.controller.activate(cluster.now, one.term, cluster.committed.clone());
    cluster.handle(create(4));
    let again = cluster.controller.next_batch().unwrap();
    assert!(again.sequence > later.sequence && again.previous_sequence == one.sequence);
    assert_eq!(cluster.apply(&later), BatchOutcome::Ignored);
    assert_eq!(cluster.apply(&again), BatchOutcome::Applied);
    assert_eq!(cluster.apply(&rejected), BatchOutcome::Ignored);
    assert!(cluster.controller.applied(&cluster.committed));
    let names: Vec<_> = cluster.committed.topics_by_name().map(|t| t.name.to_string()).collect();
    assert_eq!(names, ["t1", "t4"]);
}

#[test]
fn a_batch_from_an_earlier_activation_deactivates_the_controller() {
    let mut cluster = Cluster::of(1);
    cluster.handle(create(1));
    let left_over = cluster.controller.next_batch().unwrap();
    cluster.controller.deactivate();
    cluster.controller.activate(cluster.now, left_over.term, cluster.committed.clone());
    cluster.handle(create(2));
    let late = cluster.controller.next_batch().unwrap();
    assert_eq!(cluster.apply(&left_over), BatchOutcome::Applied);
    assert!(!cluster.controller.applied(&cluster.committed));
    assert_eq!(cluster.apply(&late), BatchOutcome::Ignored);
    assert_eq!(cluster.controller.term(), None);
}

#[test]
fn a_batch_of_another_controller_deactivates_the_controller() {
    let mut cluster = Cluster::of(1);
    let term = cluster.controller.term().unwrap();
    let record = Change::NoOp(Default::default()).into();
    let foreign = MetadataBatch {
        term: term + 1,
        sequence: 1,
        previous_sequence: 0,
        records: vec![record],
        authors: vec![],
    };
    cluster.apply(&foreign);
    assert!(!cluster.controller.applied(&cluster.committed));
}

#[test]
fn sequences_restart_in_a_new_term() {
    let mut cluster = Cluster::of(1);
    cluster.controller.deactivate();
    cluster.controller.activate(cluster.now, 7, cluster.committed.clone());
    cluster.handle(create(1));
    let batch = cluster.controller.next_batch().unwrap();
    assert_eq!((batch.term, batch.sequence, batch.previous_sequence), (7, 1, 0));
    assert_eq!(cluster.apply(&batch), BatchOutcome::Applied);
}

#[test]
fn the_session_of_a_failed_leader_counts_from_the_last_contact() {
    for (is_alive, contact_before, fenced_after) in
        [(false, 2, Some(7)), (false, 60, Some(5)), (true, 2, None)]
    {
        let mut cluster = Cluster::of(3);
        let partition = cluster.create_on(1, &[2, 1, 3]);
        cluster.pass(100, &[1, 2, 3]);
        let term = cluster.controller.used.0 + 1;
        let last_contact = Monotonic(cluster.now.0 - Duration::from_secs(contact_before));
        cluster.controller.deactivate();
        cluster.controller.activate(cluster.now, term, cluster.committed.clone());
        cluster.controller.set_previous_leader(BrokerId(2), last_contact);
        let alive: &[i32] = if is_alive { &[1, 2, 3] } else { &[1, 3] };
        for second in 1..=20 {
            cluster.pass(1, alive);
            let fenced = fenced_after.is_some_and(|after| second >= after);
            assert_eq!(cluster.committed.is_active(BrokerId(2)), !fenced, "second {second}");
            assert_eq!(cluster.leader_state(partition).0, if fenced { 1 } else { 2 });
        }
    }
}

#[test]
fn a_previous_leader_that_is_not_a_broker_has_no_effect() {
    let mut cluster = Cluster::of(2);
    let term = cluster.controller.used.0 + 1;
    cluster.controller.deactivate();
    cluster.controller.activate(cluster.now, term, cluster.committed.clone());
    cluster.controller.set_previous_leader(BrokerId(100), cluster.now);
    cluster.pass(20, &[1, 2]);
    assert!(cluster.committed.is_active(BrokerId(1)) && cluster.committed.is_active(BrokerId(2)));
}

#[test]
fn an_activation_restarts_all_sessions() {
    let mut cluster = Cluster::of(2);
    cluster.pass(8, &[1]);
    cluster.controller.deactivate();
    let term = cluster.controller.used.0;
    cluster.controller.activate(cluster.now, term, cluster.committed.clone());
    cluster.pass(8, &[1]);
    assert!(cluster.committed.is_active(BrokerId(2)));
    cluster.pass(1, &[1]);
    assert!(!cluster.committed.is_active(BrokerId(2)));
}

#[test]
fn a_hundred_thousand_partitions_fit_in_a_small_batch() {
    let mut cluster = Cluster::of(1);
    let topics = (0..1000u128).map(|n| CreatableTopic {
        topic_id: chronik_types::TopicId(chronik_types::Uuid((n + 1).to_be_bytes())),
        ..topic(0, &format!("topic-{n}"), 100, 1)
    });
    let request = CreateTopics { topics: topics.collect(), ..Default::default() };
    let outcome = cluster.handle(Request::CreateTopics(request));
    let Response::CreateTopics(Ok(results)) = outcome.response else { panic!() };
    assert!(results.iter().all(|result| result.result.is_ok()));
    let batch = cluster.controller.next_batch().unwrap();
    assert!(chronik_metadata::encode_batch(&batch).len() < 400_000);
    cluster.apply(&batch);
    assert_eq!(cluster.committed.partition_count(), 100_000);
}

/// A random operation.
#[derive(Clone, Debug)]
#[allow(clippy::large_enum_variant, reason = "most steps are requests")]
enum Step {
    Handle(Request),
    Start {
        broker: i32,
        lossy: bool,
    },
    Heartbeat {
        broker: i32,
        wants_fence: bool,
        wants_shutdown: bool,
    },
    Shrink {
        broker: i32,
        keep: usize,
    },
    Pass(u64),
    /// Proposes the next batch.
    Propose,
    /// Commits the oldest proposed batch.
    Commit,
    /// Raft rejects one of the proposed batches and accepts the others.
    Reject(usize),
    /// A new term starts. This number of the proposed batches had reached the quorum; they are applied
    /// before the controller is activated again.
    NewTerm(usize),
}

fn names() -> impl Strategy<Value = (u8, String)> {
    (0u8..6).prop_map(|n| (n, format!("t{}.{}", n % 4, if n % 2 == 0 { "a" } else { "_" })))
}

fn requests() -> impl Strategy<Value = Request> {
    let topics = (names(), -1i32..5, -1i16..5, any::<bool>());
    prop_oneof![
        4 => topics.prop_map(|((n, name), partitions, factor, validate_only)| {
            let topics = vec![topic(n, &name, partitions, factor)];
            Request::CreateTopics(CreateTopics { topics, validate_only, client: None })
        }),
        1 => (names(), proptest::collection::vec(1i32..5, 1..4)).prop_map(|((n, name), replicas)| {
            let assignments = vec![ReplicaAssignment { partition: 0, brokers: brokers(&replicas) }];
            let topics = vec![CreatableTopic { assignments, ..topic(n, &name, -1, -1) }];
            Request::CreateTopics(CreateTopics { topics, validate_only: false, client: None })
        }),
        1 => (names(), 1i32..40).prop_map(|((_, name), count)| {
            let topics = vec![CreatePartitionsTopic { name, count, assignments: None }];
            Request::CreatePartitions(CreatePartitions { topics, validate_only: false, client: None })
        }),
        1 => names().prop_map(|(_, name)| {
            let topics = vec![TopicReference { name: Some(name), ..Default::default() }];
            Request::DeleteTopics(DeleteTopics { topics, ..Default::default() })
        }),
        1 => (names(), 1i32..4, any::<bool>()).prop_map(|((_, name), min_isr, whole)| {
            let resource = ResourceName {
                resource_type: if whole { 4 } else { 2 },
                name: if whole { String::new() } else { name },
            };
            let change = ConfigChange {
                name: "min.insync.replicas".to_owned(),
                operation: (min_isr == 3).into(),
                value: Some(min_isr.to_string()),
            };
            let resources = vec![(resource, vec![change])];
            let validate_only = false;
            Request::IncrementalAlterConfigs(IncrementalAlterConfigs { resources, validate_only })
        }),
        1 => any::<bool>().prop_map(|unclean| Request::ElectLeaders(ElectLeaders {
            election: if unclean { ElectionType::Unclean } else { ElectionType::Preferred },
            partitions: None,
            best: Vec::new(),
        })),
        1 => (1i32..5, 0i64..4).prop_map(|(broker, epoch)| {
            let (broker_id, broker_epoch) = (BrokerId(broker), BrokerEpoch(epoch));
            Request::AllocateProducerIds(AllocateProducerIds { broker_id, broker_epoch })
        }),
        1 => (1i32..5).prop_map(|broker| Request::UnregisterBroker(BrokerId(broker))),
        1 => Just(Request::Bootstrap(Bootstrap {
            features: vec![(chronik_metadata::ELR_FEATURE.to_owned(), 1)],
            ..Bootstrap::default()
        })),
    ]
}

fn steps() -> impl Strategy<Value = Step> {
    let broker = 1i32..5;
    prop_oneof![
        6 => requests().prop_map(Step::Handle),
        3 => (broker.clone(), any::<bool>()).prop_map(|(broker, lossy)| Step::Start { broker, lossy }),
        3 => (broker.clone(), 0u8..6).prop_map(|(broker, action)| Step::Heartbeat {
            broker,
            wants_fence: action == 1,
            wants_shutdown: action == 2,
        }),
        2 => (broker, 1usize..4).prop_map(|(broker, keep)| Step::Shrink { broker, keep }),
        1 => (1u64..12).prop_map(Step::Pass),
        4 => Just(Step::Propose),
        4 => Just(Step::Commit),
        1 => (0usize..3).prop_map(Step::Reject),
        1 => (0usize..4).prop_map(Step::NewTerm),
    ]
}

/// A cluster with delayed commits, and a second node that applies the same log.
struct DelayedCluster {
    cluster: Cluster,
    proposed: std::collections::VecDeque<MetadataBatch>,
    follower: MetadataImage,
    term: u64,
    deletions: u8,
}

impl DelayedCluster {
    fn step(&mut self, step: Step) {
        match step {
            Step::Handle(request) => {
                let request = self.with_unique_ids(request);
                self.cluster.handle(request);
            }
            Step::Start { broker, lossy } => {
                let mut registration = self.cluster.registration(broker);
                if lossy {
                    registration.storage = chronik_metadata::StorageHealth::Lossy;
                }
                self.cluster.handle(Request::RegisterBroker(registration));
                self.send_heartbeat(broker, false, false);
            }
            Step::Heartbeat { broker, wants_fence, wants_shutdown } => {
                self.send_heartbeat(broker, wants_fence, wants_shutdown);
            }
            Step::Shrink { broker, keep } => self.shrink(broker, keep),
            Step::Pass(seconds) => {
                for _ in 0..seconds {
                    self.cluster.now = self.cluster.now.after(Duration::from_secs(1));
                    self.cluster.controller.on_deadline(self.cluster.now);
                }
            }
            Step::Propose => self.proposed.extend(self.cluster.controller.next_batch()),
            Step::Commit => {
                if let Some(batch) = self.proposed.pop_front() {
                    self.commit(&batch);
                }
            }
            Step::Reject(at) => {
                if self.proposed.remove(at).is_some() {
                    self.activate();
                }
            }
            Step::NewTerm(survive) => {
                self.proposed.truncate(survive);
                while let Some(batch) = self.proposed.pop_front() {
                    self.commit(&batch);
                }
                self.term += 1;
                self.activate();
            }
        }
        // The invariants hold for proposed changes as well.
        check(&self.cluster.committed, self.cluster.controller.speculative());
    }

    /// Topic IDs are unique, except for retries, and are never reused after a deletion.
    fn with_unique_ids(&mut self, mut request: Request) -> Request {
        match &mut request {
            Request::DeleteTopics(_) => self.deletions += 1,
            Request::CreateTopics(create) => {
                for topic in &mut create.topics {
                    topic.topic_id.0.0[0] = self.deletions;
                }
            }
            _ => {}
        }
        request
    }

    fn activate(&mut self) {
        self.cluster.controller.deactivate();
        let committed = self.cluster.committed.clone();
        self.cluster.controller.activate(self.cluster.now, self.term, committed);
    }

    fn commit(&mut self, batch: &MetadataBatch) {
        let outcome = self.cluster.apply(batch);
        assert_eq!(self.follower.apply_batch(batch), Ok(outcome));
        if !self.cluster.controller.applied(&self.cluster.committed) {
            self.activate();
        }
    }

    fn send_heartbeat(&mut self, broker: i32, wants_fence: bool, wants_shutdown: bool) {
        let id = BrokerId(broker);
        let Some(registered) = self.cluster.controller.speculative().broker(id) else { return };
        let broker_epoch = registered.epoch;
        self.cluster.handle(Request::BrokerHeartbeat(BrokerHeartbeat {
            wants_fence,
            wants_shutdown,
            ..BrokerHeartbeat::new(id, broker_epoch)
        }));
    }

    /// The broker proposes in-sync sets of size `keep` for all partitions that it leads.
    fn shrink(&mut self, broker: i32, keep: usize) {
        let image = self.cluster.controller.speculative().clone();
        let Some(registered) = image.broker(BrokerId(broker)) else { return };
        let partitions = image.partitions().filter(|(_, _, p)| p.leader == registered.id);
        let partitions = partitions.map(|(topic, partition, state)| {
            let mut new_isr = vec![(state.leader, BrokerEpoch::NONE)];
            let others = state.replicas.iter().filter(|replica| **replica != state.leader);
            new_isr.extend(others.map(|id| (*id, BrokerEpoch::NONE)));
            new_isr.truncate(keep);
            AlterPartitionData {
                topic_id: topic.id,
                partition,
                leader_epoch: state.leader_epoch,
                partition_epoch: state.partition_epoch,
                new_isr,
                recovering: false,
            }
        });
        let partitions = partitions.collect();
        let (broker_id, broker_epoch) = (registered.id, registered.epoch);
        let request =
            AlterPartition { unconnected: Vec::new(), broker_id, broker_epoch, partitions };
        self.cluster.handle(Request::AlterPartition(request));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(256))]

    #[test]
    fn random_operations_keep_all_images_valid_and_equal(
        steps in proptest::collection::vec(steps(), 1..120),
    ) {
        let cluster = Cluster::with(3, &[("metadata.acks", "leader")]);
        let term = cluster.controller.term().unwrap();
        let follower = snapshot::read(snapshot::write(&cluster.committed)).unwrap();
        let mut run = DelayedCluster { cluster, proposed: Default::default(), follower, term, deletions: 0 };
        for step in steps {
            run.step(step);
        }
        while let Some(batch) = run.proposed.pop_front() {
            run.commit(&batch);
        }
        prop_assert_eq!(run.follower.hash(), run.cluster.committed.hash());
        let restored = snapshot::read(snapshot::write(&run.follower)).unwrap();
        prop_assert_eq!(restored, run.cluster.committed);
    }
}
