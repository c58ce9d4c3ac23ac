//! A few rows of a table, which show a user what it contains.

use std::cmp::Reverse;
use std::time::Duration;

use chronik_controller::ApiError;
use chronik_metadata::record::TablePointer;
use chronik_protocol::messages::{DescribedCell, DescribedRow};
use chronik_table::DataFile;
use chronik_table::names::FileName;
use chronik_table::parquet_file::Cells;
use chronik_types::ErrorCode;

use super::api::storage_error;
use super::error::WriteError;
use super::files::{self, RemoteFile};
use super::{Tables, commit};

/// Limit of the rows in a response.
const ROWS_MAX: usize = 50;
/// Limit of the files of which one row group is downloaded.
const FILES_MAX: usize = 4;
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// Rows of the newest files, which are the smallest ones and have the present columns.
pub(super) async fn describe(
    tables: &Tables,
    pointer: &TablePointer,
    wanted: usize,
) -> Result<Vec<DescribedRow<'static>>, ApiError> {
    commit::check_store(tables, &tables.core.image()).map_err(storage_error)?;
    let read =
        tokio::time::timeout(READ_TIMEOUT, read(tables, pointer, wanted.min(ROWS_MAX))).await;
    let rows = read.map_err(|_| {
        ApiError::new(
            ErrorCode::RequestTimedOut,
            "The rows were not read from the object store in time.",
        )
    })?;

    let cell = |(column, text): (String, String)| DescribedCell {
        column: column.into(),
        text: text.into(),
    };
    let row = |cells: Cells| DescribedRow { cells: cells.into_iter().map(cell).collect() };
    Ok(rows.map_err(storage_error)?.into_iter().map(row).collect())
}

async fn read(
    tables: &Tables,
    pointer: &TablePointer,
    wanted: usize,
) -> Result<Vec<Cells>, WriteError> {
    // The turns of the writers limit the memory of all downloads.
    let _turn = tables.rounds.acquire().await;
    let state = files::load(tables, pointer).await?;
    let mut newest = state.data_files();
    newest.retain(|(data, deletes)| data.rows > deletes.map_or(0, |deletes| deletes.rows));
    newest
        .sort_by_key(|(data, _)| Reverse(FileName::parse(&data.name).map(|name| name.generation)));
    newest.truncate(FILES_MAX);

    let mut rows = Vec::new();
    for (data, deletes) in newest {
        if rows.len() < wanted {
            rows.extend(read_file(tables, data, deletes, wanted - rows.len()).await?);
        }
    }
    Ok(rows)
}

async fn read_file(
    tables: &Tables,
    data: &DataFile,
    deletes: Option<&DataFile>,
    wanted: usize,
) -> Result<Vec<Cells>, WriteError> {
    let deleted = files::deleted_positions(tables, deletes).await?;
    let file = RemoteFile::of(tables, data);
    let mut stored = file.footer().await?;
    let Some(live) = stored.first_live_rows(&deleted, wanted) else { return Ok(Vec::new()) };

    if stored.parts.get(&live.bytes).is_none() {
        file.add_parts(vec![live.bytes.clone()], &mut stored.parts).await?;
    }
    file.decode(move || stored.cells(&live)).await
}
