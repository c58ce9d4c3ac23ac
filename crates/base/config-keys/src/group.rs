//! Group keys: the public ones of Kafka 4.4, and those of the retry delay and of the headers of dead letters.

use crate::types::{Check, ConfigKey, ConfigType, DynamicScope, Synonym};

/// `"name": Type = default, check, ["broker key with the default"], "doc";` for each key.
macro_rules! group_table {
    ($($name:literal: $kind:ident = $default:expr, $check:ident $(($arg:expr))?,
        [$($synonym:literal)?], $doc:literal;)+) => {
        /// The table, in alphabetical order.
        pub(super) const GROUP: &[ConfigKey] = &[$(ConfigKey {
            name: $name,
            config_type: ConfigType::$kind,
            default: $default,
            check: Check::$check $(($arg))?,
            scope: DynamicScope::ClusterWide,
            synonyms: &[$(Synonym { name: $synonym, factor: 1 })?],
            doc: $doc,
        },)+];
    };
}

group_table! {
    "consumer.assignment.interval.ms": Int = Some("1000"), AtLeast(0), ["group.consumer.assignment.interval.ms"],
        "The shortest time between two computations of the assignment of a consumer group.";
    "consumer.heartbeat.interval.ms": Int = Some("5000"), AtLeast(1), ["group.consumer.heartbeat.interval.ms"],
        "The interval between two heartbeats of a member of a consumer group.";
    "consumer.session.timeout.ms": Int = Some("45000"), AtLeast(1), ["group.consumer.session.timeout.ms"],
        "The time without a heartbeat after which a member of a consumer group is removed.";
    "errors.deadletterqueue.copy.headers.enable": Bool = Some("false"), Any, [],
        "Whether dead letters keep the headers of their record. Kafka does not have this key.";
    "errors.deadletterqueue.copy.record.enable": Bool = Some("false"), Any, [],
        "Whether dead letters have the key and the value of their record, and not only headers that locate it.";
    "errors.deadletterqueue.topic.name": String = Some(""), Any, [],
        "The topic for the records that a share group rejects or gives up. If it is empty, they are skipped.";
    "share.assignment.interval.ms": Int = Some("1000"), AtLeast(0), ["group.share.assignment.interval.ms"],
        "The shortest time between two computations of the assignment of a share group.";
    "share.auto.offset.reset": String = Some("latest"), OffsetReset, [],
        "Where a share group starts in a new partition: latest, earliest, or by_duration: and a time in ISO 8601, such as by_duration:PT1H.";
    "share.delivery.count.limit": Int = Some("5"), AtLeast(2), ["group.share.delivery.count.limit"],
        "The number of times that a share group delivers a record before it gives up.";
    "share.heartbeat.interval.ms": Int = Some("5000"), AtLeast(1), ["group.share.heartbeat.interval.ms"],
        "The interval between two heartbeats of a member of a share group.";
    "share.isolation.level": String = Some("read_uncommitted"), OneOf(&["read_committed", "read_uncommitted"]), [],
        "With read_committed, a share group delivers no records of open or aborted transactions.";
    "share.partition.max.record.locks": Int = Some("2000"), AtLeast(100), ["group.share.partition.max.record.locks"],
        "The maximum distance between the oldest unfinished and the newest delivered record of a share group in a partition. With workers over HTTP, the maximum number of unfinished records.";
    "share.record.lock.duration.ms": Int = Some("30000"), AtLeast(1000), ["group.share.record.lock.duration.ms"],
        "The time in which a member of a share group must acknowledge or renew a record.";
    "share.renew.acknowledge.enable": Bool = Some("true"), Any, [],
        "Whether the members of a share group can renew their locks.";
    "share.retry.delay.max.ms": Int = Some("60000"), AtLeast(0), [],
        "The limit up to which share.retry.delay.ms is doubled. Kafka does not have this key.";
    "share.retry.delay.ms": Int = Some("0"), AtLeast(0), [],
        "The time before a share group delivers a record for the second time. It doubles with each further attempt; 0 disables it. Kafka does not have this key.";
    "share.session.timeout.ms": Int = Some("45000"), AtLeast(1), ["group.share.session.timeout.ms"],
        "The time without a heartbeat after which a member of a share group is removed.";
    "streams.assignment.interval.ms": Int = Some("1000"), AtLeast(0), ["group.streams.assignment.interval.ms"],
        "The shortest time between two computations of the assignment of a streams group.";
    "streams.assignor.name": String = None, OneOf(&["sticky"]), ["group.streams.assignors"],
        "Accepted for compatibility: sticky is the only assignor of streams groups.";
    "streams.heartbeat.interval.ms": Int = Some("5000"), AtLeast(1), ["group.streams.heartbeat.interval.ms"],
        "The interval between two heartbeats of a member of a streams group.";
    "streams.initial.rebalance.delay.ms": Int = Some("3000"), AtLeast(0), ["group.streams.initial.rebalance.delay.ms"],
        "The time that the first assignment of an empty streams group waits for more members.";
    "streams.num.standby.replicas": Int = Some("0"), AtLeast(0), ["group.streams.num.standby.replicas"],
        "The number of standby tasks for each task with state.";
    "streams.rack.aware.assignment.tags": List = Some(""), Any, ["group.streams.rack.aware.assignment.tags"],
        "Client tags of the members of a streams group. Standby tasks go to processes with other values of these tags.";
    "streams.session.timeout.ms": Int = Some("45000"), AtLeast(1), ["group.streams.session.timeout.ms"],
        "The time without a heartbeat after which a member of a streams group is removed.";
}

/// `"group key": broker key with its minimum, "broker key with its maximum";`
macro_rules! bounds {
    ($($name:literal: $min:expr, $max:literal;)+) => {
        /// The broker keys with the minimum and the maximum of a group key.
        pub(super) fn bounds(name: &str) -> Option<(Option<&'static str>, &'static str)> {
            match name {
                $($name => Some(($min, $max)),)+
                _ => None,
            }
        }
    };
}

bounds! {
    "consumer.assignment.interval.ms": Some("group.consumer.min.assignment.interval.ms"), "group.consumer.max.assignment.interval.ms";
    "consumer.heartbeat.interval.ms": Some("group.consumer.min.heartbeat.interval.ms"), "group.consumer.max.heartbeat.interval.ms";
    "consumer.session.timeout.ms": Some("group.consumer.min.session.timeout.ms"), "group.consumer.max.session.timeout.ms";
    "share.assignment.interval.ms": Some("group.share.min.assignment.interval.ms"), "group.share.max.assignment.interval.ms";
    "share.delivery.count.limit": Some("group.share.min.delivery.count.limit"), "group.share.max.delivery.count.limit";
    "share.heartbeat.interval.ms": Some("group.share.min.heartbeat.interval.ms"), "group.share.max.heartbeat.interval.ms";
    "share.partition.max.record.locks": Some("group.share.min.partition.max.record.locks"), "group.share.max.partition.max.record.locks";
    "share.record.lock.duration.ms": Some("group.share.min.record.lock.duration.ms"), "group.share.max.record.lock.duration.ms";
    "share.session.timeout.ms": Some("group.share.min.session.timeout.ms"), "group.share.max.session.timeout.ms";
    "streams.assignment.interval.ms": Some("group.streams.min.assignment.interval.ms"), "group.streams.max.assignment.interval.ms";
    "streams.heartbeat.interval.ms": Some("group.streams.min.heartbeat.interval.ms"), "group.streams.max.heartbeat.interval.ms";
    "streams.session.timeout.ms": Some("group.streams.min.session.timeout.ms"), "group.streams.max.session.timeout.ms";
    "streams.num.standby.replicas": None, "group.streams.max.standby.replicas";
}
