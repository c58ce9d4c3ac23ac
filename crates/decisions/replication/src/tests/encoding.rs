//! Tests of the wire format: golden bytes of each message, and decoding of invalid messages.

use bytes::Bytes;
use chronik_types::{
    BrokerEpoch, ErrorCode, LeaderEpoch, LogVersion, Offset, PartitionId, Purged, TopicId,
    TopicPartition, Uuid,
};
use proptest::prelude::*;

use crate::*;

const ID: SubscriptionId = SubscriptionId(0x0102_0304_0506_0708);
const THROTTLE: FollowerThrottle = FollowerThrottle { is_listed: true, is_automatic_move: true };

fn tp(topic: u8, partition: PartitionId) -> TopicPartition {
    TopicPartition { topic_id: TopicId(Uuid([topic; 16])), partition }
}

fn messages_to_leaders() -> Vec<ToLeader> {
    let open = OpenRequest {
        stream: StreamKind::CatchUp,
        broker_epoch: BrokerEpoch(3),
        session: 0x1122_3344_5566_7788,
        window: 1 << 20,
    };
    let log = LogPosition {
        start: Offset(1),
        end: Offset(9),
        durable: Offset::UNKNOWN,
        last_epoch: LeaderEpoch(2),
        purged: Purged { end: Offset(7), source: LogVersion(1 << 32) },
        compacted_end: Offset(6),
    };
    let subscribe = |tp| PartitionSubscribe {
        high_watermark: Offset::ZERO,
        tp,
        leader_epoch: LeaderEpoch(4),
        subscription: ID,
        log,
    };
    let all = vec![subscribe(tp(1, 0)), subscribe(tp(1, 5)), subscribe(tp(2, 0))];
    let ack = PartitionAck {
        tp: tp(1, 5),
        leader_epoch: LeaderEpoch(4),
        subscription: ID,
        durable: Offset(300),
        log_start: Offset(2),
    };
    let unsubscribe = PartitionUnsubscribe { tp: tp(1, 5), subscription: ID };
    let pause = PartitionPause { tp: tp(1, 5), subscription: ID, millis: 300 };
    vec![
        ToLeader::Open(open),
        ToLeader::Subscribe(all),
        ToLeader::Acks(vec![ack]),
        ToLeader::Unsubscribe(vec![unsubscribe]),
        ToLeader::Credit(300),
        ToLeader::Pause(vec![pause]),
        ToLeader::ThrottleGrant(ThrottleGrant { throttle: THROTTLE, bytes: 300, delay_millis: 7 }),
        ToLeader::ReadsStore(true),
        ToLeader::Open(OpenRequest { stream: StreamKind::Store, ..open }),
    ]
}

fn messages_to_followers() -> Vec<ToFollower> {
    let opened = OpenResponse { broker_epoch: BrokerEpoch::NONE };
    let responses = [
        SubscribeResponse::Accepted(LeaderWatermarks {
            high_watermark: Offset(8),
            log_start: Offset(1),
        }),
        SubscribeResponse::Diverges { epoch: LeaderEpoch(3), end: Offset(7) },
        SubscribeResponse::Reset {
            start: Offset(20),
            purged: Purged { end: Offset(30), source: LogVersion(1 << 32) },
        },
        SubscribeResponse::Refused(ErrorCode::FencedLeaderEpoch),
    ];
    let responses = responses.map(|response| PartitionSubscribeResponse {
        tp: tp(1, 5),
        subscription: ID,
        response,
    });
    let part = PartitionData {
        tp: tp(1, 5),
        leader_epoch: LeaderEpoch(4),
        subscription: ID,
        base_offset: Offset(9),
        bytes: 61,
        high_watermark: Offset(8),
        log_start: Offset(1),
    };
    let watermark = PartitionWatermark {
        tp: tp(1, 5),
        subscription: ID,
        high_watermark: Offset(8),
        log_start: Offset(1),
    };
    let ended =
        EndedSubscription { tp: tp(1, 5), subscription: ID, code: ErrorCode::NotLeaderOrFollower };
    vec![
        ToFollower::Opened(opened),
        ToFollower::Subscribed(responses.into()),
        ToFollower::Data(DataHeader { parts: vec![part] }),
        ToFollower::Watermarks(vec![watermark]),
        ToFollower::Ended(vec![ended]),
        ToFollower::ThrottleRequest(THROTTLE),
        ToFollower::StoredData(
            DataHeader { parts: vec![part] },
            store::ObjectRange {
                object: store::ObjectId(ID.0),
                start: 300,
                bytes: 61,
                checksum: 7,
            },
        ),
    ]
}

#[test]
fn every_kind_of_message_matches_its_golden_file() {
    let mut encoded = Vec::new();
    for message in messages_to_leaders() {
        let (kind, head) = message.encode();
        assert_eq!(ToLeader::decode(kind as u16, &head), Ok(message));
        encoded.push((kind as u16, head));
    }
    for message in messages_to_followers() {
        let (kind, head) = message.encode();
        assert_eq!(ToFollower::decode(kind as u16, &head), Ok(message));
        encoded.push((kind as u16, head));
    }
    for (name, kind) in chronik_protocol::node_messages::replication::ALL {
        let sample = encoded.iter().find(|(found, _)| found == kind);
        let (_, head) = sample.unwrap_or_else(|| panic!("{name} has no sample"));
        let bytes = [&kind.to_be_bytes()[..], head].concat();
        let version = match *kind >= MessageKind::ThrottleRequest as u16 {
            true => 14,
            false => 1,
        };
        chronik_golden::check(&format!("messages/replication-{version}"), name, &bytes);
    }
}

#[test]
fn unknown_fields_are_skipped_and_unknown_kinds_are_errors() {
    let (kind, mut head) = ToLeader::Credit(300).encode();
    head.extend([0x7a, 0x02, 0xAA, 0xBB]);
    assert_eq!(ToLeader::decode(kind as u16, &head), Ok(ToLeader::Credit(300)));
    assert_eq!(ToLeader::decode(0x03ff, &head), Err(DecodeError::Kind(0x03ff)));
    assert_eq!(
        ToLeader::decode(MessageKind::Data as u16, &[]),
        Err(DecodeError::Kind(MessageKind::Data as u16))
    );
    assert_eq!(
        ToLeader::decode(MessageKind::Open as u16, &[]),
        Err(DecodeError::Unknown("stream kind"))
    );
}

#[test]
fn payload_is_split_by_the_lengths_in_the_head() {
    let part = |bytes| PartitionData {
        tp: tp(1, 5),
        leader_epoch: LeaderEpoch(4),
        subscription: ID,
        base_offset: Offset(9),
        bytes,
        high_watermark: Offset(8),
        log_start: Offset(1),
    };
    let data = DataHeader { parts: vec![part(2), part(0), part(3)] };
    let split = data.clone().split(Bytes::from_static(b"abcde")).unwrap();
    let texts: Vec<_> = split.iter().map(|(_, bytes)| &bytes[..]).collect();
    assert_eq!(texts, [&b"ab"[..], b"", b"cde"]);
    for payload in [&b"abcd"[..], b"abcdef", b""] {
        let split = data.clone().split(Bytes::from_static(payload));
        assert_eq!(split, Err(DecodeError::Payload));
    }
}

proptest! {
    #[test]
    fn decoding_arbitrary_bytes_does_not_panic(
        kind in 0x02f0u16..0x0310,
        head in proptest::collection::vec(any::<u8>(), 0..200),
    ) {
        // Encoding and decoding a valid message does not change it.
        if let Ok(message) = ToLeader::decode(kind, &head) {
            let (kind, head) = message.encode();
            prop_assert_eq!(ToLeader::decode(kind as u16, &head), Ok(message));
        }
        if let Ok(message) = ToFollower::decode(kind, &head) {
            let (kind, head) = message.encode();
            prop_assert_eq!(ToFollower::decode(kind as u16, &head), Ok(message));
        }
    }

    #[test]
    fn decoding_damaged_messages_does_not_panic(
        at in any::<prop::sample::Index>(),
        byte in any::<u8>(),
        length in any::<prop::sample::Index>(),
    ) {
        let log = LogPosition {
            start: Offset(1),
            end: Offset(9),
            durable: Offset(8),
            last_epoch: LeaderEpoch(2),
            ..LogPosition::EMPTY
        };
        let subscribe = PartitionSubscribe { high_watermark: Offset::ZERO,
            tp: tp(9, 1000),
            leader_epoch: LeaderEpoch(4),
            subscription: ID,
            log,
        };
        let (_, mut head) = ToLeader::Subscribe(vec![subscribe; 3]).encode();
        let index = at.index(head.len());
        head[index] = byte;
        head.truncate(length.index(head.len() + 1));
        for kind in 0x0300..0x0310 {
            drop(ToLeader::decode(kind, &head));
            drop(ToFollower::decode(kind, &head));
        }
    }
}

#[test]
fn a_subscription_keeps_its_high_watermark() {
    let message = ToLeader::Subscribe(vec![PartitionSubscribe {
        tp: tp(9, 1000),
        leader_epoch: LeaderEpoch(4),
        subscription: ID,
        log: LogPosition::EMPTY,
        high_watermark: Offset(7),
    }]);
    let (kind, head) = message.encode();
    chronik_golden::check("messages/replication-13", "Subscribe", &head);
    assert_eq!(ToLeader::decode(kind as u16, &head), Ok(message));
}
