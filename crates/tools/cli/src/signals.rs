//! SIGINT and SIGTERM. They end every command; one that waits for [`interrupted`] can clean up first.
//!
//! **Not here:** `start` and `dev`, which stop their nodes.

use std::{
    sync::{LazyLock, Once},
    thread,
    time::Duration,
};

use signal_hook::{
    consts::{SIGINT, SIGTERM},
    iterator::Signals,
};
use tokio::sync::watch;

/// The time for the cleanup, which can be blocked by a full pipe. `docker stop` kills a process after 10 s.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(8);

static IS_INTERRUPTED: LazyLock<watch::Sender<bool>> = LazyLock::new(|| watch::Sender::new(false));

/// Lets signals end the first process of a container, which by default ignores them.
pub fn end_on_signals() {
    if rustix::process::getpid().is_init() {
        listen();
    }
}

/// Completes at a signal. While no such future exists, a signal ends the process at once.
pub fn interrupted() -> impl Future<Output = ()> {
    let mut is_interrupted = IS_INTERRUPTED.subscribe();
    listen();
    async move { drop(is_interrupted.wait_for(|is_interrupted| *is_interrupted).await) }
}

fn listen() {
    static LISTEN: Once = Once::new();
    LISTEN.call_once(|| {
        // Without a handler, the signals keep their default effect.
        let Ok(mut signals) = Signals::new([SIGINT, SIGTERM]) else { return };
        thread::spawn(move || signals.forever().next().map(end_process));
    });
}

#[allow(clippy::disallowed_methods, reason = "the process ends when the cleanup does")]
fn end_process(signal: i32) {
    if IS_INTERRUPTED.send(true).is_ok() {
        thread::sleep(CLEANUP_TIMEOUT);
    }
    // A shell ends its loop only if the signal itself has ended the command.
    if !rustix::process::getpid().is_init() {
        let _ = signal_hook::low_level::emulate_default_handler(signal);
    }
    std::process::exit(128 + signal);
}
