//! Text scenarios of transactions, in `testdata/transaction`.
//!
//! The transactional ID is `x`, unless the command contains `id=`. A client uses the producer of its last response,
//! unless the command contains `producer=`. Requests of clients have the protocol V1 and the connection 1, unless
//! the command contains `v=` or `connection=`.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

use chronik_protocol::batch::TransactionResult;
use chronik_protocol::messages::*;
use chronik_types::{ErrorCode, PartitionId, ProducerEpoch, ProducerId, TransactionProtocol};

use super::harness::{Event, Harness};
use crate::tests::scenarios::{self, Arguments};
use crate::transaction::{
    AddPartitions, EndTransaction, InitProducerId, ProducerIdentity, Rejection, TransactionMarkers,
    record,
};
use crate::{AppendFailure, CompletedResponse, Record, Shard as _};

struct Scenario {
    harness: Harness,
    /// The producers of the clients.
    producers: BTreeMap<String, ProducerIdentity>,
    next_id: i64,
}

#[test]
pub(crate) fn scenarios() {
    scenarios::check("transaction", || {
        let mut scenario =
            Scenario { harness: Harness::new(), producers: BTreeMap::new(), next_id: 7 };
        move |command: &str| {
            let trace = scenario.run(command);
            scenario.harness.check_log();
            trace
        }
    });
}

impl Scenario {
    fn run(&mut self, command: &str) -> String {
        let mut arguments = Arguments::parse(command);
        let (verb, name) =
            (arguments.positional[0], arguments.positional.get(1).copied().unwrap_or_default());
        let events = match verb {
            "init" => self.init(name, arguments),
            "add" | "verify" => self.add(name, verb == "verify", arguments),
            "commit" => self.end(name, TransactionResult::Commit, arguments),
            "abort" => self.end(name, TransactionResult::Abort, arguments),
            "mark" => self.harness.write_markers(&partitions(&arguments.positional[1..])),
            "describe" => {
                let transactional_ids = vec![arguments.take("id").unwrap_or("x").into()];
                self.harness.send_on("admin", 0, &DescribeTransactionsRequest { transactional_ids })
            }
            "list" => self.list(arguments),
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
            "disconnect" => {
                self.harness.clients.disconnected.push(name.to_owned());
                Vec::new()
            }
            other => panic!("no command {other}"),
        };
        self.trace(&events)
    }

    fn new_id(&mut self) -> ProducerId {
        self.next_id += 1;
        ProducerId(self.next_id)
    }

    fn producer(&self, client: &str, arguments: &mut Arguments<'_>) -> ProducerIdentity {
        arguments.take("producer").map_or_else(|| self.producers[client], identity)
    }

    fn init(&mut self, client: &str, mut arguments: Arguments<'_>) -> Vec<Event> {
        let request = InitProducerId {
            displaced: Default::default(),
            transactional_id: arguments.take("id").unwrap_or("x").into(),
            timeout_ms: arguments.number("timeout", 60_000),
            expected: arguments.take("expected").map(identity),
            new_id: self.new_id(),
        };
        self.harness.send_on(client, 1, &request)
    }

    fn add(&mut self, client: &str, verify_only: bool, mut arguments: Arguments<'_>) -> Vec<Event> {
        let partitions = partitions(&arguments.positional[2..]);
        let request = AddPartitions {
            transactional_id: arguments.take("id").unwrap_or("x").into(),
            producer: self.producer(client, &mut arguments),
            protocol: protocol(&mut arguments),
            verify_only,
            partitions: partitions.into_iter().map(|(topic, p)| (Arc::from(topic), p)).collect(),
        };
        let connection = arguments.number("connection", 1).try_into().unwrap();
        self.harness.send_on(client, connection, &request)
    }

    fn end(
        &mut self,
        client: &str,
        result: TransactionResult,
        mut arguments: Arguments<'_>,
    ) -> Vec<Event> {
        let producer = self.producer(client, &mut arguments);
        let request = EndTransaction {
            transactional_id: arguments.take("id").unwrap_or("x").into(),
            producer,
            result,
            protocol: protocol(&mut arguments),
            new_id: producer.is_exhausted().then(|| self.new_id()),
        };
        let connection = arguments.number("connection", 1).try_into().unwrap();
        self.harness.send_on(client, connection, &request)
    }

    /// `list STATE ...` lists the transactional IDs in these states.
    fn list(&mut self, mut arguments: Arguments<'_>) -> Vec<Event> {
        let request = ListTransactionsRequest {
            state_filters: arguments.positional[1..].iter().map(|state| (*state).into()).collect(),
            producer_id_filters: arguments
                .take("producer")
                .map(|id| id.parse().unwrap())
                .into_iter()
                .collect(),
            duration_filter: arguments.number("duration", -1).into(),
            transactional_id_pattern: None,
        };
        self.harness.send_on("admin", 0, &request)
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
                Event::Record(record) => format!("record {}", record_text(record)),
                Event::Action(markers) => format!("markers {}", markers_text(markers)),
                Event::Response(name, response) => {
                    if let Some(Ok(producer)) =
                        response.get::<Result<ProducerIdentity, Rejection>>()
                    {
                        self.producers.insert(name.clone(), *producer);
                    }
                    match response.get::<()>() {
                        Some(()) => continue,
                        None => format!("{name} <- {}", response_text(response)),
                    }
                }
            };
            writeln!(out, "  {line}").unwrap();
        }
        out
    }
}

fn identity(text: &str) -> ProducerIdentity {
    let (id, epoch) = text.split_once(':').unwrap();
    ProducerIdentity {
        id: ProducerId(id.parse().unwrap()),
        epoch: ProducerEpoch(epoch.parse().unwrap()),
    }
}

fn protocol(arguments: &mut Arguments<'_>) -> TransactionProtocol {
    match arguments.number("v", 1) {
        1 => TransactionProtocol::V1,
        _ => TransactionProtocol::V2,
    }
}

fn partitions<'t>(partitions: &[&'t str]) -> Vec<(&'t str, PartitionId)> {
    let partitions = partitions.iter().map(|partition| partition.rsplit_once('-').unwrap());
    partitions.map(|(topic, index)| (topic, index.parse().unwrap())).collect()
}

fn record_text(record: &Record) -> String {
    let (id, stored) = record::decode(&record.key, record.value.as_ref()).unwrap();
    let Some(stored) = stored else { return format!("{id} tombstone") };
    let mut text = format!("{id} {} {}", stored.state.name(), stored.producer);
    if let Some(previous) = stored.previous {
        write!(text, " previous {previous}").unwrap();
    }
    if let Some(next_id) = stored.next_id {
        write!(text, " next {next_id}").unwrap();
    }
    let partitions: Vec<_> = stored.partitions.iter().map(|(t, p)| format!("{t}-{p}")).collect();
    if !partitions.is_empty() {
        write!(text, " [{}]", partitions.join(" ")).unwrap();
    }
    text
}

fn markers_text(markers: &TransactionMarkers) -> String {
    let partitions = markers.partitions.iter().map(|(topic, index)| format!("{topic}-{index}"));
    format!(
        "{} {:?} {} {:?} offset {} [{}]",
        markers.transactional_id,
        markers.result,
        markers.producer,
        markers.protocol,
        markers.prepare_offset,
        partitions.collect::<Vec<_>>().join(" ")
    )
}

fn rejection_text(rejection: &Rejection) -> String {
    match rejection {
        Rejection::Code(code) => code.to_string(),
        Rejection::SupersededConnection => "connection closed".to_owned(),
    }
}

fn response_text(response: &CompletedResponse) -> String {
    if let Some(r) = response.get::<Result<ProducerIdentity, Rejection>>() {
        return r.as_ref().map_or_else(rejection_text, ToString::to_string);
    }
    if let Some(r) = response.get::<Result<Vec<Result<(), ErrorCode>>, Rejection>>() {
        return match r {
            Ok(results) => {
                let code = |result: &Result<(), ErrorCode>| result.err().unwrap_or(ErrorCode::None);
                let codes: Vec<_> = results.iter().map(|result| code(result).name()).collect();
                codes.join(" ")
            }
            Err(rejection) => rejection_text(rejection),
        };
    }
    if let Some(r) = response.get::<DescribeTransactionsResponse<'static>>() {
        return description_text(&r.transaction_states[0]);
    }
    if let Some(r) = response.get::<ListTransactionsResponse<'static>>() {
        let listed = r.transaction_states.iter().map(|listed| {
            format!(
                "{} {} {}",
                listed.transactional_id, listed.producer_id, listed.transaction_state
            )
        });
        let listed = listed.collect::<Vec<_>>().join(", ");
        return format!("[{listed}]");
    }
    panic!("no text for {response:?}")
}

fn description_text(described: &DescribeTransactionsTransactionState<'_>) -> String {
    let code = ErrorCode::from_code(described.error_code).unwrap();
    if code.is_error() {
        return code.to_string();
    }
    let topics =
        described.topics.iter().map(|topic| format!("{}{:?}", topic.topic, topic.partitions));
    format!(
        "{} {}:{} timeout {} started at {} [{}]",
        described.transaction_state,
        described.producer_id,
        described.producer_epoch,
        described.transaction_timeout_ms,
        described.transaction_start_time_ms,
        topics.collect::<Vec<_>>().join(" ")
    )
}
