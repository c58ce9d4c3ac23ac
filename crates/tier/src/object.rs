//! Objects with records: blocks of whole batches, and a trailer.

use std::ops::Range;

use bytes::{BufMut as _, Bytes};
use chronik_metadata::record::TierObject;
use chronik_protocol::batch::batches;
use chronik_types::NewerFormat;
use prost::Message as _;

use crate::mutations;

const MAGIC: [u8; 7] = *b"CHRTIER";
const FORMAT: u8 = 1;
/// The length of the message, the magic and the format.
const FOOTER_BYTES: usize = 12;
/// The minimum number of blocks in one download.
const RANGE_BLOCKS: usize = 4;

/// The sizes of new objects. Readers accept any.
#[derive(Clone, Copy, Debug)]
pub struct Sizes {
    /// The limit of the batches in an object, which one batch can exceed.
    pub object_bytes: usize,
    /// The same for a block.
    pub block_bytes: usize,
    /// The number of single objects that a trailer lists.
    pub list_len: usize,
}

/// Bytes from the store are not those that were written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "see the error messages")]
pub enum Damage {
    #[error("it is too short")]
    Short,
    #[error("its checksum is wrong")]
    Checksum,
    #[error("it is malformed")]
    Malformed,
    #[error(transparent)]
    Newer(#[from] NewerFormat),
}

/// Consecutive batches.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Block {
    /// The first offset. The first batch of a tier can begin before it.
    #[prost(int64, tag = "1")]
    pub first: i64,
    /// The offset after the last batch.
    #[prost(int64, tag = "2")]
    pub end: i64,
    /// The position in the object.
    #[prost(uint64, tag = "3")]
    pub position: u64,
    /// The size.
    #[prost(uint64, tag = "4")]
    pub bytes: u64,
    /// The highest timestamp; -1 if there is none.
    #[prost(sint64, tag = "5")]
    pub max_timestamp: i64,
    /// The CRC-32C of all bytes, because that of a batch covers neither its offset nor its epoch.
    #[prost(fixed32, tag = "6")]
    pub crc: u32,
}

impl Block {
    /// The positions of consecutive blocks.
    #[must_use]
    pub fn span(blocks: &[Self]) -> Range<u64> {
        let start = blocks.first().map_or(0, |block| block.position);
        start..blocks.last().map_or(0, |block| block.position.saturating_add(block.bytes))
    }

    /// Checks the bytes of the span of these blocks, and returns those of each one.
    ///
    /// # Errors
    /// If a block is not intact.
    pub fn split(blocks: &[Self], mut bytes: Bytes) -> Result<Vec<Bytes>, Damage> {
        let check = |block: &Self| {
            let length = usize::try_from(block.bytes).ok().filter(|length| *length <= bytes.len());
            let own = bytes.split_to(length.ok_or(Damage::Short)?);
            let is_intact = crc_fast::crc32_iscsi(&own) == block.crc || mutations::skip_block_crc();
            if is_intact { Ok(own) } else { Err(Damage::Checksum) }
        };
        blocks.iter().map(check).collect()
    }
}

/// An aborted transaction.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Aborted {
    /// The producer.
    #[prost(int64, tag = "1")]
    pub producer_id: i64,
    /// The offset of its first record.
    #[prost(int64, tag = "2")]
    pub first: i64,
    /// The offset of its marker.
    #[prost(int64, tag = "3")]
    pub last: i64,
}

/// The end of an object.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Trailer {
    /// The blocks, in order.
    #[prost(message, repeated, tag = "1")]
    pub blocks: Vec<Block>,
    /// The aborted transactions that overlap the object, also if their marker follows later.
    #[prost(message, repeated, tag = "2")]
    pub aborted: Vec<Aborted>,
    /// The earlier objects of the tier without gaps: lists first, then single objects.
    #[prost(message, repeated, tag = "3")]
    pub earlier: Vec<TierObject>,
}

impl Trailer {
    /// The positions of the trailer of an object.
    #[must_use]
    pub fn span(object: &TierObject) -> Range<u64> {
        object.trailer_position..object.trailer_position.saturating_add(object.trailer_bytes.into())
    }

    /// Checks and decodes the bytes of that span.
    ///
    /// # Errors
    /// If they are not the trailer of this object.
    pub fn read(object: &TierObject, bytes: &[u8]) -> Result<Self, Damage> {
        let bytes = bytes.get(..object.trailer_bytes as usize).ok_or(Damage::Short)?;
        if crc_fast::crc32_iscsi(bytes) != object.trailer_crc {
            return Err(Damage::Checksum);
        }
        let (message, [.., format]) =
            bytes.split_last_chunk::<FOOTER_BYTES>().ok_or(Damage::Malformed)?;
        NewerFormat::check("the object", (*format).into(), FORMAT.into())?;
        let trailer = Self::decode(message).map_err(|_| Damage::Malformed)?;
        let is_whole = trailer.blocks.last().is_some_and(|last| last.end == object.end);
        if is_whole { Ok(trailer) } else { Err(Damage::Malformed) }
    }

    /// The blocks in the groups in which they are downloaded.
    pub fn ranges(&self) -> impl Iterator<Item = &[Block]> {
        // Blocks are a little below their limit, so a full object has one or two more than fit into four ranges.
        self.blocks.chunks(RANGE_BLOCKS.max(self.blocks.len().div_ceil(4)))
    }
}

/// A new object.
#[derive(Debug)]
pub struct ObjectBuilder {
    chunks: Vec<Bytes>,
    blocks: Vec<Block>,
    offsets: Range<i64>,
}

impl ObjectBuilder {
    /// An object that begins at this offset.
    #[must_use]
    pub fn new(first: i64) -> Self {
        Self { chunks: Vec::new(), blocks: Vec::new(), offsets: first..first }
    }

    /// The offsets of the blocks so far.
    #[must_use]
    pub fn offsets(&self) -> Range<i64> {
        self.offsets.clone()
    }

    /// Their size.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        Block::span(&self.blocks).end
    }

    /// Adds a block of whole batches that continue the object.
    pub fn push(&mut self, block: Bytes) {
        let (first, mut max_timestamp) = (self.offsets.end, -1);
        for (header, _) in batches(&block).flatten() {
            self.offsets.end = header.next_offset().0;
            max_timestamp = max_timestamp.max(header.max_record_timestamp());
        }
        let (position, bytes, crc) =
            (self.bytes(), block.len() as u64, crc_fast::crc32_iscsi(&block));
        self.blocks.push(Block {
            first,
            end: self.offsets.end,
            position,
            bytes,
            max_timestamp,
            crc,
        });
        self.chunks.push(block);
    }

    /// Completes an object with the name in `named`. Returns its description, its trailer and all its bytes.
    #[must_use]
    pub fn finish(
        mut self,
        named: TierObject,
        mut aborted: Vec<Aborted>,
        earlier: Vec<TierObject>,
    ) -> (TierObject, Trailer, Vec<Bytes>) {
        let (Range { start: first, end }, bytes) = (self.offsets(), self.bytes());
        aborted.retain(|one| one.last < end || !mutations::only_aborted_with_marker());
        let max_timestamp = self.blocks.iter().map(|block| block.max_timestamp).max().unwrap_or(-1);
        let trailer = Trailer { blocks: self.blocks, aborted, earlier };
        let mut encoded = trailer.encode_to_vec();
        encoded.put_u32_le(u32::try_from(encoded.len()).unwrap_or(u32::MAX));
        encoded.put_slice(&MAGIC);
        encoded.put_u8(FORMAT);
        let object = TierObject {
            trailer_position: bytes,
            trailer_bytes: u32::try_from(encoded.len()).unwrap_or(u32::MAX),
            trailer_crc: crc_fast::crc32_iscsi(&encoded),
            first,
            end,
            bytes,
            max_timestamp,
            is_list: false,
            ..named
        };
        self.chunks.push(encoded.into());
        (object, trailer, self.chunks)
    }
}
