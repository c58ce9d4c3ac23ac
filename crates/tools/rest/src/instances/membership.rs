//! The membership of an instance in its group. It joins in the background, so that an idle instance delays no rebalance.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use chronik_client::{Client, Generation, Member, PartitionName, Topics};
use chronik_java_regex::JavaRegex;
use tokio::{
    sync::{oneshot, watch},
    task::JoinHandle,
    time::{sleep, timeout},
};

use crate::{
    error::{ApiError, Result, code},
    lasting_client::LastingClient,
};

/// The partitions of an instance whose node has crashed stand still for this time. Kafka's default is 45 s.
const SESSION_TIMEOUT: Duration = Duration::from_secs(10);
/// The time for which a request waits for the end of a rebalance.
const ASSIGNMENT_TIMEOUT: Duration = Duration::from_secs(10);
const FAILURE_PAUSE: Duration = Duration::from_secs(2);
/// The time after which a pattern finds new topics.
const PATTERN_INTERVAL: Duration = Duration::from_secs(10);
/// Limit of the work to match a pattern with all topics.
const PATTERN_STEPS_MAX: usize = 20_000_000;

#[derive(Clone)]
pub(super) enum Subscription {
    Topics(Vec<String>),
    /// With its text.
    Pattern(String, Arc<JavaRegex>),
}

/// The partitions of an instance.
#[derive(Clone, Default)]
pub(super) struct Assignment {
    pub generation: Generation,
    /// With the generation since which the instance has had each of them without a break.
    pub partitions: BTreeMap<PartitionName, i32>,
}

#[derive(Clone, Default)]
struct Status {
    topics: Vec<String>,
    assignment: Assignment,
    phase: Phase,
}

#[derive(Clone, Default)]
enum Phase {
    #[default]
    Joining,
    Stable,
    /// The member tries again, because rights and groups can change.
    Refused(ApiError),
}

pub(super) struct Membership {
    pub subscription: Subscription,
    pub client: LastingClient,
    /// Whether a poll has waited for the first assignment.
    pub has_waited: bool,
    status: watch::Receiver<Status>,
    /// The task leaves the group when this is dropped.
    stay: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl Subscription {
    pub fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Topics(own), Self::Topics(other)) => own == other,
            (Self::Pattern(own, _), Self::Pattern(other, _)) => own == other,
            _ => false,
        }
    }

    /// The topics, in the order of their names.
    pub async fn topics(&self, client: &Client) -> Result<Vec<String>> {
        let pattern = match self {
            Self::Topics(topics) => return Ok(topics.clone()),
            Self::Pattern(_, pattern) => Arc::clone(pattern),
        };

        let all = client.metadata(Topics::All).await?.topics;
        chronik_env::background(move || {
            let too_slow =
                |_| ApiError::bad_request("`topic_pattern` needs too much time; simplify it.");
            let mut steps = PATTERN_STEPS_MAX;
            let mut matching = Vec::new();
            for topic in all.iter().filter(|topic| !topic.is_internal) {
                if pattern.finds(&topic.name, &mut steps).map_err(too_slow)? {
                    matching.push(topic.name.to_string());
                }
            }
            Ok(matching)
        })
        .await
    }

    /// Completes with the topics of a pattern when they differ from these.
    async fn other_topics(&self, client: &Client, known: &[String]) -> Vec<String> {
        loop {
            sleep(PATTERN_INTERVAL).await;
            match self.topics(client).await {
                Ok(topics) if topics != known => return topics,
                _ => {}
            }
        }
    }
}

impl Assignment {
    /// The assignment after a join. If the member has missed a generation, another one can have read its partitions.
    fn followed_by(&self, generation: Generation, partitions: Vec<PartitionName>) -> Self {
        let is_unbroken = generation.member_id == self.generation.member_id
            && (0..=1).contains(&generation.id.saturating_sub(self.generation.id));
        let with_start = |name: PartitionName| {
            let since = self.partitions.get(&name).copied().filter(|_| is_unbroken);
            (name, since.unwrap_or(generation.id))
        };
        Self { partitions: partitions.into_iter().map(with_start).collect(), generation }
    }
}

impl Membership {
    /// `topics` are the current ones of the subscription.
    pub fn start(
        client: LastingClient,
        group: &str,
        subscription: Subscription,
        topics: Vec<String>,
    ) -> Self {
        let (sender, status) =
            watch::channel(Status { topics: topics.clone(), ..Status::default() });
        let (stay, is_dropped) = oneshot::channel();
        let mut member = Member::new(&client.client, group, topics);
        member.session_timeout = SESSION_TIMEOUT;

        let of_task = (client.client.clone(), subscription.clone());
        let task = tokio::spawn(async move {
            let (client, subscription) = of_task;
            tokio::select! {
                () = take_part(&mut member, &client, &subscription, &sender) => {}
                _ = is_dropped => {}
            }
            // After an error, the membership expires.
            let _ = member.leave().await;
        });
        Self { subscription, client, has_waited: false, status, stay, task }
    }

    pub async fn leave(self) {
        drop(self.stay);
        let _ = self.task.await;
    }

    pub fn topics(&self) -> Vec<String> {
        self.status.borrow().topics.clone()
    }

    /// The last assignment, also during a rebalance.
    pub fn latest(&self) -> Assignment {
        self.status.borrow().assignment.clone()
    }

    /// `None` during a rebalance. [`Self::changed`] waits for the next state.
    pub fn current(&mut self) -> Result<Option<Assignment>> {
        let status = self.status.borrow_and_update();
        match &status.phase {
            Phase::Joining => Ok(None),
            Phase::Stable => Ok(Some(status.assignment.clone())),
            Phase::Refused(error) => Err(error.clone()),
        }
    }

    pub async fn changed(&mut self) {
        if self.status.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Waits for the end of a rebalance.
    pub async fn stable(&mut self) -> Result<Assignment> {
        let wait = async {
            loop {
                if let Some(assignment) = self.current()? {
                    return Ok(assignment);
                }
                self.changed().await;
            }
        };
        timeout(ASSIGNMENT_TIMEOUT, wait).await.unwrap_or_else(|_| Err(rebalancing()))
    }
}

pub(super) fn rebalancing() -> ApiError {
    ApiError::new(code::UNAVAILABLE, "The group is rebalancing; try again.")
}

/// Joins after each rebalance, and never returns.
async fn take_part(
    member: &mut Member,
    client: &Client,
    subscription: &Subscription,
    status: &watch::Sender<Status>,
) {
    loop {
        let partitions = match member.join().await.map_err(ApiError::of_group) {
            Ok(partitions) => partitions,
            Err(error) => {
                let phase =
                    if error.is_temporary() { Phase::Joining } else { Phase::Refused(error) };
                status.send_modify(|status| status.phase = phase);
                sleep(FAILURE_PAUSE).await;
                continue;
            }
        };
        status.send_modify(|status| {
            status.assignment = status.assignment.followed_by(member.generation(), partitions);
            status.phase = Phase::Stable;
        });

        let known = member.topics.clone();
        tokio::select! {
            () = member.rebalance() => {}
            topics = subscription.other_topics(client, &known) => member.topics = topics,
        }
        status.send_modify(|status| {
            status.topics.clone_from(&member.topics);
            status.phase = Phase::Joining;
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_is_new_after_a_missed_generation() {
        let next = |before: &Assignment, member: &str, id, indexes: &[i32]| {
            let partitions = indexes.iter().map(|index| PartitionName::new("t", *index));
            before.followed_by(Generation { member_id: member.into(), id }, partitions.collect())
        };
        let starts = |assignment: Assignment| Vec::from_iter(assignment.partitions.into_values());

        let first = next(&Assignment::default(), "a", 4, &[0]);
        assert_eq!(starts(next(&first, "a", 5, &[0, 1])), [4, 5]);
        assert_eq!(starts(next(&first, "a", 6, &[0, 1])), [6, 6]);
        assert_eq!(starts(next(&first, "b", 5, &[0])), [5]);
    }
}
