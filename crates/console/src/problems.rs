//! Problems of a cluster, derived from its state and history.

use serde::Serialize;
use utoipa::ToSchema;

use chronik_admin::{
    command_line::command,
    units::{count, duration, plural},
};

use crate::{
    history::{History, Key},
    snapshot::{GroupState, Snapshot},
    table::Row,
};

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

/// A problem, with the page and the command that show more.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct Problem {
    severity: Severity,
    text: String,
    page: Option<String>,
    command: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, ToSchema)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(rename_all = "snake_case")]
pub(crate) enum Severity {
    /// Records or the availability are at risk.
    Bad,
    Warn,
}

impl Problem {
    fn new(severity: Severity, text: String, page: &str, command: &str) -> Self {
        let known = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        Self { severity, text, page: known(page), command: known(command) }
    }
}

/// The problems, the most severe ones first.
pub(crate) fn problems(
    snapshot: &Snapshot,
    history: &History,
    warnings: &[String],
) -> Vec<Problem> {
    let mut problems = Vec::new();
    if !snapshot.has_controller {
        let text =
            "The metadata quorum has no leader. Topics and leaders cannot change.".to_owned();
        problems.push(Problem::new(Severity::Bad, text, "/nodes", "chronik cluster status"));
    }
    for node in snapshot.nodes.iter().filter(|node| !node.is_active()) {
        let text = format!("Node {} is not active.", node.id);
        problems.push(Problem::new(Severity::Bad, text, "/nodes", "chronik cluster status"));
    }
    problems.extend(partitions(snapshot));
    problems.extend(disks(snapshot, history));
    problems.extend(groups(snapshot, history));
    let warning = |text: &String| Problem::new(Severity::Warn, text.clone(), "", "");
    problems.extend(warnings.iter().map(warning));
    problems.sort_by_key(|problem| problem.severity);
    problems
}

/// Encodes a name for a URL, because group IDs can contain any character.
fn encode(name: &str) -> String {
    let mut text = String::new();
    for byte in name.bytes() {
        match byte {
            b'0'..=b'9' | b'A'..=b'Z' | b'a'..=b'z' | b'-' | b'.' | b'_' => {
                text.push(char::from(byte));
            }
            _ => text.push_str(&format!("%{byte:02X}")),
        }
    }
    text
}

fn partitions(snapshot: &Snapshot) -> Vec<Problem> {
    let command = "chronik partition list --under-replicated";
    let total = |number: fn(&crate::snapshot::Totals) -> usize| {
        let topics = || snapshot.topics.busy().filter(|topic| number(&topic.totals) > 0);
        let names: Vec<&str> = topics().map(|topic| &**topic.name()).collect();
        let page = match names.as_slice() {
            [name] => format!("/topics/{name}"),
            _ => "/topics".to_owned(),
        };
        (topics().map(|topic| number(&topic.totals)).sum::<usize>(), page)
    };
    let mut problems = Vec::new();
    let (offline, page) = total(|totals| totals.offline);
    if offline > 0 {
        let verb = if offline == 1 { "has" } else { "have" };
        let text = format!("{} {verb} no leader and cannot be used.", plural(offline, "partition"));
        problems.push(Problem::new(Severity::Bad, text, &page, command));
    }
    let (under_replicated, page) = total(|totals| totals.under_replicated);
    if under_replicated > 0 {
        let verb = if under_replicated == 1 { "lacks" } else { "lack" };
        let text = format!("{} {verb} an in-sync replica.", plural(under_replicated, "partition"));
        problems.push(Problem::new(Severity::Warn, text, &page, command));
    }
    problems
}

fn disks(snapshot: &Snapshot, history: &History) -> Vec<Problem> {
    let command = command(&["topic", "list", "--sort", "size"]);
    let problem = |severity, text| Problem::new(severity, text, "/nodes", &command);
    let mut problems = Vec::new();
    for node in &snapshot.nodes {
        let disk = snapshot.disks.get(&node.id);
        let Some((total, free)) = disk.and_then(|disk| disk.total.zip(disk.free)) else { continue };
        if total > 0 && (free as f64) < total as f64 * FREE_MIN {
            let percent = 100 - free.saturating_mul(100) / total;
            let text = format!("The disk of node {} is {percent} % full.", node.id);
            problems.push(problem(Severity::Bad, text));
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
        .filter_map(|group| growth(group).map(|(behind, growth)| (behind, growth, &group.id)))
        .collect();
    slow.sort_by_key(|(behind, _, _)| std::cmp::Reverse(*behind));
    let problem = |(behind, growth, id): (i64, f64, &std::sync::Arc<str>)| {
        let (behind, growth) = (duration(behind), count(growth.round() as i64));
        let text = format!(
            "Consumer group {id} is {behind} behind and falling further behind ({growth} records/s)."
        );
        let command = command(&["why", "group", id]);
        Problem::new(Severity::Warn, text, &format!("/groups/{}", encode(id)), &command)
    };
    slow.into_iter().take(GROUPS_MAX).map(problem).collect()
}
