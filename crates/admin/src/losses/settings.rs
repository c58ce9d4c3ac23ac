//! Warnings for settings that delete existing records or end a backup.

use chronik_client::{Client, Isolation, Topics};

use super::in_time;
use crate::{
    extent,
    settings::{self, Target},
    tier,
    units::{bytes, duration},
};

/// The keys of topics that delete records. The defaults of brokers have `log.` before them.
const DELETING_KEYS: [&str; 4] =
    ["retention.ms", "retention.bytes", "cleanup.policy", "table.retention.ms"];
const ENDING_BACKUP: [(&str, &str); 3] = [
    ("remote.storage.enable", "false"),
    ("remote.log.copy.disable", "true"),
    ("remote.log.backup.enable", "false"),
];

/// The warnings for new values of a topic, a broker or the cluster; `None` resets a key.
pub async fn of_settings(
    client: &Client,
    target: &Target,
    changes: &[(String, Option<String>)],
) -> Vec<String> {
    let mut warnings = Vec::new();
    for (key, new) in changes {
        warnings.extend(ending_backup(client, key, new.as_deref()).await);
        warnings.extend(deleted_records(client, target, key, new.as_deref()).await);
    }
    warnings
}

async fn ending_backup(client: &Client, key: &str, new: Option<&str>) -> Option<String> {
    let new = new?.trim().to_lowercase();
    let ends =
        ENDING_BACKUP.contains(&(key, &new)) && tier::status(client, Some(&[])).await.ok()?.backup;
    ends.then(|| format!("the backup gets no more records of topics with {key}={new}."))
}

async fn deleted_records(
    client: &Client,
    target: &Target,
    key: &str,
    new: Option<&str>,
) -> Option<String> {
    let topic_key = key.strip_prefix("log.").unwrap_or(key);
    if !DELETING_KEYS.contains(&topic_key) {
        return None;
    }

    let current = settings::describe_one(client, target).await.unwrap_or_default();
    let loss = match new {
        Some(new) => loss(topic_key, settings::value(&current, key), new)?,
        // Clusters do not say which value a key would inherit.
        None if current
            .iter()
            .any(|one| one.key == key && (one.is_own() || *target == Target::Cluster)) =>
        {
            "the records that the default does not keep".to_owned()
        }
        None => return None,
    };

    let place = match target {
        Target::Topic(name) if is_empty(client, name).await == Some(true) => return None,
        Target::Topic(_) => target.to_string(),
        _ => "each topic without its own value".to_owned(),
    };
    Some(format!("with the new {key}, {place} can lose {loss}. This cannot be undone."))
}

/// What the new value deletes and the old one has kept. An unknown old value counts as keeping everything.
fn loss(key: &str, old: Option<&str>, new: &str) -> Option<String> {
    if key == "cleanup.policy" {
        let adds = |policy| new.contains(policy) && !old.is_some_and(|old| old.contains(policy));
        if adds("delete") {
            return Some("all records beyond its retention, also the last one of a key".to_owned());
        }
        return adds("compact").then(|| "all records of a key but the last".to_owned());
    }

    let limit = |text: &str| text.trim().parse::<i64>().ok().filter(|limit| *limit >= 0);
    let new = limit(new)?;
    if new >= old.and_then(limit).unwrap_or(i64::MAX) {
        return None;
    }
    Some(match key {
        "retention.bytes" => format!("all but the newest {} of each partition", bytes(new)),
        "table.retention.ms" => {
            format!("the rows of its table that are older than {}", duration(new))
        }
        _ => format!("the records that are older than {}", duration(new)),
    })
}

/// Whether the topic has never had a record. One whose records are gone can still have a table.
async fn is_empty(client: &Client, topic: &str) -> Option<bool> {
    let metadata = client.metadata(Topics::Named(&[topic])).await.ok()?;
    let partitions = extent::partitions(metadata.topic(topic)?);
    // A shorter retention is the remedy for a full disk, so it does not wait long for leaders.
    let extents = in_time(extent::read(client, &partitions, Isolation::ReadUncommitted)).await?;
    Some(extents.values().all(|extent| extent.end == Some(0)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_value_that_keeps_less_is_a_loss() {
        for (key, more, less) in [
            ("retention.ms", "-1", "5"),
            ("retention.bytes", "6", "5"),
            ("cleanup.policy", "compact", "compact,delete"),
            ("cleanup.policy", "delete", "delete, compact"),
        ] {
            assert!(loss(key, Some(more), less).is_some(), "{key}");
            assert_eq!(loss(key, Some(less), more), None);
            assert_eq!(loss(key, Some(less), less), None);
        }
    }
}
