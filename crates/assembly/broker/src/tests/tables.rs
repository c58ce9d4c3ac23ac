//! Tests of tables with a simulated store: holds, gaps, missing files, the change of the writer, settings and the collector.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_controller::{
    AlterTable, ConfigChange, IncrementalAlterConfigs, Request, ResourceName, Response, TableChange,
};
use chronik_env::store::{SimStore, StoreErrorKind, StoreFaults};
use chronik_features::store::{StoreLimits, StoreOptions};
use chronik_features::tier::{TierOptions, repair};
use chronik_metadata::record::{TableCommit, TablePointer};
use chronik_protocol::batch::batches;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::AlterTableRequest;
use chronik_types::{BrokerId, ErrorCode, Offset, TopicPartition};

use crate::testing::{Cluster, append_together, batch, eventually, replicated, send};

const OFTEN: Duration = Duration::from_millis(10);
const NEVER: Duration = Duration::from_secs(3_600);
const NO_RECORDS: (&str, &str) = ("retention.bytes", "0");
const URL: (&str, &str) = ("remote.log.storage.url", "s3://test");

struct Test {
    cluster: Cluster,
    store: SimStore,
    tp: TopicPartition,
}

impl Test {
    /// The topic `t` with a running table. Garbage is deleted after `delay`.
    async fn start(nodes: i32, delay: Duration, configs: &[(&str, &str)]) -> Self {
        let store = SimStore::new(1);
        let store_options = StoreOptions {
            limits: StoreLimits::SMALL,
            backend: Some(Arc::new(store.clone())),
            check_interval: NEVER,
            hedges_replication: true,
            ..StoreOptions::default()
        };
        let tier = TierOptions {
            upload_interval: OFTEN,
            delete_delay: delay,
            catalog_interval: delay,
            upload_bytes: 16 << 10,
            cache_bytes: 16 << 10,
            ..TierOptions::default()
        };
        let cluster = Cluster::with_controller_settings(
            nodes,
            &[URL, ("remote.log.storage.system.enable", "true")],
            move |options, features| {
                features.store = store_options.clone();
                features.tier = tier.clone();
                options.retention_check = OFTEN;
                options.cached_bytes_max = 0;
            },
        )
        .await;
        let configs =
            [&[("table.enable", "true"), ("table.commit.interval.ms", "100")], configs].concat();
        let topic_id = cluster.create_topic_with("t", 1, &Vec::from_iter(1..=nodes), &configs);
        let test = Self { cluster, store, tp: TopicPartition { topic_id, partition: 0 } };
        test.await_rows(0).await;
        test
    }

    /// Appends 80 records to the partition.
    async fn append(&self) {
        let broker = self.cluster.broker(self.cluster.state(self.tp).leader.0);
        eventually("a leader", || broker.partitions.by_id(self.tp).is_ok()).await;
        let partition = broker.partitions.by_id(self.tp).unwrap();
        let end = append_together(broker, &partition, (0..10).map(|_| batch("a record", 8).batch));
        replicated(broker, self.tp, end).await;
    }

    fn pointer(&self) -> TablePointer {
        TablePointer::clone(
            &self.cluster.controller.image().table("t").cloned().unwrap_or_default().pointer,
        )
    }

    async fn await_rows(&self, rows: u64) {
        eventually("the rows", || self.pointer().generation > 0 && self.pointer().rows >= rows)
            .await;
        assert_eq!(self.pointer().rows, rows);
    }

    fn start_on(&self, node: i32) -> i64 {
        self.cluster
            .broker(node)
            .partitions
            .opened(self.tp)
            .map_or(-1, |partition| partition.log_start().0)
    }

    fn set(&self, key: &str, value: &str) -> Result<(), String> {
        let change = ConfigChange { name: key.into(), operation: 0, value: Some(value.into()) };
        let resources = vec![(ResourceName { resource_type: 2, name: "t".into() }, vec![change])];
        let request = Request::IncrementalAlterConfigs(IncrementalAlterConfigs {
            resources,
            validate_only: false,
        });
        let Response::IncrementalAlterConfigs(mut results) =
            self.cluster.controller.handle(request)
        else {
            panic!()
        };
        results.remove(0).result.map_err(|error| error.to_string())
    }

    fn set_outage(&self, is_down: bool) {
        self.store.set_faults(StoreFaults {
            outage: is_down.then_some(StoreErrorKind::Denied),
            ..StoreFaults::default()
        });
    }

    async fn send(&self, request: AlterTableRequest<'_>) -> Bytes {
        let broker = self.cluster.broker(1);
        eventually("the image", || {
            broker.image().tables().eq(self.cluster.controller.image().tables())
        })
        .await;
        send(broker, 0, &AlterTableRequest { name: "t".into(), ..request }).await.unwrap()
    }

    async fn alter(&self, action: i8, timeout_ms: i32) -> (ErrorCode, String) {
        let frame = self.send(AlterTableRequest { action, timeout_ms, ..Default::default() }).await;
        let (_, response) = decode_response::<AlterTableRequest<'_>>(&frame, 0).unwrap();
        (
            ErrorCode::from_code(response.error_code).unwrap(),
            response.error_message.unwrap_or_default().into_owned(),
        )
    }

    /// The data files in the response, with their rows.
    async fn faults(&self, request: AlterTableRequest<'_>) -> Vec<(String, i64)> {
        let frame = self.send(request).await;
        let (_, response) = decode_response::<AlterTableRequest<'_>>(&frame, 0).unwrap();
        assert_eq!((response.error_message, response.last), (None, None));
        response
            .faults
            .into_iter()
            .map(|one| (one.data_file.unwrap().into_owned(), one.rows))
            .collect()
    }

    fn has_problem(&self, kind: &str) -> bool {
        let features = self.cluster.broker(1).core.features.iter();
        features.flat_map(|feature| feature.known_problems()).any(|problem| problem.kind == kind)
    }

    fn files(&self) -> usize {
        self.store.names().iter().filter(|name| name.starts_with("tables/")).count()
    }
}

#[tokio::test]
async fn retention_waits_on_all_replicas_while_the_store_fails() {
    let test = Test::start(2, NEVER, &[NO_RECORDS]).await;
    test.set_outage(true);
    test.append().await;
    let (code, message) = test.alter(AlterTableRequest::SYNC, 2_500).await;
    assert!(code == ErrorCode::RequestTimedOut && message.contains("fails"), "{message}");
    assert_eq!([1, 2].map(|node| test.start_on(node)), [0, 0]);
    test.set_outage(false);
    test.await_rows(80).await;
    eventually("retention", || test.start_on(1) == 80 && test.start_on(2) == 80).await;
    assert_eq!(test.pointer().lost_offsets, 0);
    test.cluster.stop().await;
}

#[tokio::test]
async fn records_that_expire_during_a_pause_are_a_gap() {
    let test = Test::start(1, NEVER, &[NO_RECORDS]).await;
    test.set("table.enable", "false").unwrap();
    eventually("the pause", || test.cluster.broker(1).image() == test.cluster.controller.image())
        .await;
    test.append().await;
    eventually("retention", || test.start_on(1) == 80).await;
    test.set("table.enable", "true").unwrap();
    eventually("the hold", || {
        test.cluster.broker(1).partitions.by_id(test.tp).unwrap().reader_position().is_some()
    })
    .await;
    test.append().await;
    test.await_rows(80).await;
    assert_eq!(test.pointer().lost_offsets, 80);
    eventually("the problem", || test.has_problem("table_gap")).await;
    test.cluster.stop().await;
}

#[tokio::test]
async fn a_table_reads_the_tier_and_holds_its_retention() {
    let test =
        Test::start(1, NEVER, &[("remote.storage.enable", "true"), ("local.retention.bytes", "0")])
            .await;
    test.set("table.enable", "false").unwrap();
    eventually("the pause", || {
        test.cluster.broker(1).image().topics().eq(test.cluster.controller.image().topics())
    })
    .await;
    test.append().await;
    eventually("local retention", || {
        test.cluster.broker(1).storage.log(test.tp).unwrap().start() == Offset(80)
    })
    .await;
    test.set_outage(true);
    test.set("table.enable", "true").and(test.set(NO_RECORDS.0, NO_RECORDS.1)).unwrap();
    assert_eq!(
        (test.alter(AlterTableRequest::SYNC, 500).await.0, test.start_on(1)),
        (ErrorCode::RequestTimedOut, 0)
    );
    test.set_outage(false);
    test.await_rows(80).await;
    eventually("retention", || test.start_on(1) == 80).await;
    test.cluster.stop().await;
}

#[tokio::test]
async fn unread_objects_that_are_given_up_are_a_gap() {
    let test =
        Test::start(1, NEVER, &[("remote.storage.enable", "true"), ("local.retention.bytes", "0")])
            .await;
    let broker = test.cluster.broker(1);
    let image = || test.cluster.controller.image();
    eventually("the position", || image().table("t").unwrap().position(0).is_some()).await;
    test.set("table.enable", "false").unwrap();
    eventually("the pause", || broker.image().topics().eq(image().topics())).await;
    test.append().await;
    eventually("local retention", || broker.storage.log(test.tp).unwrap().start() == Offset(80))
        .await;
    let has_records = |name: &&String| {
        batches(&test.store.object(name).unwrap()).next().is_some_and(|first| first.is_ok())
    };
    test.store.names().iter().filter(has_records).for_each(|name| test.store.remove(name));
    for _ in 0..2 {
        assert_eq!(repair::give_up(&broker.features.tier, test.tp, 0..80).await.unwrap(), []);
    }
    test.set("table.enable", "true").unwrap();
    test.append().await;
    test.await_rows(80).await;
    assert_eq!(test.pointer().lost_offsets, 80);
    test.cluster.stop().await;
}

#[tokio::test]
async fn a_missing_file_is_a_problem_and_only_files_with_a_fault_are_given_up() {
    let test = Test::start(1, NEVER, &[]).await;
    for rows in [80, 160, 240] {
        test.append().await;
        test.await_rows(rows).await;
    }
    let mut files = test.store.names();
    files.retain(|name| name.ends_with(".parquet"));
    let mut bytes = test.store.object(&files[1]).unwrap().to_vec();
    bytes[9] ^= 1;
    test.store.insert(&files[1], bytes.into());
    test.store.remove(&files[0]);
    let faults = [(files[0].clone(), 80), (files[1].clone(), 80)];
    let verify = |is_deep| AlterTableRequest {
        action: AlterTableRequest::VERIFY,
        is_deep,
        ..Default::default()
    };
    assert_eq!(test.faults(verify(false)).await, faults[..1]);
    assert_eq!(test.faults(verify(true)).await, faults);
    eventually("the problem", || test.has_problem("table_damaged")).await;

    let data_files = || files.iter().map(Into::into).collect();
    let give_up = || AlterTableRequest {
        action: AlterTableRequest::GIVE_UP,
        data_files: data_files(),
        ..Default::default()
    };
    assert_eq!(test.faults(give_up()).await, faults);
    assert_eq!(test.faults(give_up()).await, []);
    assert_eq!((test.pointer().rows, test.pointer().lost_offsets), (80, 160));
    eventually("the end of the problem", || !test.has_problem("table_damaged")).await;
    test.append().await;
    test.await_rows(160).await;
    assert_eq!(test.faults(verify(true)).await, []);
    test.cluster.stop().await;
}

#[tokio::test]
async fn a_lower_interval_ends_the_wait_for_the_next_round() {
    let test = Test::start(1, NEVER, &[("table.commit.interval.ms", "3600000")]).await;
    test.append().await;
    test.set("table.commit.interval.ms", "100").unwrap();
    test.await_rows(80).await;
    test.cluster.stop().await;
}

#[tokio::test]
async fn a_table_that_is_built_again_gets_the_records_that_retention_has_kept() {
    let test = Test::start(1, NEVER, &[NO_RECORDS]).await;
    test.set_outage(true);
    test.append().await;
    let old = test.pointer().table_id;
    assert_eq!(test.alter(AlterTableRequest::REBUILD, 0).await.0, ErrorCode::None);
    assert_eq!(test.alter(AlterTableRequest::SYNC, 500).await.0, ErrorCode::RequestTimedOut);
    test.set_outage(false);
    test.await_rows(80).await;
    assert_ne!(test.pointer().table_id, old);
    test.cluster.stop().await;
}

#[tokio::test]
async fn another_broker_continues_and_an_old_commit_changes_nothing() {
    let test = Test::start(2, NEVER, &[]).await;
    let old = test.pointer();
    let mut rows = 0;
    for node in [1, 2] {
        test.cluster.fence(node);
        test.append().await;
        rows += 80;
        test.await_rows(rows).await;
        test.cluster.unfence(node);
        eventually("the in-sync set", || test.cluster.state(test.tp).isr.len() == 2).await;
    }
    let commit = TableCommit {
        pointer: TablePointer { generation: old.generation + 1, ..old },
        positions: Vec::new(),
    };
    let broker_id = BrokerId(1);
    let change = TableChange::Commit(Box::new(commit));
    let broker_epoch = test.cluster.controller.image().broker(broker_id).unwrap().epoch;
    test.cluster.controller.handle(Request::AlterTable(AlterTable {
        broker_id,
        broker_epoch,
        change,
    }));
    assert_eq!(
        (test.alter(AlterTableRequest::SYNC, 20_000).await.0, test.pointer().rows),
        (ErrorCode::None, 160)
    );
    test.cluster.stop().await;
}

#[tokio::test]
async fn a_table_outlives_its_topic_until_it_is_dropped_and_collected() {
    let test = Test::start(1, Duration::from_millis(100), &[]).await;
    test.append().await;
    test.await_rows(80).await;
    assert!(test.set("table.mode", "latest").unwrap_err().contains("cannot change"));
    assert_eq!(test.alter(AlterTableRequest::DROP, 0).await.0, ErrorCode::PolicyViolation);
    test.cluster.delete_topic("t");
    let files = test.files();
    let last = test.cluster.controller.image().catalogs().next_back().unwrap().number;
    eventually("the collector", || {
        test.cluster.controller.image().tier_state().first_catalog > last
    })
    .await;
    assert_eq!(test.files(), files);
    assert_eq!(test.alter(AlterTableRequest::DROP, 0).await.0, ErrorCode::None);
    eventually("the deletion", || test.files() == 0).await;
    test.cluster.stop().await;
}

#[tokio::test]
async fn a_table_needs_a_shared_store() {
    let cluster = Cluster::configured(2, |_, _| ()).await;
    let tp = TopicPartition { topic_id: cluster.create_topic("t", 1, &[1]), partition: 0 };
    let test = Test { cluster, store: SimStore::new(1), tp };
    assert!(test.set("table.enable", "true").unwrap_err().contains(URL.0));
    assert!(
        test.set("table.mode", "latest")
            .and(test.set("table.retention.ms", "5"))
            .unwrap_err()
            .contains("need table.mode=append")
    );
    test.cluster.stop().await;
}

#[tokio::test]
async fn a_paused_table_keeps_its_partitions() {
    let test = Test::start(1, NEVER, &[]).await;
    test.append().await;
    test.await_rows(80).await;
    test.set("table.enable", "false").unwrap();
    assert_eq!(test.pointer().rows, 80);
    test.set("table.value.format", "text").unwrap();
    assert!(test.set("table.partition.by", "day(created)").unwrap_err().contains("cannot change"));
    assert!(test.set("table.partition.by", "region").unwrap_err().contains("identity(COLUMN)"));
    test.cluster.stop().await;
}
