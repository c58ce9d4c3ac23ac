//! Problems of a cluster: the list that the nodes of Chronik Stream compute, or what the metadata of another cluster shows.

use std::collections::BTreeSet;

use chronik_client::{Client, Connection, Error, Rejection};
use chronik_protocol::messages::{DescribeClusterProblem, DescribeClusterRequest};

use serde::Serialize;

use crate::{
    Result,
    lookup::Unchecked,
    rights::Right,
    status::{self, Status, UnhealthyPartition},
    units::plural,
};

/// The kind of problem whose nodes do not respond.
pub(crate) const NODE_DOWN: &str = "node_down";
/// The kind of problem of a metadata quorum without a leader.
pub(crate) const NO_QUORUM: &str = "no_quorum";

/// The urgency of a problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// Records or their availability are at risk.
    Bad,
    /// The cluster works with less redundancy, or a part of it waits.
    Warn,
    /// The cluster is healthy, but needs an operator to stay so.
    Notice,
}

/// A problem. In a list, consequences follow their cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Problem {
    /// Unique in a list, and constant while the problem lasts.
    pub id: String,
    /// The kind, as in the metric `chronik_problems`.
    pub kind: String,
    /// The urgency.
    pub severity: Severity,
    /// A sentence that says what is wrong.
    pub text: String,
    /// The start; unknown for Apache Kafka.
    pub since_ms: Option<i64>,
    /// The affected objects, such as `node/3` and `topic/orders`.
    pub objects: Vec<String>,
    /// The number of affected topics, including those that `objects` omits.
    pub topic_count: usize,
    /// What to do.
    pub remedy: String,
    /// A command that shows more, or that ends the problem.
    pub command: Option<String>,
    /// The ID of the problem whose consequence this is.
    pub cause: Option<String>,
}

impl Problem {
    fn new(problem: &DescribeClusterProblem<'_>) -> Self {
        Self {
            id: problem.id.to_string(),
            kind: problem.kind.to_string(),
            severity: match &*problem.severity {
                "bad" => Severity::Bad,
                "notice" => Severity::Notice,
                _ => Severity::Warn,
            },
            text: problem.text.to_string(),
            since_ms: Some(problem.since_ms).filter(|time| *time >= 0),
            objects: problem.objects.iter().map(ToString::to_string).collect(),
            topic_count: usize::try_from(problem.topic_count).unwrap_or(0),
            remedy: problem.remedy.to_string(),
            command: problem.command.as_ref().map(ToString::to_string),
            cause: problem.cause.as_ref().map(ToString::to_string),
        }
    }

    /// Whether the cluster is not healthy because of it.
    #[must_use]
    pub fn is_unhealthy(&self) -> bool {
        self.severity != Severity::Notice
    }

    /// The names of the affected topics.
    pub fn topics(&self) -> impl Iterator<Item = &str> {
        self.objects.iter().filter_map(|object| object.strip_prefix("topic/"))
    }

    /// The IDs of the affected nodes.
    pub fn nodes(&self) -> impl Iterator<Item = i32> {
        self.objects.iter().filter_map(|object| object.strip_prefix("node/")?.parse().ok())
    }
}

/// The nodes that do not respond.
#[must_use]
pub fn down_nodes(problems: &[Problem]) -> Vec<i32> {
    problems.iter().filter(|problem| problem.kind == NODE_DOWN).flat_map(Problem::nodes).collect()
}

/// The list of the nodes, as far as this user gets it.
#[derive(Clone, Debug)]
pub enum Report {
    /// All problems.
    Whole(Vec<Problem>),
    /// Only the problems of the topics that the user may describe, because the user may not describe the cluster.
    OfOwnTopics(Vec<Problem>),
    /// The cluster has no list, because it is Apache Kafka.
    Missing,
}

impl Report {
    /// Requests the list.
    ///
    /// # Errors
    /// See [`chronik_client::Error`].
    pub async fn read(client: &Client) -> Result<Self> {
        if !Right::DESCRIBE_CLUSTER.is_refused(client).await? {
            return Ok(of_cluster(client).await?.map_or(Self::Missing, Self::Whole));
        }

        let request = DescribeClusterRequest { include_topic_problems: true, ..Default::default() };
        let problems = reported_by(&client.any().await?, &request).await?;
        Ok(Self::OfOwnTopics(problems.unwrap_or_default()))
    }

    /// The problems in the list.
    pub fn into_problems(self, unchecked: &mut Unchecked) -> Vec<Problem> {
        match self {
            Self::Whole(problems) => problems,
            Self::OfOwnTopics(problems) => {
                let what = "the problems outside the user's topics";
                Right::DESCRIBE_CLUSTER.refusal::<()>().or_note(what, unchecked);
                problems
            }
            Self::Missing => Vec::new(),
        }
    }

    /// The same, completed by the symptoms in the metadata unless the list is whole.
    pub fn with_symptoms(self, symptoms: &Symptoms<'_>, unchecked: &mut Unchecked) -> Vec<Problem> {
        if let Self::Whole(problems) = self {
            return problems;
        }

        // A symptom counts the partitions of all visible topics, and has a remedy.
        let mut problems = symptoms.problems();
        let mut listed = self.into_problems(unchecked);
        listed.retain(|one| problems.iter().all(|symptom| symptom.kind != one.kind));
        problems.extend(listed);
        problems
    }
}

/// The problems that a node reports, and those that the metadata shows if that list is not whole.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn read(client: &Client, unchecked: &mut Unchecked) -> Result<Vec<Problem>> {
    let report = Report::read(client).await?;
    if let Report::Whole(problems) = report {
        return Ok(problems);
    }

    let (status, _) = status::read(client).await?;
    unchecked.include(&status.unchecked);
    Ok(report.with_symptoms(&Symptoms::of(&status), unchecked))
}

/// The whole list, which needs the right to describe the cluster. `None` as for [`Report::Missing`].
pub(crate) async fn of_cluster(client: &Client) -> Result<Option<Vec<Problem>>> {
    let request = DescribeClusterRequest { include_problems: true, ..Default::default() };
    let any = client.any().await?;
    match reported_by(&any, &request).await {
        Err(Error::Unsupported { .. }) => Ok(None),
        outcome => outcome,
    }
}

async fn reported_by(
    broker: &Connection,
    request: &DescribeClusterRequest,
) -> Result<Option<Vec<Problem>>> {
    let reply = broker.call(request).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about("problems of the cluster"))?;
    Ok(response.has_problem_list.then(|| response.problems.iter().map(Problem::new).collect()))
}

/// The state in the metadata of any cluster. It is old if the quorum is lost.
#[derive(Debug, Default)]
pub struct Symptoms<'t> {
    /// Whether the metadata quorum has a leader.
    pub has_leader: bool,
    /// The nodes that are not active.
    pub inactive: Vec<i32>,
    /// The topics with partitions without a leader, each with their number.
    pub offline: Vec<(&'t str, usize)>,
    /// The same for partitions with a replica that is not in sync.
    pub under_replicated: Vec<(&'t str, usize)>,
}

impl<'t> Symptoms<'t> {
    /// The symptoms in the state of a cluster.
    #[must_use]
    pub fn of(status: &'t Status) -> Self {
        let topics = |is_offline: bool| {
            let is_counted =
                |partition: &&UnhealthyPartition| partition.leader.is_none() == is_offline;
            status
                .unhealthy
                .iter()
                .filter(is_counted)
                .map(|partition| (partition.topic.as_str(), 1))
                .collect()
        };
        let inactive = status.nodes.iter().filter(|node| !node.is_active());
        Self {
            has_leader: status.leader.is_some(),
            inactive: inactive.map(|node| node.id).collect(),
            offline: topics(true),
            under_replicated: topics(false),
        }
    }

    /// The problems, without starts and causes.
    #[must_use]
    pub fn problems(&self) -> Vec<Problem> {
        let new = |kind: &str, severity, text: String, remedy: &str, command: &str| Problem {
            id: kind.to_owned(),
            kind: kind.to_owned(),
            severity,
            text,
            since_ms: None,
            objects: Vec::new(),
            topic_count: 0,
            remedy: remedy.to_owned(),
            command: Some(command.to_owned()),
            cause: None,
        };

        let mut problems = Vec::new();
        if !self.has_leader {
            let text = "The metadata quorum has no leader.".to_owned();
            let remedy = "A majority of the voters must run and reach each other.";
            problems.push(new(NO_QUORUM, Severity::Bad, text, remedy, "chronik cluster status"));
        }

        problems.extend(self.inactive.iter().map(|node| {
            let text = format!("Node {node} is not active.");
            let remedy = "Start the node.";
            let problem =
                new("node_inactive", Severity::Bad, text, remedy, "chronik cluster status");
            let id = format!("node_inactive/{node}");
            let objects = vec![format!("node/{node}")];
            Problem { id, objects, ..problem }
        }));

        for (topics, kind, severity, state) in [
            (
                &self.offline,
                "partitions_offline",
                Severity::Bad,
                "no leader and cannot be read or written",
            ),
            (
                &self.under_replicated,
                "under_replicated",
                Severity::Warn,
                "a replica that is not in sync",
            ),
        ] {
            let count: usize = topics.iter().map(|(_, count)| count).sum();
            if count == 0 {
                continue;
            }

            let verb = if count == 1 { "has" } else { "have" };
            let text = format!("{} {verb} {state}.", plural(count, "partition"));
            let remedy = match self.inactive.is_empty() {
                true => {
                    "All nodes run. A replica can be catching up, or its disk can be slow or have failed."
                }
                false => "Start the nodes of the missing replicas.",
            };
            let problem =
                new(kind, severity, text, remedy, "chronik partition list --under-replicated");
            let names: BTreeSet<_> =
                topics.iter().map(|(name, _)| format!("topic/{name}")).collect();
            let topic_count = names.len();
            let objects = names.into_iter().collect();
            problems.push(Problem { topic_count, objects, ..problem });
        }
        problems
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn symptoms_name_nodes_and_partitions() {
        assert_eq!(Symptoms { has_leader: true, ..Symptoms::default() }.problems(), []);
        let symptoms = Symptoms {
            has_leader: false,
            inactive: vec![2],
            offline: vec![("a", 1)],
            under_replicated: vec![("a", 1), ("a", 1), ("b", 2)],
        };
        let problems = symptoms.problems();
        let expected = [
            "The metadata quorum has no leader.",
            "Node 2 is not active.",
            "1 partition has no leader and cannot be read or written.",
            "4 partitions have a replica that is not in sync.",
        ];
        assert_eq!(problems.iter().map(|one| &one.text).collect::<Vec<_>>(), expected);
        assert_eq!(problems[3].topics().collect::<Vec<_>>(), ["a", "b"]);
    }
}
