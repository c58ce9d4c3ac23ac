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

use chronik_core::event::{Event, Severity};
use chronik_core::partition::Partition;
use chronik_metadata::record::{TierKind, TierObject, TierPointer};
use chronik_protocol::batch::BatchHeader;
use chronik_tier::{Cause, ObjectBuilder, Objects, Recovered, clip, slice};
use chronik_types::{LeaderEpoch, Offset, TopicPartition};

use super::leader::{LeaderTier, replace};
use super::markers::{Transactions, gap};
use super::objects::{Damaged, unless_damaged};
use super::partition::pointer_of;
use super::writer::{Content, OBJECTS_PER_POINTER, Writer};
use super::{Tier, catalogs, upload, verify};

fn text(cause: Cause) -> String {
    cause.text
}

/// The pointer of a partition whose tier can be repaired.
fn repairable(tier: &Tier, partition: &Partition) -> Option<Arc<TierPointer>> {
    pointer_of(partition).filter(|it| {
        it.kind() == TierKind::Tiered && it.newest.is_some() && tier.core.has_recovery_level()
    })
}

fn offsets(damage: &[Damaged]) -> Vec<Range<i64>> {
    damage.iter().map(|part| part.offsets.clone()).collect()
}

/// Whether there is damage beside that which the last repair has left.
pub(super) fn is_due(tier: &Tier, partition: &Partition, left: &[Range<i64>]) -> bool {
    let damage = repairable(tier, partition).map(|pointer| tier.objects.damage_of(&pointer));
    damage.is_some_and(|damage| damage.iter().any(|part| !left.contains(&part.offsets)))
}

/// Makes one step of a repair. The offsets in `given_up` that cannot be read become placeholders.
pub(super) async fn run(tier: &Tier, led: &LeaderTier, given_up: Range<i64>) -> Result<(), String> {
    let partition = &led.partition;
    let remote = &tier.objects;
    let _hold = partition.log.hold(partition.log.start());
    let Some(old) = repairable(tier, partition) else { return Ok(()) };
    led.state.lock().unrepaired.clear();
    verify::check(tier, &old).await.map_err(text)?;
    let damage = remote.damage_of(&old);
    let mut repair = Repair {
        tier,
        partition,
        old: &old,
        given_up,
        writer: Writer::new(tier, &old),
        entries: Vec::new(),
        transactions: Transactions::default(),
        has_changed: false,
    };
    if !damage.is_empty() {
        repair.rebuild(&damage).await?;
    }
    if !repair.has_changed {
        led.state.lock().unrepaired = offsets(&damage);
        return Ok(());
    }
    if !repair.given_up.is_empty() {
        tier.core.features.prepare_give_up(partition.tp, repair.given_up.clone()).await?;
    }
    let new = repair.finish().await?;
    replace(tier, partition, new.clone()).await?;
    let now = pointer_of(partition)
        .filter(|now| now.newest == new.newest)
        .ok_or("the tier has changed during its repair")?;
    tracing::info!(tp = %partition.tp, "replaced damaged objects");
    verify::check(tier, &now).await.map_err(text)
}

/// The new entries of a tier.
struct Repair<'r> {
    tier: &'r Tier,
    partition: &'r Partition,
    old: &'r TierPointer,
    given_up: Range<i64>,
    writer: Writer<'r>,
    entries: Vec<TierObject>,
    /// Those at the end of the last new object.
    transactions: Transactions,
    has_changed: bool,
}

impl Repair<'_> {
    async fn rebuild(&mut self, damage: &[Damaged]) -> Result<(), String> {
        let old = self.old;
        let remote = &self.tier.objects;
        let tp = self.partition.tp;
        let Some(newest) = old.newest else { return Ok(()) };
        let mut objects = Objects::new(old, old.log_start);
        let mut unproven = BTreeSet::new();
        let claimed = self.claimed_catalogs();
        let local_start = self.partition.log.start().0;
        while let Some(entry) = objects.first() {
            let is_claimed = claimed.contains(&entry.catalog) && entry.end > local_start;
            let is_unproven =
                unproven.contains(&entry.generation) || (is_claimed && !unproven.is_empty());
            let affects = |part: &Damaged| {
                (entry.is_list || part.object.random == entry.random)
                    && clip(&entry, part.offsets.clone()).is_some()
            };
            let mut is_damaged = damage.iter().any(affects);
            if entry.is_list && (is_damaged || is_unproven || entry.random == newest.random) {
                if let Some(trailer) =
                    unless_damaged(remote.read_trailer(tp, entry).await).map_err(text)?
                {
                    objects.expand(&trailer);
                    continue;
                }
                match objects.recover(&remote.survivors(old, entry).await.map_err(text)?) {
                    Recovered::Nothing => is_damaged = true,
                    Recovered::Newest => continue,
                    Recovered::Generation(generation) => {
                        unproven.insert(generation);
                        self.has_changed = true;
                        continue;
                    }
                }
            }
            objects.skip();
            match (is_damaged, is_unproven) {
                (true, _) => self.replace(entry).await?,
                (false, true) if entry.first >= local_start => {
                    self.upload(entry, usize::MAX).await?
                }
                (false, true) => self.copy(entry, false).await?,
                (false, false) => self.entries.push(entry),
            }
        }
        match unless_damaged(remote.read_trailer(tp, newest).await).map_err(text)? {
            Some(_) => self.go_to(old.end).await?,
            // The next upload needs a list.
            None => {
                self.has_changed = true;
                self.transactions.open.retain(|_| self.transactions.offset == old.end);
            }
        }
        Ok(())
    }

    /// The catalogs during which another cluster with this ID can have uploaded objects that a survivor lists.
    fn claimed_catalogs(&self) -> Range<u64> {
        let image = self.tier.core.image();
        let claimed = image.tier_state().claimed;
        let last_own = image.catalogs().map(|own| own.number).rfind(|number| *number <= claimed);
        last_own.map_or(0..0, |number| number..claimed + 1)
    }

    /// Prepares a new object that begins at this offset.
    async fn go_to(&mut self, offset: i64) -> Result<(), String> {
        if self.transactions.offset != offset {
            self.transactions =
                Transactions::at(&self.tier.objects, self.old, offset).await.map_err(text)?;
        }
        Ok(())
    }

    /// Uploads what the disk has of a damaged entry.
    async fn replace(&mut self, entry: TierObject) -> Result<(), String> {
        let start = self.partition.log.start().0;
        match slice(&entry, entry.first..start) {
            Some(lost) if !self.given_up.is_empty() => {
                let Range { start, end } = self.given_up;
                self.entries.extend(slice(&lost, lost.first..start));
                if let Some(part) = slice(&lost, start..end) {
                    self.copy(part, true).await?;
                }
                self.entries.extend(slice(&lost, end..lost.end));
            }
            lost => self.entries.extend(lost),
        }
        match slice(&entry, start..entry.end) {
            Some(local) => self.upload(local, OBJECTS_PER_POINTER).await,
            None => Ok(()),
        }
    }

    /// Uploads the offsets of an entry from the disk, until the repair has this many new objects.
    async fn upload(&mut self, entry: TierObject, objects_max: usize) -> Result<(), String> {
        let log = &self.partition.log;
        let mut next = entry.first;
        while next < entry.end && self.writer.count() < objects_max {
            self.go_to(next).await?;
            let memory =
                Writer::reserve(self.tier, 2 * log.bytes_between(Offset(next), Offset(entry.end)))
                    .await
                    .ok_or("no memory")?;
            let content = upload::read(
                self.tier,
                self.partition,
                ObjectBuilder::new(next),
                Offset(entry.end),
                memory,
            )
            .await?;
            next = self
                .put(content.ok_or("the log has no decided batch for a damaged object")?, &entry);
        }
        self.entries.extend(slice(&entry, next..entry.end));
        Ok(())
    }

    /// Uploads the blocks of an entry again: if it `gives_up`, those of a damaged one, with placeholders for the unreadable
    /// ones, and otherwise those of an intact one. In the other cases it keeps the entry.
    async fn copy(&mut self, entry: TierObject, gives_up: bool) -> Result<(), String> {
        let remote = &self.tier.objects;
        let tp = self.partition.tp;
        let trailer = unless_damaged(remote.read_trailer(tp, entry).await)
            .map_err(text)?
            .filter(|_| !entry.is_list);
        let memory = Writer::reserve(self.tier, entry.trailer_position).await;
        let blocks =
            trailer.iter().flat_map(|trailer| trailer.ranges(entry.first..entry.end)).flatten();
        let mut parts = Vec::new();
        for block in blocks.copied().collect::<Vec<_>>() {
            let bytes =
                unless_damaged(remote.read_blocks(tp, entry, &[block]).await).map_err(text)?;
            parts.push((
                block.first.max(entry.first)..block.end.min(entry.end),
                bytes.and_then(|mut all| all.pop()),
            ));
        }
        if parts.is_empty() {
            parts.push((entry.first..entry.end, None));
        }
        if parts.iter().any(|(_, bytes)| bytes.is_none()) != gives_up {
            self.entries.push(entry);
            return Ok(());
        }
        self.go_to(entry.first).await?;
        let mut aborted =
            trailer.map_or_else(|| self.transactions.aborted.clone(), |it| it.aborted.clone());
        aborted.retain(|one| one.last >= entry.first);
        let mut builder = ObjectBuilder::new(entry.first);
        let mut epoch = LeaderEpoch::ZERO;
        for (part, bytes) in parts {
            let block = match bytes {
                Some(bytes) => bytes,
                None => {
                    let open = builder.open(self.transactions.open.clone(), &aborted);
                    gap(part, epoch, &open, &aborted)?
                }
            };
            epoch = BatchHeader::parse(&block).map_or(epoch, |header| header.leader_epoch);
            builder.push(block);
        }
        self.put(Content { builder, aborted, memory }, &entry);
        Ok(())
    }

    /// Adds an object with offsets of `entry`. Returns its end.
    fn put(&mut self, content: Content, entry: &TierObject) -> i64 {
        let (object, trailer) = self.writer.put(
            content,
            self.entries.clone(),
            Some(std::mem::take(&mut self.transactions.open)),
        );
        self.entries.extend(clip(&object, entry.first..entry.end));
        self.transactions =
            Transactions { offset: object.end, open: trailer.open, aborted: trailer.aborted };
        self.has_changed = true;
        object.end
    }

    /// Uploads the list as an object without records. Returns the pointer to it.
    async fn finish(mut self) -> Result<TierPointer, String> {
        let bytes = self.entries.iter().map(|entry| entry.bytes).fold(0, u64::saturating_add);
        let empty = Content {
            builder: ObjectBuilder::new(self.old.end),
            aborted: Vec::new(),
            memory: None,
        };
        let (list, trailer) = self.writer.put(empty, self.entries, Some(self.transactions.open));
        self.writer.finish().await.map_err(|(_, reason)| reason)?;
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

/// The offsets of a led partition that neither the store nor the disk has, after all that can be repaired.
///
/// # Errors
/// The reason why they are unknown.
pub async fn lost(tier: &Tier, tp: TopicPartition) -> Result<Vec<Range<i64>>, String> {
    let Some(led) = tier.led.get(tp) else { return Ok(Vec::new()) };
    let _round = led.round.lock().await;
    repair_now(tier, &led, 0..0).await
}

/// Lets consumers skip the lost offsets in a range. Returns those that remain.
///
/// # Errors
/// The reason why nothing has changed, or the outcome is unknown.
pub async fn give_up(
    tier: &Tier,
    tp: TopicPartition,
    range: Range<i64>,
) -> Result<Vec<Range<i64>>, String> {
    let led = tier.led.get(tp).ok_or("this broker does not maintain the partition")?;
    let _round = led.round.lock().await;
    let lost = repair_now(tier, &led, range.clone()).await?;
    if !lost.iter().any(|part| part.start < range.end && range.start < part.end) {
        let Partition { topic, .. } = &*led.partition;
        let text = format!(
            "An operator has given up the lost records among the offsets {} to {} of {topic}-{}.",
            range.start,
            range.end - 1,
            tp.partition
        );
        tracing::warn!("{text}");
        tier.core.add_event(Event {
            about: vec![format!("topic/{topic}")],
            severity: Severity::Bad,
            text,
        });
    }
    Ok(lost)
}

async fn repair_now(
    tier: &Tier,
    led: &LeaderTier,
    given_up: Range<i64>,
) -> Result<Vec<Range<i64>>, String> {
    // A store that is not mounted lacks all objects.
    catalogs::refresh(tier).await.map_err(text)?;
    if !tier.store.is_owner(&tier.core.image()) {
        return Err("The store lacks the catalogs of this cluster, or has those of another one; see `chronik tier status`.".to_owned());
    }
    run(tier, led, given_up).await?;
    let Some(pointer) = repairable(tier, &led.partition) else { return Ok(Vec::new()) };
    let mut lost = Vec::<Range<i64>>::new();
    let local_start = led.partition.log.start().0;
    for Damaged { object, offsets, is_trailer, .. } in tier.objects.damage_of(&pointer) {
        let mut parts = vec![offsets.clone()];
        if !is_trailer {
            // A range is downloaded as a whole, but only some of its blocks are damaged.
            parts.clear();
            let trailer = tier.objects.trailer(pointer.tp(), object).await.map_err(text)?;
            for block in trailer.ranges(offsets).flatten().copied().collect::<Vec<_>>() {
                let read =
                    unless_damaged(tier.objects.read_blocks(pointer.tp(), object, &[block]).await)
                        .map_err(text)?;
                parts.extend(
                    read.is_none()
                        .then(|| block.first.max(object.first)..block.end.min(object.end)),
                );
            }
        }
        lost.extend(
            parts
                .into_iter()
                .map(|part| part.start.max(pointer.log_start)..part.end.min(local_start)),
        );
    }
    lost.retain(|part| !part.is_empty());
    lost.sort_by_key(|part| part.start);
    lost.dedup_by(|next, last| {
        let is_joined = next.start <= last.end;
        last.end = if is_joined { last.end.max(next.end) } else { last.end };
        is_joined
    });
    Ok(lost)
}
