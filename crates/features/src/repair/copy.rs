//! One repair: copies the records of a damaged segment from the other replicas.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{OPERATIONS_LEVEL, RECORD_VERSION};
use chronik_log::{
    Damage, IntactBatches, Log, Repair, RepairError, RepairScope, RepairStep, UnprovenTransaction,
};
use chronik_protocol::batch::batches;
use chronik_types::{BrokerId, Offset};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use crate::repair::messages::{self, READ_BYTES_MAX};
use crate::repair::{Obstacle, Repairs};

/// The time limit for a response. Without an index, the replica reads its segment from the start.
const TIMEOUT: Duration = Duration::from_secs(15);
/// The wait for a journal record, which takes about one sync.
const JOURNAL_WAIT: Duration = Duration::from_millis(2);

/// See the module.
pub(super) struct SegmentCopy<'b> {
    repairs: &'b Repairs,
    log: Arc<Log>,
    /// The other replicas. The last one that had a copy is first.
    replicas: Vec<BrokerId>,
    /// A replica that has not reported whether it has the last requested records.
    unavailable: Option<BrokerId>,
    /// The offsets that an operator has given up.
    skip: Option<Range<Offset>>,
    /// The records that placeholders replace.
    pub skipped: Vec<Range<Offset>>,
    pub unproven: Vec<UnprovenTransaction>,
}

impl<'b> SegmentCopy<'b> {
    pub fn new(repairs: &'b Repairs, log: Arc<Log>, skip: Option<Range<Offset>>) -> Self {
        let image = repairs.core.image();
        let replicas = image.partition(log.partition()).map(|state| state.replicas.to_vec());
        let mut replicas = replicas.unwrap_or_default();
        replicas.retain(|id| *id != repairs.core.options.node_id);
        replicas.extend(image.has_tier(log.partition().topic_id).then_some(messages::TIER));
        Self {
            repairs,
            log,
            replicas,
            unavailable: None,
            skip,
            skipped: Vec::new(),
            unproven: Vec::new(),
        }
    }

    /// Repairs as much of `damage`, which one check has found, as the replicas have. Returns the scope
    /// of the repair.
    ///
    /// # Errors
    /// If nothing was repaired.
    pub async fn run(&mut self, damage: &[Damage]) -> Result<RepairScope, Obstacle> {
        let mut obstacle = Obstacle::NoCopy;
        let mut in_order = Vec::from_iter(damage);
        if self.skip.is_none() {
            in_order.reverse();
        }
        for damage in in_order {
            // Without a copy, writing the segment again would be useless.
            let repaired = match self.scope(damage).await {
                Ok(RepairScope::Skip) if self.log.config().cleanup_compact => {
                    self.skip_compacted(damage).await
                }
                Ok(scope) => self.repair(damage, scope).await.map(|()| scope),
                Err(obstacle) => Err(obstacle),
            };
            match repaired {
                Ok(scope) => return Ok(scope),
                Err(other) if obstacle.is_loss() && other != Obstacle::NoCopy => obstacle = other,
                Err(_) => {}
            }
        }
        Err(obstacle)
    }

    /// If this only copies records, the task repeats it for the remaining damage.
    async fn skip_compacted(&mut self, damage: &Damage) -> Result<RepairScope, Obstacle> {
        match self.repair(damage, RepairScope::AnyCopy).await {
            Err(Obstacle::NoCopy) => {
                self.repair(damage, RepairScope::Skip).await.map(|()| RepairScope::Skip)
            }
            copied => copied.map(|()| RepairScope::AnyCopy),
        }
    }

    /// Asks all replicas at once, so that one that hangs causes no delay.
    async fn scope(&mut self, damage: &Damage) -> Result<RepairScope, Obstacle> {
        let repairs = self.repairs;
        let tp = self.log.partition();
        let offsets = &damage.offsets;
        self.unavailable = None;
        if offsets.is_empty() {
            return Ok(RepairScope::Range);
        }
        if self.may_skip(offsets) {
            return Ok(RepairScope::Skip);
        }
        let ask = |node| async move {
            (node, messages::read(repairs, (node, tp), offsets, 1, TIMEOUT).await)
        };
        let mut replies: FuturesUnordered<_> = self.replicas.iter().copied().map(ask).collect();
        let mut scope = None;
        while scope != Some(RepairScope::Range)
            && let Some((node, reply)) = replies.next().await
        {
            match reply {
                Some((_, copy)) if !copy.chunks.is_empty() => {
                    scope = Some(self.log.repair_scope(damage, copy.version));
                    self.prefer(node);
                }
                Some((state, _)) if !state.has_uncommitted => {}
                _ => self.unavailable = Some(node),
            }
        }
        let level = repairs.core.committed.borrow().image.feature(RECORD_VERSION).unwrap_or(0);
        match scope {
            Some(RepairScope::FromStart) if level < OPERATIONS_LEVEL => Err(Obstacle::Upgrade),
            Some(scope) => Ok(scope),
            None => Err(self.obstacle(RepairError::NoCopy, RepairScope::Range)),
        }
    }

    fn may_skip(&self, offsets: &Range<Offset>) -> bool {
        let skip = self.skip.as_ref();
        skip.is_some_and(|skip| skip.start <= offsets.start && offsets.end <= skip.end)
    }

    fn prefer(&mut self, node: BrokerId) {
        self.replicas.sort_by_key(|other| *other != node);
    }

    fn obstacle(&self, error: RepairError, scope: RepairScope) -> Obstacle {
        match (error, self.unavailable) {
            (RepairError::NoCopy, Some(node)) => Obstacle::Unavailable(node),
            (RepairError::NoCopy, None) if scope == RepairScope::FromStart => Obstacle::NoWholeCopy,
            (RepairError::NoCopy, None) => Obstacle::NoCopy,
            (RepairError::Changed, _) => Obstacle::Busy,
            (error, _) => Obstacle::Failed(error.to_string()),
        }
    }

    async fn repair(&mut self, damage: &Damage, scope: RepairScope) -> Result<(), Obstacle> {
        self.skipped.clear();
        let _slot = self.repairs.slots.acquire().await;
        let log = Arc::clone(&self.log);
        let damage = damage.clone();
        let begun = chronik_env::blocking(move || log.begin_repair(&damage, scope)).await;
        let mut repair = begun.map_err(|error| self.obstacle(error, scope))?;
        let mut input = Input::None;
        let result = loop {
            let step;
            (step, repair) =
                chronik_env::blocking(move || (input.apply(&mut repair), repair)).await;
            input = Input::None;
            match step {
                Ok(RepairStep::Worked) => {}
                Ok(RepairStep::JournalPending) => tokio::time::sleep(JOURNAL_WAIT).await,
                Ok(RepairStep::Needs(needed)) => {
                    let found = self.fetch(&repair, &needed).await;
                    let lost = needed.start..found.as_ref().map_or(needed.end, |(at, _)| *at);
                    if matches!(scope, RepairScope::Skip | RepairScope::AnyCopy)
                        && !lost.is_empty()
                        && (self.unavailable.is_some() || !self.may_skip(&lost))
                    {
                        break Err(self.obstacle(RepairError::NoCopy, scope));
                    }
                    if scope == RepairScope::Skip && !lost.is_empty() {
                        let tp = self.log.partition();
                        let offsets = lost.start.0..lost.end.0;
                        if let Err(cause) =
                            self.repairs.core.features.prepare_give_up(tp, offsets).await
                        {
                            break Err(Obstacle::Failed(cause));
                        }
                        self.skipped.push(lost);
                    }
                    if let Some((_, Input::Copy(_, copy))) = &found {
                        self.note_skipped(copy, &needed);
                    }
                    input = found.map_or(Input::GiveUp(needed.end), |(_, input)| input);
                }
                Ok(RepairStep::Finished) => break Ok(()),
                Err(error) => break Err(self.obstacle(error, scope)),
            }
        };
        self.unproven = repair.unproven_transactions().to_vec();
        // Removes temporary files.
        chronik_env::blocking(move || drop(repair)).await;
        result
    }

    /// Without compaction, a placeholder or a marker without a time stands for records that were skipped on another replica.
    fn note_skipped(&mut self, copy: &IntactBatches, needed: &Range<Offset>) {
        if self.log.config().cleanup_compact {
            return;
        }
        let headers = copy.chunks.iter().flat_map(|chunk| batches(chunk)).flatten();
        let replaced = headers.filter(|(header, _)| {
            header.is_placeholder() || (header.attributes.is_control() && header.max_timestamp == 0)
        });
        let ranges = replaced.map(|(header, _)| {
            header.base_offset.max(needed.start)..header.next_offset().min(needed.end)
        });
        self.skipped.extend(ranges.filter(|range| !range.is_empty()));
    }

    /// The copy with the lowest of the `needed` offsets, and this offset.
    async fn fetch(&mut self, repair: &Repair, needed: &Range<Offset>) -> Option<(Offset, Input)> {
        let tp = self.log.partition();
        let mut best: Option<(Offset, Input)> = None;
        self.unavailable = None;
        for node in self.replicas.clone() {
            let read = messages::read(self.repairs, (node, tp), needed, READ_BYTES_MAX, TIMEOUT);
            let reply = read.await;
            if reply.as_ref().is_none_or(|(state, _)| state.has_uncommitted) {
                self.unavailable = Some(node);
            }
            let Some((_, copy)) = reply else { continue };
            let Some(at) = repair.first_of(node, &copy) else { continue };
            if at == needed.start {
                self.prefer(node);
                return Some((at, Input::Copy(node, copy)));
            }
            if best.as_ref().is_none_or(|(best, _)| at < *best) {
                best = Some((at, Input::Copy(node, copy)));
            }
        }
        best
    }
}

/// The response to [`RepairStep::Needs`].
enum Input {
    None,
    Copy(BrokerId, IntactBatches),
    GiveUp(Offset),
}

impl Input {
    fn apply(self, repair: &mut Repair) -> Result<RepairStep, RepairError> {
        match self {
            Self::None => {}
            Self::Copy(node, copy) => repair.fill(node, &copy)?,
            Self::GiveUp(end) => repair.give_up(end)?,
        }
        repair.step()
    }
}
