//! A round: reads the new records, stores their rows, deletes the rows that they replace, and commits.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use chronik_config_keys::TopicConfig;
use chronik_metadata::record::TablePointer;
use chronik_metadata::{MetadataImage, Topic};
use chronik_table::{Batch, BatchOptions, Changes, Decoder, RowSettings, position};
use chronik_types::internal_topics::SCHEMAS;
use chronik_types::{Monotonic, PartitionId};

use super::widen::PendingWidening;
use super::work::{Next, Work};
use crate::registry::validation::RecordCheck;
use crate::tables::commit::Draft;
use crate::tables::error::WriteError;
use crate::tables::files;
use crate::tables::progress::ReadPositions;
use crate::tables::replace::{self, Search};
use crate::tables::round::{self, PlannedRead, Round};

/// The time for a mirror to copy the schema of a record that it has copied.
const MIRROR_DELAY: Duration = Duration::from_secs(60);
/// The pause after the search for replaced rows, as a multiple of its time.
const PAUSE_AFTER_SEARCH: u32 = 3;

pub(super) struct RoundOutcome {
    pub next: Next,
    /// Why some partitions were not read.
    pub failure: Option<WriteError>,
}

/// The first round that has lacked a mirrored schema.
pub(super) struct AwaitedSchemas {
    since: Monotonic,
    /// The ends of its partitions. Later records have their own time to wait.
    ends: BTreeMap<PartitionId, i64>,
}

impl Work {
    pub async fn add_rows(
        &mut self,
        image: &MetadataImage,
        topic: &Topic,
        config: &TopicConfig,
        progress: &ReadPositions,
    ) -> Result<RoundOutcome, WriteError> {
        let tables = Arc::clone(&self.tables);
        let history_ms = config.table.history_ms;
        let again = RoundOutcome { next: Next::Now, failure: None };
        let draft = self.begin(image, topic).await?;
        if let Some(pending) = self.widening.take().filter(|pending| pending.continues(&draft)) {
            return self.widen(draft, pending, history_ms).await.map(|()| again);
        }

        let began = tables.core.now();
        let mut plan = round::plan(progress, self.first_partition);
        let is_overdue = self.limit_to_overdue_records(&mut plan, began);
        let ends =
            plan.iter().map(|planned| (planned.wanted.partition, planned.wanted.end)).collect();

        let turn = tables.rounds.acquire().await;
        let round = self.begin_round(&draft, topic, config).await?;
        let mut round = round.read(&tables, topic.id, draft.mode.is_keyed(), plan).await?;
        let are_schemas_mirrored =
            image.topic_named(SCHEMAS).is_some_and(|schemas| schemas.mirror.is_some());
        if round.schemas.doubt.is_some() && are_schemas_mirrored && !is_overdue {
            self.awaited_schemas.get_or_insert(AwaitedSchemas { since: began, ends });
            return Err(WriteError::SchemaNotMirrored);
        }

        if let Some(columns) = round.batch.widened_columns() {
            let pending = PendingWidening::new(&draft, columns.clone());
            // Each rewritten file takes the memory of a round.
            drop(round);
            drop(turn);
            return self.widen(draft, pending, history_ms).await.map(|()| again);
        }

        let failure = round.failure.take();
        let stopped_at = round.stopped_at;
        let search_time = self.commit_round(draft, round, history_ms).await?;
        self.writer.uncounted.store(0, Ordering::Relaxed);
        self.first_partition = stopped_at.unwrap_or(0);
        if stopped_at.is_none() {
            self.awaited_schemas = None;
        }

        let has_rest = stopped_at.is_some() || is_overdue;
        Ok(RoundOutcome {
            next: if has_rest { Next::Now } else { Next::After(search_time * PAUSE_AFTER_SEARCH) },
            failure,
        })
    }

    /// Returns whether records have waited too long for their mirrored schemas, and become error rows
    /// without them. The plan then has only these records, because later ones have their own time to wait.
    fn limit_to_overdue_records(&self, plan: &mut VecDeque<PlannedRead>, now: Monotonic) -> bool {
        let Some(awaited) = &self.awaited_schemas else { return false };
        if now.since(awaited.since) < MIRROR_DELAY {
            return false;
        }

        for PlannedRead { wanted, .. } in plan {
            let overdue_end = awaited.ends.get(&wanted.partition).copied().unwrap_or(0);
            wanted.end = wanted.end.min(overdue_end);
        }
        true
    }

    async fn begin_round(
        &self,
        draft: &Draft,
        topic: &Topic,
        config: &TopicConfig,
    ) -> Result<Round, WriteError> {
        // The schemas of all records below the ends of the plan were registered before this.
        let tables = &self.tables;
        let replayed =
            crate::registry::catch_up(&tables.registry).await.ok_or(WriteError::NoRegistry)?;
        let schemas = RecordCheck::for_table(&tables.registry, config, &topic.name, replayed);

        let columns = draft.state.columns.clone();
        let settings = RowSettings {
            mode: draft.mode,
            value_format: config.table.value_format.clone(),
            partitioning: draft.partitioning.clone(),
        };
        let (decoder, schemas) = tables
            .compute(move || (Decoder::new(columns, settings, schemas.latest_of_values()), schemas))
            .await;
        let decoder =
            decoder.map_err(|error| WriteError::NoMessage(topic.name.to_string(), error))?;

        let options = BatchOptions {
            memory_bytes: tables.round_bytes(),
            now_ms: tables.now_ms(),
            topic_partitions: topic.partitions.iter().count(),
        };
        Ok(Round::new(Batch::new(&draft.state, decoder, options), schemas))
    }

    /// Stores the files of a round, and commits them. Returns the duration of the search for replaced rows.
    async fn commit_round(
        &mut self,
        mut draft: Draft,
        round: Round,
        history_ms: i64,
    ) -> Result<Duration, WriteError> {
        let tables = &*self.tables;
        let Round { batch, positions, lost_offsets, divergences, .. } = round;
        let encoded = tables.encode(&mut draft.namer, move |namer| batch.finish(namer)).await?;
        let old_columns = std::mem::replace(&mut draft.state.columns, encoded.columns);
        let old_removals = std::mem::replace(&mut draft.state.removals, encoded.removals);

        let mut changes = Changes::default();
        files::add(tables, encoded.files, &mut changes).await?;
        let search_began = tables.core.now();
        let search = Search::new(tables, &self.indexes, encoded.keys);
        search.delete_replaced(&mut draft, encoded.outdated, &mut changes).await?;
        let search_time = tables.core.now().since(search_began);
        if let Some(deletions) = encoded.removal_file {
            replace::remember_deletions(tables, &mut draft, deletions).await?;
        }

        let pointer = &mut draft.namer.pointer;
        pointer.error_rows += encoded.error_rows;
        record_gap(pointer, lost_offsets, divergences, tables.now_ms());

        let positions: Vec<_> = positions.into_values().map(position::to_commit).collect();
        let has_new_files = !changes.added.is_empty() || !changes.removed.is_empty();
        let has_new_properties =
            draft.state.columns != old_columns || draft.state.removals != old_removals;
        self.state = Some(if pointer.generation == 0 || has_new_files || has_new_properties {
            draft.commit(tables, changes, positions, history_ms).await?
        } else if positions.is_empty() {
            draft.into_known()
        } else {
            draft.commit_positions(tables, positions).await?
        });
        Ok(search_time)
    }
}

fn record_gap(pointer: &mut TablePointer, lost_offsets: u64, divergences: u64, now_ms: i64) {
    if lost_offsets + divergences > 0 {
        tracing::warn!(
            table = pointer.name,
            lost_offsets,
            divergences,
            "a table differs from its topic"
        );
        pointer.lost_offsets += lost_offsets;
        pointer.divergences += divergences;
        pointer.gap_ms = now_ms;
    }
}
