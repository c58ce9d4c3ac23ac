//! Waits for a file descriptor while the process or the machine has none left.
//!
//! That is no fault of a disk, and nothing has been lost. But a caller that cannot sync a directory or begin a journal
//! file would have to stop the node.

use std::io;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use rustix::io::Errno;

const RETRY_INTERVAL: Duration = Duration::from_millis(10);
/// A read can run on a thread that must close connections, and its caller can report an error.
pub(super) const READ_WAIT: Duration = Duration::from_secs(2);
pub(super) const WRITE_WAIT: Duration = Duration::MAX;
/// The time for which a shortage is reported after its end.
const REPORT_TIME: Duration = Duration::from_secs(30);

static LAST_SHORTAGE: Mutex<Option<Instant>> = Mutex::new(None);

/// Repeats `open` for up to `wait` while there is no descriptor.
#[expect(clippy::disallowed_methods, reason = "the real disk waits in real time")]
pub(super) fn wait_for<T>(wait: Duration, open: impl Fn() -> io::Result<T>) -> io::Result<T> {
    let mut waited = Duration::ZERO;
    loop {
        let opened = open();
        let code = opened.as_ref().err().and_then(Errno::from_io_error);
        if !matches!(code, Some(Errno::MFILE | Errno::NFILE)) || waited >= wait {
            return opened;
        }

        *LAST_SHORTAGE.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
        std::thread::sleep(RETRY_INTERVAL);
        waited += RETRY_INTERVAL;
    }
}

/// Whether a call has waited recently.
pub(super) fn are_short() -> bool {
    let last = *LAST_SHORTAGE.lock().unwrap_or_else(PoisonError::into_inner);
    last.is_some_and(|at| at.elapsed() < REPORT_TIME)
}
