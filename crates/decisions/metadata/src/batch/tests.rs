use super::*;
use crate::record::*;

fn id(low: u64) -> WireUuid {
    WireUuid { high: 0x0102_0304_0506_0708, low }
}

fn broker() -> RegisterBroker {
    RegisterBroker {
        broker_id: 3,
        broker_epoch: 300,
        incarnation: id(1),
        listeners: vec![Listener {
            name: "P".to_owned(),
            host: "h".to_owned(),
            port: 9092,
            security_protocol: 1,
        }],
        rack: Some("r".to_owned()),
        directories: vec![id(2)],
        features: vec![SupportedFeature { name: "f".to_owned(), min: 1, max: 2 }],
        storage: StorageHealth::Intact.into(),
        fenced: true,
        in_controlled_shutdown: true,
        disk_full: false,
        disk_stalled: false,
        cordoned: false,
        ignores_case: false,
        disk_speed: 0,
        internal: Some(InternalEndpoint { host: "i".to_owned(), port: 9093 }),
    }
}

/// One record of each type, in the order of their tags. The fields of a record have distinct values.
pub(crate) fn all_record_types() -> Vec<Change> {
    let event = BrokerIdAndEpoch { broker_id: 3, broker_epoch: 300 };
    let acl = AccessControlEntry {
        resource_type: 2,
        pattern_type: 4,
        resource: "t".to_owned(),
        principal: "User:u".to_owned(),
        host: "*".to_owned(),
        operation: 5,
        permission: 3,
    };
    vec![
        Change::NoOp(NoOp {}),
        Change::ClusterId(ClusterId { cluster_id: "c".to_owned() }),
        Change::FeatureLevel(FeatureLevel { name: "f".to_owned(), level: 25 }),
        Change::RegisterBroker(broker()),
        Change::UnregisterBroker(event),
        Change::FenceBroker(event),
        Change::UnfenceBroker(event),
        Change::BrokerInControlledShutdown(event),
        Change::Topic(Topic { topic_id: id(4), name: "t".to_owned() }),
        Change::Partition(Partition {
            unclean_epoch: None,
            has_unaccepted_loss: false,
            topic_id: id(4),
            partition: 7,
            replicas: vec![1, 2],
            isr: vec![1],
            leader: -2,
            leader_epoch: 5,
            partition_epoch: 6,
            recovering: true,
            elr: vec![2],
            last_known_elr: vec![3],
            adding_replicas: vec![4],
            removing_replicas: vec![5],
            directories: vec![id(6), id(7)],
            offline: vec![],
        }),
        Change::AddPartitions(AddPartitions {
            topic_id: id(4),
            first_partition: 2,
            replication_factor: 3,
            replicas: vec![1, 2, 3, 3, 2, 1],
            out_of_sync: vec![2],
            leader_epoch: 0,
        }),
        Change::PartitionChange(PartitionChange {
            topic_id: id(4),
            partition: 7,
            leader: Some(-2),
            isr: Some(BrokerIds { ids: vec![6] }),
            replicas: Some(BrokerIds { ids: vec![1] }),
            recovering: Some(true),
            elr: Some(BrokerIds { ids: vec![2] }),
            last_known_elr: Some(BrokerIds { ids: vec![3] }),
            adding_replicas: Some(BrokerIds { ids: vec![4] }),
            removing_replicas: Some(BrokerIds { ids: vec![5] }),
            directories: Some(DirectoryIds { ids: vec![id(6)] }),
            offline: None,
            leader_epoch: None,
            is_unclean: false,
            has_unaccepted_loss: None,
        }),
        Change::RemoveTopic(RemoveTopic { topic_id: id(4) }),
        Change::Config(Config {
            resource_type: 2,
            resource_name: "t".to_owned(),
            name: "k".to_owned(),
            value: Some("v".to_owned()),
        }),
        Change::ProducerIds(ProducerIds {
            broker_id: 3,
            broker_epoch: 300,
            next_producer_id: 2000,
        }),
        Change::Counters(Counters { next_broker_epoch: 8, next_producer_id: 9 }),
        Change::ScramCredential(ScramCredential {
            user: "u".to_owned(),
            mechanism: 2,
            iterations: 4096,
            salt: vec![3],
            stored_key: vec![4],
            server_key: vec![5],
        }),
        Change::RemoveScramCredential(RemoveScramCredential { user: "u".to_owned(), mechanism: 2 }),
        Change::UnknownUserKey(UnknownUserKey { key: vec![6] }),
        Change::CreateAcl(acl.clone()),
        Change::DeleteAcl(acl),
        Change::ClientQuota(ClientQuota {
            entity: vec![QuotaEntityPart {
                entity_type: "user".to_owned(),
                name: Some("u".to_owned()),
            }],
            key: "producer_byte_rate".to_owned(),
            value: Some(1024.0),
        }),
    ]
}

/// Compares a batch with its sample in the golden file of a level of `chronik.metadata.version`.
fn check_batch(level: u8, sample: &str, change: Change, authors: Vec<Author>) {
    let records = vec![change.into()];
    let batch = MetadataBatch { term: 300, sequence: 3, previous_sequence: 2, records, authors };
    let bytes = encode_batch(&batch);
    chronik_golden::check(&format!("metadata/batch-level-{level}"), sample, &bytes);
    assert_eq!(decode_batch(&bytes), Ok(batch));
}

#[test]
fn level_0_matches_its_golden_file() {
    for (change, tag) in all_record_types().into_iter().zip(1..=22) {
        check_batch(0, &format!("record {tag}"), change, vec![]);
    }
    // Fields with the same value could be exchanged unnoticed.
    let fenced = RegisterBroker { in_controlled_shutdown: false, ..broker() };
    check_batch(0, "fenced broker", Change::RegisterBroker(fenced.clone()), vec![]);
    let unfenced = RegisterBroker { fenced: false, ..fenced };
    check_batch(0, "unfenced broker", Change::RegisterBroker(unfenced), vec![]);
}

#[test]
fn level_1_matches_its_golden_file() {
    let author = Author { principal: "U:a".to_owned(), time_ms: 9, start: 4, end: 5 };
    check_batch(1, "author", Change::NoOp(NoOp {}), vec![author]);
}

#[test]
fn level_3_matches_its_golden_file() {
    let full = RegisterBroker { disk_full: true, ..broker() };
    check_batch(3, "broker with a full disk", Change::RegisterBroker(full), vec![]);
    let broker = BrokerIdAndEpoch { broker_id: 3, broker_epoch: 300 };
    let disk =
        BrokerDisk { broker, full: true, stalled: false, cordoned: false, ..BrokerDisk::default() };
    check_batch(3, "record 23", Change::BrokerDisk(disk), vec![]);
    let recovery =
        QuorumRecovery { term: 7, lost: vec![LostNode { node_id: 2, directory: id(5) }] };
    check_batch(3, "record 24", Change::QuorumRecovery(recovery), vec![]);
}

#[test]
fn an_unaccepted_loss_matches_the_golden_file_of_level_14() {
    for (name, has_loss) in [("loss", true), ("accepted loss", false)] {
        let change = PartitionChange { has_unaccepted_loss: Some(has_loss), ..Default::default() };
        check_batch(14, name, Change::PartitionChange(change), vec![]);
    }

    let partition = Partition { has_unaccepted_loss: true, ..Default::default() };
    check_batch(14, "partition with a loss", Change::Partition(partition), vec![]);
}

#[test]
fn level_13_matches_its_golden_file() {
    let election = PartitionChange { leader: Some(2), is_unclean: true, ..Default::default() };
    check_batch(13, "unclean election", Change::PartitionChange(election), vec![]);

    let partition = Partition { unclean_epoch: Some(7), ..Default::default() };
    check_batch(13, "unclean epoch", Change::Partition(partition), vec![]);
}

#[test]
fn level_12_matches_its_golden_file() {
    let registration = RegisterBroker { ignores_case: true, ..broker() };
    check_batch(12, "broker that ignores case", Change::RegisterBroker(registration), vec![]);
    let broker = BrokerIdAndEpoch { broker_id: 3, broker_epoch: 300 };
    let disk = BrokerDisk { broker, ignores_case: true, ..BrokerDisk::default() };
    check_batch(12, "record 23", Change::BrokerDisk(disk), vec![]);

    let speed = DiskSpeed::Excluded.into();
    let registration = RegisterBroker { disk_speed: speed, ..self::broker() };
    check_batch(12, "excluded broker", Change::RegisterBroker(registration), vec![]);
    let disk = BrokerDisk { broker, speed, ..BrokerDisk::default() };
    check_batch(12, "slow disk", Change::BrokerDisk(disk), vec![]);
}

#[test]
fn the_declarations_of_a_mirror_match_the_golden_file_of_level_12() {
    use crate::record::{Marked, MirrorMark};
    for (sample, marked) in [
        ("moved principal", Marked::MovedPrincipal("User:ann".to_owned())),
        ("moved group", Marked::MovedGroup("billing".to_owned())),
        ("exempt entry", Marked::ExemptAcl(Default::default())),
        ("exempt member", Marked::ExemptMember(Default::default())),
        ("all exemptions", Marked::AllExemptions(true)),
    ] {
        let mark = MirrorMark { mirror: "m".to_owned(), is_set: true, marked: Some(marked) };
        check_batch(12, sample, Change::MirrorMark(Box::new(mark)), vec![]);
    }
}

#[test]
fn deleted_and_restored_topics_match_the_golden_file_of_level_12() {
    use crate::record::{
        ClosedLog, DeletedTopic, Forget, SavedPosition, SavedState, TierObject, TierPointer,
        TierState, TopicDefinition, TopicRestore,
    };
    let [topic_id, source_id, newer_id] =
        [1, 2, 3].map(|byte| chronik_types::Uuid([byte; 16]).into());

    let configs = [("retention.ms".to_owned(), "-1".to_owned())].into();
    let deleted = DeletedTopic {
        topic_id,
        name: "orders".to_owned(),
        principal: "User:ann".to_owned(),
        time_ms: 4,
        is_replaced: true,
        refuses_commits: true,
        next_catalog: 5,
        definition: TopicDefinition {
            partitions: 6,
            replication_factor: 3,
            leader_epoch: 7,
            configs,
        },
    };
    check_batch(12, "record 42", Change::DeletedTopic(Box::new(deleted)), vec![]);

    let position = SavedPosition {
        group: "billing".to_owned(),
        partition: 1,
        offset: 2,
        metadata: "m".to_owned(),
        is_share_group: true,
    };
    let newest = Some(TierObject { origin: Some(source_id), ..Default::default() });
    let saved = SavedState {
        topic_id,
        logs: vec![ClosedLog { partition: 1, start: 2, end: 3, markers: 0 }],
        positions: vec![position],
        final_shards: vec![4],
        pointers: vec![TierPointer { topic_id, newest, ..Default::default() }],
    };
    check_batch(12, "record 43", Change::SavedState(Box::new(saved)), vec![]);
    let logs = vec![ClosedLog { partition: 1, start: 2, end: 3, markers: 4 }];
    let marked = SavedState { topic_id, logs, ..Default::default() };
    check_batch(12, "trailing markers", Change::SavedState(Box::new(marked)), vec![]);
    check_batch(12, "record 44", Change::ForgetDeletedTopic(Forget { topic_id }), vec![]);

    let restore = TopicRestore {
        topic_id,
        source_id,
        source_name: "orders".to_owned(),
        at_ms: Some(4),
        newer_id: Some(newer_id),
        newer_epoch: 5,
        origins: vec![source_id],
        unsettled_shards: vec![6],
        began_ms: 7,
        next_catalog: 8,
    };
    check_batch(12, "record 45", Change::TopicRestore(Box::new(restore)), vec![]);
    check_batch(12, "record 46", Change::ForgetTopicRestore(Forget { topic_id }), vec![]);

    let state = TierState { collected: 9, ..Default::default() };
    check_batch(12, "begun collection", Change::TierState(Box::new(state)), vec![]);
}

#[test]
fn an_applied_default_matches_its_golden_file_and_survives_a_snapshot() {
    let applied = AppliedDefault { name: "min.insync.replicas".to_owned(), value: Some(2) };
    check_batch(14, "applied default", Change::AppliedDefault(applied.clone()), vec![]);

    let mut image = crate::MetadataImage::default();
    image.replay(&Change::AppliedDefault(applied).into()).unwrap();
    let read = crate::snapshot::read(crate::snapshot::write(&image)).unwrap();
    assert_eq!(read.applied_default("min.insync.replicas"), Some(2));
}

#[test]
fn level_11_matches_its_golden_file() {
    let cordoned = RegisterBroker { cordoned: true, ..broker() };
    check_batch(11, "cordoned broker", Change::RegisterBroker(cordoned), vec![]);
    let broker = BrokerIdAndEpoch { broker_id: 3, broker_epoch: 300 };
    let disk =
        BrokerDisk { broker, full: false, stalled: false, cordoned: true, ..BrokerDisk::default() };
    check_batch(11, "record 23", Change::BrokerDisk(disk), vec![]);

    let role = RoleEntry { role: "payments".to_owned(), member: None };
    let member = RoleEntry { member: Some("Group:devs".to_owned()), ..role.clone() };
    check_batch(11, "record 38", Change::CreateRoleEntry(member.clone()), vec![]);
    check_batch(11, "record 39", Change::DeleteRoleEntry(role), vec![]);
    let marked = Some(Marked::Role(member));
    let mark = MirrorMark { mirror: "old".to_owned(), is_set: true, marked };
    check_batch(11, "mark of a member", Change::MirrorMark(Box::new(mark)), vec![]);
}

#[test]
fn level_10_matches_its_golden_file() {
    let stalled = RegisterBroker { disk_stalled: true, ..broker() };
    check_batch(10, "broker with a stalled disk", Change::RegisterBroker(stalled), vec![]);
    let broker = BrokerIdAndEpoch { broker_id: 3, broker_epoch: 300 };
    let disk =
        BrokerDisk { broker, full: false, stalled: true, cordoned: false, ..BrokerDisk::default() };
    check_batch(10, "record 23", Change::BrokerDisk(disk), vec![]);
    let partition = Partition { offline: vec![2], ..Default::default() };
    check_batch(10, "partition with an offline replica", Change::Partition(partition), vec![]);
    let change =
        PartitionChange { offline: Some(BrokerIds { ids: vec![2] }), ..Default::default() };
    check_batch(10, "change of the offline replicas", Change::PartitionChange(change), vec![]);
    let restored = vec![TierObject { generation: 4, end: 5, is_list: true, ..Default::default() }];
    let pointer = TierPointer {
        first_generation: 1,
        open_transactions: 2,
        copied_ms: 3,
        compacted_end: 6,
        restored,
        ..Default::default()
    };
    check_batch(10, "record 30", Change::TierPointer(Box::new(pointer)), vec![]);
    let restore = Some(TierRestore { skips_missing: true, ..Default::default() });
    check_batch(
        10,
        "record 33",
        Change::TierState(Box::new(TierState { restore, ..Default::default() })),
        vec![],
    );
}

#[test]
fn every_record_type_has_a_golden_sample() {
    for tag in 1..2_000 {
        let mut empty = Vec::new();
        prost::encoding::message::encode(tag, &NoOp {}, &mut empty);
        let is_known = MetadataRecord::decode(&*empty).map_or(true, |it| it.change.is_some());
        assert_eq!(is_known, tag <= 47, "record {tag} needs a new level and its golden file");
    }
}

#[test]
fn all_record_types_round_trip() {
    let records = all_record_types().into_iter().map(Into::into).collect();
    let batch =
        MetadataBatch { term: 1, sequence: 1, previous_sequence: 0, records, authors: vec![] };
    assert_eq!(decode_batch(&encode_batch(&batch)), Ok(batch));
}

#[test]
fn unknown_record_type_is_an_error() {
    // Batch { records: [{}, { 200: {} }] }: the second record has the unknown type 200.
    let bytes = [FORMAT, 0x22, 0x02, 0x0A, 0x00, 0x22, 0x03, 0xC2, 0x0C, 0x00];
    assert_eq!(decode_batch(&bytes), Err(DecodeBatchError::UnknownRecord(1)));
}

#[test]
fn unknown_field_is_an_error_in_batch_and_record() {
    // Batch { 99: 1 }; Batch { records: [NoOp { 99: 1 }] }
    for bytes in
        [&[FORMAT, 0x98, 0x06, 0x01][..], &[FORMAT, 0x22, 0x05, 0x0A, 0x03, 0x98, 0x06, 0x01]]
    {
        assert_eq!(decode_batch(bytes), Err(DecodeBatchError::UnknownField));
    }
}

#[test]
fn unsupported_format_is_an_error() {
    assert_eq!(decode_batch(&[0]), Err(DecodeBatchError::Format(0)));
    assert_eq!(decode_batch(&[]), Err(DecodeBatchError::Empty));
}

#[test]
fn higher_format_unknown_record_and_unknown_field_are_called_newer() {
    for bytes in [&[2][..], &[FORMAT, 0x22, 0x03, 0xC2, 0x0C, 0x00], &[FORMAT, 0x78, 0x01]] {
        let text = decode_batch(bytes).unwrap_err().to_string();
        assert!(text.contains("written by a newer version"), "{text}");
    }
}

proptest::proptest! {
    #[test]
    fn random_bytes_do_not_panic(bytes in proptest::collection::vec(proptest::prelude::any::<u8>(), 0..200)) {
        let _ = decode_batch(&bytes);
    }

    #[test]
    fn damaged_batches_do_not_panic(at in 1usize..1_000, with: u8) {
        let records = all_record_types().into_iter().map(Into::into).collect();
        let batch = MetadataBatch { term: 1, sequence: 1, previous_sequence: 0, records, authors: vec![] };
        let mut bytes = encode_batch(&batch).to_vec();
        let at = at % bytes.len();
        bytes[at] = with;
        if let Ok(decoded) = decode_batch(&bytes) {
            let mut image = crate::MetadataImage::default();
            let _ = image.apply_batch(&decoded);
        }
    }
}

#[test]
fn level_7_matches_its_golden_file() {
    use crate::record::{
        FinalOffset, Halt, Marked, Mirror, MirrorMark, MirroredPartition, MirroredTopic,
        RemoveMirror,
    };
    let text = str::to_owned;
    let mirror = Mirror {
        name: text("m"),
        id: id(1),
        version: 2,
        created_ms: 3,
        source_cluster_id: text("c"),
        sealed_source: vec![4],
        bootstrap: vec![text("b")],
        uses_tls: true,
        mechanism: text("PLAIN"),
        include: vec![text("i")],
        exclude: vec![text("e")],
        max_bytes_per_second: 5,
        copies_acls: true,
        is_paused: true,
        has_ended: true,
    };
    let topic = MirroredTopic {
        topic_id: id(1),
        mirror: text("m"),
        source_topic_id: id(2),
        state: 1,
        created_ms: 3,
        is_failover: true,
        settled_shards: vec![4],
        lowered_offsets: 5,
    };
    let partition = MirroredPartition {
        topic_id: id(1),
        partition: 2,
        caught_up_ms: 3,
        halt: Some(Halt { kind: text("stale"), text: text("t") }),
        final_offset: Some(FinalOffset { offset: 4, aborted: 5, source_end: 6 }),
        cutover_epoch: 7,
    };
    let mark = |marked| {
        Change::MirrorMark(Box::new(MirrorMark {
            mirror: text("m"),
            is_set: true,
            marked: Some(marked),
        }))
    };
    for (sample, change) in [
        ("record 25", Change::Mirror(Box::new(mirror))),
        ("record 26", Change::RemoveMirror(RemoveMirror { name: text("m") })),
        ("record 27", Change::MirroredTopic(topic)),
        ("record 28", Change::MirroredPartition(Box::new(partition))),
        ("mark of an entry", mark(Marked::Acl(Default::default()))),
        ("mark of a quota", mark(Marked::Quota(Default::default()))),
        ("mark of a topic", mark(Marked::DeletedTopic(text("t")))),
        (
            "first leader epoch",
            Change::AddPartitions(AddPartitions { leader_epoch: 7, ..Default::default() }),
        ),
        (
            "raised leader epoch",
            Change::PartitionChange(PartitionChange {
                leader_epoch: Some(7),
                ..Default::default()
            }),
        ),
    ] {
        check_batch(7, sample, change, vec![]);
    }
}

#[test]
fn level_8_matches_its_golden_file() {
    use crate::record::{
        ClearTier, TakenOver, TierCatalog, TierObject, TierPointer, TierRestore, TierState,
    };
    let object = TierObject {
        cluster_id: id(1),
        generation: 2,
        catalog: 3,
        random: 4,
        trailer_position: 5,
        trailer_bytes: 6,
        trailer_crc: 7,
        first: 8,
        end: 9,
        bytes: 10,
        max_timestamp: 11,
        is_list: true,
        origin: None,
    };
    let pointer = TierPointer {
        topic_id: id(1),
        partition: 2,
        kind: 1,
        generation: 4,
        log_start: 5,
        end: 6,
        last_epoch: 7,
        bytes: 8,
        max_timestamp: 9,
        uploaded_ms: 10,
        oldest: Some(object),
        newest: Some(object),
        is_restoring: true,
        ..Default::default()
    };
    let catalog = TierCatalog { number: 1, time_ms: 2, random: 3 };
    let taken_over = vec![TakenOver { cluster_id: id(1), catalog: 2 }];
    let restore = TierRestore {
        cluster_id: id(1),
        catalog,
        state: 1,
        settled_shards: vec![4],
        taken_over,
        skips_missing: false,
    };
    let state = TierState { first_catalog: 1, claimed: 2, restore: Some(restore), collected: 0 };
    for (sample, change) in [
        ("record 30", Change::TierPointer(Box::new(pointer))),
        ("record 31", Change::ClearTier(ClearTier { topic_id: id(1) })),
        ("record 32", Change::TierCatalog(catalog)),
        ("record 33", Change::TierState(Box::new(state))),
    ] {
        check_batch(8, sample, change, vec![]);
    }
}

#[test]
fn level_9_matches_its_golden_file() {
    let mut builder = PartitionChangesBuilder::default();
    for (topic, partition, leader) in [(1, 5, 2), (1, 7, 3), (2, 0, 2)] {
        let (topic_id, leader) = (id(topic), Some(leader));
        builder.push(PartitionChange { topic_id, partition, leader, ..Default::default() });
    }
    check_batch(9, "record 34", Change::PartitionChanges(builder.build()), vec![]);
}

#[test]
fn the_records_of_tables_match_their_golden_file() {
    use crate::record::{RemoveTable, TableCommit, TablePointer, TablePosition, TableTokenKey};
    let pointer = TablePointer {
        name: "orders".into(),
        table_id: id(1),
        topic_id: id(2),
        mode: "append".into(),
        partition_by: "day".into(),
        generation: 3,
        metadata_file: "file".into(),
        committed_ms: 4,
        rows: 5,
        error_rows: 6,
        files: 7,
        bytes: 8,
        lost_offsets: 9,
        divergences: 10,
        gap_ms: 11,
        conflict_ms: 12,
    };
    let position = TablePosition {
        partition: 1,
        offset: 2,
        epoch: -1,
        purged_end: 3,
        replica: 4,
        ..TablePosition::default()
    };
    let commit = |position| {
        Change::TableCommit(Box::new(TableCommit {
            pointer: pointer.clone(),
            positions: vec![position],
        }))
    };
    for (sample, change) in [
        ("record 35", commit(position)),
        ("record 35 with own rows", commit(TablePosition { has_own_rows: true, ..position })),
        (
            "record 35 with given up offsets",
            commit(TablePosition { given_up_start: 5, given_up_end: 6, ..position }),
        ),
        ("record 35 with unchecked offsets", commit(TablePosition { unchecked: 1, ..position })),
        ("record 36", Change::RemoveTable(RemoveTable { name: "orders".into() })),
        ("record 37", Change::TableTokenKey(TableTokenKey { key: vec![1, 2] })),
    ] {
        check_batch(10, sample, change, vec![]);
    }
}

#[test]
fn records_of_console_sessions_keep_their_bytes() {
    use crate::record::{ConsoleSession, RemoveConsoleSession};

    let session = ConsoleSession {
        id: "a".into(),
        user: "ann".into(),
        version: 1,
        expiry_ms: 2,
        content: vec![3],
    };
    check_batch(11, "record 40", Change::ConsoleSession(session), vec![]);
    let removal = RemoveConsoleSession { id: "a".into() };
    check_batch(11, "record 41", Change::RemoveConsoleSession(removal), vec![]);
}
