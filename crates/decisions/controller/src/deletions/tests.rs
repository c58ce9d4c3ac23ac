//! Tests of the protection, the closing and the restore of a topic.

use chronik_metadata::record::{
    ClosedLog, SavedPosition, TierCatalog, TierKind, TierObject, TierPointer, TopicRestore,
};
use chronik_metadata::snapshot;
use chronik_tier::garbage::Sharing;
use chronik_tier::names::ObjectName;
use chronik_types::{BrokerId, LeaderEpoch};

use super::*;
use crate::request::{Request, Response};
use crate::testing::{Cluster, id, topic};
use crate::{
    AlterTier, DeleteTopics, PointerChange, PointerUpdate, RestoreTopic, TierChange, TopicReference,
};

const OLD: u8 = 1;
const NEWER: u8 = 2;
const RESTORED: u8 = 3;

impl Cluster {
    fn image(&self) -> MetadataImage {
        let image = self.controller.committed();
        assert_eq!(snapshot::read(snapshot::write(image)).as_ref(), Ok(image));
        image.clone()
    }

    fn tier(&mut self, change: TierChange) -> Result<(), ErrorCode> {
        let broker_epoch = self.heartbeat(1).broker_epoch;
        let request = AlterTier { broker_id: BrokerId(1), broker_epoch, change };
        let Response::AlterTier(result) = self.commit_request(Request::AlterTier(request)) else {
            panic!()
        };
        result.map_err(|error| error.code)
    }

    fn upload(&mut self, number: u8, generation: u64, end: i64) {
        let tp = TopicPartition { topic_id: id(number), partition: 0 };
        let empty = TierPointer::empty(tp, TierKind::Tiered, generation, 0);
        let pointer =
            chronik_tier::with_object(&empty, TierObject { end, ..Default::default() }, 0);
        let change = PointerChange::Replace(Box::new(pointer));
        let update = PointerUpdate { tp, leader_epoch: LeaderEpoch(0), change };
        self.tier(TierChange::Pointers(vec![update])).unwrap();
    }

    fn delete_named(&mut self, name: &str) -> Result<(), ErrorCode> {
        let topics = vec![TopicReference { name: Some(name.to_owned()), ..Default::default() }];
        let request = Request::DeleteTopics(DeleteTopics { topics, ..Default::default() });
        let Response::DeleteTopics(Ok(mut results)) = self.commit_request(request) else {
            panic!()
        };
        results.remove(0).result.map_err(|error| error.code)
    }

    fn report(&mut self, number: u8, report: SavedState) {
        self.tier(TierChange::Save(vec![SavedState { topic_id: id(number).into(), ..report }]))
            .unwrap();
    }

    fn report_end(&mut self, number: u8, end: i64) {
        let logs = vec![ClosedLog { end, ..Default::default() }];
        self.report(number, SavedState { logs, ..Default::default() });
    }

    fn restore(&mut self, newer: Option<u8>, validate_only: bool) -> Result<(), ErrorCode> {
        let saved = self.image().deleted_topic(id(OLD)).cloned().unwrap_or_default();
        let restore = TopicRestore {
            topic_id: id(RESTORED).into(),
            source_id: id(OLD).into(),
            source_name: "orders".to_owned(),
            newer_id: newer.map(|number| id(number).into()),
            ..Default::default()
        };
        self.tier(TierChange::RestoreTopic(Box::new(RestoreTopic {
            name: "orders".to_owned(),
            restore,
            definition: saved.record.definition.clone(),
            pointers: saved.pointers.values().map(|pointer| (**pointer).clone()).collect(),
            catalog: 0,
            validate_only,
        })))
    }

    fn add_catalog(&mut self, number: u64) {
        self.tier(TierChange::Catalog(TierCatalog { number, time_ms: 0, random: 0 })).unwrap();
    }
}

fn with_backup() -> Cluster {
    let mut cluster = Cluster::new_cluster_of(1);
    cluster.create(topic(OLD, "orders", 1, 1)).unwrap();
    cluster.configure("orders", "retention.ms", "-1");
    cluster.upload(OLD, 1, 10);
    cluster
}

fn after_deletion() -> Cluster {
    let mut cluster = with_backup();
    cluster.delete_named("orders").unwrap();
    cluster.report_end(OLD, 10);
    cluster
}

#[test]
fn a_protected_topic_is_not_deleted_by_its_own_setting_or_the_default() {
    let mut cluster = Cluster::new_cluster_of(1);
    cluster.create(topic(OLD, "orders", 1, 1)).unwrap();
    cluster.configure_broker("", PROTECTION, "true");
    assert_eq!(cluster.delete_named("orders"), Err(ErrorCode::PolicyViolation));

    cluster.configure_broker("", PROTECTION, "false");
    cluster.configure("orders", PROTECTION, "true");
    assert_eq!(cluster.delete_named("orders"), Err(ErrorCode::PolicyViolation));

    cluster.configure("orders", PROTECTION, "false");
    cluster.delete_named("orders").unwrap();
    assert_eq!(cluster.image().topic_count() + cluster.image().deleted_topics().count(), 0);
}

#[test]
fn a_deletion_waits_for_the_last_upload_and_then_for_the_last_positions() {
    let mut cluster = with_backup();
    cluster.create(topic(9, CONSUMER_OFFSETS, 1, 1)).unwrap();
    cluster.delete_named("orders").unwrap();
    cluster.report_end(OLD, 15);
    let saved = |cluster: &Cluster| cluster.image().deleted_topic(id(OLD)).cloned().unwrap();
    assert!(saved(&cluster).is_closing() && !saved(&cluster).record.refuses_commits);

    cluster.upload(OLD, 2, 15);
    assert!(saved(&cluster).is_closing() && saved(&cluster).record.refuses_commits);

    let positions =
        vec![SavedPosition { group: "billing".to_owned(), offset: 12, ..Default::default() }];
    cluster.report(OLD, SavedState { positions, final_shards: vec![0], ..Default::default() });
    let saved = saved(&cluster);
    assert!(cluster.image().topic(id(OLD)).is_none());
    assert_eq!((saved.pointers[&0].end, saved.positions.len()), (15, 1));
    assert_eq!(saved.record.definition.configs["retention.ms"], "-1");
    assert_eq!(undo::missing_offsets(&saved), []);
}

#[test]
fn the_time_limit_ends_a_deletion_and_names_its_loss() {
    let mut cluster = with_backup();
    cluster.delete_named("orders").unwrap();
    cluster.report_end(OLD, 15);
    cluster.tier(TierChange::EndClosing(vec![id(OLD)])).unwrap();

    let image = cluster.image();
    let missing = undo::MissingOffsets { partition: 0, first: 10, end: Some(15) };
    assert_eq!(undo::missing_offsets(image.deleted_topic(id(OLD)).unwrap()), [missing]);
    assert!(image.topic(id(OLD)).is_none());
}

#[test]
fn a_restore_replaces_a_newer_topic_only_when_that_is_saved() {
    let mut cluster = after_deletion();
    cluster.create(topic(NEWER, "orders", 1, 1)).unwrap();
    assert_eq!(cluster.restore(None, false), Err(ErrorCode::TopicAlreadyExists));
    cluster.restore(Some(NEWER), true).unwrap();

    cluster.tier(TierChange::CloseReplaced(id(NEWER))).unwrap();
    cluster.report_end(NEWER, 4);
    assert_eq!(cluster.restore(Some(NEWER), false), Err(ErrorCode::PolicyViolation));
    cluster.tier(TierChange::EndClosing(vec![id(NEWER)])).unwrap();
    assert!(cluster.image().topic(id(NEWER)).is_some() && !cluster.image().is_closing(id(NEWER)));

    cluster.tier(TierChange::CloseReplaced(id(NEWER))).unwrap();
    cluster.report_end(NEWER, 4);
    cluster.upload(NEWER, 1, 4);
    for _attempt in 0..2 {
        cluster.restore(Some(NEWER), false).unwrap();
    }
    let image = cluster.image();
    assert_eq!(image.topic_named("orders").unwrap().id, id(RESTORED));
    assert!(image.is_restoring(id(RESTORED)), "its leader has yet to append the newer records");
}

#[test]
fn objects_stay_until_a_base_shows_the_topic_that_has_taken_them_over() {
    let object = ObjectName {
        tp: TopicPartition { topic_id: id(OLD), partition: 0 },
        generation: 0,
        catalog: 0,
        random: 0,
    };
    let mut cluster = after_deletion();
    cluster.add_catalog(1);
    let without_both = cluster.image();
    cluster.restore(None, false).unwrap();
    assert!(!cluster.image().is_restoring(id(RESTORED)));

    cluster.tier(TierChange::Collect(1)).unwrap();
    assert_eq!(cluster.image().deleted_topics().count(), 0);
    assert!(Sharing::new(&without_both, &cluster.image()).check(&object).is_err());

    cluster.add_catalog(2);
    cluster.tier(TierChange::Collect(2)).unwrap();
    let sharing = Sharing::new(&cluster.image(), &cluster.image());
    assert_eq!(sharing.check(&object), Ok(()));
    assert!(sharing.readers(object.tp).any(|reader| reader.topic_id == id(RESTORED)));
}

#[test]
fn no_restore_begins_after_the_collection_of_its_objects() {
    let mut cluster = after_deletion();
    cluster.add_catalog(1);
    cluster.tier(TierChange::Collect(1)).unwrap();
    assert_eq!(cluster.restore(None, false), Err(ErrorCode::PolicyViolation));
}
