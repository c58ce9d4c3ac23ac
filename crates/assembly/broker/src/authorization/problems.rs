//! The problems of topics, for a client that may not describe the cluster.
//!
//! **Invariant:** the result names nothing but topics that the client may describe. The texts of problems can have the
//! names of other topics, of groups, of mirrors and of files, so only those of tables are passed on.

use chronik_core::feature::Feature as _;
use chronik_core::problem::{Problem, by_count};
use chronik_security::acl::Operation;

use crate::request::context::RequestContext;

const REMEDY: &str =
    "Ask a user who may describe the cluster. `chronik cluster health` shows that user the cause.";

/// The problems that concern a topic which the client may describe.
pub(crate) fn of_own_topics(ctx: &RequestContext, problems: &[Problem]) -> Vec<Problem> {
    let mut visible = Vec::new();
    for problem in problems {
        let named = problem.objects.iter().filter_map(|object| object.strip_prefix("topic/"));
        let topics: Vec<&str> =
            named.filter(|topic| ctx.allows_topic(Operation::Describe, topic)).collect();

        match topics.as_slice() {
            [] => {}
            [topic] if may_read_text(ctx, problem, topic) => {
                visible.push(Problem { cause: None, ..problem.clone() });
            }
            topics => visible.push(without_details(problem, topics)),
        }
    }

    // Several nodes can report the same for a topic.
    let mut ids = std::collections::BTreeSet::new();
    visible.retain(|problem| ids.insert(problem.id.clone()));
    visible
}

/// The problem of a table is only about that table, but can name its columns, which need Read.
fn may_read_text(ctx: &RequestContext, problem: &Problem, topic: &str) -> bool {
    let kinds = ctx.broker.features.tables.problem_kinds();
    kinds.iter().any(|kind| problem.is(kind))
        && problem.objects.len() == 1
        && ctx.allows_topic(Operation::Read, topic)
}

fn without_details(problem: &Problem, topics: &[&str]) -> Problem {
    let kind = &problem.kind;
    let count = topics.len();
    let have = by_count(count, "topic has", "topics have");

    let summary = Problem {
        id: format!("{kind}/{}", topics.join(",")),
        kind: kind.clone(),
        severity: problem.severity,
        text: format!("{count} {have} the problem {kind}."),
        since_ms: problem.since_ms,
        remedy: REMEDY.to_owned(),
        ..Problem::default()
    };
    summary.topics(topics.iter().copied())
}
