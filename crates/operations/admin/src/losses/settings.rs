//! Warnings for settings that delete existing records, or end a backup or a protection.

use std::collections::BTreeMap;

use chronik_client::{Client, Isolation, Topics};

use super::in_time;
use crate::{
    extent,
    lookup::{Lookup, Unchecked},
    settings::{self, Setting, Target, value},
    tier,
    units::{bytes, duration},
};

const POLICY: &str = "cleanup.policy";
const AGE: &str = "retention.ms";
const SIZE: &str = "retention.bytes";
const TABLE_AGE: &str = "table.retention.ms";
const PROTECTION: &str = "deletion.protection";
const TIERING: &str = "remote.storage.enable";
/// The keys of topics that decide which records stay. The defaults of brokers have `log.` before them.
const KEYS: [&str; 5] = [POLICY, AGE, SIZE, TABLE_AGE, TIERING];
const ENDING_BACKUP: [(&str, &str); 3] = [
    (TIERING, "false"),
    ("remote.log.copy.disable", "true"),
    ("remote.log.backup.enable", "false"),
];

/// The values of [`KEYS`], in lower case. An unknown value is empty.
type Rules = BTreeMap<&'static str, String>;

/// The warnings for new values of a topic, a broker or the cluster; `None` resets a key.
pub async fn of_settings(
    client: &Client,
    target: &Target,
    changes: &[(String, Option<String>)],
) -> Vec<String> {
    let mut unchecked = Unchecked::default();
    let mut warnings =
        Vec::from_iter(deleted_records(client, target, changes, &mut unchecked).await);
    for (key, new) in changes {
        warnings.extend(ending_backup(client, key, new.as_deref(), &mut unchecked).await);
        if key == PROTECTION {
            warnings
                .extend(ending_protection(client, target, new.as_deref(), &mut unchecked).await);
        }
    }

    warnings.extend(unchecked.warnings());
    warnings
}

/// Whether the key is a limit of the retention, and its new value keeps all that the old one keeps.
#[must_use]
pub fn extends_retention(key: &str, old: &str, new: &str) -> bool {
    [AGE, SIZE, TABLE_AGE].contains(&key) && limit(new) >= limit(old)
}

async fn ending_backup(
    client: &Client,
    key: &str,
    new: Option<&str>,
    unchecked: &mut Unchecked,
) -> Option<String> {
    let new = new?.trim().to_lowercase();
    if !ENDING_BACKUP.contains(&(key, &new)) {
        return None;
    }

    let what = format!("whether {key}={new} ends a backup");
    let status = tier::look_up(client, Some(&[])).await.or_note(&what, unchecked)??;
    status.backup.then(|| format!("the backup gets no more records of topics with {key}={new}."))
}

async fn ending_protection(
    client: &Client,
    target: &Target,
    new: Option<&str>,
    unchecked: &mut Unchecked,
) -> Option<String> {
    let is_true = |text: &str| text.trim().eq_ignore_ascii_case("true");
    if new.is_some_and(is_true) {
        return None;
    }

    let what = format!("whether {target} loses its {PROTECTION}");
    let is_on = |settings: Vec<Setting>| value(&settings, PROTECTION).is_some_and(is_true);
    let Target::Topic(_) = target else {
        let current = settings::of_any_broker(client, None).await.or_note(&what, unchecked)?;
        return is_on(current).then(|| {
            format!("this can end the {PROTECTION} of each topic without its own value.")
        });
    };

    let current = settings::look_up(client, target).await.or_note(&what, unchecked)?;
    // After a reset, the default of the brokers applies.
    let stays = new.is_none()
        && is_on(settings::of_any_broker(client, None).await.or_note(&what, unchecked)?);
    (is_on(current) && !stays).then(|| {
        format!("this ends the {PROTECTION} of {target}, so it can be deleted and trimmed.")
    })
}

async fn deleted_records(
    client: &Client,
    target: &Target,
    changes: &[(String, Option<String>)],
    unchecked: &mut Unchecked,
) -> Option<String> {
    let mut changed = BTreeMap::new();
    for (key, new) in changes {
        if let Some(key) = KEYS.into_iter().find(|known| *known == key.trim_start_matches("log.")) {
            changed.insert(key, new.as_ref().map(|new| new.trim().to_lowercase()));
        }
    }
    if changed.is_empty() {
        return None;
    }

    if let Target::Topic(name) = target
        && is_unused(client, name).await
    {
        return None;
    }

    let what = format!("whether {target} loses records");
    let current = match target {
        Target::Topic(_) => settings::look_up(client, target).await,
        _ => settings::of_any_broker(client, None).await,
    };
    // An unknown limit counts as none, so each new limit still gets its warning.
    let current = current.or_note(&what, unchecked).unwrap_or_default();
    let old = rules(&current);

    let has_reset = changed.values().any(Option::is_none);
    let inherited = match target {
        Target::Topic(_) if has_reset => {
            let what = format!("whether the defaults of the brokers delete records of {target}");
            settings::of_any_broker(client, None).await.or_note(&what, unchecked)
        }
        _ => None,
    };
    let after_reset = rules(&inherited.unwrap_or_else(|| built_in(&current)));
    let mut new = old.clone();
    for (key, value) in changed {
        new.insert(key, value.unwrap_or_else(|| rule(&after_reset, key).to_owned()));
    }

    let lost = losses(&old, &new);
    if lost.is_empty() {
        return None;
    }
    let place = match target {
        Target::Topic(_) => target.to_string(),
        _ => "each topic without its own value".to_owned(),
    };
    Some(format!("{place} can lose {}. This cannot be undone.", lost.join(", and ")))
}

/// The rules in the settings of a topic or broker.
fn rules(settings: &[Setting]) -> Rules {
    let mut rules = Rules::new();
    for key in KEYS {
        if let Some(text) = value(settings, key).or_else(|| value(settings, &format!("log.{key}")))
        {
            rules.insert(key, text.to_lowercase());
        }
    }

    for (key, unit_ms) in [("log.retention.minutes", 60_000), ("log.retention.hours", 3_600_000)] {
        if let Some(count) = value(settings, key) {
            rules.entry(AGE).or_insert_with(|| limit(count).saturating_mul(unit_ms).to_string());
        }
    }
    rules
}

/// The settings without the values that were set in the running cluster.
fn built_in(settings: &[Setting]) -> Vec<Setting> {
    let mut settings = settings.to_vec();
    for setting in settings.iter_mut().filter(|one| one.is_own() || one.source == "cluster") {
        setting.value.clone_from(&setting.default);
    }
    settings
}

/// What the new rules delete and the old ones keep.
fn losses(old: &Rules, new: &Rules) -> Vec<String> {
    // A topic that is only compacted ignores its retention.
    let effective = |rules: &Rules, key| match rule(rules, POLICY) == "compact" && key != TABLE_AGE
    {
        true => i64::MAX,
        false => limit(rule(rules, key)),
    };
    let lowered = |key| Some(effective(new, key)).filter(|limit| *limit < effective(old, key));

    let mut lost = Vec::new();
    if let Some(age) = lowered(AGE) {
        lost.push(format!("the records that are older than {}", duration(age)));
    }
    if let Some(size) = lowered(SIZE) {
        lost.push(format!("all but the newest {} of each partition", bytes(size)));
    }
    if let Some(age) = lowered(TABLE_AGE) {
        lost.push(format!("the rows of its table that are older than {}", duration(age)));
    }
    if rule(new, POLICY).contains("compact") && !rule(old, POLICY).contains("compact") {
        lost.push("all records of a key but the last".to_owned());
    }
    if rule(old, TIERING) == "true" && rule(new, TIERING) != "true" {
        lost.push("the records that are only in the object store".to_owned());
    }
    lost
}

fn rule<'r>(rules: &'r Rules, key: &str) -> &'r str {
    rules.get(key).map_or("", String::as_str)
}

/// -1 and an unknown value are no limit.
fn limit(text: &str) -> i64 {
    text.trim().parse().ok().filter(|limit| *limit >= 0).unwrap_or(i64::MAX)
}

/// Whether the topic is known never to have had a record. One whose records are gone can still have a table.
async fn is_unused(client: &Client, topic: &str) -> bool {
    let request = async {
        let metadata = client.metadata(Topics::Named(&[topic])).await?;
        let partitions = metadata.topic(topic).map(extent::partitions).unwrap_or_default();
        extent::read(client, &partitions, Isolation::ReadUncommitted).await
    };

    // A shorter retention is the remedy for a full disk, so it does not wait long for leaders.
    match in_time(request).await {
        Lookup::Known(extents) => extents.values().all(|extent| extent.end == Some(0)),
        Lookup::NotPermitted(_) | Lookup::Unavailable(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(old: [&str; 3], new: [&str; 3]) -> usize {
        let rules = |values: [&str; 3]| {
            Rules::from_iter([POLICY, AGE, TIERING].into_iter().zip(values.map(str::to_owned)))
        };
        losses(&rules(old), &rules(new)).len()
    }

    #[test]
    fn only_rules_that_keep_less_are_a_loss() {
        for (more, less) in [
            (["delete", "-1", ""], ["delete", "5", ""]),
            (["compact", "5", ""], ["compact,delete", "5", ""]),
            (["delete", "-1", ""], ["compact", "5", ""]),
            (["delete", "5", "true"], ["delete", "5", "false"]),
        ] {
            assert_eq!([count(more, less), count(less, more), count(less, less)], [1, 0, 0]);
        }
        assert_eq!(count(["compact", "9", ""], ["compact", "5", ""]), 0);
    }
}
