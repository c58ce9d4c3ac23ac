//! The write and the sync of one group. They need no lock of the writer, so several can run at once.

use std::io::IoSlice;
use std::sync::Arc;
use std::time::Duration;

use chronik_env::Clock;
use chronik_types::Monotonic;

use crate::direct_io::FileHandle;
use crate::frame::BLOCK_BYTES;
use crate::group::Group;
use crate::writer_error::WriterError;

static ZEROS: [u8; BLOCK_BYTES as usize] = [0; BLOCK_BYTES as usize];

/// A group between [`JournalWriter::begin`](crate::JournalWriter::begin) and
/// [`JournalWriter::finish`](crate::JournalWriter::finish).
#[must_use = "no later group becomes durable before this one is finished"]
pub struct GroupWrite {
    pub(crate) group: Group,
    /// No other group in flight has this handle. Linux reports a failed writeback once to each
    /// handle, so with a shared one the sync of another group could take the error of this one.
    pub(crate) handle: FileHandle,
    clock: Arc<dyn Clock>,
    pub(crate) stage: Stage,
    pub(crate) began: Monotonic,
    pub(crate) write_time: Duration,
    pub(crate) sync_time: Duration,
}

pub(crate) enum Stage {
    Built,
    Written,
    Synced,
    Failed(WriterError),
}

impl GroupWrite {
    pub(crate) fn new(group: Group, handle: FileHandle, clock: Arc<dyn Clock>) -> Self {
        Self {
            group,
            handle,
            began: clock.monotonic(),
            clock,
            stage: Stage::Built,
            write_time: Duration::ZERO,
            sync_time: Duration::ZERO,
        }
    }

    /// Makes the next call of the disk: the write, then the sync. Returns whether another one remains.
    pub fn advance(&mut self) -> bool {
        let begin = self.clock.monotonic();
        match self.stage {
            Stage::Built => {
                self.stage = self.write().map_or_else(Stage::Failed, |()| Stage::Written);
                self.write_time = self.clock.monotonic().since(begin);
            }
            Stage::Written => {
                self.stage = self.sync().map_or_else(Stage::Failed, |()| Stage::Synced);
                self.sync_time = self.clock.monotonic().since(begin);
            }
            Stage::Synced | Stage::Failed(_) => {}
        }
        matches!(self.stage, Stage::Written)
    }

    /// Makes the remaining calls of the disk.
    pub fn run(&mut self) {
        while self.advance() {}
    }

    fn write(&mut self) -> Result<(), WriterError> {
        let group = &self.group;
        let mut slices = Vec::with_capacity(group.payloads.len() + 2);
        slices.push(IoSlice::new(&group.head));
        slices.extend(group.payloads.iter().map(|payload| IoSlice::new(payload)));
        slices.push(IoSlice::new(ZEROS.get(..group.padding).unwrap_or(&ZEROS)));

        let FileHandle { direct_io, file, path } = &mut self.handle;
        let position = u64::from(group.position);
        let written = direct_io.write(file, path, &slices, position);
        written.map_err(|error| WriterError::write(path, position, error))
    }

    fn sync(&self) -> Result<(), WriterError> {
        if crate::mutations::leave_out_sync() {
            return Ok(());
        }
        self.handle.file.sync_data().map_err(|error| WriterError::sync(&self.handle.path, error))
    }
}
