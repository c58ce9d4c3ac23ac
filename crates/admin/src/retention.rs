//! Retention of topics: the settings that delete records.

use chronik_client::Client;

use crate::{
    Result,
    settings::{self, Target, value},
    units::plural,
};

/// Limit of the topics in one request.
const TOPICS_AT_ONCE: usize = 1_000;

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

/// Requests the retention of topics, in their order. It is unknown where the user may not read it.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn read(client: &Client, topics: &[&str]) -> Result<Vec<Retention>> {
    let mut found = Vec::with_capacity(topics.len());
    for part in topics.chunks(TOPICS_AT_ONCE) {
        let targets: Vec<Target> =
            part.iter().map(|topic| Target::Topic((*topic).to_owned())).collect();
        let keys = ["cleanup.policy", "retention.ms"];
        for settings in settings::describe(client, &targets, Some(&keys)).await? {
            let settings = settings.unwrap_or_default();
            found.push(Retention {
                cleanup_policy: value(&settings, "cleanup.policy").map(str::to_owned),
                retention_ms: value(&settings, "retention.ms").and_then(|text| text.parse().ok()),
            });
        }
    }
    Ok(found)
}

/// The records in a number of offsets, such as `5 records`. Compaction leaves offsets without a record.
pub async fn count_records(client: &Client, topic: &str, offsets: i64) -> String {
    let records = plural(usize::try_from(offsets).unwrap_or(0), "record");
    let retention = read(client, &[topic]).await.unwrap_or_default();
    match offsets > 1 && retention.iter().any(Retention::is_compacted) {
        true => format!("up to {records}"),
        false => records,
    }
}
