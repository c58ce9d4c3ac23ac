//! Configurations of groups.

use chronik_protocol::api::ApiKey;

use super::configs::{alter, await_value, change, describe, resource};
use super::setup::versions;
use crate::session::{Failure, Session};

const GROUP: i8 = 32;

/// Valid and invalid values.
const VALUES: &[(&str, &[&str])] = &[
    ("consumer.assignment.interval.ms", &["-1", "0", "15000", "15001"]),
    ("consumer.heartbeat.interval.ms", &["0", "4999", "5000", "15000", "15001", " 6000 ", "x"]),
    ("consumer.session.timeout.ms", &["44999", "45000", "900000", "900001", ""]),
    ("errors.deadletterqueue.copy.record.enable", &["TRUE", "yes"]),
    ("errors.deadletterqueue.topic.name", &["dlq.a", "", "other", "__internal", "dlq.a b"]),
    ("share.assignment.interval.ms", &["0", "15001"]),
    ("share.auto.offset.reset", &["earliest", "latest", "none", "EARLIEST", "", "by_duration"]),
    ("share.auto.offset.reset", &["by_duration:PT1H", "by_duration:p1dt0.5s", "by_duration:P1M"]),
    ("share.auto.offset.reset", &["by_duration:-PT1H", "by_duration:PT0S", "by_duration:1h"]),
    ("share.delivery.count.limit", &["1", "2", "10", "11"]),
    ("share.heartbeat.interval.ms", &["4999", "15000"]),
    ("share.isolation.level", &["read_committed", "READ_COMMITTED", "serializable"]),
    ("share.partition.max.record.locks", &["99", "100", "4000", "4001"]),
    ("share.record.lock.duration.ms", &["999", "1000", "60000", "60001"]),
    ("share.renew.acknowledge.enable", &["false", "0"]),
    ("share.session.timeout.ms", &["44999", "45000"]),
    ("streams.assignment.interval.ms", &["15000", "15001"]),
    ("streams.assignor.name", &["sticky", "other", ""]),
    ("streams.heartbeat.interval.ms", &["5000", "15001"]),
    ("streams.initial.rebalance.delay.ms", &["-1", "2147483647"]),
    ("streams.num.standby.replicas", &["-1", "2", "3"]),
    ("streams.rack.aware.assignment.tags", &["", "a,b", "a,a", "a,,b"]),
    ("streams.session.timeout.ms", &["45000", "900001"]),
    ("group.consumer.session.timeout.ms", &["45000"]),
    ("no.such.config", &["1"]),
];

/// Sets keys of a group, and waits until the broker has them.
pub fn configure(
    s: &mut Session,
    group: &'static str,
    values: &[(&'static str, &'static str)],
) -> Result<(), Failure> {
    let changes = values.iter().map(|(key, value)| change(key, 0, Some(value))).collect();
    s.prepare(1, &alter(vec![resource(GROUP, group, changes)], false))?;
    values.iter().try_for_each(|(key, value)| await_value(s, GROUP, group, key, value))
}

/// Validation of each key.
pub fn values(s: &mut Session) -> Result<(), Failure> {
    for (key, values) in VALUES {
        for value in *values {
            let changed = resource(GROUP, "validated", vec![change(key, 0, Some(value))]);
            s.call(&format!("{key}={value}"), 1, &alter(vec![changed], true))?;
        }
    }
    Ok(())
}

/// Descriptions before and after changes.
pub fn changes(s: &mut Session) -> Result<(), Failure> {
    const TAGS: &str = "streams.rack.aware.assignment.tags";
    for version in versions(ApiKey::DescribeConfigs) {
        s.call(&format!("defaults v{version}"), version, &describe(GROUP, "configured", None))?;
    }
    s.call("unnamed", 4, &describe(GROUP, "", None))?;
    let values = [
        ("consumer.session.timeout.ms", "50000"),
        ("share.auto.offset.reset", "earliest"),
        ("streams.assignor.name", "sticky"),
        (TAGS, "zone"),
    ];
    configure(s, "configured", &values)?;
    s.call("changed", 4, &describe(GROUP, "configured", None))?;
    let one = |change| vec![resource(GROUP, "configured", vec![change])];
    s.call("appended", 1, &alter(one(change(TAGS, 2, Some("host"))), true))?;
    s.call("deleted", 1, &alter(one(change(values[0].0, 1, None)), false))?;
    await_value(s, GROUP, "configured", values[0].0, "900000")?;
    s.call("changed again", 4, &describe(GROUP, "configured", Some(&[values[0].0, TAGS, "x"])))?;
    let unnamed = resource(GROUP, "", vec![change(TAGS, 0, Some("zone"))]);
    s.call("unnamed changed", 1, &alter(vec![unnamed], true)).map(|_| ())
}
