//! Tests of replication through a simulated object store.

use std::sync::Arc;
use std::time::Duration;

use chronik_core::feature::Feature as _;
use chronik_core::replication::leader::leader_partition::LeaderPartition;
use chronik_core::replication::store_route::close_route;
use chronik_env::store::{SimStore, StoreErrorKind, StoreFaults};
use chronik_features::store::{Operation, StoreLimits, StoreOptions};
use chronik_features::tier::TierOptions;
use chronik_log::{LogRead, ReadLimit};
use chronik_types::{Offset, TopicPartition};

use super::{first, isr, isr_becomes};
use crate::testing::{Cluster, append, content, eventually, replicated};

const URL: (&str, &str) = ("remote.log.storage.url", "s3://test");
const THROUGH_STORE: (&str, &str) = ("cross.rack.replication", "store");
const OFTEN: Duration = Duration::from_millis(20);
const NEVER: Duration = Duration::from_secs(3_600);

struct Test {
    cluster: Cluster,
    store: SimStore,
    tp: TopicPartition,
}

impl Test {
    /// Three nodes in these racks, and a topic that node 1 leads. Any traffic is enough for the store.
    async fn start(racks: [Option<&'static str>; 3], collection_interval: Duration) -> Self {
        Self::with_limits(racks, StoreLimits { collection_interval, ..StoreLimits::SMALL }).await
    }

    async fn with_limits(racks: [Option<&'static str>; 3], mut limits: StoreLimits) -> Self {
        let store = SimStore::new(1);
        limits.replication.start_bytes_per_second = 0;
        limits.replication.interval = Duration::from_millis(50);
        let store_options = StoreOptions {
            limits,
            backend: Some(Arc::new(store.clone())),
            awaits_table: false,
            url: URL.1.to_owned(),
            check_interval: NEVER,
            hedges_replication: true,
        };
        let tier = TierOptions {
            upload_interval: OFTEN,
            local_delete_delay: NEVER,
            delete_delay: NEVER,
            catalog_interval: NEVER,
            upload_bytes: 16 << 10,
            cache_bytes: 16 << 10,
        };
        let cluster = Cluster::with_controller_settings(3, &[URL], move |options, features| {
            features.store = store_options.clone();
            features.tier = tier.clone();
            options.cached_bytes_max = 0;
            options.rack = racks[options.node_id.0 as usize - 1].map(str::to_owned);
        })
        .await;

        let tp = first(cluster.create_topic_with("t", 1, &[1, 2, 3], &[THROUGH_STORE]));
        eventually("a leader", || cluster.broker(1).partitions.by_id(tp).is_ok()).await;
        Self { cluster, store, tp }
    }

    /// A cluster in three racks whose records go through the store.
    async fn in_use() -> Self {
        let test = Self::start([Some("a"), Some("b"), Some("c")], NEVER).await;
        test.write_until("the use of the store", || test.uses_store()).await;
        test.write(test.tp, "through the store").await;
        test
    }

    fn uses_store(&self) -> bool {
        [2, 3].iter().all(|node| self.downloaded_bytes(*node) > 0)
    }

    async fn write(&self, tp: TopicPartition, text: &str) -> Offset {
        let end = append(self.cluster.broker(1), tp, text).unwrap();
        replicated(self.cluster.broker(1), tp, end).await;
        end
    }

    async fn write_until(&self, what: &str, is_done: impl Fn() -> bool) {
        let writes = async {
            while !is_done() {
                self.write(self.tp, what).await;
                tokio::time::sleep(OFTEN).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(60), writes).await.expect(what);
    }

    fn metric(&self, node: i32, series: &str) -> u64 {
        let text = self.cluster.metrics(node);
        let line =
            text.lines().find_map(|line| line.strip_prefix("chronik_")?.strip_prefix(series));
        line.expect(series).trim().parse().unwrap()
    }

    fn direct_bytes(&self) -> u64 {
        self.metric(1, "cross_rack_bytes_total{traffic=\"replication\"}")
    }

    fn uploaded_bytes(&self) -> u64 {
        self.metric(1, "store_replication_bytes_total{operation=\"put\"}")
    }

    fn downloaded_bytes(&self, node: i32) -> u64 {
        self.metric(node, "store_replication_bytes_total{operation=\"get\"}")
    }

    fn objects(&self) -> Vec<String> {
        self.store.names().into_iter().filter(|name| name.contains("/replication/")).collect()
    }

    fn log(&self, node: i32) -> Vec<u8> {
        content(&self.cluster.broker(node).storage.log(self.tp).unwrap())
    }

    fn assert_equal_replicas(&self) {
        assert!(self.log(1) == self.log(2) && self.log(1) == self.log(3));
        assert_eq!(isr(&self.cluster, self.tp), [1, 2, 3]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn records_are_uploaded_once_and_do_not_cross_racks() {
    // On a busy machine, these megabytes exceed the usual time limits, and then go directly.
    let limits = StoreLimits {
        collection_interval: NEVER,
        replication_upload: NEVER,
        replication_download: NEVER,
        ..StoreLimits::SMALL
    };
    let test = Test::with_limits([Some("a"), Some("b"), Some("c")], limits).await;
    test.write_until("the use of the store", || test.uses_store()).await;
    test.write(test.tp, "through the store").await;
    let before = (test.direct_bytes(), test.uploaded_bytes(), test.log(1).len());

    // More than one part, one append of a follower and one round can have.
    let large = "x".repeat(300_000);
    for _ in 0..40 {
        append(test.cluster.broker(1), test.tp, &large).unwrap();
    }
    test.write(test.tp, "last").await;

    let written = (test.log(1).len() - before.2) as u64;
    assert_eq!((test.direct_bytes(), test.uploaded_bytes() - before.1), (before.0, written));
    test.assert_equal_replicas();
    let tier = &test.cluster.broker(1).features.store;
    assert!(tier.requests(Operation::Put).bytes < written, "the tier has its own counters");
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn records_that_have_left_the_memory_before_their_round_use_the_store_too() {
    let test = Test::in_use().await;
    let leader = test.cluster.broker(1);
    let log = leader.storage.log(test.tp).unwrap();

    // The round of the last write has just been. A slow read can take the direct way, so one success is enough.
    let is_uploaded_from_segment = || async {
        let before = test.direct_bytes();
        let from = log.end();
        let end = append(leader, test.tp, "flushed").unwrap();
        let uploaded = test.uploaded_bytes();
        eventually("the sync", || log.offsets().durable >= end).await;
        let storage = leader.storage.clone();
        chronik_env::blocking(move || storage.flush_all()).await.unwrap();

        let limit = ReadLimit { max_bytes: 1 << 20, end, at_least_one: true };
        let is_in_segment = matches!(log.read(from, limit), Ok(LogRead::Segment(_)));
        let was_waiting = test.uploaded_bytes() == uploaded;
        replicated(leader, test.tp, end).await;
        is_in_segment && was_waiting && test.direct_bytes() == before
    };
    let attempts = async { while !is_uploaded_from_segment().await {} };
    tokio::time::timeout(Duration::from_secs(30), attempts)
        .await
        .expect("an upload from a segment");
    test.assert_equal_replicas();
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_fault_of_the_store_ends_in_the_direct_route_and_then_in_a_return() {
    let faults = [
        StoreFaults { outage: Some(StoreErrorKind::Denied), ..StoreFaults::default() },
        StoreFaults { hangs: true, ..StoreFaults::default() },
        StoreFaults { corruption_rate: 1.0, ..StoreFaults::default() },
        // Uploads are in time, and downloads are late.
        StoreFaults { latency: Duration::from_millis(600), ..StoreFaults::default() },
    ];
    let with_fault = |fault| async move {
        let test = Test::in_use().await;
        let partition_epoch = test.cluster.state(test.tp).partition_epoch;

        test.store.set_faults(fault);
        let direct = test.direct_bytes();
        for _ in 0..10 {
            test.write(test.tp, "during the fault").await;
        }
        assert!(test.direct_bytes() > direct);
        test.assert_equal_replicas();

        test.store.set_faults(StoreFaults::default());
        let downloaded = test.downloaded_bytes(2);
        test.write_until("the return", || test.downloaded_bytes(2) > downloaded + 100).await;
        test.assert_equal_replicas();
        assert_eq!(test.cluster.state(test.tp).partition_epoch, partition_epoch);
        test.cluster.stop().await;
    };
    futures_util::future::join_all(faults.map(with_fault)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broker_that_stops_waits_for_the_store_and_then_sends_directly() {
    let test = Test::in_use().await;
    let leader = test.cluster.broker(1);
    let end = append(leader, test.tp, "on its way").unwrap();
    close_route(&leader.core).await;
    assert_eq!(leader.storage.log(test.tp).unwrap().high_watermark(), end);

    let direct = test.direct_bytes();
    test.write(test.tp, "direct").await;
    assert!(test.direct_bytes() > direct);
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_error_of_the_store_is_retried() {
    let test = Test::in_use().await;
    let failed =
        || test.metric(1, "store_replication_requests_total{operation=\"put\",result=\"failed\"}");
    test.store.set_faults(StoreFaults { error_rate: 0.2, ..StoreFaults::default() });

    // All attempts of a request can fail too, so one upload that has survived an error is enough.
    let is_retried = || async {
        let before = (failed(), test.uploaded_bytes(), test.direct_bytes());
        test.write(test.tp, "retried").await;
        failed() > before.0 && test.uploaded_bytes() > before.1 && test.direct_bytes() == before.2
    };
    let attempts = async { while !is_retried().await {} };
    tokio::time::timeout(Duration::from_secs(60), attempts).await.expect("a retried upload");
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_request_is_repeated_and_its_records_do_not_go_directly() {
    let test = Test::in_use().await;
    test.store.set_faults(StoreFaults { slow_rate: 0.2, ..StoreFaults::default() });

    // A hedge can be slow too, so one write that a hedge has saved is enough.
    for (nodes, operation) in [([1].as_slice(), "put"), (&[2, 3], "get")] {
        let series = format!("store_replication_hedge_wins_total{{operation=\"{operation}\"}}");
        let wins = || nodes.iter().map(|node| test.metric(*node, &series)).sum::<u64>();
        let is_saved = || async {
            let before = (wins(), test.direct_bytes());
            test.write(test.tp, "hedged").await;
            tokio::time::sleep(OFTEN).await;
            wins() > before.0 && test.direct_bytes() == before.1
        };
        let attempts = async { while !is_saved().await {} };
        tokio::time::timeout(Duration::from_secs(120), attempts).await.expect(operation);
    }
    test.assert_equal_replicas();
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_reports_the_share_that_goes_directly_because_of_its_followers() {
    let test = Test::in_use().await;
    let sent =
        |via| test.metric(1, &format!("store_replication_sent_bytes_total{{via=\"{via}\"}}"));
    let problems = || test.cluster.broker(1).features.store_replication.measured_problems();
    assert!(sent("store") > 0);

    // Uploads succeed, so the leader has no failure of its own.
    let direct = sent("direct");
    test.store.set_faults(StoreFaults { corruption_rate: 1.0, ..StoreFaults::default() });
    let is_reported = || problems().iter().any(|one| one.kind == "store_replication_partly_direct");
    test.write_until("the problem", is_reported).await;
    assert!(sent("direct") > direct);

    test.store.set_faults(StoreFaults::default());
    test.write_until("the end of the problem", || problems().is_empty()).await;
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn other_topics_and_followers_in_the_same_rack_do_not_use_the_store() {
    let test = Test::start([Some("a"), Some("a"), Some("b")], NEVER).await;
    test.write_until("the use of the store", || test.downloaded_bytes(3) > 0).await;
    assert_eq!(test.downloaded_bytes(2), 0);

    let other = first(test.cluster.create_topic("other", 1, &[1, 2, 3]));
    eventually("a leader", || test.cluster.broker(1).partitions.by_id(other).is_ok()).await;
    let before = (test.direct_bytes(), test.uploaded_bytes());
    test.write(other, "direct").await;
    let written = content(&test.cluster.broker(1).storage.log(other).unwrap()).len() as u64;
    assert_eq!((test.direct_bytes(), test.uploaded_bytes()), (before.0 + written, before.1));
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_without_a_rack_gets_its_records_directly_and_reports_that() {
    let test = Test::start([Some("a"), Some("b"), None], NEVER).await;
    test.write_until("the use of the store", || test.downloaded_bytes(2) > 0).await;
    assert_eq!(test.downloaded_bytes(3), 0);
    test.assert_equal_replicas();

    let problems = |node| test.cluster.broker(node).features.store_replication.measured_problems();
    assert_eq!(problems(1), []);
    assert!(problems(3)[0].text.starts_with("Node 3 has no broker.rack"));
    assert!(problems(3)[0].objects.contains(&"topic/t".to_owned()));
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_returns_to_the_in_sync_set_while_the_others_wait_for_the_store() {
    let mut test = Test::in_use().await;
    test.cluster.power_cut(3).await;
    test.cluster.fence(3);
    isr_becomes(&test.cluster, test.tp, &[1, 2]).await;
    test.write(test.tp, "missed").await;

    test.cluster.start_node(3).await;
    test.cluster.unfence(3);
    test.write_until("the store for node 3", || test.downloaded_bytes(3) > 0).await;
    let partition = test.cluster.broker(1).partitions.by_id(test.tp).unwrap();
    assert_eq!(partition.read_leader(LeaderPartition::isr_len), Some(3));
    test.assert_equal_replicas();
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_deletes_its_own_objects_without_a_listing() {
    let test = Test::start([Some("a"), Some("b"), Some("c")], Duration::from_secs(3)).await;
    test.write_until("the use of the store", || test.uses_store()).await;
    test.store.set_faults(StoreFaults { omission_rate: 1.0, ..StoreFaults::default() });
    eventually("the deletion", || test.objects().is_empty()).await;
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_repeats_the_deletions_that_an_outage_has_prevented() {
    let test = Test::start([Some("a"), Some("b"), Some("c")], Duration::from_secs(3)).await;
    test.write_until("the use of the store", || test.uses_store()).await;
    let without_listings = StoreFaults { omission_rate: 1.0, ..StoreFaults::default() };

    test.store.set_faults(StoreFaults { outage: Some(StoreErrorKind::Denied), ..without_listings });
    let failures = "store_replication_requests_total{operation=\"delete\",result=\"failed\"}";
    test.write_until("a failed deletion", || test.metric(1, failures) > 0).await;
    test.store.set_faults(without_listings);

    eventually("the deletion", || test.objects().is_empty()).await;
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_objects_of_all_nodes_are_deleted_and_nothing_else() {
    let test = Test::start([Some("a"), Some("b"), Some("c")], Duration::from_millis(500)).await;
    test.write_until("an object", || !test.objects().is_empty()).await;
    let cluster = test.cluster.broker(1).cluster_id;
    test.store
        .insert(&format!("{cluster}/replication/9-00000000000000ff"), "of a dead node".into());
    test.store.insert("other/replication-1", "of another cluster".into());

    eventually("the deletion", || test.objects().is_empty()).await;
    assert!(test.store.object("other/replication-1").is_some());
    assert!(test.store.names().iter().any(|name| name.contains("/catalogs/")));
    test.cluster.stop().await;
}
