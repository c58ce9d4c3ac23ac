//! Wake-ups through the I/O driver, for a task that a thread outside the runtime wakes for each request.
//!
//! Such a thread normally wakes an idle worker, which wakes a second one to search for more work. An I/O event wakes only
//! the worker that waits for the sockets, and that worker has usually read the request, too.

use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use tokio::net::unix::pipe::Receiver;

use crate::platform::{self, Platform};

/// Runs `task`, whose wake-ups become I/O events. They are unchanged in a simulation, on other systems than Linux, and
/// without a free file descriptor.
pub async fn wake_through_io<F: Future>(task: F) -> F::Output {
    if cfg!(chronik_sim) {
        return task.await;
    }
    run(platform::current(), task).await
}

async fn run<F: Future>(platform: &dyn Platform, task: F) -> F::Output {
    let descriptor = platform.event_descriptor().and_then(Receiver::from_owned_fd_unchecked);
    let Ok(event) = descriptor.map(Event).map(Arc::new) else { return task.await };
    let waker = Waker::from(Arc::clone(&event));
    let mut task = pin!(task);
    poll_fn(|cx| {
        // Clears the readiness before the task runs, so that no later wake-up is lost.
        while let Poll::Ready(Ok(())) = event.0.poll_read_ready(cx) {
            let _ = event.0.try_io(|| Err::<(), _>(io::ErrorKind::WouldBlock.into()));
        }
        task.as_mut().poll(&mut Context::from_waker(&waker))
    })
    .await
}

/// An `eventfd`. Each write is an event, so its counter of 64 bits is never read.
struct Event(Receiver);

impl Wake for Event {
    fn wake(self: Arc<Self>) {
        // Fails only if the counter overflows.
        let _ = rustix::io::write(&self.0, &1_u64.to_ne_bytes());
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn no_wake_up_of_another_thread_is_lost() {
        for &platform in platform::ALL {
            let (sender, mut receiver) = tokio::sync::mpsc::channel(1);
            std::thread::spawn(move || {
                (0..1000).try_for_each(|number| sender.blocking_send(number))
            });
            let task = tokio::spawn(run(platform, async move {
                for number in 0..1000 {
                    assert_eq!(receiver.recv().await, Some(number));
                }
            }));
            tokio::time::timeout(Duration::from_secs(60), task).await.unwrap().unwrap();
        }
    }
}
