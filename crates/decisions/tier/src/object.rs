//! Objects with records: blocks of whole batches, and a trailer.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::{BufMut as _, Bytes};
use chronik_metadata::record::TierObject;
use chronik_protocol::batch::batches;
use chronik_types::NewerFormat;
use prost::Message as _;

use crate::mutations;

const MAGIC: [u8; 7] = *b"CHRTIER";
/// Format 2 has open transactions, objects without blocks, and lists in lists. Format 3 lists objects of other topics.
const FORMAT: u8 = 3;
/// The length of the message, the magic and the format.
const FOOTER_BYTES: usize = 12;
/// The minimum number of blocks in one download.
const RANGE_BLOCKS: usize = 4;
/// The maximum number of downloads for the blocks of one object.
const RANGES_PER_OBJECT: usize = 4;

/// The sizes of new objects. Readers accept any.
#[derive(Clone, Copy, Debug)]
pub struct Sizes {
    /// The limit of the batches in an object, which one batch can exceed.
    pub object_bytes: usize,
    /// The limit of the batches in a block, which one batch can exceed.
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
        let mut contents = Vec::with_capacity(blocks.len());
        for block in blocks {
            let length = usize::try_from(block.bytes).map_err(|_| Damage::Short)?;
            if length > bytes.len() {
                return Err(Damage::Short);
            }

            let content = bytes.split_to(length);
            if chronik_types::crc32c(&content) != block.crc && !mutations::skip_block_crc() {
                return Err(Damage::Checksum);
            }
            contents.push(content);
        }
        Ok(contents)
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

/// A transaction with records up to the end of an object, and a marker after it.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct OpenTransaction {
    /// The producer.
    #[prost(int64, tag = "1")]
    pub producer_id: i64,
    /// The producer epoch.
    #[prost(int32, tag = "2")]
    pub epoch: i32,
    /// The offset of its last record so far.
    #[prost(int64, tag = "3")]
    pub last: i64,
    /// Whether the later marker is an abort.
    #[prost(bool, tag = "4")]
    pub is_aborted: bool,
}

/// The markers that replace those in the `lost` offsets, by offset. `open` are the transactions
/// that are open before these offsets.
///
/// A consumer skips the records of a producer up to the abort marker, so that marker keeps its
/// offset. The offset of a commit marker is unknown, but an early or a second one changes nothing.
#[must_use]
pub fn lost_markers(
    lost: Range<i64>,
    open: &[OpenTransaction],
    aborted: &[Aborted],
) -> BTreeMap<i64, OpenTransaction> {
    let mut markers = BTreeMap::new();
    for &Aborted { producer_id, last, .. } in aborted {
        if lost.contains(&last) {
            let known = open.iter().find(|transaction| transaction.producer_id == producer_id);
            let epoch = known.map_or(0, |transaction| transaction.epoch);
            markers.insert(last, OpenTransaction { producer_id, epoch, last, is_aborted: true });
        }
    }

    let free_offsets = lost.filter(|offset| !markers.contains_key(offset));
    let committed = open.iter().filter(|transaction| !transaction.is_aborted).copied();
    let commit_markers: Vec<_> = free_offsets.zip(committed).collect();
    markers.extend(commit_markers);
    markers
}

/// The index at the end of an object: its blocks, its transactions and the earlier objects.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Trailer {
    /// The blocks, in order.
    #[prost(message, repeated, tag = "1")]
    pub blocks: Vec<Block>,
    /// The aborted transactions that overlap the object, also if their marker follows later.
    #[prost(message, repeated, tag = "2")]
    pub aborted: Vec<Aborted>,
    /// The earlier objects of the tier and lists of them, in order and without gaps.
    #[prost(message, repeated, tag = "3")]
    pub earlier: Vec<TierObject>,
    /// The transactions for which a restore that ends here must append a marker, by producer.
    #[prost(message, repeated, tag = "4")]
    pub open: Vec<OpenTransaction>,
}

impl Trailer {
    /// The positions of the trailer of an object.
    #[must_use]
    pub fn span(object: &TierObject) -> Range<u64> {
        object.trailer_position..object.trailer_position.saturating_add(object.trailer_bytes.into())
    }

    /// Checks and decodes the bytes at [`Self::span`].
    ///
    /// # Errors
    /// If they are not the trailer of this object.
    pub fn read(object: &TierObject, bytes: &[u8]) -> Result<Self, Damage> {
        let bytes = bytes.get(..object.trailer_bytes as usize).ok_or(Damage::Short)?;
        if chronik_types::crc32c(bytes) != object.trailer_crc {
            return Err(Damage::Checksum);
        }

        let (message, [.., format]) =
            bytes.split_last_chunk::<FOOTER_BYTES>().ok_or(Damage::Malformed)?;
        NewerFormat::check("the object", (*format).into(), FORMAT.into())?;
        let mut trailer = Self::decode(message).map_err(|_| Damage::Malformed)?;
        // An entry without an origin is in the folder of the object that lists it.
        for entry in &mut trailer.earlier {
            entry.origin = entry.origin.or(object.origin);
        }

        let is_whole = trailer.end().is_some_and(|end| end >= object.end);
        if is_whole { Ok(trailer) } else { Err(Damage::Malformed) }
    }

    /// The offset after the last record that it has or lists.
    fn end(&self) -> Option<i64> {
        self.blocks.last().map(|last| last.end).or(self.earlier.last().map(|last| last.end))
    }

    /// The positions of the footer in an object of this size.
    #[must_use]
    pub fn footer(size: u64) -> Range<u64> {
        size.saturating_sub(FOOTER_BYTES as u64)..size
    }

    /// The positions of the trailer in an object of this size, for which no entry is known.
    ///
    /// # Errors
    /// If these are not the bytes of its footer.
    pub fn locate(size: u64, footer: &[u8]) -> Result<Range<u64>, Damage> {
        let (length, rest) = footer.split_first_chunk().ok_or(Damage::Short)?;
        if !rest.starts_with(&MAGIC) {
            return Err(Damage::Malformed);
        }

        let start = Self::footer(size).start.checked_sub(u32::from_le_bytes(*length).into());
        Ok(start.ok_or(Damage::Malformed)?..size)
    }

    /// The list of all that the trailer at `position` has or lists, under the name in `named`.
    ///
    /// # Errors
    /// If the bytes are no trailer. They have no checksum, so only a second read confirms them.
    pub fn identify(named: TierObject, position: u64, bytes: &[u8]) -> Result<TierObject, Damage> {
        let trailer_bytes = u32::try_from(bytes.len()).map_err(|_| Damage::Malformed)?;
        let trailer_crc = chronik_types::crc32c(bytes);
        let named =
            TierObject { trailer_position: position, trailer_bytes, trailer_crc, end: 0, ..named };

        let parts: Vec<_> = Self::read(&named, bytes)?.parts(&named).collect();
        let is_contiguous = parts.is_sorted_by(|a, b| a.end == b.first);
        if !is_contiguous {
            return Err(Damage::Malformed);
        }

        let end = parts.last().ok_or(Damage::Malformed)?.end;
        let empty = TierObject { first: end, end, bytes: 0, max_timestamp: -1, ..named };
        Ok(crate::index::list(&parts, &empty))
    }

    /// Its earlier objects and lists, and then its own records as a single object with the name of
    /// `object`.
    pub(crate) fn parts(
        &self,
        object: &TierObject,
    ) -> impl DoubleEndedIterator<Item = TierObject> + use<'_> {
        let own = self.blocks.first().zip(self.blocks.last()).map(|(first, last)| TierObject {
            first: first.first,
            end: last.end,
            bytes: object.trailer_position,
            max_timestamp: self.blocks.iter().map(|block| block.max_timestamp).max().unwrap_or(-1),
            is_list: false,
            ..*object
        });
        self.earlier.iter().copied().chain(own)
    }

    /// The blocks with some of these offsets, in the groups in which they are downloaded.
    pub fn ranges(&self, offsets: Range<i64>) -> impl Iterator<Item = &[Block]> {
        // Blocks are a little below their limit, so a full object has one or two more than fit into
        // four ranges.
        let group_len = RANGE_BLOCKS.max(self.blocks.len().div_ceil(RANGES_PER_OBJECT));
        self.blocks.chunks(group_len).filter_map(move |blocks| {
            let from = blocks.partition_point(|block| block.end <= offsets.start);
            let to = blocks.partition_point(|block| block.first < offsets.end);
            blocks.get(from..to).filter(|wanted| !wanted.is_empty())
        })
    }
}

/// A new object.
#[derive(Debug)]
pub struct ObjectBuilder {
    chunks: Vec<Bytes>,
    blocks: Vec<Block>,
    offsets: Range<i64>,
    /// The last batch of each transactional producer; `None` if it is a marker.
    transactions: BTreeMap<i64, Option<OpenTransaction>>,
}

impl ObjectBuilder {
    /// An object that begins at this offset.
    #[must_use]
    pub fn new(first: i64) -> Self {
        Self {
            chunks: Vec::new(),
            blocks: Vec::new(),
            offsets: first..first,
            transactions: BTreeMap::new(),
        }
    }

    /// The offsets of the blocks so far.
    #[must_use]
    pub fn offsets(&self) -> Range<i64> {
        self.offsets.clone()
    }

    /// The size of the blocks so far.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        Block::span(&self.blocks).end
    }

    /// Adds a block of whole batches that continue the object.
    pub fn push(&mut self, block: Bytes) {
        let first = self.offsets.end;
        let mut max_timestamp = -1;
        for (header, _) in batches(&block).flatten() {
            self.offsets.end = header.next_offset().0;
            max_timestamp = max_timestamp.max(header.max_record_timestamp());
            if header.attributes.is_transactional() {
                let producer_id = header.producer_id.0;
                let epoch = header.producer_epoch.0.into();
                let open = OpenTransaction {
                    producer_id,
                    epoch,
                    last: header.last_offset().0,
                    is_aborted: false,
                };
                self.transactions
                    .insert(producer_id, (!header.attributes.is_control()).then_some(open));
            }
        }

        let position = self.bytes();
        let bytes = block.len() as u64;
        let crc = chronik_types::crc32c(&block);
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

    /// The transactions that are open after the blocks so far, if `before` were open before them.
    #[must_use]
    pub fn open(&self, before: Vec<OpenTransaction>, aborted: &[Aborted]) -> Vec<OpenTransaction> {
        let unchanged = before
            .into_iter()
            .filter(|transaction| !self.transactions.contains_key(&transaction.producer_id));
        let new = self.transactions.values().flatten().map(|transaction| {
            let is_aborted = aborted.iter().any(|abort| {
                abort.producer_id == transaction.producer_id
                    && abort.first <= transaction.last
                    && transaction.last < abort.last
            });
            OpenTransaction { is_aborted, ..*transaction }
        });

        let mut open: Vec<_> = unchanged.chain(new).collect();
        open.sort_unstable_by_key(|transaction| transaction.producer_id);
        open
    }

    /// Completes an object with the name in `named`. Returns its description, its trailer and all
    /// its bytes. `open` has the transactions that are open before the object.
    #[must_use]
    pub fn finish(
        mut self,
        named: TierObject,
        mut aborted: Vec<Aborted>,
        earlier: Vec<TierObject>,
        open: Vec<OpenTransaction>,
    ) -> (TierObject, Trailer, Vec<Bytes>) {
        let Range { start: first, end } = self.offsets();
        let bytes = self.bytes();

        let has_origins = earlier.iter().any(|entry| entry.origin.is_some());
        let format = if has_origins { FORMAT } else { 2 };
        let open = self.open(open, &aborted);
        aborted.retain(|abort| abort.last < end || !mutations::only_aborted_with_marker());
        let max_timestamp = self.blocks.iter().map(|block| block.max_timestamp).max().unwrap_or(-1);
        let trailer = Trailer { blocks: self.blocks, aborted, earlier, open };

        let mut encoded = trailer.encode_to_vec();
        encoded.put_u32_le(u32::try_from(encoded.len()).unwrap_or(u32::MAX));
        encoded.put_slice(&MAGIC);
        encoded.put_u8(format);

        let object = TierObject {
            trailer_position: bytes,
            trailer_bytes: u32::try_from(encoded.len()).unwrap_or(u32::MAX),
            trailer_crc: chronik_types::crc32c(&encoded),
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
