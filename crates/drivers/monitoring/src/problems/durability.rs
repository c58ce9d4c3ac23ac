//! Problems of durability: records that may be lost, and records with only one copy. Pure.

use chronik_controller::unset_replication_factor;
use chronik_core::problem::{Problem, by_count};
use chronik_metadata::{MetadataImage, Topic};

use super::kinds::{DATA_LOSS, SINGLE_REPLICA};

/// The maximum number of partitions that a sentence names, and of topics in a command.
const NAMED_MAX: usize = 10;

/// The problems that follow from the image alone. Visits all partitions.
pub fn problems(image: &MetadataImage) -> Vec<Problem> {
    data_loss(image).into_iter().chain(single_replica(image)).collect()
}

fn data_loss(image: &MetadataImage) -> Option<Problem> {
    let marked = image.partitions().filter(|(_, _, state)| state.has_unaccepted_loss());
    let mut partitions: Vec<_> = marked.map(|(topic, number, _)| (&*topic.name, number)).collect();
    if partitions.is_empty() {
        return None;
    }
    partitions.sort_unstable_by_key(|(topic, number)| (is_internal(topic), *topic, *number));

    let count = partitions.len();
    let named =
        partitions.iter().take(NAMED_MAX).map(|(topic, number)| format!("{topic}-{number}"));
    let named = named.collect::<Vec<_>>().join(", ");
    let others = match count.saturating_sub(NAMED_MAX) {
        0 => String::new(),
        others => format!(" and {others} more"),
    };
    let noun = by_count(count, "partition", "partitions");
    let text = format!("{count} {noun} may have lost acknowledged records: {named}{others}.");
    Some(Problem::new(&DATA_LOSS, text).topics(partitions.iter().map(|(topic, _)| *topic)))
}

/// The command gives the topics as many replicas as a new one gets. With one usable broker, there is no remedy.
fn single_replica(image: &MetadataImage) -> Option<Problem> {
    let replicas = unset_replication_factor(image);
    if replicas < 2 {
        return None;
    }

    let single = image.topics().filter(|topic| has_one_copy(topic));
    let mut topics: Vec<&str> = single.map(|topic| &*topic.name).collect();
    if topics.is_empty() {
        return None;
    }
    topics.sort_unstable_by_key(|topic| (is_internal(topic), *topic));

    let count = topics.len();
    let verb = by_count(count, "topic has", "topics have");
    let text = format!("{count} {verb} only one replica, so the loss of a disk loses records.");
    let named = topics.iter().copied().take(NAMED_MAX).collect::<Vec<_>>().join(" ");
    let command = Some(format!("chronik topic alter {named} -r {replicas}"));
    Some(Problem { command, ..Problem::new(&SINGLE_REPLICA, text) }.topics(topics))
}

fn has_one_copy(topic: &Topic) -> bool {
    topic.partitions.iter().any(|(_, partition)| partition.replicas.len() == 1)
}

/// Internal topics are named last, because they mean least to an operator.
fn is_internal(topic: &str) -> bool {
    topic.starts_with("__")
}
