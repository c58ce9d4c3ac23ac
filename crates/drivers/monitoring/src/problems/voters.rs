//! The problem of a metadata quorum that has fewer voters than the configuration of this node intends.

use std::collections::{BTreeMap, BTreeSet};

use chronik_core::Core;
use chronik_core::problem::{Problem, Severity, by_count, name_nodes};
use chronik_types::BrokerId;

use super::kinds::VOTERS_MISSING;

/// The smallest quorum that survives a failure.
const FAULT_TOLERANT_VOTERS: usize = 3;

pub(super) fn missing(core: &Core) -> Option<Problem> {
    // Without a leader, the membership can be outdated, and cannot be changed.
    if !core.metadata.has_leader_contact() {
        return None;
    }
    let options = &core.options;
    let own = core.metadata.member(options.node_id)?;
    let members = core.metadata.members().into_iter();
    let voters: BTreeSet<_> =
        members.filter(|member| member.voter).map(|member| member.node_id).collect();

    // Only the number counts, because a node with another ID can have replaced a configured voter.
    let mut endpoints = BTreeMap::new();
    let configured = &options.cluster.quorum.voters;
    if voters.len() < configured.len() {
        let missing = configured.iter().filter(|voter| !voters.contains(&voter.id));
        endpoints.extend(missing.map(|voter| (voter.id, voter.address.to_string())));
    }

    // With bootstrap servers, only the role tells that a node shall vote. Beside a complete quorum, it is a spare.
    let is_complete = voters.len() >= FAULT_TOLERANT_VOTERS && !voters.len().is_multiple_of(2);
    if options.cluster.roles.controller && !own.voter && !is_complete {
        endpoints.insert(own.node_id, own.member.endpoint);
    }

    let listener = options.controller_listeners.first().map_or("CONTROLLER", String::as_str);
    let mut problem = problem(voters.len(), &endpoints, listener)?;

    // A node that was never removed votes as soon as it runs. Scripts that start one node after the other wait for
    // a healthy cluster in between.
    let was_removed =
        |id: &BrokerId| core.metadata.member(*id).is_some_and(|known| !known.member.promotable);
    if !endpoints.keys().any(was_removed) {
        problem.set_severity(Severity::Notice);
        problem.remedy = "Start the missing nodes. They become voters by themselves.".to_owned();
        problem.command = None;
    }
    Some(problem)
}

/// `missing` has the address of each node that should vote.
fn problem(voters: usize, missing: &BTreeMap<BrokerId, String>, listener: &str) -> Option<Problem> {
    let (first, address) = missing.first_key_value()?;
    let command = format!("chronik cluster voters add {first} {listener}://{address}");

    let nodes: BTreeSet<_> = missing.keys().copied().collect();
    let survived = match voters.saturating_sub(1) / 2 {
        0 => "no failure".to_owned(),
        count => format!("only {count} {}", by_count(count, "failure", "failures")),
    };
    let text = format!(
        "The metadata quorum lacks the vote of {}. With {voters} {}, it survives {survived}.",
        name_nodes(&nodes),
        by_count(voters, "voter", "voters"),
    );
    Some(Problem { command: Some(command), ..Problem::new(&VOTERS_MISSING, text).nodes(nodes) })
}
