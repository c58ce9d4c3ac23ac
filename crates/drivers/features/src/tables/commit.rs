//! One commit of a table: its beginning at a pointer, its metadata files, and the new pointer.
//!
//! **Invariant:** each commit starts from the committed pointer. A failed one leaves no state, only files for the collector.

use chronik_config_keys::{TableMode, TablePartitioning};
use chronik_controller::TableChange;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::{TableCommit, TablePointer, TablePosition};
use chronik_table::names::{FileName, Namer};
use chronik_table::{Changes, RewriteOptions, State};

use super::error::WriteError;
use super::{Tables, files};

/// The history for a commit that expires no snapshot.
pub(super) const WHOLE_HISTORY_MS: i64 = i64::MAX;
/// The history for a commit that expires all earlier snapshots.
pub(super) const NO_HISTORY_MS: i64 = i64::MIN;

/// A state that need not be read from the store again.
pub(super) struct KnownState {
    metadata_file: String,
    state: State,
}

/// A commit that has begun.
pub(super) struct Draft {
    pub state: State,
    pub namer: Namer,
    pub mode: TableMode,
    pub partitioning: TablePartitioning,
}

/// Checks that this broker has the store of the cluster.
pub(super) fn check_store(tables: &Tables, image: &MetadataImage) -> Result<(), WriteError> {
    let Tables { core, store, .. } = tables;
    if !store.exists_for(image) {
        return Err(WriteError::NoStore(core.options.node_id));
    }
    if !store.is_owner(image) {
        let cause = store.obstacle(image).or_else(|| store.failure());
        return Err(cause.map_or(WriteError::StoreUnconfirmed, WriteError::Store));
    }
    Ok(())
}

impl Draft {
    /// Begins a commit after a pointer of this image.
    pub async fn begin(
        tables: &Tables,
        image: &MetadataImage,
        pointer: &TablePointer,
        known: Option<KnownState>,
    ) -> Result<Self, WriteError> {
        check_store(tables, image)?;
        let mode = TableMode::named(&pointer.mode).ok_or(WriteError::LaterVersion)?;
        let partitioning =
            TablePartitioning::parse(&pointer.partition_by).ok_or(WriteError::LaterVersion)?;

        // All tables have the empty name before their first commit.
        let file = &pointer.metadata_file;
        let state = match known.filter(|known| !file.is_empty() && known.metadata_file == *file) {
            Some(known) => known.state,
            None => files::load(tables, pointer).await?,
        };

        let namer = Namer {
            pointer: pointer.clone(),
            cluster: tables.core.cluster_id,
            catalog: image.catalogs().next_back().map_or(0, |newest| newest.number),
            random: tables.core.env.rng.u64(),
        };
        Ok(Self { state, namer, mode, partitioning })
    }

    /// Begins a commit that is not the writer's.
    pub async fn begin_current(tables: &Tables, name: &str) -> Result<Self, WriteError> {
        let image = tables.core.image();
        let table = image.table(name).ok_or(WriteError::Dropped)?;
        Self::begin(tables, &image, &table.pointer, None).await
    }

    pub fn rewrite_options(&self, tables: &Tables) -> RewriteOptions {
        RewriteOptions::new(self.mode, &self.state.columns, tables.merge_bytes())
    }

    /// Ends a draft that has changed nothing.
    pub fn into_known(self) -> KnownState {
        KnownState { metadata_file: self.namer.pointer.metadata_file, state: self.state }
    }

    /// Commits only positions and counters, which needs no file.
    pub async fn commit_positions(
        self,
        tables: &Tables,
        positions: Vec<TablePosition>,
    ) -> Result<KnownState, WriteError> {
        let pointer = TablePointer {
            generation: self.namer.pointer.generation + 1,
            ..self.namer.pointer.clone()
        };
        send(tables, &pointer, positions).await?;
        Ok(self.into_known())
    }

    /// Commits the state with these changes, whose files are stored.
    pub async fn commit(
        self,
        tables: &Tables,
        changes: Changes,
        positions: Vec<TablePosition>,
        history_ms: i64,
    ) -> Result<KnownState, WriteError> {
        let Self { mut state, mut namer, .. } = self;
        let mut names: Vec<_> = changes.added.iter().map(|file| file.name.clone()).collect();
        let now_ms = tables.now_ms();
        let (encoded, state) = tables
            .compute(move || (state.commit(changes, &mut namer, now_ms, history_ms), state))
            .await;
        let (pointer, metadata_files) = encoded?;

        names.extend(metadata_files.iter().map(|(name, _)| name.clone()));
        debug_assert!(
            names
                .iter()
                .filter_map(|name| FileName::parse(name))
                .all(|name| name.generation == pointer.generation),
            "the collector can delete a new file whose name has another generation than its commit"
        );
        files::put(tables, metadata_files).await?;
        files::confirm(tables, &names).await?;

        send(tables, &pointer, positions).await?;
        Ok(KnownState { metadata_file: pointer.metadata_file, state })
    }
}

/// Sends a new pointer to the controller, and checks in the image that it was accepted.
async fn send(
    tables: &Tables,
    pointer: &TablePointer,
    positions: Vec<TablePosition>,
) -> Result<(), WriteError> {
    // After an unknown outcome, the next commit starts from the image, and only one of the two is accepted.
    let commit = TableCommit { pointer: pointer.clone(), positions };
    super::send(&tables.core, TableChange::Commit(Box::new(commit)))
        .await
        .map_err(WriteError::Controller)?;

    let is_own =
        tables.core.image().table(&pointer.name).is_some_and(|table| *table.pointer == *pointer);
    if is_own { Ok(()) } else { Err(WriteError::Overtaken) }
}
