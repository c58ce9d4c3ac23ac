//! Problems of durability: records that may be lost, and records with only one copy. Pure.

use chronik_core::problem::{Problem, by_count};
use chronik_metadata::MetadataImage;

use super::kinds::DATA_LOSS;

/// The maximum number of partitions that a sentence names, and of topics in a command.
const NAMED_MAX: usize = 10;

/// The problems that follow from the image alone. Visits all partitions.
pub fn problems(image: &MetadataImage) -> Vec<Problem> {
    data_loss(image).into_iter().collect()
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

/// Internal topics are named last, because they mean least to an operator.
fn is_internal(topic: &str) -> bool {
    topic.starts_with("__")
}
