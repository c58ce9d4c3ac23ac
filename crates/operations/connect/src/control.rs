//! Pauses, resumes, stops, restarts and deletes a connector. Connect does this after its response, so the state is watched.

use std::time::Duration;

use serde::de::IgnoredAny;
use tokio::time::sleep;

use super::{
    Cluster, ConnectorHealth, ConnectorSummary, Result,
    client::connector_path,
    secrets::Secrets,
    state::{Entry, PAUSED, RUNNING, STOPPED},
};

/// Limit of the wait for a state.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(20);
/// The time for which a task must have run or failed. Right after a request, it still has the state from before, and a task
/// that starts can fail at its first record.
pub const STEADY_TIME: Duration = Duration::from_secs(4);
const POLL_PAUSE: Duration = Duration::from_millis(250);

/// A request that changes the state of a connector.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Its tasks stay, and process no records.
    Pause,
    /// It runs again after a pause or a stop.
    Resume,
    /// Its tasks end.
    Stop,
    /// Restarts the connector and the tasks that have failed.
    RestartFailed,
    /// Restarts the connector and all tasks.
    RestartAll,
}

impl Action {
    /// The word of its command.
    #[must_use]
    pub fn verb(self) -> &'static str {
        match self {
            Self::Pause => "pause",
            Self::Resume => "resume",
            Self::Stop => "stop",
            Self::RestartFailed | Self::RestartAll => "restart",
        }
    }

    /// A restart without its parameters would leave the tasks as they are.
    fn request(self) -> (&'static str, &'static str) {
        match self {
            Self::Pause => ("PUT", "/pause"),
            Self::Resume => ("PUT", "/resume"),
            Self::Stop => ("PUT", "/stop"),
            Self::RestartFailed => ("POST", "/restart?includeTasks=true&onlyFailed=true"),
            Self::RestartAll => ("POST", "/restart?includeTasks=true&onlyFailed=false"),
        }
    }
}

impl Cluster {
    /// Sends the request, and returns the state that it should lead to.
    ///
    /// # Errors
    /// The connector does not exist, or Connect refuses or does not confirm the request.
    pub async fn act(&self, name: &str, action: Action) -> Result<&'static str> {
        let entry = self.entry(name).await?;
        let (method, rest) = action.request();
        self.send::<IgnoredAny>(method, &connector_path(name, rest)?, None, &Secrets::default())
            .await?;

        Ok(match (action, entry.own_state()) {
            (Action::Resume, _) => RUNNING,
            (Action::Pause, _) | (Action::RestartFailed | Action::RestartAll, PAUSED) => PAUSED,
            (Action::Stop, _) | (_, STOPPED) => STOPPED,
            _ => RUNNING,
        })
    }

    /// Waits until a connector has the state `wanted`, or has failed. After the time limit, it returns the state of that moment.
    ///
    /// # Errors
    /// No worker responds.
    pub async fn settled(&self, name: &str, wanted: &str) -> Result<ConnectorSummary> {
        let clock = &self.env().clock;
        let deadline = clock.monotonic().after(SETTLE_TIMEOUT);
        let mut summary = self.summary(name).await?;
        let mut since = clock.monotonic();
        loop {
            let is_steady = clock.monotonic().since(since) >= STEADY_TIME;
            let has_settled = match summary.health {
                ConnectorHealth::Idle if wanted == STOPPED => {
                    summary.state == STOPPED && summary.tasks == 0
                }
                ConnectorHealth::Idle => summary.state == wanted && summary.running_tasks == 0,
                ConnectorHealth::Good => wanted == RUNNING && is_steady,
                ConnectorHealth::Bad => wanted != STOPPED && is_steady,
                ConnectorHealth::Warn => false,
            };
            if has_settled || clock.monotonic() >= deadline {
                return Ok(summary);
            }

            sleep(POLL_PAUSE).await;
            let next = self.summary(name).await?;
            if next != summary {
                since = clock.monotonic();
                summary = next;
            }
        }
    }

    /// Reads a connector until `is_outdated` is false, for at most [`STEADY_TIME`]. A worker learns of a change through a
    /// topic, and so after the response to that change.
    pub(super) async fn current_entry(
        &self,
        name: &str,
        is_outdated: impl Fn(&Result<Entry>) -> bool,
    ) -> Result<Entry> {
        let clock = &self.env().clock;
        let deadline = clock.monotonic().after(STEADY_TIME);
        loop {
            let entry = self.entry(name).await;
            if !is_outdated(&entry) || clock.monotonic() >= deadline {
                return entry;
            }
            sleep(POLL_PAUSE).await;
        }
    }

    /// Deletes a connector with its configuration. Its offsets remain.
    ///
    /// # Errors
    /// As [`Self::act`].
    pub async fn delete(&self, name: &str) -> Result<()> {
        self.entry(name).await?;
        self.send::<IgnoredAny>("DELETE", &connector_path(name, "")?, None, &Secrets::default())
            .await
            .map(drop)
    }
}

impl ConnectorSummary {
    /// What its deletion removes, and what it leaves.
    #[must_use]
    pub fn effect_of_deletion(&self) -> String {
        let offsets =
            self.group.as_ref().map_or_else(String::new, |group| format!(" in group {group}"));
        format!(
            "Connector {} and its configuration will be deleted. Its topics and its offsets{offsets} remain, so a new connector of \
             this name continues there.",
            self.name
        )
    }
}
