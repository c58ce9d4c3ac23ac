//! Missing and damaged files of a table.

use std::time::Duration;

use chronik_client::Client;
use chronik_protocol::messages::{AlterTableRequest, AlterTableResponse};
use serde::Serialize;

use super::alter;
use crate::Result;

/// The time for one request, which can wait for a round, and download a file several times.
const WAIT: Duration = Duration::from_secs(600);
/// The files that one request gives up.
const GIVEN_UP_AT_ONCE: usize = 50;

/// Rows of a table that readers cannot get.
#[derive(Clone, Debug, Serialize)]
pub struct Fault {
    /// The data file with the rows; `None` if the metadata is damaged.
    pub data_file: Option<String>,
    /// Their number.
    pub rows: i64,
    /// The file that is missing or damaged.
    pub text: String,
}

/// The result of [`verify`].
#[derive(Clone, Debug, Default, Serialize)]
pub struct Verification {
    /// The table.
    pub name: String,
    /// The number of checked data and delete files.
    pub files: i64,
    /// Their size.
    pub bytes: i64,
    /// Empty if the table is intact.
    pub faults: Vec<Fault>,
}

fn faults(response: &AlterTableResponse<'_>) -> Vec<Fault> {
    let faults = response.faults.iter().map(|fault| Fault {
        data_file: fault.data_file.as_ref().map(ToString::to_string),
        rows: fault.rows,
        text: fault.text.to_string(),
    });
    faults.collect()
}

/// Checks the metadata of a table and the sizes of its files, and with `is_deep` all their bytes. `progress` receives the
/// number of checked files.
///
/// # Errors
/// As [`status`](super::status), and if the store fails.
pub async fn verify(
    client: &Client,
    name: &str,
    is_deep: bool,
    progress: impl Fn(i64),
) -> Result<Verification> {
    let mut result = Verification { name: name.to_owned(), ..Verification::default() };
    let mut next = Some(String::new());
    while let Some(after) = next {
        let request = AlterTableRequest {
            action: AlterTableRequest::VERIFY,
            name: name.into(),
            is_deep,
            after: after.into(),
            ..Default::default()
        };
        let read = |response: &AlterTableResponse<'_>| {
            result.files = result.files.saturating_add(response.files);
            result.bytes = result.bytes.saturating_add(response.bytes);
            result.faults.extend(faults(response));
            response.last.as_ref().map(ToString::to_string)
        };
        next = alter(client, &request, WAIT, read).await?;
        progress(result.files);
    }
    Ok(result)
}

/// Checks the right for [`give_up`].
///
/// # Errors
/// If the user lacks it.
pub async fn check_give_up(client: &Client, name: &str) -> Result<()> {
    let request = AlterTableRequest {
        action: AlterTableRequest::GIVE_UP,
        name: name.into(),
        validate_only: true,
        ..Default::default()
    };
    alter(client, &request, WAIT, |_| ()).await
}

/// Removes the data files of these faults from a table, unless they are intact now. Returns the faults of the removed ones.
///
/// # Errors
/// As [`verify`].
pub async fn give_up(client: &Client, name: &str, damaged: &[Fault]) -> Result<Vec<Fault>> {
    let mut removed = Vec::new();
    for part in damaged.chunks(GIVEN_UP_AT_ONCE) {
        let files = part.iter().filter_map(|fault| fault.data_file.as_deref());
        let request = AlterTableRequest {
            action: AlterTableRequest::GIVE_UP,
            name: name.into(),
            data_files: files.map(Into::into).collect(),
            ..Default::default()
        };
        removed.extend(alter(client, &request, WAIT, faults).await?);
    }
    Ok(removed)
}
