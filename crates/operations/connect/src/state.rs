//! The states of connectors and their tasks.

use std::collections::BTreeMap;

use chronik_admin::{
    explanation::Cause,
    lookup::{Lookup, Unchecked},
    units::plural,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{
    CLASS, Cluster, Config, Error, Result, client::connector_path, error::excerpt,
    secrets::Secrets, subscription::Subscription,
};

pub(super) const RUNNING: &str = "RUNNING";
pub(super) const PAUSED: &str = "PAUSED";
pub(super) const STOPPED: &str = "STOPPED";
pub(super) const FAILED: &str = "FAILED";
pub(super) const UNASSIGNED: &str = "UNASSIGNED";

/// A connector in a list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct ConnectorSummary {
    /// The name of its Connect cluster.
    pub cluster: String,
    /// Its name.
    pub name: String,
    /// `source` or `sink`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Its plugin.
    pub class: Option<String>,
    /// The worst state of the connector and its tasks. Connect can add states.
    pub state: String,
    /// What that state means.
    pub health: ConnectorHealth,
    /// The number of its tasks.
    pub tasks: usize,
    /// The number of those that run.
    pub running_tasks: usize,
    /// The number of those that have failed.
    pub failed_tasks: usize,
    /// The consumer group of a sink.
    pub group: Option<String>,
    /// The IDs of the workers that have it and its tasks.
    #[serde(skip)]
    pub(super) workers: Vec<String>,
    #[serde(skip)]
    pub(super) subscription: Subscription,
}

/// The meaning of a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ConnectorHealth {
    /// It has tasks, and all of them run.
    Good,
    /// A user has paused or stopped it.
    Idle,
    /// It has no tasks, is between two states, or has an unknown one.
    Warn,
    /// It has failed, or a task has. Connect does not restart it.
    Bad,
}

/// A connector with its tasks.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct ConnectorDescription {
    /// As in a list.
    #[serde(flatten)]
    pub summary: ConnectorSummary,
    /// The connector itself, and then its tasks.
    pub parts: Vec<ConnectorPart>,
    /// With masks in the place of secrets; null without the right to see it.
    pub config: Option<BTreeMap<String, String>>,
    /// The topics that it has used; null if the workers do not track them.
    pub topics: Option<Vec<String>>,
    /// What could not be read.
    pub unchecked: Unchecked,
}

/// A connector without its tasks, or one task.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct ConnectorPart {
    /// The number of the task; null for the connector.
    pub task: Option<i32>,
    /// Its own state.
    pub state: String,
    /// What that state means.
    pub health: ConnectorHealth,
    /// The worker that has it.
    pub worker: Option<String>,
    /// The innermost error of the trace.
    pub cause: Option<String>,
    /// Java's stack trace after a failure; null without the right to see it.
    pub trace: Option<String>,
}

/// Connect's entry for a connector, with its passwords.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Entry {
    status: Status,
    info: Info,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Status {
    connector: Option<PartStatus>,
    tasks: Vec<PartStatus>,
}

#[derive(Deserialize)]
struct PartStatus {
    id: Option<i32>,
    state: String,
    worker_id: Option<String>,
    trace: Option<String>,
}

#[derive(Default, Deserialize)]
struct Info {
    /// A value can be null.
    config: BTreeMap<String, Option<String>>,
    #[serde(rename = "type")]
    kind: Option<String>,
}

#[derive(Deserialize)]
struct ActiveTopics {
    topics: Vec<String>,
}

impl Cluster {
    /// All connectors, by their names, with one request.
    ///
    /// # Errors
    /// No worker responds.
    pub async fn list(&self) -> Result<Vec<ConnectorSummary>> {
        let entries: BTreeMap<String, Entry> =
            self.get("/connectors?expand=status&expand=info", &Secrets::default()).await?;
        Ok(entries.iter().map(|(name, entry)| entry.summary(self, name)).collect())
    }

    /// One connector, as in the list.
    ///
    /// # Errors
    /// It does not exist, or no worker responds.
    pub async fn summary(&self, name: &str) -> Result<ConnectorSummary> {
        Ok(self.entry(name).await?.summary(self, name))
    }

    /// A connector with its tasks. Its configuration and its traces are left out unless `shows_config` is set.
    ///
    /// # Errors
    /// It does not exist, or no worker responds.
    pub async fn describe(&self, name: &str, shows_config: bool) -> Result<ConnectorDescription> {
        let entry = self.entry(name).await?;
        let config = entry.config();
        let mut unchecked = Unchecked::default();
        let topics =
            Lookup::from(self.active_topics(name).await).or_note("its topics", &mut unchecked);
        let secrets = if shows_config { Some(self.secrets(&[&config]).await) } else { None };

        let part = |status: &PartStatus| {
            let trace = secrets
                .as_ref()
                .zip(status.trace.as_ref())
                .map(|(secrets, trace)| secrets.mask_text(trace));
            ConnectorPart {
                task: status.id,
                state: status.state.clone(),
                health: ConnectorHealth::of(&status.state),
                worker: status.worker_id.clone(),
                cause: trace.as_deref().map(innermost_cause),
                trace,
            }
        };
        let mut parts =
            Vec::from_iter(entry.status.connector.iter().chain(&entry.status.tasks).map(part));
        parts.sort_by_key(|part| part.task);

        let config = secrets.map(|secrets| secrets.mask_config(&config));
        Ok(ConnectorDescription {
            summary: entry.summary(self, name),
            parts,
            config,
            topics,
            unchecked,
        })
    }

    /// The topics that a connector has written or read, by their names.
    ///
    /// # Errors
    /// The workers do not track topics, or do not respond.
    pub async fn active_topics(&self, name: &str) -> Result<Vec<String>> {
        let by_connector: BTreeMap<String, ActiveTopics> =
            self.get(&connector_path(name, "/topics")?, &Secrets::default()).await?;
        let mut topics =
            Vec::from_iter(by_connector.into_values().flat_map(|active| active.topics));
        topics.sort_unstable();
        Ok(topics)
    }

    pub(super) async fn entry(&self, name: &str) -> Result<Entry> {
        let none = Secrets::default();
        let info =
            self.get(&connector_path(name, "")?, &none).await.map_err(|error| {
                match error.cause {
                    Cause::NotFound => {
                        let text =
                            format!("Connect cluster {} has no connector {name}", self.name());
                        Error::new(Cause::NotFound, text)
                            .help("`chronik connector list` shows all connectors.")
                    }
                    _ => error,
                }
            })?;

        // A new connector has no status until a worker has started it.
        let status = match self.get(&connector_path(name, "/status")?, &none).await {
            Err(error) if error.cause == Cause::NotFound => Status::default(),
            status => status?,
        };
        Ok(Entry { status, info })
    }
}

impl Entry {
    /// With its passwords.
    pub fn config(&self) -> Config {
        self.info
            .config
            .iter()
            .filter_map(|(key, value)| Some((key.clone(), value.clone()?)))
            .collect()
    }

    /// The state of the connector without its tasks.
    pub fn own_state(&self) -> &str {
        self.status.connector.as_ref().map_or(UNASSIGNED, |connector| &connector.state)
    }

    pub fn summary(&self, cluster: &Cluster, name: &str) -> ConnectorSummary {
        let tasks = &self.status.tasks;
        let count = |state: &str| tasks.iter().filter(|task| task.state == state).count();
        let states = tasks.iter().map(|task| task.state.as_str()).chain([self.own_state()]);
        let state = states.max_by_key(|state| ConnectorHealth::of(state)).unwrap_or(UNASSIGNED);
        let health = if state == RUNNING && tasks.is_empty() {
            ConnectorHealth::Warn
        } else {
            ConnectorHealth::of(state)
        };

        let value = |key: &str| {
            self.info.config.get(key)?.as_deref().map(str::trim).filter(|text| !text.is_empty())
        };
        let kind = self.info.kind.clone().unwrap_or_else(|| "unknown".to_owned());
        let is_sink = kind == "sink";
        let own_group = value("consumer.override.group.id").map(str::to_owned);
        ConnectorSummary {
            cluster: cluster.name().to_owned(),
            name: name.to_owned(),
            kind,
            class: value(CLASS).map(str::to_owned),
            state: state.to_owned(),
            health,
            tasks: tasks.len(),
            running_tasks: count(RUNNING),
            failed_tasks: count(FAILED),
            group: is_sink.then(|| own_group.unwrap_or_else(|| format!("connect-{name}"))),
            workers: self
                .status
                .connector
                .iter()
                .chain(tasks)
                .filter_map(|part| part.worker_id.clone())
                .collect(),
            subscription: if is_sink { Subscription::new(value) } else { Subscription::default() },
        }
    }
}

impl ConnectorHealth {
    fn of(state: &str) -> Self {
        match state {
            RUNNING => Self::Good,
            PAUSED | STOPPED => Self::Idle,
            FAILED => Self::Bad,
            _ => Self::Warn,
        }
    }
}

impl ConnectorSummary {
    /// Whether it is a sink, and not a source.
    ///
    /// # Errors
    /// The workers lack its plugin, and so do not know.
    pub fn is_sink(&self) -> Result<bool> {
        if self.group.is_none() && self.kind != "source" {
            let text = format!(
                "the workers do not know whether connector {} is a source or a sink",
                self.name
            );
            return Err(Error::invalid(text)
                .help("Check with `chronik connector plugins` that they have its plugin."));
        }
        Ok(self.group.is_some())
    }

    /// Whether a task can have processed more than it has committed.
    #[must_use]
    pub fn has_live_tasks(&self) -> bool {
        self.tasks > self.failed_tasks
    }

    /// Its state with its tasks, such as `FAILED, 1 of 2 tasks running`.
    #[must_use]
    pub fn state_text(&self) -> String {
        let tasks = plural(self.tasks, "task");
        match self.tasks {
            0 if self.health == ConnectorHealth::Idle => self.state.clone(),
            0 => format!("{}, no tasks", self.state),
            all if all == self.running_tasks || self.health == ConnectorHealth::Idle => {
                format!("{}, {tasks}", self.state)
            }
            _ => format!("{}, {} of {tasks} running", self.state, self.running_tasks),
        }
    }
}

/// The last `Caused by` with all lines of its message. Those of suppressed exceptions are indented, and do not count.
pub(super) fn innermost_cause(trace: &str) -> String {
    let innermost = trace.rsplit_once("\nCaused by: ").map_or(trace, |(_, cause)| cause);
    let message = innermost
        .lines()
        .take_while(|line| !line.starts_with("\tat ") && !line.starts_with("\t... "));
    excerpt(&Vec::from_iter(message).join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cause_is_the_innermost_one_that_is_not_suppressed() {
        let trace = "Outer: a\n\tat A.b(A.java:1)\nCaused by: Inner: two\n lines\n\tat C.d(C.java:2)\n\tSuppressed: E\n\tCaused by: F\n";
        assert_eq!(innermost_cause(trace), "Inner: two lines");
        assert_eq!(innermost_cause("Only: \u{1b}[0m\n\tat A.b(A.java:1)"), "Only: [0m");
    }
}
