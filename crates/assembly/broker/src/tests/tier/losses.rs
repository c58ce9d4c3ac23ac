//! Tests of a store that loses objects.

use chronik_controller::{ConfigChange, IncrementalAlterConfigs, ResourceName};
use chronik_features::tier::repair;

use super::*;

impl Test {
    /// The names of the objects with records, with their offsets, in order.
    fn by_offset(&self) -> Vec<(String, std::ops::Range<i64>)> {
        let offsets = |name: &String| {
            let bytes = self.store.object(name).unwrap();
            let all: Vec<_> =
                batches(&bytes).map_while(Result::ok).map(|(header, _)| header).collect();
            Some(all.first()?.base_offset.0..all.last()?.next_offset().0)
        };
        let mut all: Vec<_> = self
            .objects()
            .into_iter()
            .filter_map(|name| Some((name.clone(), offsets(&name)?)))
            .collect();
        all.sort_by_key(|(_, offsets)| offsets.start);
        all
    }

    async fn set_local_retention(&self, end: Offset) {
        let change = ConfigChange {
            name: NO_LOCAL_RECORDS.0.into(),
            operation: 0,
            value: Some(NO_LOCAL_RECORDS.1.into()),
        };
        let resources = vec![(ResourceName { resource_type: 2, name: "t".into() }, vec![change])];
        self.cluster.controller.handle(Request::IncrementalAlterConfigs(IncrementalAlterConfigs {
            resources,
            validate_only: false,
        }));
        eventually("local retention", || self.local_start(1) == end).await;
    }

    /// Empties the caches.
    async fn restart(&mut self) {
        self.stop_node().await;
        self.start_node().await;
    }

    /// Without the shutdown, a new log start could be lost, and deleted records would be back.
    async fn stop_node(&mut self) {
        let storage = self.cluster.broker(1).storage.clone();
        chronik_env::blocking(move || storage.flush_all().map(|()| storage.shutdown()))
            .await
            .unwrap();
        self.cluster.power_cut(1).await;
    }

    async fn start_node(&mut self) {
        self.cluster.start_node(1).await;
        let store = &self.cluster.broker(1).features.store;
        eventually("the catalogs", || store.is_owner(&self.cluster.controller.image())).await;
    }

    /// A tier of many objects whose records have left the disk.
    async fn without_local_records(delay: Duration) -> (Self, Offset) {
        let test = Self::start(&[1], delay, &[NO_LOCAL_RECORDS]).await;
        test.upload().await;
        let end = test.upload().await;
        eventually("local retention", || test.local_start(1) == end).await;
        (test, end)
    }
}

#[tokio::test]
pub(crate) async fn local_records_stay_until_their_objects_are_read() {
    let mut test = Test::start(&[1], NEVER, &[]).await;
    test.upload().await;
    let end = test.upload().await;
    test.by_offset().iter().step_by(2).for_each(|(name, _)| test.store.remove(name));
    test.set_local_retention(end).await;
    test.restart().await;
    test.consume(1, 0, end).await;
    assert_eq!(test.causes(), []);
    test.cluster.stop().await;
}

#[tokio::test]
async fn a_gap_before_the_local_records_is_a_loss_of_the_partition() {
    let mut test = Test::start(&[1], NEVER, &[]).await;
    let has_loss = |test: &Test| {
        test.cluster.controller.image().partition(test.tp).unwrap().has_unaccepted_loss()
    };
    test.upload().await;
    assert!(!has_loss(&test));

    test.set_outage(true);
    let end = test.append().await;
    test.cluster.broker(1).partitions.by_id(test.tp).unwrap().delete_before(end).unwrap();
    // The stop ends an upload that has read the records already.
    test.stop_node().await;
    test.set_outage(false);
    test.start_node().await;

    test.upload().await;
    assert!(has_loss(&test));
    assert!(!test.causes().contains(&CauseKind::Gap), "the acceptance must end the only problem");
    test.cluster.stop().await;
}

#[tokio::test]
async fn a_claim_of_an_emptied_store_uploads_all_local_records_again() {
    let mut test = Test::start(&[1], NEVER, &[]).await;
    for _ in 0..5 {
        test.upload().await;
    }
    let tier = &test.cluster.broker(1).features.tier;
    let end = Offset(test.pointer().end);
    test.store.names().iter().for_each(|name| test.store.remove(name));
    catalogs::claim(tier, |change| chronik_features::tier::send(tier, change)).await.unwrap();
    let partition = test.cluster.broker(1).partitions.by_id(test.tp).unwrap();
    eventually("the upload", || report::sizes(tier, &partition).pending_bytes == 0).await;
    assert_eq!(
        test.by_offset().iter().map(|(_, offsets)| offsets.end - offsets.start).sum::<i64>(),
        end.0
    );
    test.set_local_retention(end).await;
    test.restart().await;
    test.consume(1, 0, end).await;
    test.cluster.stop().await;
}

#[tokio::test]
async fn a_restart_does_not_end_the_uploads_after_a_claim() {
    let mut test = Test::start(&[1], NEVER, &[]).await;
    for _ in 0..9 {
        test.upload().await;
    }
    let tier = &test.cluster.broker(1).features.tier;
    let end = test.pointer().end;
    test.store.names().iter().for_each(|name| test.store.remove(name));
    catalogs::claim(tier, |change| chronik_features::tier::send(tier, change)).await.unwrap();
    test.restart().await;
    // Reading all objects at each poll would leave the broker little of their shared thread.
    let mut seen = test.pointer().generation;
    while test.by_offset().last().is_none_or(|(_, offsets)| offsets.end < end) {
        eventually("the next upload", || test.pointer().generation > seen).await;
        seen = test.pointer().generation;
    }
    test.cluster.stop().await;
}

#[tokio::test]
pub(crate) async fn uploads_to_an_empty_mount_point_do_not_count() {
    let test = Test::start(&[1], NEVER, &[]).await;
    let uploaded = test.upload().await;
    test.store.set_faults(StoreFaults { is_unmounted: true, ..StoreFaults::default() });
    let end = test.append().await;
    eventually("the cause", || {
        test.causes().contains(&CauseKind::NoCatalog) || test.pointer().end > uploaded.0
    })
    .await;
    assert_eq!(test.pointer().end, uploaded.0);
    test.store.set_faults(StoreFaults::default());
    eventually("the upload", || test.pointer().end == end.0 && test.causes().is_empty()).await;
    test.set_local_retention(end).await;
    test.consume(1, 0, end).await;
    test.cluster.stop().await;
}

#[tokio::test]
async fn without_its_newest_object_a_tier_is_read_and_extended_and_the_object_can_be_put_back() {
    let (mut test, end) = Test::without_local_records(5 * OFTEN).await;
    let (name, lost) = test.by_offset().pop().unwrap();
    let content = test.store.object(&name).unwrap();
    test.store.remove(&name);
    test.restart().await;
    eventually("the background check", || test.causes() == [CauseKind::DamagedObject]).await;
    test.consume(1, 0, Offset(lost.start)).await;
    assert_eq!(test.fetch(1, lost.start).await, Err(ErrorCode::KafkaStorageError));
    let later = test.upload().await;
    test.collect().await;
    test.restart().await;
    test.consume(1, 0, Offset(lost.start)).await;
    test.consume(1, end.0, later).await;
    test.store.insert(&name, content);
    test.collect().await;
    test.consume(1, 0, later).await;
    test.cluster.stop().await;
}

#[tokio::test]
async fn an_operator_gives_up_exactly_the_lost_offsets() {
    let (mut test, end) = Test::without_local_records(NEVER).await;
    let objects = test.by_offset();
    // The fourth object has the first list. The second one loses only its last block.
    let (second, partly) = &objects[1];
    let (fourth, wholly) = &objects[3];
    let mut bytes = test.store.object(second).unwrap().to_vec();
    let last: usize = batches(&bytes).map_while(Result::ok).map(|(_, batch)| batch.len()).sum();
    bytes[last - 1] ^= 1;
    test.store.insert(second, bytes.into());
    test.store.remove(fourth);
    test.restart().await;
    assert_eq!(test.fetch(1, partly.end - 1).await, Err(ErrorCode::KafkaStorageError));
    let tier = &test.cluster.broker(1).features.tier;
    eventually("the task of the leader", || tier.maintains(test.tp)).await;
    let lost = repair::lost(tier, test.tp).await.unwrap();
    assert!(
        lost.len() == 2
            && lost[0].start > partly.start
            && lost[0].end == partly.end
            && lost[1] == *wholly,
        "{lost:?} {objects:?}"
    );

    test.store.set_faults(StoreFaults { is_unmounted: true, ..StoreFaults::default() });
    repair::give_up(tier, test.tp, 0..end.0).await.unwrap_err();
    test.store.set_faults(StoreFaults::default());
    assert_eq!(repair::give_up(tier, test.tp, lost[1].clone()).await.unwrap(), lost[..1]);
    assert_eq!(repair::give_up(tier, test.tp, 0..end.0).await.unwrap(), []);
    test.restart().await;
    let mut next = 0;
    let mut read = Vec::new();
    while next < end.0 {
        for (header, _) in batches(&test.fetch(1, next).await.unwrap().0).map(Result::unwrap) {
            next = header.next_offset().0;
            read.extend((header.base_offset.0..next).filter(|_| header.record_count > 0));
        }
    }
    assert_eq!(
        read,
        Vec::from_iter((0..end.0).filter(|offset| !lost.iter().any(|part| part.contains(offset))))
    );
    assert_eq!(test.causes(), []);
    test.cluster.stop().await;
}

#[tokio::test]
async fn finished_objects_count_although_others_fail() {
    let test = Test::start(&[1], NEVER, &[]).await;
    test.store
        .set_faults(StoreFaults { outage: Some(StoreErrorKind::Other), ..StoreFaults::default() });
    test.append().await;
    let end = test.append().await;
    test.store.set_faults(StoreFaults { error_rate: 0.3, ..StoreFaults::default() });
    eventually("the upload", || test.pointer().end == end.0).await;
    test.store.set_faults(StoreFaults::default());
    test.set_local_retention(end).await;
    test.consume(1, 0, end).await;
    test.cluster.stop().await;
}
