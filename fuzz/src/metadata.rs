//! Fuzz targets for records of the metadata log, metadata snapshots and records of coordinators.

use bytes::Bytes;
use chronik_coordinator::Shard as _;
use chronik_coordinator::group::{GroupCoordinatorConfig, GroupShard};
use chronik_coordinator::transaction::{TransactionCoordinatorConfig, TransactionShard};
use chronik_metadata::{MetadataImage, decode_batch, encode_batch, snapshot};
use chronik_protocol::records::{
    ConsumerProtocolSubscription, RecordKey, decode_consumer_protocol,
};
use chronik_types::Offset;

use crate::take;

/// Applies the input as batches of the metadata log, then reads it as a snapshot.
pub fn metadata(mut data: &[u8]) {
    let whole = data;
    let mut image = MetadataImage::default();
    while !data.is_empty() {
        let length = usize::from(take(&mut data)) << 2 | 3;
        let (batch, rest) = data.split_at(length.min(data.len()));
        data = rest;
        let Ok(batch) = decode_batch(batch) else { continue };
        decode_batch(&encode_batch(&batch))
            .expect("a decoded batch can be encoded and decoded again");
        let _ = image.apply_batch(&batch);
    }
    let pieces: Vec<Bytes> = snapshot::write(&image).collect();
    let again = snapshot::read(pieces).expect("a written snapshot can be read");
    assert_eq!(again.hash(), image.hash());
    let pieces = whole.chunks(100).map(Bytes::copy_from_slice);
    let _ = snapshot::read(pieces);
}

/// Replays the input as records of groups and of transactions, and decodes it as a consumer protocol
/// subscription.
pub fn coordinator_records(mut data: &[u8]) {
    let _ = RecordKey::decode(data);
    let _ = decode_consumer_protocol::<ConsumerProtocolSubscription<'_>>(data);
    let mut groups = GroupShard::new(GroupCoordinatorConfig::default());
    let mut transactions = TransactionShard::new(TransactionCoordinatorConfig::default());
    while !data.is_empty() {
        let (key, value) = (usize::from(take(&mut data)), usize::from(take(&mut data)));
        let (key, rest) = data.split_at(key.min(data.len()));
        let (value, rest) = rest.split_at(value.min(rest.len()));
        data = rest;
        let value = (!value.is_empty()).then(|| Bytes::copy_from_slice(value));
        let _ = groups.replay(Offset::ZERO, None, key, value.as_ref());
        let _ = transactions.replay(Offset::ZERO, None, key, value.as_ref());
    }
    let _ = groups.end_replay();
}
