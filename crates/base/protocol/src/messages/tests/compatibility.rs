//! Tests of the encoding against the `kafka-protocol` crate, in the versions that the crate has. The differential test
//! sends the newer ones to Apache Kafka.

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages as theirs;
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Message};

use super::super::*;
use super::{encoded, for_seeds, message};
use crate::api::{self, ApiKey};
use crate::codec::arbitrary::Generator;
use crate::codec::{Encode, EncodeError, Versioned, Writer, decode_exact};

/// Decodes `bytes` with the `kafka-protocol` crate.
fn decode_theirs<K: Decodable>(bytes: &[u8], version: i16) -> K {
    let mut left = Bytes::copy_from_slice(bytes);
    let read = K::decode(&mut left, version).expect("kafka-protocol decodes our encoding");
    assert!(left.is_empty(), "kafka-protocol leaves {} bytes", left.len());
    read
}

fn encode_theirs<K: Encodable>(message: &K, version: i16) -> Option<Vec<u8>> {
    let mut bytes = BytesMut::new();
    message.encode(&mut bytes, version).ok()?;
    Some(bytes.to_vec())
}

/// Tagged fields that are not ignorable. In versions without them, Kafka's codec and ours return an
/// error, but the `kafka-protocol` crate drops them.
const DROPPED_BY_THEIRS: [&str; 7] = [
    "FetchPartitionData.current_leader",
    "FetchPartitionData.diverging_epoch",
    "FetchPartitionData.snapshot_id",
    "FetchRequest.replica_state",
    "FetchResponse.node_endpoints",
    "PartitionProduceResponse.current_leader",
    "ProduceResponse.node_endpoints",
];

/// The versions that both have.
macro_rules! versions {
    ($name:ident) => {
        $name::MIN..=$name::MAX.min(<theirs::$name as Message>::VERSIONS.max)
    };
}

/// ours -> bytes -> theirs -> the same bytes -> ours.
macro_rules! round_trips {
    ($name:ident, $seed:ident) => {
        for version in versions!($name) {
            let ours: $name = message(&mut Generator::new($seed), version);
            let bytes = encoded(&ours, version);
            let what = concat!(stringify!($name), " version");
            let read: theirs::$name = decode_theirs(&bytes, version);
            let written = encode_theirs(&read, version);
            assert_eq!(written.as_deref(), Some(&bytes[..]), "{what} {version}");
            assert_eq!(decode_exact(&bytes, version), Ok(ours), "{what} {version}");
        }
    };
}

/// Encodes a message of one version in all other versions. Covers the defaults of missing fields and
/// the errors for fields that cannot be dropped.
macro_rules! changes_version {
    ($name:ident, $seed:ident) => {
        for from in versions!($name) {
            let mut g = Generator::new($seed);
            let bytes = encoded(&message::<$name>(&mut g, from), from);
            let ours: $name = decode_exact(&bytes, from).unwrap();
            let read: theirs::$name = decode_theirs(&bytes, from);
            for to in versions!($name) {
                let mut w = Writer::new();
                let written = ours.encode(&mut w, to).map(|()| w.finish().concat().to_vec());
                let only_ours_fails = match &written {
                    Err(EncodeError::FieldNotInVersion { field, .. }) => {
                        DROPPED_BY_THEIRS.contains(field)
                    }
                    // The `kafka-protocol` crate does not check nullability by version.
                    Err(EncodeError::NullField { .. }) => true,
                    _ => false,
                };
                if only_ours_fails {
                    continue;
                }
                let what = concat!(stringify!($name), " from version");
                let theirs = encode_theirs(&read, to);
                assert_eq!(written.ok(), theirs, "{what} {from} to {to}: {ours:?}");
            }
        }
    };
}

macro_rules! defaults_agree {
    ($name:ident) => {
        for version in versions!($name) {
            let mut w = Writer::new();
            let ours = $name::default().encode(&mut w, version).ok();
            let ours = ours.map(|()| w.finish().concat().to_vec());
            let what = concat!(stringify!($name), " version");
            let theirs = encode_theirs(&theirs::$name::default(), version);
            assert_eq!(ours, theirs, "{what} {version}");
        }
    };
}

/// Omits the checks of APIs that the `kafka-protocol` crate does not have.
macro_rules! if_theirs {
    (AlterMirror $checks:block) => {};
    (DescribeMirrors $checks:block) => {};
    (AlterTier $checks:block) => {};
    (DescribeTier $checks:block) => {};
    (AlterTable $checks:block) => {};
    (DescribeTables $checks:block) => {};
    (AlterRole $checks:block) => {};
    (DescribeRoles $checks:block) => {};
    (DescribeDeletedTopics $checks:block) => {};
    (RestoreTopic $checks:block) => {};
    (EraseRows $checks:block) => {};
    (DescribeOwnRights $checks:block) => {};
    (DescribeDecision $checks:block) => {};
    (OpenQueue $checks:block) => {};
    (ReceiveJobs $checks:block) => {};
    (SettleJobs $checks:block) => {};
    (CountJobs $checks:block) => {};
    (StreamsGroupHeartbeat $checks:block) => {};
    (StreamsGroupDescribe $checks:block) => {};
    (StreamsGroupTopologyDescriptionUpdate $checks:block) => {};
    ($api:ident $checks:block) => {
        $checks
    };
}

macro_rules! tests {
    ($($api:ident: $request:ident $(<$q:lifetime>)?, $response:ident $(<$s:lifetime>)?;)+) => {
        #[test]
        fn messages_round_trip_through_kafka_protocol() {
            for_seeds(24, |seed| {
                $(if_theirs!($api {
                    round_trips!($request, seed);
                    round_trips!($response, seed);
                });)+
            });
        }

        #[test]
        fn messages_of_other_versions_encode_like_kafka_protocol() {
            for_seeds(8, |seed| {
                $(if_theirs!($api {
                    changes_version!($request, seed);
                    changes_version!($response, seed);
                });)+
            });
        }

        #[test]
        fn defaults_equal_those_of_kafka_protocol() {
            $(if_theirs!($api {
                defaults_agree!($request);
                defaults_agree!($response);
            });)+
        }

        #[test]
        fn header_versions_equal_those_of_kafka_protocol() {
            $(if_theirs!($api {
                for version in versions!($request) {
                    let key = ApiKey::$api;
                    assert_eq!(
                        api::request_header_version(key, version),
                        theirs::$request::header_version(version),
                        "{key:?} {version}"
                    );
                    assert_eq!(
                        api::response_header_version(key, version),
                        theirs::$response::header_version(version),
                        "{key:?} {version}"
                    );
                    assert_eq!(key.code(), theirs::ApiKey::$api as i16);
                }
            });)+
        }
    };
}

each_api!(tests);
