//! Snapshots of a metadata image: the records that create it, in frames.
//!
//! ```text
//! "CHRIMAGE" | format u32 | frame, frame, …      frame = length u32 | SnapshotFrame (protobuf)
//! ```
//! Numbers are little-endian. The last frame has the last applied batch and the hash of the image, so
//! that truncated and damaged snapshots are detected.
//!
//! **Invariants:** reading returns the image that was written, or an error. Reading holds one frame in
//! memory besides the image.
//!
//! **Not here:** the Raft log id, the file and the transfer of a snapshot (`chronik-raft`).

use bytes::{BufMut as _, Bytes, BytesMut};
use chronik_types::{NewerFormat, newer_content};
use prost::Message as _;

use crate::image::{BatchId, MetadataImage, scram_record};
use crate::record::{self, Change, Marked, MetadataRecord};
use crate::replay::ReplayError;

const MAGIC: [u8; 8] = *b"CHRIMAGE";
const FORMAT: u32 = 1;
/// The name of a snapshot in errors.
const NAME: &str = "the metadata image";
/// Bytes of the magic and the format, which are the first chunk of [`write()`].
pub const HEADER_BYTES: usize = 12;
/// A frame ends after the record that reaches this size.
const FRAME_BYTES: usize = 256 * 1024;
/// Longer frames are rejected. The largest record has one configuration value and its names.
const FRAME_BYTES_MAX: usize = 16 * 1024 * 1024;

#[derive(Clone, PartialEq, ::prost::Message)]
struct SnapshotFrame {
    #[prost(message, repeated, tag = "1")]
    records: Vec<MetadataRecord>,
    #[prost(message, optional, tag = "2")]
    end: Option<SnapshotEnd>,
}

#[derive(Clone, PartialEq, ::prost::Message)]
struct SnapshotEnd {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(uint64, tag = "2")]
    sequence: u64,
    #[prost(fixed64, tag = "3")]
    hash: u64,
}

/// A snapshot cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "see the error messages")]
pub enum SnapshotError {
    #[error("not a metadata snapshot")]
    Magic,
    #[error("invalid metadata snapshot format {0}")]
    Format(u32),
    #[error(transparent)]
    Newer(#[from] NewerFormat),
    #[error("metadata snapshot has a frame of {0} bytes, which is too long")]
    FrameTooLong(usize),
    #[error("metadata snapshot has a malformed frame: {0}")]
    Malformed(#[from] prost::DecodeError),
    #[error("{}", newer_content(NAME, "records or fields"))]
    UnknownField,
    #[error(transparent)]
    Replay(#[from] ReplayError),
    #[error("metadata snapshot has trailing bytes")]
    TrailingBytes,
    #[error("metadata snapshot is truncated")]
    Truncated,
    #[error("metadata snapshot has a hash mismatch")]
    HashMismatch,
}

impl SnapshotError {
    /// Whether a newer version wrote the snapshot, provided that a checksum has confirmed its bytes.
    #[must_use]
    pub fn is_newer(&self) -> bool {
        use ReplayError::{UnknownRecord, UnknownValue};
        matches!(
            self,
            Self::Newer(_) | Self::UnknownField | Self::Replay(UnknownRecord | UnknownValue(_))
        )
    }
}

/// Encodes a snapshot of `image`, in chunks of about 256 KiB.
pub fn write(image: &MetadataImage) -> impl Iterator<Item = Bytes> {
    let mut header = BytesMut::with_capacity(HEADER_BYTES);
    header.put_slice(&MAGIC);
    header.put_u32_le(FORMAT);
    let mut records = records(image).peekable();
    let mut ended = false;
    std::iter::once(header.freeze()).chain(std::iter::from_fn(move || {
        if ended {
            return None;
        }
        let mut frame = SnapshotFrame { records: Vec::new(), end: None };
        let mut bytes = 0;
        while bytes < FRAME_BYTES
            && let Some(record) = records.next()
        {
            bytes += record.encoded_len();
            frame.records.push(record);
        }
        if records.peek().is_none() {
            ended = true;
            let BatchId { term, sequence } = image.last_batch;
            frame.end = Some(SnapshotEnd { term, sequence, hash: image.hash() });
        }
        let len = frame.encoded_len();
        let mut bytes = Vec::with_capacity(4 + len);
        // A frame is far shorter than 4 GiB, because records are bounded.
        bytes.put_u32_le(u32::try_from(len).unwrap_or(u32::MAX));
        frame.encode_raw(&mut bytes);
        Some(bytes.into())
    }))
}

/// Decodes a complete snapshot.
///
/// # Errors
/// See [`SnapshotReader`].
pub fn read(chunks: impl IntoIterator<Item = Bytes>) -> Result<MetadataImage, SnapshotError> {
    let mut reader = SnapshotReader::default();
    for chunk in chunks {
        reader.push(&chunk)?;
    }
    reader.finish()
}

/// Incremental reader of a snapshot that arrives in chunks of any size.
#[derive(Debug, Default)]
pub struct SnapshotReader {
    image: MetadataImage,
    /// The received part of the header or of the next frame.
    pending: BytesMut,
    header_read: bool,
    end: Option<SnapshotEnd>,
}

impl SnapshotReader {
    /// Reads the next chunk.
    ///
    /// # Errors
    /// [`SnapshotError`]; the reader must not be used afterwards.
    pub fn push(&mut self, chunk: &[u8]) -> Result<(), SnapshotError> {
        self.pending.extend_from_slice(chunk);
        if !self.header_read {
            if self.pending.len() < HEADER_BYTES {
                return Ok(());
            }
            check_header(&self.pending.split_to(HEADER_BYTES))?;
            self.header_read = true;
        }
        while let Some(frame) = self.next_frame()? {
            self.apply(&frame)?;
        }
        Ok(())
    }

    /// Returns the image of a complete snapshot.
    ///
    /// # Errors
    /// [`SnapshotError::Truncated`] if the snapshot is incomplete, [`SnapshotError::HashMismatch`] if
    /// the image differs from the written one.
    pub fn finish(mut self) -> Result<MetadataImage, SnapshotError> {
        let end = self.end.take().filter(|_| self.pending.is_empty());
        let end = end.ok_or(SnapshotError::Truncated)?;
        self.image.last_batch = BatchId { term: end.term, sequence: end.sequence };
        if self.image.hash() != end.hash {
            return Err(SnapshotError::HashMismatch);
        }
        Ok(self.image)
    }

    fn next_frame(&mut self) -> Result<Option<BytesMut>, SnapshotError> {
        if self.end.is_some() && !self.pending.is_empty() {
            return Err(SnapshotError::TrailingBytes);
        }
        let Some(len) = self.pending.first_chunk::<4>() else { return Ok(None) };
        let len = u32::from_le_bytes(*len) as usize;
        if len > FRAME_BYTES_MAX {
            return Err(SnapshotError::FrameTooLong(len));
        }
        if self.pending.len() < 4 + len {
            return Ok(None);
        }
        let mut frame = self.pending.split_to(4 + len);
        Ok(Some(frame.split_off(4)))
    }

    fn apply(&mut self, frame: &[u8]) -> Result<(), SnapshotError> {
        let decoded = SnapshotFrame::decode(frame)?;
        // Checked first, because a record without its unknown fields can contradict the image.
        if decoded.encoded_len() != frame.len() {
            return Err(SnapshotError::UnknownField);
        }
        for record in &decoded.records {
            self.image.replay(record)?;
        }
        self.end = decoded.end;
        Ok(())
    }
}

fn check_header(header: &[u8]) -> Result<(), SnapshotError> {
    let format = header.strip_prefix(&MAGIC).ok_or(SnapshotError::Magic)?;
    let format = format.first_chunk::<4>().map_or(0, |bytes| u32::from_le_bytes(*bytes));
    NewerFormat::check(NAME, format, FORMAT)?;
    if format == FORMAT { Ok(()) } else { Err(SnapshotError::Format(format)) }
}

/// The records that create `image` from an empty one, in an order that depends only on the image.
fn records(image: &MetadataImage) -> impl Iterator<Item = MetadataRecord> {
    let counters = record::Counters {
        next_broker_epoch: image.next_broker_epoch,
        next_producer_id: image.next_producer_id,
    };
    let cluster_id = image.cluster_id().map(|cluster_id| {
        Change::ClusterId(record::ClusterId { cluster_id: cluster_id.to_owned() })
    });
    let features = image.features().map(|(name, level)| {
        Change::FeatureLevel(record::FeatureLevel { name: name.to_owned(), level: level.into() })
    });
    let brokers = image.brokers().map(|broker| Change::RegisterBroker(broker.to_record()));
    let configs = image.configured_resources().flat_map(|(resource, configs)| {
        let (wire_type, wire_name) = (resource.wire_type(), resource.wire_name());
        configs.iter().map(move |entry| config(wire_type, wire_name.clone(), entry))
    });
    let applied_defaults = image.applied_defaults().map(|(name, value)| {
        Change::AppliedDefault(record::AppliedDefault { name: name.to_owned(), value: Some(value) })
    });
    let scram = image.scram_credentials();
    let scram =
        scram.map(|(user, credential)| Change::ScramCredential(scram_record(user, credential)));
    let key = image.unknown_user_key();
    let key = record::UnknownUserKey { key: key.to_vec() };
    let key = Some(key).filter(|record| !record.key.is_empty()).map(Change::UnknownUserKey);
    std::iter::once(Change::Counters(counters))
        .chain(cluster_id)
        .chain(features)
        .chain(image.quorum_recovery().cloned().map(Change::QuorumRecovery))
        .chain(brokers)
        .chain(configs)
        .chain(applied_defaults)
        .chain(key)
        .chain(scram)
        .chain(image.acls().iter().map(|acl| Change::CreateAcl((&acl).into())))
        .chain(image.acls().roles().entries().map(|entry| Change::CreateRoleEntry((&entry).into())))
        .chain(image.quotas().iter().map(|(entity, quota, value)| {
            Change::ClientQuota(record::ClientQuota::new(&entity, quota, Some(value)))
        }))
        .chain(image.mirrors().flat_map(mirror_changes))
        .chain(image.topics().flat_map(|topic| topic_changes(topic)))
        .chain(tier_changes(image))
        .chain(image.tiers.deleted.values().flat_map(crate::DeletedTopic::to_changes))
        .chain(image.topic_restores().map(|one| Change::TopicRestore(Box::new((**one).clone()))))
        .chain(table_changes(image))
        .chain(image.console_sessions().iter().cloned().map(Change::ConsoleSession))
        .map(MetadataRecord::from)
}

fn tier_changes(image: &MetadataImage) -> impl Iterator<Item = Change> {
    let state = Some(image.tier_state()).filter(|state| **state != record::TierState::default());
    let pointers =
        image.pointers().map(|pointer| Change::TierPointer(Box::new((**pointer).clone())));
    let state = state.cloned().map(Box::new).map(Change::TierState);
    state.into_iter().chain(image.catalogs().copied().map(Change::TierCatalog)).chain(pointers)
}

fn table_changes(image: &MetadataImage) -> impl Iterator<Item = Change> {
    let key = Some(&image.tables.token_key).filter(|record| !record.key.is_empty());
    let commits = image.tables().flat_map(crate::Table::to_commits).map(Box::new);
    key.cloned().map(Change::TableTokenKey).into_iter().chain(commits.map(Change::TableCommit))
}

fn topic_changes(topic: &crate::Topic) -> impl Iterator<Item = Change> {
    let topic_id = topic.id.into();
    let created = record::Topic { topic_id, name: topic.name.to_string() };
    let configs = topic.configs.iter().map(|entry| config(2, topic.name.to_string(), entry));
    let partitions = topic
        .partitions
        .iter()
        .map(move |(number, partition)| Change::Partition(partition.to_record(topic_id, number)));
    let mirrored = topic.mirror.iter().flat_map(|mirror| {
        let partitions = mirror.partitions.values().cloned().map(Box::new);
        std::iter::once(Change::MirroredTopic(mirror.record.clone()))
            .chain(partitions.map(Change::MirroredPartition))
    });
    std::iter::once(Change::Topic(created)).chain(configs).chain(partitions).chain(mirrored)
}

fn mirror_changes(mirror: &crate::Mirror) -> impl Iterator<Item = Change> {
    let acls = mirror.acls.iter().map(|acl| Marked::Acl(acl.into()));
    let quota = |(entity, quota): &_| Marked::Quota(record::ClientQuota::new(entity, *quota, None));
    let topics = mirror.deleted_topics.iter().cloned().map(Marked::DeletedTopic);
    let roles = mirror.roles.iter().map(|entry| Marked::Role(entry.into()));
    let declared = (mirror.moved_principals.iter().cloned().map(Marked::MovedPrincipal))
        .chain(mirror.moved_groups.iter().cloned().map(Marked::MovedGroup))
        .chain(mirror.exempt_acls.iter().map(|acl| Marked::ExemptAcl(acl.into())))
        .chain(mirror.exempt_members.iter().map(|entry| Marked::ExemptMember(entry.into())))
        .chain(mirror.has_all_exemptions.then_some(Marked::AllExemptions(true)));
    let marks =
        acls.chain(roles).chain(mirror.quotas.iter().map(quota)).chain(topics).chain(declared).map(
            |marked| {
                let mirror = mirror.definition.name.clone();
                Change::MirrorMark(Box::new(record::MirrorMark {
                    mirror,
                    is_set: true,
                    marked: Some(marked),
                }))
            },
        );
    std::iter::once(Change::Mirror(Box::new((*mirror.definition).clone()))).chain(marks)
}

fn config(resource_type: i8, resource_name: String, entry: (&String, &String)) -> Change {
    Change::Config(record::Config {
        resource_type: resource_type.into(),
        resource_name,
        name: entry.0.clone(),
        value: Some(entry.1.clone()),
    })
}

impl MetadataImage {
    /// The FNV-1a hash of the records of a snapshot. Equal images have equal hashes on all nodes.
    /// Detects accidental differences only; it is not cryptographic. The time is proportional to the
    /// size of the image.
    ///
    /// [`MetadataImage::last_batch`] is not included, so that a speculative image can be compared with
    /// a committed one.
    #[must_use]
    pub fn hash(&self) -> u64 {
        const OFFSET: u64 = 0xCBF2_9CE4_8422_2325;
        const PRIME: u64 = 0x0000_0100_0000_01B3;
        let mut hash = OFFSET;
        let mut bytes = Vec::new();
        for record in records(self) {
            bytes.clear();
            record.encode_raw(&mut bytes);
            for byte in &bytes {
                hash = (hash ^ u64::from(*byte)).wrapping_mul(PRIME);
            }
        }
        hash
    }
}

#[cfg(test)]
mod tests;
