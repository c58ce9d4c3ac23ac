//! Samples of the messages about workers with receipts.

use chronik_core::control::kind;
use chronik_features::queues::jobs::workers::WorkedTopic;

use super::{Sample, sample};

pub(super) fn samples(version: u32) -> [Sample; 2] {
    let worked = WorkedTopic { group: "workers".to_owned(), topic: "jobs".to_owned() };
    [
        sample(kind::FIND_WORKERS, "", &vec![worked.group.clone()], version),
        sample(kind::WORKERS, "", &vec![worked], version),
    ]
}
