//! The findings about a sink with `errors.tolerance=all`. It keeps the state `RUNNING` while it diverts or skips records.

use chronik_admin::{
    extent,
    findings::Finding,
    lookup::{Lookup, Unchecked},
    units::plural,
};
use chronik_client::{Client, ConsumedRecord, Isolation, Range, Topics};
use chronik_registry_client::Part;

use super::{
    Cluster, Config, ConnectorDescription, Error, Kafka, Result,
    converter::{Converter, converter_key},
    remedy::{DEAD_LETTER_TOPIC, Surveys, TOLERANCE, with_dead_letters},
    sample::Sample,
    state::innermost_cause,
};

/// The headers that Connect gives a dead letter with `errors.deadletterqueue.context.headers.enable`.
const CONNECTOR_HEADER: &str = "__connect.errors.connector.name";
const STAGE_HEADER: &str = "__connect.errors.stage";
const TRACE_HEADER: &str = "__connect.errors.exception.stacktrace";

/// The newest records of a dead-letter topic, without those that name another connector.
struct DeadLetters {
    records: Vec<ConsumedRecord>,
    /// Whether the topic has older records.
    is_partial: bool,
}

/// Whether a sink with this configuration continues after a record that it cannot process.
pub(super) fn tolerates_errors(config: &Config) -> bool {
    config.get(TOLERANCE).is_some_and(|value| value.trim().eq_ignore_ascii_case("all"))
}

impl Cluster {
    /// The records that do not reach a sink which tolerates errors, and the remedy.
    pub(super) async fn lost_records(
        &self,
        sink: &ConnectorDescription,
        config: &Config,
        kafka: Kafka<'_>,
        unread: &[Range],
        unchecked: &mut Unchecked,
    ) -> Result<Vec<Finding>> {
        let name = &sink.summary.name;
        let topic = config
            .get(DEAD_LETTER_TOPIC)
            .map(|topic| topic.trim())
            .filter(|topic| !topic.is_empty());
        let dead_letters = match topic {
            Some(topic) => Lookup::from(DeadLetters::read(kafka.client, topic, name).await)
                .or_note("its dead letters", unchecked),
            None => None,
        };
        let diverted = dead_letters.as_ref().map_or(&[][..], |letters| &letters.records);

        // Connect lists a topic as used only after one of its records has passed the converters and the transforms.
        let sample = Sample::around(kafka.client, unread.to_vec()).await?;
        let has_read = !diverted.is_empty()
            || sample.records.iter().any(|consumed| sample.is_passed(consumed));
        let has_converted_none = has_read && sink.topics.as_ref().is_some_and(Vec::is_empty);
        let surveys = survey(kafka, config, &sample, diverted, has_converted_none).await?;

        let mut findings = Vec::new();
        match &dead_letters {
            Some(letters) => findings.extend(self.finding_of_dead_letters(name, letters).await?),
            None if topic.is_none() => {
                findings.extend(finding_of_skips(name, &surveys, has_converted_none, unchecked))
            }
            None => {}
        }

        let changes = surveys.changes_of_converters(name, config);
        if !changes.is_empty() {
            findings.extend(changes);
            let text = "The sink does not return to the records that it has passed. After the change, let it read them again.";
            let evidence = "It also repeats the records that it has written. The command first says how many it reads again.";
            findings.push(Finding::new(text.to_owned()).evidence(evidence.to_owned()).command(&[
                "connector",
                "seek",
                name,
                "--to",
                "start",
            ]));
        }
        Ok(findings)
    }

    async fn finding_of_dead_letters(
        &self,
        name: &str,
        letters: &DeadLetters,
    ) -> Result<Option<Finding>> {
        let Some(newest) = letters.records.last() else { return Ok(None) };
        let topic = &newest.partition.topic;
        let bound = if letters.is_partial { "at least " } else { "" };
        let records = plural(letters.records.len(), "record");
        let text = format!(
            "Connector {name} diverts what it cannot process. Its dead-letter topic {topic} has {bound}{records}."
        );

        let evidence = match header(newest, TRACE_HEADER) {
            Some(trace) => {
                let secrets = self.secrets(&[&self.entry(name).await?.config()]).await;
                format!("The newest: {}", innermost_cause(&secrets.mask_text(trace)))
            }
            None => "They name neither their connector nor their cause. errors.deadletterqueue.context.headers.enable=true adds both.".to_owned(),
        };

        let index = newest.partition.partition.to_string();
        let offset = newest.offset.to_string();
        let show = ["consume", topic, "-p", &index, "--from", &offset, "-n", "1"];
        Ok(Some(Finding::new(text).evidence(evidence).command(&show)))
    }
}

/// Without a dead-letter topic, a skipped record leaves no trace in the cluster or in Connect's API.
fn finding_of_skips(
    name: &str,
    surveys: &Surveys,
    has_converted_none: bool,
    unchecked: &mut Unchecked,
) -> Option<Finding> {
    let reason = format!("it has {TOLERANCE}=all and no dead-letter topic");
    let refusals = surveys.refusals();

    if !refusals.is_empty() {
        let finding = Finding::new(format!("Connector {name} skips records, because {reason}."))
            .evidence(refusals);
        return Some(if surveys.has_wrong_converter() {
            finding
        } else {
            with_dead_letters(finding, name)
        });
    }
    if has_converted_none {
        // A seek, or a reset of the list of its topics, looks the same.
        let text = format!("Connector {name} seems to skip all records, because {reason}.");
        let evidence = "It has committed offsets, but Connect lists no topic from which it has converted a record.";
        return Some(Finding::new(text).evidence(evidence.to_owned()));
    }

    Lookup::<()>::Unavailable(format!("{reason}, so only the metrics of its worker count them"))
        .or_note("whether it skips records", unchecked);
    None
}

async fn survey(
    kafka: Kafka<'_>,
    config: &Config,
    sample: &Sample,
    dead_letters: &[ConsumedRecord],
    has_converted_none: bool,
) -> Result<Surveys> {
    let mut surveys = Surveys::default();
    for part in [Part::Key, Part::Value] {
        // A dead letter can be older than the converter that the connector sets now.
        let is_of_worker = !config.contains_key(&converter_key(part));
        let known = if is_of_worker {
            converter_in(dead_letters, part)
        } else {
            Converter::of_config(config, part)
        };

        if let Some(converter) = known {
            surveys.known.push(sample.survey(kafka.decoder, converter, part).await?);
        } else if is_of_worker && has_converted_none {
            surveys
                .assumed
                .push(sample.survey(kafka.decoder, Converter::USUAL_DEFAULT, part).await?);
        }
    }
    Ok(surveys)
}

/// The converter of a part, if the trace of a dead letter names it.
fn converter_in(dead_letters: &[ConsumedRecord], part: Part) -> Option<Converter> {
    let stage = format!("{}_CONVERTER", part.name().to_uppercase());
    let of_stage =
        dead_letters.iter().rev().filter(|letter| header(letter, STAGE_HEADER) == Some(&stage));
    let converters = Vec::from_iter(
        of_stage.filter_map(|letter| Converter::of_trace(header(letter, TRACE_HEADER)?)),
    );

    // Only some traces show that the converter needs an envelope.
    converters.iter().find(|converter| converter.needs_envelope()).or(converters.first()).copied()
}

impl DeadLetters {
    async fn read(client: &Client, topic: &str, connector: &str) -> Result<Self> {
        let metadata = client.metadata(Topics::All).await?;
        let missing =
            || Error::invalid(format!("topic {topic} does not exist, or this user may not see it"));
        let partitions =
            Vec::from_iter(extent::partitions(metadata.topic(topic).ok_or_else(missing)?));

        let mut ends = Vec::new();
        let mut offsets = 0;
        for (partition, extent) in
            extent::read(client, &partitions, Isolation::ReadUncommitted).await?
        {
            let bounds = extent.start.zip(extent.end);
            let (start, end) =
                bounds.ok_or_else(|| Error::invalid(format!("{partition} has no leader")))?;
            offsets += end - start;
            ends.push(Range { partition, from: end, end: Some(end) });
        }

        let mut records = Sample::around(client, ends).await?.records;
        let is_partial = usize::try_from(offsets).is_ok_and(|offsets| offsets > records.len());
        records
            .retain(|letter| header(letter, CONNECTOR_HEADER).is_none_or(|name| name == connector));
        Ok(Self { records, is_partial })
    }
}

fn header<'r>(consumed: &'r ConsumedRecord, name: &str) -> Option<&'r str> {
    let found = consumed.record.headers.iter().rfind(|header| header.key == name.as_bytes())?;
    str::from_utf8(found.value.as_ref()?).ok()
}
