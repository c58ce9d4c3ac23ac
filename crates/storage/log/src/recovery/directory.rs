//! The directory with the name of a log: whether a start uses its files. Pure.

use chronik_journal::FlushRecord;

/// What the disk has under the name of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Found {
    Nothing,
    /// A directory that neither the journal nor its `partition.metadata` assigns to this topic.
    OtherTopic,
    Directory,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Situation<'f> {
    pub found: Found,
    /// The last `FLUSHED` of the log; the default if the journal has none.
    pub flushed: &'f FlushRecord,
    /// Some flushed records are at or above the log start offset.
    pub needs_segments: bool,
    /// `journal skip` has given up records of the journal.
    pub journal_has_gaps: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    /// The log has lost records, and is not opened.
    Missing,
    /// The log starts without segments, and leaves the disk as it is.
    Empty,
    /// The same, but the directory is renamed for the operator.
    SetAside,
    /// The same, but the next flush replaces the files.
    Uncommitted,
    /// The files are those that `FLUSHED` describes.
    Committed,
}

pub(super) fn decide(log: Situation<'_>) -> Decision {
    let has_segment = log.flushed.active_segment.is_some();
    let was_flushed = *log.flushed != FlushRecord::default();
    match log.found {
        Found::Nothing if has_segment && log.needs_segments => Decision::Missing,
        Found::Nothing => Decision::Empty,
        // A deleted topic had the same name. The first flush renames its directory.
        Found::OtherTopic => Decision::Empty,
        Found::Directory if was_flushed => Decision::Committed,
        // The flush record can be lost, and the segments can be the only copy.
        Found::Directory if log.journal_has_gaps => Decision::SetAside,
        // A crash interrupted the first flush. Its files are visible but not necessarily durable.
        Found::Directory => Decision::Uncommitted,
    }
}

#[cfg(test)]
mod tests {
    use chronik_types::Offset;

    use super::*;

    #[test]
    fn only_a_flush_record_makes_files_valid_and_only_needed_ones_can_be_missing() {
        let never = FlushRecord::default();
        let once = FlushRecord {
            end: Offset(5),
            active_segment: Some((Offset::ZERO, 100)),
            ..never.clone()
        };
        let flushed = Situation {
            found: Found::Directory,
            flushed: &once,
            needs_segments: true,
            journal_has_gaps: false,
        };
        let new = Situation { flushed: &never, needs_segments: false, ..flushed };

        for (log, expected) in [
            (flushed, Decision::Committed),
            (Situation { found: Found::Nothing, ..flushed }, Decision::Missing),
            (
                Situation { found: Found::Nothing, needs_segments: false, ..flushed },
                Decision::Empty,
            ),
            (new, Decision::Uncommitted),
            (Situation { journal_has_gaps: true, ..new }, Decision::SetAside),
            (
                Situation { found: Found::OtherTopic, journal_has_gaps: true, ..new },
                Decision::Empty,
            ),
        ] {
            assert_eq!(decide(log), expected, "{log:?}");
        }
    }
}
