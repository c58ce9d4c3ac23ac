//! The removal of rows from the files of a table.

use std::{collections::BTreeMap, time::Duration};

use chronik_client::{Client, Rejection};
use chronik_protocol::messages::{EraseRowsRequest, RowCondition};
use serde::Serialize;

use super::{ABOUT, connection};
use crate::Result;

/// The time for one request, which can wait for a round, and rewrite a file several times.
const WAIT: Duration = Duration::from_secs(600);

/// The rows of a table that meet all conditions.
#[derive(Clone, Copy, Debug)]
pub struct RowSelection<'a> {
    /// The table.
    pub name: &'a str,
    /// The key of their records.
    pub key: Option<&'a str>,
    /// Columns with their values.
    pub values: &'a [(String, String)],
}

/// The result of [`erase`].
#[derive(Clone, Debug, Default, Serialize)]
pub struct Erasure {
    /// The matching rows, also older versions that queries no longer see.
    pub rows: i64,
    /// The files with these rows.
    pub files: i64,
    /// The other rows that contain the values in any text.
    pub possible_rows: i64,
    /// The highest offset of the matching rows, by partition.
    pub last_offsets: BTreeMap<i32, i64>,
    /// The time within which the snapshots with these rows expire.
    pub history_ms: i64,
}

/// Rewrites the files that have these rows, or with `validate_only` counts them. `progress` receives the number of
/// searched files. After a failure, the call can be repeated.
///
/// # Errors
/// As [`status`](super::status), if a condition does not suit the columns, and if the store fails.
pub async fn erase(
    client: &Client,
    rows: RowSelection<'_>,
    validate_only: bool,
    progress: impl Fn(i64),
) -> Result<Erasure> {
    let of_key = rows.key.map(|key| RowCondition { column: None, value: key.into() });
    let of_columns = rows
        .values
        .iter()
        .map(|(column, value)| RowCondition { column: Some(column.into()), value: value.into() });
    let conditions = of_key.into_iter().chain(of_columns).collect();
    let mut request =
        EraseRowsRequest { name: rows.name.into(), conditions, validate_only, after: "".into() };

    let mut erasure = Erasure::default();
    let mut searched_files = 0;
    loop {
        let broker = connection(client).await?;
        let reply = broker.call_up_to(i16::MAX, &request, WAIT).await?;
        let response = reply.decode()?;
        Rejection::check(response.error_code, response.error_message.as_deref())
            .map_err(|rejection| rejection.about(ABOUT))?;

        erasure.rows += response.rows;
        erasure.files += response.matching_files;
        erasure.possible_rows += response.possible_rows;
        erasure.history_ms = response.history_ms;
        for erased in &response.last_offsets {
            let last = erasure.last_offsets.entry(erased.partition).or_insert(erased.offset);
            *last = erased.offset.max(*last);
        }
        searched_files += response.searched_files;
        progress(searched_files);

        let Some(last) = response.last else { return Ok(erasure) };
        request.after = last.into_owned().into();
    }
}
