//! Settings that an earlier release has accepted, in a running cluster.

use crate::program::Cluster;

#[test]
fn settings_without_effect_are_accepted_with_a_warning() {
    let settings = ["num.replica.fetchers=0", "broker.heartbeat.interval.ms=3000"];
    let cluster = Cluster::start("compatibility", &settings);
    cluster.wait_for_log(1, "without effect: num.replica.fetchers");
    cluster.expect("config get broker/1 broker.session.timeout.ms", 0, "9000");
}
