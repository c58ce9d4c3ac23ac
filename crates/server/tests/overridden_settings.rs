//! Values that a cluster has stored by itself, and configurations that change later.

use serde_json::Value;

use crate::program::Cluster;
use crate::wait::wait_for;

#[test]
fn stored_values_that_override_the_configuration_are_reported_with_their_remedy() {
    let alone = [
        "min.insync.replicas=1",
        "offsets.topic.replication.factor=1",
        "offsets.topic.num.partitions=2",
    ];
    let mut cluster = Cluster::start("overridden", &alone);
    cluster.run("topic create orders -p 1 -r 3");
    cluster.run("produce orders one");
    cluster.run("group seek billing --topic orders --to start --yes");
    assert!(!cluster.run("cluster health").contains("stored value"));

    (1..=3).for_each(|id| cluster.kill(id));
    (1..=3).for_each(|id| cluster.start_node(id, &[]));
    let sentence =
        "The configuration has min.insync.replicas=2, but the cluster uses the stored value 1.";
    let health = cluster.retry_until("cluster health", 0, sentence);
    assert_eq!(health.matches(sentence).count(), 1, "{health}");
    cluster.retry_until("cluster health", 0, "__consumer_offsets uses the stored value 1");

    cluster.run("config set cluster min.insync.replicas=2");
    cluster.run("topic alter __consumer_offsets -r 3 --yes");
    let details = || {
        let health: Value =
            serde_json::from_str(&cluster.run("cluster health --format json")).unwrap();
        health["details"].to_string()
    };
    wait_for("the remedies end the problems", details, |details| {
        !details.contains("min.insync.replicas=2") && !details.contains("__consumer_offsets uses")
    });
}
