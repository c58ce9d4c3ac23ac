//! The task of a writer: decides when a round or maintenance is due, and repeats what has failed.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use chronik_config_keys::{TableConfig, TablePartitioning};
use chronik_controller::TableChange;
use chronik_metadata::record::{TableCommit, TablePointer};
use chronik_metadata::{MetadataImage, Topic};
use chronik_table::survey::Findings;
use chronik_types::{Backoff, Monotonic, PartitionId, TopicId, Uuid};

use super::add_rows::{AwaitedSchemas, RoundOutcome};
use super::upkeep::Upkeep;
use super::widen::PendingWidening;
use super::{Failure, Writer};
use crate::tables::commit::{Draft, KnownState};
use crate::tables::error::WriteError;
use crate::tables::progress::ReadPositions;
use crate::tables::replace::KeyIndexes;
use crate::tables::{Tables, round, send};

/// The interval at which the writer looks for a backlog.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The time after which a step is reported as slow.
const SLOW_STEP: Duration = Duration::from_secs(15);
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(10));

pub(super) struct Work {
    pub tables: Arc<Tables>,
    pub writer: Arc<Writer>,
    topic_id: TopicId,
    pub state: Option<KnownState>,
    round_at: Monotonic,
    /// The table has all records that were committed before this time.
    pub current_ms: i64,
    /// The partition with which the next round begins.
    pub first_partition: PartitionId,
    pub awaited_schemas: Option<AwaitedSchemas>,
    pub widening: Option<PendingWidening>,
    pub indexes: KeyIndexes,
    pub upkeep: Upkeep,
}

/// How the writer continues.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    Now,
    /// After this pause, and when something is due.
    After(Duration),
}

impl Work {
    pub fn new(tables: &Arc<Tables>, writer: &Arc<Writer>, topic_id: TopicId) -> Self {
        let now = tables.core.now();
        Self {
            tables: Arc::clone(tables),
            writer: Arc::clone(writer),
            topic_id,
            state: None,
            round_at: now,
            current_ms: 0,
            first_partition: 0,
            awaited_schemas: None,
            widening: None,
            indexes: KeyIndexes::default(),
            upkeep: Upkeep::new(now),
        }
    }

    pub async fn run(mut self) {
        let core = Arc::clone(&self.tables.core);
        let mut retry = core.retry("write a table", BACKOFF);
        loop {
            let result = self.attempt().await;
            let since = self.writer.failure().map_or(core.now(), |failure| failure.since);
            self.writer.set_failure(since, result.as_ref().err().map(WriteError::to_string));

            match result {
                Ok(Next::Now) => retry.succeeded(),
                Ok(Next::After(pause)) => {
                    retry.succeeded();
                    tokio::time::sleep(pause).await;
                    let wait = self.round_at.since(core.now()).min(CHECK_INTERVAL);
                    let _ = tokio::time::timeout(wait, self.writer.woken.notified()).await;
                }
                Err(error) => retry.failed(error).await,
            }
        }
    }

    /// Runs one step. While the step is slow, keeps the reported cause and lag up to date.
    async fn attempt(&mut self) -> Result<Next, WriteError> {
        let tables = Arc::clone(&self.tables);
        let writer = Arc::clone(&self.writer);
        let topic_id = self.topic_id;
        let earlier = writer.failure();
        let since = earlier.as_ref().map_or(tables.core.now(), |failure| failure.since);
        let waiting_cause = earlier.map(|Failure { cause, .. }| {
            format!("a round waits for the store or for spare CPU time; before that, {cause}")
        });

        let report_cause = async {
            loop {
                tokio::time::sleep(SLOW_STEP).await;
                // An upload has minutes. This request shows much earlier that the store hangs.
                let store = &tables.store;
                let cause = store.confirm().await.err().or_else(|| store.failure());
                writer.set_failure(since, cause.map(|cause| cause.text).or(waiting_cause.clone()));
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

    async fn step(&mut self) -> Result<Next, WriteError> {
        let tables = Arc::clone(&self.tables);
        let core = &tables.core;
        let began_ms = tables.now_ms();
        let image = core.image();
        let topic = image.topic(self.topic_id).ok_or(WriteError::TopicDeleted)?;
        let settings = core.partitions.settings_of(&image, topic);
        let config = &settings.config.table;
        let Some(table) = image.table_of(topic) else {
            return self.create(topic, config).await.map(|()| Next::Now);
        };

        // The interval can have been lowered.
        let interval = Duration::from_millis(config.commit_interval_ms.cast_unsigned());
        self.round_at = self.round_at.min(core.now().after(interval));
        if self.writer.is_woken.swap(false, Ordering::AcqRel) {
            self.round_at = core.now();
        }

        let progress = ReadPositions::measure(&tables, &image, topic).await;
        *self.writer.lag.lock() = progress.lag();
        self.writer.uncounted.store(progress.lost_offsets(), Ordering::Relaxed);
        self.check_files(&image, &table.pointer).await;

        let began = core.now();
        let is_due = began >= self.round_at
            || progress.waiting_bytes() >= tables.options.memory_bytes as u64;
        let has_work = table.pointer.generation == 0 || !round::plan(&progress, 0).is_empty();
        let mut outcome = RoundOutcome { next: Next::After(Duration::ZERO), failure: None };
        if is_due && has_work {
            match self.check_space() {
                Ok(()) => {
                    outcome = self.add_rows(&image, topic, &settings.config, &progress).await?
                }
                Err(error) => outcome.failure = Some(error),
            }
        }

        let failure = outcome.failure.or(progress.failure());
        let has_backlog = outcome.next == Next::Now;
        if is_due && failure.is_none() && !has_backlog {
            self.round_at = began.after(interval);
            self.current_ms = began_ms;
        }
        self.keep_up(topic, config, has_backlog).await?;

        // While the other partitions have a backlog, an unreadable one must not cause a pause.
        match failure {
            Some(error) if !has_backlog => Err(error),
            _ => Ok(outcome.next),
        }
    }

    async fn create(&mut self, topic: &Topic, config: &TableConfig) -> Result<(), WriteError> {
        // A table that is built again has neither the faults nor the times of the old one.
        *self = Self::new(&self.tables, &self.writer, self.topic_id);
        *self.writer.damage.lock() = None;
        *self.writer.findings.lock() = Findings::default();

        let core = &self.tables.core;
        let partitioning =
            if config.mode.is_keyed() { &TablePartitioning::None } else { &config.partition_by };
        let pointer = TablePointer {
            name: topic.name.to_string(),
            table_id: Uuid(core.env.rng.bytes()).into(),
            topic_id: topic.id.into(),
            mode: config.mode.name().to_owned(),
            partition_by: partitioning.to_string(),
            ..TablePointer::default()
        };
        let commit = TableCommit { pointer, positions: Vec::new() };
        send(core, TableChange::Commit(Box::new(commit))).await.map_err(WriteError::Controller)?;

        if core.image().table_of(topic).is_none() {
            return Err(WriteError::NotCreated(topic.name.to_string()));
        }
        Ok(())
    }

    /// Begins a commit after the pointer in this image.
    pub async fn begin(
        &mut self,
        image: &MetadataImage,
        topic: &Topic,
    ) -> Result<Draft, WriteError> {
        let table = image.table_of(topic).ok_or(WriteError::Dropped)?;
        Draft::begin(&self.tables, image, &table.pointer, self.state.take()).await
    }

    /// Checks that data files can be added. Retention continues without that, because it frees space.
    pub fn check_space(&self) -> Result<(), WriteError> {
        if self.tables.options.is_local && self.tables.core.storage.primary().is_nearly_full() {
            return Err(WriteError::DiskNearlyFull);
        }
        Ok(())
    }
}
