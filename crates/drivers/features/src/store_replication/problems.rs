//! The problems of replication through the store. They cost money, and put no record at risk.

use chronik_core::kinds;
use chronik_core::problem::Problem;
use chronik_core::replication::store_route::topics_for_store;
use chronik_types::BrokerId;

use super::StoreReplication;
use super::objects::Objects;

kinds! {
    FAILING: "store_replication_failing", Warn,
        "Resolve the cause; the node returns to the store by itself. No record is at risk. To stop using the store, set cross.rack.replication=direct.",
        "chronik doctor";
    PARTLY_DIRECT: "store_replication_partly_direct", Notice,
        "The log output of this node or of its followers names the requests that were too slow or have failed. No record is at risk.";
    UNCONFIGURED: "store_replication_unconfigured", Notice,
        "Set the missing key on this node, and restart it. Or set cross.rack.replication=direct.";
}

const COST: &str = "A cloud bills these records as traffic between zones.";

/// The reason why this node replicates directly although topics ask for the store. Little traffic is no problem.
pub(super) fn of_node(feature: &StoreReplication) -> Option<Problem> {
    let core = &feature.core;
    let node = core.options.node_id;
    let image = core.image();
    if image.broker(node).is_none() || image.brokers().count() < 2 {
        return None;
    }

    let unconfigured = |key| {
        let text = format!(
            "Node {node} has no {key}, so cross.rack.replication=store has no effect on it. {COST}"
        );
        Problem::of_node(&UNCONFIGURED, node, text)
    };
    let problem = match (&feature.objects, &core.options.rack) {
        (None, _) => unconfigured("remote.log.storage.url"),
        (_, None) => unconfigured("broker.rack"),
        (Some(objects), Some(_)) => {
            failing(objects, node).or_else(|| partly_direct(feature, node))?
        }
    };

    let problem = problem.topics(topics_for_store(core, &image));
    (problem.topic_count > 0).then_some(problem)
}

fn failing(objects: &Objects, node: BrokerId) -> Option<Problem> {
    let cause = objects.lasting_failure()?;
    let text = format!(
        "Node {node} often or always replicates directly instead of through the object store. {cause} {COST}"
    );
    Some(Problem::of_node(&FAILING, node, text))
}

/// Only a notice, because it outlasts its cause by up to five minutes.
fn partly_direct(feature: &StoreReplication, node: BrokerId) -> Option<Problem> {
    let percent = 100.0 * feature.direct_share.lock().high()?;
    let text = format!(
        "In the last minutes, node {node} has sent {percent:.0} % of the bytes for the object store directly to its followers. {COST}"
    );
    Some(Problem::of_node(&PARTLY_DIRECT, node, text))
}
