//! Plan of the schema registry.

use std::time::Duration;

use chronik_env::Rng;

use super::{Configs, between};
use crate::simulation::samples::{CHANGING, Subject, VALIDATED};

/// The workload of the schema registry.
#[derive(Clone)]
pub struct SchemasPlan {
    /// Number of transactions that copy `_schemas` before it is adopted. Without any, the first
    /// registration creates the topic.
    pub copies: u64,
    /// Mean time between two operations of a client.
    pub pause: Duration,
    /// The subject of the topic whose records are validated.
    pub validated: Subject,
    /// The changes of the configuration of `_schemas`.
    pub compaction: Configs,
}

impl SchemasPlan {
    pub fn drawn(rng: &Rng) -> Self {
        Self {
            copies: if rng.chance(0.5) { between(rng, 3, 8) } else { 0 },
            pause: Duration::from_millis(between(rng, 40, 200)),
            validated: Subject { name: VALIDATED, ..CHANGING[rng.below(3) as usize] },
            compaction: vec![
                ("segment.ms", between(rng, 200, 2_000).to_string()),
                ("min.cleanable.dirty.ratio", format!("0.0{}", rng.below(10))),
                ("delete.retention.ms", between(rng, 500, 6_000).to_string()),
            ],
        }
    }
}
