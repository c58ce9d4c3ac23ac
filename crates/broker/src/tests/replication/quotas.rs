//! Throttled reassignments.

use std::time::{Duration, Instant};

use chronik_controller::{
    AlterConfigs, AlterPartitionReassignments, ReassignPartition, Request, ResourceName,
};
use chronik_types::BrokerId;

use super::{LONG_LAG, first, isr_becomes};
use crate::testing::{Cluster, append_to, batch, eventually, replicated};

/// Moves 4 MB with a limit of 1 MB per second on one side, and returns how long it takes.
async fn reassign(side: &str) -> Duration {
    const BROKER: i8 = 4;
    // The records in flight are limited to a part of the journal.
    let cluster = Cluster::with_journal(2, LONG_LAG, 64 << 20).await;
    let throttled = format!("{side}.replication.throttled.replicas");
    let tp = first(cluster.create_topic_with("t", 1, &[1], &[(&throttled, "*")]));
    let rate = (format!("{side}.replication.throttled.rate"), Some("1000000".to_owned()));
    let cluster_wide = ResourceName { resource_type: BROKER, name: String::new() };
    let resources = vec![(cluster_wide, vec![rate])];
    cluster
        .controller
        .handle(Request::AlterConfigs(AlterConfigs { resources, validate_only: false }));
    eventually("the limit applies", || {
        (1..=2).all(|id| {
            let quotas = &cluster.broker(id).replication_quotas;
            quotas.leader.is_limited() || quotas.follower.is_limited()
        })
    })
    .await;
    let partition = cluster.broker(1).partitions.by_id(tp).unwrap();
    for _ in 0..40 {
        let end = append_to(cluster.broker(1), &partition, batch(&"x".repeat(1_000), 100)).unwrap();
        replicated(cluster.broker(1), tp, end).await;
    }
    let replicas = Some(vec![BrokerId(1), BrokerId(2)]);
    let grown = ReassignPartition { topic: "t".to_owned(), partition: 0, replicas };
    #[expect(clippy::disallowed_methods, reason = "the quota is measured in real time")]
    let started = Instant::now();
    cluster.controller.handle(Request::AlterPartitionReassignments(AlterPartitionReassignments {
        partitions: vec![grown],
        allow_replication_factor_change: true,
    }));
    isr_becomes(&cluster, tp, &[1, 2]).await;
    let took = started.elapsed();
    cluster.stop().await;
    took
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leaders_and_followers_limit_the_traffic_of_a_reassignment() {
    for side in ["leader", "follower"] {
        let took = reassign(side).await;
        assert!(took > Duration::from_secs(1), "{side}: {took:?}");
    }
}
