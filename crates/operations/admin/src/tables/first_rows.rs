//! A few rows of a table, as text.

use chronik_client::{Client, Rejection};
use chronik_protocol::messages::{DescribeTablesRequest, DescribedRow};
use serde::Serialize;
use utoipa::ToSchema;

use super::{ABOUT, WAIT, connection};
use crate::Result;

const ROWS: i32 = 10;
/// The start of the names of the columns that each table has.
const OWN_PREFIX: &str = "_kafka_";

/// Rows of the newest files of a table.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct FirstRows {
    /// The columns in which one of these rows has a value. Those of the record's value come first.
    pub columns: Vec<String>,
    /// For each row, the text in each of these columns. Times are in UTC, and long values are shortened.
    pub rows: Vec<Vec<Option<String>>>,
}

/// Needs the right to read the topic.
///
/// # Errors
/// As [`super::status`], and if the object store fails.
pub async fn first_rows(client: &Client, name: &str) -> Result<FirstRows> {
    let request = DescribeTablesRequest { name: Some(name.into()), first_rows: ROWS };
    let reply = connection(client).await?.call_up_to(i16::MAX, &request, WAIT).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about(ABOUT))?;

    let mut columns: Vec<String> = Vec::new();
    for cell in response.first_rows.iter().flat_map(|row| &row.cells) {
        if !columns.iter().any(|known| *known == cell.column) {
            columns.push(cell.column.to_string());
        }
    }
    columns.sort_by_key(|name| name.starts_with(OWN_PREFIX));

    let texts = |row: &DescribedRow<'_>| {
        let text = |name: &String| {
            row.cells.iter().find(|cell| cell.column == *name).map(|cell| cell.text.to_string())
        };
        columns.iter().map(text).collect()
    };
    let rows = response.first_rows.iter().map(texts).collect();
    Ok(FirstRows { columns, rows })
}
