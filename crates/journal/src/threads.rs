//! Journal threads on a real machine: one writes groups, one prepares files.

use std::io;
use std::sync::Arc;
use std::task::{Wake, Waker};
use std::thread::{self, Thread};
use std::time::Duration;

use crate::open::OpenedJournal;
use crate::reservation::FREE_SPACE_CHECK_INTERVAL;
use crate::shared::JournalShared;
use crate::writer::{JournalWriter, StepOutcome};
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
    loop {
        match writer.step() {
            StepOutcome::Durable => {}
            StepOutcome::Idle => wait_for_submissions(&writer.shared),
            StepOutcome::WaitingForSpace => thread::park_timeout(FULL_DISK_BACKOFF),
            StepOutcome::Stopped => break,
        }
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
