//! Journal threads on a real machine: one writes groups, one prepares files.

use std::io;
use std::sync::Arc;
use std::task::{Wake, Waker};
use std::thread::{self, Thread};
use std::time::Duration;

use parking_lot::MutexGuard;

use crate::commit_delay::CommitDelay;
use crate::open::OpenedJournal;
use crate::reservation::FREE_SPACE_CHECK_INTERVAL;
use crate::shared::{JournalShared, RunState, SubmissionQueue};
use crate::writer::{JournalWriter, StepOutcome, StepProgress};
use crate::{DurableSink, Journal};

/// Delay before the writer retries a write to a full disk.
const FULL_DISK_BACKOFF: Duration = Duration::from_millis(100);

/// Waker that unparks a thread.
struct ThreadWaker(Thread);

impl Wake for ThreadWaker {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

impl OpenedJournal {
    /// Starts the writer's thread and the thread that prepares files.
    ///
    /// # Errors
    ///
    /// When the operating system cannot create a thread.
    pub fn start(self, sink: Box<dyn DurableSink>) -> io::Result<Journal> {
        let mut writer = self.into_writer(sink);
        let journal = writer.journal();
        let preparer = Arc::clone(&writer.files.preparer);
        let disk = Arc::clone(&writer.shared.disk);
        let direct_io = writer.files.direct_io.clone();
        preparer.enable();
        let preparer_thread = thread::Builder::new()
            .name("journal-files".into())
            .spawn(move || preparer.run(disk.as_ref(), direct_io))?;
        writer.files.prepare_next();
        let writer_thread =
            thread::Builder::new().name("journal".into()).spawn(move || run(&mut writer))?;
        let waker = Waker::from(Arc::new(ThreadWaker(writer_thread.thread().clone())));
        journal.shared.queue.lock().writer_waker = Some(waker);
        // A submission before this point found no waker, and the writer may already sleep.
        writer_thread.thread().unpark();
        journal.shared.threads.lock().extend([writer_thread, preparer_thread]);
        Ok(journal)
    }
}

fn run(writer: &mut JournalWriter) {
    let mut delay = CommitDelay::default();
    loop {
        let outcome = match writer.advance_step() {
            StepProgress::Written => continue,
            StepProgress::Synced => {
                delay.synced(writer.shared.queue.lock().waiting);
                continue;
            }
            StepProgress::Done(outcome) => outcome,
        };
        match outcome {
            StepOutcome::Durable => {}
            StepOutcome::Idle => wait_for_submissions(&writer.shared),
            StepOutcome::WaitingForSpace => thread::park_timeout(FULL_DISK_BACKOFF),
            StepOutcome::Stopped => break,
        }
        // A full group gains nothing from a wait.
        if writer.queue.is_empty() {
            delay_commit(&writer.shared, &mut delay, writer.group_time);
        }
    }
}

/// Waits for further submissions, if `delay` expects them. Records of the class `Metadata` never wait.
fn delay_commit(shared: &JournalShared, delay: &mut CommitDelay, group_time: Duration) {
    let is_urgent =
        |queue: &SubmissionQueue| !queue.metadata.is_empty() || queue.state != RunState::Running;
    let mut queue = shared.queue.lock();
    if is_urgent(&queue) {
        return;
    }
    let Some((expected, time)) = delay.begin(queue.waiting, group_time) else { return };
    (queue.writer_asleep, queue.wake_at) = (true, expected);
    MutexGuard::unlocked(&mut queue, || thread::park_timeout(time));
    (queue.writer_asleep, queue.wake_at) = (false, 0);
    if !is_urgent(&queue) {
        delay.end(queue.waiting >= expected);
    }
}

fn wait_for_submissions(shared: &JournalShared) {
    let Some(must_check_disk) = shared.prepare_to_sleep() else {
        return;
    };
    if must_check_disk {
        thread::park_timeout(FREE_SPACE_CHECK_INTERVAL)
    } else {
        thread::park()
    }
    shared.queue.lock().writer_asleep = false;
}
