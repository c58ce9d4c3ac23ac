//! Throttled reassignments.

use std::time::Instant;

use chronik_controller::{
    AlterConfigs, AlterPartitionReassignments, REBALANCE_STATE, ReassignPartition, Request,
    ResourceName,
};
use chronik_types::{BrokerId, TopicPartition};

use super::{LONG_LAG, isr_becomes};
use crate::testing::{Cluster, append_to, batch, eventually, replicated};

const RATE: u64 = 50_000;
/// Each batch has one record.
const BATCH_BYTES: u64 = 10_000;

/// Three brokers with a throttle on one side.
struct Throttled {
    cluster: Cluster,
    side: &'static str,
    rate_key: String,
    /// Each with the name of its topic.
    partitions: Vec<(String, TopicPartition)>,
}

impl Throttled {
    async fn start(side: &'static str) -> Self {
        let cluster = Cluster::start(3, LONG_LAG).await;
        let rate_key = format!("{side}.replication.throttled.rate");
        Self { cluster, side, rate_key, partitions: Vec::new() }
    }

    /// Creates a topic whose replicas are all throttled. Half of its partitions are small enough for the live stream.
    async fn fill_topic(&mut self, count: i32, replicas: &[i32]) {
        let name = format!("led-by-{}", replicas[0]);
        let key = format!("{}.replication.throttled.replicas", self.side);
        let topic_id = self.cluster.create_topic_with(&name, count, replicas, &[(&key, "*")]);

        let leader = self.cluster.broker(replicas[0]);
        let record = "x".repeat(BATCH_BYTES as usize);
        for partition in 0..count {
            let tp = TopicPartition { topic_id, partition };
            let led = leader.partitions.by_id(tp).unwrap();
            for _ in 0..if partition % 2 == 0 { 40 } else { 20 } {
                append_to(leader, &led, batch(&record, 1)).unwrap();
            }
            replicated(leader, tp, led.log.end()).await;
            self.partitions.push((name.clone(), tp));
        }
    }

    /// Sets a key of one broker or, with an empty name, of all.
    fn configure(&self, broker: &str, key: &str, value: String) {
        const BROKER: i8 = 4;
        let resource = ResourceName { resource_type: BROKER, name: broker.to_owned() };
        let resources = vec![(resource, vec![(key.to_owned(), Some(value))])];
        let request = AlterConfigs { resources, validate_only: false };
        self.cluster.controller.handle(Request::AlterConfigs(request));
    }

    async fn set_rate(&self, rate: u64) {
        self.configure("", &self.rate_key, rate.to_string());
        let has_limit = |id| {
            let quotas = &self.cluster.broker(id).replication_quotas;
            let all = [&quotas.leader, &quotas.follower, &quotas.automatic_moves];
            all.iter().any(|quota| quota.key == self.rate_key && quota.limit() == rate)
        };
        eventually("the limit applies", || (1..=3).all(has_limit)).await;
    }

    fn add_replicas(&self, added: &[i32]) {
        let grow = |(topic, tp): &(String, TopicPartition)| {
            let mut replicas = self.cluster.state(*tp).replicas.to_vec();
            replicas.extend(added.iter().copied().map(BrokerId));
            let replicas = Some(replicas);
            ReassignPartition { topic: topic.clone(), partition: tp.partition, replicas }
        };
        let request = AlterPartitionReassignments {
            partitions: self.partitions.iter().map(grow).collect(),
            allow_replication_factor_change: true,
        };
        self.cluster.controller.handle(Request::AlterPartitionReassignments(request));
    }

    fn bytes_on(&self, node: i32) -> u64 {
        let storage = &self.cluster.broker(node).storage;
        let logs = self.partitions.iter().filter_map(|(_, tp)| storage.log(*tp));
        logs.map(|log| log.end().0.unsigned_abs() * BATCH_BYTES).sum()
    }

    /// Adds replicas, and checks at each moment that they have no more bytes than [`RATE`] permits. A slow machine
    /// cannot fail that. The moves must end after the rate is raised.
    async fn assert_limited_copy(self, added: &[i32]) {
        // A second of saved rate, and a message beyond the limit on each link.
        const BURST_BYTES: u64 = 2 * RATE + 4 * BATCH_BYTES;
        self.set_rate(RATE).await;
        #[expect(clippy::disallowed_methods, reason = "the quota is measured in real time")]
        let started = Instant::now();
        self.add_replicas(added);

        let has_copied_for_seconds = || {
            let copied: u64 = added.iter().map(|node| self.bytes_on(*node)).sum();
            let elapsed = started.elapsed();
            let permitted = BURST_BYTES + RATE * elapsed.as_millis() as u64 / 1_000;
            assert!(copied <= permitted, "{copied} bytes in {elapsed:?}");
            copied >= 4 * RATE
        };
        eventually("some progress", has_copied_for_seconds).await;

        self.set_rate(1_000 * RATE).await;
        for (_, tp) in &self.partitions {
            let mut all: Vec<_> = self.cluster.state(*tp).replicas.iter().map(|id| id.0).collect();
            all.sort_unstable();
            isr_becomes(&self.cluster, *tp, &all).await;
        }
        self.cluster.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_follower_throttle_holds_for_all_partitions_and_leaders_together() {
    let mut test = Throttled::start("follower").await;
    test.fill_topic(8, &[1]).await;
    test.fill_topic(8, &[2]).await;
    test.assert_limited_copy(&[3]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_leader_throttle_holds_for_all_partitions_and_followers_together() {
    let mut test = Throttled::start("leader").await;
    test.fill_topic(16, &[1]).await;
    test.assert_limited_copy(&[2, 3]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_throttle_of_automatic_moves_holds_where_the_operator_has_set_no_rate() {
    let mut test = Throttled::start("follower").await;
    test.rate_key = "auto.partition.rebalance.throttled.rate".to_owned();
    test.fill_topic(4, &[1]).await;
    test.configure("3", REBALANCE_STATE, "moving".to_owned());
    test.assert_limited_copy(&[3]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn in_sync_replicas_do_not_wait_for_a_throttle() {
    for side in ["leader", "follower"] {
        let mut test = Throttled::start(side).await;
        test.set_rate(0).await;
        test.fill_topic(2, &[1, 2, 3]).await;
        test.cluster.stop().await;
    }
}
