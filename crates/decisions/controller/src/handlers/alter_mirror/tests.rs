//! Tests of the changes of mirrors.

use chronik_metadata::record::MirrorState;
use chronik_types::internal_topics::CONSUMER_OFFSETS;

use super::*;
use crate::request::{Request, Response};
use crate::testing::{Cluster, id, topic};

fn send(cluster: &mut Cluster, change: MirrorChange) -> Result<Refusals, ErrorCode> {
    let request = AlterMirror { name: "old".to_owned(), id: Uuid::ZERO, change };
    match cluster.commit_request(Request::AlterMirror(request)) {
        Response::AlterMirror(result) => result.map_err(|error| error.code),
        other => panic!("{other:?}"),
    }
}

/// A cluster with two group shards and the copy of a topic whose source is in leader epoch 7.
fn with_copy() -> (Cluster, TopicPartition) {
    let mut cluster = Cluster::new_cluster_of(1);
    cluster.create(topic(2, CONSUMER_OFFSETS, 2, 1)).unwrap();
    let definition = record::Mirror { name: "old".to_owned(), ..Default::default() };
    send(&mut cluster, MirrorChange::Define(Box::new(definition))).unwrap();
    let copied = CopiedTopic {
        name: "orders".to_owned(),
        topic_id: id(1),
        partitions: 1,
        replication_factor: 1,
        leader_epoch: 7,
        ..Default::default()
    };
    assert_eq!(send(&mut cluster, MirrorChange::CopyTopics(vec![copied])), Ok(Vec::new()));
    (cluster, TopicPartition { topic_id: id(1), partition: 0 })
}

fn report(cluster: &mut Cluster, tp: TopicPartition, epoch: i32, fact: PartitionFact) {
    let report = PartitionReport { tp, leader_epoch: LeaderEpoch(epoch), fact };
    send(cluster, MirrorChange::Report(vec![report])).unwrap();
}

#[test]
pub(crate) fn the_leader_epoch_stays_above_that_of_the_source() {
    let (mut cluster, tp) = with_copy();
    assert_eq!(cluster.partition(tp).leader_epoch.0, 1_007);
    report(&mut cluster, tp, 1_006, PartitionFact::SourceEpoch(LeaderEpoch(5_000)));
    assert_eq!(cluster.partition(tp).leader_epoch.0, 1_007, "a former leader has no effect");
    report(&mut cluster, tp, 1_007, PartitionFact::SourceEpoch(LeaderEpoch(1_007)));
    assert_eq!(cluster.partition(tp).leader_epoch.0, 2_007);
}

#[test]
pub(crate) fn a_topic_is_promoted_after_its_final_offsets_and_all_group_shards() {
    let (mut cluster, tp) = with_copy();
    let settle = |cluster: &mut Cluster, shard, epoch| {
        let topics = vec![(id(1), 0)];
        let shards = vec![(shard, LeaderEpoch(epoch))];
        send(cluster, MirrorChange::Settle { topics, shards }).unwrap();
        cluster.controller.committed().topic(id(1)).unwrap().mirror_state().unwrap()
    };
    assert_eq!(settle(&mut cluster, 0, 0), MirrorState::Copying);
    send(&mut cluster, MirrorChange::Stop { topics: vec![id(1)], is_failover: true }).unwrap();
    assert_eq!(settle(&mut cluster, 1, 0), MirrorState::Stopping);
    report(&mut cluster, tp, 1_008, PartitionFact::Final(FinalOffset::default()));
    assert_eq!(settle(&mut cluster, 0, 0), MirrorState::Stopping);
    assert_eq!(settle(&mut cluster, 1, 3), MirrorState::Stopping, "another leader reports");
    assert_eq!(send(&mut cluster, MirrorChange::Delete), Err(ErrorCode::PolicyViolation));

    let image = cluster.controller.committed();
    let mirror = image.topic(id(1)).unwrap().mirror.as_ref().unwrap();
    assert_eq!(mirror.partitions[&0].cutover_epoch, 1_008);
    assert_eq!(
        chronik_metadata::snapshot::read(chronik_metadata::snapshot::write(image)).as_ref(),
        Ok(image)
    );
    assert_eq!(settle(&mut cluster, 1, 0), MirrorState::Promoted);
    send(&mut cluster, MirrorChange::Delete).unwrap();
    assert_eq!(cluster.controller.committed().topic(id(1)).unwrap().mirror, None);
}

#[test]
fn the_rights_of_a_moved_user_are_local_until_it_follows_again() {
    use chronik_security::acl::{Operation, PatternType, Permission, ResourceType};

    let mut cluster = Cluster::new_cluster_of(1);
    let definition =
        record::Mirror { name: "old".to_owned(), copies_acls: true, ..Default::default() };
    send(&mut cluster, MirrorChange::Define(Box::new(definition))).unwrap();
    let grant = |topic: &str| Acl {
        resource_type: ResourceType::Topic,
        pattern_type: PatternType::Literal,
        resource: topic.into(),
        principal: "User:ann".into(),
        host: "*".into(),
        operation: Operation::Read,
        permission: Permission::Allow,
    };
    let declare = |has_moved| {
        MirrorChange::Declare(Declaration {
            principals: vec!["User:ann".to_owned()],
            groups: vec!["billing".to_owned()],
            has_moved,
        })
    };
    let exchange = || MirrorChange::CopyAcls(vec![(grant("old"), false), (grant("new"), true)]);
    let stored = |cluster: &Cluster| Vec::from_iter(cluster.controller.committed().acls().iter());

    send(&mut cluster, MirrorChange::CopyAcls(vec![(grant("old"), true)])).unwrap();
    send(&mut cluster, declare(true)).unwrap();
    send(&mut cluster, exchange()).unwrap();
    assert_eq!(stored(&cluster), [grant("old")]);

    let image = cluster.controller.committed();
    assert!(image.mirror("old").is_some_and(|one| one.acls.is_empty() && one.has_all_exemptions));
    let snapshot = chronik_metadata::snapshot::write(image);
    assert_eq!(chronik_metadata::snapshot::read(snapshot).as_ref(), Ok(image));

    send(&mut cluster, declare(false)).unwrap();
    send(&mut cluster, exchange()).unwrap();
    assert_eq!(stored(&cluster), [grant("new")]);
}
