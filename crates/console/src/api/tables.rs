//! The Iceberg table of a topic, and the settings of its readers.

use axum::{Extension, Json, extract::Path};
use chronik_admin::tables::{self, Reader, TableCatalog, TableStatus};
use chronik_client::Error;
use chronik_types::{ErrorCode, internal_topics::SCHEMAS};
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::Caller;
use crate::failure::Result;

/// The table with the name of a topic. It is null if there is none.
#[derive(Debug, Default, Serialize, ToSchema)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct TopicTable {
    table: Option<TableStatus>,
    /// The reason why the topic cannot have one.
    unavailable: Option<String>,
    /// Empty without a table, and if the broker has no admin listener.
    readers: Vec<TableReader>,
    /// Whether the settings of the readers have the placeholders `USER` and `PASSWORD`.
    needs_login: bool,
}

/// The settings with which `duckdb`, `pyiceberg`, `spark` or `trino` finds the tables.
#[derive(Debug, Serialize, ToSchema)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct TableReader {
    reader: String,
    settings: String,
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(describe))
}

/// Describes the Iceberg table of a topic.
#[utoipa::path(get, path = "/topics/{topic}/table", responses((status = OK, body = TopicTable)))]
async fn describe(Extension(view): Caller, Path(name): Path<String>) -> Result<Json<TopicTable>> {
    let unavailable = match tables::status(view.client().await?, Some(&name)).await {
        Ok(catalog) => return Ok(Json(of_catalog(catalog))),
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

fn of_catalog(mut catalog: TableCatalog) -> TopicTable {
    let reader = |reader: Reader| {
        let settings = reader.settings(&catalog, catalog.url.as_deref()?);
        Some(TableReader { reader: reader.name().to_owned(), settings })
    };
    let readers = Reader::ALL.into_iter().filter_map(reader).collect();
    let table = catalog.tables.pop();
    TopicTable { table, unavailable: None, readers, needs_login: catalog.needs_login }
}
