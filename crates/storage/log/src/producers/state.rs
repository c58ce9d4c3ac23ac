//! Producer state in memory or on disk, and loading it.
//!
//! **Invariants**: the state results from the newest snapshot at or below the flushed end offset
//! and the batch headers after it. It can be dropped and rebuilt at any time.

use chronik_protocol::batch::{BatchHeader, EndTransactionMarker};
use chronik_types::Offset;

use crate::append::parse_marker;
use crate::error::DiskError;
use crate::log::{Log, LogState, WrittenLog};
use crate::producers::Producers;
use crate::producers::loader::LoadedProducers;
use crate::producers::transactions::Transactions;
use parking_lot::MutexGuard;

/// The producer state of a log.
#[derive(Debug)]
pub(crate) enum ProducerState {
    Loaded(Producers),
    /// The log has a snapshot that has not been read since the start or the last truncation.
    OnDisk,
}

impl Default for ProducerState {
    fn default() -> Self {
        Self::Loaded(Producers::default())
    }
}

impl ProducerState {
    pub(crate) fn loaded(&self) -> Option<&Producers> {
        match self {
            Self::Loaded(producers) => Some(producers),
            Self::OnDisk => None,
        }
    }

    pub(crate) fn loaded_mut(&mut self) -> Option<&mut Producers> {
        match self {
            Self::Loaded(producers) => Some(producers),
            Self::OnDisk => None,
        }
    }
}

impl WrittenLog {
    /// Applies a batch to the producer state and the transactions. Does nothing while the state is
    /// on disk, because loading it reads the tail.
    pub(crate) fn apply_to_producers(
        &mut self,
        header: &BatchHeader,
        marker: Option<EndTransactionMarker>,
        now: i64,
    ) {
        if let ProducerState::Loaded(producers) = &mut self.producers {
            self.transactions.apply(producers, header, marker, now);
        }
    }

    /// Replaces the producer state with the state at the flushed end offset, and applies the
    /// batches of the tail up to `end`.
    pub(crate) fn set_producers(&mut self, flushed: LoadedProducers, end: Offset, now: i64) {
        let from = self.segments.end();
        self.transactions = Transactions::restored(&flushed.ended, from);
        let mut producers = flushed.producers;
        for batch in self.tail.range(from, end) {
            let Ok(header) = BatchHeader::parse(&batch.bytes) else { continue };
            let marker = parse_marker(&header, &batch.bytes);
            self.transactions.apply(&mut producers, &header, marker, now);
        }
        self.producers = ProducerState::Loaded(producers);
    }
}

impl Log {
    /// Locks the log with its producer state in memory.
    pub(crate) fn lock_with_producers(&self) -> Result<MutexGuard<'_, LogState>, DiskError> {
        self.load_producers(self.lock())
    }

    /// Loads the producer state if it is on disk. The log is unlocked meanwhile.
    pub(crate) fn load_producers<'l>(
        &'l self,
        mut state: MutexGuard<'l, LogState>,
    ) -> Result<MutexGuard<'l, LogState>, DiskError> {
        loop {
            if state.written.as_ref().is_some_and(|written| written.producers.loaded().is_none()) {
                drop(state);
                state = self.lock_readable();
            }
            let source = match &state.written {
                Some(written) if written.producers.loaded().is_none() => {
                    let low = state.offsets.high_watermark();
                    written.segments.producer_loader(&self.shared, written.segments.end(), low)
                }
                _ => return Ok(state),
            };
            let before = self.generation_and_flushed_end(&state);
            drop(state);
            let flushed = source.load();
            self.rebuild_suspected();
            state = self.lock();
            if self.generation_and_flushed_end(&state) != before {
                continue;
            }
            let LogState { written: Some(written), offsets, .. } = &mut *state else { continue };
            let flushed = flushed.inspect_err(|error| self.suspect(error));
            written.set_producers(flushed?, offsets.end(), self.shared.env.clock.wall().0);
            return Ok(state);
        }
    }

    /// The values that must not change while files are read.
    fn generation_and_flushed_end(&self, state: &LogState) -> Option<(u64, Offset)> {
        let written = state.written.as_ref()?;
        let generation = written.generation.load(std::sync::atomic::Ordering::Acquire);
        Some((generation, written.segments.end()))
    }
}
