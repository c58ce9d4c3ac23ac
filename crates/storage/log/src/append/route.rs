//! The way of an append to the disk: through the journal, or withheld for a write to a segment. Pure.

use super::write_caching::WriteCaching;

/// The facts about one append.
#[derive(Clone, Copy, Debug)]
pub(super) struct Situation {
    /// The setting of the topic, or `Off` if the state of the log requires a sync before the acknowledgement.
    pub caching: WriteCaching,
    /// The journal has no record of the log yet.
    pub is_first: bool,
    /// The log has enough bytes that are not durable for a direct write.
    pub awaits_direct_write: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Route {
    /// To the journal, at once.
    Journal,
    /// Withheld for the next direct write.
    Withheld,
    /// Withheld until it is due, because no client waits for it.
    Cached,
}

pub(super) fn choose(append: Situation) -> Route {
    // A direct write can replace the directory of a deleted log with the same name. It waits for the journaled first
    // append, and so for that deletion.
    if append.caching == WriteCaching::All && !append.is_first {
        return Route::Cached;
    }

    // Each byte in the journal is written twice, which counts only for large amounts.
    if append.awaits_direct_write { Route::Withheld } else { Route::Journal }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_later_append_of_a_fully_cached_topic_waits_in_memory() {
        let usual =
            Situation { caching: WriteCaching::Off, is_first: false, awaits_direct_write: false };
        let cached = Situation { caching: WriteCaching::All, ..usual };
        for (append, expected) in [
            (usual, Route::Journal),
            (Situation { awaits_direct_write: true, ..usual }, Route::Withheld),
            (Situation { caching: WriteCaching::Leader, ..usual }, Route::Journal),
            (cached, Route::Cached),
            (Situation { awaits_direct_write: true, ..cached }, Route::Cached),
            (Situation { is_first: true, ..cached }, Route::Journal),
        ] {
            assert_eq!(choose(append), expected, "{append:?}");
        }
    }
}
