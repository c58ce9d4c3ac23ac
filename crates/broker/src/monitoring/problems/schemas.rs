//! Faults of the schema registry. Those of its topic do not name the node, so that all nodes report the same one.

use std::time::Duration;

use chronik_config_keys::TopicConfig;
use chronik_registry::Counts;
use chronik_types::internal_topics::SCHEMAS;

use super::Problem;
use super::kinds::{SCHEMAS_EXPIRING, SCHEMAS_NEARLY_FULL, SCHEMAS_SKIPPED, SCHEMAS_UNREADABLE};
use crate::Broker;
use crate::schema_registry::bytes_max;

/// A change of the leader or a repair takes less time.
const FAILURE_AGE_MIN: Duration = Duration::from_secs(30);

pub(crate) fn of(broker: &Broker) -> Vec<Problem> {
    let counts = broker.schemas.replayed().image.counts();
    let mut found = Vec::from_iter(unreadable(broker));
    found.extend(skipped(&counts));
    if counts.schemas > 0 {
        found.extend([expiring(broker), nearly_full(broker, &counts)].into_iter().flatten());
    }
    found.into_iter().map(|problem| problem.topics([SCHEMAS])).collect()
}

fn unreadable(broker: &Broker) -> Option<Problem> {
    let (node, (since, error)) = (broker.options.node_id, broker.schemas.failure()?);
    let text = format!("Node {node} cannot read the topic of the schema registry ({error}).");
    let has_lasted = broker.env.clock.monotonic().since(since) >= FAILURE_AGE_MIN;
    has_lasted.then(|| Problem::new(&SCHEMAS_UNREADABLE, text).subject(node))
}

/// The sentence has no numbers, because they depend on the compactions before the start of a node.
fn skipped(counts: &Counts) -> Option<Problem> {
    let records = match counts {
        Counts { seq_keys: 1.., .. } => {
            "records of Redpanda, which are valid only at their original offsets"
        }
        Counts { second_texts: 1.., .. } => {
            "two schemas with one ID, of which the registry serves the first"
        }
        Counts { malformed_records: 1.., .. } => "malformed records, which the registry skips",
        _ => return None,
    };
    Some(Problem::new(&SCHEMAS_SKIPPED, format!("The topic {SCHEMAS} has {records}.")))
}

fn expiring(broker: &Broker) -> Option<Problem> {
    let image = broker.committed.borrow().image.clone();
    let (options, configs) = (broker.options.controller(), &image.topic_named(SCHEMAS)?.configs);
    let config = options.with_layers(&image, configs, |layers| TopicConfig::resolve(&layers));
    let has_limit = config.retention_ms >= 0 || config.retention_bytes >= 0;
    let text = format!("The retention of the topic {SCHEMAS} will delete schemas.");
    (config.cleanup_policy.delete && has_limit).then(|| Problem::new(&SCHEMAS_EXPIRING, text))
}

fn nearly_full(broker: &Broker, counts: &Counts) -> Option<Problem> {
    let max = bytes_max(broker);
    let text = format!(
        "The schemas have more than 90 % of schema.registry.max.bytes={max}, at which registrations fail."
    );
    (counts.bytes > max / 10 * 9).then(|| Problem::new(&SCHEMAS_NEARLY_FULL, text))
}
