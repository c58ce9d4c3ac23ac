use std::borrow::Cow;

use bytes::Bytes;
use chronik_types::Uuid;
use kafka_protocol::messages as theirs;
use kafka_protocol::protocol::{Decodable, Encodable};
use proptest::prelude::*;

use super::*;
use crate::codec::arbitrary::{Arbitrary, Generator};
use crate::codec::{Version, Versioned};

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[test]
fn keys_have_kafkas_encoding() {
    let offset = OffsetCommitKey { group: "readers".into(), topic: "orders".into(), partition: 7 };
    let bytes = encode_versioned(&offset, RecordKey::OFFSET_COMMIT).unwrap();
    assert_eq!(hex(&bytes), "000100077265616465727300066f726465727300000007");
    assert_eq!(RecordKey::decode(&bytes), Ok(RecordKey::OffsetCommit(offset.clone())));
    let old = encode_versioned(&offset, 0).unwrap();
    assert_eq!(RecordKey::decode(&old), Ok(RecordKey::OffsetCommit(offset)));

    let group = GroupMetadataKey { group: "readers".into() };
    let bytes = encode_versioned(&group, RecordKey::GROUP_METADATA).unwrap();
    assert_eq!(hex(&bytes), "0002000772656164657273");
    assert_eq!(RecordKey::decode(&bytes), Ok(RecordKey::GroupMetadata(group)));

    assert_eq!(RecordKey::decode(&[0, 9, 1, 2]), Ok(RecordKey::Other(9)));
    assert!(RecordKey::decode(&[0]).is_err());
    assert_eq!(RecordKey::decode(&[0, 2, 0, 0, 9]), Err(DecodeError::TrailingBytes(1)));
}

#[test]
fn keys_of_all_group_types_have_kafkas_encoding() {
    let (of_groups, with_a_second_string) =
        ([3, 4, 6, 11, 12, 15, 17, 20, 23], [5, 7, 8, 10, 13, 14, 16, 19, 21, 22]);
    let keys = of_groups.map(|version| vec![0, version, 0, 1, b'g']).into_iter();
    let longer = with_a_second_string.map(|version| vec![0, version, 0, 1, b'g', 0, 1, b'm']);
    for bytes in keys.chain(longer) {
        let key = RecordKey::decode(&bytes).unwrap();
        assert_eq!((key.version(), key.group_id()), (bytes[1].into(), Some("g")));
        assert_eq!(key.encode().unwrap(), bytes);
    }
    assert_eq!(RecordKey::decode(&[0, 18]), Ok(RecordKey::Other(18)));
}

#[test]
fn the_version_of_a_share_state_key_is_its_type() {
    let key = ShareStateKey { group_id: "g".into(), topic_id: Uuid([1; 16]), partition: 7 };
    let bytes = encode_versioned(&key, ShareStateKey::UPDATE).unwrap();
    assert_eq!(hex(&bytes), format!("0001000167{}00000007", "01".repeat(16)));
    assert_eq!(ShareStateKey::decode_with_version(&bytes), Ok((ShareStateKey::UPDATE, key)));
    let unknown = ShareStateKey::decode_with_version(&[0, 2]);
    assert_eq!(unknown, Err(DecodeError::UnsupportedVersion(2)));
}

#[test]
fn a_null_struct_in_a_tagged_field_has_kafkas_encoding() {
    let value =
        ConsumerGroupMemberMetadataValue { classic_member_metadata: None, ..Default::default() };
    let bytes = encode_versioned(&value, 0).unwrap();
    assert_eq!(hex(&bytes), "0000010101010101ffffffff0101000100");
    assert_eq!(decode_versioned(&bytes), Ok(value));
}

#[test]
fn committed_offsets_have_kafkas_encoding() {
    let golden = [
        "00000000011f71fb04cb00056e6f7465640000018bcfe56800",
        "00010000011f71fb04cb00056e6f7465640000018bcfe568000000018bcfe56be8",
        "00020000011f71fb04cb00056e6f7465640000018bcfe56800",
        "00030000011f71fb04cb0000000500056e6f7465640000018bcfe56800",
        "00040000011f71fb04cb00000005066e6f7465640000018bcfe56800\
         01001000000000000000010000000000000002",
    ];
    let topic_id = Uuid((1u128 << 64 | 2).to_be_bytes());
    for (version, golden) in (0..).zip(golden) {
        let value = OffsetCommitValue {
            offset: 1_234_567_890_123,
            leader_epoch: if version >= 3 { 5 } else { -1 },
            metadata: "noted".into(),
            commit_timestamp: 1_700_000_000_000,
            expire_timestamp: if version == 1 { 1_700_000_001_000 } else { -1 },
            topic_id: if version >= 4 { topic_id } else { Uuid::ZERO },
            is_copied: false,
        };
        let bytes = encode_versioned(&value, version).unwrap();
        assert_eq!(hex(&bytes), golden, "version {version}");
        assert_eq!(decode_versioned(&bytes), Ok(value));
    }
}

#[test]
fn classic_groups_have_kafkas_encoding() {
    let golden = [
        "00000008636f6e73756d657200000009000572616e6765ffff0000000100036d2d31000163000a\
         2f3132372e302e302e310000afc80000000301020300000000",
        "00010008636f6e73756d657200000009000572616e6765ffff0000000100036d2d31000163000a\
         2f3132372e302e302e31000493e00000afc80000000301020300000000",
        "00020008636f6e73756d657200000009000572616e6765ffff0000018bcfe56800000000010003\
         6d2d31000163000a2f3132372e302e302e31000493e00000afc80000000301020300000000",
        "00030008636f6e73756d657200000009000572616e6765ffff0000018bcfe56800000000010003\
         6d2d3100087374617469632d31000163000a2f3132372e302e302e31000493e00000afc8000000\
         0301020300000000",
        "000409636f6e73756d6572000000090672616e6765000000018bcfe5680002046d2d3109737461\
         7469632d3102630b2f3132372e302e302e31000493e00000afc804010203010000",
    ];
    for (version, golden) in (0..).zip(golden) {
        let value = GroupMetadataValue {
            protocol_type: "consumer".into(),
            generation: 9,
            protocol: Some("range".into()),
            leader: None,
            current_state_timestamp: if version >= 2 { 1_700_000_000_000 } else { -1 },
            members: vec![MemberMetadata {
                member_id: "m-1".into(),
                group_instance_id: (version >= 3).then(|| "static-1".into()),
                client_id: "c".into(),
                client_host: "/127.0.0.1".into(),
                rebalance_timeout: if version >= 1 { 300_000 } else { -1 },
                session_timeout: 45_000,
                subscription: Cow::Borrowed(&[1, 2, 3]),
                assignment: Cow::Borrowed(&[]),
            }],
        };
        let bytes = encode_versioned(&value, version).unwrap();
        assert_eq!(hex(&bytes), golden, "version {version}");
        assert_eq!(decode_versioned(&bytes), Ok(value));
    }
}

#[test]
fn transactions_have_kafkas_encoding() {
    let key = TransactionLogKey { transactional_id: "payments".into() };
    let bytes = encode_versioned(&key, 0).unwrap();
    assert_eq!(hex(&bytes), "000000087061796d656e7473");
    assert_eq!(decode_versioned(&bytes), Ok(key));
    let golden = [
        "0000000000000000000700030000ea60010000000100066f72646572730000000200000000000000\
         020000018bcfe568050000018bcfe56800",
        "0001000000000000000700030000ea600102076f7264657273030000000000000002000000018bcf\
         e568050000018bcfe5680004000800000000000000060108000000000000000902020002e8070200\
         02",
    ];
    let partitions = PartitionsSchema { topic: "orders".into(), partition_ids: vec![0, 2] };
    for (version, golden) in (0..).zip(golden) {
        let mut value = TransactionLogValue {
            producer_id: 7,
            producer_epoch: 3,
            transaction_timeout_ms: 60_000,
            transaction_status: 1,
            transaction_partitions: Some(vec![partitions.clone()]),
            transaction_last_update_timestamp_ms: 1_700_000_000_005,
            transaction_start_timestamp_ms: 1_700_000_000_000,
            ..Default::default()
        };
        if version == 1 {
            value.previous_producer_id = 6;
            value.next_producer_id = 9;
            value.client_transaction_version = 2;
            value.last_producer_epoch = 2;
        }
        let bytes = encode_versioned(&value, version).unwrap();
        assert_eq!(hex(&bytes), golden, "version {version}");
        assert_eq!(decode_versioned(&bytes), Ok(value));
    }
}

#[test]
fn newer_subscription_decodes_as_the_latest_known_version() {
    let subscription = ConsumerProtocolSubscription {
        topics: vec!["orders".into()],
        rack_id: Some("east".into()),
        generation_id: 4,
        ..Default::default()
    };
    let mut newer = encode_versioned(&subscription, 3).unwrap().to_vec();
    newer[1] = 9;
    newer.extend([1, 2, 3]);
    assert_eq!(decode_consumer_protocol(&newer), Ok(subscription));
    newer[0] = 0xFF;
    assert!(decode_consumer_protocol::<ConsumerProtocolSubscription>(&newer).is_err());
}

/// Checks that the `kafka-protocol` crate decodes and encodes the same bytes.
fn assert_compatible<M, K>(seed: u64)
where
    M: Encode + Versioned + Arbitrary,
    K: Decodable + Encodable,
{
    for version in M::MIN..=M::MAX {
        let v = Version::of::<M>(version).unwrap();
        let bytes = encode_versioned(&M::arbitrary(&mut Generator::new(seed), v), version).unwrap();
        let mut left = bytes.slice(2..);
        let read = K::decode(&mut left, version).unwrap();
        assert!(left.is_empty());
        let mut written = bytes::BytesMut::new();
        read.encode(&mut written, version).unwrap();
        assert_eq!(written, bytes.slice(2..));
    }
}

macro_rules! decodes_damaged {
    ($name:ident, $seed:ident, $flips:ident) => {
        for version in $name::MIN..=$name::MAX {
            let v = Version::of::<$name>(version).unwrap();
            let value = $name::arbitrary(&mut Generator::new($seed), v);
            let bytes = encode_versioned(&value, version).unwrap();
            for end in 0..bytes.len() {
                prop_assert!(decode_versioned::<$name>(&bytes[..end]).is_err());
            }
            let mut damaged = bytes.to_vec();
            for (i, byte) in $flips.iter().enumerate() {
                let at = (i * 7) % damaged.len();
                damaged[at] ^= byte;
                let _ = decode_versioned::<$name>(&damaged);
            }
        }
    };
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn consumer_protocol_round_trips_through_kafka_protocol(seed: u64) {
        assert_compatible::<ConsumerProtocolSubscription<'_>, theirs::ConsumerProtocolSubscription>(seed);
        assert_compatible::<ConsumerProtocolAssignment<'_>, theirs::ConsumerProtocolAssignment>(seed);
    }

    #[test]
    fn group_metadata_round_trips(seed: u64) {
        for version in 0..=4 {
            let v = Version::of::<GroupMetadataValue<'_>>(version).unwrap();
            let value = GroupMetadataValue::arbitrary(&mut Generator::new(seed), v);
            let bytes: Bytes = encode_versioned(&value, version).unwrap();
            prop_assert_eq!(decode_versioned(&bytes), Ok(value));
        }
    }

    #[test]
    fn truncated_and_damaged_records_do_not_panic(seed: u64, flips: [u8; 16]) {
        decodes_damaged!(OffsetCommitKey, seed, flips);
        decodes_damaged!(OffsetCommitValue, seed, flips);
        decodes_damaged!(GroupMetadataKey, seed, flips);
        decodes_damaged!(GroupMetadataValue, seed, flips);
        decodes_damaged!(ConsumerGroupMemberMetadataValue, seed, flips);
        decodes_damaged!(ConsumerGroupCurrentMemberAssignmentValue, seed, flips);
        decodes_damaged!(ShareGroupStatePartitionMetadataValue, seed, flips);
        decodes_damaged!(StreamsGroupMetadataValue, seed, flips);
        decodes_damaged!(StreamsGroupTopologyValue, seed, flips);
        decodes_damaged!(ShareStateKey, seed, flips);
        decodes_damaged!(ShareSnapshotValue, seed, flips);
        decodes_damaged!(TransactionLogKey, seed, flips);
        decodes_damaged!(TransactionLogValue, seed, flips);
        decodes_damaged!(ConsumerProtocolSubscription, seed, flips);
        decodes_damaged!(ConsumerProtocolAssignment, seed, flips);
    }
}
