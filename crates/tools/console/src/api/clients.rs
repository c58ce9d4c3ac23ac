//! Clients of the nodes: the busiest ones, and connections by library.

use std::{cmp::Reverse, collections::BTreeMap};

use axum::{Extension, Json};
use chronik_admin::measurements::ClientUsage;
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::Caller;
use crate::{failure::Result, own_node};

/// Limit of both lists.
const ROWS_MAX: usize = 50;

/// The clients of all nodes.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Clients {
    /// Those with the most bytes first, at most 50. A client has a row for each node.
    busiest: Vec<ClientUsage>,
    /// The number of rows that are left out.
    omitted: usize,
    /// The open connections of each library and version, the most first.
    libraries: Vec<(Option<String>, u64)>,
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(list))
}

/// Lists the busiest clients and the client libraries.
#[utoipa::path(get, path = "/clients", responses((status = OK, body = Clients)))]
async fn list(Extension(view): Caller) -> Result<Json<Clients>> {
    let mut busiest = own_node::of(&view, "its clients").await?.clients().await?;
    let mut libraries: BTreeMap<Option<String>, u64> = BTreeMap::new();
    for client in busiest.iter().filter(|client| client.connections > 0) {
        *libraries.entry(client.software.clone()).or_default() += client.connections;
    }
    let mut libraries: Vec<_> = libraries.into_iter().collect();
    libraries.sort_by_key(|(_, connections)| Reverse(*connections));
    libraries.truncate(ROWS_MAX);
    busiest.sort_by_key(|client| Reverse((client.received_rate + client.sent_rate) as u64));
    let omitted = busiest.len().saturating_sub(ROWS_MAX);
    busiest.truncate(ROWS_MAX);
    Ok(Json(Clients { busiest, omitted, libraries }))
}
