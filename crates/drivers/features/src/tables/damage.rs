//! Missing and damaged files of the current snapshot: the search for them, and their removal from the table.
//!
//! **Invariants**
//! - A failure of the store is no damage of a file.
//! - A data file leaves together with its delete file. Without that, its deleted rows would return.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::TablePointer;
use chronik_table::parquet_file::Stored;
use chronik_table::{Changes, DataFile, State, names};
use chronik_tier::{Cause, CauseKind};
use futures_util::{StreamExt as _, stream};

use super::commit::{Draft, WHOLE_HISTORY_MS};
use super::error::WriteError;
use super::{COMMIT_ATTEMPTS, Tables, commit, files};
use crate::store::Store;

/// The time after which a request checks no further file.
const TIME_MAX: Duration = Duration::from_secs(5);
/// The limit of the faults in a response.
const FAULTS_MAX: usize = 100;
/// The number of checks that must show a fault before its file is given up. One is not enough: a
/// store can be away during a check, and return before its presence is confirmed.
const CONFIRMATIONS: usize = 4;
/// The pause between these checks.
const CONFIRMATION_PAUSE: Duration = Duration::from_millis(500);

/// Why damaged files were not removed from a table.
#[derive(Debug, thiserror::Error)]
pub(super) enum GiveUpError {
    #[error(transparent)]
    Write(#[from] WriteError),
    #[error("other commits came first; repeat the command")]
    Overtaken,
}

/// A data file that readers cannot use, because of itself or of its delete file.
pub(super) struct Fault {
    pub data_file: String,
    /// The data file itself, or its delete file.
    damaged_file: String,
    pub rows: u64,
    pub text: String,
}

/// The result of a part of a verification.
#[derive(Default)]
pub(super) struct Verified {
    pub files: u64,
    pub bytes: u64,
    pub faults: Vec<Fault>,
    /// The data file after which the next part begins.
    pub last: Option<String>,
}

/// A data file, and its delete file if it has one.
type WithDeletes<'s> = (&'s DataFile, Option<&'s DataFile>);

fn both((data, deletes): WithDeletes<'_>) -> impl Iterator<Item = &DataFile> {
    [data].into_iter().chain(deletes)
}

fn live_rows((data, deletes): WithDeletes<'_>) -> u64 {
    data.rows.saturating_sub(deletes.map_or(0, |deletes| deletes.rows))
}

/// Reads the metadata of a table, and looks for its other files in a listing. Describes the first fault.
pub(super) async fn search(
    tables: &Tables,
    image: &MetadataImage,
    pointer: &TablePointer,
) -> Result<Option<String>, WriteError> {
    commit::check_store(tables, image)?;
    Ok(damage_of(find_missing(&tables.store, pointer).await)?)
}

/// Describes the first fault of each table in a catalog, which can be that of another cluster.
pub(super) async fn search_catalog(
    store: &Store,
    catalog: &MetadataImage,
) -> Result<Vec<String>, Cause> {
    let tables: Vec<_> = catalog.tables().collect();
    let mut faults = Vec::new();
    for table in tables {
        if let Some(text) = damage_of(find_missing(store, &table.pointer).await)? {
            faults.push(format!("Table {}: {text}", table.pointer.name));
        }
    }
    Ok(faults)
}

/// Separates the damage of a file from a failure of the store.
fn damage_of(checked: Result<(), Cause>) -> Result<Option<String>, Cause> {
    match checked {
        Ok(()) => Ok(None),
        Err(Cause { kind: CauseKind::DamagedObject, text }) => Ok(Some(text)),
        Err(cause) => Err(cause),
    }
}

/// Fails with the first file of the current snapshot that the store lacks.
async fn find_missing(store: &Store, pointer: &TablePointer) -> Result<(), Cause> {
    if pointer.metadata_file.is_empty() {
        return Ok(());
    }

    let state = files::load_written(store, pointer).await?;
    let listed = BTreeSet::from_iter(store.names(&names::folder(pointer)).await?);
    let mut unlisted = Vec::from_iter(state.data_files().into_iter().flat_map(both));
    unlisted.retain(|file| !listed.contains(&file.name));

    // A listing can omit objects.
    for file in unlisted {
        check_size(store, file).await?;
    }
    Ok(())
}

/// Checks the size of a file, and with `is_deep` all its bytes.
async fn check(tables: &Tables, file: &DataFile, is_deep: bool) -> Result<(), Cause> {
    let store = &tables.store;
    check_size(store, file).await?;
    if !is_deep {
        return Ok(());
    }

    let name = file.name.clone();
    let size = file.bytes;
    let verify = move |bytes: Bytes| {
        let verified = Stored::open(&name, size, bytes).and_then(|file| file.verify());
        verified.map_err(|error| error.to_string())
    };
    // A file has up to half the memory of a round.
    let _turn = tables.rounds.acquire().await;
    store.get_checked(&file.name, None, verify).await
}

async fn check_size(store: &Store, file: &DataFile) -> Result<(), Cause> {
    let name = &file.name;
    let size = file.bytes;
    let mut stored_size = store.size(name).await?;
    if stored_size != Some(size) {
        // The store can have been an empty mount point.
        store.confirm().await?;
        stored_size = store.size(name).await?;
    }

    let damage = match stored_size {
        None => "is missing".to_owned(),
        Some(stored_size) if stored_size != size => {
            format!("has {stored_size} bytes instead of {size}")
        }
        Some(_) => return Ok(()),
    };
    store.confirm().await?;
    Err(CauseKind::DamagedObject.because(format!("The file {name} {damage}.")))
}

async fn fault_of(
    tables: &Tables,
    files: WithDeletes<'_>,
    is_deep: bool,
) -> Result<Option<Fault>, Cause> {
    for file in Vec::from_iter(both(files)) {
        if let Some(mut text) = damage_of(check(tables, file, is_deep).await)? {
            let data_file = files.0.name.clone();
            if file.name != data_file {
                text += &format!(
                    " It lists the deleted rows of {data_file}, so no row of that file can be used."
                );
            }
            return Ok(Some(Fault {
                data_file,
                damaged_file: file.name.clone(),
                rows: live_rows(files),
                text,
            }));
        }
    }
    Ok(None)
}

/// Checks the data files with names after this one, and their delete files, for a few seconds.
pub(super) async fn verify(
    tables: &Tables,
    state: &State,
    after: &str,
    is_deep: bool,
) -> Result<Verified, Cause> {
    let began = tables.core.now();
    let mut remaining = state.data_files();
    remaining.retain(|(data, _)| *data.name > *after);
    remaining.sort_by_key(|(data, _)| &data.name);

    let checks: Vec<_> = remaining.iter().map(|files| fault_of(tables, *files, is_deep)).collect();
    let mut checks = stream::iter(checks).buffered(if is_deep { 1 } else { files::REQUESTS_MAX });

    let mut verified = Verified::default();
    for &files in &remaining {
        let Some(checked) = checks.next().await else { break };
        if let Some(fault) = checked? {
            verified.faults.push(fault);
        }
        verified.files += both(files).count() as u64;
        verified.bytes += both(files).map(|file| file.bytes).sum::<u64>();

        if verified.faults.len() >= FAULTS_MAX || tables.core.now().since(began) >= TIME_MAX {
            verified.last = Some(files.0.name.clone());
            break;
        }
    }
    Ok(verified)
}

/// Removes those of these data files from a table that still have a fault, and counts their rows as lost.
pub(super) async fn give_up(
    tables: &Tables,
    name: &str,
    data_files: BTreeSet<&str>,
) -> Result<Vec<Fault>, GiveUpError> {
    let checked_state = Draft::begin_current(tables, name).await?.state;
    let mut suspects = checked_state.data_files();
    suspects.retain(|(data, _)| data_files.contains(&*data.name));
    let mut faults = lasting_faults(tables, suspects).await.map_err(WriteError::Store)?;

    for _ in 0..COMMIT_ATTEMPTS {
        // Only files leave that the operator has named, and that have failed every check. The commit
        // is accepted only if the table is still in the state of this draft.
        let mut draft = Draft::begin_current(tables, name).await?;
        let changes = plan_removal(&draft.state, &mut faults);
        if faults.is_empty() {
            return Ok(faults);
        }

        draft.namer.pointer.lost_offsets += faults.iter().map(|fault| fault.rows).sum::<u64>();
        draft.namer.pointer.gap_ms = tables.now_ms();
        match draft.commit(tables, changes, Vec::new(), WHOLE_HISTORY_MS).await {
            Ok(_) => return Ok(faults),
            Err(WriteError::Overtaken) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Err(GiveUpError::Overtaken)
}

/// The changes that remove the faulty files from a state, which can be newer than the faults.
/// Forgets the faults whose damaged file has left the table, and updates the rows of the others.
fn plan_removal(state: &State, faults: &mut Vec<Fault>) -> Changes {
    let current: BTreeMap<_, _> =
        state.data_files().into_iter().map(|files| (&files.0.name, files)).collect();

    let mut changes = Changes::default();
    faults.retain_mut(|fault| {
        let Some(&files) = current.get(&fault.data_file) else { return false };
        if both(files).all(|file| file.name != fault.damaged_file) {
            // A newer delete file has replaced the damaged one.
            return false;
        }
        fault.rows = live_rows(files);
        changes.removed.extend(both(files).map(|file| file.name.clone()));
        true
    });
    changes
}

/// The faults of the files that fail each of [`CONFIRMATIONS`] checks.
async fn lasting_faults(
    tables: &Tables,
    mut suspects: Vec<WithDeletes<'_>>,
) -> Result<Vec<Fault>, Cause> {
    let mut faults = Vec::new();
    for _ in 0..CONFIRMATIONS {
        if !faults.is_empty() {
            tokio::time::sleep(CONFIRMATION_PAUSE).await;
        }
        faults.clear();
        for files in std::mem::take(&mut suspects) {
            if let Some(fault) = fault_of(tables, files, true).await? {
                suspects.push(files);
                faults.push(fault);
            }
        }
    }
    Ok(faults)
}
