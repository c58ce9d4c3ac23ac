//! Golden files of the records of `__consumer_offsets`.

use std::time::Duration;

use bytes::Bytes;
use chronik_golden::{check, read};
use chronik_types::{Offset, Timestamp, TopicId, Uuid};

use crate::Record;
use crate::group::classic::record::StoredGroup;
use crate::group::classic::{self, ClassicGroup, Member};
use crate::group::offsets::CommittedOffset;
use crate::group::record::{DecodedRecord, decode, encode_offset};

const AT: Offset = Offset(100);

/// Compares a record with a golden file, and decodes it.
fn checked(file: &str, Record { key, value }: Record) -> DecodedRecord {
    check(file, "key", &key);
    check(file, "value", value.as_ref().unwrap());
    decode(AT, &key, value.as_ref()).unwrap()
}

#[test]
fn offset_commits() {
    let decoded = |value| DecodedRecord::Offset {
        group: "group".into(),
        topic: "topic".into(),
        partition: 5,
        value: Some(value),
    };
    let version_4 = CommittedOffset {
        record: AT,
        topic_id: TopicId(Uuid(*b"0123456789abcdef")),
        offset: 6,
        leader_epoch: 7,
        metadata: "text".into(),
        committed_at: Timestamp(8),
        expires_at: None,
        is_copied: false,
    };
    let version_3 = CommittedOffset { topic_id: TopicId(Uuid([0; 16])), ..version_4.clone() };
    let version_1 =
        CommittedOffset { leader_epoch: -1, expires_at: Some(Timestamp(9)), ..version_3.clone() };
    for (version, offset) in [(1, version_1), (4, version_4)] {
        let record = encode_offset("group", "topic", 5, Some(&offset));
        let file = format!("coordinator/offset-commit-{version}");
        assert_eq!(checked(&file, record), decoded(offset));
    }
    // Version 3 is only read.
    let [key, value] = ["key", "value"].map(|part| read("coordinator/offset-commit-3", part));
    assert_eq!(decode(AT, &key, Some(&value.into())), Ok(decoded(version_3)));
}

#[test]
fn group_metadata() {
    let member = Member {
        id: "member".into(),
        instance: Some("instance".into()),
        client_id: "client".into(),
        client_host: "/host".into(),
        rebalance_timeout: Duration::from_millis(6),
        session_timeout: Duration::from_millis(7),
        protocols: vec![("range".into(), Bytes::from_static(b"subscription"))],
        assignment: Bytes::from_static(b"assignment"),
        waiting: None,
        is_new: false,
    };
    let stored = StoredGroup {
        protocol_type: Some("consumer".into()),
        generation: 4,
        protocol: Some("range".into()),
        leader: Some("member".into()),
        state_since: Some(Timestamp(5)),
        members: vec![Member { id: "first".into(), instance: None, ..member.clone() }, member],
    };
    let mut group = ClassicGroup::new("group".into(), None);
    group.restore(stored.clone());
    let record = classic::record::encode(&group);
    assert_eq!(classic::record::decode("group", record.value.as_ref().unwrap()), Ok(stored));
    let expected = DecodedRecord::Group { group: "group".into(), kind: 2 };
    assert_eq!(checked("coordinator/group-metadata-3", record), expected);
}
