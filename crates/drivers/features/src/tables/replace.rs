//! The rows that a batch of a keyed table replaces: finds them, and stores delete files for them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chronik_table::names::Namer;
use chronik_table::parquet_file::{Downloaded, Selection};
use chronik_table::{
    Changes, Content, DataFile, Deletion, KeyIndex, Keys, Matches, NewFile, Purpose, RemovalFile,
    RewriteInput, State, positions_by_file,
};
use futures_util::future::try_join_all;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::commit::Draft;
use super::error::WriteError;
use super::files::{self, REQUESTS_MAX, RemoteFile};
use super::{Tables, rewrite};

/// Larger parts of indexes are in memory for only one file at a time.
const SMALL_READ_BYTES: u64 = 1 << 20;

/// The directories of the indexes of a table, by the name of their file; `None` for a file without an index.
#[derive(Default)]
pub(super) struct KeyIndexes(Mutex<BTreeMap<String, Option<Arc<KeyIndex>>>>);

impl KeyIndexes {
    async fn of(&self, file: RemoteFile<'_>) -> Result<Option<Arc<KeyIndex>>, WriteError> {
        if let Some(known) = self.0.lock().get(file.name) {
            return Ok(known.clone());
        }

        let stored = file.footer().await?;
        let mut index = None;
        if let Some(location) = stored.index {
            let directory = match stored.parts.get(&location.directory()) {
                Some(bytes) => bytes,
                None => file.download(location.directory()).await?,
            };
            index = Some(Arc::new(
                KeyIndex::read(location, &directory).map_err(|error| file.unusable(error))?,
            ));
        }
        self.0.lock().insert(file.name.to_owned(), index.clone());
        Ok(index)
    }

    fn forget_others(&self, state: &State) {
        let of_removals = state.removals.files.iter().map(|file| &file.name);
        let live: BTreeSet<_> =
            state.files(Content::Data).map(|file| &file.name).chain(of_removals).collect();
        self.0.lock().retain(|name, _| live.contains(name));
    }
}

/// The search for the keys of one batch.
pub(super) struct Search<'s> {
    tables: &'s Tables,
    indexes: &'s KeyIndexes,
    keys: Arc<Keys>,
    large_read: Semaphore,
}

impl<'s> Search<'s> {
    pub fn new(tables: &'s Tables, indexes: &'s KeyIndexes, keys: Keys) -> Self {
        Self { tables, indexes, keys: Arc::new(keys), large_read: Semaphore::new(1) }
    }

    /// Adds delete files for the rows that the batch replaces or removes. They enter the same
    /// snapshot as the new rows, so a query always sees exactly one row for an updated key.
    ///
    /// `changes` has the data files of the batch. `outdated` has the numbers of their rows that the batch itself replaces.
    pub async fn delete_replaced(
        self,
        draft: &mut Draft,
        mut outdated: Vec<u64>,
        changes: &mut Changes,
    ) -> Result<(), WriteError> {
        if self.keys.is_empty() {
            return Ok(());
        }

        let Draft { state, namer, .. } = draft;
        let new_files = changes.added.clone();
        self.indexes.forget_others(state);
        outdated.extend(self.outdated_by_removals(&mut state.removals.files).await?);

        // A truncation matches each row of a file, and their positions take memory.
        let at_once = if self.keys.needs_scan() { 1 } else { REQUESTS_MAX };
        for group in state.data_files().chunks(at_once) {
            let searches: Vec<_> = group
                .iter()
                .map(|(data, _)| self.find(RemoteFile::of(self.tables, data)))
                .collect();
            for (&(data, deletes), matches) in group.iter().zip(try_join_all(searches).await?) {
                outdated.extend(matches.outdated);
                self.delete(state, data, deletes, matches.replaced, namer, changes).await?;
            }
        }

        for (data, positions) in new_files.iter().zip(positions_by_file(&new_files, &outdated)) {
            self.delete(state, data, None, positions, namer, changes).await?;
        }
        Ok(())
    }

    /// The rows of the batch whose keys another partition has deleted later.
    async fn outdated_by_removals(
        &self,
        files: &mut Vec<RemovalFile>,
    ) -> Result<Vec<u64>, WriteError> {
        let mut outdated = Vec::new();
        for file in std::mem::take(files) {
            let remote = RemoteFile { tables: self.tables, name: &file.name, bytes: file.bytes };
            let searched = self.find(remote).await;
            match searched {
                Ok(matches) => {
                    outdated.extend(matches.outdated);
                    files.push(file);
                }
                // The file has no rows of the table, and matters only while a key moves to another partition.
                Err(error) if error.is_damage() => {
                    tracing::warn!(%error, "a table has forgotten recent deletions")
                }
                Err(error) => return Err(error),
            }
        }
        Ok(outdated)
    }

    async fn find(&self, file: RemoteFile<'_>) -> Result<Matches, WriteError> {
        let mut matches = match self.look_up(file).await {
            Ok(Some(matches)) => matches,
            // The columns have all that a damaged index had.
            Ok(None) | Err(WriteError::Unusable(..)) => {
                return self.scan(file, Selection::All).await;
            }
            Err(error) => return Err(error),
        };

        if !matches.undecided.is_empty() {
            let decided =
                self.scan(file, Selection::Rows(std::mem::take(&mut matches.undecided))).await?;
            matches.replaced.extend(decided.replaced);
            matches.outdated.extend(decided.outdated);
        }
        Ok(matches)
    }

    /// `None` if no index can answer.
    async fn look_up(&self, file: RemoteFile<'_>) -> Result<Option<Matches>, WriteError> {
        if self.keys.needs_scan() {
            return Ok(None);
        }
        let Some(index) = self.indexes.of(file).await? else { return Ok(None) };

        let ranges = self.keys.index_ranges(&index);
        let bytes: u64 = ranges.iter().map(|range| range.end - range.start).sum();
        let _memory =
            if bytes > SMALL_READ_BYTES { Some(self.large_read.acquire().await) } else { None };
        let mut blocks = Downloaded::default();
        file.add_parts(ranges, &mut blocks).await?;

        let keys = Arc::clone(&self.keys);
        file.decode(move || keys.look_up(&index, &blocks)).await.map(Some)
    }

    async fn scan(
        &self,
        file: RemoteFile<'_>,
        selection: Selection,
    ) -> Result<Matches, WriteError> {
        let _memory = self.large_read.acquire().await;
        let mut stored = file.footer().await?;
        file.add_parts(self.keys.scan_ranges(&stored, &selection), &mut stored.parts).await?;

        let keys = Arc::clone(&self.keys);
        file.decode(move || keys.scan(&stored, &selection)).await
    }

    /// Deletes rows of a data file. Its new delete file also has the positions of the present one.
    async fn delete(
        &self,
        state: &State,
        data: &DataFile,
        deletes: Option<&DataFile>,
        positions: Vec<u64>,
        namer: &mut Namer,
        changes: &mut Changes,
    ) -> Result<(), WriteError> {
        if positions.is_empty() {
            return Ok(());
        }

        let earlier_positions = files::deleted_positions(self.tables, deletes).await?;
        let deletion = Deletion {
            data: data.clone(),
            uri: state.metadata.uri(&data.name),
            positions,
            earlier: deletes.cloned(),
            earlier_positions,
        };

        let now_ms = self.tables.now_ms();
        let outcome =
            self.tables.encode(namer, move |namer| deletion.encode(namer, now_ms)).await?;
        changes.removed.extend(outcome.removed);
        Ok(files::add(self.tables, Vec::from_iter(outcome.added), changes).await?)
    }
}

/// Stores the deletions of a batch, together with the last ones if those are few.
pub(super) async fn remember_deletions(
    tables: &Tables,
    draft: &mut Draft,
    new: NewFile,
) -> Result<(), WriteError> {
    let mut begun_ms = tables.now_ms();
    let mut stored = Changes::default();

    if let Some(last) = draft.state.removals.take_growing(new.file.rows, begun_ms) {
        let earlier = RemoteFile { tables, name: &last.name, bytes: last.bytes }.whole().await?;
        let inputs = vec![RewriteInput::new(earlier, &[]), RewriteInput::new(new.stored()?, &[])];
        let options = draft.rewrite_options(tables);
        stored.added =
            rewrite::store(tables, &new.file, inputs, Purpose::Merge, options, &mut draft.namer)
                .await?;
        begun_ms = last.begun_ms;
    } else {
        files::add(tables, vec![new], &mut stored).await?;
    }

    // These files are not among the changes that the commit confirms.
    let names: Vec<String> = stored.added.iter().map(|file| file.name.clone()).collect();
    files::confirm(tables, &names).await?;

    let remembered = |file: DataFile| RemovalFile {
        name: file.name,
        bytes: file.bytes,
        rows: file.rows,
        begun_ms,
    };
    draft.state.removals.files.extend(stored.added.into_iter().map(remembered));
    Ok(())
}
