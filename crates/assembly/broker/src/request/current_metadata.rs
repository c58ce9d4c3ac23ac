//! Current metadata for the command line: a command sees the changes of all commands before it.
//!
//! The node that confirms a change has applied it, but the next command of a script can ask another node. Each command
//! opens its own connections, so a node catches up with the controller before its first response on each.
//!
//! **Invariants**
//! - At most one such request of a node is at the controller, because the connections have no login yet.
//! - Without a controller, the node responds from the image that it has.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use chronik_core::Core;
use chronik_types::Monotonic;

use crate::request::context::RequestContext;

/// The default client ID of the command line. Applications keep their connections, and retry by themselves.
const COMMAND_CLIENT_ID: &str = "chronik-cli";
const TIMEOUT: Duration = Duration::from_secs(1);
/// The longest time without a further attempt after a timeout, so that commands can examine an outage without delay.
const OUTAGE_PAUSE: Duration = Duration::from_secs(5);

/// The attempts of a node to catch up. Connections that arrive during one attempt share the next.
#[derive(Default)]
pub(crate) struct MetadataCatchUp {
    /// The number of attempts that have begun.
    attempts: AtomicU64,
    /// The end of the last attempt that has failed. Locked during an attempt.
    failed_at: tokio::sync::Mutex<Option<Monotonic>>,
}

impl MetadataCatchUp {
    async fn run(&self, core: &Core) {
        let at_arrival = self.attempts.load(Ordering::SeqCst);
        let mut failed_at = self.failed_at.lock().await;

        let is_covered = self.attempts.load(Ordering::SeqCst) > at_arrival;
        let has_controller = core.metadata.leadership().leader.is_some();
        // The outage is over when the controller responds to a heartbeat.
        let is_paused = failed_at.is_some_and(|at| {
            core.now().since(at) < OUTAGE_PAUSE && core.outdated_image.answered_at() < at
        });
        if is_covered || !has_controller || is_paused {
            return;
        }

        self.attempts.fetch_add(1, Ordering::SeqCst);
        if core.controller.catch_up(core.after(TIMEOUT)).await.is_err() {
            *failed_at = Some(core.now());
        }
    }
}

impl RequestContext {
    /// Waits briefly until this node has all committed metadata, if the client is the command line.
    pub async fn catch_up_for_command(&self) {
        if self.client_id.as_deref() == Some(COMMAND_CLIENT_ID) {
            self.broker.metadata_catch_up.run(&self.broker.core).await;
        }
    }
}
