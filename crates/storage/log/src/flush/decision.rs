//! The decisions of a flush: whether it runs, which records it covers, and what it can leave out. Pure.

use crate::log::tickets::Tickets;

/// The part of a log that is flushed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FlushExtent {
    /// All durable records.
    Durable,
    /// All records if the log withholds appends; otherwise the durable ones.
    Withheld,
    /// The same for appends that no client waits for.
    Cached,
    /// As `Cached` if the log has many cached appends, and otherwise as `Durable`.
    Background,
}

/// The appends of a log that are not in the journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Withheld {
    None,
    Some,
    /// They include cached ones, and are enough for a write to a segment.
    LargeCache,
}

/// The state of a log at the start of a flush.
#[derive(Clone, Copy, Debug)]
pub(super) struct Situation<'l> {
    pub tickets: &'l Tickets,
    pub withheld: Withheld,
    /// The journal has records that no flush covers, or files must be removed, closed or recorded.
    pub has_work: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    /// The segments and the journal agree already.
    Nothing,
    /// A submission must become durable first.
    Later,
    /// Writes the records that are durable in the journal.
    DurableRecords,
    /// Also writes the withheld appends, which become durable only by this flush.
    DirectWrite,
}

pub(super) fn decide(extent: FlushExtent, log: Situation<'_>) -> Decision {
    // After a crash, the log would have its records from before the truncation, but not their files.
    if !log.tickets.truncation_is_durable() {
        return Decision::Later;
    }
    // The LSN of the copied records is unknown, so `FLUSHED` could not cover them.
    if !log.tickets.copy_is_durable() {
        return Decision::Later;
    }

    let covers_withheld = match extent {
        FlushExtent::Durable => false,
        FlushExtent::Background => log.withheld == Withheld::LargeCache,
        FlushExtent::Withheld | FlushExtent::Cached => log.withheld != Withheld::None,
    };
    // Its `FLUSHED` record must cover all journaled records, whose LSNs are known only when they are durable.
    if covers_withheld && log.tickets.are_all_durable() {
        return Decision::DirectWrite;
    }
    // A flush of only the durable records would send the cached ones to the journal, and so write them twice.
    if covers_withheld && log.withheld == Withheld::LargeCache {
        return Decision::Later;
    }

    if log.has_work { Decision::DurableRecords } else { Decision::Nothing }
}

/// The facts about the producers in the records of a flush.
#[derive(Clone, Copy, Debug)]
pub(super) struct ProducerFacts {
    /// The flush adds records, or closes the segment.
    pub changes_segments: bool,
    pub has_snapshot: bool,
    pub has_idempotent_batch: bool,
    pub has_marker: bool,
    /// With this flush, the batches after the last snapshot reach their limit.
    pub is_far_from_snapshot: bool,
}

/// Whether a flush writes a producer snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Snapshot {
    Unneeded,
    /// It can wait for a later flush if this one continues a segment. The producer state is then read from the
    /// headers of the batches after the last snapshot.
    Optional,
    Needed,
}

pub(super) fn snapshot(facts: ProducerFacts) -> Snapshot {
    let has_producers = facts.has_snapshot || facts.has_idempotent_batch;
    if !facts.changes_segments || !has_producers {
        return Snapshot::Unneeded;
    }

    // Without any snapshot, a start would take the log for one without producers. A marker needs the state at once,
    // because the aborted transactions of a segment result from it.
    if !facts.has_snapshot || facts.has_marker || facts.is_far_from_snapshot {
        return Snapshot::Needed;
    }
    Snapshot::Optional
}

#[cfg(test)]
mod tests {
    use chronik_types::Offset;

    use super::{Decision::*, *};

    const EXTENTS: [FlushExtent; 4] =
        [FlushExtent::Durable, FlushExtent::Withheld, FlushExtent::Cached, FlushExtent::Background];

    /// The decision for each of [`EXTENTS`].
    fn decisions(tickets: &Tickets, withheld: Withheld, has_work: bool) -> [Decision; 4] {
        EXTENTS.map(|extent| decide(extent, Situation { tickets, withheld, has_work }))
    }

    fn pending(record_kind: impl FnOnce(&mut Tickets)) -> Tickets {
        let mut tickets = Tickets::new(Offset::ZERO);
        tickets.on_submitted(1);
        record_kind(&mut tickets);
        tickets
    }

    #[test]
    fn the_extent_selects_the_withheld_appends() {
        let tickets = Tickets::new(Offset::ZERO);
        assert_eq!(decisions(&tickets, Withheld::None, false), [Nothing; 4]);
        assert_eq!(decisions(&tickets, Withheld::None, true), [DurableRecords; 4]);
        assert_eq!(
            decisions(&tickets, Withheld::Some, false),
            [Nothing, DirectWrite, DirectWrite, Nothing]
        );
        assert_eq!(
            decisions(&tickets, Withheld::LargeCache, true),
            [DurableRecords, DirectWrite, DirectWrite, DirectWrite]
        );
    }

    #[test]
    fn no_direct_write_starts_before_the_journaled_records_are_durable() {
        let tickets = pending(|_| ());
        assert_eq!(decisions(&tickets, Withheld::Some, true), [DurableRecords; 4]);
        assert_eq!(
            decisions(&tickets, Withheld::LargeCache, true),
            [DurableRecords, Later, Later, Later]
        );
    }

    #[test]
    fn no_flush_starts_before_a_truncation_or_a_copy_is_durable() {
        let truncated = pending(|tickets| tickets.on_truncation(1, Offset::ZERO));
        let copied = pending(|tickets| tickets.on_copy(1));
        for mut tickets in [truncated, copied] {
            assert_eq!(decisions(&tickets, Withheld::None, true), [Later; 4]);
            tickets.on_durable(1);
            assert_eq!(decisions(&tickets, Withheld::None, true), [DurableRecords; 4]);
        }
    }

    #[test]
    fn only_a_further_snapshot_without_markers_can_wait() {
        let usual = ProducerFacts {
            changes_segments: true,
            has_snapshot: true,
            has_idempotent_batch: true,
            has_marker: false,
            is_far_from_snapshot: false,
        };
        let without_producers =
            ProducerFacts { has_snapshot: false, has_idempotent_batch: false, ..usual };
        for (facts, expected) in [
            (usual, Snapshot::Optional),
            (ProducerFacts { has_snapshot: false, ..usual }, Snapshot::Needed),
            (ProducerFacts { has_marker: true, ..usual }, Snapshot::Needed),
            (ProducerFacts { is_far_from_snapshot: true, ..usual }, Snapshot::Needed),
            (ProducerFacts { changes_segments: false, ..usual }, Snapshot::Unneeded),
            (without_producers, Snapshot::Unneeded),
        ] {
            assert_eq!(snapshot(facts), expected, "{facts:?}");
        }
    }
}
