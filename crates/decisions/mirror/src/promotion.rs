//! Whether a promotion loses nothing: the decisions about what was read from the source and from the copy.

use std::collections::BTreeSet;

use chronik_types::Offset;

use crate::{Cause, CauseKind};

/// The offsets of a local partition, as its leader reports them.
#[derive(Clone, Copy, Debug)]
pub struct CopyEnds {
    /// The end of the records that all in-sync replicas have.
    pub high_watermark: Offset,
    /// The end of the records that the leader has.
    pub log_end: Offset,
}

/// The offsets of one partition before a promotion. Those of the source are read last.
#[derive(Clone, Copy, Debug)]
pub struct PartitionEnds {
    /// The offsets of the copy; `None` if its leader has not reported them.
    pub copy: Option<CopyEnds>,
    /// The last stable offset of the source; `None` if it is unknown, which is an obstacle of its own.
    pub source_stable: Option<Offset>,
    /// The high watermark of the source.
    pub source: Offset,
}

impl PartitionEnds {
    /// `None` if all in-sync replicas have exactly the offsets of the source, and no transaction is open.
    #[must_use]
    pub fn obstacle(self) -> Option<Cause> {
        let Some(CopyEnds { high_watermark, log_end }) = self.copy else {
            let text = "The local leader has not reported the offsets of the partition.";
            return Some(CauseKind::NotCopied.because(text));
        };

        let end = self.source;
        if high_watermark < end {
            let text =
                format!("The copy ends at offset {high_watermark}, and the source at {end}.");
            return Some(CauseKind::Lag.because(text));
        }
        if log_end > end {
            let text = format!("The copy ends at offset {log_end}, but the source at {end}.");
            return Some(CauseKind::DifferentRecords.because(text));
        }
        if let Some(stable) = self.source_stable
            && stable < end
        {
            let text = format!("A transaction is open from offset {stable} on.");
            return Some(CauseKind::OpenTransaction.because(text));
        }
        None
    }
}

/// Whether a cause that a broker reports prevents the promotion of `topics`. `is_missing` is set if the whole mirror is
/// promoted, and this cluster lacks the topic of the cause.
#[must_use]
pub fn prevents_promotion(cause: &Cause, topics: &BTreeSet<&str>, is_missing: bool) -> bool {
    match cause.kind {
        CauseKind::Skipped | CauseKind::SourceWritten | CauseKind::Conflict => false,
        // The requests of the promotion show whether the source responds now.
        CauseKind::SourceUnreachable => false,
        _ => cause.topic.is_empty() || topics.contains(&*cause.topic) || is_missing,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_equal_replicated_and_decided_copy_is_promoted() {
        let kind = |copy: Option<(i64, i64)>, stable| {
            let copy = copy.map(|(replicated, copied)| CopyEnds {
                high_watermark: Offset(replicated),
                log_end: Offset(copied),
            });
            PartitionEnds { copy, source_stable: Some(Offset(stable)), source: Offset(10) }
                .obstacle()
                .map(|it| it.kind)
        };
        assert_eq!(kind(Some((10, 10)), 10), None);
        assert_eq!(kind(None, 10), Some(CauseKind::NotCopied));
        assert_eq!(kind(Some((9, 10)), 10), Some(CauseKind::Lag));
        assert_eq!(kind(Some((10, 11)), 10), Some(CauseKind::DifferentRecords));
        assert_eq!(kind(Some((10, 10)), 9), Some(CauseKind::OpenTransaction));
    }

    #[test]
    fn a_fault_prevents_the_promotion_of_its_own_topic() {
        let prevents = |kind: CauseKind, topic, is_missing| {
            prevents_promotion(&kind.because("").of_topic(topic), &["a"].into(), is_missing)
        };
        assert!(["a", ""].iter().all(|topic| prevents(CauseKind::Diverged, topic, false)));
        assert!(prevents(CauseKind::NotCreated, "b", true));
        assert!(
            !prevents(CauseKind::Diverged, "b", false) && !prevents(CauseKind::Skipped, "a", false)
        );
    }
}
