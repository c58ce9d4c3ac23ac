//! The reasons why a connector moves no records.

use std::collections::{BTreeMap, BTreeSet};

use chronik_admin::{
    extent,
    findings::Finding,
    groups,
    lookup::{Lookup, Unchecked},
    units::plural,
};
use chronik_client::{Client, GroupType, Isolation, Range};
use chronik_registry_client::Decoder;
use serde::Serialize;
use utoipa::ToSchema;

use super::{
    Cluster, ConnectorDescription, ConnectorHealth, ConnectorPart, Error, Result,
    bad_record::ConverterFailure,
    failed_converter,
    lost_records::tolerates_errors,
    state::{PAUSED, RUNNING, STOPPED, UNASSIGNED},
};

/// What a diagnosis checks in each connector.
pub const CHECKS: [&str; 2] = ["state of the connector", "states of its tasks"];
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
pub struct ConnectorDiagnosis {
    /// A sentence about its state.
    pub state: String,
    /// The records that a sink has not committed; null for a source, and if they are unknown.
    pub lag: Option<i64>,
    /// The most urgent ones first.
    pub findings: Vec<Finding>,
    /// What could not be checked.
    pub unchecked: Unchecked,
    /// Whether a finding explains why records wait. Lost records do not, because the sink continues after them.
    #[serde(skip)]
    pub explains_standstill: bool,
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
        let failure = connector
            .parts
            .iter()
            .find_map(|part| ConverterFailure::of_trace(part.trace.as_ref()?));
        if let (Some(failure), Some(kafka), Some(unread)) = (failure, kafka, &unread) {
            let searched = failed_converter::findings(connector, &failure, kafka, unread).await;
            of_records = Lookup::from(searched)
                .or_note("the record that does not decode", &mut unchecked)
                .unwrap_or_default();
        }

        // A restart would only fail at the same record again.
        let mut findings = failures(connector, of_records.is_empty());
        findings.extend(of_records);
        findings.extend(live_workers.and_then(|live| on_lost_workers(connector, &live)));
        findings.extend(standstill(connector));
        let explains_standstill = !findings.is_empty();

        let tolerant = connector.config.as_ref().filter(|config| tolerates_errors(config));
        if let (Some(config), Some(kafka), Some(unread)) = (tolerant, kafka, &unread) {
            let lost = self.lost_records(connector, config, kafka, unread, &mut unchecked).await;
            let lost = Lookup::from(lost).or_note("whether it skips records", &mut unchecked);
            findings.extend(lost.into_iter().flatten());
        }

        let lag = unread.map(|ranges| {
            ranges.iter().filter_map(|range| Some(range.end? - range.from)).sum::<i64>()
        });
        let behind = lag
            .map(|lag| format!(", {} behind", plural(usize::try_from(lag).unwrap_or(0), "record")));
        let state =
            format!("{}: {}{}", summary.name, summary.state_text(), behind.unwrap_or_default());
        ConnectorDiagnosis { state, lag, findings, unchecked, explains_standstill }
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
