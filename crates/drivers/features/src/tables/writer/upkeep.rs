//! The work between rounds: merges and retention, the count of fallbacks, and the search for missing files.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use chronik_config_keys::TableConfig;
use chronik_metadata::record::TablePointer;
use chronik_metadata::{MetadataImage, Topic};
use chronik_table::Changes;
use chronik_table::maintenance::{self, Rules, Task};
use chronik_table::survey::{FileCounts, FileQuestion, Findings, Survey, Tolerance};
use chronik_types::Monotonic;

use super::work::Work;
use crate::tables::error::WriteError;
use crate::tables::files::{self, RemoteFile};
use crate::tables::{Tables, damage, rewrite};

/// The interval of the maintenance that only time makes due.
pub const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(600);
/// The interval of the search for missing files while it fails or finds one.
const RECHECK_INTERVAL: Duration = Duration::from_secs(30);
/// The time after which a step counts no further file, so that rounds go on.
const SURVEY_TIME: Duration = Duration::from_secs(1);

pub(super) struct Upkeep {
    maintenance_at: Monotonic,
    check_files_at: Monotonic,
    /// The losses of the store at the last search for missing files.
    store_losses: u64,
    survey: Survey,
    /// The metadata file and the settings for which nothing was left to do.
    finished: Option<(String, TableConfig)>,
}

impl Upkeep {
    pub fn new(now: Monotonic) -> Self {
        Self {
            maintenance_at: now,
            check_files_at: now,
            store_losses: 0,
            survey: Survey::default(),
            finished: None,
        }
    }

    fn is_finished(&self, image: &MetadataImage, topic: &Topic, config: &TableConfig) -> bool {
        let Some((metadata_file, settings)) = &self.finished else { return false };
        let Some(table) = image.table_of(topic) else { return false };
        *metadata_file == table.pointer.metadata_file && settings == config
    }
}

impl Work {
    pub async fn keep_up(
        &mut self,
        topic: &Topic,
        config: &TableConfig,
        has_backlog: bool,
    ) -> Result<(), WriteError> {
        let core = Arc::clone(&self.tables.core);
        let began = core.now();
        let is_regular = began >= self.upkeep.maintenance_at && !has_backlog;
        let expires_soon =
            config.retention_ms >= 0 || config.history_ms < MAINTENANCE_INTERVAL.as_millis() as i64;
        // A merge that has failed is repeated, so that its failure lasts.
        let has_failed = self.writer.failure().is_some();

        if is_regular
            || expires_soon
            || has_failed
            || !self.upkeep.is_finished(&core.image(), topic, config)
        {
            while self.maintain(topic, config, is_regular).await? {}
        }
        if is_regular {
            self.upkeep.maintenance_at = began.after(MAINTENANCE_INTERVAL);
        }

        if !self.upkeep.is_finished(&core.image(), topic, config) {
            self.survey(topic, config).await?;
        }
        Ok(())
    }

    /// Commits the most urgent maintenance. Returns whether there was any.
    async fn maintain(
        &mut self,
        topic: &Topic,
        config: &TableConfig,
        is_regular: bool,
    ) -> Result<bool, WriteError> {
        let tables = Arc::clone(&self.tables);
        let mut draft = self.begin(&tables.core.image(), topic).await?;
        let rules = Rules {
            now_ms: tables.now_ms(),
            current_ms: self.current_ms,
            mode: draft.mode,
            retention_ms: config.retention_ms,
            history_ms: config.history_ms,
            partitioning: draft.partitioning.clone(),
            merge_bytes: tables.merge_bytes(),
            finishes_partitions: is_regular,
        };
        let (task, mut draft) =
            chronik_env::blocking(move || (maintenance::next(&mut draft.state, &rules), draft))
                .await;

        let changes = match task {
            None => {
                self.state = Some(draft.into_known());
                return Ok(false);
            }
            Some(Task::Commit(changes)) => changes,
            Some(Task::Rewrite(jobs)) => {
                self.check_space()?;
                let mut changes = Changes { is_rewrite: true, ..Changes::default() };
                for job in &jobs {
                    let options = draft.rewrite_options(&tables);
                    rewrite::run(&tables, job, options, &mut draft.namer, &mut changes).await?;
                }
                changes
            }
        };
        self.state = Some(draft.commit(&tables, changes, Vec::new(), config.history_ms).await?);
        Ok(true)
    }

    /// Counts error rows and fallback values in further files, and publishes the findings.
    async fn survey(&mut self, topic: &Topic, config: &TableConfig) -> Result<(), WriteError> {
        let tables = Arc::clone(&self.tables);
        let draft = self.begin(&tables.core.image(), topic).await?;
        let tolerance = Tolerance {
            error_percent_max: config.error_percent_max,
            accepted_columns: config.accepted_columns.clone(),
        };

        let survey = &mut self.upkeep.survey;
        let deadline = tables.core.after(SURVEY_TIME);
        let mut questions = survey.questions(&draft.state, &tolerance).into_iter();
        for question in questions.by_ref() {
            match count(&tables, &question).await {
                Ok(counts) => survey.record(question, counts),
                // Queries fail for such a file, which is another problem. It must not stop the table.
                Err(error) if error.is_damage() => {}
                Err(error) => return Err(error),
            }
            if tables.core.now() >= deadline {
                break;
            }
        }

        let is_partial = questions.len() > 0;
        *self.writer.findings.lock() = Findings {
            is_partial,
            ..survey.findings(&draft.state, &draft.partitioning, &tolerance)
        };
        self.upkeep.finished =
            (!is_partial).then(|| (draft.namer.pointer.metadata_file.clone(), config.clone()));
        self.state = Some(draft.into_known());
        Ok(())
    }

    /// Looks for missing files, if that is due. A failure is that of the store, which the tier and the rounds report.
    pub async fn check_files(&mut self, image: &MetadataImage, pointer: &TablePointer) {
        let tables = Arc::clone(&self.tables);
        let losses = tables.store.losses(image);
        let is_wanted = self.writer.is_check_wanted.swap(false, Ordering::AcqRel);
        if !is_wanted
            && tables.core.now() < self.upkeep.check_files_at
            && losses == self.upkeep.store_losses
        {
            return;
        }

        // The next commit reads the metadata files again. If they are missing, the table must stop,
        // so that retention keeps the records for a rebuild.
        self.state = None;
        let mut interval = tables.store.check_interval.min(RECHECK_INTERVAL);
        if let Ok(damage) = damage::search(&tables, image, pointer).await {
            if damage.is_none() {
                interval = tables.store.check_interval;
            }
            *self.writer.damage.lock() = damage;
        }
        self.upkeep.check_files_at = tables.core.after(interval);
        self.upkeep.store_losses = losses;
    }
}

async fn count(tables: &Tables, question: &FileQuestion) -> Result<FileCounts, WriteError> {
    let _turn = tables.rounds.acquire().await;
    let file = RemoteFile::of(tables, &question.data);
    let mut stored = file.footer().await?;
    file.add_parts(question.ranges(&stored), &mut stored.parts).await?;
    let deleted = files::deleted_positions(tables, question.deletes.as_ref()).await?;

    let question = question.clone();
    file.decode(move || question.count(&stored, &deleted)).await
}
