//! A change of any section, with what decides its place in a plan, and the joining of changes to requests.

use std::sync::Arc;

use chronik_admin::settings::Target;
use chronik_connect as connect;
use chronik_security::acl::Acl;
use serde::Serialize;

use super::{
    Kind, Line,
    change::{self, Action, Keys, RightsEffect},
    topics,
};

/// The changes of topics have their own form in JSON.
#[derive(Serialize)]
#[serde(untagged)]
pub(super) enum PlannedChange {
    Topic(topics::Change),
    Other(change::Change),
}

impl PlannedChange {
    pub fn is_deletion(&self) -> bool {
        match self {
            Self::Topic(change) => matches!(change, topics::Change::Delete { .. }),
            Self::Other(change) => change.kind == Kind::Delete,
        }
    }

    /// A deletion, or a return to a default, with which a retention can delete records.
    pub fn is_removal(&self) -> bool {
        self.is_deletion()
            || match self {
                Self::Topic(change) => matches!(change, topics::Change::Set { new: None, .. }),
                Self::Other(change) => change.is_reset(),
            }
    }

    pub fn rights_effect(&self) -> Option<RightsEffect> {
        let Self::Other(change) = self else { return None };
        change.rights_effect()
    }

    pub fn is_last(&self) -> bool {
        matches!(self, Self::Other(change) if change.is_last)
    }

    pub fn entries(&self) -> &[Acl] {
        let Self::Other(change) = self else { return &[] };
        change.entries()
    }

    pub fn connector(&self) -> Option<Arc<connect::Plan>> {
        let Self::Other(change) = self else { return None };
        change.connector()
    }

    pub fn into_other(self) -> Option<change::Change> {
        let Self::Other(change) = self else { return None };
        Some(change)
    }

    pub fn settings(&self) -> Option<(Target, Keys)> {
        match self {
            Self::Topic(topics::Change::Set { topic, key, new, .. }) => {
                Some((Target::Topic(topic.clone()), vec![(key.clone(), new.clone())]))
            }
            Self::Topic(_) => None,
            Self::Other(change) => change.settings(),
        }
    }

    /// One change for the keys or the entries of both, if they belong together.
    fn merge(&self, next: &Self) -> Option<Self> {
        if let (Self::Other(one), Self::Other(other)) = (self, next)
            && let Some(merged) = one.merge_last(other)
        {
            return Some(merged.into());
        }

        let ((target, keys), (other, more)) = self.settings().zip(next.settings())?;
        (target == other && self.is_removal() == next.is_removal()).then(|| {
            Self::Other(change::Change::new(
                Kind::Set,
                target.to_string(),
                Action::SetKeys(target, [keys, more].concat()),
            ))
        })
    }

    pub fn line(&self) -> Line {
        match self {
            Self::Topic(change) => change.line(),
            Self::Other(change) => change.line(),
        }
    }
}

impl From<topics::Change> for PlannedChange {
    fn from(change: topics::Change) -> Self {
        Self::Topic(change)
    }
}

impl From<change::Change> for PlannedChange {
    fn from(change: change::Change) -> Self {
        Self::Other(change)
    }
}

/// The changes as they are sent.
pub(super) fn requests(changes: impl IntoIterator<Item = PlannedChange>) -> Vec<PlannedChange> {
    let mut requests: Vec<PlannedChange> = Vec::new();
    for change in changes
        .into_iter()
        .filter(|change| !matches!(change, PlannedChange::Other(change) if change.is_only_shown()))
    {
        let merged = requests.last().and_then(|last| last.merge(&change));
        requests.truncate(requests.len() - usize::from(merged.is_some()));
        requests.push(merged.unwrap_or(change));
    }
    requests
}
