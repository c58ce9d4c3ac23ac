//! Values of an operator that override the files of the nodes.

use crate::program::Cluster;
use crate::wait::wait_for;

#[test]
fn stored_values_that_override_the_configuration_are_reported_with_their_remedy() {
    let cluster = Cluster::start("overridden", &["offsets.topic.num.partitions=2"]);
    cluster.run("topic create orders -p 1");
    cluster.run("group seek billing --topic orders --to start --yes");
    assert!(!cluster.run("cluster health").contains("The configuration has"));

    cluster.run("config set cluster min.insync.replicas=1 --yes");
    cluster.run("topic alter __consumer_offsets -r 2 --yes");
    let sentence = "The configuration has min.insync.replicas=2, but the cluster uses 1.";
    let health = cluster.retry_until("cluster health", 0, sentence);
    assert_eq!(health.matches(sentence).count(), 1, "{health}");
    cluster.retry_until("cluster health", 0, "but __consumer_offsets uses 2");

    cluster.run("config set cluster min.insync.replicas=2");
    cluster.run("topic alter __consumer_offsets -r 3 --yes");
    let health = || cluster.run("cluster health");
    wait_for("the remedies end the problems", health, |text| {
        !text.contains("The configuration has")
    });
}
