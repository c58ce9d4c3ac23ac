//! Selection of the topics that a mirror copies.

use chronik_types::Uuid;
use chronik_types::internal_topics::{
    CONSUMER_OFFSETS, KAFKA_METADATA_TOPIC, SHARE_GROUP_STATE, TRANSACTION_STATE,
};
use regex::{RegexSet, RegexSetBuilder};

use crate::mutations;

/// Limit of the compiled size of the patterns.
const COMPILED_BYTES_MAX: usize = 4 << 20;

/// Topics in which the brokers of Kafka, MSK, Confluent, Redpanda and Chronik keep their own state.
const BROKER_TOPICS: &[&str] = &[
    CONSUMER_OFFSETS,
    TRANSACTION_STATE,
    SHARE_GROUP_STATE,
    KAFKA_METADATA_TOPIC,
    "__remote_log_metadata",
];
/// The same, by the start of their names.
const BROKER_PREFIXES: &[&str] = &[
    "__chronik_",
    "__amazon_msk_",
    "__confluent",
    "_confluent-link-metadata",
    "_confluent-metadata-auth",
    "_confluent-metrics",
    "_confluent-telemetry-",
    "_confluent-tier-state",
    "_confluent_balancer_",
    "__redpanda.",
    "_redpanda.",
];

/// Whether a topic has the state of brokers, which no mirror copies.
#[must_use]
pub fn is_broker_topic(name: &str) -> bool {
    BROKER_TOPICS.contains(&name) || BROKER_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

/// Whether a topic of the source with the ID `found` is the one whose copy began with `stored`. Topics of old brokers
/// have no ID, and get one with an upgrade.
#[must_use]
pub fn is_same_topic(stored: Uuid, found: Uuid) -> bool {
    stored == found || stored == Uuid::ZERO || mutations::ignore_source_topic_id()
}

/// A pattern is not a regular expression, or is too large.
#[derive(Clone, Debug, thiserror::Error)]
#[error("invalid pattern: {0}")]
pub struct InvalidPattern(#[from] regex::Error);

/// Regular expressions for whole topic names.
#[derive(Clone, Debug)]
pub struct Selection {
    include: RegexSet,
    exclude: RegexSet,
}

impl Selection {
    /// Without a pattern in `include`, all topics are included.
    ///
    /// # Errors
    /// If a pattern is not a regular expression, or is too large.
    pub fn new(include: &[String], exclude: &[String]) -> Result<Self, InvalidPattern> {
        let compile = |patterns: &[String]| {
            // Checked alone first: `a)(b` is valid inside a group.
            RegexSetBuilder::new(patterns).size_limit(COMPILED_BYTES_MAX).build()?;
            let whole = patterns.iter().map(|pattern| format!("^(?:{pattern})$"));
            RegexSetBuilder::new(whole).size_limit(COMPILED_BYTES_MAX).build()
        };
        Ok(Self { include: compile(include)?, exclude: compile(exclude)? })
    }

    /// Whether the mirror copies the topic with this name.
    #[must_use]
    pub fn contains(&self, name: &str) -> bool {
        !is_broker_topic(name)
            && (self.include.is_empty() || self.include.is_match(name))
            && !self.exclude.is_match(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selection(include: &[&str], exclude: &[&str]) -> Result<Selection, InvalidPattern> {
        let owned =
            |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>();
        Selection::new(&owned(include), &owned(exclude))
    }

    #[test]
    fn all_topics_except_those_of_brokers_are_selected_by_default() {
        let all = selection(&[], &[]).unwrap();
        for name in ["orders", "_schemas", "connect-offsets", "__debezium-heartbeat.shop"] {
            assert!(all.contains(name), "{name}");
        }
        for name in ["__consumer_offsets", "__chronik_audit", "__amazon_msk_canary"] {
            assert!(!all.contains(name), "{name}");
        }
    }

    #[test]
    fn patterns_match_whole_names_and_exclusions_win() {
        let some = selection(&["orders|pay.*"], &["payments-old"]).unwrap();
        let names = ["orders", "orders-archive", "payments", "payments-old", "repay"];
        assert_eq!(names.map(|name| some.contains(name)), [true, false, true, false, false]);
        assert!(selection(&["a)(b"], &[]).is_err());
        assert!(selection(&[], &["*"]).is_err());
    }
}
