//! Problems of the damaged logs of this node.

use chronik_core::kinds;
use chronik_core::problem::Problem;
use chronik_types::TopicPartition;
use chronik_types::internal_topics::METADATA_TOPIC;

use crate::repair::{DamagedLog, Obstacle, Repairs, describe_offsets};

kinds! {
    DAMAGED_LOG: "damaged_log", Warn,
        "The node repeats the repair by itself. Remove what prevents it (docs/operations.md#damaged-records).";
    DAMAGED_JOURNAL: "damaged_journal", Warn,
        "Do not stop the node. It repeats the repair by itself; resolve its other problems, such as a full disk or a \
         damaged log.";
    LOST_RECORDS: "lost_records", Bad,
        "Restore the file from a backup, or give up these records, so that consumers continue \
         (docs/operations.md#records-without-an-intact-copy).";
}

/// The maximum number of damaged ranges with a problem of their own.
const NAMED_MAX: usize = 10;

/// One problem for each damaged range, the lost ones first.
pub(super) fn of(repairs: &Repairs) -> Vec<Problem> {
    let mut damaged = repairs.damaged();
    if damaged.is_empty() {
        return Vec::new();
    }
    let node = repairs.core.options.node_id;
    let image = repairs.core.image();
    let is_lost = |log: &DamagedLog| log.obstacle.as_ref().is_some_and(Obstacle::is_loss);
    let kind = |log: &DamagedLog| if is_lost(log) { &LOST_RECORDS } else { &DAMAGED_LOG };
    let topic = |log: &DamagedLog| {
        let metadata = (log.tp == TopicPartition::METADATA).then_some(METADATA_TOPIC);
        metadata.or(image.topic(log.tp.topic_id).map(|topic| &*topic.name))
    };
    damaged.retain(|log| topic(log).is_some());
    damaged.sort_by_key(|log| !is_lost(log));
    let (named, others) = damaged.split_at(damaged.len().min(NAMED_MAX));
    let problem = |log: &DamagedLog| {
        let topic = topic(log).unwrap_or_default();
        let partition = log.tp.partition;
        let (place, first) = log.damage.as_ref().map_or((String::new(), -1), |damage| {
            let offsets = describe_offsets(&damage.offsets);
            let file = damage.file.display();
            (format!(" ({offsets} in {file})"), damage.offsets.start.0)
        });
        let state =
            log.obstacle.as_ref().map_or("it is being repaired".into(), Obstacle::to_string);
        let text =
            format!("The log of {topic}-{partition} on node {node} is damaged{place}: {state}.");
        let skip = if is_lost(log) { " --skip" } else { "" };
        let command = Some(match topic {
            METADATA_TOPIC => "chronik partition verify".to_owned(),
            _ => format!("chronik partition repair {topic}:{partition}{skip}"),
        });
        let problem = Problem { command, ..Problem::of_node(kind(log), node, text) };
        problem.subject(format!("{topic}-{partition}/{first}")).topics([topic]).since(log.since)
    };
    let mut problems: Vec<_> = named.iter().map(problem).collect();
    if let Some(first) = others.first() {
        let text = format!("Node {node} has further damaged ranges of records: {}.", others.len());
        let problem = Problem::of_node(kind(first), node, text).since(first.since);
        let command = Some("chronik partition verify".to_owned());
        problems.push(Problem { command, ..problem.topics(others.iter().filter_map(topic)) });
    }
    problems
}
