//! The partitions that this broker leads: each finds its work once in a tick.
//!
//! **Invariant:** a partition has one round at a time, which starts from the committed pointer. A
//! failed round leaves no state.

use std::ops::Range;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use chronik_controller::PointerChange;
use chronik_core::error::RequestError;
use chronik_core::partition::Partition;
use chronik_core::partition::topic_settings::TopicSettings;
use chronik_core::tasks::led_partitions::{LedPartitions, PartitionTask};
use chronik_metadata::MetadataImage;
use chronik_metadata::record::{RestoreState, TierKind, TierPointer, TierState};
use chronik_tier::{Cause, SeenEnds};
use chronik_types::{Backoff, Monotonic, Offset, TopicPartition};
use parking_lot::Mutex;
use tokio::sync::OwnedSemaphorePermit;

use super::error::RoundError;
use super::{abandoned, erasure, load, repair, retention, upload, verify};
use crate::store::Operation;
use crate::tier::Tier;
use crate::tier::partition::{TierSettings, pointer_of};

/// The pause after a failed round, in ticks.
const RETRY_TICKS: u32 = 5;

/// A partition in one role term.
pub struct LeaderTier {
    pub partition: Arc<Partition>,
    pub(super) state: Mutex<LeaderTierState>,
    /// Held during each round, and while an operator gives up records.
    pub(super) round: tokio::sync::Mutex<()>,
    /// The number of requests for an upload that the broker had before the last complete one.
    pub(super) served_requests: AtomicU64,
    /// A deletion or a trim waits for the upload of the records below this offset.
    pub(super) awaited_end: AtomicI64,
}

#[derive(Default)]
pub(super) struct LeaderTierState {
    /// The time of the next regular retention.
    retention_at: Monotonic,
    /// The time since which records above the tier end exist.
    pub waiting_since: Option<Monotonic>,
    /// The last gap, or the reason why a backup is not loaded, with its time.
    pub cause: Option<(Cause, Monotonic)>,
    /// The size of the objects that the running upload has stored.
    pub uploading_bytes: Weak<AtomicU64>,
    ends: SeenEnds,
    /// The time of the next regular check of the objects.
    check_at: Monotonic,
    /// Whether this leader has checked the objects. It does not know what an earlier one has found.
    has_checked: bool,
    /// The value of `Store::losses` before the last check of the objects.
    pub checked_losses: u64,
    /// The damaged offsets that the last repair could not replace.
    pub unrepaired: Vec<Range<i64>>,
    pub first_object: Option<erasure::FirstObject>,
}

/// The work of one round.
enum Round {
    /// The part of a restore that concerns this partition.
    Load(Arc<TierPointer>),
    /// Leaves the objects of an abandoned upload to the collector.
    SkipGeneration,
    Maintain(Maintenance),
}

/// The steps that are due, in the order in which they run.
struct Maintenance {
    /// A turn to check the objects.
    check: Option<OwnedSemaphorePermit>,
    repairs: bool,
    /// If retention is due, the offset up to which local records may be deleted.
    local_limit: Option<Offset>,
    /// Whether the first object is copied without its deleted records.
    erases: bool,
    uploads: bool,
}

impl LeaderTier {
    /// Makes the first check of the objects due at once. Returns whether it is complete.
    pub(super) fn request_first_check(&self) -> bool {
        let mut state = self.state.lock();
        if !state.has_checked {
            state.check_at = Monotonic::default();
        }
        state.has_checked
    }
}

impl PartitionTask for Tier {
    type State = LeaderTier;

    fn led(&self) -> &LedPartitions<LeaderTier> {
        &self.led
    }

    /// Finds the partitions that no request has used since the start only as often as retention
    /// runs.
    fn select(&self, image: &MetadataImage) -> Vec<TopicPartition> {
        let core = &self.core;
        let now = self.core.now();
        let mut scanned_at = self.scanned_at.lock();
        let has_objects =
            |tp| image.pointer(tp).is_some_and(|pointer| pointer.kind() != TierKind::Off);
        let uploads = |topic: &str, settings: Arc<TopicSettings>| {
            TierSettings::new(topic, &settings).kind != TierKind::Off
        };

        let mut open = core.partitions.all_open();
        open.retain(|partition| {
            has_objects(partition.tp)
                || (uploads(&partition.topic, partition.settings())
                    && partition.log.end() > Offset::ZERO)
        });
        let mut selected: Vec<_> = open.iter().map(|partition| partition.tp).collect();
        selected.extend(self.abandoned.led_by(image, core.options.node_id));

        let is_scan_due = scanned_at.is_none_or(|at| now.since(at) >= core.options.retention_check);
        // The partitions of a restored topic can need a load, and no client opens them before it.
        for restore in image.topic_restores().filter(|restore| restore.is_running()) {
            let loading = image.pointers_of(restore.topic_id.into()).filter(|one| one.is_restoring);
            let is_led = |tp: &TopicPartition| {
                image.partition(*tp).is_some_and(|state| state.leader == core.options.node_id)
            };
            selected.extend(loading.map(|pointer| pointer.tp()).filter(is_led));
        }

        if is_scan_due || image.running_restore().is_some() {
            *scanned_at = Some(now);
            let led = image.partitions().filter(|(.., state)| state.leader == core.options.node_id);
            for (topic, partition, _) in led {
                let tp = TopicPartition { topic_id: topic.id, partition };
                let has_records = || {
                    core.storage.is_written(tp)
                        && uploads(&topic.name, core.partitions.settings_of(image, topic))
                };
                if has_objects(tp) || has_records() {
                    selected.push(tp);
                }
            }
        }
        selected
    }

    fn begin(&self, image: &MetadataImage, partition: Arc<Partition>) -> Option<LeaderTier> {
        let check_at =
            self.core.now().after(self.store.check_interval.min(self.options.catalog_interval));

        // After a claim, the leaders upload lost objects again. The previous leader may not have
        // finished that, so a new one checks at once while the image has the catalog of the claim.
        let TierState { claimed, first_catalog, .. } = image.tier_state();
        let is_claim_recent = *claimed > 0 && *first_catalog <= claimed + 1;
        let state = LeaderTierState {
            check_at,
            checked_losses: if is_claim_recent { 0 } else { self.store.losses(image) },
            ..LeaderTierState::default()
        };
        Some(LeaderTier {
            partition,
            state: Mutex::new(state),
            round: tokio::sync::Mutex::default(),
            served_requests: AtomicU64::new(0),
            awaited_end: AtomicI64::new(0),
        })
    }

    async fn run(self: Arc<Self>, led: Arc<LeaderTier>) {
        let tick = super::tick(&self);
        let mut retry = self.core.retry(
            "maintain the objects of a partition",
            Backoff::new(tick * RETRY_TICKS, tick * RETRY_TICKS),
        );
        while !led.partition.has_ended() {
            let result = match next_round(&self, &led) {
                Some(round) => Box::pin(run_round(&self, &led, round)).await,
                None => Ok(()),
            };
            retry.wait(result, tick).await;
        }
    }

    /// Applies the rate limits, and updates what all partitions share. Logs that cannot be opened
    /// are ignored here, because their repair reports them.
    fn updated(&self, _: Vec<(TopicPartition, RequestError)>, _: bool) {
        let image = self.core.image();
        let options = self.core.options.controller();
        for (operation, key) in [
            (Operation::Put, "remote.log.manager.copy.max.bytes.per.second"),
            (Operation::Get, "remote.log.manager.fetch.max.bytes.per.second"),
        ] {
            let rate = options.dynamic_number(&image, key);
            self.store.set_rate(operation, rate.filter(|rate| *rate < i64::MAX));
        }

        self.cache.drop_idle();
        self.was_owner.store(self.store.is_owner(&image), Ordering::Relaxed);
    }
}

/// The work that is due, if there is any.
fn next_round(tier: &Tier, led: &LeaderTier) -> Option<Round> {
    let image = tier.core.image();
    let is_owner = tier.was_owner.load(Ordering::Relaxed);
    let partition = &led.partition;
    let now = tier.core.now();
    let pointer = pointer_of(partition);
    let settings = TierSettings::of(tier, partition);
    let mut state = led.state.lock();

    let tier_end = match &pointer {
        Some(pointer) if pointer.kind() == settings.kind => Offset(pointer.end),
        _ => Offset::ZERO,
    };
    let is_written = is_owner && settings.uploads;
    let local_limit =
        state.ends.local_limit(now, tier_end, tier.options.local_delete_delay, is_written);
    let is_waiting =
        settings.uploads && partition.log.high_watermark() > tier_end.max(partition.log.start());
    state.waiting_since = if is_waiting { state.waiting_since.or(Some(now)) } else { None };

    if let Some(restore) = image.running_restore() {
        let pointer = pointer?;
        let must_load = pointer.is_restoring && restore.state() == RestoreState::Loading;
        return must_load.then_some(Round::Load(pointer));
    }
    if image.is_restoring(partition.tp.topic_id) {
        return pointer.filter(|pointer| pointer.is_restoring).map(Round::Load);
    }

    if is_owner && tier.abandoned.contains(partition.tp) {
        return Some(Round::SkipGeneration);
    }

    let has_new_start = has_unapplied_start(partition);
    let leaves_tier = settings.is_leaving && partition.older_offsets().is_some();
    let retains = now >= state.retention_at || has_new_start || leaves_tier;
    if retains {
        state.retention_at = now.after(tier.core.options.retention_check);
    }

    let must_check =
        is_owner && (now >= state.check_at || state.checked_losses != tier.store.losses(&image));
    let check = if must_check { Arc::clone(&tier.checks).try_acquire_owned().ok() } else { None };
    let repairs = is_owner && repair::is_due(tier, partition, &state.unrepaired);
    let uploads = is_owner && upload::is_due(tier, partition);
    if check.is_none() && !repairs && !retains && !uploads {
        return None;
    }

    let local_limit = retains.then_some(local_limit);
    let erases = retains && is_owner && erasure::is_due(tier, partition, &mut state.first_object);
    Some(Round::Maintain(Maintenance { check, repairs, local_limit, erases, uploads }))
}

/// Whether the pointer or the disk of a tiered partition begins below the wanted log start offset.
fn has_unapplied_start(partition: &Partition) -> bool {
    if !partition.has_older_records() {
        return false;
    }
    let wanted = partition.wanted_start().max(partition.log_start());
    let applied = partition.log_start().min(partition.log.start());
    wanted > applied
}

async fn run_round(tier: &Arc<Tier>, led: &LeaderTier, round: Round) -> Result<(), RoundError> {
    let _round = led.round.lock().await;
    match round {
        Round::Load(pointer) => load::run(tier, led, &pointer).await,
        Round::SkipGeneration => abandoned::skip_generation(tier, &led.partition).await,
        Round::Maintain(due) => maintain(tier, led, due).await,
    }
}

/// Runs each step that is due, also after an earlier one has failed.
async fn maintain(tier: &Arc<Tier>, led: &LeaderTier, due: Maintenance) -> Result<(), RoundError> {
    let checked = match due.check {
        Some(_turn) => check_objects(tier, led).await,
        None => Ok(()),
    };
    let repaired =
        if due.repairs { repair::run(tier, led, repair::NO_OFFSETS).await } else { Ok(()) };

    let retained = match due.local_limit {
        Some(limit) => retention::run(tier, &led.partition, limit).await,
        None => Ok(()),
    };
    if retained.is_err() {
        // Retention stays due for the next round.
        led.state.lock().retention_at = Monotonic::default();
    }

    let erased = if due.erases { erasure::run(tier, led).await } else { Ok(()) };
    let uploaded = if due.uploads { upload::run(tier, led).await } else { Ok(()) };
    repaired.and(checked).and(retained).and(erased).and(uploaded)
}

async fn check_objects(tier: &Tier, led: &LeaderTier) -> Result<(), RoundError> {
    // Read first, so that a loss during this check causes another one.
    let losses = tier.store.losses(&tier.core.image());
    if let Some(pointer) = pointer_of(&led.partition) {
        verify::check(tier, &pointer).await?;
    }

    let mut state = led.state.lock();
    state.check_at = tier.core.now().after(tier.store.check_interval);
    state.checked_losses = losses;
    state.has_checked = true;
    Ok(())
}

/// Commits a pointer as the generation after its own.
pub(super) async fn replace(
    tier: &Tier,
    partition: &Arc<Partition>,
    pointer: TierPointer,
) -> Result<(), RoundError> {
    let generation = pointer.generation + 1;
    let change = PointerChange::Replace(Box::new(TierPointer { generation, ..pointer }));
    tier.commits.commit(partition, change).await?;

    let is_decided = pointer_of(partition).is_some_and(|current| current.generation >= generation);
    if is_decided { Ok(()) } else { Err(RoundError::PointerRejected) }
}
