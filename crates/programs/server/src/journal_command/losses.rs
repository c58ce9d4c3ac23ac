//! The output of `chronik journal skip`: the damage, and what it costs.

use std::ops::Range;

use chronik_broker::{JournalSkip, OtherCopies};
use chronik_journal::LogLoss;
use chronik_types::{Offset, TopicPartition};

pub(super) fn describe(skip: &JournalSkip, is_dry_run: bool) -> String {
    let verb = if is_dry_run { "would skip" } else { "skipped" };
    let damage = skip.journals().flat_map(|journal| &journal.damage);
    let mut lines: Vec<String> = damage.map(|damage| format!("{verb}: {damage}")).collect();

    let effects = effects(skip);
    if effects.is_empty() {
        lines.push(
            "No record is lost: the damage is in bytes that are not needed, or their checksum \
             has restored them."
                .to_owned(),
        );
    } else {
        lines.extend(effects);
        lines.push(
            "If the only copy of a transaction marker is lost, aborted records can become \
             visible. See docs/operations.md#a-damaged-journal."
                .to_owned(),
        );
    }

    lines.push(if is_dry_run { "Nothing has changed." } else { "Start the node." }.to_owned());
    lines.join("\n")
}

fn effects(skip: &JournalSkip) -> Vec<String> {
    let mut lines: Vec<String> = skip.losses().map(|loss| describe_loss(skip, loss)).collect();
    for flush in skip.journals().flat_map(|journal| &journal.rebuilt) {
        let effect = if skip.keeps_segments(flush.partition) {
            format!("They are read instead, and have the offsets below {}.", flush.record.end)
        } else {
            "The node copies their records from another replica.".to_owned()
        };
        lines.push(format!(
            "{}: the entry that describes its segments is lost. {effect}",
            skip.name(flush.partition)
        ));
    }
    for name in skip.stray_logs() {
        lines.push(format!(
            "{name}: the node no longer knows this log. Its records stay in a directory that \
             gets the suffix -stray. If the partition still exists and has no other replica, it \
             starts again at offset 0: reset the offsets of its groups."
        ));
    }

    let unmapped: usize = skip.journals().map(|journal| journal.unmapped_logs).sum();
    if unmapped > 0 {
        lines.push(format!(
            "Logs whose partition no intact entry names, and whose records in the journal are \
             lost: {unmapped}."
        ));
    }
    if skip.journals().any(|journal| journal.has_unknown_entries) {
        lines.push(
            "Some entries cannot be read at all. If they had the last records of a log, those \
             are lost too, and are not named here. In a partition without another replica, new \
             records then get the lost offsets: reset the groups that are beyond its end."
                .to_owned(),
        );
    }
    if skip.replaces_metadata() {
        lines.push(
            "Retention and compaction pause until you have checked topics, settings and rights; \
             `chronik cluster health` says how to resume them."
                .to_owned(),
        );
    }
    if let Some(error) = skip.metadata_error() {
        lines.push(format!("The metadata cannot be read: {error}."));
    }
    lines
}

fn describe_loss(skip: &JournalSkip, loss: &LogLoss) -> String {
    let name = skip.name(loss.partition);
    let damaged = loss.offsets.iter().map(describe_offsets).collect::<Vec<_>>().join(", ");
    if skip.keeps_later_records(loss.partition) {
        let rest = if loss.partition == TopicPartition::METADATA {
            "The changes of the metadata that do not depend on these remain."
        } else if skip.other_copies(loss.partition) == OtherCopies::Uncertain {
            "The other records keep their offsets. A replica that has the lost ones keeps them, \
             and serves them while it leads."
        } else {
            "The other records keep their offsets."
        };
        return format!("{name}: loses {damaged}. {rest}");
    }

    let first = loss.offsets.first().map_or(Offset::ZERO, |offsets| offsets.start);
    let dropped = describe_offsets(&(first..loss.last_offset.next()));
    let source = match skip.other_copies(loss.partition) {
        OtherCopies::Complete => "The node copies them from another replica.",
        OtherCopies::Uncertain => {
            "No other replica was in sync, so those that the others lack are lost. That needs \
             --drop-later-records; with --keep-later-records, only the damaged ones are lost."
        }
        OtherCopies::None => "They are lost.",
    };
    format!("{name}: has damage at {damaged}, and drops {dropped}. {source}")
}

fn describe_offsets(offsets: &Range<Offset>) -> String {
    match offsets.end.since(offsets.start) {
        1 => format!("offset {}", offsets.start),
        _ => format!("offsets {} to {}", offsets.start, offsets.end.0 - 1),
    }
}
