use proptest::prelude::*;

use super::{BatchId, BatchOutcome, MetadataImage, MetadataRecord, ReplayError, TopicId};
use crate::record::*;
use crate::{ConfigResource, MetadataDelta, snapshot};

fn id(n: u8) -> WireUuid {
    WireUuid { high: 1, low: n.into() }
}

fn batch(term: u64, sequence: u64, previous_sequence: u64) -> MetadataBatch {
    let name = format!("f{term}.{sequence}");
    let change = Change::FeatureLevel(FeatureLevel { name, level: 1 });
    MetadataBatch {
        term,
        sequence,
        previous_sequence,
        records: vec![change.into()],
        authors: vec![],
    }
}

#[test]
pub(crate) fn batch_applies_only_after_its_predecessor() {
    let mut image = MetadataImage::default();
    let mut apply = |term, sequence, previous_sequence| {
        image.apply_batch(&batch(term, sequence, previous_sequence)).unwrap()
            == BatchOutcome::Applied
    };
    assert!(!apply(2, 2, 1), "the first batch of the term was lost");
    assert!(apply(2, 1, 0));
    assert!(apply(2, 2, 1));
    assert!(!apply(2, 2, 1), "already applied");
    assert!(!apply(2, 4, 3), "batch 3 was lost");
    assert!(apply(2, 5, 2), "the controller continues after batch 2");
    assert!(!apply(2, 6, 4), "batch 4 was lost");
    assert!(!apply(1, 9, 0), "an older term");
    assert!(apply(3, 1, 0));
    assert_eq!(image.last_batch(), BatchId { term: 3, sequence: 1 });
    assert_eq!(image.features().count(), 4);
}

#[test]
fn failed_batch_leaves_the_image_unchanged() {
    let mut image = MetadataImage::default();
    let mut bad = batch(1, 1, 0);
    bad.records.push(Change::RemoveTopic(RemoveTopic { topic_id: id(1) }).into());
    let before = image.clone();
    assert!(matches!(image.apply_batch(&bad), Err(ReplayError::NoSuchTopic(_))));
    assert_eq!(image, before);
}

#[test]
fn unknown_record_is_an_error() {
    let mut image = MetadataImage::default();
    let unknown = MetadataRecord { change: None };
    assert_eq!(image.replay(&unknown), Err(ReplayError::UnknownRecord));
}

#[test]
fn stale_broker_epoch_is_rejected() {
    let mut image = MetadataImage::default();
    let register = RegisterBroker { broker_id: 1, broker_epoch: 8, ..Default::default() };
    image.replay(&Change::RegisterBroker(register).into()).unwrap();
    let stale = BrokerIdAndEpoch { broker_id: 1, broker_epoch: 7 };
    assert!(image.replay(&Change::FenceBroker(stale).into()).is_err());
    assert_eq!(image.next_broker_epoch(), 9);
}

#[test]
fn isr_of_new_partitions_excludes_fenced_brokers() {
    let mut image = MetadataImage::default();
    let topic_id = id(1);
    image.replay(&Change::Topic(Topic { topic_id, name: "t".to_owned() }).into()).unwrap();
    let fresh = AddPartitions {
        topic_id,
        first_partition: 0,
        replication_factor: 2,
        replicas: vec![1, 2, 2, 3],
        out_of_sync: vec![1],
        leader_epoch: 0,
    };
    image.replay(&Change::AddPartitions(fresh).into()).unwrap();
    let found: Vec<_> = image
        .partitions()
        .map(|(_, number, p)| (number, p.leader.0, p.replicas.to_wire(), p.isr.to_wire()))
        .collect();
    assert_eq!(found, [(0, 2, vec![1, 2], vec![2]), (1, 2, vec![2, 3], vec![2, 3])]);
}

#[test]
fn topic_names_that_differ_only_in_dots_and_underscores_collide() {
    let mut image = MetadataImage::default();
    let topic = Topic { topic_id: id(1), name: "a.b_c".to_owned() };
    image.replay(&Change::Topic(topic).into()).unwrap();
    assert_eq!(&*image.topic_colliding_with("a_b.c").unwrap().name, "a.b_c");
    assert!(image.topic_colliding_with("abc").is_none());
    image.replay(&Change::RemoveTopic(RemoveTopic { topic_id: id(1) }).into()).unwrap();
    assert!(image.topic_colliding_with("a_b.c").is_none());
}

fn change() -> impl Strategy<Value = Change> {
    let broker = 0i32..4;
    let brokers = || proptest::collection::vec(0i32..6, 0..6);
    prop_oneof![
        (0u8..6).prop_map(|n| Change::Topic(Topic {
            topic_id: id(n),
            name: format!("t{}.x_{n}", n % 4)
        })),
        (0u8..6).prop_map(|n| Change::RemoveTopic(RemoveTopic { topic_id: id(n) })),
        (0u8..6, 0i32..70, 1u32..3, brokers(), brokers()).prop_map(
            |(n, first_partition, replication_factor, replicas, out_of_sync)| {
                Change::AddPartitions(AddPartitions {
                    topic_id: id(n),
                    first_partition,
                    replication_factor,
                    replicas: replicas.repeat(20),
                    out_of_sync,
                    leader_epoch: 0,
                })
            }
        ),
        (0u8..6, 0i32..70, proptest::option::of(-1i32..4), brokers(), brokers()).prop_map(
            |(n, partition, leader, isr, elr)| Change::PartitionChange(PartitionChange {
                topic_id: id(n),
                partition,
                leader,
                isr: Some(BrokerIds { ids: isr }),
                elr: Some(BrokerIds { ids: elr }),
                ..Default::default()
            })
        ),
        (0u8..6, 0i32..70, brokers()).prop_map(|(n, number, replicas)| {
            Change::Partition(Partition {
                topic_id: id(n),
                partition: number,
                isr: replicas.clone(),
                directories: vec![id(9); replicas.len()],
                replicas,
                recovering: true,
                ..Default::default()
            })
        }),
        (broker.clone(), 0i64..3).prop_map(|(broker_id, broker_epoch)| {
            Change::RegisterBroker(RegisterBroker {
                broker_id,
                broker_epoch,
                fenced: true,
                rack: Some(String::new()),
                internal: (broker_epoch > 0).then(Default::default),
                ..Default::default()
            })
        }),
        (broker.clone(), 0i64..3).prop_map(|(broker_id, broker_epoch)| {
            Change::UnfenceBroker(BrokerIdAndEpoch { broker_id, broker_epoch })
        }),
        (broker, 0i64..3).prop_map(|(broker_id, broker_epoch)| {
            Change::UnregisterBroker(BrokerIdAndEpoch { broker_id, broker_epoch })
        }),
        (
            prop_oneof![Just(2), Just(4), Just(32), Just(7)],
            prop_oneof![Just(""), Just("1"), Just("t1.x_1")],
            proptest::option::of("[a-z]{0,3}")
        )
            .prop_map(|(resource_type, name, value)| Change::Config(Config {
                resource_type,
                resource_name: name.to_owned(),
                name: "k".to_owned(),
                value
            })),
        (0i64..5000).prop_map(|next_producer_id| Change::ProducerIds(ProducerIds {
            next_producer_id,
            ..Default::default()
        })),
    ]
}

/// Checks the invariants of an image.
fn assert_invariants(image: &MetadataImage) {
    let partitions: usize = image.topics().map(|topic| topic.partitions.len()).sum();
    assert_eq!(image.partition_count(), partitions);
    assert_eq!(image.topics_by_name().count(), image.topic_count());
    for topic in image.topics() {
        assert_eq!(image.topic_named(&topic.name), Some(topic));
        assert!(image.topic_colliding_with(&topic.name).is_some());
        assert_eq!(image.configs(&ConfigResource::Topic(topic.name.clone())), topic.configs);
        assert!(topic.partitions.iter().all(|(_, partition)| !partition.replicas.is_empty()));
    }
}

/// The expected delta, from a comparison of all topics.
fn naive_delta(
    old: &MetadataImage,
    new: &MetadataImage,
) -> (usize, usize, Vec<(TopicId, Vec<i32>)>) {
    let deleted = old.topics().filter(|t| new.topic(t.id).is_none()).count();
    let created = new.topics().filter(|t| old.topic(t.id).is_none()).count();
    let changed = new
        .topics()
        .filter_map(|new| old.topic(new.id).map(|old| (old, new)))
        .filter(|(old, new)| old.as_ref() != new.as_ref())
        .map(|(old, new)| {
            let len = old.partitions.len().max(new.partitions.len()) as i32;
            let differs = |n: &i32| old.partitions.get(*n) != new.partitions.get(*n);
            (new.id, (0..len).filter(differs).collect())
        })
        .collect();
    (deleted, created, changed)
}

fn summary(changes: &MetadataDelta) -> (usize, usize, Vec<(TopicId, Vec<i32>)>) {
    let changed = changes.changed.iter().map(|c| (c.new.id, c.partitions.clone())).collect();
    (changes.deleted.len(), changes.created.len(), changed)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn random_records_keep_invariants_and_snapshots_round_trip(
        changes in proptest::collection::vec(change(), 1..80),
        middle in 0usize..80,
        chunk_bytes in 1usize..5000,
    ) {
        let mut image = MetadataImage::default();
        let mut old = image.clone();
        let mut replica = MetadataImage::default();
        for (at, change) in changes.into_iter().enumerate() {
            let record = MetadataRecord::from(change);
            let before = image.clone();
            if image.replay(&record).is_err() {
                prop_assert_eq!(&image, &before);
            } else {
                prop_assert!(replica.replay(&record).is_ok());
            }
            if at == middle {
                old = image.clone();
            }
        }
        assert_invariants(&image);
        prop_assert_eq!(image.hash(), replica.hash());
        prop_assert_eq!(summary(&MetadataDelta::between(&old, &image)), naive_delta(&old, &image));

        let whole: Vec<u8> = snapshot::write(&image).flat_map(|chunk| chunk.to_vec()).collect();
        let mut reader = snapshot::SnapshotReader::default();
        for chunk in whole.chunks(chunk_bytes) {
            reader.push(chunk).unwrap();
        }
        prop_assert_eq!(reader.finish().unwrap(), image);
    }
}

#[test]
fn credentials_survive_a_snapshot_and_deletions_are_in_the_delta() {
    let credential = ScramCredential {
        user: "alice".to_owned(),
        mechanism: 2,
        iterations: 4096,
        salt: vec![1],
        stored_key: vec![2],
        server_key: vec![3],
    };
    assert!(!format!("{credential:?}").contains("stored_key"));
    let mut image = MetadataImage::default();
    image.replay(&Change::UnknownUserKey(UnknownUserKey { key: vec![9] }).into()).unwrap();
    image.replay(&Change::ScramCredential(credential.clone()).into()).unwrap();
    assert_eq!(snapshot::read(snapshot::write(&image)), Ok(image.clone()));
    let mut newer = image.clone();
    let removal = RemoveScramCredential { user: "alice".to_owned(), mechanism: 2 };
    newer.replay(&Change::RemoveScramCredential(removal).into()).unwrap();
    let delta = MetadataDelta::between(&image, &newer);
    assert_eq!(&*delta.deleted_users[0].name, "alice");
    assert_eq!(newer.scram_credentials().count(), 0);
    let unknown = ScramCredential { mechanism: 3, ..credential };
    assert!(newer.replay(&Change::ScramCredential(unknown).into()).is_err());
}

#[test]
fn access_control_entries_survive_a_snapshot() {
    let entry = AccessControlEntry {
        resource_type: 2,
        pattern_type: 4,
        resource: "a".to_owned(),
        principal: "User:alice".to_owned(),
        host: "10.0.0.1".to_owned(),
        operation: 3,
        permission: 2,
    };
    let mut image = MetadataImage::default();
    image.replay(&Change::CreateAcl(entry.clone()).into()).unwrap();
    assert_eq!(snapshot::read(snapshot::write(&image)), Ok(image.clone()));
    assert_eq!(AccessControlEntry::from(&image.acls().iter().next().unwrap()), entry);
    image.replay(&Change::DeleteAcl(entry.clone()).into()).unwrap();
    assert_eq!(image, MetadataImage::default());
    let unknown = AccessControlEntry { operation: 99, ..entry };
    assert!(image.replay(&Change::CreateAcl(unknown).into()).is_err());
}

#[test]
fn quotas_survive_a_snapshot_and_changes_are_in_the_delta() {
    let part = |entity_type: &str, name: Option<&str>| QuotaEntityPart {
        entity_type: entity_type.to_owned(),
        name: name.map(str::to_owned),
    };
    let set = ClientQuota {
        entity: vec![part("user", Some("alice")), part("client-id", None)],
        key: "producer_byte_rate".to_owned(),
        value: Some(1000.0),
    };
    let empty = MetadataImage::default();
    let mut image = empty.clone();
    image.replay(&Change::ClientQuota(set.clone()).into()).unwrap();
    assert_eq!(snapshot::read(snapshot::write(&image)), Ok(image.clone()));
    assert!(MetadataDelta::between(&empty, &image).quotas);
    let (entity, quota, value) = image.quotas().iter().next().unwrap();
    assert_eq!(ClientQuota::new(&entity, quota, Some(value)), set);
    image.replay(&Change::ClientQuota(ClientQuota { value: None, ..set.clone() }).into()).unwrap();
    assert_eq!(image, empty);
    let unknown = ClientQuota { key: "unknown".to_owned(), ..set };
    assert!(image.replay(&Change::ClientQuota(unknown).into()).is_err());
}
