//! The commands for a sink whose converter refuses records.
//!
//! **Invariant:** a dead-letter topic is suggested only if other records decode. Otherwise all records would end there,
//! while the sink looks healthy.

use chronik_admin::findings::Finding;

use super::{
    Config,
    converter::converter_key,
    record_format::{RecordFormat, UNKNOWN_URL},
    sample::Survey,
};

/// The key that lets a sink continue after a record that it cannot process.
pub(super) const TOLERANCE: &str = "errors.tolerance";
pub(super) const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";

/// The surveys of a sink's keys and values.
#[derive(Default)]
pub(super) struct Surveys {
    /// With the converter that the connector sets, or that a trace names.
    pub known: Vec<Survey>,
    /// With the usual default in place of the worker's converter, which Connect's API does not tell.
    pub assumed: Vec<Survey>,
}

impl Surveys {
    /// One command for the known converters that do not fit their records, and then one for each assumed converter.
    pub fn changes_of_converters(&self, name: &str, config: &Config) -> Vec<Finding> {
        let mut findings = Vec::from_iter(change_of_converters(name, config, &self.known));
        for survey in &self.assumed {
            let Some(finding) = change_of_converters(name, config, std::slice::from_ref(survey))
            else {
                continue;
            };
            let key = converter_key(survey.part);
            let evidence = format!(
                "This applies only if the worker's {key} is JsonConverter with schemas.enable=true, as in the \
                 configuration that Kafka ships. Connect does not tell."
            );
            findings.push(finding.evidence(evidence));
        }
        findings
    }

    /// Whether a known converter does not fit its records.
    pub fn has_wrong_converter(&self) -> bool {
        self.known.iter().any(|survey| survey.other_format().is_some())
    }

    /// How many records the known converters refuse; empty if none.
    pub fn refusals(&self) -> String {
        let refusing = self.known.iter().filter(|survey| survey.refuses_any());
        Vec::from_iter(refusing.map(Survey::sentence)).join(" ")
    }
}

fn change_of_converters(name: &str, config: &Config, surveys: &[Survey]) -> Option<Finding> {
    let mut sentences = Vec::new();
    let mut evidence = Vec::new();
    let mut assignments = Vec::new();
    for survey in surveys {
        let Some(format) = survey.other_format() else { continue };
        let key = converter_key(survey.part);
        sentences.push(format!(
            "The {}s are {}, so set {key}.",
            survey.part.name(),
            format.description()
        ));
        sentences.extend(advice(format).map(str::to_owned));
        evidence.push(survey.sentence());
        assignments.extend(format.assignments(survey.part, config));
    }
    if sentences.is_empty() {
        return None;
    }

    if assignments.iter().any(|assignment| assignment.ends_with(UNKNOWN_URL)) {
        sentences.push(format!(
            "Replace {UNKNOWN_URL} by the address at which the workers reach the schema registry."
        ));
    }
    let finding = Finding::new(sentences.join(" ")).evidence(evidence.join(" "));
    Some(if assignments.is_empty() { finding } else { alter(finding, name, &assignments) })
}

fn advice(format: RecordFormat) -> Option<&'static str> {
    match format {
        RecordFormat::Schema(_) => Some("The workers need Confluent's converter for that format."),
        RecordFormat::UnknownSchema => Some(
            "The schema registry does not decode them, so their converter is unknown. Repeat this command with the \
             registry of their producer.",
        ),
        RecordFormat::Binary => {
            Some("Numbers of Kafka's serializers have their own converters, such as LongConverter.")
        }
        _ => None,
    }
}

/// The command that moves the records which a sink cannot process to a topic of their own.
pub(super) fn with_dead_letters(finding: Finding, name: &str) -> Finding {
    let legal = name
        .replace(|letter: char| !letter.is_ascii_alphanumeric() && !"._-".contains(letter), "-");
    let assignments = [
        format!("{TOLERANCE}=all"),
        format!("{DEAD_LETTER_TOPIC}=dlq.{legal}"),
        // Connect's default is three replicas, and -1 selects that of the cluster.
        "errors.deadletterqueue.topic.replication.factor=-1".to_owned(),
        "errors.deadletterqueue.context.headers.enable=true".to_owned(),
    ];
    alter(finding, name, &assignments)
}

fn alter(finding: Finding, name: &str, assignments: &[String]) -> Finding {
    let mut words = vec!["connector", "alter", name];
    words.extend(assignments.iter().map(String::as_str));
    finding.command(&words)
}
