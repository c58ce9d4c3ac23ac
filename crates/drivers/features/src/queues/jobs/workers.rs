//! The presence of workers with receipts. They do not join their group, so only the partition leaders know of them.

use std::collections::BTreeSet;
use std::time::Duration;

use chronik_core::control::{self, kind};
use chronik_peer::Message;
use chronik_types::BrokerId;
use futures_util::future::join_all;

use crate::queues::Queues;

/// A worker counts for this time after its last request for jobs, and while it has a lock.
const PRESENCE_TIME: Duration = Duration::from_secs(15);
/// A silent leader counts as one without workers. After a change of the group, its next write fails and ends its locks.
const TIMEOUT: Duration = Duration::from_secs(1);

/// A topic that has such workers in a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct WorkedTopic {
    /// The ID of the share group.
    pub group: String,
    /// The name of the topic.
    pub topic: String,
}

/// Asks all brokers about these groups.
pub async fn in_cluster(queues: &Queues, groups: Vec<String>) -> BTreeSet<WorkedTopic> {
    let core = &queues.core;
    if groups.is_empty() {
        return BTreeSet::new();
    }

    let image = core.image();
    let is_other = |id: &BrokerId| *id != core.options.node_id;
    let others = image.brokers().filter(|broker| !broker.fenced).map(|broker| broker.id);
    let deadline = core.after(TIMEOUT);
    let ask = |node| {
        core.ask::<Vec<WorkedTopic>>(node, (kind::FIND_WORKERS, &groups), kind::WORKERS, deadline)
    };
    let answers = join_all(Vec::from_iter(others.filter(is_other).map(ask))).await;

    let of_others = answers.into_iter().flatten().flatten();
    of_others.chain(at_this_broker(queues, &groups)).collect()
}

/// Handles [`kind::FIND_WORKERS`]; `None` if the message is malformed.
pub(crate) fn handle(queues: &Queues, message: &Message) -> Option<Message> {
    let groups: Vec<String> = control::decode_request(kind::FIND_WORKERS, message).ok()?;
    let found = Vec::from_iter(at_this_broker(queues, &groups));
    Some(control::encode(kind::WORKERS, &found, message.version))
}

fn at_this_broker(queues: &Queues, groups: &[String]) -> BTreeSet<WorkedTopic> {
    let groups = BTreeSet::from_iter(groups.iter().map(String::as_str));
    let mut drivers = Vec::from_iter(queues.drivers.read().values().cloned());
    drivers.retain(|driver| groups.contains(&*driver.key.group));

    let image = queues.core.image();
    let now = queues.coordinators.clock.now();
    let presence_time = queues.core.options.scaled(PRESENCE_TIME);
    let worked = drivers.iter().filter(|driver| driver.has_workers(now, presence_time));
    let topics = worked.filter_map(|driver| {
        let topic = image.topic(driver.key.tp.topic_id)?;
        Some(WorkedTopic { group: driver.key.group.to_string(), topic: topic.name.to_string() })
    });
    topics.collect()
}

chronik_core::messages! {
    struct WorkedTopic { 1 = group, 2 = topic }
}
