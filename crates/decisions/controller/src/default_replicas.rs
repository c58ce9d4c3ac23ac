//! The replication factor of topics that are created without one.
//!
//! **Invariant:** unless `default.replication.factor` is set, a topic gets fewer than three replicas only if the cluster
//! has no further broker, also none that is down or still starting.

use std::collections::BTreeMap;

use chronik_metadata::MetadataImage;
use chronik_types::{BrokerId, ErrorCode, Monotonic};

use crate::error::ApiError;
use crate::handlers::CreatableTopic;
use crate::internal_topics::is_internal;
use crate::options::Options;

const KEY: &str = "default.replication.factor";
/// The replicas of a topic if the key is not set, and the cluster has enough brokers.
const UNSET_REPLICAS: usize = 3;

/// The error of a whole CreateTopics request that waits for further brokers. It is retriable, and unlike a timeout
/// it tells that no topic was created.
pub const AWAITS_BROKERS: ErrorCode = ErrorCode::NotController;

/// A voter of the metadata quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Voter {
    /// Its node.
    pub id: BrokerId,
    /// Whether it answers the active controller.
    pub is_running: bool,
}

/// The replication factor if the key is not set. Brokers that are down or cordoned count, because a topic would keep
/// its missing replicas after their return.
#[must_use]
pub fn unset_replication_factor(image: &MetadataImage) -> usize {
    image.brokers().count().clamp(1, UNSET_REPLICAS)
}

/// The replication factor of a topic that is created without one.
pub(crate) fn default_replication_factor(options: &Options, image: &MetadataImage) -> i16 {
    let factor = match options.stated_number(KEY) {
        Some(stated) => i16::try_from(stated),
        None => i16::try_from(unset_replication_factor(image)),
    };
    factor.unwrap_or(i16::MAX)
}

/// What the active controller knows about brokers that have not registered yet.
#[derive(Debug, Default)]
pub(crate) struct ExpectedBrokers {
    /// Each voter, with the time since which it runs; `None` while it is down.
    voters: BTreeMap<BrokerId, Option<Monotonic>>,
    /// Whether the cluster had no topic of a client at the activation.
    is_new_cluster: bool,
    first_heartbeat_at: Option<Monotonic>,
}

impl ExpectedBrokers {
    pub(crate) fn new(image: &MetadataImage) -> Self {
        let is_new_cluster = image.topics().all(|topic| is_internal(&topic.name));
        Self { is_new_cluster, ..Self::default() }
    }

    pub(crate) fn set_voters(&mut self, options: &Options, now: Monotonic, members: &[Voter]) {
        let running_since = |voter: &Voter| {
            let known = self.voters.get(&voter.id).copied().flatten();
            voter.is_running.then(|| known.unwrap_or(now))
        };
        let mut voters: BTreeMap<_, _> =
            members.iter().map(|voter| (voter.id, running_since(voter))).collect();

        // A node that grows into a cluster lists the others before they join. Only the number counts, because a node
        // with another ID can have replaced a configured voter.
        let configured = options.configured_voters();
        if voters.len() < configured.len() {
            for id in configured {
                voters.entry(id).or_insert(None);
            }
        }
        self.voters = voters;
    }

    pub(crate) fn on_heartbeat(&mut self, now: Monotonic) {
        self.first_heartbeat_at.get_or_insert(now);
    }

    /// Refuses a request in which a topic would get fewer replicas than the cluster will soon allow. It is refused as a
    /// whole, so that its repetition finds none of its topics.
    pub(crate) fn check(
        &self,
        options: &Options,
        image: &MetadataImage,
        now: Monotonic,
        topics: &[CreatableTopic],
    ) -> Result<(), ApiError> {
        let takes_default = |topic: &CreatableTopic| {
            topic.replication_factor == -1
                && topic.assignments.is_empty()
                && image.topic_named(&topic.name).is_none()
        };
        let registered = image.brokers().count();
        if registered >= UNSET_REPLICAS
            || options.stated_number(KEY).is_some()
            || !topics.iter().any(takes_default)
        {
            return Ok(());
        }

        let Some(reason) = self.reason_to_wait(options, image, now) else { return Ok(()) };
        let message = format!(
            "{reason} To create a topic at once, give it a replication factor, or set {KEY} in the files of the \
             controllers."
        );
        Err(ApiError::new(AWAITS_BROKERS, message))
    }

    fn reason_to_wait(
        &self,
        options: &Options,
        image: &MetadataImage,
        now: Monotonic,
    ) -> Option<String> {
        let wait = options.brokers_wait;
        let has_waited = |since: Monotonic| now.since(since) >= wait;
        if !options.is_broker() {
            let is_over = !self.is_new_cluster || self.first_heartbeat_at.is_some_and(has_waited);
            let seconds = wait.as_secs();
            return (!is_over).then(|| {
                format!(
                    "The new cluster waits at most {seconds} s for further brokers, so that topics get \
                     {UNSET_REPLICAS} replicas."
                )
            });
        }

        // A voter that runs for long without registering is only a controller. One that is down can be a broker.
        let mut unregistered = self.voters.iter().filter(|(id, _)| image.broker(**id).is_none());
        let (id, _) =
            unregistered.find(|(_, running_since)| !running_since.is_some_and(has_waited))?;
        Some(format!(
            "Node {id} is a voter that has not registered as a broker, so the topic would get too few replicas. \
             Start that node, or remove it from the quorum and from controller.quorum.voters."
        ))
    }
}

#[cfg(test)]
mod tests;
