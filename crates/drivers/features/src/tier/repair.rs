//! Repair of a tier: its leader uploads the records of damaged objects again, and writes a new list of all objects.
//!
//! **Invariants**
//! - Offsets that the disk lacks keep their entry, so their object can be put back, until an operator gives them up.
//! - An object that only its own generation lists is uploaded again, because it can be one of a failed upload.
//! - Each new object lists all earlier ones, as after an upload. The collector deletes the list without records.
//!
//! **Not here:** backups, which are copied again as a whole (`upload`).

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use chronik_core::feature::Integrity;
use chronik_core::partition::Partition;
use chronik_metadata::record::{TierKind, TierObject, TierPointer};
use chronik_protocol::batch::BatchHeader;
use chronik_tier::{Block, Cause, ObjectBuilder, Objects, Recovered, Trailer, clip, slice};
use chronik_types::{LeaderEpoch, Offset, TopicPartition};

use super::error::RoundError;
use super::leader::{LeaderTier, replace};
use super::markers::{Transactions, gap};
use super::objects::{Damaged, unless_damaged};
use super::partition::pointer_of;
use super::writer::{Content, OBJECTS_PER_POINTER, Writer};
use super::{Tier, catalogs, upload, verify};

/// The range for a repair that gives up nothing.
pub(super) const NO_OFFSETS: Range<i64> = 0..0;

/// The pointer of a partition whose tier can be repaired.
pub(super) fn repairable(partition: &Partition) -> Option<Arc<TierPointer>> {
    pointer_of(partition)
        .filter(|pointer| pointer.kind() == TierKind::Tiered && pointer.newest.is_some())
}

fn offsets(damage: &[Damaged]) -> Vec<Range<i64>> {
    damage.iter().map(|part| part.offsets.clone()).collect()
}

/// Whether there is damage beside the `unrepaired` offsets, which the last repair has left.
pub(super) fn is_due(tier: &Tier, partition: &Partition, unrepaired: &[Range<i64>]) -> bool {
    let Some(pointer) = repairable(partition) else { return false };
    tier.objects.damage_of(&pointer).iter().any(|part| !unrepaired.contains(&part.offsets))
}

/// Makes one step of a repair. The offsets in `given_up` that cannot be read become placeholders.
pub(super) async fn run(
    tier: &Tier,
    led: &LeaderTier,
    given_up: Range<i64>,
) -> Result<(), RoundError> {
    let partition = &led.partition;
    let remote = &tier.objects;
    // The disk can have the only copy of its records until the repair is committed.
    let _hold = partition.log.hold(partition.log.start());
    let Some(old) = repairable(partition) else { return Ok(()) };

    led.state.lock().unrepaired.clear();
    verify::check(tier, &old).await?;
    let damage = remote.damage_of(&old);

    let mut repair = Repair::new(tier, partition, &old, given_up);
    if !damage.is_empty() {
        repair.rebuild(&damage).await?;
    }
    if !repair.has_changed {
        led.state.lock().unrepaired = offsets(&damage);
        return Ok(());
    }

    if !repair.given_up.is_empty() {
        let prepared =
            tier.core.features.prepare_give_up(partition.tp, repair.given_up.clone()).await;
        prepared.map_err(RoundError::Feature)?;
    }
    let new = repair.finish().await?;
    replace(tier, partition, new.clone()).await?;

    let current = pointer_of(partition)
        .filter(|current| current.newest == new.newest)
        .ok_or(RoundError::ChangedDuringRepair)?;
    tracing::info!(tp = %partition.tp, "replaced damaged objects");
    // This check forgets the damage of the replaced objects.
    verify::check(tier, &current).await?;
    Ok(())
}

/// The reason why an object is copied within the store.
#[derive(Clone, Copy)]
enum CopyReason {
    /// The object can be one of a failed upload, which the collector deletes.
    Unproven,
    /// An operator has given up the unreadable blocks of the object.
    GivenUp,
}

/// The offsets of an entry in one block.
struct ReadBlock {
    offsets: Range<i64>,
    /// `None` if the block is damaged.
    bytes: Option<Bytes>,
}

/// The new entries of a tier.
pub(super) struct Repair<'r> {
    tier: &'r Tier,
    partition: &'r Partition,
    old: &'r TierPointer,
    given_up: Range<i64>,
    writer: Writer<'r>,
    pub entries: Vec<TierObject>,
    /// The transactions at the offset where the next new object begins.
    transactions: Transactions,
    has_changed: bool,
}

impl<'r> Repair<'r> {
    pub fn new(
        tier: &'r Tier,
        partition: &'r Partition,
        old: &'r TierPointer,
        given_up: Range<i64>,
    ) -> Self {
        Self {
            tier,
            partition,
            old,
            given_up,
            writer: Writer::new(tier, old),
            entries: Vec::new(),
            transactions: Transactions::default(),
            has_changed: false,
        }
    }

    /// Visits the entries of the old tier in order, and keeps or replaces each one.
    ///
    /// An entry is *unproven* if it is known only from the recovery of a lost list, and may never
    /// have been committed.
    async fn rebuild(&mut self, damage: &[Damaged]) -> Result<(), RoundError> {
        let old = self.old;
        let remote = &self.tier.objects;
        let tp = self.partition.tp;
        let Some(newest) = old.newest else { return Ok(()) };
        let mut objects = Objects::new(old, old.log_start);
        let mut unproven_generations = BTreeSet::new();
        let claimed = self.claimed_catalogs();
        let local_start = self.partition.log.start().0;

        while let Some(entry) = objects.first() {
            let is_claimed = claimed.contains(&entry.catalog) && entry.end > local_start;
            let is_unproven = unproven_generations.contains(&entry.generation)
                || (is_claimed && !unproven_generations.is_empty());
            let affects = |part: &Damaged| {
                (entry.is_list || part.object.random == entry.random)
                    && clip(&entry, part.offsets.clone()).is_some()
            };
            let mut is_damaged = damage.iter().any(affects);

            // The new list replaces that of the newest object, so that one is always expanded.
            if entry.is_list && (is_damaged || is_unproven || entry.random == newest.random) {
                if let Some(trailer) = unless_damaged(remote.read_trailer(tp, entry).await)? {
                    objects.expand(&trailer);
                    continue;
                }
                match objects.recover(&remote.survivors(old, entry).await?) {
                    Recovered::Nothing => is_damaged = true,
                    Recovered::Newest => continue,
                    Recovered::Generation(generation) => {
                        unproven_generations.insert(generation);
                        self.has_changed = true;
                        continue;
                    }
                }
            }

            objects.skip();
            if is_damaged {
                self.replace_damaged(entry).await?;
            } else if !is_unproven {
                self.entries.push(entry);
            } else if entry.first >= local_start {
                self.upload(entry, usize::MAX).await?;
            } else {
                self.copy(entry, CopyReason::Unproven).await?;
            }
        }

        if unless_damaged(remote.read_trailer(tp, newest).await)?.is_some() {
            return self.load_transactions(old.end).await;
        }
        // The next upload needs a readable list, even if no entry has changed. The open
        // transactions for that list are known only if a new object ends at the tier end.
        self.has_changed = true;
        if self.transactions.offset != old.end {
            self.transactions.open.clear();
        }
        Ok(())
    }

    /// The catalogs during which another cluster with this ID can have uploaded objects that a
    /// survivor lists.
    fn claimed_catalogs(&self) -> Range<u64> {
        let image = self.tier.core.image();
        let claimed = image.tier_state().claimed;
        let last_own = image.catalogs().map(|own| own.number).rfind(|number| *number <= claimed);
        last_own.map_or(0..0, |number| number..claimed + 1)
    }

    /// Finds the transactions for a new object that begins at this offset.
    pub async fn load_transactions(&mut self, offset: i64) -> Result<(), RoundError> {
        if self.transactions.offset != offset {
            self.transactions = Transactions::at(&self.tier.objects, self.old, offset).await?;
        }
        Ok(())
    }

    /// Uploads what the disk has of a damaged entry.
    async fn replace_damaged(&mut self, entry: TierObject) -> Result<(), RoundError> {
        let local_start = self.partition.log.start().0;
        match slice(&entry, entry.first..local_start) {
            Some(lost) if !self.given_up.is_empty() => {
                let Range { start, end } = self.given_up;
                self.entries.extend(slice(&lost, lost.first..start));
                if let Some(part) = slice(&lost, start..end) {
                    self.copy(part, CopyReason::GivenUp).await?;
                }
                self.entries.extend(slice(&lost, end..lost.end));
            }
            // Lost offsets keep their entry, so that their object can be put back.
            lost => self.entries.extend(lost),
        }

        match slice(&entry, local_start..entry.end) {
            Some(local) => self.upload(local, OBJECTS_PER_POINTER).await,
            None => Ok(()),
        }
    }

    /// Uploads the offsets of an entry from the disk, until the repair has this many new objects.
    async fn upload(&mut self, entry: TierObject, objects_max: usize) -> Result<(), RoundError> {
        let log = &self.partition.log;
        let end = Offset(entry.end);
        let mut next = entry.first;
        while next < entry.end && self.writer.count() < objects_max {
            self.load_transactions(next).await?;
            let bytes = log.bytes_between(Offset(next), end);
            let memory = Writer::reserve(self.tier, 2 * bytes).await.ok_or(RoundError::NoMemory)?;
            let builder = ObjectBuilder::new(next);
            let content = upload::read(self.tier, self.partition, builder, end, memory).await?;
            next = self.put(content.ok_or(RoundError::NoDecidedBatch)?, &entry);
        }

        // The remaining offsets keep their entry until the next step of the repair.
        self.entries.extend(slice(&entry, next..entry.end));
        Ok(())
    }

    /// Copies the blocks of an entry to a new object, or keeps the entry if a copy does not serve
    /// the `reason`.
    async fn copy(&mut self, entry: TierObject, reason: CopyReason) -> Result<(), RoundError> {
        let remote = &self.tier.objects;
        let tp = self.partition.tp;
        let trailer = unless_damaged(remote.read_trailer(tp, entry).await)?;
        // The blocks in the trailer of a list are only those of its last object.
        let trailer = if entry.is_list { None } else { trailer };

        let memory = Writer::reserve(self.tier, entry.trailer_position).await;
        let mut blocks = Vec::new();
        if let Some(trailer) = &trailer {
            for block in blocks_in(trailer, entry.first..entry.end) {
                blocks.push(read_block(self.tier, tp, entry, block).await?);
            }
        }
        if blocks.is_empty() {
            blocks.push(ReadBlock { offsets: entry.first..entry.end, bytes: None });
        }

        let is_intact = blocks.iter().all(|block| block.bytes.is_some());
        let keeps_entry = match reason {
            // Only an operator may replace records by placeholders.
            CopyReason::Unproven => !is_intact,
            CopyReason::GivenUp => is_intact,
        };
        if keeps_entry {
            self.entries.push(entry);
            return Ok(());
        }

        self.load_transactions(entry.first).await?;
        let mut aborted = match trailer {
            Some(trailer) => trailer.aborted.clone(),
            None => self.transactions.aborted.clone(),
        };
        aborted.retain(|abort| abort.last >= entry.first);

        let mut builder = ObjectBuilder::new(entry.first);
        let mut epoch = LeaderEpoch::ZERO;
        for ReadBlock { offsets, bytes } in blocks {
            let block = match bytes {
                Some(bytes) => bytes,
                None => {
                    let open = builder.open(self.transactions.open.clone(), &aborted);
                    gap(offsets, epoch, &open, &aborted)?
                }
            };
            epoch = BatchHeader::parse(&block).map_or(epoch, |header| header.leader_epoch);
            builder.push(block);
        }
        self.put(Content { builder, aborted, memory }, &entry);
        Ok(())
    }

    /// Adds an object with offsets of `entry`. Returns its end.
    pub fn put(&mut self, content: Content, entry: &TierObject) -> i64 {
        let open = std::mem::take(&mut self.transactions.open);
        let (object, trailer) = self.writer.put(content, self.entries.clone(), open);
        self.entries.extend(clip(&object, entry.first..entry.end));
        self.transactions =
            Transactions { offset: object.end, open: trailer.open, aborted: trailer.aborted };
        self.has_changed = true;
        object.end
    }

    /// Uploads the list as an object without records. Returns the pointer to it.
    pub async fn finish(mut self) -> Result<TierPointer, RoundError> {
        let bytes = self.entries.iter().map(|entry| entry.bytes).fold(0, u64::saturating_add);
        let empty = Content {
            builder: ObjectBuilder::new(self.old.end),
            aborted: Vec::new(),
            memory: None,
        };
        let (list, trailer) = self.writer.put(empty, self.entries, self.transactions.open);
        self.writer.finish().await?;

        let open_transactions = u32::try_from(trailer.open.len()).unwrap_or(u32::MAX);
        self.tier.objects.remember(self.partition.tp, &list, Arc::new(trailer));
        let first_generation = self.old.lowest_generation();
        Ok(TierPointer {
            newest: Some(list),
            bytes,
            open_transactions,
            first_generation,
            ..self.old.clone()
        })
    }
}

fn blocks_in(trailer: &Trailer, offsets: Range<i64>) -> Vec<Block> {
    trailer.ranges(offsets).flatten().copied().collect()
}

/// Reads one block alone, so that damage in its neighbors does not affect it.
async fn read_block(
    tier: &Tier,
    tp: TopicPartition,
    entry: TierObject,
    block: Block,
) -> Result<ReadBlock, Cause> {
    let read = unless_damaged(tier.objects.read_blocks(tp, entry, &[block]).await)?;
    Ok(ReadBlock {
        offsets: block.first.max(entry.first)..block.end.min(entry.end),
        bytes: read.and_then(|mut blocks| blocks.pop()),
    })
}

/// The state of the records that have left the disk. If they are unchecked, their check begins.
pub(super) fn check_integrity(tier: &Tier, partition: &Partition) -> Integrity {
    let local_start = partition.log.start().0;
    let pointer = repairable(partition).filter(|pointer| pointer.log_start < local_start);
    let Some(pointer) = pointer else { return Integrity::Intact };

    let damage = tier.objects.damage_of(&pointer);
    if damage.iter().any(|part| part.offsets.start < local_start) {
        return Integrity::DamagedObject;
    }

    let has_checked = tier.led.get(partition.tp).is_some_and(|led| led.request_first_check());
    if has_checked { Integrity::Intact } else { Integrity::Unchecked }
}

/// The offsets of a led partition that neither the store nor the disk has, after all that can be
/// repaired.
///
/// # Errors
/// The reason why they are unknown.
pub async fn lost(tier: &Tier, tp: TopicPartition) -> Result<Vec<Range<i64>>, RoundError> {
    let Some(led) = tier.led.get(tp) else { return Ok(Vec::new()) };
    let _round = led.round.lock().await;
    repair_now(tier, &led, NO_OFFSETS).await
}

/// Lets consumers skip the lost offsets in a range. Returns those that remain.
///
/// # Errors
/// The reason why nothing has changed, or the outcome is unknown.
pub async fn give_up(
    tier: &Tier,
    tp: TopicPartition,
    range: Range<i64>,
) -> Result<Vec<Range<i64>>, RoundError> {
    let led = tier.led.get(tp).ok_or(RoundError::NotMaintained)?;
    let _round = led.round.lock().await;
    let lost = repair_now(tier, &led, range.clone()).await?;

    let has_remainder = lost.iter().any(|part| part.start < range.end && range.start < part.end);
    if !has_remainder {
        let topic = &led.partition.topic;
        let text = format!(
            "An operator has given up the lost records among the offsets {} to {} of {topic}-{}.",
            range.start,
            range.end - 1,
            tp.partition
        );
        tracing::warn!("{text}");
        super::add_loss_event(tier, topic, text);
    }
    Ok(lost)
}

/// Makes one step of a repair, and returns the offsets that remain lost. The caller holds the
/// round.
async fn repair_now(
    tier: &Tier,
    led: &LeaderTier,
    given_up: Range<i64>,
) -> Result<Vec<Range<i64>>, RoundError> {
    debug_assert!(led.round.try_lock().is_err(), "a repair must exclude other rounds");

    // In a store that is not mounted, all objects would look lost.
    catalogs::refresh(tier).await?;
    if !tier.store.is_owner(&tier.core.image()) {
        return Err(RoundError::NotOwner);
    }
    run(tier, led, given_up).await?;

    let Some(pointer) = repairable(&led.partition) else { return Ok(Vec::new()) };
    let local_start = led.partition.log.start().0;
    let mut lost = Vec::new();
    for damaged in tier.objects.damage_of(&pointer) {
        for unreadable in unreadable_offsets(tier, pointer.tp(), damaged).await? {
            lost.push(unreadable.start.max(pointer.log_start)..unreadable.end.min(local_start));
        }
    }
    Ok(merge(lost))
}

/// The exact offsets of a damage. A download fails as a whole, although only some of its blocks can
/// be damaged.
async fn unreadable_offsets(
    tier: &Tier,
    tp: TopicPartition,
    damaged: Damaged,
) -> Result<Vec<Range<i64>>, Cause> {
    if damaged.is_trailer {
        return Ok(vec![damaged.offsets]);
    }

    let trailer = tier.objects.trailer(tp, damaged.object).await?;
    let mut unreadable = Vec::new();
    for block in blocks_in(&trailer, damaged.offsets) {
        let read = read_block(tier, tp, damaged.object, block).await?;
        if read.bytes.is_none() {
            unreadable.push(read.offsets);
        }
    }
    Ok(unreadable)
}

/// Sorts ranges, removes the empty ones, and joins those that overlap or touch.
fn merge(mut ranges: Vec<Range<i64>>) -> Vec<Range<i64>> {
    ranges.retain(|range| !range.is_empty());
    ranges.sort_by_key(|range| range.start);

    let mut merged: Vec<Range<i64>> = Vec::new();
    for range in ranges {
        match merged.last_mut() {
            Some(last) if range.start <= last.end => last.end = last.end.max(range.end),
            _ => merged.push(range),
        }
    }
    merged
}
