//! Background tasks.

use tokio::sync::watch;

use crate::Core;

impl Core {
    /// Runs a task until it ends or the node stops.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        tokio::spawn(until(self.stopped.clone(), task));
    }
}

/// Runs a task until it ends or `stop` becomes true.
pub(crate) async fn until(mut stop: watch::Receiver<bool>, task: impl Future<Output = ()>) {
    tokio::select! {
        biased;
        _ = stop.wait_for(|stop| *stop) => {}
        () = task => {}
    }
}
