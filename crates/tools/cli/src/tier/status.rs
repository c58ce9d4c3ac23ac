//! `chronik tier status` and `chronik tier catalogs`.

use std::fmt::Write as _;

use chronik_admin::tier::{self, Catalog, Partition, Restore, Status, Topic};
use chronik_client::Client;
use chronik_types::Timestamp;
use serde::Serialize;

use super::{Selection, causes, line, not_backed_up, own_id, require_store};
use crate::{
    columns::{Align, Cell, Column, table},
    context::Context,
    failure::Result,
    format::Format,
    position::TimeFormat,
    units::{bytes, duration, plural},
};

/// Limit of the causes with one remedy, without `-f wide`.
pub(super) const CAUSES_MAX: usize = 5;

const fn left<R>(title: &'static str, cell: fn(&R) -> Cell) -> Column<R> {
    Column { title, align: Align::Left, cell }
}

const fn right<R>(title: &'static str, cell: fn(&R) -> Cell) -> Column<R> {
    Column { title, align: Align::Right, cell }
}

const TOPICS: [Column<Topic>; 6] = [
    left("TOPIC", |row| line(&row.name).into()),
    left("MODE", |row| row.usage.mode.as_str().into()),
    right("PARTITIONS", |row| row.partition_count.to_string().into()),
    right("LOCAL", |row| Cell::known(row.usage.local_bytes.map(bytes))),
    right("REMOTE", |row| Cell::known(row.usage.remote_bytes.map(bytes))),
    right("PENDING", |row| Cell::known(row.usage.pending_bytes.map(bytes))),
];

const PARTITIONS: [Column<(String, Partition)>; 10] = [
    left("PARTITION", |(topic, row)| format!("{topic}-{}", row.index).into()),
    right("LEADER", |(_, row)| row.leader.to_string().into()),
    right("START", |(_, row)| row.log_start.to_string().into()),
    right("LOCAL START", |(_, row)| row.local_start.to_string().into()),
    right("TIER END", |(_, row)| row.tier_end.to_string().into()),
    right("END", |(_, row)| row.log_end.to_string().into()),
    right("LOCAL", |(_, row)| bytes(row.local_bytes).into()),
    right("REMOTE", |(_, row)| bytes(row.remote_bytes).into()),
    right("PENDING", |(_, row)| bytes(row.pending_bytes).into()),
    right("WAITING", |(_, row)| duration(row.pending_ms).into()),
];

#[derive(Serialize)]
struct CatalogRow {
    #[serde(flatten)]
    catalog: Catalog,
    is_this_cluster: bool,
    #[serde(skip)]
    time: String,
}

const CATALOGS: [Column<CatalogRow>; 4] = [
    left("CLUSTER", |row| line(&row.catalog.cluster_id).into()),
    right("CATALOG", |row| row.catalog.number.to_string().into()),
    left("TIME", |row| row.time.as_str().into()),
    left("THIS CLUSTER", |row| Cell::known(row.is_this_cluster.then_some("yes"))),
];

pub(super) async fn run(context: &Context, client: &Client, selection: &Selection) -> Result<()> {
    let status = selection.read(client).await?;
    context.output.object(&status, || text(context, &status))
}

fn text(context: &Context, status: &Status) -> String {
    let is_wide = context.output.format == Format::Wide;
    let width = context.output.width();
    let age = |time| duration(context.now().millis_since(Timestamp(time)).max(0));
    let catalog = match status.newest_catalog_ms {
        Some(time) => format!("the newest catalog is {} old", age(time)),
        None => "no catalog of this cluster is known".to_owned(),
    };
    let backup = if status.backup { "with" } else { "without" };
    let mut text = match &status.url {
        Some(url) => format!("{}, {backup} backup; {catalog}\n", line(url)),
        None => "No object store. remote.log.storage.url enables tiered storage.\n".to_owned(),
    };
    if let Some(progress) = &status.restore {
        text += &restore(context, progress);
    }

    if !status.topics.is_empty() {
        let _ = write!(text, "\n{}", table(&TOPICS, &status.topics, width));
    } else if status.url.is_some() {
        text += "No topic is tiered. `chronik config set topic/NAME remote.storage.enable=true` \
                 tiers one.\n";
    }
    if is_wide && !status.topics.is_empty() {
        let rows = status.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|partition| (line(&topic.name), *partition))
        });
        let _ = write!(text, "\n{}", table(&PARTITIONS, &rows.collect::<Vec<_>>(), width));
    }

    if !status.not_backed_up.is_empty() {
        let _ = write!(text, "\n{}", not_backed_up(status));
    }
    if !status.causes.is_empty() {
        let limit = if is_wide { usize::MAX } else { CAUSES_MAX };
        let _ = write!(text, "\n{}", causes(&status.causes, limit));
    }
    text
}

fn restore(context: &Context, restore: &Restore) -> String {
    let source = name(context, &restore.catalog);
    if restore.is_done() {
        return format!("Restored from {source}.\n");
    }
    let partitions = plural(usize::try_from(restore.partitions_left).unwrap_or(0), "partition");
    let state = &restore.state;
    let size = bytes(restore.bytes_left);
    format!("The restore from {source} is {state}: {partitions} ({size}) left.\n")
}

/// `catalog 7 of cluster … (14:05:00.000 UTC)`.
pub(super) fn name(context: &Context, catalog: &Catalog) -> String {
    let time = TimeFormat::new(context.now()).format(Timestamp(catalog.time_ms));
    format!("catalog {} of cluster {} ({time})", catalog.number, line(&catalog.cluster_id))
}

pub(super) async fn catalogs(
    context: &Context,
    client: &Client,
    cluster_id: Option<&str>,
) -> Result<()> {
    require_store(&tier::status(client, Some(&[])).await?)?;

    let own = own_id(client).await?;
    let times = TimeFormat::new(context.now());
    let row = |catalog: Catalog| CatalogRow {
        is_this_cluster: catalog.cluster_id == own,
        time: times.format(Timestamp(catalog.time_ms)),
        catalog,
    };
    let rows: Vec<_> = tier::catalogs(client, cluster_id).await?.into_iter().map(row).collect();
    if rows.is_empty() {
        context.output.note(match cluster_id {
            Some(_) => "No catalog of this cluster. `chronik tier catalogs` shows all clusters.",
            None => "The store has no catalog. Check remote.log.storage.url.",
        });
    }
    context.output.rows(&CATALOGS, &rows)
}
