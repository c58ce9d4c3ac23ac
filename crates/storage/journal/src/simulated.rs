//! Journal task of a simulation: drives the writer, and lets the simulated disk's time pass between
//! the write, the sync and the report of a group.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::io;
use std::sync::{Arc, Weak};
use std::task::Poll;
use std::time::Duration;

use chronik_env::{blocking, wait_for_disk_time};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::free_space::FREE_SPACE_CHECK_INTERVAL;
use crate::group_write::GroupWrite;
use crate::open::OpenedJournal;
use crate::pacing::Pause;
use crate::shared::JournalShared;
use crate::writer::{JournalWriter, StepOutcome};
use crate::{DurableSink, Journal};

/// The writer of a running journal. Its tasks own it, so that it ends with their runtime.
pub type SimulatedWriter = Weak<Mutex<SimulatedState>>;

/// The writer, and the groups that have not returned to it, by their numbers.
pub struct SimulatedState {
    writer: JournalWriter,
    running: BTreeMap<u64, GroupWrite>,
}

impl SimulatedState {
    /// Returns the number of the next group, and whether the disk is slow.
    fn begin(&mut self) -> Result<(u64, bool), Pause> {
        let write = self.writer.begin_when_due()?;
        let number = write.group.number;
        self.running.insert(number, write);
        Ok((number, self.writer.is_disk_slow()))
    }
}

impl OpenedJournal {
    /// Starts the journal's task.
    ///
    /// # Errors
    ///
    /// None; on a real machine, when the operating system cannot create a thread.
    pub fn start(self, sink: Box<dyn DurableSink>) -> io::Result<Journal> {
        let writer = self.into_writer(sink);
        let journal = writer.journal();
        let writer = Arc::new(Mutex::new(SimulatedState { writer, running: BTreeMap::new() }));
        *journal.shared.simulated_writer.lock() = Arc::downgrade(&writer);
        tokio::spawn(run(writer));
        Ok(journal)
    }
}

async fn run(state: Arc<Mutex<SimulatedState>>) {
    let (shared, finished) = (Arc::clone(&state.lock().writer.shared), Arc::new(Notify::new()));
    loop {
        // Discards the time of earlier calls, which can be those of another machine whose disk hangs.
        blocking(|| ()).await;
        let next = state.lock().begin();
        // The time for the header of a new file.
        wait_for_disk_time().await;
        match next {
            Ok((number, is_slow)) => {
                let write = write(Arc::clone(&state), number, Arc::clone(&finished));
                if is_slow { drop(tokio::spawn(write)) } else { write.await }
            }
            Err(Pause::UntilSubmission { bulk_wait }) => {
                // The timeout applies even when the disk is not low: simulated wake-ups cost nothing.
                let time = bulk_wait.unwrap_or(FREE_SPACE_CHECK_INTERVAL);
                wait_for_submissions(&shared, &finished, time).await;
            }
            Err(Pause::For(time)) => drop(timeout(time, finished.notified()).await),
            Err(Pause::Stopped) => break,
        }
    }
}

async fn write(state: Arc<Mutex<SimulatedState>>, number: u64, finished: Arc<Notify>) {
    let advance = |state: Arc<Mutex<SimulatedState>>| {
        move || state.lock().running.get_mut(&number).is_some_and(GroupWrite::advance)
    };
    let clock = Arc::clone(&state.lock().writer.shared.clock);
    let began = clock.monotonic();
    let mut write_time = Duration::ZERO;
    while blocking(advance(Arc::clone(&state))).await {
        write_time = clock.monotonic().since(began);
    }

    let mut state = state.lock();
    if let Some(mut write) = state.running.remove(&number) {
        // The time of a simulated call passes after it has returned, so the group itself has measured nothing.
        write.write_time = write_time;
        write.sync_time = clock.monotonic().since(began).saturating_sub(write_time);
        state.writer.finish(write);
    }
    finished.notify_one();
}

async fn wait_for_submissions(shared: &JournalShared, finished: &Notify, time: Duration) {
    let mut must_check_disk = None;
    let woken = poll_fn(|cx| {
        if must_check_disk.is_some() && !shared.queue.lock().writer_asleep {
            return Poll::Ready(());
        }
        shared.queue.lock().writer_waker = Some(cx.waker().clone());
        must_check_disk = shared.prepare_to_sleep();
        if must_check_disk.is_some() { Poll::Pending } else { Poll::Ready(()) }
    });
    let _ = timeout(time, async {
        tokio::select! {
            biased;
            () = woken => {}
            () = finished.notified() => {}
        }
    })
    .await;
    shared.queue.lock().writer_asleep = false;
}

/// Steps a stopping journal until it has stopped.
pub fn run_to_stop(writer: &SimulatedWriter) {
    if let Some(writer) = writer.upgrade() {
        let SimulatedState { writer, running } = &mut *writer.lock();
        for write in std::mem::take(running).into_values() {
            writer.finish(write);
        }
        while writer.step() != StepOutcome::Stopped {}
    }
}
