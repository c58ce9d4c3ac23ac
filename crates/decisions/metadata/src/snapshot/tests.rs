use bytes::Bytes;

use super::*;
use crate::record::{AddPartitions, Topic, WireUuid};

fn image(topics: u64, partitions: usize) -> MetadataImage {
    let mut image = MetadataImage::default();
    for low in 0..topics {
        let topic_id = WireUuid { high: 3, low };
        let topic = Topic { topic_id, name: format!("topic-{low}") };
        let fresh = AddPartitions {
            topic_id,
            first_partition: 0,
            replication_factor: 3,
            replicas: (1..=3).cycle().take(3 * partitions).collect(),
            out_of_sync: vec![],
            leader_epoch: 0,
        };
        image.replay(&Change::Topic(topic).into()).unwrap();
        image.replay(&Change::AddPartitions(fresh).into()).unwrap();
    }
    image.last_batch = BatchId { term: 4, sequence: 44 };
    image
}

fn bytes(image: &MetadataImage) -> Vec<u8> {
    write(image).flat_map(|chunk| chunk.to_vec()).collect()
}

#[test]
fn empty_image_round_trips() {
    let image = MetadataImage::default();
    assert_eq!(read(write(&image)), Ok(image));
}

#[test]
fn large_image_round_trips_in_several_frames() {
    let image = image(200, 100);
    assert!(write(&image).count() > 2);
    assert_eq!(read(write(&image)), Ok(image));
}

#[test]
fn snapshots_match_their_golden_file() {
    let mut full = MetadataImage::default();
    for change in crate::batch::tests::all_record_types() {
        let change = match change {
            Change::Partition(it) => Change::Partition(record::Partition { partition: 0, ..it }),
            Change::ClusterId(_)
            | Change::FeatureLevel(_)
            | Change::RegisterBroker(_)
            | Change::Topic(_)
            | Change::Config(_)
            | Change::Counters(_)
            | Change::ScramCredential(_)
            | Change::UnknownUserKey(_)
            | Change::CreateAcl(_)
            | Change::ClientQuota(_) => change,
            _ => continue,
        };
        full.replay(&change.into()).unwrap();
    }
    full.replay(&config(4, "3".to_owned(), (&"k".to_owned(), &"v".to_owned())).into()).unwrap();
    full.last_batch = BatchId { term: 4, sequence: 44 };
    for (sample, image) in [("one partition", image(1, 1)), ("all records", full)] {
        chronik_golden::check("metadata/image-1", sample, &bytes(&image));
        assert_eq!(read(write(&image)), Ok(image));
    }
}

#[test]
fn higher_format_and_unknown_content_are_called_newer() {
    let with_frame = |frame: Vec<u8>| {
        let header = write(&MetadataImage::default()).next().unwrap();
        [&header[..], &(frame.len() as u32).to_le_bytes(), &frame].concat()
    };
    let with_record = |change: Change| {
        with_frame(SnapshotFrame { records: vec![change.into()], end: None }.encode_to_vec())
    };
    for bytes in [
        b"CHRIMAGE\x02\0\0\0".to_vec(),
        // { 15: 1 }; { records: [{ 200: {} }] }
        with_frame(vec![0x78, 0x01]),
        with_frame(vec![0x0A, 0x03, 0xC2, 0x0C, 0x00]),
        // The defaults of these records are unknown values.
        with_record(Change::ClientQuota(record::ClientQuota::default())),
        with_record(Change::Config(record::Config::default())),
        with_record(Change::CreateAcl(record::AccessControlEntry::default())),
        with_record(Change::ScramCredential(record::ScramCredential::default())),
    ] {
        let error = read([bytes.into()]).unwrap_err();
        let is_named = error.to_string().contains("written by a newer version");
        assert!(error.is_newer() && is_named, "{error}");
    }
}

#[test]
fn truncated_snapshot_is_an_error() {
    let bytes = bytes(&image(2, 2));
    for end in 0..bytes.len() {
        let truncated = Bytes::copy_from_slice(&bytes[..end]);
        assert_eq!(read([truncated]), Err(SnapshotError::Truncated), "truncated at {end}");
    }
    let mut longer = bytes.clone();
    longer.push(0);
    assert_eq!(read([longer.into()]), Err(SnapshotError::TrailingBytes));
}

#[test]
fn damaged_snapshot_never_reads_as_the_same_image() {
    let image = image(2, 2);
    let bytes = bytes(&image);
    for at in 0..bytes.len() {
        let mut damaged = bytes.clone();
        damaged[at] ^= 1;
        if let Ok(read) = read([damaged.into()]) {
            // The hash does not include the last batch.
            assert_ne!(read.last_batch, image.last_batch, "byte {at}");
        }
    }
}

#[test]
fn too_long_frame_is_rejected_from_its_length() {
    let mut bytes = bytes(&MetadataImage::default());
    bytes[HEADER_BYTES..HEADER_BYTES + 4].copy_from_slice(&u32::MAX.to_le_bytes());
    assert_eq!(read([bytes.into()]), Err(SnapshotError::FrameTooLong(u32::MAX as usize)));
}

/// Adds up the sizes of the parts, because the test cannot measure allocations.
#[test]
fn image_of_100_000_partitions_takes_less_than_20_mb() {
    let image = image(1_000, 100);
    let partition = size_of::<crate::Partition>();
    let chunks = image.partition_count() / 32 + image.topic_count();
    let topic = size_of::<crate::Topic>() + 200;
    let total = image.partition_count() * partition + chunks * 32 + image.topic_count() * topic;
    assert!(total < 20_000_000, "{total}");
}
