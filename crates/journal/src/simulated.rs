//! Journal task of a simulation: drives the writer, and lets the simulated disk's time pass between
//! the parts of a step.

use std::future::poll_fn;
use std::io;
use std::sync::{Arc, Weak};
use std::task::Poll;
use std::time::Duration;

use chronik_env::{blocking, wait_for_disk_time};
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};

use crate::open::OpenedJournal;
use crate::reservation::FREE_SPACE_CHECK_INTERVAL;
use crate::shared::JournalShared;
use crate::writer::{JournalWriter, StepOutcome, StepProgress};
use crate::{DurableSink, Journal};

/// Delay before the writer retries a write to a full disk.
const FULL_DISK_BACKOFF: Duration = Duration::from_millis(100);

/// The writer of a running journal. The task owns it, so that it ends with the task's runtime.
pub type SimulatedWriter = Weak<Mutex<JournalWriter>>;

impl OpenedJournal {
    /// Starts the journal's task.
    ///
    /// # Errors
    ///
    /// None; on a real machine, when the operating system cannot create a thread.
    pub fn start(self, sink: Box<dyn DurableSink>) -> io::Result<Journal> {
        let writer = self.into_writer(sink);
        let journal = writer.journal();
        let writer = Arc::new(Mutex::new(writer));
        *journal.shared.simulated_writer.lock() = Arc::downgrade(&writer);
        tokio::spawn(run(writer));
        Ok(journal)
    }
}

async fn run(writer: Arc<Mutex<JournalWriter>>) {
    let shared = Arc::clone(&writer.lock().shared);
    loop {
        // Discards the time of earlier calls, which can be those of another machine whose disk hangs.
        blocking(|| ()).await;
        let progress = writer.lock().advance_step();
        match progress {
            StepProgress::Written
            | StepProgress::Synced
            | StepProgress::Done(StepOutcome::Durable) => wait_for_disk_time().await,
            StepProgress::Done(StepOutcome::Idle) => wait_for_submissions(&shared).await,
            StepProgress::Done(StepOutcome::WaitingForSpace) => sleep(FULL_DISK_BACKOFF).await,
            StepProgress::Done(StepOutcome::Stopped) => break,
        }
    }
}

async fn wait_for_submissions(shared: &JournalShared) {
    let mut must_check_disk = None;
    let woken = poll_fn(|cx| {
        if must_check_disk.is_some() && !shared.queue.lock().writer_asleep {
            return Poll::Ready(());
        }
        shared.queue.lock().writer_waker = Some(cx.waker().clone());
        must_check_disk = shared.prepare_to_sleep();
        if must_check_disk.is_some() { Poll::Pending } else { Poll::Ready(()) }
    });
    // The timeout applies even when the disk is not low: simulated wake-ups cost nothing.
    let _ = timeout(FREE_SPACE_CHECK_INTERVAL, woken).await;
    shared.queue.lock().writer_asleep = false;
}

/// Steps a stopping journal until it has stopped.
pub fn run_to_stop(writer: &SimulatedWriter) {
    if let Some(writer) = writer.upgrade() {
        let mut writer = writer.lock();
        while writer.step() != StepOutcome::Stopped {}
    }
}
