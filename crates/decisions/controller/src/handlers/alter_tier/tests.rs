//! Tests of pointers, of the settings of tiered topics, and of the steps of a restore.

use chronik_metadata::record::{RestoreState, TierObject};
use chronik_types::ErrorCode;
use chronik_types::internal_topics::CONSUMER_OFFSETS;

use super::*;
use crate::request::{Request, Response};
use crate::testing::{Cluster, id, topic};
use crate::{ConfigChange, IncrementalAlterConfigs, ResourceName};

const TP: fn() -> TopicPartition = || TopicPartition { topic_id: id(1), partition: 0 };

fn send_in(cluster: &mut Cluster, epochs_ago: i64, change: TierChange) -> Result<(), ErrorCode> {
    let broker_epoch = BrokerEpoch(cluster.heartbeat(1).broker_epoch.0 - epochs_ago);
    match cluster.commit_request(Request::AlterTier(AlterTier {
        broker_id: BrokerId(1),
        broker_epoch,
        change,
    })) {
        Response::AlterTier(result) => result.map_err(|error| error.code),
        other => panic!("{other:?}"),
    }
}

fn send(cluster: &mut Cluster, change: TierChange) -> Result<(), ErrorCode> {
    send_in(cluster, 0, change)
}

fn pointer(kind: TierKind, generation: u64, end: i64) -> TierPointer {
    let object = TierObject { end, ..Default::default() };
    chronik_tier::with_object(&TierPointer::empty(TP(), kind, generation, 0), object, 0)
}

fn update(epoch: i32, change: PointerChange) -> TierChange {
    TierChange::Pointers(vec![PointerUpdate { tp: TP(), leader_epoch: LeaderEpoch(epoch), change }])
}

fn upload(epoch: i32, generation: u64, end: i64) -> TierChange {
    update(epoch, PointerChange::Replace(Box::new(pointer(TierKind::Tiered, generation, end))))
}

/// Generation, log start offset and tier end.
fn stored(cluster: &Cluster) -> (u64, i64, i64) {
    let image = cluster.controller.committed();
    assert_eq!(
        chronik_metadata::snapshot::read(chronik_metadata::snapshot::write(image)).as_ref(),
        Ok(image)
    );
    image.pointer(TP()).map(|pointer| (pointer.generation, pointer.log_start, pointer.end)).unwrap()
}

fn with_tier() -> Cluster {
    let mut cluster = Cluster::new_cluster_of(1);
    cluster.create(topic(1, "t", 1, 1)).unwrap();
    send(&mut cluster, upload(0, 1, 10)).unwrap();
    cluster
}

#[test]
pub(crate) fn a_pointer_needs_the_current_epochs_and_the_next_generation() {
    let mut cluster = with_tier();
    assert_eq!(send_in(&mut cluster, 1, upload(0, 2, 20)), Err(ErrorCode::StaleBrokerEpoch));
    for outdated in [upload(-1, 2, 20), upload(0, 1, 20), upload(0, 3, 20)] {
        send(&mut cluster, outdated).unwrap();
        assert_eq!(stored(&cluster), (1, 0, 10));
    }
    assert_eq!(cluster.partition(TP()).partition_epoch, 0);
}

#[test]
fn a_gap_is_a_loss_unless_its_offsets_are_deleted() {
    let mut cluster = with_tier();
    send(&mut cluster, update(0, PointerChange::Start(Offset(15)))).unwrap();
    for harmless in
        [update(0, PointerChange::Gap(Offset(15))), update(-1, PointerChange::Gap(Offset(20)))]
    {
        send(&mut cluster, harmless).unwrap();
        assert!(!cluster.partition(TP()).has_unaccepted_loss());
    }

    send(&mut cluster, update(0, PointerChange::Gap(Offset(20)))).unwrap();
    assert!(cluster.partition(TP()).has_unaccepted_loss());
}

#[test]
fn an_upload_does_not_bring_deleted_records_back() {
    let mut cluster = with_tier();
    send(&mut cluster, update(0, PointerChange::Start(Offset(4)))).unwrap();
    send(&mut cluster, upload(0, 2, 20)).unwrap();
    assert_eq!(stored(&cluster), (2, 4, 20));
    send(&mut cluster, update(0, PointerChange::Start(Offset(25)))).unwrap();
    send(&mut cluster, upload(0, 3, 30)).unwrap();
    assert_eq!(stored(&cluster), (3, 25, 25));
}

#[test]
fn a_tier_ends_only_at_the_request_to_delete_its_objects() {
    let mut cluster = with_tier();
    let is_accepted = |cluster: &mut Cluster, values: &[(&str, &str)]| {
        let change = |(name, value): &(&str, &str)| ConfigChange {
            name: (*name).into(),
            operation: 0,
            value: Some((*value).into()),
        };
        let resources = vec![(
            ResourceName { resource_type: 2, name: "t".into() },
            values.iter().map(change).collect(),
        )];
        let request = Request::IncrementalAlterConfigs(IncrementalAlterConfigs {
            resources,
            validate_only: false,
        });
        matches!(cluster.commit_request(request), Response::IncrementalAlterConfigs(results) if results[0].result.is_ok())
    };
    assert!(!is_accepted(
        &mut cluster,
        &[("cleanup.policy", "compact"), ("local.retention.ms", "1")]
    ));
    assert!(!is_accepted(&mut cluster, &[("remote.storage.enable", "false")]));
    assert!(is_accepted(
        &mut cluster,
        &[("remote.storage.enable", "false"), ("remote.log.delete.on.disable", "true")]
    ));
    send(&mut cluster, upload(0, 3, 20)).unwrap();
    assert_eq!(
        (stored(&cluster), cluster.controller.committed().has_tier(id(1))),
        ((2, 0, 0), false)
    );
}

#[test]
fn a_restore_ends_when_backups_are_loaded_and_groups_have_reported() {
    let begin = || TierChange::BeginRestore(Box::default());
    assert_eq!(send(&mut with_tier(), begin()), Err(ErrorCode::PolicyViolation));
    let mut cluster = Cluster::new_cluster_of(1);
    let offsets = RestoredPartitions {
        name: CONSUMER_OFFSETS.into(),
        topic_id: id(1),
        configs: vec![("min.insync.replicas".into(), "2".into())],
        replication_factor: 3,
        first: 0,
        count: 2,
        leader_epoch: 7,
        pointers: vec![pointer(TierKind::Backup, 5, 10)],
    };
    for _ in 0..2 {
        send(&mut cluster, begin()).unwrap();
        send(&mut cluster, TierChange::Restore(vec![offsets.clone()])).unwrap();
    }
    assert_eq!(cluster.leader_state(TP()), (1, 1_007, vec![1]));
    assert_eq!(
        cluster.controller.committed().topic(id(1)).unwrap().configs["min.insync.replicas"],
        "1"
    );
    assert!(cluster.create(topic(2, "early", 1, 1)).is_err());
    let loaded = update(1_007, PointerChange::Replace(Box::new(pointer(TierKind::Backup, 6, 10))));
    for step in [TierChange::EndCreation, TierChange::Settle(vec![1]), loaded] {
        send(&mut cluster, step).unwrap();
        assert_eq!(
            cluster.controller.committed().running_restore().unwrap().state(),
            RestoreState::Loading
        );
    }
    send(&mut cluster, TierChange::Settle(vec![0])).unwrap();
    assert_eq!(
        (cluster.controller.committed().running_restore(), stored(&cluster)),
        (None, (6, 0, 10))
    );
}
