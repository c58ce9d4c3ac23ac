//! Problems on the overview: the list of the cluster, and hints from the history of the console.

use std::time::Duration;

use chronik_client::GroupType;
use serde::Serialize;
use utoipa::ToSchema;

use chronik_admin::{
    command_line::command,
    lookup::Unchecked,
    problems::{self as list, Symptoms},
    units::{count, duration},
};

use crate::{
    failure::Result,
    history::{History, Key},
    snapshot::{GroupState, Snapshot, Totals},
    table::Row,
    view::View,
};

/// Time limit for the list. A node waits up to two seconds for the others, twice if a check is running.
const TIMEOUT: Duration = Duration::from_secs(6);
/// Limit of the topics that a problem names.
const TOPICS_MAX: usize = 8;
/// Limit of the groups that the overview names.
const GROUPS_MAX: usize = 5;
/// Groups that are less behind are not reported.
const BEHIND_MIN_MS: i64 = 60_000;
/// The steps of the history over which the lag must grow: two minutes.
const GROWTH_STEPS: i64 = 12;
/// A disk with a smaller part of free space is reported.
const FREE_MIN: f64 = 0.1;
/// A disk that will be full earlier is reported.
const FULL_SOON_MS: i64 = 24 * 60 * 60_000;

/// A problem, with the page and the command that show more. Consequences follow their cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct Problem {
    severity: Severity,
    text: String,
    page: Option<String>,
    command: Option<String>,
    /// As in the metric `chronik_problems`; `null` for hints of the console.
    kind: Option<String>,
    /// Whether the cluster is not healthy because of it.
    is_outage: bool,
    is_consequence: bool,
    since_ms: Option<i64>,
    /// The first of the affected topics.
    topics: Vec<String>,
    topic_count: usize,
    remedy: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Severity {
    /// Records or the availability are at risk.
    Bad,
    Warn,
}

impl Problem {
    /// A hint, which follows from the history or the configuration of the console.
    fn new(severity: Severity, text: String, page: &str, command: &str) -> Self {
        let known = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        Self {
            severity,
            text,
            page: known(page),
            command: known(command),
            kind: None,
            is_outage: false,
            is_consequence: false,
            since_ms: None,
            topics: Vec::new(),
            topic_count: 0,
            remedy: None,
        }
    }

    fn listed(problem: list::Problem) -> Self {
        let topics: Vec<_> = problem.topics().take(TOPICS_MAX).map(str::to_owned).collect();
        let mirror = problem.objects.iter().find_map(|object| object.strip_prefix("mirror/"));
        let page = match (mirror, topics.as_slice()) {
            (Some(name), _) => format!("/mirrors/{}", encode(name)),
            _ if problem.objects.iter().any(|object| object.starts_with("connect/")) => {
                "/connectors".to_owned()
            }
            (_, []) => "/nodes".to_owned(),
            (_, [name]) => format!("/topics/{}", encode(name)),
            _ => "/topics".to_owned(),
        };
        Self {
            severity: match problem.severity {
                list::Severity::Bad => Severity::Bad,
                list::Severity::Warn | list::Severity::Notice => Severity::Warn,
            },
            is_outage: problem.is_unhealthy(),
            is_consequence: problem.cause.is_some(),
            text: problem.text,
            page: Some(page),
            command: problem.command,
            kind: Some(problem.kind),
            since_ms: problem.since_ms,
            topics,
            topic_count: problem.topic_count,
            remedy: Some(problem.remedy),
        }
    }
}

/// The list of the nodes, as the user of a view gets it.
pub(crate) enum Reported {
    Known(list::Report),
    /// The request failed for this reason.
    Failed(String),
}

impl Reported {
    /// Requests the list. Snapshots do not contain it, because a node that does not respond delays them.
    pub async fn read(view: &View) -> Result<Self> {
        Ok(match tokio::time::timeout(TIMEOUT, list::Report::read(view.client().await?)).await {
            Ok(Ok(report)) => Self::Known(report),
            Ok(Err(error)) => Self::Failed(error.to_string()),
            Err(_) => Self::Failed("the cluster does not respond".to_owned()),
        })
    }

    pub fn has_outage(&self) -> bool {
        matches!(self, Self::Known(list::Report::Whole(list)) if list.iter().any(list::Problem::is_unhealthy))
    }
}

/// The problems of the cluster, then the hints of the console.
pub(crate) fn problems(
    reported: Reported,
    snapshot: &Snapshot,
    history: &History,
    warnings: &[String],
    unchecked: &mut Unchecked,
) -> Vec<Problem> {
    let has_list = matches!(reported, Reported::Known(list::Report::Whole(_)));
    let mut problems: Vec<_> = match reported {
        Reported::Known(list::Report::Whole(list)) => {
            join_store_outages(list).into_iter().map(Problem::listed).collect()
        }
        Reported::Known(report) => {
            let list = report.with_symptoms(&symptoms(snapshot), unchecked);
            list.into_iter().map(Problem::listed).collect()
        }
        Reported::Failed(reason) => {
            let text = format!("The state of the cluster is unknown: {reason}.");
            let problem = Problem::new(Severity::Bad, text, "", "chronik doctor");
            vec![Problem { is_outage: true, ..problem }]
        }
    };
    problems.extend(disks(snapshot, history, has_list));
    problems.extend(groups(snapshot, history));
    let warning = |text: &String| Problem::new(Severity::Warn, text.clone(), "", "");
    problems.extend(warnings.iter().map(warning));
    problems
}

/// Each node reports the object store for itself, with a text that begins with `Node 1: `.
fn join_store_outages(list: Vec<list::Problem>) -> Vec<list::Problem> {
    const KINDS: [&str; 3] = ["tier_unavailable", "tier_foreign_catalog", "tier_behind"];
    let mut joined: Vec<list::Problem> = Vec::new();
    for problem in list {
        let is_same = |first: &&mut list::Problem| {
            (&first.kind, &first.remedy) == (&problem.kind, &problem.remedy)
                && KINDS.contains(&&*first.kind)
        };
        let Some(first) = joined.iter_mut().find(is_same) else {
            joined.push(problem);
            continue;
        };
        first.objects.extend(problem.objects);
        first.objects.sort();
        first.objects.dedup();
        first.topic_count = first.topics().count().max(first.topic_count).max(problem.topic_count);
        first.since_ms = first.since_ms.into_iter().chain(problem.since_ms).min();
        let nodes: Vec<_> = first.nodes().map(|node| node.to_string()).collect();
        let reason = first.text.split_once(": ").map_or(&*first.text, |(_, reason)| reason);
        first.text = format!("Nodes {}: {reason}", nodes.join(", "));
    }
    joined
}

/// Encodes a name for a URL, because group IDs can contain any character.
fn encode(name: &str) -> String {
    let mut text = String::new();
    chronik_env::http::encode(name, &mut text);
    text
}

fn symptoms(snapshot: &Snapshot) -> Symptoms<'_> {
    let topics = |number: fn(&Totals) -> usize| {
        let topics = snapshot.topics.busy().filter(|topic| number(&topic.totals) > 0);
        topics.map(|topic| (&**topic.name(), number(&topic.totals))).collect()
    };
    let inactive = snapshot.nodes.iter().filter(|node| !node.is_active());
    Symptoms {
        has_leader: snapshot.has_controller,
        inactive: inactive.map(|node| node.id).collect(),
        offline: topics(|totals| totals.offline),
        under_replicated: topics(|totals| totals.under_replicated),
    }
}

/// Forecasts, and the disks that are nearly full unless the list of the nodes contains them.
fn disks(snapshot: &Snapshot, history: &History, has_list: bool) -> Vec<Problem> {
    let command = command(&["topic", "list", "--sort", "size"]);
    let problem = |severity, text| Problem::new(severity, text, "/nodes", &command);
    let mut problems = Vec::new();
    for node in &snapshot.nodes {
        let disk = snapshot.disks.get(&node.id);
        let Some((total, free)) = disk.and_then(|disk| disk.total.zip(disk.free)) else { continue };
        if total > 0 && (free as f64) < total as f64 * FREE_MIN {
            let percent = 100 - free.saturating_mul(100) / total;
            let text = format!("The disk of node {} is {percent} % full.", node.id);
            problems.extend((!has_list).then(|| problem(Severity::Bad, text)));
        } else if let Some(time) =
            history.zero_in_ms(&Key::Free(node.id)).filter(|time| *time < FULL_SOON_MS)
        {
            let time = duration(time);
            let text = format!(
                "The disk of node {} will be full in {time} at the rate of the last hour.",
                node.id
            );
            problems.push(problem(Severity::Warn, text));
        }
    }
    problems
}

/// The groups that fall further behind.
fn groups(snapshot: &Snapshot, history: &History) -> Vec<Problem> {
    let growth = |group: &GroupState| {
        let behind = group.total.behind_ms.filter(|behind| *behind >= BEHIND_MIN_MS)?;
        let growth = history.slope(&Key::Lag(group.id.clone()), GROWTH_STEPS)?;
        (growth >= 1.0).then_some((behind, growth))
    };
    let mut slow: Vec<_> = snapshot
        .groups
        .busy()
        .filter_map(|group| growth(group).map(|(behind, growth)| (behind, growth, group)))
        .collect();
    slow.sort_by_key(|(behind, _, _)| std::cmp::Reverse(*behind));
    let problem = |(behind, growth, group): (i64, f64, &GroupState)| {
        let id = &group.id;
        let kind = if group.kind == GroupType::Share { "Share" } else { "Consumer" };
        let (behind, growth) = (duration(behind), count(growth.round() as i64));
        let text = format!(
            "{kind} group {id} is {behind} behind and falling further behind ({growth} records/s)."
        );
        let command = command(&["why", "group", id]);
        Problem::new(Severity::Warn, text, &format!("/groups/{}", encode(id)), &command)
    };
    slow.into_iter().take(GROUPS_MAX).map(problem).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_outage_of_the_store_is_one_problem() {
        let of = |kind: &str, node: i64, topic: &str| list::Problem {
            id: format!("{kind}/{node}"),
            kind: kind.to_owned(),
            severity: list::Severity::Warn,
            text: format!("Node {node}: a request has failed: timeout"),
            since_ms: Some(10 - node),
            objects: vec![format!("node/{node}"), format!("topic/{topic}")],
            topic_count: 1,
            remedy: String::new(),
            command: None,
            cause: None,
        };
        let outage =
            [(1, "a"), (2, "b"), (3, "a")].map(|(node, topic)| of("tier_unavailable", node, topic));
        let others = [of("disk_full", 1, "a"), of("disk_full", 2, "a")];
        let joined = join_store_outages([&outage[..], &others].concat());
        assert_eq!(joined[0].text, "Nodes 1, 2, 3: a request has failed: timeout");
        assert_eq!((joined[0].topic_count, joined[0].since_ms), (2, Some(7)));
        assert_eq!(joined[1..], others);
    }
}
