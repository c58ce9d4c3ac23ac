//! Postponed wake-ups, which keep the submissions of one request in one group.
//!
//! The first batch of a request would wake the writer, which would write it alone, and the other batches in a second
//! group. That doubles the operations of the disk, and the request waits for both.

use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;

use crate::shared::JournalShared;

thread_local! {
    /// While this thread gathers, the journals whose writers it must wake afterwards.
    static POSTPONED: RefCell<Option<Vec<Arc<JournalShared>>>> = const { RefCell::new(None) };
}

/// Runs `appends`, whose submissions wake the writers only when it completes or has to wait. So no submission is
/// delayed by a wait for memory, and those of other threads are not delayed at all.
pub async fn gather<F: Future>(mut appends: Pin<&mut F>) -> F::Output {
    poll_fn(|cx| {
        POSTPONED.with_borrow_mut(|postponed| {
            postponed.get_or_insert_default();
        });
        let _wake = WakeOnDrop;
        appends.as_mut().poll(cx)
    })
    .await
}

struct WakeOnDrop;

impl Drop for WakeOnDrop {
    fn drop(&mut self) {
        for journal in POSTPONED.take().into_iter().flatten() {
            journal.wake_writer();
        }
    }
}

/// Wakes the writer of a journal after a submission: at once, or when this thread stops gathering.
pub(crate) fn wake_writer(journal: &Arc<JournalShared>) {
    POSTPONED.with_borrow_mut(|postponed| match postponed {
        None => journal.wake_writer(),
        Some(journals) if journals.iter().any(|other| Arc::ptr_eq(other, journal)) => {}
        Some(journals) => journals.push(Arc::clone(journal)),
    });
}
