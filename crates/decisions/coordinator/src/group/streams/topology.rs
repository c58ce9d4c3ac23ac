//! Topology: the subtopologies of an application, and the topics that they read and write.

use std::borrow::Cow;
use std::collections::BTreeMap;

use chronik_protocol::messages::StreamsGroupHeartbeatTopology;
use chronik_protocol::records::{
    RecordKeyValue, StreamsGroupTopologyValue, TopologyCopartitionGroup, TopologySubtopology,
    TopologyTopicInfo,
};

use crate::group::owned;

/// The most subtopologies, topics, topic configurations and members of co-partition groups in one topology.
const ENTRIES_MAX: usize = 50_000;
/// The most bytes in their names and values.
const BYTES_MAX: usize = 4 << 20;
/// The longest ID of a subtopology. Every list of tasks repeats it.
pub(super) const ID_BYTES_MAX: usize = 255;

pub(super) type Subtopology = TopologySubtopology<'static>;
pub(super) type InternalTopic = TopologyTopicInfo<'static>;

/// The topology of a group.
#[derive(Debug, PartialEq)]
pub(super) struct Topology {
    /// The subtopologies are in the order of [`order`].
    value: StreamsGroupTopologyValue<'static>,
    /// The positions of the subtopologies that read each source topic and repartition topic.
    readers: BTreeMap<String, Vec<usize>>,
}

/// Copies the topology of a request or a record, whose fields have the same names.
macro_rules! copy {
    ($topology:expr) => {
        StreamsGroupTopologyValue {
            epoch: $topology.epoch,
            subtopologies: ($topology.subtopologies.iter())
                .map(|each| Subtopology {
                    subtopology_id: owned(&each.subtopology_id),
                    source_topics: names(&each.source_topics),
                    source_topic_regex: names(&each.source_topic_regex),
                    state_changelog_topics: copy!(topics each.state_changelog_topics),
                    repartition_sink_topics: names(&each.repartition_sink_topics),
                    repartition_source_topics: copy!(topics each.repartition_source_topics),
                    copartition_groups: (each.copartition_groups.iter())
                        .map(|group| TopologyCopartitionGroup {
                            source_topics: group.source_topics.clone(),
                            source_topic_regex: group.source_topic_regex.clone(),
                            repartition_source_topics: group.repartition_source_topics.clone(),
                        })
                        .collect(),
                })
                .collect(),
        }
    };
    (topics $topics:expr) => {
        ($topics.iter())
            .map(|topic| InternalTopic {
                name: owned(&topic.name),
                partitions: topic.partitions,
                replication_factor: topic.replication_factor,
                topic_configs: (topic.topic_configs.iter())
                    .map(|each| RecordKeyValue { key: owned(&each.key), value: owned(&each.value) })
                    .collect(),
            })
            .collect()
    };
}

fn names(names: &[Cow<'_, str>]) -> Vec<Cow<'static, str>> {
    names.iter().map(|name| owned(name)).collect()
}

/// Kafka Streams numbers its subtopologies from the sources to the sinks.
fn order(subtopology: &Subtopology) -> (usize, &str) {
    (subtopology.subtopology_id.len(), &subtopology.subtopology_id)
}

impl Topology {
    /// # Errors
    /// The reason why the topology is invalid.
    pub(super) fn from_request(
        request: &StreamsGroupHeartbeatTopology<'_>,
    ) -> Result<Self, String> {
        check_size(request)?;
        let topology = Self::new(copy!(request));
        if topology.epoch() < 0 {
            return Err(format!("The topology epoch {} is negative.", topology.epoch()));
        }

        let mut previous = None;
        for subtopology in topology.subtopologies() {
            let id = &subtopology.subtopology_id;
            if previous.replace(id) == Some(id) {
                return Err(format!("Several subtopologies have the ID {id}."));
            }
            check(subtopology)?;
        }
        Ok(topology)
    }

    pub(super) fn from_record(value: &StreamsGroupTopologyValue<'_>) -> Self {
        Self::new(copy!(value))
    }

    fn new(mut value: StreamsGroupTopologyValue<'static>) -> Self {
        value.subtopologies.sort_by(|a, b| order(a).cmp(&order(b)));
        let mut readers: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for (position, subtopology) in value.subtopologies.iter().enumerate() {
            for topic in inputs(subtopology) {
                let readers = readers.entry(topic.to_owned()).or_default();
                if readers.last() != Some(&position) {
                    readers.push(position);
                }
            }
        }
        Self { value, readers }
    }

    pub(super) fn to_record(&self) -> &StreamsGroupTopologyValue<'static> {
        &self.value
    }

    pub(super) fn epoch(&self) -> i32 {
        self.value.epoch
    }

    pub(super) fn subtopologies(&self) -> &[Subtopology] {
        &self.value.subtopologies
    }

    /// The position of the subtopology with this ID.
    pub(super) fn position(&self, id: &str) -> Option<usize> {
        self.subtopologies().binary_search_by(|each| order(each).cmp(&(id.len(), id))).ok()
    }

    /// The positions of the subtopologies that read a topic.
    pub(super) fn readers(&self, topic: &str) -> &[usize] {
        self.readers.get(topic).map_or(&[], Vec::as_slice)
    }

    /// The source topics and repartition topics, sorted.
    pub(super) fn inputs(&self) -> impl Iterator<Item = &str> {
        self.readers.keys().map(String::as_str)
    }

    /// The repartition topics and changelog topics.
    pub(super) fn internal_topics(&self) -> impl Iterator<Item = &InternalTopic> {
        self.subtopologies().iter().flat_map(|subtopology| {
            subtopology.repartition_source_topics.iter().chain(&subtopology.state_changelog_topics)
        })
    }
}

/// The topics that a subtopology reads.
pub(super) fn inputs(subtopology: &Subtopology) -> impl Iterator<Item = &str> {
    let repartitioned = subtopology.repartition_source_topics.iter().map(|topic| &topic.name);
    subtopology.source_topics.iter().chain(repartitioned).map(|name| &**name)
}

/// The elements at the indexes of a co-partition group.
pub(super) fn select<'t, T>(all: &'t [T], indexes: &[i16]) -> impl Iterator<Item = &'t T> {
    indexes.iter().filter_map(|index| all.get(usize::try_from(*index).ok()?))
}

fn check_size(topology: &StreamsGroupHeartbeatTopology<'_>) -> Result<(), String> {
    let mut entries = 0;
    let mut bytes = 0;
    let mut add = |length: usize| {
        entries += 1;
        bytes += length;
    };

    for subtopology in &topology.subtopologies {
        add(subtopology.subtopology_id.len());
        let names = subtopology.source_topics.iter().chain(&subtopology.repartition_sink_topics);
        for name in names {
            add(name.len());
        }
        for topic in
            subtopology.repartition_source_topics.iter().chain(&subtopology.state_changelog_topics)
        {
            add(topic.name.len());
            for config in &topic.topic_configs {
                add(config.key.len() + config.value.len());
            }
        }
        for group in &subtopology.copartition_groups {
            // The group and each of its indexes are entries without a name.
            add(0);
            let indexes = group.source_topics.iter().chain(&group.source_topic_regex);
            for _ in indexes.chain(&group.repartition_source_topics) {
                add(0);
            }
        }
    }

    if entries > ENTRIES_MAX || bytes > BYTES_MAX {
        return Err(format!(
            "The topology has {entries} subtopologies, topics and topic configurations with {bytes} \
             bytes, but at most {ENTRIES_MAX} and {BYTES_MAX} are supported. Split the application."
        ));
    }
    Ok(())
}

fn check(subtopology: &Subtopology) -> Result<(), String> {
    let id = &subtopology.subtopology_id;
    if id.len() > ID_BYTES_MAX {
        return Err(format!("The ID of a subtopology is longer than {ID_BYTES_MAX} bytes."));
    }
    if let Some(topic) =
        subtopology.state_changelog_topics.iter().find(|topic| topic.partitions != 0)
    {
        return Err(format!(
            "Changelog topic {} must have an undefined partition count, but it is set to {}.",
            topic.name, topic.partitions
        ));
    }

    let repartitioned = &subtopology.repartition_source_topics;
    if let Some(topic) = repartitioned.iter().find(|topic| topic.partitions < 0) {
        return Err(format!("Repartition topic {} has a negative partition count.", topic.name));
    }
    if inputs(subtopology).next().is_none() {
        return Err(format!("No source topics found for subtopology {id}"));
    }

    let is_valid = |group: &TopologyCopartitionGroup| {
        select(&subtopology.source_topics, &group.source_topics).count()
            + select(repartitioned, &group.repartition_source_topics).count()
            == group.source_topics.len() + group.repartition_source_topics.len()
    };
    if !subtopology.copartition_groups.iter().all(is_valid) {
        return Err(format!(
            "A co-partition group of subtopology {id} has an index without a topic."
        ));
    }
    Ok(())
}
