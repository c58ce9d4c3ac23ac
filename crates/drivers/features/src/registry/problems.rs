//! Faults of the schema registry. Those of its topic do not name the node, so that all nodes report the same one.

use std::time::Duration;

use chronik_config_keys::TopicConfig;
use chronik_core::kinds;
use chronik_core::problem::Problem;
use chronik_registry::Counts;
use chronik_types::internal_topics::SCHEMAS;

use crate::registry::{Registry, bytes_max};

kinds! {
    SCHEMAS_UNREADABLE: "schemas_unreadable", Warn,
        "Resolve the other problems of the topic _schemas and of its leader. Until then, the node serves the schemas \
         that it has (docs/schemas.md#storage-and-availability).",
        "chronik topic describe _schemas";
    SCHEMAS_SKIPPED: "schemas_skipped", Notice,
        "Compare the subjects with those of the registry that wrote the topic. If they differ, delete the topic and \
         copy that registry with `chronik schema import URL`.",
        "chronik schema list";
    SCHEMAS_EXPIRING: "schemas_expiring", Notice,
        "Compact the topic instead.",
        "chronik config set topic/_schemas cleanup.policy=compact";
    SCHEMAS_NEARLY_FULL: "schemas_nearly_full", Notice,
        "Delete unused subjects permanently, or increase schema.registry.max.bytes for the cluster. Each node keeps \
         all schemas in memory.";
}

/// Failed reads become a problem after this time. A change of the leader or a repair takes less.
const FAILURE_AGE_MIN: Duration = Duration::from_secs(30);

pub(crate) fn of(registry: &Registry) -> Vec<Problem> {
    let counts = registry.replayed().image.counts();
    let mut problems = Vec::from_iter(unreadable(registry));
    problems.extend(skipped(&counts));
    if counts.schemas > 0 {
        problems.extend(expiring(registry));
        problems.extend(nearly_full(registry, &counts));
    }
    problems.into_iter().map(|problem| problem.topics([SCHEMAS])).collect()
}

fn unreadable(registry: &Registry) -> Option<Problem> {
    let node = registry.core.options.node_id;
    let (since, error) = registry.failure()?;
    let text = format!("Node {node} cannot read the topic of the schema registry ({error}).");
    let has_lasted = registry.core.now().since(since) >= FAILURE_AGE_MIN;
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

fn expiring(registry: &Registry) -> Option<Problem> {
    let image = registry.core.image();
    let options = registry.core.options.controller();
    let configs = &image.topic_named(SCHEMAS)?.configs;
    let config = options.with_layers(&image, configs, |layers| TopicConfig::resolve(&layers));
    let has_limit = config.retention_ms >= 0 || config.retention_bytes >= 0;
    let text = format!("The retention of the topic {SCHEMAS} will delete schemas.");
    (config.cleanup_policy.delete && has_limit).then(|| Problem::new(&SCHEMAS_EXPIRING, text))
}

fn nearly_full(registry: &Registry, counts: &Counts) -> Option<Problem> {
    let max = bytes_max(registry);
    let text = format!(
        "The schemas have more than 90 % of schema.registry.max.bytes={max}, at which \
         registrations fail."
    );
    (counts.bytes > max / 10 * 9).then(|| Problem::new(&SCHEMAS_NEARLY_FULL, text))
}
