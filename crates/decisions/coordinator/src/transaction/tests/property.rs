//! Property tests: random operations of several producers with one transactional ID, with late copies of
//! requests, coordinator restarts, failed appends and clients that disappear.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chronik_protocol::batch::TransactionResult::{self, Abort, Commit};
use chronik_types::{
    ErrorCode, Offset, PartitionId, ProducerEpoch, ProducerId, Timestamp, TransactionProtocol,
};
use proptest::prelude::*;

use super::harness::{Event, Harness, replayed};
use crate::tests::harness::{Logged, at};
use crate::transaction::partition_set::PartitionSet;
use crate::transaction::state::{State, StoredTransaction};
use crate::transaction::{
    AddPartitions, EndTransaction, InitProducerId, ProducerIdentity, Rejection, record,
};
use crate::{AppendFailure, Shard as _};

const ID: &str = "x";
const CLIENTS: usize = 2;
/// The first epoch. Few transactions exhaust the rest.
const FIRST_EPOCH: i16 = i16::MAX - 6;

#[derive(Clone, Debug)]
enum Step {
    Init {
        client: usize,
        is_new: bool,
        has_late_copy: bool,
    },
    Add {
        client: usize,
        partition: PartitionId,
        has_late_copy: bool,
    },
    End {
        client: usize,
        commits: bool,
        has_late_copy: bool,
    },
    /// A copy of an earlier request arrives, which its client has sent again on another connection.
    LateCopy {
        number: prop::sample::Index,
    },
    WriteMarker {
        partition: PartitionId,
    },
    WriteAllMarkers,
    /// A client stops. It forgets its producer.
    Stop {
        client: usize,
    },
    Wait {
        ms: u64,
    },
    FailNextAppend,
    Restart,
}

fn step() -> impl Strategy<Value = Step> {
    let client = 0..CLIENTS;
    let is_late = || prop::bool::weighted(0.3);
    prop_oneof![
        3 => (client.clone(), prop::bool::weighted(0.5), is_late())
            .prop_map(|(client, is_new, has_late_copy)| Step::Init { client, is_new, has_late_copy }),
        12 => (client.clone(), 0..3, is_late())
            .prop_map(|(client, partition, has_late_copy)| Step::Add { client, partition, has_late_copy }),
        8 => (client.clone(), any::<bool>(), is_late())
            .prop_map(|(client, commits, has_late_copy)| Step::End { client, commits, has_late_copy }),
        4 => any::<prop::sample::Index>().prop_map(|number| Step::LateCopy { number }),
        4 => (0..3).prop_map(|partition| Step::WriteMarker { partition }),
        6 => Just(Step::WriteAllMarkers),
        1 => client.prop_map(|client| Step::Stop { client }),
        2 => prop_oneof![8 => 0..1_500u64, 1 => 50_000..70_000u64].prop_map(|ms| Step::Wait { ms }),
        1 => Just(Step::FailNextAppend),
        1 => Just(Step::Restart),
    ]
}

#[derive(Clone, Debug)]
enum Sent {
    Init(InitProducerId),
    Add(AddPartitions),
    End(EndTransaction),
}

/// A client. Client 0 has the protocol V1, client 1 has V2.
#[derive(Clone, Debug, Default)]
struct Client {
    producer: Option<ProducerIdentity>,
    /// The partitions of the open transaction.
    open: BTreeSet<PartitionId>,
    /// The log end offset at the start of the open transaction.
    started_at: usize,
    connection: u64,
    /// The request without a response.
    pending: Option<PendingRequest>,
}

#[derive(Clone, Debug)]
struct PendingRequest {
    name: String,
    sent: Sent,
    /// The connection of an earlier copy.
    late_copy: Option<u64>,
}

struct History {
    harness: Harness,
    clients: Vec<Client>,
    next_id: i64,
    next_name: u64,
    next_connection: u64,
    late_copies: Vec<(u64, Sent)>,
    /// The client of each identity.
    owners: BTreeMap<(i64, i16), usize>,
    /// The producer and the result of each Prepare record, by offset.
    results: BTreeMap<Offset, (ProducerIdentity, TransactionResult)>,
    committed: usize,
}

impl History {
    fn new() -> Self {
        let mut harness = Harness::new();
        let producer = ProducerIdentity { id: ProducerId(1), epoch: ProducerEpoch(FIRST_EPOCH) };
        let stored = StoredTransaction {
            state: State::Empty,
            producer,
            previous: None,
            next_id: None,
            protocol: TransactionProtocol::V1,
            timeout_ms: 60_000,
            partitions: PartitionSet::default(),
            started_at: None,
            updated_at: Timestamp(0),
        };
        harness.log.push(record::encode(ID, Some(&stored)).into());
        assert!(harness.restart().is_empty());
        Self {
            harness,
            clients: vec![Client::default(); CLIENTS],
            next_id: 1,
            next_name: 0,
            next_connection: 0,
            late_copies: Vec::new(),
            owners: BTreeMap::new(),
            results: BTreeMap::new(),
            committed: 0,
        }
    }

    fn step(&mut self, step: &Step) {
        match step {
            Step::Init { client, is_new, has_late_copy } => {
                let expected = self.clients[*client].producer.filter(|_| !is_new);
                let transactional_id = ID.into();
                let new_id = self.new_id();
                let init = InitProducerId {
                    displaced: Default::default(),
                    transactional_id,
                    timeout_ms: 60_000,
                    expected,
                    new_id,
                };
                // A late copy without an identity cannot be distinguished from a new client.
                let has_late_copy = *has_late_copy && expected.is_some();
                self.request(*client, Sent::Init(init), has_late_copy);
            }
            Step::Add { client, partition, has_late_copy } => {
                let Some(producer) = self.clients[*client].producer else { return };
                let add = AddPartitions {
                    transactional_id: ID.into(),
                    producer,
                    protocol: protocol(*client),
                    verify_only: false,
                    partitions: vec![(Arc::from("t"), *partition)],
                };
                self.request(*client, Sent::Add(add), *has_late_copy);
            }
            Step::End { client, commits, has_late_copy } => {
                let Some(producer) = self.clients[*client].producer else { return };
                if self.clients[*client].open.is_empty() {
                    return;
                }
                let end = EndTransaction {
                    transactional_id: ID.into(),
                    producer,
                    result: if *commits { Commit } else { Abort },
                    protocol: protocol(*client),
                    new_id: producer.is_exhausted().then(|| self.new_id()),
                };
                self.request(*client, Sent::End(end), *has_late_copy);
            }
            Step::LateCopy { number } => self.deliver_late_copy(number),
            Step::WriteMarker { partition } => {
                let events = self.harness.write_markers(&[("t", *partition)]);
                self.observe(events);
            }
            Step::WriteAllMarkers => {
                let events = self.harness.write_markers(&[]);
                self.observe(events);
            }
            Step::Stop { client } => {
                let connection = self.clients[*client].connection;
                let stopped = std::mem::take(&mut self.clients[*client]);
                self.clients[*client].connection = connection;
                let pending = stopped.pending.map(|pending| pending.name);
                self.harness.clients.disconnected.extend(pending);
            }
            Step::Wait { ms } => {
                for (_, events) in self.harness.advance(*ms) {
                    self.observe(events);
                }
            }
            Step::FailNextAppend => self.harness.next_failure = Some(AppendFailure::Unavailable),
            Step::Restart => self.restart(),
        }
        self.harness.check_log();
    }

    fn new_id(&mut self) -> ProducerId {
        self.next_id += 1;
        ProducerId(self.next_id)
    }

    /// Sends a request, unless the last one of the client has no response yet. A request with a late copy is the
    /// second attempt, on a new connection.
    fn request(&mut self, client: usize, sent: Sent, has_late_copy: bool) {
        if self.clients[client].pending.is_some() {
            return;
        }
        let late_copy = has_late_copy.then_some(self.clients[client].connection);
        if has_late_copy || self.clients[client].connection == 0 {
            self.next_connection += 1;
            self.clients[client].connection = self.next_connection;
        }
        self.next_name += 1;
        let name = format!("{client}.{}", self.next_name);
        let pending = PendingRequest { name: name.clone(), sent: sent.clone(), late_copy };
        self.clients[client].pending = Some(pending);
        let events = self.send(&name, self.clients[client].connection, &sent);
        self.observe(events);
    }

    fn send(&mut self, name: &str, connection: u64, sent: &Sent) -> Vec<Event> {
        match sent {
            Sent::Init(request) => self.harness.send_on(name, connection, request),
            Sent::Add(request) => self.harness.send_on(name, connection, request),
            Sent::End(request) => self.harness.send_on(name, connection, request),
        }
    }

    /// A late copy changes nothing, because the client has received the response to the second attempt.
    fn deliver_late_copy(&mut self, number: &prop::sample::Index) {
        if self.late_copies.is_empty() {
            return;
        }
        let (connection, sent) = self.late_copies.remove(number.index(self.late_copies.len()));
        let is_pending = |client: &Client| client.pending.is_some();
        if self.clients.iter().any(is_pending) {
            return;
        }
        let log_end = self.harness.log.len();
        let events = self.send("late", connection, &sent);
        assert_eq!(self.harness.log.len(), log_end, "{sent:?}: {events:?}");
        self.observe(events);
    }

    /// All connections are closed, so there are no late copies. Clients send their requests again.
    fn restart(&mut self) {
        self.late_copies.clear();
        let events = self.harness.restart();
        self.observe(events);
        for client in 0..CLIENTS {
            self.clients[client].connection = 0;
            if let Some(pending) = self.clients[client].pending.take() {
                self.request(client, pending.sent, false);
            }
        }
    }

    fn observe(&mut self, events: Vec<Event>) {
        for event in events {
            match event {
                Event::Action(markers) => {
                    let decided = (markers.producer, markers.result);
                    let known = *self.results.entry(markers.prepare_offset).or_insert(decided);
                    assert_eq!(known, decided, "the result of a transaction does not change");
                }
                Event::Response(name, response) => {
                    let client = self.clients.iter().position(|client| {
                        client.pending.as_ref().is_some_and(|pending| pending.name == name)
                    });
                    let Some(client) = client else { continue };
                    let Some(pending) = self.clients[client].pending.take() else { continue };
                    let producer = response.get::<Result<ProducerIdentity, Rejection>>();
                    let added = response.get::<Result<Vec<Result<(), ErrorCode>>, Rejection>>();
                    if let (Some(Ok(_)), _) | (_, Some(Ok(_))) = (producer, added) {
                        let late_copy = pending.late_copy.map(|at| (at, pending.sent.clone()));
                        self.late_copies.extend(late_copy);
                    }
                    match (pending.sent, producer, added) {
                        (Sent::Init(_), Some(Ok(producer)), _) => {
                            self.initialized(client, *producer)
                        }
                        (Sent::Add(add), _, Some(Ok(_))) => self.added(client, add.partitions[0].1),
                        (Sent::End(end), Some(Ok(next)), _) => {
                            self.ended(client, end.result, *next)
                        }
                        (_, Some(Err(rejection)), _) | (_, _, Some(Err(rejection))) => {
                            self.rejected(client, *rejection);
                        }
                        (sent, ..) => panic!("no response to {sent:?}"),
                    }
                }
                Event::Record(_) | Event::AppendFailed => {}
            }
        }
    }

    fn initialized(&mut self, client: usize, producer: ProducerIdentity) {
        assert!(producer.epoch.0 < i16::MAX, "clients never get the last epoch");
        let owner = *self.owners.entry((producer.id.0, producer.epoch.0)).or_insert(client);
        assert_eq!(owner, client, "an identity has one client");
        self.clients[client].producer = Some(producer);
        self.clients[client].open.clear();
    }

    fn added(&mut self, client: usize, partition: PartitionId) {
        let client = &mut self.clients[client];
        if client.open.is_empty() {
            client.started_at = self.harness.log.len() - 1;
        }
        client.open.insert(partition);
    }

    /// The log contains the result that the client has requested, for all partitions that it has added.
    fn ended(&mut self, client: usize, result: TransactionResult, next: ProducerIdentity) {
        let open = std::mem::take(&mut self.clients[client].open);
        let records = &self.harness.log[self.clients[client].started_at..];
        let ends = records.iter().filter_map(Logged::record).any(|record| {
            let (_, stored) = record::decode(&record.key, record.value.as_ref()).unwrap();
            let stored = stored.unwrap();
            stored.state == State::Prepare(result)
                && open.iter().all(|partition| stored.partitions.contains("t", *partition))
        });
        assert!(ends, "{result:?} of {open:?} is in the log");
        self.committed += usize::from(result == Commit);
        if protocol(client) == TransactionProtocol::V2 {
            self.initialized(client, next);
        }
    }

    fn rejected(&mut self, client: usize, rejection: Rejection) {
        match rejection {
            Rejection::Code(
                ErrorCode::ConcurrentTransactions | ErrorCode::CoordinatorNotAvailable,
            ) => {}
            Rejection::Code(ErrorCode::ProducerFenced | ErrorCode::InvalidProducerIdMapping) => {
                self.clients[client].producer = None;
                self.clients[client].open.clear();
            }
            other => panic!("{other:?} for {:?}", self.clients[client]),
        }
    }
}

fn protocol(client: usize) -> TransactionProtocol {
    if client == 0 { TransactionProtocol::V1 } else { TransactionProtocol::V2 }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn random_operations_preserve_all_invariants(steps in prop::collection::vec(step(), 1..150)) {
        let mut history = History::new();
        for step in &steps {
            history.step(step);
        }
        // Without further requests, all waiting requests get a response and all transactions end.
        history.harness.next_failure = None;
        for _ in 0..3 {
            history.step(&Step::WriteAllMarkers);
            history.step(&Step::Wait { ms: 60_000 });
        }
        prop_assert!(history.harness.clients.waiting.is_empty(), "every request has a response");
        let state = history.harness.state(ID);
        prop_assert!(matches!(state, Some(State::Empty | State::Complete(_))), "{:?}", state);
        history.step(&Step::Wait { ms: 8 * 24 * 3_600_000 });
        prop_assert_eq!(history.harness.state(ID), None);
        prop_assert_eq!(history.harness.shard.next_deadline(), None);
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
        let end = cut.index(history.harness.log.len() + 1);
        let mut shard = replayed(&history.harness.log[..end]);
        let _ = shard.activate(at(history.harness.now_ms));
        shard.check();
    }

    #[test]
    fn malformed_records_do_not_break_the_shard(
        key in prop::collection::vec(any::<u8>(), 0..10),
        value in prop::option::of(prop::collection::vec(any::<u8>(), 0..80)),
        version in 0..3u8,
    ) {
        let key = [&[0, 0, 0, u8::try_from(key.len()).unwrap()][..], &key].concat();
        let value = value.map(|value| [&[0, version][..], &value].concat().into());
        let mut shard = replayed(&[]);
        let _ = shard.replay(Offset::ZERO, None, &key, value.as_ref());
        let _ = shard.activate(at(0));
        shard.check();
    }
}

/// The property tests check commits only if the random operations reach them.
#[test]
fn random_operations_reach_commits() {
    use proptest::strategy::ValueTree as _;
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let mut committed = 0;
    for _ in 0..50 {
        let steps = prop::collection::vec(step(), 100).new_tree(&mut runner).unwrap().current();
        let mut history = History::new();
        steps.iter().for_each(|step| history.step(step));
        committed += history.committed;
    }
    assert!(committed > 20, "only {committed} commits");
}
