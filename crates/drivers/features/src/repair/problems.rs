//! Problems of the damaged logs of this node.

use chronik_core::kinds;
use chronik_core::problem::{Kind, Problem};
use chronik_metadata::MetadataImage;
use chronik_types::internal_topics::METADATA_TOPIC;
use chronik_types::{BrokerId, TopicPartition};

use crate::repair::{DamagedLog, Obstacle, Repairs, describe_offsets};

kinds! {
    DAMAGED_LOG: "damaged_log", Warn,
        "The node repeats the repair by itself. Remove what prevents it \
         (docs/operations.md#damaged-records).";
    DAMAGED_JOURNAL: "damaged_journal", Warn,
        "Do not stop the node. It repeats the repair by itself; resolve its other problems, such \
         as a full disk or a damaged log.";
    LOST_RECORDS: "lost_records", Bad,
        "Restore the file from a backup, or give up these records, so that consumers continue \
         (docs/operations.md#records-without-an-intact-copy).";
}

/// The maximum number of damaged ranges with a problem of their own.
const NAMED_MAX: usize = 10;
const VERIFY_COMMAND: &str = "chronik partition verify";

/// One problem for each damaged range, the lost ones first.
pub(super) fn of(repairs: &Repairs) -> Vec<Problem> {
    let mut damaged = repairs.damaged();
    if damaged.is_empty() {
        return Vec::new();
    }

    let node = repairs.core.options.node_id;
    let image = repairs.core.image();
    damaged.retain(|log| topic_of(&image, log).is_some());
    damaged.sort_by_key(|log| !is_lost(log));
    let (named, others) = damaged.split_at(damaged.len().min(NAMED_MAX));

    let mut problems: Vec<_> = named.iter().map(|log| range_problem(&image, node, log)).collect();
    if let Some(first) = others.first() {
        let text = format!("Node {node} has further damaged ranges of records: {}.", others.len());
        let topics = others.iter().filter_map(|log| topic_of(&image, log));
        let problem =
            Problem::of_node(kind_of(first), node, text).since(first.since).topics(topics);
        problems.push(Problem { command: Some(VERIFY_COMMAND.to_owned()), ..problem });
    }
    problems
}

fn range_problem(image: &MetadataImage, node: BrokerId, log: &DamagedLog) -> Problem {
    let topic = topic_of(image, log).unwrap_or_default();
    let partition = log.tp.partition;
    let place = match &log.damage {
        Some(damage) => {
            format!(" ({} in {})", describe_offsets(&damage.offsets), damage.file.display())
        }
        None => String::new(),
    };
    let state = log.obstacle.as_ref().map_or("it is being repaired".into(), Obstacle::to_string);
    let text = format!("The log of {topic}-{partition} on node {node} is damaged{place}: {state}.");

    let skip = if is_lost(log) { " --skip" } else { "" };
    let mirror = image.topic(log.tp.topic_id).and_then(|topic| topic.written_by());
    let command = Some(match (topic, mirror) {
        (METADATA_TOPIC, _) => VERIFY_COMMAND.to_owned(),
        // The records of a copy cannot be skipped.
        (_, Some(mirror)) if is_lost(log) => format!("chronik mirror resync {mirror} {topic}"),
        _ => format!("chronik partition repair {topic}:{partition}{skip}"),
    });

    let first = log.damage.as_ref().map_or(-1, |damage| damage.offsets.start.0);
    let problem = Problem { command, ..Problem::of_node(kind_of(log), node, text) };
    problem.subject(format!("{topic}-{partition}/{first}")).topics([topic]).since(log.since)
}

fn is_lost(log: &DamagedLog) -> bool {
    log.obstacle.as_ref().is_some_and(Obstacle::is_loss)
}

fn kind_of(log: &DamagedLog) -> &'static Kind {
    if is_lost(log) { &LOST_RECORDS } else { &DAMAGED_LOG }
}

/// `None` if the topic is deleted.
fn topic_of<'i>(image: &'i MetadataImage, log: &DamagedLog) -> Option<&'i str> {
    if log.tp == TopicPartition::METADATA {
        return Some(METADATA_TOPIC);
    }
    image.topic(log.tp.topic_id).map(|topic| &*topic.name)
}
