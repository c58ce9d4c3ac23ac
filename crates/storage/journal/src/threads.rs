//! Journal threads on a real machine: one builds groups, some write them to a slow disk, one prepares files.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::task::{Wake, Waker};
use std::thread::{self, Thread};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

use crate::free_space::FREE_SPACE_CHECK_INTERVAL;
use crate::group_write::GroupWrite;
use crate::open::OpenedJournal;
use crate::pacing::Pause;
use crate::shared::JournalShared;
use crate::writer::JournalWriter;
use crate::{DurableSink, Journal};

/// Waker that unparks a thread.
struct ThreadWaker(Thread);

impl Wake for ThreadWaker {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// The groups that wait for a worker. Workers that shared the receiver of a channel would wait for its lock, so each
/// group would wake two of them.
#[derive(Default)]
struct WriteQueue {
    state: Mutex<QueuedWrites>,
    changed: Condvar,
}

#[derive(Default)]
struct QueuedWrites {
    writes: VecDeque<GroupWrite>,
    is_closed: bool,
}

impl WriteQueue {
    fn push(&self, write: GroupWrite) {
        self.state.lock().writes.push_back(write);
        self.changed.notify_one();
    }

    /// Waits for a group. `None` when the queue is closed and empty.
    fn pop(&self) -> Option<GroupWrite> {
        let mut state = self.state.lock();
        self.changed.wait_while(&mut state, |state| state.writes.is_empty() && !state.is_closed);
        state.writes.pop_front()
    }
}

/// Ends the workers, also if the journal's thread panics.
struct CloseOnDrop<'q>(&'q WriteQueue);

impl Drop for CloseOnDrop<'_> {
    fn drop(&mut self) {
        self.0.state.lock().is_closed = true;
        self.0.changed.notify_all();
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
        let budget = Arc::clone(&writer.shared.bulk);
        preparer.enable();
        let preparer_thread = thread::Builder::new()
            .name("journal-files".into())
            .spawn(move || preparer.run(disk.as_ref(), direct_io, &budget))?;
        writer.files.prepare_next();
        let writer_thread =
            thread::Builder::new().name("journal".into()).spawn(move || run(writer))?;
        let waker = Waker::from(Arc::new(ThreadWaker(writer_thread.thread().clone())));
        journal.shared.queue.lock().writer_waker = Some(waker);
        // A submission before this point found no waker, and the writer may already sleep.
        writer_thread.thread().unpark();
        journal.shared.threads.lock().extend([writer_thread, preparer_thread]);
        Ok(journal)
    }
}

/// Runs groups itself while the disk is fast, because passing one to another thread costs two wake-ups.
fn run(writer: JournalWriter) {
    let shared = Arc::clone(&writer.shared);
    let writer = Mutex::new(writer);
    let own = thread::current();
    let queue = WriteQueue::default();
    let work = || {
        while let Some(mut write) = queue.pop() {
            write.run();
            writer.lock().finish(write);
            own.unpark();
        }
    };
    thread::scope(|scope| {
        let _close = CloseOnDrop(&queue);
        let mut workers = 0;
        loop {
            let (next, is_slow, in_flight) = {
                let mut writer = writer.lock();
                (writer.begin_when_due(), writer.is_disk_slow(), writer.in_flight.len())
            };
            match next {
                Ok(mut write) => {
                    if is_slow && workers < in_flight {
                        let builder = thread::Builder::new().name("journal-write".into());
                        workers += usize::from(builder.spawn_scoped(scope, work).is_ok());
                    }
                    if is_slow && workers >= in_flight {
                        queue.push(write);
                    } else {
                        write.run();
                        writer.lock().finish(write);
                    }
                }
                Err(Pause::UntilSubmission { bulk_wait }) => {
                    wait_for_submissions(&shared, bulk_wait)
                }
                Err(Pause::For(time)) => thread::park_timeout(time),
                Err(Pause::Stopped) => break,
            }
        }
    });
}

fn wait_for_submissions(shared: &JournalShared, bulk_wait: Option<Duration>) {
    let Some(must_check_disk) = shared.prepare_to_sleep() else {
        return;
    };
    match bulk_wait.or(must_check_disk.then_some(FREE_SPACE_CHECK_INTERVAL)) {
        Some(time) => thread::park_timeout(time),
        None => thread::park(),
    }
    shared.queue.lock().writer_asleep = false;
}
