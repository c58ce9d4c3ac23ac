//! Retention of topics: the settings that delete records.

use chronik_client::Client;

use crate::{
    lookup::{Lookup, Unchecked},
    settings::{self, value},
    units::plural,
};

const POLICY: &str = "cleanup.policy";
const AGE: &str = "retention.ms";

/// The settings of a topic that delete records; `None` if they are unknown.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Retention {
    /// `cleanup.policy`.
    pub cleanup_policy: Option<String>,
    /// `retention.ms`; -1 means unlimited.
    pub retention_ms: Option<i64>,
}

impl Retention {
    /// Whether compaction removes records, so that the topic can have fewer records than offsets.
    #[must_use]
    pub fn is_compacted(&self) -> bool {
        self.cleanup_policy.as_deref().is_some_and(|policy| policy.contains("compact"))
    }

    /// The age at which records are deleted; `None` if they are kept, or if it is unknown.
    #[must_use]
    pub fn age_limit_ms(&self) -> Option<i64> {
        let policy = self.cleanup_policy.as_deref()?;
        self.retention_ms.filter(|time| *time >= 0 && policy.contains("delete"))
    }
}

/// Looks up the retention of topics, in their order.
pub async fn read(client: &Client, topics: &[&str], unchecked: &mut Unchecked) -> Vec<Retention> {
    const WHAT: &str = "the retention";
    let described =
        settings::of_topics(client, topics, Some(&[POLICY, AGE]), WHAT, unchecked).await;
    let described = Lookup::from(described).or_note(WHAT, unchecked);

    let retention = |topic: &&str| {
        let settings = described.as_ref()?.get(*topic)?;
        Some(Retention {
            cleanup_policy: value(settings, POLICY).map(str::to_owned),
            retention_ms: value(settings, AGE).and_then(|text| text.parse().ok()),
        })
    };
    topics.iter().map(retention).map(Option::unwrap_or_default).collect()
}

/// Looks up the retention of one topic.
pub async fn of_topic(client: &Client, topic: &str, unchecked: &mut Unchecked) -> Retention {
    read(client, &[topic], unchecked).await.pop().unwrap_or_default()
}

/// The records in a number of offsets, such as `5 records`. Compaction leaves offsets without a record, so the number is
/// an upper bound unless the topic is known not to be compacted.
pub async fn count_records(client: &Client, topic: &str, offsets: i64) -> String {
    let records = plural(usize::try_from(offsets).unwrap_or(0), "record");
    if offsets <= 1 {
        return records;
    }

    let retention = of_topic(client, topic, &mut Unchecked::default()).await;
    match retention.cleanup_policy.is_none() || retention.is_compacted() {
        true => format!("up to {records}"),
        false => records,
    }
}
