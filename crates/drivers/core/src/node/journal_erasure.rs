//! Erasure of the journals: a record that retention, compaction or a deletion has removed from its log would otherwise
//! stay in a journal file until that is overwritten, which takes months on a quiet node.
//!
//! **Not here:** the replacement of the files (`chronik-journal`).

use std::io;
use std::sync::Arc;
use std::time::Duration;

use chronik_journal::Erasure;
use chronik_log::{FlushError, Volume};
use chronik_types::Backoff;

use crate::Core;
use crate::node::timed_flush::flush_in_steps;

/// The longest wait for the first round, because the files of earlier runs can have any age. Until then, the disk
/// belongs to the replicas that catch up.
const FIRST_ROUND_DELAY: Duration = Duration::from_secs(600);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The limit of the wait for the journal. It writes two files of zeros, as bulk writes.
const WAIT_MAX: Duration = Duration::from_secs(600);
/// One flush of all logs is enough, unless one of them cannot be opened.
const FLUSHES_MAX: u32 = 10;
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_secs(60));

#[derive(Debug, thiserror::Error)]
enum ErasureError {
    #[error(transparent)]
    Flush(#[from] FlushError),
    #[error("an old file cannot be removed: {0}")]
    Removal(#[from] io::Error),
    #[error("the disk has no space or no time for a new journal file")]
    NoNewFile,
    #[error("a partition that cannot be opened has records in an old journal file")]
    FileInUse,
}

/// Runs until the node stops.
pub async fn run(core: Arc<Core>) {
    let interval = core.options.journal_erase_interval;
    let mut retry = core.retry("erase deleted records from the journal", BACKOFF);
    tokio::time::sleep(interval.min(FIRST_ROUND_DELAY)).await;
    loop {
        let mut result = Ok(());
        // The last bytes of a full disk belong to deletions.
        for volume in core.storage.volumes().iter().filter(|volume| !volume.was_full()) {
            let erased = volume.unless_offline(erase(&core, volume)).await;
            result = result.and(erased.unwrap_or(Ok(())));
        }

        if let Err(error) = result {
            retry.failed(error).await;
            continue;
        }
        retry.succeeded();
        tokio::time::sleep(interval).await;
    }
}

async fn erase(core: &Arc<Core>, volume: &Volume) -> Result<(), ErasureError> {
    volume.journal().request_erasure();

    let mut waited = Duration::ZERO;
    let mut flushes = 0;
    loop {
        let journal = volume.journal().clone();
        match chronik_env::blocking(move || journal.continue_erasure()).await? {
            Erasure::Done => return Ok(()),
            Erasure::NeedsFile if waited >= WAIT_MAX => return Err(ErasureError::NoNewFile),
            Erasure::NeedsFile => waited += POLL_INTERVAL,
            Erasure::NeedsFlush if flushes == FLUSHES_MAX => return Err(ErasureError::FileInUse),
            Erasure::NeedsFlush => {
                flushes += 1;
                flush_in_steps(core, volume, &mut Duration::default()).await?;
                // The journal counts a flush when its record is durable, which can take seconds on a slow disk.
                tokio::time::sleep(POLL_INTERVAL * flushes).await;
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
