//! EraseRows: replaces the data files that have matching rows by files without them.
//!
//! **Invariant:** files are searched in the order of their commits. If a merge moves rows while an erasure runs, their
//! new file is later than all searched ones, so no row escapes.

use std::collections::BTreeMap;
use std::time::Duration;

use chronik_controller::{ApiError, has_running_table};
use chronik_core::audit;
use chronik_core::feature::Caller;
use chronik_protocol::messages::{EraseRowsRequest, EraseRowsResponse, ErasedOffset, RowCondition};
use chronik_security::acl::Operation;
use chronik_table::erasure::{Condition, Filter, Found};
use chronik_table::names::FileName;
use chronik_table::{Changes, DataFile, Purpose, RewriteInput, State};
use chronik_types::ErrorCode;
use futures_util::future::BoxFuture;

use super::api::{not_found, require, storage_error};
use super::commit::{Draft, NO_HISTORY_MS, WHOLE_HISTORY_MS};
use super::error::WriteError;
use super::files::{self, RemoteFile};
use super::writer::MAINTENANCE_INTERVAL;
use super::{COMMIT_ATTEMPTS, Tables, rewrite};

/// The time after which a request searches no further file.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(5);
/// The size from which a request rewrites no further file. The writer's next commit would make it begin again.
const REWRITE_BYTES_ENOUGH: u64 = 32 << 20;

/// The result of the search in some files.
#[derive(Default)]
struct Search {
    files: usize,
    possible_rows: u64,
    /// By the name of the data file.
    matches: BTreeMap<String, Found>,
    /// The last searched file.
    last: Option<String>,
    has_reached_end: bool,
}

/// Handles EraseRows.
pub fn erase<'a>(
    tables: &'a Tables,
    caller: &'a dyn Caller,
    request: &'a EraseRowsRequest<'a>,
) -> BoxFuture<'a, Result<EraseRowsResponse<'static>, ApiError>> {
    Box::pin(async move {
        let name = &*request.name;
        // The number of matches tells what the table contains.
        require(caller, Operation::Read, name)?;
        require(caller, Operation::Delete, name)?;

        super::catch_up_with_quorum(&tables.core).await;
        tables.core.image().table(name).ok_or_else(|| not_found(name))?;
        let state = Draft::begin_current(tables, name).await.map_err(storage_error)?.state;
        let filter = filter_of(&state, &request.conditions)?;
        let mut search =
            search(tables, &state, &filter, &request.after).await.map_err(storage_error)?;

        let history_ms = running_history_ms(tables, name);
        if !request.validate_only && !search.matches.is_empty() {
            let result = remove_rows(tables, name, &mut search, history_ms.is_some()).await;
            record(caller, request, result.is_ok());
            result.map_err(storage_error)?;
        }

        // A running table expires its snapshots with its next commit or its next maintenance.
        let maintenance_ms = MAINTENANCE_INTERVAL.as_millis() as i64;
        let history_ms =
            history_ms.map_or(0, |history_ms| history_ms.saturating_add(maintenance_ms));
        Ok(EraseRowsResponse { history_ms, ..response_of(search) })
    })
}

fn filter_of(state: &State, conditions: &[RowCondition<'_>]) -> Result<Filter, ApiError> {
    let invalid = |cause: String| {
        ApiError::new(ErrorCode::InvalidRequest, format!("No row was erased: {cause}."))
    };
    if conditions.len() > EraseRowsRequest::CONDITIONS_MAX {
        return Err(invalid(format!(
            "the limit is {} conditions",
            EraseRowsRequest::CONDITIONS_MAX
        )));
    }

    let mut parsed = Vec::new();
    for RowCondition { column, value } in conditions {
        parsed.push(match column {
            Some(path) => Condition::Column { path, value },
            None => Condition::Key(value),
        });
    }
    Filter::new(&state.columns, &parsed).map_err(|error| invalid(error.to_string()))
}

/// `table.history.ms`; `None` if the table has no writer.
fn running_history_ms(tables: &Tables, name: &str) -> Option<i64> {
    let image = tables.core.image();
    let topic = image
        .topic_named(name)
        .filter(|topic| has_running_table(topic) && image.table_of(topic).is_some())?;
    Some(tables.core.partitions.settings_of(&image, topic).config.table.history_ms)
}

/// The audit log gets no values, because they are the data to erase.
fn record(caller: &dyn Caller, request: &EraseRowsRequest<'_>, is_done: bool) {
    let columns = request
        .conditions
        .iter()
        .map(|condition| condition.column.as_deref().unwrap_or("_kafka_key"));
    let change = audit::Change::new("erase rows by the column", columns).deleting_data();
    // A commit can have succeeded without its response.
    let outcome = if is_done { audit::Outcome::Done } else { audit::Outcome::Unknown };
    caller.audit_change(&change.about("topic", &*request.name), outcome);
}

fn order_of(file: &str) -> (u64, &str) {
    (FileName::parse(file).map_or(0, |name| name.generation), file)
}

/// Searches the data files that follow `after`, for a few seconds.
async fn search(
    tables: &Tables,
    state: &State,
    filter: &Filter,
    after: &str,
) -> Result<Search, WriteError> {
    let began = tables.core.now();
    let mut remaining: Vec<&DataFile> =
        state.data_files().into_iter().map(|(data, _)| data).collect();
    remaining.retain(|data| order_of(&data.name) > order_of(after));
    remaining.sort_by_key(|data| order_of(&data.name));

    let mut search = Search::default();
    let mut matching_bytes = 0;
    for data in remaining {
        let found = search_file(tables, data, filter).await?;
        search.files += 1;
        search.possible_rows += found.possible_rows;
        search.last = Some(data.name.clone());
        if !found.positions.is_empty() {
            matching_bytes += data.bytes;
            search.matches.insert(data.name.clone(), found);
        }

        if matching_bytes >= REWRITE_BYTES_ENOUGH
            || tables.core.now().since(began) >= SEARCH_TIME_MAX
        {
            return Ok(search);
        }
    }
    Ok(Search { has_reached_end: true, ..search })
}

async fn search_file(
    tables: &Tables,
    data: &DataFile,
    filter: &Filter,
) -> Result<Found, WriteError> {
    let _turn = tables.rounds.acquire().await;
    let file = RemoteFile::of(tables, data);
    let mut stored = file.footer().await?;
    file.add_parts(filter.ranges(&stored), &mut stored.parts).await?;

    let filter = filter.clone();
    file.decode(move || filter.search(&stored)).await
}

/// Commits new files without the matching rows. Forgets the matches in files that have left the table meanwhile.
async fn remove_rows(
    tables: &Tables,
    name: &str,
    search: &mut Search,
    is_running: bool,
) -> Result<(), WriteError> {
    let history_ms = if is_running { WHOLE_HISTORY_MS } else { NO_HISTORY_MS };
    for _ in 0..COMMIT_ATTEMPTS {
        let mut draft = Draft::begin_current(tables, name).await?;
        let mut changes = Changes { is_erasure: true, ..Changes::default() };
        let options = draft.rewrite_options(tables);
        for (data, deletes) in draft.state.data_files() {
            let Some(found) = search.matches.get(&data.name) else { continue };
            let _turn = tables.rounds.acquire().await;

            let mut left_out = files::deleted_positions(tables, deletes).await?;
            left_out.extend(&found.positions);
            let input = RewriteInput::new(RemoteFile::of(tables, data).whole().await?, &left_out);
            let added = rewrite::store(
                tables,
                data,
                vec![input],
                Purpose::Merge,
                options.clone(),
                &mut draft.namer,
            );
            changes.added.extend(added.await?);
            changes.removed.extend([data].into_iter().chain(deletes).map(|file| file.name.clone()));
        }

        // The rows of a file that was merged are in a later file, which the next request searches.
        let matched = search.matches.len();
        search.matches.retain(|file, _| changes.removed.contains(file));
        search.has_reached_end &= search.matches.len() == matched;
        if search.matches.is_empty() {
            return Ok(());
        }

        match draft.commit(tables, changes, Vec::new(), history_ms).await {
            Err(WriteError::Overtaken) => {}
            result => return result.map(drop),
        }
    }
    Err(WriteError::Overtaken)
}

fn response_of(search: Search) -> EraseRowsResponse<'static> {
    let offsets = search.matches.values().flat_map(|found| &found.last_offsets);
    let last_offsets =
        offsets.map(|(partition, offset)| ErasedOffset { partition: *partition, offset: *offset });
    EraseRowsResponse {
        searched_files: search.files as i64,
        matching_files: search.matches.len() as i64,
        rows: search.matches.values().map(|found| found.positions.len() as i64).sum(),
        possible_rows: search.possible_rows.cast_signed(),
        last_offsets: last_offsets.collect(),
        last: search.last.filter(|_| !search.has_reached_end).map(Into::into),
        ..Default::default()
    }
}
