//! The partitions that this broker leads: each finds its work once in a tick, and applies retention.
//!
//! **Invariants**
//! - A partition has one round at a time, which starts from the committed pointer. A failed round leaves no state.
//! - The log start offset is committed before a record below it is deleted.

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use chronik_controller::PointerChange;
use chronik_core::error::RequestError;
use chronik_core::node::cleanup_pause;
use chronik_core::partition::Partition;
use chronik_core::partition::topic_settings::TopicSettings;
use chronik_core::tasks::Backoff;
use chronik_core::tasks::led_partitions::{LedPartitions, PartitionTask};
use chronik_log::LogConfig;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::{RestoreState, TierKind, TierPointer, TierState};
use chronik_tier::{Cause, Objects, Retention, SeenEnds, Trimmed, with_start};
use chronik_types::{Monotonic, Offset, TopicPartition};
use parking_lot::Mutex;
use tokio::sync::OwnedSemaphorePermit;

use super::verify::{self, Depth};
use super::{load, repair, upload};
use crate::mutations;
use crate::store::Operation;
use crate::tier::Tier;
use crate::tier::partition::{TierSettings, pointer_for, pointer_of};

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
}

#[derive(Default)]
pub(super) struct LeaderTierState {
    retention_at: Monotonic,
    /// The time since which records above the tier end exist.
    pub waiting_since: Option<Monotonic>,
    /// The last gap, or the reason why a backup is not loaded, with its time.
    pub cause: Option<(Cause, Monotonic)>,
    /// The size of the objects that the running upload has stored.
    pub uploading_bytes: Weak<AtomicU64>,
    ends: SeenEnds,
    check_at: Monotonic,
    /// The value of `Store::losses` before the last check of the objects.
    pub checked_losses: u64,
    /// The damaged offsets that the last repair could not replace.
    pub unrepaired: Vec<Range<i64>>,
}

/// The work of one round.
enum Round {
    Load(Arc<TierPointer>),
    Maintain {
        /// The offset that local retention can pass.
        retention: Option<Offset>,
        /// A turn to check the objects.
        check: Option<OwnedSemaphorePermit>,
        repairs: bool,
        uploads: bool,
    },
}

impl PartitionTask for Tier {
    type State = LeaderTier;

    fn led(&self) -> &LedPartitions<LeaderTier> {
        &self.led
    }

    /// Finds the partitions that no request has used since the start only as often as retention runs.
    fn select(&self, image: &MetadataImage) -> Vec<TopicPartition> {
        let core = &self.core;
        let now = self.core.now();
        let mut scanned_at = self.scanned_at.lock();
        let has_objects =
            |tp| image.pointer(tp).is_some_and(|pointer| pointer.kind() != TierKind::Off);
        let uploads = |topic: &str, settings: Arc<TopicSettings>| {
            TierSettings::new(image, topic, &settings).kind != TierKind::Off
        };
        let mut open = core.partitions.all_open();
        open.retain(|one| {
            has_objects(one.tp)
                || (uploads(&one.topic, one.settings()) && one.log.end() > Offset::ZERO)
        });
        let mut selected: Vec<_> = open.iter().map(|partition| partition.tp).collect();
        if scanned_at.is_none_or(|at| now.since(at) >= core.options.retention_check)
            || image.running_restore().is_some()
        {
            *scanned_at = Some(now);
            for (topic, partition, _) in
                image.partitions().filter(|(.., it)| it.leader == core.options.node_id)
            {
                let tp = TopicPartition { topic_id: topic.id, partition };
                let has_records = || {
                    core.storage.is_written(tp)
                        && uploads(&topic.name, core.partitions.settings_of(image, topic))
                };
                selected.extend((has_objects(tp) || has_records()).then_some(tp));
            }
        }
        selected
    }

    fn begin(&self, image: &MetadataImage, partition: Arc<Partition>) -> Option<LeaderTier> {
        let check_at =
            self.core.now().after(self.store.check_interval.min(self.options.catalog_interval));
        // The previous leader may not have finished its uploads after a claim, while the image has the catalog of that.
        let TierState { claimed, first_catalog, .. } = image.tier_state();
        let is_recent = *claimed > 0 && *first_catalog <= claimed + 1;
        let state = LeaderTierState {
            check_at,
            checked_losses: if is_recent { 0 } else { self.store.losses(image) },
            ..LeaderTierState::default()
        };
        Some(LeaderTier {
            partition,
            state: Mutex::new(state),
            round: tokio::sync::Mutex::default(),
            served_requests: AtomicU64::new(0),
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

    /// The repair reports a log that cannot be opened.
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

fn next_round(tier: &Tier, led: &LeaderTier) -> Option<Round> {
    let image = tier.core.image();
    let is_owner = tier.was_owner.load(Ordering::Relaxed);
    let partition = &led.partition;
    let now = tier.core.now();
    let pointer = pointer_of(partition);
    let settings = TierSettings::of(tier, partition);
    let mut state = led.state.lock();
    let end = Offset(
        pointer
            .as_ref()
            .filter(|pointer| pointer.kind() == settings.kind)
            .map_or(0, |pointer| pointer.end),
    );
    let limit = state.ends.local_limit(
        now,
        end,
        tier.options.local_delete_delay,
        is_owner && settings.uploads,
    );
    let is_waiting =
        settings.uploads && partition.log.high_watermark() > end.max(partition.log.start());
    state.waiting_since = state.waiting_since.or(Some(now)).filter(|_| is_waiting);

    Some(if let Some(restore) = image.running_restore() {
        Round::Load(
            pointer.filter(|pointer| {
                pointer.is_restoring && restore.state() == RestoreState::Loading
            })?,
        )
    } else {
        let has_new_start = partition.has_older_records()
            && partition.wanted_start().max(partition.log_start())
                > partition.log_start().min(partition.log.start());
        let leaves = settings.is_leaving && partition.older_offsets().is_some();
        let is_due = now >= state.retention_at || has_new_start || leaves;
        if is_due {
            state.retention_at = now.after(tier.core.options.retention_check);
        }
        let must_check = is_owner
            && (now >= state.check_at || state.checked_losses != tier.store.losses(&image));
        let check = must_check.then(|| Arc::clone(&tier.checks).try_acquire_owned().ok()).flatten();
        let repairs = is_owner && repair::is_due(tier, partition, &state.unrepaired);
        let uploads = is_owner && upload::is_due(tier, partition);
        (is_due || check.is_some() || repairs || uploads).then_some(Round::Maintain {
            retention: is_due.then_some(limit),
            check,
            repairs,
            uploads,
        })?
    })
}

async fn run_round(tier: &Arc<Tier>, led: &LeaderTier, round: Round) -> Result<(), String> {
    let _round = led.round.lock().await;
    let (retention, check, repairs, uploads) = match round {
        Round::Load(pointer) => return load::run(tier, led, &pointer).await,
        Round::Maintain { retention, check, repairs, uploads } => {
            (retention, check, repairs, uploads)
        }
    };
    let checked = match check {
        Some(_turn) => check_objects(tier, led).await,
        None => Ok(()),
    };
    let repaired = if repairs { repair::run(tier, led, 0..0).await } else { Ok(()) };
    let retained = match retention {
        Some(limit) => retain(tier, &led.partition, limit).await,
        None => Ok(()),
    };
    if retained.is_err() {
        led.state.lock().retention_at = Monotonic::default();
    }
    repaired.and(checked).and(retained).and(if uploads {
        upload::run(tier, led).await
    } else {
        Ok(())
    })
}

async fn check_objects(tier: &Tier, led: &LeaderTier) -> Result<(), String> {
    let losses = tier.store.losses(&tier.core.image());
    if let Some(pointer) = pointer_of(&led.partition) {
        verify::check(tier, &pointer).await.map_err(|cause| cause.text)?;
    }
    let mut state = led.state.lock();
    state.check_at = tier.core.now().after(tier.store.check_interval);
    state.checked_losses = losses;
    Ok(())
}

/// Whether the store has the records up to `end`, so that they can leave the disk.
async fn is_stored(tier: &Tier, partition: &Partition, end: Offset) -> Result<bool, String> {
    let Some(pointer) = pointer_of(partition).filter(|_| {
        !mutations::delete_local_unchecked() && !mutations::delete_local_before_commit()
    }) else {
        return Ok(true);
    };
    let offsets = partition.log.start().0..end.0;
    let is_damaged = tier
        .objects
        .damage_of(&pointer)
        .iter()
        .any(|part| part.offsets.start < offsets.end && offsets.start < part.offsets.end);
    // A store that hangs must not delay the total retention.
    if is_damaged || tier.store.failure().is_some() {
        return Ok(false);
    }
    let verified = verify::objects(tier, &pointer, offsets, Depth::Trailers, false).await;
    Ok(verified.map_err(|cause| cause.text)?.faults.is_empty())
}

/// Commits a pointer as the generation after its own.
pub(super) async fn replace(
    tier: &Tier,
    partition: &Arc<Partition>,
    pointer: TierPointer,
) -> Result<(), String> {
    let generation = pointer.generation + 1;
    let change = PointerChange::Replace(Box::new(TierPointer { generation, ..pointer }));
    tier.commits.commit(partition, change).await.map_err(|code| code.to_string())?;
    let is_decided = pointer_of(partition).is_some_and(|now| now.generation >= generation);
    if is_decided { Ok(()) } else { Err("the controller has rejected the pointer".to_owned()) }
}

/// Applies the total retention, and the local one up to `limit`. Gives up a backup that is no longer wanted.
async fn retain(tier: &Arc<Tier>, partition: &Arc<Partition>, limit: Offset) -> Result<(), String> {
    let settings = partition.settings();
    let log = &partition.log;
    let TierSettings { kind, expires, is_leaving, .. } = TierSettings::of(tier, partition);
    if is_leaving {
        let Some(old) = pointer_of(partition).filter(|old| old.kind() == TierKind::Tiered) else {
            return Ok(());
        };
        partition.delete_before(Offset(old.log_start)).map_err(|code| code.to_string())?;
        return replace(
            tier,
            partition,
            TierPointer { kind: TierKind::Backup.into(), ..TierPointer::clone(&old) },
        )
        .await;
    }
    if kind != TierKind::Tiered {
        let backup = pointer_of(partition)
            .filter(|old| old.kind() == TierKind::Backup && kind == TierKind::Off);
        let Some(old) = backup else { return Ok(()) };
        return replace(
            tier,
            partition,
            TierPointer::empty(partition.tp, TierKind::Off, old.generation, 0),
        )
        .await;
    }
    if upload::is_replacing_backup(tier, partition) {
        return Ok(());
    }

    let by_retention = |(retention_ms, retention_bytes): (i64, i64), limit: Offset| {
        let log = Arc::clone(log);
        let config = LogConfig { retention_ms, retention_bytes, ..LogConfig::clone(&settings.log) };
        async move {
            let _hold = log.hold(limit);
            tier.core
                .reader
                .run(move || log.start_by_retention(&config))
                .await
                .map_err(|error| error.to_string())
        }
    };
    let config = &settings.config;
    let commits = &tier.commits;
    let limit = if mutations::delete_local_before_commit() { Offset(i64::MAX) } else { limit };
    let mut stored = Ok(true);
    if let Some(start) =
        by_retention((config.local_retention_ms, config.local_retention_bytes), limit).await?
    {
        stored = is_stored(tier, partition, start).await;
        if stored == Ok(true) {
            partition.delete_before(start).map_err(|code| code.to_string())?;
        }
    }
    let start = partition.wanted_start().max(partition.log_start());
    commits.delete_before(partition, start).await.map_err(|code| code.to_string())?;

    let expires = expires && !cleanup_pause::is_paused(&tier.core).await;
    let (ms, bytes) =
        if expires { (config.retention_ms, config.retention_bytes) } else { (-1, -1) };
    let old = pointer_for(partition, TierKind::Tiered);
    let later_bytes = log.bytes_between(Offset(old.end), log.end());
    let held_from = partition.reader_position().unwrap_or(Offset(i64::MAX));
    let now_ms = tier.core.storage.cleanup_time().0;
    let retention = Retention { ms, bytes, now_ms, later_bytes, held_from: held_from.0 };
    let mut new = trim(tier, &retention, &old).await.map_err(|cause| cause.text)?;
    if new.newest.is_none()
        && let Some(start) = by_retention((ms, bytes), held_from).await?
    {
        new = with_start(&new, start.0);
    }
    if new != old {
        replace(tier, partition, new).await?;
        partition.delete_before(partition.log_start()).map_err(|code| code.to_string())?;
    }
    stored.map(drop)
}

async fn trim(
    tier: &Tier,
    retention: &Retention,
    pointer: &TierPointer,
) -> Result<TierPointer, Cause> {
    if pointer.newest.is_some() && retention.empties(pointer) {
        return Ok(with_start(pointer, pointer.end));
    }
    if !retention.is_due(pointer) {
        return Ok(pointer.clone());
    }
    let mut objects = Objects::new(pointer, pointer.log_start);
    loop {
        match retention.trim(pointer, &mut objects) {
            Trimmed::Done(trimmed) => return Ok(*trimmed),
            Trimmed::Expand(_) => tier.objects.expand(pointer, &mut objects).await?,
        }
    }
}
