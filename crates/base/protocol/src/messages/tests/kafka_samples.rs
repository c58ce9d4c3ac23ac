//! Tests of the messages and records of consumer, share and streams groups against bytes from Kafka's classes.

use std::fmt::Debug;

use super::super::*;
use super::encoded;
use crate::codec::{Decode, Encode, Versioned, decode_exact};
use crate::records::*;

const SAMPLES: &str = include_str!("kafka_samples.txt");

/// The two samples of a message for each version.
fn samples(name: &str) -> Vec<(i16, [Vec<u8>; 2])> {
    let bytes = |hex: &str| {
        let byte = |at| u8::from_str_radix(hex.get(at..at + 2).unwrap(), 16).unwrap();
        (0..hex.len()).step_by(2).map(byte).collect()
    };
    let rows = SAMPLES.lines().map(|line| line.split(' ').collect::<Vec<_>>());
    let rows = rows.filter(|row| row[0] == name);
    rows.map(|row| (row[1].parse().unwrap(), [bytes(row[2]), bytes(row[3])])).collect()
}

fn check<'a, M>(name: &str, samples: &'a [(i16, [Vec<u8>; 2])])
where
    M: Decode<'a> + Encode + Versioned + Default + PartialEq + Debug,
{
    assert!(samples.iter().map(|(version, _)| *version).eq(M::MIN..=M::MAX), "{name}");
    for (version, [default, full]) in samples {
        assert_eq!(encoded(&M::default(), *version), *default, "{name} {version}");
        let decoded: M = decode_exact(full, *version).unwrap_or_else(|e| panic!("{name}: {e}"));
        assert_eq!(encoded(&decoded, *version), *full, "{name} {version}");
    }
}

macro_rules! check {
    ($($name:ident)+) => {
        $(check::<$name>(stringify!($name), &samples(stringify!($name)));)+
    };
}

#[test]
fn defaults_and_all_fields_have_kafkas_encoding() {
    check! {
        AlterShareGroupOffsetsRequest AlterShareGroupOffsetsResponse ConsumerGroupDescribeRequest
        ConsumerGroupDescribeResponse ConsumerGroupHeartbeatRequest ConsumerGroupHeartbeatResponse
        DeleteShareGroupOffsetsRequest DeleteShareGroupOffsetsResponse
        DescribeShareGroupOffsetsRequest DescribeShareGroupOffsetsResponse ShareAcknowledgeRequest
        ShareAcknowledgeResponse ShareFetchRequest ShareFetchResponse ShareGroupDescribeRequest
        ShareGroupDescribeResponse ShareGroupHeartbeatRequest ShareGroupHeartbeatResponse
        StreamsGroupDescribeRequest StreamsGroupDescribeResponse StreamsGroupHeartbeatRequest
        StreamsGroupHeartbeatResponse StreamsGroupTopologyDescriptionUpdateRequest
        StreamsGroupTopologyDescriptionUpdateResponse ConsumerGroupCurrentMemberAssignmentValue
        ConsumerGroupMemberMetadataValue ConsumerGroupMetadataValue
        ConsumerGroupPartitionMetadataValue ConsumerGroupRegularExpressionValue
        ConsumerGroupTargetAssignmentMemberValue ConsumerGroupTargetAssignmentMetadataValue
        ShareGroupCurrentMemberAssignmentValue ShareGroupMemberMetadataValue ShareGroupMetadataValue
        ShareGroupStatePartitionMetadataValue ShareGroupTargetAssignmentMemberValue
        ShareGroupTargetAssignmentMetadataValue StreamsGroupCurrentMemberAssignmentValue
        StreamsGroupMemberMetadataValue StreamsGroupMetadataValue
        StreamsGroupTargetAssignmentMemberValue StreamsGroupTargetAssignmentMetadataValue
        StreamsGroupTopologyValue ShareSnapshotValue ShareUpdateValue
    }
}
