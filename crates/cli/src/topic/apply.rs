//! `chronik topic apply`: changes topics so that they match a file.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::PathBuf,
};

use chronik_admin::topics::{NewTopic, add_partitions, create_topic, delete_topics};
use chronik_client::{Client, Error, Topic, Topics};
use clap::Args;
use serde::{Deserialize, Serialize};

use super::replicas;
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    files,
    settings::{self, Setting, Target},
    style,
    units::plain_setting,
};

/// Size limit of the file.
const FILE_BYTES_MAX: u64 = 16 << 20;

const AFTER_HELP: &str = "\
Example of a file:
  topics:
  - name: orders
    partitions: 6
    replicas: 3
    config:
      retention.ms: 7d

Topics and settings that the file does not name stay unchanged, unless `--prune` is set.";

/// Arguments of `topic apply`.
#[derive(Args, Debug)]
#[command(after_help = AFTER_HELP)]
pub struct ApplyArgs {
    /// YAML or JSON file
    file: PathBuf,
    /// Delete topics and reset settings that the file does not name
    #[arg(long)]
    prune: bool,
    /// Only show the differences
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct WantedFile {
    topics: Vec<WantedTopic>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct WantedTopic {
    name: String,
    partitions: Option<i32>,
    replicas: Option<i16>,
    #[serde(default)]
    config: BTreeMap<String, serde_json::Value>,
}

impl WantedTopic {
    /// The settings as texts. Numbers and booleans need no quotation marks in the file.
    fn settings(&self) -> Vec<(String, String)> {
        self.config.iter().map(|(key, value)| (key.clone(), text(value))).collect()
    }

    /// Converts values such as `7d` to the numbers that the cluster reports.
    fn remove_units(&mut self) -> Result<(), String> {
        for (key, value) in &mut self.config {
            if value.is_null() {
                return Err(format!("{key} has no value"));
            }
            *value = plain_setting(key, &text(value))?.into();
        }
        Ok(())
    }
}

fn text(value: &serde_json::Value) -> String {
    match value {
        serde_json::Value::String(text) => text.clone(),
        serde_json::Value::Array(values) => values.iter().map(text).collect::<Vec<_>>().join(","),
        value => value.to_string(),
    }
}

/// One difference between the file and the cluster.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case", tag = "change")]
enum Change {
    Create {
        topic: String,
        partitions: Option<i32>,
        replicas: Option<i16>,
        config: Vec<(String, String)>,
    },
    AddPartitions {
        topic: String,
        old: usize,
        new: i32,
    },
    SetReplicas {
        topic: String,
        old: usize,
        new: usize,
    },
    Set {
        topic: String,
        key: String,
        old: Option<String>,
        new: Option<String>,
    },
    Delete {
        topic: String,
    },
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (good, warn, bad) = (style::GOOD, style::WARN, style::BAD);
        match self {
            Self::Create { topic, partitions, replicas, config } => {
                write!(f, "{good}+ {topic}{good:#}")?;
                partitions.iter().try_for_each(|count| write!(f, " partitions={count}"))?;
                replicas.iter().try_for_each(|count| write!(f, " replicas={count}"))?;
                config.iter().try_for_each(|(key, value)| write!(f, " {key}={value}"))
            }
            Self::AddPartitions { topic, old, new } => {
                write!(f, "{warn}~ {topic}{warn:#} partitions {old} -> {new}")
            }
            Self::SetReplicas { topic, old, new } => {
                write!(f, "{warn}~ {topic}{warn:#} replicas {old} -> {new}")
            }
            Self::Set { topic, key, old, new } => {
                let text =
                    |value: &Option<String>| value.clone().unwrap_or_else(|| "default".to_owned());
                write!(f, "{warn}~ {topic}{warn:#} {key} {} -> {}", text(old), text(new))
            }
            Self::Delete { topic } => write!(f, "{bad}- {topic}{bad:#}"),
        }
    }
}

pub(super) async fn run(context: &Context, args: &ApplyArgs) -> Result<()> {
    let wanted = read(context, args)?;
    let client = context.client().await?;
    let metadata = client.metadata(Topics::All).await?;
    let existing: Vec<&Topic> = metadata.topics.iter().filter(|topic| !topic.is_internal).collect();
    let named = |topic: &&&Topic| wanted.iter().any(|wanted| *wanted.name == *topic.name);
    let targets: Vec<Target> =
        existing.iter().filter(named).map(|topic| Target::Topic(topic.name.to_string())).collect();
    let described = settings::describe(&client, &targets, None).await?;
    let names = existing.iter().filter(named).map(|topic| topic.name.to_string());
    let mut settings = BTreeMap::new();
    for (name, described) in names.zip(described) {
        let found = described.map_err(|rejection| rejection.about(format!("topic {name}")))?;
        settings.insert(name, found);
    }
    let changes = compare(&wanted, &existing, &settings, args.prune)?;
    if changes.is_empty() {
        context.output.note("No differences.");
        return context.output.object(&changes, String::new);
    }
    context
        .output
        .object(&changes, || changes.iter().map(|change| format!("{change}\n")).collect())?;
    if args.dry_run {
        return Ok(());
    }
    let deleted = changes.iter().filter(|change| matches!(change, Change::Delete { .. })).count();
    match deleted {
        0 => context.confirm_change("Apply these changes.", args.yes)?,
        _ => {
            let effect = format!("{deleted} topics will be deleted with all records.");
            context.confirm_loss(&effect, &deleted.to_string(), args.yes)?;
        }
    }
    let total = changes.len();
    let mut failures = Vec::new();
    for change in changes {
        failures.extend(apply(context, &client, &wanted, change).await.err());
    }
    if failures.is_empty() {
        context.output.note("Applied.");
    }
    Failure::summary(failures, total)
}

fn read(context: &Context, args: &ApplyArgs) -> Result<Vec<WantedTopic>> {
    let name = args.file.display();
    let invalid = |reason: String| Failure::new(Exit::Configuration, format!("{name}: {reason}"));
    let text = files::read_text(&context.env, &args.file, FILE_BYTES_MAX);
    let text = text.map_err(|error| invalid(error.to_string()))?;
    let mut file: WantedFile =
        serde_saphyr::from_str(&text).map_err(|error| invalid(error.to_string()))?;
    for topic in &mut file.topics {
        topic
            .remove_units()
            .map_err(|reason| invalid(format!("topic {}: {reason}", topic.name)))?;
    }
    let mut names = BTreeSet::new();
    if let Some(topic) = file.topics.iter().find(|topic| topic.replicas == Some(0)) {
        return Err(invalid(format!("topic {} needs at least one replica", topic.name)));
    }
    match file.topics.iter().find(|topic| !names.insert(&topic.name)) {
        Some(topic) => Err(invalid(format!("topic {} occurs twice", topic.name))),
        None => Ok(file.topics),
    }
}

/// The changes that make the topics match the file. `settings` contains those of the existing topics.
fn compare(
    wanted: &[WantedTopic],
    existing: &[&Topic],
    settings: &BTreeMap<String, Vec<Setting>>,
    prune: bool,
) -> Result<Vec<Change>> {
    let mut changes = Vec::new();
    for want in wanted {
        let name = &want.name;
        let Some(topic) = existing.iter().find(|topic| *topic.name == **name) else {
            let WantedTopic { partitions, replicas, .. } = *want;
            let config = want.settings();
            changes.push(Change::Create { topic: name.clone(), partitions, replicas, config });
            continue;
        };
        if let Some(new) = want.replicas.and_then(|new| usize::try_from(new).ok())
            && topic.partitions.iter().any(|partition| partition.replicas.len() != new)
        {
            changes.push(Change::SetReplicas {
                topic: name.clone(),
                old: replicas::count(topic),
                new,
            });
        }
        let old = topic.partitions.len();
        match want.partitions {
            Some(new) if usize::try_from(new).unwrap_or(0) < old => {
                let message =
                    format!("topic {name} has {old} partitions, which cannot be reduced to {new}");
                return Err(Failure::new(Exit::Configuration, message));
            }
            Some(new) if usize::try_from(new).unwrap_or(0) > old => {
                changes.push(Change::AddPartitions { topic: name.clone(), old, new });
            }
            _ => {}
        }
        let current = settings.get(name).map(Vec::as_slice).unwrap_or_default();
        changes.extend(compare_settings(want, current, prune));
    }
    let is_wanted = |topic: &&&Topic| wanted.iter().any(|want| *want.name == *topic.name);
    if prune {
        let superfluous = existing.iter().filter(|topic| !is_wanted(topic));
        changes.extend(superfluous.map(|topic| Change::Delete { topic: topic.name.to_string() }));
    }
    Ok(changes)
}

fn compare_settings(want: &WantedTopic, current: &[Setting], prune: bool) -> Vec<Change> {
    let change = |key: &str, old: Option<&str>, new: Option<String>| Change::Set {
        topic: want.name.clone(),
        key: key.to_owned(),
        old: old.map(str::to_owned),
        new,
    };
    let mut changes = Vec::new();
    for (key, new) in want.settings() {
        let old = current.iter().find(|setting| setting.key == key);
        let old = old.and_then(|setting| setting.value.as_deref());
        if old != Some(new.as_str()) {
            changes.push(change(&key, old, Some(new)));
        }
    }
    let superfluous =
        |setting: &&Setting| setting.is_own() && !want.config.contains_key(&setting.key);
    for setting in current.iter().filter(superfluous).filter(|_| prune) {
        changes.push(change(&setting.key, setting.value.as_deref(), None));
    }
    changes
}

async fn apply(
    context: &Context,
    client: &Client,
    wanted: &[WantedTopic],
    change: Change,
) -> Result<()> {
    let applied: Result<(), Error> = match change {
        Change::SetReplicas { topic, new, .. } => {
            let want = wanted.iter().find(|want| want.name == topic);
            let configs = want.map(WantedTopic::settings).unwrap_or_default();
            let request = replicas::Request {
                topics: &[&topic],
                count: new,
                configs: &configs,
                throttle: None,
            };
            return replicas::plan(context, client, request).await?.start().await?.complete().await;
        }
        Change::Create { topic, partitions, replicas, config } => {
            let topic = NewTopic { name: topic, partitions, replicas, configs: config };
            create_topic(client, topic).await
        }
        Change::AddPartitions { topic, new, .. } => {
            add_partitions(client, &topic, new, false).await
        }
        Change::Set { topic, key, new, .. } => {
            settings::alter(client, &Target::Topic(topic), &[(key, new)], false).await
        }
        Change::Delete { topic } => {
            let results = delete_topics(client, &[topic]).await?;
            results.into_iter().try_for_each(|(_, result)| result)
        }
    };
    Ok(applied?)
}

#[cfg(test)]
mod tests {
    use chronik_client::Partition;
    use chronik_types::{ErrorCode, Uuid};

    use super::*;

    fn topic(name: &str, partitions: i32) -> Topic {
        let partition =
            |index| Partition { index, leader: Some(1), replicas: vec![1], in_sync: vec![1] };
        Topic {
            name: name.into(),
            id: Uuid::ZERO,
            error: ErrorCode::None,
            is_internal: false,
            partitions: (0..partitions).map(partition).collect(),
        }
    }

    fn setting(key: &str, value: &str, source: &'static str) -> Setting {
        Setting {
            key: key.into(),
            value: Some(value.into()),
            default: None,
            source,
            read_only: false,
            documentation: None,
        }
    }

    fn shown(file: &str, prune: bool) -> Result<Vec<String>> {
        let wanted: WantedFile = serde_saphyr::from_str(file).unwrap();
        let (a, b) = (topic("a", 2), topic("b", 1));
        let current =
            vec![setting("retention.ms", "5", "topic"), setting("segment.ms", "7", "default")];
        let settings = BTreeMap::from([("a".to_owned(), current)]);
        let changes = compare(&wanted.topics, &[&a, &b], &settings, prune)?;
        let plain = |change: &Change| anstream::adapter::strip_str(&change.to_string()).to_string();
        Ok(changes.iter().map(plain).collect())
    }

    #[test]
    fn only_differences_are_changed() {
        let file = "topics:\n- name: a\n  partitions: 4\n  config: {segment.ms: 8}\n- name: c\n  replicas: 3\n";
        let expected = ["~ a partitions 2 -> 4", "~ a segment.ms 7 -> 8", "+ c replicas=3"];
        assert_eq!(shown(file, false).unwrap(), expected);
        assert!(
            shown("topics: [{name: a, partitions: 2, config: {retention.ms: 5}}]", false)
                .unwrap()
                .is_empty()
        );
        assert_eq!(
            shown("topics: [{name: a, replicas: 3}]", false).unwrap(),
            ["~ a replicas 1 -> 3"]
        );
        let pruned = ["~ a retention.ms 5 -> default", "- b"];
        assert_eq!(shown("topics: [{name: a}]", true).unwrap(), pruned);
        assert_eq!(
            shown("topics: [{name: a, partitions: 1}]", true).unwrap_err().exit,
            Exit::Configuration
        );
    }
}
