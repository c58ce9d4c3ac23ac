//! The topics of a file.

use std::{collections::BTreeMap, fmt};

use chronik_admin::topics::{NewTopic, add_partitions, create_topic, create_topics, delete_topics};
use chronik_client::{Client, Error, Topic, Topics};
use chronik_types::internal_topics::SCHEMAS;
use serde::Serialize;

use super::{Mode, file::WantedTopic};
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    settings::{self, Setting, Target},
    style,
    topic::replicas,
};

/// One difference between the file and the cluster.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case", tag = "change")]
pub(super) enum Change {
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

pub(super) async fn plan(
    client: &Client,
    wanted: &[WantedTopic],
    mode: Mode,
) -> Result<Vec<Change>> {
    let metadata = client.metadata(Topics::All).await?;
    let existing: Vec<&Topic> = metadata.topics.iter().collect();
    let named = |topic: &&&Topic| wanted.iter().any(|wanted| *wanted.name == *topic.name);
    let targets: Vec<Target> =
        existing.iter().filter(named).map(|topic| Target::Topic(topic.name.to_string())).collect();
    let described = settings::describe(client, &targets, None).await?;
    let names = existing.iter().filter(named).map(|topic| topic.name.to_string());
    let mut settings = BTreeMap::new();
    for (name, described) in names.zip(described) {
        let found = described.map_err(|rejection| rejection.about(format!("topic {name}")))?;
        settings.insert(name, found);
    }
    compare(wanted, &existing, &settings, mode)
}

/// The changes that make the topics match the file. `settings` contains those of the existing topics.
fn compare(
    wanted: &[WantedTopic],
    existing: &[&Topic],
    settings: &BTreeMap<String, Vec<Setting>>,
    mode: Mode,
) -> Result<Vec<Change>> {
    let mut changes = Vec::new();
    for want in wanted {
        let name = &want.name;
        let Some(topic) = existing.iter().find(|topic| *topic.name == **name) else {
            let WantedTopic { partitions, replicas, .. } = *want;
            let config = want.config.pairs();
            changes.push(Change::Create { topic: name.clone(), partitions, replicas, config });
            continue;
        };
        if mode == Mode::Start {
            continue;
        }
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
        let differences = want.config.differences(current, mode).into_iter();
        changes.extend(differences.map(|(key, old, new)| Change::Set {
            topic: name.clone(),
            key,
            old,
            new,
        }));
    }
    let is_wanted = |topic: &&&Topic| wanted.iter().any(|want| *want.name == *topic.name);
    if mode == Mode::Prune {
        let superfluous = existing
            .iter()
            .filter(|topic| !is_wanted(topic) && !topic.is_internal && *topic.name != *SCHEMAS);
        changes.extend(superfluous.map(|topic| Change::Delete { topic: topic.name.to_string() }));
    }
    Ok(changes)
}

pub(super) async fn validate(client: &Client, change: &Change) -> Result<(), Error> {
    match change {
        Change::Create { topic, partitions, replicas, config } => {
            let new = NewTopic {
                name: topic.clone(),
                partitions: *partitions,
                replicas: *replicas,
                configs: config.clone(),
            };
            let mut results = create_topics(client, &[new], true).await?.into_iter();
            results.try_for_each(|result| {
                result.map(drop).map_err(|rejection| rejection.about(format!("topic {topic}")))
            })
        }
        Change::AddPartitions { topic, new, .. } => add_partitions(client, topic, *new, true).await,
        Change::Set { topic, key, new, .. } => {
            settings::alter(
                client,
                &Target::Topic(topic.clone()),
                &[(key.clone(), new.clone())],
                true,
            )
            .await
        }
        Change::SetReplicas { .. } | Change::Delete { .. } => Ok(()),
    }
}

/// Only a command, which has a context, moves replicas.
pub(super) async fn apply(
    context: Option<&Context>,
    client: &Client,
    wanted: &[WantedTopic],
    change: Change,
) -> Result<()> {
    let applied: Result<(), Error> = match change {
        Change::SetReplicas { topic, new, .. } => {
            let Some(context) = context else { return Ok(()) };
            let want = wanted.iter().find(|want| want.name == topic);
            let configs = want.map(|want| want.config.pairs()).unwrap_or_default();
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

    use super::{super::file::WantedFile, *};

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

    fn shown(file: &str, mode: Mode) -> Result<Vec<String>> {
        let wanted: WantedFile = serde_saphyr::from_str(file).unwrap();
        let (a, b) = (topic("a", 2), topic("b", 1));
        let current =
            vec![setting("retention.ms", "5", "topic"), setting("segment.ms", "7", "default")];
        let settings = BTreeMap::from([("a".to_owned(), current)]);
        let changes =
            compare(&wanted.topics.unwrap(), &[&a, &b, &topic(SCHEMAS, 1)], &settings, mode)?;
        let plain = |change: &Change| anstream::adapter::strip_str(&change.to_string()).to_string();
        Ok(changes.iter().map(plain).collect())
    }

    #[test]
    fn only_differences_are_changed() {
        let file = "topics:\n- name: a\n  partitions: 4\n  config: {segment.ms: 8}\n- name: c\n  replicas: 3\n";
        let expected = ["~ a partitions 2 -> 4", "~ a segment.ms 7 -> 8", "+ c replicas=3"];
        assert_eq!(shown(file, Mode::Add).unwrap(), expected);
        assert!(
            shown("topics: [{name: a, partitions: 2, config: {retention.ms: 5}}]", Mode::Add)
                .unwrap()
                .is_empty()
        );
        assert_eq!(
            shown("topics: [{name: a, replicas: 3}]", Mode::Add).unwrap(),
            ["~ a replicas 1 -> 3"]
        );
        assert!(
            shown(
                "topics: [{name: a, partitions: 1, replicas: 3, config: {retention.ms: 1}}]",
                Mode::Start
            )
            .unwrap()
            .is_empty()
        );
        let pruned = ["~ a retention.ms 5 -> default", "- b"];
        assert_eq!(shown("topics: [{name: a}]", Mode::Prune).unwrap(), pruned);
        assert_eq!(
            shown("topics: [{name: a, partitions: 1}]", Mode::Prune).unwrap_err().exit,
            Exit::Configuration
        );
    }
}
