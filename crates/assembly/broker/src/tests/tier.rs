//! Tests of uploads, reads, retention and the collector with a simulated store. Restores need a second cluster ID; the
//! simulator and the tests of the server have them.

pub(crate) mod losses;

use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{CURRENT_LEVEL, FeatureUpdate, RECORD_VERSION, Request, UpdateFeatures};
use chronik_env::store::{SimStore, StoreErrorKind, StoreFaults};
use chronik_features::store::{Operation, StoreLimits, StoreOptions};
use chronik_features::tier::{TierOptions, catalogs, report};
use chronik_metadata::record::{
    Change, TakenOver, TierCatalog, TierObject, TierPointer, TierRestore, TierState,
};
use chronik_protocol::batch::{
    BatchBuilder, EndTransactionMarker, TransactionResult, batches, end_transaction_marker,
};
use chronik_protocol::codec::Records;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::*;
use chronik_tier::catalog::Catalog;
use chronik_tier::{CauseKind, names};
use chronik_types::{ErrorCode, Offset, ProducerEpoch, ProducerId, Timestamp, TopicPartition};

use crate::testing::{
    Cluster, append, append_together, batch, content, eventually, replicated, send, wait_for,
};

const OFTEN: Duration = Duration::from_millis(10);
const NEVER: Duration = Duration::from_secs(3_600);
const NO_LOCAL_RECORDS: (&str, &str) = ("local.retention.bytes", "0");

struct Test {
    cluster: Cluster,
    store: SimStore,
    tp: TopicPartition,
}

impl Test {
    /// A tiered topic on all nodes. Catalogs are written, and garbage is deleted, after `delay`.
    async fn start(replicas: &[i32], delay: Duration, configs: &[(&str, &str)]) -> Self {
        Self::start_nodes(replicas.len() as i32, replicas, delay, configs).await
    }

    async fn start_nodes(
        nodes: i32,
        replicas: &[i32],
        delay: Duration,
        configs: &[(&str, &str)],
    ) -> Self {
        let store = SimStore::new(1);
        let store_options = StoreOptions {
            limits: StoreLimits { memory_timeout: Duration::from_millis(50), ..StoreLimits::SMALL },
            backend: Some(Arc::new(store.clone())),
            awaits_table: false,
            url: "s3://test".to_owned(),
            check_interval: delay,
            hedges_replication: true,
        };
        let tier = TierOptions {
            upload_interval: OFTEN,
            local_delete_delay: OFTEN,
            delete_delay: delay,
            catalog_interval: delay,
            upload_bytes: 16 << 10,
            cache_bytes: 16 << 10,
        };
        let cluster = Cluster::configured(nodes, move |options, features| {
            features.store = store_options.clone();
            features.tier = tier.clone();
            options.retention_check = OFTEN;
            options.cached_bytes_max = 0;
            options.static_configs =
                Arc::new([("remote.log.backup.enable".into(), "true".into())].into());
        })
        .await;
        let updates = vec![FeatureUpdate {
            name: RECORD_VERSION.into(),
            level: CURRENT_LEVEL,
            upgrade_type: 1,
        }];
        cluster
            .controller
            .handle(Request::UpdateFeatures(UpdateFeatures { updates, validate_only: false }));
        let tp = TopicPartition {
            topic_id: cluster.create_topic_with("t", 1, replicas, configs),
            partition: 0,
        };
        let test = Self { cluster, store, tp };
        eventually("a catalog", || {
            test.cluster.broker(1).features.store.is_owner(&test.cluster.controller.image())
        })
        .await;
        test
    }

    /// Appends 100 batches of about 200 bytes, and returns the end offset.
    async fn append(&self) -> Offset {
        let broker = self.cluster.broker(1);
        eventually("a leader", || broker.partitions.by_id(self.tp).is_ok()).await;
        let partition = broker.partitions.by_id(self.tp).unwrap();
        let end = append_together(broker, &partition, (0..100).map(|_| batch("a record", 8).batch));
        replicated(broker, self.tp, end).await;
        end
    }

    fn pointer(&self) -> TierPointer {
        self.cluster
            .controller
            .image()
            .pointer(self.tp)
            .map(|pointer| (**pointer).clone())
            .unwrap_or_default()
    }

    async fn upload(&self) -> Offset {
        let end = self.append().await;
        eventually("the upload", || self.pointer().end == end.0).await;
        end
    }

    fn local_start(&self, node: i32) -> Offset {
        self.cluster.broker(node).storage.log(self.tp).map_or(Offset::UNKNOWN, |log| log.start())
    }

    fn objects(&self) -> Vec<String> {
        self.store.names().into_iter().filter(|name| name.contains("/data/")).collect()
    }

    fn causes(&self) -> Vec<CauseKind> {
        let causes =
            report::causes(&self.cluster.broker(1).features.tier, &self.cluster.controller.image());
        causes.into_iter().map(|(_, cause)| cause.kind).collect()
    }

    /// The batches and the first offsets of the aborted transactions in one `read_committed` response.
    async fn fetch(&self, node: i32, fetch_offset: i64) -> Result<(Vec<u8>, Vec<i64>), ErrorCode> {
        let partitions =
            vec![FetchPartition { fetch_offset, partition_max_bytes: 1_000, ..Default::default() }];
        let topics =
            vec![FetchTopic { topic_id: self.tp.topic_id.0, partitions, ..Default::default() }];
        let request = FetchRequest {
            topics,
            max_wait_ms: 20_000,
            min_bytes: 1,
            isolation_level: 1,
            ..Default::default()
        };
        let frame = send(self.cluster.broker(node), 13, &request).await.unwrap();
        let (_, response) = decode_response::<FetchRequest<'_>>(&frame, 13).unwrap();
        let part = &response.responses[0].partitions[0];
        let Records::Borrowed(records) = &part.records else { panic!("{part:?}") };
        let aborted =
            part.aborted_transactions.iter().flatten().map(|one| one.first_offset).collect();
        ErrorCode::from_code(part.error_code)
            .filter(|code| code.is_error())
            .map_or(Ok((records.to_vec(), aborted)), Err)
    }

    /// Reads all offsets from `from` to `end`, and checks that none is missing.
    async fn consume(&self, node: i32, mut from: i64, end: Offset) {
        while from < end.0 {
            // The first read reports a download that has failed before, also one that has read ahead.
            let (records, _) = match self.fetch(node, from).await {
                Err(ErrorCode::KafkaStorageError) => self.fetch(node, from).await.unwrap(),
                result => result.unwrap(),
            };
            assert!(!records.is_empty(), "no records at {from}");
            for (header, _) in batches(&records).map(Result::unwrap) {
                assert!(
                    header.base_offset.0 <= from && header.record_count > 0,
                    "{header:?} at {from}"
                );
                from = header.next_offset().0;
            }
        }
    }

    async fn list_offset(&self, timestamp: i64) -> i64 {
        let partitions =
            vec![ListOffsetsPartition { partition_index: 0, current_leader_epoch: -1, timestamp }];
        let request = ListOffsetsRequest {
            replica_id: -1,
            topics: vec![ListOffsetsTopic { name: "t".into(), partitions }],
            ..Default::default()
        };
        let frame = send(self.cluster.broker(1), 11, &request).await.unwrap();
        decode_response::<ListOffsetsRequest<'_>>(&frame, 11).unwrap().1.topics[0].partitions[0]
            .offset
    }

    async fn delete_before(&self, offset: i64) -> i64 {
        let topics = vec![DeleteRecordsTopic {
            name: "t".into(),
            partitions: vec![DeleteRecordsPartition { partition_index: 0, offset }],
        }];
        let frame =
            send(self.cluster.broker(1), 2, &DeleteRecordsRequest { topics, timeout_ms: 20_000 })
                .await
                .unwrap();
        decode_response::<DeleteRecordsRequest<'_>>(&frame, 2).unwrap().1.topics[0].partitions[0]
            .low_watermark
    }

    fn set_outage(&self, is_down: bool) {
        self.store.set_faults(StoreFaults {
            outage: is_down.then_some(StoreErrorKind::Denied),
            ..StoreFaults::default()
        });
    }

    /// Waits for a run of the collector whose base has the current state.
    async fn collect(&self) {
        let last = self.cluster.controller.image().catalogs().next_back().unwrap().number;
        eventually("the collector", || {
            self.cluster.controller.image().tier_state().first_catalog > last
        })
        .await;
    }
}

#[tokio::test]
pub(crate) async fn each_replica_reads_old_records_from_the_tier() {
    let test = Test::start(&[1, 2], NEVER, &[NO_LOCAL_RECORDS]).await;
    let middle = test.upload().await;
    let time = test.pointer().max_timestamp + 1;
    eventually("a later time", || test.cluster.broker(1).env.clock.wall().0 >= time).await;
    let end = test.upload().await;
    for node in [1, 2] {
        eventually("local retention", || test.local_start(node) == end).await;
        let partition = test.cluster.broker(node).partitions.opened(test.tp).unwrap();
        eventually("the pointer", || {
            partition.older_offsets().is_some_and(|older| older.end == end)
        })
        .await;
        test.consume(node, 0, end).await;
    }
    for (timestamp, offset) in
        [(-2, 0), (-4, end.0), (-5, end.0 - 1), (-6, end.0), (0, 0), (time, middle.0)]
    {
        assert_eq!(test.list_offset(timestamp).await, offset, "{timestamp}");
    }
    assert!(test.list_offset(-3).await >= middle.0);
    test.set_outage(true);
    assert_eq!(test.delete_before(101).await, 101, "the store is not needed");
    test.set_outage(false);
    assert_eq!(
        (test.fetch(1, 100).await, test.list_offset(0).await),
        (Err(ErrorCode::OffsetOutOfRange), 101)
    );
    test.consume(1, 101, end).await;
    test.cluster.stop().await;
}

#[tokio::test]
pub(crate) async fn a_store_that_fails_loses_no_record_and_resets_no_consumer() {
    let test = Test::start(&[1], NEVER, &[NO_LOCAL_RECORDS]).await;
    let uploaded = test.append().await;
    // Each fault ends the wait, so that a mutation fails the test before its time limit.
    let has_fault = || {
        test.local_start(1).0 > test.pointer().end
            || test.causes().contains(&CauseKind::DamagedObject)
    };
    let is_done = || test.local_start(1) == uploaded && test.pointer().end == uploaded.0;
    let observe = async || (has_fault(), is_done());
    let (has_fault, _) =
        wait_for("local retention", observe, |(fault, done)| *fault || *done).await;
    assert!(!has_fault);

    test.set_outage(true);
    let end = test.append().await;
    let store = &test.cluster.broker(1).features.store;
    let has_moved = || (test.pointer().end, test.local_start(1)) != (uploaded.0, uploaded);
    // If the newest trailer has left the cache, a round fails when it reads that.
    let failed = || store.requests(Operation::Put).failed + store.requests(Operation::Get).failed;
    eventually("several failed rounds", || failed() >= 12 || has_moved()).await;
    assert!(!has_moved());
    assert_eq!(
        (test.fetch(1, 0).await, test.causes()),
        (Err(ErrorCode::KafkaStorageError), vec![CauseKind::Denied])
    );
    test.consume(1, uploaded.0, end).await;
    test.set_outage(false);
    eventually("the end of the fault", || test.local_start(1) == end && test.causes().is_empty())
        .await;
    test.consume(1, 0, end).await;
    test.cluster.stop().await;
}

#[tokio::test]
pub(crate) async fn a_transaction_is_uploaded_when_it_is_decided() {
    let test = Test::start(&[1], NEVER, &[NO_LOCAL_RECORDS]).await;
    let broker = test.cluster.broker(1);
    let producer = ProducerId(7);
    let now = Timestamp(i64::MAX / 2);
    let partition = broker.partitions.by_id(test.tp).unwrap();
    let append = |batches| append_together(broker, &partition, batches);
    let mut open = BatchBuilder::new().producer(producer, ProducerEpoch(0), 0).transactional();
    open.append(now, None, Some(b"aborted"), &[]).unwrap();
    append(vec![batch("before", 1).batch, open.build().unwrap()]);
    let end = test.append().await;
    eventually("the first upload", || test.pointer().end > 0).await;
    eventually("nothing to upload", || {
        !chronik_features::tier::upload::is_due(&broker.features.tier, &partition)
    })
    .await;
    assert_eq!(test.pointer().end, 1);
    let marker = EndTransactionMarker { result: TransactionResult::Abort, coordinator_epoch: 0 };
    append(vec![end_transaction_marker(marker, producer, ProducerEpoch(0), now).unwrap()]);
    eventually("local retention", || test.local_start(1) == end.next()).await;
    assert_eq!(test.fetch(1, 1).await.unwrap().1, [1]);
    test.cluster.stop().await;
}

#[tokio::test]
async fn uploads_advance_if_the_store_is_slower_than_the_wait_for_memory() {
    let test = Test::start(&[1], NEVER, &[]).await;
    test.store.set_faults(StoreFaults { latency: 40 * OFTEN, ..StoreFaults::default() });
    test.append().await;
    test.upload().await;
    test.cluster.stop().await;
}

#[tokio::test]
async fn a_leader_with_a_new_disk_continues_after_the_tier() {
    let mut test = Test::start(&[1], NEVER, &[]).await;
    let uploaded = test.upload().await;
    test.cluster.power_cut(1).await;
    test.cluster.replace_node(1).await;
    let end = test.upload().await;
    assert_eq!((test.local_start(1), end.0), (uploaded, 2 * uploaded.0));
    test.consume(1, 0, end).await;
    test.cluster.stop().await;
}

#[tokio::test]
async fn a_damaged_segment_of_a_sole_replica_is_repaired_from_the_tier() {
    let test = Test::start(&[1], NEVER, &[]).await;
    test.upload().await;
    let broker = test.cluster.broker(1);
    let segment = format!("/data/t-0/{:020}.log", 0);
    let storage = broker.storage.clone();
    let log = broker.storage.log(test.tp).unwrap();
    let written = content(&log);
    chronik_env::blocking(move || storage.flush_all()).await.unwrap();
    eventually("the first election", || broker.storage.primary().vote().is_some()).await;
    // The journal then knows the segment.
    broker.storage.primary().save_vote(broker.storage.primary().vote().unwrap()).await.unwrap();
    test.cluster.disk(1).flip_bits(segment.as_ref(), 100, 1).unwrap();
    broker.features.repairs.verify(&[test.tp]);
    eventually("the repair", || broker.features.repairs.metrics.repaired_records.get() > 0).await;
    assert_eq!(content(&log), written);
    test.cluster.stop().await;
}

#[tokio::test]
pub(crate) async fn the_collector_deletes_only_what_the_base_proves_to_be_garbage() {
    let configs = [("retention.bytes", "10000"), NO_LOCAL_RECORDS];
    let mut test = Test::start_nodes(2, &[1], 5 * OFTEN, &configs).await;
    test.upload().await;
    let end = test.upload().await;
    eventually("retention", || test.pointer().bytes < 10_000 + 4_096 && test.local_start(1) == end)
        .await;
    test.collect().await;
    let pointer = test.pointer();
    let kept = test.objects();
    let sizes = kept.iter().map(|name| test.store.object(name).unwrap().len() as u64);
    assert!(
        pointer.bytes >= 10_000 && sizes.sum::<u64>() < pointer.bytes + 4_096,
        "{pointer:?} {kept:?}"
    );
    test.consume(1, pointer.log_start, end).await;

    // Node 2 collects, while no leader repairs the lost list.
    test.cluster.power_cut(1).await;
    test.store.remove(&names::object(test.tp, &pointer.newest.unwrap()));
    test.cluster.fence(1);
    test.collect().await;
    assert_eq!(test.objects().len(), kept.len() - 1);

    test.cluster.delete_topic("t");
    eventually("no objects", || test.objects().is_empty()).await;
    test.cluster.stop().await;
}

#[tokio::test]
async fn the_objects_of_an_abandoned_upload_are_deleted_without_a_later_upload() {
    let test = Test::start(&[1, 2], 5 * OFTEN, &[]).await;
    let end = test.upload().await;
    test.collect().await;
    let uploaded = test.pointer();
    let kept = test.objects();

    // Node 1 collects. The other partitions have no records and no pointer, and node 2 leads them.
    let topic = |name, configs| TopicPartition {
        topic_id: test.cluster.create_topic_with(name, 1, &[2, 1], configs),
        partition: 0,
    };
    let empty = topic("empty", &[]);
    let disabled = topic("disabled", &[("remote.storage.enable", "false")]);
    for (tp, generation) in [(test.tp, uploaded.generation + 1), (empty, 1), (disabled, 1)] {
        let object = TierObject { generation, random: 7, ..uploaded.newest.unwrap() };
        test.store.insert(&names::object(tp, &object), "records".into());
    }

    eventually("the deletion", || test.objects() == kept).await;
    assert_eq!(TierPointer { generation: uploaded.generation, ..test.pointer() }, uploaded);
    test.consume(1, 0, end).await;

    let leader = test.cluster.broker(2);
    append(leader, empty, "the first record").unwrap();
    eventually("a later upload", || {
        test.cluster.controller.image().pointer(empty).is_some_and(|pointer| pointer.end == 1)
    })
    .await;
    test.cluster.stop().await;
}

#[tokio::test]
async fn a_successor_stops_deletions_although_the_catalog_of_its_takeover_is_lost() {
    let test = Test::start(&[1], 5 * OFTEN, &[]).await;
    let broker = test.cluster.broker(1);
    test.upload().await;

    let taken_over = vec![TakenOver { cluster_id: broker.cluster_id.into(), catalog: 100_000 }];
    let state = TierState {
        restore: Some(TierRestore { taken_over, ..Default::default() }),
        ..Default::default()
    };
    let mut successor = Catalog { defaults: Default::default(), image: Default::default() };
    successor.image.replay(&Change::TierState(Box::new(state)).into()).unwrap();
    let name = names::catalog(chronik_types::Uuid([77; 16]), &TierCatalog::default());
    test.store.insert(&name, successor.write().concat().into());

    let objects = test.objects();
    test.cluster.delete_topic("t");
    eventually("the cause", || test.causes() == [CauseKind::ForeignCatalog]).await;
    assert_eq!(test.objects(), objects);

    let tier = &broker.features.tier;
    catalogs::claim(tier, |change| chronik_features::tier::send(tier, change)).await.unwrap();
    eventually("no objects", || test.objects().is_empty()).await;
    test.cluster.stop().await;
}

#[tokio::test]
async fn a_foreign_catalog_stops_uploads_until_a_claim() {
    let test = Test::start(&[1], 5 * OFTEN, &[NO_LOCAL_RECORDS]).await;
    let broker = test.cluster.broker(1);
    let foreign = TierCatalog { number: 100_000, time_ms: 1, random: 2 };
    test.store.insert(&names::catalog(broker.cluster_id, &foreign), "of a clone".into());
    eventually("the cause", || test.causes() == [CauseKind::ForeignCatalog]).await;
    let end = test.append().await;
    let partition = broker.partitions.by_id(test.tp).unwrap();
    eventually("many ticks", || {
        report::sizes(&broker.features.tier, &partition).pending_time > 20 * OFTEN
    })
    .await;
    assert_eq!((test.objects().len(), test.local_start(1)), (0, Offset::ZERO));
    catalogs::claim(&broker.features.tier, |change| {
        chronik_features::tier::send(&broker.features.tier, change)
    })
    .await
    .unwrap();
    eventually("local retention", || test.local_start(1) == end).await;
    assert!(
        catalogs::newest(&broker.features.tier, &test.cluster.controller.image()).unwrap().number
            > foreign.number
    );
    test.cluster.stop().await;
}

#[tokio::test]
async fn objects_without_timestamps_expire_by_their_time_in_the_store() {
    let test = Test::start(&[1], NEVER, &[("retention.ms", "3600000")]).await;
    let broker = test.cluster.broker(1);
    eventually("a leader", || broker.partitions.by_id(test.tp).is_ok()).await;
    let partition = broker.partitions.by_id(test.tp).unwrap();
    let upload = async |age_ms: i64| {
        let mut builder = BatchBuilder::new();
        builder.append(Timestamp::NONE, None, Some(b"value"), &[]).unwrap();
        let end = append_together(broker, &partition, [builder.build().unwrap()]);
        eventually("the upload", || test.pointer().end == end.0).await;
        let name = names::object(test.tp, &test.pointer().newest.unwrap());
        (name, Timestamp(broker.env.clock.wall().0 - age_ms))
    };

    let old = upload(3_700_000).await;
    let recent = upload(3_000_000).await;
    test.store.set_modified(&recent.0, recent.1);
    test.store.set_modified(&old.0, old.1);
    eventually("the old object expires", || test.pointer().log_start > 0).await;
    assert_eq!(test.pointer().log_start, 1);

    test.store.set_modified(&recent.0, old.1);
    eventually("the other object expires", || test.pointer().log_start == 2).await;
    test.cluster.stop().await;
}
