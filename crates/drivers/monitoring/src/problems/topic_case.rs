//! The problem of replicas that need the same directory on a volume that ignores case.

use std::collections::{BTreeMap, BTreeSet};

use chronik_core::Core;
use chronik_core::problem::Problem;

use super::kinds::TOPIC_CASE_CONFLICT;

/// Visits all partitions if this node has such a volume.
pub(super) fn conflict(core: &Core) -> Option<Problem> {
    if !core.storage.ignores_case() {
        return None;
    }

    let node = core.options.node_id;
    let image = core.image();
    let mut by_directory = BTreeMap::new();
    let mut conflicting = BTreeSet::new();
    for (topic, index, _) in
        image.partitions().filter(|(_, _, partition)| partition.replicas.contains(&node))
    {
        if let Some(other) =
            by_directory.insert((topic.name.to_ascii_lowercase(), index), &*topic.name)
        {
            conflicting.extend([other, &*topic.name]);
        }
    }
    if conflicting.is_empty() {
        return None;
    }

    let text = format!(
        "A data directory of node {node} ignores case, so it cannot store topics whose names differ only in case."
    );
    Some(Problem::of_node(&TOPIC_CASE_CONFLICT, node, text).topics(conflicting))
}
