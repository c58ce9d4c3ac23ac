//! The problems of this node while the controller finds one of its disks much slower than those of the others.

use chronik_controller::SLOW_SYNC_TIME;
use chronik_core::Core;
use chronik_core::problem::Problem;
use chronik_metadata::DiskSpeed;

use super::kinds::{DISK_SLOW, SLOW_NODE_BEHIND};

pub(super) fn problems(core: &Core) -> Vec<Problem> {
    let node = core.options.node_id;
    let speed = core.disk_speed();
    let state = match speed {
        DiskSpeed::Normal => return Vec::new(),
        DiskSpeed::Slow => "Writes to the partitions of the node wait for it.",
        DiskSpeed::Excluded => {
            "The node is excluded from the in-sync sets that have enough other replicas. All other partitions still wait for it."
        }
        DiskSpeed::Returning => "Its replicas are returning to the in-sync sets.",
    };

    let cause = match core.sync_times.slowest().filter(|sync| sync.time >= SLOW_SYNC_TIME / 2) {
        Some(sync) => format!(
            "The disk of node {node} ({}) takes {} ms for a sync, much longer than those of the other nodes.",
            sync.directory.display(),
            sync.time.as_millis()
        ),
        // Nothing has moved. When all disks recover together, the last one looks slow for a moment.
        None if speed == DiskSpeed::Slow => return Vec::new(),
        None => format!("A disk of node {node} was slow, and has just recovered."),
    };
    let slow = Problem::of_node(&DISK_SLOW, node, format!("{cause} {state}"));

    // After a stall, the controller keeps the node out of the in-sync sets for a while.
    if !core.replication.links.is_behind(core.now()) && !core.disk_health().was_stalled {
        return vec![slow];
    }

    let text =
        format!("Node {node} does not keep up with its leaders, so it cannot take over soon.");
    // Not a consequence of the first problem, because the remedies of those are not shown.
    vec![slow, Problem::of_node(&SLOW_NODE_BEHIND, node, text)]
}
