//! The Iceberg table of a topic, and the settings of its readers.

use axum::{
    Extension, Json,
    extract::{Path, Query},
    http::HeaderMap,
};
use chronik_admin::{
    lookup::Unchecked,
    rights::Right,
    tables::{self, FirstRows, Reader, ReaderLogin, TableCatalog, TableStatus},
};
use chronik_client::Error;
use chronik_security::acl::Operation;
use chronik_types::{ErrorCode, internal_topics::SCHEMAS};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::Caller;
use crate::{failure::Result, prefix, rights::client_with};

/// The table with the name of a topic. It is null if there is none.
#[derive(Debug, Default, Serialize, ToSchema)]
pub(crate) struct TopicTable {
    table: Option<TableStatus>,
    /// The reason why the topic cannot have one.
    unavailable: Option<String>,
    /// Empty without a table, and if the broker has no admin listener.
    readers: Vec<TableReader>,
    /// Whether the settings of the readers have placeholders for a login.
    needs_login: bool,
    /// A sentence that explains these placeholders.
    login_hint: Option<String>,
    unchecked: Unchecked,
}

/// The settings with which `duckdb`, `pyiceberg`, `spark`, `trino`, `clickhouse` or `polars` finds the tables.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct TableReader {
    reader: String,
    settings: String,
}

#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
struct PageAddress {
    /// The scheme, host and port at which the caller reaches the console. The console of a node prints them for readers.
    origin: Option<String>,
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(describe)).routes(routes!(first_rows))
}

/// Reads a few rows of the Iceberg table of a topic.
#[utoipa::path(get, path = "/topics/{topic}/table/rows", responses((status = OK, body = FirstRows)))]
async fn first_rows(Extension(view): Caller, Path(name): Path<String>) -> Result<Json<FirstRows>> {
    let client = client_with(&view, Right::topic(Operation::Read, &name)).await?;
    let _permit = view.searches.acquire().await;
    Ok(Json(tables::first_rows(client, &name).await?))
}

/// Describes the Iceberg table of a topic.
#[utoipa::path(get, path = "/topics/{topic}/table", params(PageAddress), responses((status = OK, body = TopicTable)))]
async fn describe(
    Extension(view): Caller,
    Path(name): Path<String>,
    Query(page): Query<PageAddress>,
    headers: HeaderMap,
) -> Result<Json<TopicTable>> {
    // Only the console of a node shares its listener with a catalog.
    let origin = page.origin.filter(|_| view.own_node().is_some());
    let console_url = origin.map(|origin| origin + prefix::of(&headers));
    let login = view.reader_login();

    let client = client_with(&view, Right::topic(Operation::Describe, &name)).await?;
    let unavailable = match tables::status(client, Some(&name)).await {
        Ok(catalog) => {
            let mut described = of_catalog(catalog, console_url.as_deref(), login);
            tables::check_columns(client, &name, &mut described.unchecked).await;
            return Ok(Json(described));
        }
        Err(Error::Rejected { rejection, .. })
            if rejection.code == ErrorCode::UnsupportedVersion =>
        {
            Some(rejection.message.unwrap_or_else(|| "The cluster has no tables.".to_owned()))
        }
        Err(error) if error.code() == Some(ErrorCode::ResourceNotFound) => {
            let snapshot = view.snapshot().await?;
            let is_internal =
                name == SCHEMAS || snapshot.topic(&name).is_some_and(|one| one.topic.is_internal);
            is_internal.then(|| "An internal topic cannot have a table.".to_owned())
        }
        Err(error) => return Err(error.into()),
    };
    Ok(Json(TopicTable { unavailable, ..TopicTable::default() }))
}

fn of_catalog(
    mut catalog: TableCatalog,
    console_url: Option<&str>,
    login: ReaderLogin,
) -> TopicTable {
    let access = catalog.access(console_url, login);
    let reader = |reader: Reader| {
        let settings = reader.settings(access.as_ref()?);
        Some(TableReader { reader: reader.name().to_owned(), settings })
    };

    TopicTable {
        table: catalog.tables.pop(),
        unavailable: None,
        readers: Reader::ALL.into_iter().filter_map(reader).collect(),
        needs_login: catalog.needs_login,
        login_hint: catalog.needs_login.then(|| login.hint().to_owned()),
        unchecked: Unchecked::default(),
    }
}
