//! The reasons why a connector moves no records.

use std::collections::{BTreeMap, BTreeSet};

use chronik_admin::{
    command_line::command,
    extent,
    findings::Finding,
    groups,
    lookup::{Lookup, Unchecked},
    units::{count, plural},
};
use chronik_client::{Client, GroupType, Isolation, PartitionName, Range};
use chronik_registry_client::{Decoder, Part};
use serde::Serialize;
use utoipa::ToSchema;

use super::{
    Cluster, ConnectorDescription, ConnectorHealth, ConnectorPart, Error, Result,
    bad_record::{BadRecord, Converter, OFFSETS_MAX},
    state::{PAUSED, RUNNING, STOPPED, UNASSIGNED},
};

/// What a diagnosis checks in each connector.
pub const CHECKS: [&str; 2] = ["state of the connector", "states of its tasks"];
/// Limit of the records that a diagnosis names.
const RECORDS_MAX: usize = 3;
/// Limit of the tasks in a sentence.
const PARTS_MAX: usize = 4;
const WAIT_FOR_WORKER: &str = "Connect waits for the return of a worker for scheduled.rebalance.max.delay.ms, which is five minutes \
                               by default. It then assigns the tasks again, and can wait that long also if the worker is back.";

/// The cluster whose topics a sink reads, with the rights of the user who asks.
#[derive(Clone, Copy)]
pub struct Kafka<'k> {
    /// Reads offsets and records.
    pub client: &'k Client,
    /// Finds records that do not fit their schema.
    pub decoder: Option<&'k Decoder>,
}

/// The reasons for the state of a connector.
#[derive(Debug, Serialize, ToSchema)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct ConnectorDiagnosis {
    /// A sentence about its state.
    pub state: String,
    /// The records that a sink has not committed; null for a source, and if they are unknown.
    pub lag: Option<i64>,
    /// The most urgent ones first.
    pub findings: Vec<Finding>,
    /// What could not be checked.
    pub unchecked: Unchecked,
}

impl Cluster {
    /// Explains the state of a connector. The causes of failures need a description with its traces.
    pub async fn diagnose(
        &self,
        connector: &ConnectorDescription,
        kafka: Lookup<Kafka<'_>>,
    ) -> ConnectorDiagnosis {
        let summary = &connector.summary;
        let mut unchecked = Unchecked::default();
        let kafka = kafka.or_note("its workers and its records", &mut unchecked);
        let live_workers = match kafka {
            Some(kafka) => Lookup::from(self.live_workers(kafka.client).await)
                .or_note("its workers", &mut unchecked)
                .flatten(),
            None => None,
        };
        let unread = match kafka.filter(|_| summary.group.is_some()) {
            Some(kafka) => Lookup::from(self.unread(kafka.client, connector).await)
                .or_note("its records", &mut unchecked),
            None => None,
        };

        let mut of_records = Vec::new();
        let converter =
            connector.parts.iter().find_map(|part| Converter::of_trace(part.trace.as_ref()?));
        if let (Some(converter), Some(kafka), Some(unread)) = (converter, kafka, &unread) {
            let searched = search(connector, &converter, kafka, unread).await;
            of_records = Lookup::from(searched)
                .or_note("the record that does not decode", &mut unchecked)
                .unwrap_or_default();
        }

        // A restart would only fail at the same record again.
        let mut findings = failures(connector, of_records.is_empty());
        findings.extend(of_records);
        findings.extend(live_workers.and_then(|live| on_lost_workers(connector, &live)));
        findings.extend(standstill(connector));

        let lag = unread.map(|ranges| {
            ranges.iter().filter_map(|range| Some(range.end? - range.from)).sum::<i64>()
        });
        let behind = lag
            .map(|lag| format!(", {} behind", plural(usize::try_from(lag).unwrap_or(0), "record")));
        let state =
            format!("{}: {}{}", summary.name, summary.state_text(), behind.unwrap_or_default());
        ConnectorDiagnosis { state, lag, findings, unchecked }
    }

    /// The offsets that a sink has not committed, in each of its partitions.
    async fn unread(&self, client: &Client, sink: &ConnectorDescription) -> Result<Vec<Range>> {
        let partitions = self.sink_partitions(client, &sink.summary).await?.known;
        let group = sink.summary.group.as_deref().unwrap_or_default();
        let (_, committed) = groups::find(client, group, GroupType::Classic).await?;
        if partitions.is_empty() {
            return Err(Error::invalid("none of its topics exists, or this user may not see them"));
        }

        let mut ranges = Vec::new();
        for (partition, extent) in
            extent::read(client, &partitions, Isolation::ReadUncommitted).await?
        {
            let (start, end) = extent
                .start
                .zip(extent.end)
                .ok_or_else(|| Error::invalid(format!("{partition} has no leader")))?;
            let from = committed
                .get(&partition)
                .map_or(start, |position| position.offset.max(start).min(end));
            ranges.push(Range { partition, from, end: Some(end) });
        }
        Ok(ranges)
    }
}

/// One finding for each distinct cause.
fn failures(connector: &ConnectorDescription, suggests_restart: bool) -> Vec<Finding> {
    let name = &connector.summary.name;
    let mut by_cause: BTreeMap<Option<&String>, Vec<&ConnectorPart>> = BTreeMap::new();
    for part in connector.parts.iter().filter(|part| part.health == ConnectorHealth::Bad) {
        by_cause.entry(part.cause.as_ref()).or_default().push(part);
    }

    let finding = |(cause, parts): (Option<&String>, Vec<&ConnectorPart>)| {
        let verb = if parts.len() == 1 { "has" } else { "have" };
        let text = format!(
            "In connector {name}, {} {verb} failed. Connect restarts nothing by itself.",
            names(&parts)
        );
        let finding = Finding { evidence: cause.cloned(), ..Finding::new(text) };
        if suggests_restart { finding.command(&["connector", "restart", name]) } else { finding }
    };
    by_cause.into_iter().map(finding).collect()
}

/// A worker that is killed reports nothing, so its tasks keep the state `RUNNING` until they move.
fn on_lost_workers(connector: &ConnectorDescription, live: &BTreeSet<String>) -> Option<Finding> {
    let is_lost = |part: &&ConnectorPart| {
        part.state == RUNNING && part.worker.as_ref().is_some_and(|worker| !live.contains(worker))
    };
    let lost = Vec::from_iter(connector.parts.iter().filter(is_lost));
    let name = &connector.summary.name;
    let text = format!(
        "In connector {name}, the state of {} is outdated, because that worker has left its group.",
        names(&lost)
    );
    (!lost.is_empty()).then(|| Finding::new(text).evidence(WAIT_FOR_WORKER.to_owned()))
}

/// The states in which nothing has failed, and nothing runs.
fn standstill(connector: &ConnectorDescription) -> Vec<Finding> {
    let summary = &connector.summary;
    let name = &summary.name;
    let in_state = |is_meant: &dyn Fn(&ConnectorPart) -> bool| {
        Vec::from_iter(connector.parts.iter().filter(|part| is_meant(part)))
    };
    let mut findings = Vec::new();

    let own_state = connector
        .parts
        .iter()
        .find(|part| part.task.is_none())
        .map_or(UNASSIGNED, |part| &part.state);
    if [PAUSED, STOPPED].contains(&own_state) {
        let text = format!("Connector {name} is {}.", own_state.to_lowercase());
        findings.push(Finding::new(text).command(&["connector", "resume", name]));
    }
    if own_state == RUNNING && summary.tasks == 0 {
        let evidence = "Its plugin has created none, for example because no table matches its settings. The log of its worker \
                        has the reason.";
        findings.push(
            Finding::new(format!("Connector {name} has no tasks, so it moves no records."))
                .evidence(evidence.to_owned()),
        );
    }

    let unassigned = in_state(&|part| part.state == UNASSIGNED);
    if !unassigned.is_empty() || connector.parts.is_empty() {
        let what =
            if unassigned.is_empty() { "the connector".to_owned() } else { names(&unassigned) };
        findings.push(
            Finding::new(format!("In connector {name}, no worker runs {what}."))
                .evidence(WAIT_FOR_WORKER.to_owned()),
        );
    }
    let others = in_state(&|part| part.health == ConnectorHealth::Warn && part.state != UNASSIGNED);
    if let Some(first) = others.first() {
        findings.push(Finding::new(format!(
            "In connector {name}, the state of {} is {}.",
            names(&others),
            first.state
        )));
    }
    findings
}

fn names(parts: &[&ConnectorPart]) -> String {
    let name = |part: &&ConnectorPart| {
        let name = part
            .task
            .map_or_else(|| "the connector itself".to_owned(), |task| format!("task {task}"));
        part.worker.as_ref().map_or_else(|| name.clone(), |worker| format!("{name} on {worker}"))
    };
    let mut names = Vec::from_iter(parts.iter().take(PARTS_MAX).map(name));
    names.extend((parts.len() > PARTS_MAX).then(|| plural(parts.len() - PARTS_MAX, "other")));
    match names.split_last() {
        Some((last, earlier)) if !earlier.is_empty() => {
            format!("{} and {last}", earlier.join(", "))
        }
        _ => names.concat(),
    }
}

/// The records at which a converter fails, and the way past them.
async fn search(
    connector: &ConnectorDescription,
    converter: &Converter,
    kafka: Kafka<'_>,
    unread: &[Range],
) -> Result<Vec<Finding>> {
    let bounded = |range: &Range| Range {
        end: range.end.map(|end| end.min(range.from.saturating_add(OFFSETS_MAX))),
        ..range.clone()
    };
    let ranges = Vec::from_iter(unread.iter().map(bounded));
    let config = connector.config.clone().unwrap_or_default();
    let search = converter.search(kafka.client, kafka.decoder, &config, &ranges).await?;

    let Some(first) = search.found.first() else {
        let reason = if search.is_cut_short {
            "the search has reached its time limit".to_owned()
        } else {
            format!(
                "the next {} offsets of each partition have none that {} must refuse",
                count(OFFSETS_MAX),
                converter.class
            )
        };
        return Err(Error::invalid(reason));
    };
    let starts: BTreeMap<&PartitionName, i64> =
        unread.iter().map(|range| (&range.partition, range.from)).collect();
    let mut findings = Vec::from_iter(
        search
            .found
            .iter()
            .take(RECORDS_MAX)
            .map(|bad| bad_record(bad, converter, starts.get(&bad.partition).copied())),
    );

    // Without the check of the envelope, the sink would take each envelope for the content of its record.
    let name = &connector.summary.name;
    let end =
        unread.iter().find(|range| range.partition == first.partition).and_then(|range| range.end);
    if converter.needs_envelope()
        && !first.is_among_envelopes(kafka.client, end.unwrap_or(first.offset)).await?
    {
        findings.push(remedy_for_plain_json(name, first.part));
    }
    findings.push(remedy_for_some_records(name, first.part));
    Ok(findings)
}

fn bad_record(bad: &BadRecord, converter: &Converter, first_unread: Option<i64>) -> Finding {
    let BadRecord { partition, offset, part, reason } = bad;
    let text = format!(
        "The {} at {partition} offset {offset} does not decode with {}: {reason}.",
        part.name(),
        converter.class
    );
    let earlier = first_unread.filter(|first| first < offset);
    let evidence = earlier.map(|first| format!("The sink has committed only up to offset {first}, so a seek past this record would skip earlier ones."));

    let index = partition.partition.to_string();
    let offset = offset.to_string();
    Finding { evidence, ..Finding::new(text) }.command(&[
        "consume",
        &partition.topic,
        "-p",
        &index,
        "--from",
        &offset,
        "-n",
        "1",
    ])
}

fn remedy_for_plain_json(name: &str, part: Part) -> Finding {
    let part = part.name();
    let class = format!("{part}.converter=org.apache.kafka.connect.json.JsonConverter");
    let setting = format!("{part}.converter.schemas.enable=false");
    let text = format!(
        "If no {part} in the topic has an envelope, tell the converter that they are plain JSON."
    );
    Finding::new(text).command(&["connector", "alter", name, &class, &setting])
}

fn remedy_for_some_records(name: &str, part: Part) -> Finding {
    let legal = name
        .replace(|letter: char| !letter.is_ascii_alphanumeric() && !"._-".contains(letter), "-");
    let topic = format!("errors.deadletterqueue.topic.name=dlq.{legal}");
    let text = format!(
        "If the topic has another format, set {}.converter. If only some records are wrong, let the sink move those to a dead-letter topic.",
        part.name()
    );
    // Connect's default is three replicas, and -1 selects that of the cluster.
    let keys = [
        "errors.tolerance=all",
        &topic,
        "errors.deadletterqueue.topic.replication.factor=-1",
        "errors.deadletterqueue.context.headers.enable=true",
    ];
    Finding {
        command: Some(command(&[&["connector", "alter", name], &keys[..]].concat())),
        ..Finding::new(text)
    }
}
