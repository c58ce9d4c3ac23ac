//! Check and rebuild of producer snapshots.

use std::ops::RangeInclusive;

use chronik_types::Offset;

use crate::error::ReadError;
use crate::log::Log;
use crate::producers::snapshot::{self, encode, encode_kafka};
use crate::segment::path_of;
use crate::segment::view::SegmentView;

impl Log {
    /// Checks the snapshots at these offsets. Returns the number of damaged files.
    pub(super) fn check_snapshots(
        &self,
        view: &SegmentView,
        offsets: RangeInclusive<Offset>,
    ) -> Result<usize, ReadError> {
        let snapshots = self.if_unchanged(view, |written| written.segments.snapshots.clone())?;
        let selected = snapshots.into_iter().filter(|at| offsets.contains(at));
        selected.map(|at| self.check_snapshot(view, at)).sum()
    }

    /// Rebuilds the snapshot in Kafka's format from ours, or both from the batches if ours cannot be read.
    fn check_snapshot(&self, view: &SegmentView, at: Offset) -> Result<usize, ReadError> {
        let shared = &self.shared;
        let dir = view.dir();
        let ours = path_of(dir, at, "producers");
        let kafkas = path_of(dir, at, "snapshot");

        let files = match snapshot::read(&shared.env, dir, at)? {
            // A `.noproducers` file has no counterpart in Kafka's format.
            Some(_) if shared.read_derived(&ours).is_empty() => return Ok(0),
            Some(producers) => vec![(kafkas, encode_kafka(&producers))],
            None => {
                let loader = self.if_unchanged(view, |written| {
                    written.segments.producer_loader(shared, at, at)
                })?;
                let mut producers = loader.load()?.producers;
                producers.evict_idle(shared.options.producers_per_log_max);
                vec![(ours, encode(&producers)), (kafkas, encode_kafka(&producers))]
            }
        };
        if files.iter().all(|(path, bytes)| shared.read_derived(path) == *bytes) {
            return Ok(0);
        }

        let _files = self.lock_viewed_files(view)?;
        if !self.if_unchanged(view, |written| written.segments.snapshots.contains(&at))? {
            return Ok(0);
        }
        for (index, (path, bytes)) in files.iter().enumerate() {
            // Both files are one snapshot, which is reported once.
            let is_damaged = index == 0;
            shared.replace_derived(path, bytes, is_damaged)?;
        }
        Ok(1)
    }
}
