//! Transaction coordinator: producers, partitions and ends of transactions, administration.

use chronik_protocol::api::ApiKey;
use chronik_protocol::messages::*;

use super::setup::{topic, transaction_coordinator, until, versions};
use crate::session::{Failure, Session};

/// A transactional producer.
#[derive(Clone, Debug)]
pub struct Producer {
    /// Its transactional ID.
    pub name: String,
    pub id: i64,
    pub epoch: i16,
}

type Partitions<'a> = &'a [(&'a str, &'a [i32])];

impl Producer {
    /// Initializes a producer. Repeats the request while a transaction with the same transactional ID is ending.
    pub fn start(s: &mut Session, name: &str) -> Result<Self, Failure> {
        let mut producer = Self { name: name.to_owned(), id: -1, epoch: -1 };
        until(s, &format!("{name} is initialized"), |s| {
            let reply = s.prepare(4, &init(name, 900_000))?;
            let response = reply.read::<InitProducerIdRequest<'_>>()?;
            (producer.id, producer.epoch) = (response.producer_id, response.producer_epoch);
            Ok(response.error_code == 0)
        })?;
        Ok(producer)
    }

    /// Adds partitions to the transaction, or asks whether they belong to it. The latter requires version 4.
    pub fn add(
        &self,
        version: i16,
        topics: Partitions<'_>,
        verify_only: bool,
    ) -> AddPartitionsToTxnRequest<'static> {
        let topics = topics
            .iter()
            .map(|(name, partitions)| AddPartitionsToTxnTopic {
                name: (*name).to_owned().into(),
                partitions: partitions.to_vec(),
            })
            .collect();
        if version < 4 {
            return AddPartitionsToTxnRequest {
                v3_and_below_transactional_id: self.name.clone().into(),
                v3_and_below_producer_id: self.id,
                v3_and_below_producer_epoch: self.epoch,
                v3_and_below_topics: topics,
                ..Default::default()
            };
        }
        let transaction = AddPartitionsToTxnTransaction {
            transactional_id: self.name.clone().into(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            verify_only,
            topics,
        };
        AddPartitionsToTxnRequest { transactions: vec![transaction], ..Default::default() }
    }

    pub fn add_offsets(&self, group: &str) -> AddOffsetsToTxnRequest<'static> {
        AddOffsetsToTxnRequest {
            transactional_id: self.name.clone().into(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            group_id: group.to_owned().into(),
        }
    }

    /// Commits the same offset of several partitions, without a group member.
    pub fn commit_offsets(
        &self,
        group: &str,
        topics: Partitions<'_>,
        committed_offset: i64,
    ) -> TxnOffsetCommitRequest<'static> {
        let partition = |partition_index: &i32| TxnOffsetCommitRequestPartition {
            partition_index: *partition_index,
            committed_offset,
            ..Default::default()
        };
        let topics = topics
            .iter()
            .map(|(topic, partitions)| TxnOffsetCommitRequestTopic {
                name: (*topic).to_owned().into(),
                partitions: partitions.iter().map(partition).collect(),
                ..Default::default()
            })
            .collect();
        TxnOffsetCommitRequest {
            transactional_id: self.name.clone().into(),
            group_id: group.to_owned().into(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            topics,
            ..Default::default()
        }
    }

    pub fn end(&self, committed: bool) -> EndTxnRequest<'static> {
        EndTxnRequest {
            transactional_id: self.name.clone().into(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            committed,
        }
    }

    /// Ends the transaction, waits until it is complete, and records its description. From version 5 on, the
    /// response contains the epoch of the next transaction.
    pub fn finish(
        &mut self,
        s: &mut Session,
        version: i16,
        committed: bool,
        label: &str,
    ) -> Result<(), Failure> {
        let label = format!("{label} v{version}");
        let reply = s.call(&label, version, &self.end(committed))?;
        let response = reply.read::<EndTxnRequest<'_>>()?;
        if response.producer_id >= 0 {
            (self.id, self.epoch) = (response.producer_id, response.producer_epoch);
        }
        until(s, &format!("{label} is complete"), |s| {
            let reply = s.prepare(0, &describe(&[&self.name]))?;
            let response = reply.read::<DescribeTransactionsRequest<'_>>()?;
            Ok(response
                .transaction_states
                .iter()
                .all(|found| !found.transaction_state.starts_with("Prepare")))
        })?;
        s.call(&format!("after {label}"), 0, &describe(&[&self.name])).map(|_| ())
    }

    /// Other producers with the same transactional ID, or with none that is known.
    fn others(&self) -> [(&'static str, Self); 5] {
        [
            ("next epoch", Self { epoch: self.epoch + 1, ..self.clone() }),
            ("previous epoch", Self { epoch: self.epoch - 1, ..self.clone() }),
            ("another id", Self { id: self.id + 1_000_000, ..self.clone() }),
            ("unknown", Self { name: "no-such-producer".to_owned(), ..self.clone() }),
            ("unnamed", Self { name: String::new(), ..self.clone() }),
        ]
    }
}

pub fn init(name: &str, transaction_timeout_ms: i32) -> InitProducerIdRequest<'static> {
    InitProducerIdRequest {
        transactional_id: Some(name.to_owned().into()),
        transaction_timeout_ms,
        ..Default::default()
    }
}

pub fn describe(names: &[&str]) -> DescribeTransactionsRequest<'static> {
    let transactional_ids = names.iter().map(|name| (*name).to_owned().into()).collect();
    DescribeTransactionsRequest { transactional_ids }
}

/// Initialization with and without the current producer ID and epoch.
pub fn producers(s: &mut Session) -> Result<(), Failure> {
    transaction_coordinator(s)?;
    for version in versions(ApiKey::InitProducerId) {
        let name = format!("starting-v{version}");
        for timeout in [60_000, 1, 900_000, 0, -1, -2, 900_001, i32::MIN] {
            let label = format!("timeout {timeout} v{version}");
            s.call(&label, version, &init(&name, timeout))?;
        }
        s.call(&format!("described v{version}"), 0, &describe(&[&name]))?;
        if version < 3 {
            continue;
        }
        let mut producer = Producer::start(s, &name)?;
        for attempt in ["current epoch", "previous epoch"] {
            let label = format!("{attempt} v{version}");
            let reply = s.call(&label, version, &again(&producer))?;
            let next = reply.read::<InitProducerIdRequest<'_>>()?;
            if attempt == "previous epoch" {
                (producer.id, producer.epoch) = (next.producer_id, next.producer_epoch);
            }
        }
        let current = [("no epoch", Producer { epoch: -1, ..producer.clone() })];
        for (label, other) in producer.others().into_iter().chain(current) {
            s.call(&format!("{label} again v{version}"), version, &again(&other))?;
        }
        s.call(&format!("described again v{version}"), 0, &describe(&[&name]))?;
    }
    Ok(())
}

/// Initialization with the current producer ID and epoch (KIP-360).
fn again(producer: &Producer) -> InitProducerIdRequest<'static> {
    InitProducerIdRequest {
        producer_id: producer.id,
        producer_epoch: producer.epoch,
        ..init(&producer.name, 60_000)
    }
}

/// Partitions that are added to a transaction or verified.
pub fn partitions(s: &mut Session) -> Result<(), Failure> {
    topic(s, "added", 3, &[])?;
    transaction_coordinator(s)?;
    for version in versions(ApiKey::AddPartitionsToTxn) {
        let producer = Producer::start(s, &format!("adding-v{version}"))?;
        let cases: [(&str, Partitions<'_>); 8] = [
            ("known", &[("added", &[0, 1])]),
            ("another", &[("added", &[1, 2])]),
            ("unknown partition", &[("added", &[0, 3])]),
            ("partition -1", &[("added", &[-1])]),
            ("unknown topic", &[("added", &[0]), ("nowhere", &[0])]),
            ("unnamed topic", &[("", &[0])]),
            ("no partitions", &[("added", &[])]),
            ("nothing", &[]),
        ];
        for verify_only in [true, false] {
            if verify_only && version < 4 {
                continue;
            }
            let verb = if verify_only { "verifies" } else { "adds" };
            // Brokers verify only partitions that exist.
            let count = if verify_only { 2 } else { cases.len() };
            for (label, topics) in cases.into_iter().take(count) {
                let request = producer.add(version, topics, verify_only);
                s.call(&format!("{verb} {label} v{version}"), version, &request)?;
            }
            for (label, other) in producer.others() {
                let request = other.add(version, &[("added", &[0])], verify_only);
                s.call(&format!("{verb} {label} v{version}"), version, &request)?;
            }
        }
        if version >= 4 {
            several(s, version, &producer)?;
        }
        s.call(&format!("described v{version}"), 0, &describe(&[&producer.name]))?;
    }
    Ok(())
}

/// Several transactions in one request.
fn several(s: &mut Session, version: i16, first: &Producer) -> Result<(), Failure> {
    let second = Producer::start(s, "adding-too")?;
    let parts = [
        first.add(version, &[("added", &[1])], true),
        second.add(version, &[("added", &[1, 2])], false),
        second.add(version, &[("added", &[0])], true),
    ];
    let transactions = parts.into_iter().flat_map(|part| part.transactions).take(2).collect();
    let request = AddPartitionsToTxnRequest { transactions, ..Default::default() };
    s.call(&format!("two transactions v{version}"), version, &request)?;
    let none = AddPartitionsToTxnRequest::default();
    s.call_with_short_timeout(&format!("no transactions v{version}"), version, &none)
}

/// A very long list of partitions, after which the coordinator still serves other producers.
pub fn many_partitions(s: &mut Session) -> Result<(), Failure> {
    topic(s, "many-added", 1, &[])?;
    transaction_coordinator(s)?;
    // Not a repeated partition: Kafka does not respond to it.
    let unknown: Vec<i32> = (1..=10_000).collect();
    let producer = Producer::start(s, "many")?;
    s.call("unknown", 3, &producer.add(3, &[("many-added", unknown.as_slice())], false))?;
    s.call("described", 0, &describe(&[&producer.name]))?;
    let mut other = Producer::start(s, "after-many")?;
    s.call("another one adds", 3, &other.add(3, &[("many-added", &[0])], false))?;
    other.finish(s, 4, true, "another one commits")?;
    Ok(())
}

/// Abort markers of an operator.
pub fn markers(s: &mut Session) -> Result<(), Failure> {
    topic(s, "marked", 1, &[])?;
    transaction_coordinator(s)?;
    for version in versions(ApiKey::WriteTxnMarkers) {
        let producer = Producer::start(s, &format!("marking-v{version}"))?;
        for (label, partition_indexes, producer_epoch, coordinator_epoch) in [
            ("known partition", vec![0], 5, 5),
            ("unknown partition", vec![0, 1], 5, 5),
            ("stale producer epoch", vec![0], 4, 5),
            ("stale coordinator epoch", vec![0], 5, 4),
        ] {
            let marker = WritableTxnMarker {
                producer_id: producer.id,
                producer_epoch,
                coordinator_epoch,
                topics: vec![WritableTxnMarkerTopic { name: "marked".into(), partition_indexes }],
                ..Default::default()
            };
            let request = WriteTxnMarkersRequest { markers: vec![marker] };
            s.call(&format!("{label} v{version}"), version, &request)?;
        }
    }
    Ok(())
}

/// Commits and aborts in every state.
pub fn endings(s: &mut Session) -> Result<(), Failure> {
    topic(s, "ended", 2, &[])?;
    transaction_coordinator(s)?;
    for version in versions(ApiKey::EndTxn) {
        // Version 5 belongs to transactions whose partitions are added by partition leaders (KIP-890).
        let add_version = if version < 5 { 3 } else { 5 };
        for committed in [true, false] {
            let verb = if committed { "commits" } else { "aborts" };
            let mut producer = Producer::start(s, &format!("{verb}-v{version}"))?;
            producer.finish(s, version, committed, &format!("{verb} nothing"))?;
            let request = producer.add(add_version, &[("ended", &[0, 1])], false);
            s.call(&format!("{verb} partitions v{version}"), add_version, &request)?;
            for (label, other) in producer.others() {
                s.call(&format!("{verb} {label} v{version}"), version, &other.end(committed))?;
            }
            let ended = producer.clone();
            producer.finish(s, version, committed, verb)?;
            for again in [committed, !committed] {
                let label = format!("{verb}, then {again} v{version}");
                s.call(&label, version, &ended.end(again))?;
            }
            if version >= 5 {
                producer.finish(s, version, committed, &format!("{verb} nothing again"))?;
            }
        }
    }
    Ok(())
}

/// Descriptions and lists.
pub fn administration(s: &mut Session) -> Result<(), Failure> {
    topic(s, "administered", 2, &[])?;
    transaction_coordinator(s)?;
    let ongoing = Producer::start(s, "listed-ongoing")?;
    let partitions = ongoing.add(3, &[("administered", &[1, 0])], false);
    s.call("ongoing", 3, &partitions)?;
    let mut committed = Producer::start(s, "listed-committed")?;
    let partitions = committed.add(3, &[("administered", &[0])], false);
    s.call("another one", 3, &partitions)?;
    committed.finish(s, 4, true, "commits")?;
    let names = ["listed-ongoing", "listed-committed", "no-such-producer", "", "listed-ongoing"];
    s.call("described", 0, &describe(&names))?;
    s.call("nothing described", 0, &describe(&[]))?;
    for version in versions(ApiKey::ListTransactions) {
        let both = vec![ongoing.id, committed.id];
        let base = ListTransactionsRequest { producer_id_filters: both, ..Default::default() };
        let mut list = |label: &str, request: ListTransactionsRequest<'_>| {
            s.call(&format!("{label} v{version}"), version, &request).map(|_| ())
        };
        for state in ["Ongoing", "CompleteCommit", "Empty", "ongoing", "Nonsense", ""] {
            let state_filters = vec!["Ongoing".into(), state.into()];
            list(
                &format!("state {state:?}"),
                ListTransactionsRequest { state_filters, ..base.clone() },
            )?;
        }
        for id in [ongoing.id, committed.id, -1] {
            let label = match id {
                -1 => "producer -1",
                _ if id == ongoing.id => "ongoing producer",
                _ => "committed producer",
            };
            list(
                label,
                ListTransactionsRequest { producer_id_filters: vec![id], ..Default::default() },
            )?;
        }
        for duration_filter in [0, 3_600_000, -2] {
            if version >= 1 {
                list(
                    &format!("running for {duration_filter} ms"),
                    ListTransactionsRequest { duration_filter, ..base.clone() },
                )?;
            }
        }
        for pattern in ["listed-.*", "listed", ".*-ongoing", "", "(", "listed-(?!on).*"] {
            if version >= 2 {
                let transactional_id_pattern = Some(pattern.into());
                list(
                    &format!("pattern {pattern:?}"),
                    ListTransactionsRequest { transactional_id_pattern, ..base.clone() },
                )?;
            }
        }
    }
    Ok(())
}
