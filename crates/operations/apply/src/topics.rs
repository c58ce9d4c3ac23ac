//! The topics of a file.

use std::collections::BTreeMap;

use chronik_admin::{
    failure::{Failure, Result},
    lookup::{Lookup, Unchecked},
    losses::extends_retention,
    mirrors,
    moves::{Moves, resize},
    observer::Observer,
    reassignments::{self, Reassignment},
    rights::{self, Right},
    settings::{self, Setting, Target},
    topics::{NewTopic, add_partitions, create_topic, create_topics, delete_topics},
    undo,
    units::plural,
};
use chronik_client::{Client, Error, Metadata, Partition, PartitionName, Topic, Topics};
use chronik_security::acl::Operation;
use chronik_types::{ErrorCode, internal_topics::SCHEMAS};
use serde::Serialize;

use super::{
    Kind, Line, Mode, Planner, file::WantedTopic, line::change_of_key, values::Difference,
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

impl Change {
    pub fn line(&self) -> Line {
        match self {
            Self::Create { topic, partitions, replicas, config } => {
                let mut details = String::new();
                details.extend(partitions.map(|count| format!(" partitions={count}")));
                details.extend(replicas.map(|count| format!(" replicas={count}")));
                details.extend(config.iter().map(|(key, value)| format!(" {key}={value}")));
                Line::new(Kind::Create, topic, &details)
            }
            Self::AddPartitions { topic, old, new } => {
                Line::new(Kind::Set, topic, &format!(" partitions {old} -> {new}"))
            }
            Self::SetReplicas { topic, old, new } => {
                Line::new(Kind::Set, topic, &format!(" replicas {old} -> {new}"))
            }
            Self::Set { topic, key, old, new } => {
                Line::new(Kind::Set, topic, &change_of_key(key, old.as_deref(), new.as_deref()))
            }
            Self::Delete { topic } => Line::new(Kind::Delete, topic, ""),
        }
    }
}

const MIRRORED: &str = "which topics a mirror copies";

impl Planner<'_> {
    pub(super) async fn topics(&mut self, wanted: &[WantedTopic]) -> Result<()> {
        let AfterMoves { metadata, moves } =
            after_moves(self.client, wanted, &mut self.plan.unchecked).await?;
        self.await_moves(wanted, moves);
        let settings = settings_of_existing(self.client, wanted, &metadata).await?;

        // A topic that the user may not describe looks like a missing one.
        let mut missing: Vec<String> = wanted.iter().map(|want| want.name.clone()).collect();
        missing.retain(|name| metadata.topic(name).is_none());
        rights::retain_permitted(
            self.client,
            &mut missing,
            |name| Right::topic(Operation::Describe, name),
            "whether the new topics exist already",
            &mut self.plan.unchecked,
        )
        .await?;

        for want in wanted {
            let Some((topic, settings)) = metadata.topic(&want.name).zip(settings.get(&want.name))
            else {
                self.add(Change::Create {
                    topic: want.name.clone(),
                    partitions: want.partitions,
                    replicas: want.replicas,
                    config: want.config.pairs(),
                });
                continue;
            };

            if let Some(reason) = fewer_partitions(want, topic) {
                match self.mode {
                    Mode::Start => self.plan.warnings.push(reason),
                    Mode::Add | Mode::Prune => {
                        return Err(Failure::invalid(reason));
                    }
                }
            }
            for change in compare(want, topic, settings, self.mode) {
                if let Some(warning) = refused_reset(&change) {
                    self.plan.warnings.push(warning);
                } else if only_protects(&change, settings) {
                    self.add(change);
                } else {
                    self.overwrite(change);
                }
            }
        }

        if self.mode == Mode::Prune {
            let mut unnamed = metadata.topics;
            unnamed.retain(|topic| !settings.contains_key(&*topic.name));
            self.prune_topics(unnamed).await?;
        }
        Ok(())
    }

    /// Plans to wait for the moves that lead to the replicas of the file. An interrupted run leaves such moves, and until
    /// their end, the topic does not have what the file asks for. A move that keeps the number, as in a drain, is no obstacle.
    fn await_moves(&mut self, wanted: &[WantedTopic], mut moves: Vec<Reassignment>) {
        // A node that starts must not wait for copies that it can be needed for.
        if self.mode == Mode::Start {
            return;
        }

        let count_of = |want: &WantedTopic| usize::try_from(want.replicas?).ok();
        let counts: BTreeMap<&str, Option<usize>> =
            wanted.iter().map(|want| (want.name.as_str(), count_of(want))).collect();
        moves.retain(|one| {
            one.from.len() != one.to.len()
                && counts.get(&*one.name.topic) == Some(&Some(one.to.len()))
        });

        let topics: BTreeMap<&str, usize> =
            moves.iter().map(|one| (&*one.name.topic, one.to.len())).collect();
        for (topic, count) in topics {
            self.plan.warnings.push(format!(
                "topic {topic} is still changing to {}; a run waits for that first.",
                plural(count, "replica")
            ));
        }
        self.plan.unfinished_moves = moves;
    }

    async fn prune_topics(&mut self, mut unnamed: Vec<Topic>) -> Result<()> {
        unnamed.retain(|topic| !topic.is_internal && *topic.name != *SCHEMAS);
        // During an outage of its source, a mirror has the only copy.
        let unchecked = &mut self.plan.unchecked;
        let mirrors = match mirrors::look_up(self.client).await {
            _ if unnamed.is_empty() => Some(Vec::new()),
            refused @ Lookup::NotPermitted(_) => refused.or_note(MIRRORED, unchecked),
            mirrors => Some(mirrors.or_fail(MIRRORED)?),
        };
        rights::sees_all_topics(
            self.client,
            "the topics that this user may not describe",
            unchecked,
        )
        .await;

        // What cannot be checked counts as in use.
        let Some(mirrors) = mirrors else {
            let names: Vec<&str> = unnamed.iter().map(|topic| &*topic.name).collect();
            self.plan.warnings.push(format!(
                "these topics stay, because they could belong to a mirror: {}. `chronik topic delete` removes them.",
                names.join(", ")
            ));
            return Ok(());
        };

        let mut kept = Vec::new();
        for topic in unnamed {
            if is_application_state(&topic.name)
                || mirrors.iter().any(|mirror| mirror.writes(&topic.name))
            {
                kept.push(topic.name.to_string());
            } else {
                self.add(Change::Delete { topic: topic.name.to_string() });
                self.plan.deleted_topics.push(topic);
            }
        }

        if !kept.is_empty() {
            self.plan.warnings.push(format!(
                "these topics stay, because they belong to a mirror or hold an application's state: {}. \
                 `chronik topic delete` removes them.",
                kept.join(", ")
            ));
        }
        Ok(())
    }
}

/// The warning for a reset that would let the default retention delete the state in a topic which the file only lists.
fn refused_reset(change: &Change) -> Option<String> {
    let Change::Set { topic, key, old: Some(old), new: None } = change else { return None };
    let ends_compaction = key == "cleanup.policy" && old.contains("compact");
    (ends_compaction || is_application_state(topic))
        .then(|| format!("topic {topic} keeps {key}={old}; only a value in the file changes it."))
}

/// Whether a change stores the present default, or a longer retention in place of the default. That reverts no choice of an
/// operator and deletes no record, so a start makes such a change too.
fn only_protects(change: &Change, settings: &[Setting]) -> bool {
    let Change::Set { key, old, new: Some(new), .. } = change else { return false };
    let is_inherited = settings.iter().any(|setting| setting.key == *key && !setting.is_own());
    is_inherited && old.as_ref().is_none_or(|old| extends_retention(key, old, new))
}

/// Whether a topic has a name that Kafka Streams, Connect, MirrorMaker, Debezium or a similar tool uses for its own state. No
/// file lists these topics, and without one, a running application continues with wrong results.
pub(super) fn is_application_state(topic: &str) -> bool {
    const ENDINGS: [&str; 5] = [
        "-changelog",
        "-repartition",
        ".internal",
        "-subscription-registration-topic",
        "-subscription-response-topic",
    ];

    let name = topic.to_lowercase();
    let words: Vec<&str> = name.split(['-', '_', '.']).collect();
    let has_any = |wanted: &[&str]| wanted.iter().any(|word| words.contains(word));

    let is_of_connect = has_any(&["connect", "kafkaconnect", "debezium", "mirrormaker2"])
        && has_any(&["offset", "offsets", "config", "configs", "status", "statuses"]);
    let is_schema_history = has_any(&["dbhistory", "schemahistory"])
        || has_any(&["schema"]) && has_any(&["history", "changes"]);
    name.starts_with('_')
        || name.starts_with("kafkasql-")
        || ENDINGS.iter().any(|ending| name.ends_with(ending))
        || name.contains("-ktable-fk-join-")
        || is_of_connect
        || is_schema_history
}

/// The cluster as it will be when the moves in progress have ended.
struct AfterMoves {
    /// All topics, with the replicas that their partitions will have.
    metadata: Metadata,
    /// Empty if no move can matter for the file.
    moves: Vec<Reassignment>,
}

/// During a move, a partition lists the old and the new replicas.
async fn after_moves(
    client: &Client,
    wanted: &[WantedTopic],
    unchecked: &mut Unchecked,
) -> Result<AfterMoves> {
    let metadata = client.metadata(Topics::All).await?;
    let can_be_moving = |want: &WantedTopic| {
        let Some(topic) = metadata.topic(&want.name).filter(|_| want.replicas.is_some()) else {
            return false;
        };
        // A move that only adds replicas lists the wanted number from its start, and the new ones are not in sync.
        let lacks_copy = |partition: &Partition| partition.in_sync.len() < partition.replicas.len();
        new_replicas(want, topic).is_some() || topic.partitions.iter().any(lacks_copy)
    };
    if !wanted.iter().any(can_be_moving)
        || !Right::DESCRIBE_CLUSTER.or_note(client, "the moves of replicas", unchecked).await
    {
        return Ok(AfterMoves { metadata, moves: Vec::new() });
    }

    // A move can end or begin between two requests, so the moves are read before and after the topics.
    let mut moves = reassignments::ongoing(client).await?;
    let mut metadata = client.metadata(Topics::All).await?;
    moves.extend(reassignments::ongoing(client).await?);

    for topic in &mut metadata.topics {
        for partition in &mut topic.partitions {
            if let Some(found) = moves.get(&PartitionName::new(topic.name.clone(), partition.index))
            {
                partition.replicas.clone_from(&found.to);
            }
        }
    }
    Ok(AfterMoves { metadata, moves: moves.into_values().collect() })
}

/// The settings of each topic of the file that exists.
async fn settings_of_existing(
    client: &Client,
    wanted: &[WantedTopic],
    metadata: &Metadata,
) -> Result<BTreeMap<String, Vec<Setting>>> {
    let names: Vec<String> = wanted
        .iter()
        .map(|want| want.name.clone())
        .filter(|name| metadata.topic(name).is_some())
        .collect();
    let targets: Vec<Target> = names.iter().cloned().map(Target::Topic).collect();
    let mut described = settings::describe(client, &targets, None).await?.into_iter();

    let mut settings = BTreeMap::new();
    for name in names {
        let found = described.next().unwrap_or_else(|| Err(ErrorCode::UnknownServerError.into()));
        let found = found.map_err(|rejection| rejection.about(format!("topic {name}")))?;
        settings.insert(name, found);
    }
    Ok(settings)
}

/// The number of replicas in the file, if a partition has another one.
fn new_replicas(want: &WantedTopic, topic: &Topic) -> Option<usize> {
    let new = usize::try_from(want.replicas?).ok()?;
    topic.partitions.iter().any(|partition| partition.replicas.len() != new).then_some(new)
}

/// The error for a file that has fewer partitions than the topic.
fn fewer_partitions(want: &WantedTopic, topic: &Topic) -> Option<String> {
    let old = topic.partitions.len();
    let new = usize::try_from(want.partitions?).ok().filter(|new| *new < old)?;
    Some(format!("topic {} has {old} partitions, which cannot be reduced to {new}", want.name))
}

/// The changes that make an existing topic match the file.
fn compare(want: &WantedTopic, topic: &Topic, settings: &[Setting], mode: Mode) -> Vec<Change> {
    let name = &want.name;
    let mut changes = Vec::new();

    if let Some(new) = new_replicas(want, topic) {
        let counts = topic.partitions.iter().map(|partition| partition.replicas.len());
        let old = counts.filter(|count| *count != new).min().unwrap_or(new);
        changes.push(Change::SetReplicas { topic: name.clone(), old, new });
    }

    let old = topic.partitions.len();
    if let Some(new) = want.partitions.filter(|new| usize::try_from(*new).unwrap_or(0) > old) {
        changes.push(Change::AddPartitions { topic: name.clone(), old, new });
    }

    for Difference { key, old, new } in want.config.differences(settings, mode) {
        changes.push(Change::Set { topic: name.clone(), key, old, new });
    }
    changes
}

pub(super) async fn validate(
    observer: &dyn Observer,
    client: &Client,
    wanted: &[WantedTopic],
    change: Change,
) -> Result<()> {
    match change {
        Change::Create { topic, partitions, replicas, config } => {
            let new = NewTopic { name: topic.clone(), partitions, replicas, configs: config };
            for result in create_topics(client, &[new], true).await? {
                result.map_err(|rejection| rejection.about(format!("topic {topic}")))?;
            }
        }
        Change::AddPartitions { topic, new, .. } => {
            add_partitions(client, &topic, new, true).await?
        }
        Change::Set { topic, key, new, .. } => {
            settings::alter(client, &Target::Topic(topic), &[(key, new)], true).await?
        }
        Change::SetReplicas { topic, new, .. } => {
            plan_moves(observer, client, wanted, &topic, new).await?.result()?
        }
        Change::Delete { topic } => undo::check_unprotected(client, &[&topic]).await?,
    }
    Ok(())
}

async fn plan_moves<'a>(
    observer: &'a dyn Observer,
    client: &'a Client,
    wanted: &[WantedTopic],
    topic: &str,
    count: usize,
) -> Result<Moves<'a>> {
    let want = wanted.iter().find(|want| want.name == topic);
    let configs = want.map(|want| want.config.pairs()).unwrap_or_default();
    let request = resize::Request { topics: &[topic], count, configs: &configs, throttle: None };
    resize::plan(observer, client, request).await
}

/// Only a command, which has an observer, moves replicas.
pub(super) async fn apply(
    observer: Option<&dyn Observer>,
    client: &Client,
    wanted: &[WantedTopic],
    change: Change,
) -> Result<()> {
    let applied: Result<(), Error> = match change {
        Change::SetReplicas { topic, new, .. } => {
            let Some(observer) = observer else { return Ok(()) };
            let moves = plan_moves(observer, client, wanted, &topic, new).await?;
            return moves.start().await?.complete().await;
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
    use chronik_types::Uuid;

    use super::*;

    fn topic(name: &str, partitions: i32) -> Topic {
        let partition = |index| Partition {
            index,
            leader: Some(1),
            replicas: vec![1],
            in_sync: vec![1],
            offline: Vec::new(),
        };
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

    fn shown(entry: &str, mode: Mode) -> Vec<String> {
        let want: WantedTopic = serde_saphyr::from_str(&format!("{{name: a, {entry}}}")).unwrap();
        let current = [
            setting("retention.ms", "5", "topic"),
            setting("segment.ms", "7", "default"),
            setting("leader.replication.throttled.replicas", "0:1", "topic"),
        ];
        let line = |change: &Change| change.line().to_string();
        compare(&want, &topic("a", 2), &current, mode).iter().map(line).collect()
    }

    #[test]
    fn only_differences_are_changed() {
        let expected = ["~ a partitions 2 -> 4", "~ a segment.ms 7 -> 8"];
        assert_eq!(shown("partitions: 4, config: {segment.ms: 8}", Mode::Add), expected);
        assert_eq!(shown("partitions: 2, config: {retention.ms: 5}", Mode::Add), [""; 0]);
        assert_eq!(shown("replicas: 3", Mode::Add), ["~ a replicas 1 -> 3"]);
        assert_eq!(shown("replicas: 1", Mode::Prune), ["~ a retention.ms 5 -> default"]);
    }

    #[test]
    fn a_value_that_equals_the_default_is_stored() {
        assert_eq!(shown("config: {segment.ms: 7}", Mode::Add), ["~ a segment.ms default -> 7"]);
    }
}
