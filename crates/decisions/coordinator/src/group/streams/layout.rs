//! Layout of a topology on the existing topics: the numbers of tasks, and of partitions of internal topics.
//!
//! A repartition topic has as many partitions as the largest input of the subtopology that writes it, unless
//! the application fixes the number or the topic is joined with another. A subtopology has one task, and each of
//! its changelog topics one partition, for each partition of its largest input.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chronik_metadata::MetadataImage;
use chronik_protocol::messages::{StreamsKeyValue, StreamsTopicInfo};
use chronik_protocol::records::TopologyCopartitionGroup;

use super::status::Status;
use super::tasks::TaskId;
use super::topology::{InternalTopic, Subtopology, Topology, inputs, select};

/// The most tasks of a group. They bound the work of the assignor.
pub(super) const TASKS_MAX: i64 = 100_000;
/// The most input partitions of all subtopologies. They bound the list of endpoints.
const PARTITIONS_MAX: i64 = 1_000_000;
/// The most topics that a status names.
const NAMED_TOPICS_MAX: usize = 3;

/// The layout of a topology. Tasks can be assigned only if it has no obstacle.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Layout {
    /// The number of tasks of each subtopology.
    task_counts: Vec<i32>,
    pub(super) obstacle: Option<(Status, String)>,
    /// The internal topics that must be created.
    pub(super) missing: Arc<[StreamsTopicInfo<'static>]>,
}

enum Failure {
    /// The topics must change.
    Blocked(Status, String),
    /// The topology must change.
    Invalid(String),
}

impl Layout {
    /// # Errors
    /// The reason why the topology is invalid.
    pub(super) fn new(topology: &Topology, image: &MetadataImage) -> Result<Self, String> {
        match (Counts { topology, image, derived: BTreeMap::new() }).into_layout() {
            Ok(layout) => Ok(layout),
            Err(Failure::Blocked(status, detail)) => {
                Ok(Self { obstacle: Some((status, detail)), ..Self::default() })
            }
            Err(Failure::Invalid(reason)) => Err(reason),
        }
    }

    pub(super) fn is_ready(&self) -> bool {
        self.obstacle.is_none()
    }

    pub(super) fn task_count(&self, topology: &Topology, subtopology: &str) -> Option<i32> {
        self.task_counts.get(topology.position(subtopology)?).copied()
    }

    /// The tasks to assign, sorted, each with whether it is stateful.
    pub(super) fn tasks(&self, topology: &Topology) -> Vec<(TaskId, bool)> {
        if !self.is_ready() {
            return Vec::new();
        }

        let mut tasks = Vec::new();
        let subtopologies = topology.subtopologies().iter().zip(&self.task_counts);
        for (subtopology, &count) in subtopologies {
            let id = Arc::<str>::from(&*subtopology.subtopology_id);
            let is_stateful = !subtopology.state_changelog_topics.is_empty();
            let task =
                |partition| (TaskId { subtopology: Arc::clone(&id), partition }, is_stateful);
            tasks.extend((0..count).map(task));
        }
        tasks.sort();
        tasks
    }
}

/// The partition count of a topic, if it exists.
pub(super) fn partition_count(image: &MetadataImage, topic: &str) -> Option<i32> {
    image.topic_named(topic)?.partitions.len().try_into().ok()
}

/// An internal topic with this number of partitions, for a response.
pub(super) fn topic_info(topic: &InternalTopic, partitions: i32) -> StreamsTopicInfo<'static> {
    let configs = topic.topic_configs.iter();
    StreamsTopicInfo {
        name: topic.name.clone(),
        partitions,
        replication_factor: topic.replication_factor,
        topic_configs: configs
            .map(|config| StreamsKeyValue { key: config.key.clone(), value: config.value.clone() })
            .collect(),
    }
}

/// The partition counts during their derivation.
struct Counts<'t> {
    topology: &'t Topology,
    image: &'t MetadataImage,
    /// The counts that internal topics must have.
    derived: BTreeMap<&'t str, i32>,
}

impl<'t> Counts<'t> {
    fn into_layout(mut self) -> Result<Layout, Failure> {
        let subtopologies = self.topology.subtopologies();
        let sources = subtopologies.iter().flat_map(|subtopology| &subtopology.source_topics);
        let missing: BTreeSet<&str> = sources
            .map(|name| &**name)
            .filter(|name| partition_count(self.image, name).is_none())
            .collect();
        if !missing.is_empty() {
            let detail = format!("Source topics {} are missing.", summary(missing.into_iter()));
            return Err(Failure::Blocked(Status::MissingSourceTopics, detail));
        }

        self.derive_repartition_topics()?;
        for subtopology in subtopologies {
            for group in &subtopology.copartition_groups {
                self.copartition(subtopology, group)?;
            }
        }

        let task_counts = self.task_counts()?;
        for (subtopology, &count) in subtopologies.iter().zip(&task_counts) {
            let changelogs = subtopology.state_changelog_topics.iter();
            self.derived.extend(changelogs.map(|topic| (&*topic.name, count)));
        }

        let missing = self.missing_internal_topics()?;
        let obstacle = (!missing.is_empty()).then(|| {
            let names = summary(missing.iter().map(|topic| &*topic.name));
            (Status::MissingInternalTopics, format!("Internal topics are missing: {names}"))
        });
        Ok(Layout { task_counts, obstacle, missing })
    }

    /// The count that a topic has, or else the one that it will have.
    fn count(&self, topic: &str) -> i32 {
        partition_count(self.image, topic)
            .or_else(|| self.derived.get(topic).copied())
            .unwrap_or_default()
    }

    /// Visits each subtopology once, as soon as the count of one of its inputs is known. This resolves the cycles
    /// that have an input from outside.
    fn derive_repartition_topics(&mut self) -> Result<(), Failure> {
        let subtopologies = self.topology.subtopologies();
        let repartitioned =
            || subtopologies.iter().flat_map(|subtopology| &subtopology.repartition_source_topics);
        let fixed = repartitioned().filter(|topic| topic.partitions != 0);
        self.derived.extend(fixed.map(|topic| (&*topic.name, topic.partitions)));

        let positions = 0..subtopologies.len();
        let mut waiting: BTreeSet<usize> = positions.clone().collect();
        let mut candidates: BTreeSet<usize> = positions.collect();
        while let Some(position) = candidates.pop_first() {
            let Some(subtopology) = subtopologies.get(position) else { continue };
            let sources = subtopology.source_topics.iter().map(|name| self.count(name));
            let known = (subtopology.repartition_source_topics.iter())
                .filter_map(|topic| self.derived.get(&*topic.name).copied());
            let Some(count) = sources.chain(known).max() else { continue };

            waiting.remove(&position);
            for sink in &subtopology.repartition_sink_topics {
                if !self.derived.contains_key(&**sink) {
                    self.derived.insert(sink, count);
                    let readers = self.topology.readers(sink).iter();
                    candidates.extend(readers.filter(|reader| waiting.contains(reader)));
                }
            }
        }

        let is_unknown = |name: &str| !self.derived.contains_key(name);
        let mut sinks =
            subtopologies.iter().flat_map(|subtopology| &subtopology.repartition_sink_topics);
        let reason = if sinks.any(|name| is_unknown(name)) {
            ". There may be loops in the topology that cannot be resolved."
        } else if repartitioned().any(|topic| is_unknown(&topic.name)) {
            ", because a repartition source topic is never used as a sink topic."
        } else {
            return Ok(());
        };
        Err(Failure::Invalid(format!(
            "Failed to compute number of partitions for all repartition topics{reason}"
        )))
    }

    /// Gives the topics of a join the same count: that of its source topics, else that of its fixed repartition
    /// topics, else the largest.
    fn copartition(
        &mut self,
        subtopology: &'t Subtopology,
        group: &TopologyCopartitionGroup,
    ) -> Result<(), Failure> {
        let sources = select(&subtopology.source_topics, &group.source_topics).map(|name| &**name);
        let repartitioned: Vec<_> =
            select(&subtopology.repartition_source_topics, &group.repartition_source_topics)
                .collect();
        let fixed = || repartitioned.iter().filter(|topic| topic.partitions != 0);

        let count = if let Some(count) = self.common_count(sources)? {
            count
        } else if let Some(count) = self.common_count(fixed().map(|topic| &*topic.name))? {
            count
        } else {
            repartitioned.iter().map(|topic| self.count(&topic.name)).max().unwrap_or_default()
        };

        if let Some(topic) = fixed().find(|topic| self.count(&topic.name) != count) {
            return Err(incorrectly_partitioned(format!(
                "Number of partitions [{}] of repartition topic [{}] doesn't match number of \
                 partitions [{count}] of the source topic.",
                self.count(&topic.name),
                topic.name
            )));
        }

        let flexible = repartitioned.into_iter().filter(|topic| topic.partitions == 0);
        self.derived.extend(flexible.map(|topic| (&*topic.name, count)));
        Ok(())
    }

    /// The count of topics that must agree; `None` without topics.
    fn common_count<'n>(
        &self,
        topics: impl Iterator<Item = &'n str>,
    ) -> Result<Option<i32>, Failure> {
        let counts: BTreeMap<_, _> = topics.map(|name| (name, self.count(name))).collect();
        if counts.values().min() == counts.values().max() {
            return Ok(counts.into_values().next());
        }
        let list: Vec<_> = counts.iter().map(|(name, count)| format!("{name}={count}")).collect();
        Err(incorrectly_partitioned(format!(
            "Following topics do not have the same number of partitions: [{{{}}}]",
            list.join(", ")
        )))
    }

    fn task_counts(&self) -> Result<Vec<i32>, Failure> {
        let subtopologies = self.topology.subtopologies().iter();
        let counts = |subtopology| inputs(subtopology).map(|name| self.count(name));
        let task_counts: Vec<i32> = subtopologies
            .clone()
            .map(|subtopology| counts(subtopology).max().unwrap_or_default())
            .collect();

        let tasks: i64 = task_counts.iter().copied().map(i64::from).sum();
        let partitions: i64 = subtopologies.flat_map(counts).map(i64::from).sum();
        if tasks > TASKS_MAX || partitions > PARTITIONS_MAX {
            return Err(Failure::Invalid(format!(
                "The topology has {tasks} tasks and {partitions} input partitions, but at most \
                 {TASKS_MAX} and {PARTITIONS_MAX} are supported. Split the application, or use \
                 fewer partitions."
            )));
        }
        Ok(task_counts)
    }

    fn missing_internal_topics(&self) -> Result<Arc<[StreamsTopicInfo<'static>]>, Failure> {
        let mut missing = BTreeMap::new();
        for topic in self.topology.internal_topics() {
            let expected = self.derived.get(&*topic.name).copied().unwrap_or_default();
            match partition_count(self.image, &topic.name) {
                None => _ = missing.insert(&topic.name, topic_info(topic, expected)),
                Some(found) if found == expected => {}
                Some(found) => {
                    return Err(incorrectly_partitioned(format!(
                        "Existing topic {} has different number of partitions: expected {expected}, \
                         found {found}",
                        topic.name
                    )));
                }
            }
        }
        Ok(missing.into_values().collect())
    }
}

fn incorrectly_partitioned(detail: String) -> Failure {
    Failure::Blocked(Status::IncorrectlyPartitionedTopics, detail)
}

/// The first names, and the number of the others.
fn summary<'n>(mut names: impl Iterator<Item = &'n str>) -> String {
    let first = names.by_ref().take(NAMED_TOPICS_MAX).collect::<Vec<_>>().join(", ");
    match names.count() {
        0 => first,
        others => format!("{first} and {others} additional topics"),
    }
}
