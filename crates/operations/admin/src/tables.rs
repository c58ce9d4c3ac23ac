//! Tables: their state, the wait for one, its removal, its damage, and the settings of readers.

mod damage;
mod erasure;
mod first_rows;
mod readers;

use std::time::Duration;

use chronik_client::{Client, Connection, Rejection};
use chronik_protocol::messages::{
    AlterTableRequest, AlterTableResponse, DescribeTablesRequest, DescribedTable,
};
use chronik_security::acl::Operation;
use serde::Serialize;
use utoipa::ToSchema;

pub use self::damage::{Fault, Verification, check_give_up, give_up, verify};
pub use self::erasure::{Erasure, RowSelection, erase};
pub use self::first_rows::{FirstRows, first_rows};
pub use self::readers::{CatalogAccess, Reader, ReaderLogin};
use crate::{Result, lookup::Unchecked, rights::Right, versions};

/// The object of errors.
pub(crate) const ABOUT: &str = "tables";
/// The time that a broker can take to ask other nodes and the store.
const WAIT: Duration = Duration::from_secs(15);

/// The catalog of one broker, and the tables that the user may describe.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct TableCatalog {
    /// The URL of Iceberg's REST catalog; `None` if the broker has no admin listener.
    pub url: Option<String>,
    /// Whether readers must log in.
    pub needs_login: bool,
    /// Whether readers use the bucket with their own keys.
    pub is_direct: bool,
    /// The tables, by name.
    pub tables: Vec<TableStatus>,
}

/// The state of a table.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct TableStatus {
    /// Its name, which is that of its topic.
    pub name: String,
    /// `append`, `latest` or `debezium`; empty until it is created.
    pub mode: String,
    /// `running`, `paused` or `no-topic`.
    pub state: String,
    /// The broker that writes it.
    pub writer: Option<i32>,
    /// The offsets that it lacks; `None` without a topic, or if a leader does not respond.
    pub lag: Option<i64>,
    /// The number of rows.
    pub rows: i64,
    /// The rows with an error that were ever written.
    pub error_rows: i64,
    /// The offsets that were deleted before it read them.
    pub lost_offsets: i64,
    /// How often its topic has lost records that it has.
    pub divergences: i64,
    /// The number of its files.
    pub files: i64,
    /// Their size.
    pub bytes: i64,
    /// The time of the last change of its files, in milliseconds since the Unix epoch.
    pub committed_ms: Option<i64>,
    /// The reason why it does not advance.
    pub cause: Option<String>,
    /// Its columns, if one table was requested, the user may read it, and the store responds.
    pub columns: Option<Vec<TableColumn>>,
}

/// A column at the top level of a table.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct TableColumn {
    /// Its name.
    pub name: String,
    /// Its type in Iceberg.
    #[serde(rename = "type")]
    pub column_type: String,
}

impl TableCatalog {
    /// The access of a reader; `None` without a URL. `console_url` is the address at which the reader reaches an admin
    /// listener, for example through a proxy. It replaces the address that the broker knows.
    #[must_use]
    pub fn access(&self, console_url: Option<&str>, login: ReaderLogin) -> Option<CatalogAccess> {
        let url = match console_url {
            Some(console_url) => format!("{}/iceberg", console_url.trim_end_matches('/')),
            None => self.url.clone()?,
        };
        let login = self.needs_login.then_some(login);
        Some(CatalogAccess { url, login, is_direct: self.is_direct })
    }
}

impl TableStatus {
    fn new(table: &DescribedTable<'_>) -> Self {
        let DescribedTable { rows, error_rows, lost_offsets, divergences, files, bytes, .. } =
            *table;
        let columns = table.columns.as_ref().map(|all| {
            all.iter()
                .map(|column| TableColumn {
                    name: column.name.to_string(),
                    column_type: column.column_type.to_string(),
                })
                .collect()
        });
        Self {
            name: table.name.to_string(),
            mode: table.mode.to_string(),
            state: table.state.to_string(),
            writer: Some(table.writer).filter(|id| *id >= 0),
            lag: Some(table.lag).filter(|lag| *lag >= 0),
            rows,
            error_rows,
            lost_offsets,
            divergences,
            files,
            bytes,
            committed_ms: Some(table.committed_ms).filter(|time| *time >= 0),
            cause: table.cause.as_ref().map(ToString::to_string),
            columns,
        }
    }
}

/// Other brokers close the connection when they receive a request for tables.
async fn connection(client: &Client) -> Result<Connection> {
    let connection = client.any().await?;
    if !versions::is_chronik(&connection).await? {
        return Err(versions::not_chronik().about(ABOUT));
    }
    Ok(connection)
}

/// One table with its columns, or all.
///
/// # Errors
/// [`ErrorCode::UnsupportedVersion`] if the cluster has no tables, [`ErrorCode::ResourceNotFound`] if it lacks this one.
pub async fn status(client: &Client, name: Option<&str>) -> Result<TableCatalog> {
    let request = DescribeTablesRequest { name: name.map(Into::into), first_rows: 0 };
    let reply = connection(client).await?.call_up_to(i16::MAX, &request, WAIT).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about(ABOUT))?;
    Ok(TableCatalog {
        url: Some(response.catalog_url.to_string()).filter(|url| !url.is_empty()),
        needs_login: response.needs_login,
        is_direct: response.is_direct,
        tables: response.tables.iter().map(TableStatus::new).collect(),
    })
}

/// Adds to `unchecked` that [`status`] omits the columns of a table for this user.
pub async fn check_columns(client: &Client, name: &str, unchecked: &mut Unchecked) {
    Right::topic(Operation::Read, name).or_note(client, "the columns", unchecked).await;
}

async fn alter<T>(
    client: &Client,
    request: &AlterTableRequest<'_>,
    wait: Duration,
    read: impl FnOnce(&AlterTableResponse<'_>) -> T,
) -> Result<T> {
    let reply = connection(client).await?.call_up_to(i16::MAX, request, wait).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about(ABOUT))?;
    Ok(read(&response))
}

/// Waits until a table has all records that are committed now.
///
/// # Errors
/// [`ErrorCode::RequestTimedOut`] with the cause after `timeout`; otherwise as [`status`].
pub async fn sync(client: &Client, name: &str, timeout: Duration) -> Result<()> {
    let timeout_ms = i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX);
    let request = AlterTableRequest {
        action: AlterTableRequest::SYNC,
        name: name.into(),
        timeout_ms,
        ..Default::default()
    };
    alter(client, &request, timeout.saturating_add(WAIT), |_| ()).await
}

/// Drops a table that is paused or has no topic. With `rebuilds`, drops a running one, which is then created again.
///
/// # Errors
/// As [`status`], and if the table has the other state.
pub async fn drop(client: &Client, name: &str, rebuilds: bool, validate_only: bool) -> Result<()> {
    let request = AlterTableRequest {
        action: if rebuilds { AlterTableRequest::REBUILD } else { AlterTableRequest::DROP },
        name: name.into(),
        validate_only,
        ..Default::default()
    };
    alter(client, &request, WAIT, |_| ()).await
}
