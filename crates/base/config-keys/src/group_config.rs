//! Typed effective configuration of a group.
//!
//! **Invariant:** a value is the first valid one of the group, the broker and the defaults, limited to the bounds of the
//! broker. Earlier releases have stored values without these checks, and the bounds can change with a restart.

use std::sync::Arc;
use std::time::Duration;

use crate::effective::{ConfigMap, Layers};
use crate::validate::Value;
use crate::{OffsetReset, broker_key, group, group_key};

/// The assignors of consumer groups, each with its Java class, by which Kafka's configurations can name it.
const CONSUMER_ASSIGNORS: [(&str, &str); 2] = [
    ("uniform", "org.apache.kafka.coordinator.group.assignor.UniformAssignor"),
    ("range", "org.apache.kafka.coordinator.group.assignor.RangeAssignor"),
];

/// The configuration layers of a group on one broker. Each method parses the values that it returns.
#[derive(Clone, Debug, Default)]
pub struct GroupConfig {
    /// The configuration of the group.
    pub group: Arc<ConfigMap>,
    /// The dynamic configuration of the broker.
    pub dynamic_broker: Arc<ConfigMap>,
    /// The dynamic configuration of all brokers.
    pub dynamic_default: Arc<ConfigMap>,
    /// The static configuration of the broker.
    pub static_broker: Arc<ConfigMap>,
}

/// The settings that consumer, share and streams groups have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MembershipConfig {
    /// The time without a heartbeat after which a member is removed.
    pub session_timeout: Duration,
    /// The interval between two heartbeats; less than the session timeout.
    pub heartbeat_interval: Duration,
    /// The shortest time between two computations of the target assignment.
    pub assignment_interval: Duration,
    /// The maximum number of members.
    pub members_max: usize,
}

/// The permitted conversions of a group with members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MigrationPolicy {
    /// From the classic to the consumer protocol.
    pub upgrade: bool,
    /// From the consumer to the classic protocol.
    pub downgrade: bool,
}

/// How a share group delivers the records of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueConfig {
    /// `share.record.lock.duration.ms`.
    pub lock_duration: Duration,
    /// `share.delivery.count.limit`.
    pub delivery_count_limit: i16,
    /// `share.partition.max.record.locks`.
    pub record_locks_max: usize,
    /// Whether `share.isolation.level` is `read_committed`.
    pub is_read_committed: bool,
    /// `share.renew.acknowledge.enable`.
    pub can_renew: bool,
    /// `share.retry.delay.ms`; zero if records are delivered again at once.
    pub retry_delay: Duration,
    /// `share.retry.delay.max.ms`; at least [`Self::retry_delay`].
    pub retry_delay_max: Duration,
}

/// The dead-letter queue of a share group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadLetterConfig {
    /// `errors.deadletterqueue.topic.name`; not empty.
    pub topic: String,
    /// `errors.deadletterqueue.copy.record.enable`.
    pub copies_records: bool,
    /// `errors.deadletterqueue.copy.headers.enable`.
    pub copies_headers: bool,
    /// `errors.deadletterqueue.topic.name.prefix`.
    pub topic_prefix: String,
    /// `errors.deadletterqueue.auto.create.topics.enable`.
    pub creates_topic: bool,
}

/// The names of the keys from which a [`MembershipConfig`] is read.
struct MembershipKeys {
    session_timeout: &'static str,
    heartbeat_interval: &'static str,
    assignment_interval: &'static str,
    members_max: &'static str,
}

impl GroupConfig {
    /// The settings of a consumer group.
    #[must_use]
    pub fn consumer(&self) -> MembershipConfig {
        self.membership(&MembershipKeys {
            session_timeout: "consumer.session.timeout.ms",
            heartbeat_interval: "consumer.heartbeat.interval.ms",
            assignment_interval: "consumer.assignment.interval.ms",
            members_max: "group.consumer.max.size",
        })
    }

    /// The settings of a share group.
    #[must_use]
    pub fn share(&self) -> MembershipConfig {
        self.membership(&MembershipKeys {
            session_timeout: "share.session.timeout.ms",
            heartbeat_interval: "share.heartbeat.interval.ms",
            assignment_interval: "share.assignment.interval.ms",
            members_max: "group.share.max.size",
        })
    }

    /// The settings of a streams group.
    #[must_use]
    pub fn streams(&self) -> MembershipConfig {
        self.membership(&MembershipKeys {
            session_timeout: "streams.session.timeout.ms",
            heartbeat_interval: "streams.heartbeat.interval.ms",
            assignment_interval: "streams.assignment.interval.ms",
            members_max: "group.streams.max.size",
        })
    }

    fn membership(&self, keys: &MembershipKeys) -> MembershipConfig {
        let session_timeout = self.millis(keys.session_timeout);
        let heartbeat = self.millis(keys.heartbeat_interval);
        MembershipConfig {
            session_timeout,
            heartbeat_interval: if heartbeat < session_timeout {
                heartbeat
            } else {
                session_timeout / 3
            },
            assignment_interval: self.millis(keys.assignment_interval),
            members_max: self.size(keys.members_max),
        }
    }

    /// Whether `group.coordinator.rebalance.protocols` contains this protocol.
    #[must_use]
    pub fn lists_protocol(&self, protocol: &str) -> bool {
        let protocols = self.layers().list("group.coordinator.rebalance.protocols");
        protocols.iter().any(|listed| listed == protocol)
    }

    /// The names of the assignors that consumer groups can use, at least one. The first is the default.
    #[must_use]
    pub fn consumer_assignors(&self) -> Vec<&'static str> {
        let listed = self.layers().list("group.consumer.assignors");
        let known: Vec<_> = listed.iter().filter_map(|name| consumer_assignor(name)).collect();
        if known.is_empty() { CONSUMER_ASSIGNORS.map(|(name, _)| name).to_vec() } else { known }
    }

    /// `group.consumer.migration.policy`.
    #[must_use]
    pub fn migration_policy(&self) -> MigrationPolicy {
        let policy = self.layers().text("group.consumer.migration.policy").to_ascii_lowercase();
        let allows = |direction| policy == direction || policy == "bidirectional";
        MigrationPolicy { upgrade: allows("upgrade"), downgrade: allows("downgrade") }
    }

    /// How a share group delivers records.
    #[must_use]
    pub fn queue(&self) -> QueueConfig {
        let layers = self.layers();
        let limit = layers.bounded("share.delivery.count.limit");
        let retry_delay = self.millis("share.retry.delay.ms");
        QueueConfig {
            lock_duration: self.millis("share.record.lock.duration.ms"),
            delivery_count_limit: i16::try_from(limit).unwrap_or(i16::MAX),
            record_locks_max: self.size("share.partition.max.record.locks"),
            is_read_committed: layers.text("share.isolation.level") == "read_committed",
            can_renew: layers.flag("share.renew.acknowledge.enable"),
            retry_delay,
            retry_delay_max: self.millis("share.retry.delay.max.ms").max(retry_delay),
        }
    }

    /// `share.auto.offset.reset`, if the group has a valid value. Brokers have no key for its default.
    #[must_use]
    pub fn offset_reset(&self) -> Option<OffsetReset> {
        OffsetReset::parse(self.group.get("share.auto.offset.reset")?)
    }

    /// The dead-letter queue of a share group, if it has one.
    #[must_use]
    pub fn dead_letters(&self) -> Option<DeadLetterConfig> {
        let layers = self.layers();
        let topic = layers.text("errors.deadletterqueue.topic.name");
        (!topic.is_empty()).then(|| DeadLetterConfig {
            topic,
            copies_records: layers.flag("errors.deadletterqueue.copy.record.enable"),
            copies_headers: layers.flag("errors.deadletterqueue.copy.headers.enable"),
            topic_prefix: layers.text("errors.deadletterqueue.topic.name.prefix"),
            creates_topic: layers.flag("errors.deadletterqueue.auto.create.topics.enable"),
        })
    }

    /// `group.share.max.share.sessions`.
    #[must_use]
    pub fn share_sessions_max(&self) -> usize {
        self.size("group.share.max.share.sessions")
    }

    /// `share.coordinator.snapshot.update.records.per.snapshot`.
    #[must_use]
    pub fn updates_per_snapshot(&self) -> usize {
        self.size("share.coordinator.snapshot.update.records.per.snapshot")
    }

    /// `streams.num.standby.replicas`.
    #[must_use]
    pub fn standby_replicas(&self) -> usize {
        self.size("streams.num.standby.replicas")
    }

    /// `streams.initial.rebalance.delay.ms`.
    #[must_use]
    pub fn streams_initial_delay(&self) -> Duration {
        self.millis("streams.initial.rebalance.delay.ms")
    }

    /// `streams.rack.aware.assignment.tags`.
    #[must_use]
    pub fn rack_aware_tags(&self) -> Vec<String> {
        self.layers().list("streams.rack.aware.assignment.tags")
    }

    fn layers(&self) -> Layers<'_> {
        Layers {
            topic: &self.group,
            dynamic_broker: &self.dynamic_broker,
            dynamic_default: &self.dynamic_default,
            static_broker: &self.static_broker,
        }
    }

    fn size(&self, name: &str) -> usize {
        usize::try_from(self.layers().bounded(name)).unwrap_or(0)
    }

    fn millis(&self, name: &str) -> Duration {
        Duration::from_millis(u64::try_from(self.layers().bounded(name)).unwrap_or(0))
    }
}

/// The assignor of consumer groups with this name or class.
pub(crate) fn consumer_assignor(text: &str) -> Option<&'static str> {
    let assignor = CONSUMER_ASSIGNORS.iter().find(|(name, class)| text == *name || text == *class);
    assignor.map(|(name, _)| *name)
}

/// Typed values of group keys, and of the broker keys for groups.
impl Layers<'_> {
    fn first_valid(&self, name: &str) -> Option<Value> {
        let Some(key) = group_key(name) else {
            let key = broker_key(name)?;
            let set = self.set_broker_value(name).and_then(|text| key.parse(text).ok());
            return set.or_else(|| key.parse(key.default?).ok());
        };

        let own = self.topic.get(name).and_then(|text| key.parse(text).ok());
        own.or_else(|| match key.synonyms.first() {
            Some(synonym) => self.first_valid(synonym.name),
            None => key.parse(key.default?).ok(),
        })
    }

    pub(crate) fn number(&self, name: &str) -> i64 {
        match self.first_valid(name) {
            Some(Value::Number(number)) => number,
            _ => 0,
        }
    }

    /// The minimum and the maximum that the broker sets for a group key.
    pub(crate) fn bounds(&self, name: &str) -> Option<(i64, i64)> {
        let (min, max) = group::bounds(name)?;
        Some((min.map_or(0, |min| self.number(min)), self.number(max)))
    }

    /// A number within its bounds. If they contradict each other, it is the maximum.
    pub(crate) fn bounded(&self, name: &str) -> i64 {
        let number = self.number(name);
        self.bounds(name).map_or(number, |(min, max)| number.max(min).min(max))
    }

    fn flag(&self, name: &str) -> bool {
        self.first_valid(name) == Some(Value::Bool(true))
    }

    fn text(&self, name: &str) -> String {
        match self.first_valid(name) {
            Some(Value::Text(text)) => text,
            _ => String::new(),
        }
    }

    pub(crate) fn list(&self, name: &str) -> Vec<String> {
        match self.first_valid(name) {
            Some(Value::List(list)) => list,
            _ => Vec::new(),
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn map(values: &[(&str, &str)]) -> ConfigMap {
        values.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    fn config(group: &[(&str, &str)], broker: &[(&str, &str)]) -> GroupConfig {
        let group = map(group).into();
        let static_broker = map(broker).into();
        GroupConfig { group, static_broker, ..Default::default() }
    }

    #[test]
    fn the_defaults_are_those_of_kafka() {
        let config = GroupConfig::default();
        let seconds = Duration::from_secs;
        let consumer = MembershipConfig {
            session_timeout: seconds(45),
            heartbeat_interval: seconds(5),
            assignment_interval: seconds(1),
            members_max: i32::MAX as usize,
        };
        assert_eq!((config.consumer(), config.streams()), (consumer, consumer));
        assert_eq!(config.share(), MembershipConfig { members_max: 200, ..consumer });
        let queue = QueueConfig {
            lock_duration: seconds(30),
            delivery_count_limit: 5,
            record_locks_max: 2000,
            is_read_committed: false,
            can_renew: true,
            retry_delay: Duration::ZERO,
            retry_delay_max: seconds(60),
        };
        assert_eq!((config.queue(), config.dead_letters()), (queue, None));
        assert_eq!((config.share_sessions_max(), config.updates_per_snapshot()), (2000, 500));
        assert_eq!((config.standby_replicas(), config.streams_initial_delay()), (0, seconds(3)));
        assert_eq!(config.migration_policy(), MigrationPolicy { upgrade: true, downgrade: true });
        assert!(config.lists_protocol("consumer") && config.lists_protocol("streams"));
    }

    #[test]
    fn the_group_precedes_the_broker_and_both_are_bounded() {
        let own = "consumer.session.timeout.ms";
        let default = "group.consumer.session.timeout.ms";
        let broker = [(default, "50000")];
        assert_eq!(config(&[], &broker).consumer().session_timeout.as_secs(), 50);
        let cases = [("55000", 55), ("1", 45), ("99000", 60), ("soon", 50)];
        for (value, seconds) in cases {
            assert_eq!(
                config(&[(own, value)], &broker).consumer().session_timeout.as_secs(),
                seconds
            );
        }
        assert_eq!(config(&[], &[(default, "9")]).consumer().session_timeout.as_secs(), 45);
    }

    #[test]
    fn values_that_earlier_releases_accepted_are_usable() {
        let reset = config(&[("share.auto.offset.reset", "never")], &[]).offset_reset();
        assert_eq!(reset, None);
        let short = config(&[], &[("group.share.max.session.timeout.ms", "3000")]).share();
        assert_eq!((short.session_timeout.as_secs(), short.heartbeat_interval.as_secs()), (3, 1));
        let assignors =
            |text| config(&[], &[("group.consumer.assignors", text)]).consumer_assignors();
        assert_eq!(assignors("com.example.Own"), ["uniform", "range"]);
        assert_eq!(assignors("com.example.Own, range"), ["range"]);
        assert_eq!(assignors(CONSUMER_ASSIGNORS[0].1), ["uniform"]);
    }
}
