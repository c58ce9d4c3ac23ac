//! Problems and metrics of the tables that this broker writes.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use chronik_core::kinds;
use chronik_core::metrics::series::{Label, gauges};
use chronik_core::problem::{Kind, Problem};
use chronik_metadata::record::TablePointer;
use prometheus_client::encoding::DescriptorEncoder;

use super::Tables;
use super::fallbacks::Fallbacks;
use super::writer::Writer;

kinds! {
    TABLE_STOPPED: "table_stopped", Warn,
        "Resolve the cause; the table continues by itself. Meanwhile, retention keeps the records that it lacks, unless a disk is nearly full. \
         For a file that cannot be used, `chronik table verify --deep` shows the remedy.", "chronik table status";
    TABLE_DAMAGED: "table_damaged", Bad,
        "Put the file back, for example from an earlier version in the bucket. The command shows all missing files, and the other remedies.", "chronik table verify";
    TABLE_GAP: "table_gap", Warn,
        "If the table lacks records, produce them again from their source. To remove rows that the topic has lost, \
         run `chronik table rebuild TOPIC`; the new table has only the records that the topic still has. \
         To accept the difference, do nothing: the problem ends after a day.", "chronik table status";
    TABLE_TYPE_CONFLICT: "table_type_conflict", Warn,
        "Let queries also read the columns that the problem names, and add them to table.accepted.columns. The problem also ends when their rows have left the table.", "chronik table status";
    TABLE_ERROR_ROWS: "table_error_rows", Warn,
        "Follow the steps that the problem names. A rebuilt table has only the records that its topic still has.", "chronik table status";
    TABLE_UNPARTITIONED: "table_unpartitioned", Warn,
        "Queries are right, but read more files. To accept that, add the column to table.accepted.columns. \
         Otherwise create the table again with another table.partition.by; the new table has only the records that its topic still has.", "chronik table status";
    TABLE_HISTORY_SHORT: "table_history_short", Notice,
        "Raise table.commit.interval.ms, query less often, or lower table.history.ms.";
}

/// A failure becomes a problem after this time. A change of a leader or of the controller takes less.
const LASTING: Duration = Duration::from_secs(30);
/// How long a gap stays a problem.
const GAP_REPORTED_FOR: Duration = Duration::from_secs(86_400);

/// A table whose writer is this broker.
struct WrittenTable {
    name: Arc<str>,
    /// The default pointer until the table is created.
    pointer: Arc<TablePointer>,
    writer: Arc<Writer>,
}

fn written(tables: &Tables) -> Vec<WrittenTable> {
    let writers = tables.writers.lock().clone();
    let image = tables.core.image();

    let mut written = Vec::new();
    for (topic_id, writer) in writers {
        let Some(topic) = image.topic(topic_id) else { continue };
        let pointer = image.table_of(topic).cloned().unwrap_or_default().pointer;
        written.push(WrittenTable { name: Arc::clone(&topic.name), pointer, writer });
    }
    written
}

pub(super) fn problems(tables: &Tables) -> Vec<Problem> {
    let now = tables.core.now();
    let now_ms = tables.now_ms();
    let image = tables.core.image();

    let mut problems = Vec::new();
    for WrittenTable { name, pointer, writer } in written(tables) {
        let mut add = |kind: &Kind, text: String| {
            problems.push(Problem::new(kind, text).subject(&name).topics([&*name]))
        };

        if let Some(failure) = writer.failure()
            && now.since(failure.since) >= LASTING
        {
            let cause = failure.cause.replace(char::is_control, " ");
            add(&TABLE_STOPPED, format!("The table {name} is not current: {cause}."));
        }
        if let Some(damage) = writer.damage() {
            add(&TABLE_DAMAGED, format!("Queries of the table {name} fail. {damage}"));
        }
        if let Some(gap) = describe_gap(&pointer, writer.uncounted_offsets(), now_ms) {
            add(&TABLE_GAP, format!("The table {name} {gap}."));
        }

        if let Some(topic) = image.topic_named(&name) {
            let settings = tables.core.partitions.settings_of(&image, topic);
            let fallbacks = Fallbacks {
                table: &name,
                config: &settings.config.table,
                findings: &writer.findings(),
            };
            for (kind, text) in fallbacks.problems() {
                add(kind, text);
            }
        }
    }
    problems
}

/// How a table differs from its topic, if its last gap is recent or not committed yet.
fn describe_gap(pointer: &TablePointer, uncounted_offsets: u64, now_ms: i64) -> Option<String> {
    let is_recent =
        pointer.gap_ms > 0 && now_ms - pointer.gap_ms < GAP_REPORTED_FOR.as_millis() as i64;
    if !is_recent && uncounted_offsets == 0 {
        return None;
    }

    let mut differences = Vec::new();
    let lost_offsets = pointer.lost_offsets + uncounted_offsets;
    if lost_offsets > 0 {
        differences.push(format!(
            "lacks {lost_offsets} offsets that were deleted before it read them, or given up"
        ));
    }
    if pointer.divergences > 0 {
        differences.push("has rows that its topic has lost".to_owned());
    }
    Some(differences.join(", and "))
}

pub(super) fn encode_metrics(tables: &Tables, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
    type Value = fn(&TablePointer, &Writer) -> Option<u64>;
    let metrics: [(&str, &str, Value); 7] = [
        ("table_lag_offsets", "Offsets that a table of this writer lacks", |_, writer| {
            writer.lag().map(i64::cast_unsigned)
        }),
        ("table_rows", "Rows of a table of this writer", |pointer, _| Some(pointer.rows)),
        ("table_error_rows", "Rows with an error that were written to it", |pointer, _| {
            Some(pointer.error_rows)
        }),
        (
            "table_lost_offsets",
            "Offsets that were deleted before it read them",
            |pointer, writer| Some(pointer.lost_offsets + writer.uncounted_offsets()),
        ),
        (
            "table_fallback_values",
            "Values in further or untyped columns that are not accepted",
            |_, writer| Some(writer.findings().columns.iter().map(|(_, rows)| rows).sum()),
        ),
        ("table_files", "Files of its current snapshot", |pointer, _| Some(pointer.files)),
        ("table_bytes", "Size of these files", |pointer, _| Some(pointer.bytes)),
    ];

    let written = written(tables);
    metrics.into_iter().try_for_each(|(name, help, value)| {
        let series = written.iter().filter_map(|WrittenTable { name: topic, pointer, writer }| {
            Some(([("topic", Label::Text(topic))], value(pointer, writer)?.cast_signed()))
        });
        gauges(encoder, (name, help), series)
    })
}
