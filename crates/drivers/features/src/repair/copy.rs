//! One repair: copies the records of a damaged segment from the other replicas.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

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

/// One attempt to repair a segment, with the replicas that can have its records.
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
    /// The transactions whose marker can have been among the skipped records.
    pub unproven: Vec<UnprovenTransaction>,
}

impl<'b> SegmentCopy<'b> {
    pub fn new(repairs: &'b Repairs, log: Arc<Log>, skip: Option<Range<Offset>>) -> Self {
        let image = repairs.core.image();
        let replicas = image.partition(log.partition()).map(|state| state.replicas.to_vec());
        let mut replicas = replicas.unwrap_or_default();
        replicas.retain(|id| *id != repairs.core.options.node_id);
        if image.has_tier(log.partition().topic_id) {
            replicas.push(messages::TIER);
        }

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

    /// Repairs as much of `damage`, which one check has found, as the replicas have. Returns the
    /// scope of the repair.
    ///
    /// # Errors
    /// If nothing was repaired.
    pub async fn run(&mut self, damage: &[Damage]) -> Result<RepairScope, Obstacle> {
        // The newest damage is first, because it can prevent appends. A skip must begin with the
        // oldest, whose transactions would otherwise take the offsets for later markers.
        let mut in_order = Vec::from_iter(damage);
        if self.skip.is_none() {
            in_order.reverse();
        }

        let mut obstacle = Obstacle::NoCopy;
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
                // A loss is reported only if no range has an obstacle that can end.
                Err(other) if obstacle.is_loss() && other != Obstacle::NoCopy => obstacle = other,
                Err(_) => {}
            }
        }
        Err(obstacle)
    }

    /// Gives up records of a compacted log, but first takes any copy that a replica has. If there
    /// was a copy, the task repeats the call for the remaining damage.
    async fn skip_compacted(&mut self, damage: &Damage) -> Result<RepairScope, Obstacle> {
        match self.repair(damage, RepairScope::AnyCopy).await {
            Err(Obstacle::NoCopy) => {
                self.repair(damage, RepairScope::Skip).await.map(|()| RepairScope::Skip)
            }
            copied => copied.map(|()| RepairScope::AnyCopy),
        }
    }

    /// Finds out whether a replica has a copy, and how much of the log must be copied with it. Asks
    /// all replicas at once, so that one that hangs causes no delay.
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
            (node, messages::read(repairs, node, tp, offsets, 1, TIMEOUT).await)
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
                // This replica is known to lack the records.
                Some((state, _)) if !state.has_uncommitted => {}
                _ => self.unavailable = Some(node),
            }
        }

        scope.ok_or_else(|| self.obstacle(RepairError::NoCopy, RepairScope::Range))
    }

    /// Whether an operator has given up all these offsets.
    fn may_skip(&self, offsets: &Range<Offset>) -> bool {
        let skip = self.skip.as_ref();
        skip.is_some_and(|skip| skip.start <= offsets.start && offsets.end <= skip.end)
    }

    /// Moves a replica to the front of the list.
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

    /// Runs the steps of a repair on the blocking pool, and fetches the records that they need.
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
                Ok(RepairStep::Needs(needed)) => match self.provide(&repair, needed, scope).await {
                    Ok(provided) => input = provided,
                    Err(obstacle) => break Err(obstacle),
                },
                Ok(RepairStep::Finished) => break Ok(()),
                Err(error) => break Err(self.obstacle(error, scope)),
            }
        };

        self.unproven = repair.unproven_transactions().to_vec();
        // Removes temporary files.
        chronik_env::blocking(move || drop(repair)).await;
        result
    }

    /// Fetches the first of the `needed` records that a replica has, and decides about those before
    /// them.
    async fn provide(
        &mut self,
        repair: &Repair,
        needed: Range<Offset>,
        scope: RepairScope,
    ) -> Result<Input, Obstacle> {
        let copy = self.fetch(repair, &needed).await;

        // With the other scopes, no placeholders replace lost records, so a later repair can still
        // copy them.
        let lost = needed.start..copy.as_ref().map_or(needed.end, |copy| copy.first);
        if !lost.is_empty() && matches!(scope, RepairScope::Skip | RepairScope::AnyCopy) {
            // Records are given up only if all replicas have responded without them, and the
            // operator has named their offsets.
            if self.unavailable.is_some() || !self.may_skip(&lost) {
                return Err(self.obstacle(RepairError::NoCopy, scope));
            }
            if scope == RepairScope::Skip {
                let tp = self.log.partition();
                let offsets = lost.start.0..lost.end.0;
                let prepared = self.repairs.core.features.prepare_give_up(tp, offsets).await;
                prepared.map_err(|error| Obstacle::Failed(error.to_string()))?;
                self.skipped.push(lost);
            }
        }

        let Some(copy) = copy else { return Ok(Input::GiveUp(needed.end)) };
        self.note_skipped(&copy.batches, &needed);
        Ok(Input::Copy(copy))
    }

    /// Without compaction, a placeholder or a marker without a time stands for records that were
    /// skipped on another replica.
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

    /// Asks the replicas in turn for the copy that begins at the lowest of the `needed` offsets.
    async fn fetch(&mut self, repair: &Repair, needed: &Range<Offset>) -> Option<ReplicaCopy> {
        let tp = self.log.partition();
        let mut best: Option<ReplicaCopy> = None;
        self.unavailable = None;
        for node in self.replicas.clone() {
            let reply =
                messages::read(self.repairs, node, tp, needed, READ_BYTES_MAX, TIMEOUT).await;
            if reply.as_ref().is_none_or(|(state, _)| state.has_uncommitted) {
                self.unavailable = Some(node);
            }

            let Some((_, intact)) = reply else { continue };
            let Some(first) = repair.first_of(node, &intact) else { continue };
            let copy = ReplicaCopy { node, first, batches: intact };
            if first == needed.start {
                self.prefer(node);
                return Some(copy);
            }
            if best.as_ref().is_none_or(|best| first < best.first) {
                best = Some(copy);
            }
        }
        best
    }
}

/// Intact batches from another replica.
struct ReplicaCopy {
    node: BrokerId,
    /// The first needed offset that the batches have.
    first: Offset,
    batches: IntactBatches,
}

/// The response to [`RepairStep::Needs`].
enum Input {
    None,
    Copy(ReplicaCopy),
    /// No replica has provided the needed records below this offset.
    GiveUp(Offset),
}

impl Input {
    fn apply(self, repair: &mut Repair) -> Result<RepairStep, RepairError> {
        match self {
            Self::None => {}
            Self::Copy(copy) => repair.fill(copy.node, &copy.batches)?,
            Self::GiveUp(end) => repair.give_up(end)?,
        }
        repair.step()
    }
}
