//! The differences between a file and a cluster, and what a user should know before they are applied.

use std::sync::Arc;

use chronik_admin::{
    lookup::Unchecked,
    losses::{self, LOOKUPS_AT_ONCE},
    reassignments::Reassignment,
    settings::Target,
};
use chronik_client::{Client, ConnectionOptions, Topic};
use chronik_connect::Cluster;
use chronik_registry_client::Registry;
use futures_util::future::join_all;
use serde::Serialize;

use super::{
    Line,
    change::{Change, Keys},
    planned_change::PlannedChange,
};

/// Which differences a plan removes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Creates and changes what the file names.
    Add,
    /// Also deletes and resets what the sections of the file do not name.
    Prune,
    /// Only creates what is missing. A restart must not revert a retention or a password that an operator has changed.
    Start,
}

/// The cluster of a file, with the services beside it.
#[derive(Clone, Copy)]
pub struct Services<'a> {
    /// Sends all requests to the brokers.
    pub client: &'a Client,
    /// The settings of `client`. A password is compared by a login with them.
    pub connection: &'a ConnectionOptions,
    /// For the section `schemas`.
    pub registry: Option<&'a Registry>,
    /// For the section `connectors`.
    pub connect: &'a [Cluster],
}

/// The changes that make a cluster match a file, in their order.
#[derive(Default)]
pub struct Plan {
    pub(crate) changes: Vec<PlannedChange>,
    /// Passwords that cannot be compared. They are set again, but are no differences.
    pub(crate) passwords: Vec<Change>,
    /// The topics that `changes` delete.
    pub(crate) deleted_topics: Vec<Topic>,
    /// The connectors that match the file. A stored configuration does not show that a connector runs.
    pub(crate) unchanged_connectors: Vec<Arc<chronik_connect::Plan>>,
    /// The moves in progress that lead to the number of replicas in the file.
    pub(crate) unfinished_moves: Vec<Reassignment>,
    pub(crate) warnings: Vec<String>,
    pub(crate) unchecked: Unchecked,
}

/// Compares the sections of a file with a cluster.
pub(super) struct Planner<'a> {
    pub client: &'a Client,
    pub connection: &'a ConnectionOptions,
    pub mode: Mode,
    pub plan: Plan,
}

impl Plan {
    /// Whether the cluster differs from the file.
    #[must_use]
    pub fn has_changes(&self) -> bool {
        !self.changes.is_empty()
    }

    /// Whether its execution sends a request that changes the cluster. Otherwise it only checks the result of earlier runs.
    #[must_use]
    pub fn writes(&self) -> bool {
        self.has_changes() || !self.passwords.is_empty()
    }

    /// The changes as a list for JSON, whose fields are renamed or removed only with a step in the changelog.
    #[must_use]
    pub fn changes(&self) -> impl Serialize {
        &self.changes
    }

    /// The changes as text.
    pub fn lines(&self) -> impl Iterator<Item = Line> {
        self.changes.iter().map(PlannedChange::line)
    }

    /// The number of objects that it deletes.
    #[must_use]
    pub fn deletions(&self) -> usize {
        self.changes.iter().filter(|change| change.is_deletion()).count()
    }

    /// The number of settings that return to their default.
    #[must_use]
    pub fn resets(&self) -> usize {
        self.changes.iter().filter(|change| change.is_removal() && !change.is_deletion()).count()
    }

    /// The number of passwords that cannot be compared, and are set again.
    #[must_use]
    pub fn uncompared_passwords(&self) -> usize {
        self.passwords.len()
    }

    /// The topics that it deletes.
    #[must_use]
    pub fn deleted_topics(&self) -> &[Topic] {
        &self.deleted_topics
    }

    /// What does not have the expected effect, and what could not be checked.
    #[must_use]
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// The ways in which its settings can lose records.
    ///
    /// The new values and the resets of a topic are judged together, because a policy and its retention depend on each other.
    pub async fn risks_of_settings(&self, client: &Client) -> Vec<String> {
        let mut by_target: Vec<(Target, Keys)> = Vec::new();
        for (target, keys) in self.changes.iter().filter_map(PlannedChange::settings) {
            match by_target.iter_mut().rfind(|(known, _)| *known == target) {
                Some((_, earlier)) => earlier.extend(keys),
                None => by_target.push((target, keys)),
            }
        }

        let mut risks = Vec::new();
        for part in by_target.chunks(LOOKUPS_AT_ONCE) {
            let lookups =
                part.iter().map(|(target, keys)| losses::of_settings(client, target, keys));
            risks.extend(join_all(lookups).await.concat());
        }
        risks
    }
}

impl Planner<'_> {
    pub fn add(&mut self, change: impl Into<PlannedChange>) {
        self.plan.changes.push(change.into());
    }

    /// Adds a change of something that an operator can have chosen. A start only reports it.
    pub fn overwrite(&mut self, change: impl Into<PlannedChange>) {
        if self.mode != Mode::Start {
            return self.add(change);
        }

        let line = change.into().line();
        self.plan
            .warnings
            .push(format!("a difference remains until you run `chronik apply`: {line}"));
    }
}
