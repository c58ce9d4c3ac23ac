//! Report of a completed rebalance for the event log: its cause and its duration.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use chronik_types::Monotonic;

use super::GroupType;

/// The reason for a rebalance. Members are named by their client ID and host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RebalanceCause {
    Joined(String),
    Restarted(String),
    /// The group leader has joined again without changes, for example because a topic has new partitions.
    Requested(String),
    SubscriptionChanged(String),
    Left(String),
    SessionExpired(String),
    SyncMissing(String),
    /// A member of a modern group has not taken its next step within its rebalance timeout.
    RebalanceTimeout(String),
    AssignorChanged(String),
    TopicsChanged,
    ConfigChanged,
    /// Partitions of a share group have got their state.
    PartitionsInitialized,
    /// The group has become a classic group.
    Converted,
    TooManyMembers,
    Restored,
    TopicRestored,
    AssignmentNotStored,
}

impl fmt::Display for RebalanceCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Joined(member) => write!(f, "{member} joined"),
            Self::Restarted(member) => write!(f, "{member} restarted"),
            Self::Requested(member) => write!(f, "{member} requested it as group leader"),
            Self::SubscriptionChanged(member) => write!(f, "{member} changed its subscription"),
            Self::Restored => write!(f, "the cluster was restored"),
            Self::TopicRestored => write!(f, "one of its topics was restored"),
            Self::Left(member) => write!(f, "{member} left"),
            Self::SessionExpired(member) => write!(f, "{member} missed its heartbeats"),
            Self::SyncMissing(member) => write!(f, "{member} did not request its assignment"),
            Self::RebalanceTimeout(member) => write!(f, "{member} exceeded its rebalance timeout"),
            Self::AssignorChanged(member) => write!(f, "{member} requested another assignor"),
            Self::TopicsChanged => f.write_str("its topics changed"),
            Self::ConfigChanged => f.write_str("its configuration changed"),
            Self::PartitionsInitialized => f.write_str("new partitions became ready"),
            Self::Converted => f.write_str("it returned to the classic protocol"),
            Self::TooManyMembers => f.write_str("it has more members than group.max.size permits"),
            Self::AssignmentNotStored => f.write_str("its assignment could not be stored"),
        }
    }
}

/// A rebalance that is not complete.
#[derive(Clone, Debug)]
pub(super) struct StartedRebalance {
    pub since: Monotonic,
    pub cause: RebalanceCause,
    /// The first member that was removed because it had not joined or responded in time.
    pub missing: Option<String>,
}

impl StartedRebalance {
    pub fn new(since: Monotonic, cause: RebalanceCause) -> Self {
        Self { since, cause, missing: None }
    }

    /// Notes a further cause, if it is the failure of a member.
    pub fn add_cause(&mut self, cause: RebalanceCause) {
        if let RebalanceCause::SessionExpired(member) | RebalanceCause::RebalanceTimeout(member) =
            cause
        {
            self.missing.get_or_insert(member);
        }
    }

    pub fn complete(
        &self,
        group: &Arc<str>,
        group_type: GroupType,
        members: usize,
        now: Monotonic,
    ) -> Rebalance {
        Rebalance {
            group: Arc::clone(group),
            group_type,
            duration: now.since(self.since),
            members,
            cause: self.cause.clone(),
            missing: self.missing.clone(),
        }
    }
}

/// A completed rebalance. Its text is a sentence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rebalance {
    /// The ID of the group.
    pub group: Arc<str>,
    /// The type of the group.
    pub group_type: GroupType,
    duration: Duration,
    members: usize,
    cause: RebalanceCause,
    missing: Option<String>,
}

impl Rebalance {
    /// Whether a member has failed.
    #[must_use]
    pub fn is_failure(&self) -> bool {
        self.missing.is_some()
            || matches!(
                self.cause,
                RebalanceCause::SessionExpired(_)
                    | RebalanceCause::SyncMissing(_)
                    | RebalanceCause::RebalanceTimeout(_)
                    | RebalanceCause::AssignmentNotStored
            )
    }
}

impl fmt::Display for Rebalance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.members {
            0 => write!(f, "The group has no members any more because {}", self.cause)?,
            _ => {
                let time = match self.duration.as_millis() {
                    millis @ 0..1_000 => format!("{millis} ms"),
                    _ => format!("{:.1} s", self.duration.as_secs_f64()),
                };
                write!(f, "The group rebalanced in {time} because {}", self.cause)?;
            }
        }
        match &self.missing {
            Some(member) => {
                let step = if self.group_type == GroupType::Classic { "join" } else { "respond" };
                write!(f, "; {member} did not {step} in time and was removed.")
            }
            None => f.write_str("."),
        }
    }
}
