//! The findings about a sink that has failed in a converter: the record, and the way past it.

use std::collections::BTreeMap;

use chronik_admin::{findings::Finding, units::count};
use chronik_client::{PartitionName, Range};
use chronik_registry_client::Part;

use super::{
    Config, ConnectorDescription, Error, Kafka, Result,
    bad_record::{BadRecord, ConverterFailure, OFFSETS_MAX},
    converter::{Converter, converter_key, is_envelope, is_json},
    remedy::{Surveys, with_dead_letters},
    sample::Sample,
};

/// Limit of the records that a diagnosis names.
const RECORDS_MAX: usize = 3;

/// The records at which a converter fails, and the way past them.
pub(super) async fn findings(
    connector: &ConnectorDescription,
    failure: &ConverterFailure<'_>,
    kafka: Kafka<'_>,
    unread: &[Range],
) -> Result<Vec<Finding>> {
    let converter = &failure.converter;
    let bounded = |range: &Range| Range {
        end: range.end.map(|end| end.min(range.from.saturating_add(OFFSETS_MAX))),
        ..range.clone()
    };
    let ranges = Vec::from_iter(unread.iter().map(bounded));
    let config = connector.config.clone().unwrap_or_default();
    let search = failure.search(kafka, &config, &ranges).await?;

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

    // The sink has passed the records before a bad one, also if it has not committed them.
    let at_failure = |range: &Range| {
        let bad = search.found.iter().find(|bad| bad.partition == range.partition);
        Range { from: bad.map_or(range.from, |bad| bad.offset), ..range.clone() }
    };
    let mut positions = Vec::from_iter(unread.iter().map(at_failure));
    positions.sort_by_key(|range| range.partition != first.partition);
    let sample = Sample::around(kafka.client, positions).await?;
    let surveys = survey(kafka, &config, &sample, *converter, first.part).await?;

    let name = &connector.summary.name;
    if surveys.has_wrong_converter() {
        findings.extend(surveys.changes_of_converters(name, &config));
    } else {
        let text =
            "Other records decode. Let the sink move those that do not to a dead-letter topic.";
        // Large records can fill the sample before it reaches the bad one.
        let evidence = Some(surveys.refusals()).filter(|text| !text.is_empty());
        findings
            .push(with_dead_letters(Finding { evidence, ..Finding::new(text.to_owned()) }, name));
    }
    Ok(findings)
}

/// Surveys the part that has failed, and the other one, at which the sink could fail next.
async fn survey(
    kafka: Kafka<'_>,
    config: &Config,
    sample: &Sample,
    of_trace: Converter,
    failed_part: Part,
) -> Result<Surveys> {
    // A trace about invalid JSON does not say whether the converter also needs an envelope.
    let is_plain_json = |bytes: &[u8]| is_json(bytes) && !is_envelope(bytes);
    let mut passed = sample.records.iter().filter(|consumed| sample.is_passed(consumed));
    let takes_plain_json = passed
        .any(|consumed| failed_part.of(&consumed.record).is_some_and(|bytes| is_plain_json(bytes)));
    let converter = match Converter::of_config(config, failed_part) {
        Some(configured) => configured,
        None if of_trace.reads_json() && !takes_plain_json => Converter::USUAL_DEFAULT,
        None => of_trace,
    };

    let mut surveys = Surveys::default();
    surveys.known.push(sample.survey(kafka.decoder, converter, failed_part).await?);

    let other_part = if failed_part == Part::Key { Part::Value } else { Part::Key };
    let is_of_worker = |part| !config.contains_key(&converter_key(part));
    if let Some(configured) = Converter::of_config(config, other_part) {
        // Without its registry, that converter cannot be judged. The remedy for the failure does not depend on it.
        surveys.known.extend(sample.survey(kafka.decoder, configured, other_part).await.ok());
    } else if is_of_worker(failed_part) && is_of_worker(other_part) && of_trace.reads_json() {
        surveys
            .assumed
            .push(sample.survey(kafka.decoder, Converter::USUAL_DEFAULT, other_part).await?);
    }
    Ok(surveys)
}

fn bad_record(bad: &BadRecord, converter: &Converter, first_unread: Option<i64>) -> Finding {
    let BadRecord { partition, offset, part, reason, .. } = bad;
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
