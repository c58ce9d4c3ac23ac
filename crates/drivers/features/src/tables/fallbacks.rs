//! The problems of a table whose rows can falsify a query: their count, their cause, and the commands that cure or accept it.

use chronik_config_keys::TableConfig;
use chronik_core::problem::{Kind, by_count};
use chronik_table::SNAPSHOTS_MAX;
use chronik_table::survey::{ErrorCause, ErrorRows, FallbackReason, Findings, Unpartitioned};

use super::report::{
    TABLE_ERROR_ROWS, TABLE_HISTORY_SHORT, TABLE_TYPE_CONFLICT, TABLE_UNPARTITIONED,
};

/// The columns that one problem names.
const COLUMNS_MAX: usize = 5;
const STRATEGY: &str =
    "confluent.value.subject.name.strategy=io.confluent.kafka.serializers.subject";

pub(super) struct Fallbacks<'f> {
    pub table: &'f str,
    pub config: &'f TableConfig,
    pub findings: &'f Findings,
}

impl Fallbacks<'_> {
    pub fn problems(&self) -> Vec<(&'static Kind, String)> {
        let findings = self.findings;
        let mut problems = Vec::new();
        if let Some(errors) = findings.errors {
            problems.push((&TABLE_ERROR_ROWS, self.error_rows(errors)));
        }
        if !findings.columns.is_empty() {
            problems.push((&TABLE_TYPE_CONFLICT, self.columns()));
        }
        if let Some(unpartitioned) = &findings.unpartitioned {
            problems.push((&TABLE_UNPARTITIONED, self.unpartitioned(unpartitioned)));
        }
        if let Some(length_ms) = findings.limited_history_ms {
            problems.push((&TABLE_HISTORY_SHORT, self.history(length_ms)));
        }
        problems
    }

    fn error_rows(&self, errors: ErrorRows) -> String {
        let table = self.table;
        let rows = self.rows(errors.rows);
        let cause = self.cause(errors);
        let percent = errors.percent.ceil();
        // The margin keeps a steady share from raising the problem again.
        let accept = self.set(&format!("table.error.percent.max={}", (2.0 * percent).min(100.0)));
        format!(
            "The table {table} has {rows} with an error, and their share has reached \
             {percent} %. The most frequent cause: {cause} To accept them, run {accept}."
        )
    }

    fn cause(&self, errors: ErrorRows) -> String {
        let table = self.table;
        let rebuild = format!("`chronik table rebuild {table}`");
        let cure = |setting: &str| format!("{}, then {rebuild}", self.set(setting));
        let strategy = |name: &str| {
            let setting = format!("{STRATEGY}.{name}");
            if errors.is_majority {
                return format!("producers use {name}. Run {}.", cure(&setting));
            }
            format!(
                "a producer uses {name}. If all producers do so now, run {}.",
                self.set(&setting)
            )
        };

        match errors.cause {
            // Another setting would spoil the other rows, and a rebuild can lose them.
            ErrorCause::NotJson | ErrorCause::NotText | ErrorCause::NoChangeEvent
                if !errors.is_majority =>
            {
                "the value has another format than most others; see the column _kafka_error. \
                 Correct its producer."
                    .to_owned()
            }
            ErrorCause::NoKey if !errors.is_majority => {
                "the record has no key. Correct its producer.".to_owned()
            }

            ErrorCause::RecordSubject => strategy("RecordNameStrategy"),
            ErrorCause::TopicRecordSubject => strategy("TopicRecordNameStrategy"),
            ErrorCause::OtherSubject => format!(
                "the schema is not in the subject of the topic. Register it there, or set \
                 confluent.value.subject.name.strategy to the strategy of the producers. Then \
                 run {rebuild}."
            ),
            ErrorCause::UnknownSchema => format!(
                "the registry of this cluster lacks the schema. Import it with its ID, then \
                 run {rebuild}."
            ),
            ErrorCause::Mismatch => format!(
                "the value does not match its schema. Correct the producer, or for \
                 table.value.format=protobuf the schema or the message. Then run {rebuild}."
            ),
            ErrorCause::NotJson => format!(
                "the value is not JSON. For plain text, run {}. For Protobuf, use \
                 table.value.format=protobuf.",
                cure("table.value.format=text")
            ),
            ErrorCause::NotText => format!(
                "the value is no text, and has no schema ID. For Protobuf, register its schema \
                 as {table}-value, and run {}. For other bytes, use table.value.format=binary.",
                cure("table.value.format=protobuf")
            ),
            ErrorCause::NoKey => format!(
                "the record has no key. Give the records keys, in Debezium with \
                 message.key.columns. For a row for each record, {}",
                self.recreate("table.mode=append")
            ),
            ErrorCause::NoChangeEvent => format!(
                "the value is no change event. If the connector unwraps its events, {}",
                self.recreate("table.mode=latest")
            ),
            ErrorCause::NoRow => "the change event has no row. For MongoDB, set \
                 capture.mode=change_streams_update_full in the connector, and take a new \
                 snapshot."
                .to_owned(),
            ErrorCause::Placeholder => {
                "an update lacks an unchanged large value. In PostgreSQL, give the table \
                 REPLICA IDENTITY FULL, and take a new snapshot."
                    .to_owned()
            }
            ErrorCause::NoColumn => format!(
                "a release before 0.13.0 had no column for a field. Run {rebuild}, which keeps such \
                 fields as JSON in the column _kafka_other."
            ),
            ErrorCause::RepeatedField => "a field occurs twice. Correct the producer.".to_owned(),
            ErrorCause::Other => "see the column _kafka_error.".to_owned(),
        }
    }

    fn columns(&self) -> String {
        let table = self.table;
        let named = self.findings.columns.iter().take(COLUMNS_MAX);
        let details = named.clone().map(|(column, rows)| {
            let path = &column.path;
            let rows = self.rows(*rows);
            match &column.reason {
                FallbackReason::Split { first, .. } => format!(
                    "In {rows}, {first} is null and the value is in {path}, because it has another \
                     type."
                ),
                FallbackReason::Plain => {
                    format!("In {rows}, {path} has a number or a time without its type.")
                }
                FallbackReason::Renamed { other } => format!(
                    "In {rows}, a column that seems to be renamed is {path} and not {other}; a new \
                     snapshot of the connector cures that."
                ),
                FallbackReason::KeyChanged => format!(
                    "The primary key has changed, so up to {rows} can be outdated; a snapshot of \
                     the connector into a new topic cures that."
                ),
                FallbackReason::OtherFields => format!(
                    "In {rows}, some fields are only in the JSON of {path}. The record had too many new \
                     fields, a list has items of several types, or the table is at its limit of columns."
                ),
                FallbackReason::Envelope { .. } => {
                    format!("In {rows}, the fields are only in the text of {path}.")
                }
            }
        });
        let details = details.collect::<Vec<_>>().join(" ");

        let is_cured_by_rebuild = named.clone().any(|(column, _)| {
            matches!(
                column.reason,
                FallbackReason::Plain
                    | FallbackReason::Envelope { .. }
                    | FallbackReason::Split { is_of_earlier_release: true, .. }
            )
        });
        let cure = if is_cured_by_rebuild {
            format!(" If the topic still has all records, run `chronik table rebuild {table}`.")
        } else {
            String::new()
        };
        let accept = self.accept(named.map(|(column, _)| &column.path));
        format!(
            "Queries of the table {table} can miss or misread values. {details}{cure} To \
             accept it, run {accept}."
        )
    }

    fn unpartitioned(&self, unpartitioned: &Unpartitioned) -> String {
        let Unpartitioned { rows, column, limit } = unpartitioned;
        let cause = match limit {
            Some(limit) => format!("{column} has reached the limit of {limit} partitions"),
            None => format!("it has no column {column} of a suitable type"),
        };
        let recreate = self.recreate("table.partition.by=day");
        let accept = self.accept([column].into_iter());
        format!(
            "The table {} has {} without a partition, because {cause}. For other \
             partitions, {recreate} To accept it, run {accept}.",
            self.table,
            self.rows(*rows)
        )
    }

    fn history(&self, length_ms: i64) -> String {
        format!(
            "The table {} has the limit of {SNAPSHOTS_MAX} snapshots, so its history \
             covers only {} minutes.",
            self.table,
            length_ms / 60_000
        )
    }

    fn rows(&self, count: u64) -> String {
        let bound = if self.findings.is_partial { "at least " } else { "" };
        format!("{bound}{count} {}", by_count(count as usize, "row", "rows"))
    }

    /// The command that applies a setting to the topic.
    fn set(&self, setting: &str) -> String {
        format!("`chronik topic alter {} -c {setting}`", self.table)
    }

    /// The steps to a table with a setting that is fixed at its creation.
    fn recreate(&self, setting: &str) -> String {
        let pause = self.set("table.enable=false");
        let enable = self.set(&format!("{setting} -c table.enable=true"));
        format!("run {pause}, `chronik table drop {}`, and {enable}.", self.table)
    }

    /// The command that accepts these columns, in addition to those that are accepted already.
    fn accept<'c>(&'c self, columns: impl Iterator<Item = &'c String>) -> String {
        // Other entries match no column, and would need quotes in a shell.
        let is_path = |name: &&String| {
            name.chars()
                .all(|character| character.is_alphanumeric() || matches!(character, '_' | '.'))
        };
        let all: Vec<_> =
            self.config.accepted_columns.iter().filter(is_path).chain(columns).cloned().collect();
        self.set(&format!("table.accepted.columns={}", all.join(",")))
    }
}
