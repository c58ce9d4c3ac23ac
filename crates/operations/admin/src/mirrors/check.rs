//! Check of a source before a mirror is created: what would not work, with the remedy. It only reads.

mod brokers;
mod groups;
mod producers;
mod rights;
mod size;
mod topics;

use std::{collections::BTreeSet, fmt::Display};

use chronik_client::{Client, Metadata, Options, Topic, Topics};
use chronik_protocol::messages::FetchRequest;
use futures_util::future::join_all;
use serde::Serialize;

use super::{Mirror, Selection, batches::BY_NAME};
use crate::{Error, Result, explanation::explain, lookup::Unchecked, units::plural};

/// Limit of the names in a finding.
const NAMES_MAX: usize = 5;

/// The weight of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Level {
    /// Nothing to do.
    Ok,
    /// The copy works, but the move needs another step.
    Warning,
    /// A part would not be copied.
    Error,
}

/// The result of one check. Its text can contain names from the source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// The weight.
    pub result: Level,
    /// What was found.
    pub finding: String,
    /// The remedy of a warning or an error.
    pub help: Option<String>,
}

/// A cluster, and the options with which its client has connected.
#[derive(Clone, Copy)]
pub struct Connected<'c> {
    /// The client.
    pub client: &'c Client,
    /// Its options.
    pub options: &'c Options,
}

/// The mirror that would be created.
#[derive(Clone, Copy)]
pub struct Plan<'p> {
    /// The cluster to copy.
    pub source: Connected<'p>,
    /// The Chronik cluster that receives the copy, if it exists.
    pub local: Option<Connected<'p>>,
    /// The topics to copy.
    pub selection: &'p Selection,
    /// Whether ACLs and quotas are copied.
    pub copies_acls: bool,
    /// The limit of the copy.
    pub max_bytes_per_second: Option<i64>,
    /// Whether local topics with the names of copied ones are deleted first.
    pub replaces: bool,
}

/// What all checks need, and their findings so far.
struct Check<'c> {
    plan: Plan<'c>,
    source: &'c Client,
    metadata: &'c Metadata,
    /// The selected topics that the login can see.
    topics: Vec<&'c Topic>,
    local: Option<&'c Local<'c>>,
    findings: Vec<Finding>,
}

struct Local<'l> {
    client: &'l Client,
    metadata: Metadata,
    mirrors: Vec<Mirror>,
}

/// Runs all checks.
///
/// # Errors
/// A cluster does not list its topics. Later errors are findings.
pub async fn run(plan: Plan<'_>) -> Result<Vec<Finding>> {
    let source = plan.source.client;
    let metadata = &source.metadata(Topics::All).await?;
    let mut local = None;
    if let Some(Connected { client, .. }) = plan.local {
        let metadata = client.metadata(Topics::All).await?;
        let mirrors = super::list(client).await?;
        local = Some(Local { client, metadata, mirrors });
    }

    let topics = selected(metadata, plan.selection).collect();
    let mut check =
        Check { plan, source, metadata, topics, local: local.as_ref(), findings: Vec::new() };
    if !check.clusters().await? {
        return Ok(check.findings);
    }

    macro_rules! step {
        ($what:literal, $step:expr) => {
            if let Err(error) = $step.await {
                check.unchecked($what, error);
            }
        };
    }
    let mut retentions = Vec::new();
    step!("the settings of topics", topics::settings(&mut check, &mut retentions));
    step!("the records", topics::records(&mut check));
    step!("the size", size::check(&mut check, &retentions));
    step!("the groups", groups::check(&mut check));
    step!("the transactions", producers::hanging(&mut check));
    step!("the producer IDs", producers::ranges(&mut check));
    step!("the ACLs", rights::acls(&mut check));
    step!("the quotas", rights::quotas(&mut check));
    step!("the logins", rights::logins(&mut check));
    brokers::check(&mut check).await;
    topics::conflicts(&mut check);
    if let Some(local) = &local {
        let mut unchecked = Unchecked::default();
        crate::rights::sees_all_topics(
            local.client,
            "the names of all local topics",
            &mut unchecked,
        )
        .await;
        check.warn_of(&unchecked);
    }
    Ok(check.findings)
}

/// The topics of a source that a mirror with this selection copies.
pub fn selected<'m>(
    source: &'m Metadata,
    selection: &'m Selection,
) -> impl Iterator<Item = &'m Topic> {
    source.topics.iter().filter(|topic| !topic.is_internal && selection.contains(&topic.name))
}

/// The first names, and the number of the others.
pub fn listed<N: Display + Ord>(names: impl IntoIterator<Item = N>) -> String {
    let names: BTreeSet<N> = names.into_iter().collect();
    let first: Vec<_> = names.iter().take(NAMES_MAX).map(ToString::to_string).collect();
    match names.len() - first.len() {
        0 => first.join(", "),
        others => format!("{} and {others} more", first.join(", ")),
    }
}

impl Check<'_> {
    fn add(&mut self, result: Level, finding: impl Into<String>, help: Option<&str>) {
        self.findings.push(Finding {
            result,
            finding: finding.into(),
            help: help.map(str::to_owned),
        });
    }

    fn ok(&mut self, finding: impl Into<String>) {
        self.add(Level::Ok, finding, None);
    }

    fn warning(&mut self, finding: impl Into<String>, help: &str) {
        self.add(Level::Warning, finding, Some(help));
    }

    fn error(&mut self, finding: impl Into<String>, help: &str) {
        self.add(Level::Error, finding, Some(help));
    }

    /// Adds the finding for a check that has failed.
    fn unchecked(&mut self, what: &str, error: Error) {
        match error {
            // A mirror can do without any other API.
            Error::Unsupported { api, .. } if !["Fetch", "ListOffsets"].contains(&api) => self
                .warning(
                    format!("{what} cannot be read, because the source has no {api} API"),
                    "The rest is copied. `chronik mirror status` names what the mirror leaves \
                     out.",
                ),
            error => self.error(
                format!("{what} cannot be checked: {}", explain(error).message),
                "Remove the cause, and repeat the check.",
            ),
        }
    }

    /// Adds a warning for each lookup without a value.
    fn warn_of(&mut self, unchecked: &Unchecked) {
        for warning in unchecked.warnings() {
            let help = "Check this yourself, or remove the cause and repeat the check.";
            self.warning(warning.trim_end_matches('.'), help);
        }
    }

    /// Adds one finding for all these names. Returns whether there is any.
    fn each<N: Display + Ord>(
        &mut self,
        result: Level,
        what: &str,
        names: impl IntoIterator<Item = N>,
        help: &str,
    ) -> bool {
        let mut names = names.into_iter().peekable();
        let has_names = names.peek().is_some();
        if has_names {
            self.add(result, format!("{what}: {}", listed(names)), Some(help));
        }
        has_names
    }

    /// Checks the brokers of both clusters. Returns whether the other checks can run.
    async fn clusters(&mut self) -> Result<bool> {
        let source = self.source;
        let metadata = self.metadata;
        if let Some(local) = self.local
            && local.metadata.cluster_id == metadata.cluster_id
        {
            self.error(
                "the source is this cluster",
                "--from names the cluster to copy; -b or -P the one that receives the copy.",
            );
            return Ok(false);
        }

        let mut unreachable = Vec::new();
        let mut by_name = Vec::new();
        let attempts =
            join_all(metadata.brokers.iter().map(|broker| source.broker(broker.id))).await;
        for (broker, attempt) in metadata.brokers.iter().zip(attempts) {
            match attempt {
                Ok(connection)
                    if connection.version::<FetchRequest<'_>>(i16::MAX) > Some(BY_NAME) => {}
                Ok(_) => by_name.push(broker.id),
                Err(error) => unreachable.push(explain(error).message),
            }
        }

        let help = "This machine and each Chronik broker must reach every address in \
                    advertised.listeners of the source.";
        if self.each(Level::Error, "brokers of the source are not reachable", unreachable, help) {
            return Ok(false);
        }

        let id = metadata.cluster_id.as_deref().unwrap_or("-");
        self.ok(format!(
            "the source is cluster {id} with {}",
            plural(metadata.brokers.len(), "reachable broker")
        ));
        let help = "Do not delete and create a topic again during the copy: before Kafka 3.1, \
                    the mirror can notice this too late.";
        self.each(Level::Warning, "brokers cannot fetch by topic ID", by_name, help);
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lists_are_shortened() {
        assert_eq!(listed(["b", "a", "b"]), "a, b");
        assert_eq!(listed(1..=8), "1, 2, 3, 4, 5 and 3 more");
    }
}
