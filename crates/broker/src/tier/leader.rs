//! The partitions that this broker leads: finds their work once in a tick, and applies retention.
//!
//! **Invariants**
//! - A partition has one round at a time, which starts from the committed pointer. A failed round leaves no state.
//! - The log start offset is committed before a record below it is deleted.
//! - Local retention stays below a tier end that was committed `remote.log.local.delete.delay.ms` ago.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use chronik_controller::PointerChange;
use chronik_log::LogConfig;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::{RestoreState, TierKind, TierPointer};
use chronik_tier::{Cause, Objects, Retention, Trimmed, with_start};
use chronik_types::{Monotonic, Offset, TopicPartition};
use parking_lot::Mutex;
use tokio::task::JoinSet;

use super::store::Operation;
use super::{catalogs, load, upload};
use crate::partition::Partition;
use crate::{Broker, mutations};

/// The pause after a failed round, in ticks.
const RETRY_TICKS: u32 = 5;

/// A partition in one role term.
pub(super) struct LeaderTier {
    pub partition: Arc<Partition>,
    pub state: Mutex<LeaderTierState>,
}

#[derive(Default)]
pub(super) struct LeaderTierState {
    is_busy: bool,
    retry_at: Monotonic,
    retention_at: Monotonic,
    /// The time since which records above the tier end exist.
    pub waiting_since: Option<Monotonic>,
    /// The last gap, or the reason why a backup is not loaded, with its time.
    pub cause: Option<(Cause, Monotonic)>,
    /// Tier ends with the time at which they were seen. Only the first one can be older than the delay.
    ends: VecDeque<(Monotonic, Offset)>,
}

impl LeaderTierState {
    /// Returns the tier end of `delay` ago.
    fn observe_end(&mut self, now: Monotonic, end: Offset, delay: Duration) -> Offset {
        if self.ends.back().is_none_or(|(at, last)| *last != end && now.since(*at) >= delay / 8) {
            self.ends.push_back((now, end));
        }
        let is_old = |entry: Option<&(Monotonic, Offset)>| {
            entry.filter(|(at, _)| now.since(*at) >= delay).map(|(_, end)| *end)
        };
        while is_old(self.ends.get(1)).is_some() {
            self.ends.pop_front();
        }
        is_old(self.ends.front()).map_or(Offset::ZERO, |old| old.min(end))
    }
}

/// The work of one round.
enum Round {
    Load(Arc<TierPointer>),
    /// Local retention can pass the offset.
    Maintain {
        retention: Option<Offset>,
        uploads: bool,
    },
}

pub(super) async fn run(broker: &Arc<Broker>) {
    let (mut rounds, mut opened_at) = (JoinSet::new(), None::<Monotonic>);
    loop {
        let (image, now) = (broker.committed.borrow().image.clone(), broker.env.clock.monotonic());
        let options = broker.options.controller();
        for (operation, key) in [
            (Operation::Put, "remote.log.manager.copy.max.bytes.per.second"),
            (Operation::Get, "remote.log.manager.fetch.max.bytes.per.second"),
        ] {
            let rate = options.dynamic_number(&image, key);
            broker.tier.store.set_rate(operation, rate.filter(|rate| *rate < i64::MAX));
        }
        broker.tier.cache.drop_idle();
        if broker.is_registered(&image) {
            if opened_at.is_none_or(|at| now.since(at) >= broker.options.retention_check)
                || image.running_restore().is_some()
            {
                open_partitions(broker, &image).await;
                opened_at = Some(now);
            }
            let is_owner = catalogs::is_owner(broker, &image);
            for led in update_led(broker) {
                if let Some(round) = next_round(broker, &image, &led, is_owner) {
                    rounds.spawn(run_round(Arc::clone(broker), led, round));
                }
            }
        }
        tokio::time::sleep(super::tick(broker)).await;
        while rounds.try_join_next().is_some() {}
    }
}

/// Opens the partitions that no request has used since the start.
async fn open_partitions(broker: &Arc<Broker>, image: &MetadataImage) {
    let (broker, image) = (Arc::clone(broker), image.clone());
    chronik_env::blocking(move || {
        for (topic, partition, _) in
            image.partitions().filter(|(_, _, state)| state.leader == broker.options.node_id)
        {
            let tp = TopicPartition { topic_id: topic.id, partition };
            let has_objects =
                image.pointer(tp).is_some_and(|pointer| pointer.kind() != TierKind::Off);
            let uploads =
                || broker.partitions.settings_of(&image, topic).tier.kind != TierKind::Off;
            if has_objects || (broker.storage.is_written(tp) && uploads()) {
                // The repair reports a log that cannot be opened.
                let _ = broker.partitions.by_id(tp);
            }
        }
    })
    .await;
}

fn update_led(broker: &Broker) -> Vec<Arc<LeaderTier>> {
    let mut open = broker.partitions.all_open();
    open.retain(|partition| {
        let has_records = || {
            partition.settings().tier.kind != TierKind::Off && partition.log.end() > Offset::ZERO
        };
        partition.is_leader()
            && (partition.pointer().is_some_and(|pointer| pointer.kind() != TierKind::Off)
                || has_records())
    });
    let mut led = broker.tier.led.lock();
    let mut old = std::mem::take(&mut *led);
    let keep = |partition: Arc<Partition>| {
        let known =
            old.remove(&partition.tp).filter(|known| Arc::ptr_eq(&known.partition, &partition));
        (
            partition.tp,
            known.unwrap_or_else(|| Arc::new(LeaderTier { partition, state: Mutex::default() })),
        )
    };
    *led = open.into_iter().map(keep).collect::<BTreeMap<_, _>>();
    led.values().cloned().collect()
}

fn next_round(
    broker: &Broker,
    image: &MetadataImage,
    led: &LeaderTier,
    is_owner: bool,
) -> Option<Round> {
    let (partition, now) = (&led.partition, broker.env.clock.monotonic());
    let (pointer, tier, mut state) =
        (partition.pointer(), partition.settings().tier, led.state.lock());
    let end = Offset(
        pointer
            .as_ref()
            .filter(|pointer| pointer.kind() == tier.kind)
            .map_or(0, |pointer| pointer.end),
    );
    let old_end = state.observe_end(now, end, broker.options.tier.local_delete_delay);
    let is_waiting =
        tier.uploads && partition.log.high_watermark() > end.max(partition.log.start());
    state.waiting_since = state.waiting_since.or(Some(now)).filter(|_| is_waiting);
    if state.is_busy || now < state.retry_at || partition.has_ended() {
        return None;
    }
    let round =
        if let Some(restore) = image.running_restore() {
            Round::Load(pointer.filter(|pointer| {
                pointer.is_restoring && restore.state() == RestoreState::Loading
            })?)
        } else {
            let has_new_start = partition.is_tiered()
                && partition.wanted_start().max(partition.log_start())
                    > partition.log_start().min(partition.log.start());
            let is_due = now >= state.retention_at || has_new_start;
            let uploads = is_owner && upload::is_due(broker, partition);
            if is_due {
                state.retention_at = now.after(broker.options.retention_check);
            }
            let limit = if is_owner && tier.uploads { old_end } else { Offset::ZERO };
            (is_due || uploads)
                .then_some(Round::Maintain { retention: is_due.then_some(limit), uploads })?
        };
    state.is_busy = true;
    Some(round)
}

async fn run_round(broker: Arc<Broker>, led: Arc<LeaderTier>, round: Round) {
    let (tp, mut has_failed) = (led.partition.tp, false);
    let mut note = |result: Result<(), String>| {
        has_failed |= result
            .inspect_err(|reason| tracing::debug!(%tp, reason, "round of a tier failed"))
            .is_err();
    };
    match round {
        Round::Load(pointer) => note(load::run(&broker, &led, &pointer).await),
        Round::Maintain { retention, uploads } => {
            if let Some(limit) = retention {
                note(retain(&broker, &led.partition, limit).await);
            }
            if uploads {
                note(upload::run(&broker, &led).await);
            }
        }
    }
    let mut state = led.state.lock();
    state.is_busy = false;
    if has_failed {
        state.retry_at = broker.env.clock.monotonic().after(super::tick(&broker) * RETRY_TICKS);
    }
}

/// Commits a pointer as the generation after its own.
pub(super) async fn replace(
    broker: &Broker,
    partition: &Arc<Partition>,
    pointer: TierPointer,
) -> Result<(), String> {
    let generation = pointer.generation + 1;
    let change = PointerChange::Replace(Box::new(TierPointer { generation, ..pointer }));
    broker.tier.commits.commit(partition, change).await.map_err(|code| code.to_string())?;
    let is_decided = partition.pointer().is_some_and(|now| now.generation >= generation);
    if is_decided { Ok(()) } else { Err("the controller has rejected the pointer".to_owned()) }
}

/// Applies the total retention, and the local one up to `limit`. Gives up a backup that is no longer wanted.
async fn retain(
    broker: &Arc<Broker>,
    partition: &Arc<Partition>,
    limit: Offset,
) -> Result<(), String> {
    let (settings, log) = (partition.settings(), &partition.log);
    if settings.tier.kind != TierKind::Tiered {
        let backup = partition
            .pointer()
            .filter(|old| old.kind() == TierKind::Backup && settings.tier.kind == TierKind::Off);
        let Some(old) = backup else { return Ok(()) };
        return replace(
            broker,
            partition,
            TierPointer::empty(partition.tp, TierKind::Off, old.generation, 0),
        )
        .await;
    }
    let by_retention = |(retention_ms, retention_bytes): (i64, i64), limit: Offset| {
        let (log, config) = (
            Arc::clone(log),
            LogConfig { retention_ms, retention_bytes, ..LogConfig::clone(&settings.log) },
        );
        async move {
            let _hold = log.hold(limit);
            broker
                .reader
                .run(move || log.start_by_retention(&config))
                .await
                .map_err(|error| error.to_string())
        }
    };
    let (config, commits) = (&settings.config, &broker.tier.commits);
    let limit = if mutations::delete_local_before_commit() { Offset(i64::MAX) } else { limit };
    if let Some(start) =
        by_retention((config.local_retention_ms, config.local_retention_bytes), limit).await?
    {
        partition.delete_before(start).map_err(|code| code.to_string())?;
    }
    let start = partition.wanted_start().max(partition.log_start());
    commits.delete_before(partition, start).await.map_err(|code| code.to_string())?;

    let (ms, bytes) = if settings.tier.expires {
        (config.retention_ms, config.retention_bytes)
    } else {
        (-1, -1)
    };
    let old = partition.pointer_for(TierKind::Tiered);
    let later_bytes = log.bytes_between(Offset(old.end), log.end());
    let retention = Retention { ms, bytes, now_ms: broker.env.clock.wall().0, later_bytes };
    let mut new = trim(broker, &retention, &old).await.map_err(|cause| cause.text)?;
    if new.newest.is_none()
        && let Some(start) = by_retention((ms, bytes), Offset(i64::MAX)).await?
    {
        new = with_start(&new, start.0);
    }
    if new == old {
        return Ok(());
    }
    replace(broker, partition, new).await?;
    partition.delete_before(partition.log_start()).map_err(|code| code.to_string())
}

async fn trim(
    broker: &Broker,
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
            Trimmed::Expand(list) => {
                objects.expand(&*broker.tier.objects.trailer(pointer.tp(), list).await?)
            }
        }
    }
}
