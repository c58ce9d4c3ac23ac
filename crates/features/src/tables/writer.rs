//! The writer of one table: decides when a round, a merge or a search for missing files is due, and carries it out.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use chronik_config_keys::{TableConfig, TableMode, TablePartitioning};
use chronik_controller::TableChange;
use chronik_core::tasks::{Backoff, until};
use chronik_metadata::record::{TableCommit, TablePointer, TablePosition};
use chronik_metadata::{MetadataImage, Topic};
use chronik_table::maintenance::{self, Rules, Task};
use chronik_table::names::Namer;
use chronik_table::{Batch, Changes, Decoder, Encoded, State, position};
use chronik_types::internal_topics::SCHEMAS;
use chronik_types::{Monotonic, PartitionId, TopicId, Uuid};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::commit::{self, KnownState};
use super::progress::ReadPositions;
use super::round::{self, Round};
use super::{Tables, damage, files};
use crate::registry::validation::RecordCheck;

/// The interval at which the writer looks for a backlog.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The interval of the maintenance that only time makes due.
const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(600);
/// The interval of the search for missing files while it fails or finds one.
const RECHECK_INTERVAL: Duration = Duration::from_secs(30);
/// The time after which a step is reported as slow.
const SLOW_STEP: Duration = Duration::from_secs(15);
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(10));
/// The time for a mirror to copy the schema of a record that it has copied.
const MIRROR_DELAY: Duration = Duration::from_secs(60);
/// The pause after the search for replaced rows, as a multiple of its time.
const PAUSE_AFTER_SCAN: u32 = 3;

/// What others see of a writer.
pub(super) struct Writer {
    stopped: watch::Sender<bool>,
    is_woken: AtomicBool,
    is_check_wanted: AtomicBool,
    woken: Notify,
    /// Since when and why it fails.
    failure: Mutex<Option<(Monotonic, String)>>,
    lag: Mutex<Option<i64>>,
    uncounted: AtomicI64,
    damage: Mutex<Option<String>>,
}

impl Writer {
    pub fn start(tables: &Arc<Tables>, topic_id: TopicId) -> Arc<Self> {
        let (stopped, stop) = watch::channel(false);
        let (is_woken, woken) = (AtomicBool::new(true), Notify::new());
        let writer = Arc::new(Self {
            stopped,
            is_woken,
            is_check_wanted: AtomicBool::new(false),
            woken,
            failure: Mutex::default(),
            lag: Mutex::default(),
            uncounted: AtomicI64::default(),
            damage: Mutex::default(),
        });
        let now = tables.core.now();
        let work = Work {
            tables: Arc::clone(tables),
            writer: Arc::clone(&writer),
            topic_id,
            state: None,
            round_at: now,
            maintenance_at: now,
            check_files_at: now,
            store_losses: 0,
            first_partition: 0,
            unknown_schema: None,
        };
        tables.core.spawn(until(stop, Box::pin(work.run())));
        writer
    }

    pub fn stop(&self) {
        self.stopped.send_replace(true);
    }

    /// Starts a round without waiting for the interval.
    pub fn wake(&self) {
        self.is_woken.store(true, Ordering::Release);
        self.woken.notify_one();
    }

    /// Looks for missing files without waiting for the interval.
    pub fn check_files(&self) {
        self.is_check_wanted.store(true, Ordering::Release);
        self.woken.notify_one();
    }

    pub fn failure(&self) -> Option<(Monotonic, String)> {
        self.failure.lock().clone()
    }

    fn set_failure(&self, since: Monotonic, cause: Option<&String>) {
        *self.failure.lock() = cause.map(|cause| (since, cause.trim_end_matches('.').to_owned()));
    }

    /// The reason why queries fail, if the last search for missing files has found one.
    pub fn damage(&self) -> Option<String> {
        self.damage.lock().clone()
    }

    /// The offsets that the table has lacked at the last check.
    pub fn lag(&self) -> Option<i64> {
        *self.lag.lock()
    }

    /// The lost offsets that the last failed attempt could not add to the pointer.
    pub fn uncounted_offsets(&self) -> u64 {
        self.failure().map_or(0, |_| self.uncounted.load(Ordering::Relaxed).cast_unsigned())
    }
}

struct Work {
    tables: Arc<Tables>,
    writer: Arc<Writer>,
    topic_id: TopicId,
    state: Option<KnownState>,
    round_at: Monotonic,
    maintenance_at: Monotonic,
    check_files_at: Monotonic,
    /// [`catalogs::losses`] at the last search for missing files.
    store_losses: u64,
    first_partition: PartitionId,
    /// The time of the first round that has lacked a mirrored schema, and the ends of its partitions.
    unknown_schema: Option<(Monotonic, BTreeMap<PartitionId, i64>)>,
}

/// How the writer continues.
enum Next {
    Now,
    /// After this pause, and when something is due.
    After(Duration),
}

impl Work {
    async fn run(mut self) {
        let (core, mut backoff) = (Arc::clone(&self.tables.core), BACKOFF);
        loop {
            let next = self.attempt().await;
            let since = self.writer.failure().map_or(core.now(), |(since, _)| since);
            self.writer.set_failure(since, next.as_ref().err());
            match next {
                Ok(Next::Now) => backoff.reset(),
                Ok(Next::After(pause)) => {
                    backoff.reset();
                    tokio::time::sleep(pause).await;
                    let wait = self.round_at.since(core.now()).min(CHECK_INTERVAL);
                    let _ = tokio::time::timeout(wait, self.writer.woken.notified()).await;
                }
                Err(cause) => {
                    tracing::debug!(topic = %self.topic_id, cause, "a table is not written; trying again");
                    tokio::time::sleep(backoff.step()).await;
                }
            }
        }
    }

    /// A step. While it is slow, it has the present cause and lag instead of earlier ones.
    async fn attempt(&mut self) -> Result<Next, String> {
        let (tables, writer) = (Arc::clone(&self.tables), Arc::clone(&self.writer));
        let (began, earlier, topic_id) = (tables.core.now(), writer.failure(), self.topic_id);
        let since = earlier.as_ref().map_or(began, |(since, _)| *since);
        let waits = earlier.map(|(_, cause)| {
            format!("a round waits for the store or for spare CPU time; before that, {cause}")
        });
        let report_cause = async {
            loop {
                tokio::time::sleep(SLOW_STEP).await;
                // An upload has minutes. This request shows much earlier that the store hangs.
                let store = &tables.store;
                let cause = store.confirm().await.err().or_else(|| store.failure());
                writer
                    .set_failure(since, cause.map(|cause| cause.text).as_ref().or(waits.as_ref()));
            }
        };
        let report_lag = async {
            loop {
                tokio::time::sleep(SLOW_STEP).await;
                let image = tables.core.image();
                let Some(topic) = image.topic(topic_id) else { continue };
                let lag = ReadPositions::measure(&tables, &image, topic).await.lag();
                *writer.lag.lock() = lag;
            }
        };
        tokio::select! {
            biased;
            next = self.step() => next,
            never = report_cause => never,
            never = report_lag => never,
        }
    }

    async fn step(&mut self) -> Result<Next, String> {
        let tables = Arc::clone(&self.tables);
        let (core, image) = (&tables.core, tables.core.image());
        let topic = image.topic(self.topic_id).ok_or("the topic is deleted")?;
        let config = core.partitions.settings_of(&image, topic).config.table;
        let Some(table) = image.table_of(topic) else {
            // A table that is built again has neither the faults nor the times of the old one.
            *self.writer.damage.lock() = None;
            self.round_at = core.now();
            return self.create(topic, &config).await.map(|()| Next::Now);
        };
        let interval = Duration::from_millis(config.commit_interval_ms.cast_unsigned());
        // The interval can have been lowered.
        self.round_at = self.round_at.min(core.now().after(interval));
        if self.writer.is_woken.swap(false, Ordering::AcqRel) {
            self.round_at = core.now();
        }
        let progress = ReadPositions::measure(&tables, &image, topic).await;
        *self.writer.lag.lock() = progress.lag();
        self.writer.uncounted.store(progress.lost_offsets(), Ordering::Relaxed);
        self.check_files(&image, &table.pointer).await;
        let (began, mut next, mut failure) =
            (core.now(), Next::After(Duration::ZERO), progress.failure());
        let is_due = began >= self.round_at
            || progress.waiting_bytes() >= tables.options.memory_bytes as u64;
        let is_new = table.pointer.generation == 0;
        let has_round = is_due && (is_new || !round::plan(&progress, 0).is_empty());
        if has_round && let Err(cause) = self.check_space() {
            failure = Some(cause);
        } else if has_round {
            let _turn = tables.rounds.acquire().await;
            let of_round;
            (next, of_round) = self.round(&image, topic, &progress).await?;
            self.writer.uncounted.store(0, Ordering::Relaxed);
            failure = failure.or(of_round);
        }
        if is_due && failure.is_none() && !matches!(next, Next::Now) {
            self.round_at = began.after(interval);
        }
        let is_regular = began >= self.maintenance_at && !matches!(next, Next::Now);
        // A merge that has failed is repeated, so that its failure lasts.
        if has_round || is_regular || config.retention_ms >= 0 || self.writer.failure().is_some() {
            while self.maintain(topic, &config, is_regular).await? {}
        }
        if is_regular {
            self.maintenance_at = began.after(MAINTENANCE_INTERVAL);
        }
        // The other partitions go on with each attempt.
        match (failure, next) {
            (Some(cause), Next::After(_)) => Err(cause),
            (_, next) => Ok(next),
        }
    }

    async fn create(&self, topic: &Topic, config: &TableConfig) -> Result<(), String> {
        let core = &self.tables.core;
        let pointer = TablePointer {
            name: topic.name.to_string(),
            table_id: Uuid(core.env.rng.bytes()).into(),
            topic_id: topic.id.into(),
            mode: config.mode.name().to_owned(),
            partition_by: if config.mode.is_keyed() {
                TablePartitioning::None
            } else {
                config.partition_by
            }
            .name()
            .to_owned(),
            ..TablePointer::default()
        };
        let commit = TableCommit { pointer, positions: Vec::new() };
        super::send(core, TableChange::Commit(Box::new(commit)))
            .await
            .map_err(|error| error.to_string())?;
        let name = &topic.name;
        let refused = || {
            format!(
                "the table cannot be created; if that of a deleted topic exists, `chronik table drop {name}` deletes it"
            )
        };
        core.image().table_of(topic).map(drop).ok_or_else(refused)
    }

    /// Begins a commit after the pointer in this image.
    async fn begin(
        &mut self,
        image: &MetadataImage,
        topic: &Topic,
    ) -> Result<(State, Namer), String> {
        let pointer = &image.table_of(topic).ok_or("the table is dropped")?.pointer;
        commit::begin(&self.tables, image, TablePointer::clone(pointer), &mut self.state).await
    }

    /// Checks that data files can be added. Retention continues without that, because it frees space.
    fn check_space(&self) -> Result<(), String> {
        if self.tables.options.is_local && self.tables.core.storage.primary().is_nearly_full() {
            return Err("the disk has less than twice journal.free.bytes.floor".to_owned());
        }
        Ok(())
    }

    /// Looks for missing files, if that is due. A failure is that of the store, which the tier and the rounds report.
    async fn check_files(&mut self, image: &MetadataImage, pointer: &TablePointer) {
        let tables = Arc::clone(&self.tables);
        let losses = tables.store.losses(image);
        let is_wanted = self.writer.is_check_wanted.swap(false, Ordering::AcqRel);
        if !is_wanted && tables.core.now() < self.check_files_at && losses == self.store_losses {
            return;
        }
        // Without its metadata files, the table must stop, so that retention keeps the records for a new one.
        self.state = None;
        let mut interval = tables.store.check_interval.min(RECHECK_INTERVAL);
        if let Ok(damage) = damage::search(&tables, image, pointer).await {
            if damage.is_none() {
                interval = tables.store.check_interval;
            }
            *self.writer.damage.lock() = damage;
        }
        (self.check_files_at, self.store_losses) = (tables.core.now().after(interval), losses);
    }

    /// Also returns the first partition that could not be read.
    async fn round(
        &mut self,
        image: &MetadataImage,
        topic: &Topic,
        progress: &ReadPositions,
    ) -> Result<(Next, Option<String>), String> {
        let tables = Arc::clone(&self.tables);
        let (mut state, mut namer) = self.begin(image, topic).await?;
        let mode =
            TableMode::named(&namer.pointer.mode).ok_or("a later version has created the table")?;
        let partitioning = TablePartitioning::named(&namer.pointer.partition_by)
            .unwrap_or(TablePartitioning::None);
        // The schemas of all records below the ends of the plan were registered before this.
        let replayed = crate::registry::catch_up(&tables.registry)
            .await
            .ok_or("the schema registry is not available")?;
        let settings = tables.core.partitions.settings_of(image, topic);
        let schemas =
            RecordCheck::for_table(&tables.registry, &settings.config, &topic.name, replayed);
        let (columns, memory) = (state.columns.clone(), tables.round_bytes());
        let begin = move || {
            Round::new(
                Batch::new(
                    Decoder::new(columns, mode, schemas.latest_of_values()),
                    partitioning,
                    memory,
                ),
                schemas,
            )
        };
        let (mut plan, began) = (round::plan(progress, self.first_partition), tables.core.now());
        let overdue = self
            .unknown_schema
            .as_ref()
            .filter(|(since, _)| began.since(*since) >= MIRROR_DELAY)
            .map(|(_, ends)| ends);
        for (_, wanted) in plan.iter_mut().filter(|_| overdue.is_some()) {
            wanted.end = wanted
                .end
                .min(overdue.and_then(|ends| ends.get(&wanted.partition)).copied().unwrap_or(0));
        }
        let (is_overdue, ends) = (
            overdue.is_some(),
            plan.iter().map(|(_, wanted)| (wanted.partition, wanted.end)).collect(),
        );
        let round =
            tables.compute(begin).await.read(&tables, (topic.id, mode.is_keyed()), plan).await?;
        if round.schemas.doubt.is_some()
            && !is_overdue
            && image.topic_named(SCHEMAS).is_some_and(|schemas| schemas.mirror.is_some())
        {
            self.unknown_schema.get_or_insert((began, ends));
            return Err("a record has a schema that the mirror has not copied yet".to_owned());
        }
        let Round { batch, positions, lost_offsets, divergences, failure, stopped_at, .. } = round;
        let encoded;
        (encoded, namer) = tables.compute(move || (batch.finish(&mut namer), namer)).await;
        let Encoded { files: new, columns, keys, error_rows } =
            encoded.map_err(|error| error.to_string())?;
        let (mut changes, own) = (
            Changes::default(),
            new.iter().map(|(new, replaced)| (new.file.clone(), replaced.clone())).collect(),
        );
        files::add(&tables, new.into_iter().map(|(new, _)| new).collect(), &mut changes).await?;
        let scan_began = tables.core.now();
        files::delete_replaced(&tables, &state, (keys, own), &mut changes, &mut namer).await?;
        let pause = tables.core.now().since(scan_began) * PAUSE_AFTER_SCAN;

        let (pointer, now_ms) = (&mut namer.pointer, tables.core.env.clock.wall().0);
        pointer.error_rows += error_rows;
        if lost_offsets + divergences > 0 {
            tracing::warn!(
                table = pointer.name,
                lost_offsets,
                divergences,
                "a table differs from its topic"
            );
            (pointer.lost_offsets, pointer.divergences, pointer.gap_ms) =
                (pointer.lost_offsets + lost_offsets, pointer.divergences + divergences, now_ms);
        }
        if columns.conflicts() > state.columns.conflicts() {
            pointer.conflict_ms = now_ms;
        }
        let has_changes = pointer.generation == 0
            || columns != state.columns
            || !changes.added.is_empty()
            || !changes.removed.is_empty();
        state.columns = columns;
        if has_changes || !positions.is_empty() {
            self.commit(
                state,
                namer,
                has_changes.then_some(changes),
                positions.into_values().map(position::to_commit).collect(),
            )
            .await?;
        }
        self.first_partition = stopped_at.unwrap_or(0);
        self.unknown_schema.take_if(|_| stopped_at.is_none());
        Ok((
            if stopped_at.is_some() || is_overdue { Next::Now } else { Next::After(pause) },
            failure,
        ))
    }

    /// Commits the most urgent maintenance. Returns whether there was any.
    async fn maintain(
        &mut self,
        topic: &Topic,
        config: &TableConfig,
        is_regular: bool,
    ) -> Result<bool, String> {
        let (tables, image) = (Arc::clone(&self.tables), self.tables.core.image());
        let (state, mut namer) = self.begin(&image, topic).await?;
        let rules = Rules {
            now_ms: tables.core.env.clock.wall().0,
            retention_ms: if namer.pointer.mode == TableMode::Append.name() {
                config.retention_ms
            } else {
                -1
            },
            partitioning: TablePartitioning::named(&namer.pointer.partition_by)
                .unwrap_or(TablePartitioning::None),
            merge_bytes: tables.round_bytes() as u64 / 2,
            finishes_partitions: is_regular,
        };
        let (task, state) =
            chronik_env::blocking(move || (maintenance::next(&state, &rules), state)).await;
        let changes = match task {
            None => {
                self.state = Some((namer.pointer.metadata_file, state));
                return Ok(false);
            }
            Some(Task::Commit(changes)) => changes,
            Some(Task::Merge(merged)) => {
                self.check_space()?;
                let _turn = tables.rounds.acquire().await;
                files::merge(&tables, merged, &mut namer).await?
            }
        };
        self.commit(state, namer, Some(changes), Vec::new()).await.map(|()| true)
    }

    async fn commit(
        &mut self,
        state: State,
        namer: Namer,
        changes: Option<Changes>,
        positions: Vec<TablePosition>,
    ) -> Result<(), String> {
        let committed = commit::finish(&self.tables, (state, namer), changes, positions).await?;
        self.state = Some(committed.ok_or("another commit came first")?);
        Ok(())
    }
}
