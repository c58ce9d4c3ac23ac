//! The replication factor of topics that are created without one.
//!
//! **Invariant:** unless `default.replication.factor` is set, a topic gets fewer than three replicas only if the cluster
//! has no further broker, also none that is down or still starting.

use chronik_metadata::MetadataImage;
use chronik_types::{BrokerId, ErrorCode, Monotonic};

use crate::error::ApiError;
use crate::handlers::CreatableTopic;
use crate::internal_topics::is_internal;
use crate::options::Options;

const KEY: &str = "default.replication.factor";
/// The replicas of a topic if the key is not set, and the cluster has enough brokers.
const UNSET_REPLICAS: usize = 3;

/// The error of a whole CreateTopics request that waits for further brokers. Clients take it for retriable.
pub const AWAITS_BROKERS: ErrorCode = ErrorCode::RequestTimedOut;

/// A voter of the metadata quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Voter {
    /// Its node.
    pub id: BrokerId,
    /// Whether it answers the active controller.
    pub is_running: bool,
}

/// The replication factor if the key is not set. Brokers that are down count, but cordoned ones take no replicas.
#[must_use]
pub fn unset_replication_factor(image: &MetadataImage) -> usize {
    let usable = image.brokers().filter(|broker| !broker.cordoned);
    usable.take(UNSET_REPLICAS).count().max(1)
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
    voters: Vec<Voter>,
    /// Whether the cluster had no topic of a client at the activation.
    is_new_cluster: bool,
    first_heartbeat_at: Option<Monotonic>,
}

impl ExpectedBrokers {
    pub(crate) fn new(image: &MetadataImage) -> Self {
        let is_new_cluster = image.topics().all(|topic| is_internal(&topic.name));
        Self { is_new_cluster, ..Self::default() }
    }

    pub(crate) fn set_voters(&mut self, voters: Vec<Voter>) {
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
        // A voter that runs and does not register is only a controller. One that is down can be a broker.
        let is_combined = options.is_broker();
        let mut unregistered = self.voters.iter().filter(|voter| image.broker(voter.id).is_none());
        if is_combined && let Some(down) = unregistered.clone().find(|voter| !voter.is_running) {
            let id = down.id;
            return Some(format!(
                "Node {id} is a voter that has not registered as a broker. Start it."
            ));
        }

        let wait = options.brokers_wait;
        let can_be_starting = !is_combined || unregistered.next().is_some();
        let has_waited = self.first_heartbeat_at.is_some_and(|at| now.since(at) >= wait);
        (self.is_new_cluster && can_be_starting && !has_waited).then(|| {
            format!(
                "The new cluster waits at most {} s for further brokers, so that topics get {UNSET_REPLICAS} replicas.",
                wait.as_secs()
            )
        })
    }
}

#[cfg(test)]
mod tests;
